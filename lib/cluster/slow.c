#include "cluster/slow.h"

#define SLOW_US 50000u /* a quicker disk is never worth moving leaders */
#define SLOW_FACTOR 5u
#define SLOW_SAMPLES 5u
#define GOOD_SAMPLES 15u
#define GOOD_SAMPLES_MAX 960u
#define SETBACK 5u /* good samples that a slow one cancels */
#define RELAPSE_MS 1800000u

static bool slow_exceeds(uint64_t own_us, uint64_t peers_us)
{
    return own_us >= SLOW_US && own_us >= SLOW_FACTOR * peers_us;
}

static void slow_begin(struct wk_slow *s, uint32_t own_us, uint32_t peers_us, uint64_t now_ms)
{
    const bool relapse = s->recovered_ms && now_ms < s->recovered_ms + RELAPSE_MS;
    const uint32_t needed = relapse ? 2 * s->needed : GOOD_SAMPLES;

    *s = (struct wk_slow){ .is = true,
                           .own_us = own_us,
                           .peers_us = peers_us,
                           .needed = needed < GOOD_SAMPLES_MAX ? needed : GOOD_SAMPLES_MAX };
}

void wk_slow_sample(struct wk_slow *s, uint32_t own_us, uint32_t peers_us, uint64_t now_ms)
{
    if (!s->is) {
        s->score = slow_exceeds(own_us, peers_us) ? s->score + 1 : 0;
        if (s->score == SLOW_SAMPLES)
            slow_begin(s, own_us, peers_us, now_ms);
    } else if (slow_exceeds(2ull * own_us, peers_us)) {
        s->score = s->score > SETBACK ? s->score - SETBACK : 0;
    } else if (++s->score == s->needed) {
        *s = (struct wk_slow){ .needed = s->needed, .recovered_ms = now_ms };
    }
}
