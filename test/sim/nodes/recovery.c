/* A cluster of two, three or five nodes loses some of them, once or twice in a run.
 *
 * Before the loss, a survivor may lag or become lossy, and the members may be changing.  The
 * operator then runs the command that the outlook of `status` names.  It may be interrupted at any
 * of its steps, or meet a second one.  The lost nodes stay away, wait empty, serve among
 * themselves, or return with their old directories.
 *
 * What must hold:
 *   - The command refuses a list that has a living node, or lacks a lost one.
 *   - Of two commands at once, at most one succeeds.
 *   - All slots serve within a minute of its success, and have one new content epoch.
 *   - Every acknowledged write that a survivor had is kept, and no number is given twice
 *     (ledger.h).
 *   - An old directory stops when it meets a recovered member, and never stops one.
 *   - Empty nodes join, and all replicas end whole and equal. */
#include "recovery.h"

#include <stdlib.h>

#include "cluster/force.h"
#include "controller.h"
#include "im/changes.h"
#include "ledger.h"

#define SERVES_S 60
#define SETTLES_S 300
#define TRIES 6

enum step { CLAIMED, ADOPTED, SOME_FORCED, ALL_FORCED, CONTROLLER_BEGUN, STEPS };
_Static_assert(STEPS == sizeof(((struct tally *)0)->interrupted) / sizeof(uint64_t), "one each");

struct command {
    bool runs;
    struct wkim_error result;
    uint32_t slots; /* of its plan, a bit for each */
};

static struct disaster {
    struct world *world;
    struct wk_rng rng;
    uint32_t lost, empty;        /* a bit for each node; the empty ones have their old disk aside */
    uint32_t recovered, damaged; /* slots */
    uint64_t era, epoch;         /* before the loss */
    enum step until;
    struct command first, second;
} d;

static bool recovery_chance(uint64_t one_of)
{
    return draw(&d.rng, one_of) == 0;
}

static struct node *recovery_draw_node(uint32_t among)
{
    for (;;) {
        const uint64_t i = draw(&d.rng, d.world->plan.nodes);

        if (among >> i & 1)
            return d.world->nodes[i];
    }
}

#define EACH(n, among)                                                                             \
    for (struct node *const *at = d.world->nodes, *(n); at < d.world->nodes + d.world->plan.nodes; \
         at++)                                                                                     \
        if (((n) = *at), (among) >> ((n)->id - 1) & 1)

/* ---- what holds at every moment -------------------------------------------------------------- */

static bool recovery_watch(struct world *w)
{
    EACH(n, ~d.lost)
    {
        if (n->host.up &&
            (wk_cluster_is_outdated(n->host.cluster) || wk_control_is_out(n->controller)))
            world_fail(w, "stopped", "the survivor n%u counts as outdated or removed", n->id);
    }
    return false;
}

static void recovery_pass(uint64_t ms_max)
{
    (void)world_run(d.world, (1 + draw(&d.rng, ms_max)) * WK_SIM_MS, recovery_watch);
}

static void recovery_await(bool (*cond)(struct world *w), uint64_t seconds, const char *what)
{
    if (!world_run(d.world, seconds * WK_SIM_S, cond))
        world_fail(d.world, "liveness", "%s within %llu s", what, (unsigned long long)seconds);
    (void)recovery_watch(d.world);
}

static void recovery_cut(uint32_t side, bool cut)
{
    for (unsigned a = 0; a < d.world->plan.nodes; a++)
        for (unsigned b = 0; b < a; b++)
            if ((side >> a & 1) != (side >> b & 1))
                wk_sim_net_cut(d.world->net, a, b, cut);
}

static void recovery_end(uint32_t nodes)
{
    EACH(n, nodes)
    {
        node_end(n, recovery_chance(2) ? NODE_LOSES_POWER : NODE_IS_KILLED,
                 (enum wk_sim_cut)draw(&d.rng, 3));
    }
}

static void recovery_start(uint32_t nodes)
{
    EACH(n, nodes)
    {
        if (!n->host.up)
            node_start(n);
    }
}

/* Their other disks, which at first are empty. */
static void recovery_swap(uint32_t nodes)
{
    recovery_end(nodes);
    EACH(n, nodes)
    {
        node_swap_disk(n);
    }
    d.empty ^= nodes;
}

/* ---- the loss -------------------------------------------------------------------------------- */

static void recovery_change_members(void)
{
    static const uint8_t ops[] = { WK_MEMBERS_REPLICAS, WK_MEMBERS_LEAVE, WK_MEMBERS_MOVE };
    const struct wk_members_command c = { .op = ops[draw(&d.rng, sizeof(ops))],
                                          .replicas = 1 + 2 * (uint32_t)draw(&d.rng, 3),
                                          .slot = (uint32_t)draw(&d.rng, d.world->plan.slots),
                                          .node = recovery_draw_node(~0U)->id,
                                          .to = recovery_draw_node(~0U)->id };

    controller_change(recovery_draw_node(~0U), &c);
}

static void recovery_damage(struct node *n)
{
    node_end(n, NODE_STOPS, WK_SIM_CUT_KEEP);
    for (uint32_t slot = 0; slot < d.world->plan.slots; slot++) {
        if (recovery_chance(3))
            continue;
        ledger_damage(d.world->ledger, n, slot);
        d.damaged |= 1U << slot;
    }
    node_start(n);
}

static void recovery_lose(void)
{
    const uint64_t nodes = d.world->plan.nodes;
    const int count = nodes == 5 ? 2 + (int)draw(&d.rng, 3) : (int)nodes - 1;
    uint32_t lost = 0;

    while (__builtin_popcount(lost) < count)
        lost |= 1U << draw(&d.rng, nodes);
    const uint32_t lagging = recovery_chance(3) ? 0 : 1U << (recovery_draw_node(~lost)->id - 1);

    for (uint64_t changes = draw(&d.rng, 3); changes > 0; changes--) {
        recovery_change_members();
        recovery_pass(changes > 1 ? 6000 : 300);
    }
    recovery_cut(lagging, true);
    recovery_pass(lagging && !recovery_chance(3) ? 7000 : 1500);
    if (recovery_chance(3)) { /* it may be copying when they die */
        recovery_cut(lagging, false);
        recovery_pass(400);
    }
    ledger_begin_loss(d.world->ledger);
    d.lost = lost;
    recovery_end(recovery_chance(3) ? ~0U : lost);
    recovery_cut(lagging, false);
    recovery_start(~lost);
    ledger_trust(d.world->ledger, true);
    recovery_pass(3000);
    EACH(n, ~lost)
    {
        if (recovery_chance(4))
            recovery_damage(n);
    }
    recovery_swap(lost & (uint32_t)draw(&d.rng, recovery_chance(2) ? 32 : 1));
    recovery_start(d.empty);
}

/* ---- the operator ---------------------------------------------------------------------------- */

static void recovery_answered(void *user, const struct wkim_error *result, wkim_slice plan)
{
    struct command *c = user;
    const char *at = (const char *)plan.p, *end = at + plan.n;

    world_trace(d.world, "the command ends: %s %s %.*s", wkim_err_name(result->code), result->text,
                (int)plan.n, plan.n ? at : "");
    *c = (struct command){ .result = *result };
    while (plan.n && (at = memmem(at, (size_t)(end - at), "\"slot\":", strlen("\"slot\":"))))
        c->slots |= 1U << strtoul(at += strlen("\"slot\":"), NULL, 10);
    d.recovered |= c->slots;
}

static void recovery_give(struct command *c, uint32_t named, bool lossy, bool dry_run)
{
    const struct node *to = recovery_draw_node(~d.lost);
    struct wk_recovery_request request = { .lossy = lossy,
                                           .dry_run = dry_run,
                                           .epoch = wk_clock_wall_ms(&to->host.clock),
                                           .done = recovery_answered,
                                           .user = c };

    EACH(n, named)
    {
        wk_node_set_add(&request.named, n->id);
    }
    world_trace(d.world, "n%u is to recover without %#x, lossy %d, dry %d", to->id, named, lossy,
                dry_run);
    *c = (struct command){ .runs = true };
    if (wk_control_recover(to->controller, &request) != WKIM_OK)
        abort();
}

static bool recovery_has_answers(struct world *w)
{
    return recovery_watch(w) || (!d.first.runs && !d.second.runs);
}

static int recovery_run(uint32_t named, bool lossy, bool dry_run)
{
    recovery_give(&d.first, named, lossy, dry_run);
    recovery_await(recovery_has_answers, SERVES_S, "the command does not end");
    return d.first.result.code;
}

static bool recovery_survivors_serve(struct world *w)
{
    bool serve = !recovery_watch(w);

    EACH(n, ~d.lost)
    {
        serve &= controller_serves_all(n);
    }
    return serve;
}

static bool recovery_has_reached_step(struct world *w)
{
    uint32_t forced = 0;
    bool reached[STEPS] = { false };

    EACH(n, ~d.lost)
    {
        const struct wk_cluster *c = n->host.cluster;

        reached[CLAIMED] |= n->controller->claim.until_ms > n->controller->home->now_ms;
        reached[ADOPTED] |= wk_era(wk_control_m(n->controller)->version) > d.era;
        reached[CONTROLLER_BEGUN] |= wk_era(wk_slot_at(c, WK_SLOT_CONTROL)->applied_term) > d.era;
        for (uint32_t slot = 0; slot < w->plan.slots; slot++)
            forced |= (uint32_t)(wk_slot_at(c, slot)->trouble.code == WKIM_EAGAIN) << slot;
    }
    reached[SOME_FORCED] = forced != 0;
    reached[ALL_FORCED] = forced && (forced & d.recovered) == d.recovered;
    w->count.interrupted[d.until] += reached[d.until] && d.first.runs;
    return reached[d.until] || !d.first.runs;
}

/* Meanwhile the lost nodes may be back for a moment. */
static void recovery_interrupt(void)
{
    const uint32_t one = 1U << (recovery_draw_node(~d.lost)->id - 1);

    d.until = (enum step)draw(&d.rng, STEPS);
    recovery_await(recovery_has_reached_step, SERVES_S, "the command takes no step");
    world_trace(d.world, "the command is interrupted at step %d", d.until);
    recovery_end(recovery_chance(2) ? one : ~d.lost);
    recovery_pass(500);
    recovery_start(~d.lost);
    if (!recovery_chance(3))
        return;
    ledger_trust(d.world->ledger, false);
    recovery_start(d.lost & ~d.empty);
    recovery_pass(3000);
    recovery_end(d.lost & ~d.empty);
    ledger_trust(d.world->ledger, true);
}

static void recovery_try_wrong_lists(bool lossy)
{
    const uint32_t living = 1U << (recovery_draw_node(~d.lost)->id - 1);
    const uint32_t too_few = d.lost & (d.lost - 1);

    if (recovery_run(d.lost | living, lossy, false) != WKIM_EDENIED ||
        (too_few && recovery_run(too_few, lossy, false) != WKIM_EDENIED) ||
        (lossy && recovery_run(d.lost, false, false) != WKIM_EDENIED))
        world_fail(d.world, "refusal", "a wrong command is not refused: %s", d.first.result.text);
}

static bool recovery_loss_is_noticed(struct world *w)
{
    bool noticed = true;

    EACH(n, ~d.lost)
    {
        for (struct node *const *other = w->nodes; other < w->nodes + w->plan.nodes; other++)
            noticed &= (*other)->host.up || !wk_cluster_linked(n->host.cluster, (*other)->id);
    }
    return noticed;
}

/* False: no survivor advises a recovery. */
static bool recovery_follow_advice(bool is_first)
{
    recovery_await(recovery_loss_is_noticed, SERVES_S, "a link to a lost node stays");
    (void)world_run(d.world, 10 * WK_SIM_S, recovery_watch);
    const struct wk_recovery_outlook o =
        wk_control_outlook(recovery_draw_node(~d.lost)->controller);
    const bool lossy = o.verdict == WK_RECOVERY_NEEDS_LOSSY;
    uint32_t named = 0;

    world_trace(d.world, "the outlook is %d: %s", o.verdict, o.refusal.text);
    if (!wk_outlook_lacks_majority(&o) || d.world->rule)
        return false;
    EACH(n, ~0U)
    {
        named |= (uint32_t)wk_node_set_has(&o.named, n->id) << (n->id - 1);
    }
    if (named & ~d.lost || recovery_run(named, lossy, true) != WKIM_OK)
        world_fail(d.world, "advice", "%#x is advised, and then: %s", named, d.first.result.text);
    if (is_first && named == d.lost && recovery_chance(4))
        recovery_try_wrong_lists(lossy);
    EACH(n, ~d.lost)
    {
        ledger_keep_those_of(d.world->ledger, n);
    }
    const uint64_t how = draw(&d.rng, is_first ? 4 : 8);

    recovery_give(&d.first, named, lossy, false);
    if (how < 2) {
        recovery_interrupt();
    } else if (how == 2) {
        recovery_pass(recovery_chance(2) ? 2 : 150);
        recovery_give(&d.second, named, lossy, false);
    }
    recovery_await(recovery_has_answers, SERVES_S, "the command does not end");
    const int successes = (d.first.result.code == WKIM_OK) + (how == 2 && !d.second.result.code);

    if (successes > 1)
        world_fail(d.world, "two at once", "both commands succeed");
    if (how >= 2 && !successes)
        world_fail(d.world, "advice", "the advised command fails: %s", d.first.result.text);
    if (how >= 2)
        recovery_await(recovery_survivors_serve, SERVES_S, "not all slots serve");
    d.world->count.rivals += how == 2;
    d.world->count.emptied += lossy;
    return true;
}

/* ---- the lost nodes -------------------------------------------------------------------------- */

static bool recovery_has_begun_era(void)
{
    return wk_era(wk_control_m(recovery_draw_node(~d.lost)->controller)->version) > d.era;
}

/* They may have a majority of their own, and then give up the survivors. */
static void recovery_serve_apart(void)
{
    const struct wk_members_command discard = { .op = WK_MEMBERS_REMOVE,
                                                .force = true,
                                                .node = recovery_draw_node(~d.lost)->id };

    recovery_cut(d.lost, true);
    recovery_start(d.lost);
    recovery_pass(12000);
    controller_change(recovery_draw_node(d.lost), &discard);
    recovery_pass(2000);
    recovery_cut(d.lost, false);
    d.world->count.returned_together += controller_serves_all(recovery_draw_node(d.lost));
}

static bool recovery_old_ones_have_stopped(struct world *w)
{
    bool stopped = !recovery_watch(w);

    EACH(n, d.lost & ~d.empty)
    {
        stopped &= !n->host.up || wk_cluster_is_outdated(n->host.cluster);
    }
    return stopped;
}

static void recovery_return_old_ones(void)
{
    ledger_trust(d.world->ledger, false);
    if (!d.empty && recovery_chance(2))
        recovery_serve_apart();
    else
        recovery_start(1U << (recovery_draw_node(d.lost & ~d.empty)->id - 1));
    recovery_await(recovery_old_ones_have_stopped, 5, "an old directory is not stopped");
    recovery_end(d.lost & ~d.empty);
    ledger_trust(d.world->ledger, true);
    recovery_await(recovery_survivors_serve, SERVES_S, "an old directory has stopped slots");
    d.world->count.returned++;
}

/* As `status` advises, an empty node proceeds if no group lacks its majority. */
static bool recovery_is_settled(struct world *w)
{
    EACH(n, d.lost)
    {
        if (wk_control_outlook(n->controller).verdict == WK_RECOVERY_NEEDLESS)
            wk_control_proceed(n->controller, WK_CONTROL_WAITS_FOR_OLD_DATA);
    }
    return recovery_watch(w) || controller_is_settled(w);
}

static void recovery_settle(void)
{
    for (int tries = 0; tries < SETTLES_S / 10; tries++) {
        const struct node *n = recovery_draw_node(~d.lost);
        const struct wk_members *m = wk_control_m(n->controller);

        for (uint32_t i = 0; m && i < m->n_nodes; i++)
            if (m->nodes[i].state == WK_MEMBERS_LEAVING)
                controller_change(
                    d.world->nodes[n->id - 1],
                    &(struct wk_members_command){ .op = WK_MEMBERS_STAY, .node = m->nodes[i].id });
        if (world_run(d.world, 10 * WK_SIM_S, recovery_is_settled) || d.world->rule)
            return;
    }
    world_fail(d.world, "liveness", "the replica count does not return");
}

static void recovery_return_after_successor(void)
{
    const uint32_t one = 1U << (recovery_draw_node(d.lost)->id - 1);

    recovery_swap(one);
    recovery_start(one);
    recovery_await(recovery_old_ones_have_stopped, 10, "a replaced directory is not stopped");
    recovery_swap(one);
    recovery_start(one);
    recovery_settle();
}

static void recovery_check_epoch(void)
{
    const uint64_t wanted = wk_control_m(d.world->nodes[0]->controller)->epoch;

    if (d.recovered && wanted <= d.epoch)
        world_fail(d.world, "epoch", "slots have lost writes, and the content epoch stays");
    d.epoch = wanted;
    EACH(n, ~0U)
    {
        for (uint32_t slot = 0; slot < d.world->plan.slots; slot++) {
            uint64_t epoch = wanted;

            if (wk_cluster_slot(n->host.cluster, slot)->open)
                (void)im_epoch_get(wk_sim_store_of(n->host.store), slot, &epoch);
            if (epoch != wanted)
                world_fail(d.world, "epoch", "slot %u has another content epoch on n%u", slot,
                           n->id);
        }
    }
}

/* ---- the run --------------------------------------------------------------------------------- */

static void recovery_play_once(void)
{
    struct world *w = d.world;

    d.era = wk_era(wk_control_m(w->nodes[0]->controller)->version);
    d.recovered = d.damaged = 0;
    ledger_pause(w->ledger, false);
    recovery_pass(3000);
    recovery_lose();
    for (int tries = 0; recovery_follow_advice(tries == 0); tries++)
        if (tries == TRIES)
            world_fail(w, "liveness", "a recovery is still advised");
    if (w->rule)
        return;
    const bool recovered = recovery_has_begun_era();

    w->count.recoveries += recovered;
    if (!recovered) /* an interrupted command has only made its plan */
        d.recovered = 0;
    if (recovered && d.lost != d.empty && !recovery_chance(3))
        recovery_return_old_ones();
    recovery_swap(d.lost & ~d.empty);
    recovery_start(d.lost);
    recovery_pass(3000);
    ledger_pause(w->ledger, true);
    recovery_settle();
    if (recovered && recovery_chance(3))
        recovery_return_after_successor();
    if (w->rule)
        return;
    ledger_check(w->ledger, d.recovered | d.damaged);
    recovery_check_epoch();
    EACH(n, d.lost)
    {
        node_drop_spare_disk(n);
    }
    d.lost = d.empty = 0;
}

void recovery_play(struct world *w)
{
    d = (struct disaster){ .world = w };
    world_rng(w, &d.rng, 'R', 0);
    w->ledger = ledger_new(w);
    w->merges = true;
    recovery_start(~0U);
    recovery_settle();
    for (uint64_t losses = 1 + draw(&d.rng, 2); losses > 0 && !w->rule; losses--)
        recovery_play_once();
    if (w->rule)
        controller_trace(w);
}

const char *recovery_missed(const struct tally *sum)
{
    for (int step = 0; step < STEPS; step++)
        if (!sum->interrupted[step])
            return "an interruption at each step";
    if (!sum->given_up || !sum->lossy || !sum->emptied)
        return "lost writes, lossy survivors and slots without a replica";
    if (!sum->rivals || !sum->returned || !sum->returned_together)
        return "two commands at once, and lost nodes that return";
    return NULL;
}
