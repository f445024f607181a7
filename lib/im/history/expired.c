/* The expiry index is ordered by time, not by channel.  While few of its rows are due, they say
 * which messages to check, usually none.  Otherwise all unread messages are checked. */
#include "im/history/expired.h"
#include "im/channel/bounds.h"

#define DUE_MAX 256
#define VISIBLE_MAX 10000
#define VISIBLE_BYTES_MAX (32U << 20)

struct tally {
    const struct im *im;
    uint64_t now_ms, hidden, visible, visible_bytes;
};

static int expired_note_due(void *arg, wkim_slice key, wkim_slice value)
{
    struct im_expired_counter *counter = arg;
    struct wk_cursor cur = wk_cursor(key);
    (void)value;

    if (wk_cursor_u64(&cur) > counter->now_ms)
        return 1;
    const wkim_slice message = wk_cursor_rest(&cur);
    wk_buf_bytes(&counter->due, message.p, message.n);
    return counter->due.oom ? WKIM_ENOMEM : ++counter->n_due == DUE_MAX;
}

/* Shrinks [*from, *to] to the due messages of the channel; *from > *to when there are none. */
static void expired_narrow(wkim_slice due, const struct wk_channel_key *key, uint64_t *from,
                           uint64_t *to)
{
    struct wk_cursor cur = wk_cursor(due);
    uint64_t lowest = UINT64_MAX, highest = 0;

    while (wk_cursor_left(&cur) && !cur.bad) {
        struct wk_channel_key other;
        im_channel_key_decode(&cur, &other);
        const uint64_t seq = wk_cursor_u64(&cur);
        if (seq < *from || seq > *to || other.type != key->type || !wk_slice_eq(other.id, key->id))
            continue;
        lowest = seq < lowest ? seq : lowest;
        highest = seq > highest ? seq : highest;
    }
    *from = lowest;
    *to = highest;
}

static int expired_tally(void *arg, uint64_t seq, wkim_slice record)
{
    struct tally *t = arg;
    struct wk_record r;
    (void)seq;

    if (wk_record_decode(&r, record) == WKIM_OK && im_hidden(t->im, &r, t->now_ms)) {
        t->hidden++;
        return 0;
    }
    t->visible_bytes += record.n;
    return ++t->visible > VISIBLE_MAX || t->visible_bytes > VISIBLE_BYTES_MAX;
}

int im_expired_count(struct im_slot *is, struct im_expired_counter *counter,
                     const struct wk_channel_key *key, uint64_t after, uint64_t last,
                     uint64_t *count)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    struct tally t = { .im = is->im, .now_ms = counter->now_ms };
    uint64_t from = after + 1;
    int rc = WKIM_OK;

    if (after >= last)
        return WKIM_OK;
    if (!counter->loaded)
        rc = wk_row_scan(store, slot, IM_TABLE_EXPIRY, wk_slice(NULL, 0), wk_slice(NULL, 0),
                         expired_note_due, counter);
    if (rc < 0)
        return rc;
    counter->loaded = true;
    if (counter->n_due < DUE_MAX)
        expired_narrow(wk_buf_slice(&counter->due), key, &from, &last);
    if (from <= last)
        rc = wk_message_scan(store, slot, key, from, last, true, expired_tally, &t);
    counter->scanned += t.hidden + t.visible;
    *count += t.hidden;
    return rc < 0 ? rc : WKIM_OK;
}

void im_expired_counter_fini(struct im_expired_counter *counter)
{
    wk_buf_fini(&counter->due);
}
