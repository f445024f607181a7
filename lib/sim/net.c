#include "sim/net.h"
#include <stdlib.h>

#define DELAY_US 300
#define NOTICE_US (20 * WK_SIM_MS)  /* of an end that was closed */
#define SILENCE_US (3 * WK_SIM_S)   /* a link that is silent for so long is closed */
#define DIAL_US (100 * WK_SIM_MS)

struct frame {
    struct frame *next;
    struct wk_blob *blob;
    uint64_t due_us;
};

/* One direction. */
struct way {
    struct lane { /* of a class */
        struct wk_timer timer;
        struct way *way;
        struct frame *first, **end;
        uint64_t last_due_us;
    } lanes[WK_LINK_CLASSES];
    struct pair *pair;
    struct wk_sim_host *from, *to;
    bool mute, jammed;
};

/* Two nodes and their link. */
struct pair {
    struct wk_sim_net *net;
    struct way ways[2]; /* from the lower node, from the higher one */
    uint32_t link;      /* number; 0: there is none */
    uint32_t told[2];   /* what the sender of each way knows */
    bool cut;
    uint64_t late_us;
    size_t bytes_max;
    struct wk_timer tell[2], dial, silence;
};

struct wk_sim_net {
    struct wk_sim_time *time;
    struct wk_sim_net_options opt;
    uint32_t links;
    uint64_t delay_us, loss;
    struct pair pairs[WK_SIM_HOSTS_MAX][WK_SIM_HOSTS_MAX]; /* [higher][lower] */
};

static struct pair *net_pair_of(struct wk_sim_net *n, unsigned a, unsigned b)
{
    return a > b ? &n->pairs[a][b] : &n->pairs[b][a];
}

static struct way *net_way_of(struct wk_sim_net *n, unsigned from, unsigned to)
{
    return &net_pair_of(n, from, to)->ways[from > to];
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void net_lane_clear(struct lane *l)
{
    while (l->first) {
        struct frame *f = l->first;
        l->first = f->next;
        wk_blob_unref(f->blob);
        free(f);
    }
    l->end = &l->first;
    l->last_due_us = 0;
    wk_sim_disarm(l->way->pair->net->time, &l->timer);
}

/* What reaches a process that is paused waits, beside all else that it finds afterwards. */
static void net_lane_arm(struct lane *l)
{
    struct wk_sim_net *n = l->way->pair->net;
    const uint64_t now = n->time->now_us, paused = l->way->to->paused_until;

    if (!l->first || l->way->mute)
        return;
    if (paused > now)
        wk_sim_arm(n->time, &l->timer, paused - now + wk_sim_delay(&n->opt.rng, n->delay_us));
    else
        wk_sim_arm(n->time, &l->timer, l->first->due_us > now ? l->first->due_us - now : 0);
}

static void net_way_arm(struct way *way)
{
    for (unsigned i = 0; i < WK_LINK_CLASSES; i++)
        net_lane_arm(&way->lanes[i]);
}

static void net_pair_break(struct pair *p, uint64_t notice_us);

/* The receiving end is told of a link before anything arrives over it. */
static void net_lane_deliver(struct wk_timer *t)
{
    struct lane *l = WK_CONTAINER(t, struct lane, timer);
    struct way *way = l->way;
    const struct pair *p = way->pair;
    struct frame *f = l->first;

    if (way->to->paused_until > p->net->time->now_us) {
        net_lane_arm(l);
        return;
    }
    if (p->told[way == &p->ways[0]] != p->link)
        return; /* net_link_tell arms it again */
    l->first = f->next;
    if (!l->first)
        l->end = &l->first;
    const int rc = wk_cluster_receive(way->to->cluster, way->from->id, f->blob);
    wk_blob_unref(f->blob);
    free(f);
    net_lane_arm(l);
    if (rc == WKIM_OK)
        return;
    if (p->net->opt.refused)
        p->net->opt.refused(p->net->opt.user, way->from->id, way->to->id, rc);
    net_pair_break(way->pair, NOTICE_US);
}

static void net_send(void *user, uint16_t to, uint32_t link, enum wk_link_class class,
                     struct wk_blob *frame_take)
{
    const struct wk_sim_host *from = user;
    struct wk_sim_net *n = from->net;
    struct way *way = net_way_of(n, from->id - 1u, to - 1u);
    struct lane *l = &way->lanes[class];

    WK_ASSERT(to != from->id && to <= n->opt.count);
    if (link && link == way->pair->link && way->pair->bytes_max &&
        frame_take->n > way->pair->bytes_max) {
        way->jammed = true;
        wk_sim_arm_sooner(n->time, &way->pair->silence, SILENCE_US);
    }
    if (link != way->pair->link || !frame_take->n || way->jammed ||
        (class == WK_LINK_RAFT && n->loss && wk_rng_below(&n->opt.rng, n->loss) == 0)) {
        wk_blob_unref(frame_take);
        return;
    }
    struct frame *f = wk_sim_must(calloc(1, sizeof(*f)));
    f->blob = frame_take;
    f->due_us = n->time->now_us + way->pair->late_us + wk_sim_delay(&n->opt.rng, n->delay_us);
    if (f->due_us < l->last_due_us)
        f->due_us = l->last_due_us;
    l->last_due_us = f->due_us;
    *l->end = f;
    l->end = &f->next;
    if (l->first == f)
        net_lane_arm(l);
}

/* There was no memory: the simulator has enough. */
static void net_lost(void *user, uint16_t to, uint32_t link, enum wk_link_class class)
{
    const struct wk_sim_host *from = user;
    (void)link;

    if (class != WK_LINK_RAFT)
        net_pair_break(net_pair_of(from->net, from->id - 1u, to - 1u), NOTICE_US);
}

struct wk_transport wk_sim_net_transport(struct wk_sim_host *from)
{
    return (struct wk_transport){ .send = net_send, .lost = net_lost, .user = from };
}

/* ---- links ----------------------------------------------------------------------------------- */

static void net_link_tell(struct pair *p, unsigned end)
{
    const struct way *way = &p->ways[end];

    if (p->told[end] == p->link || !way->from->up)
        return;
    p->told[end] = p->link;
    if (p->net->opt.linked)
        p->net->opt.linked(p->net->opt.user, way->from->id, way->to->id, p->link);
    wk_cluster_link(way->from->cluster, way->to->id, p->link);
    net_way_arm(&p->ways[!end]);
}

static void net_link_tell_lower(struct wk_timer *t)
{
    net_link_tell(WK_CONTAINER(t, struct pair, tell[0]), 0);
}

static void net_link_tell_higher(struct wk_timer *t)
{
    net_link_tell(WK_CONTAINER(t, struct pair, tell[1]), 1);
}

static void net_pair_tell_soon(struct pair *p, uint64_t after_us)
{
    for (unsigned i = 0; i < 2; i++)
        wk_sim_arm(p->net->time, &p->tell[i], wk_sim_delay(&p->net->opt.rng, after_us));
}

static bool net_pair_can(const struct pair *p)
{
    return !p->cut && p->ways[0].from->up && p->ways[1].from->up;
}

static void net_pair_dial_soon(struct pair *p)
{
    if (net_pair_can(p) && !p->link)
        wk_sim_arm(p->net->time, &p->dial, wk_sim_delay(&p->net->opt.rng, DIAL_US));
}

/* Each end hears of it by itself, or only of the next link. */
static void net_pair_break(struct pair *p, uint64_t notice_us)
{
    wk_sim_disarm(p->net->time, &p->silence);
    for (unsigned i = 0; i < 2; i++) {
        p->ways[i].jammed = false;
        for (unsigned k = 0; k < WK_LINK_CLASSES; k++)
            net_lane_clear(&p->ways[i].lanes[k]);
    }
    if (p->link)
        net_pair_tell_soon(p, notice_us);
    p->link = 0;
    net_pair_dial_soon(p);
}

static void net_pair_dial(struct wk_timer *t)
{
    struct pair *p = WK_CONTAINER(t, struct pair, dial);

    if (!net_pair_can(p) || p->link)
        return;
    const struct wk_sim_net_options *o = &p->net->opt;

    if (p->ways[0].mute || p->ways[1].mute) {
        net_pair_dial_soon(p);
        return;
    }
    if (o->admits && !o->admits(o->user, p->ways[0].from->id, p->ways[1].from->id)) {
        net_pair_tell_soon(p, NOTICE_US); /* the refusal may be for the sake of the last link */
        net_pair_dial_soon(p);
        return;
    }
    p->link = ++p->net->links;
    net_pair_tell_soon(p, DELAY_US);
}

static void net_pair_silent(struct wk_timer *t)
{
    net_pair_break(WK_CONTAINER(t, struct pair, silence), 1);
}

void wk_sim_net_up(struct wk_sim_net *n, const struct wk_sim_host *of)
{
    for (unsigned i = 0; i < n->opt.count; i++) {
        if (i == of->id - 1u)
            continue;
        struct pair *p = net_pair_of(n, i, of->id - 1u);
        p->told[of->id - 1u > i] = 0; /* another process */
        net_pair_dial_soon(p);
    }
}

void wk_sim_net_down(struct wk_sim_net *n, const struct wk_sim_host *of, bool silent)
{
    for (unsigned i = 0; i < n->opt.count; i++) {
        if (i != of->id - 1u)
            net_pair_break(net_pair_of(n, i, of->id - 1u), silent ? SILENCE_US : NOTICE_US);
    }
}

/* ---- faults ---------------------------------------------------------------------------------- */

void wk_sim_net_cut(struct wk_sim_net *n, unsigned a, unsigned b, bool cut)
{
    struct pair *p = net_pair_of(n, a, b);

    if (p->cut == cut)
        return;
    p->cut = cut;
    if (cut)
        net_pair_break(p, NOTICE_US);
    net_pair_dial_soon(p);
}

void wk_sim_net_mute(struct wk_sim_net *n, unsigned a, unsigned b, bool mute)
{
    struct pair *p = net_pair_of(n, a, b);
    struct way *way = net_way_of(n, a, b);

    way->mute = mute;
    if (mute && p->link)
        wk_sim_arm_sooner(n->time, &p->silence, SILENCE_US);
    if (!p->ways[0].mute && !p->ways[1].mute && !p->ways[0].jammed && !p->ways[1].jammed)
        wk_sim_disarm(n->time, &p->silence);
    if (mute) {
        for (unsigned k = 0; k < WK_LINK_CLASSES; k++)
            wk_sim_disarm(n->time, &way->lanes[k].timer);
    } else {
        net_way_arm(way);
    }
}

void wk_sim_net_impair(struct wk_sim_net *n, unsigned a, unsigned b, uint64_t late_us,
                       size_t bytes_max)
{
    net_pair_of(n, a, b)->late_us = late_us;
    net_pair_of(n, a, b)->bytes_max = bytes_max;
}

void wk_sim_net_slow(struct wk_sim_net *n, uint64_t delay_us)
{
    n->delay_us = delay_us ? delay_us : DELAY_US;
}

void wk_sim_net_lossy(struct wk_sim_net *n, uint64_t one_of)
{
    n->loss = one_of;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void net_way_init(struct pair *p, unsigned i, struct wk_sim_host *const *nodes,
                         unsigned from, unsigned to)
{
    struct way *way = &p->ways[i];

    way->pair = p;
    way->from = nodes[from];
    way->to = nodes[to];
    for (unsigned k = 0; k < WK_LINK_CLASSES; k++)
        way->lanes[k] = (struct lane){ .timer.fire = net_lane_deliver,
                                       .way = way,
                                       .end = &way->lanes[k].first };
}

struct wk_sim_net *wk_sim_net_new(struct wk_sim_time *time, const struct wk_sim_net_options *opt)
{
    struct wk_sim_net *n = wk_sim_must(calloc(1, sizeof(*n)));

    n->time = time;
    n->delay_us = DELAY_US;
    n->opt = *opt;
    for (unsigned a = 0; a < opt->count; a++) {
        opt->hosts[a]->net = n;
        for (unsigned b = 0; b < a; b++) {
            struct pair *p = &n->pairs[a][b];
            p->net = n;
            net_way_init(p, 0, opt->hosts, b, a);
            net_way_init(p, 1, opt->hosts, a, b);
            p->tell[0].fire = net_link_tell_lower;
            p->tell[1].fire = net_link_tell_higher;
            p->dial.fire = net_pair_dial;
            p->silence.fire = net_pair_silent;
        }
    }
    return n;
}

void wk_sim_net_free(struct wk_sim_net *n)
{
    for (unsigned a = 0; a < n->opt.count; a++) {
        for (unsigned b = 0; b < a; b++) {
            for (unsigned i = 0; i < 2 * WK_LINK_CLASSES; i++)
                net_lane_clear(&n->pairs[a][b].ways[i % 2].lanes[i / 2]);
        }
    }
    free(n);
}
