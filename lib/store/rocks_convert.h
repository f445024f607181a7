/* Rewrites a column family in place, at the start, if an earlier release left a table in it that is
 * too large for a compaction to copy.  convert.c is the C side, rocks_convert.cc does the work. */
#ifndef WK_STORE_ROCKS_CONVERT_H
#define WK_STORE_ROCKS_CONVERT_H
#include <rocksdb/c.h>
#include <stdint.h>
#include "store/convert.h"

#ifdef __cplusplus
extern "C" {
#endif
/* In the store's folder: the table that is being written, or a file that tests the file system. */
#define WK_CONVERT_SCRATCH "converting.tmp"
/* Follows the name of a family: the folder of its new tables, while they are written and after. */
#define WK_CONVERT_PART ".part"
#define WK_CONVERT_DONE ".done"

struct wk_conversion {
    const char *dir; /* of the store */
    uint64_t free_bytes, reserve_bytes;
    const struct wk_conversion_host *host;
    /* Before the first change.  From then on, nobody else may open the store.  False: it failed. */
    bool (*lock)(void *user);
    void *user;
};
/* Continues a conversion, or begins one that is needed and sure to end.  Before any write;
 * `family` gets a new handle inside.  NULL or the error (rocksdb_free). */
char *wk_rocks_convert(const struct wk_conversion *c, rocksdb_t *db,
                       rocksdb_column_family_handle_t *family);
/* The free bytes with which a half converted family can be finished.  db may be read-only.
 * 0: it has no rows left to copy, or they cannot be read. */
uint64_t wk_rocks_convert_needs(const struct wk_conversion *c, rocksdb_t *db,
                                rocksdb_column_family_handle_t *family);

/* convert.c */
struct wk_rocks_options;
struct wk_store;
struct wk_store_options;
struct wkim_error;
/* Before RocksDB opens the store: frees the space of a table that was left unfinished. */
void wk_convert_discard_scratch(const char *dir);
/* Returns the free bytes.  If they are below `wanted`, it first waits for what was deleted. */
uint64_t wk_convert_settle(const char *dir, uint64_t wanted);
/* Converts each family that needs it. */
int wk_convert_families(const struct wk_store *s, const struct wk_store_options *opt, rocksdb_t *db,
                        rocksdb_column_family_handle_t **family, struct wkim_error *err);
/* After a half converted store has failed to open for lack of space: err says how much it needs. */
int wk_convert_explain_space(const char *dir, const struct wk_conversion_host *host,
                             const struct wk_rocks_options *options, struct wkim_error *err);
#ifdef __cplusplus
}
#endif
#endif
