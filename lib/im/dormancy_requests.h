/* The requests by which conversations become dormant and wake (conversation/README). */
#ifndef WK_IM_DORMANCY_REQUESTS_H
#define WK_IM_DORMANCY_REQUESTS_H
#include "im/request.h"

/* wk_dormancy.state.  The numbers are stored, and their order is used. */
enum im_dormancy {
    IM_AWAKE,
    IM_DORMANT_UNREAD,
    IM_DORMANT_AHEAD, /* none is unread, but the last one is edited or above the read position */
    IM_DORMANT_READ,
    IM_DORMANT_EMPTY, /* no list shows it */
    IM_FORGOTTEN      /* only in a notice: the row ends */
};

/* clang-format off */
/* What a channel tells a user's row.  digest: of the row to which a dormant state applies. */
#define IM_NOTICE_FIELDS(X) \
    X(uid, uid) X(key, key) X(u8, state) X(varint, newest_ms) X(varint, changed_ms) \
    X(varint, digest)
IM_REQUEST(im_notice, IM_NOTICE_FIELDS)

#define IM_IDLE_FIELDS(X) X(uid, uid) X(u64, before_ms) X(bytes, items)
IM_REQUEST(im_idle, IM_IDLE_FIELDS)
/* shown: it is listed even without a message. */
#define IM_IDLE_ITEM_FIELDS(X) \
    X(key, key) X(varint, read) X(varint, forced) X(varint, hidden) X(flag, shown) X(u64, digest)
IM_REQUEST(im_idle_item, IM_IDLE_ITEM_FIELDS)

/* Precedes an im_notice.  stamp: a digest of the channel when the notice was made. */
#define IM_SLEEPER_FIELDS(X) X(u64, now_ms) X(u64, stamp)
IM_REQUEST(im_sleeper, IM_SLEEPER_FIELDS)

#define IM_CONV_TIDY_FIELDS(X) X(uid, uid) X(str, after)
IM_REQUEST(im_conv_tidy, IM_CONV_TIDY_FIELDS)

/* Adds the keys, which are those from `after` to `next`.  Generation 0 starts a new index. */
#define IM_CONV_INDEX_FIELDS(X) \
    X(uid, uid) X(u64, epoch) X(u64, generation) X(str, after) X(str, next) X(bytes, keys)
IM_REQUEST(im_conv_index, IM_CONV_INDEX_FIELDS)
/* clang-format on */
#endif
