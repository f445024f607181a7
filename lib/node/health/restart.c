/* Decides whether a cluster has settled, and whether one of its nodes may be stopped.
 *
 * Scripts and programs restart the next node as soon as the answer is yes, so it must be the same
 * wherever they ask.  The rule is therefore a function of two documents that every server
 * serves: the status, and the verdict with its problems.  A node builds them for
 * itself, and `wkim-server status` fetches them.  Each problem says in `holds` what it means for a
 * restart (problems.def), so the rule also judges problems that it does not know.
 *
 * A "no" always has a reason, and a "yes" has none. */
#include "node/health/health.h"

#include "base/doc.h"
#include "base/error.h"
#include "base/json.h"

static bool restart_is_fault(const json_t *problem)
{
    const enum wk_holds holds = wk_problem_holds(problem);

    if (holds == WK_HOLDS_PENDING)
        return wk_problem_has_severity(problem, WK_SEVERITY_CRITICAL);
    return holds != WK_HOLDS_NONE;
}

static bool restart_has_fault(const json_t *health)
{
    const json_t *problems = json_object_get(health, "reasons");

    for (size_t i = 0; i < json_array_size(problems); i++)
        if (restart_is_fault(json_array_get(problems, i)))
            return true;
    return false;
}

static bool restart_is_at_rest(const json_t *status)
{
    const json_t *slots = json_object_get(status, "slots");
    json_int_t served = 0;

    for (size_t i = 0; i < json_array_size(slots); i++)
        served += wk_doc_int(json_array_get(slots, i), "leader") != 0;
    return served == wk_doc_int(status, "slot_count") &&
           json_array_size(json_object_get(status, "waits")) == 0 &&
           !json_is_false(json_object_get(status, "ready"));
}

static bool restart_shares(const json_t *problems, const json_t *problem, json_int_t node)
{
    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *other = json_array_get(problems, i);

        if (wk_doc_int(other, "node") == node && wk_problem_is_alike(other, problem))
            return true;
    }
    return false;
}

static bool restart_holds_node(const json_t *problems, const json_t *problem, json_int_t node)
{
    const enum wk_holds holds = wk_problem_holds(problem);
    const bool is_own = wk_doc_int(problem, "node") == node;

    if (holds == WK_HOLDS_UNAFFECTED)
        return !restart_shares(problems, problem, node);
    if (holds == WK_HOLDS_OTHERS || holds == WK_HOLDS_PENDING)
        return !is_own;
    return holds == WK_HOLDS_ALL;
}

/* Why the node that wrote the documents must keep running, or NULL.  Borrowed from `health`. */
static const char *restart_obstacle(const json_t *status, const json_t *health)
{
    const json_t *problems = json_object_get(health, "reasons");

    for (size_t i = 0; i < json_array_size(problems); i++) {
        const json_t *problem = json_array_get(problems, i);

        if (restart_holds_node(problems, problem, wk_doc_int(status, "node")))
            return wk_doc_str(problem, "text");
    }
    const json_t *needing = json_object_get(health, "groups_needing_node");

    if (!needing)
        return "the server does not say which slots need it";
    if (json_integer_value(needing) > 0)
        return "slots would have no majority without it; they need three working replicas";
    return NULL;
}

void wk_restart_judge(const json_t *status, const json_t *health, struct wk_buf *out)
{
    WK_ASSERT(json_is_object(status));
    const bool fault = restart_has_fault(health);
    const bool settled = !fault && restart_is_at_rest(status);
    const char *obstacle = restart_obstacle(status, health);
    json_t *answer = json_pack("{s:I, s:b, s:s, s:b, s:b}", "node", wk_doc_int(status, "node"),
                               "may_stop", obstacle == NULL, "reason", obstacle ? obstacle : "",
                               "settled", settled, "fault", fault);

    wk_json_dump(out, answer, 0);
    json_decref(answer);
}
