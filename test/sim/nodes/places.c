#include "places.h"
#include "base/cores.h"
#include <stdlib.h>
#include "members/step.h"
#include "planner.h"
#include "raft/internal.h"

#define LOOK_MS 100

bool places_move(const struct world *w)
{
    return w->plan.nodes > 2 && w->plan.moves >= 2;
}

static uint64_t places_member(const struct node *n)
{
    return (uint64_t)n->generation << 16 | n->id;
}

static bool places_want(const struct world *w, uint32_t slot, uint16_t node)
{
    if (w->planner)
        return wk_members_place_has(planner_place(w->planner, slot), node);
    return !(w->leaves[slot] >> (node - 1) & 1);
}

static void places_wanted(const struct world *w, uint32_t slot, struct wk_raft_conf *out)
{
    const struct wk_members_place *p = w->planner ? planner_place(w->planner, slot) : NULL;
    const uint16_t learner = p && p->n_wanted % 2 == 0 ? p->wanted[p->n_wanted - 1] : 0;

    *out = (struct wk_raft_conf){ 0 };
    for (uint16_t i = 1; i <= w->plan.nodes; i++)
        if (i == learner)
            out->learners[out->n_learners++] = places_member(w->nodes[i - 1]);
        else if (places_want(w, slot, i))
            out->voters[out->n_voters++] = places_member(w->nodes[i - 1]);
}

static void places_open(struct node *n, struct wk_slot *s, bool starts)
{
    const bool founds = !n->generation && !wk_slot_retired(s);
    struct wk_raft_conf first = { 0 };

    /* One that is not wanted here may still have a vote. */
    if (!places_want(n->world, s->id, n->id) && !(starts && (founds || wk_slot_has_data(s))))
        return;
    for (uint16_t i = 1; i <= n->world->plan.nodes && founds; i++)
        first.voters[first.n_voters++] = i;
    wk_slot_open(s, places_member(n), &first, 0);
}

/* As control/slots.c. */
static void places_step(const struct node *n, struct wk_slot *s)
{
    const struct world *w = n->world;
    struct wk_raft_status st;
    struct wk_raft_conf wanted;
    struct wk_step step;

    if (!wk_slot_status(s, &st) || st.role != WK_RAFT_LEADER) {
        if (!places_want(w, s->id, n->id))
            wk_slot_retire(s);
        return;
    }
    for (uint8_t i = 0; i < st.n_peers; i++)
        st.peers[i].recent_active &=
            places_member(w->nodes[(uint16_t)st.peers[i].id - 1]) == st.peers[i].id;
    places_wanted(w, s->id, &wanted);
    wk_members_step(&st, &wanted, 0, s->id, &step);
    if (w->planner)
        planner_report(w->planner, s->id, &step);
    if (step.kind == WK_STEP_CONF)
        (void)wk_slot_change(s, &step.conf);
    else if (step.kind == WK_STEP_TRANSFER)
        (void)wk_slot_hand_over(s, (uint16_t)step.member);
}

static void places_arm(struct node_turns *t, uint64_t at_ms)
{
    if (wk_timer_arm(&t->shard->timers, &t->look, at_ms) != WKIM_OK)
        abort();
}

void places_look(struct wk_timer *t)
{
    struct node_turns *turns = WK_CONTAINER(t, struct node_turns, look);
    struct node *n = turns->node;
    const struct wk_shard *sh = turns->shard;

    for (uint32_t i = sh->index; i < n->world->plan.slots; i = wk_slot_after(i, sh->count)) {
        struct wk_slot *s = wk_cluster_slot(n->host.cluster, i);
        if (wk_slot_is_open(s))
            places_step(n, s);
        else
            places_open(n, s, !turns->looked);
    }
    turns->looked = true;
    places_arm(turns, sh->now_ms + LOOK_MS);
}

void places_start(struct node *n)
{
    if (!places_move(n->world))
        return;
    wk_cluster_belong(n->host.cluster);
    for (uint32_t i = 0; i < n->world->plan.shards; i++) {
        n->turns[i].looked = false;
        places_arm(&n->turns[i], 0);
    }
}

const char *places_missing(const struct world *w, const struct wk_raft_status *st)
{
    if (!places_move(w))
        return NULL;
    if (w->planner && !planner_is_full(w->planner))
        return "the planner has not reached the replica count";
    return st->conf.n_voters == w->plan.nodes && st->conf.n_learners == 0
               ? NULL
               : "not every node has a vote";
}

bool places_full(const struct world *w)
{
    struct wk_raft_status st;

    for (uint32_t slot = 0; slot < w->plan.slots; slot++) {
        if (w->leaves[slot])
            return false;
        for (unsigned i = 0; i < w->plan.nodes; i++) {
            const struct node *n = w->nodes[i];
            const struct wk_slot *s = n->host.up ? wk_cluster_slot(n->host.cluster, slot) : NULL;
            if (!s || !s->raft)
                return false;
            wk_raft_status(s->raft, &st);
            if (places_missing(w, &st) || s->raft->log.confs.n > 0)
                return false; /* a change to fewer voters may be in the logs */
        }
    }
    return true;
}
