/* Decides from the standings which replica of a slot leads, and which members may go.
 *
 * Raft elects by the log alone, and a leader's rows become those of every new member.  A replica
 * that has lost rows would therefore spread its loss.  It still votes and keeps the log, because a
 * majority may need it, and it may have to lead in order to pass on entries that a whole replica
 * has missed.  But:
 *   - It lets the others stand for election first.
 *   - As a leader it serves nothing, and hands over to a better copy as soon as it can.
 *   - No leader hands over to a worse copy.
 *   - A leader that is not whole removes no member that may have rows which it lacks.
 *
 * Of two lossy copies, the one that has merged the rows of more nodes is better (merge.c). */
#include "cluster/rank.h"

#include "cluster/repair.h"
#include "raft/survivor.h"

#define ABSTAIN_MS 10000 /* covers the start of the other nodes, and several elections */

static void rank_add(const struct wk_slot *s, struct wk_others *o, const uint64_t *members,
                     uint8_t n)
{
    for (uint8_t i = 0; i < n && o->n < WK_RAFT_PEERS_MAX; i++) {
        if (members[i] == s->member)
            continue;
        o->member[o->n] = members[i];
        o->record[o->n] = wk_standing_of(s, members[i]);
        o->count[o->record[o->n++].standing]++;
    }
}

struct wk_others wk_rank_others(const struct wk_slot *s)
{
    struct wk_others o = { 0 };

    rank_add(s, &o, s->conf.voters, s->conf.n_voters);
    o.n_voters = o.n;
    rank_add(s, &o, s->conf.learners, s->conf.n_learners);
    return o;
}

static int rank_find(const uint64_t *members, uint8_t n, uint64_t member)
{
    for (uint8_t i = 0; i < n; i++)
        if (members[i] == member)
            return i;
    return -1;
}

/* Nobody knows whether a damaged copy or a lossy one lacks more. */
int wk_rank_compare(const struct wk_slot *s, uint64_t a, uint64_t b)
{
    const struct wk_replica_record x = wk_standing_of(s, a), y = wk_standing_of(s, b);

    if (!wk_record_is_bad(x) && !wk_record_is_bad(y))
        return 0;
    if (wk_record_is_whole(x) != wk_record_is_whole(y))
        return wk_record_is_whole(x) ? 1 : -1;
    return x.merged && y.merged ? x.merged - y.merged : 0;
}

/* ---- elections ------------------------------------------------------------------------------- */

static bool rank_lost_log(const struct wk_slot *s)
{
    return s->standing.lossy.is && s->standing.lossy.lost_log && !s->standing.log_checked;
}

/* A leader that has forgotten committed entries would contradict the member that has them, so it
 * waits for those that are away.  The controller cannot wait, because it admits their replacements.
 */
static bool rank_abstains(struct wk_slot *s)
{
    const struct wk_others o = wk_rank_others(s);
    const uint64_t now_ms = s->shard->now_ms;
    const bool away = o.count[WK_REPLICA_AWAY];

    if (!s->standing.abstains_ms)
        s->standing.abstains_ms = now_ms + ABSTAIN_MS;
    if (away && rank_lost_log(s) && s->id != WK_SLOT_CONTROL)
        return true;
    return now_ms < s->standing.abstains_ms &&
           (away || o.count[WK_REPLICA_CURRENT] || o.count[WK_REPLICA_BEHIND]);
}

/* Every election but that of a transfer begins with a pre-vote. */
bool wk_rank_may_send(struct wk_slot *s, const struct wk_raft_msg *m)
{
    return !s->standing.lossy.is || m->type != WK_RAFT_MSG_PREVOTE || !rank_abstains(s);
}

bool wk_rank_may_receive(struct wk_slot *s, const struct wk_raft_msg *m)
{
    if (!s->standing.lossy.is)
        return true;
    const bool better = wk_rank_compare(s, m->from, s->member) > 0;

    /* The better copy cannot win without the entries that this one has. */
    if (better && m->type == WK_RAFT_MSG_PREVOTE && m->index < wk_raft_last_index(s->raft) &&
        !rank_lost_log(s))
        s->standing.abstains_ms = s->shard->now_ms;
    /* A leader that has not yet heard of the loss may try to hand the slot to this replica. */
    return !better || m->type != WK_RAFT_MSG_TIMEOUT_NOW;
}

/* A core that has forgotten entries which it acknowledged fails on its leader's next message. */
void wk_rank_note_failure(struct wk_slot *s, const struct wk_raft_msg *m)
{
    if (!s->standing.lossy.is ||
        (m->type != WK_RAFT_MSG_HEARTBEAT && m->type != WK_RAFT_MSG_APPEND))
        return;
    s->standing.refused_leader = m->from;
    s->standing.refused_term = m->term;
}

uint64_t wk_rank_refused_leader(const struct wk_slot *s)
{
    return s->standing.refused_term >= s->hard_term ? s->standing.refused_leader : 0;
}

uint64_t wk_rank_leader(const struct wk_slot *s)
{
    return s->leader ? s->leader : wk_rank_refused_leader(s);
}

/* A sole voter needs no election, so it first asks its learners for the entries that it lost. */
bool wk_rank_may_open(const struct wk_slot *s)
{
    return !(rank_lost_log(s) && wk_replica_sole(s) && s->conf.n_learners && s->cluster->verify &&
             wk_cluster_can_repair(s->cluster));
}

/* ---- leaders --------------------------------------------------------------------------------- */

/* The lossy replica of this node has all rows of that member. */
static bool rank_includes(const struct wk_slot *s, uint64_t member, struct wk_replica_record r)
{
    const struct wk_lossy *own = &s->standing.lossy;

    if (r.standing == WK_REPLICA_NONE)
        return true;
    return own->is && wk_lossy_has(own, wk_member_node(member)) && !wk_record_is_whole(r) &&
           r.merged <= own->n_nodes;
}

/* A lossy leader would hide messages, and give their sequence numbers to new ones.  But the
 * controller must admit the replacement of a node that is away, and a single node has nobody to
 * merge with. */
bool wk_rank_may_serve(const struct wk_slot *s)
{
    const bool control = s->id == WK_SLOT_CONTROL;

    if (!s->standing.lossy.is)
        return true;
    if (s->cluster->wire && !control)
        return false;
    const struct wk_others o = wk_rank_others(s);

    return !o.count[WK_REPLICA_CURRENT] && !o.count[WK_REPLICA_BEHIND] &&
           (control || !o.count[WK_REPLICA_AWAY]);
}

bool wk_rank_has_all_that_is_left(const struct wk_slot *s)
{
    const struct wk_others o = wk_rank_others(s);

    for (uint8_t i = 0; i < o.n; i++)
        if (!rank_includes(s, o.member[i], o.record[i]))
            return false;
    return true;
}

/* ---- members --------------------------------------------------------------------------------- */

bool wk_rank_may_change(const struct wk_slot *s, const struct wk_raft_conf *to)
{
    if (!wk_record_is_bad(wk_standing_of(s, s->member)))
        return true;
    const struct wk_others o = wk_rank_others(s);

    for (uint8_t i = 0; i < o.n; i++) {
        const bool arrives = o.record[i].standing == WK_REPLICA_COPYING && o.record[i].learner;

        if (rank_find(to->voters, to->n_voters, o.member[i]) < 0 &&
            rank_find(to->learners, to->n_learners, o.member[i]) < 0 && !arrives &&
            !rank_includes(s, o.member[i], o.record[i]))
            return false;
    }
    return true;
}

/* This replica if it is whole, or else another that is; 0: none. */
static uint64_t rank_find_whole(const struct wk_slot *s)
{
    const struct wk_others o = wk_rank_others(s);

    if (wk_record_is_whole(wk_standing_of(s, s->member)))
        return s->member;
    for (uint8_t i = 0; i < o.n; i++)
        if (o.record[i].standing == WK_REPLICA_CURRENT)
            return o.member[i];
    return 0;
}

/* A recovery can leave a lossy voter beside a whole learner that is not wanted.  That learner may
 * not go, and no wanted node can get its rows, so it first takes the vote over. */
static bool rank_rescues(const struct wk_slot *s, uint64_t whole, struct wk_raft_conf *wanted)
{
    const struct wk_raft_conf *now = &s->conf;
    struct wk_raft_conf next = { .voters = { whole }, .n_voters = 1 };
    const bool stays = rank_find(wanted->voters, wanted->n_voters, whole) >= 0 ||
                       rank_find(wanted->learners, wanted->n_learners, whole) >= 0;

    if (!wk_era(s->hard_term) || !whole || stays)
        return false;
    for (uint8_t i = 0; i < now->n_voters; i++) {
        if (now->voters[i] == whole)
            continue;
        if (next.n_learners || !wk_record_is_bad(wk_standing_of(s, now->voters[i])))
            return false;
        next.learners[next.n_learners++] = now->voters[i];
    }
    if (!next.n_learners)
        return false;
    for (uint8_t i = 0; i < now->n_learners; i++)
        if (now->learners[i] != whole)
            next.learners[next.n_learners++] = now->learners[i];
    *wanted = next;
    return true;
}

bool wk_standing_steer(const struct wk_slot *s, struct wk_raft_status *now,
                       struct wk_raft_conf *wanted)
{
    const uint64_t whole = rank_find_whole(s);

    for (uint8_t i = 0; whole == s->member && i < now->n_peers; i++) {
        const struct wk_replica_record r = wk_standing_of(s, now->peers[i].id);

        if (now->peers[i].learner && (wk_record_is_bad(r) || r.standing == WK_REPLICA_COPYING))
            now->peers[i].match = 0;
    }
    if (rank_rescues(s, whole, wanted))
        return true;
    for (uint8_t i = 0; i < wanted->n_voters; i++)
        if (!wk_record_is_bad(wk_standing_of(s, wanted->voters[i])))
            return false;
    if (!whole || !wanted->n_voters || wanted->n_voters + wanted->n_learners == WK_RAFT_PEERS_MAX)
        return false;
    const int at = rank_find(wanted->learners, wanted->n_learners, whole);

    wanted->learners[at < 0 ? wanted->n_learners++ : at] = wanted->voters[0];
    wanted->voters[0] = whole;
    return true;
}
