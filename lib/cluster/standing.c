/* Keeps one record of the standing of each replica, on this node and on its peers.
 *
 * Raft knows how far a member's log goes, but not whether its rows are usable or complete.  So each
 * node judges its own replicas and reports the result to all others, once a second and after every
 * change.  Elections, transfers, snapshots, backups, verification, the fault tolerance and the
 * verdict all read this record; rank.c has the rules that compare replicas.
 *
 * A node never reports that it has no rows while it has some, not even before it opens them.  A
 * report counts only as long as the link over which it came.
 *
 * A report (WK_WIRE_STANDING) is the sender's u64 member id in the slots and that in the
 * controller's group, or 0 if it does not know them yet.  Runs of groups follow, each a u8 record
 * and a varint count. */
#include "cluster/standing.h"

#include "base/cursor.h"
#include "base/mem.h"
#include "cluster/rank.h"
#include "cluster/repair.h"

#define BEHIND_MS 2000 /* a replica that lacks a committed entry for so long is behind */
#define STANDING_BITS 7U
#define LEARNER_BIT 8U
#define MERGED_SHIFT 4

struct peer {
    _Atomic uint32_t link;      /* over which the report came */
    _Atomic uint64_t member[2]; /* in the slots, and in the controller's group */
    _Atomic uint8_t records[];
};

struct wk_standings {
    struct wk_buf report, next;
    bool log_was_repaired;
    struct peer *_Atomic peers[WK_NODES_MAX];
};

static struct wk_replica_record standing_decode(uint8_t byte)
{
    return (struct wk_replica_record){ .standing = byte & STANDING_BITS,
                                       .learner = byte & LEARNER_BIT,
                                       .merged = byte >> MERGED_SHIFT };
}

/* ---- this node's replicas -------------------------------------------------------------------- */

/* The shard's part of the record, and what the verifier has found. */
static uint8_t standing_own_byte(const struct wk_slot *s)
{
    const uint8_t byte = s->standing.record;
    const unsigned standing = byte & STANDING_BITS;

    if (standing != WK_REPLICA_NONE && standing != WK_REPLICA_COPYING &&
        (s->repair.unreadable || s->repair.finding == WK_FINDING_OUTVOTED))
        return (uint8_t)(WK_REPLICA_DAMAGED | (byte & LEARNER_BIT));
    return byte;
}

static void standing_set(struct wk_slot *s, enum wk_replica_standing standing, bool learner)
{
    const unsigned merged = standing == WK_REPLICA_LOSSY ? s->standing.lossy.n_nodes : 0;
    const uint8_t byte = (uint8_t)(standing | (learner ? LEARNER_BIT : 0) | merged << MERGED_SHIFT);
    const uint8_t before = atomic_exchange(&s->standing.record, byte);

    s->cluster->lossy_slots +=
        (standing == WK_REPLICA_LOSSY) - ((before & STANDING_BITS) == WK_REPLICA_LOSSY);
}

static bool standing_votes(const struct wk_raft_conf *conf, uint64_t member)
{
    for (uint8_t i = 0; i < conf->n_voters; i++)
        if (conf->voters[i] == member)
            return true;
    return false;
}

static enum wk_replica_standing standing_judge(const struct wk_slot *s)
{
    if (!s->open || wk_slot_forgets(s))
        return WK_REPLICA_NONE;
    if (s->seed || s->standing.invalid)
        return WK_REPLICA_COPYING;
    if (s->unfit)
        return WK_REPLICA_DAMAGED;
    if (s->standing.lossy.is)
        return WK_REPLICA_LOSSY;
    if (!s->raft && s->trouble.code == WKIM_ECORRUPT)
        return WK_REPLICA_DAMAGED;
    return s->standing.keeps_up || s->leading || wk_replica_sole(s) ? WK_REPLICA_CURRENT
                                                                    : WK_REPLICA_BEHIND;
}

/* A replica that lacks rows has no say.  An outvoted one counts as damaged elsewhere, but it still
 * has all its rows, and a new comparison may find that they agree. */
bool wk_standing_has_say(const struct wk_slot *s)
{
    return !s->repair.unreadable && !s->standing.lossy.is;
}

/* What always holds of a replica's record. */
static void standing_check(const struct wk_slot *s, enum wk_replica_standing standing)
{
    const struct wk_lossy *mark = &s->standing.lossy;
    const bool whole = standing == WK_REPLICA_CURRENT || standing == WK_REPLICA_BEHIND;

    WK_ASSERT(standing != WK_REPLICA_AWAY);
    WK_ASSERT(!whole || (s->open && !s->seed && !s->standing.invalid && !mark->is));
    /* A lossy replica counts its own node, so that a report tells it from a damaged one. */
    WK_ASSERT(!mark->is || wk_lossy_has(mark, (uint16_t)s->cluster->opt.node_id));
    WK_ASSERT(mark->is || !mark->n_nodes);
}

void wk_standing_update(struct wk_slot *s)
{
    if (!s->raft || s->cure == WK_CURE_OPEN || s->seed) {
        s->standing.keeps_up = false;
        s->standing.awaited_ms = 0;
    }
    if (s->open)
        s->standing.member = s->member;
    const enum wk_replica_standing standing = standing_judge(s);

    standing_check(s, standing);
    s->standing.declared &= s->standing.lossy.is;
    standing_set(s, standing, !standing_votes(&s->conf, s->member));
}

/* A follower keeps up if it gets the leader's commit index into its log in time. */
static void standing_follow(struct wk_slot *s)
{
    struct wk_slot_standing *t = &s->standing;
    const uint64_t now_ms = s->shard->now_ms, last = wk_raft_last_index(s->raft);
    const uint64_t announced = atomic_load_explicit(&s->announced, memory_order_relaxed);
    const bool late = t->awaited_ms && now_ms >= t->awaited_ms + BEHIND_MS;

    if (t->awaited > announced) /* a recovery has lost the entries that it waited for */
        t->awaited = announced;
    if (last < t->awaited) {
        t->keeps_up &= !late;
        return;
    }
    if (t->awaited_ms && (last >= announced || (t->awaited && !late)))
        t->keeps_up = true;
    t->awaited = last < announced ? announced : 0;
    t->awaited_ms = s->leader ? now_ms : 0;
}

void wk_standing_tick(struct wk_slot *s)
{
    if (s->leading)
        s->standing.keeps_up = true;
    if (s->raft && s->cure != WK_CURE_OPEN)
        standing_follow(s);
    if (s->leader)
        s->standing.abstains_ms = 0;
    wk_standing_update(s);
}

int wk_standing_load(struct wk_slot *s)
{
    struct wk_lossy mark;
    int rc = wk_lossy_get(s->cluster->opt.store, s->id, &mark);

    if (rc == WKIM_OK)
        rc = wk_lossy_get_repair(s->cluster->opt.store, s->id, &s->standing.repaired_ms);
    if (rc != WKIM_OK)
        return rc;
    if (mark.is)
        wk_lossy_add(&mark, (uint16_t)s->cluster->opt.node_id);
    s->standing.lossy = mark;
    return WKIM_OK;
}

/* The time of the repair takes the place of the mark, and never goes back. */
static int standing_note_repair(const struct wk_slot *s, struct wk_txn *txn)
{
    uint64_t before_ms = 0;
    const int rc = wk_lossy_get_repair(s->cluster->opt.store, s->id, &before_ms);

    if (s->id != WK_SLOT_CONTROL && s->shard->wall_ms > before_ms)
        wk_lossy_put_repair(txn, s->id, s->shard->wall_ms);
    return rc;
}

int wk_standing_mark(struct wk_slot *s, bool is)
{
    struct wk_txn *txn = NULL;
    int rc = wk_txn_new(&txn, s->cluster->opt.store);

    WK_ASSERT(s->open && !s->seed);
    if (rc == WKIM_OK && !is)
        rc = standing_note_repair(s, txn);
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

static enum wk_replica_standing standing_as_stored(struct wk_slot *s, bool has_data)
{
    struct wk_seed_mark m;

    (void)wk_standing_load(s); /* it is read again, and must succeed, when the replica opens */
    if (!has_data)
        return WK_REPLICA_NONE;
    if (wk_seed_mark_get(s->cluster->opt.store, s->id, &m) == WKIM_OK && m.what == WK_MARK_PULLS)
        return WK_REPLICA_COPYING;
    return s->standing.lossy.is ? WK_REPLICA_LOSSY : WK_REPLICA_BEHIND;
}

/* ---- reading the record ---------------------------------------------------------------------- */

static bool standing_is_exchanged(const struct wk_cluster *c)
{
    return c->standings && *c->opt.level;
}

/* NULL: nothing has come over the present link. */
static const struct peer *standing_peer(const struct wk_cluster *c, uint16_t node)
{
    const struct peer *p = c->standings && node < WK_NODES_MAX ? c->standings->peers[node] : NULL;

    return p && p->link == wk_cluster_member_link(c, node) ? p : NULL;
}

/* member 0: whichever runs on the node. */
static struct wk_replica_record standing_on(const struct wk_slot *s, uint16_t node, uint64_t member)
{
    const struct wk_cluster *c = s->cluster;
    uint64_t runs = s->standing.member;
    uint8_t byte = standing_own_byte(s);

    if (node != c->opt.node_id) {
        if (!c->wire || node >= WK_NODES_MAX || wk_cluster_standing(c, node) == WK_STANDING_REMOVED)
            return standing_decode(WK_REPLICA_NONE);
        if (!wk_cluster_member_link(c, node))
            return standing_decode(WK_REPLICA_AWAY);
        const struct peer *p = standing_peer(c, node);

        if (!p)
            return standing_decode(standing_is_exchanged(c) ? WK_REPLICA_BEHIND
                                                            : WK_REPLICA_CURRENT);
        runs = p->member[s->id == WK_SLOT_CONTROL];
        byte = p->records[s - c->slots];
    }
    return standing_decode(member && runs && runs != member ? WK_REPLICA_NONE : byte);
}

struct wk_replica_record wk_standing_of(const struct wk_slot *s, uint64_t member)
{
    return standing_on(s, wk_member_node(member), member);
}

bool wk_standing_is_reported(const struct wk_cluster *c, uint64_t member)
{
    return standing_peer(c, wk_member_node(member)) != NULL;
}

enum wk_replica_standing wk_standing_own(const struct wk_cluster *c, uint32_t slot)
{
    return standing_decode(standing_own_byte(wk_slot_at(c, slot))).standing;
}

bool wk_standing_is_lossy(const struct wk_slot *s)
{
    return s->standing.lossy.is;
}

bool wk_standing_is_bad(const struct wk_cluster *c, uint32_t slot)
{
    const struct wk_slot *s = wk_slot_at(c, slot);

    return s->shared && wk_record_is_bad(standing_decode(standing_own_byte(s)));
}

bool wk_standing_log_was_repaired(const struct wk_cluster *c)
{
    return c->standings && c->standings->log_was_repaired;
}

/* A replica that is still on its way to become a voter is not counted on in the first place. */
static bool standing_lags(struct wk_replica_record r)
{
    return !r.learner && (r.standing == WK_REPLICA_BEHIND || r.standing == WK_REPLICA_COPYING);
}

bool wk_standing_falls_short(const struct wk_cluster *c, uint16_t node, uint32_t slot)
{
    if (!wk_slot_is(c, slot))
        return false;
    const struct wk_replica_record r = standing_on(wk_slot_at(c, slot), node, 0);

    return wk_record_is_bad(r) || standing_lags(r);
}

bool wk_standing_lacks_whole(const struct wk_cluster *c, uint32_t slot)
{
    bool bad = false;

    if (!wk_slot_is(c, slot) || !wk_cluster_can_repair(c))
        return false;
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        if (node != c->opt.node_id && !wk_standing_is_reported(c, node))
            continue;
        const struct wk_replica_record r = standing_on(wk_slot_at(c, slot), node, 0);

        if (wk_record_is_whole(r))
            return false;
        bad |= wk_record_is_bad(r);
    }
    return bad;
}

struct wk_lagging wk_standing_lagging(const struct wk_cluster *c)
{
    struct wk_lagging out = { .no_space = c->space.level != WK_SPACE_ENOUGH };

    for (const struct wk_slot *s = c->slots; s < c->slots + c->opt.slot_count; s++) {
        const struct wk_replica_record r = standing_decode(standing_own_byte(s));
        const bool stuck = r.standing == WK_REPLICA_COPYING && s->standing.no_space;

        out.no_space |= stuck;
        if ((stuck || standing_lags(r)) && out.slots++ == 0)
            out.first = s->id;
    }
    return out;
}

bool wk_standing_learner_lags(const struct wk_cluster *c, uint32_t slot)
{
    if (!wk_slot_is(c, slot))
        return false;
    const struct wk_slot *s = wk_slot_at(c, slot);
    const struct wk_replica_record r = standing_decode(standing_own_byte(s));

    return r.learner && (r.standing == WK_REPLICA_BEHIND ||
                         (r.standing == WK_REPLICA_COPYING && !s->standing.no_space));
}

/* ---- reports --------------------------------------------------------------------------------- */

bool wk_standing_collect(struct wk_cluster *c)
{
    struct wk_standings *all = c->standings;
    struct wk_buf b = all->next;
    uint64_t member[2] = { 0 };

    for (const struct wk_slot *s = c->slots; s < c->slots + c->n_groups; s++)
        if (s->standing.member)
            member[s->id == WK_SLOT_CONTROL] = s->standing.member;
    wk_buf_clear(&b);
    wk_buf_u64(&b, member[0]);
    wk_buf_u64(&b, member[1]);
    for (uint32_t i = 0, n; i < c->n_groups; i += n) {
        const uint8_t byte = standing_own_byte(&c->slots[i]);

        for (n = 1; i + n < c->n_groups && standing_own_byte(&c->slots[i + n]) == byte;)
            n++;
        wk_buf_u8(&b, byte);
        wk_buf_varint(&b, n);
    }
    const bool changed = !b.oom && !wk_slice_eq(wk_buf_slice(&b), wk_buf_slice(&all->report));

    all->next = changed ? all->report : b;
    if (changed)
        all->report = b;
    return changed;
}

void wk_standing_send(struct wk_cluster *c, uint16_t node)
{
    const struct wk_buf *report = &c->standings->report;
    struct wk_shard *shard = c->slots[0].shard;

    wk_buf_bytes(wk_wire_begin(c->wire, shard, node, WK_LINK_RAFT, WK_WIRE_STANDING, 0), report->p,
                 report->n);
    wk_wire_end(c->wire, shard);
}

static struct peer *standing_peer_made(struct wk_cluster *c, uint16_t node)
{
    if (!c->standings->peers[node])
        c->standings->peers[node] = wk_calloc(1, sizeof(struct peer) + c->n_groups);
    return c->standings->peers[node];
}

static void standing_receive(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct peer *p = slot == 0 ? standing_peer_made(c, node) : NULL;
    struct wk_cursor in = wk_cursor(bytes);
    const uint64_t member = wk_cursor_u64(&in), controller = wk_cursor_u64(&in);

    if (!p || in.bad)
        return;
    for (uint32_t i = 0; i < c->n_groups;) {
        const uint8_t byte = wk_cursor_u8(&in);
        uint64_t n = wk_cursor_varint(&in);

        if (in.bad || n > c->n_groups - i || (byte & STANDING_BITS) >= WK_REPLICA_AWAY)
            return;
        while (n-- > 0)
            p->records[i++] = byte;
    }
    p->member[0] = member;
    p->member[1] = controller;
    p->link = wk_wire_link(c->wire, c->slots[0].shard, node);
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_standing_new(struct wk_cluster *c, bool (*has_data)(const struct wk_slot *s))
{
    if (!c->wire)
        return WKIM_OK;
    c->standings = wk_calloc(1, sizeof(*c->standings));
    if (!c->standings)
        return WKIM_ENOMEM;
    for (struct wk_slot *s = c->slots; s < c->slots + c->n_groups; s++) {
        standing_set(s, standing_as_stored(s, has_data(s)), false);
        c->standings->log_was_repaired |= s->standing.lossy.lost_log;
    }
    wk_wire_take(c->wire, WK_WIRE_STANDING, standing_receive);
    return WKIM_OK;
}

void wk_standing_free(struct wk_cluster *c)
{
    if (!c->standings)
        return;
    for (uint16_t node = 0; node < WK_NODES_MAX; node++)
        wk_free(c->standings->peers[node]);
    wk_buf_fini(&c->standings->report);
    wk_buf_fini(&c->standings->next);
    wk_free(c->standings);
}
