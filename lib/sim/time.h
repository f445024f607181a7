/* Virtual time, in microseconds. */
#ifndef WK_SIM_TIME_H
#define WK_SIM_TIME_H
#include "base/clock.h"
#include "base/timer.h"

#define WK_SIM_MS 1000ull
#define WK_SIM_S 1000000ull

struct wk_sim_time {
    uint64_t now_us;
    struct wk_timers timers; /* their ms are us */
};

void wk_sim_arm(struct wk_sim_time *w, struct wk_timer *t, uint64_t after_us);
void wk_sim_arm_sooner(struct wk_sim_time *w, struct wk_timer *t, uint64_t after_us);
void wk_sim_disarm(struct wk_sim_time *w, struct wk_timer *t);
/* Fires the next timers.  False: none is due by until_us, which is the time now. */
bool wk_sim_step(struct wk_sim_time *w, uint64_t until_us);
/* At least 1; mostly near the mean, now and then many times as long. */
uint64_t wk_sim_delay(struct wk_rng *r, uint64_t mean_us);
void *wk_sim_must(void *p); /* memory that the simulator itself needs: aborts on NULL */
#endif
