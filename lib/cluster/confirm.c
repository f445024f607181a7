/* Answers that rest on what is stored or in memory.  Another node may lead by now and have taken
 * writes that are missing here.  So such an answer leaves only when a majority has said, after the
 * slot was read, that it knows no later leader.  That holds for reads on other threads, too.  A
 * handler that goes on to ask other slots starts that round early, so that the two waits overlap.
 *
 * Nobody is asked with one voter, for what ends in the log of the slot, and for what a handler
 * marks as confirmed.  Otherwise there are three ways:
 *   - A read comes from a voter that is a quorum with the leader.  The answer leaves at once, and
 *     the voter drops it unless it still follows in that term when it arrives (remote.c).
 *   - The leader asks its voters.  One frame to a node has the questions of all slots of a shard's
 *     round.  The shard that casts a slot's votes answers, and the group stays quiet.
 *   - A heartbeat round, if that has brought no quorum.  It is repeated, or ends the leadership.
 *
 * Where one voter is a quorum with the leader, asking the others only wakes them.  So for reads a
 * shard asks just the node that answered first when it last asked all, which it does once a second.
 * Whom it asks never changes what an answer proves, only how soon one comes. */
#include "cluster/confirm.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "cluster/internal.h"

#define QUICKEST_MS 1000 /* A node that has answered first is asked alone for this long. */
#define ASK_ALL_MS 5000  /* All are asked for this long after a question without an answer. */

/* The controller's group decides for itself whom it hears (machine.admits). */
static bool confirm_has_witnesses(const struct wk_slot *s)
{
    const struct wk_cluster *c = s->cluster;

    return s->raft && s->cure != WK_CURE_OPEN && !s->machine->admits && !wk_cluster_is_outdated(c);
}

static bool confirm_is_member(const struct wk_slot *s, uint16_t node, uint64_t member)
{
    return member && wk_member_node(member) == node &&
           wk_cluster_standing(s->cluster, node) == WK_STANDING_MEMBER;
}

uint64_t wk_confirm_witness(const struct wk_slot *s, uint16_t node, uint64_t term)
{
    WK_ASSERT_SHARD(s->shard);
    if (!confirm_has_witnesses(s))
        return 0;
    return confirm_is_member(s, node, wk_raft_leader_in(s->raft, term)) ? s->member : 0;
}

/* The items of a round leave in one frame, which counts as one message. */
static void confirm_send(struct wk_slot *s, uint16_t node, enum wk_wire_kind kind, uint64_t term,
                         uint64_t round)
{
    struct wk_slot_runner *r = wk_slot_runner(s);
    struct wk_buf *b = wk_wire_begin(s->cluster->wire, s->shard, node, WK_LINK_RAFT, kind, s->id);

    wk_buf_u64(b, term);
    wk_buf_u64(b, round);
    if (kind == WK_WIRE_FOLLOWS)
        wk_buf_u64(b, s->member);
    wk_wire_end(s->cluster->wire, s->shard);
    wk_count(&r->count.raft_messages, r->confirm_sent[node] != (uint32_t)s->shard->rounds);
    r->confirm_sent[node] = (uint32_t)s->shard->rounds;
}

static void confirm_on_question(struct wk_cluster *c, uint32_t slot, uint16_t node,
                                wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t term = wk_cursor_u64(&cur), round = wk_cursor_u64(&cur);

    if (!cur.bad && wk_confirm_witness(s, node, term))
        confirm_send(s, node, WK_WIRE_FOLLOWS, term, round);
}

static void confirm_note_first_answer(struct wk_slot *s, uint16_t node)
{
    struct wk_slot_runner *r = wk_slot_runner(s);

    if (s->shard->now_ms < r->quickest_ms)
        return;
    r->quickest = node;
    r->quickest_ms = s->shard->now_ms + QUICKEST_MS;
}

/* Rounds begin anew after a restart, but then in a later term. */
static void confirm_on_answer(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_slot *s = wk_slot_at(c, slot);
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t term = wk_cursor_u64(&cur), round = wk_cursor_u64(&cur);
    const uint64_t member = wk_cursor_u64(&cur);

    if (cur.bad || round > s->rounds || wk_list_empty(&s->confirming) ||
        !confirm_has_witnesses(s) || !confirm_is_member(s, node, member))
        return;
    const uint64_t reached = wk_raft_witnessed(s->raft, member, term, round);
    if (reached == s->round_of_all && reached > s->confirmed_round)
        confirm_note_first_answer(s, node);
    if (reached)
        wk_confirm_heard(s, &(struct wk_raft_read_state){ .tag = reached, .code = WKIM_OK }, 1);
}

void wk_confirm_listen(struct wk_cluster *c)
{
    wk_wire_take(c->wire, WK_WIRE_CONFIRM, confirm_on_question);
    wk_wire_take(c->wire, WK_WIRE_FOLLOWS, confirm_on_answer);
}

static void confirm_by_heartbeats(struct wk_slot *s)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_READ_INDEX, .u.read = s->rounds };

    s->beat_round = s->rounds;
    if (!s->raft || wk_replica_try(s, &ev) != WKIM_OK)
        wk_confirm_end(s);
}

bool wk_confirm_look(struct wk_slot *s)
{
    if (wk_list_empty(&s->confirming))
        return false;
    const uint64_t oldest = WK_CONTAINER(s->confirming.next, struct wk_call, link)->round;
    if (oldest <= s->looked_round && oldest > s->beat_round) {
        wk_slot_runner(s)->quickest = 0;
        wk_slot_runner(s)->quickest_ms = s->shard->now_ms + ASK_ALL_MS;
        s->rounds++;
        confirm_by_heartbeats(s);
    }
    s->looked_round = s->rounds;
    return true;
}

/* Whoever was refused may ask elsewhere; anything else may have been done. */
static void confirm_fails(struct wk_call *c)
{
    c->code = c->code == WKIM_EDENIED ? WKIM_ENOTLEADER : WKIM_EUNKNOWN;
    wk_buf_clear(&c->out);
    wk_call_answer(c);
}

static bool confirm_is_needed(const struct wk_slot *s, const struct wk_call *c)
{
    return !wk_replica_sole(s) && !c->nested &&
           !(confirm_is_member(s, c->node, c->witness) && confirm_has_witnesses(s) &&
             wk_raft_witness_suffices(s->raft, c->witness));
}

static void confirm_in_next_round(struct wk_slot *s, struct wk_call *c)
{
    wk_list_push(&s->unconfirmed, &c->link);
    wk_shard_defer(s->shard, WK_STAGE_PROPOSE, &s->confirm);
}

/* An empty call stands in for c, so the round is repeated and ended like any other.  Without memory
 * for it, c is confirmed at its end. */
void wk_call_confirm_early(struct wk_call *c)
{
    struct wk_slot *s = wk_slot_at(c->cluster, c->slot);

    c->round = 0;
    if (!s->cluster->wire || s->cluster->ending || !c->term || c->term != s->lead_term ||
        !confirm_is_needed(s, c))
        return;
    WK_ASSERT_SHARD(s->shard);
    if (wk_list_empty(&s->unconfirmed)) {
        struct wk_call *stand_in = wk_malloc(sizeof(*stand_in));
        if (!stand_in)
            return;
        wk_call_init(stand_in, c->op, NULL, wk_call_free);
        stand_in->cluster = c->cluster;
        stand_in->slot = c->slot;
        wk_call_count(stand_in, 1);
        confirm_in_next_round(s, stand_in);
    }
    c->round = s->rounds + 1;
}

/* Joins the first round under way that began after wk_call_confirm_early.  False: there is none. */
static bool confirm_join(struct wk_slot *s, struct wk_call *c)
{
    for (struct wk_list *n = s->confirming.next; n != &s->confirming; n = n->next) {
        const uint64_t round = WK_CONTAINER(n, struct wk_call, link)->round;
        if (round >= c->round) {
            c->round = round;
            wk_list_add_before(n, &c->link);
            return true;
        }
    }
    return false;
}

bool wk_confirm_first(struct wk_call *c)
{
    struct wk_slot *s = wk_slot_at(c->cluster, c->slot);

    if (s->cluster->ending)
        return false;
    WK_ASSERT_SHARD(s->shard);
    if (c->term != s->lead_term) {
        confirm_fails(c);
        return true;
    }
    if (!confirm_is_needed(s, c) || (c->round && c->round <= s->confirmed_round))
        return false;
    if (!c->round || !confirm_join(s, c))
        confirm_in_next_round(s, c);
    return true;
}

/* A step of a change, such as the check of a SEND, should never wait for one slow node. */
static bool confirm_is_read(const struct wk_slot *s, const struct wk_call *c)
{
    const struct wk_slot_machine *m = s->machine;

    return m->kind && m->kind(m->user, c->op, wk_blob_slice(c->in)) == WK_CALL_READS;
}

/* The one node that is enough to ask, or 0. */
static uint16_t confirm_quickest(const struct wk_slot *s)
{
    const struct wk_slot_runner *r = wk_slot_runner(s);

    if (!r->quickest || s->shard->now_ms >= r->quickest_ms ||
        !wk_wire_link(s->cluster->wire, s->shard, r->quickest))
        return 0;
    for (uint8_t i = 0; i < s->conf.n_voters; i++) {
        const uint64_t voter = s->conf.voters[i];
        if (confirm_is_member(s, r->quickest, voter) && wk_raft_witness_suffices(s->raft, voter))
            return r->quickest;
    }
    return 0;
}

static void confirm_ask_voters(struct wk_slot *s, bool only_reads)
{
    const uint16_t quickest = only_reads ? confirm_quickest(s) : 0;

    if (quickest) {
        confirm_send(s, quickest, WK_WIRE_CONFIRM, s->hard_term, s->rounds);
        return;
    }
    s->round_of_all = s->rounds;
    for (uint8_t i = 0; i < s->conf.n_voters; i++) {
        const uint16_t node = wk_member_node(s->conf.voters[i]);
        if (s->conf.voters[i] != s->member && node < WK_NODES_MAX)
            confirm_send(s, node, WK_WIRE_CONFIRM, s->hard_term, s->rounds);
    }
}

void wk_confirm_stage(struct wk_shard *sh, struct wk_deferred *h)
{
    struct wk_slot *s = WK_CONTAINER(h, struct wk_slot, confirm);
    struct wk_list *n;
    bool only_reads = true;
    (void)sh;

    if (wk_list_empty(&s->unconfirmed))
        return; /* the leadership ended, and they with it */
    s->rounds++;
    while ((n = wk_list_pop(&s->unconfirmed))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        c->round = s->rounds;
        only_reads &= confirm_is_read(s, c);
        wk_list_push(&s->confirming, n);
    }
    if (!confirm_has_witnesses(s)) {
        confirm_by_heartbeats(s);
        return;
    }
    confirm_ask_voters(s, only_reads);
    wk_slot_watch(s);
}

void wk_confirm_then(struct wk_slot *s, void (*then)(struct wk_slot *s))
{
    const struct wk_raft_event ev = { .type = WK_RAFT_READ_INDEX, .u.read = ++s->rounds };

    s->then = then;
    s->then_round = s->rounds;
    (void)wk_replica_try(s, &ev);
}

/* Rounds come in their order.  Callers may come with the next call while they are answered. */
void wk_confirm_heard(struct wk_slot *s, const struct wk_raft_read_state *reads, uint32_t n)
{
    struct wk_list good, bad, *c;

    wk_list_init(&good);
    wk_list_init(&bad);
    for (uint32_t i = 0; i < n; i++) {
        if (reads[i].tag == s->then_round && reads[i].code == WKIM_OK)
            s->then(s);
        while (!wk_list_empty(&s->confirming) &&
               WK_CONTAINER(s->confirming.next, struct wk_call, link)->round <= reads[i].tag)
            wk_list_push(reads[i].code == WKIM_OK ? &good : &bad, wk_list_pop(&s->confirming));
    }
    if (!wk_list_empty(&good))
        s->confirmed_round = WK_CONTAINER(good.prev, struct wk_call, link)->round;
    while ((c = wk_list_pop(&good)))
        wk_call_answer(WK_CONTAINER(c, struct wk_call, link));
    while ((c = wk_list_pop(&bad)))
        confirm_fails(WK_CONTAINER(c, struct wk_call, link));
    wk_handover_go_on(s);
}

void wk_confirm_end(struct wk_slot *s)
{
    struct wk_list all, *n;

    wk_list_init(&all);
    wk_list_move(&s->confirming, &all);
    wk_list_move(&s->unconfirmed, &all);
    while ((n = wk_list_pop(&all)))
        confirm_fails(WK_CONTAINER(n, struct wk_call, link));
}
