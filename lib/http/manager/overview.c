/* The verdict on the cluster, its reasons and its figures.  Guests can read all of it. */
#include "http/manager/operator.h"

#include <string.h>
#include <sys/resource.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "http/manager/relay.h"
#include "http/manager/respond.h"
#include "http/metrics/history.h"
#include "http/route.h"

#define DISK_CRITICAL_PERCENT 5
#define DISK_LOW_PERCENT 10
#define FILES_HIGH_PERCENT 80
#define ACK_SLOW_MS 500
#define WEBHOOK_LAG_S 60

enum severity { CRITICAL, DEGRADED, NOTICE, SEVERITIES };
static const char *const severity_names[SEVERITIES] = { "critical", "degraded", "notice" };

struct reasons {
    json_t *of[SEVERITIES];
};

void wk_operator_overview_node(struct wk_req *r)
{
    const struct wk_operator *o = wk_operator_of(r);
    struct statvfs disk;
    struct rlimit files = { 0 };
    json_int_t free_percent = 100;
    json_t *named = json_object();
    double values[WK_VALUES];

    wk_history_now(r->thread->http->history, 500, values);
    for (int k = 0; k < WK_VALUES; k++)
        json_object_set_new(named, wk_values[k].name, json_real(values[k]));
    if (statvfs(o->data_dir, &disk) == 0 && disk.f_blocks)
        free_percent = (json_int_t)(disk.f_bavail * 100 / disk.f_blocks);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    wk_respond(r, 200,
               json_pack("{s:b, s:I, s:I, s:I, s:o}", "ready", wk_req_ready(r), "uptime_ms",
                         (json_int_t)(wk_wall_ms() - r->thread->http->start_ms),
                         "disk_free_percent", free_percent, "max_files", (json_int_t)files.rlim_cur,
                         "values", named));
}

/* node 0: the reason is about the whole cluster. */
static void overview_add(struct reasons *to, enum severity severity, const char *key,
                         long long node, long long n, json_t *text_take)
{
    json_array_append_new(to->of[severity],
                          json_pack("{s:s, s:s, s:o, s:o*, s:I}", "key", key, "severity",
                                    severity_names[severity], "text", text_take, "node",
                                    node ? json_integer(node) : NULL, "n", (json_int_t)n));
}

static void overview_judge_report(struct reasons *to, long long id, const json_t *report)
{
    const json_t *values = json_object_get(report, "values");
    const long long disk = wk_doc_int(report, "disk_free_percent");
    const long long max_files = wk_doc_int(report, "max_files");
    const long long files = max_files > 0 ? wk_doc_int(values, "open_files") * 100 / max_files : 0;
    const long long ack = wk_doc_int(values, "ack_p99_ms");
    const long long lag = wk_doc_int(values, "webhook_lag_ms") / 1000;
    const long long dead = wk_doc_int(values, "dead_letters");

    if (!json_is_true(json_object_get(report, "ready")))
        overview_add(to, CRITICAL, "node_not_ready", id, 0,
                     json_sprintf("Node %lld is not ready; its /readyz says why.", id));
    if (disk < DISK_LOW_PERCENT)
        overview_add(to, disk < DISK_CRITICAL_PERCENT ? CRITICAL : DEGRADED, "disk_low", id, disk,
                     json_sprintf("Node %lld has %lld%% of its disk free.", id, disk));
    if (files > FILES_HIGH_PERCENT)
        overview_add(to, DEGRADED, "files_low", id, files,
                     json_sprintf("Node %lld uses %lld%% of its open-file limit.", id, files));
    if (ack > ACK_SLOW_MS)
        overview_add(to, DEGRADED, "acks_slow", id, ack,
                     json_sprintf("Node %lld acknowledges messages in %lld ms (p99).", id, ack));
    if (lag > WEBHOOK_LAG_S)
        overview_add(to, DEGRADED, "webhook_lag", id, lag,
                     json_sprintf("The webhooks of node %lld are %lld s behind.", id, lag));
    if (dead > 0)
        overview_add(to, NOTICE, "dead_letters", id, dead,
                     json_sprintf("Dead letters on node %lld: %lld.", id, dead));
}

static json_t *overview_node(struct reasons *to, const json_t *answer,
                             const struct wk_status *cluster)
{
    const long long id = wk_doc_int(answer, "node_id"), status = wk_doc_int(answer, "status");
    const json_t *body = json_object_get(answer, "body");
    const bool online = wk_status_linked(cluster, (uint64_t)id);

    if (!online)
        overview_add(to, DEGRADED, "node_offline", id, 0,
                     json_sprintf("Node %lld is offline.", id));
    else if (status == 200)
        overview_judge_report(to, id, body);
    else
        overview_add(to, status == 504 ? DEGRADED : NOTICE, "figures_missing", id, 0,
                     json_sprintf("The figures of node %lld are missing (%s).", id,
                                  wk_doc_str(json_object_get(body, "error"), "message")));
    return json_pack("{s:I, s:b, s:O*, s:O*}", "id", (json_int_t)id, "online", online, "uptime_ms",
                     json_object_get(body, "uptime_ms"), "values", json_object_get(body, "values"));
}

/* Returns how many slots have a leader. */
static json_int_t overview_judge_slots(struct reasons *to, const struct wk_status *cluster)
{
    long long without = 0;

    for (size_t i = 0; i < cluster->n_slots; i++)
        without += !cluster->slots[i].leader;
    if (without)
        overview_add(
            to, CRITICAL, "slots_without_leader", 0, without,
            json_sprintf("Slots without a leader: %lld. Their users and channels are unavailable.",
                         without));
    if (!cluster->n_slots)
        overview_add(to, CRITICAL, "no_cluster", 0, 0,
                     json_string("This node has not joined a cluster yet."));
    return (json_int_t)cluster->n_slots - without;
}

static void overview_judge_versions(struct reasons *to, const struct wk_status *cluster)
{
    bool mixed = false, upgradable = cluster->n_nodes > 0;
    const char *seen = "";

    for (size_t i = 0; i < cluster->n_nodes; i++) {
        const char *version = cluster->nodes[i].app_version;

        mixed |= *seen && *version && strcmp(seen, version) != 0;
        seen = *version ? version : seen;
        upgradable &= cluster->nodes[i].member->level > (json_int_t)cluster->members.level;
    }
    if (mixed)
        overview_add(to, NOTICE, "mixed_versions", 0, 0,
                     json_string("The nodes run different versions."));
    if (upgradable)
        overview_add(
            to, NOTICE, "upgrade_available", 0, 0,
            json_string("Every node supports a higher feature level than the cluster uses."));
}

/* Most waits are planned work, or give the cause of another reason. */
static void overview_judge_waits(struct reasons *to, const json_t *waits)
{
    static const char *const faults[] = { "node_sick",     "node_removed",
                                          "state_damaged", "replicas_in_trouble",
                                          "cluster_apart", "node_has_other_data" };
    for (size_t i = 0; i < json_array_size(waits); i++) {
        const json_t *wait = json_array_get(waits, i);
        const char *key = wk_doc_str(wait, "key");
        enum severity severity = NOTICE;

        for (size_t k = 0; k < WK_COUNT(faults); k++)
            if (strcmp(key, faults[k]) == 0)
                severity = CRITICAL;
        json_t *reason = json_deep_copy(wait);

        json_object_set_new(reason, "severity", json_string(severity_names[severity]));
        json_array_append_new(to->of[severity], reason);
    }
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

static void overview_merge(struct wk_req *r, json_t *answers)
{
    const struct wk_status *cluster = r->cluster;
    json_t *waits = wk_node_waits(wk_req_node(r));
    struct reasons reasons = { { json_array(), json_array(), json_array() } };
    json_t *nodes = json_array(), *tiles = json_object(), *sorted = json_array();
    const json_int_t led = overview_judge_slots(&reasons, cluster);
    const char *verdict = "healthy";
    int online = 0;

    for (size_t i = 0; i < json_array_size(answers); i++) {
        json_t *node = overview_node(&reasons, json_array_get(answers, i), cluster);

        online += json_is_true(json_object_get(node, "online"));
        overview_total(tiles, json_object_get(node, "values"));
        json_array_append_new(nodes, node);
    }
    overview_judge_waits(&reasons, waits);
    json_decref(waits);
    overview_judge_versions(&reasons, cluster);
    for (int s = 0; s < SEVERITIES; s++) {
        if (s != NOTICE && !json_array_size(sorted) && json_array_size(reasons.of[s]))
            verdict = severity_names[s];
        json_array_extend(sorted, reasons.of[s]);
        json_decref(reasons.of[s]);
    }
    wk_respond(r, 200,
               json_pack("{s:s, s:o, s:I, s:i, s:i, s:I, s:I, s:o, s:o}", "verdict", verdict,
                         "reasons", sorted, "level", (json_int_t)cluster->members.level,
                         "nodes_total", (int)json_array_size(answers), "nodes_online", online,
                         "slots_total", (json_int_t)cluster->slot_count, "slots_with_leader", led,
                         "tiles", tiles, "nodes", nodes));
}

void wk_operator_overview(struct wk_req *r)
{
    wk_relay_gather(r, "/manager/v1/overview/node", overview_merge);
}
