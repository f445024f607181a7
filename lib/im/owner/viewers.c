/* For each watched channel a shard has at most one IM_LIVE_RENEW under way.  It renews the lease,
 * reports the count, and has the leader judge a batch of users: those who are joining, and after a
 * change of the channel's rules all others.  The answer also has the room's settings.  Viewers are
 * told when those differ from the last ones, so no change is lost with a message or a leader.
 *
 * An answer to a client can make it join, leave or close at once.  So viewers are taken off their
 * lists one by one, and only its timer frees a channel. */
#include "im/owner/viewers.h"
#include "im/actor.h"
#include "im/owner/internal.h"
#include "proto/jsonrpc.h"

#define CHANNELS_MAX 16       /* of a connection */
#define JOIN_US 100000        /* ten joins a second, */
#define JOIN_BURST 32         /* and so many at once */
#define JOIN_WAIT_US 10000000 /* for a leader */
#define BATCH_BYTES 16384     /* of uids */

struct watched {
    struct wk_map_entry entry; /* im_shard.watched */
    struct im *im;
    struct wk_shard *shard;
    struct wk_list viewers, *next;                 /* im_subscription.link */
    struct wk_list *untold;                        /* the next to get room_updated, or NULL */
    struct wk_list joining, stale, asked, checked; /* im_subscription.state */
    struct wk_timer tick;
    struct wk_call renewal;
    uint64_t route, asked_ms, due_ms, lease_ms;
    uint64_t version, source_version; /* under which `checked` were judged */
    uint64_t settings;                /* a digest of those that the viewers know; 0: none yet */
    uint64_t last_id;                 /* of the newest stored message */
    struct wk_bucket recent;          /* how busy it is (deliver/viewed.c) */
    uint32_t slot, n, reported;
    bool asking;
    uint8_t id[];
};

struct im_subscription {
    struct wk_list link; /* empty until it is admitted */
    struct wk_list state;
    struct wk_list calls; /* IM_LIVE_TELLs that wait for the verdict */
    struct im_conn *conn;
    struct watched *channel;
    struct im_subscription *next; /* of the connection */
    uint64_t since_us;
    uint32_t place; /* in the batch */
    bool sub_waits;
};

static struct watched *viewers_find(const struct im *im, const struct wk_shard *s, wkim_slice id)
{
    struct wk_map_entry *e = wk_map_get(&im->shards[s->index].watched, id);

    return e ? WK_CONTAINER(e, struct watched, entry) : NULL;
}

/* The timer is always armed, so this cannot fail. */
static void viewers_tick_in(struct watched *w, uint64_t ms)
{
    (void)wk_timer_arm(&w->shard->timers, &w->tick, w->shard->now_ms + ms);
}

static void viewers_count(struct watched *w, int more)
{
    w->n += (uint32_t)more;
    wk_count(&w->im->shards[w->shard->index].count.viewers, (uint64_t)more);
}

static void viewers_drop(struct im_subscription *v)
{
    struct im_subscription **at = &v->conn->subscriptions;

    while (*at != v)
        at = &(*at)->next;
    *at = v->next;
    if (v->channel->next == &v->link)
        v->channel->next = v->link.next;
    if (v->channel->untold == &v->link)
        v->channel->untold = v->link.next;
    if (!wk_list_empty(&v->link))
        viewers_count(v->channel, -1);
    wk_list_remove(&v->link);
    wk_list_remove(&v->state);
    wk_free(v);
}

/* Answers those who wait for the join. */
static void viewers_conclude(struct im_subscription *v, uint8_t reason, bool stays)
{
    struct im_conn *waits = v->sub_waits ? v->conn : NULL;
    struct wk_list calls, *n;

    wk_list_init(&calls);
    wk_list_move(&v->calls, &calls);
    v->sub_waits = false;
    if (!stays)
        viewers_drop(v);
    if (waits)
        waits->ops->joined(waits, reason);
    while ((n = wk_list_pop(&calls))) {
        WK_CONTAINER(n, struct wk_call, link)->reason = reason;
        wk_call_finish(WK_CONTAINER(n, struct wk_call, link));
    }
}

static void viewers_expel(const struct watched *w, struct im_subscription *v, uint8_t reason)
{
    struct wk_buf data = WK_BUF_INIT;
    struct im_conn *c = v->conn;

    viewers_drop(v);
    wk_buf_printf(&data, "{\"channel_id\":");
    wk_json_string(&data, w->entry.key);
    wk_buf_printf(&data, ",\"channel_type\":%u,\"reason\":%u}", WKIM_CHANNEL_LIVE, reason);
    if (!data.oom)
        c->ops->event(c, &(struct wk_event){ (int64_t)w->shard->wall_ms, WK_LIT("room_left"),
                                             WK_LIT("room_left"), wk_buf_slice(&data) });
    wk_buf_fini(&data);
}

static void viewers_tell_settings(struct watched *w, wkim_slice data)
{
    const struct wk_event event = { (int64_t)w->shard->wall_ms, WK_LIT("room_updated"),
                                    WK_LIT("room_updated"), data };
    const uint64_t known = w->settings;

    w->settings = wk_hash64(data.p, data.n, 0) | 1;
    /* The first settings find viewers only if those have watched since before level 6. */
    if (known == w->settings)
        return;
    for (w->untold = w->viewers.next; w->untold != &w->viewers;) {
        struct im_conn *c = WK_CONTAINER(w->untold, struct im_subscription, link)->conn;

        w->untold = w->untold->next;
        if (!c->kicked)
            c->ops->event(c, &event);
    }
    w->untold = NULL;
}

/* reason 0: the leader gave no verdict.  A banned channel keeps the viewers that it has, because
 * SDKs would not join again. */
static void viewers_judged(struct watched *w, struct im_subscription *v, uint8_t reason)
{
    const bool joins = wk_list_empty(&v->link);

    wk_list_push(reason ? &w->checked : joins ? &w->joining : &w->stale, &v->state);
    if (joins && reason == WKIM_REASON_SUCCESS) {
        wk_list_add_before(w->viewers.next, &v->link); /* behind a walk that is under way */
        viewers_count(w, 1);
        viewers_conclude(v, reason, true);
    } else if (joins && (reason || w->shard->now_us >= v->since_us + JOIN_WAIT_US)) {
        viewers_conclude(v, reason ? reason : WKIM_REASON_SYSTEM_ERROR, false);
    } else if (reason > WKIM_REASON_SUCCESS && reason != WKIM_REASON_BAN) {
        viewers_expel(w, v, reason);
    }
}

static bool viewers_have_questions(const struct watched *w)
{
    return !wk_list_empty(&w->joining) || !wk_list_empty(&w->stale) ||
           (w->n && w->shard->now_ms >= w->due_ms);
}

static void viewers_renewed(struct wk_call *c)
{
    struct watched *w = WK_CONTAINER(c, struct watched, renewal);
    struct wk_cursor answer = wk_cursor(wk_buf_slice(&c->out));
    const wkim_slice reasons = wk_cursor_str(&answer);
    const uint32_t counted = wk_cursor_u32(&answer);
    const bool ok = c->code == WKIM_OK && !answer.bad;

    if (ok) {
        if (w->version != c->number[0] || w->source_version != c->number[1])
            wk_list_move(&w->checked, &w->stale);
        w->version = c->number[0];
        w->source_version = c->number[1];
        w->reported = counted;
        if (counted)
            w->lease_ms = w->asked_ms + IM_LIVE_LEASE_MS;
        if (wk_cursor_left(&answer)) /* before new viewers are admitted: they read the state */
            viewers_tell_settings(w, wk_cursor_rest(&answer));
    } else {
        w->due_ms = 0;
        wk_list_move(&w->joining, &w->asked); /* for their deadlines */
    }
    for (struct wk_list *n; (n = wk_list_pop(&w->asked));) {
        struct im_subscription *v = WK_CONTAINER(n, struct im_subscription, state);
        viewers_judged(w, v, ok && v->place < reasons.n ? reasons.p[v->place] : 0);
    }
    wk_call_fini(c);
    w->asking = false;
    if (ok && viewers_have_questions(w))
        viewers_tick_in(w, 1);
}

static uint32_t viewers_batch(struct watched *w, struct wk_list *from, struct wk_buf *uids,
                              uint32_t place)
{
    const size_t end = uids->n + BATCH_BYTES;

    for (struct wk_list *n; uids->n < end && (n = wk_list_pop(from));) {
        struct im_subscription *v = WK_CONTAINER(n, struct im_subscription, state);
        wk_list_push(&w->asked, n);
        wk_buf_str(uids, v->conn->uid);
        v->place = place++;
    }
    return place;
}

static void viewers_renew(struct watched *w)
{
    struct wk_buf uids = WK_BUF_INIT, in = WK_BUF_INIT;
    struct im_live_renew r = { .key = { WKIM_CHANNEL_LIVE, w->entry.key },
                               .node = (uint16_t)w->im->opt.node_id,
                               .shard = w->shard->index,
                               .viewers = w->n,
                               .joining = viewers_batch(w, &w->joining, &uids, 0) };

    (void)viewers_batch(w, &w->stale, &uids, r.joining);
    r.uids = wk_buf_slice(&uids);
    im_live_renew_encode(&in, &r);
    in.oom |= uids.oom;
    wk_buf_fini(&uids);
    w->asking = true;
    w->reported = w->n;
    w->asked_ms = w->shard->now_ms;
    w->due_ms = w->asked_ms + IM_LIVE_RENEW_MS;
    im_ask(w->im, w->shard, &w->renewal, IM_LIVE_RENEW, w->slot, &in, viewers_renewed);
}

static void viewers_forget(struct watched *w)
{
    wk_timer_disarm(&w->shard->timers, &w->tick);
    wk_map_remove(&w->im->shards[w->shard->index].watched, &w->entry);
    if (w->asking)
        wk_call_fini(&w->renewal);
    wk_free(w);
}

/* A channel outlasts its last viewer until the lease ends, to recognize repeated messages. */
static void viewers_tick(struct wk_timer *t)
{
    struct watched *w = WK_CONTAINER(t, struct watched, tick);
    const uint64_t route = wk_cluster_route(w->im->opt.cluster, w->slot, &(uint16_t){ 0 });

    viewers_tick_in(w, IM_LIVE_TICK_MS);
    if (route != w->route)
        w->due_ms = 0;
    w->route = route;
    if (w->asking)
        return;
    if (viewers_have_questions(w) || w->n != w->reported)
        viewers_renew(w);
    else if (!w->n && w->shard->now_ms >= w->lease_ms)
        viewers_forget(w);
}

/* NULL: no memory. */
static struct watched *viewers_open(struct im *im, struct wk_shard *s, wkim_slice id)
{
    struct watched *w = viewers_find(im, s, id);

    if (w || !(w = wk_malloc(sizeof(*w) + id.n)))
        return w;
    *w = (struct watched){ .im = im, .shard = s, .next = &w->viewers, .tick.fire = viewers_tick };
    w->slot = wk_cluster_slot_of(im->opt.cluster, id);
    memcpy(w->id, id.p, id.n);
    wk_list_init(&w->viewers);
    wk_list_init(&w->joining);
    wk_list_init(&w->stale);
    wk_list_init(&w->asked);
    wk_list_init(&w->checked);
    if (wk_timer_arm(&s->timers, &w->tick, s->now_ms) == WKIM_OK &&
        wk_map_put(&im->shards[s->index].watched, &w->entry, wk_slice(w->id, id.n)) == WKIM_OK)
        return w;
    wk_timer_disarm(&s->timers, &w->tick);
    wk_free(w);
    return NULL;
}

static struct im_subscription *viewers_add(struct watched *w, struct im_conn *c)
{
    struct im_subscription *v = w ? wk_malloc(sizeof(*v)) : NULL;

    if (!v)
        return NULL;
    *v = (struct im_subscription){ .conn = c, .channel = w, .next = c->subscriptions };
    v->since_us = wk_clock_now_us(w->im->opt.clock);
    wk_list_init(&v->link);
    wk_list_init(&v->calls);
    wk_list_push(&w->joining, &v->state);
    viewers_tick_in(w, 0);
    return c->subscriptions = v;
}

uint8_t im_viewer_set(struct im *im, struct im_conn *c, wkim_slice channel_id, bool on,
                      struct wk_call *waiting)
{
    const struct wk_cluster *cluster = im->opt.cluster;
    struct wk_shard *s = wk_cluster_shard_of(cluster, wk_cluster_slot_of(cluster, c->uid));
    struct im_subscription *v = c->subscriptions;
    unsigned others = 0;

    for (; v && !wk_slice_eq(v->channel->entry.key, channel_id); v = v->next)
        others++;
    if (!on) {
        if (v)
            viewers_conclude(v, WKIM_REASON_NOT_SUBSCRIBER, false);
        return WKIM_REASON_SUCCESS;
    }
    if (!c->online || c->kicked)
        return WKIM_REASON_KICK;
    if (!channel_id.n || channel_id.n > WK_CHANNEL_ID_BYTES_MAX)
        return WKIM_REASON_NOT_SUBSCRIBER;
    if (others == CHANNELS_MAX || wk_bucket_debt(&c->joins, s->now_us) / JOIN_US >= JOIN_BURST)
        return WKIM_REASON_RATE_LIMIT;
    wk_bucket_charge(&c->joins, s->now_us, JOIN_US);
    if (!v && !(v = viewers_add(viewers_open(im, s, channel_id), c)))
        return WKIM_REASON_SYSTEM_ERROR;
    if (!wk_list_empty(&v->link))
        return WKIM_REASON_SUCCESS;
    if (waiting)
        wk_list_push(&v->calls, &waiting->link);
    v->sub_waits |= !waiting;
    return 0;
}

void im_viewers_gone(struct im_conn *c)
{
    while (c->subscriptions)
        viewers_conclude(c->subscriptions, WKIM_REASON_KICK, false);
}

void im_viewers_free(struct im *im)
{
    for (uint32_t i = 0; im->shards && i < im->opt.n_shards; i++) {
        for (struct wk_map_entry *e; (e = wk_map_next(&im->shards[i].watched, NULL));)
            viewers_forget(WK_CONTAINER(e, struct watched, entry));
        wk_map_fini(&im->shards[i].watched);
    }
}

struct wk_bucket *im_viewers_recent(const struct im *im, const struct wk_shard *s,
                                    wkim_slice channel_id)
{
    struct watched *w = viewers_find(im, s, channel_id);

    return w ? &w->recent : NULL;
}

bool im_viewers_take(const struct im *im, const struct wk_shard *s, wkim_slice channel_id,
                     const struct im_live_copy *copy)
{
    struct watched *w = viewers_find(im, s, channel_id);

    if (w && w->version != copy->version && w->due_ms) {
        w->due_ms = 0;
        viewers_tick_in(w, 0);
    }
    if (!w || !copy->viewers || s->now_ms >= w->lease_ms || (copy->id && copy->id <= w->last_id))
        return false;
    if (copy->id)
        w->last_id = copy->id;
    w->next = w->viewers.next;
    return true;
}

struct im_conn *im_viewers_next(const struct im *im, const struct wk_shard *s,
                                wkim_slice channel_id, uint64_t *since_us)
{
    struct watched *w = viewers_find(im, s, channel_id);

    if (!w || w->next == &w->viewers)
        return NULL;
    const struct im_subscription *v = WK_CONTAINER(w->next, struct im_subscription, link);
    w->next = v->link.next;
    *since_us = v->since_us;
    return v->conn;
}
