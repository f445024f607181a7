/* The index of a large account, from feature level 5 (README).  IM_TABLE_CONV_INDEX has
 *
 *   uid -> im_index_head
 *   uid, u8 order, u64 ~position, name -> nothing
 *
 * A name is a channel as wk_key_channel writes it, so names sort as the rows do. */
#ifndef WK_IM_CONVERSATION_INDEX_H
#define WK_IM_CONVERSATION_INDEX_H
#include "im/dormancy_requests.h"
#include "im/internal.h"
#include "store/key.h"

/* Each order starts with the rows that are awake, so one scan finds a row also while it moves. */
enum im_order {
    IM_ORDER_COMMANDS, /* the others have only chats */
    IM_ORDER_LISTED,   /* by name, without the empty ones */
    IM_ORDER_NEWEST,   /* the same by their last message */
    IM_ORDER_AHEAD,    /* likewise, without IM_DORMANT_READ */
    IM_ORDER_UNREAD,   /* all by their last change; unread ones stand with the awake */
    IM_ORDERS_STORED,
    /* All by their last change.  A scan of IM_ORDER_UNREAD finds these rows among others. */
    IM_ORDER_CHANGED = IM_ORDERS_STORED,
    IM_ORDERS
};
#define IM_FRONT UINT64_MAX

/* A restore or a repair can take a user off a channel's sleepers, and a new data source wakes
 * nobody.  So `epoch` is the content epoch, plus the time of the last repair, plus 1 with a source.
 * The index counts only while that sum is the same.  Until it is complete, it has the names up to
 * `after`. */
#define IM_INDEX_HEAD_FIELDS(X) X(u64, generation) X(u64, epoch) X(flag, complete) X(str, after)
IM_REQUEST(im_index_head, IM_INDEX_HEAD_FIELDS)

/* Any thread. */
wkim_slice im_conv_name(struct wk_key *k, const struct wk_channel_key *key);
struct wk_channel_key im_conv_name_key(wkim_slice name);
/* IM_FRONT, a time plus 1, or 0 if the order does not have the row. */
uint64_t im_index_position(enum im_order order, bool command, const struct wk_dormancy *d);
/* Without a valid index, only `epoch` is set.  *out borrows from *row. */
int im_index_read(struct im_slot *is, wkim_slice uid, struct im_index_head *out,
                  struct wk_buf *row);
/* A stored order in descending positions, from this position and name on, until each() returns
 * non-zero. */
typedef int (*im_index_each)(void *arg, uint64_t position, wkim_slice name);
int im_index_scan(struct im_slot *is, wkim_slice uid, enum im_order order, uint64_t position,
                  wkim_slice name, im_index_each each, void *arg);

/* For apply. */
int im_index_get(struct im_slot *is, wkim_slice uid, struct im_index_head *out, struct wk_buf *row);
/* head NULL: deletes the whole index. */
int im_index_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                 const struct im_index_head *head);
void im_index_move(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                   const struct wk_channel_key *key, const struct wk_dormancy *from,
                   const struct wk_dormancy *to);
#endif
