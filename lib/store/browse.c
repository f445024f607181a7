#include "store/browse.h"
#include "store/txn.h"

struct browse {
    struct wk_browse_row row;
    wk_browse_each each;
    void *arg;
};

static void browse_read_channel(struct wk_cursor *key, struct wk_browse_row *row)
{
    row->channel.type = wk_cursor_u8(key);
    row->channel.id = wk_cursor_str16(key);
}

static int browse_decode(struct wk_browse_row *row, struct wk_cursor *key, wkim_slice value)
{
    switch (row->table) {
    case WK_TABLE_DEVICE:
        row->uid = wk_cursor_str16(key);
        row->u.device.flag = wk_cursor_u8(key);
        return wk_device_decode(&row->u.device, value);
    case WK_TABLE_CHANNEL:
        browse_read_channel(key, row);
        return wk_channel_decode(&row->u.channel, value);
    case WK_TABLE_CONVERSATION:
        row->uid = wk_cursor_str16(key);
        browse_read_channel(key, row);
        return wk_conversation_decode(&row->u.conversation, value);
    default: return WKIM_EINVAL;
    }
}

static int browse_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct browse *b = arg;

    b->row.key = wk_slice(key.p + WK_KEY_HEAD_BYTES, key.n - WK_KEY_HEAD_BYTES);
    struct wk_cursor fields = wk_cursor(b->row.key);
    const int rc = browse_decode(&b->row, &fields, value);

    if (rc != WKIM_OK)
        return rc;
    return fields.bad ? WKIM_ECORRUPT : b->each(b->arg, &b->row);
}

/* Moves a bound to the position if that makes the range smaller. */
static void browse_narrow(struct wk_key *bound, bool lower, const struct wk_browse_range *range,
                          wkim_slice position)
{
    struct wk_key key;

    if (!position.n)
        return;
    wk_key_init(&key, range->slot, (uint8_t)range->table);
    memcpy(key.p + key.n, position.p, position.n);
    key.n += position.n;
    if ((wk_slice_cmp(wk_key_slice(&key), wk_key_slice(bound)) > 0) == lower) {
        memcpy(bound->p, key.p, key.n);
        bound->n = key.n;
    }
}

int wk_browse(struct wk_store *s, const struct wk_browse_range *range, wk_browse_each each,
              void *arg)
{
    struct browse b = { .row.table = range->table, .each = each, .arg = arg };
    struct wk_key lo, hi;

    if (range->from.n > WK_BROWSE_POSITION_MAX || range->to.n > WK_BROWSE_POSITION_MAX)
        return WKIM_EINVAL;
    if (range->table == WK_TABLE_MESSAGE)
        return wk_browse_messages(s, range, each, arg);
    wk_key_init(&lo, range->slot, (uint8_t)range->table);
    if (range->uid.n)
        wk_key_id(&lo, range->uid);
    if (lo.rc != WKIM_OK)
        return lo.rc;
    hi = lo;
    wk_key_after_prefix(&hi);
    browse_narrow(&lo, true, range, range->from);
    browse_narrow(&hi, false, range, range->to);
    const struct wk_range keys = { wk_key_slice(&lo), wk_key_slice(&hi), false, false };

    if (wk_slice_cmp(keys.lo, keys.hi) >= 0)
        return WKIM_OK;
    return s->ops->scan(s->self, WK_COLUMN_METADATA, &keys, browse_row, &b);
}

void wk_browse_position(struct wk_buf *out, const struct wk_browse_row *row)
{
    if (row->table == WK_TABLE_MESSAGE) {
        wk_browse_position_below(out, row, row->seq + 1);
        return;
    }
    wk_buf_clear(out);
    wk_buf_bytes(out, row->key.p, row->key.n);
}
