#ifndef WKIM_ROOM_H
#define WKIM_ROOM_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
typedef struct wkim_room {
    size_t size;
    uint64_t viewers;
    uint32_t slow_mode;
    int32_t open;
} wkim_room;
typedef struct wkim_room_state {
    size_t size;
    wkim_slice name, avatar, extra;
    uint32_t slow_mode;
    int32_t who_sends;
    int64_t mute_until;
    uint32_t slow_mode_left_ms;
    int32_t role;
} wkim_room_state;
WKIM_API int wkim_room_set(wkim_node *n, wkim_slice channel_id, int open, int slow_mode,
                           wkim_queue *q, uint64_t tag);
WKIM_API int wkim_room_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_queue *q,
                           uint64_t tag);
WKIM_API int wkim_room_state_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                 wkim_queue *q, uint64_t tag);
WKIM_API int wkim_room_watch(wkim_node *n, wkim_slice uid, uint8_t device_flag,
                             wkim_slice device_id, wkim_slice channel_id, int on, wkim_queue *q,
                             uint64_t tag);
WKIM_API const wkim_room *wkim_reply_room(const wkim_reply *r);
WKIM_API const wkim_room_state *wkim_reply_room_state(const wkim_reply *r);
#ifdef __cplusplus
}
#endif
#endif
