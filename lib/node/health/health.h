/* What any node can tell about its cluster, with or without a service.  Any thread. */
#ifndef WK_NODE_HEALTH_HEALTH_H
#define WK_NODE_HEALTH_HEALTH_H

#include "node/cluster.h"
#include "node/health/problem.h"

/* verdict.c: appends the problems in this node's view of the cluster.  False: the node hangs or is
 * shut out, so it knows nothing about the others. */
void wk_check_cluster(wkim_node *n, const struct wk_status *s, json_t *list);
/* identity.c: clones of peers */
void wk_check_twins(wkim_node *n, const struct wk_status *s, json_t *list);
/* differences.c: the settings in which nodes differ */
void wk_check_differences(const wkim_node *n, const struct wk_status *s, json_t *list);
/* attachments.c: what keeps the node from deleting or storing attachments, and a rehearsal */
void wk_check_file_owner(const wkim_node *n, long long id, json_t *list);
/* jobs.c: the background jobs that fail or do not catch up */
void wk_check_jobs(const wkim_node *n, long long id, json_t *list);
/* verification.c: the body of GET /cluster/verify; owned */
json_t *wk_report_verification(wkim_node *n);
/* restart.c: appends the JSON of wkim_node_may_stop.  status and health are the bodies of
 * GET /cluster/status and /cluster/health. */
void wk_restart_judge(const json_t *status, const json_t *health, struct wk_buf *out);
/* status_text.c: adds the texts `overview` and `findings` to that answer.  False: no memory. */
bool wk_status_describe(const json_t *status, const json_t *health, json_t *answer);

#endif
