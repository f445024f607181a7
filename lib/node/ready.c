/* Readiness is about this node alone.  Trouble that all nodes share, such as a slot without a
 * majority, must not take them all out of a load balancer. */
#include "node/ready.h"

#include "node/cluster.h"
#include "node/links.h"
#include "node/node.h"
#include "node/restore.h"

#define ELECTION_MS 60000 /* a slot that has had no leader for longer is not just starting */
#define BEHIND_ENTRIES 256
#define ANNOUNCE_MS 2000 /* by then a leader has told a returning replica what it lacks */

int wkim_node_ready(const wkim_node *n)
{
    if (!n)
        return 0;
    if (n->remote)
        return WK_REMOTE_QUERY(NULL) > 0;
    const struct wk_cluster *c = n->cluster;

    return c && !wk_node_links_is_out(n) && !wk_cluster_is_apart(c) &&
           !wk_survey_obstacle(c, wk_node_now_ms(n)) &&
           wk_cluster_in_phase(c, WK_SLOT_STARTING) == 0 &&
           wk_cluster_in_phase(c, WK_SLOT_SERVING) + wk_cluster_in_phase(c, WK_SLOT_FOLLOWING) +
                   wk_cluster_in_phase(c, WK_SLOT_READ_ONLY) !=
               0;
}

static bool ready_has_majority(const wkim_node *n, const struct wk_status *s, uint32_t slot)
{
    const struct wk_members_place *place = s->slots[slot].place;
    const uint32_t voters = wk_members_voters(place->n_wanted);
    uint32_t linked = 0;

    for (uint32_t i = 0; i < voters; i++)
        linked += place->wanted[i] == s->node || wk_cluster_linked(n->cluster, place->wanted[i]);
    return !voters || 2 * linked > voters;
}

static bool ready_awaits_leader(const wkim_node *n, const struct wk_status *s)
{
    struct wk_slot_trouble t;

    for (uint32_t i = 0; i < s->n_slots; i++) {
        if (wk_cluster_trouble(n->cluster, i, &t) != WK_SLOT_STARTING)
            continue;
        if (t.code != WKIM_ENOLEADER ||
            (ready_has_majority(n, s, i) && wk_clock_wall_ms(n->clock) < t.since_ms + ELECTION_MS))
            return true;
    }
    return !s->n_slots;
}

/* Once the node has been ready, an empty replica is one that is being moved here. */
static bool ready_is_behind(const wkim_node *n, const struct wk_status *s, bool was_ready)
{
    struct wk_slot_trouble t;

    for (uint32_t i = 0; i < s->n_slots; i++) {
        const struct wk_status_slot *slot = &s->slots[i];

        if (!wk_members_place_has(slot->place, s->node) ||
            wk_cluster_trouble(n->cluster, i, &t) != WK_SLOT_FOLLOWING)
            continue;
        if (slot->applied ? wk_cluster_announced(n->cluster, i) > slot->applied + BEHIND_ENTRIES
                          : !was_ready)
            return true;
    }
    return false;
}

/* Of two nodes, neither can tell which one is cut off. */
static const char *ready_obstacle(const wkim_node *n, const struct wk_status *s)
{
    const uint32_t unserved = wk_cluster_in_phase(n->cluster, WK_SLOT_STARTING) +
                              wk_cluster_in_phase(n->cluster, WK_SLOT_FAILED);
    uint32_t linked = 0;

    for (uint32_t i = 0; i < s->n_nodes; i++)
        linked += s->nodes[i].linked;
    if (wk_node_links_is_out(n) || wk_cluster_is_apart(n->cluster))
        return "is outside its cluster";
    if (!s->n_slots)
        return "has not joined a cluster";
    if (unserved && linked == 1 && s->n_nodes > 2)
        return "reaches no other node";
    if (unserved >= s->slot_count)
        return "can serve no slot";
    return wk_survey_is_cut_off(n->cluster) ? "cannot reach slots that other nodes serve" : NULL;
}

bool wk_node_reaches_enough(wkim_node *n)
{
    struct wk_status *s = NULL;
    const bool enough = n->control && wk_node_links_seeds(n) == WKIM_OK &&
                        wk_node_status(n, &s) == WKIM_OK && !ready_obstacle(n, s) &&
                        !ready_awaits_leader(n, s);

    wk_status_free(s);
    return enough;
}

static const char *ready_start(wkim_node *n, const struct wk_status *s)
{
    const uint64_t ready_ms = atomic_load(&n->ready_ms), now_ms = wk_node_now_ms(n);

    if (!ready_ms && ready_awaits_leader(n, s))
        return "is starting";
    if (ready_is_behind(n, s, ready_ms != 0))
        return "is catching up";
    if (!ready_ms)
        atomic_store(&n->ready_ms, now_ms);
    else if (now_ms >= ready_ms + ANNOUNCE_MS)
        atomic_store(&n->caught_up, true);
    return NULL;
}

const char *wk_node_unready(wkim_node *n)
{
    struct wk_status *s;

    if (atomic_load(&n->stopping))
        return "is stopping";
    if (wk_node_is_restoring(n))
        return "is being restored";
    const char *why = n->cluster ? wk_survey_obstacle(n->cluster, wk_node_now_ms(n)) : NULL;

    if (why)
        return why;
    if (!n->control)
        return wkim_node_ready(n) ? NULL : "can serve no slot";
    if (atomic_load(&n->caught_up) && wkim_node_ready(n))
        return NULL;
    if (wk_node_status(n, &s) != WKIM_OK)
        return "cannot read its cluster status";
    why = ready_obstacle(n, s);
    if (!why && !atomic_load(&n->caught_up))
        why = ready_start(n, s);
    wk_status_free(s);
    return why;
}

void wk_node_refused(const wkim_node *n, uint64_t out[WK_REFUSED_KINDS])
{
    struct wk_node_counters c = { 0 };

    wk_node_count(n, &c);
    out[WK_REFUSED_FULL] = atomic_load(&n->refused_full);
    out[WK_REFUSED_UNAVAILABLE] = c.failed_logins + c.auth[WKIM_REASON_SYSTEM_ERROR];
    out[WK_REFUSED_LIMIT] = c.rate_limited[WK_LIMIT_CONNECT] + c.rate_limited[WK_LIMIT_IP] +
                            c.rate_limited[WK_LIMIT_MEMORY] + c.rate_limited[WK_LIMIT_PLACES] +
                            c.auth[WKIM_REASON_RATE_LIMIT];
    out[WK_REFUSED_LOGIN] = 0;
    for (int i = 0; i < WK_REASONS; i++)
        if (i != WKIM_REASON_SUCCESS && i != WKIM_REASON_SYSTEM_ERROR &&
            i != WKIM_REASON_RATE_LIMIT)
            out[WK_REFUSED_LOGIN] += c.auth[i];
}

uint64_t wk_node_failed_sends(const wkim_node *n)
{
    struct wk_node_counters c = { 0 };
    uint64_t sum = 0;

    wk_node_count(n, &c);
    for (int i = 0; i < WK_REASONS; i++)
        sum += i == WKIM_REASON_SUCCESS ? 0 : c.sendack[i];
    return sum;
}
