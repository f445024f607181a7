#include "store/uncommitted.h"
#include "store/sent.h"
#include "store/txn.h"

#define VALUE_FORMAT 1 /* of messages and generic rows */

static bool uncommitted_less(wkim_slice a, wkim_slice b)
{
    const int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);

    return order ? order < 0 : a.n < b.n;
}

static bool uncommitted_within(wkim_slice key, wkim_slice from, wkim_slice end)
{
    return !uncommitted_less(key, from) && uncommitted_less(key, end);
}

static int uncommitted_get(const struct wk_txn *t, enum wk_column column, const struct wk_key *k,
                           struct wk_buf *out)
{
    wkim_slice ops = wk_buf_slice(&t->ops), key, value, last = { NULL, 0 };
    const int rc = k->rc != WKIM_OK ? k->rc : wk_txn_rc(t);
    bool written = false;
    struct wk_op op;

    if (rc != WKIM_OK)
        return rc;
    while (wk_op_next(&ops, &op, &key, &value)) {
        if (op.column == column &&
            (op.kind == WK_OP_DELETE_RANGE ? uncommitted_within(wk_key_slice(k), key, value)
                                           : wk_slice_eq(wk_key_slice(k), key))) {
            written = true;
            last = op.kind == WK_OP_PUT ? value : wk_slice(NULL, 0);
        }
    }
    /* Of the index, only the rows of senders are read here. */
    const uint8_t newest = column == WK_COLUMN_INDEX ? WK_SENT_FORMAT_NEWEST : VALUE_FORMAT;
    if (!written)
        return wk_store_get_bytes(t->store, column, k, newest, out);
    if (!last.n)
        return WKIM_ENOTFOUND;
    wk_buf_bytes(out, last.p + 1, last.n - 1);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

int wk_uncommitted_message_get(const struct wk_txn *t, uint32_t slot,
                               const struct wk_channel_key *ch, uint64_t seq, struct wk_buf *out)
{
    struct wk_key k;

    wk_key_messages(&k, slot, ch);
    wk_key_u64(&k, seq);
    return uncommitted_get(t, WK_COLUMN_MESSAGES, &k, out);
}

int wk_uncommitted_row_get(const struct wk_txn *t, uint32_t slot, uint8_t table, wkim_slice key,
                           struct wk_buf *out)
{
    struct wk_key k;

    wk_key_init(&k, slot, table);
    wk_key_tail(&k, key);
    return uncommitted_get(t, table == WK_TABLE_SENT ? WK_COLUMN_INDEX : WK_COLUMN_QUEUES, &k, out);
}

static int uncommitted_append(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_buf *out = arg;

    if (!value.n || value.p[0] != VALUE_FORMAT)
        return WKIM_ECORRUPT;
    wk_buf_str(out, wk_slice(key.p + WK_KEY_HEAD_BYTES, key.n - WK_KEY_HEAD_BYTES));
    wk_buf_str(out, wk_slice(value.p + 1, value.n - 1));
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

int wk_uncommitted_row_versions(const struct wk_txn *t, uint32_t slot, uint8_t table,
                                wkim_slice from, wkim_slice end, struct wk_buf *out)
{
    wkim_slice ops = wk_buf_slice(&t->ops), key, value;
    struct wk_key lo, hi;
    struct wk_op op;

    wk_key_init(&lo, slot, table);
    wk_key_tail(&lo, from);
    wk_key_init(&hi, slot, table);
    wk_key_tail(&hi, end);
    if (lo.rc != WKIM_OK || hi.rc != WKIM_OK)
        return WKIM_ETOOBIG;
    const struct wk_range range = { wk_key_slice(&lo), wk_key_slice(&hi), false, false };
    int rc = wk_store_scan(t->store, WK_COLUMN_QUEUES, &range, uncommitted_append, out);
    while (rc == WKIM_OK && wk_op_next(&ops, &op, &key, &value)) {
        if (op.column == WK_COLUMN_QUEUES && op.kind == WK_OP_PUT &&
            uncommitted_within(key, wk_key_slice(&lo), wk_key_slice(&hi)))
            rc = uncommitted_append(out, key, value);
    }
    return rc;
}
