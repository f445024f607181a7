/* The problems in one node's view of the cluster. */
#include "http/health/monitor.h"

#include <string.h>

#include "http/manager/respond.h"
#include "node/node.h"

static void verdict_nodes(const struct wk_status *s, const json_t *waits, json_t *list)
{
    for (const struct wk_status_node *n = s->nodes; n < s->nodes + s->n_nodes; n++) {
        const json_t *dial = wk_problem_find(waits, "node_unreachable", n->id);

        if ((n->linked && !wk_problem_find(waits, "node_silent", n->id)) ||
            wk_problem_find(waits, "node_has_other_data", n->id))
            continue;
        if (dial)
            wk_problem_add(list, WK_PROBLEM_NODE_OFFLINE, n->id, 0,
                           "node %u does not answer at %s: %s", n->id, wk_doc_str(dial, "address"),
                           wk_doc_str(dial, "reason"));
        else
            wk_problem_add(list, WK_PROBLEM_NODE_OFFLINE, n->id, 0, "node %u does not answer",
                           n->id);
    }
}

/* A slot whose only replica is on this node and in trouble is a problem of the node's storage. */
static void verdict_slots(wkim_node *n, const struct wk_status *s, json_t *list)
{
    wkim_slot_info info = { .size = sizeof(info) };
    uint32_t count = 0, first = 0;

    for (uint32_t i = 0; i < s->n_slots; i++) {
        const struct wk_members_place *place = s->slots[i].place;

        if (s->slots[i].leader || (place->n_wanted == 1 && place->wanted[0] == s->node &&
                                   wkim_node_slot(n, i, &info) == WKIM_OK && info.code != WKIM_OK &&
                                   info.code != WKIM_ENOLEADER))
            continue;
        if (count++ == 0)
            first = i;
    }
    if (count)
        wk_problem_add(list, WK_PROBLEM_SLOTS_WITHOUT_LEADER, 0, count,
                       "slot %u has no leader; in all, %u of %u slots are unavailable", first,
                       count, s->n_slots);
    if (!s->n_slots)
        wk_problem_add(list, WK_PROBLEM_NO_CLUSTER, 0, 0, "this node has not joined a cluster yet");
}

static void verdict_versions(const struct wk_status *s, json_t *list)
{
    bool mixed = false, upgradable = s->n_nodes > 0;
    const char *seen = "";

    for (uint32_t i = 0; i < s->n_nodes; i++) {
        const char *version = s->nodes[i].app_version;

        mixed |= *seen && *version && strcmp(seen, version) != 0;
        seen = *version ? version : seen;
        upgradable &= s->nodes[i].member->level > s->members.level;
    }
    if (mixed)
        wk_problem_add(list, WK_PROBLEM_MIXED_VERSIONS, 0, 0, "the nodes run different versions");
    if (upgradable)
        wk_problem_add(list, WK_PROBLEM_UPGRADE_AVAILABLE, 0, 0,
                       "every node supports a higher feature level than the cluster uses");
}

void wk_check_cluster(wkim_node *n, const struct wk_status *s, json_t *list)
{
    json_t *waits = wk_node_waits(n);

    /* A node that the others have shut out knows nothing about them. */
    if (!wk_cluster_is_outdated(n->cluster) && !wk_problem_find(waits, "node_removed", 0)) {
        verdict_slots(n, s, list);
        verdict_nodes(s, waits, list);
        verdict_versions(s, list);
        for (size_t i = 0; i < json_array_size(waits); i++)
            if (!wk_check_covers(json_array_get(waits, i)))
                wk_problem_add_wait(list, json_array_get(waits, i));
    }
    json_decref(waits);
}
