/* Runs all compactions of a store, one at a time and each of a bounded size. */
#ifndef WK_STORE_ROCKS_COMPACTOR_H
#define WK_STORE_ROCKS_COMPACTOR_H
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
struct wk_compactor;
struct wk_gaps;
struct wk_compactor_disk {
    uint64_t free, size, reserve;
    uint64_t flushing, unflushed; /* bytes of the flush that runs, and of the next one */
};
struct wk_compactor_options {
    uint64_t memtable_bytes;
    uint64_t purge_s; /* deleted and replaced rows leave the tables after it; 0: when it pays */
    bool steady_deletions;
    int threads; /* of one compaction, while they are behind */
    /* These are called on the compactor's thread.  False: the disk fails, so nothing starts. */
    bool (*space)(void *user, struct wk_compactor_disk *out);
    void (*damaged)(void *user, const char *error);
    /* A compaction is complete, and these tables are about to be deleted. */
    void (*merged)(void *user, const uint64_t *tables, size_t n);
    void *user;
};
struct wk_compactor_stats {
    uint64_t debt_bytes;
    uint64_t unwritten_bytes; /* of the compaction that runs */
    bool busy;                /* it has work, or has not looked since the last flush */
    bool behind;              /* so far that writers should wait */
};

struct wk_compactor *wk_compactor_new(const struct wk_compactor_options *opt);
/* For each family, before the open.  The compactor must outlive the database. */
void wk_compactor_prepare(struct wk_compactor *c, rocksdb_options_t *family);
/* The compactor's thread; returns after wk_compactor_stop.  Messages are the first family. */
void wk_compactor_run(struct wk_compactor *c, rocksdb_t *db,
                      rocksdb_column_family_handle_t *const *family, int n);
void wk_compactor_stop(struct wk_compactor *c);
void wk_compactor_free(struct wk_compactor *c);

void wk_compactor_flushed(struct wk_compactor *c);
void wk_compactor_expect(struct wk_compactor *c, uint64_t bytes); /* store/expect.h */
/* Waits for the compaction that runs.  `space` must be false, or the next one follows. */
void wk_compactor_await(struct wk_compactor *c);
/* Blocks until no table holds a row that a flushed write has deleted or replaced.  `cancel` points
 * to an atomic bool.  One call at a time.  NULL or the error (rocksdb_free). */
char *wk_compactor_scrub(struct wk_compactor *c, void *cancel);
/* The same for wk_table_rewrite (damage.h).  Once it has begun, it is not cancelled. */
char *wk_compactor_rewrite(struct wk_compactor *c, uint64_t table, const struct wk_gaps *gaps,
                           void *cancel);
struct wk_compactor_stats wk_compactor_get_stats(struct wk_compactor *c);
#ifdef __cplusplus
}
#endif
#endif
