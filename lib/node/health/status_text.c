/* The report of `wkim-server status`.  Like restart.c, it reads only the bodies of GET
 * /cluster/status and /cluster/health, so it also describes servers of the previous release. */
#include "node/health/health.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/doc.h"

static void text_add_nodes(struct wk_buf *out, const json_t *nodes, bool zones)
{
    json_t *node;
    size_t i;

    wk_buf_printf(out, "%-6s %-8s %-10s %8s %8s  %-21s  %s\n", "node", "state", "answers",
                  "replicas", "leads", "address", zones ? "version  zone" : "version");
    json_array_foreach(nodes, i, node)
    {
        const char *version = json_string_value(json_object_get(node, "app_version"));

        wk_buf_printf(
            out, "%-6lld %-8s %-10s %8lld %8lld  %-21s  %-*s%s\n", wk_doc_int(node, "id"),
            wk_doc_str(node, "state"), json_is_true(json_object_get(node, "linked")) ? "yes" : "no",
            wk_doc_int(node, "replicas"), wk_doc_int(node, "leads"), wk_doc_str(node, "addresses"),
            zones ? 9 : 0, version ? version : "?", zones ? wk_doc_str(node, "zone") : "");
    }
}

static void text_add_level(struct wk_buf *out, const json_t *all)
{
    const long long level = wk_doc_int(all, "level");
    bool can_rise = true;
    json_t *node;
    size_t i;

    json_array_foreach(json_object_get(all, "nodes"), i, node) can_rise &=
        wk_doc_int(node, "level") > level;
    if (level)
        wk_buf_printf(out, "feature level %lld%s\n", level,
                      can_rise ? "; `wkim-server upgrade` enables the newer features" : "");
}

static void text_add_warnings(struct wk_buf *out, const json_t *nodes)
{
    json_t *node, *warning;
    size_t i, k;

    json_array_foreach(nodes, i, node)
    {
        json_array_foreach(json_object_get(node, "warnings"), k, warning)
            wk_buf_printf(out, "warning: %s\n", json_string_value(warning));
    }
}

static bool text_lists(const json_t *health, const char *text)
{
    json_t *problem;
    size_t i;

    json_array_foreach(json_object_get(health, "reasons"), i,
                       problem) if (strstr(wk_doc_str(problem, "text"), text)) return true;
    return false;
}

static void text_add_problem(struct wk_buf *out, const json_t *problem)
{
    const time_t since = (time_t)(wk_doc_int(problem, "since_ms") / 1000);
    char date[32];
    struct tm tm;

    wk_buf_printf(out, "- %s", wk_doc_str(problem, "text"));
    if (since && gmtime_r(&since, &tm) && strftime(date, sizeof(date), "%F %T UTC", &tm))
        wk_buf_printf(out, " (%s since %s)", wk_doc_str(problem, "severity"), date);
    if (*wk_doc_str(problem, "advice"))
        wk_buf_printf(out, "\n  %s See %s", wk_doc_str(problem, "advice"),
                      wk_doc_str(problem, "manual"));
    wk_buf_printf(out, "\n");
}

/* The verdict is a second answer of the server, and may no longer have the reason. */
static void text_add_reasons(struct wk_buf *out, const json_t *all, const json_t *health,
                             long long unserved)
{
    json_t *wait;
    size_t i;

    json_array_foreach(json_object_get(all, "waits"), i,
                       wait) if (health && !text_lists(health, wk_doc_str(wait, "text")))
        text_add_problem(out, wait);
    if (unserved)
        wk_buf_printf(out, "- this node knows no leader for %lld slots yet\n", unserved);
    else if (json_is_false(json_object_get(all, "ready")))
        wk_buf_printf(out, "- this node does not serve all slots yet\n");
}

static long long text_served(const json_t *all)
{
    long long served = 0;
    json_t *slot;
    size_t i;

    json_array_foreach(json_object_get(all, "slots"), i, slot) served +=
        wk_doc_int(slot, "leader") != 0;
    return served;
}

static void text_add_overview(struct wk_buf *out, const json_t *all)
{
    const long long leader = wk_doc_int(all, "controller");
    char who[32] = "no node";

    if (leader)
        (void)snprintf(who, sizeof(who), "node %lld", leader);
    wk_buf_printf(out, "%lld of %lld slots are served, %s leads the cluster\n", text_served(all),
                  wk_doc_int(all, "slot_count"), who);
    text_add_nodes(out, json_object_get(all, "nodes"),
                   wk_doc_int(json_object_get(all, "replication"), "zones") > 0);
}

static void text_add_findings(struct wk_buf *out, const json_t *all, const json_t *health,
                              const json_t *answer)
{
    const bool serves_all = wk_doc_flag(all, "ready");
    const bool accepts = serves_all || wk_doc_flag(health, "ready");
    json_t *item;
    size_t i;

    json_array_foreach(json_object_get(health, "nodes"), i, item) if (*wk_doc_str(item, "text"))
        wk_buf_printf(out, "storage of %lld: %s\n", wk_doc_int(item, "id"),
                      wk_doc_str(item, "text"));
    text_add_level(out, all);
    wk_buf_printf(out, "verdict: %s\n", wk_doc_str(health, "verdict"));
    if (!wk_doc_flag(answer, "settled"))
        wk_buf_printf(out, "this node %s clients (/health: %s)\n",
                      accepts ? "still accepts" : "cannot serve", serves_all ? "ok" : "error");
    text_add_warnings(out, json_object_get(all, "nodes"));
    json_array_foreach(json_object_get(all, "warnings"), i,
                       item) if (json_is_string(item) &&
                                 !text_lists(health, json_string_value(item)))
        wk_buf_printf(out, "warning: %s\n", json_string_value(item));
    json_array_foreach(json_object_get(health, "reasons"), i, item) text_add_problem(out, item);
    /* After a wait that has timed out, the command lists them last. */
    if (!wk_doc_flag(answer, "fault") && !json_object_get(all, "at_rest"))
        text_add_reasons(out, all, health, wk_doc_int(all, "slot_count") - text_served(all));
}

static bool text_set(json_t *answer, const char *name, struct wk_buf *text_take)
{
    const bool is_set =
        !text_take->oom &&
        json_object_set_new(answer, name, wk_doc_text(wk_buf_slice(text_take))) == 0;

    wk_buf_fini(text_take);
    return is_set;
}

bool wk_status_describe(const json_t *status, const json_t *health, json_t *answer)
{
    struct wk_buf overview = WK_BUF_INIT, findings = WK_BUF_INIT;

    text_add_overview(&overview, status);
    text_add_findings(&findings, status, health, answer);
    const bool has_overview = text_set(answer, "overview", &overview);

    return text_set(answer, "findings", &findings) && has_overview;
}
