/* What RocksDB's C API up to 9 lacks: hearing of background errors, ending them, and reading one
 * table file alone. */
#ifndef WK_STORE_ROCKS_HEAL_H
#define WK_STORE_ROCKS_HEAL_H
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
/* What RocksDB does in the background; called on any thread. */
struct wk_rocks_watcher {
    /* The disk refuses a flush, a merge or the manifest.  From then on writes are refused until
     * wk_rocks_resume() has worked; reads and what is in memtables stay.  Nothing tries again by
     * itself. */
    void (*failed)(void *user, const char *text);
    void *user;
};
/* Before open; w is copied.  RocksDB then writes no log file. */
void wk_rocks_watch(rocksdb_options_t *db, const struct wk_rocks_watcher *w);
/* Writes the memtables and takes writes again.  NULL, or what is still wrong (rocksdb_free). */
char *wk_rocks_resume(rocksdb_t *db, rocksdb_column_family_handle_t *const *family, int n);
/* Of all these families at once, as atomic_flush promises.  NULL or the error (rocksdb_free). */
char *wk_rocks_flush(rocksdb_t *db, rocksdb_column_family_handle_t *const *family, int n);

/* Iterators count *left down for each table file that they come to, newest first, and leave the
 * file out if that makes it negative.  Only for going forward. */
void wk_rocks_limit_files(rocksdb_readoptions_t *read, int64_t *left);

/* A table file alone. */
struct wk_rocks_table {
    void *reader;
    const char *family; /* lives until the close */
    uint64_t ranges;    /* that it deletes */
};
/* NULL or the error (rocksdb_free). */
char *wk_rocks_table_open(struct wk_rocks_table *t, const char *path);
void wk_rocks_table_close(struct wk_rocks_table *t);
/* Over rows and deletions.  The keys that it gives end with their tag (sst.c). */
rocksdb_iterator_t *wk_rocks_table_iterator(const struct wk_rocks_table *t);
#ifdef __cplusplus
}
#endif
#endif
