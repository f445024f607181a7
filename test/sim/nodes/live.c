#include "live.h"
#include <stdio.h>
#include <stdlib.h>
#include <wkim/channel.h>
#include "im/deliver/live.h"
#include "im/flag_requests.h"
#include "im/owner/viewers.h"

#define CHANNELS 3
#define TURN_MS 50
#define LEASE_US (IM_LIVE_LEASE_MS * WK_SIM_MS)
#define RESUME_US (5 * WK_SIM_S)
#define PROMPT_US (2 * WK_SIM_S) /* for a delivery or a denial without faults */
#define PATIENCE_US (60 * WK_SIM_S)

static const char *const names[CHANNELS] = { "live0", "live1", "live2" };

/* What the client has been told.  It is freed when it closes, as a real one is. */
struct connection {
    struct im_conn im;
    struct viewer *viewer;
    bool closing, joining, watches[CHANNELS];
    unsigned asked; /* the channel that it is joining */
    uint64_t asked_us, last_seq[CHANNELS];
};

struct viewer {
    struct live *live;
    struct node *node;       /* of its present or next connection */
    struct connection *conn; /* may be NULL */
    char uid[16];
    uint64_t turns; /* between two of its actions, on average */
    bool may_be_denied[CHANNELS];
    uint64_t denied_us[CHANNELS]; /* when that was acknowledged, or 0 */
};

struct shard_turn {
    struct wk_timer timer;
    struct node *node;
    struct wk_shard *shard;
};

struct live {
    struct world *world;
    struct wk_rng rng;
    struct wk_timer backend;
    struct shard_turn turns[NODES_MAX][SHARDS_MAX];
    struct viewer viewers[VIEWERS_MAX];
    bool open[CHANNELS], over;
    uint64_t acked_seq[CHANNELS], connections, requests;
};

/* ---- what a connection hears ----------------------------------------------------------------- */

static void viewer_act(struct viewer *v);

static void viewer_fail(const struct viewer *v, unsigned channel, const char *what)
{
    world_fail(v->live->world, "viewers", "%s on n%u, %s: %s", v->uid, v->node->id, names[channel],
               what);
}

static unsigned channel_in(wkim_slice text)
{
    for (unsigned i = 0; i < CHANNELS; i++) {
        if (memmem(text.p, text.n, names[i], strlen(names[i])))
            return i;
    }
    abort();
}

static void on_close(struct im_conn *ic)
{
    WK_CONTAINER(ic, struct connection, im)->closing = true;
}

static void on_login(struct im_conn *ic, int code, int32_t reason, uint16_t cause)
{
    (void)cause;
    if (code != WKIM_OK || reason != WKIM_REASON_SUCCESS)
        on_close(ic);
}

static void on_kick(struct im_conn *ic, uint8_t reason, wkim_slice text, uint32_t delay_ms,
                    bool silent)
{
    (void)reason, (void)text, (void)delay_ms, (void)silent;
    on_close(ic);
}

static void on_push(struct im_conn *ic, const struct im_push *p)
{
    struct connection *c = WK_CONTAINER(ic, struct connection, im);
    const struct viewer *v = c->viewer;
    const unsigned channel = channel_in(p->channel_id);
    const uint64_t seq = p->record->message_seq;
    struct wk_cursor sent_us = wk_cursor(p->record->payload);

    world_note(v->live->world, ic->id, channel, seq);
    v->live->world->count.viewed++;
    if (!c->watches[channel])
        viewer_fail(v, channel, "a message without a subscription");
    if (seq <= c->last_seq[channel])
        viewer_fail(v, channel, "a message twice or out of order");
    if (v->denied_us[channel] && wk_cursor_u64(&sent_us) > v->denied_us[channel] + LEASE_US)
        viewer_fail(v, channel, "a message long after the denial");
    c->last_seq[channel] = seq;
}

static void on_event(struct im_conn *ic, const struct wk_event *e)
{
    struct connection *c = WK_CONTAINER(ic, struct connection, im);
    const unsigned channel = channel_in(e->data);

    if (!c->watches[channel] || !c->viewer->may_be_denied[channel])
        viewer_fail(c->viewer, channel, "expelled without a reason");
    c->watches[channel] = false;
    c->viewer->live->world->count.expelled++;
}

static void on_joined(struct im_conn *ic, uint8_t reason)
{
    struct connection *c = WK_CONTAINER(ic, struct connection, im);
    struct viewer *v = c->viewer;
    const uint64_t denied_us = v->denied_us[c->asked];

    world_trace(v->live->world, "%s joins %s on n%u: reason %u", v->uid, names[c->asked],
                v->node->id, reason);
    if (!c->joining)
        viewer_fail(v, c->asked, "a second answer to a join");
    if (reason == WKIM_REASON_SUCCESS && denied_us && denied_us < c->asked_us)
        viewer_fail(v, c->asked, "admitted after the denial");
    c->joining = false;
    c->watches[c->asked] = reason == WKIM_REASON_SUCCESS;
    c->last_seq[c->asked] = 0;
    v->live->world->count.joined += c->watches[c->asked];
    if (!c->closing && !v->live->world->calm && draw(&v->live->rng, 4) == 0)
        viewer_act(v); /* its next packet was waiting */
}

static bool is_behind(const struct im_conn *ic, size_t bytes)
{
    struct live *l = WK_CONTAINER(ic, struct connection, im)->viewer->live;
    (void)bytes;

    return !l->world->calm && draw(&l->rng, 20) == 0;
}

static const struct im_conn_ops ops = { .login = on_login,
                                        .push = on_push,
                                        .event = on_event,
                                        .kick = on_kick,
                                        .close = on_close,
                                        .is_behind = is_behind,
                                        .joined = on_joined };

/* ---- what a viewer does, on its shard -------------------------------------------------------- */

static struct wk_shard *viewer_shard(const struct viewer *v)
{
    const struct wk_cluster *cluster = v->node->host.cluster;

    return wk_cluster_shard_of(cluster, wk_cluster_slot_of(cluster, wk_str(v->uid)));
}

static bool viewer_watches(const struct viewer *v, unsigned channel)
{
    return v->conn && v->conn->watches[channel];
}

static void viewer_connect(struct viewer *v)
{
    v->conn = wk_sim_must(calloc(1, sizeof(*v->conn)));
    v->conn->viewer = v;
    v->conn->im = (struct im_conn){
        .ops = &ops, .id = ++v->live->connections, .uid = wk_str(v->uid), .device_id = WK_LIT("d")
    };
    im_owner_login(v->node->im, &v->conn->im, WK_LIT(""));
}

static void viewer_close(struct viewer *v)
{
    const struct world *w = v->live->world;

    world_trace(w, "%s closes on n%u", v->uid, v->node->id);
    v->conn->closing = true;
    im_owner_gone(v->node->im, &v->conn->im);
    free(v->conn);
    v->conn = NULL;
    v->node = w->nodes[draw(&v->live->rng, w->plan.nodes)];
}

/* Joins or leaves.  As in a session, one SUB is answered before the next. */
static void viewer_toggle(struct viewer *v, unsigned channel)
{
    struct connection *c = v->conn;

    if (!c->im.online || c->joining)
        return;
    const bool joins = !c->watches[channel];
    c->watches[channel] = false;
    c->asked = channel;
    c->asked_us = v->live->world->time.now_us;
    c->joining = !im_viewer_set(v->node->im, &c->im, wk_str(names[channel]), joins, NULL);
}

static void viewer_act(struct viewer *v)
{
    if (draw(&v->live->rng, 6) == 0)
        viewer_close(v);
    else
        viewer_toggle(v, (unsigned)draw(&v->live->rng, CHANNELS));
}

/* Everybody wants the first channel, so that the checks after the healing have viewers. */
static bool viewer_is_content(const struct viewer *v)
{
    return viewer_watches(v, 0) || v->may_be_denied[0];
}

static void viewer_turn(struct viewer *v)
{
    struct live *l = v->live;

    if (!v->conn) {
        if (!l->over && v->node->takes_calls)
            viewer_connect(v);
    } else if (v->conn->closing || l->over) {
        viewer_close(v);
    } else if (!l->world->calm && draw(&l->rng, v->turns) == 0) {
        viewer_act(v);
    } else if (!viewer_is_content(v) && draw(&l->rng, 10) == 0) {
        viewer_toggle(v, 0);
    }
}

static void shard_turn(struct wk_timer *timer)
{
    struct shard_turn *t = WK_CONTAINER(timer, struct shard_turn, timer);
    struct world *w = t->node->world;
    uint64_t explained = 0;

    for (struct viewer *v = w->live->viewers; v < w->live->viewers + w->plan.viewers; v++) {
        if (v->node != t->node || viewer_shard(v) != t->shard)
            continue;
        viewer_turn(v);
        for (unsigned i = 0; i < CHANNELS; i++)
            explained += viewer_watches(v, i);
    }
    const uint64_t counted = t->node->im->shards[t->shard->index].count.viewers;
    if (counted != explained)
        world_fail(w, "subscriptions", "shard %u of n%u has %llu, its connections %llu",
                   t->shard->index, t->node->id, (unsigned long long)counted,
                   (unsigned long long)explained);
    if (!w->live->over)
        WK_ASSERT(wk_timer_arm(&t->shard->timers, timer, t->shard->now_ms + TURN_MS) == WKIM_OK);
}

void live_node_starts(struct node *n)
{
    for (uint32_t i = 0; n->world->live && i < n->world->plan.shards; i++) {
        struct shard_turn *t = &n->world->live->turns[n->id - 1][i];
        *t = (struct shard_turn){ .timer.fire = shard_turn, .node = n, .shard = &n->shards[i] };
        WK_ASSERT(wk_timer_arm(&t->shard->timers, &t->timer, 0) == WKIM_OK);
    }
}

void live_node_ends(struct node *n)
{
    struct live *l = n->world->live;

    for (uint32_t i = 0; l && i < n->world->plan.shards; i++) {
        struct wk_shard *s = &n->shards[i];
        wk_shard_own(s);
        wk_timer_disarm(&s->timers, &l->turns[n->id - 1][i].timer);
        for (struct viewer *v = l->viewers; v < l->viewers + n->world->plan.viewers; v++) {
            if (v->conn && v->node == n && viewer_shard(v) == s)
                viewer_close(v);
        }
        s->owner_thread = 0;
    }
}

/* ---- the back-end ---------------------------------------------------------------------------- */

struct request {
    struct wk_call call;
    struct node *node;
    struct viewer *denied; /* may be NULL */
    unsigned channel;
};

static void backend_answered(struct wk_call *call)
{
    struct request *r = WK_CONTAINER(call, struct request, call);
    struct live *l = r->node->world->live;

    world_trace(l->world, "n%u answers %s of %s: %s", r->node->id, im_op_name(call->op),
                names[r->channel], wkim_err_name(call->code));
    if (!r->node->ending && call->code == WKIM_OK) {
        if (call->op == IM_SEND)
            l->acked_seq[r->channel] = call->number[1];
        else if (!r->denied)
            l->open[r->channel] = true;
        else if (!r->denied->denied_us[r->channel])
            r->denied->denied_us[r->channel] = l->world->time.now_us;
    }
    l->requests--;
    wk_call_fini(call);
    free(r);
}

static void backend_ask(struct live *l, uint16_t op, unsigned channel, struct viewer *denied,
                        struct wk_buf *in_take)
{
    struct node *n = l->world->nodes[draw(&l->rng, l->world->plan.nodes)];

    if (n->takes_calls) {
        struct request *r = wk_sim_must(malloc(sizeof(*r)));
        *r = (struct request){ .node = n, .denied = denied, .channel = channel };
        wk_call_init(&r->call, op, wk_sim_must(wk_blob_copy(in_take->p, in_take->n)),
                     backend_answered);
        r->call.slot = im_channel_slot(n->host.cluster, WKIM_CHANNEL_LIVE, wk_str(names[channel]));
        l->requests++;
        wk_call_send(n->host.cluster, &r->call);
    }
    wk_buf_fini(in_take);
}

static void backend_open(struct live *l, unsigned channel)
{
    const struct im_flags_set set = { .key = { WKIM_CHANNEL_LIVE, wk_str(names[channel]) },
                                      .versioned = true,
                                      .open = 2 };
    struct wk_buf in = WK_BUF_INIT;

    im_flags_set_encode(&in, &set);
    backend_ask(l, IM_CHANNEL_SET, channel, NULL, &in);
}

/* The payload is the time of sending. */
static void backend_send(struct live *l, unsigned channel)
{
    struct wk_buf in = WK_BUF_INIT, payload = WK_BUF_INIT;
    char number[24];

    wk_buf_u64(&payload, l->world->time.now_us);
    snprintf(number, sizeof(number), "l%lld", (long long)++l->world->ids);
    const struct wk_record r = { .channel_type = WKIM_CHANNEL_LIVE,
                                 .message_id = l->world->ids,
                                 .channel_id = wk_str(names[channel]),
                                 .from_uid = WK_LIT("host"),
                                 .client_msg_no = wk_str(number),
                                 .payload = wk_buf_slice(&payload) };
    im_send_encode(&in, &(struct im_send_head){ .bits = IM_SEND_API }, &r);
    wk_buf_fini(&payload);
    backend_ask(l, IM_SEND, channel, NULL, &in);
}

static void backend_deny(struct viewer *v, unsigned channel)
{
    struct wk_buf in = WK_BUF_INIT;

    world_trace(v->live->world, "%s is to be denied in %s", v->uid, names[channel]);
    v->may_be_denied[channel] = true;
    im_channel_key_encode(&in, WKIM_CHANNEL_LIVE, wk_str(names[channel]));
    wk_buf_u8(&in, WK_LIST_DENY);
    wk_buf_u8(&in, WKIM_LIST_OP_ADD);
    wk_buf_u64(&in, 0);
    wk_buf_str(&in, wk_str(v->uid));
    backend_ask(v->live, IM_LIST_CHANGE, channel, v, &in);
}

/* The first viewer is denied only after the healing. */
static void backend_turn(struct wk_timer *t)
{
    struct live *l = WK_CONTAINER(t, struct live, backend);
    const unsigned channel = (unsigned)draw(&l->rng, CHANNELS);
    const uint64_t viewer = draw(&l->rng, l->world->plan.viewers);

    if (!l->open[channel])
        backend_open(l, channel);
    else if (!l->world->calm && viewer && draw(&l->rng, 30) == 0)
        backend_deny(&l->viewers[viewer], channel);
    else if (!l->world->calm)
        backend_send(l, channel);
    wk_sim_arm(&l->world->time, t, wk_sim_delay(&l->rng, 100 * WK_SIM_MS));
}

struct live *live_new(struct world *w)
{
    if (!w->plan.viewers)
        return NULL;
    struct live *l = wk_sim_must(calloc(1, sizeof(*l)));

    l->world = w;
    world_rng(w, &l->rng, 'v', 0);
    for (unsigned i = 0; i < w->plan.viewers; i++) {
        struct viewer *v = &l->viewers[i];
        v->live = l;
        v->node = w->nodes[i % w->plan.nodes];
        v->turns = 2u << draw(&l->rng, 9);
        snprintf(v->uid, sizeof(v->uid), "v%u", i);
    }
    l->backend.fire = backend_turn;
    wk_sim_arm(&w->time, &l->backend, 1);
    return l;
}

/* ---- after the healing ----------------------------------------------------------------------- */

static bool all_are_answered(struct world *w)
{
    const struct live *l = w->live;

    for (const struct viewer *v = l->viewers; v < l->viewers + w->plan.viewers; v++) {
        if (!v->conn || v->conn->joining || !viewer_is_content(v))
            return false;
    }
    return !l->requests && !memchr(l->open, false, sizeof(l->open));
}

/* The denied have been expelled, and the others have the newest message. */
static bool all_are_current(struct world *w)
{
    const struct live *l = w->live;

    for (const struct viewer *v = l->viewers; v < l->viewers + w->plan.viewers; v++) {
        for (unsigned i = 0; i < CHANNELS; i++) {
            if (viewer_watches(v, i) && (v->denied_us[i] || v->conn->last_seq[i] < l->acked_seq[i]))
                return false;
        }
    }
    return true;
}

/* Each shard knows exactly the channels that its connections watch. */
static bool shards_are_exact(const struct node *n)
{
    const struct live *l = n->world->live;
    unsigned watched[SHARDS_MAX] = { 0 };

    for (const struct viewer *v = l->viewers; v < l->viewers + n->world->plan.viewers; v++) {
        for (unsigned i = 0; v->node == n && i < CHANNELS; i++)
            watched[viewer_shard(v)->index] |= (unsigned)viewer_watches(v, i) << i;
    }
    for (uint32_t i = 0; i < n->world->plan.shards; i++) {
        if (n->im->shards[i].watched.count != (unsigned)__builtin_popcount(watched[i]))
            return false;
    }
    return true;
}

/* A leader has exactly its watched channels and their counts, and a follower has none. */
static bool slot_is_exact(const struct node *n, uint32_t slot)
{
    const struct live *l = n->world->live;
    const struct im_slot *is = im_slot_of(wk_cluster_slot(n->host.cluster, slot));
    unsigned channels = 0;

    for (unsigned i = 0; is && is->leads && i < CHANNELS; i++) {
        uint64_t viewers = 0;
        if (wk_cluster_slot_of(n->host.cluster, wk_str(names[i])) != slot)
            continue;
        for (const struct viewer *v = l->viewers; v < l->viewers + n->world->plan.viewers; v++)
            viewers += viewer_watches(v, i);
        if (im_live_viewers(is, wk_str(names[i])) != viewers)
            return false;
        channels += viewers > 0;
    }
    return !is || is->live.count == channels;
}

static bool all_are_exact(struct world *w)
{
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        if (!w->nodes[i]->host.up || !shards_are_exact(w->nodes[i]))
            return false;
        for (uint32_t slot = 0; slot < w->plan.slots; slot++) {
            if (!slot_is_exact(w->nodes[i], slot))
                return false;
        }
    }
    return true;
}

/* Looks once in a turn, because looking after every event would take most of the run's time. */
static bool await(struct world *w, uint64_t us, bool (*holds)(struct world *w))
{
    for (uint64_t waited = 0; waited < us; waited += TURN_MS * WK_SIM_MS) {
        if (!world_run(w, TURN_MS * WK_SIM_MS, NULL) || holds(w))
            return true;
    }
    return false;
}

static void await_answers(struct world *w)
{
    if (!await(w, PATIENCE_US, all_are_answered))
        world_fail(w, "liveness", "a viewer cannot join, or the back-end gets no answer");
}

static void trace_viewers(const struct world *w)
{
    const struct live *l = w->live;

    for (const struct viewer *v = l->viewers; v < l->viewers + w->plan.viewers; v++) {
        for (unsigned i = 0; i < CHANNELS; i++) {
            if (viewer_watches(v, i))
                world_trace(w, "%s on n%u has message %llu of %llu in %s%s", v->uid, v->node->id,
                            (unsigned long long)v->conn->last_seq[i],
                            (unsigned long long)l->acked_seq[i], names[i],
                            v->denied_us[i] ? ", and is denied" : "");
        }
    }
}

/* NULL, or what is wrong. */
static const char *probe(struct world *w)
{
    struct live *l = w->live;

    (void)world_run(w, RESUME_US, NULL);
    for (unsigned i = 0; i < CHANNELS; i++) {
        l->acked_seq[i] = UINT64_MAX;
        backend_send(l, i);
    }
    await_answers(w);
    if (!await(w, PROMPT_US, all_are_current)) {
        trace_viewers(w);
        return "delivery does not resume, or a denied viewer is still there";
    }
    backend_deny(&l->viewers[0], 0);
    await_answers(w);
    if (!l->viewers[0].denied_us[0] || !await(w, PROMPT_US, all_are_current))
        return "a denied viewer is not expelled";
    return NULL;
}

/* A new connection counts, because its viewer may have joined after the probe's message. */
static uint64_t disturbances(const struct world *w)
{
    return w->count.leaders + w->count.links + w->count.kills + w->count.cuts + w->count.stops +
           w->live->connections;
}

void live_finish(struct world *w)
{
    const char *wrong;
    uint64_t before;

    if (!w->live)
        return;
    /* A fault can take effect after the healing.  Only then is the probe repeated. */
    unsigned tries = 5;
    do {
        await_answers(w);
        before = disturbances(w);
        wrong = probe(w);
    } while (wrong && --tries && world_run(w, RESUME_US, NULL) && before != disturbances(w));
    if (wrong)
        world_fail(w, "viewers", "after the healing %s", wrong);
    if (!await(w, LEASE_US + RESUME_US, all_are_exact))
        world_fail(w, "subscriptions", "channels or leases differ from what connections watch");
    w->live->over = true;
    (void)world_run(w, PROMPT_US, NULL);
    if (!await(w, LEASE_US, all_are_exact))
        world_fail(w, "subscriptions", "a channel or a lease outlives all connections");
}
