#include "sim/time.h"
#include <stdlib.h>
#include "base/error.h"

void *wk_sim_must(void *p)
{
    if (!p)
        abort();
    return p;
}

uint64_t wk_sim_delay(struct wk_rng *r, uint64_t mean_us)
{
    uint64_t us = 1 + wk_rng_below(r, 2 * mean_us);

    for (int i = 0; i < 4 && wk_rng_below(r, 8) == 0; i++)
        us *= 3;
    return us;
}

void wk_sim_arm(struct wk_sim_time *w, struct wk_timer *t, uint64_t after_us)
{
    if (wk_timer_arm(&w->timers, t, w->now_us + after_us) != WKIM_OK)
        abort();
}

void wk_sim_arm_sooner(struct wk_sim_time *w, struct wk_timer *t, uint64_t after_us)
{
    if (!t->pos || t->at_ms > w->now_us + after_us)
        wk_sim_arm(w, t, after_us);
}

void wk_sim_disarm(struct wk_sim_time *w, struct wk_timer *t)
{
    wk_timer_disarm(&w->timers, t);
}

bool wk_sim_step(struct wk_sim_time *w, uint64_t until_us)
{
    const uint64_t next = wk_timers_next_ms(&w->timers);

    if (next > until_us) {
        w->now_us = until_us;
        return false;
    }
    if (next > w->now_us)
        w->now_us = next;
    (void)wk_timers_run(&w->timers, w->now_us);
    return true;
}
