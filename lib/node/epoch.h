/* The content epoch.  It is equal in all slots and constant while a node runs. */
#ifndef WK_NODE_EPOCH_H
#define WK_NODE_EPOCH_H
#include <wkim/node.h>

/* Asks the first serving slot from `start` on, modulo the slot count.  Needs feature level 2. */
int wk_node_epoch_get(wkim_node *n, uint64_t start, wkim_queue *q, uint64_t tag);
/* The epoch in a successful reply. */
uint64_t wk_reply_epoch(const wkim_reply *r);
#endif
