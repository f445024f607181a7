/* Two different messages under one sequence number (collision.c).  Keys are those of a wk_part. */
#ifndef WK_CLUSTER_COLLISION_H
#define WK_CLUSTER_COLLISION_H
#include "store/store.h"

/* Of two values of a message row.  Negative if a is the older message, positive if b is, and 0 if
 * they are versions of the same message. */
int wk_collision_order(wkim_slice a, wkim_slice b);

/* Begin with zeros but for the first three members, and end with wk_renumber_fini. */
struct wk_renumber {
    struct wk_store *store;
    struct wk_txn *txn;
    uint32_t slot;
    struct wk_buf channel; /* the key of the last row, without its number */
    struct wk_buf ids;     /* int64_t: that channel's messages from the first row on */
    uint64_t last_seq;
};
/* Appends the message under a new number, unless the channel has it under its own or a later one.
 * Pass the rows in the order of their keys. */
int wk_renumber_row(struct wk_renumber *r, wkim_slice key, wkim_slice value);
void wk_renumber_fini(struct wk_renumber *r);
#endif
