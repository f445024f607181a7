/* Views of the cluster that other routes share. */
#ifndef WK_HTTP_API_CLUSTER_H
#define WK_HTTP_API_CLUSTER_H

#include "http/request.h"
#include "node/cluster.h"

/* Takes one snapshot for the whole request and keeps it in r->cluster.  NULL: answered. */
const struct wk_status *wk_req_cluster(struct wk_req *r);
/* The body of GET /cluster/status; owned, and NULL after a failure.  Any thread. */
int wk_api_status_document(const struct wk_http *h, json_t **out);
/* The slot with this decimal id.  NULL: answered. */
const struct wk_status_slot *wk_req_slot(struct wk_req *r, wkim_slice id);
/* New arrays: the node ids of all replicas of a slot, and a description of the reachable ones. */
json_t *wk_api_slot_nodes(const struct wk_status_slot *slot);
json_t *wk_api_slot_replicas(const struct wk_status *all, const struct wk_status_slot *slot);

#endif
