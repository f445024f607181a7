#include "node/links.h"
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include "backup/backup.h"
#include "base/cursor.h"
#include "cluster/standing.h"
#include "config/doors.h"
#include "control/control.h"
#include "control/recovery.h"
#include "im/tenure.h"
#include "im/restored.h"
#include "members/repaired.h"
#include "link/link.h"
#include "node/peers/clock.h"
#include "node/peers/contact.h"
#include "node/discovery.h"
#include "node/recovery/given_up.h"
#include "node/peers/last_members.h"
#include "node/peers/level.h"
#include "node/recovery/refusals.h"
#include "node/peers/replication.h"
#include "node/peers/second_cluster.h"

#define LINKS_SHARDS_MAX 256 /* of limits.shards */
#define LINKS_LISTENS_MS 6000u /* longer than the longest pause between two dials */
#define LINKS_SEEDS_MS 3000  /* a start waits so long to hear who they are */
#define LINKS_GIVEN_UP "a recovery has continued the cluster without" /* other nodes read it */

/* ---- addresses ------------------------------------------------------------------------------- */

/* Only a node that has no cluster yet looks for the members of its last one. */
static void links_add_last(const struct wkim_node *n, uint16_t id, struct wk_buf *names)
{
    const char *address = wk_last_members_address(n, id);

    if (address && !atomic_load(&n->last_members->joined))
        wk_buf_printf(names, " %s", address);
}

/* The address in the document comes first, those of the providers are tried, too. */
static void links_name(struct wkim_node *n, uint16_t id, const char *known)
{
    struct wk_buf names = WK_BUF_INIT;
    struct wk_link_sought s;

    if (id == n->set.node_id)
        return;
    wk_buf_bytes(&names, known, strlen(known));
    wk_discovery_addresses(n, id, true, &names);
    wk_discovery_addresses(n, id, false, &names);
    links_add_last(n, id, &names);
    for (uint32_t i = 0; wk_links_sought(n->links, i, &s); i++) {
        if (s.node == id)
            wk_buf_printf(&names, " %s", s.address);
    }
    const int rc = names.oom ? WKIM_ENOMEM : wk_links_peer(n->links, id, wk_buf_slice(&names));
    if (rc != WKIM_OK)
        wk_log(&n->log, WK_LOG_ERROR, "node", "address_not_kept",
               "node=%u code=%s addresses=\"%s\"", id, wkim_err_name(rc), known);
    wk_buf_fini(&names);
}

/* m NULL: the document is not read yet. */
static void links_name_listed(struct wkim_node *n, const struct wk_members *m)
{
    bool listed[WK_NODES_MAX] = { false };

    wk_discovery_ids(n, listed);
    for (uint32_t i = 0; i < n->last_members->n; i++)
        listed[n->last_members->ids[i]] = true;
    for (uint16_t id = 1; id < WK_NODES_MAX; id++) {
        const struct wk_members_node *known = m && listed[id] ? wk_members_node(m, id) : NULL;
        if (listed[id] && (!known || known->state != WK_MEMBERS_REMOVED))
            links_name(n, id, known ? known->addresses : "");
    }
}

/* A node without an id gets one where it seeks, so it seeks everywhere. */
static int links_seek(struct wkim_node *n, bool fixed)
{
    struct wk_buf b = WK_BUF_INIT;

    for (uint16_t id = 0; id < (n->lacks_id ? WK_NODES_MAX : 1); id++) {
        wk_discovery_addresses(n, id, fixed, &b);
        if (!fixed)
            links_add_last(n, id, &b);
    }
    const int rc =
        b.oom ? WKIM_ENOMEM
              : (fixed ? wk_links_seek : wk_links_discover)(n->links, wk_buf_slice(&b));
    wk_buf_fini(&b);
    return rc;
}

static int links_name_configured(struct wkim_node *n, struct wkim_error *err)
{
    const int rc = links_seek(n, true);

    if (rc != WKIM_OK)
        return wk_fail(err, rc == WKIM_ENOMEM ? rc : WKIM_ECONFIG, "cluster.seed: %s",
                       rc == WKIM_ETOOBIG ? "16 addresses are enough" : wkim_strerror(rc));
    if (!n->lacks_id)
        links_name_listed(n, NULL);
    return rc;
}

/* After every answer of a provider: what is not kept now is kept the next time. */
static void links_discovered(struct wkim_node *n)
{
    struct wk_members m;

    if (links_seek(n, false) != WKIM_OK || wk_control_document(n->control, &m) != WKIM_OK) {
        wk_log(&n->log, WK_LOG_ERROR, "node", "address_not_kept", "code=ENOMEM");
        return;
    }
    if (!n->lacks_id)
        links_name_listed(n, &m);
    wk_members_fini(&m);
}

/* ---- links ----------------------------------------------------------------------------------- */

static void links_link(void *user, uint16_t node, uint32_t link)
{
    const struct wkim_node *n = user;

    wk_cluster_link(n->cluster, node, link);
}

static int links_frame(void *user, uint16_t node, struct wk_blob *frame)
{
    const struct wkim_node *n = user;

    return wk_cluster_receive(n->cluster, node, frame);
}

static struct wk_members_claim links_claim(const struct wk_peer_hello *h)
{
    struct wk_members_claim claim = {
        .id = h->node, .boot = h->boot, .log_position = h->log_position, .level = h->level,
        .release = h->release, .generation = h->generation
    };

    _Static_assert(sizeof(claim.earlier) == sizeof(h->earlier), "a hello carries a claim");
    memcpy(claim.earlier, h->earlier, sizeof(claim.earlier));
    memcpy(claim.uuid, h->uuid, sizeof(claim.uuid));
    memcpy(claim.cluster, h->cluster, sizeof(claim.cluster));
    return claim;
}

static int links_meet(void *user, const struct wk_peer_hello *h, bool proved,
                      struct wkim_error *why)
{
    const struct wkim_node *n = user;
    const struct wk_members_claim claim = links_claim(h);

    if (n->lacks_id)
        return wk_fail(why, WKIM_EAGAIN, "the node has no id yet");
    /* Without a cluster in its hello others would take its controller's group for theirs. */
    if (wk_control_holds(n->control))
        return wk_fail(why, WKIM_EAGAIN, "node %u has data and founds its cluster first",
                       (unsigned)n->set.node_id);
    /* Unlike an old copy, this counts as a refusal for those that know nothing of the recovery. */
    if (wk_node_is_given_up(n))
        return wk_fail(why, WKIM_EDENIED,
                       LINKS_GIVEN_UP " node %u: start the nodes that survived it, and run "
                                      "`wkim-server status` there",
                       (unsigned)n->set.node_id);
    if (wk_cluster_is_outdated(n->cluster))
        return wk_fail(why, WKIM_EDENIED, "on node %u " WK_CLUSTER_OUTDATED,
                       (unsigned)n->set.node_id);
    const enum wk_members_verdict v = wk_control_meet(n->control, &claim, proved, why);
    if (v != WK_MEMBERS_KNOWN && v != WK_MEMBERS_NEW && v != WK_MEMBERS_REPLACES)
        return v == WK_MEMBERS_ROLLED_BACK ? WKIM_ECORRUPT : WKIM_EDENIED;
    if (proved) {
        wk_clocks_hello(n->time.clocks, h->node, h->clock_ms);
        wk_node_met_write(n, &claim);
    }
    return WKIM_OK;
}

/* One node that knows is enough: with the others this one could elect a leader who lacks data.
 * But a directory that a recovery has given up must not stop the recovered cluster. */
static void links_outdated(void *user, const struct wk_peer_hello *by, const char *words)
{
    struct wkim_node *n = user;
    const struct wk_members_claim claim = links_claim(by);

    if (wk_control_gave_up(n->control, &claim))
        return;
    if (strstr(words, WK_MEMBERS_GIVEN_UP))
        wk_given_up_mark(n);
    if (wk_cluster_outdate(n->cluster))
        wk_log(&n->log, WK_LOG_ERROR, "node", "data_outdated",
               "by=%u text=\"" WK_CLUSTER_OUTDATED "\"", by->node);
    wk_second_cluster_members_changed(n);
}

static uint16_t links_refusal(void *user, uint16_t dialled, const struct wk_peer_hello *h,
                              struct wkim_error *why)
{
    struct wkim_node *n = user;
    const struct wk_members_claim claim = links_claim(h);
    const uint16_t id = wk_control_refuser(n->control, dialled, &claim, why);

    if (id && id == dialled && strstr(why->text, LINKS_GIVEN_UP))
        wk_second_cluster_given_up(n, h);
    return id;
}

bool wk_node_has_new_data(const struct wkim_node *n, const struct wk_members_node *member)
{
    return n->control && wk_control_has_new_data(n->control, member);
}

static void links_here(void *user, const char *address)
{
    const struct wkim_node *n = user;

    if (!*wkim_config_get(n->cfg, "cluster.serverAddr"))
        wk_control_reached(n->control, address);
}

static bool links_found(void *user, const char *address, const struct wk_peer_hello *h)
{
    struct wkim_node *n = user;
    struct wk_members m;

    if (n->lacks_id)
        return wk_node_id_take(n, h->notes);
    if (!h->node)
        return false;
    if (wk_control_document(n->control, &m) != WKIM_OK) {
        wk_log(&n->log, WK_LOG_ERROR, "node", "address_not_kept", "node=%u code=ENOMEM address=%s",
               h->node, address);
        return false;
    }
    const struct wk_members_node *known = wk_members_node(&m, h->node);
    links_name(n, h->node, known && known->state != WK_MEMBERS_REMOVED ? known->addresses : "");
    wk_members_fini(&m);
    return true;
}

static const struct wk_link_events links_events = { .meet = links_meet,
                                                    .outdated = links_outdated,
                                                    .refusal = links_refusal,
                                                    .foreign = wk_second_cluster_foreign,
                                                    .expects = wk_second_cluster_expects,
                                                    .claimed = wk_second_cluster_claimed,
                                                    .here = links_here,
                                                    .found = links_found,
                                                    .link = links_link,
                                                    .frame = links_frame };

static struct wk_peer_hello links_hello(const struct wkim_node *n, const struct wk_members *m,
                                        uint8_t used[WK_NODE_IDS_BYTES])
{
    const uint16_t id = (uint16_t)n->set.node_id;
    const struct wk_members_node *own = m ? wk_members_node(m, id) : NULL;
    struct wk_peer_hello h = { .node = n->lacks_id ? 0 : id,
                               .level = WK_LEVEL_NEWEST,
                               .release = WK_RELEASE_THIS,
                               .generation = own ? own->generation : 0,
                               .addresses = wk_str(wkim_config_get(n->cfg, "cluster.serverAddr")) };
    struct wk_members_claim self;
    struct wk_wal_stats log = { 0 };

    wk_control_self(n->control, &self);
    h.boot = self.boot;
    memcpy(h.earlier, self.earlier, sizeof(h.earlier));
    if (n->cluster)
        wk_cluster_log_stats(n->cluster, &log);
    h.log_position = log.position;
    if (n->cluster && wk_standing_log_was_repaired(n->cluster))
        h.log_position = WK_MEMBERS_LOG_REPAIRED;
    memcpy(h.uuid, self.uuid, sizeof(h.uuid));
    memcpy(h.cluster, self.cluster, sizeof(h.cluster));
    if (m && wk_members_founded(m)) {
        wk_node_id_tell(m, used);
        h.notes = wk_slice(used, WK_NODE_IDS_BYTES);
    }
    return h;
}

/* What links_meet reads of a hello, for a node that is reached through a relay. */
static void links_introduce(void *user, struct wk_buf *out)
{
    const struct wk_peer_hello h = links_hello(user, NULL, NULL);

    wk_buf_u32(out, h.level);
    wk_buf_u32(out, h.release);
    wk_buf_u64(out, h.boot);
    wk_buf_u64(out, h.log_position);
    for (size_t i = 0; i < WK_PEER_EARLIER_BOOTS; i++)
        wk_buf_u64(out, h.earlier[i]);
    wk_buf_bytes(out, h.cluster, sizeof(h.cluster));
    wk_buf_bytes(out, h.uuid, sizeof(h.uuid));
}

/* An introduction may be late, so one that looks outdated is refused without telling the node. */
static bool links_admits(void *user, uint16_t node, wkim_slice introduction)
{
    struct wk_cursor c = wk_cursor(introduction);
    struct wk_peer_hello h = { .node = node };
    struct wkim_error why;

    h.level = wk_cursor_u32(&c);
    h.release = wk_cursor_u32(&c);
    h.boot = wk_cursor_u64(&c);
    h.log_position = wk_cursor_u64(&c);
    for (size_t i = 0; i < WK_PEER_EARLIER_BOOTS; i++)
        h.earlier[i] = wk_cursor_u64(&c);
    const wkim_slice cluster = wk_cursor_bytes(&c, sizeof(h.cluster));
    const wkim_slice uuid = wk_cursor_bytes(&c, sizeof(h.uuid));
    if (c.bad)
        return false;
    memcpy(h.cluster, cluster.p, cluster.n);
    memcpy(h.uuid, uuid.p, uuid.n);
    return links_meet(user, &h, true, &why) == WKIM_OK;
}

static int links_make(struct wkim_node *n, struct wkim_error *err)
{
    const char *addr = wkim_config_get(n->cfg, "cluster.addr"), *at = strstr(addr, "://");
    const struct wk_link_certificates tls = { .ca = wkim_config_get(n->cfg, "cluster.tls.caFile"),
                                              .cert =
                                                  wkim_config_get(n->cfg, "cluster.tls.certFile"),
                                              .key =
                                                  wkim_config_get(n->cfg, "cluster.tls.keyFile") };
    const struct wk_peer_hello hello = links_hello(n, NULL, NULL);
    struct wk_loop *loops[LINKS_SHARDS_MAX];

    WK_ASSERT(n->n_shards <= LINKS_SHARDS_MAX);
    for (uint32_t i = 0; i < n->n_shards; i++)
        loops[i] = n->per[i].loop;
    const struct wk_link_options o = { .listen = at ? at + 3 : addr,
                                       .hello = &hello,
                                       .token =
                                           wk_str(wkim_config_get(n->cfg, "cluster.joinToken")),
                                       .previous_token = wk_str(
                                           wkim_config_get(n->cfg, "cluster.previousJoinToken")),
                                       .token_optional =
                                           wkim_config_int(n->cfg, "cluster.joinTokenOptional"),
                                       .tls = *tls.ca ? &tls : NULL,
                                       .shards = n->shards,
                                       .loops = loops,
                                       .n_shards = n->n_shards,
                                       .log = &n->log,
                                       .events = &links_events,
                                       .user = n };
    return wk_links_new(&n->links, &o, err);
}

/* ---- the cluster's document ------------------------------------------------------------------ */

static void links_changed(void *user, const struct wk_members *m)
{
    struct wkim_node *n = user;
    uint8_t used[WK_NODE_IDS_BYTES];
    const struct wk_peer_hello hello = links_hello(n, m, used);

    wk_node_level_reached(n, m->level);
    wk_node_clock_members(n, m);
    wk_node_log_settings(n, m);
    wk_last_members_save(n);
    wk_second_cluster_members_changed(n);
    if (n->last_members->n && !n->lacks_id)
        links_name_listed(n, m);
    if (wk_links_say(n->links, &hello) != WKIM_OK)
        wk_log(&n->log, WK_LOG_ERROR, "node", "hello_not_kept", "code=ENOMEM");
    /* An awaited founder may be in another cluster, and only members would refuse its link. */
    const bool has_cluster = atomic_load(&n->last_members->joined);

    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (m->nodes[i].state != WK_MEMBERS_REMOVED &&
            (has_cluster || !wk_members_awaits(&m->nodes[i])))
            links_name(n, m->nodes[i].id, m->nodes[i].addresses);
    }
}

static void links_listed_addresses(void *user, uint16_t id, struct wk_buf *out)
{
    wk_discovery_addresses(user, id, true, out);
}

static bool links_is_loopback(const char *address)
{
    return !strncmp(address, "127.", 4) || !strncasecmp(address, "localhost:", 10) ||
           !strncmp(address, "[::1]:", 6);
}

/* Where tools reach the HTTP API of this node, whose address is `self`.  Empty if it listens on
 * loopback and the cluster does not: on another machine that address leads to another node.  Also
 * empty for a plain node, which has no HTTP API. */
static void links_api(const struct wkim_node *n, const char *self, char *out, size_t max)
{
    const char *url = wkim_config_get(n->cfg, "cluster.apiUrl"), *end = strrchr(self, ':');
    const char *http = wkim_config_get(n->cfg, "httpAddr"), *port = strrchr(http, ':');
    const char *scheme = strstr(http, "://"), *host = scheme ? scheme + 3 : http;

    if (*url || !n->in_service || !end || !port ||
        (links_is_loopback(host) && !links_is_loopback(self)))
        snprintf(out, max, "%s", url);
    else if (host + strspn(host, "0.:[]*") < port) /* not a wildcard */
        snprintf(out, max, "http://%s", host);
    else
        snprintf(out, max, "http://%.*s%s", (int)(end - self), self, port);
}

void wk_node_links_self(const struct wkim_node *n, struct wk_members_node *out)
{
    const char *addr = wkim_config_get(n->cfg, "cluster.serverAddr"), *at = strstr(addr, "://");

    *out = (struct wk_members_node){
        .id = (uint16_t)n->set.node_id,
        .level = WK_LEVEL_NEWEST,
        .weight = strcmp(wkim_config_get(n->cfg, "cluster.role"), "proxy") != 0
    };
    snprintf(out->addresses, sizeof(out->addresses), "%s", at ? at + 3 : addr);
    snprintf(out->zone, sizeof(out->zone), "%s", wkim_config_get(n->cfg, "cluster.zone"));
    links_api(n, out->addresses, out->api, sizeof(out->api));
}

static int links_control(struct wkim_node *n, struct wkim_error *err)
{
    const char *item = NULL, *seed = NULL;
    uint16_t list[WK_MEMBERS_NODES_MAX];
    struct wk_control_options o = {
        .list = list,
        .replicas = (uint32_t)wkim_config_int(n->cfg, "cluster.slotReplicaCount"),
        .shards = n->shards,
        .n_shards = n->n_shards,
        .store = n->store,
        .log = &n->log,
        .changed = links_changed,
        .awaits_election = wk_node_awaits_election,
        .has_served = wk_node_has_served,
        .addresses = links_listed_addresses,
        .refuses = wk_node_refuses,
        .contact_ms = LINKS_LISTENS_MS,
        .user = n,
        .mark = im_restored_mark,
        .mark_op = IM_RESTORE_SET
    };

    wk_node_links_self(n, &o.self);
    while (o.n_list < wkim_config_list(n->cfg, "cluster.initNodes", o.n_list, &item)) {
        list[o.n_list] = (uint16_t)strtoul(item, NULL, 10);
        if (++o.n_list == WK_MEMBERS_NODES_MAX)
            return wk_fail(err, WKIM_ECONFIG,
                           "cluster.initNodes: found the cluster with less than %u nodes, the "
                           "others join by cluster.seed",
                           WK_MEMBERS_NODES_MAX);
    }
    if (o.n_list == 0 && wkim_config_list(n->cfg, "cluster.seed", 0, &seed) == 0 &&
        !wk_providers_join(n))
        list[o.n_list++] = o.self.id; /* others may join it */
    if (n->last_members->id == o.self.id && !n->lacks_id) {
        o.last = n->last_members->ids;
        o.n_last = n->last_members->n;
    }
    o.listens_ms = o.n_list == 1 && !o.n_last ? LINKS_LISTENS_MS : 0;
    int rc = wk_backup_restored_replicas(n->store, &o.replicas, err);
    if (rc == WKIM_OK)
        rc = wk_control_new(&n->control, &o, err);
    if (rc == WKIM_OK)
        rc = wk_control_check_id(n->control, err);
    if (rc == WKIM_OK && wk_door_cluster_needs_token(n->cfg) && wk_control_is_new(n->control))
        return wk_fail(err, WKIM_ECONFIG,
                       "cluster.joinToken is not set, so any program at a node's address could "
                       "speak as that node. Give all nodes one random token. To replace a node of "
                       "a cluster that has none, start it with cluster.joinTokenOptional: true");
    if (rc == WKIM_OK && seed && wk_control_holds(n->control))
        return wk_fail(err, WKIM_EDENIED,
                       "%.100s has data of a server of its own, which cannot join the cluster of "
                       "%.100s: begin with an empty dataDir, or start without cluster.seed and let "
                       "the others join this one",
                       n->data_dir, seed);
    if (rc == WKIM_OK && o.n_list == 0 && wk_control_holds(n->control))
        return wk_fail(err, WKIM_EDENIED,
                       "%.100s has data of a server of its own, which cannot join the nodes that "
                       "discovery finds: begin with an empty dataDir, or put this node alone into "
                       "cluster.initNodes",
                       n->data_dir);
    return rc;
}

/* ---- metrics --------------------------------------------------------------------------------- */

void wk_node_links_look(const struct wkim_node *n, struct wk_peer_metrics *out)
{
    struct wk_link_status s;

    memset(out, 0xff, sizeof(*out)); /* WK_PEER_UNKNOWN */
    for (uint16_t id = 1; n->links && id < WK_NODES_MAX; id++) {
        if (!wk_links_status(n->links, id, &s))
            continue;
        out->up[id] = s.up;
        out->rtt_us[id] = s.rtt_us;
        out->waiting[id] = s.waiting;
        out->in_bytes[id] = s.in_bytes;
        out->out_bytes[id] = s.out_bytes;
        out->failures[id] = s.failures;
    }
}

/* A node that was removed is not missed. */
static void links_put_states(struct wkim_node *n, struct wk_buf *out)
{
    struct wk_link_status s;
    struct wk_members m;

    if (wk_control_document(n->control, &m) != WKIM_OK) {
        out->oom = true;
        return;
    }
    wk_buf_printf(out, "# HELP wkim_peer_links 1: the link to the node is in this state.\n"
                       "# TYPE wkim_peer_links gauge\n");
    for (uint16_t id = 1; id < WK_NODES_MAX; id++) {
        if (wk_links_status(n->links, id, &s) && wk_node_expects(n, &m, id))
            wk_buf_printf(out, "wkim_peer_links{peer=\"%u\",state=\"up\"} %d\n"
                               "wkim_peer_links{peer=\"%u\",state=\"down\"} %d\n",
                          id, s.up, id, !s.up);
    }
    wk_members_fini(&m);
}

void wk_node_links_metrics(struct wkim_node *n, struct wk_buf *out)
{
    struct wk_link_status s;

    if (!n->links || !n->started)
        return;
    wk_discovery_metrics(n, out);
    links_put_states(n, out);
    wk_buf_printf(out, "# HELP wkim_peer_dial_failures_total Dials that gave no link.\n"
                       "# TYPE wkim_peer_dial_failures_total counter\n");
    for (uint16_t id = 1; id < WK_NODES_MAX; id++) {
        const bool known = wk_links_status(n->links, id, &s);
        for (int code = 0; known && code < WK_CLUSTER_ERRORS; code++) {
            if (s.dial_failures[code])
                wk_buf_printf(out, "wkim_peer_dial_failures_total{peer=\"%u\",reason=\"%s\"} %u\n",
                              id, wkim_err_name(-code), s.dial_failures[code]);
        }
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

/* Who once belonged to a cluster does so whatever the configuration says now: alone it would wait
 * for the others' votes without end. */
static int links_wanted(const struct wkim_node *n, bool *out, struct wkim_error *err)
{
    const bool names_others = wkim_config_list(n->cfg, "cluster.initNodes", 0, NULL) > 1 ||
                              wkim_config_list(n->cfg, "cluster.seed", 0, NULL) > 0 ||
                              wk_discovery_is_dynamic(n);
    const int rc = wk_control_belonged(n->store, out, err);
    const bool is_restored_rehearsal =
        rc == WKIM_OK && !*out && im_rehearsal_note(n->im, n->store, 0) == WKIM_OK &&
        im_is_rehearsal(n->im);

    /* They would be the original's nodes, whose verdict turns critical when it meets another. */
    if (is_restored_rehearsal && names_others)
        return wk_fail(err, WKIM_ECONFIG,
                       "a rehearsal starts alone: remove cluster.initNodes, cluster.seed and "
                       "cluster.discovery, which lead to the original's nodes");
    if (!names_others && !*wkim_config_get(n->cfg, "cluster.joinToken"))
        return rc;
    *out = true;
    return WKIM_OK;
}

int wk_node_links_new(struct wkim_node *n, struct wk_cluster_options *o, struct wkim_error *err)
{
    bool wanted;
    int rc = links_wanted(n, &wanted, err);

    if (rc != WKIM_OK || !wanted)
        return rc;
    rc = wk_providers_add(n, err);
    if (rc == WKIM_OK)
        rc = links_control(n, err);
    if (rc == WKIM_OK)
        rc = links_make(n, err);
    if (rc != WKIM_OK)
        return rc;
    rc = links_name_configured(n, err);
    o->transport = wk_links_transport(n->links);
    o->identity = (struct wk_identity){ links_introduce, links_admits, n };
    o->control = wk_control_machine(n->control);
    return rc;
}

/* The log is open now: how far it is tells that this data is no old copy. */
static int links_say_position(struct wkim_node *n)
{
    uint8_t used[WK_NODE_IDS_BYTES];
    struct wk_members m;
    int rc = wk_control_document(n->control, &m);

    if (rc != WKIM_OK)
        return rc;
    const struct wk_peer_hello hello = links_hello(n, &m, used);
    wk_node_level_reached(n, m.level);
    wk_node_clock_members(n, &m);
    rc = wk_links_say(n->links, &hello);
    wk_members_fini(&m);
    return rc;
}

int wk_node_links_start(struct wkim_node *n, struct wkim_error *err)
{
    int rc = n->links ? wk_second_cluster_open(n, err) : WKIM_OK;

    if (rc == WKIM_OK && n->links)
        rc = wk_given_up_open(n, err);
    if (rc != WKIM_OK || !n->links)
        return rc;
    wk_node_met_read(n);
    rc = links_say_position(n);
    rc = rc == WKIM_OK ? wk_control_start(n->control, n->cluster, err)
                       : wk_fail(err, rc, "links: out of memory");
    if (rc != WKIM_OK)
        return rc;
    wk_links_start(n->links);
    if (n->lacks_id && n->last_members->n)
        links_discovered(n);
    return wk_discovery_start(n, links_discovered, err);
}

int wk_node_links_set_tokens(struct wkim_node *n, const wkim_config *cfg)
{
    return wk_links_set_tokens(n->links, wk_str(wkim_config_get(cfg, "cluster.joinToken")),
                               wk_str(wkim_config_get(cfg, "cluster.previousJoinToken")),
                               wkim_config_int(cfg, "cluster.joinTokenOptional"));
}

bool wk_node_links_is_out(const struct wkim_node *n)
{
    return n->control && (wk_control_is_out(n->control) || wk_cluster_is_outdated(n->cluster));
}

bool wk_node_links_want_restart(const struct wkim_node *n)
{
    return n->control && (wk_control_wants_restart(n->control) || atomic_load(&n->has_new_id));
}

/* A seed answers for another cluster.  That must not keep this node from starting if one of its own
 * members has founded that cluster, which shows once the members have been dialled. */
static int links_judge_foreign_seed(const struct wkim_node *n, bool young)
{
    int rc = WKIM_EDENIED;
    struct wk_members m;

    if (wk_control_document(n->control, &m) != WKIM_OK)
        return WKIM_EAGAIN;
    for (uint32_t i = 0; i < m.n_nodes && rc != WKIM_OK; i++) {
        if (wk_node_is_foreign(n, &m, m.nodes[i].id))
            rc = WKIM_OK;
        else if (young && m.nodes[i].id != n->set.node_id)
            rc = WKIM_EAGAIN;
    }
    wk_members_fini(&m);
    return rc;
}

int wk_node_links_seeds(const struct wkim_node *n)
{
    const bool young = wk_wall_ms() - n->start_unix_ms < LINKS_SEEDS_MS;
    struct wk_link_sought s;
    int rc = WKIM_OK;

    for (uint32_t i = 0; n->links && wk_links_sought(n->links, i, &s) && !s.discovered; i++) {
        if (s.foreign)
            return links_judge_foreign_seed(n, young);
        if (!s.node && s.why.code == WKIM_OK && young)
            rc = WKIM_EAGAIN;
    }
    return rc;
}

void wk_node_links_stop(struct wkim_node *n)
{
    wk_discovery_stop(n);
    wk_links_stop(n->links);
}

void wk_node_links_end(struct wkim_node *n)
{
    wk_links_end(n->links);
    wk_control_stop(n->control);
}

void wk_node_links_free(struct wkim_node *n)
{
    wk_links_free(n->links);
    wk_last_members_free(n);
    wk_second_cluster_free(n);
    wk_control_free(n->control);
    wk_discovery_free(n);
}
