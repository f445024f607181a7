/* /cluster: nodes and slots as version 2 shows them, and the page that tells of them. */
#include "http/api/cluster.h"

#include "base/json.h"
#include "base/mem.h"
#include "http/answer.h"
#include "http/decode.h"
#include "http/metrics/figures.h"
#include "http/probe.h"
#include "http/route.h"
#include "node/recovery/proceed.h"
#include "node/health/ready.h"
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

const struct wk_status *wk_req_cluster(struct wk_req *r)
{
    const int rc = r->cluster ? WKIM_OK : wk_node_status(wk_req_node(r), &r->cluster);

    if (rc != WKIM_OK)
        wk_answer_code(r, rc, NULL);
    return r->cluster;
}

static void cluster_answer(struct wk_req *r, json_t *take)
{
    char *text = wk_json_dup(take);

    if (text)
        wk_answer_text(r, 200, WK_JSON_TYPE, text);
    else
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    wk_free(text);
    json_decref(take);
}

int wk_api_status_document(const struct wk_http *h, json_t **out)
{
    char *text = NULL, warning[WK_PROBE_TEXT];
    const int rc = wkim_node_cluster(h->node, &text);
    size_t i;

    *out = NULL;
    if (rc != WKIM_OK)
        return rc;
    json_t *all = *out = json_loads(text, 0, NULL), *node;

    wkim_text_free(text);
    json_array_foreach (json_object_get(all, "nodes"), i, node) {
        const json_int_t id = json_integer_value(json_object_get(node, "id"));

        if (wk_probe_verdict(h->probe, (uint64_t)id, warning) == 1)
            json_object_set_new(node, "warnings", json_pack("[s]", warning));
    }
    json_object_set_new(all, "ready", json_boolean(wk_node_serves_all(h->node)));
    return all ? WKIM_OK : WKIM_ENOMEM;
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

static void cluster_put_addresses(json_t *o, const struct wk_status_node *node, const char *cluster,
                                  const char *api)
{
    const char *all = node->member->addresses, *url = node->member->api;

    json_object_set_new(o, cluster, json_stringn(all, strcspn(all, " ")));
    cluster_put_text(o, api, url, strlen(url));
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static int cluster_joins(const struct wk_status_node *node)
{
    return node->member->state == WK_MEMBERS_JOINING || node->member->state == WK_MEMBERS_AWAITED;
}

static json_t *cluster_node(struct wk_req *r, const struct wk_status *all,
                            const struct wk_status_node *node, int simple)
{
    const json_int_t id = node->id;
    const int replica = node->member->weight > 0;
    json_t *o = json_pack("{s:I, s:i, s:i}", "id", id, "role", !replica, "allow_vote", replica);
    struct wk_figures f;
    char uptime[32], warning[WK_PROBE_TEXT];

    cluster_put(o, "is_leader", id == all->controller);
    cluster_put_addresses(o, node, "cluster_addr", "api_server_addr");
    cluster_put(o, "online", node->linked);
    cluster_put(o, "slot_count", node->replicas);
    cluster_put(o, "slot_leader_count", node->leads);
    cluster_put(o, "status", cluster_joins(node) ? 2 : 3);
    json_object_set_new(o, "status_format", json_string(cluster_joins(node) ? "加入中" : "已加入"));
    if (simple)
        return o;
    if (wk_probe_verdict(r->thread->http->probe, (uint64_t)id, warning) == 1)
        json_object_set_new(o, "warnings", json_pack("[s]", warning));
    cluster_put(o, "term", (json_int_t)all->term);
    cluster_put(o, "config_version", (json_int_t)all->members.version);
    if (id == all->node) {
        wk_figures_read(&f, r->thread->http->start_ms);
        wk_text_uptime(f.uptime_s, uptime);
        json_object_set_new(o, "uptime", json_string(uptime));
    }
    cluster_put_text(o, "app_version", node->app_version, strlen(node->app_version));
    cluster_put(o, "level", node->member->level);
    return o;
}

static void cluster_answer_nodes(struct wk_req *r, int simple)
{
    const struct wk_status *all = wk_req_cluster(r);

    if (!all)
        return;
    json_t *list = json_array();

    for (uint32_t i = 0; i < all->n_nodes; i++)
        json_array_append_new(list, cluster_node(r, all, &all->nodes[i], simple));
    json_t *answer =
        json_pack("{s:I, s:o}", "total", (json_int_t)json_array_size(list), "data", list);

    if (!simple)
        cluster_put(answer, "level", all->members.level);
    cluster_answer(r, answer);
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
    const struct wk_status *all = wk_req_cluster(r);
    const struct wk_status_node *found = all ? wk_status_node(all, all->node) : NULL;

    if (found)
        cluster_answer(r, cluster_node(r, all, found, 0));
    else if (all)
        wk_answer_error(r, "this node belongs to no cluster yet");
}

/* ---- slots ----------------------------------------------------------------------------------- */

json_t *wk_api_slot_nodes(const struct wk_status_slot *slot)
{
    json_t *ids = json_array();

    for (uint32_t i = 0; i < slot->place->n_wanted; i++)
        json_array_append_new(ids, json_integer(slot->place->wanted[i]));
    return ids;
}

static json_t *cluster_slot(const struct wk_status_slot *slot)
{
    return json_pack("{s:i, s:i, s:I, s:o, s:i, s:I, s:i, s:s}", "id", slot->id, "leader_id",
                     slot->leader, "term", (json_int_t)slot->term, "replicas",
                     wk_api_slot_nodes(slot), "channel_count", 0, "log_index",
                     (json_int_t)slot->committed, "status", slot->leader == 0, "status_format",
                     slot->leader ? "正常" : "候选中");
}

void wk_api_cluster_allslot(struct wk_req *r)
{
    if (!wk_req_cluster(r))
        return;
    json_t *list = json_array();

    for (uint32_t i = 0; i < r->cluster->n_slots; i++)
        json_array_append_new(list, cluster_slot(&r->cluster->slots[i]));
    cluster_answer(r, json_pack("{s:I, s:o}", "total", (json_int_t)json_array_size(list), "data",
                                list));
}

const struct wk_status_slot *wk_req_slot(struct wk_req *r, wkim_slice id)
{
    uint64_t n = UINT64_MAX;

    if (!wk_req_cluster(r))
        return NULL;
    if (wk_text_u64(wk_text_trim(id), &n) && n < r->cluster->n_slots)
        return &r->cluster->slots[n];
    wk_answer_error(r, "slot not found");
    return NULL;
}

void wk_api_cluster_slots(struct wk_req *r)
{
    json_t *list = json_array();
    wkim_slice ids = wk_req_query(r, "ids"), id;

    while (ids.n) {
        if (!wk_text_split(ids, ',', &id, &ids)) {
            id = ids;
            ids.n = 0;
        }
        const struct wk_status_slot *slot = wk_req_slot(r, id);

        if (!slot) {
            json_decref(list);
            return;
        }
        json_array_append_new(list, cluster_slot(slot));
    }
    cluster_answer(r, list);
}

void wk_api_cluster_slot_config(struct wk_req *r)
{
    const struct wk_status_slot *slot = wk_req_slot(r, r->params[0]);

    if (slot)
        cluster_answer(r, json_pack("{s:i, s:i, s:I, s:o, s:I, s:I, s:I}", "id", slot->id,
                                    "leader_id", slot->leader, "term", (json_int_t)slot->term,
                                    "replicas", wk_api_slot_nodes(slot), "log_max_index",
                                    (json_int_t)slot->committed, "leader_log_max_index",
                                    (json_int_t)slot->committed, "applied_index",
                                    (json_int_t)slot->applied));
}

/* How far its log is, a node knows of its own replica only. */
static json_t *cluster_replica(const struct wk_status *all, const struct wk_status_slot *slot,
                               json_int_t id)
{
    json_t *o = json_pack("{s:I, s:i, s:i, s:I}", "replica_id", id, "leader_id", slot->leader,
                          "running", 1, "term", (json_int_t)slot->term);

    if (id == all->node) {
        json_object_set_new(o, "last_log_seq", json_integer((json_int_t)slot->committed));
        json_object_set_new(o, "committed_index", json_integer((json_int_t)slot->committed));
        json_object_set_new(o, "applied_index", json_integer((json_int_t)slot->applied));
    }
    return o;
}

json_t *wk_api_slot_replicas(const struct wk_status *all, const struct wk_status_slot *slot)
{
    const size_t n = slot->place->n_wanted;
    json_t *list = json_array();

    for (size_t i = 0; i < n; i++) {
        const uint16_t id = slot->place->wanted[i];
        const int leads = id == slot->leader, learns = n % 2 == 0 && i == n - 1;

        if (!wk_status_linked(all, id))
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
    const struct wk_status_slot *slot = wk_req_slot(r, r->params[0]);

    if (slot)
        cluster_answer(r, wk_api_slot_replicas(r->cluster, slot));
}

/* ---- everything ------------------------------------------------------------------------------ */

static json_t *cluster_info_nodes(const struct wk_status *all)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < all->n_nodes; i++) {
        const struct wk_status_node *node = &all->nodes[i];
        json_t *o = json_pack("{s:i, s:b, s:i}", "id", node->id, "allowVote",
                              node->member->weight > 0, "status",
                              cluster_joins(node) ? 2 : 3);

        cluster_put_addresses(o, node, "clusterAddr", "apiServerAddr");
        if (node->linked)
            json_object_set_new(o, "online", json_true());
        json_array_append_new(list, o);
    }
    return list;
}

static json_t *cluster_info_slots(const struct wk_status *all)
{
    json_t *list = json_array();

    for (uint32_t i = 0; i < all->n_slots; i++) {
        const struct wk_status_slot *slot = &all->slots[i];
        json_t *o = json_pack("{s:o}", "replicas", wk_api_slot_nodes(slot));

        cluster_put(o, "id", slot->id);
        cluster_put(o, "leader", slot->leader);
        cluster_put(o, "term", (json_int_t)slot->term);
        json_array_append_new(list, o);
    }
    return list;
}

void wk_api_cluster_info(struct wk_req *r)
{
    const struct wk_status *all = wk_req_cluster(r);

    if (!all)
        return;
    if (!all->controller)
        wk_answer_error(r, "leader not found");
    else
        cluster_answer(r, json_pack("{s:I, s:i, s:i, s:i, s:I, s:o, s:o}", "version",
                                    (json_int_t)all->members.version, "slotCount",
                                    all->slot_count, "slotReplicaCount",
                                    all->members.replicas, "channelReplicaCount",
                                    all->members.replicas, "term",
                                    (json_int_t)all->term, "nodes", cluster_info_nodes(all),
                                    "slots", cluster_info_slots(all)));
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
    else if (rc == WKIM_EINVAL && what == WKIM_CLUSTER_REPLICAS)
        wk_answer_error(r, wkim_last_error()->text);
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
    int64_t force;
};
struct lead_body {
    uint64_t node_id;
};
struct replicas_body {
    uint64_t count;
};
struct proceed_body {
    wkim_slice confirm;
};
struct recover_body {
    struct wk_numbers nodes;
    const json_t *confirm, *lossy;
};
struct migrate_body {
    uint64_t migrate_from, migrate_to;
};

#define F(body, name, kind) WK_FIELD(struct body, name, kind)
static const struct wk_field remove_fields[] = {F(remove_body, force, I64)};
static const struct wk_field lead_fields[] = {F(lead_body, node_id, U64)};
static const struct wk_field replicas_fields[] = {F(replicas_body, count, U64)};
static const struct wk_field proceed_fields[] = {F(proceed_body, confirm, STR)};
static const struct wk_field recover_fields[] = {
    F(recover_body, nodes, U32S), F(recover_body, confirm, BOOL), F(recover_body, lossy, BOOL)};
static const struct wk_field migrate_fields[] = {F(migrate_body, migrate_from, U64),
                                                 F(migrate_body, migrate_to, U64)};
#undef F
WK_BODY(cluster_remove, "clusterRemoveReq", remove_fields);
WK_BODY(cluster_lead, "clusterLeadReq", lead_fields);
WK_BODY(cluster_replicas, "clusterReplicasReq", replicas_fields);
WK_BODY(cluster_proceed, "clusterProceedReq", proceed_fields);
WK_BODY(cluster_recover, "clusterRecoverReq", recover_fields);
WK_BODY(cluster_migrate, "clusterMigrateReq", migrate_fields);

void wk_api_cluster_remove(struct wk_req *r)
{
    struct remove_body b = {0};

    if (wk_decode_object(r, &wk_body_cluster_remove, &b) == WKIM_OK)
        cluster_change_node(r, b.force ? WKIM_CLUSTER_DISCARD : WKIM_CLUSTER_REMOVE);
}

void wk_api_cluster_replicas(struct wk_req *r)
{
    struct replicas_body b = {0};

    if (wk_decode_object(r, &wk_body_cluster_replicas, &b) == WKIM_OK)
        cluster_change(r, WKIM_CLUSTER_REPLICAS, 0, 0, b.count < UINT32_MAX ? b.count : UINT32_MAX);
}

void wk_api_cluster_proceed(struct wk_req *r)
{
    struct proceed_body b = {0};
    struct wk_proceeding p;

    if (wk_decode_object(r, &wk_body_cluster_proceed, &b) != WKIM_OK)
        return;
    wk_node_proceed(wk_req_node(r), b.confirm, &p);
    if (!p.action)
        wk_answer_error(r, p.text);
    else if (b.confirm.n && !wk_slice_eq(b.confirm, wk_str(p.action)))
        wk_answer_error(r, "the node does not offer that action now: ask again without confirm");
    else
        cluster_answer(r, json_pack("{s:i, s:s, s:s}", "status", 200, "action", p.action,
                                    "gives_up", p.text));
}

static void cluster_recovered(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) != WKIM_OK) {
        wk_answer_error(c->req, wkim_reply_error(reply));
        return;
    }
    const wkim_slice plan = wkim_reply_json(reply);

    cluster_answer(c->req, json_loadb((const char *)plan.p, plan.n, 0, NULL));
}

void wk_api_cluster_recover(struct wk_req *r)
{
    struct recover_body b = {0};
    uint32_t nodes[WK_MEMBERS_NODES_MAX];

    if (wk_decode_object(r, &wk_body_cluster_recover, &b) != WKIM_OK)
        return;
    if (b.nodes.n > WK_MEMBERS_NODES_MAX) {
        wk_answer_error(r, "nodes: no cluster has so many");
        return;
    }
    for (size_t i = 0; i < b.nodes.n; i++)
        nodes[i] = (uint32_t)b.nodes.u.u64[i];
    const unsigned flags = (json_is_true(b.confirm) ? 0U : WKIM_RECOVER_DRY_RUN) |
                           (json_is_true(b.lossy) ? WKIM_RECOVER_LOSSY : 0U);
    const int rc = wkim_node_recover(wk_req_node(r), nodes, b.nodes.n, flags, wk_req_queue(r),
                                     WKIM_TAG(&r->call));

    if (rc == WKIM_EINVAL || rc == WKIM_EDENIED || rc == WKIM_EUNSUPPORTED)
        wk_answer_error(r, wkim_last_error()->text);
    else
        wk_req_call(&r->call, cluster_recovered, rc);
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

static int cluster_has_replica(const struct wk_status_slot *slot, uint64_t node)
{
    return node <= UINT16_MAX && wk_members_place_has(slot->place, (uint16_t)node);
}

/* NULL: it can be done. */
static const char *cluster_refuse_migration(const struct wk_status_slot *slot,
                                            const struct migrate_body *b)
{
    if (b->migrate_from == b->migrate_to)
        return "migrateFrom is equal to migrateTo";
    if (!cluster_has_replica(slot, b->migrate_from))
        return "MigrateFrom not in replicas";
    if (cluster_has_replica(slot, b->migrate_to) &&
        slot->leader != b->migrate_from)
        return "transition between followers is not supported";
    return NULL;
}

/* As in version 2: to a node without a replica this moves the replica, else the lead. */
void wk_api_cluster_migrate(struct wk_req *r)
{
    struct migrate_body b = {0};

    if (wk_decode_object(r, &wk_body_cluster_migrate, &b) != WKIM_OK)
        return;
    const struct wk_status_slot *slot = wk_req_slot(r, r->params[0]);

    if (!slot)
        return;
    const char *why = cluster_refuse_migration(slot, &b);
    const uint64_t id = slot->id;

    if (why)
        wk_answer_error(r, why);
    else if (cluster_has_replica(slot, b.migrate_to))
        cluster_change(r, WKIM_CLUSTER_LEAD, b.migrate_to, id, 0);
    else
        cluster_change(r, WKIM_CLUSTER_MOVE, b.migrate_from, id, b.migrate_to);
}
