/* Lets periodic scans of all slots skip the idle ones without touching their memory (quiet.c). */
#ifndef WK_CLUSTER_QUIET_H
#define WK_CLUSTER_QUIET_H
#include "cluster/cluster.h"

/* The replica has been quiet, and nobody has waited for it, for 2 s or more: a scan that runs once
 * a second has seen its present state.  @shard of the slot */
bool wk_cluster_is_dormant(const struct wk_cluster *c, uint32_t slot);
#endif
