/* Brings the messages of a webhook request up to date before each try, and leaves out the users
 * who are not told of them.  @shard of its machine */
#ifndef WK_NODE_NOTIFY_HOOK_LATE_H
#define WK_NODE_NOTIFY_HOOK_LATE_H
#include "node/hook_rows.h"

/* Calls `then`, at once if there is nothing to ask.  With `send` false the request has failed,
 * or r->n_withdrawn says that nothing is left of it. */
void wk_node_hook_refresh(struct wk_node_hook_machine *h, struct wk_webhook_request *r,
                          void (*then)(struct wk_webhook_request *r, bool send));
#endif
