#include "hook/fresh.h"
#include "base/cursor.h"

#define ROW_HEAD_BYTES 18 /* an id and the longest varint */

static void fresh_restart(struct wk_fresh *f, size_t *bytes, uint64_t from_id)
{
    *bytes -= f->rows.cap;
    wk_buf_fini(&f->rows);
    *f = (struct wk_fresh){ .from_id = from_id };
}

void wk_fresh_forget(struct wk_fresh *f, size_t *bytes)
{
    fresh_restart(f, bytes, 0);
}

void wk_fresh_add(struct wk_fresh *f, size_t *bytes, uint64_t id, wkim_slice value)
{
    const size_t size = ROW_HEAD_BYTES + value.n, before = f->rows.cap;

    if (!f->from_id || !value.n || f->rows.n + size > WK_FRESH_SLOT_BYTES ||
        *bytes + size > WK_FRESH_BYTES || wk_buf_reserve(&f->rows, size) != WKIM_OK) {
        fresh_restart(f, bytes, id + 1);
        return;
    }
    wk_buf_u64(&f->rows, id);
    wk_buf_str(&f->rows, value);
    f->last_id = id;
    *bytes += f->rows.cap - before;
}

uint64_t wk_fresh_oldest(const struct wk_fresh *f)
{
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&f->rows));

    return f->rows.n ? wk_cursor_u64(&rows) : UINT64_MAX;
}

void wk_fresh_done(struct wk_fresh *f, size_t *bytes, uint64_t id)
{
    if (f->rows.n && f->last_id == id)
        fresh_restart(f, bytes, f->last_id + 1);
}

bool wk_fresh_read(struct wk_fresh *f, size_t *bytes, struct wk_webhook_part *p)
{
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&f->rows));

    if (!f->from_id || p->from_id < f->from_id)
        return false;
    for (uint32_t n = 0; n < p->want && wk_cursor_left(&rows);) {
        const uint64_t id = wk_cursor_u64(&rows);
        const wkim_slice value = wk_cursor_str(&rows);

        f->from_id = id + 1;
        if (id < p->from_id)
            continue; /* an earlier read found it in the store */
        wk_buf_u64(&p->out, id);
        wk_buf_str(&p->out, value);
        n++;
    }
    f->rows.n = wk_cursor_left(&rows);
    p->more = f->rows.n != 0;
    p->rc = p->out.oom ? WKIM_ENOMEM : WKIM_OK;
    if (p->more)
        memmove(f->rows.p, rows.p, f->rows.n);
    else
        fresh_restart(f, bytes, f->from_id);
    return true;
}
