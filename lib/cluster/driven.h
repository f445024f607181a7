/* What a simulation calls in place of the threads of a cluster (wk_cluster_options.driven). */
#ifndef WK_CLUSTER_DRIVEN_H
#define WK_CLUSTER_DRIVEN_H
#include "cluster/cluster.h"
#include "wal/writer.h"

struct wk_wal_writer *wk_cluster_writer(const struct wk_cluster *c);
/* One look, every WK_MAINTAIN_MS.  By the thread; by who made the cluster with options.driven. */
#define WK_MAINTAIN_MS 1000
void wk_maintain_run(struct wk_cluster *c, uint64_t now_ms);
#endif
