#include "replicas.h"
#include "base/cores.h"
#include <stdlib.h>
#include "places.h"
#include "raft/survivor.h"

#define TERMS_OF_ERA 65536 /* no run has more */

struct state { /* at an applied index */
    uint64_t hash;
    uint16_t node; /* who was there first; 0: nobody yet */
};
struct list {
    void *p;
    size_t n;
};
struct replicas {
    struct world *world;
    struct list states[SLOTS_MAX];  /* struct state by index */
    struct list leaders[SLOTS_MAX]; /* uint16_t by term */
};

static void *list_at(struct list *l, size_t i, size_t bytes)
{
    if (i >= l->n) {
        l->p = wk_sim_must(realloc(l->p, 2 * (i + 1) * bytes));
        memset((char *)l->p + l->n * bytes, 0, (2 * (i + 1) - l->n) * bytes);
        l->n = 2 * (i + 1);
    }
    return (char *)l->p + i * bytes;
}

struct replicas *replicas_new(struct world *w)
{
    struct replicas *r = wk_sim_must(calloc(1, sizeof(*r)));

    r->world = w;
    return r;
}

void replicas_free(struct replicas *r)
{
    for (uint32_t i = 0; i < SLOTS_MAX; i++) {
        free(r->states[i].p);
        free(r->leaders[i].p);
    }
    free(r);
}

void replicas_applied(struct node *n, uint32_t slot, uint64_t index, uint64_t hash)
{
    struct state *s = list_at(&n->world->replicas->states[slot], index, sizeof(*s));

    world_note(n->world, slot, index, hash);
    if (n->world->merges)
        return;
    if (!s->node)
        *s = (struct state){ hash, n->id };
    else if (s->hash != hash)
        world_fail(n->world, "equal rows", "slot %u at index %llu: n%u has other rows than n%u had",
                   slot, (unsigned long long)index, n->id, s->node);
}

void replicas_look(struct node *n, const struct wk_shard *sh)
{
    for (uint32_t i = sh->index; i < n->world->plan.slots; i = wk_slot_after(i, sh->count)) {
        const struct wk_slot *s = wk_cluster_slot(n->host.cluster, i);
        if (!s->leading)
            continue;
        const size_t term = wk_era(s->hard_term) * TERMS_OF_ERA + (uint32_t)s->hard_term;
        uint16_t *leader = list_at(&n->world->replicas->leaders[i], term, sizeof(*leader));
        n->world->count.leaders += !*leader;
        if (*leader && *leader != n->id)
            world_fail(n->world, "one leader", "slot %u, term %llu: n%u and n%u lead it", i,
                       (unsigned long long)s->hard_term, *leader, n->id);
        *leader = n->id;
    }
}

/* ---- the end --------------------------------------------------------------------------------- */

static int found_effect(void *arg, uint64_t id, wkim_slice body)
{
    (void)arg, (void)id, (void)body;
    return 1;
}

/* What is missing on the node; NULL: nothing.  *applied: of the nodes before, or UINT64_MAX. */
static const char *slot_misses(const struct node *n, uint32_t slot, uint64_t *applied, bool *led)
{
    struct wk_raft_status st;

    if (!n->host.up)
        return "the node is down";
    const struct wk_slot *s = wk_cluster_slot(n->host.cluster, slot);
    if (!s->raft || s->trouble.code != WKIM_OK)
        return "the slot is in trouble";
    wk_raft_status(s->raft, &st);
    *led |= s->led;
    if (st.applied != st.last_index || (*applied != UINT64_MAX && *applied != st.applied))
        return "the replica is behind";
    *applied = st.applied;
    if (places_missing(n->world, &st))
        return places_missing(n->world, &st);
    if (wk_outbox_scan(wk_sim_store_of(n->host.store), slot, 0, found_effect, NULL) != WKIM_OK)
        return "effects in other slots are owed";
    return NULL;
}

static const char *first_unrest(const struct world *w, uint32_t *slot, unsigned *node)
{
    for (*slot = 0; *slot < w->plan.slots; ++*slot) {
        uint64_t applied = UINT64_MAX;
        bool led = false;
        for (*node = 0; *node < w->plan.nodes; ++*node) {
            const char *missing = slot_misses(w->nodes[*node], *slot, &applied, &led);
            if (missing)
                return missing;
        }
        if (!led)
            return "nobody serves the slot";
    }
    return NULL;
}

bool replicas_even(const struct world *w)
{
    uint32_t slot;
    unsigned node;

    return !first_unrest(w, &slot, &node);
}

void replicas_tell_uneven(struct world *w)
{
    uint32_t slot;
    unsigned node;
    const char *missing = first_unrest(w, &slot, &node);

    if (missing)
        world_fail(w, "liveness", "%s: slot %u, n%u, long after the last fault", missing, slot,
                   node + 1);
}
