/* Applies the log of a stopped node to a store, without Raft or threads.  Blocks. */
#ifndef WK_CLUSTER_REPLAY_H
#define WK_CLUSTER_REPLAY_H
#include "cluster/cluster.h"

/* A cluster that has only what a machine's apply() needs.  Of `opt` it uses store, slot_count,
 * machine and one shard, which the calling thread owns. */
int wk_replay_new(struct wk_cluster **out, const struct wk_cluster_options *opt);
void wk_replay_free(struct wk_cluster *c); /* NULL allowed */
/* Applies every entry after the slot's applied index.  The stored commit index is ignored: it is
 * written lazily, so later entries can be acknowledged too.  Returns 1, 0 if the node has no
 * usable replica of the slot, or an error; WKIM_ECORRUPT if entries are missing. */
int wk_replay_slot(struct wk_cluster *c, struct wk_wal *log, uint32_t slot, wkim_error *err);
#endif
