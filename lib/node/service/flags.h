/* Calls about a channel's flags that only the HTTP API makes.  The rules of wkim/node.h apply. */
#ifndef WK_NODE_SERVICE_FLAGS_H
#define WK_NODE_SERVICE_FLAGS_H
#include <stdbool.h>
#include <wkim/room.h>

/* In the `keep` of wk_channel_change_flags: a send_ban that wk_send_ban has set. */
#define WK_KEEP_DIRECT_BAN 0x10000u
/* Likewise: the call creates the channel, so it starts empty if it was deleted. */
#define WK_KEEP_NOTHING_DELETED (UINT64_C(1) << 32)
/* Sets send_ban, or reads it if `on` is NULL.  `expected` may be NULL. */
int wk_send_ban(wkim_node *n, wkim_slice channel_id, uint8_t channel_type, const bool *on,
                const uint64_t *expected, wkim_queue *q, uint64_t tag);
bool wk_reply_send_ban(const wkim_reply *r, uint64_t *version);
/* In wkim_group_request, whose unset members are zero, a slow_mode of 0 keeps the setting and -1
 * ends it.  Everywhere else it is the other way round.  This converts in either direction. */
static inline int64_t wk_group_slow_mode_swap(int64_t slow_mode)
{
    if (slow_mode == 0)
        return -1;
    return slow_mode == -1 ? 0 : slow_mode;
}

int wk_room_check(const wkim_node *n, int open, int slow_mode); /* as wkim_room_set does */
wkim_room wk_reply_room_settings(const wkim_reply *r);          /* of wkim_channel_get */
#endif
