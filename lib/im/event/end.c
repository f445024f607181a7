/* Ends all lanes of a stream at once: for a stop, a timeout, or a writer that gives up.
 *
 * Each lane gets an ordinary event of its own, so that rows, pushes and bundles need no new form
 * and older readers follow.  The lane "main" comes last, and the last lane seals the stream:
 * whoever sees the answer end has seen the other lanes end, and no new lane can begin. */
#include "im/event/internal.h"

const struct im_lane *im_end_seal_of(const struct im_stream *st)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i]->seals)
            return st->lanes[i];
    }
    return NULL;
}

/* A back-end's snapshots do not open their lane, but they are being written too. */
static bool end_is_running(const struct im_stream *st, const struct im_lane *l)
{
    return l->status == IM_LANE_OPEN || (st->streamed && l->status == IM_LANE_NONE && l->text);
}

/* The lane that gets the caller's event, or nothing if all have ended. */
static wkim_slice end_last_lane(const struct im_stream *st, bool with_answer)
{
    if (with_answer)
        return WK_LIT("main");
    for (size_t i = st->n_lanes; i > 0; i--) {
        if (end_is_running(st, st->lanes[i - 1]))
            return wk_buf_slice(&st->lanes[i - 1]->key);
    }
    return WK_LIT("");
}

static enum wk_call_result end_lanes(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                     struct im_event *e, bool with_answer)
{
    const enum im_event_kind kind = im_event_kind_of(e->type);
    struct im_event other = *e;

    if (!(e->bits & IM_EVENT_TIMEOUT)) /* the writer's payload is about the answer */
        other.payload = other.snapshot = other.error = other.visibility = WK_LIT("");
    other.bits &= (uint8_t)~IM_EVENT_SNAPSHOT_TEXT;
    other.seals = other.own_payload = false;
    e->key = end_last_lane(st, with_answer);
    int rc = im_event_admit(is, c, st, e, kind);
    st->in_flight++; /* a command that fails at once must not free it */
    for (size_t i = 0; rc == WKIM_OK && i < st->n_lanes; i++) {
        other.key = wk_buf_slice(&st->lanes[i]->key);
        if (end_is_running(st, st->lanes[i]) && !wk_slice_eq(other.key, e->key))
            rc = im_event_put(is, c, st, &other, false);
    }
    st->in_flight--;
    if (rc == WKIM_OK)
        rc = st->stale ? WKIM_EBUSY : im_event_put(is, c, st, e, true);
    return im_event_result(c, rc);
}

enum wk_call_result im_end_all(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                               struct im_event *e)
{
    const struct im_lane *answer = im_stream_lane(st, WK_LIT("main"));
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));
    const bool open = im_life_of(st) == IM_LIFE_OPEN;

    e->seals = true;
    if (open || (!finish && im_stream_any_open(st)))
        return end_lanes(is, c, st, e, open);
    return im_event_late(c, st, e, answer && im_lane_terminal(answer) ? answer : finish);
}

/* As a client names the channel: of a pair the side that is not the sender. */
static wkim_slice end_shown_channel(const struct im_event *e)
{
    const wkim_channel_id id = im_key_id(&(struct wk_channel_key){ e->channel_type, e->stored_id });
    const wkim_slice peer = e->channel_type == WKIM_CHANNEL_PERSON
                                ? wkim_channel_id_peer(&id, e->from_uid)
                                : WK_LIT("");

    return peer.n ? peer : e->stored_id;
}

enum wk_call_result im_end_timed_out(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                                     struct im_event *e)
{
    const int rc = im_timeout_check(is, st, e);

    if (rc != WKIM_OK)
        return im_event_result(c, rc);
    const bool abandons = im_life_awaits_answer(st);
    e->seals = abandons;
    e->occurred_ms = e->now_ms = im_wall_ms(is->im);
    e->from_uid = wk_buf_slice(&st->from_uid);
    e->channel_id = end_shown_channel(e);
    e->event_id = WK_LIT(IM_TIMEOUT_EVENT_ID);
    e->type = abandons ? WK_LIT("stream.error") : WK_LIT("stream.close");
    e->payload = abandons ? WK_LIT("{\"error\":\"abandoned\"}") : WK_LIT("{\"end_reason\":1}");
    e->error = abandons ? WK_LIT("abandoned") : WK_LIT("");
    e->end_reason = !abandons;
    if (wk_slot_write_refusal(is->slot) == WKIM_OK)
        wk_log(is->im->opt.log, WK_LOG_INFO, "im", "event_lane_timed_out", "message_id=%lld",
               (long long)st->message_id);
    return end_lanes(is, c, st, e, abandons);
}

int im_end_with_gaps(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                     const struct im_event *finish)
{
    const bool names_lane = !wk_slice_eq(finish->key, WK_LIT(IM_LANE_FINISH));
    const wkim_slice gets_text = names_lane ? finish->key : WK_LIT("main");
    struct im_event error = *finish;
    int rc = WKIM_OK;

    im_gap_make_error(&error);
    error.visibility = WK_LIT("");
    st->in_flight++; /* A command that fails at once must not free it. */
    for (size_t i = 0; rc == WKIM_OK && i < st->n_lanes; i++) {
        error.key = wk_buf_slice(&st->lanes[i]->key);
        if (im_gap_stays(st->lanes[i], wk_slice_eq(error.key, gets_text) ? finish : NULL))
            rc = im_event_put(is, c, st, &error, false);
    }
    st->in_flight--;
    return rc == WKIM_OK && st->stale ? WKIM_EBUSY : rc;
}
