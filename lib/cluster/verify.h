/* Verifies this node's tables and replicas in the background, and repairs them (README). */
#ifndef WK_CLUSTER_VERIFY_H
#define WK_CLUSTER_VERIFY_H
#include "cluster/cluster.h"

/* The steps of a repair that must understand the rows.  They run on the verifier's thread. */
struct wk_verify_hooks {
    void *user;
    /* Ends a merge: removes the rows that other rows of the slot prove to be deleted. */
    int (*settle)(void *user, uint32_t slot);
    /* Stores the messages that were set aside (aside.h) through the slot's log. */
    int (*put_back)(void *user, uint32_t slot);
};

/* For a store on disk, before the shard threads run.  interval_ms 0: only on request. */
int wk_verify_new(struct wk_cluster *c, uint64_t interval_ms, uint64_t bytes_per_s,
                  const struct wk_verify_hooks *hooks);
/* These do nothing without wk_verify_new. */
int wk_verify_start(struct wk_cluster *c);
void wk_verify_stop(struct wk_cluster *c); /* while the shard threads still run */
void wk_verify_free(struct wk_cluster *c);

/* The rest is for any thread. */

/* What will become of this node's damaged and lossy replicas, from best to worst. */
enum wk_outlook {
    WK_OUTLOOK_REPAIRS,     /* the node repairs them itself */
    WK_OUTLOOK_WAITS_TURN,  /* it will, once another replica has been copied */
    WK_OUTLOOK_NEEDS_SPACE, /* it will, once it has space */
    WK_OUTLOOK_NEEDS_NODE,  /* it will, once a replica that is away is back or replaced */
    WK_OUTLOOK_NEEDS_PEER,  /* another replica needs `repair-data --lossy` first */
    WK_OUTLOOK_DISPUTED,    /* the other replicas differ */
    WK_OUTLOOK_NEEDS_TOOL   /* only `repair-data --lossy` can help */
};

struct wk_verify_status {
    /* Of the latest pass. */
    uint64_t started_ms, finished_ms; /* finished_ms 0: it is running */
    uint64_t tables_checked, slots_compared, differences;
    uint32_t slots_left;
    uint64_t last_pass_ms; /* the latest end of a pass; 0: none, or it was before a restart */
    /* What is wrong now.  A slot is disputed if its replicas differ and no majority is equal. */
    uint32_t damaged_tables, damaged_slots, disputed_slots, first_disputed;
    uint32_t lossy_slots;
    enum wk_outlook outlook;
    uint64_t bytes;          /* that passes and repairs have read, or snapshots have brought */
    uint32_t aside_slots;    /* messages of so many slots were set aside */
    uint64_t aside_until_ms; /* Unix time until which all of those are kept */
    uint32_t review_lists;   /* files that merges have left for the operator (review.c) */
};
struct wk_verify_status wk_verify_status(struct wk_cluster *c);
void wk_verify_now(struct wk_cluster *c); /* begins a new pass */
/* Merges the replicas of the slots that are disputed on this node, as soon as all are current.
 * It then puts back the messages that were set aside. */
void wk_verify_merge(struct wk_cluster *c);

/* For the hooks. */
bool wk_verify_is_stopping(const struct wk_cluster *c);
/* Waits until this node's replica has applied all that its leader has now.  WKIM_EAGAIN: it has not
 * in time. */
int wk_verify_catch_up(struct wk_cluster *c, uint32_t slot);
#endif
