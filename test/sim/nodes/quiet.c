#include "quiet.h"
#include "base/cores.h"
#include <stdlib.h>

#define STRANDED_TICKS 10 /* an election timeout */

struct quiet {
    uint32_t right_at[NODES_MAX][SLOTS_MAX]; /* the last tick at which a replica was not stranded */
};

struct quiet *quiet_new(void)
{
    return wk_sim_must(calloc(1, sizeof(struct quiet)));
}

void quiet_free(struct quiet *q)
{
    free(q);
}

/* NULL: the member's node is down. */
static const struct wk_slot *replica_of(const struct world *w, uint64_t member, uint32_t slot)
{
    const struct node *n = w->nodes[wk_member_node(member) - 1];

    return n->host.up ? wk_cluster_slot(n->host.cluster, slot) : NULL;
}

/* A follower whose leader is gone, or a leader without a majority of working replicas. */
static bool is_stranded(const struct world *w, const struct wk_slot *s)
{
    unsigned working = 0;

    if (!s->leading) {
        const struct wk_slot *leader = s->leader ? replica_of(w, s->leader, s->id) : NULL;
        return !leader || !leader->lead_term;
    }
    for (uint8_t i = 0; i < s->conf.n_voters; i++)
        working += replica_of(w, s->conf.voters[i], s->id) != NULL;
    return working <= s->conf.n_voters / 2u;
}

void quiet_look(struct node *n, const struct wk_shard *sh)
{
    struct world *w = n->world;
    const struct wk_cluster *c = n->host.cluster;
    const uint32_t ticks = c->runners[sh->index].ticks;

    for (uint32_t i = sh->index; i < w->plan.slots; i = wk_slot_after(i, sh->count)) {
        const bool quiet = c->quiet[i] >= WK_QUIET_YES;
        uint32_t *right_at = &w->quiet->right_at[n->id - 1][i];
        if (!quiet || w->was_slow || !is_stranded(w, &c->slots[i]))
            *right_at = ticks;
        else if (ticks > *right_at + STRANDED_TICKS)
            world_fail(w, "quiet", "slot %u stays quiet on n%u without its %s", i, n->id,
                       c->slots[i].leading ? "majority" : "leader");
    }
}

bool quiet_is_led_by(const struct node *n)
{
    for (uint32_t i = 0; n->host.up && i < n->world->plan.slots; i++)
        if (n->host.cluster->quiet[i] >= WK_QUIET_YES && n->host.cluster->slots[i].leading)
            return true;
    return false;
}

bool quiet_is_complete(const struct world *w)
{
    if (w->plan.nodes == 1)
        return true;
    for (unsigned k = 0; k < w->plan.nodes; k++) {
        const struct wk_sim_host *h = &w->nodes[k]->host;
        for (uint32_t i = 0; i < w->plan.slots; i++)
            if (!h->up || h->cluster->quiet[i] < WK_QUIET_YES)
                return false;
    }
    return true;
}
