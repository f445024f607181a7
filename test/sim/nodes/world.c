#include "world.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include "base/hash.h"
#include "book.h"
#include "client.h"
#include "clock.h"
#include "controller.h"
#include "fault.h"
#include "gray.h"
#include "ledger.h"
#include "live.h"
#include "merge.h"
#include "planner.h"
#include "quiet.h"
#include "recovery.h"
#include "refusals.h"
#include "replicas.h"

#define HEAL_S 120 /* by then everybody is served again and all replicas are equal */

/* ---- chance ---------------------------------------------------------------------------------- */

void world_rng(const struct world *w, struct wk_rng *r, char kind, uint64_t number)
{
    const uint64_t of[] = { w->plan.seed, (uint64_t)kind, number };

    wk_rng_seed(r, wk_hash64(of, sizeof(of), 1));
}

uint64_t draw(struct wk_rng *r, uint64_t n)
{
    return wk_rng_below(r, n);
}

static void plan_number(uint64_t *p, uint64_t drawn)
{
    if (!*p)
        *p = drawn;
}

void plan_draw(struct plan *p)
{
    const struct world w = { .plan = *p };
    struct wk_rng r;

    world_rng(&w, &r, 'p', 0);
    if (p->recover == RECOVER_ON) {
        plan_number(&p->nodes, (uint64_t[]){ 2, 3, 5, 5 }[p->seed % 4]);
        plan_number(&p->shards, 1 + draw(&r, 2));
        plan_number(&p->slots, 2 + draw(&r, 4));
        p->moves = 1;
        return;
    }
    if (p->merge == MERGE_ON) {
        plan_number(&p->nodes, p->seed % 8 == 7 ? 5 : 3);
        plan_number(&p->slots, 1 + p->seed % 3);
        plan_number(&p->clients, 1);
        plan_number(&p->length, 500);
        plan_number(&p->moves, 1);
    }
    plan_number(&p->nodes, draw(&r, 3) ? 3 : 1);
    plan_number(&p->shards, 1 + draw(&r, 3));
    plan_number(&p->slots, 1 + draw(&r, draw(&r, 4) ? 4 : 12));
    plan_number(&p->clients, 1 + draw(&r, 8));
    plan_number(&p->channels, 1 + draw(&r, 5));
    plan_number(&p->faults, draw(&r, 12) ? 1 + draw(&r, 24) : 1);
    plan_number(&p->length, 500 + draw(&r, 10000));
    plan_number(&p->moves, p->seed % 3 == 2 ? 2 : 1);
}

/* ---- time ------------------------------------------------------------------------------------ */

/* Until cond holds, for at most so long; false: it does not. */
bool world_run(struct world *w, uint64_t us, bool (*cond)(struct world *w))
{
    const uint64_t until = w->time.now_us + us;

    while (!w->rule && !(cond && cond(w))) {
        if (!wk_sim_step(&w->time, until))
            return !cond;
    }
    return !w->rule;
}

/* ---- what is told ---------------------------------------------------------------------------- */

void world_note(struct world *w, uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t v[] = { w->time.now_us, a, b, c };

    w->hash = wk_hash64(v, sizeof(v), w->hash);
}

void world_trace(const struct world *w, const char *fmt, ...)
{
    va_list ap;

    if (!w->trace)
        return;
    printf("%10.3f ", (double)w->time.now_us / 1000);
    va_start(ap, fmt);
    vprintf(fmt, ap);
    va_end(ap);
    putchar('\n');
}

void world_fail(struct world *w, const char *rule, const char *fmt, ...)
{
    va_list ap;

    if (w->rule)
        return;
    w->rule = rule;
    va_start(ap, fmt);
    vsnprintf(w->why, sizeof(w->why), fmt, ap);
    va_end(ap);
    world_trace(w, "FAILED %s: %s", rule, w->why);
}

/* ---- the run --------------------------------------------------------------------------------- */

static void world_linked(void *user, uint16_t from, uint16_t to, uint32_t link)
{
    struct world *w = user;

    if (link > w->count.links)
        w->count.links = link;
    world_trace(w, "n%u hears of link %u to n%u", from, link, to);
}

static void world_refused(void *user, uint16_t from, uint16_t to, int code)
{
    world_fail(user, "frames", "n%u cannot take a frame of n%u: %s", to, from, wkim_err_name(code));
}

static struct wk_sim_net *world_net(struct world *w)
{
    struct wk_sim_net_options o = {
        .admits = controller_admits, .linked = world_linked, .refused = world_refused, .user = w
    };

    for (; o.count < w->plan.nodes; o.count++)
        o.hosts[o.count] = &w->nodes[o.count]->host;
    world_rng(w, &o.rng, 'l', 0);
    return wk_sim_net_new(&w->time, &o);
}

struct world *world_new(const struct plan *p, bool trace)
{
    struct world *w = wk_sim_must(calloc(1, sizeof(*w)));

    w->plan = *p;
    w->trace = trace;
    wk_timers_init(&w->time.timers);
    w->book = book_new(w);
    refusals_watch(w->book);
    w->replicas = replicas_new(w);
    w->quiet = quiet_new();
    for (unsigned i = 0; i < p->nodes; i++)
        w->nodes[i] = node_new(w, (uint16_t)(i + 1));
    w->net = world_net(w);
    for (unsigned i = 0; i < p->clients; i++)
        w->clients[i] = client_new(w, i);
    w->planner = planner_new(w);
    w->faults = faults_new(w);
    w->live = live_new(w);
    w->clock_fault = clock_fault_new(w);
    return w;
}

/* The end of a node looks at the others and arms timers, so nothing is freed before all ended. */
void world_free(struct world *w)
{
    for (unsigned i = 0; i < w->plan.nodes; i++)
        node_end(w->nodes[i], NODE_IS_KILLED, WK_SIM_CUT_KEEP);
    wk_timers_fini(&w->time.timers);
    for (unsigned i = 0; i < w->plan.nodes; i++)
        node_free(w->nodes[i]);
    for (unsigned i = 0; i < w->plan.clients; i++)
        client_free(w->clients[i]);
    ledger_free(w->ledger);
    planner_free(w->planner);
    faults_free(w->faults);
    free(w->clock_fault);
    free(w->live);
    wk_sim_net_free(w->net);
    replicas_free(w->replicas);
    quiet_free(w->quiet);
    refusals_watch(NULL);
    book_free(w->book);
    free(w);
}

static bool world_rests(struct world *w)
{
    for (unsigned i = 0; i < w->plan.clients; i++) {
        if (!client_rests(w->clients[i]))
            return false;
    }
    return replicas_even(w);
}

static bool world_is_quiet(struct world *w)
{
    return quiet_is_complete(w) && world_rests(w);
}

static void world_tell_unrest(struct world *w)
{
    for (unsigned i = 0; i < w->plan.clients; i++)
        client_tell_unrest(w->clients[i]);
    replicas_tell_uneven(w);
}

bool world_play(struct world *w)
{
    if (w->plan.recover == RECOVER_ON) {
        recovery_play(w);
        return !w->rule;
    }
    for (unsigned i = 0; i < w->plan.nodes; i++)
        node_start(w->nodes[i]);
    gray_begin(w);
    (void)world_run(w, w->plan.length * WK_SIM_MS, NULL);
    w->calm = true;
    world_trace(w, "all is healed");
    faults_heal(w);
    if (!world_run(w, HEAL_S * WK_SIM_S, world_rests))
        world_tell_unrest(w);
    live_finish(w);
    if (clock_goes_wrong(w) && world_run(w, 6 * WK_SIM_S, NULL))
        clock_check(w);
    if (!w->rule && !world_run(w, HEAL_S * WK_SIM_S, world_is_quiet))
        world_fail(w, "quiet", "an idle group does not become quiet");
    for (unsigned i = 0; i < w->plan.nodes && !w->rule; i++)
        book_compare(w->book, w->nodes[i]);
    if (!w->rule)
        book_compare_order(w->book);
    gray_play(w);
    merge_play(w);
    return !w->rule;
}
