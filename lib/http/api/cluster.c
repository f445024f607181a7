/* /cluster: nodes and slots as version 2 shows them, and the page that tells of them. */
#include "http/api/cluster.h"

#include "http/answer.h"
#include "http/decode.h"
#include "http/metrics/figures.h"
#include "http/probe.h"
#include "http/route.h"
#include "http/text.h"

#include <stdlib.h>
#include <string.h>

/* The page is part of the program, as /docs is. */
__asm__(".pushsection .rodata\n"
        "wk_console_page: .incbin \"lib/http/pages/console/index.html\"\n"
        ".byte 0\n"
        ".popsection\n");
extern const char page[] __asm__("wk_console_page");

void wk_api_console(struct wk_req *r)
{
    wk_answer_field(r, "X-Content-Type-Options", "nosniff");
    wk_answer_field(r, "X-Frame-Options", "DENY");
    wk_answer_field(r, "Cache-Control", "no-cache");
    wk_answer_text(r, 200, "text/html; charset=utf-8", page);
}

void wk_api_console_enter(struct wk_req *r)
{
    wk_answer_redirect(r, 301, "/web/");
}

/* The management API of version 2 has more. */
void wk_api_cluster_none(struct wk_req *r)
{
    wk_answer_problem(r, 404, WK_JSON_TYPE, "there is no such route below /cluster, see /docs",
                      NULL);
}

/* ---- what the node says ---------------------------------------------------------------------- */

/* NULL: answered. */
static json_t *cluster_read(struct wk_req *r)
{
    char *text = NULL;
    int rc = wkim_node_cluster(wk_req_node(r), &text);
    json_t *j = rc == WKIM_OK ? json_loads(text, 0, NULL) : NULL;

    wkim_text_free(text);
    if (!j)
        wk_answer_code(r, rc == WKIM_OK ? WKIM_ENOMEM : rc, NULL);
    return j;
}

static void cluster_answer(struct wk_req *r, json_t *take)
{
    char *text = take ? json_dumps(take, JSON_COMPACT) : NULL;

    if (text)
        wk_answer_text(r, 200, WK_JSON_TYPE, text);
    else
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    free(text);
    json_decref(take);
}

void wk_api_cluster_status(struct wk_req *r)
{
    json_t *all = cluster_read(r), *node;
    char warning[WK_PROBE_TEXT];
    size_t i;

    if (!all)
        return;
    json_array_foreach (json_object_get(all, "nodes"), i, node) {
        const json_int_t id = json_integer_value(json_object_get(node, "id"));

        if (wk_probe_verdict(r->thread->http->probe, (uint64_t)id, warning) == 1)
            json_object_set_new(node, "warnings", json_pack("[s]", warning));
    }
    json_object_set_new(all, "ready", json_boolean(wk_req_ready(r)));
    cluster_answer(r, all);
}

static json_int_t cluster_number(const json_t *o, const char *name)
{
    return json_integer_value(json_object_get(o, name));
}

/* Version 2 leaves out what is zero or empty. */
static void cluster_put(json_t *o, const char *name, json_int_t v)
{
    if (v)
        json_object_set_new(o, name, json_integer(v));
}

static void cluster_put_text(json_t *o, const char *name, const char *v, size_t n)
{
    if (n)
        json_object_set_new(o, name, json_stringn(v, n));
}

static void cluster_put_addresses(json_t *o, const json_t *node, const char *cluster,
                                  const char *api)
{
    const char *all = json_string_value(json_object_get(node, "addresses"));
    const char *url = json_string_value(json_object_get(node, "api"));

    json_object_set_new(o, cluster, json_stringn(all, strcspn(all, " ")));
    cluster_put_text(o, api, url, strlen(url));
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static int cluster_joins(const json_t *node)
{
    const char *state = json_string_value(json_object_get(node, "state"));

    return strcmp(state, "joining") == 0 || strcmp(state, "awaited") == 0;
}

static json_t *cluster_node(struct wk_req *r, const json_t *all, const json_t *node, int simple)
{
    const json_int_t id = cluster_number(node, "id");
    const int replica = cluster_number(node, "weight") > 0;
    json_t *o = json_pack("{s:I, s:i, s:i}", "id", id, "role", !replica, "allow_vote", replica);
    struct wk_figures f;
    char uptime[32], warning[WK_PROBE_TEXT];

    cluster_put(o, "is_leader", id == cluster_number(all, "controller"));
    cluster_put_addresses(o, node, "cluster_addr", "api_server_addr");
    cluster_put(o, "online", json_is_true(json_object_get(node, "linked")));
    cluster_put(o, "slot_count", cluster_number(node, "replicas"));
    cluster_put(o, "slot_leader_count", cluster_number(node, "leads"));
    cluster_put(o, "status", cluster_joins(node) ? 2 : 3);
    json_object_set_new(o, "status_format", json_string(cluster_joins(node) ? "加入中" : "已加入"));
    if (simple)
        return o;
    if (wk_probe_verdict(r->thread->http->probe, (uint64_t)id, warning) == 1)
        json_object_set_new(o, "warnings", json_pack("[s]", warning));
    cluster_put(o, "term", cluster_number(all, "term"));
    cluster_put(o, "config_version", cluster_number(all, "version"));
    if (id == cluster_number(all, "node")) {
        wk_figures_read(&f, r->thread->http->start_ms);
        wk_text_uptime(f.uptime_s, uptime);
        json_object_set_new(o, "uptime", json_string(uptime));
    }
    if (json_object_get(node, "app_version"))
        json_object_set(o, "app_version", json_object_get(node, "app_version"));
    cluster_put(o, "level", cluster_number(node, "level"));
    return o;
}

static void cluster_answer_nodes(struct wk_req *r, int simple)
{
    json_t *all = cluster_read(r), *list = json_array(), *node;
    size_t i;

    if (!all) {
        json_decref(list);
        return;
    }
    json_array_foreach (json_object_get(all, "nodes"), i, node)
        json_array_append_new(list, cluster_node(r, all, node, simple));
    json_t *answer =
        json_pack("{s:I, s:o}", "total", (json_int_t)json_array_size(list), "data", list);

    if (!simple)
        cluster_put(answer, "level", cluster_number(all, "level"));
    cluster_answer(r, answer);
    json_decref(all);
}

void wk_api_cluster_nodes(struct wk_req *r)
{
    cluster_answer_nodes(r, 0);
}

void wk_api_cluster_simple_nodes(struct wk_req *r)
{
    cluster_answer_nodes(r, 1);
}

void wk_api_cluster_node(struct wk_req *r)
{
    json_t *all = cluster_read(r), *node, *found = NULL;
    size_t i;

    if (!all)
        return;
    json_array_foreach (json_object_get(all, "nodes"), i, node) {
        if (cluster_number(node, "id") == cluster_number(all, "node"))
            found = node;
    }
    if (found)
        cluster_answer(r, cluster_node(r, all, found, 0));
    else
        wk_answer_error(r, "this node belongs to no cluster yet");
    json_decref(all);
}

/* ---- slots ----------------------------------------------------------------------------------- */

static json_t *cluster_slot(const json_t *slot)
{
    const json_int_t leader = cluster_number(slot, "leader");

    return json_pack("{s:I, s:I, s:I, s:O, s:i, s:I, s:i, s:s}", "id", cluster_number(slot, "id"),
                     "leader_id", leader, "term", cluster_number(slot, "term"), "replicas",
                     json_object_get(slot, "replicas"), "channel_count", 0, "log_index",
                     cluster_number(slot, "committed"), "status", leader == 0, "status_format",
                     leader ? "正常" : "候选中");
}

void wk_api_cluster_allslot(struct wk_req *r)
{
    json_t *all = cluster_read(r), *list = json_array(), *slot;
    size_t i;

    if (!all) {
        json_decref(list);
        return;
    }
    json_array_foreach (json_object_get(all, "slots"), i, slot)
        json_array_append_new(list, cluster_slot(slot));
    cluster_answer(r, json_pack("{s:I, s:o}", "total", (json_int_t)json_array_size(list), "data",
                                list));
    json_decref(all);
}

/* NULL: there is no such slot. */
static json_t *cluster_find_slot(const json_t *all, wkim_slice id)
{
    uint64_t n = UINT64_MAX;

    return wk_text_u64(wk_text_trim(id), &n) ? json_array_get(json_object_get(all, "slots"), n)
                                             : NULL;
}

void wk_api_cluster_slots(struct wk_req *r)
{
    json_t *all = cluster_read(r), *list = json_array();
    wkim_slice ids = wk_req_query(r, "ids"), id;
    int bad = 0;

    while (all && ids.n && !bad) {
        if (!wk_text_split(ids, ',', &id, &ids)) {
            id = ids;
            ids.n = 0;
        }
        const json_t *slot = cluster_find_slot(all, id);

        bad = !slot;
        if (slot)
            json_array_append_new(list, cluster_slot(slot));
    }
    if (bad)
        wk_answer_error(r, "slot not found");
    else if (all)
        cluster_answer(r, json_incref(list));
    json_decref(list);
    json_decref(all);
}

/* One slot of the path, shown by put(). */
static void cluster_answer_slot(struct wk_req *r, json_t *(*put)(const json_t *all,
                                                                 const json_t *slot))
{
    json_t *all = cluster_read(r);

    if (!all)
        return;
    const json_t *slot = cluster_find_slot(all, r->params[0]);

    if (slot)
        cluster_answer(r, put(all, slot));
    else
        wk_answer_error(r, "slot not found");
    json_decref(all);
}

static json_t *cluster_slot_config(const json_t *all, const json_t *slot)
{
    const json_int_t committed = cluster_number(slot, "committed");
    (void)all;

    return json_pack("{s:I, s:I, s:I, s:O, s:I, s:I, s:I}", "id", cluster_number(slot, "id"),
                     "leader_id", cluster_number(slot, "leader"), "term",
                     cluster_number(slot, "term"), "replicas", json_object_get(slot, "replicas"),
                     "log_max_index", committed, "leader_log_max_index", committed,
                     "applied_index", cluster_number(slot, "applied"));
}

void wk_api_cluster_slot_config(struct wk_req *r)
{
    cluster_answer_slot(r, cluster_slot_config);
}

/* How far its log is, a node knows of its own replica only. */
static json_t *cluster_replica(const json_t *all, const json_t *slot, json_int_t id)
{
    json_t *o = json_pack("{s:I, s:I, s:i, s:I}", "replica_id", id, "leader_id",
                          cluster_number(slot, "leader"), "running", 1, "term",
                          cluster_number(slot, "term"));

    if (id == cluster_number(all, "node")) {
        json_object_set_new(o, "last_log_seq", json_integer(cluster_number(slot, "committed")));
        json_object_set_new(o, "committed_index", json_integer(cluster_number(slot, "committed")));
        json_object_set_new(o, "applied_index", json_integer(cluster_number(slot, "applied")));
    }
    return o;
}

static int cluster_is_linked(const json_t *all, json_int_t id)
{
    json_t *node;
    size_t i;

    json_array_foreach (json_object_get(all, "nodes"), i, node) {
        if (cluster_number(node, "id") == id)
            return json_is_true(json_object_get(node, "linked"));
    }
    return 0;
}

json_t *wk_api_slot_replicas(const json_t *all, const json_t *slot)
{
    const json_t *ids = json_object_get(slot, "replicas");
    const size_t n = json_array_size(ids);
    json_t *list = json_array();

    for (size_t i = 0; i < n; i++) {
        const json_int_t id = json_integer_value(json_array_get(ids, i));
        const int leads = id == cluster_number(slot, "leader"), learns = n % 2 == 0 && i == n - 1;

        if (!cluster_is_linked(all, id))
            continue;
        json_t *o = cluster_replica(all, slot, id);

        json_object_set_new(o, "role", json_integer(leads ? 3 : learns ? 4 : 1));
        json_object_set_new(o, "role_format",
                            json_string(leads ? "leader" : learns ? "learner" : "follower"));
        json_array_append_new(list, o);
    }
    return list;
}

void wk_api_cluster_slot_replicas(struct wk_req *r)
{
    cluster_answer_slot(r, wk_api_slot_replicas);
}

/* ---- everything ------------------------------------------------------------------------------ */

static json_t *cluster_info_nodes(const json_t *all)
{
    json_t *list = json_array(), *node;
    size_t i;

    json_array_foreach (json_object_get(all, "nodes"), i, node) {
        json_t *o = json_pack("{s:I, s:b, s:i}", "id", cluster_number(node, "id"), "allowVote",
                              cluster_number(node, "weight") > 0, "status",
                              cluster_joins(node) ? 2 : 3);

        cluster_put_addresses(o, node, "clusterAddr", "apiServerAddr");
        if (json_is_true(json_object_get(node, "linked")))
            json_object_set_new(o, "online", json_true());
        json_array_append_new(list, o);
    }
    return list;
}

static json_t *cluster_info_slots(const json_t *all)
{
    json_t *list = json_array(), *slot;
    size_t i;

    json_array_foreach (json_object_get(all, "slots"), i, slot) {
        json_t *o = json_pack("{s:O}", "replicas", json_object_get(slot, "replicas"));

        cluster_put(o, "id", cluster_number(slot, "id"));
        cluster_put(o, "leader", cluster_number(slot, "leader"));
        cluster_put(o, "term", cluster_number(slot, "term"));
        json_array_append_new(list, o);
    }
    return list;
}

void wk_api_cluster_info(struct wk_req *r)
{
    json_t *all = cluster_read(r);

    if (!all)
        return;
    if (!cluster_number(all, "controller"))
        wk_answer_error(r, "leader not found");
    else
        cluster_answer(r, json_pack("{s:I, s:I, s:I, s:I, s:I, s:o, s:o}", "version",
                                    cluster_number(all, "version"), "slotCount",
                                    cluster_number(all, "slot_count"), "slotReplicaCount",
                                    cluster_number(all, "slot_replicas"), "channelReplicaCount",
                                    cluster_number(all, "slot_replicas"), "term",
                                    cluster_number(all, "term"), "nodes", cluster_info_nodes(all),
                                    "slots", cluster_info_slots(all)));
    json_decref(all);
}

/* ---- changes --------------------------------------------------------------------------------- */

static void cluster_change(struct wk_req *r, int what, uint64_t node, uint64_t slot, uint64_t to)
{
    const int rc = node > UINT32_MAX || slot > UINT32_MAX || to > UINT32_MAX
                       ? WKIM_EINVAL
                       : wkim_node_cluster_change(wk_req_node(r), what, (uint32_t)node,
                                                  (uint32_t)slot, (uint32_t)to, wk_req_queue(r),
                                                  WKIM_TAG(&r->call));

    if (rc == WKIM_EUNSUPPORTED)
        wk_answer_error(r, "this node is alone: with cluster.joinToken others can join it");
    else
        wk_req_call(&r->call, wk_answer_then_ok, rc);
}

static void cluster_change_node(struct wk_req *r, int what)
{
    uint64_t node = 0;

    if (wk_text_u64(r->params[0], &node) && node)
        cluster_change(r, what, node, 0, 0);
    else
        wk_answer_error(r, "node not found");
}

void wk_api_cluster_leave(struct wk_req *r)
{
    cluster_change_node(r, WKIM_CLUSTER_LEAVE);
}

void wk_api_cluster_stay(struct wk_req *r)
{
    cluster_change_node(r, WKIM_CLUSTER_STAY);
}

static void cluster_upgraded(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_answer_failed(c, reply))
        cluster_answer(c->req, json_pack("{s:i, s:I}", "status", 200, "level",
                                         (json_int_t)wkim_node_level(wk_req_node(c->req))));
}

void wk_api_cluster_upgrade(struct wk_req *r)
{
    wk_req_call(&r->call, cluster_upgraded,
                wkim_node_cluster_change(wk_req_node(r), WKIM_CLUSTER_UPGRADE, 0, 0, 0,
                                         wk_req_queue(r), WKIM_TAG(&r->call)));
}

struct remove_body {
    uint64_t force;
};
struct lead_body {
    uint64_t node_id;
};
struct migrate_body {
    uint64_t migrate_from, migrate_to;
};

#define F(body, name, kind) WK_FIELD(struct body, name, kind)
static const struct wk_field remove_fields[] = {F(remove_body, force, U64)};
static const struct wk_field lead_fields[] = {F(lead_body, node_id, U64)};
static const struct wk_field migrate_fields[] = {F(migrate_body, migrate_from, U64),
                                                 F(migrate_body, migrate_to, U64)};
#undef F
WK_BODY(cluster_remove, "clusterRemoveReq", remove_fields);
WK_BODY(cluster_lead, "clusterLeadReq", lead_fields);
WK_BODY(cluster_migrate, "clusterMigrateReq", migrate_fields);

void wk_api_cluster_remove(struct wk_req *r)
{
    struct remove_body b = {0};

    if (wk_decode_object(r, &wk_body_cluster_remove, &b) == WKIM_OK)
        cluster_change_node(r, b.force ? WKIM_CLUSTER_DISCARD : WKIM_CLUSTER_REMOVE);
}

void wk_api_cluster_lead(struct wk_req *r)
{
    struct lead_body b = {0};
    uint64_t slot;

    if (wk_decode_object(r, &wk_body_cluster_lead, &b) != WKIM_OK)
        return;
    if (wk_text_u64(r->params[0], &slot))
        cluster_change(r, WKIM_CLUSTER_LEAD, b.node_id, slot, 0);
    else
        wk_answer_error(r, "slot not found");
}

static int cluster_has_replica(const json_t *slot, uint64_t node)
{
    const json_t *ids = json_object_get(slot, "replicas");

    for (size_t i = 0; i < json_array_size(ids); i++) {
        if ((uint64_t)json_integer_value(json_array_get(ids, i)) == node)
            return 1;
    }
    return 0;
}

/* NULL: it can be done. */
static const char *cluster_refuse_migration(const json_t *slot, const struct migrate_body *b)
{
    if (!slot)
        return "slot not found";
    if (!b->migrate_from || !b->migrate_to)
        return "migrateFrom or migrateTo is 0";
    if (b->migrate_from == b->migrate_to)
        return "migrateFrom is equal to migrateTo";
    if (!cluster_has_replica(slot, b->migrate_from))
        return "MigrateFrom not in replicas";
    if (cluster_has_replica(slot, b->migrate_to) &&
        (uint64_t)cluster_number(slot, "leader") != b->migrate_from)
        return "transition between followers is not supported";
    return NULL;
}

/* As in version 2: to a node without a replica this moves the replica, else the lead. */
void wk_api_cluster_migrate(struct wk_req *r)
{
    struct migrate_body b = {0};

    if (wk_decode_object(r, &wk_body_cluster_migrate, &b) != WKIM_OK)
        return;
    json_t *all = cluster_read(r);

    if (!all)
        return;
    const json_t *slot = cluster_find_slot(all, r->params[0]);
    const char *why = cluster_refuse_migration(slot, &b);
    const uint64_t id = (uint64_t)cluster_number(slot, "id");

    if (why)
        wk_answer_error(r, why);
    else if (cluster_has_replica(slot, b.migrate_to))
        cluster_change(r, WKIM_CLUSTER_LEAD, b.migrate_to, id, 0);
    else
        cluster_change(r, WKIM_CLUSTER_MOVE, b.migrate_from, id, b.migrate_to);
    json_decref(all);
}
