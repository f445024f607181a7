/* Decides whether a node is so short of CPU time that saving some is worth a delay.
 *
 * The node is short from a third of its cores on. What it then saves must not end the shortage at
 * once, so that lasts until it uses less than an eighth. */
#ifndef WK_QUOTA_CPU_USE_H
#define WK_QUOTA_CPU_USE_H
#include <stdint.h>

#define WK_CPU_USE_PERIOD_US 250000

/* Set `cores`, and zero the rest. */
struct wk_cpu_use {
    double cores;
    uint64_t sampled_us, used_us;
    bool is_short;
};

static inline bool wk_cpu_use_is_stale(const struct wk_cpu_use *u, uint64_t now_us)
{
    return now_us >= u->sampled_us + WK_CPU_USE_PERIOD_US;
}

/* Takes the CPU time that the process has used so far. The first sample decides nothing. */
static inline void wk_cpu_use_sample(struct wk_cpu_use *u, uint64_t now_us, uint64_t used_us)
{
    const double available_us = u->cores * (double)(now_us - u->sampled_us);
    const double divisor = u->is_short ? 8 : 3;

    u->is_short = u->sampled_us && (double)(used_us - u->used_us) * divisor >= available_us;
    u->sampled_us = now_us;
    u->used_us = used_us;
}
#endif
