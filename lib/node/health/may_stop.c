/* The calls that ask the rule of restart.c, and the documents that they give it.
 *
 * A service has the whole verdict, with the reports of the other nodes.  A plain node has no such
 * reports, so its verdict is its own view of the cluster.  That is enough to keep every majority:
 * the links carry the state of each peer's replicas, disk and threads (cluster/standing.h).
 *
 * Both judge only after a round trip to every linked member.  So a node whose stop began before the
 * question has been heard (cluster/stopping.h), and one that froze before it does not count. */
#include "node/health/health.h"

#include "base/json.h"
#include "node/health/ready.h"
#include "node/peers/relay.h"
#include "node/peers/replication.h"
#include "node/reply.h"

#define ANSWER_MS 3000 /* as long as a service waits for the reports */

/* A plain node's round trip.  It lives on the shard of slot 0 until its last call has returned. */
struct roll_call {
    struct wk_post start;
    struct wk_timer timer;
    wkim_node *node;
    wkim_queue *queue;
    wkim_reply *reply; /* NULL: it has been given */
    uint32_t pending;
    bool awaited[WK_NODES_MAX];
};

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
        wk_restart_judge(status, health_take, out);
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

static int may_stop_of_plain_node(wkim_node *n, const bool *silent, struct wk_buf *out)
{
    struct wk_status *s;
    const int rc = wk_node_status(n, &s);

    if (rc != WKIM_OK)
        return rc;
    json_t *problems = json_array();

    (void)wk_check_cluster(n, s, problems);
    wk_check_twins(n, s, problems);
    for (const struct wk_status_node *o = s->nodes; silent && o < s->nodes + s->n_nodes; o++)
        if (silent[o->id])
            wk_problem_add(problems, WK_PROBLEM_NODE_HANGS, o->id, 0, "node %u does not answer",
                           o->id);
    json_t *health = json_pack("{s:o, s:I}", "reasons", problems, "groups_needing_node",
                               (json_int_t)wk_node_needed_by(n, &s->members));

    wk_status_free(s);
    return may_stop_judge(n, health, out);
}

static void may_stop_reply(struct roll_call *r)
{
    struct wk_buf out = WK_BUF_INIT;

    if (!r->reply)
        return;
    wk_reply_result(r->reply, may_stop_of_plain_node(r->node, r->awaited, &out), 0);
    if (r->reply->code == WKIM_OK)
        wk_reply_fill(r->reply, &out, WK_REPLY_JSON);
    wk_buf_fini(&out);
    wk_queue_put(r->queue, r->reply);
    wk_queue_unref(r->queue);
    r->reply = NULL;
}

static void may_stop_time_out(struct wk_timer *t)
{
    may_stop_reply(WK_CONTAINER(t, struct roll_call, timer));
}

static void may_stop_release(struct roll_call *r)
{
    WK_ASSERT(r->pending > 0);
    if (--r->pending)
        return;
    wk_timer_disarm(&wk_cluster_shard_of(r->node->cluster, 0)->timers, &r->timer);
    may_stop_reply(r);
    wk_api_leave(r->node);
    wk_free(r);
}

/* Any code will do.  If the link was lost, the verdict has that. */
static void may_stop_answered(struct wk_call *c)
{
    struct roll_call *r = c->mark;

    r->awaited[c->node] = false;
    wk_call_free(c);
    may_stop_release(r);
}

/* A relayed request without a receiver is answered at once, by every release. */
static void may_stop_ask_members(struct wk_shard *shard, struct wk_post *post)
{
    struct roll_call *r = WK_CONTAINER(post, struct roll_call, start);
    const bool has_limit =
        wk_timer_arm(&shard->timers, &r->timer, shard->now_ms + ANSWER_MS) == WKIM_OK;

    for (uint16_t id = 1; id < WK_NODES_MAX; id++) {
        if (!wk_cluster_member_link(r->node->cluster, id))
            continue;
        const uint8_t nobody = WK_RELAY_NOBODY;
        struct wk_call *c =
            has_limit ? wk_call_new(IM_RELAY, wk_blob_copy(&nobody, 1), shard, may_stop_answered)
                      : NULL;

        r->awaited[id] = true;
        if (!c)
            continue;
        c->mark = r;
        r->pending++;
        wk_call_send_node(r->node->cluster, c, id);
    }
    may_stop_release(r);
}

static int may_stop_after_round_trip(wkim_node *n, wkim_queue *q, uint64_t tag)
{
    const int rc = wk_api_enter(n);

    if (rc != WKIM_OK)
        return rc;
    struct roll_call *r = wk_malloc(sizeof(*r));
    wkim_reply *reply = r ? wk_reply_new(WKIM_REPLY_CALL, tag) : NULL;

    if (!reply) {
        wk_free(r);
        wk_api_leave(n);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    *r = (struct roll_call){ .start.run = may_stop_ask_members,
                             .timer.fire = may_stop_time_out,
                             .node = n,
                             .queue = wk_queue_ref(q),
                             .reply = reply,
                             .pending = 1 };
    wk_shard_post(wk_cluster_shard_of(n->cluster, 0), &r->start);
    return WKIM_OK;
}

/* Only a yes needs the round trip, so calls do not pile up at a node that is known to hang. */
static bool may_stop_is_yes(const struct wk_buf *answer)
{
    json_t *all = json_loadb((const char *)answer->p, answer->n, 0, NULL);
    const bool is_no = json_is_false(json_object_get(all, "may_stop"));

    json_decref(all);
    return !is_no;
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
    rc = may_stop_of_plain_node(n, NULL, &out);
    if (rc == WKIM_OK && !may_stop_is_yes(&out))
        return wk_reply_at_once(&out, q, tag);
    wk_buf_fini(&out);
    return rc == WKIM_OK ? may_stop_after_round_trip(n, q, tag) : rc;
}

static bool may_stop_has_list(const json_t *document, const char *name)
{
    return json_is_array(json_object_get(document, name));
}

static void may_stop_describe(const json_t *status, const json_t *health, struct wk_buf *out)
{
    wk_restart_judge(status, health, out);
    json_t *answer = out->oom ? NULL : json_loadb((const char *)out->p, out->n, 0, NULL);

    wk_buf_clear(out);
    if (answer && wk_status_describe(status, health, answer))
        wk_json_dump(out, answer, 0);
    else
        out->oom = true;
    json_decref(answer);
}

int wkim_status_judge(const wkim_config *cfg, const char *status, const char *health, char **out)
{
    if (!cfg || !status || !out)
        return wk_refuse(WKIM_EINVAL, "cfg, status or out is NULL");
    json_t *all = json_loads(status, JSON_ALLOW_NUL, NULL);
    json_t *verdict = health ? json_loads(health, JSON_ALLOW_NUL, NULL) : NULL;
    struct wk_buf answer = WK_BUF_INIT;
    int rc = WKIM_OK;

    if (!may_stop_has_list(all, "slots"))
        rc = wk_refuse(WKIM_EINVAL, "status is not a body of GET /cluster/status");
    else if (!may_stop_has_list(verdict, "reasons"))
        rc = wk_refuse(WKIM_EINVAL, "health is not a body of GET /cluster/health");
    else
        may_stop_describe(all, verdict, &answer);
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
