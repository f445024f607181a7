/* Feed cursors.  Consumers see their bytes in hexadecimal. */
#include "im/feed/internal.h"
#include "base/hex.h"

#define FORMAT 1
#define FORMAT_WITH_HISTORY 2
#define TEXT_MAX 20000 /* above that of a cursor with the longest row key */

void im_feed_cursor_encode(struct wk_buf *out, const struct im_feed_cursor *cursor)
{
    wk_buf_u8(out, cursor->history ? FORMAT_WITH_HISTORY : FORMAT);
    if (cursor->history)
        wk_buf_u64(out, cursor->history);
    wk_buf_varint(out, cursor->slot);
    wk_buf_varint(out, cursor->epoch);
    wk_buf_varint(out, cursor->position);
    wk_buf_u8(out, cursor->stage);
    if (cursor->stage != IM_FEED_FOLLOWING) {
        wk_buf_varint(out, cursor->generation);
        wk_buf_str(out, cursor->from);
    }
}

bool im_feed_cursor_decode(struct im_feed_cursor *out, uint32_t slot, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    *out = (struct im_feed_cursor){ .slot = slot };
    const uint8_t format = wk_cursor_u8(&c);
    if (format == FORMAT_WITH_HISTORY)
        out->history = wk_cursor_u64(&c);
    if ((format != FORMAT && !out->history) || wk_cursor_varint(&c) != slot)
        return false;
    out->epoch = wk_cursor_varint(&c);
    out->position = wk_cursor_varint(&c);
    out->stage = wk_cursor_u8(&c);
    if (out->stage != IM_FEED_FOLLOWING) {
        out->generation = wk_cursor_varint(&c);
        out->from = wk_cursor_str(&c);
    }
    return !c.bad && !wk_cursor_left(&c) && out->stage <= IM_FEED_COPIED;
}

bool im_feed_cursor_is_valid(wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    struct im_feed_cursor cursor;

    if (wk_cursor_u8(&c) == FORMAT_WITH_HISTORY)
        (void)wk_cursor_u64(&c);
    return im_feed_cursor_decode(&cursor, (uint32_t)wk_cursor_varint(&c), in);
}

void im_feed_cursor_print(struct wk_buf *out, const struct im_feed_cursor *cursor)
{
    struct wk_buf bytes = WK_BUF_INIT;

    im_feed_cursor_encode(&bytes, cursor);
    if (bytes.oom || wk_buf_reserve(out, 2 * bytes.n) != WKIM_OK) {
        out->oom = true;
    } else {
        wk_hex_lower((char *)out->p + out->n, bytes.p, bytes.n);
        out->n += 2 * bytes.n;
    }
    wk_buf_fini(&bytes);
}

static int cursor_digit(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

int im_feed_cursor_parse(struct wk_buf *out, uint32_t slot, wkim_slice text)
{
    const size_t start = out->n;
    struct im_feed_cursor cursor;

    if (!text.n || text.n % 2 || text.n > TEXT_MAX)
        return WKIM_EINVAL;
    for (size_t i = 0; i < text.n; i += 2) {
        const int high = cursor_digit(text.p[i]), low = cursor_digit(text.p[i + 1]);
        if (high < 0 || low < 0)
            return WKIM_EINVAL;
        wk_buf_u8(out, (uint8_t)(high << 4 | low));
    }
    if (out->oom)
        return WKIM_ENOMEM;
    const wkim_slice bytes = wk_slice(out->p + start, out->n - start);
    return im_feed_cursor_decode(&cursor, slot, bytes) ? WKIM_OK : WKIM_EINVAL;
}
