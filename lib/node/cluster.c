/* The cluster as this node sees it, for people and tools.  A node alone is a cluster of one. */
#include "node/cluster.h"
#include <stdio.h>
#include "base/json_write.h"
#include "control/control.h"
#include "link/link.h"
#include "members/note.h"
#include "node/discovery.h"
#include "node/data.h"
#include "node/health/notes.h"
#include "node/recovery/given_up.h"
#include "node/peers/level.h"
#include "node/links.h"
#include "node/recovery/proceed.h"
#include "node/recovery/recovery_advice.h"
#include "node/peers/relay.h"
#include "node/recovery/refusals.h"
#include "node/peers/replication.h"
#include "node/reply.h"
#include "node/peers/second_cluster.h"

/* As if it had founded a cluster with all slots. */
static int cluster_of_one(const struct wkim_node *n, struct wk_members *out)
{
    struct wk_members_node self = { 0 };
    struct wk_buf b = WK_BUF_INIT;

    wk_node_links_self(n, &self);
    self.uuid[0] = 1;
    self.weight = 1;
    const struct wk_members_command c = { .op = WK_MEMBERS_FOUND,
                                          .holds = true,
                                          .cluster = { 1 },
                                          .n_slots = wk_cluster_slot_count(n->cluster),
                                          .replicas = 1,
                                          .level = wkim_node_level(n),
                                          .nodes = &self,
                                          .n_nodes = 1 };

    wk_members_init(out);
    wk_members_command(&b, &c);
    const int rc = b.oom ? WKIM_ENOMEM : wk_members_apply(out, wk_buf_slice(&b), NULL);
    wk_buf_fini(&b);
    return rc;
}

/* In front of the next element of the list that `out` ends with. */
static const char *cluster_comma(const struct wk_buf *out)
{
    return out->p[out->n - 1] == '[' ? "" : ",";
}

/* Whom this node cannot reach, where and why. */
static void cluster_unreachable(const struct wkim_node *n, const struct wk_members *m,
                                struct wk_buf *out)
{
    struct wk_link_status s;

    for (uint16_t id = 1; id < WK_NODES_MAX; id++) {
        if (id == n->set.node_id || !wk_links_status(n->links, id, &s) || s.up ||
            !wk_node_expects(n, m, id))
            continue;
        if (s.refusal.stands) { /* a later dial may have met another address, or a restart */
            s.why = s.refusal.why;
            memcpy(s.address, s.refusal.address, sizeof(s.address));
        }
        if (s.why.code == WKIM_OK)
            continue;
        wk_buf_printf(out, "%s", cluster_comma(out));
        wk_buf_printf(out, "{\"key\":\"node_unreachable\",\"node\":%u,\"address\":\"%s\"", id,
                      s.address);
        wk_buf_printf(out, ",\"reason\":\"");
        wk_json_escape(out, wk_str(s.why.text));
        wk_buf_printf(out, "\",\"text\":\"waits for node %u at %s: ", id, s.address);
        wk_json_escape(out, wk_str(s.why.text));
        if (wk_members_founded(m) && !wk_members_node(m, id))
            wk_buf_printf(out, ".  It is no member: if it is gone for good, take it out of "
                               "cluster.initNodes and restart this node");
        wk_buf_printf(out, "\"}");
    }
}

static void cluster_note(const struct wk_note *note, struct wk_buf *out)
{
    if (out->oom)
        return;
    wk_buf_printf(out, "%s", cluster_comma(out));
    wk_note_json(out, note);
}

/* Nodes of cluster.initNodes that answer and are no members, and nodes of another cluster. */
static void cluster_listed(const struct wkim_node *n, const struct wk_members *m,
                           struct wk_buf *out)
{
    const struct wk_note other = wk_second_cluster_note(n, m);
    uint16_t id;

    for (uint32_t i = 0; wk_members_founded(m) && (id = wk_node_listed(n, i)); i++)
        if (!wk_members_node(m, id) && id < WK_NODES_MAX && wk_cluster_linked(n->cluster, id))
            cluster_note(&(struct wk_note){ .kind = WK_NOTE_NODE_AWAITED, .node = id }, out);
    if (!other.n_nodes || out->oom)
        return;
    wk_buf_printf(out, "%s", cluster_comma(out));
    wk_second_cluster_json(out, n, m, &other);
}

static void cluster_sick(const struct wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        const enum wk_health health =
            wk_cluster_health(n->cluster, m->nodes[i].id, wk_node_now_ms(n));
        if (health != WK_HEALTH_WELL)
            wk_buf_printf(out, "%s{\"key\":\"node_sick\",\"node\":%u,\"text\":\"the storage of "
                               "node %u %s: its own status says how\"}",
                          cluster_comma(out), m->nodes[i].id, m->nodes[i].id,
                          health == WK_HEALTH_DAMAGED ? "is damaged" : "fails");
    }
}

/* Until it belongs to a cluster the node needs them; a seed of another cluster is always wrong. */
static void cluster_seeds(const struct wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    struct wk_link_sought s;

    for (uint32_t i = 0; wk_links_sought(n->links, i, &s); i++) {
        if (s.node || s.why.code == WKIM_OK || !*s.address ||
            ((!s.foreign || s.discovered) && wk_members_node(m, (uint16_t)n->set.node_id)))
            continue;
        wk_buf_printf(out, "%s", cluster_comma(out));
        wk_buf_printf(out, "{\"key\":\"seed_unreachable\",\"address\":\"%s\",\"reason\":\"",
                      s.address);
        wk_json_escape(out, wk_str(s.why.text));
        wk_buf_printf(out, "\",\"text\":\"%s %s: ", s.discovered ? "discovered" : "cluster.seed",
                      s.address);
        wk_json_escape(out, wk_str(s.why.text));
        wk_buf_printf(out, "\"}");
    }
}

/* A member only warns of these (wkim_node_discovery_info). */
static void cluster_providers(struct wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    wkim_discovery_info p = { .size = sizeof(p) };

    for (uint32_t i = 0; wkim_node_discovery_info(n, i, &p) == WKIM_OK; i++) {
        if (!p.stale || wk_members_founded(m))
            continue;
        wk_buf_printf(out, "%s{\"key\":\"discovery_stale\",\"text\":\"", cluster_comma(out));
        wk_json_escape(out, wk_str(p.warning));
        wk_buf_printf(out, "\"}");
    }
}

/* Not a node with new data that is about to join under the id of a removed one. */
static bool cluster_is_self(const struct wkim_node *n, const struct wk_members_node *node)
{
    struct wk_members_claim own;

    wk_control_self(n->control, &own);
    return memcmp(own.uuid, node->uuid, sizeof(own.uuid)) == 0;
}

/* What only this node knows: the controller hears of leaders, and of members. */
static void cluster_own(struct wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    const struct wk_members_node *self = wk_members_node(m, (uint16_t)n->set.node_id);
    struct wk_slot_trouble first = { .reason = WK_CLUSTER_OUTDATED }, t;
    const bool outdated = wk_cluster_is_outdated(n->cluster);
    uint32_t count = outdated ? m->n_slots : 0;
    struct wkim_error wrong_id = { 0 };

    if (outdated && wk_control_check_id(n->control, &wrong_id) != WKIM_OK)
        snprintf(first.reason, sizeof(first.reason), "%.*s", (int)sizeof(first.reason) - 1,
                 wrong_id.text);
    else if (wk_node_is_given_up(n))
        snprintf(first.reason, sizeof(first.reason),
                 "a recovery has given up this directory, which is an old copy of the data");
    if ((self && self->state == WK_MEMBERS_REMOVED && cluster_is_self(n, self)) ||
        wk_node_is_told_removed(n))
        wk_buf_printf(out, "%s{\"key\":\"node_removed\",\"text\":\"this node was removed from its "
                           "cluster: stop it\"}", cluster_comma(out));
    if (wk_store_damaged(n->store))
        wk_buf_printf(out, "%s{\"key\":\"state_damaged\",\"text\":\"a table of this node is "
                           "damaged: see wkim-server check-data\"}", cluster_comma(out));
    for (uint32_t i = 0; !outdated && i < wk_cluster_slot_count(n->cluster); i++) {
        (void)wk_cluster_trouble(n->cluster, i, &t);
        if (t.code != WKIM_OK && t.code != WKIM_ENOLEADER && count++ == 0)
            first = t;
    }
    if (!count)
        return;
    wk_buf_printf(out, "%s{\"key\":\"replicas_in_trouble\",\"n\":%u,\"reason\":\"",
                  cluster_comma(out), count);
    wk_json_escape(out, wk_str(first.reason));
    wk_buf_printf(out, "\",\"text\":\"%u slots are in trouble on this node: ", count);
    wk_json_escape(out, wk_str(first.reason));
    wk_buf_printf(out, "\"}");
}

int wk_node_document(wkim_node *n, struct wk_members *m)
{
    const int rc = wk_api_started(n);
    if (rc != WKIM_OK)
        return rc;
    if (n->world)
        return wk_node_refuse_simulated("controller");
    if ((n->control ? wk_control_document(n->control, m) : cluster_of_one(n, m)) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    return WKIM_OK;
}

int wk_node_status(wkim_node *n, struct wk_status **out)
{
    struct wk_members m;
    const int rc = wk_node_document(n, &m);

    *out = NULL;
    if (rc != WKIM_OK)
        return rc;
    *out = wk_control_status(&(struct wk_control_view){
        n->cluster, &m, n->control, (uint16_t)n->set.node_id, n->control ? WK_SLOT_CONTROL : 0 });
    wk_members_fini(&m);
    return *out ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
}

/* Known from the document at once, while the controller's notes may be a second old. */
static void cluster_pending(const wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    const struct wk_note note = { .kind = WK_NOTE_REPLICAS_PENDING,
                                  .n = wk_members_replication(m).pending };

    if (note.n && !wk_control_is_out(n->control))
        cluster_note(&note, out);
}

static void cluster_warnings(const wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    struct wk_setting_warnings settings;
    struct wk_buf list = WK_BUF_INIT;

    wk_discovery_warnings(n, &list);
    wk_node_setting_warnings(n, m, &settings);
    for (uint32_t i = 0; i < settings.n; i++)
        wk_buf_printf(&list, "%s\"%s\"", list.n ? "," : "", settings.of[i].text);
    if (list.n)
        wk_buf_printf(out, ",\"warnings\":[%.*s]", (int)list.n, (const char *)list.p);
    out->oom |= list.oom;
    wk_buf_fini(&list);
}

/* An empty node that is refused would otherwise ask for members that already run. */
static void cluster_control(wkim_node *n, const struct wk_status *s, struct wk_buf *out)
{
    char text[512];

    if (wk_control_wait(n->control).kind != WK_CONTROL_WAITS_FOR_NODES ||
        !wk_node_is_refused(n, text, sizeof(text))) {
        wk_notes_reconcile(n, s, out);
        return;
    }
    wk_buf_printf(out, "{\"key\":\"joining_refused\",\"text\":\"");
    wk_json_escape(out, wk_str(text));
    wk_buf_printf(out, "\"}");
}

static void cluster_waits(wkim_node *n, const struct wk_status *s, struct wk_buf *out)
{
    const struct wk_members *m = &s->members;

    wk_buf_u8(out, '[');
    if (n->control && !out->oom) {
        cluster_control(n, s, out);
        if (!out->oom)
            wk_node_recovery_wait(n, cluster_comma(out), out);
        cluster_pending(n, m, out);
        cluster_listed(n, m, out);
        cluster_unreachable(n, m, out);
        cluster_sick(n, m, out);
        cluster_seeds(n, m, out);
        cluster_providers(n, m, out);
    }
    if (!out->oom)
        cluster_own(n, m, out);
    wk_buf_u8(out, ']');
}

json_t *wk_node_waits_beside(wkim_node *n, const struct wk_status *s)
{
    struct wk_buf b = WK_BUF_INIT;

    cluster_waits(n, s, &b);
    json_t *waits = b.oom ? NULL : json_loadb((const char *)b.p, b.n, 0, NULL);
    wk_buf_fini(&b);
    return waits;
}

json_t *wk_node_waits(wkim_node *n)
{
    struct wk_status *s;

    if (wk_node_status(n, &s) != WKIM_OK)
        return NULL;
    json_t *waits = wk_node_waits_beside(n, s);

    wk_status_free(s);
    return waits;
}

void wk_node_describe_waits(wkim_node *n, char *out, size_t cap)
{
    json_t *all = wk_node_waits(n), *item;
    size_t i, used = 0;

    *out = '\0';
    json_array_foreach(all, i, item)
    {
        const char *wait = json_string_value(json_object_get(item, "text"));

        if (i > 0 && used + strlen(wait) + 3 > cap)
            break;
        used += (size_t)snprintf(out + used, cap - used, "%s%s", i ? "; " : "", wait);
    }
    json_decref(all);
}

int wkim_node_cluster(wkim_node *n, char **out)
{
    if (n && n->remote)
        return (int)WK_REMOTE_QUERY(out);
    struct wk_buf b = WK_BUF_INIT;
    struct wk_status *s = NULL;
    const int rc = out ? wk_node_status(n, &s) : wk_refuse(WKIM_EINVAL, "out is NULL");

    if (!s)
        return rc;
    wk_buf_u8(&b, '{');
    wk_status_json(s, &b);
    wk_buf_printf(&b, ",\"replication\":");
    wk_node_replication_json(n, &s->members, &b);
    cluster_warnings(n, &s->members, &b);
    wk_buf_printf(&b, ",\"waits\":");
    cluster_waits(n, s, &b);
    wk_buf_bytes(&b, "}", sizeof("}"));
    wk_status_free(s);
    if (b.oom) {
        wk_buf_fini(&b);
        return WKIM_ENOMEM;
    }
    *out = (char *)b.p;
    return WKIM_OK;
}

bool wk_node_has_peers(const struct wkim_node *n)
{
    bool has = wkim_config_list(n->cfg, "cluster.initNodes", 0, NULL) > 1 ||
               wkim_config_list(n->cfg, "cluster.seed", 0, NULL) > 0;
    struct wk_members m;

    if (!n->control)
        return has;
    if (wk_control_document(n->control, &m) != WKIM_OK)
        return true;
    for (uint32_t i = 0; i < m.n_nodes; i++)
        has |= m.nodes[i].id != n->set.node_id && m.nodes[i].state != WK_MEMBERS_REMOVED;
    wk_members_fini(&m);
    return has;
}

/* ---- changes --------------------------------------------------------------------------------- */

static bool cluster_command(struct wk_members_command *c, int what, uint32_t node, uint32_t slot,
                            uint32_t to)
{
    static const uint8_t ops[] = { [WKIM_CLUSTER_LEAVE] = WK_MEMBERS_LEAVE,
                                   [WKIM_CLUSTER_STAY] = WK_MEMBERS_STAY,
                                   [WKIM_CLUSTER_REMOVE] = WK_MEMBERS_REMOVE,
                                   [WKIM_CLUSTER_DISCARD] = WK_MEMBERS_REMOVE,
                                   [WKIM_CLUSTER_LEAD] = WK_MEMBERS_LEAD,
                                   [WKIM_CLUSTER_MOVE] = WK_MEMBERS_MOVE };

    if (what < WKIM_CLUSTER_LEAVE || what > WKIM_CLUSTER_MOVE || node >= WK_NODES_MAX ||
        to >= WK_NODES_MAX)
        return false;
    *c = (struct wk_members_command){ .op = ops[what],
                                      .force = what == WKIM_CLUSTER_DISCARD,
                                      .slot = slot,
                                      .node = (uint16_t)node,
                                      .to = (uint16_t)(what == WKIM_CLUSTER_LEAD ? node : to) };
    return true;
}

static void cluster_say_refused(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code != WKIM_OK && a->call.out.n)
        snprintf(r->text, sizeof(r->text), "%.*s", (int)a->call.out.n, (const char *)a->call.out.p);
}

struct removal {
    struct wk_call check;
    struct wk_api_call *change;
};

/* A node that is down, or has no webhook, does not object. */
static void cluster_letters_checked(struct wk_call *c)
{
    static const char why[] = "the node has dead letters that no other node can take: replay or "
                              "drop them there, or raise webhook.deadMaxBytes elsewhere";
    struct removal *r = WK_CONTAINER(c, struct removal, check);
    struct wk_api_call *a = r->change;

    a->call.code = c->code == WKIM_ECONFLICT ? WKIM_ECONFLICT : wk_api_started(a->node);
    wk_call_fini(c);
    wk_free(r);
    if (a->call.code == WKIM_ECONFLICT)
        wk_buf_bytes(&a->call.out, why, sizeof(why) - 1);
    if (a->call.code == WKIM_OK)
        wk_call_send(a->node->cluster, &a->call);
    else
        a->call.done(&a->call);
}

/* First asks the node whether it has handed over its dead letters. */
static int cluster_remove(wkim_node *n, uint16_t node, struct wk_buf *in_take, wkim_queue *q,
                          uint64_t tag)
{
    const uint8_t service = WK_RELAY_LETTERS;
    struct removal *r = wk_calloc(1, sizeof(*r));
    struct wk_blob *request = r ? wk_blob_copy(&service, sizeof(service)) : NULL;

    if (!request) {
        wk_free(r);
        wk_buf_fini(in_take);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    const int rc = wk_api_prepare(&r->change, n, WK_CONTROL_CHANGE, WK_SLOT_CONTROL, in_take,
                                  wk_slice(NULL, 0), q, tag);
    if (rc != WKIM_OK) {
        wk_blob_unref(request);
        wk_free(r);
        return rc;
    }
    r->change->layout = WK_REPLY_NONE;
    r->change->fill = cluster_say_refused;
    wk_call_init(&r->check, IM_RELAY, request, cluster_letters_checked);
    wk_call_send_node(n->cluster, &r->check, node);
    return WKIM_OK;
}

int wkim_node_cluster_change(wkim_node *n, int what, uint32_t node, uint32_t slot, uint32_t to,
                             wkim_queue *q, uint64_t tag)
{
    struct wk_members_command c;
    struct wk_buf in = WK_BUF_INIT;

    const int rc = wk_api_started(n);
    if (rc != WKIM_OK)
        return rc;
    if (what == WKIM_CLUSTER_UPGRADE)
        return wk_node_upgrade(n, q, tag);
    if (what == WKIM_CLUSTER_PROCEED)
        return wk_node_proceed_call(n, q, tag);
    if (what == WKIM_CLUSTER_REPLICAS && (to % 2 == 0 || to > WK_MEMBERS_REPLICAS_MAX))
        return wk_refuse(WKIM_EINVAL, "the replica count must be 1, 3, 5, 7 or 9: 2n + 1 replicas "
                                      "survive n failures");
    if (what == WKIM_CLUSTER_REPLICAS)
        c = (struct wk_members_command){ .op = WK_MEMBERS_REPLICAS, .replicas = to };
    else if (!cluster_command(&c, what, node, slot, to))
        return wk_refuse(WKIM_EINVAL, "change %d of node %u, slot %u, to %u makes no sense", what,
                         node, slot, to);
    if (n->world)
        return wk_node_refuse_simulated("controller");
    if (!n->control)
        return wk_refuse(WKIM_EUNSUPPORTED, "the node is alone, without a cluster");
    wk_members_command(&in, &c);
    if (what == WKIM_CLUSTER_REMOVE && node)
        return cluster_remove(n, c.node, &in, q, tag);
    return wk_api_send(n, WK_CONTROL_CHANGE, WK_SLOT_CONTROL, &in, WK_REPLY_NONE,
                       cluster_say_refused, wk_slice(NULL, 0), q, tag);
}

void wk_node_cluster_configure(wkim_node *n, const wkim_config *cfg)
{
    struct wk_members m;

    wk_node_replication_configure(n, cfg);
    if (n->world || wk_node_document(n, &m) != WKIM_OK)
        return;
    wk_node_log_settings(n, &m);
    wk_members_fini(&m);
}
