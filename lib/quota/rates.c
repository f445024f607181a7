#include "quota/rates.h"

#include <wkim/error.h>

#include "base/hash.h"
#include "base/mem.h"
#include "quota/bucket.h"

struct wk_rate {
    uint64_t hash;
    struct wk_bucket bucket;
};

uint32_t wk_rates_keys_in(uint64_t bytes)
{
    const uint64_t sets = bytes / sizeof(struct wk_rate) / WK_RATES_WAYS;

    return (uint32_t)(sets ? sets : 1) * WK_RATES_WAYS;
}

void wk_rates_init(struct wk_rates *r, uint32_t keys, uint64_t seed)
{
    *r = (struct wk_rates){ .sets = keys / WK_RATES_WAYS, .seed = seed };
    pthread_mutex_init(&r->lock, NULL);
}

void wk_rates_fini(struct wk_rates *r)
{
    wk_free(r->buckets);
    pthread_mutex_destroy(&r->lock);
}

/* The key's bucket, or the one that it would take over. */
static struct wk_rate *rates_find(const struct wk_rates *r, uint64_t hash)
{
    struct wk_rate *set = r->buckets + hash % r->sets * WK_RATES_WAYS, *fullest = set;

    for (struct wk_rate *x = set; x < set + WK_RATES_WAYS; x++) {
        if (x->hash == hash)
            return x;
        if (x->bucket.full_at_us < fullest->bucket.full_at_us)
            fullest = x;
    }
    return fullest;
}

static int rates_charge(struct wk_rates *r, uint64_t hash, uint64_t cost_us, uint64_t period_us,
                        uint64_t now_us, uint64_t *wait_us)
{
    if (!r->buckets)
        r->buckets = wk_calloc((size_t)r->sets * WK_RATES_WAYS, sizeof(*r->buckets));
    if (!r->buckets)
        return WKIM_ENOMEM;
    struct wk_rate *x = rates_find(r, hash);
    const uint64_t debt_us = wk_bucket_debt(&x->bucket, now_us) + cost_us;
    if (debt_us > period_us) {
        *wait_us = debt_us - period_us;
        return WKIM_EBUSY;
    }
    x->hash = hash;
    wk_bucket_charge(&x->bucket, now_us, cost_us);
    return WKIM_OK;
}

/* Gigabytes times the microseconds of a day exceed 64 bits. */
static uint64_t rates_cost(struct wk_rate_limit rate, uint64_t count)
{
    return (uint64_t)((double)count * (double)rate.period_us / (double)rate.limit);
}

int wk_rates_take(struct wk_rates *r, wkim_slice key, struct wk_rate_limit rate, uint64_t count,
                  uint64_t now_us, uint64_t *wait_us)
{
    *wait_us = 0;
    if (!rate.limit)
        return WKIM_OK;
    if (count > rate.limit)
        return WKIM_ETOOBIG;
    const uint64_t cost_us = rates_cost(rate, count);
    const uint64_t hash = wk_hash64(key.p, key.n, r->seed);

    pthread_mutex_lock(&r->lock);
    const int rc = rates_charge(r, hash, cost_us, rate.period_us, now_us, wait_us);
    pthread_mutex_unlock(&r->lock);
    return rc;
}

void wk_rates_refund(struct wk_rates *r, wkim_slice key, struct wk_rate_limit rate, uint64_t count)
{
    if (!rate.limit)
        return;
    const uint64_t hash = wk_hash64(key.p, key.n, r->seed), cost_us = rates_cost(rate, count);

    pthread_mutex_lock(&r->lock);
    struct wk_rate *x = r->buckets ? rates_find(r, hash) : NULL;
    if (x && x->hash == hash && x->bucket.full_at_us >= cost_us)
        x->bucket.full_at_us -= cost_us;
    pthread_mutex_unlock(&r->lock);
}

uint64_t wk_rates_debt(struct wk_rates *r, wkim_slice key, uint64_t now_us)
{
    const uint64_t hash = wk_hash64(key.p, key.n, r->seed);

    pthread_mutex_lock(&r->lock);
    const uint64_t debt_us = r->buckets ? wk_bucket_debt(&rates_find(r, hash)->bucket, now_us) : 0;
    pthread_mutex_unlock(&r->lock);
    return debt_us;
}
