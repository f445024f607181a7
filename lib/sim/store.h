/* The store of a simulated node: rows in memory, and beside them what a flush brought to the disk.
 * A crash goes back to that, or to any batch committed since: a store may flush by itself. */
#ifndef WK_SIM_STORE_H
#define WK_SIM_STORE_H
#include "store/backend.h"

struct wk_sim_store;
struct wk_sim_store_events { /* each may be NULL */
    /* Before an operation changes the rows, also for each row that is left after a crash. */
    void (*changing)(void *user, struct wk_store *rows, const struct wk_op *op, wkim_slice key,
                     wkim_slice value);
    void (*written)(void *user, struct wk_store *rows); /* a batch is committed */
    /* Within a flush, when the rows are on the disk and nobody has heard of it. */
    void (*flushed)(void *user);
    void *user;
};
struct wk_sim_store *wk_sim_store_new(uint64_t seed, const struct wk_sim_store_events *ev);
void wk_sim_store_free(struct wk_sim_store *s);
struct wk_store *wk_sim_store_of(struct wk_sim_store *s); /* for the node; ends with s */
void wk_sim_store_crash(struct wk_sim_store *s);
/* Commits, or flushes, answer with the code from now on; WKIM_OK: they work. */
void wk_sim_store_refuse_commits(struct wk_sim_store *s, int code);
void wk_sim_store_refuse_flushes(struct wk_sim_store *s, int code);
void wk_sim_store_fail_reads(struct wk_sim_store *s, uint64_t n); /* the next n */
#endif
