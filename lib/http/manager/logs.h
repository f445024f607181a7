/* The newest log lines of a service, kept in memory for the console. */
#ifndef WK_HTTP_MANAGER_LOGS_H
#define WK_HTTP_MANAGER_LOGS_H

#include "base/logger.h"

struct wk_log_ring;

/* Inserts itself in front of the sink of `log`, which no thread may use yet.  NULL: no memory. */
struct wk_log_ring *wk_log_ring_attach(struct wk_log *log);
void wk_log_ring_free(struct wk_log_ring *ring); /* after the log's last line; NULL is allowed */

#endif
