/* The requests of the event operations (im/request.h). */
#ifndef WK_IM_EVENT_REQUESTS_H
#define WK_IM_EVENT_REQUESTS_H
#include "im/request.h"

/* clang-format off */
IM_KIND(opt_sender, wkim_slice, wk_buf_str(b, v),
        *v = wk_cursor_left(at) ? wk_cursor_str(at) : wk_slice(NULL, 0))

/* An empty `lane` means all lanes; `after` is a msg_event_seq. */
#define IM_EVENT_QUERY_FIELDS(X) \
    X(key, key) X(str, client_msg_no) X(str, lane) X(u64, after) X(u32, limit) \
    X(flag, include_private) X(opt_sender, from_uid) X(viewer, viewer)
IM_REQUEST(im_event_query, IM_EVENT_QUERY_FIELDS)

/* Also the key of the lane's row, and the prefix of its chunks. */
#define IM_LANE_KEY_FIELDS(X) X(key, key) X(str, stream) X(str, lane)
IM_REQUEST(im_lane_key, IM_LANE_KEY_FIELDS)

/* In the answer, `from` is where the next step starts, or empty after the last. */
#define IM_EVENT_SWEEP_FIELDS(X) X(flag, chunks) X(str, from) X(bytes, purge_request)
IM_REQUEST(im_event_sweep, IM_EVENT_SWEEP_FIELDS)
/* clang-format on */
#endif
