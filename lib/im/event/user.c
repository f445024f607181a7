/* What a user may do to a stream.  The access rule has been applied by the node that asks. */
#include "im/event/internal.h"

#define LANES_MAX 32
#define BYTES_MAX 262144u /* of all lanes: a page of history reads up to 200 streams */

static bool user_fits(const struct im_stream *st, const struct im_event *e, enum im_event_kind kind)
{
    const struct im_lane *lane = im_stream_lane(st, e->key);
    size_t bytes = e->payload.n;

    for (size_t i = 0; i < st->n_lanes; i++)
        bytes += st->lanes[i]->snapshot.n + st->lanes[i]->kept.n + st->lanes[i]->error.n;
    if (lane && (kind == IM_EVENT_SNAPSHOT || (kind >= IM_EVENT_CLOSE && im_lane_takes(lane, e))))
        bytes -= lane->snapshot.n;
    return (!e->payload.n || bytes <= BYTES_MAX) &&
           (lane || kind == IM_EVENT_FINISH || st->n_lanes < LANES_MAX);
}

int im_event_authorize(const struct im_stream *st, struct im_event *e, enum im_event_kind kind)
{
    const wkim_slice author = wk_buf_slice(&st->from_uid);
    const struct im_lane *lane = im_stream_lane(st, e->key);
    const bool own = wk_slice_eq(author, e->actor);
    const bool stops = e->channel_type == WKIM_CHANNEL_PERSON && kind == IM_EVENT_CANCEL &&
                       wk_slice_eq(e->key, WK_LIT("main")) && !e->payload.n && !e->visibility.n;

    if (!st->anchored)
        return WKIM_ENOTFOUND;
    if (!stops &&
        (!own || (lane && lane->from_uid.n && !wk_slice_eq(wk_buf_slice(&lane->from_uid), author))))
        return WKIM_EDENIED;
    if (!st->streamed)
        return WKIM_EUNSUPPORTED;
    /* Readers find the message by these, so they are as in the author's own events. */
    e->from_uid = author;
    e->message_id = st->message_id;
    if (!own)
        e->channel_id = e->actor;
    return stops || user_fits(st, e, kind) ? WKIM_OK : WKIM_ETOOBIG;
}
