/* A survivor's part in a recovery: it reports what it has, and carries out the steps.
 *
 * Two recoveries exclude each other as two proposers of Paxos do.  A run first claims every
 * survivor with its ballot, and plans from the reports that come with the claims.  A survivor takes
 * steps only from the last run that has claimed it.  So a run has either seen what another has
 * done, or that step was refused.  Claims are not stored: after a restart, the node takes no step
 * of either. */
#include "control/survivor.h"

#include "base/cores.h"
#include "base/mem.h"
#include "cluster/force.h"

#define CLAIM_MS 3000 /* after its last request, a run gives way to lower ballots too */
/* The sequence numbers that a channel skips for each recovery.  A slot that has lost rows does not
 * know how far its channels had come. */
#define SKIP_SEQ 1000000U
#define SKIP_SEQ_WITHOUT_ROWS 10000000U

/* A request on its way through all shards, one after the other. */
struct errand {
    struct wk_post post;
    struct wk_control *k;
    struct wk_call *call;
    wkim_slice body;
    uint64_t epoch;
    uint32_t next;
    void (*visit)(struct errand *e, struct wk_control_shard *p);
};

static void survivor_errand_ends(struct wk_shard *shard, struct wk_post *post)
{
    struct errand *e = WK_CONTAINER(post, struct errand, post);
    (void)shard;

    if (e->call->out.oom)
        e->call->code = WKIM_ENOMEM;
    wk_call_finish(e->call);
    wk_free(e);
}

static void survivor_errand_runs(struct wk_shard *shard, struct wk_post *post)
{
    struct errand *e = WK_CONTAINER(post, struct errand, post);
    struct wk_control *k = e->k;
    (void)shard;

    if (k->stopped)
        e->call->code = WKIM_ESTOPPED;
    else
        e->visit(e, &k->shards[e->next]);
    const bool goes_on = e->call->code == WKIM_OK && ++e->next < k->opt.n_shards;

    post->run = goes_on ? survivor_errand_runs : survivor_errand_ends;
    wk_shard_post(goes_on ? k->shards[e->next].shard : k->home, post);
}

static enum wk_call_result survivor_send_errand(const struct errand *what)
{
    struct errand *e = wk_memdup(what, sizeof(*what));

    what->call->code = e ? WKIM_OK : WKIM_ENOMEM;
    if (!e)
        return WK_CALL_DONE;
    e->post.run = survivor_errand_runs;
    wk_shard_post(e->k->shards[0].shard, &e->post);
    return WK_CALL_PENDING;
}

/* ---- reporting ------------------------------------------------------------------------------- */

static bool survivor_same_metadata(const struct wk_members *a, const struct wk_members *b)
{
    struct wk_buf x = WK_BUF_INIT, y = WK_BUF_INIT;

    wk_members_encode(a, 0, &x);
    wk_members_encode(b, 0, &y);
    const bool same = !x.oom && !y.oom && wk_slice_eq(wk_buf_slice(&x), wk_buf_slice(&y));

    wk_buf_fini(&x);
    wk_buf_fini(&y);
    return same;
}

struct replay {
    struct wk_members m;
    const struct wk_members *copy;
};

/* The copy is of committed commands.  A log that leads elsewhere was overwritten on other nodes. */
static bool survivor_replay(void *user, wkim_slice command)
{
    struct replay *r = user;
    const int rc = wk_members_apply(&r->m, command, NULL);

    if (r->m.version == r->copy->version && !survivor_same_metadata(&r->m, r->copy))
        r->m.version = 0;
    return r->m.version && rc != WKIM_ENOMEM && rc != WKIM_EVERSION;
}

/* The newest metadata that this node has, with the commands at the end of the controller's log. */
static void survivor_put_metadata(struct wk_control *k, uint64_t asker_has, struct wk_buf *out)
{
    struct replay r = { .copy = wk_control_m(k) };
    struct wk_buf b = WK_BUF_INIT;

    if (k->belongs &&
        wk_value_get(k->opt.store, WK_SLOT_CONTROL, WK_LIT("document"), &b) == WKIM_OK)
        (void)wk_members_decode(&r.m, NULL, wk_buf_slice(&b), NULL);
    if (k->belongs)
        wk_slot_each_unapplied(wk_cluster_slot(k->cluster, WK_SLOT_CONTROL), survivor_replay, &r);
    const struct wk_members *newest = r.copy && r.m.version > r.copy->version ? &r.m : r.copy;

    wk_buf_clear(&b);
    if (k->belongs && newest && newest->version > asker_has)
        wk_members_encode(newest, 0, &b);
    wk_buf_str(out, wk_buf_slice(&b));
    out->oom |= b.oom;
    wk_buf_fini(&b);
    wk_members_fini(&r.m);
}

static void survivor_survey_shard(struct errand *e, struct wk_control_shard *p)
{
    const struct wk_cluster *cluster = e->k->cluster;
    const uint32_t n = wk_cluster_slot_count(cluster);
    struct wk_buf replicas = WK_BUF_INIT;
    uint64_t term = 0;
    uint32_t count = 0;

    if (p->doc && p->doc->member && !p->opened)
        e->call->code = WKIM_EBUSY;
    for (uint32_t i = p->shard->index; i <= n; i = wk_slot_after(i, e->k->opt.n_shards)) {
        const uint32_t slot = i < n ? i : WK_SLOT_CONTROL;
        struct wk_raft_survivor replica = { 0 };
        struct wk_slot_look look;

        if (wk_slot_survey(wk_cluster_slot(cluster, slot), &replica)) {
            wk_buf_u32(&replicas, slot);
            wk_raft_survivor_encode(&replicas, &replica);
            count++;
        }
        wk_cluster_look(cluster, slot, &look);
        if (i < n)
            term = wk_raft_term_covering(term, wk_raft_term_covering(replica.term, look.term));
    }
    wk_buf_u64(&e->call->out, term);
    wk_buf_u32(&e->call->out, count);
    wk_buf_bytes(&e->call->out, replicas.p, replicas.n);
    e->call->out.oom |= replicas.oom;
    wk_buf_fini(&replicas);
}

static enum wk_call_result survivor_survey(struct wk_control *k, struct wk_call *c,
                                           struct wk_cursor *in)
{
    const struct wk_members *m = wk_control_m(k);
    struct wk_node_set sees = { 0 };

    for (uint32_t i = 0; k->belongs && i < m->n_nodes; i++) {
        const uint16_t id = m->nodes[i].id;
        const bool is_linked =
            wk_cluster_member_link(k->cluster, id) && !wk_members_awaits(&m->nodes[i]);

        if (is_linked || wk_control_refuses(k, id))
            wk_node_set_add(&sees, id);
    }
    wk_buf_bytes(&c->out, k->own.uuid, sizeof(k->own.uuid));
    wk_buf_u64(&c->out, k->belongs ? m->version : 0);
    wk_buf_bytes(&c->out, sees.bits, sizeof(sees.bits));
    survivor_put_metadata(k, wk_cursor_u64(in), &c->out);
    return survivor_send_errand(
        &(struct errand){ .k = k, .call = c, .visit = survivor_survey_shard });
}

/* ---- the steps ------------------------------------------------------------------------------- */

static int survivor_adopt(struct wk_control *k, wkim_slice metadata)
{
    struct wk_members m;
    const int rc = wk_members_decode(&m, wk_control_m(k), metadata, NULL);

    if (rc == WKIM_OK)
        wk_control_adopt(k, &m);
    return rc;
}

/* A lagging replica may lack the marks of earlier recoveries, so it skips their numbers too. */
static int survivor_force(const struct errand *e, struct wk_slot *s, uint64_t term, uint8_t rows,
                          const struct wk_raft_conf *conf)
{
    const struct wk_control_options *o = &e->k->opt;
    const uint64_t eras = wk_era(term) - wk_era(wk_slot_applied_term(s));
    const uint64_t skip = eras * (rows == WK_RECOVERY_INTACT ? SKIP_SEQ : SKIP_SEQ_WITHOUT_ROWS);
    struct wk_buf mark = WK_BUF_INIT;
    int rc = o->mark ? o->mark(s, e->epoch, skip, &mark) : WKIM_OK;

    if (rc == WKIM_OK)
        rc = wk_slot_force(s, term, conf, o->mark_op, wk_buf_slice(&mark));
    wk_buf_fini(&mark);
    return rc == WKIM_EAGAIN ? WKIM_OK : rc; /* the next survey shows what is left */
}

static void survivor_force_shard(struct errand *e, struct wk_control_shard *p)
{
    struct wk_cursor in = wk_cursor(e->body);
    const uint64_t term = wk_cursor_u64(&in), member = p->doc ? p->doc->member : 0;

    while (e->call->code == WKIM_OK && wk_cursor_left(&in)) {
        const uint32_t slot = wk_cursor_u32(&in);
        const uint8_t rows = wk_cursor_u8(&in);
        struct wk_raft_conf conf;

        if (wk_raft_conf_decode(&conf, wk_cursor_str(&in)) != WKIM_OK || conf.n_voters != 1 ||
            slot >= wk_cluster_slot_count(e->k->cluster)) {
            e->call->code = WKIM_EPROTO;
            return;
        }
        struct wk_slot *s = wk_cluster_slot(e->k->cluster, slot);

        if (wk_slot_shard(s) != p->shard || conf.voters[0] != member)
            continue;
        if (!wk_slot_is_open(s))
            wk_slot_open(s, member, &(struct wk_raft_conf){ 0 }, 0);
        if (wk_slot_member(s) == member)
            e->call->code = survivor_force(e, s, term, rows, &conf);
    }
}

static int survivor_begin_controller(struct wk_control *k)
{
    struct wk_slot *s = wk_cluster_slot(k->cluster, WK_SLOT_CONTROL);
    const struct wk_members *m = wk_control_m(k);
    struct wk_buf b = WK_BUF_INIT;

    if (m->control.place.wanted[0] != k->own.id || wk_slot_era(s) >= wk_era(m->version) ||
        !wk_slot_is_open(s) || wk_slot_member(s) != wk_control_member(k))
        return WKIM_EAGAIN;
    wk_members_encode(m, 0, &b);
    wk_value_put(k->txn, WK_SLOT_CONTROL, WK_LIT("document"), wk_buf_slice(&b));
    const int rc =
        b.oom ? WKIM_ENOMEM : wk_slot_begin_anew(s, wk_era(m->version) << WK_ERA_SHIFT, k->txn);

    wk_txn_clear(k->txn);
    wk_buf_fini(&b);
    if (rc == WKIM_OK)
        k->claim.until_ms = 0;
    return rc;
}

bool wk_survivor_is_claimed(const struct wk_control *k)
{
    return k->home->now_ms < k->claim.until_ms && wk_era(k->state.version) <= k->claim.era;
}

static int survivor_admit(struct wk_control *k, uint8_t step, uint64_t ballot)
{
    const bool takes_over = ballot > k->claim.ballot || k->home->now_ms >= k->claim.until_ms;

    if (k->stopped || wk_control_is_out(k) || wk_cluster_is_outdated(k->cluster))
        return WKIM_EDENIED;
    if (k->saving)
        return WKIM_EBUSY;
    if (!ballot)
        return step == WK_STEP_SURVEY ? WKIM_OK : WKIM_EPROTO;
    if (step == WK_STEP_CLAIM && takes_over) {
        k->claim.ballot = ballot;
        k->claim.era = wk_era(k->state.version);
    }
    if (ballot != k->claim.ballot) /* an empty node that a run has not met so far has no claim */
        return k->belongs ? WKIM_ECONFLICT : WKIM_EAGAIN;
    k->claim.until_ms = k->home->now_ms + CLAIM_MS;
    return k->belongs || step <= WK_STEP_ADOPT ? WKIM_OK : WKIM_EAGAIN;
}

enum wk_call_result wk_survivor_handle(struct wk_control *k, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    const uint8_t step = wk_cursor_u8(&in);
    const uint64_t ballot = wk_cursor_u64(&in);
    const bool stranger = k->belongs && c->node && c->node != k->own.id &&
                          !wk_cluster_member_link(k->cluster, c->node);

    c->code = in.bad || (stranger && ballot) ? WKIM_EDENIED : survivor_admit(k, step, ballot);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    if (step == WK_STEP_SURVEY || step == WK_STEP_CLAIM)
        return survivor_survey(k, c, &in);
    if (step == WK_STEP_FORCE)
        return survivor_send_errand(&(struct errand){ .k = k,
                                                      .call = c,
                                                      .body = wk_cursor_rest(&in),
                                                      .epoch = wk_control_m(k)->epoch,
                                                      .visit = survivor_force_shard });
    if (step == WK_STEP_ADOPT)
        c->code = survivor_adopt(k, wk_cursor_rest(&in));
    else if (step == WK_STEP_CONTROL)
        c->code = survivor_begin_controller(k);
    else
        c->code = WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}

/* ---- the slots that kept their majority ------------------------------------------------------ */

/* Clients know one content epoch for the whole cluster, so these slots need the new one too. */
bool wk_survivor_mark(struct wk_control_shard *p, struct wk_slot *s)
{
    const struct wk_control_options *o = &p->k->opt;
    struct wk_buf mark = WK_BUF_INIT;

    if (!p->doc->m.epoch || !o->mark || o->mark(s, p->doc->m.epoch, 0, &mark) != WKIM_OK ||
        !mark.n) {
        wk_buf_fini(&mark);
        return false;
    }
    struct wk_call *c = wk_call_new(o->mark_op, wk_blob_take(&mark), p->shard, wk_call_free);

    if (c)
        wk_slot_send(s, c);
    return true;
}
