#include "http/operator/series.h"

#include <math.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "http/metrics/metrics.h"
#include "http/operator/operator.h"
#include "http/operator/respond.h"
#include "http/route.h"

#define POINTS 360
#define BUCKETS 32
#define TIERS 3
#define TICK_S 2
#define FRESH_MS 500 /* for this long, all callers share one sample */

static const uint64_t steps_s[TIERS] = { 10, 60, 240 }; /* an hour, six hours, a day */

const struct wk_value wk_values[WK_VALUES] = {
#define WK_VALUE(name, kind, total, ...) { #name, WK_KIND_##kind, WK_TOTAL_##total, __VA_ARGS__ },
#include "http/operator/values.def"
#undef WK_VALUE
};

/* A counter or gauge uses sum[0].  A histogram has a cumulative count for each bound. */
struct reading {
    double sum[BUCKETS], bound[BUCKETS];
    int buckets;
};

struct sample {
    uint64_t at_ms; /* monotonic; 0: none */
    struct reading of[WK_VALUES];
};

struct point {
    uint64_t number; /* Unix time divided by the step */
    double values[WK_VALUES];
};

struct wk_series {
    struct wk_http *http;
    struct event *timer;
    struct sample now, base; /* base: of the live rates, 10 to 20 seconds old */
    struct sample last[TIERS];
    struct point points[TIERS][POINTS];
};

/* strtod would follow the locale of the embedding program. */
static double series_number(const char *text)
{
    json_t *value =
        json_loads(text, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL, NULL);
    const double number = value ? json_number_value(value) : (double)INFINITY;

    json_decref(value);
    return number;
}

static void series_add_line(struct reading *to, const char *line)
{
    const char *le = strstr(line, "le=\""), *value = strrchr(line, ' ');
    const double bound = le ? series_number(le + strlen("le=\"")) : 0;
    int i = 0;

    while (i < to->buckets && to->bound[i] < bound)
        i++;
    if (i == BUCKETS || !value)
        return;
    to->buckets += i == to->buckets;
    to->bound[i] = bound;
    to->sum[i] += series_number(value);
}

/* After a failure, *out is unchanged. */
static void series_sample(struct wk_http *h, struct sample *out)
{
    struct wk_jsonbuf b = { 0 };
    const int rc = wk_metrics_text(h, &b);

    wk_jsonbuf_char(&b, '\0');
    char *rest = rc == WKIM_OK && !b.failed ? b.p : NULL;
    if (rest)
        *out = (struct sample){ .at_ms = wk_now_ms() };
    while (rest) {
        const char *line = strsep(&rest, "\n");
        const size_t n = strcspn(line, "{ ");

        for (int k = 0; k < WK_VALUES; k++) {
            const struct wk_value *v = &wk_values[k];

            if (strncmp(v->metric, line, n) == 0 && !v->metric[n] &&
                !(*v->without && strstr(line, v->without)))
                series_add_line(&out->of[k], line);
        }
    }
    wk_jsonbuf_fini(&b);
}

/* Interpolates inside the bucket, as Prometheus does. */
static double series_p99(const struct reading *now, const struct reading *then)
{
    const int last = now->buckets - 1;
    const double rank = last < 0 ? 0 : 0.99 * (now->sum[last] - then->sum[last]);
    double below = 0, lower = 0;

    for (int i = 0; rank > 0 && i < last; i++) {
        const double count = now->sum[i] - then->sum[i];

        if (count >= rank)
            return lower + (now->bound[i] - lower) * (rank - below) / (count - below);
        below = count;
        lower = now->bound[i];
    }
    return lower;
}

static void series_compute(const struct sample *now, const struct sample *then,
                           double out[WK_VALUES])
{
    const double seconds = then->at_ms ? (double)(now->at_ms - then->at_ms) / 1000 : 0;

    for (int k = 0; k < WK_VALUES; k++) {
        double value = now->of[k].sum[0];

        if (wk_values[k].kind == WK_KIND_RATE)
            value = seconds > 0 ? (value - then->of[k].sum[0]) / seconds : 0;
        else if (wk_values[k].kind == WK_KIND_P99)
            value = series_p99(&now->of[k], &then->of[k]);
        out[k] = value * wk_values[k].scale;
    }
}

static void series_refresh(struct wk_series *s)
{
    if (wk_now_ms() - s->now.at_ms >= FRESH_MS)
        series_sample(s->http, &s->now);
}

static void series_tick(evutil_socket_t fd, short what, void *arg)
{
    struct wk_series *s = arg;

    (void)fd;
    (void)what;
    for (int t = 0; t < TIERS; t++) {
        const uint64_t number = wk_wall_ms() / 1000 / steps_s[t];
        struct point *p = &s->points[t][number % POINTS];

        if (p->number == number)
            continue;
        series_refresh(s);
        p->number = number;
        series_compute(&s->now, &s->last[t], p->values);
        if (t == 0)
            s->base = s->last[t].at_ms ? s->last[t] : s->now;
        s->last[t] = s->now;
    }
}

struct wk_series *wk_series_new(struct wk_http *h)
{
    static const struct timeval every = { TICK_S, 0 };
    struct wk_series *s = wk_calloc(1, sizeof(*s));

    if (!s)
        return NULL;
    s->http = h;
    s->timer = event_new(h->threads[0].base, -1, EV_PERSIST, series_tick, s);
    if (!s->timer || event_add(s->timer, &every) != 0) {
        wk_series_free(s);
        return NULL;
    }
    event_active(s->timer, EV_TIMEOUT, 0);
    return s;
}

void wk_series_free(struct wk_series *s)
{
    if (s && s->timer)
        event_free(s->timer);
    wk_free(s);
}

json_t *wk_series_now(struct wk_series *s)
{
    json_t *out = json_object();
    double values[WK_VALUES];

    series_refresh(s);
    series_compute(&s->now, &s->base, values);
    for (int k = 0; k < WK_VALUES; k++)
        json_object_set_new(out, wk_values[k].name, json_real(values[k]));
    return out;
}

void wk_series_gauges(struct wk_http *h, double out[WK_VALUES])
{
    struct sample now = { 0 };

    series_sample(h, &now);
    series_compute(&now, &now, out);
}

void wk_operator_series(struct wk_req *r)
{
    const struct wk_operator *o = wk_operator_of(r);
    uint64_t range_s = 3600;
    int t = 0;

    if (!wk_respond_number(r, "range_s", steps_s[TIERS - 1] * POINTS, &range_s))
        return;
    while (t < TIERS - 1 && range_s > steps_s[t] * POINTS)
        t++;
    const uint64_t step = steps_s[t], last = wk_wall_ms() / 1000 / step;
    json_t *times = json_array(), *series = json_object();

    for (int k = 0; k < WK_VALUES; k++)
        json_object_set_new(series, wk_values[k].name, json_array());
    for (uint64_t number = last - range_s / step; number <= last; number++) {
        const struct point *p = &o->series->points[t][number % POINTS];

        if (p->number != number)
            continue;
        json_array_append_new(times, json_integer((json_int_t)(number * step) * 1000));
        for (int k = 0; k < WK_VALUES; k++)
            json_array_append_new(json_object_get(series, wk_values[k].name),
                                  json_real(p->values[k]));
    }
    wk_respond(r, 200,
               json_pack("{s:I, s:b, s:o, s:o}", "step_s", (json_int_t)step, "prometheus",
                         *o->prometheus_url, "time_ms", times, "series", series));
}
