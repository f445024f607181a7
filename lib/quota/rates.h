/* A token bucket for each key, such as a uid, in a table of fixed size.  Any thread.
 *
 * A new key takes over the fullest bucket of its set as it is (the Space-Saving algorithm).  So a
 * key gains no tokens by being evicted, and shares a debt only while every bucket of its set has
 * one.  Keys are kept as seeded hashes. */
#ifndef WK_QUOTA_RATES_H
#define WK_QUOTA_RATES_H
#include <pthread.h>
#include <stdint.h>
#include <wkim/types.h>

#define WK_RATES_WAYS 16u /* buckets of a set */

struct wk_rates {
    pthread_mutex_t lock;
    struct wk_rate *buckets; /* allocated by the first charge */
    uint32_t sets;
    uint64_t seed;
};

/* A bucket holds `limit` tokens, and earns as many in period_us. */
struct wk_rate_limit {
    uint64_t limit, period_us;
};

/* Returns how many keys a table of so many bytes has.  It has at least one set. */
uint32_t wk_rates_keys_in(uint64_t bytes);
/* keys: a multiple of WK_RATES_WAYS. */
void wk_rates_init(struct wk_rates *r, uint32_t keys, uint64_t seed);
void wk_rates_fini(struct wk_rates *r);
/* Takes all `count` tokens or none; limit 0 is unlimited.  WKIM_OK; WKIM_EBUSY: they are there
 * in *wait_us; WKIM_ETOOBIG: the bucket never holds so many; WKIM_ENOMEM. */
int wk_rates_take(struct wk_rates *r, wkim_slice key, struct wk_rate_limit rate, uint64_t count,
                  uint64_t now_us, uint64_t *wait_us);
/* Gives back what a successful wk_rates_take has taken, unless the key was evicted since. */
void wk_rates_refund(struct wk_rates *r, wkim_slice key, struct wk_rate_limit rate, uint64_t count);
/* The microseconds until the bucket that a charge to this key would use is full again. */
uint64_t wk_rates_debt(struct wk_rates *r, wkim_slice key, uint64_t now_us);
#endif
