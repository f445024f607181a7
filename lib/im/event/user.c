/* What a user may do to a stream.  The access rule has been applied by the node that asks. */
#include "im/event/internal.h"
#include "im/channel/channel.h"
#include "im/channel/roles.h"
#include "im/parent.h"
#include "proto/event_payload.h"

#define LANES_MAX 32
/* Once for the answer and once for all other lanes, so that reasoning cannot crowd it out. */
#define BYTES_MAX 1048576u

static bool user_is_answer(wkim_slice key)
{
    return wk_slice_eq(key, WK_LIT("main"));
}

const char *im_event_exceeds(const struct im_stream *st, const struct im_event *e,
                             enum im_event_kind kind)
{
    const struct im_lane *lane = im_stream_lane(st, e->key);
    const bool answer = user_is_answer(e->key);
    const size_t more =
        kind == IM_EVENT_DELTA && e->bits & IM_EVENT_TEXT ? e->delta.n : e->payload.n;
    size_t bytes = more, others = 0;

    if (wk_slice_eq(e->key, WK_LIT(IM_LANE_FINISH)) && kind == IM_EVENT_FINISH)
        return NULL; /* its snapshot was checked for the lane that gets it */
    for (size_t i = 0; i < st->n_lanes; i++) {
        const struct im_lane *l = st->lanes[i];
        others += !user_is_answer(wk_buf_slice(&l->key));
        if (user_is_answer(wk_buf_slice(&l->key)) == answer)
            bytes += l->snapshot.n + l->kept.n + l->error.n;
    }
    if (lane && (kind == IM_EVENT_SNAPSHOT || (kind >= IM_EVENT_CLOSE && im_lane_takes(lane, e))))
        bytes -= lane->snapshot.n + lane->kept.n;
    if (im_event_whole_snapshot(e).n)
        bytes += kind == IM_EVENT_SNAPSHOT ? e->delta.n : e->snapshot.n;
    if (more && bytes > BYTES_MAX)
        return answer ? "the lane main of a user's stream holds at most 1 MiB"
                      : "the lanes beside main of a user's stream hold at most 1 MiB together";
    if (!lane && !answer && kind != IM_EVENT_FINISH && others >= LANES_MAX)
        return "a user's stream has at most 32 lanes beside main";
    return NULL;
}

/* The size of the lane's text after the event.  The payload has JSON around that text, so it may be
 * half as long again. */
static size_t user_size_after(const struct im_lane *lane, const struct im_event *e,
                              enum im_event_kind kind)
{
    const size_t around = e->payload.n / 3 * 2;
    size_t text = e->payload.n;

    if (kind == IM_EVENT_DELTA && e->bits & IM_EVENT_TEXT)
        text = e->delta.n + (lane && e->delta.n ? lane->snapshot.n : 0);
    else if (kind == IM_EVENT_SNAPSHOT && e->bits & IM_EVENT_TEXT_WHOLE)
        text = e->delta.n;
    else if (kind >= IM_EVENT_CLOSE && e->bits & IM_EVENT_SNAPSHOT_TEXT)
        text = e->snapshot.n;
    return text > around ? text : around;
}

/* Writers repeat the whole text when they end a lane.  Viewers get the rest of the payload too. */
static bool user_says_nothing(const struct im_lane *lane, const struct im_event *e,
                              enum im_event_kind kind)
{
    if (kind < IM_EVENT_CLOSE)
        return im_event_is_empty(e);
    if (im_event_whole_snapshot(e).n)
        return false;
    if (e->snapshot.n && !(lane && wk_slice_eq(e->snapshot, wk_buf_slice(&lane->snapshot))))
        return false;
    return wk_event_payload_only_ends(e->payload);
}

struct im_content im_event_content(const struct im_stream *st, const struct im_event *e,
                                   enum im_event_kind kind)
{
    const bool whole = kind == IM_EVENT_FINISH && wk_slice_eq(e->key, WK_LIT(IM_LANE_FINISH));
    const struct im_lane *lane = im_stream_lane(st, whole ? WK_LIT("main") : e->key);

    return (struct im_content){ .uid = e->actor,
                                .size = user_size_after(lane, e, kind),
                                .copy_bytes = e->payload.n,
                                .says_nothing = user_says_nothing(lane, e, kind) };
}

/* Whether the actor may stop what somebody else writes in this channel.  1, 0, or an error. */
static int user_may_stop(struct im_slot *is, const struct im_event *e)
{
    struct wk_thread_id room;
    const struct wk_channel_key chat =
        im_parent_key(&(struct wk_channel_key){ e->channel_type, e->stored_id }, &room);
    struct im_channel *ch;

    if (chat.type == WKIM_CHANNEL_PERSON)
        return 1;
    const int rc = im_channel_get(is, chat.type, chat.id, &ch);
    if (rc != WKIM_OK)
        return rc;
    return im_roles_apply(ch->type, &ch->row) && im_entry_of(ch, e->actor).role >= WKIM_ROLE_ADMIN;
}

int im_event_authorize(struct im_slot *is, const struct im_stream *st, struct im_event *e,
                       enum im_event_kind kind)
{
    const wkim_slice author = wk_buf_slice(&st->from_uid);
    const struct im_lane *lane = im_stream_lane(st, e->key);
    const bool own = wk_slice_eq(author, e->actor);
    const bool bare_cancel = kind == IM_EVENT_CANCEL && !e->payload.n && !e->visibility.n;

    if (!st->anchored)
        return WKIM_ENOTFOUND;
    const int stops = !own && bare_cancel ? user_may_stop(is, e) : 0;
    if (stops < 0)
        return stops;
    if (!stops &&
        (!own || (lane && lane->from_uid.n && !wk_slice_eq(wk_buf_slice(&lane->from_uid), author))))
        return WKIM_EDENIED;
    if (!st->streamed)
        return WKIM_EUNSUPPORTED;
    /* Readers find the message by these, so they are as in the author's own events. */
    e->from_uid = author;
    e->message_id = st->message_id;
    if (!own && e->channel_type == WKIM_CHANNEL_PERSON)
        e->channel_id = e->actor;
    e->seals = stops;
    if (stops)
        e->key = WK_LIT("main");
    return WKIM_OK;
}
