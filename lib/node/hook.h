/* Webhooks of a node: one machine per shard, fed by im, and the way to the embedder and back. */
#ifndef WK_NODE_HOOK_H
#define WK_NODE_HOOK_H
#include "node/node.h"

/* Reads the configuration; which events im is to tell goes into o.  Before im_new. */
int wk_node_hook_setup(struct wkim_node *n, struct im_options *o, struct wkim_error *err);
int wk_node_hook_start(struct wkim_node *n, struct wkim_error *err); /* once the cluster exists */
void wk_node_hook_free(struct wkim_node *n);
bool wk_node_has_push_queue(const struct wkim_node *n);
/* Everything in memory is tried once more.  Any thread. */
void wk_node_hook_drain(struct wkim_node *n);
int wk_node_hook_idle(const struct wkim_node *n);
/* Whether a webhook or push request is of a class with low priority.  Any thread. */
bool wk_node_hook_low_priority(const wkim_reply *reply);
/* Takes back such a request that has waited, and queues it again with its current messages and this
 * tag.  If the reply's code is not WKIM_OK then, it must be freed unsent.  Any thread. */
void wk_node_hook_requeue(wkim_reply *reply, uint64_t tag);
void wk_node_hook_metrics(const struct wkim_node *n, struct wk_buf *b);
/* The service takes the requests for the webhook address from q.  Once, before the start. */
int wk_node_hook_serve(wkim_node *n, wkim_queue *q);
#endif
