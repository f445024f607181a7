/* Scans channels in key order, each from its newest message down.  Seeking and reading backwards
 * are slow in RocksDB, so short channels are read forwards and reversed in a buffer.
 *
 * A position has the form of a key, channel | seq: the scan continues below that number. */
#include "store/browse.h"
#include "store/txn.h"

#define BUFFER_BYTES_MAX (128u << 10)
#define SEQ_BYTES sizeof(uint64_t)
#define POSITION_BYTES_MIN (WK_KEY_MESSAGE_PREFIX_BYTES + SEQ_BYTES)

struct walk {
    struct wk_store *store;
    wk_browse_each each;
    void *arg;
    struct wk_key channel; /* key prefix of the current channel */
    struct wk_buf buffer;  /* its rows: (str key, str value)* */
    size_t offsets[WK_BROWSE_BUFFER_ROWS], n_rows;
    bool overflow;
};

static int browse_deliver(void *arg, wkim_slice key, wkim_slice value)
{
    const struct walk *w = arg;
    struct wk_cursor fields = wk_cursor(key);
    struct wk_browse_row row = { .table = WK_TABLE_MESSAGE, .buffered = w->n_rows != 0 };

    (void)wk_cursor_bytes(&fields, WK_KEY_MESSAGE_PREFIX_BYTES);
    row.channel.type = wk_cursor_u8(&fields);
    row.channel.id = wk_cursor_str16(&fields);
    row.seq = wk_cursor_u64(&fields);
    if (fields.bad || wk_message_decode(&row.u.record, value) != WKIM_OK)
        return WKIM_ECORRUPT;
    row.key = wk_slice(key.p + WK_KEY_HEAD_BYTES, key.n - WK_KEY_HEAD_BYTES);
    return w->each(w->arg, &row);
}

/* Delivers a channel's messages with first <= seq < below. */
static int browse_backwards(struct walk *w, const struct wk_key *channel, uint64_t first,
                            uint64_t below)
{
    if (channel->rc != WKIM_OK || first >= below)
        return channel->rc;
    struct wk_key lo = *channel, hi = *channel;

    wk_key_u64(&lo, first);
    wk_key_u64(&hi, below);
    const struct wk_range keys = { wk_key_slice(&lo), wk_key_slice(&hi), true, true };

    w->n_rows = 0;
    wk_buf_clear(&w->buffer);
    return wk_store_scan(w->store, WK_COLUMN_MESSAGES, &keys, browse_deliver, w);
}

static int browse_flush(struct walk *w)
{
    int rc = w->buffer.oom ? WKIM_ENOMEM : WKIM_OK;

    for (; w->n_rows && rc == WKIM_OK; w->n_rows--) {
        const size_t at = w->offsets[w->n_rows - 1];
        struct wk_cursor row = wk_cursor(wk_slice(w->buffer.p + at, w->buffer.n - at));
        const wkim_slice key = wk_cursor_str(&row);

        rc = browse_deliver(w, key, wk_cursor_str(&row));
    }
    wk_buf_clear(&w->buffer);
    return rc;
}

static int browse_buffer_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct walk *w = arg;

    if (key.n < POSITION_BYTES_MIN || key.n > WK_KEY_BYTES_MAX)
        return WKIM_ECORRUPT;
    if (!wk_slice_eq(wk_slice(key.p, key.n - SEQ_BYTES), wk_key_slice(&w->channel))) {
        const int rc = browse_flush(w);

        if (rc != WKIM_OK)
            return rc;
        w->channel.n = key.n - SEQ_BYTES;
        memcpy(w->channel.p, key.p, w->channel.n);
    }
    w->overflow = w->n_rows == WK_BROWSE_BUFFER_ROWS || w->buffer.n + value.n > BUFFER_BYTES_MAX;
    if (w->overflow)
        return 1;
    w->offsets[w->n_rows++] = w->buffer.n;
    wk_buf_str(&w->buffer, key);
    wk_buf_str(&w->buffer, value);
    return 0;
}

/* Delivers the channels between two keys, and advances *lo. */
static int browse_forwards(struct walk *w, struct wk_key *lo, const struct wk_key *hi)
{
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_slice_cmp(wk_key_slice(lo), wk_key_slice(hi)) < 0) {
        const struct wk_range keys = { wk_key_slice(lo), wk_key_slice(hi), false, false };

        w->overflow = false;
        rc = wk_store_scan(w->store, WK_COLUMN_MESSAGES, &keys, browse_buffer_row, w);
        if (rc < 0 || !w->overflow)
            return rc == WKIM_OK ? browse_flush(w) : rc;
        rc = browse_backwards(w, &w->channel, 0, UINT64_MAX);
        *lo = w->channel;
        wk_key_after_prefix(lo);
    }
    return rc;
}

bool wk_browse_position_seq(wkim_slice position, uint64_t *seq)
{
    if (position.n < POSITION_BYTES_MIN)
        return position.n == 0;
    struct wk_cursor in = wk_cursor(wk_slice(position.p + position.n - SEQ_BYTES, SEQ_BYTES));

    *seq = wk_cursor_u64(&in);
    return true;
}

/* Splits a position.  An empty one gives the prefix of the table and leaves *seq unchanged. */
static bool browse_read_position(struct wk_key *channel, uint64_t *seq, uint32_t slot,
                                 wkim_slice position)
{
    wk_key_init(channel, slot, WK_TABLE_MESSAGE);
    if (position.n >= POSITION_BYTES_MIN) {
        memcpy(channel->p + channel->n, position.p, position.n - SEQ_BYTES);
        channel->n += position.n - SEQ_BYTES;
    }
    return wk_browse_position_seq(position, seq);
}

int wk_browse_messages(struct wk_store *s, const struct wk_browse_range *range, wk_browse_each each,
                       void *arg)
{
    struct walk w = { .store = s, .each = each, .arg = arg };
    struct wk_key lo, hi;
    uint64_t below = UINT64_MAX, first = 0;
    int rc = WKIM_OK;

    if (!browse_read_position(&lo, &below, range->slot, range->from) ||
        !browse_read_position(&hi, &first, range->slot, range->to))
        return WKIM_EINVAL;
    if (!range->to.n)
        wk_key_after_prefix(&hi);
    if (range->channel.id.n)
        wk_key_messages(&lo, range->slot, &range->channel);
    if (range->channel.id.n || wk_slice_eq(wk_key_slice(&lo), wk_key_slice(&hi)))
        return browse_backwards(&w, &lo, first, below);
    if (wk_slice_cmp(wk_key_slice(&lo), wk_key_slice(&hi)) > 0)
        return WKIM_OK;
    if (range->from.n) {
        rc = browse_backwards(&w, &lo, 0, below);
        wk_key_after_prefix(&lo);
    }
    if (rc == WKIM_OK)
        rc = browse_forwards(&w, &lo, &hi);
    if (rc == WKIM_OK && range->to.n)
        rc = browse_backwards(&w, &hi, first, UINT64_MAX);
    wk_buf_fini(&w.buffer);
    return rc;
}

void wk_browse_position_below(struct wk_buf *out, const struct wk_browse_row *row, uint64_t seq)
{
    wk_buf_clear(out);
    wk_buf_bytes(out, row->key.p, row->key.n - SEQ_BYTES);
    wk_buf_u64(out, seq);
}
