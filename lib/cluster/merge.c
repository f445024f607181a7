/* Makes lossy replicas (lossy.h) whole again.
 *
 * A lossy replica is refilled from a whole one.  If there is none, the lossy ones are merged: a
 * snapshot from a lossy leader adds rows but removes no message (copy.c), the receiver then has the
 * better copy and becomes the leader, and the next one merges with it.  The mark names the nodes
 * whose rows a copy has.  Once these are all members, nothing better exists, and the mark goes. */
#include "cluster/aside.h"
#include "cluster/rank.h"
#include "cluster/repair.h"

#define CONTROL_WAIT_MS 10000 /* for a learner; the controller is needed to replace that node */

/* ---- on the slot's shard --------------------------------------------------------------------- */

/* What the verifier has to do for a lossy replica. */
struct plan {
    enum { WAIT, ACCEPTED, REFILL, MERGE, RECOVER_LOG } action;
    uint64_t source;     /* member */
    uint64_t last_index; /* of its own log or rows */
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
            *p = (struct plan){ RECOVER_LOG, o->member[i],
                                g.last_index > applied.index ? g.last_index : applied.index };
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

static int merge_plan(struct wk_slot *s, const void *arg)
{
    struct plan *p = *(struct plan *const *)arg;

    if (wk_standing_own(s->cluster, s->id) != WK_REPLICA_LOSSY || !s->open)
        return WKIM_OK;
    const struct wk_others o = wk_rank_others(s);
    const uint64_t leader = s->leader ? s->leader : s->standing.last_leader;
    const struct wk_replica_record source = wk_standing_of(s, leader);

    if (!wk_rank_may_open(s)) {
        merge_plan_log(s, &o, p);
    } else if (s->leader && wk_rank_has_all_that_is_left(s)) {
        const int rc = wk_standing_mark(s, false);

        p->action = ACCEPTED;
        wk_slot_maybe_serve(s);
        wk_slot_count(s);
        return rc;
    } else if (leader && leader != s->member && wk_cluster_can_repair(s->cluster)) {
        p->source = leader;
        if (source.standing == WK_REPLICA_LOSSY && !merge_is_heir(s, leader))
            p->action = MERGE;
        else if (wk_record_is_whole(source) && wk_refill_outlook(s) == WK_OUTLOOK_REPAIRS)
            p->action = REFILL;
    }
    return WKIM_OK;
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
    const int rc = own == WK_REPLICA_LOSSY ? WKIM_OK : wk_standing_mark(s, true);

    if (rc != WKIM_OK)
        return rc;
    for (uint8_t i = 0; i < o.n; i++)
        wk_checksum_tell_lossy(s, wk_member_node(o.member[i]));
    s->standing.paused = true;
    wk_slot_close_for_merge(s);
    return WKIM_OK;
}

static int merge_resume(struct wk_slot *s, const void *arg)
{
    (void)arg;
    if (s->state)
        s->machine->undo(s->machine->user, s); /* what it remembers is of the old rows */
    s->standing.paused = false;
    s->retry_ms = 0;
    return WKIM_OK;
}

/* ---- on the verifier's thread ---------------------------------------------------------------- */

static int merge_pull(struct wk_slot *s, const struct plan *p)
{
    struct wk_raft_snapshot_req source;
    bool included;

    if (wk_checksum_ask_replica(s, p->source, &source, &included) != WKIM_OK)
        return WKIM_EBUSY;
    if (p->action == RECOVER_LOG && (source.index < p->last_index || !source.index))
        return wk_verify_on_shard(s, merge_open, NULL);
    if (p->action == MERGE && included)
        return WKIM_EBUSY;
    return wk_refill_from(s, p->source) == WKIM_OK ? WKIM_OK : WKIM_EBUSY;
}

int wk_lossy_mend(struct wk_slot *s, const struct wk_table_pace *pace)
{
    struct plan plan = { .action = WAIT }, *const out = &plan;
    struct wk_comparison found;
    int rc = wk_verify_on_shard(s, merge_plan, &out);

    if (rc != WKIM_OK || plan.action == WAIT)
        return rc == WKIM_OK ? WKIM_EBUSY : rc;
    if (plan.action == ACCEPTED) {
        wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "replicas_merged",
               "slot=%u text=\"no replica was whole; this one has all rows that are left\"", s->id);
        return WKIM_OK;
    }
    if (plan.action != REFILL)
        return merge_pull(s, &plan);
    rc = wk_checksum_compare(s, false, pace, &found);
    if (rc == WKIM_ENOLEADER || rc == WKIM_ENOTLEADER)
        return WKIM_EBUSY;
    return rc == WKIM_OK && found.good ? wk_refill_slot(s, &found) : WKIM_EAGAIN;
}

int wk_lossy_merge(struct wk_slot *s)
{
    int rc = wk_verify_on_shard(s, merge_begin_merge, NULL);

    if (rc != WKIM_OK)
        return rc;
    rc = wk_aside_put_back(s->cluster, s->id);
    (void)wk_verify_on_shard(s, merge_resume, NULL);
    return rc;
}
