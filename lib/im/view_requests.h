/* The request of IM_MESSAGE_VIEW.  It is an operation of its own, so that a node that knows no
 * views refuses it instead of answering with the plain history. */
#ifndef WK_IM_VIEW_REQUESTS_H
#define WK_IM_VIEW_REQUESTS_H
#include "im/request.h"

/* view: enum wkim_view.  uid: whose reactions are marked.  IM_READ_AS appends the viewer, and
 * pinned_from, the oldest message that the viewer may see if it is pinned. */
/* clang-format off */
#define IM_HISTORY_VIEW_FIELDS(X) \
    X(key, key) X(u8, view) X(varint, root_seq) X(flag, with_threads) X(flag, with_reactions) \
    X(str, uid) X(u64, start) X(u64, end) X(u32, limit) X(flag, pull_up) X(flag, events_basic) \
    X(u64, max_bytes) X(viewer, viewer) X(tagged, pinned_from)
/* clang-format on */
IM_REQUEST(im_history_view, IM_HISTORY_VIEW_FIELDS)

/* key: the parent.  root_ids: (u64 message_id)* */
#define IM_THREAD_SUMMARIES_FIELDS(X)                                                              \
    X(key, key) X(uid, uid) X(flag, with_last_reply) X(bytes, root_ids)
IM_REQUEST(im_thread_summaries, IM_THREAD_SUMMARIES_FIELDS)
#endif
