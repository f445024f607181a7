/* Merges the reports of all nodes into the verdict, for the console and `wkim-server status`. */
#include "http/health/monitor.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "http/metrics/history.h"
#include "http/manager/operator.h"
#include "http/manager/relay.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "node/node.h"
#include "node/peers/replication.h"

#define FORECAST_DAYS_MAX 3650
#define FRESH_MS 500     /* for this long, all callers share one sample */
#define FORGET_MS 120000 /* without a collection, nobody knows whether its problems have lasted */

/* An effect is left out while its cause is listed, for the same node or for the whole cluster. */
static const struct {
    const char *effect, *cause;
} effects[] = {
    { "node_silent", "node_offline" },
    { "node_unreachable", "node_offline" },
    { "node_awaited", "node_offline" },
    { "slot_waits_for_node", "node_offline" },
    { "figures_missing", "node_offline" },
    { "node_sick", "node_offline" },
    { "node_silent", "node_empty" },
    { "node_not_ready", "node_empty" },
    { "figures_missing", "node_empty" },
    { "node_sick", "second_cluster" },
    { "node_sick", "replicas_in_trouble" },
    { "node_sick", "state_damaged" },
    { "replicas_behind", "replicas_in_trouble" },
    { "replicas_behind", "state_damaged" },
    { "replicas_behind", "slots_without_leader" },
    { "replicas_behind", "node_not_ready" },
    { "replicas_behind", "node_removed" },
    { "replicas_behind", "node_stalled" },
    { "replicas_behind", "disk_slow" },
    { "replicas_behind", "link_not_relayed" },
    { "replicas_behind", "no_cluster" },
    { "replicas_behind", "second_cluster" },
    { "disk_filling", "replicas_in_trouble" },
    { "disk_low", "replicas_in_trouble" },
    { "disk_slow", "replicas_in_trouble" },
    { "acks_slow", "replicas_in_trouble" },
    { "acks_slow", "delivery_behind" },
    { "files_low", "connections_refused" },
    { "logins_failing", "replicas_in_trouble" },
    { "logins_failing", "slots_without_leader" },
    { "acks_slow", "slots_without_leader" },
    { "slot_leaderless", "slots_without_leader" },
    { "slots_more", "slots_without_leader" },
    { "controller_changes", "slots_without_leader" },
    { "controller_leaderless", "slots_without_leader" },
    { "node_not_ready", "slots_without_leader" },
    { "node_not_ready", "level_too_low" },
    { "replicas_behind", "level_too_low" },
    { "logins_failing", "level_too_low" },
    { "slot_leaderless", "level_too_low" },
    { "slots_more", "level_too_low" },
    { "controller_changes", "level_too_low" },
    { "node_not_ready", "no_cluster" },
    { "node_not_ready", "node_starting" },
    { "replicas_behind", "node_starting" },
    { "logins_failing", "node_starting" },
    { "node_not_ready", "link_not_relayed" },
    { "controller_leaderless", "link_not_relayed" },
    { "slot_leaderless", "link_not_relayed" },
    { "slots_more", "link_not_relayed" },
    { "controller_changes", "link_not_relayed" },
    { "logins_failing", "link_not_relayed" },
    { "figures_missing", "link_not_relayed" },
    { "node_not_ready", "node_stalled" },
    { "node_offline", "node_stalled" },
    { "figures_missing", "node_stalled" },
};

/* Sound nodes wait for the slots of a slow one, or for a bad link. */
static bool overview_delays_all(const json_t *all)
{
    static const char *const causes[] = { "disk_slow", "node_stalled", "link_down",
                                          "link_not_relayed" };

    for (size_t i = 0; i < json_array_size(all); i++)
        for (size_t k = 0; k < sizeof(causes) / sizeof(causes[0]); k++)
            if (wk_problem_is(json_array_get(all, i), causes[k]))
                return true;
    return false;
}

static bool overview_is_effect(const json_t *problem, const json_t *all)
{
    if (wk_problem_is(problem, "node_duplicate")) /* every peer reports it */
        return problem != wk_problem_find(all, "node_duplicate", wk_doc_int(problem, "node"));
    if ((wk_problem_is(problem, "acks_slow") || wk_problem_is(problem, "logins_failing")) &&
        overview_delays_all(all))
        return true;
    for (size_t i = 0; i < sizeof(effects) / sizeof(effects[0]); i++)
        if (wk_problem_is(problem, effects[i].effect) &&
            (wk_problem_find(all, effects[i].cause, wk_doc_int(problem, "node")) ||
             wk_problem_find(all, effects[i].cause, 0)))
            return true;
    return false;
}

/* A service that stops or starts responds with 503: with a plain text body while it finishes its
 * requests, and otherwise with WKIM_ESTOPPED. */
static bool overview_service_is_down(const json_t *body, const char *message)
{
    return json_is_string(body) || strstr(message, wkim_strerror(WKIM_ESTOPPED)) != NULL;
}

static void overview_judge_answer(const json_t *answer, json_t *list)
{
    const long long id = wk_doc_int(answer, "node_id"), status = wk_doc_int(answer, "status");
    const json_t *body = json_object_get(answer, "body");
    const char *message = wk_doc_str(json_object_get(body, "error"), "message");

    if (status == 503 && overview_service_is_down(body, message)) {
        if (!wk_problem_find(list, "node_offline", id))
            wk_problem_add(list, WK_PROBLEM_NODE_STOPPING, id, 0,
                           "node %lld is stopping or starting", id);
    } else if (status != 200) {
        const enum wk_problem_kind kind = status == 504   ? WK_PROBLEM_NODE_HANGS
                                          : status == 502 ? WK_PROBLEM_REPORT_REFUSED
                                                          : WK_PROBLEM_FIGURES_MISSING;

        wk_problem_add(list, kind, id, 0, "the figures of node %lld are missing (%s)", id,
                       *message ? message : "it is busy");
    } else {
        (void)json_array_extend(list, json_object_get(body, "problems"));
    }
}

/* A node that is no member is not among the answers, so this node always reports directly. */
static json_t *overview_problems(struct wk_monitor *m, const struct wk_status *s,
                                 const json_t *answers)
{
    json_t *all = wk_monitor_cluster(m, s);

    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_int_t id = wk_doc_int(json_array_get(answers, i), "node_id");

        if (id != s->node && wk_status_linked(s, (uint64_t)id))
            overview_judge_answer(json_array_get(answers, i), all);
    }
    wk_check_sign_in_keys(s, answers, all);
    return all;
}

static void overview_remember(struct wk_monitor *m, const json_t *answers, json_t *all)
{
    json_t *copy = json_deep_copy(answers);

    pthread_mutex_lock(&m->lock);
    if (wk_now_ms() - m->collected_ms > FORGET_MS)
        json_array_clear(m->collected);
    m->collected_ms = wk_now_ms();
    wk_problem_track(all, &m->collected, wk_clock_wall_ms(m->http->node->clock));
    json_decref(m->answers);
    m->answers = copy;
    pthread_mutex_unlock(&m->lock);
}

/* The text of a problem with a setting, without its "on node N, ". */
static const char *overview_finding(const json_t *problem)
{
    const char *text = wk_doc_str(problem, "text"), *comma = strstr(text, ", ");

    return comma && wk_doc_int(problem, "node") ? comma + 2 : text;
}

/* Replaces list[first] and its repeats from other nodes by one problem that names all of them. */
static void overview_fold_setting(json_t *list, size_t first)
{
    const json_t *problem = json_array_get(list, first);
    json_int_t since = wk_doc_int(problem, "since_ms");
    bool named[WK_NODE_ID_MAX + 1] = { false };
    struct wk_buf text = WK_BUF_INIT;
    int count = 0;

    for (size_t i = json_array_size(list); i-- > first;) {
        const json_t *other = json_array_get(list, i);

        if (strcmp(overview_finding(other), overview_finding(problem)) != 0)
            continue;
        named[(uint64_t)wk_doc_int(other, "node") % (WK_NODE_ID_MAX + 1)] = true;
        if (wk_doc_int(other, "since_ms") < since)
            since = wk_doc_int(other, "since_ms");
        if (i != first)
            json_array_remove(list, i);
    }
    for (unsigned id = 1; id <= WK_NODE_ID_MAX; id++)
        if (named[id])
            wk_buf_printf(&text, "%s%u, ", count++ ? "" : "on nodes ", id);
    wk_buf_printf(&text, "%s", overview_finding(problem));
    json_t *folded = json_deep_copy(problem);

    json_object_set_new(folded, "since_ms", json_integer(since));
    if (count > 1 && !text.oom) {
        json_object_set_new(folded, "text", wk_doc_text(wk_buf_slice(&text)));
        json_object_set_new(folded, "n", json_integer(count));
        json_object_del(folded, "node");
    }
    json_array_set_new(list, first, folded);
    wk_buf_fini(&text);
}

/* Appends the causes among `all` to `sorted`, the most severe first.  Returns the severity of the
 * worst, which is a notice in a healthy cluster. */
static enum wk_severity overview_sort(const json_t *all, json_t *sorted)
{
    enum wk_severity worst = WK_SEVERITY_NOTICE;

    for (enum wk_severity s = WK_SEVERITY_CRITICAL; s < WK_SEVERITIES; s++) {
        for (size_t i = 0; i < json_array_size(all); i++) {
            json_t *problem = json_array_get(all, i);

            if (!wk_problem_has_severity(problem, s) || overview_is_effect(problem, all))
                continue;
            worst = s < worst ? s : worst;
            json_array_append(sorted, problem);
        }
    }
    return worst;
}

int wk_overview_level(struct wk_monitor *m, const struct wk_status *s, const json_t *answers)
{
    json_t *own = wk_monitor_report(m, s, WK_MONITOR_SAMPLE_AGE_MS), *sorted = json_array();
    json_t *all = overview_problems(m, s, answers);
    const bool complete = json_array_extend(all, json_object_get(own, "problems")) == 0;
    const int level = WK_SEVERITY_NOTICE - (int)overview_sort(all, sorted);

    json_decref(sorted);
    json_decref(all);
    json_decref(own);
    return complete ? level : -1;
}

/* One line on a node's verification and on its disk's days left. */
static json_t *overview_storage_text(const json_t *pass, json_int_t days)
{
    const char *state = json_string_value(json_object_get(pass, "state"));
    const time_t last = (time_t)(wk_doc_int(pass, "last_pass_ms") / 1000);
    char progress[96] = "", verified[48] = "not verified yet";
    struct tm tm;

    if (state && strcmp(state, "running") == 0)
        (void)snprintf(progress, sizeof(progress),
                       "verifying (tables checked: %lld, slots left: %lld), ",
                       (long long)wk_doc_int(pass, "tables_checked"),
                       (long long)wk_doc_int(pass, "slots_left"));
    if (last && gmtime_r(&last, &tm))
        (void)strftime(verified, sizeof(verified), "last verified %F %R UTC", &tm);
    return json_sprintf("%s%s; days of space left: %s%lld", progress, verified,
                        days < FORECAST_DAYS_MAX ? "" : "over ", (long long)days);
}

static json_t *overview_storage(const json_t *answer)
{
    const json_t *body = json_object_get(answer, "body");
    json_t *pass = json_object_get(body, "verification");

    return json_pack("{s:I, s:O*, s:O*, s:o*}", "id", wk_doc_int(answer, "node_id"), "verification",
                     pass, "disk_days_left", json_object_get(body, "disk_days_left"), "text",
                     pass ? overview_storage_text(pass, wk_doc_int(body, "disk_days_left")) : NULL);
}

/* {verdict, ready, reasons}, or NULL after answering.  Takes a new r->cluster, since collecting the
 * answers may have taken seconds. */
static json_t *overview_verdict(struct wk_req *r, const json_t *answers)
{
    struct wk_monitor *m = wk_operator_of(r)->monitor;

    wk_status_free(r->cluster);
    r->cluster = NULL;
    if (!wk_req_cluster(r))
        return NULL;
    json_t *own = wk_monitor_report(m, r->cluster, FRESH_MS), *sorted = json_array();
    json_t *all = overview_problems(m, r->cluster, answers), *out = NULL;

    overview_remember(m, answers, all);
    const bool complete = json_array_extend(all, json_object_get(own, "problems")) == 0;

    for (size_t i = 0; i < json_array_size(all); i++)
        if (wk_problem_is(json_array_get(all, i), "setting_not_used") ||
            wk_problem_is(json_array_get(all, i), "retention_differs") ||
            wk_problem_is(json_array_get(all, i), "retention_paused") ||
            wk_problem_is(json_array_get(all, i), "zone_missing"))
            overview_fold_setting(all, i);
    const enum wk_severity worst = overview_sort(all, sorted);
    const char *verdict = worst == WK_SEVERITY_NOTICE ? "healthy" : wk_severity_names[worst];

    if (complete)
        out = json_pack("{s:s, s:O, s:O}", "verdict", verdict, "ready",
                        json_object_get(own, "ready"), "reasons", sorted);
    if (!out)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    json_decref(sorted);
    json_decref(all);
    json_decref(own);
    return out;
}

static void overview_total(json_t *tiles, const json_t *values)
{
    for (int k = 0; values && k < WK_VALUES; k++) {
        const struct wk_value *v = &wk_values[k];
        const json_t *before = json_object_get(tiles, v->name);
        const double total = json_number_value(before);
        const double own = json_number_value(json_object_get(values, v->name));

        if (v->total == WK_TOTAL_SUM)
            json_object_set_new(tiles, v->name, json_real(total + own));
        else if (!before || (v->total == WK_TOTAL_MAX ? own > total : own < total))
            json_object_set_new(tiles, v->name, json_real(own));
    }
}

static json_t *overview_replication(struct wk_req *r)
{
    uint32_t changing;
    const struct wk_tolerance t =
        wk_node_tolerance(wk_req_node(r), &r->cluster->members, &changing);

    return json_pack("{s:i, s:i}", "survives_nodes", t.nodes, "survives_zones", t.zones);
}

static void overview_merge(struct wk_req *r, json_t *answers)
{
    json_t *out = overview_verdict(r, answers);
    const struct wk_status *s = r->cluster;
    int online = 0, led = 0;

    if (!out)
        return;
    json_t *nodes = json_array(), *tiles = json_object();

    for (uint32_t i = 0; i < s->n_slots; i++)
        led += s->slots[i].leader != 0;
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *body = json_object_get(json_array_get(answers, i), "body");
        const json_int_t id = wk_doc_int(json_array_get(answers, i), "node_id");
        const bool linked = wk_status_linked(s, (uint64_t)id);

        online += linked;
        overview_total(tiles, json_object_get(body, "values"));
        json_array_append_new(nodes, json_pack("{s:I, s:b, s:O*, s:O*}", "id", id, "online", linked,
                                               "uptime_ms", json_object_get(body, "uptime_ms"),
                                               "values", json_object_get(body, "values")));
        json_object_update_new(json_array_get(nodes, i),
                               overview_storage(json_array_get(answers, i)));
    }
    json_object_update_new(out, json_pack("{s:i, s:i, s:i, s:i, s:i, s:o, s:o}", "level",
                                          (int)s->members.level, "nodes_total",
                                          (int)json_array_size(answers), "nodes_online", online,
                                          "slots_total", (int)s->slot_count, "slots_with_leader",
                                          led, "tiles", tiles, "nodes", nodes));
    json_object_set_new(out, "replication", overview_replication(r));
    wk_respond(r, 200, out);
}

void wk_operator_overview_node(struct wk_req *r)
{
    if (!wk_req_cluster(r))
        return;
    json_t *report = wk_monitor_report(wk_operator_of(r)->monitor, r->cluster, FRESH_MS);

    if (r->relayed)
        json_object_set_new(report, "sign_in", wk_node_verifier_report(wk_req_node(r)));
    wk_respond(r, 200, report);
}

void wk_operator_overview(struct wk_req *r)
{
    wk_relay_gather(r, "/manager/v1/overview/node", overview_merge);
}

static void overview_merge_verdict(struct wk_req *r, json_t *answers)
{
    json_t *out = overview_verdict(r, answers);

    if (!out)
        return;
    json_t *nodes = json_array();

    for (size_t i = 0; i < json_array_size(answers); i++)
        json_array_append_new(nodes, overview_storage(json_array_get(answers, i)));
    json_object_set_new(out, "nodes", nodes);
    json_object_set_new(out, "groups_needing_node",
                        json_integer(wk_node_needed_by(wk_req_node(r), &r->cluster->members)));
    wk_respond(r, 200, out);
}

void wk_api_cluster_health(struct wk_req *r)
{
    if (r->relayed && !r->from_program)
        wk_operator_overview_node(r);
    else
        wk_relay_gather(r, NULL, overview_merge_verdict);
}
