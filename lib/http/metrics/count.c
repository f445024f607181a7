/* Counts each answered request, by its route. */
#include "http/metrics/metrics.h"

#include "http/route.h"

#include <string.h>

#define SEND "/message/send" /* and sendbatch */

const uint32_t wk_http_bounds_us[WK_HTTP_BUCKETS - 1] = {
    500,    1000,   2500,   5000,    10000,   25000,   50000,
    100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000};

uint64_t wk_http_clock_us(const struct wk_http_thread *t)
{
    struct timeval tv = {0, 0};

    (void)event_base_gettimeofday_cached(t->base, &tv);
    return (uint64_t)tv.tv_sec * 1000000 + (uint64_t)tv.tv_usec;
}

static void count_add(_Atomic uint64_t *v, uint64_t n)
{
    atomic_fetch_add_explicit(v, n, memory_order_relaxed);
}

void wk_http_count(const struct wk_req *r, int status, size_t bytes_out)
{
    struct wk_http *h = r->thread->http;
    const size_t unrouted = wk_routes_count + r->is_transfer;
    struct wk_http_count *c = &h->counts[r->route ? (size_t)(r->route - wk_routes) : unrouted];
    uint64_t now = wk_http_clock_us(r->thread), us = now > r->began_us ? now - r->began_us : 0;
    size_t i = 0;

    while (i < WK_HTTP_BUCKETS - 1 && us > wk_http_bounds_us[i])
        i++;
    count_add(&c->by_class[status / 100 <= 5 ? (unsigned)status / 100 : 5], 1);
    count_add(&c->bucket[i], 1);
    count_add(&c->sum_us, us);
    count_add(&h->bytes_out, bytes_out);
    if (status >= 400 && r->route && strncmp(r->route->path, SEND, strlen(SEND)) == 0)
        count_add(&h->failed_sends, 1);
}
