/* sent: u64 hash(channel, uid) | channel | uid -> u8 format | varint seq.  The hash stands first
 * because the index column finds its rows by a prefix of fixed length.
 *
 * Format 2 has the runs of a wk_row_sent.  Its varints ascend, each given as the distance from the
 * one before: read | unlisted_to | (first | last)+ */
#include "store/sent.h"
#include "store/txn.h"
#include "store/browse.h"
#include "base/hash.h"

#define FORMAT 1
#define FORMAT_RUNS WK_SENT_FORMAT_NEWEST

static void sent_key(struct wk_key *k, uint32_t slot, const struct wk_channel_key *ch,
                     wkim_slice uid)
{
    uint64_t seed = wk_hash64(ch->id.p, ch->id.n, ch->type);

    wk_key_init(k, slot, WK_TABLE_SENT);
    wk_key_u64(k, wk_hash64(uid.p, uid.n, seed));
    wk_key_channel(k, ch);
    wk_key_id(k, uid);
}

bool wk_sent_key_decode(struct wk_cursor *key, struct wk_channel_key *ch, wkim_slice *uid)
{
    (void)wk_cursor_u64(key);
    ch->type = wk_cursor_u8(key);
    ch->id = wk_cursor_str16(key);
    *uid = wk_cursor_str16(key);
    return !key->bad;
}

void wk_sent_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch, wkim_slice uid,
                 uint64_t seq)
{
    struct wk_key k;

    sent_key(&k, slot, ch, uid);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_INDEX, &k, 16);
    wk_buf_u8(b, FORMAT);
    wk_buf_varint(b, seq);
    wk_txn_put_end(t);
}

void wk_sent_delete(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                    wkim_slice uid)
{
    struct wk_key k;

    sent_key(&k, slot, ch, uid);
    wk_txn_delete(t, WK_COLUMN_INDEX, &k);
}

void wk_sent_row_put(struct wk_txn *t, uint32_t slot, const struct wk_channel_key *ch,
                     wkim_slice uid, const struct wk_row_sent *row)
{
    uint64_t before = row->unlisted_to;
    struct wk_key k;

    if (!row->n_runs) {
        wk_sent_put(t, slot, ch, uid, row->seq);
        return;
    }
    WK_ASSERT(row->read <= before && row->runs[row->n_runs - 1].last == row->seq);
    sent_key(&k, slot, ch, uid);
    struct wk_buf *b = wk_txn_put_begin(t, WK_COLUMN_INDEX, &k, 1 + 20 * (1 + row->n_runs));
    wk_buf_u8(b, FORMAT_RUNS);
    wk_buf_varint(b, row->read);
    wk_buf_varint(b, before - row->read);
    for (const struct wk_sent_run *r = row->runs; r < row->runs + row->n_runs; r++) {
        WK_ASSERT(before < r->first && r->first <= r->last);
        wk_buf_varint(b, r->first - before);
        wk_buf_varint(b, r->last - r->first);
        before = r->last;
    }
    wk_txn_put_end(t);
}

/* In both formats, the varints add up to it. */
uint64_t wk_sent_last_of(wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    uint64_t last = 0;

    while (!c.bad && wk_cursor_left(&c))
        last += wk_cursor_varint(&c);
    return last;
}

static uint64_t sent_advance(struct wk_cursor *c, uint64_t *seq, uint64_t least)
{
    const uint64_t distance = wk_cursor_varint(c);

    c->bad |= distance < least || __builtin_add_overflow(*seq, distance, seq);
    return *seq;
}

static int sent_row_decode(void *arg, wkim_slice value)
{
    struct wk_row_sent *row = arg;
    struct wk_cursor c = wk_cursor(value);
    const bool has_runs = wk_row_format(&c, FORMAT_RUNS) == FORMAT_RUNS;

    row->seq = row->read = row->unlisted_to = wk_cursor_varint(&c);
    row->n_runs = 0;
    if (has_runs) {
        row->unlisted_to = sent_advance(&c, &row->seq, 0);
        do {
            struct wk_sent_run *r = &row->runs[row->n_runs++];
            r->first = sent_advance(&c, &row->seq, 1);
            r->last = sent_advance(&c, &row->seq, 0);
        } while (!c.bad && wk_cursor_left(&c) && row->n_runs < WK_SENT_RUNS);
    }
    return c.bad || wk_cursor_left(&c) != 0 ? WKIM_ECORRUPT : WKIM_OK;
}

int wk_sent_decode(void *arg, wkim_slice value)
{
    struct wk_row_sent row;
    const int rc = sent_row_decode(&row, value);

    if (rc == WKIM_OK)
        *(uint64_t *)arg = row.seq;
    return rc;
}

int wk_sent_row_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch,
                    wkim_slice uid, struct wk_row_sent *row)
{
    struct wk_key k;

    row->seq = row->read = row->unlisted_to = row->n_runs = 0;
    sent_key(&k, slot, ch, uid);
    const int rc = wk_store_get(s, WK_COLUMN_INDEX, &k, sent_row_decode, row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int wk_sent_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *ch, wkim_slice uid,
                uint64_t *seq)
{
    struct wk_key k;

    sent_key(&k, slot, ch, uid);
    return wk_store_get(s, WK_COLUMN_INDEX, &k, wk_sent_decode, seq);
}
