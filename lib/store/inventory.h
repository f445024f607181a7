/* The file rows/TABLES lists the tables that hold rows, a second time beside the MANIFEST.
 *
 * When RocksDB cannot open a store, only the MANIFEST or CURRENT may be damaged, or a table may be
 * gone too.  The list tells the two apart, so that a repair need not assume a loss.  It is written
 * after each flush and compaction, and not synced: a list that is missing, torn or old proves
 * nothing.  Earlier releases ignore the file, and their first flush or compaction outdates it. */
#ifndef WK_STORE_INVENTORY_H
#define WK_STORE_INVENTORY_H
#include "base/error.h"

struct rocksdb_t;

/* dir: of the store.  From any thread. */
void wk_inventory_write(const char *dir, struct rocksdb_t *db);
/* For a store that nobody has open.  1: the list is current, and every row in its tables can be
 * read.  0: rows may be lost.  Else the error of the disk. */
int wk_inventory_is_whole(const char *dir, struct wkim_error *err);
#endif
