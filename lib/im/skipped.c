/* channel -> varint total | (varint first, varint last)* */
#include "im/skipped.h"
#include "store/key.h"

static wkim_slice skipped_key(struct wk_key *k, const struct wk_channel_key *key)
{
    k->n = 0;
    k->rc = WKIM_OK;
    wk_key_channel(k, key);
    return wk_key_slice(k);
}

bool im_skips_take(struct im_skips *out, struct wk_cursor *c)
{
    out->total = wk_cursor_varint(c);
    for (out->n = 0; out->n < IM_SKIPS_MAX && wk_cursor_left(c); out->n++) {
        out->ranges[out->n].first = wk_cursor_varint(c);
        out->ranges[out->n].last = wk_cursor_varint(c);
    }
    return !c->bad;
}

int im_skips_decode(struct im_skips *out, wkim_slice row)
{
    struct wk_cursor c = wk_cursor(row);

    return im_skips_take(out, &c) ? WKIM_OK : WKIM_ECORRUPT;
}

int im_skips_get(struct wk_slot *slot, const struct wk_channel_key *key, struct im_skips *out)
{
    const struct im_slot *is = im_slot_of(slot);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;

    out->total = out->n = 0;
    if (!is || !is->restored.skip)
        return WKIM_OK;
    int rc = wk_row_get(wk_slot_store(slot), wk_slot_id(slot), IM_TABLE_SKIPPED,
                        skipped_key(&k, key), &row);
    if (rc == WKIM_OK)
        rc = im_skips_decode(out, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

const struct im_skip *im_skips_from(const struct im_skips *s, uint64_t seq)
{
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->ranges[i].last >= seq)
            return &s->ranges[i];
    }
    return NULL;
}

uint64_t im_skips_forward(const struct im_skips *s, uint64_t seq, uint64_t n)
{
    for (const struct im_skip *r = s->ranges; r < s->ranges + s->n; r++) {
        if (r->last > seq && r->first <= seq + n)
            n += r->last - (r->first > seq ? r->first - 1 : seq);
    }
    return seq + n;
}

uint64_t im_skips_back(const struct im_skips *s, uint64_t seq, uint64_t n)
{
    for (uint32_t i = s->n; i-- && n < seq;) {
        const struct im_skip *r = &s->ranges[i];

        if (r->first <= seq && r->last > seq - n)
            n += (r->last < seq ? r->last : seq) - r->first + 1;
    }
    return n < seq ? seq - n : 0;
}

/* As this round has left them. */
static int skipped_load(struct im_slot *is, struct wk_channel_key key, struct im_skips *out)
{
    struct wk_key k;
    wkim_slice row;
    const int rc = im_round_get(is, IM_ROUND_SKIPPED, skipped_key(&k, &key), &row);

    if (rc == WKIM_ENOTFOUND)
        return im_skips_get(is->slot, &key, out);
    return rc == WKIM_OK ? im_skips_decode(out, row) : rc;
}

int im_skip_covers(struct im_slot *is, const struct wk_channel_key *key, struct im_skip range)
{
    struct im_skips s;
    const int rc = skipped_load(is, *key, &s);
    const struct im_skip *found = rc == WKIM_OK ? im_skips_from(&s, range.last) : NULL;

    return found ? found->first <= range.first : rc;
}

int im_skip_add(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                struct im_skip range)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_buf row = WK_BUF_INIT;
    struct im_skips s;
    struct wk_key k;
    int rc = skipped_load(is, key, &s);

    if (rc != WKIM_OK || im_skips_from(&s, range.first))
        return rc;
    wk_buf_varint(&row, s.total + (range.last - range.first + 1));
    for (uint32_t i = s.n == IM_SKIPS_MAX; i <= s.n; i++) {
        wk_buf_varint(&row, i < s.n ? s.ranges[i].first : range.first);
        wk_buf_varint(&row, i < s.n ? s.ranges[i].last : range.last);
    }
    const wkim_slice name = skipped_key(&k, &key);
    rc = row.oom ? WKIM_ENOMEM : im_round_put(is, IM_ROUND_SKIPPED, name, wk_buf_slice(&row));
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_SKIPPED, name, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return rc;
}

int im_skip_take(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t *count)
{
    const uint64_t due = is->restored.state.skip;
    struct im_skips s;
    const int rc = skipped_load(is, im_channel_key(ch), &s);

    if (rc != WKIM_OK)
        return rc;
    ch->skipped = (uint32_t)due;
    *count = due > s.total ? due - s.total : 0;
    const struct im_skip range = { ch->last_seq + 1, ch->last_seq + *count };
    return *count ? im_skip_add(is, txn, ch, range) : WKIM_OK;
}
