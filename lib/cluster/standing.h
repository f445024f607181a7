/* The standing of each replica, and what follows from it (standing.c). */
#ifndef WK_CLUSTER_STANDING_H
#define WK_CLUSTER_STANDING_H
#include "cluster/cluster.h"

/* Nodes tell each other these numbers. */
enum wk_replica_standing {
    WK_REPLICA_NONE,    /* the member has no rows of the slot */
    WK_REPLICA_CURRENT, /* it has all rows and keeps up with the log */
    WK_REPLICA_BEHIND,  /* it has all rows up to some entry, but lacks committed entries */
    WK_REPLICA_COPYING, /* it receives a snapshot, and its rows are unusable until then */
    WK_REPLICA_DAMAGED, /* its rows or its log cannot be read, or it differs from a majority */
    WK_REPLICA_LOSSY,   /* it works, but is known to lack rows (lossy.h) */
    WK_REPLICA_AWAY     /* there is no link to its node; it may be whole */
};

/* ---- any thread ------------------------------------------------------------------------------ */

enum wk_replica_standing wk_standing_own(const struct wk_cluster *c, uint32_t slot);
/* This node's replica is damaged or lossy, and the slot has others. */
bool wk_standing_is_bad(const struct wk_cluster *c, uint32_t slot);
/* Whether the slot could not rely on the replica of this node if another one failed. */
bool wk_standing_falls_short(const struct wk_cluster *c, uint16_t node, uint32_t slot);
/* The slot has a damaged or lossy replica, and no node in reach has a whole one. */
bool wk_standing_lacks_whole(const struct wk_cluster *c, uint32_t slot);

/* The node started with a log that `repair-data` had written anew. */
bool wk_standing_log_was_repaired(const struct wk_cluster *c);

/* This node's voters that are behind or being copied. */
struct wk_lagging {
    uint32_t slots, first;
    bool no_space; /* a snapshot or the log does not fit on the disk */
};
struct wk_lagging wk_standing_lagging(const struct wk_cluster *c);
/* The same of this node's learner in one slot, unless that call counts it for its lack of space. */
bool wk_standing_learner_lags(const struct wk_cluster *c, uint32_t slot);

/* ---- on the slot's shard --------------------------------------------------------------------- */

bool wk_standing_is_lossy(const struct wk_slot *s);
/* Whether this replica counts when replicas are compared, as a source or as part of a majority. */
bool wk_standing_has_say(const struct wk_slot *s);
/* Adjusts what the leader knows and wants before it changes the group's members.  A learner that is
 * not whole has not caught up.  If no wanted voter is whole, a member that is takes the place of
 * one, which becomes a learner until it is repaired.  Returns whether `wanted` was changed. */
bool wk_standing_steer(const struct wk_slot *s, struct wk_raft_status *now,
                       struct wk_raft_conf *wanted);
#endif
