/* Runs a recovery, on the node that was given the command.
 *
 * A run has no state beyond its ballot.  It surveys all nodes, lets members/recovery.h judge their
 * reports, takes the first of these steps that is not complete, and surveys again:
 *
 *   1. Every survivor adopts the metadata of a new era, in which the named nodes are lost.  From
 *      then on it refuses their directories, so no log of a group without a majority changes.
 *   2. The best survivor of each such slot continues it.
 *   3. One survivor begins the controller's group anew.
 *
 * The controller comes last, so no member changes during a recovery, and an interrupted one shows
 * as a controller without a leader.  Repeating the command at any survivor takes the steps that are
 * left.
 *
 * A dry run ends after its first survey.  While a group has no leader, each node makes one every
 * few seconds, for the advice of `status`. */
#include "control/recovery.h"

#include "base/mem.h"
#include "control/survivor.h"

#define PAUSE_MS 50
#define ANSWER_MS 10000   /* a node that takes longer counts as silent */
#define PATIENCE_MS 20000 /* for replicas that are busy, and for steps that change nothing */
#define LEADERS_MS 10000  /* the answer waits so long for the slots to be served */
#define OUTLOOK_MS 1000   /* between two dry runs, plus the next for each member */
#define OUTLOOK_NODE_MS 200
#define BALLOT_NODE_BITS 10

struct run {
    struct wk_list link;
    struct wk_post start;
    struct wk_timer timer;
    struct wk_control *k;
    struct wk_recovery_request request; /* without `done`, it is for the outlook */
    enum wk_recovery_step step;         /* under way */
    uint64_t ballot;                    /* 0 until a dry run has found the recovery possible */
    uint64_t era;                       /* that its steps are for; 0: it has taken none */
    uint64_t until_ms;
    uint32_t pending; /* calls, and one while they are being sent */
    uint32_t left;    /* slots without a majority, at the last survey */
    bool recovered, ended;
    uint16_t failed_node; /* of the step, with its code */
    int code;
    struct wk_members m;
    struct wk_buf reports, replicas; /* arrays of members/recovery.h */
    struct wk_buf plan;              /* as JSON, before the first step */
};

/* ---- the end --------------------------------------------------------------------------------- */

static void recovery_free_if_idle(struct run *r)
{
    if (!r->ended || r->pending)
        return;
    wk_members_fini(&r->m);
    wk_buf_fini(&r->reports);
    wk_buf_fini(&r->replicas);
    wk_buf_fini(&r->plan);
    wk_free(r);
}

static void recovery_end(struct run *r, const struct wkim_error *why)
{
    struct wk_control *k = r->k;
    struct wkim_error result = *why;

    WK_ASSERT(!r->ended);
    if (result.code != WKIM_OK && result.code != WKIM_ECONFLICT && r->era)
        (void)wk_fail(&result, why->code, "%.190s. The recovery is unfinished: repeat the command",
                      why->text);
    if (result.code == WKIM_OK && r->plan.oom)
        (void)wk_fail(&result, WKIM_ENOMEM, "out of memory");
    if (r->era)
        wk_log(k->opt.log, result.code ? WK_LOG_ERROR : WK_LOG_WARN, "control",
               result.code ? "recovery_interrupted" : "recovered", "code=%s reason=\"%s\"",
               wkim_err_name(result.code), result.text);
    wk_timer_disarm(&k->home->timers, &r->timer);
    wk_list_remove(&r->link);
    r->ended = true;
    if (r->request.done)
        r->request.done(r->request.user, &result, wk_buf_slice(&r->plan));
    else
        k->surveys = false;
    recovery_free_if_idle(r);
}

static void recovery_fail(struct run *r, int code, const char *text)
{
    struct wkim_error err;

    (void)wk_fail(&err, code, "%s", text);
    recovery_end(r, &err);
}

static void recovery_wait(struct run *r, uint64_t ms)
{
    if (wk_timer_arm(&r->k->home->timers, &r->timer, r->k->home->now_ms + ms) != WKIM_OK)
        recovery_fail(r, WKIM_ENOMEM, "out of memory");
}

static bool recovery_has_all_leaders(const struct wk_control *k)
{
    const uint32_t n = wk_cluster_slot_count(k->cluster);

    for (uint32_t i = 0; i <= n; i++) {
        const uint16_t leader = wk_cluster_leader(k->cluster, i < n ? i : WK_SLOT_CONTROL);

        if (leader != k->own.id && !wk_cluster_member_link(k->cluster, leader))
            return false;
    }
    return true;
}

/* Everything is on disk.  A lossy replica may take longer to serve, and `status` shows that. */
static void recovery_await_leaders(struct run *r)
{
    if (!r->recovered)
        r->until_ms = r->k->home->now_ms + LEADERS_MS;
    r->recovered = true;
    if (recovery_has_all_leaders(r->k) || r->k->home->now_ms >= r->until_ms)
        recovery_end(r, &(struct wkim_error){ 0 });
    else
        recovery_wait(r, PAUSE_MS);
}

/* ---- asking ---------------------------------------------------------------------------------- */

static void recovery_answered(struct run *r);

static void recovery_take_metadata(struct run *r, wkim_slice bytes)
{
    struct wk_members m;

    if (!bytes.n || wk_members_decode(&m, NULL, bytes, NULL) != WKIM_OK)
        return;
    if (m.version <= r->m.version || m.n_slots != r->m.n_slots ||
        memcmp(m.cluster, r->m.cluster, sizeof(m.cluster)) != 0) {
        wk_members_fini(&m);
        return;
    }
    wk_members_fini(&r->m);
    r->m = m;
}

static int recovery_read_report(struct run *r, struct wk_recovery_report *out, wkim_slice answer)
{
    struct wk_cursor in = wk_cursor(answer);
    const wkim_slice uuid = wk_cursor_bytes(&in, sizeof(out->uuid));

    out->version = wk_cursor_u64(&in);
    const wkim_slice sees = wk_cursor_bytes(&in, sizeof(out->sees.bits));
    const wkim_slice metadata = wk_cursor_str(&in);

    if (in.bad)
        return WKIM_EPROTO;
    memcpy(out->uuid, uuid.p, uuid.n);
    memcpy(out->sees.bits, sees.p, sees.n);
    recovery_take_metadata(r, metadata);
    while (wk_cursor_left(&in) && !in.bad) {
        out->term = wk_raft_term_covering(out->term, wk_cursor_u64(&in));
        for (uint32_t count = wk_cursor_u32(&in); count > 0 && !in.bad; count--) {
            struct wk_recovery_replica replica = { .slot = wk_cursor_u32(&in) };

            wk_raft_survivor_decode(&replica.state, &in);
            if (!in.bad && (uint16_t)replica.state.member == out->node)
                wk_buf_bytes(&r->replicas, &replica, sizeof(replica));
        }
    }
    return in.bad ? WKIM_EPROTO : WKIM_OK;
}

static bool recovery_surveys(const struct run *r)
{
    return r->step == WK_STEP_SURVEY || r->step == WK_STEP_CLAIM;
}

static void recovery_note(struct run *r, uint16_t node, int code, wkim_slice answer)
{
    struct wk_recovery_report report = { .node = node, .code = code };
    /* For any other failure of a survey, the check finds the words. */
    const bool counts = !recovery_surveys(r) || code == WKIM_ECONFLICT || code == WKIM_EBUSY;

    if (counts && code != WKIM_OK && r->code != WKIM_ECONFLICT) {
        r->code = code;
        r->failed_node = node;
    }
    if (!recovery_surveys(r))
        return;
    if (code == WKIM_OK)
        report.code = recovery_read_report(r, &report, answer);
    wk_buf_bytes(&r->reports, &report, sizeof(report));
}

static void recovery_release(struct run *r)
{
    WK_ASSERT(r->pending > 0);
    if (--r->pending == 0 && !r->ended)
        recovery_answered(r);
    else
        recovery_free_if_idle(r);
}

static void recovery_call_back(struct wk_call *c)
{
    struct run *r = c->mark;

    if (!r->ended)
        recovery_note(r, c->node, c->code, wk_buf_slice(&c->out));
    wk_call_free(c);
    recovery_release(r);
}

/* The calls of recovery_ask follow, and then recovery_release. */
static void recovery_begin_step(struct run *r, enum wk_recovery_step step)
{
    WK_ASSERT(!r->pending && (r->ballot || step == WK_STEP_SURVEY));
    r->step = step;
    r->code = WKIM_OK;
    r->pending = 1;
    if (!recovery_surveys(r))
        r->era = wk_era(r->m.version);
    recovery_wait(r, ANSWER_MS);
}

static void recovery_ask(struct run *r, uint16_t node, const struct wk_buf *body)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, (uint8_t)r->step);
    wk_buf_u64(&b, r->ballot);
    wk_buf_bytes(&b, body->p, body->n);
    b.oom |= body->oom;
    struct wk_call *c =
        wk_call_new(WK_CONTROL_RECOVER, wk_blob_take(&b), r->k->home, recovery_call_back);

    if (!c) {
        recovery_note(r, node, WKIM_ENOMEM, wk_slice(NULL, 0));
        return;
    }
    c->slot = WK_SLOT_CONTROL;
    c->mark = r;
    r->pending++;
    wk_call_send_node(r->k->cluster, c, node);
}

/* Every linked node is asked, because this node's metadata may lack a member. */
static void recovery_survey_as(struct run *r, enum wk_recovery_step step)
{
    struct wk_control *k = r->k;
    struct wk_buf body = WK_BUF_INIT;

    wk_members_fini(&r->m);
    if (!wk_control_m(k) || wk_members_copy(&r->m, wk_control_m(k)) != WKIM_OK) {
        recovery_fail(r, WKIM_ENOMEM, "out of memory");
        return;
    }
    wk_buf_clear(&r->reports);
    wk_buf_clear(&r->replicas);
    wk_buf_u64(&body, r->m.version);
    recovery_begin_step(r, step);
    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        if (node == k->own.id || wk_cluster_linked(k->cluster, node))
            recovery_ask(r, node, &body);
    wk_buf_fini(&body);
    recovery_release(r);
}

static void recovery_survey(struct run *r)
{
    recovery_survey_as(r, WK_STEP_SURVEY);
}

/* ---- the steps ------------------------------------------------------------------------------- */

static struct wk_recovery_view recovery_view(const struct run *r)
{
    return (struct wk_recovery_view){
        .m = &r->m,
        .reports = (const void *)r->reports.p,
        .n_reports = r->reports.n / sizeof(struct wk_recovery_report),
        .replicas = (void *)r->replicas.p,
        .n_replicas = r->replicas.n / sizeof(struct wk_recovery_replica),
        .named = r->request.done ? &r->request.named : NULL,
        .lossy = r->request.lossy,
        .refuses = r->k->opt.refuses,
        .user = r->k->opt.user,
    };
}

/* False: all survivors have adopted it. */
static bool recovery_adopt(struct run *r, const struct wk_recovery_plan *p)
{
    const struct wk_recovery_view v = recovery_view(r);
    struct wk_node_set lacking = { 0 };
    struct wk_buf body = WK_BUF_INIT;

    if (wk_recovery_needs_era(&r->m, p))
        wk_recovery_begin(&r->m, p, r->request.epoch);
    for (const struct wk_recovery_report *x = v.reports; x < v.reports + v.n_reports; x++)
        if (wk_node_set_has(&p->survivors, x->node) && x->version < r->m.version)
            wk_node_set_add(&lacking, x->node);
    if (!wk_node_set_count(&lacking))
        return false;
    wk_members_encode(&r->m, 0, &body);
    recovery_begin_step(r, WK_STEP_ADOPT);
    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        if (wk_node_set_has(&lacking, node))
            recovery_ask(r, node, &body);
    wk_buf_fini(&body);
    recovery_release(r);
    return true;
}

static void recovery_force_on(struct run *r, const struct wk_recovery_plan *p, uint16_t node)
{
    struct wk_buf body = WK_BUF_INIT, conf = WK_BUF_INIT;
    bool any = false;

    wk_buf_u64(&body, p->term);
    for (const struct wk_recovery_slot *s = p->slots; s < p->slots + p->n_slots; s++) {
        if ((uint16_t)s->conf.voters[0] != node)
            continue;
        wk_buf_clear(&conf);
        wk_raft_conf_encode(&conf, &s->conf);
        wk_buf_u32(&body, s->slot);
        wk_buf_u8(&body, s->rows);
        wk_buf_str(&body, wk_buf_slice(&conf));
        body.oom |= conf.oom;
        any = true;
    }
    if (any)
        recovery_ask(r, node, &body);
    wk_buf_fini(&conf);
    wk_buf_fini(&body);
}

static void recovery_take_step(struct run *r, const struct wk_recovery_plan *p)
{
    WK_ASSERT(p->verdict == WK_RECOVERY_POSSIBLE && r->ballot);
    if (recovery_adopt(r, p))
        return;
    WK_ASSERT(!wk_recovery_needs_era(&r->m, p));
    if (!p->n_slots && p->old_controller_runs) {
        recovery_wait(r, PAUSE_MS);
        return;
    }
    recovery_begin_step(r, p->n_slots ? WK_STEP_FORCE : WK_STEP_CONTROL);
    for (uint32_t i = 0; i < r->m.n_nodes; i++)
        recovery_force_on(r, p, r->m.nodes[i].id);
    if (!p->n_slots)
        recovery_ask(r, p->controller, &(struct wk_buf)WK_BUF_INIT);
    recovery_release(r);
}

static void recovery_keep_outlook(struct run *r, const struct wk_recovery_plan *p,
                                  const struct wkim_error *refusal)
{
    struct wk_control *k = r->k;
    const struct wk_recovery_outlook outlook = {
        .verdict = p->verdict,
        .named = p->named,
        .survivor = wk_node_set_has(&p->survivors, k->own.id) ? k->own.id : p->controller,
        .begun = p->begun,
        .refusal = *refusal,
    };

    pthread_mutex_lock(&k->lock);
    if (p->verdict != WK_RECOVERY_UNKNOWN)
        k->outlook = outlook;
    pthread_mutex_unlock(&k->lock);
}

static void recovery_claim(struct run *r)
{
    struct wk_control *k = r->k;
    const uint64_t now = k->home->wall_ms << BALLOT_NODE_BITS | k->own.id;

    r->ballot = k->last_ballot =
        now > k->last_ballot ? now : k->last_ballot + (1U << BALLOT_NODE_BITS);
    recovery_survey_as(r, WK_STEP_CLAIM);
}

/* The plan that is reported is the one from which the first step was taken. */
static void recovery_follow(struct run *r, const struct wk_recovery_plan *p)
{
    if (!r->era) {
        wk_buf_clear(&r->plan);
        wk_recovery_json(&r->plan, &r->m, p);
    }
    if (p->n_slots != r->left)
        r->until_ms = r->k->home->now_ms + PATIENCE_MS;
    r->left = p->n_slots;
    if (r->request.dry_run)
        recovery_end(r, &(struct wkim_error){ 0 });
    else if (!r->ballot)
        recovery_claim(r);
    else if (r->k->home->now_ms >= r->until_ms)
        recovery_fail(r, WKIM_ETIMEOUT,
                      "a survivor does not store its part: see its log and its disk");
    else
        recovery_take_step(r, p);
}

/* Right after a start, the nodes that refuse this one may not have dialled it yet. */
static bool recovery_is_premature(const struct run *r, const struct wk_recovery_plan *p)
{
    const struct wk_control *k = r->k;
    bool gives_up_silent = false;

    for (const struct wk_members_node *n = r->m.nodes; n < r->m.nodes + r->m.n_nodes; n++)
        gives_up_silent |= n->state != WK_MEMBERS_REMOVED && wk_node_set_has(&p->named, n->id) &&
                           !wk_cluster_linked(k->cluster, n->id) && n->id != k->own.id;
    return gives_up_silent && k->home->now_ms < k->started_ms + k->opt.contact_ms &&
           (p->verdict == WK_RECOVERY_POSSIBLE || p->verdict == WK_RECOVERY_NEEDS_LOSSY);
}

static void recovery_judge(struct run *r)
{
    const struct wk_recovery_view v = recovery_view(r);
    const bool patient = r->k->home->now_ms < r->until_ms;
    struct wk_recovery_plan p;
    struct wkim_error err = { 0 };
    int rc = wk_recovery_check(&v, &p, &err);

    if (recovery_is_premature(r, &p)) {
        p.verdict = WK_RECOVERY_UNKNOWN;
        rc = wk_fail(&err, WKIM_EAGAIN, "this node has just started: try again");
    }
    if (!r->request.done) {
        recovery_keep_outlook(r, &p, &err);
        recovery_end(r, &err);
    } else if (r->era && wk_era(r->m.version) == r->era && p.controller_begun) {
        recovery_await_leaders(r); /* the answer to its last step was lost */
    } else if (rc == WKIM_EAGAIN && patient) {
        recovery_wait(r, PAUSE_MS);
    } else if (rc != WKIM_OK) {
        recovery_end(r, &err);
    } else {
        recovery_follow(r, &p);
    }
    wk_recovery_plan_fini(&p);
}

static void recovery_answered(struct run *r)
{
    const bool passes = r->code == WKIM_EAGAIN || r->code == WKIM_EBUSY || r->code == WKIM_EUNKNOWN;
    struct wkim_error err;

    if (r->reports.oom || r->replicas.oom) {
        recovery_fail(r, WKIM_ENOMEM, "out of memory");
    } else if (r->code == WKIM_ECONFLICT) {
        (void)wk_fail(&err, r->code,
                      "another recovery has taken over node %u, or that node has restarted: see "
                      "`wkim-server status`, and repeat the command if it advises that",
                      r->failed_node);
        recovery_end(r, &err);
    } else if (r->code != WKIM_OK && (!passes || r->k->home->now_ms >= r->until_ms)) {
        (void)wk_fail(&err, r->code, "node %u fails: %s", r->failed_node, wkim_strerror(r->code));
        recovery_end(r, &err);
    } else if (r->code == WKIM_OK && recovery_surveys(r)) {
        recovery_judge(r);
    } else if (r->code == WKIM_OK && r->step == WK_STEP_CONTROL) {
        recovery_await_leaders(r);
    } else {
        recovery_wait(r, PAUSE_MS);
    }
}

static void recovery_timer(struct wk_timer *t)
{
    struct run *r = WK_CONTAINER(t, struct run, timer);

    if (r->pending)
        recovery_fail(
            r, WKIM_ETIMEOUT,
            "a node that is linked to this one does not answer: see `wkim-server status`");
    else if (r->recovered)
        recovery_await_leaders(r);
    else if (r->step == WK_STEP_CLAIM && !r->era)
        recovery_survey_as(r, WK_STEP_CLAIM);
    else
        recovery_survey(r);
}

/* ---- life ------------------------------------------------------------------------------------ */

static void recovery_start(struct wk_shard *shard, struct wk_post *post)
{
    struct run *r = WK_CONTAINER(post, struct run, start);
    struct wk_control *k = r->k;

    wk_list_push(&k->runs, &r->link);
    r->until_ms = shard->now_ms + (r->request.done ? PATIENCE_MS : 0);
    if (k->stopped)
        recovery_fail(r, WKIM_ESTOPPED, "the node stops");
    else if (r->request.done && (!wk_control_member(k) || wk_cluster_is_outdated(k->cluster)))
        recovery_fail(
            r, WKIM_EDENIED,
            "this node is empty, or its data is outdated: give the command to a member that "
            "has its data");
    else
        recovery_survey(r);
}

int wk_control_recover(struct wk_control *k, const struct wk_recovery_request *request)
{
    struct run *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return WKIM_ENOMEM;
    r->k = k;
    r->request = *request;
    r->start.run = recovery_start;
    r->timer.fire = recovery_timer;
    wk_shard_post(k->home, &r->start);
    return WKIM_OK;
}

void wk_recovery_stop(struct wk_control *k)
{
    while (!wk_list_empty(&k->runs))
        recovery_fail(WK_CONTAINER(k->runs.next, struct run, link), WKIM_ESTOPPED,
                      "the node stops");
}

/* A sole voter that was promoting a second one keeps leading without it, but applies nothing more
 * (R9).  So leaders prove nothing on a node that has lost all other members. */
static bool recovery_is_left_alone(const struct wk_control *k, const struct wk_members *m)
{
    bool misses = false;

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++) {
        if (n->id == k->own.id || n->state == WK_MEMBERS_REMOVED)
            continue;
        if (wk_cluster_member_link(k->cluster, n->id))
            return false;
        misses = true;
    }
    return misses;
}

static bool recovery_may_be_needed(struct wk_control *k, const struct wk_members *m)
{
    if (!k->belongs)
        return m && wk_members_node(m, k->own.id);
    return wk_control_member(k) && (!recovery_has_all_leaders(k) || recovery_is_left_alone(k, m));
}

/* An election takes less than the pause before the first dry run. */
void wk_recovery_beat(struct wk_control *k)
{
    const struct wk_members *m = wk_control_m(k);

    if (!recovery_may_be_needed(k, m)) {
        pthread_mutex_lock(&k->lock);
        k->outlook.verdict = WK_RECOVERY_UNKNOWN;
        pthread_mutex_unlock(&k->lock);
        k->outlook_due_ms = 0;
    } else if (!k->outlook_due_ms) {
        k->outlook_due_ms = k->home->now_ms + OUTLOOK_MS;
    } else if (!k->surveys && k->home->now_ms >= k->outlook_due_ms) {
        k->outlook_due_ms = k->home->now_ms + OUTLOOK_MS + (uint64_t)m->n_nodes * OUTLOOK_NODE_MS;
        k->surveys =
            wk_control_recover(k, &(struct wk_recovery_request){ .dry_run = true }) == WKIM_OK;
    }
}

struct wk_recovery_outlook wk_control_outlook(struct wk_control *k)
{
    pthread_mutex_lock(&k->lock);
    const struct wk_recovery_outlook outlook = k->outlook;

    pthread_mutex_unlock(&k->lock);
    return outlook;
}
