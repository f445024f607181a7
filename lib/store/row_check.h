/* Checks that each row which is read from the store decodes (row_check.c).  Any thread. */
#ifndef WK_STORE_ROW_CHECK_H
#define WK_STORE_ROW_CHECK_H
#include "store/store.h"

/* Whether a row of a slot decodes.  Key and value are as the back end has them. */
typedef bool (*wk_row_test)(wkim_slice key, wkim_slice value);

static inline uint32_t wk_row_slot(wkim_slice key)
{
    return (uint32_t)key.p[0] << 8 | key.p[1];
}

/* Switches the check on, before a second thread uses the store.  Snapshots and probes that are made
 * afterwards have it too. */
void wk_store_check_rows(struct wk_store *s, wk_row_test decodes);
/* WKIM_OK, or WKIM_ECORRUPT after it has reported the row as damage. */
int wk_row_check(const struct wk_store *s, wkim_slice key, wkim_slice value);
/* The table in which a read has met such a row of the slot since the last call; 0: none. */
uint8_t wk_store_take_bad_row(struct wk_store *s, uint32_t slot);
#endif
