/* The figures of values.def: now, and over the last day. */
#ifndef WK_HTTP_OPERATOR_SERIES_H
#define WK_HTTP_OPERATOR_SERIES_H

#include "http/request.h"

enum {
#define WK_VALUE(name, ...) WK_VALUE_##name,
#include "http/operator/values.def"
#undef WK_VALUE
    WK_VALUES
};

struct wk_value {
    const char *name;
    enum { WK_KIND_GAUGE, WK_KIND_RATE, WK_KIND_P99 } kind;
    enum { WK_TOTAL_SUM, WK_TOTAL_MAX, WK_TOTAL_MIN } total;
    int scale;
    const char *metric, *without;
};
extern const struct wk_value wk_values[WK_VALUES];

/* These three belong to the first HTTP thread. */
struct wk_series *wk_series_new(struct wk_http *h); /* NULL: no memory */
void wk_series_free(struct wk_series *s);
json_t *wk_series_now(struct wk_series *s); /* name -> value; owned */
/* The gauges among the values; the others are 0.  Any thread. */
void wk_series_gauges(struct wk_http *h, double out[WK_VALUES]);

#endif
