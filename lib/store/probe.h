/* Finds out which reads would wait for the disk, without waiting.
 *
 * A probe is a read-only store that answers from memory.  A get that needs the disk finds nothing,
 * such a scan ends early, and both are recorded, so that another thread can bring their blocks into
 * the cache.  It does not see the write queue.  Never keep what a probe has answered. */
#ifndef WK_STORE_PROBE_H
#define WK_STORE_PROBE_H
#include "store/backend.h"

/* Belongs to one thread, and must not move. */
struct wk_store_probe {
    struct wk_store store;
    struct wk_row_cache *row_cache; /* of the real store, or NULL; a probe adds nothing to it */
    struct wk_txn *txn;             /* of `store`; it is never committed */
    struct wk_buf misses;           /* incomplete after oom */
};
/* The store must have a `cached` view. */
int wk_probe_init(struct wk_store_probe *p, struct wk_store *of);
void wk_probe_fini(struct wk_store_probe *p);
/* Probes the reads that committing the transaction would make, and clears it. */
void wk_probe_commit(struct wk_store_probe *p);
/* Splits off the first `count` misses, or all if they are fewer. */
wkim_slice wk_probe_take(wkim_slice *misses, uint32_t count);
/* Repeats these reads on the real store.  Blocks. */
void wk_probe_fetch(struct wk_store *s, wkim_slice misses);
#endif
