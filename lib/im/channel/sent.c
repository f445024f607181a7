/* A user's own messages never count as unread.  Usually that needs one number for each sender,
 * because a send marks the chat as read.  A message with WKIM_FLAG_KEEP_UNREAD does not, so it can
 * lie among unread ones, and the count must leave it out.
 *
 * The sender's row therefore lists the latest such messages, as runs of consecutive numbers.  A
 * count subtracts the runs above the read position.  It reads messages only where the list does not
 * reach back far enough, or where some might already be left out as deleted, expired or quiet.
 *
 * The node that takes a send sets the flag, from feature level 7.  Apply looks at nothing else, so
 * the row depends neither on a replica's configuration nor on how it divides the log into rounds.
 */
#include "im/channel/sent.h"
#include <sys/param.h>
#include "base/hash.h"
#include "im/channel/channel.h"
#include "im/channel/revision.h"
#include "store/txn.h"

/* One count reads at most this much.  Own messages beyond that count as unread. */
#define SCANNED_MAX 10000
#define SCANNED_BYTES_MAX (32U << 20)

/* ---- rows that were written lately ----------------------------------------------------------- */

/* The store does not show what this round has written, and reading a row that is still in its write
 * queue stalls the shard.  So each row that apply writes is kept here.  One that loses its place
 * goes to the rows of the round, and so the order of a look-up is: this cache, the round, the
 * store. */
#define SENDERS_CACHED 128

struct sender {
    struct wk_buf name; /* channel and uid; empty: the place is free */
    struct wk_row_sent row;
};

struct im_senders {
    struct sender places[SENDERS_CACHED];
};

void im_sent_forget(struct im_slot *is)
{
    for (size_t i = 0; is->senders && i < SENDERS_CACHED; i++)
        wk_buf_fini(&is->senders->places[i].name);
    wk_free(is->senders);
    is->senders = NULL;
}

static struct wk_row_sent sent_read_to(uint64_t seq)
{
    return (struct wk_row_sent){ .seq = seq, .read = seq, .unlisted_to = seq };
}

static wkim_slice sent_bytes(const struct wk_row_sent *row)
{
    return wk_slice(row, offsetof(struct wk_row_sent, runs) + row->n_runs * sizeof(row->runs[0]));
}

static struct sender *sent_place(const struct im_slot *is, wkim_slice name)
{
    return &is->senders->places[wk_hash64(name.p, name.n, 0) % SENDERS_CACHED];
}

/* NULL if the row is not in the cache. */
static struct sender *sent_cached(const struct im_slot *is, wkim_slice name)
{
    struct sender *s = is->senders ? sent_place(is, name) : NULL;

    return s && wk_slice_eq(wk_buf_slice(&s->name), name) ? s : NULL;
}

static int sent_remember(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                         const struct wk_row_sent *row)
{
    struct wk_key k;
    const wkim_slice name = im_key_with_name(&k, key, uid);

    if (!is->senders && !(is->senders = wk_calloc(1, sizeof(*is->senders))))
        return WKIM_ENOMEM;
    struct sender *s = sent_place(is, name);
    if (!wk_slice_eq(wk_buf_slice(&s->name), name)) {
        if (s->name.n &&
            im_round_put(is, IM_ROUND_SENT, wk_buf_slice(&s->name), sent_bytes(&s->row)) != WKIM_OK)
            return WKIM_ENOMEM;
        wk_buf_clear(&s->name);
        wk_buf_bytes(&s->name, name.p, name.n);
    }
    memcpy(&s->row, row, sent_bytes(row).n);
    return s->name.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int sent_load(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                     struct wk_row_sent *row)
{
    struct wk_key k;
    const wkim_slice name = im_key_with_name(&k, key, uid);
    const struct sender *s = sent_cached(is, name);
    wkim_slice written = s ? sent_bytes(&s->row) : WK_LIT("");
    const int rc = s ? WKIM_OK : im_round_get(is, IM_ROUND_SENT, name, &written);

    if (rc == WKIM_ENOTFOUND)
        return wk_sent_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), key, uid, row);
    if (rc == WKIM_OK)
        memcpy(row, written.p, written.n);
    return rc;
}

void im_sent_prefetch(struct im_slot *is, const struct wk_record *r)
{
    const struct wk_channel_key key = { r->channel_type, r->channel_id };
    struct wk_row_sent row;

    if (r->flags & WKIM_FLAG_KEEP_UNREAD && key.type != WKIM_CHANNEL_LIVE)
        (void)sent_load(is, &key, r->from_uid, &row);
}

static int sent_store(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                      wkim_slice uid, const struct wk_row_sent *row)
{
    wk_sent_row_put(txn, wk_slot_id(is->slot), key, uid, row);
    return sent_remember(is, key, uid, row);
}

/* ---- sends that read: one row for each sender and round -------------------------------------- */

static void sent_write_waiting(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                               bool round_ends)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const wkim_slice uid = wk_buf_slice(&ch->sent_uid);

    if (round_ends) { /* the store is about to show it, so it needs no place of its own */
        struct wk_key k;
        struct sender *s = is->senders ? sent_cached(is, im_key_with_name(&k, &key, uid)) : NULL;
        if (s)
            s->row = sent_read_to(ch->sent_seq);
        wk_sent_put(txn, wk_slot_id(is->slot), &key, uid, ch->sent_seq);
    } else {
        const struct wk_row_sent row = sent_read_to(ch->sent_seq);
        if (sent_store(is, txn, &key, uid, &row) != WKIM_OK)
            wk_txn_fail(txn, WKIM_ENOMEM);
    }
    wk_list_remove(&ch->sent_link);
}

static void sent_write_all(struct im_slot *is, struct wk_txn *txn, bool round_ends)
{
    struct wk_list *n;

    while ((n = wk_list_pop(&is->sent)))
        sent_write_waiting(is, txn, WK_CONTAINER(n, struct im_channel, sent_link), round_ends);
}

void im_sent_write(struct im_slot *is, struct wk_txn *txn)
{
    sent_write_all(is, txn, false);
}

void im_sent_end_round(struct im_slot *is, struct wk_txn *txn)
{
    sent_write_all(is, txn, true);
}

static int sent_note_read(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                          wkim_slice uid, uint64_t seq)
{
    if (!wk_list_empty(&ch->sent_link) && !wk_slice_eq(wk_buf_slice(&ch->sent_uid), uid))
        sent_write_waiting(is, txn, ch, false);
    if (wk_list_empty(&ch->sent_link)) {
        wk_list_push(&is->sent, &ch->sent_link);
        wk_buf_clear(&ch->sent_uid);
        wk_buf_bytes(&ch->sent_uid, uid.p, uid.n);
    }
    ch->sent_seq = seq;
    return ch->sent_uid.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* ---- sends that read nothing ----------------------------------------------------------------- */

static void sent_drop_oldest_run(struct wk_row_sent *row)
{
    row->unlisted_to = MAX(row->unlisted_to, row->runs[0].last);
    memmove(row->runs, row->runs + 1, --row->n_runs * sizeof(row->runs[0]));
}

static void sent_append(struct wk_row_sent *row, uint64_t seq)
{
    if (seq <= row->seq) /* a repair has left a row whose messages are lost */
        *row = sent_read_to(0);
    if (row->n_runs && row->seq + 1 == seq) {
        row->runs[row->n_runs - 1].last = seq;
    } else {
        if (row->n_runs == WK_SENT_RUNS)
            sent_drop_oldest_run(row);
        row->runs[row->n_runs++] = (struct wk_sent_run){ seq, seq };
    }
    row->seq = seq;
}

/* A live room has no unread counts, so its many senders need no look-up. */
int im_sent_note(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                 const struct wk_record *r)
{
    if (!(r->flags & WKIM_FLAG_KEEP_UNREAD) || ch->row.open)
        return sent_note_read(is, txn, ch, r->from_uid, r->message_seq);
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_row_sent row;

    if (!wk_list_empty(&ch->sent_link))
        sent_write_waiting(is, txn, ch, false);
    const int rc = sent_load(is, &key, r->from_uid, &row);
    if (rc != WKIM_OK)
        return rc;
    sent_append(&row, r->message_seq);
    return sent_store(is, txn, &key, r->from_uid, &row);
}

int im_sent_import(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                   wkim_slice uid, uint64_t seq, bool keeps_unread)
{
    struct wk_row_sent row;

    im_sent_write(is, txn); /* or an earlier message would overwrite it at the round's end */
    const int rc = sent_load(is, key, uid, &row);
    if (rc != WKIM_OK || (keeps_unread && seq <= row.seq))
        return rc;
    if (keeps_unread) {
        sent_append(&row, seq);
    } else if (!row.n_runs || seq >= row.seq) {
        row = sent_read_to(seq);
    } else { /* messages that read nothing follow it */
        while (row.runs[0].last <= seq)
            sent_drop_oldest_run(&row);
        row.runs[0].first = MAX(row.runs[0].first, seq + 1);
        row.unlisted_to = MAX(row.unlisted_to, seq);
        row.read = seq;
    }
    return sent_store(is, txn, key, uid, &row);
}

int im_sent_delete(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                   wkim_slice uid)
{
    wk_sent_delete(txn, wk_slot_id(is->slot), key, uid);
    return sent_remember(is, key, uid, &(struct wk_row_sent){ .seq = 0 });
}

/* ---- reading --------------------------------------------------------------------------------- */

int im_sent_get(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid, uint64_t *own,
                uint64_t *sent)
{
    struct wk_row_sent row;
    const int rc = wk_sent_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), key, uid, &row);

    *own = row.read;
    *sent = row.seq;
    return rc;
}

struct tally {
    const struct im_gaps *g;
    wkim_slice uid;
    uint64_t after; /* im_unread_after */
    uint64_t scanned, bytes;
    struct im_own_count *out;
};

/* Takes own messages in ascending order. */
static void sent_tally(struct tally *t, uint64_t first, uint64_t last)
{
    t->out->count += last - first + 1;
    if (first == t->after + t->out->leading + 1)
        t->out->leading = last - t->after;
}

static bool sent_has_read_enough(const struct tally *t)
{
    return t->scanned >= SCANNED_MAX || t->bytes > SCANNED_BYTES_MAX;
}

static int sent_tally_message(void *arg, uint64_t seq, wkim_slice record)
{
    struct tally *t = arg;
    struct wk_record r;

    if (im_gaps_decode(t->g, record, &r) == WKIM_OK && wk_slice_eq(r.from_uid, t->uid) &&
        !im_is_quiet(t->g->is->im, &r))
        sent_tally(t, seq, seq);
    t->scanned++;
    t->bytes += record.n;
    return sent_has_read_enough(t);
}

/* all_count: every number in the range is an own message that is no gap. */
static int sent_tally_range(struct tally *t, uint64_t first, uint64_t last, bool all_count)
{
    last = MIN(last, t->g->bounds.last);
    if (first > last)
        return WKIM_OK;
    if (all_count) {
        sent_tally(t, first, last);
        return WKIM_OK;
    }
    if (sent_has_read_enough(t))
        return WKIM_OK;
    const int rc = im_gaps_scan(t->g, first, last, false, sent_tally_message, t);
    return rc < 0 ? rc : WKIM_OK;
}

/* A count that the user has set includes own messages, as in im_read_to. */
int im_sent_count(const struct im_gaps *g, wkim_slice uid, uint64_t sent,
                  const struct im_unread_terms *terms, struct im_gap_count *gaps,
                  struct im_own_count *out)
{
    struct tally t = { .g = g, .uid = uid, .after = im_unread_after(terms), .out = out };
    const uint64_t from = MAX(t.after, terms->forced) + 1;
    struct wk_row_sent row;

    *out = (struct im_own_count){ 0 };
    if (sent < from)
        return WKIM_OK;
    int rc =
        wk_sent_row_get(wk_slot_store(g->is->slot), wk_slot_id(g->is->slot), &g->key, uid, &row);
    if (rc == WKIM_OK)
        rc = sent_tally_range(&t, from, row.unlisted_to, false);
    for (const struct wk_sent_run *r = row.runs; rc == WKIM_OK && r < row.runs + row.n_runs; r++)
        rc = sent_tally_range(&t, MAX(from, r->first), r->last, !gaps->gaps);
    gaps->scanned += t.scanned;
    return rc;
}
