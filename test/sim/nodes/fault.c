#include "fault.h"
#include <stdlib.h>
#include "clock.h"
#include "merge.h"
#include "node.h"
#include "places.h"
#include "quiet.h"

struct fault {
    struct world *world;
    struct wk_timer begin, end;
    struct wk_post post; /* to a shard of the node, about the slot */
    uint32_t slot;
    struct wk_rng rng;
    const struct kind *kind;
    struct node *node, *other; /* other: of a link; the same without others */
    uint64_t amount;
    uint64_t length_us;
};

/* ---- processes ------------------------------------------------------------------------------- */

static void kill_node(struct fault *f)
{
    node_end(f->node, NODE_IS_KILLED, WK_SIM_CUT_KEEP);
}

static void cut_power(struct fault *f)
{
    node_end(f->node, NODE_LOSES_POWER, (enum wk_sim_cut)(f->amount % 3));
}

static void cut_all_power(struct fault *f)
{
    for (unsigned i = 0; i < f->world->plan.nodes; i++) {
        node_end(f->world->nodes[i], NODE_LOSES_POWER, (enum wk_sim_cut)(f->amount % 3));
        node_start_later(f->world->nodes[i], f->length_us);
    }
}

/* Another disk may go when nobody needs this one any more. */
static void lose_disk(struct fault *f)
{
    if (!places_move(f->world) || !places_full(f->world))
        return;
    node_end(f->node, NODE_LOSES_POWER, WK_SIM_CUT_KEEP);
    node_renew(f->node);
}

static void leave_slot(struct fault *f)
{
    f->slot = (uint32_t)(f->amount % f->world->plan.slots);
    if (places_move(f->world) && !f->world->leaves[f->slot])
        f->world->leaves[f->slot] = 1u << (f->node->id - 1);
}

static void enter_slot(struct fault *f)
{
    f->world->leaves[f->slot] &= ~(1u << (f->node->id - 1));
}

static void start_node(struct fault *f)
{
    if (!f->node->host.up)
        node_start_later(f->node, 1);
}

static void stop_node(struct fault *f)
{
    node_stop(f->node);
}

static void run_hand_over(struct wk_shard *sh, struct wk_post *p)
{
    const struct fault *f = WK_CONTAINER(p, struct fault, post);
    (void)sh;

    (void)wk_slot_hand_over(wk_cluster_slot(f->node->host.cluster, f->slot),
                            f->other == f->node ? 0 : f->other->id);
}

/* Of the first slot from a drawn one on that the node leads. */
static void hand_over(struct fault *f)
{
    const struct node *n = f->node;
    const uint32_t slots = (uint32_t)f->world->plan.slots;

    for (uint32_t i = 0; n->host.up && i < slots; i++) {
        f->slot = (uint32_t)(f->amount + i) % slots;
        if (wk_cluster_leader(n->host.cluster, f->slot) != n->id)
            continue;
        f->post.run = run_hand_over;
        wk_shard_post(wk_cluster_shard_of(n->host.cluster, f->slot), &f->post);
        return;
    }
}

#define PAUSE_MAX_US (60 * WK_SIM_S) /* healing does not end a pause */

/* Often so long that the others choose another leader. */
static void pause_node(struct fault *f)
{
    const uint64_t us = f->length_us + f->amount % 3 * WK_SIM_S;

    f->node->host.paused_until = f->world->time.now_us + (us < PAUSE_MAX_US ? us : PAUSE_MAX_US);
}

static void step_wall_clock(struct fault *f)
{
    if (clock_goes_wrong(f->world)) /* one wrong clock is all that its rules allow */
        return;
    f->world->clocks_stepped = true;
    f->node->host.wall_ms += (int64_t)(f->amount % 7200000) - 3600000;
}

/* ---- disks ----------------------------------------------------------------------------------- */

/* In the middle of what the node writes next. */
static void die_at_write(struct fault *f)
{
    if (f->node->host.up)
        wk_sim_disk_stop_at(f->node->host.disk,
                            wk_sim_disk_ops(f->node->host.disk) + 1 + f->amount % 30,
                            f->amount / 30 % 2);
}

static void die_in_flush(struct fault *f)
{
    f->node->dies_in_flush = true;
}

static void fail_writes(struct fault *f)
{
    wk_sim_disk_fail_ops(f->node->host.disk,
                         wk_sim_disk_ops(f->node->host.disk) + 1 + f->amount % 5,
                         1 + f->amount / 5 % 20);
}

static void fail_syncs(struct fault *f)
{
    wk_sim_disk_fail_syncs(f->node->host.disk, 1 + f->amount % 4);
}

static void fail_reads(struct fault *f)
{
    wk_sim_disk_fail_reads(f->node->host.disk, 1 + f->amount % 4);
}

static void fill_disk(struct fault *f)
{
    wk_sim_disk_space(f->node->host.disk, f->amount % 20000);
}

static void empty_disk(struct fault *f)
{
    wk_sim_disk_space(f->node->host.disk, UINT64_MAX);
}

static void slow_disk(struct fault *f)
{
    node_disk_speed(f->node, 1000 + f->amount % 300000);
}

static void fast_disk(struct fault *f)
{
    node_disk_speed(f->node, 0);
}

static int store_code(const struct fault *f)
{
    static const int codes[] = { WKIM_EIO, WKIM_ENOSPC, WKIM_ENOMEM };
    return codes[f->amount % 3];
}

static void refuse_commits(struct fault *f)
{
    wk_sim_store_refuse_commits(f->node->host.store, store_code(f));
}

static void take_commits(struct fault *f)
{
    wk_sim_store_refuse_commits(f->node->host.store, WKIM_OK);
}

static void refuse_flushes(struct fault *f)
{
    wk_sim_store_refuse_flushes(f->node->host.store, store_code(f));
}

static void take_flushes(struct fault *f)
{
    wk_sim_store_refuse_flushes(f->node->host.store, WKIM_OK);
}

static void fail_rows(struct fault *f)
{
    wk_sim_store_fail_reads(f->node->host.store, 1 + f->amount % 20);
}

static void make_scarce(struct fault *f)
{
    f->node->host.scarce = true;
}

static void end_scarcity(struct fault *f)
{
    f->node->host.scarce = false;
}

/* ---- net ------------------------------------------------------------------------------------- */

static void cut_link(struct fault *f)
{
    if (f->other != f->node)
        wk_sim_net_cut(f->world->net, f->node->id - 1u, f->other->id - 1u, true);
}

static void join_link(struct fault *f)
{
    if (f->other != f->node)
        wk_sim_net_cut(f->world->net, f->node->id - 1u, f->other->id - 1u, false);
}

/* Several changes of members in a row, of which the other node hears nothing. */
static void shrink_slot(struct fault *f)
{
    struct world *w = f->world;

    f->slot = (uint32_t)(f->amount % w->plan.slots);
    if (!places_move(w) || w->leaves[f->slot])
        return;
    w->leaves[f->slot] = ((1u << w->plan.nodes) - 1) & ~(1u << (f->node->id - 1));
    cut_link(f);
}

/* Those who come back meet each other before they hear of the one that stayed. */
static void grow_slot(struct fault *f)
{
    f->world->leaves[f->slot] = 0;
    join_link(f);
    pause_node(f);
}

static void cut_off(struct fault *f, bool cut)
{
    for (unsigned i = 0; i < f->world->plan.nodes; i++) {
        if (i != f->node->id - 1u)
            wk_sim_net_cut(f->world->net, f->node->id - 1u, i, cut);
    }
}

static void cut_node_off(struct fault *f)
{
    cut_off(f, true);
}

static void join_node(struct fault *f)
{
    cut_off(f, false);
}

/* The node hears nobody, or nobody hears it, or both. */
static void mute(struct fault *f, bool on)
{
    for (unsigned i = 0; i < f->world->plan.nodes; i++) {
        if (i == f->node->id - 1u)
            continue;
        if (f->amount % 3 != 1)
            wk_sim_net_mute(f->world->net, f->node->id - 1u, i, on);
        if (f->amount % 3 != 2)
            wk_sim_net_mute(f->world->net, i, f->node->id - 1u, on);
    }
}

static void mute_node(struct fault *f)
{
    mute(f, true);
}

static void unmute_node(struct fault *f)
{
    mute(f, false);
}

static void slow_net(struct fault *f)
{
    f->world->was_slow = true;
    wk_sim_net_slow(f->world->net, 1000 + f->amount % 200000);
}

static void fast_net(struct fault *f)
{
    wk_sim_net_slow(f->world->net, 0);
}

static void lose_frames(struct fault *f)
{
    wk_sim_net_lossy(f->world->net, 1 + f->amount % 20);
}

static void keep_frames(struct fault *f)
{
    wk_sim_net_lossy(f->world->net, 0);
}

/* ---- all of them ----------------------------------------------------------------------------- */

#define KIND_PAUSE 5
static const struct kind {
    const char *name;
    void (*begin)(struct fault *f);
    void (*end)(struct fault *f); /* NULL: it ends by itself */
    enum { ANY, ALONE, MANY } nodes;
} kinds[] = {
    { "kill", kill_node, start_node, ANY },
    { "power cut", cut_power, start_node, ANY },
    { "power cut of all", cut_all_power, NULL, ANY },
    { "stop", stop_node, NULL, ANY },
    { "hand-over", hand_over, NULL, MANY },
    [KIND_PAUSE] = { "pause", pause_node, NULL, ANY },
    { "wall clock steps", step_wall_clock, NULL, ANY },
    { "death at a write", die_at_write, NULL, ANY },
    { "death in a flush", die_in_flush, NULL, ANY },
    { "failing writes", fail_writes, NULL, ANY },
    { "failing syncs", fail_syncs, NULL, ANY },
    { "failing reads", fail_reads, NULL, ANY },
    { "full disk", fill_disk, empty_disk, ANY },
    { "slow disk", slow_disk, fast_disk, ANY },
    { "store refuses commits", refuse_commits, take_commits, ANY },
    { "store refuses flushes", refuse_flushes, take_flushes, ANY },
    { "store fails reads", fail_rows, NULL, ANY },
    { "scarce disk", make_scarce, end_scarcity, ALONE },
    { "link cut", cut_link, join_link, MANY },
    { "node cut off", cut_node_off, join_node, MANY },
    { "node mute", mute_node, unmute_node, MANY },
    { "slow net", slow_net, fast_net, MANY },
    { "lost frames", lose_frames, keep_frames, MANY },
    /* With plan.moves: */
    { "lost disk", lose_disk, start_node, MANY },
    { "slot leaves a node", leave_slot, enter_slot, MANY },
    { "slot shrinks to one node", shrink_slot, grow_slot, MANY },
};
#define KINDS (sizeof(kinds) / sizeof(kinds[0]))
#define KINDS_OF_MOVES 3

/* Half of the faults hit who leads a slot. */
static void aim(struct fault *f)
{
    const struct node *n = f->node;

    if (draw(&f->rng, 2) || !n->host.up)
        return;
    const uint32_t slot = (uint32_t)draw(&f->rng, f->world->plan.slots);
    const uint16_t leader = wk_cluster_leader(n->host.cluster, slot);
    if (leader)
        f->node = f->world->nodes[leader - 1];
}

static void fault_begin(struct wk_timer *t)
{
    struct fault *f = WK_CONTAINER(t, struct fault, begin);

    aim(f);

    world_trace(f->world, "fault %u: %s, n%u n%u, %llu ms", (unsigned)(f - f->world->faults),
                f->kind->name, f->node->id, f->other->id,
                (unsigned long long)(f->length_us / WK_SIM_MS));
    f->world->count.faults++;
    f->world->count.quiet_faults += quiet_is_led_by(f->node);
    f->kind->begin(f);
    if (f->kind->end)
        wk_sim_arm(&f->world->time, &f->end, f->length_us);
}

static void fault_end(struct wk_timer *t)
{
    struct fault *f = WK_CONTAINER(t, struct fault, end);

    world_trace(f->world, "end of fault %u", (unsigned)(f - f->world->faults));
    f->kind->end(f);
}

/* Half of the kinds are left out of a run, so that each is met with few others, too. */
static const struct kind *draw_kind(const struct world *w, struct wk_rng *r)
{
    struct wk_rng mix;
    const struct kind *k;

    world_rng(w, &mix, 'k', 0);
    const uint64_t in = wk_rng_next(&mix) | 1u << draw(&mix, 3);
    const size_t n = w->plan.moves >= 2 ? KINDS : KINDS - KINDS_OF_MOVES;
    do {
        k = &kinds[draw(r, n)];
    } while (!(in >> (k - kinds) & 1) || k->nodes == (w->plan.nodes == 1 ? MANY : ALONE));
    return k;
}

struct fault *faults_new(struct world *w)
{
    struct fault *all = wk_sim_must(calloc(FAULTS_MAX, sizeof(*all)));

    for (uint64_t i = 0; i < w->plan.faults; i++) {
        struct fault *f = &all[i];
        f->world = w;
        f->begin.fire = fault_begin;
        f->end.fire = fault_end;
        world_rng(w, &f->rng, 'f', i);
        f->kind = draw_kind(w, &f->rng);
        f->node = w->nodes[draw(&f->rng, w->plan.nodes)];
        f->other = w->nodes[draw(&f->rng, w->plan.nodes)];
        f->amount = draw(&f->rng, 1u << 30);
        f->length_us = wk_sim_delay(&f->rng, (10u << draw(&f->rng, 10)) * WK_SIM_MS);
        const uint64_t at = draw(&f->rng, w->plan.length * WK_SIM_MS);
        if (!(w->plan.without >> i & 1))
            wk_sim_arm(&w->time, &f->begin, at);
    }
    return all;
}

void faults_again(struct world *w)
{
    for (uint64_t i = 0; i < w->plan.faults; i++) {
        struct fault *f = &w->faults[i];
        const uint64_t at = draw(&f->rng, MERGE_FAULTS_MS * WK_SIM_MS);

        if (i % 3 == 0) /* pauses once made replicas wait for each other in a circle */
            f->kind = &kinds[KIND_PAUSE];
        if (!(w->plan.without >> i & 1))
            wk_sim_arm(&w->time, &f->begin, at);
    }
}

void faults_free(struct fault *f)
{
    free(f);
}

void faults_heal(struct world *w)
{
    for (uint64_t i = 0; i < w->plan.faults; i++) {
        struct fault *f = &w->faults[i];
        wk_sim_disarm(&w->time, &f->begin);
        if (f->end.pos)
            f->kind->end(f);
        wk_sim_disarm(&w->time, &f->end);
    }
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        struct node *n = w->nodes[i];
        n->host.paused_until = 0;
        n->dies_in_flush = false;
        wk_sim_disk_fail_ops(n->host.disk, 0, 0);
        wk_sim_disk_fail_syncs(n->host.disk, 0);
        wk_sim_disk_fail_reads(n->host.disk, 0);
        wk_sim_store_fail_reads(n->host.store, 0);
        if (!n->host.up)
            node_start_later(n, WK_SIM_S);
    }
}
