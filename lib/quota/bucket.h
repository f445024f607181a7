/* A token bucket, stored as the time at which it is full again. Zeroed, it is full.
 * Any thread may use it; threads that check at the same moment may overdraw it by a charge each. */
#ifndef WK_QUOTA_BUCKET_H
#define WK_QUOTA_BUCKET_H
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define WK_BURST_US UINT64_C(1000000) /* a bucket holds the tokens of one second */

struct wk_bucket {
    _Atomic uint64_t full_at_us;
};

/* The time in which a rate earns so many tokens. Rate 0 is unlimited. */
static inline uint64_t wk_bucket_cost(uint64_t tokens, uint64_t per_s)
{
    return per_s ? tokens * 1000000 / per_s : 0;
}

/* Microseconds until it is full again. */
static inline uint64_t wk_bucket_debt(const struct wk_bucket *b, uint64_t now_us)
{
    const uint64_t at = atomic_load(&b->full_at_us);

    return at > now_us ? at - now_us : 0;
}

static inline void wk_bucket_charge(struct wk_bucket *b, uint64_t now_us, uint64_t cost_us)
{
    uint64_t at = atomic_load(&b->full_at_us);

    while (cost_us && !atomic_compare_exchange_weak(&b->full_at_us, &at,
                                                    (at > now_us ? at : now_us) + cost_us))
        continue;
}

static inline bool wk_bucket_overdrawn(const struct wk_bucket *b, uint64_t now_us)
{
    return wk_bucket_debt(b, now_us) > WK_BURST_US;
}

/* Takes one token, if there is one. */
static inline bool wk_bucket_take(struct wk_bucket *b, uint64_t now_us, uint64_t per_s)
{
    const uint64_t cost_us = wk_bucket_cost(1, per_s);

    if (cost_us && wk_bucket_debt(b, now_us) + cost_us > WK_BURST_US)
        return false;
    wk_bucket_charge(b, now_us, cost_us);
    return true;
}
#endif
