/* Nodes that have begun their orderly stop, but still have their links.  Any thread. */
#ifndef WK_CLUSTER_STOPPING_H
#define WK_CLUSTER_STOPPING_H
#include "cluster/cluster.h"

/* Tells the other nodes that this one has begun to stop.  They hear it before the answer to any
 * call of slot 0 that arrives here later.  Call while the shards run; repeats do nothing. */
void wk_cluster_announce_stop(struct wk_cluster *c);
/* Whether the member is linked, and has not announced its stop. */
bool wk_cluster_member_stays(const struct wk_cluster *c, uint16_t node);
/* For peers.c: a link has opened, perhaps after the announcement.  @shard s */
void wk_stopping_link_came(struct wk_cluster *c, struct wk_shard *s, uint16_t node);
#endif
