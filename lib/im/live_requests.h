/* Requests about live channels; deliver/README describes how they work together. */
#ifndef WK_IM_LIVE_REQUESTS_H
#define WK_IM_LIVE_REQUESTS_H
#include "im/request.h"

#define IM_LIVE_TICK_MS 500
#define IM_LIVE_RENEW_MS 5000
#define IM_LIVE_LEASE_MS 15000

/* clang-format off */
/* A shard has so many viewers.  uids is (str uid)* to be judged; the first `joining` are new. */
#define IM_LIVE_RENEW_FIELDS(X) \
    X(key, key) X(u16, node) X(u32, shard) X(u32, viewers) X(u32, joining) X(bytes, uids)
IM_REQUEST(im_live_renew, IM_LIVE_RENEW_FIELDS)

/* The one copy for a node.  id: of the command that stored the message, or 0.  version: of the
 * channel's access rules.  viewers: an estimate; with 0 only the version counts. */
#define IM_LIVE_COPY_FIELDS(X) \
    X(u64, id) X(u64, version) X(u32, viewers) X(flag, event) X(bytes, bytes)
IM_REQUEST(im_live_copy, IM_LIVE_COPY_FIELDS)

/* An empty device_id means every device with the flag.  The user's leader sets conn. */
#define IM_LIVE_WATCH_FIELDS(X) \
    X(uid, uid) X(u8, device_flag) X(str, device_id) X(str, channel_id) X(flag, on) X(u64, conn)
IM_REQUEST(im_live_watch, IM_LIVE_WATCH_FIELDS)
/* clang-format on */
#endif
