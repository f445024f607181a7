#ifndef WKIM_STORE_H
#define WKIM_STORE_H
#include <wkim/channel.h>
#include <wkim/message.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_STORE_PARTITION_MAX 4096
#define WKIM_STORE_KEY_MAX 1024
#define WKIM_STORE_VALUE_MAX 1048576
#define WKIM_STORE_PAGE_MAX 1000
typedef struct wkim_record {
    size_t size;
    wkim_slice partition, key, value;
    uint64_t version;
} wkim_record;
WKIM_API const wkim_record *wkim_reply_record(const wkim_reply *r, size_t i);
WKIM_API int wkim_store_get(wkim_node *n, wkim_slice partition, wkim_slice key, wkim_queue *q,
                            uint64_t tag);
WKIM_API int wkim_store_put(wkim_node *n, wkim_slice partition, wkim_slice key, wkim_slice value,
                            wkim_queue *q, uint64_t tag);
WKIM_API int wkim_store_delete(wkim_node *n, wkim_slice partition, wkim_slice key, wkim_queue *q,
                               uint64_t tag);
WKIM_API int wkim_store_compare_and_swap(wkim_node *n, wkim_slice partition, wkim_slice key,
                                         uint64_t version, wkim_slice value, wkim_queue *q,
                                         uint64_t tag);
WKIM_API int wkim_store_compare_and_delete(wkim_node *n, wkim_slice partition, wkim_slice key,
                                           uint64_t version, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_store_scan(wkim_node *n, wkim_slice partition, wkim_slice prefix,
                             wkim_slice after, uint32_t limit, wkim_queue *q, uint64_t tag);
typedef struct wkim_store wkim_store;
typedef struct wkim_store_cursor wkim_store_cursor;
WKIM_API int wkim_store_open(wkim_store **out, const char *dir, const char *scratch_dir);
WKIM_API void wkim_store_close(wkim_store *s);
typedef struct wkim_store_info {
    size_t size;
    uint64_t backup_ms;
    uint32_t slots;
    uint32_t slot_count;
    int32_t cluster_member;
    int32_t reserved;
} wkim_store_info;
WKIM_API const wkim_store_info *wkim_store_get_info(const wkim_store *s);
enum wkim_store_kind {
    WKIM_STORE_CHANNELS = 1,
    WKIM_STORE_MEMBERS = 2,
    WKIM_STORE_MESSAGES = 3,
    WKIM_STORE_USERS = 4,
    WKIM_STORE_CONVERSATIONS = 5,
    WKIM_STORE_RECORDS = 6
};
WKIM_API int wkim_store_cursor_open(wkim_store_cursor **out, wkim_store *s, int kind, wkim_slice id,
                                    uint8_t channel_type);
WKIM_API int wkim_store_cursor_next(wkim_store_cursor *c);
WKIM_API void wkim_store_cursor_close(wkim_store_cursor *c);
typedef struct wkim_store_channel {
    size_t size;
    wkim_slice channel_id;
    uint64_t subscribers;
    uint64_t last_message_seq;
    uint64_t created_ms, updated_ms;
    uint32_t flags;
    uint8_t channel_type;
    uint8_t reserved[3];
} wkim_store_channel;
typedef struct wkim_store_member {
    size_t size;
    wkim_slice channel_id, uid;
    uint64_t created_ms, updated_ms;
    uint8_t channel_type;
    uint8_t list;
    uint8_t reserved[6];
} wkim_store_member;
typedef struct wkim_store_user {
    size_t size;
    wkim_slice uid;
} wkim_store_user;
typedef struct wkim_store_conversation {
    size_t size;
    wkim_slice uid;
    wkim_slice channel_id;
    uint64_t read_to_seq, deleted_to_seq;
    uint64_t created_ms, updated_ms;
    uint8_t channel_type;
    uint8_t
        deleted;
    uint8_t reserved[6];
} wkim_store_conversation;
WKIM_API const wkim_store_channel *wkim_store_cursor_channel(const wkim_store_cursor *c);
WKIM_API const wkim_store_member *wkim_store_cursor_member(const wkim_store_cursor *c);
WKIM_API const wkim_message *wkim_store_cursor_message(const wkim_store_cursor *c);
WKIM_API const wkim_store_user *wkim_store_cursor_user(const wkim_store_cursor *c);
WKIM_API const wkim_store_conversation *wkim_store_cursor_conversation(const wkim_store_cursor *c);
WKIM_API const wkim_record *wkim_store_cursor_record(const wkim_store_cursor *c);
#ifdef __cplusplus
}
#endif
#endif
