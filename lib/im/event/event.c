/* Events on messages, in the slot of the channel.  A delta changes its lane in memory, is answered,
 * and reaches the log soon after (flush.c); every other event is in the log before it is
 * answered. */
#include "im/event/event.h"
#include "im/event/internal.h"
#include "proto/event_payload.h"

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
    ev->timeout.fire = im_timeout_fire;
    is->events = ev;
    return WKIM_OK;
}

/* ---- one event ------------------------------------------------------------------------------- */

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
    im_cache_recount(is, st);
    if (!st->passing) {
        is->events->unsaved_bytes += e->payload.n;
        if (wk_list_empty(&st->dirty))
            wk_list_push(&is->events->dirty, &st->dirty);
    }
    return WKIM_OK;
}

/* Whether a delta may follow the `length` bytes of the lane's text. */
static bool event_follows(const struct im_lane *l, const struct im_event *e, uint64_t length)
{
    if (!(e->bits & IM_EVENT_OFFSET) || e->text_offset == length)
        return true;
    if (e->text_offset < length)
        return e->allows_longer;
    return im_half_explains(l, e->text_offset - length);
}

static enum wk_call_result event_delta(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                       struct im_event *e, struct wk_arena *arena)
{
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));
    struct im_lane *l = im_stream_lane(st, e->key);

    if (l && im_lane_terminal(l) && !im_stream_any_open(st))
        return im_event_late(c, st, e, l); /* the end stays, nobody is told */
    if (finish || (l && im_lane_terminal(l)))
        return im_event_result(c, WKIM_EDENIED);
    const enum im_lane_repeat repeat = l ? im_lane_repeat_find(l, e) : IM_LANE_REPEAT_NONE;
    const uint64_t offset = l && l->text ? l->snapshot.n : 0;
    const bool unchecked = im_gap_is_unchecked(is, st, e);
    /* A command under way may be the one that carries the mark. */
    const bool needs_mark = unchecked && (!l || !l->ahead || st->in_flight);
    e->has_gap = l && l->has_gap && !(e->bits & IM_EVENT_OFFSET);
    if (repeat == IM_LANE_REPEAT_SAME && event_ids_count(st))
        return unchecked && st->in_flight ? im_event_result(c, WKIM_EBUSY)
                                          : im_event_answer(c, e, l->seq, l->status);
    if (!event_follows(l, e, offset))
        return im_event_result(c, WKIM_ECONFLICT);
    const struct im_event given = *e; /* as a repeat will look */
    const bool was_private = l && im_lane_private(l);
    int rc = im_half_join(l, e, arena);
    if (rc == WKIM_OK)
        rc = im_event_admit(is, c, st, e, IM_EVENT_DELTA);
    if (rc != WKIM_OK)
        return im_event_result(c, rc);
    e->spares_text = true;
    l = im_event_lane_for(st, e->key);
    rc = l && im_lane_repeat_make_room(l) == WKIM_OK ? event_write(is, st, l, e) : WKIM_ENOMEM;
    if (rc != WKIM_OK)
        return im_event_result(c, rc);
    im_lane_repeat_note(l, &given);
    l->reuses_ids |= repeat == IM_LANE_REPEAT_ID_ONLY;
    l->saves_seen = l->saves_half = true;
    l->ahead |= unchecked;
    if (e->bits & IM_EVENT_OFFSET && e->text_offset == offset)
        l->has_gap = false;
    st->deltas++;
    e->text_offset = offset;
    if (e->bits & IM_EVENT_TEXT)
        e->bits |= IM_EVENT_OFFSET;
    e->state = im_event_state(st);
    im_event_tell(is, st, e, l);
    enum wk_call_result res = im_event_answer(c, e, l->seq, l->status);
    im_timeout_watch(is, st);
    /* A crash may lose the newest deltas, but that must not bring back the text that they have
     * replaced, or make later ones public. */
    const bool hides_text = l->needs_row || (!was_private && im_lane_private(l));
    if ((hides_text || needs_mark) && !st->passing && c->code == WKIM_OK) {
        l->unsaved = true;
        res = im_event_result(c, im_event_save_deltas(is, c, st, e, true));
    }
    im_flush_want(is->events);
    return res;
}

static enum wk_call_result event_store(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                       struct im_event *e, enum im_event_kind kind)
{
    const struct im_lane *l = im_stream_lane(st, e->key);

    e->state = im_event_state(st);
    if (l && (l->seq || e->unnumbered) &&
        (im_lane_terminal(l) || wk_slice_eq(wk_buf_slice(&l->event_id), e->event_id)))
        return im_event_answer(c, e, l->seq, l->status); /* said before, or too late */
    if (l && kind == IM_EVENT_SNAPSHOT && im_lane_would_lose(l, e))
        return im_event_result(
            c, im_event_name_cause(c, WKIM_EINVAL, "stream.snapshot needs the lane's new content"));
    /* Under moderation, snapshots take the place of deltas. */
    e->opens |= e->actor.n || (st->streamed && e->bits & IM_EVENT_TEXT_WHOLE);
    e->is_addition = e->shows_addition && kind == IM_EVENT_SNAPSHOT && im_lane_is_extended(l, e);
    e->text_offset = l ? l->snapshot.n : 0;
    int rc = im_event_admit(is, c, st, e, kind);
    if (rc == WKIM_OK && kind == IM_EVENT_FINISH && is->im->opt.version3 && !e->actor.n)
        rc = im_version3_close_lanes(is, c, st, e);
    return im_event_result(c, rc == WKIM_OK ? im_event_put(is, c, st, e, true) : rc);
}

/* Removes from the store the text that the snapshot of a stream.finish has replaced. */
static int event_drop_replaced(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                               const struct im_event *last)
{
    st->in_flight++; /* a command that fails at once must not free it */
    const int rc = im_event_save_deltas(is, c, st, last, false);
    st->in_flight--;
    return rc == WKIM_OK && st->stale ? WKIM_EBUSY : rc;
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
    if (l && im_lane_private(l) && e->snapshot.n)
        e->private_key = key;
    if (im_stream_lane(st, finish) || (l ? im_lane_terminal(l) || !im_lane_takes(l, e) : !text))
        return event_store(is, c, st, e, IM_EVENT_FINISH);
    last.key = key;
    int rc = im_event_pass_gate(is, c, st, &last, IM_EVENT_FINISH); /* with its whole payload */
    if (rc != WKIM_OK)
        return im_event_result(c, rc);
    e->gated = last.gated = true;
    const wkim_slice whole = im_event_whole_snapshot(e);
    last.bits = text ? IM_EVENT_TEXT_WHOLE | IM_EVENT_SNAPSHOT_TEXT : 0;
    last.delta = e->snapshot;
    last.payload = whole.n ? e->payload : e->snapshot;
    if (l && im_lane_private(l)) /* the end of the message publishes nothing */
        last.visibility.n = 0;
    rc = im_event_admit(is, c, st, &last, IM_EVENT_FINISH);
    if (rc == WKIM_OK)
        rc = (l = im_event_lane_for(st, key)) ? event_write(is, st, l, &last) : WKIM_ENOMEM;
    if (rc == WKIM_OK && whole.n)
        rc = im_lane_keep_snapshot(l, whole);
    if (rc != WKIM_OK)
        return im_event_result(c, rc);
    if (l->needs_row && !st->passing)
        rc = event_drop_replaced(is, c, st, &last);
    const enum wk_call_result res =
        rc == WKIM_OK ? event_store(is, c, st, e, IM_EVENT_FINISH) : im_event_result(c, rc);
    im_flush_want(is->events);
    return res;
}

/* The ended lane that makes the event come too late, or NULL.  A back-end can still attach events
 * of its own types, and only an answer that has timed out with an error cannot be completed. */
static const struct im_lane *event_ended_by(const struct im_stream *st, const struct im_event *e,
                                            enum im_event_kind kind)
{
    const bool follows =
        e->actor.n || (st->streamed && (kind == IM_EVENT_DELTA || kind == IM_EVENT_SNAPSHOT));
    const struct im_lane *seal = im_end_seal_of(st), *l = im_stream_lane(st, e->key);
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));

    if (kind == IM_EVENT_FINISH) {
        if (seal && seal->status == IM_LANE_ERROR && im_life_of(st) == IM_LIFE_ABANDONED)
            return seal;
        return e->actor.n ? finish : NULL;
    }
    if (seal && (e->actor.n || kind != IM_EVENT_CUSTOM))
        return seal;
    if (!follows || e->seals)
        return NULL;
    return l && im_lane_terminal(l) ? l : finish;
}

/* Whether the writer gives up the whole stream with this event. */
static bool event_gives_up(const struct im_stream *st, const struct im_event *e,
                           enum im_event_kind kind)
{
    return st->streamed && wk_slice_eq(e->key, WK_LIT("main")) &&
           (kind == IM_EVENT_CANCEL || kind == IM_EVENT_ERROR) && im_life_of(st) == IM_LIFE_OPEN;
}

/* For a snapshot or end with wkim_event.append_only.  WKIM_ECONFLICT: it would undo some text. */
static int event_check_append_only(const struct im_stream *st, struct im_event *e,
                                   enum im_event_kind kind, struct wk_arena *arena)
{
    const struct im_lane *l = im_stream_lane(st, e->key);
    const wkim_slice text = kind == IM_EVENT_SNAPSHOT ? e->delta : e->snapshot;
    /* A missing lane may have gone with its message, or with the erasure of its writer.  That would
     * also have removed a message of theirs. */
    const bool by_sender = st->anchored && wk_slice_eq(e->from_uid, wk_buf_slice(&st->from_uid));

    e->bits &= (uint8_t)~IM_EVENT_OFFSET;
    e->append_only = true;
    if (!l)
        return by_sender || !text.n ? WKIM_OK : WKIM_ECONFLICT;
    if (im_lane_keeps_text(l, text))
        return WKIM_OK;
    if (!e->allows_longer || kind < IM_EVENT_CLOSE || l->snapshot.n <= e->snapshot.n)
        return WKIM_ECONFLICT;
    e->bits &= (uint8_t)~IM_EVENT_SNAPSHOT_TEXT;
    e->snapshot.n = 0;
    e->own_payload = true;
    return wk_event_payload_drop_snapshot(&e->payload, arena);
}

/* What a first stream.finish does before it closes the lanes. */
static int event_prepare_finish(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                struct im_event *e, struct wk_arena *arena)
{
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));

    if (finish && im_lane_terminal(finish))
        return WKIM_OK;
    const int rc = im_end_with_gaps(is, c, st, e);
    return rc == WKIM_OK ? im_wake_prepare(is, c, st, e, arena) : rc;
}

/* Whether a later attempt at the answer has shut out the writer of this event. */
static bool event_is_superseded(struct im_stream *st, const struct im_event *e)
{
    if (!e->attempt)
        return false;
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i]->attempt > st->attempt)
            st->attempt = st->lanes[i]->attempt;
    }
    if (e->attempt > st->attempt)
        st->attempt = e->attempt;
    return e->attempt < st->attempt;
}

/* Gives the event to its lane or lanes.  What it rewrites of the event lies in the arena. */
static enum wk_call_result event_dispatch(struct im_slot *is, struct wk_call *c,
                                          struct im_stream *st, struct im_event *e,
                                          enum im_event_kind kind, struct wk_arena *arena)
{
    const struct im_lane *end = event_ended_by(st, e, kind);
    const struct im_lane *l = e->must_withdraw ? im_stream_lane(st, e->key) : NULL;
    const bool too_late_to_withdraw = l && l->snapshot.n && (end || im_lane_terminal(l));
    int rc = WKIM_OK;

    if (too_late_to_withdraw)
        rc = im_event_name_cause(c, WKIM_EINVAL,
                                 "the lane has ended and keeps its text: recall the message");
    else if (end)
        return im_event_late(c, st, e, end);
    else if (e->bits & IM_EVENT_OFFSET && kind != IM_EVENT_DELTA)
        rc = event_check_append_only(st, e, kind, arena);
    if (rc == WKIM_OK && kind == IM_EVENT_FINISH)
        rc = event_prepare_finish(is, c, st, e, arena);
    if (rc != WKIM_OK)
        return im_event_result(c, rc);
    if (kind == IM_EVENT_CLOSE && im_gap_stays(im_stream_lane(st, e->key), e)) {
        im_gap_make_error(e);
        return event_store(is, c, st, e, IM_EVENT_ERROR);
    }
    if (e->seals || event_gives_up(st, e, kind))
        return im_end_all(is, c, st, e);
    if (kind == IM_EVENT_FINISH)
        return event_finish(is, c, st, e);
    if (kind == IM_EVENT_DELTA)
        return event_delta(is, c, st, e, arena);
    return event_store(is, c, st, e, kind);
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
        c->code = im_parent_of_events(is, &target, false, &c->out, &r);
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
        rc = im_event_name_cause(c, WKIM_ETOOBIG,
                                 "channel_id, client_msg_no and event_key are too long together");
    if (rc == WKIM_OK)
        rc = im_cache_open(is, &e, &st);
    if (rc == WKIM_EAGAIN)
        return im_read_slowly(is, c, event_search, event_searched);
    if (rc == WKIM_OK && st->stale)
        rc = WKIM_EBUSY;
    if (rc != WKIM_OK)
        return im_event_result(c, rc);
    if (e.bits & IM_EVENT_TIMEOUT)
        return im_end_timed_out(is, c, st, &e);
    enum im_event_kind kind = im_event_kind_of(e.type);
    if (e.actor.n && (rc = im_event_authorize(is, st, &e, kind)) != WKIM_OK)
        return im_event_result(c, rc);
    if (event_is_superseded(st, &e))
        return im_event_result(
            c, im_event_name_cause(c, WKIM_ECONFLICT, "a later attempt has taken the answer over"));
    const char *refusal = e.actor.n ? NULL : im_version3_refusal(&is->im->opt, st, &e);
    if (refusal)
        return im_event_result(c, im_event_name_cause(c, WKIM_EINVAL, refusal));
    if (is->im->opt.version3 && !e.actor.n)
        kind = im_version3_adapt(&e, kind);
    im_timeout_note_event(is, st);
    if (e.from_uid.n && st->from_uid.n == 0)
        wk_buf_bytes(&st->from_uid, e.from_uid.p, e.from_uid.n);
    if (e.from_uid.n == 0)
        e.from_uid = st->from_uid.n ? wk_buf_slice(&st->from_uid) : WK_LIT(WKIM_SYSTEM_UID);
    /* As in v2, the end of a message whose lanes have all ended says no id unless the caller
     * did. */
    if (e.message_id == 0 && (kind != IM_EVENT_FINISH || !st->n_lanes || im_stream_any_open(st)))
        e.message_id = st->message_id;
    struct wk_arena arena;
    wk_arena_init(&arena, 0);
    const enum wk_call_result result = event_dispatch(is, c, st, &e, kind, &arena);
    wk_arena_fini(&arena);
    return result;
}

void im_events_drop_all(struct im_slot *is)
{
    struct im_events *ev = is->events;
    struct wk_list *n;

    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &ev->sweep);
    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &ev->timeout);
    im_event_puts_stop(ev);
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
