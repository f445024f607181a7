/* members: channel | u8 list | uid -> u8 format | varint fields.  uid is the last field, so that a
 * list sorts by its bytes. */
#include "store/txn.h"
#include "store/browse.h"
#include "store/uncommitted.h"

#define FORMAT 2 /* Up to 1: join_seq */

static void member_list_key(struct wk_key *k, uint32_t slot, const struct wk_channel_key *ch,
                            uint8_t list)
{
    wk_key_init(k, slot, WK_TABLE_MEMBER);
    wk_key_channel(k, ch);
    wk_key_u8(k, list);
}

static void member_key(struct wk_key *k, uint32_t slot, const struct wk_channel_key *ch,
                       uint8_t list, wkim_slice uid)
{
    member_list_key(k, slot, ch, list);
    if (uid.n > WK_ID_BYTES_MAX)
        k->rc = WKIM_ETOOBIG;
    else
        wk_key_tail(k, uid);
}

void wk_member_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch, uint8_t list,
                   wkim_slice uid, const struct wk_row_member *row)
{
    struct wk_key k;

    member_key(&k, slot, ch, list, uid);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_METADATA, &k, 40);
    const bool has_attributes = row->attributes || row->attribute_changes;
    wk_buf_u8(b, has_attributes ? FORMAT : 1);
    wk_buf_varint(b, row->id);
    wk_buf_varint(b, row->created_ms);
    wk_buf_varint(b, row->updated_ms);
    wk_buf_varint(b, row->join_seq);
    if (has_attributes) {
        wk_buf_u8(b, row->attributes);
        wk_buf_varint(b, row->attribute_changes);
    }
    wk_txn_put_end(t);
}

void wk_member_delete(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                      uint8_t list, wkim_slice uid)
{
    struct wk_key k;

    member_key(&k, slot, ch, list, uid);
    wk_txn_delete(t, WK_COLUMN_METADATA, &k);
}

void wk_member_delete_all(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                          uint8_t list)
{
    struct wk_key lo, hi;

    member_list_key(&lo, slot, ch, list);
    member_list_key(&hi, slot, ch, list);
    wk_key_after_prefix(&hi);
    wk_txn_delete_range(t, WK_COLUMN_METADATA, &lo, &hi);
}

int wk_member_decode(void *arg, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    struct wk_row_member row = { 0 };

    const uint8_t format = wk_row_format(&c, FORMAT);
    row.id = wk_cursor_varint(&c);
    row.created_ms = wk_cursor_varint(&c);
    row.updated_ms = wk_cursor_varint(&c);
    row.join_seq = wk_cursor_varint(&c);
    if (format >= 2) {
        row.attributes = wk_cursor_u8(&c);
        row.attribute_changes = wk_cursor_varint(&c);
    }
    if (c.bad || wk_cursor_left(&c) != 0)
        return WKIM_ECORRUPT;
    *(struct wk_row_member *)arg = row;
    return WKIM_OK;
}

int wk_member_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch, uint8_t list,
                  wkim_slice uid, struct wk_row_member *out)
{
    struct wk_key k;

    member_key(&k, slot, ch, list, uid);
    return wk_store_get(s, WK_COLUMN_METADATA, &k, wk_member_decode, out);
}

struct member_scan {
    wk_member_each each;
    void *arg;
    size_t prefix_bytes;
};

static int member_scan_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct member_scan *scan = arg;
    struct wk_row_member row;
    int rc = wk_member_decode(&row, value);

    if (rc != WKIM_OK)
        return rc;
    wkim_slice uid = wk_slice(key.p + scan->prefix_bytes, key.n - scan->prefix_bytes);
    return scan->each(scan->arg, uid, &row);
}

int wk_member_scan(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch, uint8_t list,
                   wkim_slice after, wk_member_each each, void *arg)
{
    struct wk_key lo, hi;

    member_list_key(&hi, slot, ch, list);
    struct member_scan scan = { each, arg, hi.n };
    wk_key_after_prefix(&hi);
    member_key(&lo, slot, ch, list, after);
    if (after.n > 0)
        wk_key_u8(&lo, 0); /* the smallest key behind `after` */
    if (lo.rc != WKIM_OK)
        return lo.rc;
    struct wk_range r = { wk_key_slice(&lo), wk_key_slice(&hi), false, false };
    return wk_store_scan(s, WK_COLUMN_METADATA, &r, member_scan_row, &scan);
}

int wk_uncommitted_member_versions(const struct wk_txn *t, uint32_t slot,
                                   const struct wk_channel_key *ch, uint8_t list,
                                   wk_member_each each, void *arg)
{
    wkim_slice ops = wk_buf_slice(&t->ops), row[2];
    struct wk_buf puts = WK_BUF_INIT;
    struct wk_key prefix;
    struct wk_op op;

    member_list_key(&prefix, slot, ch, list);
    struct member_scan scan = { each, arg, prefix.n };
    int rc = prefix.rc != WKIM_OK ? prefix.rc : wk_txn_rc(t);
    while (rc == WKIM_OK && wk_op_next(&ops, &op, &row[0], &row[1])) {
        if (op.column == WK_COLUMN_METADATA && op.kind == WK_OP_PUT && row[0].n >= prefix.n &&
            wk_slice_eq(wk_slice(row[0].p, prefix.n), wk_key_slice(&prefix)))
            wk_buf_bytes(&puts, row, sizeof(row));
        rc = puts.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    for (size_t end = puts.n; rc == WKIM_OK && end; end -= sizeof(row)) {
        memcpy(row, puts.p + end - sizeof(row), sizeof(row));
        rc = member_scan_row(&scan, row[0], row[1]);
    }
    wk_buf_fini(&puts);
    return rc == WKIM_OK ? wk_member_scan(t->store, slot, ch, list, WK_LIT(""), each, arg) : rc;
}
