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

/* What the library makes of the server's answers; owned.  NULL after saying why not. */
static json_t *status_judge(const wkim_config *cfg, const json_t *all, const json_t *health)
{
    char *all_text = json_dumps(all, JSON_COMPACT), *health_text = json_dumps(health, JSON_COMPACT);
    char *text = NULL;
    const int dumped = all_text && (health_text || !health);
    const int rc = dumped ? wkim_status_judge(cfg, all_text, health_text, &text) : WKIM_OK;
    json_t *answer = text ? json_loads(text, 0, NULL) : NULL;

    if (!answer)
        fprintf(stderr, "wkim-server: %s\n",
                rc == WKIM_OK ? wkim_strerror(WKIM_ENOMEM) : wkim_last_error()->text);
    wkim_text_free(text);
    free(health_text);
    free(all_text);
    return answer;
}

/* Returns the exit code. */
static int status_print_answer(const json_t *answer)
{
    const int may_stop = json_is_true(json_object_get(answer, "may_stop"));

    if (may_stop)
        printf("this node may be stopped\n");
    else
        printf("do not stop this node: %s\n", status_text(answer, "reason"));
    return !may_stop;
}

int wk_status_print(const wkim_config *cfg, int ok_to_stop)
{
    json_t *all, *item, *health = NULL;
    size_t i, served = 0;

    if (wk_ask(cfg, "/cluster/status", NULL, &all) != 0)
        return 2;
    if (wk_ask(cfg, "/cluster/health", NULL, &health) != 0) {
        json_decref(all);
        return 2;
    }
    json_t *answer = status_judge(cfg, all, health);

    if (!answer) {
        json_decref(health);
        json_decref(all);
        return 2;
    }
    json_array_foreach (json_object_get(all, "slots"), i, item)
        served += status_number(item, "leader") != 0;
    const long long slots = status_number(all, "slot_count");
    const json_t *ready = json_object_get(all, "ready");
    const int fine = json_is_true(json_object_get(answer, "settled"));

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
    printf("verdict: %s\n", status_text(health, "verdict"));
    if (!fine)
        printf("this node %s clients (/health: %s)\n",
               json_is_true(ready) || json_is_true(json_object_get(health, "ready"))
                   ? "still accepts" : "cannot serve", json_is_true(ready) ? "ok" : "error");
    status_print_warnings(json_object_get(all, "nodes"));
    json_array_foreach (json_object_get(all, "warnings"), i, item)
        if (!status_lists(health, json_string_value(item)))
            printf("warning: %s\n", json_string_value(item));
    json_array_foreach (json_object_get(health, "reasons"), i, item)
        status_print_problem(item);
    if (!json_is_true(json_object_get(answer, "fault")))
        status_print_reasons(all, health, slots - (long long)served);
    const int code = ok_to_stop ? status_print_answer(answer) : !fine;

    if (!ok_to_stop && fine && json_array_size(json_object_get(all, "nodes")) > 1 &&
        status_number(health, "groups_needing_node"))
        printf("note: slots stop while this node is down, until they have three replicas\n");
    json_decref(answer);
    json_decref(health);
    json_decref(all);
    return code;
}
