/* The streams of a slot that are in memory: found or read when an event comes, dropped when nobody
 * writes to them any more.  streamCache.* in the configuration bounds them for the whole node. */
#include "im/event/internal.h"
#include "im/channel/channel.h"
#include "im/deliver/deliver.h"
#include "im/message/tombstone.h"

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
    size_t n = sizeof(*st) + st->key_n + st->address.cap + st->routing.cap;

    for (size_t i = 0; i < st->n_lanes; i++)
        n += sizeof(struct im_lane) + st->lanes[i]->snapshot.cap + st->lanes[i]->kept.cap +
             st->lanes[i]->error.cap + st->lanes[i]->seen.cap + st->lanes[i]->routing.cap;
    cache_account(is, st, n);
}

void im_cache_drop(struct im_slot *is, struct im_stream *st)
{
    cache_account(is, st, 0);
    atomic_fetch_sub(&is->im->event_streams, 1);
    if (wk_map_get(&is->events->addresses, wk_buf_slice(&st->address)) == &st->by_address)
        wk_map_remove(&is->events->addresses, &st->by_address);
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
    ev->flush_code = WKIM_OK;
    if (unsaved)
        atomic_fetch_add(&ev->is->im->event_unsaved, 1);
    else
        atomic_fetch_sub(&ev->is->im->event_unsaved, 1);
}

static uint64_t cache_writer(wkim_slice address, wkim_slice uid)
{
    return wk_hash64(uid.p, uid.n, wk_hash64(address.p, address.n, 0));
}

void im_cache_gone(struct im_slot *is, struct im_stream *st)
{
    if (st->anchored)
        is->events->ended[is->events->n_ended++ % IM_ENDED_KEPT] =
            cache_writer(wk_buf_slice(&st->address), wk_buf_slice(&st->from_uid));
    st->gone = true;
    wk_list_remove(&st->dirty);
    im_cache_unsaved(is->events);
    if (im_cache_clean(st))
        im_cache_drop(is, st);
}

/* A writer whose message was deleted must not go on in another one with its client_msg_no. */
static bool cache_has_ended(const struct im_events *ev, const struct im_event_target *t)
{
    struct wk_key k;
    const uint64_t writer = cache_writer(im_stream_key(&k, &t->key, t->client_msg_no), t->from_uid);

    for (size_t i = 0; i < IM_ENDED_KEPT; i++) {
        if (ev->ended[i] == writer)
            return true;
    }
    return false;
}

/* The same from the store, which a new leader has too.  WKIM_ENOTFOUND: the target means a removed
 * message rather than r, or rather than none. */
static int cache_check_removed(struct im_slot *is, const struct im_event_target *t,
                               const struct wk_record *r)
{
    const bool sender = wk_slice_eq(r->from_uid, t->from_uid);
    const struct wk_record named = { .channel_type = t->key.type,
                                     .channel_id = t->key.id,
                                     .client_msg_no = t->client_msg_no,
                                     .from_uid = sender ? WK_LIT("") : t->from_uid,
                                     .message_id = t->message_id };

    if (!r->message_seq && !is->im->opt.event_allow_orphan)
        return WKIM_OK;
    if (t->message_id ? t->message_id == r->message_id : !named.from_uid.n)
        return WKIM_OK;
    const int rc = im_tombstone_find(is, &named);
    return rc == 1 ? WKIM_ENOTFOUND : rc;
}

void im_events_visit_lanes_of(struct im_slot *is, wkim_slice uid,
                              void (*visit)(void *arg, const struct im_lane_key *k), void *arg)
{
    struct wk_list *n, *tmp;

    WK_LIST_EACH(n, tmp, &is->events->lru) {
        const struct im_stream *st = WK_CONTAINER(n, struct im_stream, lru);
        struct wk_cursor key = wk_cursor(wk_slice(st->key, st->key_n));
        struct im_lane_key k;

        im_channel_key_decode(&key, &k.key);
        k.stream = wk_cursor_str(&key);
        for (size_t i = 0; i < st->n_lanes && !key.bad && !st->gone; i++) {
            k.lane = wk_buf_slice(&st->lanes[i]->key);
            if (wk_slice_eq(wk_buf_slice(&st->lanes[i]->from_uid), uid))
                visit(arg, &k);
        }
    }
}

static uint64_t cache_hints(const struct im_event_target *t)
{
    return wk_hash64(t->from_uid.p, t->from_uid.n, (uint64_t)t->message_id);
}

struct im_stream *im_cache_of(struct im_slot *is, const struct wk_record *r)
{
    const struct wk_channel_key key = { r->channel_type, r->channel_id };
    uint8_t name[IM_STREAM_NAME_BYTES];
    struct im_stream *st = im_stream_find(is, &key, im_stream_name(name, r->message_seq));

    if (st)
        return st;
    st = im_stream_find(is, &key, r->client_msg_no);
    return st && im_stream_belongs(is, st, r) == 1 ? st : NULL;
}

struct im_stream *im_cache_running(struct im_slot *is, const struct im_event_target *t)
{
    struct wk_row_channel row;
    struct wk_key k;
    struct wk_map_entry *e =
        wk_map_get(&is->events->addresses, im_stream_key(&k, &t->key, t->client_msg_no));

    if (!e)
        return NULL;
    struct im_stream *st = WK_CONTAINER(e, struct im_stream, by_address);
    const struct im_lane *answer = im_stream_lane(st, WK_LIT("main"));
    const bool meant = st->hints == cache_hints(t) ||
                       (t->message_id ? t->message_id == st->message_id
                                      : !t->from_uid.n ||
                                            wk_slice_eq(t->from_uid, wk_buf_slice(&st->from_uid)));
    if (!meant || !st->anchored || st->gone || st->stale)
        return NULL;
    if (st->passing)
        return st;
    if ((answer && im_lane_terminal(answer)) || im_stream_lane(st, WK_LIT(IM_LANE_FINISH)) ||
        (st->expires_ms && st->expires_ms <= im_wall_ms(is->im)) ||
        im_channel_row(is, t->key.type, t->key.id, &row) != WKIM_OK)
        return NULL;
    return st->message_seq >= row.retained_from ? st : NULL;
}

/* The event's message: a stored one, else one that is never stored, which has no message_seq.
 * Without either, *r is zero. */
static int cache_find_message(struct im_slot *is, const struct im_event *e,
                              const struct im_event_target *t, struct wk_buf *row,
                              struct wk_record *r)
{
    const struct im_stream *open = im_stream_find(is, &t->key, t->client_msg_no);
    int rc = im_parent_of_events(is, t, true, row, r);
    struct im_anchor a;

    if (rc == WKIM_EAGAIN && e->bits & IM_EVENT_SEARCHED) {
        wk_buf_clear(row);
        rc = wk_message_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &t->key, e->old_seq,
                            row);
        rc = rc == WKIM_OK ? wk_record_decode(r, wk_buf_slice(row)) : rc;
    } else if (rc == WKIM_EAGAIN && !row->n && open && !open->anchored) {
        rc = WKIM_ENOTFOUND; /* older ones were searched when it was opened */
    }
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND && rc != WKIM_EAGAIN)
        return rc;
    const bool named = rc == WKIM_OK && wk_slice_eq(r->from_uid, t->from_uid);
    if (!named && im_anchor_find(is, &t->key, t->client_msg_no, &a) &&
        (rc != WKIM_OK || !im_owns_msgno(is->im, r->from_uid) ||
         wk_slice_eq(a.from_uid, t->from_uid))) {
        *r = (struct wk_record){ .message_id = a.message_id, .from_uid = a.from_uid };
        return WKIM_OK;
    }
    if (rc == WKIM_EAGAIN)
        return rc;
    if (im_events_ended(is->im, r) || (!named && cache_has_ended(is->events, t)))
        return WKIM_ENOTFOUND;
    return cache_check_removed(is, t, r);
}

static int cache_load(struct im_slot *is, const struct im_event_target *t,
                      const struct wk_record *r, struct im_stream **out)
{
    int rc = r->message_seq ? im_stream_of(is, r, out) : WKIM_OK;

    if (rc != WKIM_OK || *out)
        return rc;
    rc = im_stream_load(is, &t->key, t->client_msg_no, out);
    if (rc == WKIM_OK && !r->from_uid.n && !im_stream_stands_alone(is->im, *out))
        return WKIM_ENOTFOUND;
    return rc;
}

static int cache_add(struct im_slot *is, const struct im_event_target *t, const struct wk_record *r,
                     struct im_stream **out)
{
    struct im_events *ev = is->events;
    struct im_stream *st = NULL;
    struct wk_key k;

    im_cache_evict(is, 0, im_cache_room);
    if (!im_cache_room(is) && ev->streams.count >= IM_STREAMS_ALWAYS)
        return WKIM_EBUSY;
    int rc = cache_load(is, t, r, &st);
    if (rc == WKIM_OK) {
        const wkim_slice address = im_stream_key(&k, &t->key, t->client_msg_no);
        const wkim_slice key = wk_slice(st->key, st->key_n);
        wk_buf_bytes(&st->address, address.p, address.n);
        rc = st->address.oom                 ? WKIM_ENOMEM
             : wk_map_get(&ev->streams, key) ? WKIM_ECONFLICT
                                             : wk_map_put(&ev->streams, &st->entry, key);
    }
    if (rc != WKIM_OK) {
        im_stream_free(st);
        return rc;
    }
    wk_list_push(&ev->lru, &st->lru);
    atomic_fetch_add(&is->im->event_streams, 1);
    im_cache_recount(is, st);
    im_gap_note_loaded(ev, st);
    *out = st;
    return WKIM_OK;
}

/* Finds or loads the stream of r, and lets the next events of this target find it at once. */
static int cache_attach(struct im_slot *is, const struct im_event_target *t,
                        const struct wk_record *r, bool by_user, struct im_stream **out)
{
    struct wk_map *addresses = &is->events->addresses;
    struct im_stream *st =
        r->message_seq ? im_cache_of(is, r) : im_stream_find(is, &t->key, t->client_msg_no);

    if (st && st->stale && im_cache_clean(st)) {
        im_cache_drop(is, st);
        st = NULL;
    }
    if (st && (st->gone || (st->message_seq && !r->message_seq)))
        return WKIM_ENOTFOUND;
    const int rc = st ? WKIM_OK : cache_add(is, t, r, &st);
    if (rc != WKIM_OK)
        return rc;
    if (!st->anchored && (r->message_seq || r->from_uid.n)) {
        wk_buf_clear(&st->from_uid);
        wk_buf_bytes(&st->from_uid, r->from_uid.p, r->from_uid.n);
        wk_buf_clear(&st->routing);
        wk_buf_bytes(&st->routing, r->routing.p, r->routing.n);
        if (st->from_uid.oom || st->routing.oom)
            return WKIM_ENOMEM;
        st->anchored = true;
        st->passing = !r->message_seq;
        st->streamed = st->passing || r->setting & WKIM_SETTING_STREAM;
        st->message_id = r->message_id;
        st->message_seq = r->message_seq;
        st->row_ms = st->streamed ? r->timestamp_ms : 0;
        if (r->expire_s && im_may_expire(is->im, r->from_uid))
            st->expires_ms = im_expires_ms(is->im->opt.clock, r);
    }
    *out = st;
    struct wk_map_entry *before = wk_map_get(addresses, wk_buf_slice(&st->address));
    if (by_user && before) /* or a user could draw a back-end's events to a namesake */
        return WKIM_OK;
    st->hints = by_user ? 0 : cache_hints(t);
    if (before)
        wk_map_remove(addresses, before);
    return wk_map_put(addresses, &st->by_address, wk_buf_slice(&st->address));
}

int im_cache_open(struct im_slot *is, const struct im_event *e, struct im_stream **out)
{
    const struct im_event_target t = im_event_target_of(e);
    struct im_stream *st = im_cache_running(is, &t);

    if (!st) {
        struct wk_buf row = WK_BUF_INIT;
        struct wk_record r = { 0 };
        int rc = im_stream_name_seq(t.client_msg_no) ? WKIM_EINVAL
                                                     : cache_find_message(is, e, &t, &row, &r);
        if (rc == WKIM_OK)
            rc = cache_attach(is, &t, &r, e->actor.n || e->bits & IM_EVENT_TIMEOUT, &st);
        wk_buf_fini(&row);
        if (rc != WKIM_OK)
            return rc;
    }
    st->used_ms = wk_slot_shard(is->slot)->now_ms;
    wk_list_remove(&st->lru);
    wk_list_push(&is->events->lru, &st->lru);
    cache_arm_sweep(is->events);
    *out = st;
    return WKIM_OK;
}
