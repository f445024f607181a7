/* Checks that the cluster.apiUrl of this node and of each linked node leads to that node.  Only
 * tools need it, so a wrong one is a warning: in the log, /metrics, /cluster/nodes and
 * /cluster/status.
 *
 * Threads: start and stop by one, all else by any.  p NULL: there is nothing to check. */
#ifndef WK_HTTP_PROBE_H
#define WK_HTTP_PROBE_H

#include "http/server.h"

#define WK_PROBE_FIELD "X-Wkim-Node" /* of /livez: "cluster id/node id" */
#define WK_PROBE_TEXT 400
#define WK_PROBE_NODES 1024 /* ids are below */

/* Sets h->probe, which is to be stopped also after a failure. */
int wk_probe_start(struct wk_http *h, const wkim_config *cfg, wkim_error *err);
void wk_probe_stop(struct wk_probe *p);

void wk_probe_identity(struct wk_probe *p, char out[WK_PROBE_TEXT]); /* "": not known yet */
/* 1: wrong, and out says how; 0: right; -1: not known. */
int wk_probe_verdict(struct wk_probe *p, uint64_t node, char out[WK_PROBE_TEXT]);

#endif
