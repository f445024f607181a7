/* applied: u32 0 -> u8 format | u64 index | u64 term, in format 2 also | u64 mark.
 * values: name -> u8 format | bytes.
 *
 * Every batch writes the applied row of its slots, so it stands among the messages, whose memtable
 * remembers where a prefix was written last; the zero makes the key as long as such a prefix. */
#include "store/browse.h"
#include "store/txn.h"

#define FORMAT 2

static void applied_key(struct wk_key *k, uint32_t slot)
{
    wk_key_init(k, slot, WK_TABLE_APPLIED);
    wk_key_u32(k, 0);
}

void wk_applied_put(struct wk_txn *t, uint32_t slot, const struct wk_row_applied *row)
{
    struct wk_key k;

    applied_key(&k, slot);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_MESSAGES, &k, 25);
    wk_buf_u8(b, FORMAT);
    wk_buf_u64(b, row->index);
    wk_buf_u64(b, row->term);
    wk_buf_u64(b, row->mark);
    wk_txn_put_end(t);
}

void wk_applied_delete(struct wk_txn *t, uint32_t slot)
{
    struct wk_key k;

    applied_key(&k, slot);
    wk_txn_delete(t, WK_COLUMN_MESSAGES, &k);
    wk_key_init(&k, slot, WK_TABLE_APPLIED);
    wk_txn_delete(t, WK_COLUMN_QUEUES, &k);
}

int wk_applied_decode(void *arg, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    struct wk_row_applied row = { 0 };

    const uint8_t format = wk_row_format(&c, FORMAT);
    row.index = wk_cursor_u64(&c);
    row.term = wk_cursor_u64(&c);
    row.mark = format >= 2 ? wk_cursor_u64(&c) : 0;
    if (c.bad || wk_cursor_left(&c) != 0)
        return WKIM_ECORRUPT;
    *(struct wk_row_applied *)arg = row;
    return WKIM_OK;
}

int wk_applied_get(struct wk_store *s, uint32_t slot, struct wk_row_applied *out)
{
    struct wk_key k;

    applied_key(&k, slot);
    int rc = wk_store_get(s, WK_COLUMN_MESSAGES, &k, wk_applied_decode, out);
    if (rc != WKIM_ENOTFOUND)
        return rc;
    wk_key_init(&k, slot, WK_TABLE_APPLIED); /* where stores of format 1 may have it */
    return wk_store_get(s, WK_COLUMN_QUEUES, &k, wk_applied_decode, out);
}

static void applied_delete_tables(struct wk_txn *t, uint32_t slot, uint8_t first, uint8_t last)
{
    struct wk_key lo, hi;

    wk_key_init(&lo, slot, first);
    wk_key_init(&hi, slot, last);
    wk_key_after_prefix(&hi);
    for (int c = 0; c < WK_COLUMN_COUNT; c++)
        wk_txn_delete_range(t, (enum wk_column)c, &lo, &hi);
}

void wk_slot_rows_delete(struct wk_txn *t, uint32_t slot)
{
    applied_delete_tables(t, slot, 0, WK_TABLE_VALUE - 1);
    applied_delete_tables(t, slot, WK_TABLE_VALUE + 1, UINT8_MAX);
}

static void applied_value_key(struct wk_key *k, uint32_t slot, wkim_slice name)
{
    wk_key_init(k, slot, WK_TABLE_VALUE);
    wk_key_id(k, name);
}

void wk_value_put(struct wk_txn *t, uint32_t slot, wkim_slice name, wkim_slice value)
{
    struct wk_key k;

    applied_value_key(&k, slot, name);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_QUEUES, &k, value.n + 1);
    wk_buf_u8(b, FORMAT);
    wk_buf_bytes(b, value.p, value.n);
    wk_txn_put_end(t);
}

void wk_value_delete(struct wk_txn *t, uint32_t slot, wkim_slice name)
{
    struct wk_key k;

    applied_value_key(&k, slot, name);
    wk_txn_delete(t, WK_COLUMN_QUEUES, &k);
}

int wk_value_get(struct wk_store *s, uint32_t slot, wkim_slice name, struct wk_buf *out)
{
    struct wk_key k;

    applied_value_key(&k, slot, name);
    return wk_store_get_bytes(s, WK_COLUMN_QUEUES, &k, FORMAT, out);
}

#define COUNT_NAME WK_LIT("slot_count")

void wk_slot_count_put(struct wk_txn *t, uint32_t count)
{
    const uint8_t v[4] = { (uint8_t)(count >> 24), (uint8_t)(count >> 16), (uint8_t)(count >> 8),
                           (uint8_t)count };

    wk_value_put(t, WK_NODE_ROWS, COUNT_NAME, wk_slice(v, sizeof(v)));
}

int wk_slot_count_get(struct wk_store *s, uint32_t *count)
{
    struct wk_buf b = WK_BUF_INIT;
    int rc = wk_value_get(s, WK_NODE_ROWS, COUNT_NAME, &b);

    if (rc == WKIM_ENOTFOUND)
        rc = wk_value_get(s, 0, COUNT_NAME, &b); /* where it was before nodes had rows */
    struct wk_cursor c = wk_cursor(wk_buf_slice(&b));
    *count = rc == WKIM_OK ? wk_cursor_u32(&c) : 0;
    wk_buf_fini(&b);
    return rc != WKIM_OK                                                     ? rc
           : c.bad || wk_cursor_left(&c) || !*count || *count > WK_SLOT_COUNT_MAX ? WKIM_ECORRUPT
                                                                             : WKIM_OK;
}
