/* /top/v1/snapshot: the state of the node on one page, for a dashboard in a terminal. */
#include "http/answer.h"
#include "http/metrics/figures.h"
#include "http/route.h"
#include "node/health/ready.h"
#include "base/clock.h"

#include <time.h>

#define RATE_MIN_MS 1000 /* a rate over less time than this says nothing */

static uint64_t top_rate(uint64_t now, uint64_t then, uint64_t ms)
{
    return ms && now > then ? (now - then) * 1000 / ms : 0;
}

/* The sample that rates are computed from: the newest that is old enough.  Other readers replace
 * it, too, so `window_ms` tells the period of the rates. */
static struct wk_top_sample top_take_sample(struct wk_http *h, const struct wk_top_sample *now)
{
    struct wk_top_sample from;

    pthread_mutex_lock(&h->top_lock);
    if (now->ms - h->top[1].ms >= RATE_MIN_MS) {
        h->top[0] = h->top[1];
        h->top[1] = *now;
    }
    from = h->top[0];
    pthread_mutex_unlock(&h->top_lock);
    return from;
}

static void top_put_http(struct wk_jsonbuf *b, struct wk_http *h)
{
    uint64_t by_class[6] = {0}, total = 0;

    for (size_t i = 0; i < wk_routes_count + 2; i++) {
        for (size_t c = 0; c < 6; c++)
            by_class[c] += atomic_load_explicit(&h->counts[i].by_class[c], memory_order_relaxed);
    }
    for (size_t c = 0; c < 6; c++)
        total += by_class[c];
    wk_jsonbuf_lit_u64(b, "},\"http\":{\"answers\":", total);
    wk_jsonbuf_lit_u64(b, ",\"client_errors\":", by_class[4]);
    wk_jsonbuf_lit_u64(b, ",\"server_errors\":", by_class[5]);
    wk_jsonbuf_lit_u64(b, ",\"refused\":", atomic_load_explicit(&h->refused, memory_order_relaxed));
}

void wk_api_top_snapshot(struct wk_req *r)
{
    wkim_node_stats s = {.size = sizeof(s)};
    uint32_t total = 0, ready = wkim_node_slots_ready(wk_req_node(r), &total);
    struct wk_figures f;
    struct wk_jsonbuf b;

    wkim_node_stats_get(wk_req_node(r), &s);
    wk_figures_read(&f, s.start_unix_ms);
    struct wk_top_sample now = { wk_now_ms(), s.in_msgs,   s.out_msgs,
                                 s.in_bytes,         s.out_bytes, s.log_syncs };
    struct wk_top_sample then = top_take_sample(r->thread->http, &now);
    uint64_t ms = then.ms ? now.ms - then.ms : 0;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, wk_node_serves_all(wk_req_node(r)) ? "{\"status\":\"ok\""
                                                          : "{\"status\":\"not ready\"");
    wk_jsonbuf_lit_u64(&b, ",\"node_id\":", s.node_id);
    wk_jsonbuf_lit(&b, ",\"version\":");
    wk_jsonbuf_cstr(&b, wkim_version());
    wk_jsonbuf_lit_u64(&b, ",\"at_ms\":", (uint64_t)time(NULL) * 1000);
    wk_jsonbuf_lit_u64(&b, ",\"uptime_s\":", f.uptime_s);
    wk_jsonbuf_lit_u64(&b, ",\"slots\":{\"total\":", total);
    wk_jsonbuf_lit_u64(&b, ",\"ready\":", ready);
    wk_jsonbuf_lit_u64(&b, "},\"clients\":{\"connections\":", s.connections);
    wk_jsonbuf_lit_u64(&b, ",\"users_online\":", s.users_online);
    wk_jsonbuf_lit_u64(&b, ",\"retry_queue\":", s.retry_queue);
    wk_jsonbuf_lit_u64(&b, ",\"slow_clients\":", s.slow_clients);
    wk_jsonbuf_lit_u64(&b, "},\"messages\":{\"in\":", s.in_msgs);
    wk_jsonbuf_lit_u64(&b, ",\"out\":", s.out_msgs);
    wk_jsonbuf_lit_u64(&b, ",\"in_bytes\":", s.in_bytes);
    wk_jsonbuf_lit_u64(&b, ",\"out_bytes\":", s.out_bytes);
    wk_jsonbuf_lit_u64(&b, "},\"rates\":{\"window_ms\":", ms);
    wk_jsonbuf_lit_u64(&b, ",\"in_per_s\":", top_rate(now.in_msgs, then.in_msgs, ms));
    wk_jsonbuf_lit_u64(&b, ",\"out_per_s\":", top_rate(now.out_msgs, then.out_msgs, ms));
    wk_jsonbuf_lit_u64(&b, ",\"in_bytes_per_s\":", top_rate(now.in_bytes, then.in_bytes, ms));
    wk_jsonbuf_lit_u64(&b, ",\"out_bytes_per_s\":", top_rate(now.out_bytes, then.out_bytes, ms));
    wk_jsonbuf_lit_u64(&b, ",\"log_syncs_per_s\":", top_rate(now.log_syncs, then.log_syncs, ms));
    top_put_http(&b, r->thread->http);
    wk_jsonbuf_lit_u64(&b, "},\"process\":{\"resident_bytes\":", f.resident);
    wk_jsonbuf_lit_u64(&b, ",\"threads\":", f.threads);
    wk_jsonbuf_lit_u64(&b, ",\"cpu_percent\":", f.cpu_percent);
    wk_jsonbuf_lit_u64(&b, "},\"log\":{\"bytes_written\":", s.log_bytes);
    wk_jsonbuf_lit_u64(&b, ",\"syncs\":", s.log_syncs);
    wk_jsonbuf_lit_u64(&b, "},\"store\":{\"bytes_written\":", s.store_bytes_written);
    wk_jsonbuf_lit(&b, "}}");
    wk_answer_json(r, &b);
}
