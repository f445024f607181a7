/* The requests about a channel's history; ops.def says which operation takes which. */
#ifndef WK_IM_HISTORY_REQUESTS_H
#define WK_IM_HISTORY_REQUESTS_H
#include "im/request.h"

/* clang-format off */
#define IM_RANGE_FIELDS(X) \
    X(key, key) X(u64, start) X(u64, end) X(u32, limit) X(flag, pull_up) \
    X(opt_flag, events_basic) X(opt_u64, max_bytes) X(viewer, viewer)
IM_REQUEST(im_range, IM_RANGE_FIELDS)

/* pinned_from: not 0 admits pinned messages from this number on, in spite of the viewer.
 * payload_max: from level 7, not 0 refuses an answer whose payloads have more bytes together. */
#define IM_LOOKUP_FIELDS(X) \
    X(key, key) X(tagged, payload_max) X(flag, oldest) X(u64s, seqs) X(u64s, ids) \
    X(strs, client_msg_nos) X(viewer, viewer) X(tagged, pinned_from)
IM_REQUEST(im_lookup, IM_LOOKUP_FIELDS)

#define IM_LAST_FIELDS(X) X(key, key) X(flag, with_message) X(opt_u64, count) X(tagged, asks_open)
IM_REQUEST(im_last, IM_LAST_FIELDS)

#define IM_HEADS_FIELDS(X) X(str, uid) X(u32, spare) X(bytes, items)
IM_REQUEST(im_heads, IM_HEADS_FIELDS)
#define IM_HEADS_ITEM_FIELDS(X) \
    X(key, key) X(u64, from) X(u32, count) X(u64, read) X(u64, forced) X(u64, hidden) X(u32, share)
IM_REQUEST(im_heads_item, IM_HEADS_ITEM_FIELDS)

#define IM_NEWEST_ITEM_FIELDS(X) X(key, key) X(varint, from) X(varint, hidden)
IM_REQUEST(im_newest_item, IM_NEWEST_ITEM_FIELDS)

/* with_settings: a change of flags or lists counts too. */
#define IM_REVISED_FIELDS(X) X(u64, since_ms) X(flag, with_settings) X(bytes, keys)
IM_REQUEST(im_revised, IM_REVISED_FIELDS)

#define IM_UNCHANGED_FIELDS(X) X(uid, uid) X(flag, enforce) X(u64, since_ms) X(bytes, keys)
IM_REQUEST(im_unchanged, IM_UNCHANGED_FIELDS)

/* uids: (str)*, of which an item names one by its index.  background: no user waits for it. */
#define IM_UNREAD_USERS_MAX 64
#define IM_UNREAD_FIELDS(X) X(flag, enforce) X(flag, background) X(str, uids) X(bytes, items)
IM_REQUEST(im_unread, IM_UNREAD_FIELDS)
#define IM_UNREAD_ITEM_FIELDS(X) \
    X(u8, user) X(key, key) X(varint, read) X(varint, forced) X(varint, hidden)
IM_REQUEST(im_unread_item, IM_UNREAD_ITEM_FIELDS)
/* In the answer to either: ask IM_REVISED, IM_ACCESS and IM_HEADS instead. */
#define IM_UNDECIDED UINT64_MAX

#define IM_TRIM_FIELDS(X) \
    X(key, key) X(u64, through) X(u64, sized_after) X(u64, sized_to) X(u64, sized_bytes)
IM_REQUEST(im_trim, IM_TRIM_FIELDS)

/* bytes: 0 if the message has gone before.  event_no: its client_msg_no, if it may have events. */
#define IM_OVER_ITEM_FIELDS(X) \
    X(u64, over_ms) X(key, key) X(u64, seq) X(u32, bytes) X(str, event_no)
IM_REQUEST(im_over_item, IM_OVER_ITEM_FIELDS)

#define IM_LIMITS_FIELDS(X) X(key, key) X(u8, set) X(u64, age_s) X(u64, messages) X(u64, bytes)
IM_REQUEST(im_limits, IM_LIMITS_FIELDS)

/* fingerprint: of the client_msg_no; 0: a retry need not be recognized. */
#define IM_TOMBSTONE_FIELDS(X) \
    X(varint, seq) X(flag, withdrawn) X(u32, fingerprint) X(u64, digest) X(u64, message_id)
IM_REQUEST(im_tombstone, IM_TOMBSTONE_FIELDS)

#define IM_CHECKPOINT_FIELDS(X) X(key, key)
IM_REQUEST(im_checkpoint, IM_CHECKPOINT_FIELDS)

#define IM_WITHDRAWN_FIELDS(X) X(key, key) X(u64, seq) X(flag, expired)
IM_REQUEST(im_withdrawn, IM_WITHDRAWN_FIELDS)
/* clang-format on */
#endif
