/* The problems in one node's view of the cluster. */
#include "node/health/health.h"

#include <string.h>

#include "base/doc.h"
#include "base/level.h"
#include "cluster/stopping.h"
#include "control/recovery.h"
#include "node/peers/contact.h"
#include "node/links.h"
#include "node/node.h"
#include "node/recovery/refusals.h"
#include "node/peers/replication.h"

#define SILENT_MS 4000 /* by then the controller counts a node without a link as silent */

static void verdict_links(const struct wk_survey_faults *f, json_t *list)
{
    for (const struct wk_broken_link *l = f->links; l < f->links + f->n_links; l++) {
        const char *state = l->connects ? "unreliable" : "down";
        json_t *problem =
            l->relay ? wk_problem_add(list, WK_PROBLEM_LINK_DOWN, 0, l->relay,
                                      "the link between nodes %u and %u is %s; node %u relays "
                                      "their traffic",
                                      l->low, l->high, state, l->relay)
                     : wk_problem_add(list, WK_PROBLEM_LINK_NOT_RELAYED, 0, 0,
                                      "the link between nodes %u and %u is %s, and no node can "
                                      "relay their traffic",
                                      l->low, l->high, state);

        json_object_set_new(problem, "nodes", json_pack("[i, i]", l->low, l->high));
        json_object_set_new(problem, "subject", json_sprintf("%u-%u", l->low, l->high));
    }
}

static void verdict_add_stall(json_t *list, unsigned node, bool hangs)
{
    wk_problem_set_severity(wk_problem_add(list, WK_PROBLEM_NODE_STALLED, node, 0,
                                           hangs ? "a thread of node %u hangs"
                                                 : "node %u stalls far longer than the others",
                                           node),
                            hangs ? WK_SEVERITY_CRITICAL : WK_SEVERITY_DEGRADED);
}

/* Such a node may be unable to report its own problems. */
static void verdict_stalls(const struct wk_survey_faults *f, json_t *list)
{
    for (const struct wk_slow_node *n = f->nodes; n < f->nodes + f->n_nodes; n++)
        if (n->resource == WK_RESOURCE_SHARDS)
            verdict_add_stall(list, n->node, n->hangs);
}

/* A node that another one reaches is not offline. */
static bool verdict_is_link_end(const struct wk_survey_faults *f, long long node)
{
    for (const struct wk_broken_link *l = f->links; l < f->links + f->n_links; l++)
        if (l->low == node || l->high == node)
            return true;
    return false;
}

/* The refusal may come from either end of the link. */
static bool verdict_is_old_copy(const json_t *waits, uint16_t node)
{
    const json_t *dial = wk_problem_find(waits, "node_unreachable", node);

    return strstr(wk_doc_str(dial, "reason"), WK_MEMBERS_OLD_COPY) != NULL;
}

/* Whether nodes are missing, and all of them because they run on old copies of their data. */
static bool verdict_misses_only_old_copies(const struct wk_status *s, const json_t *waits)
{
    uint32_t missing = 0, old = 0;

    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++) {
        missing += !n->linked;
        old += !n->linked && verdict_is_old_copy(waits, n->id);
    }
    return missing && old == missing;
}

static enum wk_problem_kind verdict_unserved(wkim_node *own, const struct wk_status *s,
                                             const json_t *waits)
{
    struct wkim_error why;

    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++)
        if (wk_node_refuses(own, n->id, &why))
            return WK_PROBLEM_SLOTS_REFUSED;
    return verdict_misses_only_old_copies(s, waits) ? WK_PROBLEM_SLOTS_RESTORED
                                                    : WK_PROBLEM_SLOTS_WITHOUT_LEADER;
}

/* The others dial this node at the address in the metadata, and it dials them at theirs. */
static bool verdict_has_moved_unseen(const wkim_node *own, const struct wk_status *s)
{
    const struct wk_status_node *self = wk_status_node(s, s->node);
    struct wk_members_node now;

    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++)
        if (n != self && n->linked)
            return false;
    wk_node_links_self(own, &now);
    return self && *now.addresses && strcmp(now.addresses, self->member->addresses) != 0;
}

/* An empty node replaces a missing one under the same condition on which that can be discarded. */
static enum wk_problem_kind verdict_absence_while_served(const wkim_node *own,
                                                         const struct wk_status *s, uint16_t node)
{
    const uint64_t silent_from_ms = wk_cluster_link_lost_ms(own->cluster, node) + SILENT_MS;

    if (!own->control || wk_status_linked(s, node) || wk_clock_wall_ms(own->clock) < silent_from_ms)
        return WK_PROBLEM_NODE_OFFLINE;
    return wk_control_may_discard(own->control, &s->members, node) ? WK_PROBLEM_NODE_GONE
                                                                   : WK_PROBLEM_NODE_IRREPLACEABLE;
}

static enum wk_problem_kind verdict_absence(const wkim_node *own, const struct wk_status *s,
                                            const json_t *waits, uint16_t node, const json_t *list)
{
    bool knows_all_leaders = s->n_slots > 0;

    if (verdict_has_moved_unseen(own, s))
        return WK_PROBLEM_NODE_MOVED;
    for (uint32_t i = 0; i < s->n_slots; i++)
        knows_all_leaders &= s->slots[i].leader != 0;
    if (wk_problem_find(list, "slots_without_leader", 0))
        return WK_PROBLEM_NODE_NEEDED;
    if (!knows_all_leaders)
        return WK_PROBLEM_NODE_UNJUDGED;
    return verdict_is_old_copy(waits, node) ? WK_PROBLEM_NODE_OUTDATED
                                            : verdict_absence_while_served(own, s, node);
}

/* `proceed` leads to a serving cluster only if every group has a majority without the old data. */
static enum wk_problem_kind verdict_emptiness(const wkim_node *own)
{
    return wk_control_outlook(own->control).verdict == WK_RECOVERY_NEEDLESS
               ? WK_PROBLEM_NODE_REPLACEABLE
               : WK_PROBLEM_NODE_EMPTY;
}

/* It answers for another cluster, which is a problem of its own. */
static bool verdict_is_foreign(const wkim_node *node, const struct wk_status *s, long long id)
{
    return node->links && wk_node_is_foreign(node, &s->members, (uint16_t)id);
}

static void verdict_nodes(wkim_node *own, const struct wk_status *s, const json_t *waits,
                          const struct wk_survey_faults *faults, json_t *list)
{
    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++) {
        const json_t *dial = wk_problem_find(waits, "node_unreachable", n->id);
        struct wkim_error why;

        if (wk_cluster_member_link(own->cluster, n->id) &&
            !wk_cluster_member_stays(own->cluster, n->id)) {
            wk_problem_add(list, WK_PROBLEM_NODE_STOPPING, n->id, 0, "node %u is stopping", n->id);
            continue;
        }
        if (n->linked && wk_node_has_new_data(own, n->member)) {
            wk_problem_add(list, verdict_emptiness(own), n->id, 0,
                           "node %u has started without its data, and has not been replaced",
                           n->id);
            continue;
        }
        if ((n->linked && !wk_problem_find(waits, "node_silent", n->id)) ||
            (n->id == s->node && wk_node_has_just_started(own)) || wk_node_is_untried(own, n->id) ||
            verdict_is_foreign(own, s, n->id) || verdict_is_link_end(faults, n->id))
            continue;
        const enum wk_problem_kind kind = verdict_absence(own, s, waits, n->id, list);

        if (wk_node_refuses(own, n->id, &why))
            json_object_set_new(wk_problem_add(list, WK_PROBLEM_NODE_REFUSES, n->id, 0,
                                               "node %u runs, but its link is refused: %s", n->id,
                                               why.text),
                                "reason", json_string(why.text));
        else if (dial && !*wk_doc_str(dial, "address"))
            wk_problem_add(list, kind, n->id, 0, "node %u does not answer: %s", n->id,
                           wk_doc_str(dial, "reason"));
        else if (dial)
            wk_problem_add(list, kind, n->id, 0, "node %u does not answer at %s: %s", n->id,
                           wk_doc_str(dial, "address"), wk_doc_str(dial, "reason"));
        else
            wk_problem_add(list, kind, n->id, 0, "node %u does not answer", n->id);
    }
}

/* The entry of `waits` with this key is only a notice, but here slots are not served. */
static void verdict_add_election(json_t *list)
{
    json_t *wait = json_pack("{s:s, s:s}", "key", "controller_changes", "text",
                             "some slots are electing a leader");

    wk_problem_set_severity(wk_problem_add_wait(list, wait), WK_SEVERITY_DEGRADED);
    json_decref(wait);
}

/* A slot whose only replica is on this node and in trouble is a problem of the node's storage. */
static void verdict_slots(wkim_node *n, const struct wk_status *s, const json_t *waits,
                          json_t *list)
{
    wkim_slot_info info = { .size = sizeof(info) };
    uint32_t count = 0, first = 0;
    bool starting = false, elects = false;

    for (uint32_t i = 0; i < s->n_nodes; i++)
        starting |= wk_node_is_untried(n, s->nodes[i].id);
    for (uint32_t i = 0; i < s->n_slots; i++) {
        const struct wk_members_place *place = s->slots[i].place;

        if (s->slots[i].leader || (place->n_wanted == 1 && place->wanted[0] == s->node &&
                                   wkim_node_slot(n, i, &info) == WKIM_OK && info.code != WKIM_OK &&
                                   info.code != WKIM_ENOLEADER))
            continue;
        if (wk_node_awaits_election(n, place))
            elects = true;
        else if (count++ == 0)
            first = i;
    }
    starting |= elects && !wk_node_has_served(n);
    if (elects && !starting)
        verdict_add_election(list);
    if (starting && !wk_problem_find(waits, "node_starting", s->node))
        wk_problem_add(list, WK_PROBLEM_NODE_STARTING, s->node, 0,
                       "node %u has just started, and is contacting the other nodes", s->node);
    if (count)
        wk_problem_add(list, verdict_unserved(n, s, waits), 0, count,
                       "slot %u has no leader; in all, %u of %u slots are unavailable", first,
                       count, s->n_slots);
    if (!s->n_slots)
        wk_problem_add(list, WK_PROBLEM_NO_CLUSTER, 0, 0, "this node has not joined a cluster yet");
}

/* No slot is served below the floor, and waiting for an election would not help.  A member that is
 * linked supports the floor, and reports that as soon as the controller has a leader. */
static void verdict_floor(wkim_node *own, const struct wk_status *s, json_t *list)
{
    bool awaits = false;

    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++) {
        struct wkim_error why;

        if (n->linked || n->member->level >= WK_LEVEL_FLOOR)
            continue;
        const bool runs_old_release =
            wk_node_refuses(own, n->id, &why) && strstr(why.text, WK_LEVEL_FLOOR_MANUAL);

        awaits = true;
        wk_problem_add(
            list, runs_old_release ? WK_PROBLEM_FLOOR_AWAITS_RELEASE : WK_PROBLEM_FLOOR_AWAITS_NODE,
            n->id, 0,
            "this node serves nothing until the cluster has risen from feature level %u "
            "to %u, which waits for node %u",
            s->members.level, WK_LEVEL_FLOOR, n->id);
    }
    if (!awaits)
        wk_problem_add(list, WK_PROBLEM_FLOOR_RAISING, 0, 0,
                       "this node serves nothing until the cluster has risen from feature level %u "
                       "to %u",
                       s->members.level, WK_LEVEL_FLOOR);
}

/* A recovery takes the lost nodes off the list, so nothing else would miss them. */
static void verdict_lost_replicas(const struct wk_members *m, json_t *list)
{
    const struct wk_members_replication r = wk_members_replication(m);
    uint32_t lost = 0;

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++)
        lost += wk_members_is_lost(n) && n->weight;
    if (lost && r.per_slot < wk_members_slot_size(m->replicas, r.nodes + lost))
        wk_problem_add(list, WK_PROBLEM_REPLICAS_LOST, 0, lost,
                       "each slot has only %u of %u replicas, because a recovery has given up %u "
                       "%s",
                       r.per_slot, m->replicas, lost, lost == 1 ? "node" : "nodes");
}

static void verdict_versions(const struct wk_status *s, json_t *list)
{
    bool mixed = false;
    const char *seen = "";

    for (uint32_t i = 0; i < s->n_nodes; i++) {
        const char *version = s->nodes[i].app_version;

        mixed |= *seen && *version && strcmp(seen, version) != 0;
        seen = *version ? version : seen;
    }
    if (mixed)
        wk_problem_add(list, WK_PROBLEM_MIXED_VERSIONS, 0, 0, "the nodes run different versions");
}

/* Below the floor, verdict_floor has the problem. */
static void verdict_level(const wkim_node *n, json_t *list)
{
    const uint32_t level = wkim_node_level(n);

    if (level >= WK_LEVEL_FLOOR && level < WK_LEVEL_NEWEST)
        wk_problem_add(list, WK_PROBLEM_UPGRADE_AVAILABLE, 0, level,
                       "the feature level is %u, and new features wait for level %u", level,
                       WK_LEVEL_NEWEST);
}

/* The node reports these entries of `waits` among its own problems. */
static bool verdict_is_own(const json_t *wait)
{
    return wk_problem_is(wait, "node_removed") || wk_problem_is(wait, "other_cluster") ||
           wk_problem_is(wait, "second_cluster") || wk_problem_is(wait, "state_damaged") ||
           wk_problem_is(wait, "replicas_in_trouble");
}

static bool verdict_covers(const wkim_node *n, const struct wk_status *s,
                           const struct wk_survey_faults *faults, const json_t *wait)
{
    const long long id = wk_doc_int(wait, "node");
    const bool silent =
        wk_problem_is(wait, "node_unreachable") || wk_problem_is(wait, "node_silent");

    if ((silent || wk_problem_is(wait, "node_awaited")) && verdict_is_foreign(n, s, id))
        return true;
    return verdict_is_own(wait) || (silent && verdict_is_link_end(faults, id));
}

void wk_check_cluster(wkim_node *n, const struct wk_status *s, json_t *list)
{
    json_t *waits = wk_node_waits_beside(n, s);
    struct wk_survey_faults faults;

    wk_survey_faults(n->cluster, &faults);
    /* A node that hangs, or that the others have shut out, knows nothing about them. */
    if (wk_vitals_wait_ms(n->cluster, WK_RESOURCE_SHARDS, wk_node_now_ms(n)) >= WK_VITALS_HUNG_MS) {
        verdict_add_stall(list, s->node, true);
    } else if (!wk_cluster_is_outdated(n->cluster) && !wk_problem_find(waits, "node_removed", 0)) {
        const bool cut_off =
            wk_survey_is_cut_off(n->cluster) || wk_survey_obstacle(n->cluster, wk_node_now_ms(n));

        if (s->n_slots && s->members.level < WK_LEVEL_FLOOR)
            verdict_floor(n, s, list);
        else if (!faults.n_links || !cut_off) /* else they do have leaders */
            verdict_slots(n, s, waits, list);
        verdict_links(&faults, list);
        verdict_stalls(&faults, list);
        verdict_nodes(n, s, waits, &faults, list);
        verdict_lost_replicas(&s->members, list);
        verdict_versions(s, list);
        verdict_level(n, list);
        wk_check_differences(n, s, list);
        for (size_t i = 0; i < json_array_size(waits); i++)
            if (!verdict_covers(n, s, &faults, json_array_get(waits, i)))
                wk_problem_add_wait(list, json_array_get(waits, i));
    }
    json_decref(waits);
}
