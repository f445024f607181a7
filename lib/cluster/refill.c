/* Makes a damaged, outvoted or lossy replica take a snapshot (seed.c) from a verified leader.
 *
 * The replica stays a voter and keeps its term and vote.  The snapshot replaces its log, so it must
 * cover every entry that the replica has acknowledged: the replica declines appends until the
 * leader has applied that much, and then restarts as one whose transfer was interrupted.
 *
 * A lossy replica gives up its rows only to the leader of its own current term.  That leader can in
 * turn give up its rows only in a later term, so replicas never wait for each other in a circle.
 * While that leader is the only whole replica, the lossy ones take turns: if it were lost while all
 * of them are being copied, no valid replica would be left. */
#include "cluster/repair.h"
#include "base/mem.h"
#include "cluster/rank.h"

#define HOLD_MS 3000
#define POLL_NS 20000000

struct source {
    const struct wk_comparison *found;
    struct wk_raft_snapshot_req leader; /* index 0: unknown */
    bool patient;                       /* it can wait for a change of the members */
};

static bool refill_is_good(const struct wk_comparison *found, uint64_t member)
{
    for (uint8_t i = 0; i < found->conf.n_voters; i++)
        if (found->conf.voters[i] == member)
            return (found->good & ~found->self) >> i & 1;
    return false;
}

/* ---- on the slot's shard --------------------------------------------------------------------- */

static int refill_has_valid_rows(struct wk_slot *s, const void *arg)
{
    (void)arg;
    return s->open && !s->seed;
}

static int refill_give_way(struct wk_slot *s, const void *arg)
{
    const struct wk_comparison *found = arg;

    for (uint8_t i = 0; s->leading && i < found->conf.n_voters; i++) {
        if (!refill_is_good(found, found->conf.voters[i]))
            continue;
        s->handover.copy_failed = true; /* so a node with damage in other slots may take over */
        (void)wk_slot_hand_over(s, wk_member_node(found->conf.voters[i]));
    }
    return WKIM_EAGAIN;
}

/* Entries of an earlier term that lie behind the leader's position were never committed. */
static bool refill_covers_log(const struct wk_slot *s, const struct wk_raft_snapshot_req *leader)
{
    struct wk_wal_group_state g;
    uint64_t term;

    if (s->newest_persist || s->log_moves)
        return false;
    const int rc = wk_wal_writer_group_find(s->cluster->writer, s->id, &g);
    if (rc != WKIM_OK || g.code != WKIM_OK)
        return rc == WKIM_ENOTFOUND && s->standing.lossy.is;
    return leader->index >= g.last_index ||
           (wk_wal_writer_term(s->cluster->writer, s->id, g.last_index, &term) == WKIM_OK &&
            leader->term > term);
}

/* The rows of a replica that has left would return if their deletions were lost. */
static int refill_hold_absent(struct wk_slot *s)
{
    struct wk_seed_mark m;
    const int rc = wk_seed_mark_get(s->cluster->opt.store, s->id, &m);

    if (rc != WKIM_OK || wk_slot_has_data(s))
        return WKIM_EAGAIN; /* it is about to be opened */
    if (m.what != WK_MARK_GONE)
        return WKIM_OK;
    s->open = true;
    s->open = wk_slot_forget(s, m.req.term) == WKIM_OK;
    return WKIM_EAGAIN;
}

/* This replica is lossy, and would be the last valid one if the only whole one were lost.
 * Two replicas can decide before they hear of each other's copy, so the lower member goes first. */
static bool refill_waits_turn(const struct wk_slot *s)
{
    const struct wk_others o = wk_rank_others(s);
    const bool one_is_whole = o.count[WK_REPLICA_CURRENT] + o.count[WK_REPLICA_BEHIND] == 1;
    bool waits = false;

    for (uint8_t i = 0; i < o.n_voters; i++) {
        const enum wk_replica_standing standing = o.record[i].standing;
        const bool first_report_is_due =
            standing == WK_REPLICA_BEHIND && !wk_standing_is_reported(s->cluster, o.member[i]);
        const bool goes_first = standing == WK_REPLICA_LOSSY && o.member[i] < s->member &&
                                !wk_space_member_is(s, o.member[i], WK_SPACE_SCARCE);

        waits |=
            first_report_is_due || (one_is_whole && (goes_first || standing == WK_REPLICA_COPYING));
    }
    return waits && wk_standing_own(s->cluster, s->id) == WK_REPLICA_LOSSY;
}

static int refill_try_hold(struct wk_slot *s, const void *arg)
{
    const struct source *from = arg;

    s->repair.holds = true;
    if (s->seed)
        return wk_seed_hold(s);
    if (!s->open)
        return refill_hold_absent(s);
    if (refill_waits_turn(s))
        return WKIM_EBUSY;
    /* Two voters are a passing state, in which the slot could not write without this one. */
    const bool needed = from->patient && s->conf.n_voters == 2;
    /* A sole voter that waits in front of its log has no leader, and asks its learner. */
    const bool outdated =
        s->standing.lossy.is && wk_rank_may_open(s) && from->leader.from != wk_rank_leader(s);
    s->repair.declines = !s->leading && !s->unfit && !needed && !outdated && from->leader.index &&
                         refill_is_good(from->found, from->leader.from);
    if (!s->repair.declines || !refill_covers_log(s, &from->leader))
        return refill_give_way(s, from->found);
    WK_ASSERT(!s->leading && from->leader.from != s->member);
    const int rc = wk_seed_mark_invalid(s, &from->leader);
    if (rc != WKIM_OK)
        return rc;
    s->repair.finding = WK_FINDING_REFILLING;
    s->pause_ms = 0;
    wk_slot_fails(s, WK_CURE_OPEN, WKIM_ECORRUPT, "its rows are refilled from another replica");
    return WKIM_OK;
}

enum wk_outlook wk_refill_outlook(const struct wk_slot *s)
{
    const struct wk_others o = wk_rank_others(s);
    const int whole = o.count[WK_REPLICA_CURRENT] + o.count[WK_REPLICA_BEHIND];
    const int away = o.count[WK_REPLICA_AWAY];
    const enum wk_outlook stuck = away ? WK_OUTLOOK_NEEDS_NODE : WK_OUTLOOK_NEEDS_TOOL;

    if (!s->raft && !s->standing.lossy.is) { /* its log is damaged: a leader makes it anew */
        const uint16_t leader = wk_cluster_leader(s->cluster, s->id);

        return whole > s->conf.n_voters / 2 ||
                       (whole && leader && leader != s->cluster->opt.node_id)
                   ? WK_OUTLOOK_REPAIRS
                   : stuck;
    }
    const bool lossy = wk_standing_own(s->cluster, s->id) == WK_REPLICA_LOSSY;

    if ((!whole && !lossy && !o.count[WK_REPLICA_COPYING]) || !wk_cluster_can_repair(s->cluster))
        return stuck;
    if (away && (whole < 2 || whole <= s->conf.n_voters / 2))
        return WK_OUTLOOK_NEEDS_NODE;
    if (!whole && o.count[WK_REPLICA_DAMAGED])
        return WK_OUTLOOK_NEEDS_PEER;
    if (s->cluster->space.level && !s->repair.unreadable)
        return WK_OUTLOOK_NEEDS_SPACE;
    return refill_waits_turn(s) ? WK_OUTLOOK_WAITS_TURN : WK_OUTLOOK_REPAIRS;
}

/* ---- on the verifier's thread ---------------------------------------------------------------- */

/* After WKIM_OK the rows are marked as invalid, and stay so while repair.holds is set.  The source
 * is `member`, or with 0 the leader. */
static int refill_hold(struct wk_slot *s, const struct wk_comparison *found, uint64_t member)
{
    const uint64_t until_ms = wk_now_ms() + HOLD_MS;
    struct source from = { .found = found };
    bool included;
    int rc;

    do {
        if (found->good && (member ? wk_checksum_ask_replica(s, member, &from.leader, &included)
                                   : wk_checksum_ask_leader(s, &from.leader)) != WKIM_OK)
            from.leader.index = 0;
        from.patient = wk_now_ms() + HOLD_MS / 2 < until_ms;
        rc = wk_verify_on_shard(s, refill_try_hold, &from);
    } while (rc == WKIM_EAGAIN && wk_now_ms() < until_ms && !s->cluster->verify->stop &&
             nanosleep(&(struct timespec){ 0, POLL_NS }, NULL) == 0);
    s->repair.declines = false;
    return rc;
}

static int refill_begin(struct wk_slot *s, const struct wk_comparison *found, uint64_t member)
{
    const int rc = s->cluster->space.level ? WKIM_ENOSPC : refill_hold(s, found, member);

    s->repair.holds = false;
    return rc;
}

int wk_refill_slot(struct wk_slot *s, const struct wk_comparison *found)
{
    return refill_begin(s, found, 0);
}

int wk_refill_from(struct wk_slot *s, uint64_t member)
{
    const struct wk_comparison only = { .conf = { .voters = { member }, .n_voters = 1 },
                                        .good = 1 };

    return refill_begin(s, &only, member);
}

static int refill_is_current(struct wk_slot *s, const void *arg)
{
    const uint64_t *index = arg;

    return wk_standing_own(s->cluster, s->id) == WK_REPLICA_CURRENT && s->applied >= *index
               ? WKIM_OK
               : WKIM_EAGAIN;
}

int wk_verify_catch_up(struct wk_cluster *c, uint32_t slot)
{
    const uint64_t until_ms = wk_now_ms() + HOLD_MS;
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_raft_snapshot_req leader;
    int rc = wk_checksum_ask_leader(s, &leader);

    if (rc != WKIM_OK)
        return rc;
    do
        rc = wk_verify_on_shard(s, refill_is_current, &leader.index);
    while (rc == WKIM_EAGAIN && wk_now_ms() < until_ms && !c->verify->stop &&
           nanosleep(&(struct timespec){ 0, POLL_NS }, NULL) == 0);
    return rc;
}

/* No replica gives up its rows before all have a source.  Leaders move at once, for the reads. */
static int refill_find_sources(struct wk_cluster *c, const struct wk_gaps *gaps,
                               const struct wk_table_pace *pace, struct wk_comparison *found,
                               struct wkim_error *err)
{
    int rc = WKIM_OK;

    for (uint32_t i = 0; i < c->n_groups; i++) {
        struct wk_slot *s = &c->slots[i];

        if (!wk_gaps_touch(gaps, s->id) || !wk_verify_on_shard(s, refill_has_valid_rows, NULL))
            continue;
        if (wk_checksum_compare(s, false, pace, &found[i]) == WKIM_OK && found[i].good)
            (void)wk_verify_on_shard(s, refill_give_way, &found[i]);
        else
            rc = wk_fail(err, WKIM_EAGAIN, "no other replica of slot %u can be verified", s->id);
    }
    return rc;
}

static int refill_gaps(struct wk_cluster *c, uint64_t table, const struct wk_gaps *gaps,
                       const struct wk_table_pace *pace, struct wkim_error *err)
{
    if (!wk_cluster_can_repair(c))
        return wk_fail(err, WKIM_EUNSUPPORTED, "a repair needs other replicas");
    struct wk_comparison *found = wk_calloc(c->n_groups, sizeof(*found));
    int rc = found ? refill_find_sources(c, gaps, pace, found, err) : WKIM_ENOMEM;

    if (wk_gaps_touch(gaps, WK_NODE_ROWS) && wk_gaps_hold_values(gaps))
        rc = wk_fail(err, WKIM_ECORRUPT, "the damage may include rows that only this node has");
    for (uint32_t i = 0; rc == WKIM_OK && i < c->n_groups; i++)
        if (wk_gaps_touch(gaps, c->slots[i].id) &&
            refill_hold(&c->slots[i], &found[i], 0) != WKIM_OK)
            rc = wk_fail(err, WKIM_EAGAIN, "no verified replica leads slot %u", c->slots[i].id);
    if (rc == WKIM_OK)
        rc = wk_store_flush(c->opt.store, err); /* the marks */
    if (rc == WKIM_OK)
        rc = wk_table_rewrite(c->opt.store, table, gaps, &c->verify->stop);
    for (uint32_t i = 0; i < c->n_groups; i++) {
        struct wk_slot *s = &c->slots[i];

        if (s->repair.holds && rc == WKIM_OK) {
            s->repair.finding = WK_FINDING_REFILLING;
            s->repair.lost_blocks = true;
            s->repair.unreadable = false;
        }
        s->repair.holds = false;
    }
    wk_free(found);
    return rc;
}

int wk_refill_table(struct wk_cluster *c, uint64_t table, const struct wk_table_pace *pace,
                    struct wkim_error *err)
{
    struct wk_gaps *gaps = wk_gaps_new();
    const int located = wk_table_check(c->opt.store, table, pace, gaps);
    int rc = located;

    for (uint32_t i = 0; i < c->n_groups; i++)
        if (wk_gaps_touch(gaps, c->slots[i].id))
            c->slots[i].repair.unreadable = true;
    /* A plain copy is enough if the store has the damaged part in memory, or does not need it.  It
     * also shows whether there is space. */
    if (rc == WKIM_OK || rc == WKIM_ECORRUPT)
        rc = wk_table_rewrite(c->opt.store, table, NULL, &c->verify->stop);
    if (rc == WKIM_ECORRUPT && located == WKIM_OK)
        rc = refill_gaps(c, table, gaps, pace, err);
    wk_gaps_free(gaps);
    return rc;
}
