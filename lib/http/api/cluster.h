/* Views of the cluster that other routes share. */
#ifndef WK_HTTP_API_CLUSTER_H
#define WK_HTTP_API_CLUSTER_H

#include <jansson.h>

/* A new array of the reachable replicas of a slot.  `all` is the result of wkim_node_cluster. */
json_t *wk_api_slot_replicas(const json_t *all, const json_t *slot);

#endif
