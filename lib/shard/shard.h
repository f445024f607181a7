/* The thread-per-core runtime: a shard is one thread's mailbox, timers and end-of-round work.  It
 * runs each handler to its end and does not know what the posts mean.  It owns no thread:
 * wk_shard_poll drives it (from lib/loop, a simulator or a test).
 *
 * A round: posts in arrival order, due timers, then the deferred work, which proposes the commands
 * of the round and flushes the sockets.
 *
 * Posts are intrusive, so posting cannot fail.  Their number is bounded where the objects that
 * travel are created (requests under way, bytes per connection). */
#ifndef WK_SHARD_SHARD_H
#define WK_SHARD_SHARD_H
#include <stdatomic.h>
#include <stdbool.h>
#include "base/list.h"
#include "base/timer.h"

#define WK_SHARD_PERIOD_MS 100

struct wk_clock;
struct wk_shard;

struct wk_post {
    struct wk_post *next;
    void (*run)(struct wk_shard *to, struct wk_post *p);
};

struct wk_deferred {
    struct wk_deferred *next;
    bool queued;
    void (*run)(struct wk_shard *s, struct wk_deferred *h);
};

/* Order of the deferred work within a round.  Each stage may defer work to a later one.  At END the
 * sockets have been written. */
enum wk_stage {
    WK_STAGE_COMMIT,
    WK_STAGE_PROPOSE,
    WK_STAGE_LOG,
    WK_STAGE_FLUSH,
    WK_STAGE_END,
    WK_STAGES
};

struct wk_shard {
    uint32_t index, count;
    uint64_t now_ms;  /* monotonic, as of this round */
    uint64_t wall_ms; /* Unix time, as of this round */
    uint64_t now_us;  /* now_ms in microseconds; exact when the driver set it before the poll */
    const struct wk_clock *clock; /* where the driver reads wall_ms; NULL: the system's */
    struct wk_timers timers;
    void *crypto;     /* struct wk_crypto of this thread, set by node */
    void *user;       /* per-shard state of the node */
    uint64_t posts_run, rounds;
    /* Until rest_until_ms the driver rests between rounds, so that each has more to do: it polls
     * descriptors rest_us after the start of a round at the earliest. */
    uint64_t rest_until_ms, rest_us;
    /* This shifts the periodic work. Siblings have the same value, and other nodes another. */
    uint32_t phase_ms;
    /* The driver sets this if one thread may run the rounds of several siblings. */
    bool borrows;
    /* private */
    struct wk_deferred *hooks[WK_STAGES], **hooks_tail[WK_STAGES];
    void (*wake)(void *user);
    void *wake_user;
    uint64_t owner_thread;
    uint8_t apart[64]; /* other threads write the fields below: keep them in another cache line */
    _Atomic(struct wk_post *) inbox;
    _Atomic bool sleeping;
    _Atomic bool resting; /* set by the driver; it checks the inbox after it has cleared this */
    _Atomic uint64_t to_wake; /* The next round wakes the siblings whose bits are set. */
};

void wk_shard_init(struct wk_shard *s, uint32_t index, uint32_t count);
void wk_shard_fini(struct wk_shard *s); /* posts that are still queued are not run and not freed */

/* Any thread.  Posts of one thread arrive in order. */
void wk_shard_post(struct wk_shard *to, struct wk_post *p);
/* The same, but a shard that rests between rounds finishes its rest first. */
void wk_shard_post_unhurried(struct wk_shard *to, struct wk_post *p);
/* Posts of the calling thread between the two wake sleeping shards only at release, so that many
 * posts cost one wake-up.  Pairs may be nested; the shards outlive the release. */
void wk_shard_hold(void);
void wk_shard_release(void);
/* Makes a sleeping shard run a round.  Any thread. */
void wk_shard_wake(struct wk_shard *s);
/* The time for work that recurs about every WK_SHARD_PERIOD_MS: between a half and one and a half
 * periods from now.  All such work of a node then shares one wake-up. */
uint64_t wk_shard_next_period_ms(const struct wk_shard *s);
/* Run h once at the end of the current round, however often this is called.  Shard thread only. */
void wk_shard_defer(struct wk_shard *s, enum wk_stage stage, struct wk_deferred *h);
/* Runs one round.  Returns the time of the next timer (UINT64_MAX: none), or now_ms when work is
 * left. */
uint64_t wk_shard_poll(struct wk_shard *s, uint64_t now_ms, uint64_t wall_ms);
/* Call before blocking.  True: the driver may block, and the next post calls wake.  False: posts
 * are waiting, poll again. */
bool wk_shard_sleep(struct wk_shard *s);
void wk_shard_awake(struct wk_shard *s);
void wk_shard_set_wake(struct wk_shard *s, void (*wake)(void *user), void *user);
/* The calling thread becomes the owner; WK_ASSERT_SHARD checks it. */
void wk_shard_own(struct wk_shard *s);
void wk_shard_disown(struct wk_shard *s);
/* Whether both belong to one node, whose shards are an array. */
bool wk_shard_is_sibling(const struct wk_shard *a, const struct wk_shard *b);
bool wk_shard_is_owner(const struct wk_shard *s);
#define WK_ASSERT_SHARD(s) WK_ASSERT(wk_shard_is_owner(s))
#endif
