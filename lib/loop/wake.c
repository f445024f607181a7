/* The two ways to wake a loop's thread: at once, or at a time. */
#include "loop/internal.h"
#include <sys/timerfd.h>
#include <unistd.h>

void wk_loop_signal(const struct wk_loop *l)
{
    uint64_t one = 1;
    ssize_t rc = write(l->wake_fd, &one, sizeof(one));
    (void)rc; /* the write fails only when the counter is full, and then the loop wakes anyway */
}

/* libevent's timers follow the kernel's tick, up to 10 ms, unless each round pays a system call.
 * A timer that is set for an earlier time stays: it costs one empty round. */
void wk_loop_arm(struct wk_loop *l, uint64_t at_ms)
{
    const struct itimerspec at = { .it_value = { (time_t)(at_ms / 1000),
                                                 (long)(at_ms % 1000 * 1000000) } };

    if (at_ms < l->timer_at_ms && timerfd_settime(l->timer_fd, TFD_TIMER_ABSTIME, &at, NULL) == 0)
        l->timer_at_ms = at_ms;
}
