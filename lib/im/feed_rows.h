/* The rows of IM_TABLE_FEED_STATE, which changes.c and feed/ write. */
#ifndef WK_IM_FEED_ROWS_H
#define WK_IM_FEED_ROWS_H
#include "im/request.h"

#define IM_FEED_HEAD_KEY WK_LIT("h")
struct im_feed_head;
bool im_feed_head_take(struct im_feed_head *out, struct wk_cursor *c);

/* Each of these two holds a content epoch as a u64. */
#define IM_FEED_EPOCH_KEY WK_LIT("e")
#define IM_FEED_IMPORTED_KEY WK_LIT("m")

/* id is 0 while there is none.  Cursors without one were issued only below unnamed_below. */
#define IM_FEED_HISTORY_KEY WK_LIT("i")
#define IM_FEED_HISTORY_FIELDS(X) X(u64, id) X(u64, unnamed_below)
IM_REQUEST(im_feed_history, IM_FEED_HISTORY_FIELDS)

/* The row holds one or more checkpoints. */
#define IM_FEED_POINTS_KEY WK_LIT("p")
#define IM_FEED_POINT_FIELDS(X) X(u64, ms) X(u64, position) X(u64, bytes)
IM_REQUEST(im_feed_point, IM_FEED_POINT_FIELDS)

/* The row holds any number of consumers. */
#define IM_FEED_CONSUMERS_KEY WK_LIT("c")
#define IM_FEED_CONSUMER_FIELDS(X) X(str, name) X(u64, position)
IM_REQUEST(im_feed_consumer, IM_FEED_CONSUMER_FIELDS)
#endif
