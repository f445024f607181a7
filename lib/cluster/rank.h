/* How the rest of this module keeps and reads the standing of replicas (standing.c, rank.c).
 * Unless noted, calls belong to the slot's shard. */
#ifndef WK_CLUSTER_RANK_H
#define WK_CLUSTER_RANK_H
#include "cluster/internal.h"
#include "cluster/standing.h"

/* ---- standing.c: the record ------------------------------------------------------------------ */

struct wk_replica_record {
    enum wk_replica_standing standing;
    bool learner;   /* in its own view */
    uint8_t merged; /* if it is lossy: the number of nodes whose rows it has */
};

static inline bool wk_record_is_whole(struct wk_replica_record r)
{
    return r.standing == WK_REPLICA_CURRENT || r.standing == WK_REPLICA_BEHIND;
}

static inline bool wk_record_is_bad(struct wk_replica_record r)
{
    return r.standing == WK_REPLICA_DAMAGED || r.standing == WK_REPLICA_LOSSY;
}

/* Once the log is open.  WKIM_OK or WKIM_ENOMEM */
int wk_standing_new(struct wk_cluster *c, bool (*has_data)(const struct wk_slot *s));
void wk_standing_free(struct wk_cluster *c);
int wk_standing_load(struct wk_slot *s);          /* reads the lossy mark again */
void wk_standing_update(struct wk_slot *s);       /* after anything that may change it */
void wk_standing_tick(struct wk_slot *s);         /* of a replica that is awake */
int wk_standing_mark(struct wk_slot *s, bool is); /* stores whether the replica is lossy */
/* Any thread. */
struct wk_replica_record wk_standing_of(const struct wk_slot *s, uint64_t member);
bool wk_standing_is_reported(const struct wk_cluster *c, uint64_t member);

/* For survey.c, on its shard.  The standings precede each of its reports. */
bool wk_standing_collect(struct wk_cluster *c); /* true: they have changed */
void wk_standing_send(struct wk_cluster *c, uint16_t node);

/* fault.c */
void wk_slot_declare_lossy(struct wk_slot *s); /* `verify --merge` has begun on some member */

/* ---- rank.c: the decisions ------------------------------------------------------------------- */

/* The other members of a slot. */
struct wk_others {
    uint8_t n, n_voters;                /* the voters come first */
    uint8_t count[WK_REPLICA_AWAY + 1]; /* by standing */
    uint64_t member[WK_RAFT_PEERS_MAX];
    struct wk_replica_record record[WK_RAFT_PEERS_MAX];
};
struct wk_others wk_rank_others(const struct wk_slot *s);

/* Positive if a's copy is better than b's, negative if it is worse, otherwise 0. */
int wk_rank_compare(const struct wk_slot *s, uint64_t a, uint64_t b);
bool wk_rank_may_send(struct wk_slot *s, const struct wk_raft_msg *m);
bool wk_rank_may_receive(struct wk_slot *s, const struct wk_raft_msg *m);
void wk_rank_note_failure(struct wk_slot *s, const struct wk_raft_msg *m); /* of the core, on it */
/* The leader of this replica's term, if the core has failed on its messages; otherwise 0. */
uint64_t wk_rank_refused_leader(const struct wk_slot *s);
uint64_t wk_rank_leader(const struct wk_slot *s); /* of its term, refused or not; 0: unknown */
bool wk_rank_may_open(const struct wk_slot *s);   /* start its consensus core */
bool wk_rank_may_serve(const struct wk_slot *s);  /* as a new leader */
bool wk_rank_may_change(const struct wk_slot *s, const struct wk_raft_conf *to);
/* Whether this lossy replica has every row that any member still has. */
bool wk_rank_has_all_that_is_left(const struct wk_slot *s);
#endif
