/* What requests ask of the thread that they run on. */
#include "http/server.h"

#include <time.h>

static const struct timeval flush_time = {0, 50000}; /* for the last bytes of answers */

int64_t wk_http_now_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * 1000000000 + ts.tv_nsec;
}

int wk_http_next_round(struct event *e)
{
    static const struct timeval at_once = {0, 0};

    return event_pending(e, EV_TIMEOUT, NULL) || event_add(e, &at_once) == 0;
}

void wk_http_thread_hold(struct wk_http_thread *t)
{
    if (t->holding)
        return;
    t->holding = 1;
    wkim_calls_hold();
    event_active(t->round_event, EV_TIMEOUT, 0);
}

void wk_http_thread_release(struct wk_http_thread *t)
{
    t->holding = 0;
    wkim_calls_release();
}

void wk_http_thread_idle(struct wk_http_thread *t)
{
    event_base_loopexit(t->base, &flush_time);
}
