/* Decides whether clients should be sent to this node.
 *
 * A load balancer drops every node that is unready, so trouble that all nodes share, such as a slot
 * without a majority, must not count.  A running node is therefore unready only while it can serve
 * nothing, or while its peers do better (cluster/survey.h).  wk_node_unready is that rule, for all
 * ports and for embedding programs.  wkim_node_ready and /health ask another question, whether all
 * slots have a leader, and keep the answers that they were released with. */
#include "node/health/ready.h"

#include "cluster/standing.h"
#include "cluster/stopping.h"
#include "node/cluster.h"
#include "node/links.h"
#include "node/node.h"
#include "node/backup/restore.h"

#define ELECTION_MS 60000 /* a slot that has had no leader for longer is not just starting */
#define BEHIND_ENTRIES 256
#define ANNOUNCE_MS 2000 /* by then a leader has told a returning replica what it lacks */
#define OUTSIDE "is outside its cluster"
#define UNREACHED_SLOTS "cannot reach slots that other nodes serve"

void wk_node_set_phase(wkim_node *n, enum wk_node_phase phase)
{
    if (phase == WK_NODE_CLOSING && n->started)
        wk_cluster_announce_stop(n->cluster);
    atomic_store(&n->phase, (uint8_t)phase);
}

/* The faults of this node itself, whatever the state of the slots. */
static const char *ready_own_fault(const wkim_node *n)
{
    const char *why = wk_survey_obstacle(n->cluster, wk_node_now_ms(n));

    if (!why && (wk_node_links_is_out(n) || wk_cluster_is_apart(n->cluster)))
        return OUTSIDE;
    return why;
}

static bool ready_has_all_leaders(const struct wk_cluster *c)
{
    return wk_cluster_in_phase(c, WK_SLOT_STARTING) == 0 &&
           wk_cluster_in_phase(c, WK_SLOT_SERVING) + wk_cluster_in_phase(c, WK_SLOT_FOLLOWING) +
                   wk_cluster_in_phase(c, WK_SLOT_READ_ONLY) !=
               0;
}

int wkim_node_ready(const wkim_node *n)
{
    if (!n)
        return 0;
    if (n->remote)
        return WK_REMOTE_QUERY(NULL) > 0;
    return n->cluster && !ready_own_fault(n) && ready_has_all_leaders(n->cluster);
}

bool wk_node_serves_all(const wkim_node *n)
{
    return atomic_load(&n->phase) != WK_NODE_PREPARING && wkim_node_ready(n) &&
           !wk_node_is_restoring(n);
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

/* A slot without a whole replica in reach waits for a node or a repair, not for an election. */
static bool ready_awaits_leader(const wkim_node *n, const struct wk_status *s)
{
    struct wk_slot_trouble t;

    for (uint32_t i = 0; i < s->n_slots; i++) {
        if (wk_cluster_trouble(n->cluster, i, &t) != WK_SLOT_STARTING ||
            wk_standing_lacks_whole(n->cluster, i))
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
static const char *ready_lacks_slots(const wkim_node *n, const struct wk_status *s)
{
    const uint32_t unserved = wk_cluster_in_phase(n->cluster, WK_SLOT_STARTING) +
                              wk_cluster_in_phase(n->cluster, WK_SLOT_FAILED);
    uint32_t linked = 0;

    for (uint32_t i = 0; i < s->n_nodes; i++)
        linked += s->nodes[i].linked;
    if (!s->n_slots)
        return "has not joined a cluster";
    if (unserved && linked == 1 && s->n_nodes > 2)
        return "reaches no other node";
    if (unserved >= s->slot_count)
        return "can serve no slot";
    return wk_survey_is_cut_off(n->cluster) ? UNREACHED_SLOTS : NULL;
}

bool wk_node_reaches_enough(wkim_node *n)
{
    struct wk_status *s = NULL;
    const bool enough = n->control && wk_node_links_seeds(n) == WKIM_OK &&
                        wk_node_status(n, &s) == WKIM_OK && !ready_own_fault(n) &&
                        !ready_lacks_slots(n, s) && !ready_awaits_leader(n, s);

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

static const char *ready_slots(wkim_node *n)
{
    const bool has_all_leaders = ready_has_all_leaders(n->cluster);
    struct wk_status *s;

    if (!n->control)
        return has_all_leaders ? NULL : "can serve no slot";
    if (atomic_load(&n->caught_up) && has_all_leaders)
        return NULL;
    if (wk_node_status(n, &s) != WKIM_OK)
        return "cannot read its cluster status";
    const char *why = ready_lacks_slots(n, s);

    if (!why && !atomic_load(&n->caught_up))
        why = ready_start(n, s);
    wk_status_free(s);
    return why;
}

const char *wk_node_unready(wkim_node *n)
{
    const enum wk_node_phase phase = atomic_load(&n->phase);

    if (phase == WK_NODE_CLOSING || atomic_load(&n->closing))
        return "is stopping";
    if (!n->cluster)
        return "is starting";
    if (wk_node_is_restoring(n))
        return "is being restored";
    const char *why = ready_own_fault(n);

    if (!why)
        why = ready_slots(n);
    if (!why && atomic_load(&n->suspended_ports))
        why = "is reopening its ports";
    return !why && phase == WK_NODE_PREPARING ? "is starting" : why;
}

int wkim_node_check_ready(wkim_node *n)
{
    if (!n)
        return wk_refuse(WKIM_EINVAL, "node is NULL");
    if (n->remote)
        return (int)WK_REMOTE_QUERY(NULL);
    const char *why = wk_node_unready(n);

    return why ? wk_refuse(WKIM_EAGAIN, "the node %s", why) : WKIM_OK;
}

enum wk_health_check wk_health_check_of(wkim_slice path)
{
    if (wk_slice_eq(path, WK_LIT("/readyz")))
        return WK_HEALTH_READY;
    if (wk_slice_eq(path, WK_LIT("/health")))
        return WK_HEALTH_SERVES_ALL;
    if (wk_slice_eq(path, WK_LIT("/livez")) || wk_slice_eq(path, WK_LIT("/healthz")))
        return WK_HEALTH_ALIVE;
    return WK_HEALTH_NONE;
}

int wk_node_health_status(wkim_node *n, wkim_slice path)
{
    switch (wk_health_check_of(path)) {
    case WK_HEALTH_ALIVE: return 200;
    case WK_HEALTH_READY: return wk_node_unready(n) ? 503 : 200;
    case WK_HEALTH_SERVES_ALL: return wk_node_serves_all(n) ? 200 : 500;
    default: return 0;
    }
}

/* Every slot has been out of reach for some seconds, and no election can change that. */
static bool ready_is_cut_off(const wkim_node *n, const struct wk_status *s)
{
    struct wk_slot_trouble t;

    for (uint32_t i = 0; i < wk_cluster_slot_count(n->cluster); i++)
        if (wk_cluster_trouble(n->cluster, i, &t) != WK_SLOT_STARTING || t.code != WKIM_ENOLEADER ||
            (i < s->n_slots && ready_has_majority(n, s, i)))
            return false;
    return true;
}

static const char *ready_impairment(const wkim_node *n)
{
    const char *why = wk_survey_obstacle(n->cluster, wk_node_now_ms(n));

    if (!why && wk_survey_is_cut_off(n->cluster) && !ready_has_all_leaders(n->cluster))
        return UNREACHED_SLOTS;
    return why;
}

/* Every request asks, so a sound node answers from a few atomic values. */
const char *wk_node_refusal(wkim_node *n, bool retried)
{
    const struct wk_cluster *c = n->cluster;
    struct wk_status *s;

    if (retried && atomic_load(&n->phase) != WK_NODE_OPEN)
        return atomic_load(&n->phase) == WK_NODE_CLOSING ? "is stopping" : "is starting";
    if (!c || !n->control)
        return NULL;
    if (wk_cluster_is_apart(c))
        return OUTSIDE;
    const char *why = ready_impairment(n);

    if ((!why && wk_cluster_in_phase(c, WK_SLOT_STARTING) < wk_cluster_slot_count(c)) ||
        wk_node_status(n, &s) != WKIM_OK)
        return NULL;
    if (s->n_nodes < 2) /* a proxy has no other node to try */
        why = NULL;
    if (ready_is_cut_off(n, s))
        why = "is cut off from its cluster";
    wk_status_free(s);
    return why;
}

bool wk_node_is_full(const wkim_node *n)
{
    return n->set.connections_max && atomic_load(&n->connections) >= n->set.connections_max &&
           atomic_load(&n->limits.strangers) == 0;
}

bool wk_node_has_other_members(wkim_node *n)
{
    struct wk_status *s;
    const bool has = wk_node_status(n, &s) == WKIM_OK && s->n_nodes > 1;

    wk_status_free(s);
    return has;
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
