/* The route /conversation/sync, which is all that the mobile SDKs ask after a connect. */
#ifndef WK_NODE_SERVICE_CATCH_UP_H
#define WK_NODE_SERVICE_CATCH_UP_H
#include <stdbool.h>
#include <wkim/conversation.h>

struct wk_sync_options {
    /* For the client port.  The sync is enforced, and without only_unread,
     * it returns every conversation that has changed in any way, with a `state`. */
    bool catch_up;
    /* Conversations whose slot does not answer are left out. */
    bool partial;
};
/* wkim_conversation_sync, without `channels`. */
int wk_node_sync(wkim_node *n, const wkim_conversation_query *c, struct wk_sync_options how,
                 wkim_queue *q, uint64_t tag);
bool wk_reply_sync_is_partial(const wkim_reply *r); /* some were left out */
#endif
