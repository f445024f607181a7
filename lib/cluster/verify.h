/* Verifies this node's tables and replicas in the background, and repairs them (README). */
#ifndef WK_CLUSTER_VERIFY_H
#define WK_CLUSTER_VERIFY_H
#include "cluster/cluster.h"

/* For a store on disk, before the shard threads run.  interval_ms 0: only on request. */
int wk_verify_new(struct wk_cluster *c, uint64_t interval_ms, uint64_t bytes_per_s);
/* These do nothing without wk_verify_new. */
int wk_verify_start(struct wk_cluster *c);
void wk_verify_stop(struct wk_cluster *c); /* while the shard threads still run */
void wk_verify_free(struct wk_cluster *c);

/* The rest is for any thread. */
struct wk_verify_status {
    /* Of the latest pass. */
    uint64_t started_ms, finished_ms; /* finished_ms 0: it is running */
    uint64_t tables_checked, slots_compared, differences;
    uint32_t slots_left;
    /* What is wrong now.  A slot is disputed if its replicas differ and no majority is equal. */
    uint32_t damaged_tables, damaged_slots, disputed_slots, first_disputed;
};
struct wk_verify_status wk_verify_status(struct wk_cluster *c);
void wk_verify_now(struct wk_cluster *c); /* begins a new pass */
/* This node's replica is known to be damaged or wrong, and the slot has others. */
bool wk_verify_is_bad(const struct wk_cluster *c, uint32_t slot);
#endif
