/* Wakes a loop's thread, at once or at a time.
 *
 * The shards of a node do their periodic work at the same moments (wk_shard_next_period_ms). Only
 * the first loop to ask for such a moment sets its timer to it. Its thread then wakes the other
 * shards, and so may borrow them. Their own timers are set a little later, in case it does not. */
#include "loop/internal.h"
#include <sys/timerfd.h>
#include <unistd.h>

#define FALLBACK_MS 2

void wk_loop_signal(const struct wk_loop *l)
{
    uint64_t one = 1;
    ssize_t rc = write(l->wake_fd, &one, sizeof(one));
    (void)rc; /* the write fails only when the counter is full, and then the loop wakes anyway */
}

struct wk_loop *wk_loop_sibling(const struct wk_loop *l, uint32_t index)
{
    return (l->shard - l->shard->index)[index].wake_user;
}

static bool wake_has_sibling_at(const struct wk_loop *l, uint64_t at_ms)
{
    for (uint32_t i = 0; i < l->shard->count; i++) {
        const struct wk_loop *other = wk_loop_sibling(l, i);

        if (other && other != l && other->timer_at_ms == at_ms)
            return true;
    }
    return false;
}

/* libevent's timers follow the kernel's tick, up to 10 ms, unless each round pays a system call.
 * A timer that is set for an earlier time stays: it costs one empty round. */
void wk_loop_arm(struct wk_loop *l, uint64_t at_ms)
{
    const bool fallback_is_spent = l->shared_ms <= l->shard->now_ms && at_ms > l->shard->now_ms;

    if (!fallback_is_spent && (at_ms >= l->timer_at_ms || at_ms >= l->shared_ms))
        return;
    const bool is_needed = at_ms != UINT64_MAX;
    const bool is_shared = is_needed && wake_has_sibling_at(l, at_ms);
    const uint64_t set_ms = is_shared ? at_ms + FALLBACK_MS : at_ms;
    struct itimerspec at = { 0 };

    if (is_needed)
        at.it_value = (struct timespec){ (time_t)(set_ms / 1000), (long)(set_ms % 1000 * 1000000) };
    if (timerfd_settime(l->timer_fd, TFD_TIMER_ABSTIME, &at, NULL) != 0)
        return;
    l->timer_at_ms = set_ms;
    l->shared_ms = is_shared ? at_ms : UINT64_MAX;
}

void wk_loop_timer_fired(struct wk_loop *l)
{
    const uint64_t fired_ms = l->timer_at_ms;

    l->timer_at_ms = UINT64_MAX;
    l->shared_ms = UINT64_MAX;
    for (uint32_t i = 0; fired_ms != UINT64_MAX && i < l->shard->count; i++) {
        const struct wk_loop *other = wk_loop_sibling(l, i);

        if (other && other->shared_ms <= fired_ms)
            wk_shard_wake(other->shard);
    }
}
