/* Requests about a channel's flags.
 *
 * The version of send_ban is twice the row's send_bans_lifted, plus the flag.  send_ban_direct says
 * that IM_SEND_BAN_SET set the flag.  Only then does it hold in a direct chat.
 */
#ifndef WK_IM_FLAG_REQUESTS_H
#define WK_IM_FLAG_REQUESTS_H
#include "im/request.h"

#define IM_KEEP_DIRECT_BAN 0x10000u /* in `keep`: send_ban, if it is direct */

/* clang-format off */
/* From level 5 `versioned` is set, and `keep` names the flags that are not cleared. */
#define IM_FLAGS_SET_FIELDS(X) \
    X(key, key) X(u32, flags) X(u64, now_ms) X(opt_flag, versioned) X(opt_u64, keep)
IM_REQUEST(im_flags_set, IM_FLAGS_SET_FIELDS)

#define IM_SEND_BAN_FIELDS(X) \
    X(key, key) X(flag, on) X(flag, compare) X(u64, expected) X(u64, now_ms)
IM_REQUEST(im_send_ban, IM_SEND_BAN_FIELDS)
#define IM_SEND_BAN_STATE_FIELDS(X) X(flag, on) X(u64, version)
IM_REQUEST(im_send_ban_state, IM_SEND_BAN_STATE_FIELDS)
/* clang-format on */
#endif
