/* Reads or changes only some of a slot's rows. */
#ifndef WK_STORE_PART_H
#define WK_STORE_PART_H
#include "store/store.h"

typedef bool (*wk_part_filter)(const void *user, uint8_t column, uint8_t table, wkim_slice value);
/* As wk_part_read, but for rows that are passed on or vouched for: one that does not decode is
 * WKIM_ECORRUPT (row_check.h).  Without `keep`, all rows are kept.  With it, the part also ends
 * when much was skipped, so it may be empty and not the last. */
int wk_part_read_if(struct wk_part *p, struct wk_store *cut, uint32_t slot, wk_part_filter keep,
                    const void *user);

/* How wk_part_change treats the rows that differ. */
struct wk_part_change {
    bool puts; /* false: it only deletes */
    /* Sees each row that differs; true leaves this store's side as it is.  `own` or `other` is NULL
     * where that side lacks the row.  The key begins with the table.  May be NULL. */
    bool (*keeps)(void *user, uint8_t column, wkim_slice key, const wkim_slice *own,
                  const wkim_slice *other);
    void *user;
};
/* As wk_part_write. */
int wk_part_change(struct wk_txn *t, uint32_t slot, const struct wk_part *own, wkim_slice to,
                   wkim_slice rows, const struct wk_part_change *how);
#endif
