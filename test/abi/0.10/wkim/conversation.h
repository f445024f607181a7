#ifndef WKIM_CONVERSATION_H
#define WKIM_CONVERSATION_H
#include <wkim/message.h>
#ifdef __cplusplus
extern "C" {
#endif
enum wkim_conversation_state {
    WKIM_CONVERSATION_LIVE = 1,
    WKIM_CONVERSATION_DELETED = 2,
    WKIM_CONVERSATION_UNRESOLVED = 3
};
typedef struct wkim_conversation {
    size_t size;
    wkim_slice channel_id;
    wkim_slice stored_id;
    uint8_t channel_type;
    uint8_t state;
    uint8_t reserved[6];
    int64_t unread;
    uint64_t timestamp_ms;
    uint64_t last_msg_seq;
    wkim_slice last_client_msg_no;
    uint64_t readed_to_msg_seq;
    uint64_t version;
    uint64_t updated_ms;
    uint64_t n_recents;
    uint64_t deleted_to_seq;
    uint64_t active_ms;
} wkim_conversation;
WKIM_API const wkim_conversation *wkim_reply_conversation(const wkim_reply *r, size_t i);
WKIM_API const wkim_message *wkim_reply_recent(const wkim_reply *r, size_t conversation, size_t i);
typedef struct wkim_mention {
    size_t size;
    uint64_t message_seq;
} wkim_mention;
WKIM_API const wkim_mention *wkim_reply_conversation_mention(const wkim_reply *r, size_t i);
typedef struct wkim_channel_pos {
    wkim_slice channel_id;
    uint64_t message_seq;
    uint8_t channel_type;
    uint8_t reserved[7];
} wkim_channel_pos;
typedef struct wkim_conversation_query {
    size_t size;
    wkim_slice uid;
    int64_t version;
    const wkim_channel_pos *last_msg_seqs;
    size_t n_last_msg_seqs;
    const uint8_t *exclude_types;
    size_t n_exclude_types;
    uint32_t recents;
    int32_t only_unread;
    int32_t page;
    int32_t page_size;
    uint64_t enforce;
    const wkim_channel_pos *channels;
    size_t n_channels;
} wkim_conversation_query;
WKIM_API int wkim_conversation_sync(wkim_node *n, const wkim_conversation_query *c, wkim_queue *q,
                                    uint64_t tag);
WKIM_API int wkim_conversation_sync_channels(wkim_node *n, wkim_slice uid,
                                             const wkim_channel_pos *channels, size_t n_channels,
                                             uint32_t recents, wkim_queue *q, uint64_t tag);
typedef struct wkim_unread {
    size_t size;
    uint64_t messages;
    uint64_t conversations;
} wkim_unread;
WKIM_API const wkim_unread *wkim_reply_unread(const wkim_reply *r);
WKIM_API int wkim_conversation_unread(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
typedef struct wkim_channel_name {
    size_t size;
    wkim_slice stored_id;
    uint8_t channel_type;
    uint8_t reserved[7];
    uint64_t deleted_to_seq;
} wkim_channel_name;
WKIM_API const wkim_channel_name *wkim_reply_channel(const wkim_reply *r, size_t i);
WKIM_API int wkim_conversation_channels(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_conversation_clear_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                            uint8_t channel_type, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_conversation_set_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                          uint8_t channel_type, int64_t unread, wkim_queue *q,
                                          uint64_t tag);
WKIM_API int wkim_conversation_delete(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                      uint8_t channel_type, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_conversation_activate(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                        uint8_t channel_type, wkim_queue *q, uint64_t tag);
#define WKIM_CONVERSATION_PAGE_MAX 1000
typedef struct wkim_conversation_page {
    size_t size;
    wkim_slice uid;
    wkim_slice cursor;
    uint64_t coverage_ms;
    uint32_t limit;
    uint32_t reserved;
    uint64_t enforce;
    const wkim_channel_pos *channels;
    size_t n_channels;
} wkim_conversation_page;
typedef struct wkim_coverage {
    size_t size;
    uint64_t coverage_ms;
    uint64_t deleted_since_ms;
    int32_t reset;
    int32_t reserved;
} wkim_coverage;
WKIM_API const wkim_coverage *wkim_reply_coverage(const wkim_reply *r);
WKIM_API int wkim_conversation_list(wkim_node *n, const wkim_conversation_page *p, wkim_queue *q,
                                    uint64_t tag);
WKIM_API int wkim_conversation_retry(wkim_node *n, wkim_slice uid, const wkim_channel_pos *channels,
                                     size_t n_channels, wkim_queue *q, uint64_t tag);
#define WKIM_MUTE_ALWAYS (-1)
#define WKIM_CONVERSATION_EXTRA_MAX 1024
typedef struct wkim_conversation_settings {
    size_t size;
    int64_t mute_until;
    wkim_slice extra;
    int32_t pinned;
    int32_t reserved;
} wkim_conversation_settings;
WKIM_API const wkim_conversation_settings *wkim_reply_conversation_settings(const wkim_reply *r,
                                                                            size_t i);
enum wkim_conversation_field {
    WKIM_CONVERSATION_MUTE = 1,
    WKIM_CONVERSATION_PIN = 2,
    WKIM_CONVERSATION_EXTRA = 4
};
typedef struct wkim_conversation_change {
    size_t size;
    wkim_slice uid;
    wkim_slice channel_id;
    uint64_t message_seq;
    int64_t mute_until;
    wkim_slice extra;
    uint8_t pinned;
    uint8_t fields;
    uint8_t channel_type;
    uint8_t enforce;
    uint8_t reserved[4];
    int32_t can_wait;
    int32_t reserved2;
} wkim_conversation_change;
WKIM_API int wkim_conversation_configure(wkim_node *n, const wkim_conversation_change *c,
                                         wkim_queue *q, uint64_t tag);
WKIM_API int wkim_conversation_clear(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q,
                                     uint64_t tag);
WKIM_API int wkim_conversation_read(wkim_node *n, const wkim_conversation_change *c, wkim_queue *q,
                                    uint64_t tag);
typedef struct wkim_unread_total {
    size_t size;
    uint64_t total;
    uint64_t muted;
    int32_t partial;
    int32_t reserved;
} wkim_unread_total;
WKIM_API const wkim_unread_total *wkim_reply_unread_total(const wkim_reply *r);
WKIM_API int wkim_conversation_unread_total(wkim_node *n, wkim_slice uid, int enforce,
                                            wkim_queue *q, uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
