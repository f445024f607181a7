/* A node of 0.9.0 sends no digests of its settings, so they count as unknown.  Two differences are
 * known all the same, and each leaves the cluster more open than this node's file says: that node
 * behaves like this one only with `defaults: 0.7`, and it has no clients.startChats. */
#include "http/health/monitor.h"

#include <string.h>

#include "base/level.h"
#include "config/changes.h"
#include "http/manager/respond.h"
#include "node/node.h"

#define START_CHATS "clients.startChats"

static void behaviour_check_defaults(const json_t *answer, unsigned own_id, json_t *list)
{
    const json_t *behaviour = json_object_get(json_object_get(answer, "body"), "behaviour");
    const long long id = wk_doc_int(answer, "node_id");

    if (!behaviour || strcmp(wk_doc_str(behaviour, WK_CHANGES_KEY), "0.7") == 0)
        return;
    json_t *problem =
        wk_problem_add(list, WK_PROBLEM_BEHAVIOUR_DIFFERS, id, own_id,
                       "the key defaults differs: node %lld has %s, and node %u has 0.7", id,
                       wk_doc_str(behaviour, WK_CHANGES_KEY), own_id);

    json_object_set_new(problem, "subject", json_string(WK_CHANGES_KEY));
}

static void behaviour_check_start_chats(const struct wk_status *s, json_t *list)
{
    const struct wk_members *m = &s->members;

    for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++) {
        if (o->level >= WK_LEVEL_9 || o->id == s->node || !wk_status_linked(s, o->id))
            continue;
        json_t *problem = wk_problem_add(list, WK_PROBLEM_SETTING_DIFFERS, o->id, s->node,
                                         START_CHATS " is false on node %u, but users can reach "
                                                     "strangers through node %u, which runs a "
                                                     "release without that key",
                                         s->node, o->id);

        json_object_set_new(problem, "subject", json_string(START_CHATS));
    }
}

void wk_check_behaviour(const wkim_node *n, const struct wk_status *s, const json_t *answers,
                        json_t *list)
{
    for (size_t i = 0; i < json_array_size(answers); i++)
        behaviour_check_defaults(json_array_get(answers, i), s->node, list);
    if (!wkim_config_int(n->cfg, START_CHATS))
        behaviour_check_start_chats(s, list);
}
