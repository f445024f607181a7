/* A pin is only a sequence number in its channel's row of pins, so it holds no text and keeps no
 * message alive.  Whatever recalls or removes a pinned message takes the number out of the row.
 * A message can also expire without a command, so readers check each message, and the next pin or
 * unpin drops the number.
 *
 * The row has the revision of its last change, which is all that the update cursor needs.  That is
 * why it stays when its list becomes empty, until the channel is purged or swept. */
#include "im/channel/pins.h"
#include "im/channel/revision.h"

bool im_pins_has(const struct im_pins *pins, uint64_t seq)
{
    for (uint32_t i = 0; i < pins->n; i++) {
        if (pins->seq[i] == seq)
            return true;
    }
    return false;
}

bool im_pins_add(struct im_pins *pins, uint64_t seq)
{
    if (im_pins_has(pins, seq))
        return true;
    if (pins->n == WKIM_PINS_MAX)
        return false;
    uint32_t at = pins->n++;
    for (; at && pins->seq[at - 1] > seq; at--)
        pins->seq[at] = pins->seq[at - 1];
    pins->seq[at] = seq;
    return true;
}

bool im_pins_remove(struct im_pins *pins, uint64_t first, uint64_t last)
{
    const uint32_t before = pins->n;

    pins->n = 0;
    for (uint32_t i = 0; i < before; i++) {
        if (pins->seq[i] < first || pins->seq[i] > last)
            pins->seq[pins->n++] = pins->seq[i];
    }
    return pins->n != before;
}

int im_pins_decode(struct im_pins *out, wkim_slice row)
{
    struct wk_cursor c = wk_cursor(row);

    *out = (struct im_pins){ .revision = wk_cursor_u64(&c) };
    while (out->n < WKIM_PINS_MAX && wk_cursor_left(&c) >= sizeof(uint64_t))
        out->seq[out->n++] = wk_cursor_u64(&c);
    return row.n && (c.bad || wk_cursor_left(&c)) ? WKIM_ECORRUPT : WKIM_OK;
}

/* Takes the row that a read with the result rc has filled. */
static int pins_take(struct im_pins *out, int rc, struct wk_buf *row)
{
    const int decoded = im_pins_decode(out, wk_buf_slice(row));

    wk_buf_fini(row);
    return rc == WKIM_OK || rc == WKIM_ENOTFOUND ? decoded : rc;
}

int im_pins_get(struct im_slot *is, const struct wk_channel_key *key, struct im_pins *out)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_PINS,
                              im_key_with_name(&k, key, WK_LIT("")), &row);

    return pins_take(out, rc, &row);
}

int im_pins_scan(const struct im_gaps *g, uint64_t from, uint64_t to, bool descending,
                 struct im_seqs *out)
{
    struct im_pins pins;
    const int rc = im_pins_get(g->is, &g->key, &pins);

    for (uint32_t i = 0; rc == WKIM_OK && i < pins.n; i++) {
        const uint64_t seq = pins.seq[descending ? pins.n - 1 - i : i];

        if (seq >= from && seq <= to && im_seqs_add(out, seq))
            break;
    }
    return rc;
}

int im_pins_message(const struct im_gaps *g, uint64_t seq, struct wk_buf *record)
{
    struct wk_record r;
    int rc = im_gaps_read(g, seq, record);

    if (rc == WKIM_OK)
        rc = im_gaps_decode(g, wk_buf_slice(record), &r);
    return rc == WKIM_OK && r.revoker.n ? WKIM_ENOTFOUND : rc;
}

int im_pins_current(struct im_slot *is, const struct wk_channel_key *key, struct im_pins *out)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const int rc = im_row_get(is, IM_TABLE_PINS, im_key_with_name(&k, key, WK_LIT("")), &row);

    return pins_take(out, rc, &row);
}

int im_pins_put(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                const struct im_pins *pins)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;

    if (pins->revision)
        wk_buf_u64(&row, pins->revision);
    for (uint32_t i = 0; i < pins->n; i++)
        wk_buf_u64(&row, pins->seq[i]);
    const int rc = im_row_put(is, txn, IM_TABLE_PINS, im_key_with_name(&k, key, WK_LIT("")), &row);
    wk_buf_fini(&row);
    return rc;
}

int im_pins_note(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                 uint64_t seq, enum wkim_change_kind kind, uint64_t revision)
{
    const bool stays = kind == WKIM_CHANGE_EDITED || kind == WKIM_CHANGE_STREAM;
    const uint64_t first = kind == WKIM_CHANGE_TRIMMED ? 0 : seq;
    struct im_pins pins;
    const int rc = im_pins_current(is, key, &pins);

    if (rc != WKIM_OK || !(stays ? im_pins_has(&pins, seq) : im_pins_remove(&pins, first, seq)))
        return rc;
    if (!stays)
        IM_CHANGED(is, txn, .kind = IM_CHANGE_CHANNEL, .channel = *key);
    pins.revision = revision;
    return im_pins_put(is, txn, key, &pins);
}
