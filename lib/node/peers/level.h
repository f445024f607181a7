/* The feature level of a node (base/level.h). */
#ifndef WK_NODE_PEERS_LEVEL_H
#define WK_NODE_PEERS_LEVEL_H
#include "base/level.h"
#include "node/node.h"

/* WKIM_OK if the node has started, and the cluster has reached `level` or that is not above the
 * floor, for which calls wait by themselves.  Otherwise WKIM_EUNSUPPORTED, or WKIM_ENOLEADER
 * before the node has a cluster; wkim_last_error names `feature` and the remedy.  Check on the
 * node where a request enters: a slot's leader may learn of a new level later.  Any thread. */
int wk_api_require_level(const struct wkim_node *n, uint32_t level, const char *feature);

/* Sets the level of a single node: the newest for a new data directory, otherwise the stored one,
 * which is first raised to the floor.  Call after wk_node_links_new and before wk_cluster_new. */
int wk_node_level_open(struct wkim_node *n, struct wkim_error *err);
/* Records that the cluster is at least at this level.  Any thread. */
void wk_node_level_reached(struct wkim_node *n, uint32_t level);
/* WKIM_CLUSTER_UPGRADE on a started node. */
int wk_node_upgrade(struct wkim_node *n, wkim_queue *q, uint64_t tag);
#endif
