/* Metrics of what goes wrong: failed sends, certificates and the node's own problems. */
#include "http/metrics/metrics.h"

#include "fulltext/fulltext.h"
#include "http/health/monitor.h"
#include "http/manager/operator.h"
#include "http/manager/respond.h"

static void health_put_row(struct wk_jsonbuf *b, const char *start, const char *label, double value)
{
    wk_jsonbuf_lit(b, start);
    wk_jsonbuf_cstr(b, label);
    wk_jsonbuf_lit(b, "} ");
    wk_metric_f64(b, value);
}

static void health_put_monitor(struct wk_jsonbuf *b, const struct wk_monitor *m)
{
    const struct wk_certificate_file *files = m->certificates.of;

    wk_metric_head(b, "wkim_tls_cert_expiry_seconds", "gauge",
                   "When a certificate in use expires, Unix time.");
    for (int i = 0; i < WK_CERTIFICATES; i++)
        if (files[i].expires_s)
            health_put_row(b, "wkim_tls_cert_expiry_seconds{listener=", files[i].label,
                           (double)files[i].expires_s);
    wk_metric_head(b, "wkim_problem", "gauge", "1: the verdict lists this problem of this node.");
    for (size_t i = 0; i < json_array_size(m->own); i++) {
        const json_t *problem = json_array_get(m->own, i);
        const char *key = wk_doc_str(problem, "key");

        if (wk_problem_find(m->own, key, wk_doc_int(problem, "node")) == problem)
            health_put_row(b, "wkim_problem{key=", key, 1);
    }
}

void wk_metrics_health(struct wk_jsonbuf *b, struct wk_http *h)
{
    struct wk_monitor *m = h->ops->monitor;

    wk_metric_head(b, "wkim_send_failures_total", "counter",
                   "Messages of clients and of the HTTP API that were refused or failed.");
    health_put_row(b, "wkim_send_failures_total{source=", "client",
                   (double)wk_node_failed_sends(h->node));
    health_put_row(b, "wkim_send_failures_total{source=", "api",
                   (double)atomic_load(&h->failed_sends));
    wk_metric_head(b, "wkim_search_lag_seconds", "gauge",
                   "For how long the search indexer has not caught up with the messages.");
    wk_jsonbuf_lit(b, "wkim_search_lag_seconds ");
    wk_metric_f64(b, (double)wk_fulltext_lag_ms(h->host.fulltext) / 1000);
    pthread_mutex_lock(&m->lock);
    health_put_monitor(b, m);
    pthread_mutex_unlock(&m->lock);
}
