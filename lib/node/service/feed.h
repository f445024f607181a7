/* Whether a node serves the change feed. */
#ifndef WK_NODE_SERVICE_FEED_H
#define WK_NODE_SERVICE_FEED_H
#include <wkim/node.h>

/* WKIM_OK if the feed is on and the feature level allows it.  Otherwise wkim_last_error says why.
 */
int wk_node_feed_ready(const wkim_node *n);
/* As wkim_feed_read with a cursor, but from this node's replica, which may be behind or missing,
 * and with only the changes that a search index needs. */
int wk_node_feed_searchable(wkim_node *n, uint32_t slot, wkim_slice cursor, uint32_t max_bytes,
                            wkim_queue *q, uint64_t tag);
#endif
