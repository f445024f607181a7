/* Whether a group can go without ticks (R16).  Nothing here changes the group. */
#include "raft/internal.h"

/* An unreachable peer must have timed out first, and a reachable one must have answered lately:
 * without ticks, both stay as they are. */
static bool quiet_peer_is_settled(const struct wk_raft *r, const struct wk_raft_progress *p,
                                  bool reachable)
{
    const bool active = p->active_tick + r->opt.election_ticks > r->now;

    if (!reachable)
        return !active;
    return active && p->state == WK_RAFT_REPLICATE && p->beat_commit == r->log.last &&
           p->acked_round >= p->beat_round;
}

static bool quiet_leader(const struct wk_raft *r, wk_raft_reachable reachable, const void *user)
{
    if (r->applied < r->log.last || r->log.batches.n > 0 || r->reads.n > 0 || r->transferee)
        return false;
    for (uint8_t i = 0; i < r->n_peers; i++) {
        const struct wk_raft_progress *p = &r->peers[i];
        if (p->id != r->opt.id && !quiet_peer_is_settled(r, p, reachable(user, p->id)))
            return false;
    }
    return true;
}

/* Ticks also expire forwarded reads and repeat the search of a log that was not resident. */
static bool quiet_follower(const struct wk_raft *r, wk_raft_reachable reachable, const void *user)
{
    return r->leader && r->heard == r->now && !r->installing && !r->campaign_wanted &&
           r->forwarded.n == 0 && r->log.scanned_to >= r->log.unknown_to &&
           reachable(user, r->leader);
}

bool wk_raft_can_be_quiet(const struct wk_raft *r, wk_raft_reachable reachable, const void *user)
{
    if (r->fault || r->opt.lease_read)
        return false;
    return r->role == WK_RAFT_LEADER ? quiet_leader(r, reachable, user)
                                     : quiet_follower(r, reachable, user);
}

uint64_t wk_raft_unheard_ticks(const struct wk_raft *r)
{
    return r->now - r->heard;
}
