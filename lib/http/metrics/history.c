#include "http/metrics/history.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "http/metrics/metrics.h"

#define BUCKETS 32
#define TICK_S 2

/* For an hour, six hours and a day. */
const uint64_t wk_history_steps_s[WK_HISTORY_TIERS] = { 10, 60, 240 };

static const char *const chart_metrics[] = {
#define WK_CHART(key, metric, ...) metric,
#include "http/metrics/charts.def"
};
#define CHARTS (sizeof(chart_metrics) / sizeof(chart_metrics[0]))

const struct wk_value wk_values[WK_VALUES] = {
#define WK_VALUE(name, kind, total, scale, ...)                                                    \
    { #name, WK_KIND_##kind, WK_TOTAL_##total, scale, { __VA_ARGS__ } },
#include "http/metrics/values.def"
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
    double charts[CHARTS];
};

struct wk_history {
    struct wk_http *http;
    struct event *timer;
    pthread_mutex_t lock;    /* of the samples */
    struct sample now, base; /* base: of the live rates, 10 to 20 seconds old */
    struct sample last[WK_HISTORY_TIERS];
    struct wk_day day;
    double charts[WK_HISTORY_TIERS][WK_HISTORY_POINTS][CHARTS];
};

/* strtod would follow the locale of the embedding program. */
static double history_number(const char *text)
{
    json_t *value =
        json_loads(text, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL, NULL);
    const double number = value ? json_number_value(value) : (double)INFINITY;

    json_decref(value);
    return number;
}

static void history_add_line(struct reading *to, const char *line)
{
    const char *le = strstr(line, "le=\""), *value = strrchr(line, ' ');
    const double bound = le ? history_number(le + strlen("le=\"")) : 0;
    int i = 0;

    while (i < to->buckets && to->bound[i] < bound)
        i++;
    if (i == BUCKETS || !value)
        return;
    to->buckets += i == to->buckets;
    to->bound[i] = bound;
    to->sum[i] += history_number(value);
}

static double history_system_files(void)
{
    FILE *f = fopen("/proc/sys/fs/file-nr", "re");
    char text[64];
    const double count = f && fgets(text, sizeof(text), f) ? history_number(text) : 0;

    if (f)
        (void)fclose(f);
    return count;
}

/* After a failure, *out is unchanged. */
static void history_sample(struct wk_http *h, struct sample *out)
{
    struct wk_jsonbuf b = { 0 };
    const int rc = wk_metrics_text(h, &b);

    wk_jsonbuf_char(&b, '\0');
    char *rest = rc == WKIM_OK && !b.failed ? b.p : NULL;
    if (rest)
        *out = (struct sample){ .at_ms = wk_now_ms() };
    for (size_t k = 0; rest && k < CHARTS; k++)
        out->charts[k] = *chart_metrics[k] ? (double)NAN : history_system_files();
    while (rest) {
        const char *line = strsep(&rest, "\n");
        const size_t n = strcspn(line, "{ ");

        for (size_t k = 0; line[n] == ' ' && k < CHARTS; k++)
            if (strncmp(chart_metrics[k], line, n) == 0 && !chart_metrics[k][n])
                out->charts[k] = history_number(line + n);
        for (int k = 0; k < WK_VALUES; k++) {
            const struct wk_value *v = &wk_values[k];

            for (size_t i = 0; i < WK_VALUE_METRICS && v->metrics[i]; i++)
                if (strncmp(v->metrics[i], line, n) == 0 && !v->metrics[i][n])
                    history_add_line(&out->of[k], line);
        }
    }
    wk_jsonbuf_fini(&b);
}

/* Interpolates inside the bucket, as Prometheus does. */
static double history_p99(const struct reading *now, const struct reading *then)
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

static void history_compute(const struct sample *now, const struct sample *then,
                            double out[WK_VALUES])
{
    const double seconds = then->at_ms ? (double)(now->at_ms - then->at_ms) / 1000 : 0;

    for (int k = 0; k < WK_VALUES; k++) {
        double value = now->of[k].sum[0];

        if (wk_values[k].kind == WK_KIND_RATE)
            value = seconds > 0 ? (value - then->of[k].sum[0]) / seconds : 0;
        else if (wk_values[k].kind == WK_KIND_P99)
            value = history_p99(&now->of[k], &then->of[k]);
        out[k] = value * wk_values[k].scale;
    }
}

static void history_tick(evutil_socket_t fd, short what, void *arg)
{
    struct wk_history *s = arg;
    const uint64_t now_s = wk_wall_ms() / 1000;

    (void)fd;
    (void)what;
    pthread_mutex_lock(&s->lock);
    for (int t = 0; t < WK_HISTORY_TIERS && !wk_day_point(&s->day, t, now_s); t++) {
        const size_t i = now_s / wk_history_steps_s[t] % WK_HISTORY_POINTS;
        struct wk_point *p = &s->day.points[t][i];

        if (t == 0)
            history_sample(s->http, &s->now);
        p->at_s = now_s;
        memcpy(s->charts[t][i], s->now.charts, sizeof(s->now.charts));
        history_compute(&s->now, &s->last[t], p->values);
        if (t == 0)
            s->base = s->last[t].at_ms ? s->last[t] : s->now;
        s->last[t] = s->now;
    }
    pthread_mutex_unlock(&s->lock);
}

struct wk_history *wk_history_new(struct wk_http *h)
{
    static const struct timeval every = { TICK_S, 0 };
    struct wk_history *s = wk_calloc(1, sizeof(*s));

    if (!s)
        return NULL;
    s->http = h;
    pthread_mutex_init(&s->lock, NULL);
    s->timer = event_new(h->threads[0].base, -1, EV_PERSIST, history_tick, s);
    if (!s->timer || event_add(s->timer, &every) != 0) {
        wk_history_free(s);
        return NULL;
    }
    event_active(s->timer, EV_TIMEOUT, 0);
    return s;
}

void wk_history_free(struct wk_history *s)
{
    if (s && s->timer)
        event_free(s->timer);
    if (s)
        pthread_mutex_destroy(&s->lock);
    wk_free(s);
}

void wk_history_now(struct wk_history *s, uint64_t age_ms, double out[WK_VALUES])
{
    pthread_mutex_lock(&s->lock);
    if (wk_now_ms() - s->now.at_ms >= age_ms)
        history_sample(s->http, &s->now);
    history_compute(&s->now, &s->base, out);
    pthread_mutex_unlock(&s->lock);
}

int wk_history_tier(uint64_t range_s)
{
    int t = 0;

    while (t < WK_HISTORY_TIERS - 1 && range_s > wk_history_steps_s[t] * WK_HISTORY_POINTS)
        t++;
    return t;
}

const struct wk_point *wk_day_point(const struct wk_day *day, int tier, uint64_t at_s)
{
    const uint64_t step = wk_history_steps_s[tier];
    const struct wk_point *p = &day->points[tier][at_s / step % WK_HISTORY_POINTS];

    return p->at_s / step == at_s / step ? p : NULL;
}

void wk_point_put(struct wk_buf *out, uint8_t tier, const struct wk_point *p)
{
    uint64_t bits[WK_VALUES];

    wk_buf_u8(out, tier);
    wk_buf_u64(out, p->at_s);
    memcpy(bits, p->values, sizeof(bits));
    for (int k = 0; k < WK_VALUES; k++)
        wk_buf_u64(out, bits[k]);
}

uint64_t wk_day_read_point(struct wk_day *day, struct wk_cursor *in, int values)
{
    const uint8_t tier = wk_cursor_u8(in);
    struct wk_point p = { .at_s = wk_cursor_u64(in) };

    for (int k = 0; k < values; k++) {
        const uint64_t bits = wk_cursor_u64(in);
        double value;

        memcpy(&value, &bits, sizeof(value));
        if (k < WK_VALUES && isfinite(value))
            p.values[k] = value;
    }
    if (in->bad || tier >= WK_HISTORY_TIERS)
        return 0;
    const uint64_t step = wk_history_steps_s[tier];
    struct wk_point *kept = &day->points[tier][p.at_s / step % WK_HISTORY_POINTS];

    if (p.at_s / step > kept->at_s / step)
        *kept = p;
    return p.at_s;
}

struct wk_day *wk_history_day(struct wk_history *s)
{
    return &s->day;
}

const double *wk_history_readings(const struct wk_history *s, int tier, const struct wk_point *p)
{
    return s->charts[tier][p - s->day.points[tier]];
}
