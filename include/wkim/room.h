/* Live rooms: channels of type 9 that anybody may watch (docs/features/rooms.md).  Call rules:
 * node.h.  Rooms are moderated with wkim/group.h. */
#ifndef WKIM_ROOM_H
#define WKIM_ROOM_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_room {
    size_t size;
    uint64_t viewers;   /* connections, on all nodes */
    uint32_t slow_mode; /* seconds between two messages of a user */
    int32_t open;
} wkim_room;

/* What a viewer's page shows.  The event room_updated reports changes of the first five members. */
typedef struct wkim_room_state {
    size_t size;
    wkim_slice name, avatar, extra; /* the room's profile; extra is its notice */
    uint32_t slow_mode;
    int32_t who_sends;          /* enum wkim_group_who */
    int64_t mute_until;         /* of login_uid, as the next two; 0: not muted now */
    uint32_t slow_mode_left_ms; /* until the slow mode admits the next message */
    int32_t role;               /* enum wkim_role; 0 without a login_uid */
} wkim_room_state;

/* Creates the channel if necessary, and keeps its flags.  open is 0 or 1, slow_mode 0 to 3600; -1
 * keeps the value.  With open 1, a deleted room starts empty, as in wkim_channel_set. */
WKIM_API int wkim_room_set(wkim_node *n, wkim_slice channel_id, int open, int slow_mode,
                           wkim_queue *q, uint64_t tag);
/* Answers wkim_room or WKIM_ENOTFOUND.  With a login_uid, it is an enforced read (access.h). */
WKIM_API int wkim_room_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_queue *q,
                           uint64_t tag);
/* Answers wkim_room_state.  WKIM_EDENIED: login_uid may not read the room, or there is none.
 * WKIM_EINVAL: it is closed. */
WKIM_API int wkim_room_state_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                 wkim_queue *q, uint64_t tag);
/* Makes the current connections of a device join, or with on 0 leave.  An empty device_id means all
 * devices with the flag.  Answers a wkim_room in which only `viewers` is set, to the number of
 * these connections.  A join can fail with WKIM_EDENIED and the reason of a SUBACK, or with
 * WKIM_ECONFLICT and the wkim_reply_refusal "not_connected".  It is safe to repeat. */
WKIM_API int wkim_room_watch(wkim_node *n, wkim_slice uid, uint8_t device_flag,
                             wkim_slice device_id, wkim_slice channel_id, int on, wkim_queue *q,
                             uint64_t tag);
/* Owned by the reply; NULL if it has no such part. */
WKIM_API const wkim_room *wkim_reply_room(const wkim_reply *r);
WKIM_API const wkim_room_state *wkim_reply_room_state(const wkim_reply *r);

#ifdef __cplusplus
}
#endif
#endif
