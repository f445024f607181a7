/* The users for whom a channel is dormant.  Its next change wakes them all (conversation/README).
 * IM_TABLE_SLEEPERS: channel -> (im_sleepers_item)*.  For apply. */
#ifndef WK_IM_CHANNEL_SLEEPERS_H
#define WK_IM_CHANNEL_SLEEPERS_H
#include "im/dormancy_requests.h"
#include "im/internal.h"

#define IM_SLEEPERS_ITEM_FIELDS(X) X(str, uid)
IM_REQUEST(im_sleepers_item, IM_SLEEPERS_ITEM_FIELDS)

/* 1, 0 if the channel has too many, or an error. */
int im_sleepers_add(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, wkim_slice uid);
/* Every change that a conversation can show needs this call.  An error fails the transaction. */
void im_sleepers_wake(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                      uint64_t now_ms);
void im_sleepers_prefetch(struct im_slot *is, const struct im_channel *ch);
#endif
