#include "raft/internal.h"

static void election_timeout_draw(struct wk_raft *r)
{
    r->election_timeout =
        r->opt.election_ticks + (uint32_t)(wk_raft_random(r) % r->opt.election_ticks);
    WK_RAFT_HOLDS(r->election_timeout >= r->opt.election_ticks);
    r->election_elapsed = 0;
}

static void election_votes_clear(struct wk_raft *r)
{
    for (uint8_t i = 0; i < r->n_peers; i++)
        r->peers[i].vote = 0;
}

void wk_raft_become_follower(struct wk_raft *r, uint64_t term, uint64_t leader)
{
    WK_RAFT_HOLDS(term >= r->term);
    if (term != r->term || r->role == WK_RAFT_LEADER || (r->leader && r->leader != leader))
        wk_raft_reads_refuse(r);
    if (term != r->term) {
        r->term = term;
        r->vote = 0;
    }
    r->role = WK_RAFT_FOLLOWER;
    r->leader = leader;
    r->heartbeat_elapsed = 0;
    r->transferee = 0;
    r->uncommitted_bytes = 0;
    r->campaign_wanted = false;
    wk_raft_fifo_pop(&r->charges, r->charges.n);
    election_votes_clear(r);
    election_timeout_draw(r);
}

static void election_become_leader(struct wk_raft *r)
{
    WK_RAFT_HOLDS(r->role == WK_RAFT_CANDIDATE);
    WK_RAFT_HOLDS(r->self_voter && !r->installing);
    WK_RAFT_HOLDS(r->durable_hard.term == r->term && r->durable_hard.vote == r->opt.id);
    wk_raft_reads_refuse(r);
    r->role = WK_RAFT_LEADER;
    r->leader = r->opt.id;
    r->election_elapsed = r->heartbeat_elapsed = 0;
    r->transferee = 0;
    r->transfer_sent = r->lease_void = false;
    r->campaign_wanted = false;
    r->uncommitted_bytes = 0;
    wk_raft_fifo_pop(&r->charges, r->charges.n);
    memset(r->round_ticks, 0, sizeof(r->round_ticks));
    for (uint8_t i = 0; i < r->n_peers; i++)
        wk_raft_progress_reset(&r->peers[i], r->log.last + 1, r->now);
    struct wk_raft_progress *self = wk_raft_peer(r, r->opt.id);
    WK_RAFT_HOLDS(self && !self->learner);
    /* Its own log counts only as far as it is durable (R3). */
    self->match = r->log.durable;
    self->state = WK_RAFT_REPLICATE;
    /* The inherited log may hold a configuration that is not applied yet.  No new one is proposed
     * before all of this log is applied. */
    r->pending_conf = r->log.last;
    r->own_first = r->log.last + 1;
    wk_raft_append_own(r, WK_RAFT_ENTRY_NORMAL, NULL);
    WK_RAFT_HOLDS(r->log.last == r->own_first);
    wk_raft_append_broadcast(r);
}

/* R9: with a configuration that is committed but not applied, or one from before it left, this node
 * would count the wrong voters. */
bool wk_raft_promotable(const struct wk_raft *r)
{
    return r->self_voter && !r->installing && r->applied >= r->opt.left_at &&
           !wk_raft_conf_unapplied(r);
}

/* True while this node may not vote for anybody: with leases, a follower that answered its leader
 * helps no other for an election timeout.  A restart forgets when that was, so the time also runs
 * from there. */
bool wk_raft_promised(const struct wk_raft *r)
{
    return r->opt.lease_read && r->now < r->heard + r->opt.election_ticks;
}

void wk_raft_vote_tell(const struct wk_raft *r, struct wk_raft_msg *o)
{
    o->commit = r->installing ? r->install.index : r->commit;
    o->hint_term = r->install.term;
    if (!r->installing && wk_raft_log_term(&r->log, o->commit, &o->hint_term) != WKIM_OK)
        o->commit = o->hint_term = 0;
}

/* Takes the commit index from a vote or its answer.  Without it a group could wait for ever after a
 * change of members: a voter that does not know the change to be committed asks the old peers for
 * votes, while those that know it have left or have shorter logs. */
void wk_raft_vote_learn(struct wk_raft *r, const struct wk_raft_msg *m)
{
    uint64_t term;
    if (!r->installing && m->commit > r->commit_known && m->commit <= r->log.last &&
        wk_raft_log_term(&r->log, m->commit, &term) == WKIM_OK && term == m->hint_term) {
        wk_raft_commit_to(r, m->commit);
        if (r->learned_term < m->term)
            r->learned_term = m->term;
    }
}

static void election_votes_ask(struct wk_raft *r, uint8_t type, uint64_t term, bool force)
{
    uint64_t last = r->log.last, last_term = wk_raft_log_last_term(&r->log);
    /* A pre-vote leaves at once and so claims the durable part only.  A vote leaves behind the
     * batch of its own hard state, when everything before it in the log is durable (R8). */
    if (type == WK_RAFT_MSG_PREVOTE && r->log.durable < last) {
        uint64_t t;
        if (wk_raft_log_term(&r->log, r->log.durable, &t) != WKIM_OK)
            return;
        last = r->log.durable;
        last_term = t;
    }
    for (uint8_t i = 0; i < r->conf.n_voters; i++) {
        if (r->conf.voters[i] == r->opt.id)
            continue;
        struct wk_raft_msg *m = wk_raft_send(r, type, r->conf.voters[i]);
        if (!m)
            continue;
        m->term = term;
        m->index = last;
        m->log_term = last_term;
        m->force = force;
        wk_raft_vote_tell(r, m);
        m->after_persist = type == WK_RAFT_MSG_VOTE;
    }
}

static void election_campaign_real(struct wk_raft *r, bool force)
{
    WK_RAFT_HOLDS(wk_raft_promotable(r));
    wk_raft_become_follower(r, r->term + 1, 0);
    r->role = WK_RAFT_CANDIDATE;
    r->vote = r->opt.id;
    r->campaign_force = force;
    /* The vote for itself is counted when it is durable (wk_raft_votes_count). */
    election_votes_ask(r, WK_RAFT_MSG_VOTE, r->term, force);
}

void wk_raft_campaign(struct wk_raft *r, bool force)
{
    WK_RAFT_HOLDS(wk_raft_promotable(r));
    WK_RAFT_HOLDS(r->role != WK_RAFT_LEADER);
    if (force || r->conf.n_voters == 1) {
        election_campaign_real(r, force);
        return;
    }
    if (wk_raft_promised(r)) {
        r->campaign_wanted = true;
        return;
    }
    wk_raft_become_follower(r, r->term, 0);
    r->role = WK_RAFT_PRECANDIDATE;
    wk_raft_peer(r, r->opt.id)->vote = 1;
    election_votes_ask(r, WK_RAFT_MSG_PREVOTE, r->term + 1, false);
}

void wk_raft_campaign_retry(struct wk_raft *r)
{
    if (r->campaign_wanted && r->role == WK_RAFT_FOLLOWER && wk_raft_promotable(r) &&
        !wk_raft_promised(r)) {
        r->campaign_wanted = false;
        wk_raft_campaign(r, false);
    }
}

void wk_raft_votes_count(struct wk_raft *r)
{
    if (r->role != WK_RAFT_CANDIDATE && r->role != WK_RAFT_PRECANDIDATE)
        return;
    struct wk_raft_progress *self = wk_raft_peer(r, r->opt.id);
    if (r->role == WK_RAFT_CANDIDATE && self && r->durable_hard.term == r->term &&
        r->durable_hard.vote == r->opt.id)
        self->vote = 1;
    uint32_t granted = 0, rejected = 0;
    for (uint8_t i = 0; i < r->n_peers; i++) {
        if (r->peers[i].learner)
            continue;
        granted += r->peers[i].vote == 1;
        rejected += r->peers[i].vote == 2;
    }
    enum wk_raft_vote v = wk_raft_quorum_votes(granted, rejected, r->conf.n_voters);
    const uint8_t needed = r->conf.joint ? wk_raft_peer(r, r->conf.voters[0])->vote : 1;
    if (v == WK_RAFT_VOTE_WON && needed != 1)
        v = needed ? WK_RAFT_VOTE_LOST : WK_RAFT_VOTE_PENDING;
    if (v == WK_RAFT_VOTE_LOST) {
        wk_raft_become_follower(r, r->term, 0);
    } else if (v == WK_RAFT_VOTE_WON && r->role == WK_RAFT_PRECANDIDATE) {
        if (wk_raft_promotable(r))
            election_campaign_real(r, false);
        else
            wk_raft_become_follower(r, r->term, 0);
    } else if (v == WK_RAFT_VOTE_WON && self && self->vote == 1) {
        if (wk_raft_promotable(r))
            election_become_leader(r);
        else
            wk_raft_become_follower(r, r->term, 0);
    }
}

static bool election_log_up_to_date(const struct wk_raft *r, const struct wk_raft_msg *m)
{
    uint64_t term = wk_raft_log_last_term(&r->log), index = r->log.last;
    /* A node that pulls a snapshot will hold what it covers: it votes as if it did already. */
    if (r->installing && (r->install.term > term ||
                          (r->install.term == term && r->install.index > index))) {
        term = r->install.term;
        index = r->install.index;
    }
    return m->log_term > term || (m->log_term == term && m->index >= index);
}

void wk_raft_vote_request(struct wk_raft *r, const struct wk_raft_msg *m)
{
    const bool pre = m->type == WK_RAFT_MSG_PREVOTE;
    WK_RAFT_HOLDS(m->term >= r->term);
    WK_RAFT_HOLDS(pre || m->term == r->term);
    const bool free_vote = r->vote == m->from || (r->vote == 0 && r->leader == 0) ||
                           (pre && m->term > r->term);
    const bool grant = free_vote && election_log_up_to_date(r, m);
    struct wk_raft_msg *o =
        wk_raft_send(r, pre ? WK_RAFT_MSG_PREVOTE_RESP : WK_RAFT_MSG_VOTE_RESP, m->from);
    if (grant && !pre) {
        /* Also when there is no memory for the answer: the node must not vote twice. */
        r->vote = m->from;
        r->election_elapsed = 0;
    }
    if (!o)
        return;
    o->term = grant ? m->term : r->term;
    o->reject = !grant;
    o->after_persist = !pre;
    wk_raft_vote_tell(r, o);
}

void wk_raft_vote_response(struct wk_raft *r, const struct wk_raft_msg *m)
{
    const bool pre = m->type == WK_RAFT_MSG_PREVOTE_RESP;
    /* An answer to a pre-vote does not count as a vote, and neither counts for another term. */
    if (r->role != (pre ? WK_RAFT_PRECANDIDATE : WK_RAFT_CANDIDATE))
        return;
    if (pre && !m->reject && m->term != r->term + 1)
        return;
    if (!pre && m->term != r->term)
        return;
    struct wk_raft_progress *p = wk_raft_peer(r, m->from);
    if (!p || p->learner || p->vote != 0)
        return;
    p->vote = m->reject ? 2 : 1;
    wk_raft_votes_count(r);
}

static bool election_quorum_active(struct wk_raft *r)
{
    uint64_t seen[WK_RAFT_PEERS_MAX] = { 0 };
    for (uint8_t i = 0; i < r->n_peers; i++)
        seen[i] = r->peers[i].id == r->opt.id ? r->now : r->peers[i].active_tick;
    return wk_raft_quorum_of(r, seen) + r->opt.election_ticks > r->now;
}

static void election_tick_leader(struct wk_raft *r)
{
    if (r->transferee && ++r->transfer_elapsed >= r->opt.election_ticks)
        wk_raft_transfer_abort(r);
    if (!election_quorum_active(r)) {
        wk_raft_become_follower(r, r->term, 0);
        return;
    }
    if (++r->heartbeat_elapsed >= r->opt.heartbeat_ticks) {
        r->heartbeat_elapsed = 0;
        wk_raft_heartbeat_broadcast(r);
    }
}

void wk_raft_tick(struct wk_raft *r)
{
    r->now++;
    wk_raft_reads_tick(r);
    if (r->role == WK_RAFT_LEADER) {
        election_tick_leader(r);
        return;
    }
    if (++r->election_elapsed < r->election_timeout)
        return;
    election_timeout_draw(r);
    /* Its vote for itself is still being written.  Another term would only add to the disk's
     * work. */
    if (r->role == WK_RAFT_CANDIDATE && r->durable_hard.term != r->term)
        return;
    if (wk_raft_promotable(r))
        wk_raft_campaign(r, false);
    else if (r->leader)
        r->leader = 0; /* the leader is silent; reads and proposals must not wait for it */
}
