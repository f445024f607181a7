/* Finds damaged table files of an open store, and removes the damage.  Tables are named by their
 * number.  Only for stores on disk.  The calls block; one thread at a time makes them. */
#ifndef WK_STORE_DAMAGE_H
#define WK_STORE_DAMAGE_H
#include "store/rocks_damage.h"
#include "store/store.h"

#define WK_TABLE_UNNAMED UINT64_MAX /* the table is intact, but a row in it cannot be decoded */

const char *wk_store_dir(const struct wk_store *s);
/* The table in which a read or a compaction has met damage since the last call; 0: none. */
uint64_t wk_store_take_suspect(struct wk_store *s);
void wk_store_set_damaged(struct wk_store *s, bool damaged);

uint64_t wk_table_before(struct wk_store *s, uint64_t table); /* the next older one; 0: none */
/* Reads the whole file.  WKIM_ENOTFOUND: it is no longer in the store.  WKIM_ECORRUPT: it is
 * damaged.  WKIM_EIO: the disk cannot read it.  WKIM_EAGAIN: nothing is known.
 * With `gaps`, damaged blocks of rows are no failure, but are collected there. */
int wk_table_check(struct wk_store *s, uint64_t table, const struct wk_table_pace *pace,
                   struct wk_gaps *gaps);
/* Replaces the table with a copy, which needs as much space.  Without `gaps` no row changes.  With
 * them their rows are lost and older versions return, so their slots must be marked as invalid
 * first.  Snapshots that are open can no longer read those slots. */
int wk_table_rewrite(struct wk_store *s, uint64_t table, const struct wk_gaps *gaps,
                     _Atomic bool *cancel);
#endif
