/* A scan reads a block of every file that has any message of the channel.  A get reads one block,
 * because the filters rule out the other files. */
#include "im/channel/tail.h"
#include "store/backend.h"

#define WALK_BYTES_MAX 65536 /* in one file; with more, seeking to the end of each is cheaper */
#define GETS_CHEAP 8

struct end {
    struct im_newest newest;
    uint64_t seq;
    size_t bytes_left;
    struct im_tail *passed;
};

static int tail_take(void *arg, uint64_t seq, wkim_slice record)
{
    struct end *end = arg;
    struct im_tail *t = end->passed;
    struct wk_record r;
    const bool valid = wk_record_decode(&r, record) == WKIM_OK;

    end->seq = seq;
    end->newest = valid ? im_newest_of(&r) : (struct im_newest){ 0 };
    if (t) {
        t->n = seq == t->last + 1 ? t->n + (t->n < IM_TAIL_MAX) : 1;
        t->last = seq;
        t->fingerprints[seq % IM_TAIL_MAX] = valid ? t->fingerprint(r.client_msg_no) : 0;
    }
    if (record.n >= end->bytes_left)
        return 1;
    end->bytes_left -= record.n;
    return 0;
}

/* Every deletion raises last_seq_floor, so this leaves out the tombstones. */
static uint64_t tail_from(const struct wk_row_channel *row)
{
    return row->last_seq_floor > row->retained_from ? row->last_seq_floor : row->retained_from;
}

/* Messages are written in their order, so the newest file with one of them has the last.  Edits
 * are the exception, and are recognized.  False: the caller has to scan. */
static bool tail_find_in_newest(struct im_slot *is, const struct im_channel *ch, struct end *end)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const struct wk_channel_key key = im_channel_key(ch);
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf next = WK_BUF_INIT;

    if (!store->cached || !ch->row_stored ||
        wk_message_scan_newest(store, slot, &key, tail_from(&ch->row), UINT64_MAX, tail_take,
                               end) != WKIM_OK)
        return false;
    if (!end->seq)
        return true;
    if (!end->newest.seq || end->newest.changed)
        return false;
    const int rc = wk_message_get(store, slot, &key, end->seq + 1, &next); /* a snapshot's repair */
    wk_buf_fini(&next);
    return rc == WKIM_ENOTFOUND;
}

int im_tail_find(struct im_slot *is, struct im_channel *ch)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct end end = { .bytes_left = WALK_BYTES_MAX, .passed = is->tail };
    int rc = WKIM_OK;

    if (!tail_find_in_newest(is, ch, &end)) {
        end = (struct end){ .bytes_left = 0 };
        if (is->tail)
            is->tail->n = 0;
        rc = wk_message_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), &key,
                             tail_from(&ch->row), UINT64_MAX, true, tail_take, &end);
    }
    ch->newest = end.newest;
    ch->last_seq = end.seq > ch->row.last_seq_floor ? end.seq : ch->row.last_seq_floor;
    return rc < 0 ? rc : WKIM_OK;
}

struct run {
    uint64_t next;
    wk_message_each each;
    void *arg;
};

static int tail_take_next(void *arg, uint64_t seq, wkim_slice record)
{
    struct run *run = arg;

    return seq == run->next ? run->each(run->arg, run->next++, record) : 1;
}

int im_tail_scan(struct im_slot *is, const struct wk_channel_key *key, uint64_t from, uint64_t to,
                 wk_message_each each, void *arg)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    struct run run = { from, each, arg };
    struct wk_buf row = WK_BUF_INIT;
    int rc = WKIM_OK;

    if (!store->cached || from == 1) /* no file has only older ones */
        return wk_message_scan(store, slot, key, from, to, false, each, arg);
    if (from + GETS_CHEAP <= to) /* a burst lies in one file */
        rc = wk_message_scan_newest(store, slot, key, from, to, tail_take_next, &run);
    for (; rc >= 0 && run.next <= to; run.next++) {
        wk_buf_clear(&row);
        rc = wk_message_get(store, slot, key, run.next, &row);
        if (rc == WKIM_ENOTFOUND) { /* many may have been deleted */
            rc = wk_message_scan(store, slot, key, run.next, to, false, each, arg);
            break;
        }
        if (rc == WKIM_OK)
            rc = each(arg, run.next, wk_buf_slice(&row));
    }
    wk_buf_fini(&row);
    return rc < 0 ? rc : WKIM_OK;
}
