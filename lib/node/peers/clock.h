/* The node's time (cluster/clocks.h), and the file that carries it to the next start. */
#ifndef WK_NODE_PEERS_CLOCK_H
#define WK_NODE_PEERS_CLOCK_H
#include "cluster/clocks.h"
#include "node/node.h"

struct wk_members;

/* From now on n->clock and the shards show the cluster's time.  The folder is locked. */
int wk_node_clock_open(struct wkim_node *n, wkim_error *err);
void wk_node_clock_members(struct wkim_node *n, const struct wk_members *m);
void wk_node_clock_close(struct wkim_node *n); /* after the last id was made; blocks */
/* A message id above those of earlier runs.  Any thread that owns `ids` */
int64_t wk_node_clock_id(struct wkim_node *n, struct wk_snowflake *ids, uint64_t wall_ms);
void wk_node_clock_metrics(struct wkim_node *n, struct wk_buf *out);
#endif
