/* Quiet groups: replicas that get no ticks, so that an idle group sends nothing.
 *
 * One beat per node and tick stands in for the heartbeats of all groups, and for their answers.
 * Each replica decides alone, so there is no handshake that could be lost:
 *   - A leader is quiet while every member has the whole log and knows that it is committed, or is
 *     on a node that does not beat.
 *   - A follower is quiet while its leader's node beats and has not said that it leads no more.
 *     That notice (WK_WIRE_LED) arrives, or the link ends.
 *   - A replica that is awake and does not hear its leader asks for it (WK_WIRE_WHO) at every tick.
 *   - When a node falls silent, the replicas that rely on it get the ticks that they have missed,
 *     so that elections and check-quorum are not late.
 *
 * Ticks serve liveness only.  Writes and reads need a majority's answer in a quiet group too.
 * Code that makes a slot wait for a tick calls wk_quiet_wake and adds to quiet_is_possible.
 * The messages are sent and received in peers.c. */
#include "cluster/quiet.h"
#include "base/cores.h"
#include "cluster/internal.h"

#define SILENT_TICKS 5 /* without a beat, a node is silent; half of an election timeout */
#define STUCK_MS 200   /* a shard whose tick is so late is stuck */

static uint8_t *quiet_state(const struct wk_slot *s)
{
    return &s->cluster->quiet[s - s->cluster->slots];
}

/* Ticks since the last beat of the member's node, SILENT_TICKS at most. */
static uint8_t quiet_silence(const struct wk_slot_runner *r, uint64_t member)
{
    const uint16_t node = wk_member_node(member);

    return SILENT_TICKS - (node < WK_NODES_MAX ? r->beats.ticks_left[node] : 0);
}

/* ---- replicas -------------------------------------------------------------------------------- */

static bool quiet_reaches(const void *user, uint64_t member)
{
    return quiet_silence(wk_slot_runner(user), member) < SILENT_TICKS;
}

/* The controller's group always ticks: it may refuse the messages of a node that beats. */
static bool quiet_is_possible(const struct wk_slot *s)
{
    if (s->id == WK_SLOT_CONTROL || s->cure != WK_CURE_NONE || s->read_rc != WKIM_OK)
        return false;
    if (!s->standing.keeps_up || s->standing.awaited)
        return false;
    if (s->leading && (!s->led || s->handover.parks || !wk_slot_runner(s)->beats.leaders_may_rest))
        return false;
    return wk_raft_can_be_quiet(s->raft, quiet_reaches, s);
}

void wk_quiet_wake(struct wk_slot *s)
{
    uint8_t *state = quiet_state(s);

    if (*state >= WK_QUIET_YES) {
        *state = WK_QUIET_WOKEN;
        wk_count(&wk_slot_runner(s)->count.quiet_slots, (uint64_t)-1);
    } else if (*state == WK_QUIET_NO) {
        *state = WK_QUIET_NOT_YET;
    }
}

void wk_quiet_check(struct wk_slot *s)
{
    if (*quiet_state(s) >= WK_QUIET_YES && !quiet_is_possible(s))
        wk_quiet_wake(s);
}

/* For how many ticks a follower has not heard its leader's node, or a leader a majority. */
static uint32_t quiet_missed_ticks(const struct wk_slot *s)
{
    const struct wk_slot_runner *r = wk_slot_runner(s);

    if (!s->leading)
        return s->leader ? quiet_silence(r, s->leader) : 0;
    for (uint32_t ticks = 1; ticks < SILENT_TICKS; ticks++) {
        unsigned heard = 0;
        for (uint8_t i = 0; i < s->conf.n_voters; i++)
            heard += s->conf.voters[i] == s->member || quiet_silence(r, s->conf.voters[i]) <= ticks;
        if (heard > s->conf.n_voters / 2u)
            return ticks;
    }
    return SILENT_TICKS;
}

uint32_t wk_quiet_ticks_due(struct wk_slot *s, bool announced)
{
    uint8_t *state = quiet_state(s);
    const uint8_t before = *state;

    if (before == WK_QUIET_NO && announced && quiet_is_possible(s)) {
        *state = WK_QUIET_YES;
        wk_count(&wk_slot_runner(s)->count.quiet_slots, 1);
        return 0;
    }
    if (before != WK_QUIET_NO)
        *state = WK_QUIET_NO;
    const uint32_t missed = before == WK_QUIET_WOKEN ? quiet_missed_ticks(s) : 0;
    return missed > 1 ? missed : 1;
}

bool wk_quiet_needs_vote(const struct wk_slot *s, uint64_t member)
{
    unsigned others = 0;

    for (uint8_t i = 0; i < s->conf.n_voters; i++)
        others += s->conf.voters[i] != member && quiet_reaches(s, s->conf.voters[i]);
    return quiet_reaches(s, s->member) && others <= s->conf.n_voters / 2u;
}

static bool quiet_names(const uint64_t *members, uint8_t n, uint16_t node)
{
    for (uint8_t i = 0; i < n; i++)
        if (wk_member_node(members[i]) == node)
            return true;
    return false;
}

void wk_quiet_wake_for(struct wk_slot *s, uint16_t node)
{
    const struct wk_raft_conf *c = &s->conf;

    if (s->leading ? quiet_names(c->voters, c->n_voters, node) ||
                         quiet_names(c->learners, c->n_learners, node)
                   : wk_member_node(s->leader) == node)
        wk_quiet_wake(s);
}

static void quiet_check_all(const struct wk_slot_runner *r)
{
    const struct wk_cluster *c = r->cluster;

    for (uint32_t i = r->shard->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards))
        wk_quiet_check(&c->slots[i]);
}

/* ---- scans ----------------------------------------------------------------------------------- */

void wk_quiet_age(const struct wk_slot_runner *r)
{
    const struct wk_cluster *c = r->cluster;

    for (uint32_t i = r->shard->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards))
        if (c->quiet[i] >= WK_QUIET_YES && c->quiet[i] < WK_QUIET_DORMANT)
            c->quiet[i]++;
}

void wk_quiet_attend(struct wk_slot *s)
{
    if (*quiet_state(s) > WK_QUIET_YES)
        *quiet_state(s) = WK_QUIET_YES;
}

bool wk_cluster_is_dormant(const struct wk_cluster *c, uint32_t slot)
{
    return slot < c->opt.slot_count && c->quiet[slot] == WK_QUIET_DORMANT;
}

/* ---- beats ----------------------------------------------------------------------------------- */

/* The first of the shards that tick beats for the node, unless another one is stuck.  Its groups
 * cannot be told apart from the others by a node that has a different number of shards. */
bool wk_quiet_beat_is_due(const struct wk_slot_runner *r)
{
    const struct wk_cluster *c = r->cluster;

    if (!wk_cluster_at_floor(c))
        return false;
    for (uint32_t i = 0; i < c->opt.n_shards; i++) {
        const uint64_t due_ms = atomic_load(&c->runners[i].tick_due_ms);
        if (due_ms && i != r->shard->index &&
            (i < r->shard->index || due_ms + STUCK_MS <= r->shard->now_ms))
            return false;
    }
    return true;
}

/* Silence is counted in ticks: a thread that stood still blames nobody. */
void wk_quiet_count_beats(struct wk_slot_runner *r)
{
    struct wk_beats *b = &r->beats;
    bool changed = false; /* a node fell silent or began to beat */

    if (!wk_cluster_at_floor(r->cluster))
        return;
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        const uint16_t beats = atomic_load_explicit(&r->cluster->beats[node], memory_order_relaxed);
        if (beats != b->seen[node]) {
            changed |= b->ticks_left[node] == 0;
            b->seen[node] = beats;
            b->ticks_left[node] = SILENT_TICKS - 1;
        } else if (b->ticks_left[node] > 0) {
            changed |= --b->ticks_left[node] == 0;
        }
    }
    if (changed)
        quiet_check_all(r);
}

/* Leaders need ticks while their node does not beat, and to give their leadership away. */
void wk_quiet_review(struct wk_slot_runner *r, bool hands_over)
{
    const bool may = r->beats.ticks_left[r->cluster->opt.node_id] > 0 && !hands_over;

    if (may == r->beats.leaders_may_rest)
        return;
    r->beats.leaders_may_rest = may;
    quiet_check_all(r);
}
