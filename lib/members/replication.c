#include "members/replication.h"
#include <string.h>

uint32_t wk_members_slot_size(uint32_t replicas, uint32_t members)
{
    if (members >= replicas)
        return replicas;
    return members <= 2 ? members : wk_members_voters(members);
}

bool wk_members_stores(const struct wk_members_node *n)
{
    return n->weight > 0 && n->state != WK_MEMBERS_LEAVING && n->state != WK_MEMBERS_REMOVED;
}

static bool replication_is_first_in_zone(const struct wk_members *m, uint32_t at)
{
    for (uint32_t i = 0; i < at; i++)
        if (wk_members_stores(&m->nodes[i]) && strcmp(m->nodes[i].zone, m->nodes[at].zone) == 0)
            return false;
    return true;
}

struct wk_members_replication wk_members_replication(const struct wk_members *m)
{
    struct wk_members_replication r = { 0 };

    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (!wk_members_stores(&m->nodes[i]))
            continue;
        r.nodes++;
        r.zones += *m->nodes[i].zone && replication_is_first_in_zone(m, i);
    }
    r.per_slot = wk_members_slot_size(m->replicas, r.nodes);
    for (uint32_t i = 0; r.per_slot && i < m->n_slots; i++) {
        const uint32_t has = m->slots[i].place.n_wanted;

        if (has) /* otherwise the slot is still being created */
            r.pending += has > r.per_slot ? has - r.per_slot : r.per_slot - has;
    }
    return r;
}

/* ---- failures -------------------------------------------------------------------------------- */

/* The voters of a group that are up. */
struct votes {
    uint32_t total, without_zone, n_zones;
    const char *zone[WK_RAFT_PEERS_MAX];
    uint32_t in_zone[WK_RAFT_PEERS_MAX];
};

static void replication_count_vote(struct votes *v, const char *zone)
{
    uint32_t at = 0;

    v->total++;
    if (!*zone) {
        v->without_zone++;
        return;
    }
    while (at < v->n_zones && strcmp(v->zone[at], zone) != 0)
        at++;
    if (at == v->n_zones)
        v->zone[v->n_zones++] = zone;
    v->in_zone[at]++;
}

static uint32_t replication_take_largest_zone(struct votes *v)
{
    uint32_t largest = 0;

    for (uint32_t i = 1; i < v->n_zones; i++)
        if (v->in_zone[i] > v->in_zone[largest])
            largest = i;
    const uint32_t votes = v->in_zone[largest];
    v->in_zone[largest] = 0;
    return votes;
}

struct wk_tolerance wk_members_tolerance(const struct wk_members *m,
                                         const struct wk_raft_conf *conf, const bool *up)
{
    const uint32_t majority = conf->n_voters / 2U + 1;
    struct wk_tolerance t = { 0 };
    struct votes v = { 0 };

    for (uint32_t i = 0; i < conf->n_voters; i++) {
        const struct wk_members_node *n = wk_members_node(m, (uint16_t)conf->voters[i]);

        if (n && n->state != WK_MEMBERS_REMOVED && wk_members_id(n) == conf->voters[i] && up[n->id])
            replication_count_vote(&v, n->zone);
    }
    if (v.total <= majority || conf->joint)
        return t;
    t.nodes = (uint8_t)(v.total - majority);
    for (uint32_t lost = v.without_zone + replication_take_largest_zone(&v); lost <= t.nodes;
         lost += replication_take_largest_zone(&v))
        t.zones++;
    return wk_tolerance_min(t, WK_TOLERANCE_UNLIMITED);
}

struct wk_tolerance wk_members_place_tolerance(const struct wk_members *m,
                                               const struct wk_members_place *p, const bool *up)
{
    struct wk_raft_conf conf;

    wk_members_conf(m, p, &conf);
    return wk_members_tolerance(m, &conf, up);
}
