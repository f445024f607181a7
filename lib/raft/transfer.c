#include "raft/internal.h"

void wk_raft_transfer_abort(struct wk_raft *r)
{
    r->transferee = 0;
    r->transfer_elapsed = 0;
    r->transfer_sent = false;
}

void wk_raft_transfer_advance(struct wk_raft *r)
{
    if (r->role != WK_RAFT_LEADER || !r->transferee)
        return;
    const struct wk_raft_progress *p = wk_raft_peer(r, r->transferee);
    if (!p || p->learner) {
        wk_raft_transfer_abort(r);
        return;
    }
    WK_RAFT_HOLDS(p->match <= r->log.last);
    /* The target acknowledged the whole log, so it has it on disk. */
    if (!r->transfer_sent && p->match == r->log.last)
        r->transfer_sent = wk_raft_send(r, WK_RAFT_MSG_TIMEOUT_NOW, p->id) != NULL;
}

int wk_raft_transfer(struct wk_raft *r, uint64_t to)
{
    if (r->role != WK_RAFT_LEADER)
        return WKIM_ENOTLEADER;
    if (to == 0) {
        wk_raft_transfer_abort(r);
        return WKIM_OK;
    }
    struct wk_raft_progress *p = wk_raft_peer(r, to);
    if (!p || p->learner)
        return WKIM_EINVAL;
    if (to == r->opt.id || to == r->transferee)
        return WKIM_OK;
    if (r->transferee)
        return WKIM_EBUSY;
    if (p->active_tick + r->opt.election_ticks <= r->now ||
        p->match + WK_RAFT_TRANSFER_LAG_MAX < r->log.last)
        return WKIM_EBUSY;
    r->transferee = to;
    r->transfer_elapsed = 0;
    r->transfer_sent = false;
    /* In a forced election followers vote although they hear their leader.  The lease relies on
     * them not to, and such an election may come late, so it is void for the rest of the term. */
    r->lease_void = true;
    WK_RAFT_HOLDS(r->transferee != r->opt.id);
    wk_raft_transfer_advance(r);
    if (!r->transfer_sent)
        wk_raft_append_send(r, p, true);
    return WKIM_OK;
}
