/* Rewrites a column family in place, at the start, if an earlier release left a table in it that is
 * too large for a compaction to copy.  The rows go to new tables in key order, and holes are
 * punched into the old tables behind them.  After a crash it goes on from the last new table. */
#ifndef WK_STORE_ROCKS_CONVERT_H
#define WK_STORE_ROCKS_CONVERT_H
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
struct wk_conversion {
    const char *dir; /* of the store */
    uint64_t free_bytes, reserve_bytes;
    /* Before the first change.  From then on, nobody else may open the store.  False: it failed. */
    bool (*lock)(void *user);
    void (*progress)(void *user, int percent); /* -1: it is needed, but not possible */
    void *user;
};
/* Does nothing unless it is needed and possible.  Before any write; `family` gets a new handle
 * inside.  NULL or the error (rocksdb_free). */
char *wk_rocks_convert(const struct wk_conversion *c, rocksdb_t *db,
                       rocksdb_column_family_handle_t *family);
#ifdef __cplusplus
}
#endif
#endif
