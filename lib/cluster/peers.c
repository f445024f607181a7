/* What the members of a slot's group say to each other: messages of the consensus core, ticks while
 * there are other members, links that come and go.
 *
 * A member is generation << 16 | node; frames go to nodes.  What is lost on the way the core sends
 * again. */
#include "cluster/remote.h"
#include "base/cores.h"
#include "base/cursor.h"
#include "cluster/rank.h"
#include "cluster/seed.h"
#include "cluster/stopping.h"
#include "cluster/wire.h"
#include "raft/survivor.h"

#define ALL_HAVE_TICKS 10
#define STAND_IN_TICKS 3 /* a new group waits for the voter that is to begin */
#define ASK_TICKS 3 /* then a replica that is awake and hears no leader asks for it */
#define DECLINE_MS 500 /* less than an election timeout */
#define SAY_MS 60000 /* between two lines about messages that make no sense */

/* ---- members that lack space ----------------------------------------------------------------- */

bool wk_peers_lack_space(const struct wk_slot *s)
{
    const struct wk_cluster *c = s->cluster;
    int scarce = 0, able = 0;

    if (!c->space.level && !wk_space_any_peer(c, WK_SPACE_SCARCE, s->shard->now_ms))
        return false;
    for (uint8_t i = 0; i < s->conf.n_voters; i++) {
        const uint64_t member = s->conf.voters[i];

        if (wk_space_member_is(s, member, WK_SPACE_SCARCE))
            scarce++;
        else if (member == s->member || wk_cluster_member_link(c, wk_member_node(member)))
            able++;
    }
    return scarce && able <= s->conf.n_voters / 2;
}

static bool peers_entry_adds(const struct wk_slot *s, const struct wk_raft_entry *e)
{
    if (e->type != WK_RAFT_ENTRY_NORMAL || !e->data)
        return false;
    for (struct wk_cursor c = wk_cursor(wk_blob_slice(e->data)); !c.bad && wk_cursor_left(&c);) {
        const uint16_t op = wk_cursor_u16(&c);

        if (!s->machine->frees(op, wk_cursor_str(&c)) && op != WK_SLOT_CHECK)
            return true;
    }
    return false;
}

/* Deletions must not wait behind entries that cannot be committed without this replica.  Those are
 * few, because the leader then refuses new data.  What this node knows of the others' space is
 * seconds old, so the commit index must also have stood still. */
static bool peers_declines(struct wk_slot *s, const struct wk_raft_msg *m, size_t bytes)
{
    if (s->repair.declines && m->type == WK_RAFT_MSG_APPEND && m->n_entries)
        return true; /* refill.c */
    if (m->type != WK_RAFT_MSG_APPEND || !m->n_entries || s->id == WK_SLOT_CONTROL ||
        wk_space_takes(s->cluster, bytes))
        return false;
    for (uint32_t i = 0; i < m->n_entries; i++) {
        if (!peers_entry_adds(s, &m->entries[i]))
            continue;
        if (m->commit != s->declined_commit) {
            s->declined_commit = m->commit;
            s->needed_ms = s->shard->now_ms + DECLINE_MS;
        }
        return m->index + i < m->commit || s->shard->now_ms < s->needed_ms ||
               !wk_peers_lack_space(s);
    }
    return false;
}

/* ---- out ------------------------------------------------------------------------------------- */

/* Nothing may wait behind log entries but what came after them.  That is every later append, also
 * without entries: a follower that hears of entries before it has them refuses, and gets them all
 * again while the first ones are still on their way. */
static enum wk_link_class peers_class(const struct wk_raft_msg *m)
{
    return m->type == WK_RAFT_MSG_APPEND ? WK_LINK_CALL : WK_LINK_RAFT;
}

void wk_peers_send(struct wk_slot *s, const struct wk_raft_msg *m)
{
    const uint16_t node = wk_member_node(m->to);
    struct wk_wire *w = s->cluster->wire;

    if (!w || node >= WK_NODES_MAX || !wk_rank_may_send(s, m))
        return;
    /* Each answer would bring the declined entries again. */
    if (m->type == WK_RAFT_MSG_HEARTBEAT_RESP && s->declined_ms &&
        s->shard->now_ms < s->declined_ms + DECLINE_MS && !wk_peers_lack_space(s))
        return;
    wk_retire_void(s);
    wk_count(&wk_slot_runner(s)->count.raft_messages, 1);
    wk_raft_msg_encode(wk_wire_begin(w, s->shard, node, peers_class(m), WK_WIRE_RAFT, s->id), m);
    wk_wire_end(w, s->shard);
}

/* One that does not fit into memory is lost, like those that the network loses. */
void wk_peers_hold(struct wk_slot *s, struct wk_buf *held, const struct wk_raft_msg *m)
{
    const size_t before = held->n;

    if (!s->cluster->wire || wk_member_node(m->to) >= WK_NODES_MAX)
        return;
    wk_buf_u16(held, wk_member_node(m->to));
    wk_buf_u8(held, (uint8_t)peers_class(m));
    wk_buf_u32(held, 0);
    wk_raft_msg_encode(held, m);
    if (held->oom) {
        held->n = before;
        held->oom = false;
        return;
    }
    const size_t n = held->n - before - 7;
    for (unsigned i = 0; i < 4; i++)
        held->p[before + 3 + i] = (uint8_t)(n >> (24 - 8 * i));
}

void wk_peers_release(struct wk_slot *s, struct wk_buf *held)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(held));

    while (wk_cursor_left(&c)) {
        const uint16_t node = wk_cursor_u16(&c);
        const enum wk_link_class class = wk_cursor_u8(&c);
        const wkim_slice m = wk_cursor_bytes(&c, wk_cursor_u32(&c));
        WK_ASSERT(!c.bad);
        wk_retire_void(s);
        wk_count(&wk_slot_runner(s)->count.raft_messages, 1);
        wk_buf_bytes(wk_wire_begin(s->cluster->wire, s->shard, node, class, WK_WIRE_RAFT, s->id),
                     m.p, m.n);
        wk_wire_end(s->cluster->wire, s->shard);
    }
    wk_buf_clear(held);
}

/* ---- in -------------------------------------------------------------------------------------- */

/* Another version of the protocol, or damage in a node's memory: the message counts as lost. */
static void peers_refuse(struct wk_slot *s, uint16_t node, int code)
{
    struct wk_slot_runner *r = wk_slot_runner(s);

    if (r->said_ms && r->shard->now_ms < r->said_ms + SAY_MS)
        return;
    r->said_ms = r->shard->now_ms;
    wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "message_refused",
           "slot=%u node=%u code=%s text=\"others of this minute are not told\"", s->id, node,
           wkim_err_name(code));
}

/* When a node fails, some of its many groups split the vote.  One of the two candidates stands
 * again at once, if it cannot win any more, and spares the group a second election timeout.  Only
 * once: a rival with a longer log has to get its turn. */
static void peers_end_split_vote(struct wk_slot *s, const struct wk_raft_msg *refusal)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_CAMPAIGN };
    const bool first = (s->member < refusal->from) == (s->id % 2 == 0);
    struct wk_raft_status st;

    if (!first || s->stood_again || !wk_quiet_needs_vote(s, refusal->from) ||
        !wk_slot_status(s, &st) || st.role != WK_RAFT_CANDIDATE || st.term != refusal->term)
        return;
    s->stood_again = true;
    (void)wk_replica_try(s, &ev);
}

/* Heartbeats tell the leader's commit index too, unless they come from a release before 0.6.  They
 * overtake entries, so a follower hears of its lag even if the entries are slow to come. */
static void peers_note_commit(struct wk_slot *s, const struct wk_raft_msg *m)
{
    const bool beat = m->type == WK_RAFT_MSG_HEARTBEAT;
    const uint64_t commit = beat ? m->hint : m->commit;

    if (beat ? !commit : m->type != WK_RAFT_MSG_APPEND && m->type != WK_RAFT_MSG_SNAPSHOT)
        return;
    if (beat || m->from != s->leader || commit > wk_cluster_announced(s->cluster, s->id))
        atomic_store_explicit(&s->announced, commit, memory_order_relaxed);
    if (commit > wk_raft_last_index(s->raft) + m->n_entries)
        wk_quiet_wake(s); /* its ticks find out whether it stays behind */
}

/* A replica that copies a snapshot, or has left its group once, accepts no leader that is behind
 * that point (R9, R12).  After a recovery the leader may be, and has all that is left.  True: the
 * replica must not take this message.  It is emptied, and the sender fills it again. */
static bool peers_empties_replica(struct wk_slot *s, const struct wk_raft_msg *m)
{
    const bool beat = m->type == WK_RAFT_MSG_HEARTBEAT;
    const uint64_t commit = beat ? m->hint : m->commit;
    struct wk_raft_status st;

    if (wk_era(m->term) <= wk_era(s->hard_term) || !wk_slot_status(s, &st) ||
        wk_era(m->term) <= wk_era(st.term) || (s->left_at <= commit && st.install_index <= commit))
        return false;
    const bool from_leader = beat || m->type == WK_RAFT_MSG_APPEND;

    if (from_leader && commit && !s->newest_persist && !s->log_moves)
        (void)wk_slot_forget(s, commit);
    return true;
}

static void peers_receive(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_raft_msg m;

    if (!s->raft || s->cure == WK_CURE_OPEN ||
        (s->machine->admits && !s->machine->admits(s->machine->user, s, node)))
        return; /* nobody is there to answer, yet */
    int rc = wk_raft_msg_decode(&m, bytes);
    if (rc == WKIM_OK && wk_member_node(m.from) != node)
        rc = WKIM_EDENIED;
    /* One to another member is for who this node was before. */
    if (rc == WKIM_OK && m.to == s->member && !peers_empties_replica(s, &m)) {
        const struct wk_raft_event ev = { .type = WK_RAFT_RECEIVE, .u.msg = &m };
        wk_retire_void(s);
        peers_note_commit(s, &m);
        if (m.type == WK_RAFT_MSG_PREVOTE || m.type == WK_RAFT_MSG_VOTE)
            wk_quiet_wake(s); /* without ticks it would stay loyal to its leader for ever */
        if (peers_declines(s, &m, bytes.n)) {
            s->declined_ms = s->shard->now_ms;
            wk_quiet_wake(s);
        } else if (wk_rank_may_receive(s, &m)) {
            rc = wk_replica_try(s, &ev);
            if (s->cure == WK_CURE_OPEN)
                wk_rank_note_failure(s, &m);
        }
        if (m.type == WK_RAFT_MSG_VOTE_RESP && m.reject)
            peers_end_split_vote(s, &m);
    }
    wk_raft_msg_fini(&m);
    if (rc != WKIM_OK)
        peers_refuse(s, node, rc);
}

static void peers_receive_led(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t term = wk_cursor_u64(&cur);
    const uint8_t leads = wk_cursor_u8(&cur);
    struct wk_slot *s = wk_slot_at(c, slot);

    if (cur.bad || leads > 1 || term >> 47) {
        peers_refuse(s, node, WKIM_EPROTO);
        return;
    }
    /* An empty node may hear several clusters, whose terms cannot be compared.  When it has joined
     * one, its links are made anew and the leaders tell it again. */
    if (atomic_load(&c->belongs))
        (void)wk_route_learn(s, term, node, leads);
}

/* ---- what all members have: no log has to keep it for another one (maintain.c) --------------- */

/* Nothing commits, not even a new leader's first entry, if a voter is away and the one that is
 * needed in its place has no room for the entries that it lacks. */
static bool peers_need_snapshot(const struct wk_slot *s, const struct wk_raft_status *st)
{
    bool away = false, stuck = false;

    for (uint8_t i = 0; i < st->n_peers; i++) {
        const uint64_t id = st->peers[i].id;

        away |= id != st->id && !wk_cluster_member_link(s->cluster, wk_member_node(id));
        stuck |= st->peers[i].match < atomic_load(&s->applied) &&
                 wk_space_member_is(s, id, WK_SPACE_EXHAUSTED);
    }
    return away && stuck;
}

static void peers_tell_all_have(struct wk_slot *s)
{
    uint64_t index = atomic_load(&s->applied);
    struct wk_wire *w = s->cluster->wire;
    struct wk_raft_status st;

    if (!s->leading || index == atomic_load(&s->all_have) || !wk_slot_status(s, &st))
        return;
    const bool lack = wk_peers_lack_space(s), control = s->id == WK_SLOT_CONTROL;
    const bool keep = !lack || control || !peers_need_snapshot(s, &st);
    if (keep && !s->led)
        return;
    /* A member without space cannot reach later deletions through the log: it needs a snapshot. */
    for (uint8_t i = 0; keep && i < st.n_peers; i++)
        if (st.peers[i].match < index &&
            (lack || control || !wk_space_member_is(s, st.peers[i].id, WK_SPACE_EXHAUSTED)))
            index = st.peers[i].match;
    if (index == atomic_exchange(&s->all_have, index))
        return;
    for (uint8_t i = 0; i < st.n_peers; i++) {
        const uint16_t node = wk_member_node(st.peers[i].id);
        if (st.peers[i].id == st.id || node >= WK_NODES_MAX)
            continue;
        wk_buf_u64(wk_wire_begin(w, s->shard, node, WK_LINK_RAFT, WK_WIRE_ALL_HAVE, s->id), index);
        wk_wire_end(w, s->shard);
    }
}

static uint64_t peers_lag(const struct wk_slot *s)
{
    const uint64_t applied = atomic_load(&s->applied), all_have = atomic_load(&s->all_have);

    return s->led && applied > all_have ? applied - all_have : 0;
}

/* A wrong one costs a copy of the slot at worst. */
static void peers_receive_all_have(struct wk_cluster *c, uint32_t slot, uint16_t node,
                                   wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t index = wk_cursor_u64(&cur);

    if (cur.bad)
        peers_refuse(s, node, WKIM_EPROTO);
    else if (!s->leading)
        atomic_store(&s->all_have, index);
}

/* ---- ticks ----------------------------------------------------------------------------------- */

static bool peers_any(const struct wk_slot *s)
{
    return s->open && s->cluster->wire && (!wk_replica_sole(s) || s->conf.n_learners > 0);
}

/* Whether no voter that has a link comes before this one, from the one that is to begin. */
static bool peers_is_next(const struct wk_slot *s)
{
    for (uint8_t i = 0; i < s->conf.n_voters; i++) {
        const uint64_t member = s->conf.voters[(s->id % s->conf.n_voters + i) % s->conf.n_voters];
        if (member == s->member)
            return true;
        if (wk_wire_link(s->cluster->wire, s->shard, wk_member_node(member)))
            return false;
    }
    return false;
}

/* A group without entries has never had a leader, so there is none to wait for: the voter that
 * was to begin may not have come, or have asked before the others had the group. */
static void peers_stand_in(struct wk_slot *s)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_CAMPAIGN };
    struct wk_raft_status st;

    if (++s->unled_ticks < STAND_IN_TICKS)
        return;
    s->unled_ticks = 0;
    if (!s->unfit && wk_slot_status(s, &st) && st.last_index == 0 && !st.vote && peers_is_next(s))
        (void)wk_replica_try(s, &ev);
}

static void peers_beat(const struct wk_slot_runner *r)
{
    struct wk_cluster *c = r->cluster;

    atomic_fetch_add(&c->beats[c->opt.node_id], 1);
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        if (!wk_wire_link(c->wire, r->shard, node))
            continue;
        (void)wk_wire_begin(c->wire, r->shard, node, WK_LINK_RAFT, WK_WIRE_BEAT, 0);
        wk_wire_end(c->wire, r->shard);
    }
}

static void peers_receive_beat(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    (void)slot, (void)bytes;
    atomic_fetch_add(&c->beats[node], 1);
}

/* Wakes a quiet leader.  A replica without a core asks too: the leader is to notice that it does
 * not answer. */
static void peers_ask_leader(struct wk_slot *s)
{
    const uint16_t node = s->leader ? wk_member_node(s->leader) : wk_route_node(wk_route(s));
    const bool works = s->raft && s->cure != WK_CURE_OPEN;
    struct wk_wire *w = s->cluster->wire;

    if (!node || node >= WK_NODES_MAX || node == s->cluster->opt.node_id ||
        !wk_cluster_at_floor(s->cluster) || (works && wk_raft_unheard_ticks(s->raft) < ASK_TICKS))
        return;
    (void)wk_wire_begin(w, s->shard, node, WK_LINK_RAFT, WK_WIRE_WHO, s->id);
    wk_wire_end(w, s->shard);
}

static void peers_tick_slot(struct wk_slot *s)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_TICK };
    const bool announced = wk_route_node(wk_route(s)) == wk_member_node(s->leader);

    for (uint32_t n = wk_quiet_ticks_due(s, announced); n > 0 && s->cure != WK_CURE_OPEN; n--)
        wk_replica_step(s, &ev, "the consensus core refused a tick");
    if (s->leader)
        s->stood_again = false;
    else
        peers_stand_in(s);
    if (s->leading && s->standing.yields) {
        wk_slot_maybe_serve(s);
        wk_slot_count(s);
    }
    if (s->read_rc != WKIM_OK)
        wk_slot_watch(s);
}

static void peers_tell_progress(const struct wk_slot_runner *r)
{
    const struct wk_cluster *c = r->cluster;

    for (uint32_t i = r->shard->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards)) {
        struct wk_slot *s = &c->slots[i];
        if (c->quiet[i] == WK_QUIET_DORMANT || !peers_any(s))
            continue;
        peers_tell_all_have(s);
        atomic_store_explicit(&s->lag, peers_lag(s), memory_order_relaxed);
    }
}

static void peers_arm(struct wk_slot_runner *r)
{
    const uint64_t due_ms = wk_shard_next_period_ms(r->shard);

    (void)wk_timer_arm(&r->shard->timers, &r->tick, due_ms);
    atomic_store(&r->tick_due_ms, due_ms);
}

/* Behind the posts of a round, once in it: a thread that stood still hears what waited for it
 * before it believes that others are silent, and the time it missed is not made up. */
void wk_peers_tick(struct wk_timer *t)
{
    struct wk_slot_runner *r = WK_CONTAINER(t, struct wk_slot_runner, tick);
    const struct wk_cluster *c = r->cluster;
    bool again = r->count.quiet_slots > 0;

    if (wk_quiet_beat_is_due(r))
        peers_beat(r);
    wk_quiet_count_beats(r);
    for (uint32_t i = r->shard->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards)) {
        struct wk_slot *s = &c->slots[i];
        if (c->quiet[i] >= WK_QUIET_YES || !peers_any(s))
            continue;
        again = true;
        wk_standing_tick(s);
        if (s->raft && s->cure != WK_CURE_OPEN)
            peers_tick_slot(s);
        peers_ask_leader(s);
    }
    if (++r->ticks % ALL_HAVE_TICKS == 0) {
        peers_tell_progress(r);
        wk_quiet_age(r);
    }
    wk_handover_tick(r);
    if (again)
        peers_arm(r);
    else
        atomic_store(&r->tick_due_ms, 0);
}

void wk_peers_watch(struct wk_slot *s)
{
    struct wk_slot_runner *r = wk_slot_runner(s);

    atomic_store_explicit(&s->shared, peers_any(s), memory_order_relaxed);
    wk_standing_update(s);
    wk_quiet_wake(s);
    if (peers_any(s) && !r->tick.pos)
        peers_arm(r);
}

/* ---- links ----------------------------------------------------------------------------------- */

static void peers_send_led(struct wk_slot *s, uint16_t node, uint64_t term, bool leads)
{
    struct wk_buf *b =
        wk_wire_begin(s->cluster->wire, s->shard, node, WK_LINK_CALL, WK_WIRE_LED, s->id);

    wk_buf_u64(b, term);
    wk_buf_u8(b, leads);
    wk_wire_end(s->cluster->wire, s->shard);
}

void wk_peers_tell_over(struct wk_slot *s, uint16_t node, uint64_t term)
{
    peers_send_led(s, node, term, false);
}

void wk_peers_tell(struct wk_slot *s, bool leads)
{
    const struct wk_wire *w = s->cluster->wire;
    const bool news = wk_route_learn(s, s->lead_term, (uint16_t)s->cluster->opt.node_id, leads);

    /* A quiet follower may not have heard of the next leader, which this node knows already. */
    if (!w || (!news && (leads || !wk_cluster_at_floor(s->cluster))))
        return;
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        if (wk_wire_link(w, s->shard, node))
            peers_send_led(s, node, s->lead_term, leads);
    }
}

/* A leader announces itself once.  A node whose document was too old to know it dropped that. */
void wk_slot_find_leader(struct wk_slot *s, const uint16_t *nodes, uint32_t n)
{
    struct wk_wire *w = s->cluster->wire;

    for (uint32_t i = 0; w && i < n && !wk_dispatch_reaches(s); i++) {
        (void)wk_wire_begin(w, s->shard, nodes[i], WK_LINK_RAFT, WK_WIRE_WHO, s->id);
        wk_wire_end(w, s->shard);
    }
}

static void peers_receive_who(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t term = wk_cursor_u64(&cur);

    if (!cur.bad && term != s->lead_term)
        wk_peers_tell_over(s, node, term);
    if (!s->serving)
        return;
    wk_quiet_wake(s);
    peers_send_led(s, node, s->lead_term, true);
}

/* A node that lost its data is there twice while the member that it was is replaced. */
static void peers_unreachable(struct wk_slot *s, const uint64_t *members, uint8_t n, uint16_t node)
{
    struct wk_raft_event ev = { .type = WK_RAFT_UNREACHABLE };

    for (uint8_t i = 0; i < n && s->leading && s->raft && s->cure != WK_CURE_OPEN; i++) {
        ev.u.peer = members[i];
        if (wk_member_node(members[i]) == node)
            wk_replica_step(s, &ev, "the consensus core refused to hear of a lost link");
    }
}

static void peers_link_went(struct wk_slot *s, uint16_t node)
{
    const struct wk_raft_conf c = s->conf;

    peers_unreachable(s, c.voters, c.n_voters, node);
    peers_unreachable(s, c.learners, c.n_learners, node);
}

/* A node that has restarted does not know what it led, and a slot without a majority gets no
 * successor that would correct the route. */
static void peers_check_route(struct wk_slot *s, uint16_t node)
{
    const struct wk_cluster *c = s->cluster;
    const uint64_t route = wk_route(s);

    if (wk_route_node(route) != node)
        return;
    wk_buf_u64(wk_wire_begin(c->wire, s->shard, node, WK_LINK_RAFT, WK_WIRE_WHO, s->id),
               wk_route_term(route));
    wk_wire_end(c->wire, s->shard);
}

/* A group that has nobody to lead it may find a majority now. */
static void peers_link_came(struct wk_slot *s, uint16_t node)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_CAMPAIGN };

    wk_dispatch_wake(s);
    wk_slot_count(s);
    peers_check_route(s, node);
    if (s->leading)
        atomic_store(&s->all_have, 0); /* it is told again: the node may have started anew */
    if (s->ended_term && !s->leading) /* the node may have no link to the next leader */
        peers_send_led(s, node, s->ended_term, false);
    if (s->serving)
        peers_send_led(s, node, s->lead_term, true);
    else if (!s->leader && s->raft && s->cure != WK_CURE_OPEN && wk_replica_begins(s))
        (void)wk_replica_try(s, &ev);
}

void wk_peers_link(struct wk_cluster *c, struct wk_shard *sh, uint16_t node, bool went, bool came)
{
    if (came)
        wk_stopping_link_came(c, sh, node);
    for (uint32_t i = sh->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards)) {
        wk_quiet_attend(&c->slots[i]);
        wk_quiet_wake_for(&c->slots[i], node);
        if (went)
            peers_link_went(&c->slots[i], node);
        if (came)
            peers_link_came(&c->slots[i], node);
    }
}

void wk_peers_listen(struct wk_cluster *c)
{
    wk_wire_take(c->wire, WK_WIRE_RAFT, peers_receive);
    wk_wire_take(c->wire, WK_WIRE_LED, peers_receive_led);
    wk_wire_take(c->wire, WK_WIRE_WHO, peers_receive_who);
    wk_wire_take(c->wire, WK_WIRE_ALL_HAVE, peers_receive_all_have);
    wk_wire_take(c->wire, WK_WIRE_BEAT, peers_receive_beat);
}
