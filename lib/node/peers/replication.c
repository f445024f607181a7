#include "node/peers/replication.h"
#include <stdarg.h>
#include <stdio.h>
#include "base/hash.h"
#include "control/tolerance.h"
#include "node/discovery.h"
#include "node/node.h"
#include "raft/faults.h"

#define SLOT_REPLICAS_KEY "cluster.slotReplicaCount"
#define CHANNEL_REPLICAS_KEY "cluster.channelReplicaCount"
#define SLOTS_KEY "cluster.slotCount"
#define DEFAULT_REPLICAS 3

struct wk_tolerance wk_node_tolerance(wkim_node *n, const struct wk_members *m, uint32_t *changing)
{
    *changing = 0;
    if (!n->control || wk_control_is_out(n->control))
        return (struct wk_tolerance){ 0 };
    return wk_control_tolerance(n->control, m, wk_node_now_ms(n), changing);
}

uint32_t wk_node_needed_by(wkim_node *n, const struct wk_members *m)
{
    if (!n->control)
        return m->n_slots;
    if (wk_control_is_out(n->control) || wk_cluster_is_outdated(n->cluster))
        return 0;
    return wk_control_needed_by(n->control, m, wk_node_now_ms(n));
}

bool wk_node_has_diverged(wkim_node *n)
{
    struct wk_slot_trouble t;

    for (uint32_t i = 0; i < wk_cluster_slot_count(n->cluster); i++) {
        (void)wk_cluster_trouble(n->cluster, i, &t);
        if (strcmp(t.reason, WK_RAFT_FAULT_TRUNCATES) == 0 ||
            strcmp(t.reason, WK_RAFT_FAULT_DISAGREES) == 0)
            return true;
    }
    return false;
}

void wk_node_replication_json(wkim_node *n, const struct wk_members *m, struct wk_buf *out)
{
    const struct wk_members_replication r = wk_members_replication(m);
    uint32_t changing;
    const struct wk_tolerance t = wk_node_tolerance(n, m, &changing);

    wk_buf_printf(out,
                  "{\"count\":%u,\"per_slot\":%u,\"pending\":%u,\"changing\":%u,\"zones\":%u,"
                  "\"survives_nodes\":%u,\"survives_zones\":%u}",
                  m->replicas, r.per_slot, r.pending, changing, r.zones, t.nodes, t.zones);
}

/* ---- settings that the cluster does not use -------------------------------------------------- */

__attribute__((format(printf, 4, 5))) static void replication_warn(struct wk_setting_warnings *out,
                                                                   const char *key, bool unsafe,
                                                                   const char *format, ...)
{
    va_list args;

    WK_ASSERT(out->n < WK_SETTING_WARNINGS_MAX);
    struct wk_setting_warning *w = &out->of[out->n++];
    w->key = key;
    w->unsafe = unsafe;
    va_start(args, format);
    (void)vsnprintf(w->text, sizeof(w->text), format, args);
    va_end(args);
}

/* `configured` is 0 if the key is not set.  Returns whether there was a reason to warn. */
static bool replication_check_count(const wkim_node *n, const struct wk_members *m, const char *key,
                                    uint32_t configured, struct wk_setting_warnings *out)
{
    const uint32_t odd = configured | 1;

    if (!configured || configured == m->replicas)
        return false;
    if (!n->control)
        replication_warn(out, key, false,
                         "%s is %u, but a single node has one replica: set cluster.joinToken and "
                         "add nodes with `wkim-server --join`",
                         key, configured);
    else if (odd == m->replicas)
        replication_warn(out, key, false,
                         "%s is %u, but the count must be odd and the cluster uses %u: set the key "
                         "to %u, or choose another count with `wkim-server replicas`",
                         key, configured, odd, odd);
    else
        replication_warn(out, key, configured > m->replicas,
                         "%s is %u, but the cluster's replica count is %u: run `wkim-server "
                         "replicas %u`, or set the key to %u",
                         key, configured, m->replicas, odd, m->replicas);
    return true;
}

static uint32_t replication_configured(const wkim_config *cfg, const char *key)
{
    return wkim_config_is_set(cfg, key) ? (uint32_t)wkim_config_int(cfg, key) : 0;
}

/* With an empty data directory, this member of a larger cluster would look for no other node. */
static bool replication_would_found(const wkim_node *n, const struct wk_members *m)
{
    bool others = false;

    for (uint32_t i = 0; i < m->n_nodes; i++)
        others |= m->nodes[i].id != n->set.node_id && m->nodes[i].state != WK_MEMBERS_REMOVED;
    return others && wkim_config_list(n->cfg, "cluster.initNodes", 0, NULL) <= 1 &&
           wkim_config_list(n->cfg, "cluster.seed", 0, NULL) == 0 && !wk_discovery_is_dynamic(n);
}

static void replication_warn_of_retention(void *out, const char *key, const char *text)
{
    replication_warn(out, key, false, "%s", text);
}

void wk_node_setting_warnings(const wkim_node *n, const struct wk_members *m,
                              struct wk_setting_warnings *out)
{
    const struct wk_members_node *self = wk_members_node(m, (uint16_t)n->set.node_id);
    const struct wk_members_replication r = wk_members_replication(m);
    const uint32_t slots = replication_configured(n->cfg, SLOTS_KEY);
    const uint32_t replicas = atomic_load(&n->slot_replicas);

    out->n = 0;
    if (!self)
        return;
    if (!replication_check_count(n, m, SLOT_REPLICAS_KEY, replicas, out) && r.nodes < m->replicas &&
        (replicas || m->replicas > DEFAULT_REPLICAS))
        replication_warn(out, WK_SETTING_REPLICAS, false,
                         "the cluster's replica count is %u, but there are nodes for "
                         "only %u: add nodes with `wkim-server --join`, or run `wkim-server "
                         "replicas %u`",
                         m->replicas, r.per_slot, wk_members_voters(r.per_slot));
    (void)replication_check_count(n, m, CHANNEL_REPLICAS_KEY, atomic_load(&n->channel_replicas),
                                  out);
    if (slots && slots != m->n_slots)
        replication_warn(out, SLOTS_KEY, false,
                         SLOTS_KEY " is %u, but the cluster was created with %u: set the key to "
                                   "%u, or move to a new cluster with `wkim-server export` and "
                                   "`import`",
                         slots, m->n_slots, m->n_slots);
    if (r.zones && !*self->zone && wk_members_stores(self))
        replication_warn(out, "cluster.zone", false,
                         "cluster.zone is missing, although other nodes have one: set it and "
                         "reload the configuration (SIGHUP)");
    if (replication_would_found(n, m))
        replication_warn(out, "cluster.seed", false,
                         "cluster.seed is missing, so the node would found a second cluster after "
                         "losing its data: list other nodes there, and remove cluster.initNodes");
    wk_retention_warnings(n, replication_warn_of_retention, out);
}

void wk_node_log_settings(wkim_node *n, const struct wk_members *m)
{
    struct wk_setting_warnings all;
    uint64_t digest = 0;

    wk_node_setting_warnings(n, m, &all);
    for (uint32_t i = 0; i < all.n; i++)
        digest = wk_hash64(all.of[i].text, strlen(all.of[i].text), digest);
    if (atomic_exchange(&n->logged_settings, digest) == digest)
        return;
    for (uint32_t i = 0; i < all.n; i++)
        wk_log(&n->log, WK_LOG_WARN, "node", "setting_not_used", "key=%s text=\"%s\"",
               all.of[i].key, all.of[i].text);
}

void wk_node_replication_configure(wkim_node *n, const wkim_config *cfg)
{
    atomic_store(&n->slot_replicas, replication_configured(cfg, SLOT_REPLICAS_KEY));
    atomic_store(&n->channel_replicas, replication_configured(cfg, CHANNEL_REPLICAS_KEY));
    if (n->control)
        wk_control_set_zone(n->control, wkim_config_get(cfg, "cluster.zone"));
}
