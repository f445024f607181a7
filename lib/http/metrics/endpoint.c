/* GET /metrics: the figures of this node, and the verdict on the cluster. */
#include "http/metrics/metrics.h"

#include "http/answer.h"
#include "http/health/monitor.h"
#include "http/manager/operator.h"
#include "http/route.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"

static void endpoint_put_verdict(struct wk_jsonbuf *b, struct wk_http *h)
{
    const int level = wk_monitor_verdict(h->ops->monitor);

    if (level < 0)
        return;
    wk_metric_head(b, "wkim_verdict", "gauge",
                   "The verdict on the whole cluster: 0 healthy, 1 degraded, 2 critical.");
    wk_jsonbuf_lit(b, "wkim_verdict ");
    wk_metric_f64(b, level);
}

void wk_api_metrics(struct wk_req *r)
{
    struct wk_jsonbuf b;

    if (r->route->side == WK_SIDE_API && !wk_req_options(r)->metrics_on_api) {
        wk_answer_not_found(r);
        return;
    }
    wk_jsonbuf_init(&b);
    int rc = wk_metrics_text(r->thread->http, &b);

    if (rc != WKIM_OK) {
        wk_jsonbuf_fini(&b);
        wk_answer_code(r, rc, NULL);
        return;
    }
    wk_metrics_threads(&b);
    endpoint_put_verdict(&b, r->thread->http);
    wk_answer_buf(r, b.failed ? 503 : 200, METRICS_TYPE, &b);
}
