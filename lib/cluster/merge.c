/* Makes lossy replicas (lossy.h) whole again.
 *
 * A lossy replica is refilled from a whole one.  If there is none, the lossy ones are merged: a
 * follower takes in the leader's rows (pull.c), then has the better copy and becomes the leader,
 * and the next one merges with it.  The mark names the nodes whose rows a copy has.  Once these are
 * all members, nothing better exists, and the mark goes.
 *
 * A follower that cannot reach the leader's position through the log takes a snapshot instead,
 * which is merged by the same rules (reconcile.c). */
#include "cluster/repair.h"

#include <sys/param.h>

#include "cluster/rank.h"

#define CONTROL_WAIT_MS 10000 /* for a learner; the controller is needed to replace that node */
#define HEAD_START_MS 3000    /* of the lossy replica on the lowest node */

/* ---- on the slot's shard --------------------------------------------------------------------- */

/* What the verifier has to do for a lossy replica. */
struct plan {
    enum { WAIT, ACCEPT, REFILL, MERGE, MERGE_SNAPSHOT, RECOVER_LOG } action;
    uint64_t source;     /* member */
    uint64_t last_index; /* of its own log or rows */
    bool second;         /* another lossy replica is to be refilled first */
    struct wk_raft_conf conf;
};

static void merge_trust_log(struct wk_slot *s)
{
    s->standing.log_checked = true;
    s->retry_ms = 0;
}

/* It is a sole voter, and waits in front of its log (wk_rank_may_open). */
static void merge_plan_log(struct wk_slot *s, const struct wk_others *o, struct plan *p)
{
    const struct wk_cluster *c = s->cluster;
    struct wk_wal_group_state g = { 0 };
    struct wk_row_applied applied = { 0 };
    bool waits = o->count[WK_REPLICA_AWAY];

    (void)wk_wal_writer_group_find(c->writer, s->id, &g);
    (void)wk_applied_get(c->opt.store, s->id, &applied);
    for (uint8_t i = 0; i < o->n; i++) {
        const struct wk_replica_record r = o->record[i];

        if (!wk_standing_is_reported(c, o->member[i]))
            waits |= r.standing == WK_REPLICA_BEHIND; /* its first report is on the way */
        else if (wk_record_is_whole(r) || wk_record_is_bad(r))
            *p = (struct plan){ .action = RECOVER_LOG,
                                .source = o->member[i],
                                .last_index = MAX(g.last_index, applied.index) };
    }
    if (s->id == WK_SLOT_CONTROL && s->shard->wall_ms >= s->trouble.since_ms + CONTROL_WAIT_MS)
        waits = false;
    if (p->action == WAIT && !waits)
        merge_trust_log(s);
}

/* It has merged the leader's rows, and waits for the leadership. */
static bool merge_is_heir(const struct wk_slot *s, uint64_t leader)
{
    return wk_rank_compare(s, s->member, leader) > 0 &&
           wk_lossy_has(&s->standing.lossy, wk_member_node(leader));
}

/* Lossy replicas take turns (refill.c), but cannot see each other begin at the same moment. */
static bool merge_is_second(const struct wk_slot *s, const struct wk_others *o)
{
    bool lower = false;

    for (uint8_t i = 0; i < o->n_voters; i++)
        lower |= o->record[i].standing == WK_REPLICA_LOSSY &&
                 wk_member_node(o->member[i]) < wk_member_node(s->member);
    return lower && o->count[WK_REPLICA_CURRENT] + o->count[WK_REPLICA_BEHIND] == 1;
}

static int merge_plan(struct wk_slot *s, const void *arg)
{
    struct plan *p = *(struct plan *const *)arg;

    if (wk_standing_own(s->cluster, s->id) != WK_REPLICA_LOSSY || !s->open)
        return WKIM_OK;
    const struct wk_others o = wk_rank_others(s);
    const uint64_t leader = wk_rank_leader(s);
    const struct wk_replica_record source = wk_standing_of(s, leader);

    if (!wk_rank_may_open(s)) {
        merge_plan_log(s, &o, p);
    } else if (s->leader && wk_rank_has_all_that_is_left(s)) {
        p->action = ACCEPT;
    } else if (leader && leader != s->member && wk_cluster_can_repair(s->cluster)) {
        const bool needs_snapshot = s->id == WK_SLOT_CONTROL || wk_rank_refused_leader(s);

        p->source = leader;
        p->conf = s->conf;
        p->second = merge_is_second(s, &o);
        if (source.standing == WK_REPLICA_LOSSY && !merge_is_heir(s, leader))
            p->action = needs_snapshot ? MERGE_SNAPSHOT : MERGE;
        else if (wk_record_is_whole(source) && wk_refill_outlook(s) == WK_OUTLOOK_REPAIRS)
            p->action = REFILL;
    }
    return WKIM_OK;
}

static int merge_accept(struct wk_slot *s, const void *arg)
{
    (void)arg;
    if (wk_standing_own(s->cluster, s->id) != WK_REPLICA_LOSSY || !wk_rank_has_all_that_is_left(s))
        return WKIM_EBUSY;
    if (s->state && s->id != WK_SLOT_CONTROL && !s->serving)
        s->machine->undo(s->machine->user, s); /* what it remembers is of the old rows */
    const int rc = wk_standing_mark(s, false);

    wk_slot_maybe_serve(s);
    wk_slot_count(s);
    return rc;
}

static int merge_open(struct wk_slot *s, const void *arg)
{
    (void)arg;
    merge_trust_log(s);
    return WKIM_OK;
}

/* All members must take part, or a whole one would refill the others. */
static int merge_begin_merge(struct wk_slot *s, const void *arg)
{
    const enum wk_replica_standing own = wk_standing_own(s->cluster, s->id);
    const struct wk_others o = wk_rank_others(s);
    (void)arg;

    if (own == WK_REPLICA_NONE)
        return WKIM_ENOTFOUND;
    if ((own != WK_REPLICA_CURRENT && own != WK_REPLICA_LOSSY) ||
        o.count[WK_REPLICA_CURRENT] + o.count[WK_REPLICA_LOSSY] != o.n)
        return WKIM_EAGAIN;
    for (uint8_t i = 0; i < o.n; i++)
        if (!wk_standing_is_reported(s->cluster, o.member[i]))
            return WKIM_EAGAIN;
    wk_slot_declare_lossy(s);
    if (!s->standing.lossy.is)
        return WKIM_EAGAIN;
    for (uint8_t i = 0; i < o.n; i++)
        wk_checksum_tell_lossy(s, wk_member_node(o.member[i]));
    return WKIM_OK;
}

/* ---- on the verifier's thread ---------------------------------------------------------------- */

static bool merge_same_members(const struct wk_raft_conf *a, const struct wk_raft_conf *b)
{
    return a->n_voters == b->n_voters && a->n_learners == b->n_learners &&
           memcmp(a->voters, b->voters, a->n_voters * sizeof(*a->voters)) == 0 &&
           memcmp(a->learners, b->learners, a->n_learners * sizeof(*a->learners)) == 0;
}

static int merge_pull(struct wk_slot *s, const struct plan *p)
{
    struct wk_raft_snapshot_req source;
    bool included;

    if (wk_checksum_ask_replica(s, p->source, &source, &included) != WKIM_OK)
        return WKIM_EBUSY;
    if (p->action == RECOVER_LOG && (source.index < p->last_index || !source.index))
        return wk_verify_on_shard(s, merge_open, NULL);
    if (p->action != RECOVER_LOG && included)
        return WKIM_EBUSY;
    /* A replica that has lost changes of the members gets the leader's with a snapshot. */
    if (p->action == MERGE && merge_same_members(&p->conf, &source.conf))
        return wk_pull_merge(s, p->source);
    if (p->action == MERGE && s->applied != source.index)
        return WKIM_EBUSY;
    return wk_refill_from(s, p->source) == WKIM_OK ? WKIM_OK : WKIM_EBUSY;
}

/* Every replica has lost the ranges that are left, so none can vouch for the rows in them. */
static int merge_finish(struct wk_slot *s)
{
    struct wk_cluster *c = s->cluster;
    const struct wk_verify_hooks *hooks = &c->verify->hooks;
    struct wk_review review = { 0 };
    struct wk_loss loss = { 0 };
    int rc = s->id == WK_SLOT_CONTROL ? WKIM_OK : hooks->settle(hooks->user, s->id);

    if (rc == WKIM_OK)
        rc = wk_lossy_get_loss(c->opt.store, s->id, &loss);
    if (rc == WKIM_OK)
        rc = wk_review_add_loss(&review, c->opt.store, &loss);
    if (rc == WKIM_OK) {
        wk_review_save(&review, c, s->id);
        rc = wk_verify_on_shard(s, merge_accept, NULL);
    }
    if (rc == WKIM_OK)
        wk_log(c->opt.log, WK_LOG_WARN, "cluster", "replicas_merged",
               "slot=%u text=\"no replica was whole; this one has all rows that are left\"", s->id);
    wk_review_fini(&review);
    wk_loss_fini(&loss);
    return rc;
}

int wk_lossy_mend(struct wk_slot *s, const struct wk_table_pace *pace)
{
    struct plan plan = { .action = WAIT }, *const out = &plan;
    struct wk_comparison found;
    int rc = wk_verify_on_shard(s, merge_plan, &out);

    if (rc != WKIM_OK || plan.action == WAIT)
        return rc == WKIM_OK ? WKIM_EBUSY : rc;
    if (plan.action == ACCEPT)
        return merge_finish(s);
    if (plan.action != REFILL)
        return merge_pull(s, &plan);
    if (plan.second && wk_now_ms() < s->cluster->verify->news_ms + HEAD_START_MS)
        return WKIM_EBUSY;
    rc = wk_checksum_compare(s, false, pace, &found);
    if (rc == WKIM_ENOLEADER || rc == WKIM_ENOTLEADER)
        return WKIM_EBUSY;
    return rc == WKIM_OK && found.good ? wk_refill_slot(s, &found) : WKIM_EAGAIN;
}

int wk_lossy_merge(struct wk_slot *s)
{
    return wk_verify_on_shard(s, merge_begin_merge, NULL);
}
