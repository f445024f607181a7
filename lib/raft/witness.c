/* Confirms a leader without heartbeats (R18).  The caller carries the questions and answers. */
#include "raft/internal.h"

/* A member that has come back may have forgotten the terms from before it left. */
uint64_t wk_raft_leader_in(const struct wk_raft *r, uint64_t term)
{
    return !r->fault && r->term == term && r->applied >= r->opt.left_at ? r->leader : 0;
}

bool wk_raft_witness_suffices(const struct wk_raft *r, uint64_t id)
{
    uint64_t counts[WK_RAFT_PEERS_MAX] = { 0 };

    if (r->fault || r->role != WK_RAFT_LEADER)
        return false;
    for (uint8_t i = 0; i < r->n_peers; i++)
        counts[i] = r->peers[i].id == r->opt.id || r->peers[i].id == id;
    return wk_raft_quorum_of(r, counts) != 0;
}

uint64_t wk_raft_witnessed(struct wk_raft *r, uint64_t id, uint64_t term, uint64_t round)
{
    uint64_t rounds[WK_RAFT_PEERS_MAX] = { 0 };

    if (r->fault || r->role != WK_RAFT_LEADER || r->term != term)
        return 0;
    for (uint8_t i = 0; i < r->n_peers; i++) {
        struct wk_raft_progress *p = &r->peers[i];

        if ((p->id == id || p->id == r->opt.id) && p->witnessed < round)
            p->witnessed = round;
        rounds[i] = p->witnessed;
    }
    return wk_raft_quorum_of(r, rounds);
}
