/* The one command that ends a wait: `wkim-server proceed`, WKIM_CLUSTER_PROCEED.  Any thread. */
#ifndef WK_NODE_RECOVERY_PROCEED_H
#define WK_NODE_RECOVERY_PROCEED_H
#include <wkim/node.h>

struct wk_proceeding {
    const char *action; /* as POST /cluster/proceed names it; NULL: there is none */
    char text[600];     /* what it gives up, or why there is none */
};

/* Takes the action only if it is `confirmed`, so that a wait which has changed since the operator
 * read the text stays.  The node has started. */
void wk_node_proceed(wkim_node *n, wkim_slice confirmed, struct wk_proceeding *out);
/* Takes whatever action there is. */
int wk_node_proceed_call(wkim_node *n, wkim_queue *q, uint64_t tag);
#endif
