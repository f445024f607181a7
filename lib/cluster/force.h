/* Continues a group that has lost its majority for good (force.c).  Unless noted, calls belong to
 * the slot's shard. */
#ifndef WK_CLUSTER_FORCE_H
#define WK_CLUSTER_FORCE_H
#include "cluster/cluster.h"
#include "raft/survivor.h"

/* False: this node has no replica of the slot. */
bool wk_slot_survey(struct wk_slot *s, struct wk_raft_survivor *out);
/* The era of the replica's last entry, or of the snapshot that it copies; 0 if it has neither. */
uint64_t wk_slot_era(const struct wk_slot *s);
bool wk_slot_precedes_era(const struct wk_slot *s, uint64_t era); /* it has an earlier one */
uint64_t wk_slot_applied_term(const struct wk_slot *s);
/* Calls `each` for the commands in the log that are not applied yet, until it returns false. */
void wk_slot_each_unapplied(struct wk_slot *s, bool (*each)(void *user, wkim_slice command),
                            void *user);

/* Commits the replica's whole log, then the command unless it is empty, and then `conf`, whose one
 * voter is this replica.  WKIM_OK: that is on its way to the disk, and wk_slot_survey says when it
 * is there.  WKIM_EAGAIN: survey the replica and ask again. */
int wk_slot_force(struct wk_slot *s, uint64_t term, const struct wk_raft_conf *conf, uint16_t op,
                  wkim_slice command);
/* The group begins anew in `term`, with this replica as its only member, and with its rows as the
 * transaction leaves them.  WKIM_OK: that is on disk.  WKIM_EAGAIN: ask again. */
int wk_slot_begin_anew(struct wk_slot *s, uint64_t term, struct wk_txn *rows);

/* The node has to introduce itself again.  Any thread */
void wk_cluster_end_link(struct wk_cluster *c, uint16_t node);
#endif
