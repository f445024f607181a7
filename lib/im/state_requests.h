/* The requests about a user's state of a conversation. */
#ifndef WK_IM_STATE_REQUESTS_H
#define WK_IM_STATE_REQUESTS_H
#include "im/request.h"

/* A change has the time at which it was asked for, and clocks of nodes differ.  So changes shortly
 * before the start of a list may be reported twice, but never missed. */
#define IM_CONV_OVERLAP_MS 30000

enum im_conv_action { IM_CONV_CONFIGURE = 1, IM_CONV_CLEAR_TO = 2, IM_CONV_READ_TO = 3 };

/* clang-format off */
/* The leader sets now_ms, last_seq and open.  fields: enum wkim_conversation_field.
 * resolved, from level 6 and never in the log: the entry node has set last_seq and open, after it
 * has checked the access, and it sets the receipt itself. */
#define IM_CONV_STATE_FIELDS(X) \
    X(uid, uid) X(key, key) X(u8, action) X(u64, seq) \
    X(tagged, resolved) X(u64, now_ms) X(u64, last_seq) \
    X(flag, enforce) X(u8, fields) X(u64, mute_until) X(flag, pinned) X(str, extra) X(tagged, open)
IM_REQUEST(im_conv_state, IM_CONV_STATE_FIELDS)

static inline bool im_conv_state_sets_receipt(const struct im_conv_state *r)
{
    return r->action == IM_CONV_READ_TO && r->seq;
}

/* Follows an im_conv_row whose `state` has this bit, which happens only from feature level 3. */
#define IM_CONV_HAS_SETTINGS 0x80
#define IM_CONV_SETTINGS_FIELDS(X) X(u64, mute_until) X(flag, pinned) X(str, extra)
IM_REQUEST(im_conv_settings, IM_CONV_SETTINGS_FIELDS)

#define IM_CONV_WITHHELD_FIELDS(X) X(uid, uid) X(u64, now_ms) X(bytes, items)
IM_REQUEST(im_conv_withheld, IM_CONV_WITHHELD_FIELDS)
#define IM_CONV_WITHHELD_ITEM_FIELDS(X) X(key, key) X(flag, withheld)
IM_REQUEST(im_conv_withheld_item, IM_CONV_WITHHELD_ITEM_FIELDS)

/* Unless new_seq is 0, that message counts even if its conversation has no row yet.
 * others: (str uid)* of the same slot, of whom the answer covers the first few or none. */
#define IM_CONV_UNREAD_FIELDS(X) \
    X(uid, uid) X(flag, enforce) X(key, new_key) X(u64, new_seq) X(bytes, others)
IM_REQUEST(im_conv_unread, IM_CONV_UNREAD_FIELDS)
#define IM_CONV_TOTAL_FIELDS(X) X(u64, total) X(u64, muted) X(flag, partial)
IM_REQUEST(im_conv_total, IM_CONV_TOTAL_FIELDS)
/* clang-format on */
#endif
