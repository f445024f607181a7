/* devices: uid | u8 flag -> u8 format | u8 level | varint created_ms, updated_ms | str token
 * Format 2, written only for a token that expires, adds: varint expires_ms */
#include "store/txn.h"
#include "store/browse.h"

#define FORMAT 2

static void device_key(struct wk_key *k, uint32_t slot, wkim_slice uid, uint8_t flag)
{
    wk_key_init(k, slot, WK_TABLE_DEVICE);
    wk_key_id(k, uid);
    wk_key_u8(k, flag);
}

void wk_device_put(struct wk_txn *t, uint32_t slot, wkim_slice uid, const struct wk_row_device *row)
{
    struct wk_key k;

    device_key(&k, slot, uid, row->flag);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_METADATA, &k, row->token.n + 50);
    wk_buf_u8(b, row->expires_ms ? FORMAT : 1);
    wk_buf_u8(b, row->level);
    wk_buf_varint(b, row->created_ms);
    wk_buf_varint(b, row->updated_ms);
    wk_buf_str(b, row->token);
    if (row->expires_ms)
        wk_buf_varint(b, row->expires_ms);
    wk_txn_put_end(t);
}

void wk_device_delete(struct wk_txn *t, uint32_t slot, wkim_slice uid, uint8_t flag)
{
    struct wk_key k;

    device_key(&k, slot, uid, flag);
    wk_txn_delete(t, WK_COLUMN_METADATA, &k);
}

struct device_out {
    struct wk_row_device *row;
    struct wk_buf *token;
};

int wk_device_decode(struct wk_row_device *out, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);

    const uint8_t format = wk_row_format(&c, FORMAT);
    out->level = wk_cursor_u8(&c);
    out->created_ms = wk_cursor_varint(&c);
    out->updated_ms = wk_cursor_varint(&c);
    out->token = wk_cursor_str(&c);
    out->expires_ms = format >= 2 ? wk_cursor_varint(&c) : 0;
    return c.bad || wk_cursor_left(&c) != 0 ? WKIM_ECORRUPT : WKIM_OK;
}

static int device_decode(void *arg, wkim_slice value)
{
    const struct device_out *out = arg;

    if (wk_device_decode(out->row, value) != WKIM_OK)
        return WKIM_ECORRUPT;
    const wkim_slice token = out->row->token;
    if (wk_buf_reserve(out->token, token.n) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_buf_bytes(out->token, token.p, token.n);
    return WKIM_OK;
}

int wk_device_get(struct wk_store *s, uint32_t slot, wkim_slice uid, uint8_t flag,
                  struct wk_row_device *out, struct wk_buf *token)
{
    struct wk_key k;
    struct wk_row_device row = { .flag = flag };
    struct device_out d = { &row, token };

    wk_buf_clear(token);
    device_key(&k, slot, uid, flag);
    int rc = wk_store_get(s, WK_COLUMN_METADATA, &k, device_decode, &d);
    if (rc != WKIM_OK)
        return rc;
    row.token = wk_buf_slice(token);
    *out = row;
    return WKIM_OK;
}

struct device_scan {
    int (*each)(void *arg, wkim_slice uid);
    void *arg;
};

static int device_scan_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct device_scan *scan = arg;
    struct wk_cursor c = wk_cursor(key);

    (void)value;
    (void)wk_cursor_bytes(&c, WK_KEY_HEAD_BYTES);
    const wkim_slice uid = wk_cursor_str16(&c);
    return c.bad ? WKIM_ECORRUPT : scan->each(scan->arg, uid);
}

int wk_device_scan(struct wk_store *s, uint32_t slot, wkim_slice after,
                   int (*each)(void *arg, wkim_slice uid), void *arg)
{
    struct device_scan scan = { each, arg };
    struct wk_key k;

    wk_key_init(&k, slot, WK_TABLE_DEVICE);
    if (after.n)
        wk_key_id(&k, after);
    return wk_store_scan_after(s, &k, device_scan_row, &scan);
}
