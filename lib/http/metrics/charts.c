/* /metrics/app, /metrics/cluster and /metrics/system: the history in the form of version 2. */
#include "http/answer.h"
#include "http/auth/auth.h"
#include "http/metrics/history.h"
#include "http/metrics/metrics.h"
#include "http/route.h"

#include <math.h>
#include <time.h>

#define LATEST_S 300      /* when the request does not say */
#define POINTS 30         /* of an answer */
#define RATE_S 60         /* a rate is that of the last minute */

enum chart { CHART_APP, CHART_CLUSTER, CHART_SYSTEM };
enum how { HOW_NUMBER, HOW_RATE, HOW_MORE /* since a minute ago */ };

static const struct series {
    const char *key, *metric; /* metric "": the kernel's count of open files */
    uint8_t chart, how;
} all[] = {
#define WK_CHART(key, metric, chart, how) {key, metric, CHART_##chart, HOW_##how},
#include "http/metrics/charts.def"
};

/* The value of series k at a point. */
static double chart_value(struct wk_history *h, int tier, const struct wk_point *now, size_t k)
{
    const double value = wk_history_readings(h, tier, now)[k];
    const struct wk_point *then = now, *earlier;

    if (all[k].how == HOW_NUMBER || isnan(value))
        return value;
    while (now->at_s - then->at_s < RATE_S &&
           (earlier = wk_day_point(wk_history_day(h), tier, then->at_s - wk_history_steps_s[tier])))
        then = earlier;
    const double more = value - wk_history_readings(h, tier, then)[k];

    return all[k].how == HOW_MORE || then == now ? more : more / (double)(now->at_s - then->at_s);
}

static void chart_put_number(struct wk_jsonbuf *b, double v)
{
    wk_metric_f64(b, v);
    wk_jsonbuf_chop(b, '\n');
}

static void chart_put_value(struct wk_jsonbuf *b, size_t k, double v, uint64_t node_id)
{
    wk_jsonbuf_cstr(b, all[k].key);
    wk_jsonbuf_char(b, ':');
    if (all[k].chart == CHART_APP || !*all[k].metric) {
        chart_put_number(b, v);
    } else if (isnan(v)) {
        wk_jsonbuf_lit(b, "[]");
    } else {
        wk_jsonbuf_lit(b, "[{\"label\":\"");
        wk_jsonbuf_u64(b, node_id);
        wk_jsonbuf_lit(b, "\",\"value\":");
        chart_put_number(b, v);
        wk_jsonbuf_lit(b, "}]");
    }
    wk_jsonbuf_char(b, ',');
}

static void chart_put_point(struct wk_jsonbuf *b, struct wk_history *h, enum chart chart,
                            int tier, const struct wk_point *p, uint64_t node_id)
{
    wk_jsonbuf_char(b, '{');
    for (size_t k = 0; k < sizeof(all) / sizeof(all[0]); k++) {
        if (all[k].chart == chart)
            chart_put_value(b, k, chart_value(h, tier, p, k), node_id);
    }
    wk_jsonbuf_lit(b, "\"timestamp\":");
    wk_jsonbuf_u64(b, p->at_s);
    wk_jsonbuf_lit(b, "},");
}

static void chart_answer(struct wk_req *r, enum chart chart)
{
    struct wk_history *h = r->thread->http->history;
    wkim_node_stats s = {.size = sizeof(s)};
    const int64_t latest = wk_req_query_i64(r, "latest");
    uint64_t node = wk_req_query_u64(r, "node_id"), last = 0;
    struct wk_jsonbuf b;

    if (!wk_auth_has_token(r) && !wk_auth_user(r)) {
        wk_answer_problem(r, 401, WK_JSON_TYPE, "Authorization header is required", NULL);
        return;
    }
    const uint64_t asked = latest > 0 ? (uint64_t)latest : LATEST_S, now = (uint64_t)time(NULL);
    const uint64_t range = asked < WK_HISTORY_S ? asked : WK_HISTORY_S;
    const int tier = wk_history_tier(range);
    const uint64_t step = wk_history_steps_s[tier];

    (void)wkim_node_stats_get(wk_req_node(r), &s);
    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '[');
    for (uint64_t at = now - range; at < now + step && (!node || node == s.node_id); at += step) {
        const struct wk_point *p = wk_day_point(wk_history_day(h), tier, at);

        if (!p || p->at_s < now - range || at - last < range / POINTS)
            continue;
        chart_put_point(&b, h, chart, tier, p, s.node_id);
        last = at;
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_char(&b, ']');
    wk_answer_buf(r, b.failed ? 503 : 200, WK_JSON_TYPE, &b);
}

void wk_api_chart_app(struct wk_req *r)
{
    chart_answer(r, CHART_APP);
}

void wk_api_chart_cluster(struct wk_req *r)
{
    chart_answer(r, CHART_CLUSTER);
}

void wk_api_chart_system(struct wk_req *r)
{
    chart_answer(r, CHART_SYSTEM);
}
