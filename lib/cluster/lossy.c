/* Marks replicas that are known to lack rows, and makes them whole again.
 *
 * `repair-data --lossy` leaves a replica that works but lacks rows.  Its mark is one of the slot's
 * own named values, so every snapshot passes it on, and a snapshot from a whole replica removes it.
 * Earlier releases copy the value like any other, and checksums leave it out.
 *
 * A lossy replica is refilled from a whole one.  If there is none, the lossy ones are merged: a
 * snapshot from a lossy leader adds rows but removes no message (copy.c), the receiver then has the
 * better copy and becomes the leader, and the next one merges with it.  The mark names the nodes
 * whose rows a copy has.  Once these are all members, nothing better exists, and the mark goes.
 *
 * The value is u8 format, u8 whether log entries were lost, and a u16 for each node. */
#include "cluster/lossy.h"

#include "base/cursor.h"
#include "cluster/aside.h"
#include "cluster/rank.h"
#include "cluster/repair.h"

#define MARK_NAME "lossy"
#define MARK_FORMAT 1
#define CONTROL_WAIT_MS 10000 /* for a learner; the controller is needed to replace that node */

/* ---- the mark -------------------------------------------------------------------------------- */

bool wk_lossy_has(const struct wk_lossy *mark, uint16_t node)
{
    for (uint8_t i = 0; i < mark->n_nodes; i++)
        if (mark->nodes[i] == node)
            return true;
    return false;
}

void wk_lossy_add(struct wk_lossy *mark, uint16_t node)
{
    if (wk_lossy_has(mark, node))
        return;
    if (mark->n_nodes == WK_LOSSY_NODES_MAX) /* the oldest has probably left the group */
        memmove(mark->nodes, mark->nodes + 1, --mark->n_nodes * sizeof(*mark->nodes));
    mark->nodes[mark->n_nodes++] = node;
}

int wk_lossy_get(struct wk_store *store, uint32_t slot, struct wk_lossy *out)
{
    struct wk_buf b = WK_BUF_INIT;
    const int rc = wk_value_get(store, slot, WK_LIT(MARK_NAME), &b);
    struct wk_cursor in = wk_cursor(wk_buf_slice(&b));

    *out = (struct wk_lossy){ .is = rc == WKIM_OK };
    if (out->is && wk_cursor_u8(&in) == MARK_FORMAT) {
        out->lost_log = wk_cursor_u8(&in);
        while (wk_cursor_left(&in) >= sizeof(uint16_t))
            wk_lossy_add(out, wk_cursor_u16(&in));
    }
    wk_buf_fini(&b);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

void wk_lossy_put(struct wk_txn *t, uint32_t slot, const struct wk_lossy *mark)
{
    uint8_t value[2 + 2 * WK_LOSSY_NODES_MAX] = { MARK_FORMAT, mark->lost_log };
    size_t n = 2;

    for (uint8_t i = 0; i < mark->n_nodes; i++) {
        value[n++] = (uint8_t)(mark->nodes[i] >> 8);
        value[n++] = (uint8_t)mark->nodes[i];
    }
    if (mark->is)
        wk_value_put(t, slot, WK_LIT(MARK_NAME), wk_slice(value, n));
    else
        wk_value_delete(t, slot, WK_LIT(MARK_NAME));
}

/* ---- on the slot's shard --------------------------------------------------------------------- */

static int lossy_set(struct wk_slot *s, bool is)
{
    struct wk_txn *txn = NULL;
    int rc = wk_txn_new(&txn, s->cluster->opt.store);

    WK_ASSERT(s->open && !s->seed);
    if (rc == WKIM_OK) {
        wk_lossy_put(txn, s->id, &(struct wk_lossy){ .is = is });
        rc = wk_txn_commit(txn, NULL);
    }
    wk_txn_free(txn);
    if (rc == WKIM_OK)
        rc = wk_standing_load(s);
    wk_standing_update(s);
    return rc;
}

static void lossy_close_core(struct wk_slot *s)
{
    s->pause_ms = 0;
    wk_slot_fails(s, WK_CURE_OPEN, WKIM_ECORRUPT, "its replicas are being merged");
}

/* A leader that went on serving would give out sequence numbers that the merged rows have. */
void wk_lossy_declare(struct wk_slot *s)
{
    if (s->open && !s->seed && !s->standing.lossy.is && lossy_set(s, true) == WKIM_OK && s->leading)
        lossy_close_core(s);
}

/* What the verifier has to do for a lossy replica. */
struct plan {
    enum { WAIT, ACCEPTED, REFILL, MERGE, RECOVER_LOG } action;
    uint64_t source;     /* member */
    uint64_t last_index; /* of its own log or rows */
};

static void lossy_trust_log(struct wk_slot *s)
{
    s->standing.log_checked = true;
    s->retry_ms = 0;
}

/* It is a sole voter, and waits in front of its log (wk_rank_may_open). */
static void lossy_plan_log(struct wk_slot *s, const struct wk_others *o, struct plan *p)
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
        lossy_trust_log(s);
}

static int lossy_plan(struct wk_slot *s, const void *arg)
{
    struct plan *p = *(struct plan *const *)arg;

    if (wk_standing_own(s->cluster, s->id) != WK_REPLICA_LOSSY || !s->open)
        return WKIM_OK;
    const struct wk_others o = wk_rank_others(s);
    const uint64_t leader = s->leader ? s->leader : s->standing.last_leader;
    const struct wk_replica_record source = wk_standing_of(s, leader);

    if (!wk_rank_may_open(s)) {
        lossy_plan_log(s, &o, p);
    } else if (s->leader && wk_rank_has_all_that_is_left(s)) {
        const int rc = lossy_set(s, false);

        p->action = ACCEPTED;
        wk_slot_maybe_serve(s);
        wk_slot_count(s);
        return rc;
    } else if (leader && leader != s->member && wk_cluster_can_repair(s->cluster)) {
        p->source = leader;
        if (source.standing == WK_REPLICA_LOSSY) /* a better copy waits for the leadership */
            p->action = wk_rank_compare(s, s->member, leader) > 0 &&
                                wk_lossy_has(&s->standing.lossy, wk_member_node(leader))
                            ? WAIT
                            : MERGE;
        else if (wk_record_is_whole(source) && wk_refill_outlook(s) == WK_OUTLOOK_REPAIRS)
            p->action = REFILL;
    }
    return WKIM_OK;
}

static int lossy_open(struct wk_slot *s, const void *arg)
{
    (void)arg;
    lossy_trust_log(s);
    return WKIM_OK;
}

/* All members must take part, or a whole one would refill the others. */
static int lossy_begin_merge(struct wk_slot *s, const void *arg)
{
    const struct wk_others o = wk_rank_others(s);
    (void)arg;

    if (wk_standing_own(s->cluster, s->id) == WK_REPLICA_NONE)
        return WKIM_ENOTFOUND;
    if (wk_standing_own(s->cluster, s->id) != WK_REPLICA_CURRENT ||
        o.count[WK_REPLICA_CURRENT] != o.n)
        return WKIM_EAGAIN;
    for (uint8_t i = 0; i < o.n; i++)
        if (!wk_standing_is_reported(s->cluster, o.member[i]))
            return WKIM_EAGAIN;
    const int rc = lossy_set(s, true);

    if (rc != WKIM_OK)
        return rc;
    for (uint8_t i = 0; i < o.n; i++)
        wk_checksum_tell_lossy(s, wk_member_node(o.member[i]));
    s->standing.paused = true;
    lossy_close_core(s);
    return WKIM_OK;
}

static int lossy_resume(struct wk_slot *s, const void *arg)
{
    (void)arg;
    if (s->state)
        s->machine->undo(s->machine->user, s); /* what it remembers is of the old rows */
    s->standing.paused = false;
    s->retry_ms = 0;
    return WKIM_OK;
}

/* ---- on the verifier's thread ---------------------------------------------------------------- */

static int lossy_pull(struct wk_slot *s, const struct plan *p)
{
    struct wk_raft_snapshot_req source;
    bool included;

    if (wk_checksum_ask_replica(s, p->source, &source, &included) != WKIM_OK)
        return WKIM_EBUSY;
    if (p->action == RECOVER_LOG && (source.index < p->last_index || !source.index))
        return wk_verify_on_shard(s, lossy_open, NULL);
    if (p->action == MERGE && included)
        return WKIM_EBUSY;
    return wk_refill_from(s, p->source) == WKIM_OK ? WKIM_OK : WKIM_EBUSY;
}

int wk_lossy_mend(struct wk_slot *s, const struct wk_table_pace *pace)
{
    struct plan plan = { .action = WAIT }, *const out = &plan;
    struct wk_comparison found;
    int rc = wk_verify_on_shard(s, lossy_plan, &out);

    if (rc != WKIM_OK || plan.action == WAIT)
        return rc == WKIM_OK ? WKIM_EBUSY : rc;
    if (plan.action == ACCEPTED) {
        wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "replicas_merged",
               "slot=%u text=\"no replica was whole; this one has all rows that are left\"", s->id);
        return WKIM_OK;
    }
    if (plan.action != REFILL)
        return lossy_pull(s, &plan);
    rc = wk_checksum_compare(s, false, pace, &found);
    if (rc == WKIM_ENOLEADER || rc == WKIM_ENOTLEADER)
        return WKIM_EBUSY;
    return rc == WKIM_OK && found.good ? wk_refill_slot(s, &found) : WKIM_EAGAIN;
}

int wk_lossy_merge(struct wk_slot *s)
{
    int rc = wk_verify_on_shard(s, lossy_begin_merge, NULL);

    if (rc != WKIM_OK)
        return rc;
    rc = wk_aside_put_back(s->cluster, s->id);
    (void)wk_verify_on_shard(s, lossy_resume, NULL);
    return rc;
}
