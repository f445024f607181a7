/* Any node can judge a settled group from the metadata, its own links and the standing of the
 * replicas.  While a group changes, the metadata is ahead of it and only its leader knows the
 * voters.  That leader reports the group's tolerance, and the controller passes the least of these
 * reports on to all nodes. */
#include "control/tolerance.h"
#include "cluster/standing.h"
#include "cluster/stopping.h"
#include "cluster/survey.h"
#include "control/internal.h"

static void tolerance_find_up(const struct wk_control *k, const struct wk_members *m,
                              uint64_t now_ms, bool *up)
{
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        const uint16_t id = m->nodes[i].id;
        const bool stores = id == k->opt.self.id
                                ? wk_cluster_own_health(k->cluster) == WK_HEALTH_WELL
                                : wk_cluster_member_stays(k->cluster, id) &&
                                      wk_cluster_health(k->cluster, id, now_ms) == WK_HEALTH_WELL;

        up[id] = stores && wk_vitals_fitness(k->cluster, id, now_ms) != WK_UNFIT;
    }
}

static const struct wk_members_slot *tolerance_group(const struct wk_members *m, uint32_t i)
{
    return i < m->n_slots ? &m->slots[i] : &m->control;
}

/* A node that is up counts only if its replica can be relied on. */
static bool tolerance_counts(const struct wk_control *k, const bool *up, uint16_t node,
                             uint32_t slot)
{
    return up[node] && !wk_standing_falls_short(k->cluster, node, slot);
}

/* Of a group with these voters. */
static struct wk_tolerance tolerance_of(const struct wk_control *k, const struct wk_members *m,
                                        uint32_t slot, const struct wk_raft_conf *conf,
                                        const bool *up)
{
    bool counts[WK_NODES_MAX] = { false };

    for (uint8_t i = 0; i < conf->n_voters; i++) {
        const uint16_t node = (uint16_t)conf->voters[i] % WK_NODES_MAX;

        counts[node] = tolerance_counts(k, up, node, slot);
    }
    return wk_members_tolerance(m, conf, counts);
}

/* Of the i-th group, if it has the voters that the metadata assigns to it. */
static struct wk_tolerance tolerance_as_placed(const struct wk_control *k,
                                               const struct wk_members *m, uint32_t i,
                                               const bool *up)
{
    struct wk_raft_conf conf;

    wk_members_conf(m, &tolerance_group(m, i)->place, &conf);
    return tolerance_of(k, m, i < m->n_slots ? i : WK_SLOT_CONTROL, &conf, up);
}

/* Bit 0 is set, bits 1 to 3 hold the nodes and bits 4 to 6 the zones. */
uint8_t wk_control_busy_report(const struct wk_control_shard *p, uint32_t slot,
                               const struct wk_raft_conf *conf)
{
    bool up[WK_NODES_MAX] = { false };

    tolerance_find_up(p->k, &p->doc->m, p->shard->now_ms, up);
    const struct wk_tolerance t = tolerance_of(p->k, &p->doc->m, slot, conf, up);
    return (uint8_t)(1 | t.nodes << 1 | t.zones << 4);
}

static struct wk_tolerance tolerance_reported(uint8_t busy)
{
    return (struct wk_tolerance){ busy >> 1 & WK_TOLERANCE_MAX, busy >> 4 & WK_TOLERANCE_MAX };
}

void wk_control_set_changes(struct wk_control *k, struct wk_control_changes changes)
{
    pthread_mutex_lock(&k->lock);
    k->changes = changes;
    pthread_mutex_unlock(&k->lock);
}

static bool tolerance_has_replacement(const struct wk_members *before, const struct wk_members *m,
                                      const struct wk_members_place *place)
{
    for (const uint16_t *node = place->wanted; node < place->wanted + place->n_wanted; node++) {
        const struct wk_members_node *old = wk_members_node(before, *node);

        if (old && old->generation != wk_members_node(m, *node)->generation)
            return true;
    }
    return false;
}

/* The metadata lists a replacement as a voter at once, although it is still empty.  So its groups
 * count as changing, and as tolerating no failure, until their leaders have reported again. */
void wk_control_note_replacements(struct wk_control *k, const struct wk_members *m)
{
    const struct wk_members *before = wk_control_m(k);
    uint16_t groups = 0;

    for (uint32_t i = 0; before && i <= m->n_slots; i++)
        if (tolerance_has_replacement(before, m, &tolerance_group(m, i)->place))
            groups++;
    if (!groups)
        return;
    k->replaced = m->version;
    wk_control_set_changes(k, (struct wk_control_changes){ .groups = groups });
}

void wk_control_sum_changes(struct wk_control *k, const struct wk_plan_view *v)
{
    const struct wk_members *m = wk_control_m(k);
    struct wk_control_changes sum = { .tolerance = WK_TOLERANCE_UNLIMITED };
    bool up[WK_NODES_MAX] = { false };

    tolerance_find_up(k, m, k->home->now_ms, up);
    for (uint32_t i = 0; i <= m->n_slots; i++) {
        const struct wk_control_report *r = &k->reports[i];
        const bool busy = (i < m->n_slots ? v->slots[i].busy : v->control.busy) ||
                          (r->heard_ms && r->version < k->replaced);

        /* Until a group has seen its new placement, the previous value holds. */
        if (!busy)
            k->tolerances[i] = tolerance_as_placed(k, m, i, up);
        else if (r->busy)
            k->tolerances[i] = tolerance_reported(r->busy);
        if (busy || v->planning) /* the plan may change any group */
            sum.tolerance = wk_tolerance_min(sum.tolerance, k->tolerances[i]);
        sum.groups = (uint16_t)(sum.groups + busy);
    }
    if (!sum.groups)
        sum.groups = v->planning;
    wk_control_set_changes(k, sum);
}

/* A broken link also depends on the nodes that can relay it, and they may share a zone. */
static struct wk_tolerance tolerance_of_links(const struct wk_control *k)
{
    struct wk_tolerance t = WK_TOLERANCE_UNLIMITED;
    struct wk_survey_faults faults;

    wk_survey_faults(k->cluster, &faults);
    for (uint32_t i = 0; i < faults.n_links; i++) {
        const uint16_t relays = faults.links[i].relays;

        t.zones = 0;
        if (relays <= t.nodes)
            t.nodes = (uint8_t)(relays ? relays - 1 : 0);
    }
    return t;
}

/* After the replica count was lowered or a node began to leave, the planner may remove voters at
 * any moment, and sooner than a report could tell. */
static struct wk_tolerance tolerance_as_intended(const struct wk_members *m)
{
    const uint32_t per_slot = wk_members_replication(m).per_slot;
    const uint8_t nodes = (uint8_t)(per_slot ? wk_members_voters(per_slot) / 2 : 0);

    return (struct wk_tolerance){ nodes, nodes };
}

struct wk_tolerance wk_control_tolerance(struct wk_control *k, const struct wk_members *m,
                                         uint64_t now_ms, uint32_t *changing)
{
    bool up[WK_NODES_MAX] = { false };

    pthread_mutex_lock(&k->lock);
    struct wk_tolerance t = k->changes.groups ? k->changes.tolerance : WK_TOLERANCE_UNLIMITED;
    *changing = k->changes.groups;
    pthread_mutex_unlock(&k->lock);
    t = wk_tolerance_min(t, tolerance_as_intended(m));
    t = wk_tolerance_min(t, tolerance_of_links(k));
    tolerance_find_up(k, m, now_ms, up);
    for (uint32_t i = 0; i <= m->n_slots; i++) {
        /* Without a leader nobody vouches for the group's voters. */
        if (!up[wk_cluster_leader(k->cluster, i < m->n_slots ? i : WK_SLOT_CONTROL)])
            return (struct wk_tolerance){ 0 };
        t = wk_tolerance_min(t, tolerance_as_placed(k, m, i, up));
    }
    return t;
}

/* A voter that does not count still votes, so its group may depend on it too. */
static bool tolerance_needs_self(const struct wk_control *k, const struct wk_members *m, uint32_t i,
                                 const bool *up)
{
    const struct wk_members_place *place = &tolerance_group(m, i)->place;
    const uint32_t voters = wk_members_voters(place->n_wanted);
    uint32_t others = 0;
    bool votes = false;

    for (const uint16_t *node = place->wanted; node < place->wanted + voters; node++) {
        if (*node == k->opt.self.id)
            votes = true;
        else
            others += tolerance_counts(k, up, *node, i < m->n_slots ? i : WK_SLOT_CONTROL);
    }
    return votes && 2 * others <= voters;
}

/* A node that is short of space still votes and serves reads.  So it can stand in for this node if
 * this one is short of space too, and the nodes can be restarted to cure that. */
static void tolerance_add_equals(const struct wk_control *k, const struct wk_members *m,
                                 uint64_t now_ms, bool *up)
{
    if (!wk_cluster_is_short_of_space(k->cluster, k->opt.self.id, now_ms))
        return;
    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++)
        up[n->id] |= wk_cluster_member_stays(k->cluster, n->id) &&
                     wk_cluster_is_short_of_space(k->cluster, n->id, now_ms) &&
                     wk_vitals_fitness(k->cluster, n->id, now_ms) != WK_UNFIT;
}

uint32_t wk_control_needed_by(struct wk_control *k, const struct wk_members *m, uint64_t now_ms)
{
    bool up[WK_NODES_MAX] = { false };
    uint32_t groups = 0;

    pthread_mutex_lock(&k->lock);
    const uint32_t fragile = k->changes.tolerance.nodes ? 0 : k->changes.groups;
    pthread_mutex_unlock(&k->lock);
    tolerance_find_up(k, m, now_ms, up);
    tolerance_add_equals(k, m, now_ms, up);
    for (uint32_t i = 0; i <= m->n_slots; i++)
        groups += tolerance_needs_self(k, m, i, up);
    return groups > fragile ? groups : fragile;
}
