/* Decodes a row of any table, as far as the store knows its layout. */
#include "store/row_decode.h"

#include "store/browse.h"

/* The rows of the node and of the controller are named values, whose readers check them. */
bool wk_row_decodes(wk_row_form form, wkim_slice key, wkim_slice value)
{
    if (key.n < WK_KEY_HEAD_BYTES || wk_row_slot(key) >= WK_SLOT_COUNT_MAX)
        return true;
    const uint8_t table = key.p[WK_KEY_HEAD_BYTES - 1];
    struct wk_row_applied applied;
    struct wk_browse_row row;

    if (table == WK_TABLE_VALUE)
        return true;
    if (table == WK_TABLE_APPLIED)
        return wk_applied_decode(&applied, value) == WKIM_OK;
    row.table = table;
    row.key = wk_slice(key.p + WK_KEY_HEAD_BYTES, key.n - WK_KEY_HEAD_BYTES);
    row.stored = value;
    if (wk_browse_decode(&row) != WKIM_OK)
        return false;
    const bool is_passed_on =
        table == WK_TABLE_MESSAGE || table == WK_TABLE_OUTBOX || table >= WK_TABLE_ROW_FIRST;

    return !is_passed_on || form(table, row.key, row.u.record);
}
