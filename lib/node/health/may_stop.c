/* The calls that ask the rule of restart.c, and the documents that they give it.
 *
 * A service has the whole verdict, with the reports of the other nodes.  A plain node has no such
 * reports, so its verdict is its own view of the cluster.  That is enough to keep every majority:
 * the links carry the state of each peer's replicas, disk and threads (cluster/standing.h). */
#include "node/health/health.h"

#include "base/json.h"
#include "node/ready.h"
#include "node/relay.h"
#include "node/replication.h"
#include "node/reply.h"

/* The body of GET /cluster/status, as far as the rule reads it.  *out is owned. */
static int may_stop_status(wkim_node *n, json_t **out)
{
    char *text = NULL;
    const int rc = wkim_node_cluster(n, &text);

    *out = NULL;
    if (rc != WKIM_OK)
        return rc;
    *out = json_loads(text, 0, NULL);
    wkim_text_free(text);
    if (json_object_set_new(*out, "ready", json_boolean(wk_node_serves_all(n))) != 0)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    return WKIM_OK;
}

/* health NULL: there was no memory for it. */
static int may_stop_judge(wkim_node *n, json_t *health_take, struct wk_buf *out)
{
    json_t *status = NULL;
    int rc = may_stop_status(n, &status);

    if (rc == WKIM_OK && health_take)
        wk_restart_judge(n->cfg, status, health_take, out);
    if (rc == WKIM_OK && (!health_take || out->oom))
        rc = wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    json_decref(status);
    json_decref(health_take);
    return rc;
}

static int may_stop_of_service(wkim_node *n, struct wk_buf *verdict)
{
    json_t *health = json_loadb((const char *)verdict->p, verdict->n, JSON_ALLOW_NUL, NULL);

    wk_buf_clear(verdict);
    return may_stop_judge(n, health, verdict);
}

static int may_stop_of_plain_node(wkim_node *n, struct wk_buf *out)
{
    struct wk_status *s;
    const int rc = wk_node_status(n, &s);

    if (rc != WKIM_OK)
        return rc;
    json_t *problems = json_array();

    (void)wk_check_cluster(n, s, problems);
    wk_check_twins(n, s, problems);
    json_t *health = json_pack("{s:o, s:I}", "reasons", problems, "groups_needing_node",
                               (json_int_t)wk_node_needed_by(n, &s->members));

    wk_status_free(s);
    return may_stop_judge(n, health, out);
}

int wkim_node_may_stop(wkim_node *n, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(NULL);
    struct wk_buf out = WK_BUF_INIT;
    int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    if (n->in_service)
        return wk_node_relay_verdict(n, may_stop_of_service, q, tag);
    rc = may_stop_of_plain_node(n, &out);
    if (rc == WKIM_OK)
        return wk_reply_at_once(&out, q, tag);
    wk_buf_fini(&out);
    return rc;
}

static bool may_stop_has_list(const json_t *document, const char *name)
{
    return json_is_array(json_object_get(document, name));
}

int wkim_status_judge(const wkim_config *cfg, const char *status, const char *health, char **out)
{
    if (!cfg || !status || !out)
        return wk_refuse(WKIM_EINVAL, "cfg, status or out is NULL");
    json_t *all = json_loads(status, JSON_ALLOW_NUL, NULL);
    json_t *verdict = health ? json_loads(health, JSON_ALLOW_NUL, NULL) : NULL;
    const bool needs_verdict = health || json_object_get(all, "replication");
    struct wk_buf answer = WK_BUF_INIT;
    int rc = WKIM_OK;

    if (!may_stop_has_list(all, "slots"))
        rc = wk_refuse(WKIM_EINVAL, "status is not a body of GET /cluster/status");
    else if (needs_verdict && !may_stop_has_list(verdict, "reasons"))
        rc = wk_refuse(WKIM_EINVAL, "health is not a body of GET /cluster/health");
    else
        wk_restart_judge(cfg, all, verdict, &answer);
    wk_buf_u8(&answer, 0);
    if (rc == WKIM_OK && answer.oom)
        rc = wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    if (rc != WKIM_OK)
        wk_buf_fini(&answer);
    *out = rc == WKIM_OK ? (char *)answer.p : NULL;
    json_decref(verdict);
    json_decref(all);
    return rc;
}
