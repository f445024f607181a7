/* /metrics: what the node reports, what the process is, and requests by route. */
#include "http/metrics/metrics.h"

#include "http/answer.h"
#include "http/probe.h"
#include "http/route.h"
#include "node/node.h"

#include <string.h>


static const char *const classes[] = {"0xx", "1xx", "2xx", "3xx", "4xx", "5xx"};

static void metric_add(_Atomic uint64_t *v, uint64_t n)
{
    atomic_fetch_add_explicit(v, n, memory_order_relaxed);
}

static uint64_t metric_look(const _Atomic uint64_t *v)
{
    return atomic_load_explicit(v, memory_order_relaxed);
}

static void metric_put_labels(struct wk_jsonbuf *b, const char *method, const char *path)
{
    wk_jsonbuf_lit(b, "{method=\"");
    wk_jsonbuf_lit(b, method);
    wk_jsonbuf_lit(b, "\",route=\"");
    wk_jsonbuf_lit(b, path);
    wk_jsonbuf_char(b, '"');
}

static void metric_put_classes(struct wk_jsonbuf *b, const struct wk_http_count *count,
                               const char *method, const char *path)
{
    for (size_t c = 0; c < 6; c++) {
        uint64_t n = metric_look(&count->by_class[c]);

        if (n == 0)
            continue;
        wk_jsonbuf_lit(b, "wkim_http_requests_total");
        metric_put_labels(b, method, path);
        wk_jsonbuf_lit(b, ",code=\"");
        wk_jsonbuf_lit(b, classes[c]);
        wk_jsonbuf_lit(b, "\"} ");
        wk_jsonbuf_u64(b, n);
        wk_jsonbuf_char(b, '\n');
    }
}

#define DURATION "wkim_http_request_duration_seconds"

static void metric_put_duration(struct wk_jsonbuf *b, const struct wk_http_count *count,
                                const char *method, const char *path)
{
    uint64_t below = 0, n[WK_HTTP_BUCKETS];

    for (size_t i = 0; i < WK_HTTP_BUCKETS; i++)
        below += n[i] = metric_look(&count->bucket[i]);
    if (below == 0)
        return;
    below = 0;
    for (size_t i = 0; i < WK_HTTP_BUCKETS; i++) {
        below += n[i];
        wk_jsonbuf_lit(b, DURATION "_bucket");
        metric_put_labels(b, method, path);
        wk_jsonbuf_lit(b, ",le=\"");
        if (i == WK_HTTP_BUCKETS - 1) {
            wk_jsonbuf_lit(b, "+Inf");
        } else {
            wk_metric_f64(b, wk_http_bounds_us[i] / 1e6);
            wk_jsonbuf_chop(b, '\n');
        }
        wk_jsonbuf_lit(b, "\"} ");
        wk_jsonbuf_u64(b, below);
        wk_jsonbuf_char(b, '\n');
    }
    wk_jsonbuf_lit(b, DURATION "_sum");
    metric_put_labels(b, method, path);
    wk_jsonbuf_lit(b, "} ");
    wk_metric_f64(b, (double)metric_look(&count->sum_us) / 1e6);
    wk_jsonbuf_lit(b, DURATION "_count");
    metric_put_labels(b, method, path);
    wk_jsonbuf_lit(b, "} ");
    wk_jsonbuf_u64(b, below);
    wk_jsonbuf_char(b, '\n');
}

/* Some routes are served on the API port and on the operator port: one row for both, told with the
 * first of them.  0: it is not the first. */
static int metric_sum_of_both_ports(const struct wk_http *h, size_t i, struct wk_http_count *sum)
{
    memset(sum, 0, sizeof(*sum));
    for (size_t k = 0; k < wk_routes_count; k++) {
        const struct wk_http_count *c = &h->counts[k];

        if (strcmp(wk_routes[k].path, wk_routes[i].path) != 0 ||
            strcmp(wk_routes[k].method, wk_routes[i].method) != 0)
            continue;
        if (k < i)
            return 0;
        for (size_t n = 0; n < 6; n++)
            metric_add(&sum->by_class[n], metric_look(&c->by_class[n]));
        for (size_t n = 0; n < WK_HTTP_BUCKETS; n++)
            metric_add(&sum->bucket[n], metric_look(&c->bucket[n]));
        metric_add(&sum->sum_us, metric_look(&c->sum_us));
    }
    return 1;
}

static void metric_put_routes(struct wk_jsonbuf *b, const struct wk_http *h,
                              void (*put)(struct wk_jsonbuf *b, const struct wk_http_count *count,
                                          const char *method, const char *path))
{
    for (size_t i = 0; i < wk_routes_count; i++) {
        struct wk_http_count sum;

        if (metric_sum_of_both_ports(h, i, &sum))
            put(b, &sum, wk_routes[i].method, wk_routes[i].path);
    }
    put(b, &h->counts[wk_routes_count], "ANY", "unknown");
    if (h->node->file_dir)
        put(b, &h->counts[wk_routes_count + 1], "ANY", "/files/*");
}

static void metric_put_probes(struct wk_jsonbuf *b, struct wk_probe *probe)
{
    char warning[WK_PROBE_TEXT];

    wk_metric_head(b, "wkim_peer_api_url_wrong", "gauge",
                   "1: the cluster.apiUrl of the node does not lead to it.");
    for (uint64_t id = 1; id < WK_PROBE_NODES; id++) {
        const int verdict = wk_probe_verdict(probe, id, warning);

        if (verdict < 0)
            continue;
        wk_jsonbuf_lit_u64(b, "wkim_peer_api_url_wrong{peer=\"", id);
        wk_jsonbuf_lit(b, verdict ? "\"} 1\n" : "\"} 0\n");
    }
}

int wk_metrics_text(struct wk_http *h, struct wk_jsonbuf *b)
{
    char *text = NULL;
    int rc = wkim_node_metrics(h->node, &text);

    if (rc != WKIM_OK)
        return rc;
    wk_jsonbuf_lit(b, text);
    wkim_text_free(text);
    if (b->n && b->p[b->n - 1] != '\n')
        wk_jsonbuf_char(b, '\n');
    wk_metrics_process(b, h);
    wk_metrics_health(b, h);
    wk_metrics_webhook(b, h);
    wk_metrics_plugins(b, h);
    if (h->probe)
        metric_put_probes(b, h->probe);
    wk_metric_head(b, "wkim_http_requests_total", "counter",
                   "Answers by route and class of status.");
    metric_put_routes(b, h, metric_put_classes);
    wk_metric_head(b, DURATION, "histogram", "Request read to answer handed over.");
    metric_put_routes(b, h, metric_put_duration);
    return WKIM_OK;
}
