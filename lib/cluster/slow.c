#include "cluster/slow.h"

#include <sys/param.h>

#define SLOW_SAMPLES 5u
#define STALLED_MS 5000u
#define STALL_S_MAX 3u   /* of one sample: a single pause proves nothing */
#define FORGIVEN_MS 250u /* by a good sample */
#define PEAK_US_MAX 2000000u
#define GOOD_SAMPLES 15u
#define SETBACK 5u /* good samples that a slow one cancels */
#define RELAPSE_MS 1800000u

static bool slow_exceeds(uint64_t own_us, uint64_t least_us, uint64_t peers_us)
{
    return own_us >= least_us && own_us >= WK_SLOW_FACTOR * peers_us;
}

static void slow_reset(struct wk_slow *s, bool is)
{
    s->is = is;
    s->lost = false;
    s->own_us = s->peers_us = s->score = s->stalled_ms = s->peak_us = 0;
}

static void slow_begin(struct wk_slow *s, const struct wk_slow_limits *limits, uint32_t own_us,
                       uint32_t peers_us)
{
    const bool relapse = s->recovered_ms && s->sampled_ms < s->recovered_ms + RELAPSE_MS;

    slow_reset(s, true);
    s->own_us = own_us;
    s->peers_us = peers_us;
    s->needed = MIN(relapse ? 2 * s->needed : GOOD_SAMPLES, limits->proof_max);
    s->began_ms = s->sampled_ms;
}

static void slow_remember(struct wk_slow *s, uint32_t us, uint64_t now_ms)
{
    const uint64_t now_s = now_ms / 1000, passed_s = now_s - s->sampled_ms / 1000;
    uint32_t *latest = &s->recent_us[now_s % WK_SLOW_RECENT_S];

    for (uint64_t back = 0; back < MIN(passed_s, WK_SLOW_RECENT_S); back++)
        s->recent_us[(now_s - back) % WK_SLOW_RECENT_S] = 0;
    *latest = MAX(*latest, us);
    s->sampled_ms = now_ms;
}

uint32_t wk_slow_worst_us(const struct wk_slow *s, uint32_t seconds, uint64_t now_ms)
{
    const uint64_t now_s = now_ms / 1000;
    uint32_t worst_us = 0;

    for (uint64_t back = now_s - s->sampled_ms / 1000; back < seconds && back <= now_s; back++)
        worst_us = MAX(worst_us, s->recent_us[(now_s - back) % WK_SLOW_RECENT_S]);
    return worst_us;
}

/* Overloaded nodes stall in turns, so a stall is compared with the peers' recent worst. */
static void slow_count_stall(struct wk_slow *s, uint32_t stall_us, uint32_t own_us,
                             uint32_t peers_us, uint64_t passed_ms)
{
    const uint32_t faded_us = MIN(s->peak_us, PEAK_US_MAX) / 4 * 3;
    const uint32_t lasted_s = ((uint32_t)MIN(passed_ms, own_us / 1000) + 500) / 1000;

    s->peak_us = MAX(peers_us, faded_us);
    if (slow_exceeds(own_us, stall_us, s->peak_us))
        s->stalled_ms += 1000 * (lasted_s ? MIN(lasted_s, STALL_S_MAX) : 1);
    else
        s->stalled_ms -= MIN(s->stalled_ms, FORGIVEN_MS);
    s->lost &= s->stalled_ms != 0;
}

void wk_slow_sample(struct wk_slow *s, const struct wk_slow_limits *limits, uint32_t own_us,
                    uint32_t peers_us, uint64_t now_ms)
{
    const uint64_t passed_ms = now_ms - s->sampled_ms;

    slow_remember(s, own_us, now_ms);
    if (!s->is) {
        s->score = slow_exceeds(own_us, limits->slow_us, peers_us) ? s->score + 1 : 0;
        slow_count_stall(s, limits->stall_us, own_us, peers_us, passed_ms);
        if (s->score == SLOW_SAMPLES || s->stalled_ms >= STALLED_MS)
            slow_begin(s, limits, own_us, peers_us);
    } else if (slow_exceeds(2ull * own_us, limits->slow_us, peers_us)) {
        s->score -= MIN(s->score, SETBACK);
    } else if (++s->score >= s->needed) {
        slow_reset(s, false);
        s->recovered_ms = now_ms;
    }
}

bool wk_slow_is_doubted(const struct wk_slow *s)
{
    return s->is || s->score || s->stalled_ms;
}

void wk_slow_lose(struct wk_slow *s)
{
    s->stalled_ms = s->lost ? STALLED_MS : s->stalled_ms;
    s->lost = true;
}

void wk_slow_excuse(struct wk_slow *s)
{
    if (!s->is)
        s->score = s->stalled_ms = 0;
}

void wk_slow_withdraw(struct wk_slow *s, uint64_t since_ms)
{
    if (s->is && s->began_ms >= since_ms) {
        slow_reset(s, false);
        wk_slow_pardon_relapses(s);
    }
    wk_slow_excuse(s);
}

void wk_slow_pardon_relapses(struct wk_slow *s)
{
    s->needed = MIN(s->needed, GOOD_SAMPLES);
}
