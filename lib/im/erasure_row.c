#include "im/erasure_row.h"

#define FORMAT 1

void im_erasure_queue_key(struct wk_buf *out, wkim_slice uid, uint64_t started_ms)
{
    wk_buf_u64(out, started_ms);
    wk_buf_bytes(out, uid.p, uid.n);
}

void im_erasure_encode(struct wk_buf *out, const struct im_erasure *e)
{
    wk_buf_u8(out, FORMAT);
    wk_buf_u64(out, e->started_ms);
    wk_buf_u64(out, e->finished_ms);
    wk_buf_u64(out, e->messages);
    wk_buf_u64(out, e->memberships);
    wk_buf_u32(out, e->slots_done);
    wk_buf_u8(out, e->stage);
    wk_buf_str(out, e->position);
}

int im_erasure_decode(struct im_erasure *out, wkim_slice row)
{
    struct wk_cursor c = wk_cursor(row);
    const uint8_t format = wk_cursor_u8(&c);

    out->started_ms = wk_cursor_u64(&c);
    out->finished_ms = wk_cursor_u64(&c);
    out->messages = wk_cursor_u64(&c);
    out->memberships = wk_cursor_u64(&c);
    out->slots_done = wk_cursor_u32(&c);
    out->stage = wk_cursor_u8(&c);
    out->position = wk_cursor_str(&c);
    return c.bad || format != FORMAT ? WKIM_EPROTO : WKIM_OK;
}
