/* Keeps disk reads off the shards.  Before a call is handled or an entry is applied, the machine's
 * prefetch() makes the same reads on a probe (store/probe.h).  Whatever is not in memory is fetched
 * by a loader thread, while the call or the entry waits and the shard goes on.
 *
 * This changes timing only.  A read that was not foreseen blocks, and gives the same result.
 * @shard of the slot */
#ifndef WK_CLUSTER_PREFETCH_H
#define WK_CLUSTER_PREFETCH_H
#include "base/map.h"
#include "cluster/cluster.h"

/* ---- for the machine's prefetch(), during which wk_slot_store() is the probe ---- */

struct wk_fetch {
    void (*read)(struct wk_fetch *f); /* loader thread; left out when the node stops */
    void (*end)(struct wk_fetch *f);  /* shard, between rounds of apply; frees it */
    struct wk_fetch_wait *wait;       /* NULL until it is started */
    /* private */
    struct wk_list link;
    struct wk_read_job job;
    struct wk_post post;
};
/* Adds a fetch of the machine's own to those for the probe's misses. */
void wk_prefetch_add(struct wk_slot *s, struct wk_fetch *f);
struct wk_txn *wk_prefetch_txn(const struct wk_slot *s); /* discarded afterwards */
uint32_t wk_prefetch_running(const struct wk_slot *s);   /* fetches of the slot's shard */

/* ---- for the machine's own calls ---- */

/* A call, an answer or a range of entries that waits for fetches. */
struct wk_fetch_wait {
    struct wk_slot *slot;
    void (*resume)(struct wk_fetch_wait *w);
    uint32_t running, passes;
};
/* Makes one pass for the answer in c.  True: rows are missing, and w->resume will be called. */
bool wk_prefetch_answer(struct wk_fetch_wait *w, const struct wk_call *c);

/* ---- inside the module ---- */

/* The steps of the slot that follow a prefetch. */
struct wk_pending;
struct wk_prefetch_steps {
    void (*run)(struct wk_slot *s, struct wk_call *c);
    void (*queue_ended)(struct wk_slot *s);
    int (*entry)(struct wk_slot *s, uint64_t index, struct wk_pending **own,
                 struct wk_wal_entry *e);
    void (*apply_again)(struct wk_slot *s);
};

/* Per slot. */
struct wk_prefetch {
    const struct wk_prefetch_steps *steps;
    struct wk_map queues;   /* of calls, by subject */
    struct wk_list waiting; /* the same queues, oldest first */
    struct wk_list held;    /* a call that waits for all queues, and the calls after it */
    struct wk_fetch_wait entries;
    uint64_t entries_to;  /* the last of those entries */
    struct wk_list added; /* fetches that are not started yet */
    uint32_t n_added;
    bool probing;
};

void wk_prefetch_init(struct wk_slot *s, const struct wk_prefetch_steps *steps);
void wk_prefetch_fini(struct wk_slot *s);
/* Passes the call to run(), at once if it need not wait. */
void wk_prefetch_call(struct wk_slot *s, struct wk_call *c);
void wk_prefetch_take_calls(struct wk_slot *s, struct wk_list *out); /* all that wait */
/* The last committed entry that can be applied now.  0: none; the slot will be queued again. */
uint64_t wk_prefetch_entries(struct wk_slot *s);
#endif
