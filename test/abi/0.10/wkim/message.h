#ifndef WKIM_MESSAGE_H
#define WKIM_MESSAGE_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_message {
    size_t size;
    int64_t message_id;
    uint64_t message_seq;
    uint64_t timestamp_ms;
    uint32_t expire_s;
    uint8_t flags;
    uint8_t setting;
    uint8_t channel_type;
    uint8_t reserved;
    wkim_slice channel_id;
    wkim_slice from_uid;
    wkim_slice client_msg_no;
    wkim_slice topic;
    wkim_slice payload;
    wkim_slice events;
    uint64_t version;
    uint64_t updated_ms;
    wkim_slice revoker;
} wkim_message;
WKIM_API const wkim_message *wkim_reply_message(const wkim_reply *r, size_t i);
typedef struct wkim_send {
    size_t size;
    wkim_slice from_uid;
    wkim_slice channel_id;
    wkim_slice client_msg_no;
    wkim_slice topic;
    wkim_slice payload;
    const wkim_slice *subscribers;
    size_t n_subscribers;
    uint32_t expire_s;
    uint8_t channel_type;
    uint8_t flags;
    uint8_t setting;
    uint8_t keep_type_zero;
    int64_t message_id;
    wkim_slice device_id;
    uint64_t enforce;
    const wkim_slice *file_ids;
    size_t n_file_ids;
} wkim_send;
WKIM_API int64_t wkim_message_id_make(wkim_node *n);
typedef struct wkim_sent {
    size_t size;
    int64_t message_id;
    uint64_t message_seq;
    wkim_slice client_msg_no;
} wkim_sent;
WKIM_API const wkim_sent *wkim_reply_sent(const wkim_reply *r);
WKIM_API int wkim_message_send(wkim_node *n, const wkim_send *s, wkim_queue *q, uint64_t tag);
enum wkim_view {
    WKIM_VIEW_ALL = 0,
    WKIM_VIEW_MAIN = 1,
    WKIM_VIEW_THREAD = 2,
    WKIM_VIEW_PINNED = 3
};
#define WKIM_SYNC_LIMIT_DEFAULT 100
typedef struct wkim_message_range {
    size_t size;
    wkim_slice login_uid, channel_id;
    uint64_t start_seq, end_seq;
    int32_t limit;
    int32_t pull_up;
    uint8_t channel_type;
    uint8_t events_basic;
    uint8_t reserved[6];
    uint64_t max_bytes;
    uint64_t enforce;
    uint64_t root_seq;
    uint32_t view;
    uint8_t with_threads;
    uint8_t with_reactions;
    uint8_t reserved2[2];
} wkim_message_range;
WKIM_API int wkim_message_sync(wkim_node *n, const wkim_message_range *r, wkim_queue *q,
                               uint64_t tag);
#define WKIM_THREAD_COUNT_MAX 100
typedef struct wkim_thread {
    size_t size;
    uint64_t count;
    uint64_t last_seq;
} wkim_thread;
WKIM_API const wkim_thread *wkim_reply_thread(const wkim_reply *r, size_t i);
typedef struct wkim_message_find {
    size_t size;
    wkim_slice login_uid, channel_id;
    const uint64_t *seqs;
    size_t n_seqs;
    const int64_t *ids;
    size_t n_ids;
    const wkim_slice *client_msg_nos;
    size_t n_client_msg_nos;
    uint8_t channel_type;
    uint8_t oldest;
    uint8_t reserved[6];
    uint64_t enforce;
} wkim_message_find;
WKIM_API int wkim_message_get(wkim_node *n, const wkim_message_find *f, wkim_queue *q,
                              uint64_t tag);
typedef struct wkim_trace {
    size_t size;
    wkim_slice json;
    uint64_t since_unix_ms;
} wkim_trace;
WKIM_API const wkim_trace *wkim_reply_trace(const wkim_reply *r);
WKIM_API int wkim_message_trace(wkim_node *n, const wkim_message_find *f, wkim_queue *q,
                                uint64_t tag);
typedef struct wkim_newest {
    size_t size;
    uint64_t message_seq;
    uint64_t own_seq;
} wkim_newest;
WKIM_API const wkim_newest *wkim_reply_newest(const wkim_reply *r);
WKIM_API int wkim_message_last(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, int with_message, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_message_own(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, wkim_queue *q, uint64_t tag);
typedef struct wkim_deleted {
    size_t size;
    uint64_t count;
    uint64_t through_seq;
    uint64_t newest_seq;
} wkim_deleted;
WKIM_API const wkim_deleted *wkim_reply_deleted(const wkim_reply *r);
WKIM_API int wkim_message_delete(wkim_node *n, const wkim_message_find *f, wkim_queue *q,
                                 uint64_t tag);
WKIM_API int wkim_history_delete(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                 uint8_t channel_type, uint64_t through_seq, wkim_queue *q,
                                 uint64_t tag);
#define WKIM_UNLIMITED (-1)
typedef struct wkim_limits {
    size_t size;
    int64_t max_age_s;
    int64_t max_messages;
    int64_t max_bytes;
} wkim_limits;
WKIM_API int wkim_limits_set(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, const wkim_limits *l, wkim_queue *q,
                             uint64_t tag);
typedef struct wkim_history {
    size_t size;
    int64_t own_age_s, own_messages, own_bytes;
    int64_t used_age_s, used_messages, used_bytes;
    uint64_t first_seq, newest_seq;
    uint64_t removing;
    int32_t enforced;
    int32_t reserved;
} wkim_history;
WKIM_API const wkim_history *wkim_reply_history(const wkim_reply *r);
WKIM_API int wkim_limits_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, wkim_queue *q, uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
