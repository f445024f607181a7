/* Events on messages, in the slot of the channel.  A delta changes its lane in memory, is answered,
 * and reaches the log soon after (flush.c); every other event is in the log before it is
 * answered. */
#include "im/event/event.h"
#include "im/event/internal.h"
#include "im/deliver/deliver.h"
#include "im/level.h"

#define LANES_MAX 1000 /* of one message */

int im_events_open(struct im_slot *is, uint64_t seed)
{
    struct im_events *ev = wk_calloc(1, sizeof(*ev));

    if (!ev)
        return WKIM_ENOMEM;
    ev->is = is;
    wk_map_init(&ev->streams, seed);
    wk_map_init(&ev->addresses, seed);
    wk_list_init(&ev->lru);
    wk_list_init(&ev->dirty);
    wk_list_init(&ev->flushing);
    wk_list_init(&ev->puts);
    ev->flush.fire = im_flush_fire;
    ev->sweep.fire = im_cache_sweep;
    ev->quiet.fire = im_quiet_fire;
    is->events = ev;
    return WKIM_OK;
}

/* ---- one event ------------------------------------------------------------------------------- */

static void event_push_to(struct im_slot *is, const struct im_stream *st, const struct im_event *e,
                          const struct im_lane *l, wkim_slice only)
{
    struct wk_buf data = WK_BUF_INIT;

    im_view_push(&data, e, l->seq, l->status, is->im->opt.event_quotes_id ? st : NULL);
    if (!data.oom)
        im_fanout_event(is, e->channel_type, e->stored_id, only,
                        &(struct wk_event){ .timestamp = (int64_t)e->occurred_ms, .id = e->event_id,
                                            .type = e->given_type.n ? e->given_type : e->type,
                                            .data = wk_buf_slice(&data) });
    wk_buf_fini(&data);
}

static void event_push(struct im_slot *is, const struct im_stream *st, const struct im_event *e,
                       const struct im_lane *l)
{
    const struct im_lane *lane = im_stream_lane(st, e->key);
    const bool inherited = !e->visibility.n && lane && im_lane_private(lane);
    const wkim_slice to = inherited ? wk_buf_slice(&lane->from_uid) : e->from_uid;
    bool owner = !is->im->opt.event_push_private &&
                 (inherited || wk_slice_eq(e->visibility, WK_LIT("private")) ||
                  wk_slice_eq(e->visibility, WK_LIT("restricted")));

    const wkim_channel_id id = im_key_id(&(struct wk_channel_key){ e->channel_type, e->stored_id });

    if (!is->im->opt.event_names_peer || e->channel_type != WKIM_CHANNEL_PERSON || id.n_uids != 2 ||
        wk_slice_eq(id.uids[0], id.uids[1])) {
        event_push_to(is, st, e, l, owner ? to : wk_slice(NULL, 0));
        return;
    }
    for (int i = 0; i < 2; i++) {
        struct im_event seen = *e;
        seen.channel_id = id.uids[!i];
        if (!owner || wk_slice_eq(to, id.uids[i]))
            event_push_to(is, st, &seen, l, id.uids[i]);
    }
}

static enum wk_call_result event_answer(struct wk_call *c, const struct im_event *e, uint64_t seq,
                                        uint8_t status)
{
    im_view_answer(&c->out, e, seq, status);
    c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    return WK_CALL_DONE;
}

static enum wk_call_result event_refuse(struct wk_call *c, int code)
{
    c->code = code;
    return WK_CALL_DONE;
}

static bool event_any_open(const struct im_stream *st)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i]->status == IM_LANE_OPEN)
            return true;
    }
    return false;
}

static struct im_lane *event_lane_for(struct im_stream *st, wkim_slice key)
{
    struct im_lane *l = im_stream_lane(st, key);

    if (l || st->n_lanes == LANES_MAX)
        return l;
    return im_stream_add_lane(st, key);
}

/* Bytes that the lane keeps of the event, at most. */
static size_t event_kept_of(const struct im_lane *l, const struct im_event *e,
                            enum im_event_kind kind)
{
    if (kind < IM_EVENT_CLOSE)
        return e->payload.n;
    const size_t had = l ? l->snapshot.n : 0;
    return e->error.n + (e->snapshot.n > had ? e->snapshot.n - had : 0);
}

/* Whether the event may make the stream longer: WKIM_OK, ETOOBIG or EBUSY. */
static int event_make_room(struct im_slot *is, struct im_stream *st, const struct im_lane *l,
                           const struct im_event *e, enum im_event_kind kind)
{
    const size_t more = event_kept_of(l, e, kind);

    if ((!l && st->n_lanes == LANES_MAX) || (more && st->bytes + more > IM_STREAM_BYTES_MAX))
        return WKIM_ETOOBIG;
    if (!more || im_cache_room(is))
        return WKIM_OK;
    st->in_flight++; /* so that st itself is not evicted */
    im_cache_evict(is, 0, im_cache_room);
    st->in_flight--;
    return im_cache_room(is) || is->events->streams.count <= IM_STREAMS_ALWAYS ? WKIM_OK
                                                                               : WKIM_EBUSY;
}

/* Back-ends of version 2 may give all deltas one id, which then says nothing. */
static bool event_ids_count(const struct im_stream *st)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i]->reuses_ids)
            return false;
    }
    return true;
}

/* Changes the lane in memory.  The caller owes im_flush_want. */
static int event_write(struct im_slot *is, struct im_stream *st, struct im_lane *l,
                       const struct im_event *e)
{
    const int rc = im_lane_delta(l, e);

    if (rc != WKIM_OK)
        return rc;
    if (l->from_uid.n == 0)
        wk_buf_bytes(&l->from_uid, e->from_uid.p, e->from_uid.n);
    l->delta_ms = wk_slot_shard(is->slot)->now_ms;
    im_quiet_arm(is->events);
    im_cache_recount(is, st);
    if (!st->passing) {
        is->events->unsaved_bytes += e->payload.n;
        if (wk_list_empty(&st->dirty))
            wk_list_push(&is->events->dirty, &st->dirty);
    }
    return WKIM_OK;
}

static enum wk_call_result event_delta(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                       struct im_event *e)
{
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));
    struct im_lane *l = im_stream_lane(st, e->key);

    if (l && im_lane_terminal(l) && !event_any_open(st))
        return event_answer(c, e, l->seq, l->status); /* late: the end stays, nobody is told */
    if (finish || (l && im_lane_terminal(l)))
        return event_refuse(c, WKIM_EDENIED);
    const enum im_repeat repeat = l ? im_repeat_find(l, e) : IM_REPEAT_NONE;
    const uint64_t offset = l && l->text ? l->snapshot.n : 0;
    if (repeat == IM_REPEAT_SAME && event_ids_count(st))
        return event_answer(c, e, l->seq, l->status);
    if (e->bits & IM_EVENT_OFFSET && e->text_offset != offset)
        return event_refuse(c, WKIM_ECONFLICT);
    if (st->deltas >= is->im->opt.event_deltas_max)
        return event_refuse(c, WKIM_ETOOBIG);
    int rc = event_make_room(is, st, l, e, IM_EVENT_DELTA);
    if (rc != WKIM_OK)
        return event_refuse(c, rc);
    l = event_lane_for(st, e->key);
    rc = l && im_repeat_make_room(l) == WKIM_OK ? event_write(is, st, l, e) : WKIM_ENOMEM;
    if (rc != WKIM_OK)
        return event_refuse(c, rc);
    im_repeat_note(l, e);
    l->reuses_ids |= repeat == IM_REPEAT_ID_ONLY;
    l->saves_seen = im_level(is->im) >= WK_LEVEL_5;
    st->deltas++;
    e->text_offset = offset;
    if (e->bits & IM_EVENT_TEXT)
        e->bits |= IM_EVENT_OFFSET;
    event_push(is, st, e, l);
    enum wk_call_result res = event_answer(c, e, l->seq, l->status);
    im_flush_want(is->events);
    return res;
}

/* A stored event on its way through the log; the caller waits for it. */
struct im_put {
    struct wk_call call;
    struct wk_list link;
    struct im_slot *is;       /* NULL: the slot was closed */
    struct im_stream *st;
    struct wk_call *waiting;
    uint64_t seq;
    uint8_t status;
    struct im_event e;        /* borrowed from waiting->in and memory */
    struct wk_buf from_uid;
};

/* The event is not in the log: the text that it would have carried goes there as pieces. */
static void event_put_failed(struct im_events *ev, struct im_stream *st, wkim_slice key)
{
    struct im_lane *l = im_stream_lane(st, key);

    st->stale = true;
    if (st->gone)
        return;
    if (l && l->has_snapshot && im_lane_terminal(l) && !wk_slice_eq(key, WK_LIT(IM_LANE_FINISH)))
        l->settled = true;
    im_flush_failed(ev, st);
    im_flush_want(ev);
}

static void event_put_done(struct wk_call *c)
{
    struct im_put *p = WK_CONTAINER(c, struct im_put, call);
    struct wk_call *w = p->waiting;
    int rc = c->code;

    wk_list_remove(&p->link);
    if (p->is) {
        struct im_stream *st = p->st;
        WK_ASSERT(st->in_flight > 0);
        st->in_flight--;
        if (rc == WKIM_OK && st->gone) {
            rc = WKIM_ENOTFOUND;
        } else if (rc == WKIM_OK) {
            struct im_lane shown = { .seq = p->seq, .status = p->status };
            event_push(p->is, st, &p->e, &shown);
        } else {
            event_put_failed(p->is->events, st, p->e.key);
        }
        if ((st->stale || st->gone) && im_cache_clean(st))
            im_cache_drop(p->is, st);
    }
    w->code = rc;
    if (rc != WKIM_OK)
        wk_buf_fini(&w->out);
    wk_call_fini(c);
    wk_buf_fini(&p->from_uid);
    wk_free(p);
    wk_call_finish(w);
}

/* With the end of the message go the newest pieces of its lanes: what is complete has its text. */
static struct wk_blob *event_put_request(struct im_stream *st, const struct im_lane *l,
                                         uint64_t first, bool name_owner)
{
    struct wk_buf key = WK_BUF_INIT, row = WK_BUF_INIT, b = WK_BUF_INIT;

    wk_buf_bytes(&key, st->key, st->key_n);
    wk_buf_str(&key, wk_buf_slice(&l->key));
    im_lane_row_encode(&row, l);
    wk_buf_str(&b, wk_buf_slice(&key));
    wk_buf_str(&b, wk_buf_slice(&row));
    wk_buf_u64(&b, first);
    wk_buf_u64(&b, l->chunk_next);
    if (name_owner) { /* for rows_take_owner */
        wk_buf_str(&b, WK_LIT(""));
        wk_buf_u64(&b, st->message_seq);
    }
    if (wk_slice_eq(wk_buf_slice(&l->key), WK_LIT(IM_LANE_FINISH)))
        (void)im_flush_gather(st, &b); /* what finds no room comes with the next pieces */
    struct wk_blob *in = key.oom || row.oom || b.oom ? NULL : wk_blob_copy(b.p, b.n);
    wk_buf_fini(&key);
    wk_buf_fini(&row);
    wk_buf_fini(&b);
    return in;
}

/* Of a message that is not stored nothing else is either. */
static enum wk_call_result event_keep(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                      const struct im_event *e, enum im_event_kind kind)
{
    struct im_lane *l = event_lane_for(st, e->key);
    int rc = l ? im_lane_store(l, e, kind, st->seq + 1) : WKIM_ENOMEM;

    if (rc == WKIM_OK)
        rc = im_stream_settle(st);
    if (rc != WKIM_OK) {
        im_cache_drop(is, st);
        return event_refuse(c, rc);
    }
    st->seq++;
    im_cache_recount(is, st);
    event_push(is, st, e, l);
    return event_answer(c, e, l->seq, l->status);
}

static enum wk_call_result event_store(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                       struct im_event *e, enum im_event_kind kind)
{
    struct im_lane *l = im_stream_lane(st, e->key);

    if (l && l->seq &&
        (im_lane_terminal(l) || wk_slice_eq(wk_buf_slice(&l->event_id), e->event_id)))
        return event_answer(c, e, l->seq, l->status); /* said before, or too late: nobody is told */
    int rc = event_make_room(is, st, l, e, kind);
    if (rc != WKIM_OK)
        return event_refuse(c, rc);
    if (st->passing)
        return event_keep(is, c, st, e, kind);
    struct im_put *p = wk_calloc(1, sizeof(*p));
    if (p)
        wk_buf_bytes(&p->from_uid, e->from_uid.p, e->from_uid.n);
    l = p && !p->from_uid.oom ? event_lane_for(st, e->key) : NULL;
    if (!l) {
        if (p)
            wk_buf_fini(&p->from_uid);
        wk_free(p);
        return event_refuse(c, WKIM_ENOMEM);
    }
    e->from_uid = wk_buf_slice(&p->from_uid);
    uint64_t first = l->chunk_first;
    rc = im_lane_store(l, e, kind, st->seq + 1);
    if (rc == WKIM_OK)
        rc = im_stream_settle(st);
    const bool name_owner = im_level(is->im) >= WK_LEVEL_3;
    struct wk_blob *in = rc == WKIM_OK ? event_put_request(st, l, first, name_owner) : NULL;
    if (!in) {
        st->stale = true;
        wk_buf_fini(&p->from_uid);
        wk_free(p);
        if (im_cache_clean(st))
            im_cache_drop(is, st);
        return event_refuse(c, WKIM_ENOMEM);
    }
    if (e->actor.n) {
        l->delta_ms = wk_slot_shard(is->slot)->now_ms;
        im_quiet_arm(is->events);
    }
    st->seq++;
    im_cache_recount(is, st);
    p->is = is;
    p->st = st;
    p->waiting = c;
    p->seq = l->seq;
    p->status = l->status;
    p->e = *e;
    (void)event_answer(c, e, l->seq, l->status);
    st->in_flight++;
    wk_list_push(&is->events->puts, &p->link);
    wk_call_init(&p->call, IM_EVENT_PUT, in, event_put_done);
    p->call.origin = wk_slot_shard(is->slot);
    wk_slot_send(is->slot, &p->call);
    return WK_CALL_PENDING;
}

/* The snapshot of stream.finish is the last delta of the lane that the event names, and so goes to
 * the log with it. */
static enum wk_call_result event_finish(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                        struct im_event *e)
{
    const bool text = e->bits & IM_EVENT_SNAPSHOT_TEXT;
    const wkim_slice finish = WK_LIT(IM_LANE_FINISH);
    const wkim_slice key = wk_slice_eq(e->key, finish) ? WK_LIT("main") : e->key;
    struct im_lane *l = im_stream_lane(st, key);
    struct im_event last = *e;

    e->key = finish;
    if (im_stream_lane(st, finish) || (l ? im_lane_terminal(l) || !im_lane_takes(l, e) : !text))
        return event_store(is, c, st, e, IM_EVENT_FINISH);
    last.bits = text ? IM_EVENT_TEXT_WHOLE : 0;
    last.delta = last.payload = e->snapshot;
    if (l && im_lane_private(l)) /* the end of the message publishes nothing */
        last.visibility.n = 0;
    int rc = event_make_room(is, st, l, e, IM_EVENT_FINISH);
    if (rc == WKIM_OK)
        rc = (l = event_lane_for(st, key)) ? event_write(is, st, l, &last) : WKIM_ENOMEM;
    if (rc != WKIM_OK)
        return event_refuse(c, rc);
    const enum wk_call_result res = event_store(is, c, st, e, IM_EVENT_FINISH);
    im_flush_want(is->events);
    return res;
}

/* The ended lane that makes a user's event come too late, or NULL. */
static const struct im_lane *event_ended_by(const struct im_stream *st, const struct im_event *e,
                                            enum im_event_kind kind)
{
    const struct im_lane *l = kind == IM_EVENT_FINISH ? NULL : im_stream_lane(st, e->key);

    return l && im_lane_terminal(l) ? l : im_stream_lane(st, WK_LIT(IM_LANE_FINISH));
}

/* The key of a piece of the lane: channel, client_msg_no, lane, number. */
static bool event_fits(const struct im_event *e)
{
    const size_t lane = e->key.n > strlen(IM_LANE_FINISH) ? e->key.n : strlen(IM_LANE_FINISH);
    const size_t name =
        e->client_msg_no.n > IM_STREAM_NAME_BYTES ? e->client_msg_no.n : IM_STREAM_NAME_BYTES;
    wkim_channel_id id;

    wkim_channel_id_read(&id, e->channel_type, e->stored_id);
    return wk_channel_id_fits(&id) &&
           1 + 3 + e->stored_id.n + 3 + name + 3 + lane + 8 <= WK_ROW_KEY_BYTES_MAX;
}

/* Reader thread: the record of the event's message, wherever it is in the history. */
static void event_search(struct im_slot *is, struct wk_call *c)
{
    struct im_event e;
    struct wk_record r;

    c->code = im_event_decode(&e, wk_blob_slice(c->in));
    const struct im_event_target target = im_event_target_of(&e);
    if (c->code == WKIM_OK)
        c->code = im_owner_of_events(is, &target, false, &c->out, &r);
    if (c->code == WKIM_ENOTFOUND)
        c->code = WKIM_OK;
}

/* The event goes to the slot once more, whoever leads it by now. */
static void event_searched(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf in = WK_BUF_INIT;
    struct im_event e;
    struct wk_record r;

    const uint64_t seq = wk_record_decode(&r, wk_buf_slice(&c->out)) == WKIM_OK ? r.message_seq : 0;
    wk_buf_fini(&c->out);
    if (c->code != WKIM_OK || im_event_decode(&e, wk_blob_slice(c->in)) != WKIM_OK) {
        wk_call_finish(c);
        return;
    }
    e.bits |= IM_EVENT_SEARCHED;
    e.old_seq = seq;
    im_event_encode(&in, &e);
    im_ask_for(is, c, wk_slot_id(is->slot), IM_EVENT, &in);
}

enum wk_call_result im_event_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_event e;
    struct im_stream *st = NULL;

    int rc = im_event_decode(&e, wk_blob_slice(c->in));
    if (rc == WKIM_OK && !event_fits(&e))
        rc = WKIM_ETOOBIG;
    if (rc == WKIM_OK)
        rc = im_cache_open(is, &e, &st);
    if (rc == WKIM_EAGAIN)
        return im_read_slowly(is, c, event_search, event_searched);
    if (rc == WKIM_OK && st->stale)
        rc = WKIM_EBUSY;
    if (rc != WKIM_OK)
        return event_refuse(c, rc);
    enum im_event_kind kind = im_event_kind_of(e.type);
    if (e.actor.n && (rc = im_event_authorize(st, &e, kind)) != WKIM_OK)
        return event_refuse(c, rc);
    const struct im_lane *end = e.actor.n ? event_ended_by(st, &e, kind) : NULL;
    if (end) /* an end that is not in the log yet may still be lost */
        return st->in_flight ? event_refuse(c, WKIM_EBUSY)
                             : event_answer(c, &e, end->seq, end->status);
    if (e.from_uid.n && st->from_uid.n == 0)
        wk_buf_bytes(&st->from_uid, e.from_uid.p, e.from_uid.n);
    if (e.from_uid.n == 0)
        e.from_uid = st->from_uid.n ? wk_buf_slice(&st->from_uid) : WK_LIT(WKIM_SYSTEM_UID);
    /* As in v2, the end of a message whose lanes have all ended says no id unless the caller
     * did. */
    if (e.message_id == 0 && (kind != IM_EVENT_FINISH || st->n_lanes == 0 || event_any_open(st)))
        e.message_id = st->message_id;
    if (kind == IM_EVENT_FINISH)
        return event_finish(is, c, st, &e);
    return kind == IM_EVENT_DELTA ? event_delta(is, c, st, &e) : event_store(is, c, st, &e, kind);
}

void im_events_drop_all(struct im_slot *is)
{
    struct im_events *ev = is->events;
    struct wk_list *n;

    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &ev->sweep);
    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &ev->quiet);
    while ((n = wk_list_pop(&ev->puts)))
        WK_CONTAINER(n, struct im_put, link)->is = NULL;
    im_flush_stop(ev);
    while ((n = wk_list_pop(&ev->lru)))
        im_cache_drop(is, WK_CONTAINER(n, struct im_stream, lru));
    im_cache_unsaved(ev);
}

void im_events_close(struct im_slot *is)
{
    struct im_events *ev = is->events;

    if (!ev)
        return;
    im_events_drop_all(is);
    wk_map_fini(&ev->streams);
    wk_map_fini(&ev->addresses);
    wk_buf_fini(&ev->round_keys);
    wk_free(ev);
    is->events = NULL;
}
