/* Metrics of the HTTP side and of the process; those of the node come from wkim_node_metrics. */
#ifndef WK_HTTP_METRICS_METRICS_H
#define WK_HTTP_METRICS_METRICS_H

#include "http/jsonbuf.h"
#include "http/request.h"

/* count.c */
/* Upper bounds of the buckets of durations; the last bucket has none. */
extern const uint32_t wk_http_bounds_us[WK_HTTP_BUCKETS - 1];
/* The clock for the times of requests: that of the thread's event loop, read once per round. */
uint64_t wk_http_clock_us(const struct wk_http_thread *t);
/* Call when the request is answered, on its thread. */
void wk_http_count(const struct wk_req *r, int status, size_t bytes_out);

void wk_metric_head(struct wk_jsonbuf *b, const char *name, const char *type, const char *help);
void wk_metric_f64(struct wk_jsonbuf *b, double v); /* and the end of the line */
void wk_metrics_health(struct wk_jsonbuf *b, struct wk_http *h);
void wk_metrics_webhook(struct wk_jsonbuf *b, struct wk_http *h);
void wk_metrics_plugins(struct wk_jsonbuf *b, const struct wk_http *h);
/* All of /metrics; WKIM_OK, or why there is nothing. */
int wk_metrics_text(struct wk_http *h, struct wk_jsonbuf *b);
/* Only for a scrape, because it reads two files for each thread. */
void wk_metrics_threads(struct wk_jsonbuf *b);
void wk_metrics_process(struct wk_jsonbuf *b, struct wk_http *h);

#endif
