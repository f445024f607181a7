/* The streams of a slot that are in memory: found or read when an event comes, dropped when nobody
 * writes to them any more.  streamCache.* in the configuration bounds them for the whole node. */
#include "im/event/internal.h"
#include "im/channel/msgno.h"
#include "im/deliver/deliver.h"

#define SWEEP_MS 10000 /* at most between two looks at idle streams */

static void cache_account(struct im_slot *is, struct im_stream *st, size_t bytes)
{
    atomic_fetch_add(&is->im->event_bytes, bytes);
    atomic_fetch_sub(&is->im->event_bytes, st->bytes);
    is->events->bytes += bytes - st->bytes;
    st->bytes = bytes;
}

void im_cache_recount(struct im_slot *is, struct im_stream *st)
{
    size_t n = sizeof(*st) + st->key_n;

    for (size_t i = 0; i < st->n_lanes; i++)
        n += sizeof(struct im_lane) + st->lanes[i]->snapshot.cap + st->lanes[i]->kept.cap +
             st->lanes[i]->error.cap;
    cache_account(is, st, n);
}

void im_cache_drop(struct im_slot *is, struct im_stream *st)
{
    cache_account(is, st, 0);
    atomic_fetch_sub(&is->im->event_streams, 1);
    wk_map_remove(&is->events->streams, &st->entry);
    im_stream_free(st);
}

bool im_cache_clean(const struct im_stream *st)
{
    return !st->in_flight && wk_list_empty(&st->dirty) && wk_list_empty(&st->flushing);
}

void im_cache_evict(struct im_slot *is, uint64_t idle_ms, bool (*enough)(const struct im_slot *is))
{
    uint64_t now = wk_slot_shard(is->slot)->now_ms;
    struct wk_list *n, *tmp;

    WK_LIST_EACH(n, tmp, &is->events->lru) {
        struct im_stream *st = WK_CONTAINER(n, struct im_stream, lru);
        if (enough ? enough(is) : now - st->used_ms < idle_ms)
            return;
        if (im_cache_clean(st))
            im_cache_drop(is, st);
    }
}

/* A slot can only evict its own streams.  So its even part is its own whatever the others hold;
 * those that have more give way at their next sweep. */
bool im_cache_room(const struct im_slot *is)
{
    const struct im *im = is->im;
    const uint32_t slots = wk_cluster_slot_count(im->opt.cluster);

    return (atomic_load(&im->event_streams) < im->opt.event_streams_max &&
            atomic_load(&im->event_bytes) < im->opt.event_bytes_max) ||
           (is->events->streams.count < im->opt.event_streams_max / slots &&
            is->events->bytes < im->opt.event_bytes_max / slots);
}

static void cache_arm_sweep(struct im_events *ev)
{
    struct wk_shard *s = wk_slot_shard(ev->is->slot);
    uint64_t every = ev->is->im->opt.event_sweep_ms;

    if (!ev->sweep.pos && ev->streams.count)
        (void)wk_timer_arm(&s->timers, &ev->sweep,
                           s->now_ms + (every < SWEEP_MS ? every : SWEEP_MS));
}

void im_cache_sweep(struct wk_timer *t)
{
    struct im_events *ev = WK_CONTAINER(t, struct im_events, sweep);

    im_cache_evict(ev->is, ev->is->im->opt.event_idle_ms, NULL);
    im_cache_evict(ev->is, 0, im_cache_room); /* what the streams of other slots need */
    cache_arm_sweep(ev);
}

void im_cache_unsaved(struct im_events *ev)
{
    bool unsaved = ev->flush_call || !wk_list_empty(&ev->dirty);

    if (unsaved == ev->unsaved)
        return;
    ev->unsaved = unsaved;
    if (unsaved)
        atomic_fetch_add(&ev->is->im->event_unsaved, 1);
    else
        atomic_fetch_sub(&ev->is->im->event_unsaved, 1);
}

void im_cache_gone(struct im_slot *is, struct im_stream *st)
{
    st->gone = true;
    wk_list_remove(&st->dirty);
    im_cache_unsaved(is->events);
    if (im_cache_clean(st))
        im_cache_drop(is, st);
}

/* Looks for the message of the stream: in the store, then among those that are never stored. */
static int cache_find_anchor(struct im_slot *is, struct im_stream *st, const struct im_event *e)
{
    const struct wk_channel_key key = { e->channel_type, e->stored_id };
    struct wk_buf row = WK_BUF_INIT;
    struct wk_record r;
    int rc = im_msgno_lookup(is, &key, e->client_msg_no, IM_MSGNO_RECENT, im_wall_ms(is->im), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    wkim_slice record = wk_cursor_str(&c);

    if (rc == WKIM_EAGAIN && e->bits & IM_EVENT_SEARCHED) {
        rc = wk_message_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, e->old_seq, &row);
        record = wk_buf_slice(&row);
    }
    if (rc == WKIM_OK && row.n && wk_record_decode(&r, record) == WKIM_OK) {
        st->anchored = true;
        st->message_id = r.message_id;
        wk_buf_clear(&st->from_uid);
        wk_buf_bytes(&st->from_uid, r.from_uid.p, r.from_uid.n);
        rc = st->from_uid.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    wk_buf_fini(&row);
    struct im_anchor a;
    if ((rc == WKIM_OK || rc == WKIM_ENOTFOUND || rc == WKIM_EAGAIN) &&
        (!st->anchored || !im_owns_msgno(is->im, wk_buf_slice(&st->from_uid))) &&
        im_anchor_find(is, &key, e->client_msg_no, &a)) {
        st->anchored = st->passing = true;
        st->message_id = a.message_id;
        wk_buf_clear(&st->from_uid);
        wk_buf_bytes(&st->from_uid, a.from_uid.p, a.from_uid.n);
        rc = st->from_uid.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_cache_open(struct im_slot *is, const struct im_event *e, struct im_stream **out)
{
    struct im_events *ev = is->events;
    struct wk_shard *s = wk_slot_shard(is->slot);
    struct wk_buf key = WK_BUF_INIT;
    struct im_stream *st = NULL;
    int rc = WKIM_OK;

    im_stream_key(&key, e->channel_type, e->stored_id, e->client_msg_no);
    if (key.oom)
        rc = WKIM_ENOMEM;
    else
        st = im_stream_find(is, wk_buf_slice(&key));
    if (st && st->stale && im_cache_clean(st)) {
        im_cache_drop(is, st);
        st = NULL;
    }
    if (st && st->gone)
        rc = WKIM_ENOTFOUND; /* its message is deleted; it waits for what is still under way */
    if (rc == WKIM_OK && !st) {
        im_cache_evict(is, 0, im_cache_room);
        if (!im_cache_room(is) && ev->streams.count >= IM_STREAMS_ALWAYS)
            rc = WKIM_EBUSY;
        if (rc == WKIM_OK)
            rc = im_stream_load(is, wk_buf_slice(&key), &st);
        if (rc == WKIM_OK)
            rc = cache_find_anchor(is, st, e);
        if (rc == WKIM_OK && !st->anchored && st->n_lanes == 0 && !is->im->opt.event_allow_orphan)
            rc = WKIM_ENOTFOUND;
        if (rc == WKIM_OK)
            rc = wk_map_put(&ev->streams, &st->entry, wk_slice(st->key, st->key_n));
        if (rc == WKIM_OK) {
            atomic_fetch_add(&is->im->event_streams, 1);
            im_cache_recount(is, st);
        } else if (st) {
            im_stream_free(st);
        }
    } else if (rc == WKIM_OK) {
        wk_list_remove(&st->lru);
        if (!st->anchored)
            rc = cache_find_anchor(is, st, e);
        rc = rc == WKIM_EAGAIN ? WKIM_OK : rc; /* older ones were searched when it was opened */
    }
    wk_buf_fini(&key);
    if (rc != WKIM_OK)
        return rc;
    st->used_ms = s->now_ms;
    wk_list_push(&ev->lru, &st->lru);
    cache_arm_sweep(ev);
    *out = st;
    return WKIM_OK;
}
