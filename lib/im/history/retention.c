/* Deleting messages: what the log says about it.
 *
 * A history is cut from below by raising its floor (IM_TRIM): from then on readers do not see what
 * lies under it.  The rows leave the store afterwards, in pieces (IM_ERASE) that the leader's
 * keeper asks for; a row of IM_TABLE_ERASE remembers that something is left, so that a restart goes
 * on.  Single messages (IM_DROP) and those whose time is over (IM_OVER) leave a hole: a row that
 * takes the place of their number.  Numbers are never given out again, whatever is deleted.
 *
 * Rows are deleted by number without being read: the shard must not wait for the disk.  Whoever
 * proposed the command has read what is needed and put it in: sizes, and the client_msg_nos of
 * messages that may have events. */
#include "im/history/internal.h"
#include "im/channel/bounds.h"
#include "im/channel/channel.h"
#include "im/channel/due.h"
#include "im/channel/thread_channels.h"
#include "im/files/file_links.h"
#include "im/channel/gaps.h"
#include "im/channel/limits.h"
#include "im/channel/mention.h"
#include "im/channel/msgno.h"
#include "im/channel/revision.h"
#include "im/channel/thread.h"
#include "im/event/event.h"
#include "im/message/tombstone.h"
#include "im/message/unfound.h"
#include "im/skipped.h"
#include "store/txn.h"

static void retention_erased(struct wk_txn *txn, uint32_t slot, const struct wk_channel_key *key)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, key->type, key->id);
    if (b.oom)
        wk_txn_fail(txn, WKIM_ENOMEM);
    else
        wk_row_delete(txn, slot, IM_TABLE_ERASE, wk_buf_slice(&b));
    wk_buf_fini(&b);
}

enum wk_call_result im_retention_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_channel_key key;
    (void)is;

    im_channel_key_decode(&cur, &key);
    c->code = cur.bad ? WKIM_ETOOBIG : WKIM_OK;
    return cur.bad ? WK_CALL_DONE : WK_CALL_PROPOSE;
}

/* ---- the floor ------------------------------------------------------------------------------- */

void im_history_trim(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                     uint64_t through)
{
    struct wk_channel_key key = im_channel_key(ch);

    if (through > ch->last_seq)
        through = ch->last_seq;
    if (through == 0 || through < ch->row.retained_from)
        return;
    im_messages_altered(is);
    int rc = im_msgno_trim(is, txn, ch);
    ch->row.retained_from = through + 1;
    ch->row.last_seq_floor = ch->last_seq;
    if (rc == WKIM_OK)
        rc = im_revision_note(is, txn, &key, through, WKIM_CHANGE_TRIMMED);
    if (rc != WKIM_OK)
        wk_txn_fail(txn, rc);
    im_channel_save(is, txn, ch);
}

/* A thread ends with its root. */
static int retention_end_thread(struct im_slot *is, struct wk_txn *txn,
                                const struct wk_channel_key *key)
{
    struct im_channel *thread;
    const int rc = im_channel_get(is, key->type, key->id, &thread);

    if (rc != WKIM_OK)
        return rc;
    im_history_trim(is, txn, thread, UINT64_MAX);
    is->keep.thread_ended = true;
    return im_thread_unlink(is, txn, thread);
}

/* Where adding up sizes goes on. */
static uint64_t retention_sized_to(const struct wk_row_channel *r)
{
    return r->sized_to > r->erased_to ? r->sized_to : r->erased_to;
}

int im_trim_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_channel *ch;
    struct im_trim t;

    if (im_trim_decode(&t, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    const uint64_t from = t.sized_after, to = t.sized_to;
    int rc = im_channel_get(is, t.key.type, t.key.id, &ch);
    if (rc != WKIM_OK)
        return rc;
    if (to > from && to <= ch->last_seq && from == retention_sized_to(&ch->row)) {
        ch->row.sized_bytes = (from > ch->row.erased_to ? ch->row.sized_bytes : 0) + t.sized_bytes;
        ch->row.sized_to = to;
        im_channel_save(is, txn, ch);
    }
    im_history_trim(is, txn, ch, t.through);
    if (cmd->call) {
        cmd->call->number[0] = ch->row.retained_from ? ch->row.retained_from - 1 : 0;
        cmd->call->number[1] = ch->last_seq;
    }
    return WKIM_OK;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static void retention_hole(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                           uint64_t seq, bool put)
{
    struct wk_buf b = WK_BUF_INIT;

    im_hole_key(&b, key, seq);
    if (b.oom)
        wk_txn_fail(txn, WKIM_ENOMEM);
    else if (put)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_HOLE, wk_buf_slice(&b), wk_slice(NULL, 0));
    else
        wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_HOLE, wk_buf_slice(&b));
    wk_buf_fini(&b);
}

static int retention_purge_events(struct im_slot *is, struct wk_txn *txn,
                                  const struct wk_channel_key *key, struct wk_cursor *nos)
{
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(nos) && !nos->bad) {
        wkim_slice no = wk_cursor_str(nos);
        if (!nos->bad)
            rc = im_events_purge(is, txn, key, no);
    }
    return rc;
}

static void retention_less_bytes(struct wk_row_channel *r, uint64_t bytes)
{
    r->sized_bytes -= bytes < r->sized_bytes ? bytes : r->sized_bytes;
}

/* Skipped numbers have no rows, but the first of them may complete a block of fingerprints. */
#define SKIP_EDGE 127

int im_erase_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    uint32_t slot = wk_slot_id(is->slot);
    struct wk_cursor c = wk_cursor(cmd->in);
    struct wk_channel_key key;
    struct im_channel *ch;

    im_channel_key_decode(&c, &key);
    uint64_t from = wk_cursor_u64(&c), to = wk_cursor_u64(&c), bytes = wk_cursor_u64(&c);
    if (c.bad || from > to)
        return WKIM_OK;
    uint64_t rows_to = to;
    int rc = WKIM_OK;
    if (to - from >= IM_ERASE_MAX) {
        if ((rc = im_skip_covers(is, &key, (struct im_skip){ from, to })) != 1)
            return rc;
        rows_to = from + SKIP_EDGE;
    }
    rc = im_channel_get(is, key.type, key.id, &ch);
    if (rc != WKIM_OK)
        return rc;
    struct wk_row_channel *r = &ch->row;
    if (from != r->erased_to + 1 || to >= r->retained_from)
        return WKIM_OK; /* asked for twice */
    for (uint64_t seq = from; seq <= rows_to; seq++) {
        wk_message_delete(txn, slot, &key, seq);
        if (r->holed_to >= seq)
            retention_hole(is, txn, &key, seq, false);
    }
    im_msgno_erase(is, txn, ch, from, rows_to);
    retention_less_bytes(r, to >= r->sized_to ? UINT64_MAX : bytes);
    r->erased_to = to;
    if (r->erased_to + 1 == r->retained_from)
        retention_erased(txn, slot, &key);
    im_channel_save(is, txn, ch);
    rc = im_revision_forget_messages(is, txn, &key, from, rows_to);
    if (rc == WKIM_OK)
        rc = im_mentions_forget(is, txn, &key, from, rows_to);
    if (rc == WKIM_OK)
        rc = im_replies_forget(is, txn, &key, from, rows_to);
    if (rc == WKIM_OK)
        rc = im_files_forget(is, txn, &key, from, rows_to);
    if (rc == WKIM_OK)
        rc = im_threads_visit(is, txn, ch, from, rows_to, retention_end_thread);
    if (rc == WKIM_OK)
        rc = im_events_purge_messages(is, txn, &key, from, rows_to);
    return rc == WKIM_OK ? retention_purge_events(is, txn, &key, &c) : rc;
}

static int retention_drop(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                          uint64_t seq, uint32_t bytes, wkim_slice event_no,
                          enum wkim_change_kind kind)
{
    struct wk_channel_key key = im_channel_key(ch);

    if (seq < ch->row.retained_from || seq > ch->last_seq || seq == 0)
        return WKIM_OK;
    im_messages_altered(is);
    wk_message_delete(txn, wk_slot_id(is->slot), &key, seq);
    IM_CHANGED(is, txn, .kind = IM_CHANGE_MESSAGE, .channel = key, .seq = seq);
    retention_hole(is, txn, &key, seq, true);
    im_gaps_note_hole(is, &key, seq);
    if (seq > ch->row.holed_to)
        ch->row.holed_to = seq;
    if (seq > ch->row.erased_to && seq <= ch->row.sized_to)
        retention_less_bytes(&ch->row, bytes);
    ch->row.last_seq_floor = ch->last_seq;
    int rc = im_msgno_forget(is, txn, ch, seq);
    if (rc == WKIM_OK)
        rc = im_revision_forget_messages(is, txn, &key, seq, seq);
    if (rc == WKIM_OK)
        rc = im_mentions_forget(is, txn, &key, seq, seq);
    if (rc == WKIM_OK)
        rc = im_replies_forget(is, txn, &key, seq, seq);
    if (rc == WKIM_OK)
        rc = im_files_forget(is, txn, &key, seq, seq);
    if (rc == WKIM_OK)
        rc = im_threads_visit(is, txn, ch, seq, seq, retention_end_thread);
    if (rc == WKIM_OK)
        rc = im_revision_note(is, txn, &key, seq, kind);
    if (rc == WKIM_OK)
        rc = im_events_purge_messages(is, txn, &key, seq, seq);
    if (rc == WKIM_OK && event_no.n)
        rc = im_events_purge(is, txn, &key, event_no);
    return rc;
}

int im_drop_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    struct wk_channel_key key;
    struct im_channel *ch;

    im_channel_key_decode(&c, &key);
    if (c.bad)
        return WKIM_EPROTO;
    int rc = im_channel_get(is, key.type, key.id, &ch);
    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        uint64_t seq = wk_cursor_u64(&c);
        uint32_t bytes = wk_cursor_u32(&c);
        wkim_slice no = wk_cursor_str(&c);
        if (!c.bad)
            rc = retention_drop(is, txn, ch, seq, bytes, no, WKIM_CHANGE_DELETED);
    }
    if (rc == WKIM_OK)
        im_channel_save(is, txn, ch);
    return rc;
}

/* ---- messages with a time limit -------------------------------------------------------------- */

int im_over_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    struct im_over_item item;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && im_over_item_next(&item, &c)) {
        struct wk_buf b = WK_BUF_INIT;
        struct im_channel *ch;
        im_expiry_key(&b, item.over_ms, &item.key, item.seq);
        rc = b.oom ? WKIM_ENOMEM : WKIM_OK;
        if (rc == WKIM_OK)
            wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_EXPIRY, wk_buf_slice(&b));
        wk_buf_fini(&b);
        if (rc == WKIM_OK)
            rc = im_channel_get(is, item.key.type, item.key.id, &ch);
        if (rc == WKIM_OK && item.bytes) {
            rc = retention_drop(is, txn, ch, item.seq, item.bytes, item.event_no,
                                WKIM_CHANGE_EXPIRED);
            im_channel_save(is, txn, ch);
        }
    }
    return rc;
}

/* Events that came while their message was being deleted. */
int im_events_purge_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        struct wk_channel_key key;
        im_channel_key_decode(&c, &key);
        wkim_slice no = wk_cursor_str(&c);
        if (!c.bad)
            rc = im_events_purge(is, txn, &key, no);
    }
    return rc;
}

/* ---- limits of a channel --------------------------------------------------------------------- */

int im_limits_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_channel *ch;
    struct im_limits l;

    if (im_limits_decode(&l, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    int rc = im_channel_get(is, l.key.type, l.key.id, &ch);
    if (rc != WKIM_OK)
        return rc;
    const struct wk_keep keep = {
        .set = l.set, .age_s = l.age_s, .messages = l.messages, .bytes = l.bytes
    };

    im_limits_note(is, &ch->row.keep, &keep);
    ch->row.keep = keep;
    im_due_mark_dependents(is, txn, ch);
    im_channel_save(is, txn, ch);
    return WKIM_OK;
}

struct wk_keep im_limits_of(const struct wk_keep *general, const struct wk_keep *own)
{
    struct wk_keep k = *general;

    if (own->set & WK_KEEP_AGE)
        k.age_s = own->age_s;
    if (own->set & WK_KEEP_MESSAGES)
        k.messages = own->messages;
    if (own->set & WK_KEEP_BYTES)
        k.bytes = own->bytes;
    return k;
}

static uint64_t retention_own_limit(const struct wk_keep *k, uint8_t bit, uint64_t v)
{
    return k->set & bit ? v : UINT64_MAX;
}

static void retention_limits_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_row_channel row = { 0 };
    struct wk_channel_key key;
    struct wk_thread_id room;
    struct im_bounds b;

    im_channel_key_decode(&cur, &key);
    c->code = cur.bad ? WKIM_EPROTO : im_bounds_get(is, &key, &b);
    if (c->code == WKIM_OK)
        c->code = wk_channel_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, &row);
    if (c->code == WKIM_ENOTFOUND)
        c->code = WKIM_OK;
    if (c->code != WKIM_OK)
        return;
    if (row.root_seq) {
        const struct wk_channel_key parent = im_parent_key(&key, &room);
        struct wk_row_channel limits;

        c->code = im_channel_row_as_read(wk_slot_store(is->slot), c->slot, &parent, &limits);
        row.keep = limits.keep;
    }
    const struct im_retention general = im_deletion_of(&is->im->opt).retention;
    const struct wk_keep *own = &row.keep, used = im_limits_of(&general.keep, own);
    im_row_a(&c->out, WK_LIT("own"), retention_own_limit(own, WK_KEEP_AGE, own->age_s),
             retention_own_limit(own, WK_KEEP_MESSAGES, own->messages),
             retention_own_limit(own, WK_KEEP_BYTES, own->bytes));
    im_row_a(&c->out, WK_LIT("used"), used.age_s, used.messages, used.bytes);
    im_row_a(&c->out, WK_LIT("history"), b.first, b.last,
             row.retained_from > row.erased_to + 1 ? row.retained_from - row.erased_to - 1 : 0);
    c->number[0] = general.on && !(general.old_limits_sleep && im_limits_may_sleep(own));
}

enum wk_call_result im_limits_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, retention_limits_read);
}

/* ---- single messages: find them, then delete them -------------------------------------------- */

struct found {
    const struct im *im;
    struct wk_buf out;  /* of IM_DROP */
    struct wk_buf tombstones;
    struct wk_buf names; /* im_unfound_note_found */
    uint64_t *seqs;
    uint32_t n;
};

void im_drop_encode(const struct im *im, struct wk_buf *out, const struct wk_record *r,
                    size_t bytes)
{
    wk_buf_u32(out, bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX);
    wk_buf_str(out, im_events_shared_name(im, r));
}

static int retention_add_found(void *arg, wkim_slice record)
{
    struct found *f = arg;
    struct wk_record r;

    if (wk_record_decode(&r, record) != WKIM_OK)
        return WKIM_OK;
    im_unfound_note_found(&f->names, &r);
    for (uint32_t i = 0; i < f->n; i++) {
        if (f->seqs[i] == r.message_seq)
            return WKIM_OK; /* named twice */
    }
    if (f->n == IM_DELETE_MAX)
        return WKIM_ETOOBIG;
    f->seqs[f->n++] = r.message_seq;
    wk_buf_u64(&f->out, r.message_seq);
    im_drop_encode(f->im, &f->out, &r, record.n);
    im_tombstone_add(f->im, &f->tombstones, &r, true, 0);
    return f->out.oom || f->tombstones.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void retention_delete_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct found f = { .im = is->im, .seqs = wk_calloc(IM_DELETE_MAX, sizeof(*f.seqs)) };
    struct wk_channel_key key;

    im_channel_key_decode(&cur, &key);
    c->code = cur.bad ? WKIM_EPROTO : f.seqs ? WKIM_OK : WKIM_ENOMEM;
    if (c->code == WKIM_OK) {
        im_channel_key_encode(&f.out, key.type, key.id);
        c->code = im_history_each(is, wk_blob_slice(c->in), true, retention_add_found, &f);
    }
    if (c->code == WKIM_OK)
        im_unfound_add(is->im, &f.tombstones, wk_blob_slice(c->in), wk_buf_slice(&f.names));
    if (f.tombstones.oom || f.names.oom)
        c->code = WKIM_ENOMEM;
    wk_buf_fini(&f.names);
    c->number[0] = c->code == WKIM_OK ? f.n : 0;
    wk_buf_str(&c->out, wk_buf_slice(&f.tombstones));
    wk_buf_bytes(&c->out, f.out.p, f.out.n);
    wk_buf_fini(&f.tombstones);
    wk_buf_fini(&f.out);
    wk_free(f.seqs);
}

static void retention_delete_found(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf in = c->out;
    struct wk_cursor found = wk_cursor(wk_buf_slice(&in));
    const wkim_slice tombstones = wk_cursor_str(&found);

    c->out = (struct wk_buf)WK_BUF_INIT;
    if (c->code == WKIM_OK && c->number[0]) {
        im_tombstones_propose(is, tombstones);
        wk_buf_consume(&in, in.n - wk_cursor_left(&found));
        im_propose_next(is, c, IM_DROP, &in);
        return;
    }
    if (c->code == WKIM_OK && tombstones.n) { /* of the names that were not found */
        struct wk_buf request = WK_BUF_INIT;

        wk_buf_bytes(&request, tombstones.p, tombstones.n);
        wk_buf_fini(&in);
        im_propose_next(is, c, IM_TOMBSTONES, &request);
        return;
    }
    wk_buf_fini(&in);
    wk_call_finish(c);
}

enum wk_call_result im_delete_handle(struct im_slot *is, struct wk_call *c)
{
    if (im_history_each_is_slow(is, wk_blob_slice(c->in)))
        return im_read_slowly(is, c, retention_delete_read, retention_delete_found);
    return im_read_then(is, c, retention_delete_read, retention_delete_found);
}

/* The messages are gone, so no event can start any more: those that came until now go, too. */
bool im_drop_purge_events(struct im_slot *is, const struct im_command *cmd)
{
    struct wk_call *c = cmd->call;
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_buf b = WK_BUF_INIT;
    struct wk_channel_key key;

    im_channel_key_decode(&cur, &key);
    while (wk_cursor_left(&cur) && !cur.bad) {
        (void)wk_cursor_bytes(&cur, 12);
        wkim_slice no = wk_cursor_str(&cur);
        if (cur.bad || !no.n)
            continue;
        im_channel_key_encode(&b, key.type, key.id);
        wk_buf_str(&b, no);
    }
    wk_count(&is->count->removed[IM_REMOVED_DELETED], c->number[0]);
    if (!b.n && !b.oom)
        return true;
    im_propose_next(is, c, IM_EVENTS_PURGE, &b);
    return false;
}
