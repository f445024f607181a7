/* A writer can die at any moment, and so can the node that it writes to, but every stream must end.
 *
 * The leader ends a stream that has had no event for streamCache.chunkInactivityTimeout.  For the
 * streams in its memory it knows that time.  For all others there is one row each while they are
 * open, which is stored with the message and renewed every few seconds of writing.  A timer looks
 * at both.  A stream without a row, from a bundle or a lower feature level, is noticed when it is
 * read.  Each of these only sends an event to the slot, where im_timeout_check alone decides.
 *
 * A stream never ends before the whole timeout has passed since its last event. */
#include "im/event/internal.h"
#include "im/stream_requests.h"

#define TICK_MS_MIN 250
#define TICK_MS_MAX 5000
#define GRACE_MS 10000      /* for writers to reach a new leader */
#define LEFTOVER_MS 3600000 /* without a timeout, the rows from a time with one go after this */
#define DUE_MAX 1000        /* streams in one tick */

static uint64_t timeout_of(const struct im *im)
{
    return im->opt.event_quiet_ms;
}

/* Between two looks.  It is also how much older than the last event a row's time can be. */
static uint64_t timeout_tick_ms(const struct im *im)
{
    const uint64_t ms = timeout_of(im) / 8;

    if (!timeout_of(im))
        return LEFTOVER_MS;
    return ms < TICK_MS_MIN ? TICK_MS_MIN : ms < TICK_MS_MAX ? ms : TICK_MS_MAX;
}

static void timeout_arm(struct im_events *ev)
{
    struct wk_shard *s = wk_slot_shard(ev->is->slot);

    if (!ev->timeout.pos && wk_slot_term(ev->is->slot))
        (void)wk_timer_arm(&s->timers, &ev->timeout, s->now_ms + timeout_tick_ms(ev->is->im));
}

static void timeout_expect_rows(struct im_events *ev)
{
    ev->rows_stored++;
    timeout_arm(ev);
}

void im_events_lead(struct im_slot *is)
{
    timeout_expect_rows(is->events);
}

bool im_stream_open_applied(struct im_slot *is, const struct im_command *cmd)
{
    (void)cmd;
    timeout_expect_rows(is->events);
    return true;
}

/* ---- the row of an open stream --------------------------------------------------------------- */

/* Names the stream's message as its row does, without a time. */
static struct im_stream_open timeout_name_stream(const struct im_stream *st)
{
    struct wk_cursor address = wk_cursor(wk_buf_slice(&st->address));
    struct im_stream_open row = { .message_id = (uint64_t)st->message_id };

    im_channel_key_decode(&address, &row.key);
    row.client_msg_no = wk_cursor_str(&address);
    return row;
}

static struct wk_call *timeout_row_call(const struct im_stream_open *row, struct wk_shard *s)
{
    struct wk_buf in = WK_BUF_INIT;

    im_stream_open_encode(&in, row);
    return wk_call_new(IM_STREAM_OPEN, wk_blob_take(&in), s, wk_call_free);
}

static void timeout_store_row(struct im_slot *is, const struct im_stream_open *row)
{
    struct wk_call *c = timeout_row_call(row, wk_slot_shard(is->slot));

    if (c)
        wk_slot_send(is->slot, c);
}

static void timeout_renew_row(struct im_slot *is, struct im_stream *st)
{
    struct im_stream_open row = timeout_name_stream(st);

    row.written_ms = st->row_ms = im_wall_ms(is->im);
    if (st->message_seq)
        timeout_store_row(is, &row);
}

void im_timeout_note_event(struct im_slot *is, struct im_stream *st)
{
    st->written_ms = wk_slot_shard(is->slot)->now_ms;
    st->written = true;
}

void im_timeout_watch(struct im_slot *is, struct im_stream *st)
{
    const uint64_t now_ms = im_wall_ms(is->im), tick_ms = timeout_tick_ms(is->im);

    if (!timeout_of(is->im) || !im_life_goes_on(st))
        return;
    timeout_arm(is->events);
    if (now_ms >= st->row_ms + tick_ms || now_ms + tick_ms < st->row_ms)
        timeout_renew_row(is, st);
}

/* ---- the decision ---------------------------------------------------------------------------- */

int im_timeout_check(struct im_slot *is, struct im_stream *st, const struct im_event *e)
{
    const uint64_t now_ms = wk_slot_shard(is->slot)->now_ms, timeout_ms = timeout_of(is->im);
    const uint64_t grace_ms = timeout_ms < GRACE_MS ? timeout_ms : GRACE_MS;

    if (e->message_id != st->message_id)
        return WKIM_ENOTFOUND; /* another message has the client_msg_no */
    if (st->in_flight || !timeout_ms)
        return WKIM_EBUSY;
    if (!im_life_goes_on(st)) {
        const struct im_stream_open ended = timeout_name_stream(st);
        st->row_ms = 0;
        timeout_store_row(is, &ended);
        return WKIM_EBUSY;
    }
    if (e->bits & IM_EVENT_WATCH && !st->written)
        im_timeout_note_event(is, st);
    if (st->written && now_ms - st->written_ms < timeout_ms) {
        im_timeout_watch(is, st);
        return WKIM_EBUSY;
    }
    return now_ms - is->led_ms < grace_ms ? WKIM_EBUSY : WKIM_OK;
}

/* ---- finding the streams that are due -------------------------------------------------------- */

/* The row of a message that is gone would be due for ever. */
static void timeout_on_checked(struct wk_call *c)
{
    const bool gone = c->code == WKIM_ENOTFOUND || c->code == WKIM_EINVAL ||
                      c->code == WKIM_ETOOBIG || c->code == WKIM_ECONFLICT;
    struct im_event e;

    if (gone && im_event_decode(&e, wk_blob_slice(c->in)) == WKIM_OK) {
        const struct im_stream_open row = { .key = { e.channel_type, e.stored_id },
                                            .message_id = (uint64_t)e.message_id };
        struct wk_call *removal = timeout_row_call(&row, c->origin);
        if (removal) {
            removal->slot = c->slot;
            wk_call_send(c->cluster, removal);
        }
    }
    wk_call_free(c);
}

/* With IM_EVENT_SEARCHED in `bits`, seq is that of the message, and the event stays on this node:
 * older ones would not understand it. */
static struct wk_blob *timeout_event(const struct im_stream_open *row, uint8_t bits, uint64_t seq)
{
    struct wk_buf in = WK_BUF_INIT;

    im_event_encode(&in, &(struct im_event){ .bits = IM_EVENT_TIMEOUT | bits,
                                             .channel_type = row->key.type,
                                             .stored_id = row->key.id,
                                             .client_msg_no = row->client_msg_no,
                                             .message_id = (int64_t)row->message_id,
                                             .old_seq = seq });
    return wk_blob_take(&in);
}

struct scan {
    struct wk_call *call;
    uint64_t now_ms, wait_ms, rows, due;
};

static int timeout_scan_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct scan *s = arg;
    struct im_stream_open row;
    (void)key;

    s->rows++;
    if (im_stream_open_decode(&row, value) != WKIM_OK)
        return WKIM_ECORRUPT;
    /* A time far ahead is from before a correction of the clock. */
    if (row.written_ms + s->wait_ms > s->now_ms && row.written_ms < s->now_ms + s->wait_ms)
        return WKIM_OK;
    wk_buf_bytes(&s->call->out, value.p, value.n);
    return ++s->due == DUE_MAX;
}

/* Leaves a flag that says whether there is any row, and then the rows that are due. */
static void timeout_scan(struct im_slot *is, struct wk_call *c)
{
    struct scan s = { .call = c,
                      .now_ms = im_wall_ms(is->im),
                      .wait_ms = timeout_of(is->im) + timeout_tick_ms(is->im) };

    wk_buf_u8(&c->out, 0);
    const int rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_OPEN_STREAM,
                               WK_LIT(""), WK_LIT(""), timeout_scan_row, &s);
    c->code = rc < 0 ? rc : c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    if (c->code == WKIM_OK)
        c->out.p[0] = s.rows != 0;
}

static void timeout_ask_for_row(struct im_slot *is, struct im_stream_open *row)
{
    if (!timeout_of(is->im)) {
        row->written_ms = 0;
        timeout_store_row(is, row);
        return;
    }
    struct wk_call *c = wk_call_new(IM_EVENT, timeout_event(row, 0, 0), wk_slot_shard(is->slot),
                                    timeout_on_checked);
    if (!c)
        return;
    c->slot = wk_slot_id(is->slot);
    wk_call_send(wk_slot_cluster(is->slot), c); /* unlike wk_slot_send, it prefetches */
}

static void timeout_scanned(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&c->out));
    struct im_stream_open row;

    if (c->code == WKIM_OK && wk_slot_term(is->slot)) {
        if (!wk_cursor_u8(&rows))
            is->events->rows_gone = (uintptr_t)c->mark;
        while (im_stream_open_next(&row, &rows))
            timeout_ask_for_row(is, &row);
    }
    wk_call_finish(c);
}

enum wk_call_result im_streams_due_handle(struct im_slot *is, struct wk_call *c)
{
    c->mark = (void *)is->events->rows_stored;
    c->confirmed = true; /* nobody reads the answer */
    return im_read_slowly(is, c, timeout_scan, timeout_scanned);
}

/* Returns whether any stream in memory is still waited for. */
static bool timeout_look_in_memory(struct im_slot *is)
{
    struct wk_shard *s = wk_slot_shard(is->slot);
    struct wk_list calls, *n, *tmp;
    bool any = false;

    wk_list_init(&calls);
    WK_LIST_EACH(n, tmp, &is->events->lru)
    {
        const struct im_stream *st = WK_CONTAINER(n, struct im_stream, lru);
        if (!st->written || st->gone || !im_life_goes_on(st))
            continue;
        any = true;
        if (s->now_ms - st->written_ms < timeout_of(is->im))
            continue;
        const struct im_stream_open row = timeout_name_stream(st);
        struct wk_call *c = wk_call_new(
            IM_EVENT, timeout_event(&row, IM_EVENT_SEARCHED, st->message_seq), s, wk_call_free);
        if (c)
            wk_list_push(&calls, &c->link);
    }
    while ((n = wk_list_pop(&calls))) /* only now: an event moves its stream in the list */
        wk_slot_send(is->slot, WK_CONTAINER(n, struct wk_call, link));
    return any;
}

void im_timeout_fire(struct wk_timer *t)
{
    struct im_events *ev = WK_CONTAINER(t, struct im_events, timeout);
    struct im_slot *is = ev->is;
    const bool rows = ev->rows_stored != ev->rows_gone;

    if ((timeout_of(is->im) && timeout_look_in_memory(is)) || rows)
        timeout_arm(ev);
    struct wk_call *c =
        rows ? wk_call_new(IM_STREAMS_DUE, wk_blob_new(0), wk_slot_shard(is->slot), wk_call_free)
             : NULL;
    if (c)
        wk_slot_send(is->slot, c);
}

void im_timeout_adopt(struct im_slot *is, const struct wk_record *r, const struct im_stream *st)
{
    const struct im_stream_open row = { .key = { r->channel_type, r->channel_id },
                                        .message_id = (uint64_t)r->message_id,
                                        .client_msg_no = r->client_msg_no };

    if (!timeout_of(is->im) || !im_stream_any_open(st) ||
        r->timestamp_ms + timeout_of(is->im) > im_wall_ms(is->im) || im_life_has_row(is, &row))
        return;
    struct wk_call *c = wk_call_new(
        IM_EVENT, timeout_event(&row, IM_EVENT_SEARCHED | IM_EVENT_WATCH, r->message_seq), NULL,
        wk_call_free);
    if (c)
        wk_slot_send(is->slot, c);
}
