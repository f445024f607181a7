/* Whether clients should be sent to this node, and those that it has turned away.  Any thread. */
#ifndef WK_NODE_READY_H
#define WK_NODE_READY_H
#include <stdbool.h>
#include <wkim/node.h>

/* A starting node has reached every slot that can have a leader, so it may accept clients although
 * wkim_node_ready is still 0. */
bool wk_node_reaches_enough(wkim_node *n);
/* NULL if the node is ready, else a static text that completes "the node ...". */
const char *wk_node_unready(wkim_node *n);

enum wk_refused {
    WK_REFUSED_FULL,        /* limits.maxConnections, or no file descriptor */
    WK_REFUSED_UNAVAILABLE, /* the user's slot could not take the login */
    WK_REFUSED_LIMIT,       /* another key of limits.* */
    WK_REFUSED_LOGIN,       /* a wrong token, a ban */
    WK_REFUSED_KINDS
};
void wk_node_refused(const wkim_node *n, uint64_t out[WK_REFUSED_KINDS]);
uint64_t wk_node_failed_sends(const wkim_node *n); /* of clients */
#endif
