/* The figures of values.def and charts.def, sampled from /metrics: now, and over the last day. */
#ifndef WK_HTTP_METRICS_HISTORY_H
#define WK_HTTP_METRICS_HISTORY_H

#include "http/request.h"

#define WK_HISTORY_POINTS 360
#define WK_HISTORY_TIERS 3
#define WK_HISTORY_S 86400

enum {
#define WK_VALUE(name, ...) WK_VALUE_##name,
#include "http/metrics/values.def"
#undef WK_VALUE
    WK_VALUES
};

#define WK_VALUE_METRICS 2
struct wk_value {
    const char *name;
    enum { WK_KIND_GAUGE, WK_KIND_RATE, WK_KIND_P99 } kind;
    enum { WK_TOTAL_SUM, WK_TOTAL_MAX, WK_TOTAL_MIN } total;
    int scale;
    const char *metrics[WK_VALUE_METRICS]; /* added up; the second may be NULL */
};
extern const struct wk_value wk_values[WK_VALUES];

struct wk_point {
    uint64_t at_s; /* Unix time; 0: none */
    double values[WK_VALUES];
};

/* One ring of points for each step. */
struct wk_day {
    struct wk_point points[WK_HISTORY_TIERS][WK_HISTORY_POINTS];
};

extern const uint64_t wk_history_steps_s[WK_HISTORY_TIERS];
int wk_history_tier(uint64_t range_s); /* the finest that covers the range */
/* The point in the step that contains this time, or NULL. */
const struct wk_point *wk_day_point(const struct wk_day *day, int tier, uint64_t at_s);

/* A point as bytes: u8 tier, u64 time, and its values as IEEE 754 doubles in u64. */
struct wk_buf;
struct wk_cursor;
void wk_point_put(struct wk_buf *out, uint8_t tier, const struct wk_point *p);
/* Reads one that has so many values, and keeps it unless the day has one for that step or a later
 * one in its place.  Returns its time, or 0 if the bytes are malformed. */
uint64_t wk_day_read_point(struct wk_day *day, struct wk_cursor *in, int values);

/* These belong to the first HTTP thread. */
struct wk_history *wk_history_new(struct wk_http *h); /* NULL: no memory */
void wk_history_free(struct wk_history *s);
struct wk_day *wk_history_day(struct wk_history *s);
/* The readings for charts.def that were taken with a point; NAN: no such metric. */
const double *wk_history_readings(const struct wk_history *s, int tier, const struct wk_point *p);

/* The present values, from a sample that is younger than age_ms.  Any thread. */
void wk_history_now(struct wk_history *s, uint64_t age_ms, double out[WK_VALUES]);

#endif
