/* The only readers of the system clocks and of kernel randomness in lib/.  Pure rooms get both as
 * parameters. */
#ifndef WK_BASE_CLOCK_H
#define WK_BASE_CLOCK_H
#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

uint64_t wk_now_ms(void);       /* monotonic */
uint64_t wk_now_us(void);       /* monotonic */
uint64_t wk_wall_ms(void);      /* Unix time by the system clock; a node reads its wk_clock */
uint64_t wk_wall_us(void);
uint64_t wk_boot_ms(void);      /* monotonic, and it runs on while the machine is suspended */
uint64_t wk_asleep_us(void);    /* how long the machine has been suspended since it booted */

/* Timed waits on the monotonic clock, so that a change of the wall clock does not lengthen them.
 * lib/ uses no others.  Returns false when wk_now_ms() has reached `at_ms`.  True may be a spurious
 * wake-up, as with pthread_cond_wait: check the condition again. */
void wk_cond_init(pthread_cond_t *c);
bool wk_cond_wait_until(pthread_cond_t *c, pthread_mutex_t *m, uint64_t at_ms);

int wk_random_bytes(void *p, size_t n); /* getrandom; WKIM_OK or WKIM_EIO */

/* Where a node takes time and randomness from.  Any thread.  NULL stands for the system; a
 * simulation gives its own. */
struct wk_clock {
    uint64_t (*now_us)(void *user);  /* monotonic */
    uint64_t (*wall_ms)(void *user); /* Unix time */
    int (*random)(void *user, void *p, size_t n); /* WKIM_OK or WKIM_EIO */
    void *user;
    uint64_t (*age_ms)(void *user); /* NULL: as wall_ms */
    uint64_t (*stamped_ms)(void *user, uint64_t stamp_ms); /* NULL: stamp_ms */
    bool (*is_in_doubt)(void *user);                       /* NULL: never */
};
uint64_t wk_clock_now_us(const struct wk_clock *c);
uint64_t wk_clock_wall_ms(const struct wk_clock *c);
/* The time for deleting by age: never after wall_ms, and before it while that is in doubt. */
uint64_t wk_clock_age_ms(const struct wk_clock *c);
/* The time from which the age of a timestamp counts.  It is later than one that was made while the
 * time was behind, and earlier than one that a step back has left in the future. */
uint64_t wk_clock_stamped_ms(const struct wk_clock *c, uint64_t stamp_ms);
/* Whether two timestamps may differ by more than the time that has passed between them. */
bool wk_clock_is_in_doubt(const struct wk_clock *c);
int wk_clock_random(const struct wk_clock *c, void *p, size_t n);

/* Seeded generator for pure rooms and simulations (xoshiro256**). */
struct wk_rng {
    uint64_t s[4];
};
void wk_rng_seed(struct wk_rng *r, uint64_t seed);
uint64_t wk_rng_next(struct wk_rng *r);
uint64_t wk_rng_below(struct wk_rng *r, uint64_t n); /* 0 .. n-1, n > 0 */

/* message_id: 41 bits ms since 1288834974657, 10 bits node, 12 bits sequence.
 * Several generators of one node (one per shard) must not collide: a generator uses only sequence
 * numbers with seq % lanes == lane. */
struct wk_snowflake {
    uint64_t last_ms;
    uint32_t node, seq, lane, lanes;
};
void wk_snowflake_init(struct wk_snowflake *s, uint32_t node, uint32_t lane, uint32_t lanes);
/* Ids are unique and ascending, even when the wall clock goes back or a millisecond has no numbers
 * left: the generator then goes on from the latest time it has used. */
int64_t wk_snowflake_next(struct wk_snowflake *s, uint64_t wall_ms);
#define WK_SNOWFLAKE_EPOCH_MS 1288834974657ULL
#endif
