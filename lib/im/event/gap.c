/* A delta is answered before it is saved, so a crash can lose text that its writer takes for
 * stored.  A writer that gives offsets finds that out.  For any other, the server has to.
 *
 * So the first such delta of a lane is saved before it is answered, with a mark that says that the
 * leader may be ahead of the store.  A last piece takes the mark away once the writer has paused,
 * or before the leader hands over.  A leader that loads a lane with the mark knows that text may be
 * missing.  The lane then has a gap, until a whole text or a matching offset closes it.
 *
 * Always:
 *   - A delta without an offset is answered only when it, or the mark, is in the log.
 *   - A stream with a marked lane is not clean, so it does not leave the memory.
 *   - A lane with a gap never ends as closed. */
#include "im/event/internal.h"
#include "im/level.h"

static void gap_want_piece(struct im_lane *l)
{
    if (!l->unsaved)
        l->unsaved_from = l->snapshot.n;
    l->unsaved = true;
}

bool im_gap_is_unchecked(const struct im_slot *is, const struct im_stream *st,
                         const struct im_event *e)
{
    return e->bits & IM_EVENT_TEXT && e->delta.n && !(e->bits & IM_EVENT_OFFSET) && !st->passing &&
           im_level(is->im) >= WK_LEVEL_10;
}

void im_gap_rest(struct im_lane *l)
{
    if (l->ahead && !im_lane_terminal(l))
        gap_want_piece(l);
    l->ahead = false;
}

bool im_gap_is_marked(const struct im_stream *st)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i]->ahead && !im_lane_terminal(st->lanes[i]))
            return true;
    }
    return false;
}

void im_gap_note_loaded(struct im_events *ev, struct im_stream *st)
{
    struct wk_shard *shard = wk_slot_shard(ev->is->slot);

    if (!im_gap_is_marked(st))
        return;
    for (size_t i = 0; i < st->n_lanes; i++) {
        struct im_lane *l = st->lanes[i];

        l->has_gap |= l->ahead && !im_lane_terminal(l);
        im_gap_rest(l);
    }
    wk_list_push(&ev->dirty, &st->dirty);
    if (!ev->flush.pos && !ev->flush_call)
        (void)wk_timer_arm(&shard->timers, &ev->flush, shard->now_ms);
}

void im_gap_make_error(struct im_event *e)
{
    e->type = WK_LIT("stream.error");
    e->error = WK_LIT("text_lost");
    e->payload = WK_LIT("{\"error\":\"text_lost\"}");
    e->given_type = e->snapshot = WK_LIT("");
    e->bits &= (uint8_t)~IM_EVENT_SNAPSHOT_TEXT;
    e->own_payload = false;
}

bool im_gap_stays(const struct im_lane *l, const struct im_event *end)
{
    return l && l->has_gap && !im_lane_terminal(l) && !(end && im_lane_takes(l, end));
}
