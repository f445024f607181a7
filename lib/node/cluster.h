/* What the service around a node needs of the cluster regularly. */
#ifndef WK_NODE_CLUSTER_H
#define WK_NODE_CLUSTER_H
#include <wkim/node.h>

/* Like wkim_node_cluster, but only `node`, `cluster_id` and each node's `id`, `linked` and `api`:
 * its size does not depend on the number of slots. */
int wk_node_cluster_members(wkim_node *n, char **out);
#endif
