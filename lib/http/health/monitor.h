/* Watches the node and its cluster.  Any thread, unless noted. */
#ifndef WK_HTTP_HEALTH_MONITOR_H
#define WK_HTTP_HEALTH_MONITOR_H

#include "http/health/certificates.h"
#include "http/health/progress.h"
#include "http/health/public_address.h"
#include "http/request.h"
#include "node/cluster.h"
#include "node/health/health.h"
#include "node/health/ready.h"

#define WK_MONITOR_SAMPLE_AGE_MS 15000 /* routine checks make do with the history's samples */

struct wk_monitor;
typedef void wk_monitor_task(struct wk_monitor *m, const struct wk_status *s);

struct wk_monitor {
    struct wk_http *http;
    struct event *timer;
    struct wk_public_address *public_address;
    wk_monitor_task *gather; /* the timer runs it */
    pthread_mutex_t lock;    /* of what follows */
    /* The latest problems: of this node, in its view of the cluster, and in collected reports. */
    json_t *own, *shared, *collected;
    uint64_t collected_ms;
    json_t *answers;                  /* the nodes' reports in the latest collection */
    uint64_t scraped_ms, gathered_ms; /* of /metrics; when the timer last began a collection */
    struct wk_certificates certificates;
    struct wk_refusals {
        uint64_t total, before; /* now, and when the present run of refusals began */
        uint64_t last_ms;
    } refusals[WK_REFUSED_KINDS], address_refusals, api_refusals;
    struct wk_repair_progress repair;
};

/* Call these two while the HTTP threads do not run.  NULL: no memory. */
struct wk_monitor *wk_monitor_new(struct wk_http *h, const wkim_config *cfg,
                                  wk_monitor_task *gather);
void wk_monitor_free(struct wk_monitor *m);
/* Call when the listeners, or the outgoing connections, have reloaded their certificates. */
void wk_monitor_reloaded(struct wk_monitor *m, bool listeners, bool outgoing);
/* This node's figures and problems; owned.  The figures are younger than age_ms. */
json_t *wk_monitor_report(struct wk_monitor *m, const struct wk_status *s, uint64_t age_ms);
/* The problems in this node's view of the cluster; owned. */
json_t *wk_monitor_cluster(struct wk_monitor *m, const struct wk_status *s);
/* For /metrics: the verdict from this node's view and the latest reports of the others.  While it
 * is asked for, the timer keeps collecting them.  -1: no memory, else 0 for healthy, 1 for degraded
 * and 2 for critical. */
int wk_monitor_verdict(struct wk_monitor *m);
wk_monitor_task wk_monitor_gather; /* collects those reports if they are due */
/* overview.c: that verdict from these reports, which may be NULL. */
int wk_overview_level(struct wk_monitor *m, const struct wk_status *s, const json_t *answers);

/* checks.c: appends this node's problems.  Under the lock. */
void wk_check_node(struct wk_monitor *m, const struct wk_status *s, const json_t *report,
                   json_t *list);
/* clock.c: this node's clock */
void wk_check_clock(wkim_node *n, const struct wk_status *s, json_t *list);
/* sign_in.c: this node's sign-in, and the nodes that accept other JWTs than the rest */
void wk_check_sign_in(wkim_node *n, long long id, json_t *list);
void wk_check_sign_in_keys(const struct wk_status *s, const json_t *answers, json_t *list);

#endif
