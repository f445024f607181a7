/* The feature level of a node (base/level.h). */
#ifndef WK_NODE_LEVEL_H
#define WK_NODE_LEVEL_H
#include "base/level.h"
#include "node/node.h"

/* WKIM_OK if the cluster has reached `level`.  Otherwise WKIM_EUNSUPPORTED, or WKIM_ENOLEADER
 * before the node has a cluster; wkim_last_error names `feature` and the remedy.  Check on the
 * node where a request enters: a slot's leader may learn of a new level later.  Any thread. */
int wk_api_require_level(const struct wkim_node *n, uint32_t level, const char *feature);
#endif
