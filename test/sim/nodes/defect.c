#include "defect.h"

#include "node.h"

#define SLOW_US 300000
#define PACKET_BYTES 1400

static void set_links(const struct defect *d, bool bad)
{
    struct wk_sim_net *net = d->world->net;

    for (unsigned peer = 0; peer < NODES_MAX; peer++) {
        if (!(d->peers >> peer & 1))
            continue;
        if (d->manner == SLOW)
            wk_sim_net_impair(net, d->node, peer, bad ? SLOW_US : 0, 0);
        else if (d->manner == BY_SIZE)
            wk_sim_net_impair(net, d->node, peer, 0, bad ? PACKET_BYTES : 0);
        else
            (d->resets ? wk_sim_net_cut : wk_sim_net_mute)(net, d->node, peer, bad);
    }
}

/* until_us 0: the resource works. */
static void set(const struct defect *d, uint64_t until_us)
{
    struct wk_sim_host *h = &d->world->nodes[d->node]->host;
    const bool syncs = d->resource == WK_RESOURCE_SYNC;

    if (d->resource == DEFECT_LINK)
        set_links(d, until_us != 0);
    else if (d->resource == WK_RESOURCE_SHARDS)
        h->turns[d->shard].held_until = until_us;
    else if (d->manner != SLOW)
        *(syncs ? &h->syncs_held_until : &h->reads_held_until) = until_us;
    else if (until_us)
        *(syncs ? &h->sync_us : &h->read_us) = SLOW_US;
    else
        node_disk_speed(d->world->nodes[d->node], 0);
}

/* Of the phase that begins.  0: the fault has no such phase. */
static uint64_t phase_ms(struct defect *d)
{
    if (d->manner == FLAPPING)
        return d->acts ? 2500 + draw(&d->rng, 1500) : 500 + draw(&d->rng, 1000);
    if (d->manner == LOSSY)
        return d->acts ? 1500 + draw(&d->rng, 500) : 30 + draw(&d->rng, 100);
    if (d->acts)
        return 800;
    return d->manner == SLOW && d->resource == WK_RESOURCE_SHARDS ? 5 : 0;
}

static void turn(struct wk_timer *t)
{
    struct defect *d = WK_CONTAINER(t, struct defect, turn);
    uint64_t us;

    do
        d->acts = !d->acts;
    while (!(us = phase_ms(d) * WK_SIM_MS));
    set(d, d->acts ? d->world->time.now_us + us + 1 : 0);
    wk_sim_arm(&d->world->time, t, us);
}

static const char *const resources[] = { "syncs", "reads", "thread", "link" };
static const char *const manners[] = { "hung", "slow", "lossy", "flapping", "by size" };

static void draw_defect(struct defect *d, struct world *w)
{
    const unsigned nodes = (unsigned)w->plan.nodes;

    *d = (struct defect){ .world = w, .turn.fire = turn };
    world_rng(w, &d->rng, 'd', 0);
    d->resource =
        draw(&d->rng, 5) < 2 ? DEFECT_LINK : (enum wk_resource)draw(&d->rng, WK_RESOURCES);
    d->manner = (enum manner)draw(&d->rng, d->resource == DEFECT_LINK ? MANNERS : BY_SIZE);
    d->node = (unsigned)draw(&d->rng, nodes);
    d->shard = (unsigned)draw(&d->rng, w->plan.shards);
    if (d->resource == DEFECT_LINK) {
        /* A node whose links are all down is as good as dead, which is an ordinary fault. */
        d->all_links = d->manner != HUNG && draw(&d->rng, 2);
        d->resets = d->manner != LOSSY && !d->all_links && draw(&d->rng, 2);
        d->peers = d->all_links ? (1U << nodes) - 1 - (1U << d->node)
                                : 1U << (d->node + 1 + draw(&d->rng, nodes - 1)) % nodes;
    }
}

void defect_begin(struct defect *d, struct world *w)
{
    draw_defect(d, w);
    world_trace(w, "gray: %s of n%u %s, shard %u, peers %#x", resources[d->resource], d->node + 1,
                manners[d->manner], d->shard, d->peers);
    turn(&d->turn);
}

void defect_begin_shared(struct defect all[NODES_MAX], struct world *w)
{
    const unsigned nodes = (unsigned)w->plan.nodes;
    struct defect drawn;

    draw_defect(&drawn, w);
    const bool in_step = draw(&drawn.rng, 2);

    drawn.resets = drawn.manner != LOSSY && draw(&drawn.rng, 2);
    world_trace(w, "gray: %s of all nodes %s, shard %u%s%s", resources[drawn.resource],
                manners[drawn.manner], drawn.shard, in_step ? ", in step" : "",
                drawn.resets ? ", with resets" : "");
    for (unsigned i = 0; i < nodes; i++) {
        all[i] = drawn;
        all[i].node = i;
        all[i].peers = (1U << nodes) - (2U << i); /* each link once */
        if (!in_step)
            world_rng(w, &all[i].rng, 'd', i + 1);
        turn(&all[i].turn);
    }
}

void defect_end(struct defect *d)
{
    wk_sim_disarm(&d->world->time, &d->turn);
    set(d, 0);
    *d = (struct defect){ 0 };
}
