/* Keeps a node's own charts in <rootDir>/charts.  The first HTTP thread. */
#ifndef WK_HTTP_METRICS_DAY_FILE_H
#define WK_HTTP_METRICS_DAY_FILE_H

#include "http/metrics/history.h"

/* Returns NULL without memory. */
struct wk_day_file *wk_day_file_new(struct wk_http *h, const char *root_dir, uint16_t node);
/* Call it when the workers have ended.  f may be NULL. */
void wk_day_file_free(struct wk_day_file *f);
/* Returns what this node has saved, for wk_free, or NULL.  It blocks. */
struct wk_day *wk_day_file_load(const struct wk_day_file *f, uint64_t *newest_s);
/* Has a worker write the day's current points, unless they are saved already. */
void wk_day_file_save(struct wk_day_file *f, const struct wk_day *day, uint64_t now_s);

#endif
