/* Charts from Prometheus.  The caller picks a figure of values.def and never writes the query. */
#include "http/manager/operator.h"

#include "base/clock.h"
#include "base/mem.h"
#include "http/manager/respond.h"
#include "http/metrics/history.h"
#include "http/route.h"
#include "http/text.h"
#include "outbound/curl_loop.h"

#define RANGE_S_MAX (UINT64_C(90) * 86400)
#define POINTS 360
#define WINDOW_S_MIN 240 /* four scrapes at the default interval */
#define TIMEOUT_MS 5000L
#define ANSWER_BYTES_MAX (8u << 20)

struct query {
    const char *base_url;
    const struct wk_value *value;
    unsigned long long range_s, step_s;
    struct wk_out_tls *tls;
};

/* Other programs export process_* too, so only instances that have wkim_ready count. */
static char *prometheus_expression(const struct query *q)
{
    const struct wk_value *v = q->value;
    const unsigned long long window = q->step_s > WINDOW_S_MIN ? q->step_s : WINDOW_S_MIN;
    const char *rows = v->metrics[0];
    char value[300];

    if (v->kind == WK_KIND_GAUGE)
        (void)snprintf(value, sizeof(value), "sum by(instance)(%s)", rows);
    else if (v->kind == WK_KIND_RATE)
        (void)snprintf(value, sizeof(value), "sum by(instance)(rate(%s[%llus]))", rows, window);
    else if (v->metrics[1]) /* their labels differ, so `or` keeps all rows */
        (void)snprintf(
            value, sizeof(value),
            "histogram_quantile(0.99, sum by(instance,le)(rate(%s[%llus]) or rate(%s[%llus])))",
            rows, window, v->metrics[1], window);
    else
        (void)snprintf(value, sizeof(value),
                       "histogram_quantile(0.99, sum by(instance,le)(rate(%s[%llus])))", rows,
                       window);
    return wk_format("%d * %s and on(instance) wkim_ready", v->scale, value);
}

static char *prometheus_url(const struct query *q)
{
    const unsigned long long now = wk_wall_ms() / 1000;
    char *expression = prometheus_expression(q), *url = NULL;
    char *escaped = expression ? curl_easy_escape(NULL, expression, 0) : NULL;

    if (escaped)
        url = wk_format("%s%sapi/v1/query_range?query=%s&start=%llu&end=%llu&step=%llu",
                        q->base_url, wk_text_ends(wk_text_slice(q->base_url), "/") ? "" : "/",
                        escaped, now - q->range_s / q->step_s * q->step_s, now, q->step_s);
    curl_free(escaped);
    wk_free(expression);
    return url;
}

static CURLcode prometheus_fetch(const struct query *q, json_t **out, long *status)
{
    struct wk_curl_loop loop = { 0 };
    struct wk_curl c = { 0 };
    char *url = prometheus_url(q);
    CURLcode rc = CURLE_OUT_OF_MEMORY;

    if (wk_curl_loop_init(&loop, q->tls, 1) == 0 && wk_curl_init(&c, &loop, url, TIMEOUT_MS)) {
        c.body_max = ANSWER_BYTES_MAX;
        rc = wk_curl_perform(&c);
    }
    *status = c.status;
    *out = rc == CURLE_OK ? json_loadb((const char *)c.body.p, c.body.n, 0, NULL) : NULL;
    wk_curl_fini(&c);
    wk_curl_loop_fini(&loop);
    wk_free(url);
    return rc;
}

/* Values come as strings; "NaN" is left out. */
static json_t *prometheus_line(const json_t *result)
{
    const json_t *values = json_object_get(result, "values");
    json_t *points = json_array();

    for (size_t i = 0; i < json_array_size(values); i++) {
        const json_t *pair = json_array_get(values, i);
        const json_int_t ms = (json_int_t)(json_number_value(json_array_get(pair, 0)) * 1000);
        json_t *value =
            json_loads(json_string_value(json_array_get(pair, 1)), JSON_DECODE_ANY, NULL);

        if (json_is_number(value))
            json_array_append_new(points, json_pack("[I, O]", ms, value));
        json_decref(value);
    }
    return json_pack("{s:s, s:o}", "instance",
                     wk_doc_str(json_object_get(result, "metric"), "instance"), "points", points);
}

static json_t *prometheus_ask(void *arg, int *status)
{
    const struct query *q = arg;
    json_t *root;
    long http_status = 0;
    const CURLcode rc = prometheus_fetch(q, &root, &http_status);
    const json_t *results = json_object_get(json_object_get(root, "data"), "result");
    json_t *lines = json_is_array(results) ? json_array() : NULL;
    char message[200];

    for (size_t i = 0; i < json_array_size(results); i++)
        json_array_append_new(lines, prometheus_line(json_array_get(results, i)));
    json_decref(root);
    if (lines)
        return json_pack("{s:I, s:o}", "step_s", (json_int_t)q->step_s, "lines", lines);
    if (rc == CURLE_OK)
        (void)snprintf(message, sizeof(message),
                       "trace.prometheusApiUrl: status %ld without a result", http_status);
    else
        (void)snprintf(message, sizeof(message), "trace.prometheusApiUrl: %s",
                       curl_easy_strerror(rc));
    *status = 502;
    return wk_doc_error("prometheus_failed", message);
}

void wk_operator_prometheus(struct wk_req *r)
{
    const char *url = wk_operator_of(r)->prometheus_url;
    const wkim_slice name = wk_req_query(r, "name");
    struct query *q = wk_req_alloc(r, sizeof(*q));
    uint64_t range_s = 3600;
    int k = 0;

    while (k < WK_VALUES && !wk_text_equal(name, wk_values[k].name))
        k++;
    if (!q) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    } else if (!*url) {
        wk_respond_error(r, 409, "prometheus_off", "trace.prometheusApiUrl is empty");
    } else if (k == WK_VALUES) {
        wk_respond_error(r, 400, "bad_parameter",
                         "name must be one of those in /manager/v1/series");
    } else if (wk_respond_number(r, "range_s", RANGE_S_MAX, &range_s)) {
        *q = (struct query){ url, &wk_values[k], range_s, (range_s + POINTS - 1) / POINTS,
                             r->thread->http->host.tls };
        wk_respond_later(r, WK_WORK_PROMETHEUS, prometheus_ask, q);
    }
}
