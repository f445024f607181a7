/* The life of a message's stream: open, and then finished, cancelled, failed or abandoned.
 *
 * Readers, webhooks and notifications must agree on whether an answer is still being written.  So
 * the state is not stored a second time: it is the end of the lane "main" or of the whole message,
 * whichever came first, and it never changes again.  From feature level 6, the event that ends the
 * answer is stored together with all that depends on it: the rows of msg.stream and msg.push, and
 * the removal of the row by which timeout.c finds open streams. */
#include "im/event/internal.h"
#include "im/channel/revision.h"
#include "im/deliver/deliver.h"
#include "im/queue_rows.h"
#include "im/stream_requests.h"

enum { TOLD_WEBHOOK = 1, TOLD_PUSH = 2, TOLD_WOKEN = 4 }; /* an IM_STREAM_END's stage after apply */

enum im_life im_life_of(const struct im_stream *st)
{
    const struct im_lane *answer = im_stream_lane(st, WK_LIT("main"));
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));
    const bool ended = answer && im_lane_terminal(answer);

    if (finish && im_lane_terminal(finish) && (!ended || finish->seq <= answer->seq))
        return IM_LIFE_FINISHED;
    if (!ended)
        return IM_LIFE_OPEN;
    /* A reader's stop can have any id, but the timeout never cancels. */
    if (answer->status != IM_LANE_CANCELLED &&
        wk_slice_eq(wk_buf_slice(&answer->event_id), WK_LIT(IM_TIMEOUT_EVENT_ID)))
        return IM_LIFE_ABANDONED;
    if (answer->status == IM_LANE_CLOSED)
        return IM_LIFE_FINISHED;
    return answer->status == IM_LANE_ERROR ? IM_LIFE_FAILED : IM_LIFE_CANCELLED;
}

const char *im_life_name(enum im_life life)
{
    static const char *const names[] = { "open", "finished", "cancelled", "failed", "abandoned" };

    return names[life];
}

bool im_life_awaits_answer(const struct im_stream *st)
{
    return st->streamed && im_life_of(st) == IM_LIFE_OPEN;
}

bool im_life_goes_on(const struct im_stream *st)
{
    return im_stream_any_open(st) || im_life_awaits_answer(st);
}

/* ---- the command that ends it ---------------------------------------------------------------- */

/* The back-end is told no text of a private lane, and nothing of a private end. */
static void life_put_woken(struct wk_buf *out, const struct im *im, const struct im_stream *st,
                           const struct im_event *e)
{
    const struct im_queued_woken woken = { .uids = e->woken,
                                           .payload =
                                               e->private_key.n ? e->routing_json : e->payload };

    if (e->woken.n && !im_lane_private(im_stream_lane(st, e->key)) &&
        im_pending_wanted(im, IM_PENDING_OFFLINE))
        im_queued_woken_encode(out, &woken);
}

uint16_t im_life_begin_put(struct wk_buf *out, struct im_slot *is, struct im_stream *st,
                           const struct im_event *e, enum im_life before)
{
    const struct im *im = is->im;
    const bool answered = st->streamed && before == IM_LIFE_OPEN && im_life_of(st) != before;
    struct wk_buf woken = WK_BUF_INIT;
    struct im_stream_end end = {
        .key = { e->channel_type, e->stored_id },
        .message_id = (uint64_t)st->message_id,
        .seq = st->message_seq,
        .answered = answered,
        .webhook = answered && im_pending_wanted(im, IM_PENDING_STREAM),
        .goes_on = im_life_goes_on(st),
    };

    if (!st->message_seq || (end.goes_on && !answered))
        return IM_EVENT_PUT;
    life_put_woken(&woken, im, st, e);
    if (!(im->opt.event_quiet_ms || end.webhook || im_pending_wanted(im, IM_PENDING_PUSH) ||
          woken.n || woken.oom))
        return IM_EVENT_PUT;
    if (!end.goes_on)
        st->row_ms = 0;
    end.woken = wk_buf_slice(&woken);
    im_stream_end_encode(out, &end);
    out->oom |= woken.oom;
    wk_buf_fini(&woken);
    return IM_STREAM_END;
}

/* ---- rows ------------------------------------------------------------------------------------ */

/* Empty if no row can have it. */
static wkim_slice life_key(struct wk_key *k, const struct im_stream_open *row)
{
    const uint64_t id = htobe64(row->message_id);

    (void)im_key_with_name(k, &row->key, WK_LIT(""));
    wk_key_tail(k, wk_slice(&id, sizeof(id)));
    return wk_slice(k->p, k->rc == WKIM_OK && k->n <= WK_ROW_KEY_BYTES_MAX ? k->n : 0);
}

bool im_life_has_row(struct im_slot *is, const struct im_stream_open *row)
{
    struct wk_buf value = WK_BUF_INIT;
    struct wk_key k;
    const int rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_OPEN_STREAM,
                              life_key(&k, row), &value);

    wk_buf_fini(&value);
    return rc != WKIM_ENOTFOUND;
}

/* Fills in the row that *row names, borrowed from *bytes.  Without one, written_ms is 0. */
static int life_read(struct im_slot *is, struct im_stream_open *row, struct wk_buf *bytes)
{
    struct wk_key k;
    const wkim_slice key = life_key(&k, row);
    const int rc = key.n ? im_row_get(is, IM_TABLE_OPEN_STREAM, key, bytes) : WKIM_EPROTO;

    if (rc != WKIM_OK || !bytes->n)
        return rc;
    return im_stream_open_decode(row, wk_buf_slice(bytes)) == WKIM_OK ? WKIM_OK : WKIM_ECORRUPT;
}

static int life_write(struct im_slot *is, struct wk_txn *txn, const struct im_stream_open *row)
{
    struct wk_buf value = WK_BUF_INIT;
    struct wk_key k;

    if (row->written_ms)
        im_stream_open_encode(&value, row);
    const int rc = im_row_put(is, txn, IM_TABLE_OPEN_STREAM, life_key(&k, row), &value);
    wk_buf_fini(&value);
    return rc;
}

int im_stream_open_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_stream_open row;

    if (im_stream_open_decode(&row, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    struct im_stream_open old = { .key = row.key, .message_id = row.message_id };
    int rc = life_read(is, &old, &bytes);
    row.push |= old.push;
    if (rc == WKIM_OK && (row.written_ms || old.written_ms))
        rc = life_write(is, txn, &row);
    wk_buf_fini(&bytes);
    return rc;
}

/* The rows only name the message: its text is read when they are sent. */
static int life_queue(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                      const struct im_stream_end *end, bool push)
{
    const struct wk_channel_key *key = &end->key;
    const struct im_queued_message m = { .type = key->type, .id = key->id, .seq = end->seq };
    struct wk_buf message = WK_BUF_INIT;

    im_queued_message_encode(&message, &m);
    const int rc = message.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && end->webhook)
        im_pending_put(is, txn, IM_PENDING_STREAM, cmd->id, wk_buf_slice(&message));
    if (rc == WKIM_OK && push)
        im_pending_put(is, txn, IM_PENDING_PUSH, cmd->id, wk_buf_slice(&message));
    if (cmd->call)
        cmd->call->stage = (end->webhook ? TOLD_WEBHOOK : 0) | (push ? TOLD_PUSH : 0);
    wk_buf_fini(&message);
    return rc;
}

static int life_queue_woken(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                            const struct im_stream_end *end)
{
    const struct im_queued_message m = { .type = end->key.type,
                                         .id = end->key.id,
                                         .seq = end->seq };
    const struct im_queued_receivers receivers = { .bits = IM_QUEUED_WOKEN, .uids = end->woken };
    struct wk_buf row = WK_BUF_INIT;

    im_queued_message_encode(&row, &m);
    im_queued_receivers_encode(&row, &receivers);
    const int rc = row.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK)
        im_pending_put(is, txn, IM_PENDING_OFFLINE, cmd->id, wk_buf_slice(&row));
    if (cmd->call)
        cmd->call->stage |= TOLD_WOKEN;
    wk_buf_fini(&row);
    return rc;
}

/* Finds who of the woken is away, from the row as a later leader would read it. */
static void life_tell_woken(struct im_slot *is, struct im_offline_row row)
{
    const struct im_options *o = &is->im->opt;
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf found = WK_BUF_INIT;
    uint64_t members;
    bool more;

    row.ticket = o->on_offline_row ? o->on_offline_row(o->user, slot, row.cls, row.id) : 0;
    if (!row.ticket)
        return;
    int rc = im_pending_read(is->im, IM_PENDING_OFFLINE, row.cls, slot, row.id, 1, SIZE_MAX, &found,
                             &more);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&found));
    const bool is_there = wk_cursor_u64(&c) == row.id;
    const wkim_slice send = wk_cursor_str(&c);
    if (rc == WKIM_OK && is_there && send.n)
        rc = im_offline_again(is->im, slot, &row, send, &members);
    if (rc != WKIM_OK || !is_there || !send.n)
        im_offline_none(is, &row, rc != WKIM_OK);
    wk_buf_fini(&found);
}

int im_stream_end_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_command put = *cmd;
    struct im_stream_end end;

    if (im_stream_end_decode(&end, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    struct im_stream_open row = { .key = end.key, .message_id = end.message_id };
    int rc = life_read(is, &row, &bytes);
    put.in = end.put;
    if (rc == WKIM_OK)
        rc = im_event_put_apply(is, txn, &put);
    if (rc == WKIM_OK && end.answered)
        rc = life_queue(is, txn, cmd, &end, row.push);
    if (rc == WKIM_OK && end.woken.n)
        rc = life_queue_woken(is, txn, cmd, &end);
    if (rc == WKIM_OK && row.written_ms) {
        row.push &= !end.answered;
        row.written_ms = end.goes_on ? row.written_ms : 0;
        rc = life_write(is, txn, &row);
    }
    wk_buf_fini(&bytes);
    return rc;
}

bool im_stream_end_applied(struct im_slot *is, const struct im_command *cmd)
{
    const struct im_options *o = &is->im->opt;
    const uint32_t slot = wk_slot_id(is->slot);
    struct im_stream_end end;

    if (im_stream_end_decode(&end, cmd->in) != WKIM_OK)
        return true;
    const wkim_channel_id id = im_key_id(&end.key);
    const enum wk_class cls = im_class_of_channel(is->im, end.key.type, &id);
    /* No copy of the message is needed: a selection reads a stream from the store. */
    const struct wk_record named = { .setting = WKIM_SETTING_STREAM,
                                     .channel_type = end.key.type,
                                     .channel_id = end.key.id,
                                     .message_seq = end.seq };
    if (cmd->call->stage & TOLD_WOKEN)
        life_tell_woken(is, (struct im_offline_row){ .cls = cls, .id = cmd->id });
    if (cmd->call->stage & TOLD_WEBHOOK)
        im_pending_tell(is, IM_PENDING_STREAM, cls);
    if (cmd->call->stage & TOLD_PUSH && o->on_push_row) {
        o->on_message_row(o->user, slot, IM_PENDING_PUSH, cls, cmd->id, &named);
        o->on_push_row(o->user, slot, cls, cmd->id);
    }
    return true;
}
