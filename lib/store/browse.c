#include "store/browse.h"
#include "store/txn.h"

#define GENERIC_FORMAT 1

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

static int browse_fields(struct wk_browse_row *row, struct wk_cursor *key, wkim_slice value)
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
    case WK_TABLE_MEMBER:
        browse_read_channel(key, row);
        row->list = wk_cursor_u8(key);
        row->uid = wk_cursor_rest(key);
        return wk_member_decode(&row->u.member, value);
    case WK_TABLE_SENT:
        (void)wk_sent_key_decode(key, &row->channel, &row->uid);
        return wk_sent_decode(&row->u.sent_seq, value);
    case WK_TABLE_MESSAGE:
        (void)wk_cursor_bytes(key, WK_KEY_MESSAGE_PREFIX_BYTES - WK_KEY_HEAD_BYTES);
        browse_read_channel(key, row);
        row->seq = wk_cursor_u64(key);
        return wk_message_decode(&row->u.record, value);
    case WK_TABLE_SYSTEM_UID:
        /* The key is the whole row. */
        row->uid = wk_cursor_rest(key);
        return value.n == 1 && value.p[0] == GENERIC_FORMAT ? WKIM_OK : WKIM_ECORRUPT;
    default:
        if (!value.n || value.p[0] != GENERIC_FORMAT)
            return WKIM_ECORRUPT;
        (void)wk_cursor_rest(key);
        row->u.record = wk_slice(value.p + 1, value.n - 1);
        return WKIM_OK;
    }
}

int wk_browse_decode(struct wk_browse_row *row)
{
    struct wk_cursor key = wk_cursor(row->key);
    const int rc = browse_fields(row, &key, row->stored);

    return key.bad || wk_cursor_left(&key) ? WKIM_ECORRUPT : rc;
}

static enum wk_column browse_column(uint8_t table)
{
    if (table == WK_TABLE_MESSAGE)
        return WK_COLUMN_MESSAGES;
    if (table == WK_TABLE_SENT)
        return WK_COLUMN_INDEX;
    return table == WK_TABLE_OUTBOX || table >= WK_TABLE_ROW_FIRST ? WK_COLUMN_QUEUES
                                                                   : WK_COLUMN_METADATA;
}

static int browse_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct browse *b = arg;

    b->row.key = wk_slice(key.p + WK_KEY_HEAD_BYTES, key.n - WK_KEY_HEAD_BYTES);
    b->row.stored = value;
    const int rc = wk_browse_decode(&b->row);

    return rc == WKIM_OK ? b->each(b->arg, &b->row) : rc;
}

/* Moves a bound to the position if that makes the range smaller. */
static void browse_narrow(struct wk_key *bound, bool lower, const struct wk_browse_range *range,
                          wkim_slice position)
{
    struct wk_key key;

    if (!position.n)
        return;
    wk_key_init(&key, range->slot, range->table);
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
    if (range->table == WK_TABLE_MESSAGE && !range->oldest_first)
        return wk_browse_messages(s, range, each, arg);
    wk_key_init(&lo, range->slot, range->table);
    if (range->channel.id.n && range->table == WK_TABLE_MESSAGE)
        wk_key_messages(&lo, range->slot, &range->channel);
    else if (range->channel.id.n)
        wk_key_channel(&lo, &range->channel);
    else if (range->uid.n)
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
    return wk_store_scan(s, browse_column(range->table), &keys, browse_row, &b);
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
