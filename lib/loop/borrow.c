/* Under a light load, a request passes several shards that are all asleep, and waking their threads
 * costs more than their work. So a shard's thread that has time to spare does not wake a sibling
 * that it posts to. When its own shard has nothing left to do, it borrows the sibling and runs the
 * round itself. A busy thread wakes its siblings at once, so that a heavy load uses all cores.
 *
 * This always holds:
 *   - A round that may block is left to its own thread, because the borrower's sockets would wait
 *     with it. Every round may block, unless the shard's owner says otherwise (wk_loop_lend).
 *   - One thread at a time runs a shard: the holder of its shard_lock. No thread holds two.
 *   - Whoever releases a shard looks at its mailbox afterwards. So a thread that finds the shard
 *     taken may leave its post to the holder.
 *   - Only a shard's own thread serves its descriptors, and a shard whose timer descriptor has
 *     fired is not borrowed. So after a pause of the process, no timer finds a peer silent before
 *     its input has been read.
 *   - A borrower changes the event base only while the shard's own thread is outside libevent, or
 *     waits at the start of a callback. */
#include "loop/internal.h"
#include <string.h>
#include "base/clock.h"

/* This is the loop whose thread is calling, or NULL on any other thread. */
static _Thread_local struct wk_loop *own_loop;

static bool borrow_has_time(const struct wk_loop *l)
{
    return wk_now_us() < l->spare_until_us;
}

static void borrow_release(struct wk_loop *l)
{
    wk_shard_disown(l->shard);
    pthread_mutex_unlock(&l->shard_lock);
}

/* ---- rounds that may block ------------------------------------------------------------------- */

void wk_loop_lend(struct wk_loop *l, bool (*may_block)(const struct wk_shard *s))
{
    WK_ASSERT(!l->started);
    l->may_block = may_block;
    l->shard->borrows = true;
}

void wk_borrow_note_round(struct wk_loop *l, uint64_t began_us, uint64_t ended_us)
{
    const uint64_t took_us = ended_us - began_us, for_us = took_us * WK_LOOP_HELD_UP_TIMES;
    const uint64_t until_us =
        ended_us + (for_us < WK_LOOP_HELD_UP_MAX_US ? for_us : WK_LOOP_HELD_UP_MAX_US);

    if (took_us >= WK_LOOP_LONG_ROUND_US && until_us > l->held_up_until_us)
        l->held_up_until_us = until_us;
}

uint64_t wk_borrow_poll(struct wk_loop *l, uint64_t now_ms)
{
    struct wk_shard *s = l->shard;
    const uint64_t began_us = s->now_us;

    atomic_store_explicit(&l->round_began_us, began_us, memory_order_relaxed);
    const uint64_t next_ms = wk_shard_poll(s, now_ms, wk_clock_wall_ms(s->clock));

    if (s->count > 1)
        wk_borrow_note_round(l, began_us, wk_now_us());
    atomic_store_explicit(&l->round_began_us, 0, memory_order_release);
    return next_ms;
}

/* Siblings share their disk, so what holds up one of them is likely to hold up the next. */
bool wk_loop_is_held_up(const struct wk_loop *l, uint64_t now_us)
{
    for (uint32_t i = 0; i < l->shard->count; i++) {
        const struct wk_loop *other = wk_loop_sibling(l, i);

        if (!other)
            continue;
        const uint64_t began_us = other->round_began_us;
        const bool is_in_long_round = began_us && now_us >= began_us + WK_LOOP_LONG_ROUND_US;

        if (is_in_long_round || now_us < other->held_up_until_us)
            return true;
    }
    return false;
}

/* ---- wake-ups that are put off --------------------------------------------------------------- */

static bool borrow_put_off(struct wk_loop *host, struct wk_loop *l)
{
    if (!host || !wk_shard_is_sibling(host->shard, l->shard) || !borrow_has_time(host))
        return false;

    /* A resting thread keeps its shard, and waits for nothing but the signal. */
    if (atomic_load(&l->shard->resting))
        return false;
    for (unsigned i = 0; i < host->n_waiting; i++) {
        if (host->waiting[i] == l)
            return true;
    }
    if (host->n_waiting == WK_LOOP_WAITING_MAX || !l->may_block || l->may_block(l->shard))
        return false;
    host->waiting[host->n_waiting++] = l;
    return true;
}

void wk_borrow_wake(void *loop)
{
    struct wk_loop *l = loop;

    /* Other threads can still wake a shard whose wake-up is put off, in case this one hangs. */
    if (borrow_put_off(own_loop, l))
        atomic_store(&l->shard->sleeping, true);
    else
        wk_loop_signal(l);
}

void wk_borrow_wake_all(struct wk_loop *l)
{
    for (unsigned i = 0; i < l->n_waiting; i++)
        wk_loop_signal(l->waiting[i]);
    l->n_waiting = 0;
}

bool wk_loop_runs_siblings_next(void)
{
    return own_loop && own_loop->n_waiting > 0;
}

/* ---- the borrower ---------------------------------------------------------------------------- */

void wk_borrow_base(struct wk_loop *l)
{
    if (!l->borrowed || l->base_borrowed)
        return;
    WK_ASSERT_SHARD(l->shard);

    /* The signal brings the shard's thread into a callback, where it gives up the lock. */
    if (pthread_mutex_trylock(&l->base_lock) != 0) {
        wk_loop_signal(l);
        pthread_mutex_lock(&l->base_lock);
    }
    l->base_borrowed = true;
    l->base_changed = true;
}

/* Runs one round of a shard that the caller has locked. Returns whether work is left. */
static bool borrow_run_round(struct wk_loop *l, uint64_t now_ms)
{
    struct wk_shard *s = l->shard;

    WK_ASSERT(!l->borrowed && !l->base_borrowed);
    l->borrowed = true;
    const bool work_is_left = wk_borrow_poll(l, now_ms) <= now_ms;

    wk_loop_arm(l, wk_timers_next_ms(&s->timers));
    if (l->base_borrowed)
        pthread_mutex_unlock(&l->base_lock);
    l->borrowed = false;
    l->base_borrowed = false;
    return work_is_left;
}

static void borrow_shard(struct wk_loop *l)
{
    struct wk_shard *s = l->shard;

    if (pthread_mutex_trylock(&l->shard_lock) != 0)
        return;
    s->now_us = wk_now_us();
    const uint64_t now_ms = s->now_us / 1000;
    const bool needs_its_thread =
        atomic_load(&l->stop) || l->timer_at_ms <= now_ms || now_ms < s->rest_until_ms;

    if (needs_its_thread) {
        pthread_mutex_unlock(&l->shard_lock);
        wk_loop_signal(l);
        return;
    }
    wk_shard_own(s);
    wk_shard_awake(s);
    const bool work_is_left = borrow_run_round(l, now_ms);

    borrow_release(l);
    if (work_is_left || !wk_shard_sleep(s))
        wk_borrow_wake(l);
}

static void borrow_waiting_shards(struct wk_loop *host)
{
    while (host->n_waiting > 0 && borrow_has_time(host)) {
        struct wk_loop *l = host->waiting[0];

        host->n_waiting--;
        memmove(host->waiting, host->waiting + 1, host->n_waiting * sizeof(struct wk_loop *));
        borrow_shard(l);
    }
    wk_borrow_wake_all(host);
}

/* ---- the shard's own thread ------------------------------------------------------------------ */

static void borrow_take_back(struct wk_loop *l)
{
    pthread_mutex_lock(&l->shard_lock);
    wk_shard_own(l->shard);
}

void wk_borrow_thread_begins(struct wk_loop *l)
{
    own_loop = l;
    borrow_take_back(l);
}

void wk_borrow_thread_ends(struct wk_loop *l)
{
    wk_borrow_wake_all(l);
    borrow_release(l);
    own_loop = NULL;
}

void wk_borrow_between_rounds(struct wk_loop *l)
{
    if (l->n_waiting == 0)
        return;
    wk_loop_arm(l, wk_timers_next_ms(&l->shard->timers));
    borrow_release(l);
    borrow_waiting_shards(l);
    borrow_take_back(l);
}

bool wk_borrow_fall_asleep(struct wk_loop *l)
{
    WK_ASSERT(l == own_loop && !l->asleep);
    l->base_changed = false;
    borrow_release(l);
    if (!wk_shard_sleep(l->shard)) {
        borrow_take_back(l);
        return false;
    }
    borrow_waiting_shards(l);
    l->asleep = true;
    l->asleep_since_us = wk_now_us();
    if (l->spare_until_us + l->spare_max_us < l->asleep_since_us)
        l->spare_until_us = l->asleep_since_us - l->spare_max_us;
    pthread_mutex_lock(&l->base_lock);
    return true;
}

bool wk_borrow_wake_up(void)
{
    struct wk_loop *l = own_loop;

    if (!l->asleep)
        return true;
    l->asleep = false;

    /* The sleep moves the end of the spare time by its own length, and adds as much again. */
    const uint64_t now_us = wk_now_us();
    l->spare_until_us += 2 * (now_us - l->asleep_since_us);
    if (l->spare_until_us > now_us + l->spare_max_us)
        l->spare_until_us = now_us + l->spare_max_us;

    pthread_mutex_unlock(&l->base_lock);
    borrow_take_back(l);
    l->slept = true;
    return !l->base_changed;
}
