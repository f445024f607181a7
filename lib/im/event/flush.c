/* Deltas on their way to the log.  They wait for FLUSH_MS or FLUSH_BYTES, then one command takes
 * those of many streams; the next command starts when it has ended. */
#include "im/event/internal.h"

#define FLUSH_MS 500
#define FLUSH_BYTES 65536
#define FLUSH_COMMAND_BYTES 2097152 /* a command takes no further lane beyond this */

struct im_flush {
    struct wk_call call;
    struct im_events *ev; /* NULL: the slot was closed */
};

void im_flush_failed(struct im_events *ev, struct im_stream *st)
{
    WK_ASSERT(!st->gone);
    for (size_t i = 0; i < st->n_lanes; i++) {
        struct im_lane *l = st->lanes[i];
        if (l->status == IM_LANE_OPEN || l->settled)
            l->unsaved = l->unsaved_whole = true;
        l->seen_saved = 0;
    }
    if (wk_list_empty(&st->dirty))
        wk_list_push(&ev->dirty, &st->dirty);
}

static void flush_done(struct wk_call *c)
{
    struct im_flush *f = WK_CONTAINER(c, struct im_flush, call);
    struct im_events *ev = f->ev;
    int rc = c->code;
    struct wk_list *n;

    wk_call_fini(c);
    wk_free(f);
    if (!ev)
        return;
    ev->flush_call = NULL;
    ev->flush_code = rc; /* until all is saved or dropped */
    while ((n = wk_list_pop(&ev->flushing))) {
        struct im_stream *st = WK_CONTAINER(n, struct im_stream, flushing);
        if (rc != WKIM_OK && !st->gone)
            im_flush_failed(ev, st);
        if (!st->gone && wk_list_empty(&st->dirty) && im_gap_is_marked(st))
            wk_list_push(&ev->dirty, &st->dirty);
        if (st->gone && im_cache_clean(st))
            im_cache_drop(ev->is, st);
    }
    if (!wk_list_empty(&ev->dirty))
        im_flush_want(ev);
    im_cache_unsaved(ev);
}

bool im_flush_gather(struct im_stream *st, struct wk_buf *b)
{
    struct wk_buf key = WK_BUF_INIT, row = WK_BUF_INIT;
    bool all = true;

    for (size_t i = 0; i < st->n_lanes && all; i++) {
        struct im_lane *l = st->lanes[i];
        if (!l->unsaved)
            im_gap_rest(l);
        if (!l->unsaved || (im_lane_terminal(l) && !l->settled))
            continue;
        wk_buf_clear(&key);
        wk_buf_clear(&row);
        wk_buf_bytes(&key, st->key, st->key_n);
        wk_buf_str(&key, wk_buf_slice(&l->key));
        wk_buf_u64(&key, l->chunk_next);
        im_lane_chunk_encode(&row, l);
        wk_buf_str(b, wk_buf_slice(&key));
        wk_buf_str(b, wk_buf_slice(&row));
        b->oom |= key.oom | row.oom;
        if (b->oom)
            break;
        l->chunk_next++;
        l->seen_saved = l->saves_seen ? l->seen.n : 0;
        l->unsaved = l->unsaved_whole = false;
        all = b->n < FLUSH_COMMAND_BYTES;
    }
    wk_buf_fini(&key);
    wk_buf_fini(&row);
    return all;
}

static void flush_run(struct im_events *ev)
{
    struct wk_buf b = WK_BUF_INIT;
    struct im_flush *f = ev->flush_call ? NULL : wk_calloc(1, sizeof(*f));
    struct wk_list *n;
    bool all = true;

    if (ev->flush_call)
        return; /* its end starts the next one */
    while (f && all && !wk_list_empty(&ev->dirty) && (n = wk_list_pop(&ev->dirty))) {
        struct im_stream *st = WK_CONTAINER(n, struct im_stream, dirty);
        all = im_flush_gather(st, &b) && !b.oom;
        if (!all)
            wk_list_push(&ev->dirty, &st->dirty);
        if (b.n)
            wk_list_push(&ev->flushing, &st->flushing);
    }
    ev->unsaved_bytes = 0;
    struct wk_blob *in = f && b.n && !b.oom ? wk_blob_copy(b.p, b.n) : NULL;
    bool failed = !f || b.oom || (b.n && !in);
    wk_buf_fini(&b);
    if (!in) {
        wk_free(f);
        while ((n = wk_list_pop(&ev->flushing)))
            im_flush_failed(ev, WK_CONTAINER(n, struct im_stream, flushing));
        if (failed)
            im_flush_want(ev);
        im_cache_unsaved(ev);
        return;
    }
    wk_call_init(&f->call, IM_EVENT_CHUNKS, in, flush_done);
    f->ev = ev;
    f->call.saves = true;
    f->call.origin = wk_slot_shard(ev->is->slot);
    ev->flush_call = f;
    wk_slot_send(ev->is->slot, &f->call);
}

void im_flush_fire(struct wk_timer *t)
{
    flush_run(WK_CONTAINER(t, struct im_events, flush));
}

void im_flush_want(struct im_events *ev)
{
    struct wk_shard *s = wk_slot_shard(ev->is->slot);

    if (ev->unsaved_bytes >= FLUSH_BYTES)
        flush_run(ev);
    else if (!ev->flush.pos && !ev->flush_call)
        (void)wk_timer_arm(&s->timers, &ev->flush, s->now_ms + FLUSH_MS);
    im_cache_unsaved(ev);
}

bool im_events_save(struct im_slot *is)
{
    struct im_events *ev = is->events;

    for (struct wk_list *n = ev->dirty.next; n != &ev->dirty; n = n->next) {
        const struct im_stream *st = WK_CONTAINER(n, struct im_stream, dirty);

        for (size_t i = 0; i < st->n_lanes; i++)
            im_gap_rest(st->lanes[i]);
    }
    if (!wk_list_empty(&ev->dirty))
        flush_run(ev);
    return !ev->flush_call && wk_list_empty(&ev->dirty);
}

bool im_events_saved(const struct im *im)
{
    return atomic_load(&im->event_unsaved) == 0;
}

void im_flush_stop(struct im_events *ev)
{
    wk_timer_disarm(&wk_slot_shard(ev->is->slot)->timers, &ev->flush);
    if (ev->flush_call)
        ev->flush_call->ev = NULL;
    ev->flush_call = NULL;
    ev->unsaved_bytes = 0;
}
