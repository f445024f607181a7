/* Carries opaque requests between the services of a cluster, over the cluster link.  Any thread. */
#ifndef WK_NODE_PEERS_RELAY_H
#define WK_NODE_PEERS_RELAY_H
#include <wkim/node.h>

struct wk_buf;
struct wk_relayed;

/* The receiver of a request.  It is the first byte on the link. */
enum wk_relay_service {
    WK_RELAY_HTTP = 0,
    WK_RELAY_PLUGINS = 1,
    WK_RELAY_BACKUP = 2,
    WK_RELAY_LETTERS = 3,
    WK_RELAY_HISTORY = 4,
    WK_RELAY_SEARCH = 5,
    WK_RELAY_VERDICT = 6, /* only from the node itself */
    WK_RELAY_RETENTION = 7,
    WK_RELAY_FILES = 8,
    WK_RELAY_SERVICES = 9,
    WK_RELAY_NOBODY = 255 /* it is refused with WKIM_ESTOPPED, which makes a round trip */
};

/* Runs on a shard and must not block.  `request` is borrowed until the answer.  After WKIM_OK,
 * wk_node_relay_answer must follow exactly once, before the node stops. */
typedef int (*wk_relay_fn)(void *user, wkim_slice request, struct wk_relayed *handle);

/* NULL removes the handler.  The previous one is not called after this returns. */
void wk_node_relay_serve(wkim_node *n, enum wk_relay_service service, wk_relay_fn fn, void *user);
void wk_node_relay_answer(struct wk_relayed *handle, int code, wkim_slice answer);
/* The answer is in wkim_reply_json. */
int wk_node_relay_send(wkim_node *n, enum wk_relay_service service, uint64_t node_id,
                       wkim_slice request, wkim_queue *q, uint64_t tag);
/* Rewrites a successful answer in place.  Runs on a shard, and returns WKIM_OK or an error. */
typedef int (*wk_relay_rework_fn)(wkim_node *n, struct wk_buf *answer);
/* Asks this node's service for the verdict of wkim_node_health.  rework may be NULL. */
int wk_node_relay_verdict(wkim_node *n, wk_relay_rework_fn rework, wkim_queue *q, uint64_t tag);
#endif
