/* One replicated value for secrets that the nodes of a cluster share.  No public call reads it.
 * Any thread. */
#ifndef WK_NODE_PEERS_SECRETS_H
#define WK_NODE_PEERS_SECRETS_H
#include "node/node.h"

/* wkim_reply_json of the reply holds the value, which is empty at first. */
int wk_node_secrets_get(struct wkim_node *n, wkim_queue *q, uint64_t tag);
/* The reply has WKIM_ECONFLICT if the stored value is not `expected`. */
int wk_node_secrets_swap(struct wkim_node *n, wkim_slice expected, wkim_slice value, wkim_queue *q,
                         uint64_t tag);
/* Marks the ids of the nodes whose secrets count: the current members.  Needs n->control. */
int wk_node_secrets_members(const struct wkim_node *n, bool members[WK_NODES_MAX]);
#endif
