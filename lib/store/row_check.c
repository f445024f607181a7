/* A block's checksum proves that a row is as it was written, not that it makes sense: memory can
 * fail before the checksum is computed, and a program can write or expect the wrong layout.  A
 * cursor reads what a value lacks as zeros, so such a row would pass for one with defaults.
 *
 * Therefore the check lies beneath all readers, in wk_store_get and wk_store_scan.  A row that does
 * not decode fails its read with WKIM_ECORRUPT and is reported, exactly like a damaged block.  No
 * reader ever sees it, so none needs a check of its own.
 *
 * Only code that replaces rows reads them unchecked, with wk_part_read. */
#include "store/row_check.h"

#include "store/rocks_options.h"
#include "store/small_read.h"
#include "store/txn.h"

void wk_store_check_rows(struct wk_store *s, wk_row_test decodes)
{
    s->row_decodes = decodes;
}

int wk_row_check(const struct wk_store *s, wkim_slice key, wkim_slice value)
{
    if (!s->row_decodes || s->row_decodes(key, value))
        return WKIM_OK;
    /* A small read that fails is repeated as an ordinary one, which reports the damage. */
    if (s->damage && !wk_small_read_is_on()) {
        s->damage->bad_rows[wk_row_slot(key)] = key.p[WK_KEY_HEAD_BYTES - 1];
        *s->damage->found = true;
    }
    return WKIM_ECORRUPT;
}

uint8_t wk_store_take_bad_row(struct wk_store *s, uint32_t slot)
{
    WK_ASSERT(slot < WK_SLOT_COUNT_MAX);
    if (!s->damage || !s->damage->bad_rows[slot])
        return 0;
    return atomic_exchange(&s->damage->bad_rows[slot], 0);
}
