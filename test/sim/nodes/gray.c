#include "gray.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cores.h"
#include "cluster/survey.h"
#include "defect.h"
#include "node.h"
#include "places.h"

#define LIMIT_S 15
#define WATCH_S 6      /* then the rules must hold for so long */
#define ANSWER_S 11    /* every call is answered by then */
#define RECOVERY_S 150 /* a disk may have relapsed before */
#define SHARED_S 30    /* a fault of all nodes lasts so long, and is forgotten in as long */
#define RESTART_S 10   /* of a node that was still stopping */
#define SLOW_SYNC_US 300000

struct gray {
    struct world *world;
    struct wk_rng rng;
    unsigned nodes;
    bool down[NODES_MAX][NODES_MAX];
    unsigned slow;             /* id of the only slow node; 0: none */
    enum wk_resource resource; /* of that node */
    struct defect defect;      /* of one node */
    bool shared;               /* all nodes have one, or are recovering from it */
    bool watching;
    unsigned owed; /* answers to sends that must succeed */
};

struct send {
    struct wk_call call;
    struct gray *gray; /* NULL: the outcome does not matter */
    const struct node *node;
};

static struct wk_cluster *cluster_of(const struct gray *g, unsigned node)
{
    return g->world->nodes[node]->host.cluster;
}

static uint64_t now_ms(const struct gray *g, unsigned node)
{
    return wk_clock_now_us(&g->world->nodes[node]->host.clock) / 1000;
}

static bool is_ready(const struct gray *g, unsigned node)
{
    return !wk_survey_obstacle(cluster_of(g, node), now_ms(g, node)) &&
           !wk_survey_is_cut_off(cluster_of(g, node));
}

/* The defect is a reason for the node to be unready, and to know little of the others. */
static bool is_disabled(const struct gray *g, unsigned node)
{
    const struct defect *d = &g->defect;

    return d->world && d->node == node &&
           (d->all_links || (d->manner == HUNG && (d->resource == WK_RESOURCE_READ ||
                                                   d->resource == WK_RESOURCE_SHARDS)));
}

/* Every thread that has a slot stands still, so the node has no way to answer anybody. */
static bool serves_nothing(const struct gray *g, unsigned node)
{
    const struct world *w = g->world;
    const struct wk_sim_host *h = &w->nodes[node]->host;

    for (uint32_t slot = 0; slot < w->plan.slots; slot++) {
        const uint32_t shard = wk_shard_of_slot(slot, (uint32_t)w->plan.shards);

        if (h->turns[shard].held_until + WK_SIM_S / 2 <= w->time.now_us)
            return false;
    }
    return true;
}

/* A fault is an excuse only for the one node that has it. */
static bool may_be_unready(const struct gray *g, unsigned node)
{
    const struct defect *d = &g->defect;

    if (g->shared)
        return serves_nothing(g, node);
    return is_disabled(g, node) || (d->world && d->node == node && d->manner == FLAPPING &&
                                    d->resource == WK_RESOURCE_SHARDS);
}

/* ---- the network as it is -------------------------------------------------------------------- */

/* The nodes within so many hops, as bits. */
static unsigned within(const struct gray *g, unsigned node, unsigned hops)
{
    unsigned set = 1u << node;

    while (hops-- > 0) {
        const unsigned before = set;

        for (unsigned a = 0; a < g->nodes; a++)
            for (unsigned b = 0; b < g->nodes; b++)
                set |= (unsigned)(before >> a & 1 && !g->down[a][b]) << b;
    }
    return set;
}

static bool reaches_all(const struct gray *g, unsigned node, unsigned hops)
{
    return within(g, node, hops) == (1u << g->nodes) - 1;
}

/* Of nodes that are connected, directly or through one relay. */
static bool has_majority(const struct gray *g, uint32_t slot)
{
    const unsigned voters = ((1u << g->nodes) - 1) & ~g->world->leaves[slot];

    for (unsigned i = 0; i < g->nodes; i++)
        if (voters >> i & 1 &&
            2 * __builtin_popcount(within(g, i, 2) & voters) > __builtin_popcount(voters))
            return true;
    return false;
}

/* ---- traffic --------------------------------------------------------------------------------- */

static void send_done(struct wk_call *call)
{
    struct send *s = WK_CONTAINER(call, struct send, call);

    if (s->gray && !s->node->ending) {
        s->gray->owed--;
        if (call->code != WKIM_OK)
            world_fail(s->gray->world, "served", "n%u is ready, but a send to slot %u gets %s",
                       s->node->id, call->slot, wkim_err_name(call->code));
    }
    wk_call_fini(call);
    free(s);
}

static void send_to(struct gray *g, unsigned node, uint32_t slot)
{
    struct wk_cluster *c = cluster_of(g, node);
    struct send *s = wk_sim_must(calloc(1, sizeof(*s)));
    struct wk_buf b = WK_BUF_INIT;
    const int64_t id = ++g->world->ids;
    char channel[24], number[24];
    unsigned i = 0;

    do
        (void)snprintf(channel, sizeof(channel), "gray%u", i++);
    while (im_channel_slot(c, WKIM_CHANNEL_GROUP, wk_str(channel)) != slot);
    (void)snprintf(number, sizeof(number), "g%lld", (long long)id);
    im_send_encode(&b, &(struct im_send_head){ .bits = IM_SEND_API },
                   &(struct wk_record){ .channel_type = WKIM_CHANNEL_GROUP,
                                        .message_id = id,
                                        .channel_id = wk_str(channel),
                                        .from_uid = wk_str("gray"),
                                        .client_msg_no = wk_str(number),
                                        .payload = wk_str(number) });
    wk_call_init(&s->call, IM_SEND, wk_sim_must(wk_blob_copy(b.p, b.n)), send_done);
    wk_buf_fini(&b);
    s->call.slot = slot;
    s->node = g->world->nodes[node];
    if (g->watching && is_ready(g, node) && has_majority(g, slot)) {
        s->gray = g;
        g->owed++;
    }
    wk_call_send(c, &s->call);
}

/* A balancer asks every node once a second. */
static void pass(const struct gray *g, uint64_t us)
{
    for (; us > 0; us -= WK_SIM_S) {
        const uint64_t until = g->world->time.now_us + WK_SIM_S;

        while (!g->world->rule && wk_sim_step(&g->world->time, until))
            ;
        for (unsigned node = 0; (g->defect.world || g->shared) && node < g->nodes; node++)
            if (!is_ready(g, node) && !may_be_unready(g, node))
                world_fail(g->world, "ready", "n%u can serve and is not ready", node + 1);
    }
}

/* One second in which every slot gets a message; from every node while the rules are watched. */
static void chat(struct gray *g)
{
    for (uint32_t slot = 0; slot < g->world->plan.slots; slot++) {
        const unsigned drawn = (unsigned)draw(&g->rng, g->nodes);

        for (unsigned node = 0; node < g->nodes; node++)
            if (g->watching || node == drawn)
                send_to(g, node, slot);
    }
    pass(g, WK_SIM_S);
}

/* ---- rules ----------------------------------------------------------------------------------- */

/* Between its connections, the node is named as offline. */
static bool names_links_of(const struct gray *g, unsigned node, const struct wk_survey_faults *f)
{
    const uint16_t id = (uint16_t)(g->defect.node + 1);

    for (const struct wk_broken_link *l = f->links; l < f->links + f->n_links; l++)
        if (l->low != id && l->high != id)
            return false;
    return !f->n_nodes && (f->n_links || g->defect.manner != SLOW) &&
           wk_vitals_fitness(cluster_of(g, node), id, now_ms(g, node)) == WK_UNFIT;
}

/* A node that is more than two hops from some other cannot know of every fault. */
static bool verdict_is_right(const struct gray *g, unsigned node)
{
    struct wk_survey_faults f;
    unsigned down = 0;

    wk_survey_faults(cluster_of(g, node), &f);
    if (g->defect.all_links)
        return names_links_of(g, node, &f);
    for (unsigned a = 0; a < g->nodes; a++)
        for (unsigned b = 0; b < a; b++)
            down += g->down[a][b] && (within(g, node, 2) & (1u << a | 1u << b));
    for (const struct wk_broken_link *l = f.links; l < f.links + f.n_links; l++) {
        const bool has_relay = within(g, l->low - 1u, 2) >> (l->high - 1) & 1;

        if (!g->down[l->low - 1][l->high - 1] || has_relay != (l->relay != 0))
            return false;
    }
    return f.n_links == down && f.n_nodes == (g->slow != 0) &&
           (!g->slow || (f.nodes[0].node == g->slow && f.nodes[0].resource == g->resource));
}

static void check_nodes(const struct gray *g)
{
    struct world *w = g->world;

    for (unsigned i = 0; i < g->nodes; i++) {
        if (is_disabled(g, i))
            continue;
        if (g->slow && g->defect.world && g->defect.manner == HUNG &&
            wk_vitals_fitness(cluster_of(g, i), (uint16_t)g->slow, now_ms(g, i)) != WK_UNFIT)
            world_fail(w, "tolerance", "n%u counts on n%u, which hangs", i + 1, g->slow);
        if (!is_ready(g, i) && !may_be_unready(g, i) && reaches_all(g, i, 2))
            world_fail(w, "ready", "n%u reaches every node and is not ready", i + 1);
        if (!verdict_is_right(g, i))
            world_fail(w, "verdict", "n%u does not name exactly the faults that exist", i + 1);
    }
}

static void check_leaders(const struct gray *g)
{
    for (uint32_t slot = 0; g->slow && slot < g->world->plan.slots; slot++)
        if (wk_cluster_leader(cluster_of(g, g->slow % g->nodes), slot) == g->slow)
            world_fail(g->world, "leaders", "n%u is slow and leads slot %u", g->slow, slot);
}

/* Nodes must not depend on failed calls to learn of a fault, so half the runs are nearly idle. */
static void watch(struct gray *g)
{
    const bool comes_and_goes = g->defect.manner == LOSSY || g->defect.manner == FLAPPING;
    const unsigned busy_s = draw(&g->rng, 2) || comes_and_goes ? LIMIT_S : 0;
    bool only_probed = comes_and_goes && g->defect.resource == WK_RESOURCE_SYNC;

    for (uint32_t slot = 0; slot < g->world->plan.slots; slot++)
        only_probed &= g->world->leaves[slot] >> g->defect.node & 1;
    if (only_probed) /* it has no replica, and rare probes can fall into the good phases */
        pass(g, LIMIT_S * WK_SIM_S);
    for (unsigned s = 0; s < busy_s; s++)
        chat(g);
    pass(g, (LIMIT_S - busy_s) * WK_SIM_S);
    g->watching = true;
    if (g->defect.world)
        check_nodes(g);
    for (unsigned s = 0; s < WATCH_S && !g->world->rule; s++) {
        chat(g);
        check_leaders(g);
    }
    g->watching = false;
    for (unsigned s = 0; s < ANSWER_S && g->owed; s++)
        pass(g, WK_SIM_S);
    if (g->owed)
        world_fail(g->world, "served", "%u sends have no answer", g->owed);
    check_nodes(g);
}

/* Without traffic. */
static void heal(struct gray *g)
{
    struct world *w = g->world;
    unsigned right = 0;

    memset(g->down, 0, sizeof(g->down));
    g->slow = 0;
    for (unsigned a = 0; a < g->nodes; a++) {
        node_disk_speed(w->nodes[a], 0);
        for (unsigned b = 0; b < a; b++) {
            wk_sim_net_cut(w->net, a, b, false);
            wk_sim_net_mute(w->net, a, b, false);
            wk_sim_net_mute(w->net, b, a, false);
        }
    }
    for (unsigned s = 0; s < (g->shared ? SHARED_S : RECOVERY_S) && right < g->nodes; s++) {
        pass(g, WK_SIM_S);
        for (right = 0; right < g->nodes && verdict_is_right(g, right) && is_ready(g, right);)
            right++;
    }
    check_nodes(g);
    for (unsigned i = 1; i < g->nodes; i++)
        if (wk_vitals_fitness(cluster_of(g, 0), (uint16_t)(i + 1), now_ms(g, 0)) != WK_FIT)
            world_fail(w, "leaders", "n%u has recovered and gets no leaders back", i + 1);
}

/* ---- faults ---------------------------------------------------------------------------------- */

/* No node is cut off altogether. */
static void break_links(struct gray *g, unsigned count)
{
    while (count-- > 0) {
        const unsigned a = (unsigned)draw(&g->rng, g->nodes);
        const unsigned b = (a + 1 + (unsigned)draw(&g->rng, g->nodes - 1)) % g->nodes;
        const bool one_way = draw(&g->rng, 2);

        if (g->down[a][b])
            continue;
        g->down[a][b] = g->down[b][a] = true;
        if (!reaches_all(g, a, NODES_MAX)) {
            g->down[a][b] = g->down[b][a] = false;
            continue;
        }
        world_trace(g->world, "gray: link n%u n%u is down%s", a + 1, b + 1,
                    one_way ? " one way" : "");
        (one_way ? wk_sim_net_mute : wk_sim_net_cut)(g->world->net, a, b, true);
    }
}

static void slow_one_disk(struct gray *g)
{
    g->slow = wk_cluster_leader(cluster_of(g, 0), 0);
    world_trace(g->world, "gray: the disk of n%u is slow", g->slow);
    if (g->slow)
        g->world->nodes[g->slow - 1]->host.sync_us = SLOW_SYNC_US;
}

static uint64_t terms(const struct gray *g)
{
    uint64_t sum = 0;

    for (uint32_t slot = 0; slot < g->world->plan.slots; slot++)
        sum += wk_route_term(wk_route(wk_cluster_slot(cluster_of(g, 0), slot)));
    return sum;
}

static void play_all_disks_slow(struct gray *g)
{
    const uint64_t before = terms(g);

    world_trace(g->world, "gray: all disks are slow");
    for (unsigned i = 0; i < g->nodes; i++)
        node_disk_speed(g->world->nodes[i], SLOW_SYNC_US);
    watch(g);
    if (terms(g) != before)
        world_fail(g->world, "leaders", "all disks are slow, and a leader has moved");
}

/* As under a CPU quota, each node runs for a short part of every period. */
static void play_all_starved(struct gray *g)
{
    struct world *w = g->world;
    const uint64_t before = terms(g), end_us = w->time.now_us + LIMIT_S * WK_SIM_S * 2;

    world_trace(w, "gray: all nodes lack CPU");
    while (!w->rule && wk_sim_step(&w->time, end_us)) {
        const unsigned node = (unsigned)draw(&g->rng, g->nodes);
        struct wk_sim_host *h = &w->nodes[node]->host;

        if (w->time.now_us < h->paused_until + 20 * WK_SIM_MS)
            continue;
        send_to(g, node, (uint32_t)draw(&g->rng, w->plan.slots));
        h->paused_until = w->time.now_us + (200 + draw(&g->rng, 400)) * WK_SIM_MS;
        check_nodes(g);
    }
    if (terms(g) != before)
        world_fail(w, "leaders", "all nodes lack CPU, and a leader has moved");
}

static void play_defect(struct gray *g)
{
    const struct defect *d = &g->defect;

    defect_begin(&g->defect, g->world);
    g->slow = d->resource == DEFECT_LINK ? 0 : d->node + 1;
    g->resource = d->resource;
    for (unsigned peer = 0; peer < g->nodes; peer++)
        g->down[d->node][peer] = g->down[peer][d->node] = d->peers >> peer & 1;
    watch(g);
    defect_end(&g->defect);
}

/* No node does better than another, so all stay ready, during the fault and after it. */
static void play_shared_defect(struct gray *g)
{
    struct defect all[NODES_MAX];
    const bool busy = draw(&g->rng, 2);

    defect_begin_shared(all, g->world);
    g->shared = true;
    for (unsigned s = 0; s < SHARED_S && !g->world->rule; s++) {
        if (busy)
            chat(g);
        else
            pass(g, WK_SIM_S);
    }
    for (unsigned i = 0; i < g->nodes; i++)
        defect_end(&all[i]);
    if (!g->world->rule)
        heal(g);
    g->shared = false;
}

/* Five nodes with three replicas: a slot may live on both ends of a link, or on neither. */
static void keep_three_replicas(struct gray *g)
{
    struct world *w = g->world;

    if (g->nodes != 5 || !places_move(w) || w->planner)
        return;
    for (uint32_t slot = 0; slot < w->plan.slots; slot++)
        while (__builtin_popcount(w->leaves[slot]) < 2)
            w->leaves[slot] |= 1u << draw(&g->rng, g->nodes);
    pass(g, LIMIT_S * WK_SIM_S);
}

void gray_begin(struct world *w)
{
    struct gray g = { .world = w, .nodes = (unsigned)w->plan.nodes };

    world_rng(w, &g.rng, 'g', 0);
    if (w->plan.gray == GRAY_ON && g.nodes > 2)
        break_links(&g, (unsigned)draw(&g.rng, 2));
}

void gray_play(struct world *w)
{
    struct gray g = { .world = w, .nodes = (unsigned)w->plan.nodes };

    if (w->plan.gray != GRAY_ON || g.nodes < 3 || w->rule)
        return;
    world_rng(w, &g.rng, 'g', 1);
    /* No other fault may interfere: a death that still waits for a write, or a drawn stall. */
    for (unsigned i = 0; i < g.nodes; i++) {
        wk_sim_disk_stop_at(w->nodes[i]->host.disk, 0, false);
        w->nodes[i]->host.steady = true;
    }
    pass(&g, RESTART_S * WK_SIM_S);
    heal(&g);
    keep_three_replicas(&g);
    const uint64_t kind = draw(&g.rng, 32);

    if (kind == 0) {
        play_all_disks_slow(&g);
    } else if (kind == 6) {
        play_all_starved(&g);
    } else if (kind >= 24) {
        play_shared_defect(&g);
    } else if (kind > 6) {
        play_defect(&g);
    } else {
        if (kind <= 2)
            slow_one_disk(&g);
        if (kind >= 2)
            break_links(&g, kind == 5 ? 12 : 1);
        watch(&g);
    }
    if (!w->rule)
        heal(&g);
}
