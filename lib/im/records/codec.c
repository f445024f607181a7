/* A row of IM_TABLE_RECORD: u16 length, partition | key -> u8 format | u64 version | value */
#include "im/records/records.h"

#define FORMAT 1

_Static_assert(2 + WKIM_STORE_PARTITION_MAX + WKIM_STORE_KEY_MAX < WK_ROW_KEY_BYTES_MAX,
               "a row key holds the longest partition and key");
_Static_assert(WKIM_STORE_PARTITION_MAX >= WK_ID_BYTES_MAX, "every id can be a partition");

bool im_record_fits(const wkim_record *r)
{
    return r->partition.n && r->partition.n <= WKIM_STORE_PARTITION_MAX && r->key.n &&
           r->key.n <= WKIM_STORE_KEY_MAX && r->value.n <= WKIM_STORE_VALUE_MAX &&
           r->version <= IM_RECORD_VERSION_MAX;
}

void im_record_write_encode(struct wk_buf *out, const struct im_record_write *w)
{
    wk_buf_str(out, w->record.partition);
    wk_buf_str(out, w->record.key);
    wk_buf_u8(out, w->mode);
    wk_buf_u64(out, w->expected);
    wk_buf_u64(out, w->record.version);
    wk_buf_bytes(out, w->record.value.p, w->record.value.n);
}

int im_record_write_decode(struct im_record_write *out, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    out->record.size = sizeof(out->record);
    out->record.partition = wk_cursor_str(&c);
    out->record.key = wk_cursor_str(&c);
    out->mode = wk_cursor_u8(&c);
    out->expected = wk_cursor_u64(&c);
    out->record.version = wk_cursor_u64(&c);
    out->record.value = wk_cursor_rest(&c);
    if (c.bad || out->mode > IM_RECORD_KEEP_VERSION || !im_record_fits(&out->record))
        return WKIM_EPROTO;
    return WKIM_OK;
}

void im_record_row_key(struct wk_buf *out, wkim_slice partition, wkim_slice key)
{
    wk_buf_str16(out, partition);
    wk_buf_bytes(out, key.p, key.n);
}

void im_record_row_value(struct wk_buf *out, uint64_t version, wkim_slice value)
{
    wk_buf_u8(out, FORMAT);
    wk_buf_u64(out, version);
    wk_buf_bytes(out, value.p, value.n);
}

int im_record_value_decode(wkim_record *out, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    const uint8_t format = wk_cursor_u8(&c);

    out->version = wk_cursor_u64(&c);
    out->value = wk_cursor_rest(&c);
    return c.bad || format != FORMAT ? WKIM_ECORRUPT : WKIM_OK;
}

int im_record_row_decode(wkim_record *out, wkim_slice key, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(key);

    *out = (wkim_record){ .size = sizeof(*out), .partition = wk_cursor_str16(&c) };
    out->key = wk_cursor_rest(&c);
    return c.bad ? WKIM_ECORRUPT : im_record_value_decode(out, value);
}

int im_record_load(struct wk_store *s, uint32_t slot, wkim_record *r, struct wk_buf *row)
{
    struct wk_buf key = WK_BUF_INIT;

    im_record_row_key(&key, r->partition, r->key);
    wk_buf_clear(row);
    const int rc =
        key.oom ? WKIM_ENOMEM : wk_row_get(s, slot, IM_TABLE_RECORD, wk_buf_slice(&key), row);
    wk_buf_fini(&key);
    return rc == WKIM_OK ? im_record_value_decode(r, wk_buf_slice(row)) : rc;
}
