#include "clock.h"
#include "merge.h"
#include "recovery.h"
#include <stdlib.h>

#define DAY_MS 86400000LL
#define AGE_S 480 /* longer than a run, shorter than any wrong offset */
#define CLOSE_MS 2000

struct clock_fault {
    struct wk_timer begin, end;
    struct node *node; /* NULL: no clock goes wrong */
    int64_t offset_ms;
    bool knew; /* it had stored the true time before */
};

bool clock_goes_wrong(const struct world *w)
{
    /* Retention would delete the rows of a merge, or of a recovery. */
    return w->plan.seed % 4 == 2 && w->plan.merge != MERGE_ON && w->plan.recover != RECOVER_ON;
}

struct im_retention clock_retention(const struct world *w)
{
    return (struct im_retention){
        .on = clock_goes_wrong(w), .batch = 8, .trim = 100, .scan_ms = 700, .keep.age_s = AGE_S
    };
}

static void fault_begin(struct wk_timer *t)
{
    struct clock_fault *f = WK_CONTAINER(t, struct clock_fault, begin);

    world_trace(f->node->world, "the clock of n%u is off by %lld ms", f->node->id,
                (long long)f->offset_ms);
    f->knew = f->node->last_time.time_us != 0;
    f->node->host.wall_ms = f->offset_ms;
}

static void fault_end(struct wk_timer *t)
{
    const struct clock_fault *f = WK_CONTAINER(t, struct clock_fault, end);

    world_trace(f->node->world, "the clock of n%u is right", f->node->id);
    f->node->host.wall_ms = 0;
}

struct clock_fault *clock_fault_new(struct world *w)
{
    static const int64_t offsets_ms[] = { 600000, 7200000, 60 * DAY_MS, 365 * DAY_MS };
    struct clock_fault *f = wk_sim_must(calloc(1, sizeof(*f)));
    const uint64_t length_us = w->plan.length * WK_SIM_MS;
    struct wk_rng r;

    if (!clock_goes_wrong(w))
        return f;
    world_rng(w, &r, 'w', 0);
    f->node = w->nodes[draw(&r, w->plan.nodes)];
    f->offset_ms = offsets_ms[draw(&r, 4)];
    f->offset_ms *= draw(&r, 2) ? 1 : -1;
    f->begin.fire = fault_begin;
    f->end.fire = fault_end;
    const uint64_t at_us = draw(&r, 4) ? draw(&r, length_us) : 0;
    if (at_us)
        wk_sim_arm(&w->time, &f->begin, at_us);
    else
        fault_begin(&f->begin);
    if (draw(&r, 3) == 0)
        wk_sim_arm(&w->time, &f->end, at_us + 1 + draw(&r, length_us - at_us));
    return f;
}

static void on_save(void *user)
{
    struct node *n = user;

    wk_clocks_state(n->clocks, &n->last_time);
}

void clock_start(struct node *n)
{
    static const _Atomic uint64_t delay_ms = DAY_MS;
    const struct wk_clocks_options o = { .system = &n->host.clock,
                                         .log = &n->log,
                                         .delay_ms = &delay_ms,
                                         .last = n->last_time,
                                         .save = on_save,
                                         .user = n };

    WK_ASSERT(wk_clocks_new(&n->clocks, &o) == WKIM_OK);
    wk_clocks_set_members(n->clocks, (uint32_t)n->world->plan.nodes);
}

/* Slow links and pauses are no reason. */
void clock_logged(const struct node *n, const char *event, const char *fields)
{
    struct world *w = n->world;
    const struct node *wrong = w->clock_fault->node;

    if (w->clocks_stepped || strncmp(event, "clock_", 6) != 0 || n == wrong)
        return;
    if (!wrong || strcmp(event, "clock_offset") == 0)
        world_fail(w, "false alarm", "n%u %s %s", n->id, event, fields);
}

/* It can only notice a step from a time that it knew, and keeps quiet about a short gap. */
static void check_alone(struct world *w, const struct clock_fault *f,
                        const struct wk_clocks_status *s)
{
    const int64_t offset_ms = f->node->host.wall_ms;

    if (f->knew && (offset_ms < 0 || offset_ms > 3600000) && !s->wrong && !s->lag_ms)
        world_fail(w, "verdict", "n1 does not say that its clock has jumped");
    if (f->knew && !offset_ms && (s->wrong || s->lag_ms))
        world_fail(w, "verdict", "n1 still doubts its clock");
}

static void check_member(struct world *w, struct node *n, const struct wk_clocks_status *s)
{
    const int64_t offset_ms = n->host.wall_ms;

    if (s->rival && w->plan.nodes == 2 && w->clock_fault->node->host.wall_ms)
        return; /* they began with different clocks, and say so */
    if (s->wrong != (offset_ms != 0) || s->rival || s->lag_ms)
        world_fail(w, "verdict", "n%u is off by %lld ms, and says wrong=%d rival=%u lag=%llu",
                   n->id, (long long)offset_ms, s->wrong, s->rival, (unsigned long long)s->lag_ms);
    if (llabs(s->offset_ms - offset_ms) > CLOSE_MS)
        world_fail(w, "time", "n%u uses a time that is off by %lld ms", n->id,
                   (long long)(offset_ms - s->offset_ms));
}

void clock_check(struct world *w)
{
    for (unsigned i = 0; i < w->plan.nodes && w->nodes[i]->host.up; i++) {
        struct wk_clocks_status s;
        wk_clocks_status(w->nodes[i]->clocks, &s);
        if (w->plan.nodes == 1)
            check_alone(w, w->clock_fault, &s);
        else
            check_member(w, w->nodes[i], &s);
    }
}
