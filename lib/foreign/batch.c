/* Records of a log: batches of entries with ascending sequence numbers. */
#include "foreign/internal.h"

static uint64_t batch_little(wkim_slice s)
{
    uint64_t v = 0;

    for (size_t i = s.n; i > 0; i--)
        v = v << 8 | s.p[i - 1];
    return v;
}

void foreign_batch_span(wkim_slice record, uint64_t *first, uint64_t *end)
{
    struct wk_cursor c = wk_cursor(record);

    *first = batch_little(wk_cursor_bytes(&c, 8));
    *end = *first + batch_little(wk_cursor_bytes(&c, 4));
}

int foreign_batch_read(wkim_slice record, struct wk_buf *entries, foreign_range_fn each, void *arg)
{
    struct wk_cursor c = wk_cursor(record);
    uint64_t seq = batch_little(wk_cursor_bytes(&c, 8));
    uint64_t left = batch_little(wk_cursor_bytes(&c, 4));

    for (; wk_cursor_left(&c) && !c.bad; seq++, left--) {
        const uint8_t kind = wk_cursor_u8(&c);
        struct foreign_entry e = { .key = wk_cursor_str(&c), .tag = seq << 8 | kind };
        if (kind == FOREIGN_SET || kind == FOREIGN_DELETE_RANGE)
            e.value = wk_cursor_str(&c);
        else if (kind != FOREIGN_DELETE)
            return WKIM_EVERSION;
        if (c.bad || left == 0)
            return WKIM_ECORRUPT;
        if (kind == FOREIGN_DELETE_RANGE) {
            const int rc = each(arg, &e);
            if (rc != WKIM_OK)
                return rc;
        } else {
            wk_buf_bytes(entries, &e, sizeof(e));
        }
    }
    return entries->oom ? WKIM_ENOMEM : c.bad || left ? WKIM_ECORRUPT : WKIM_OK;
}
