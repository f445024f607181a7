/* What the cluster waits for: `wkim-server status` asks the server with this configuration. */
#include "server.h"
#include "replicas.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static long long status_number(const json_t *o, const char *name)
{
    return json_integer_value(json_object_get(o, name));
}

static void status_print_nodes(const json_t *nodes, int zones)
{
    json_t *node;
    size_t i;

    printf("%-6s %-8s %-10s %8s %8s  %-21s  %s\n", "node", "state", "answers", "replicas", "leads",
           "address", zones ? "version  zone" : "version");
    json_array_foreach (nodes, i, node) {
        const char *version = json_string_value(json_object_get(node, "app_version"));

        printf("%-6lld %-8s %-10s %8lld %8lld  %-21s  %-*s%s\n", status_number(node, "id"),
               json_string_value(json_object_get(node, "state")),
               json_is_true(json_object_get(node, "linked")) ? "yes" : "no",
               status_number(node, "replicas"), status_number(node, "leads"),
               json_string_value(json_object_get(node, "addresses")), zones ? 9 : 0,
               version ? version : "?",
               zones ? json_string_value(json_object_get(node, "zone")) : "");
    }
}

static void status_print_level(const json_t *all)
{
    const long long level = status_number(all, "level");
    int can_rise = 1;
    json_t *node;
    size_t i;

    json_array_foreach (json_object_get(all, "nodes"), i, node)
        can_rise &= status_number(node, "level") > level;
    if (level)
        printf("feature level %lld%s\n", level,
               can_rise ? "; `wkim-server upgrade` enables the newer features" : "");
}

static void status_print_warnings(const json_t *nodes)
{
    json_t *node, *warning;
    size_t i, k;

    json_array_foreach (nodes, i, node) {
        json_array_foreach (json_object_get(node, "warnings"), k, warning)
            printf("warning: %s\n", json_string_value(warning));
    }
}

static const char *status_text(const json_t *o, const char *name)
{
    const char *text = json_string_value(json_object_get(o, name));

    return text ? text : "";
}

/* Scripts restart the next node once the exit code is 0.  So a problem counts only if it is an
 * outage, or if the loss of a node would make it worse.  The others change the verdict alone. */
static int status_forbids_restart(const json_t *problem)
{
    static const char *const degraded[] = {
        "node_offline", "figures_missing", "controller_leaderless", "disk_slow", "node_duplicate",
        "acks_slow", "delivery_behind", "connections_refused", "logins_failing", "node_starting",
        "link_down", "node_stalled", "replicas_behind", "join_token_differs",
    };
    const char *key = status_text(problem, "key"), *severity = status_text(problem, "severity");

    if (strcmp(severity, "critical") == 0)
        return strcmp(key, "disk_low") != 0;
    for (size_t i = 0; i < sizeof(degraded) / sizeof(degraded[0]); i++)
        if (strcmp(key, degraded[i]) == 0)
            return strcmp(severity, "degraded") == 0;
    return 0;
}

static int status_is_of_a_feature(const json_t *problem)
{
    const char *key = status_text(problem, "key");

    return strcmp(status_text(problem, "severity"), "notice") != 0 &&
           (strcmp(key, "webhook_lag") == 0 || strcmp(key, "jwks_unavailable") == 0 ||
            strcmp(key, "search_index_stopped") == 0);
}

static int status_has_fault(const wkim_config *cfg, const json_t *health)
{
    const int strict = wkim_config_int(cfg, "compat.strictStatus") != 0;
    json_t *problem;
    size_t i;

    json_array_foreach (json_object_get(health, "reasons"), i, problem)
        if (status_forbids_restart(problem) || (strict && status_is_of_a_feature(problem)))
            return 1;
    return 0;
}

static int status_lists(const json_t *health, const char *text)
{
    json_t *problem;
    size_t i;

    json_array_foreach (json_object_get(health, "reasons"), i, problem)
        if (strstr(status_text(problem, "text"), text))
            return 1;
    return 0;
}

static void status_print_problem(const json_t *problem)
{
    const time_t since = (time_t)(status_number(problem, "since_ms") / 1000);
    char date[32];
    struct tm tm;

    printf("- %s", status_text(problem, "text"));
    if (since && gmtime_r(&since, &tm) && strftime(date, sizeof(date), "%F %T UTC", &tm))
        printf(" (%s since %s)", status_text(problem, "severity"), date);
    if (*status_text(problem, "advice"))
        printf("\n  %s See %s", status_text(problem, "advice"), status_text(problem, "manual"));
    printf("\n");
}

/* The verdict is a second answer of the server, and may no longer have the reason. */
static void status_print_reasons(const json_t *all, const json_t *health, long long unserved)
{
    json_t *wait;
    size_t i;

    json_array_foreach (json_object_get(all, "waits"), i, wait)
        if (health && !status_lists(health, status_text(wait, "text")))
            status_print_problem(wait);
    if (unserved)
        printf("- this node knows no leader for %lld slots yet\n", unserved);
    else if (json_is_false(json_object_get(all, "ready")))
        printf("- this node does not serve all slots yet\n");
}

/* A node's own trouble is no reason to keep it running, unless it could not come back. */
static int status_keeps_running(const json_t *problem, long long self)
{
    const char *key = status_text(problem, "key");
    const int is_change = !*status_text(problem, "advice");

    if (status_number(problem, "node") != self)
        return is_change || status_forbids_restart(problem);
    return strcmp(key, "certificate_expired") == 0 || strcmp(key, "join_token_differs") == 0 ||
           strcmp(key, "node_duplicate") == 0 || strcmp(key, "node_starting") == 0;
}

/* Servers before release 0.7 only tell whether the cluster survives the loss of any node.
 * Those before 0.3 only list the replicas, which all work once the cluster has settled. */
static int status_judge_stop(const json_t *all, const json_t *health, int fine)
{
    const json_t *needed = json_object_get(health, "groups_needing_node");
    const json_t *replication = json_object_get(all, "replication");
    int is_fragile = replication && !status_number(replication, "survives_nodes");
    const char *why = NULL;
    json_t *problem, *slot;
    size_t i;

    json_array_foreach (json_object_get(all, "slots"), i, slot)
        is_fragile |= json_array_size(json_object_get(slot, "replicas")) < 3;
    json_array_foreach (json_object_get(health, "reasons"), i, problem)
        if (!why && status_keeps_running(problem, status_number(all, "node")))
            why = status_text(problem, "text");
    if (!why && !needed && !fine)
        why = "the cluster has not settled";
    if (!why && (needed ? json_integer_value(needed) > 0 : is_fragile))
        why = "slots would have no majority without it; they need three working replicas";
    printf("%s%s\n", why ? "do not stop this node: " : "this node may be stopped", why ? why : "");
    return why != NULL;
}

int wk_status_print(const wkim_config *cfg, int ok_to_stop)
{
    json_t *all, *item, *health = NULL;
    size_t i, served = 0;

    if (wk_ask(cfg, "/cluster/status", NULL, &all) != 0)
        return 2;
    /* Servers before release 0.3, which added `replication`, give no verdict here. */
    if (json_object_get(all, "replication") && wk_ask(cfg, "/cluster/health", NULL, &health) != 0) {
        json_decref(all);
        return 2;
    }
    json_array_foreach (json_object_get(all, "slots"), i, item)
        served += status_number(item, "leader") != 0;
    const json_t *waits = json_object_get(all, "waits");
    const long long slots = status_number(all, "slot_count");
    const json_t *ready = json_object_get(all, "ready"); /* release 0.1 does not report it */
    const int has_fault = status_has_fault(cfg, health);
    const int fine = json_array_size(waits) == 0 && (long long)served == slots &&
                     !json_is_false(ready) && !has_fault;

    const long long leader = status_number(all, "controller");
    char who[32] = "no node";

    if (leader)
        snprintf(who, sizeof(who), "node %lld", leader);
    printf("%zu of %lld slots are served, %s leads the cluster\n", served, slots, who);
    status_print_nodes(json_object_get(all, "nodes"),
                       status_number(json_object_get(all, "replication"), "zones") > 0);
    wk_replicas_print(all);
    json_array_foreach (json_object_get(health, "nodes"), i, item)
        if (*status_text(item, "text"))
            printf("storage of %lld: %s\n", status_number(item, "id"), status_text(item, "text"));
    status_print_level(all);
    if (health)
        printf("verdict: %s\n", status_text(health, "verdict"));
    if (ready && !fine)
        printf("this node %s clients (/health: %s)\n",
               json_is_true(ready) || json_is_true(json_object_get(health, "ready"))
                   ? "still accepts" : "cannot serve", json_is_true(ready) ? "ok" : "error");
    status_print_warnings(json_object_get(all, "nodes"));
    json_array_foreach (json_object_get(all, "warnings"), i, item)
        if (!status_lists(health, json_string_value(item)))
            printf("warning: %s\n", json_string_value(item));
    json_array_foreach (health ? json_object_get(health, "reasons") : waits, i, item)
        status_print_problem(item);
    if (!has_fault)
        status_print_reasons(all, health, slots - (long long)served);
    const int code = ok_to_stop ? status_judge_stop(all, health, fine) : !fine;

    if (!ok_to_stop && fine && json_array_size(json_object_get(all, "nodes")) > 1 &&
        status_number(health, "groups_needing_node"))
        printf("note: slots stop while this node is down, until they have three replicas\n");
    json_decref(health);
    json_decref(all);
    return code;
}
