#ifndef WKIM_EVENT_H
#define WKIM_EVENT_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_EVENT_PAYLOAD_MAX 1032192u
typedef struct wkim_event {
    size_t size;
    wkim_slice channel_id;
    wkim_slice from_uid;
    wkim_slice client_msg_no;
    wkim_slice event_id, event_type;
    wkim_slice event_key;
    wkim_slice visibility;
    wkim_slice payload;
    int64_t message_id;
    uint64_t occurred_ms;
    uint8_t channel_type;
    uint8_t reserved[7];
    wkim_slice text;
    uint64_t text_offset;
    uint64_t append_only;
    wkim_slice login_uid;
    uint64_t enforce;
    uint64_t allow_longer;
} wkim_event;
WKIM_API int wkim_event_put(wkim_node *n, const wkim_event *e, wkim_queue *q, uint64_t tag);
typedef struct wkim_event_range {
    size_t size;
    wkim_slice channel_id, from_uid, client_msg_no;
    wkim_slice event_key;
    uint64_t from_seq;
    uint32_t limit;
    uint8_t channel_type;
    uint8_t include_private;
    uint8_t reserved[2];
    wkim_slice login_uid;
    uint64_t enforce;
} wkim_event_range;
WKIM_API int wkim_event_sync(wkim_node *n, const wkim_event_range *r, wkim_queue *q, uint64_t tag);
WKIM_API wkim_ssize wkim_stream_text(wkim_slice json, char *out, size_t size);
#ifdef __cplusplus
}
#endif
#endif
