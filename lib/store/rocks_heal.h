/* What RocksDB's C API up to 9 lacks: hearing of background errors, ending them, and reading around
 * a damaged table. */
#ifndef WK_STORE_ROCKS_HEAL_H
#define WK_STORE_ROCKS_HEAL_H
#include <rocksdb/c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
/* Before open: failed(user, text) is called, on any thread, when the disk refuses a flush, a merge
 * or the manifest.  From then on writes are refused until wk_rocks_resume() has worked; reads and
 * what is in memtables stay.  Nothing tries again by itself.  damaged(user): a merge met a damaged
 * table; that stops nobody.  RocksDB writes no log file. */
void wk_rocks_watch(rocksdb_options_t *db, void (*failed)(void *user, const char *text),
                    void (*damaged)(void *user), void *user);
/* Writes the memtables and takes writes again.  NULL, or what is still wrong (rocksdb_free). */
char *wk_rocks_resume(rocksdb_t *db);
/* Of all these families at once, as atomic_flush promises.  NULL or the error (rocksdb_free). */
char *wk_rocks_flush(rocksdb_t *db, rocksdb_column_family_handle_t *const *family, int n);
/* As wk_look_iterator and wk_look_tables (rocks_options.h).  failed: the result without a list. */
rocksdb_iterator_t *wk_rocks_iterator_in(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                                         const rocksdb_readoptions_t *read,
                                         bool (*reads)(void *user, uint64_t table), void *user);
int wk_rocks_tables(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                    int (*each)(void *user, uint64_t table), void *user, int failed);
/* Reads a table file to its end.  NULL or the error (rocksdb_free). */
char *wk_rocks_table_error(const char *path);
#ifdef __cplusplus
}
#endif
#endif
