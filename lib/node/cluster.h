/* The cluster as this node sees it, for the service around the node.  Any thread. */
#ifndef WK_NODE_CLUSTER_H
#define WK_NODE_CLUSTER_H
#include <jansson.h>
#include <wkim/node.h>

#include "cluster/survey.h"
#include "control/status.h"

/* The cluster metadata.  Owned: wk_members_fini. */
int wk_node_document(wkim_node *n, struct wk_members *m);
/* wk_node_replication_configure, and logs the settings that the cluster does not use. */
void wk_node_cluster_configure(wkim_node *n, const wkim_config *cfg);
/* Owned: wk_status_free.  *out is NULL after a failure. */
int wk_node_status(wkim_node *n, struct wk_status **out);
/* The array `waits` of wkim_node_cluster; owned, NULL after a failure.  It stays JSON because the
 * controller, which may run another release, sends most of it as such. */
json_t *wk_node_waits(wkim_node *n);
/* The same for an answer that also shows this status. */
json_t *wk_node_waits_beside(wkim_node *n, const struct wk_status *s);
/* The same as one line; empty if the node knows of nothing. */
void wk_node_describe_waits(wkim_node *n, char *out, size_t cap);
#endif
