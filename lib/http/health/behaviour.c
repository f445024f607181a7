/* Nodes whose `compat` differs treat the same request differently, depending on which of them a
 * proxy picks.  So each node reports what that key selects, and the overview names those that
 * differ from the largest group.  Only effects are compared: a preset equals the list of its
 * switches, and a switch that one of two releases lacks is no difference.  A node of 0.9.0 behaves
 * like this one only if it reports `defaults: 0.7`.  Nodes of 0.5.0 and earlier report nothing. */
#include "http/health/monitor.h"

#include <string.h>

#include "config/changes.h"
#include "http/manager/respond.h"

/* NULL if that node has reported none. */
static const json_t *behaviour_of(const json_t *answers, size_t i)
{
    return json_object_get(json_object_get(json_array_get(answers, i), "body"), "behaviour");
}

static bool behaviour_same_defaults(const json_t *a, const json_t *b)
{
    return strcmp(wk_doc_str(a, WK_CHANGES_KEY), wk_doc_str(b, WK_CHANGES_KEY)) == 0;
}

/* The first switch that both know and only one has on, or NULL. */
static const char *behaviour_other_switch(const json_t *a, const json_t *b)
{
    const char *name;
    json_t *on;

    json_object_foreach(json_object_get(a, "switches"), name, on)
    {
        const json_t *other = json_object_get(json_object_get(b, "switches"), name);

        if (other && !json_equal(on, other))
            return name;
    }
    return NULL;
}

/* The index of the first answer with which the most nodes agree. */
static size_t behaviour_usual(const json_t *answers)
{
    const size_t n = json_array_size(answers);
    size_t usual = 0, most = 0;

    for (size_t i = 0; i < n && 2 * most <= n; i++) {
        const json_t *a = behaviour_of(answers, i);
        size_t agreeing = 0;

        for (size_t k = 0; a && k < n; k++) {
            const json_t *b = behaviour_of(answers, k);

            agreeing += b && behaviour_same_defaults(a, b) && !behaviour_other_switch(a, b);
        }
        if (agreeing > most) {
            most = agreeing;
            usual = i;
        }
    }
    return usual;
}

static bool behaviour_confines(const json_t *answers, size_t i)
{
    return json_is_false(json_object_get(behaviour_of(answers, i), "start_chats"));
}

/* One node that lets users start chats undoes the rule, however many others have it. */
static void behaviour_check_start_chats(const json_t *answers, json_t *list)
{
    long long strict_id = 0;

    for (size_t i = 0; !strict_id && i < json_array_size(answers); i++) {
        if (behaviour_confines(answers, i))
            strict_id = wk_doc_int(json_array_get(answers, i), "node_id");
    }
    for (size_t i = 0; strict_id && i < json_array_size(answers); i++) {
        const long long id = wk_doc_int(json_array_get(answers, i), "node_id");
        const json_t *own = behaviour_of(answers, i);

        if (own && !behaviour_confines(answers, i))
            wk_problem_add(list, WK_PROBLEM_START_CHATS_DIFFERS, id, strict_id,
                           "clients.startChats is false on node %lld, but users can reach "
                           "strangers through node %lld, which %s",
                           strict_id, id,
                           json_object_get(own, "start_chats") ? "has it true"
                                                               : "runs a release without that key");
    }
}

void wk_check_behaviour(const json_t *answers, json_t *list)
{
    const size_t index = behaviour_usual(answers);
    const json_t *usual = behaviour_of(answers, index);
    const long long usual_id = wk_doc_int(json_array_get(answers, index), "node_id");

    for (size_t i = 0; i < json_array_size(answers); i++) {
        const long long id = wk_doc_int(json_array_get(answers, i), "node_id");
        const json_t *own = behaviour_of(answers, i);
        const char *name = behaviour_other_switch(own, usual);
        const bool on =
            name && json_is_true(json_object_get(json_object_get(own, "switches"), name));
        json_t *problem = NULL;

        if (own && !behaviour_same_defaults(own, usual)) {
            name = WK_CHANGES_KEY;
            problem = wk_problem_add(list, WK_PROBLEM_BEHAVIOUR_DIFFERS, id, usual_id,
                                     "the key defaults differs: node %lld has %s, and node %lld "
                                     "has %s",
                                     id, wk_doc_str(own, name), usual_id, wk_doc_str(usual, name));
        } else if (name) {
            problem = wk_problem_add(list, WK_PROBLEM_BEHAVIOUR_DIFFERS, id, usual_id,
                                     "the key compat differs: node %lld has %s %s, and node %lld "
                                     "has it %s",
                                     id, name, on ? "on" : "off", usual_id, on ? "off" : "on");
        }
        if (problem)
            json_object_set_new(problem, "subject", json_string(name));
    }
    behaviour_check_start_chats(answers, list);
}
