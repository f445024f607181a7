/* The streams of the dialect wukongim3.
 *
 * WuKongIM 3 stores a lane only when it ends.  So only ends have a msg_event_seq there, and a
 * stream.finish first closes each open lane under a number of its own.  Its back-ends see the same
 * numbers here, although we store snapshots too.  All of this happens before the log, and uses
 * ordinary events, so the rows are those of any other stream. */
#include "im/event/internal.h"

#define CLOSE_ID_INFIX "/flush/"

static bool version3_is_open(const struct im_event *e)
{
    return wk_slice_eq(e->type, WK_LIT("stream.open"));
}

const char *im_version3_refusal(const struct im_options *o, const struct im_stream *st,
                                const struct im_event *e)
{
    if (!o->stream_events_only)
        return NULL;
    if (im_event_kind_of(e->type) == IM_EVENT_CUSTOM && !version3_is_open(e))
        return "event_type is no stream.* type, which the switch streamEventsOnly requires";
    if (!st->anchored)
        return NULL; /* event.allowOrphan has admitted it. */
    if (!st->streamed)
        return "the message was not sent as a stream, which the switch streamEventsOnly requires";
    if (e->from_uid.n && !wk_slice_eq(e->from_uid, wk_buf_slice(&st->from_uid)))
        return "from_uid has not sent the message, which the switch streamEventsOnly requires";
    return NULL;
}

enum im_event_kind im_version3_adapt(struct im_event *e, enum im_event_kind kind)
{
    e->opens = e->unnumbered = kind == IM_EVENT_SNAPSHOT;
    if (!version3_is_open(e))
        return kind;
    /* An empty delta opens a lane, and leaves what it has. */
    e->bits = IM_EVENT_TEXT;
    e->delta.n = 0;
    return IM_EVENT_DELTA;
}

int im_version3_close_lanes(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                            const struct im_event *finish)
{
    struct im_event close = *finish;
    struct wk_buf id = WK_BUF_INIT;
    int rc = WKIM_OK;

    close.type = WK_LIT("stream.close");
    close.payload = close.snapshot = close.error = close.private_key = WK_LIT("");
    close.visibility = WK_LIT("");                 /* A private lane stays private. */
    close.routing_json = close.woken = WK_LIT(""); /* Only the finish itself wakes. */
    close.bits = 0;
    close.own_payload = false;
    close.untold = true; /* So nothing reads its id after the lane has copied it. */
    st->in_flight++;     /* A command that fails at once must not free the stream. */
    for (size_t i = 0; rc == WKIM_OK && i < st->n_lanes; i++) {
        const struct im_lane *l = st->lanes[i];

        if (l->status != IM_LANE_OPEN)
            continue;
        wk_buf_clear(&id);
        wk_buf_bytes(&id, finish->event_id.p, finish->event_id.n);
        wk_buf_lit(&id, CLOSE_ID_INFIX);
        wk_buf_bytes(&id, l->key.p, l->key.n);
        close.key = wk_buf_slice(&l->key);
        close.event_id = wk_buf_slice(&id);
        rc = id.oom ? WKIM_ENOMEM : im_event_put(is, c, st, &close, false);
    }
    st->in_flight--;
    wk_buf_fini(&id);
    return rc == WKIM_OK && st->stale ? WKIM_EBUSY : rc;
}
