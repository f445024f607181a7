/* A leader gives its leadership to another voter without a failed call.
 *
 * New calls are parked and what is under way ends; then the core asks the heir to stand at once.
 * When it wins, the parked calls end with WKIM_ENOTLEADER: nothing of them was done, and they
 * follow the leadership.  When nothing comes of it, they are handled here.
 *
 * Who asks is a planner (wk_slot_hand_over), a node that is about to stop (wk_cluster_leave), or
 * the leader itself when its disk keeps others waiting or it is not fit (survey.h).  Such a node
 * tells the others, or they would hand the leadership back at once. */
#include "cluster/internal.h"
#include "base/cores.h"
#include "cluster/cluster.h"
#include "cluster/rank.h"
#include "cluster/stopping.h"
#include "cluster/vitals.h"
#include "cluster/wire.h"

#define REST_MS 1000   /* for what is under way */
#define QUICK_TICKS 5  /* the log is slow when it lacks for so long what another voter has */
#define SLOW_TICKS 20  /* without being quick once: the leadership goes */
#define AGAIN_MS 60000 /* others may have the same trouble */
#define STEADY_MS 60000 /* since a link to the node was last lost */
#define SICK_TELL_MS 1000
#define SICK_MS 3000   /* a node counts as sick after it said so; between its tries to give way */
#define YIELD_MS 300   /* between tries to give way to a better copy */
#define SETTLE_GAP_MS 1500 /* without a question of wk_slot_settle: the next one begins anew */

/* ---- nodes whose storage fails --------------------------------------------------------------- */

enum wk_health wk_cluster_health(const struct wk_cluster *c, uint16_t node, uint64_t now_ms)
{
    enum wk_health h = WK_HEALTH_FAILING;

    while (h != WK_HEALTH_WELL && now_ms >= atomic_load(&c->sick_ms[node][h]))
        h--;
    return h;
}

bool wk_cluster_declines_lead(const struct wk_cluster *c, uint16_t node, uint64_t now_ms)
{
    return wk_cluster_health(c, node, now_ms) != WK_HEALTH_WELL ||
           now_ms < atomic_load(&c->slow_ms[node]) || wk_vitals_fitness(c, node, now_ms) != WK_FIT;
}

/* Nodes of the previous release serve below the floor, so this one leaves the slots to them. */
static enum wk_fitness handover_fitness(const struct wk_slot_runner *r)
{
    if (atomic_load(r->cluster->opt.level) && !wk_cluster_at_floor(r->cluster))
        return WK_UNFIT;
    return wk_vitals_fitness(r->cluster, (uint16_t)r->cluster->opt.node_id, r->shard->now_ms);
}

/* An entry that cannot be applied parks every replica: another leader would not help. */
static bool handover_is_sick(const struct wk_slot *s)
{
    return s->trouble.code != WKIM_OK && !s->trouble.parked && !s->unfit;
}

bool wk_cluster_is_short_of_space(const struct wk_cluster *c, uint16_t node, uint64_t now_ms)
{
    if (node == c->opt.node_id)
        return c->space.level != WK_SPACE_ENOUGH && wk_cluster_refusal(c, true) == WKIM_OK;
    return now_ms < c->space.peer_ms[node][WK_SPACE_SCARCE - 1];
}

enum wk_health wk_cluster_own_health(const struct wk_cluster *c)
{
    if (wk_cluster_refusal(c, false) != WKIM_OK)
        return WK_HEALTH_FAILING;
    return wk_store_damaged(c->opt.store) || c->lossy_slots ? WK_HEALTH_DAMAGED : WK_HEALTH_WELL;
}

/* Of this node as the leader of the slot: damage in the slot's own rows makes it fail. */
static enum wk_health handover_slot_health(const struct wk_slot *s)
{
    return s->handover.copy_failed || handover_is_sick(s) ? WK_HEALTH_FAILING
                                                          : wk_cluster_own_health(s->cluster);
}

static void handover_tell_all(struct wk_slot_runner *r, enum wk_wire_kind kind, wkim_slice bytes)
{
    struct wk_wire *w = r->cluster->wire;

    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        if (!wk_wire_link(w, r->shard, node))
            continue;
        wk_buf_bytes(wk_wire_begin(w, r->shard, node, WK_LINK_RAFT, kind, 0), bytes.p, bytes.n);
        wk_wire_end(w, r->shard);
    }
}

static void handover_tell_sick(struct wk_slot_runner *r, uint8_t health)
{
    const uint64_t now_ms = r->shard->now_ms;

    if ((health == WK_HEALTH_WELL && now_ms >= r->slow_ms) ||
        now_ms < r->sick_told_ms + SICK_TELL_MS)
        return;
    r->sick_told_ms = now_ms;
    const uint8_t said[] = { health, (uint8_t)r->cluster->space.level };
    handover_tell_all(r, WK_WIRE_SICK, wk_slice(said, sizeof(said)));
}

static void handover_on_sick(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    if (!bytes.n || bytes.p[0] >= WK_HEALTHS)
        return;
    const enum wk_health said = bytes.p[0];
    atomic_store(said == WK_HEALTH_WELL ? &c->slow_ms[node] : &c->sick_ms[node][said],
                 wk_slot_at(c, slot)->shard->now_ms + SICK_MS);
    if (bytes.n > 1)
        wk_space_heard(c, node, bytes.p[1], wk_slot_at(c, slot)->shard->now_ms + SICK_MS);
}

/* ---- one at a time --------------------------------------------------------------------------- */

/* An heir that does not take over keeps calls parked for a whole election time.  One that is not
 * well must be better off than this node.  Its copy of the slot counts for more than that. */
static bool handover_node_stays(const struct wk_slot *s, uint64_t member)
{
    const uint16_t node = wk_member_node(member);

    if (node >= WK_NODES_MAX || !wk_cluster_member_stays(s->cluster, node))
        return false;
    const int better = wk_rank_compare(s, member, s->member);
    if (better)
        return better > 0;
    const enum wk_health health = wk_cluster_health(s->cluster, node, s->shard->now_ms);
    return health == WK_HEALTH_WELL || health < handover_slot_health(s);
}

static bool handover_any_voter_stays(const struct wk_slot *s)
{
    for (uint8_t i = 0; i < s->conf.n_voters; i++)
        if (handover_node_stays(s, s->conf.voters[i]))
            return true;
    return false;
}

/* A node that has just come back may lack in memory what the next leader needs (machine.settle),
 * and one that stops cannot wait long for that to mend.  Damaged nodes are tried in turn: nobody
 * knows which of them can serve this slot. */
static uint64_t handover_rank(const struct wk_slot *s, uint64_t member, uint64_t match)
{
    const uint16_t node = wk_member_node(member);
    const uint64_t lost_ms = wk_cluster_link_lost_ms(s->cluster, node);
    /* It may lie in the future, if the time has been corrected since. */
    const bool steady = !lost_ms || s->shard->wall_ms >= lost_ms + STEADY_MS ||
                        s->shard->wall_ms + STEADY_MS < lost_ms;

    if (wk_cluster_health(s->cluster, node, s->shard->now_ms) != WK_HEALTH_WELL)
        return (uint16_t)(s->handover.fled_to - node);
    const bool quick = wk_vitals_fitness(s->cluster, node, s->shard->now_ms) == WK_FIT;
    return 1ull << 63 | (uint64_t)quick << 62 | (uint64_t)steady << 61 | match;
}

/* The voter on the node, or, with node 0, the best one.  0: none answers.  One that is still probed
 * may have started anew, and obeys no leader that it has not heard. */
static uint64_t handover_find(const struct wk_slot *s, uint16_t node)
{
    struct wk_raft_status st;
    uint64_t found = 0, best = 0;

    wk_raft_status(s->raft, &st);
    for (uint8_t i = 0; i < st.n_peers; i++) {
        if (st.peers[i].id == st.id || st.peers[i].learner || !st.peers[i].recent_active ||
            st.peers[i].state != WK_RAFT_REPLICATE ||
            (node && wk_member_node(st.peers[i].id) != node) ||
            !handover_node_stays(s, st.peers[i].id))
            continue;
        const uint64_t rank = handover_rank(s, st.peers[i].id, st.peers[i].match);
        const int better = found ? wk_rank_compare(s, st.peers[i].id, found) : 1;
        if (better < 0 || (better == 0 && rank <= best))
            continue;
        found = st.peers[i].id;
        best = rank;
    }
    return found;
}

static bool handover_rests(const struct wk_slot *s)
{
    return wk_list_empty(&s->pending) && wk_list_empty(&s->batch_calls) &&
           wk_list_empty(&s->unconfirmed) && wk_list_empty(&s->confirming) &&
           wk_list_empty(&s->prefetch.waiting) && wk_list_empty(&s->prefetch.held);
}

/* The parked calls are handled in their order.  Who comes meanwhile stands behind them, until a
 * later round. */
static void handover_unpark(struct wk_shard *sh, struct wk_deferred *d)
{
    struct wk_handover *h = WK_CONTAINER(d, struct wk_handover, unpark);
    struct wk_slot *s = WK_CONTAINER(h, struct wk_slot, handover);
    struct wk_list calls, *n;

    if (!h->parks || h->heir)
        return; /* the leadership ended, and with it the calls */
    wk_list_init(&calls);
    wk_list_move(&h->parked, &calls);
    while ((n = wk_list_pop(&calls)))
        wk_prefetch_call(s, WK_CONTAINER(n, struct wk_call, link));
    if (wk_list_empty(&h->parked))
        h->parks = false;
    else
        wk_shard_defer(sh, WK_STAGE_PROPOSE, d);
}

static void handover_fails(struct wk_slot *s)
{
    struct wk_handover *h = &s->handover;

    h->heir = 0;
    h->asked = false;
    wk_shard_defer(s->shard, WK_STAGE_PROPOSE, &s->propose);
    wk_shard_defer(s->shard, WK_STAGE_PROPOSE, &h->unpark);
}

static void handover_ask(struct wk_slot *s)
{
    struct wk_raft_event ev = { .type = WK_RAFT_TRANSFER };

    ev.u.transfer = s->handover.heir;
    s->handover.asked = true;
    if (wk_replica_try(s, &ev) != WKIM_OK && s->handover.heir)
        handover_fails(s);
}

void wk_handover_go_on(struct wk_slot *s)
{
    if (!s->handover.heir)
        return;
    if (wk_replica_sole(s))
        handover_fails(s); /* the heir has lost its vote, and no tick would notice */
    else if (!s->handover.asked && handover_rests(s) &&
             (!s->machine->save || s->machine->save(s->machine->user, s)))
        handover_ask(s);
}

/* whatever: also when something is still under way after a while; its outcome is then unknown. */
static int handover_begin(struct wk_slot *s, uint16_t node, bool whatever)
{
    struct wk_handover *h = &s->handover;

    if (!s->led)
        return WKIM_ENOTLEADER;
    if (h->parks)
        return WKIM_EBUSY;
    h->heir = handover_find(s, node);
    if (!h->heir)
        return WKIM_EAGAIN;
    wk_quiet_wake(s);
    wk_slot_propose_riders(wk_slot_runner(s));
    h->parks = true;
    h->whatever = whatever;
    h->until_ms = s->shard->now_ms + REST_MS;
    h->unpark.run = handover_unpark;
    wk_handover_go_on(s);
    return WKIM_OK;
}

int wk_slot_hand_over(struct wk_slot *s, uint16_t node)
{
    WK_ASSERT_SHARD(s->shard);
    return handover_begin(s, node, false);
}

bool wk_slot_settle(struct wk_slot *s, uint16_t node, uint64_t wait_ms)
{
    struct wk_handover *h = &s->handover;
    const uint64_t now_ms = s->shard->now_ms;

    if (!s->led || !s->machine->settle)
        return true;
    if (!handover_find(s, node)) {
        h->settle_last_ms = 0;
        return false;
    }
    if (!h->settle_last_ms || now_ms > h->settle_last_ms + SETTLE_GAP_MS) {
        h->settle_first_ms = now_ms;
        h->settle_mark = wk_slot_mark(s);
    }
    h->settle_last_ms = now_ms;
    return now_ms >= h->settle_first_ms + wait_ms ||
           s->machine->settle(s->machine->user, s, h->settle_mark);
}

void wk_handover_over(struct wk_slot *s, struct wk_list *parked)
{
    s->handover.settle_last_ms = 0;
    s->handover.heir = 0;
    s->handover.asked = s->handover.parks = s->handover.copy_failed = false;
    wk_list_move(&s->handover.parked, parked);
}

/* ---- ticks ----------------------------------------------------------------------------------- */

static void handover_look(struct wk_slot *s)
{
    struct wk_raft_status st;

    if (s->handover.asked) {
        wk_raft_status(s->raft, &st);
        if (!st.transferring)
            handover_fails(s);
        return;
    }
    wk_handover_go_on(s);
    if (!s->handover.heir || s->handover.asked || s->shard->now_ms < s->handover.until_ms)
        return;
    if (s->handover.whatever)
        handover_ask(s);
    else
        handover_fails(s);
}

/* Whether another voter has had on disk for long what this node has not.  Counted in ticks: a
 * thread that stood still blames nobody. */
static bool handover_log_is_slow(struct wk_slot *s)
{
    struct wk_handover *h = &s->handover;
    struct wk_raft_status st;

    if (!s->newest_persist) {
        h->late_index = h->late_ticks = h->slow_ticks = 0;
        return false;
    }
    wk_raft_status(s->raft, &st);
    h->slow_ticks++;
    if (st.durable_index < h->late_index) {
        h->late_ticks++;
        return h->slow_ticks >= SLOW_TICKS;
    }
    if (h->late_ticks < QUICK_TICKS)
        h->slow_ticks = 0;
    h->late_index = h->late_ticks = 0;
    for (uint8_t i = 0; i < st.n_peers; i++) {
        if (st.peers[i].id != st.id && !st.peers[i].learner && st.peers[i].match > h->late_index)
            h->late_index = st.peers[i].match;
    }
    return false;
}

/* It was elected and cannot apply the first entry of its term: it has taken no call yet. */
static int handover_unled(struct wk_slot *s, uint64_t heir)
{
    struct wk_raft_event ev = { .type = WK_RAFT_TRANSFER };

    ev.u.transfer = heir;
    return wk_replica_try(s, &ev);
}

static void handover_flee(struct wk_slot *s, bool sick)
{
    struct wk_slot_runner *r = wk_slot_runner(s);
    const uint64_t heir = handover_find(s, 0);

    if (!heir || (s->led ? handover_begin(s, 0, true) : handover_unled(s, heir)) != WKIM_OK)
        return;
    s->handover.fled_to = wk_member_node(heir);
    s->handover.fled_ms = r->shard->now_ms;
    if (!sick)
        r->slow_ms = r->shard->now_ms + AGAIN_MS;
    if (r->shard->now_ms < r->fled_ms)
        return;
    r->fled_ms = r->shard->now_ms + AGAIN_MS;
    wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "leadership_given_away",
           "slot=%u text=\"the storage of this node %s; others of this minute are not told\"",
           s->id, sick ? "fails or is damaged" : "keeps its slots waiting");
}

/* A voter that is fit to lead; 0: none.  The start varies so that slots spread over the others. */
static uint16_t handover_find_quick(const struct wk_slot *s)
{
    const uint8_t n = s->conf.n_voters;
    uint16_t fit[sizeof(s->conf.voters) / sizeof(s->conf.voters[0])];
    uint32_t count = 0;

    for (uint8_t i = 0; i < n; i++) {
        const uint16_t node = wk_member_node(s->conf.voters[i]);
        if (handover_find(s, node) && !wk_cluster_declines_lead(s->cluster, node, s->shard->now_ms))
            fit[count++] = node;
    }
    return count ? fit[s->id / n % count] : 0;
}

/* A node that hangs cannot settle, and may not get through the first entry of its term. */
static void handover_relieve(struct wk_slot *s, enum wk_fitness fitness)
{
    const uint16_t heir = handover_find_quick(s);
    const bool settles =
        fitness != WK_UNFIT && s->shard->now_ms < wk_slot_runner(s)->fit_ms + SICK_MS;

    if (!heir || (settles && !wk_slot_settle(s, heir, SICK_MS)))
        return;
    if ((s->led ? handover_begin(s, heir, true) : handover_unled(s, handover_find(s, heir))) ==
        WKIM_OK)
        s->handover.fled_ms = s->shard->now_ms;
}

/* True: a voter with a better copy can take over, and has been asked. */
static bool handover_yield(struct wk_slot *s)
{
    const uint64_t heir =
        wk_record_is_bad(wk_standing_of(s, s->member)) ? handover_find(s, 0) : 0;

    if (!heir || wk_rank_compare(s, heir, s->member) <= 0)
        return false;
    const uint16_t node = wk_member_node(heir);
    if ((s->led ? handover_begin(s, node, true) : handover_unled(s, heir)) == WKIM_OK)
        s->handover.fled_ms = s->shard->now_ms;
    return true;
}

static void handover_tick_slot(struct wk_slot *s, bool sick, enum wk_fitness fitness)
{
    const struct wk_cluster *c = s->cluster;
    const uint64_t since_ms =
        s->handover.fled_ms ? s->shard->now_ms - s->handover.fled_ms : AGAIN_MS;

    if (!s->handover.heir && since_ms >= YIELD_MS && handover_yield(s))
        return;
    if (s->handover.heir)
        handover_look(s);
    else if (atomic_load(&c->leaving) && wk_slot_settle(s, 0, c->leave_settle_ms))
        (void)handover_begin(s, 0, true);
    else if (!sick && since_ms >= SICK_MS && fitness != WK_FIT)
        handover_relieve(s, fitness);
    else if (sick ? since_ms >= SICK_MS : s->led && since_ms >= AGAIN_MS && handover_log_is_slow(s))
        handover_flee(s, sick);
}

void wk_handover_tick(struct wk_slot_runner *r)
{
    const struct wk_cluster *c = r->cluster;
    enum wk_health health = wk_cluster_own_health(c);
    const bool all_sick = health != WK_HEALTH_WELL;
    const enum wk_fitness fitness = handover_fitness(r);
    uint32_t leads = 0;

    if (fitness == WK_FIT)
        r->fit_ms = r->shard->now_ms;
    if (fitness == WK_FIT_TO_FOLLOW) /* its report replaces the minute after giving way */
        r->slow_ms = 0;
    if (fitness == WK_UNFIT && r->slow_ms <= r->shard->now_ms) /* it may send no reports */
        r->slow_ms = r->shard->now_ms + SICK_TELL_MS;
    wk_quiet_review(r, all_sick || atomic_load(&c->leaving) || fitness != WK_FIT);
    for (uint32_t i = r->shard->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards)) {
        struct wk_slot *s = &c->slots[i];
        if (c->quiet[i] >= WK_QUIET_YES)
            continue;
        const bool is_recovered = s->trouble.code == WKIM_EAGAIN; /* no fault of the disk */
        if (handover_is_sick(s) && !is_recovered && health != WK_HEALTH_FAILING)
            health = s->trouble.code == WKIM_ECORRUPT ? WK_HEALTH_DAMAGED : WK_HEALTH_FAILING;
        if (!s->leading || wk_replica_sole(s))
            continue;
        handover_tick_slot(s, all_sick || handover_is_sick(s), fitness);
        leads += s->leading && handover_any_voter_stays(s);
    }
    if (!r->beats.leaders_may_rest) /* else quiet ones were not counted */
        atomic_store(&r->shared_leads, leads);
    handover_tell_sick(r, (uint8_t)health);
}

static void handover_leave(struct wk_shard *sh, struct wk_post *p)
{
    struct wk_slot_runner *r = WK_CONTAINER(p, struct wk_slot_runner, leave);
    (void)sh;

    wk_handover_tick(r);
}

void wk_stopping_link_came(struct wk_cluster *c, struct wk_shard *s, uint16_t node)
{
    if (!atomic_load(&c->stop_announced) || s != wk_slot_at(c, 0)->shard)
        return;
    (void)wk_wire_begin(c->wire, s, node, WK_LINK_RAFT, WK_WIRE_STOPS, 0);
    wk_wire_end(c->wire, s);
}

static void handover_announce_stop(struct wk_shard *sh, struct wk_post *p)
{
    struct wk_cluster *c = WK_CONTAINER(p, struct wk_cluster, announce_stop);

    handover_tell_all(&c->runners[sh->index], WK_WIRE_STOPS, wk_slice(NULL, 0));
}

void wk_cluster_announce_stop(struct wk_cluster *c)
{
    if (!c->wire || atomic_exchange(&c->stop_announced, true))
        return;
    c->announce_stop.run = handover_announce_stop;
    wk_shard_post(wk_slot_at(c, 0)->shard, &c->announce_stop);
}

bool wk_cluster_member_stays(const struct wk_cluster *c, uint16_t node)
{
    const uint32_t link = wk_cluster_member_link(c, node);

    return link && link != atomic_load(&c->stops[node]);
}

static void handover_on_stops(struct wk_cluster *c, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    (void)bytes;
    atomic_store(&c->stops[node], wk_wire_link(c->wire, wk_slot_at(c, slot)->shard, node));
}

void wk_handover_listen(struct wk_cluster *c)
{
    wk_wire_take(c->wire, WK_WIRE_STOPS, handover_on_stops);
    wk_wire_take(c->wire, WK_WIRE_SICK, handover_on_sick);
}

uint32_t wk_cluster_leave(struct wk_cluster *c, uint64_t settle_ms)
{
    uint32_t left = 0;

    if (!c->wire)
        return 0;
    const bool first = !atomic_load(&c->leaving);

    wk_cluster_announce_stop(c);
    if (first) {
        c->leave_settle_ms = settle_ms;
        atomic_store(&c->leaving, true);
    }
    for (uint32_t i = 0; i < c->opt.n_shards; i++) {
        struct wk_slot_runner *r = &c->runners[i];
        if (first) {
            atomic_store(&r->shared_leads, 1); /* until the shard has looked */
            r->leave.run = handover_leave;
            wk_shard_post(r->shard, &r->leave);
        }
        left += atomic_load(&r->shared_leads);
    }
    return left;
}

static void handover_settle_sole(struct wk_shard *sh, struct wk_post *p)
{
    struct wk_slot_runner *r = WK_CONTAINER(p, struct wk_slot_runner, settle);
    const struct wk_cluster *c = r->cluster;
    bool all = true;

    for (uint32_t i = sh->index; i < c->n_groups && !c->ending;
         i = wk_slot_after(i, c->opt.n_shards)) {
        struct wk_slot *s = &c->slots[i];
        if (s->led && wk_replica_sole(s) && s->machine->settle)
            all &= s->machine->settle(s->machine->user, s, wk_slot_mark(s));
    }
    atomic_store(&r->settled, all);
    atomic_store(&r->settle_asked, false);
}

bool wk_cluster_is_settled(struct wk_cluster *c)
{
    bool all = true;

    for (uint32_t i = 0; c->wire && i < c->opt.n_shards; i++) {
        struct wk_slot_runner *r = &c->runners[i];
        if (atomic_load(&r->settled))
            continue;
        all = false;
        if (!atomic_exchange(&r->settle_asked, true)) {
            r->settle.run = handover_settle_sole;
            wk_shard_post(r->shard, &r->settle);
        }
    }
    return all;
}
