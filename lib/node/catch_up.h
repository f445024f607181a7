/* The client port's /conversation/sync, which is all that the mobile SDKs ask after a connect. */
#ifndef WK_NODE_CATCH_UP_H
#define WK_NODE_CATCH_UP_H
#include <wkim/conversation.h>

/* An enforced wkim_conversation_sync.  From feature level 4 and without only_unread, it returns
 * every conversation that has changed in any way, with a `state`. */
int wk_node_catch_up(wkim_node *n, const wkim_conversation_query *c, wkim_queue *q, uint64_t tag);
#endif
