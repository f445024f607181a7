/* The content epoch.  It is equal in all slots.  While a node runs, only an import raises it. */
#ifndef WK_NODE_PEERS_EPOCH_H
#define WK_NODE_PEERS_EPOCH_H
#include <wkim/node.h>

/* Asks the first serving slot from `start` on, modulo the slot count. */
int wk_node_epoch_get(wkim_node *n, uint64_t start, wkim_queue *q, uint64_t tag);
/* The epoch in a successful reply. */
uint64_t wk_reply_epoch(const wkim_reply *r);
/* The epoch now, given one that was read since the node started. */
uint64_t wk_node_epoch_now(const wkim_node *n, uint64_t read);
#endif
