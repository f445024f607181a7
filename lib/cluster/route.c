/* Who leads each slot and takes calls, as far as this node has heard: one number that only grows,
 * so that old news changes nothing. */
#include "cluster/remote.h"

#define LEADS_NO_MORE 0x10000u

uint64_t wk_route(const struct wk_slot *s)
{
    return atomic_load_explicit(&s->route, memory_order_relaxed);
}

uint64_t wk_route_term(uint64_t route)
{
    return route >> 17;
}

uint16_t wk_route_node(uint64_t route)
{
    return route & LEADS_NO_MORE ? 0 : (uint16_t)route;
}

bool wk_route_learn(struct wk_slot *s, uint64_t term, uint16_t node, bool leads)
{
    const uint64_t news = term << 17 | (leads ? 0 : LEADS_NO_MORE) | node;

    WK_ASSERT_SHARD(s->shard);
    if (news <= wk_route(s))
        return false;
    atomic_store_explicit(&s->route, news, memory_order_relaxed);
    wk_quiet_wake(s);
    wk_dispatch_turn(s);
    wk_slot_count(s);
    return true;
}

uint16_t wk_cluster_leader(const struct wk_cluster *c, uint32_t slot)
{
    return wk_route_node(wk_route(wk_slot_at(c, slot)));
}

void wk_cluster_look(const struct wk_cluster *c, uint32_t slot, struct wk_slot_look *out)
{
    const struct wk_slot *s = wk_slot_at(c, slot);
    const uint64_t route = wk_route(s);

    *out = (struct wk_slot_look){
        .leader = wk_route_node(route),
        .term = wk_route_term(route),
        .committed = atomic_load_explicit(&s->committed, memory_order_relaxed),
        .lag = atomic_load(&s->shared) ? atomic_load(&s->lag) : 0,
        .applied = atomic_load_explicit(&s->applied, memory_order_acquire),
    };
}

uint64_t wk_cluster_announced(const struct wk_cluster *c, uint32_t slot)
{
    return atomic_load_explicit(&wk_slot_at(c, slot)->announced, memory_order_relaxed);
}

uint64_t wk_cluster_route(const struct wk_cluster *c, uint32_t slot, uint16_t *node)
{
    const uint64_t route = wk_route(wk_slot_at(c, slot));

    *node = wk_route_node(route);
    return route;
}
