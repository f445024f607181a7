/* Copies of the other nodes' histories, so that charts outlive a node.  The first HTTP thread. */
#ifndef WK_HTTP_METRICS_COPIES_H
#define WK_HTTP_METRICS_COPIES_H

#include "http/metrics/history.h"

/* NULL: no memory. */
struct wk_copies *wk_copies_new(struct wk_http *h, uint16_t self, const char *root_dir);
void wk_copies_free(struct wk_copies *c);
/* NULL: none.  The copy of this node holds its points from before its start. */
const struct wk_day *wk_copies_day(const struct wk_copies *c, uint64_t node);

#endif
