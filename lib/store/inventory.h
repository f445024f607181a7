/* The file rows/TABLES lists the tables that hold rows, a second time beside the MANIFEST.
 *
 * When RocksDB cannot open a store, only the MANIFEST or CURRENT may be damaged, or a table may be
 * gone too.  The list tells the two apart, and names the slots of each table, so that a repair need
 * not assume a loss everywhere.  It is written after each flush and compaction, and not synced: a
 * list that is missing, torn or old proves nothing.  Earlier releases ignore the file, and their
 * first flush outdates it. */
#ifndef WK_STORE_INVENTORY_H
#define WK_STORE_INVENTORY_H
#include <stdbool.h>
#include "base/error.h"
#include "base/limits.h"

struct rocksdb_t;

#define WK_INVENTORY_REST WK_SLOT_COUNT_MAX /* stands for the rows behind those of all slots */

/* dir: of the store.  From any thread. */
void wk_inventory_write(const char *dir, struct rocksdb_t *db);
/* For a store that nobody has open.  whole[slot]: it is proved that every row of the slot can be
 * read.  Fails only if the disk does. */
int wk_inventory_check(const char *dir, bool whole[WK_INVENTORY_REST + 1], struct wkim_error *err);
#endif
