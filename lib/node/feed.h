/* Whether a node serves the change feed. */
#ifndef WK_NODE_FEED_H
#define WK_NODE_FEED_H
#include <wkim/node.h>

/* WKIM_OK if the feed is on and the feature level allows it.  Otherwise wkim_last_error says why.
 */
int wk_node_feed_ready(const wkim_node *n);
#endif
