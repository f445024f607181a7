/* A small pool of threads for reads that may touch the disk.  Bounded queue. */
#ifndef WK_STORE_READER_H
#define WK_STORE_READER_H
#include "store/store.h"

#define WK_READ_OWNERS 1024

/* Intrusive; owned by the submitter until done ran. */
struct wk_read_job {
    struct wk_read_job *next, *behind;   /* of the pool */
    void (*run)(struct wk_read_job *j);  /* reader thread: does the reading */
    void (*done)(struct wk_read_job *j); /* reader thread: must only post, or submit again */
    bool slow; /* may take seconds: one thread is left to the others, and half of the queue */
    /* Below WK_READ_OWNERS.  Owners take turns of equal time, and one that has many jobs is refused
     * first.  0: none; the slow ones share a turn, the quick ones have every other. */
    uint16_t owner;
    bool stopping; /* set for run: the pool stops, and somebody waits until all jobs are done */
};
struct wk_readers;
/* 0 threads: who made it calls wk_readers_run. */
int wk_readers_new(struct wk_readers **out, int threads, size_t queue_max);
/* The same, but up to threads_max work at a time while jobs sleep, as they do on a slow disk. */
int wk_readers_new_elastic(struct wk_readers **out, int threads, int threads_max, size_t queue_max);
bool wk_readers_run(struct wk_readers *r); /* does the next job here; false: none waits */
void wk_readers_stop(struct wk_readers *r); /* finishes what was accepted, joins, refuses more */
void wk_readers_free(struct wk_readers *r); /* stops first */
int wk_readers_submit(struct wk_readers *r, struct wk_read_job *j); /* WKIM_OK or WKIM_EBUSY */
size_t wk_readers_queued(struct wk_readers *r);
/* A quick job still runs that ran when this last returned false.  r may be NULL. */
bool wk_readers_overdue(struct wk_readers *r);
struct wk_readers_stats {
    uint64_t queued, capacity, rejected;
    uint64_t running; /* taken by a thread, whose done may not have returned yet */
};
void wk_readers_stats(struct wk_readers *r, struct wk_readers_stats *out);
#endif
