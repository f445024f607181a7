/* Requests about a channel's flags.
 *
 * The version of send_ban is twice the row's send_bans_lifted, plus the flag.  send_ban_direct says
 * that IM_SEND_BAN_SET set the flag.  Only then does it hold in a direct chat.
 */
#ifndef WK_IM_FLAG_REQUESTS_H
#define WK_IM_FLAG_REQUESTS_H
#include "im/request.h"

#define IM_KEEP_DIRECT_BAN 0x10000u /* in `keep`: send_ban, if it is direct */
/* In `keep`, for the leader: the request creates the channel, so a deleted one is purged first
 * (history/recreate.c).  It means nothing to apply. */
#define IM_KEEP_NOTHING_DELETED (UINT64_C(1) << 32)
#define IM_SLOW_MODE_MAX_S 3600

/* A change to a room's `open` or `slow_mode` is the new value or IM_SETTING_KEPT.  The log holds it
 * plus one, so that a command without the field keeps the setting. */
#define IM_SETTING_KEPT (-1)

static inline uint64_t im_setting_to_log(int64_t change)
{
    return (uint64_t)(change + 1);
}

/* The setting's value after a change from the log. */
static inline uint32_t im_setting_after(uint32_t before, uint64_t logged)
{
    return logged == im_setting_to_log(IM_SETTING_KEPT) ? before : (uint32_t)(logged - 1);
}

/* clang-format off */
/* From level 5 `versioned` is set, and `keep` names the flags that are not cleared.  open and
 * slow_mode come from im_setting_to_log. */
#define IM_FLAGS_SET_FIELDS(X) \
    X(key, key) X(u32, flags) X(u64, now_ms) X(opt_flag, versioned) X(opt_u64, keep) \
    X(opt_u64, open) X(opt_u64, slow_mode)
IM_REQUEST(im_flags_set, IM_FLAGS_SET_FIELDS)

#define IM_SEND_BAN_FIELDS(X) \
    X(key, key) X(flag, on) X(flag, compare) X(u64, expected) X(u64, now_ms)
IM_REQUEST(im_send_ban, IM_SEND_BAN_FIELDS)
#define IM_SEND_BAN_STATE_FIELDS(X) X(flag, on) X(u64, version)
IM_REQUEST(im_send_ban_state, IM_SEND_BAN_STATE_FIELDS)

#define IM_LIVE_INFO_FIELDS(X) X(flag, open) X(u32, slow_mode) X(u64, viewers)
IM_REQUEST(im_live_info, IM_LIVE_INFO_FIELDS)
/* clang-format on */
#endif
