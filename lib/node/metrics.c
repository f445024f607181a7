/* /metrics: what the rooms count becomes one view, the table says what is shown of it. */
#include "node/hook.h"
#include "node/peers/clock.h"
#include "node/files/deleter.h"
#include "node/files/dir.h"
#include "node/jobs/runner.h"
#include "node/links.h"
#include "cluster/verify.h"
#include "node/health/ready.h"
#include "node/source.h"
#include <stdio.h>
#include <sys/statvfs.h>
#include "control/control.h"
#include "im/feed/feed.h"
#include "proto/codec.h"

enum {
    QUEUE_CALLS,
    QUEUE_READERS,
    QUEUE_BOUNDED,
    QUEUE_EFFECTS = QUEUE_BOUNDED,
    QUEUE_SLOTS,
    QUEUES
};
enum { SOURCE_CLIENT, SOURCE_API, SOURCES };
#define BUSY_PERIOD_US 2000000

struct wk_metrics_view {
    struct wk_node_counters node;
    struct im_counters im;
    struct im_pace_counts pace;
    struct wk_cluster_counters cluster;
    struct wk_wal_counters log;
    struct wk_wal_stats log_files;
    struct wk_store_stats store;
    wkim_backup_status backup;
    struct wk_peer_metrics peer;
    struct wk_control_counts control;
    struct wk_file_figures files;
    struct {
        uint64_t steps[WK_JOBS], failures[WK_JOBS], behind_ms[WK_JOBS];
    } jobs;
    struct {
        uint64_t connections, full, start_ms, ready, peer_in_bytes, peer_out_bytes;
        uint64_t slots, slots_led, slots_read_only, apply_gap, leader_changes;
        uint64_t refused, disk_used, disk_free, disk_total, disk_left_s, conversation_reads;
        uint64_t verifying, verified_ms, verify_tables, verify_slots_left, files_free;
        uint64_t clients[WK_CLIENT_KINDS], refused_connections[WK_REFUSED_KINDS];
        uint64_t messages_in[SOURCES * IM_TYPES], messages_in_bytes[SOURCES], messages_out[2];
        uint64_t storage[3], memory[3];
        uint64_t depth[QUEUES], capacity[QUEUE_BOUNDED], rejected[QUEUE_BOUNDED];
        uint64_t busy[1];
        struct wk_histogram append[3];
    } now;
};

/* ---- labels ---------------------------------------------------------------------------------- */

static const char *const listeners[WK_LISTENERS] = { "other", "tcp", "tls", "ws", "wss" };

static const char *metric_fixed(unsigned i, const char *const *texts)
{
    return texts[i];
}
#define FIXED(name, ...)                                                                           \
    static const char *name(unsigned i, uint64_t value, char *room, size_t n)                      \
    {                                                                                              \
        static const char *const texts[] = { __VA_ARGS__ };                                        \
        (void)value;                                                                               \
        (void)room;                                                                                \
        (void)n;                                                                                   \
        return metric_fixed(i, texts);                                                             \
    }
FIXED(SOURCE, "source=\"client\"", "source=\"api\"")
FIXED(SCOPE, "scope=\"connect\"", "scope=\"ip\"", "scope=\"user\"", "scope=\"send\"",
      "scope=\"memory\"", "scope=\"places\"", "scope=\"clients\"", "scope=\"visitors\"",
      "scope=\"overload\"")
FIXED(BUDGET, "budget=\"sends\"", "budget=\"new_chats\"", "budget=\"upload_bytes\"",
      "budget=\"reports\"", "budget=\"group_adds\"", "budget=\"empty_chats\"")
FIXED(REFUSED, "reason=\"full\"", "reason=\"unavailable\"", "reason=\"limit\"", "reason=\"login\"")
FIXED(OUT_KIND, "kind=\"first\"", "kind=\"retry\"")
FIXED(CHANNEL_KIND, "channel_type=\"person\"", "channel_type=\"group\"",
      "channel_type=\"other\"")
FIXED(CACHE, "result=\"hit\"", "result=\"miss\"")
FIXED(LEADER, "role=\"leader\"")
FIXED(STAGE, "stage=\"queue\"", "stage=\"replicate\"", "stage=\"commit\"")
FIXED(AREA, "area=\"message\"", "area=\"meta\"", "area=\"log\"")
FIXED(MEMORY, "area=\"memtables\"", "area=\"block_cache\"", "area=\"log_cache\"")
FIXED(SLOT_GROUP, "group=\"slot\"")
FIXED(WON, "group=\"slot\",result=\"won\"")
FIXED(NODE_STATE, "state=\"online\"", "state=\"offline\"", "state=\"joining\"",
      "state=\"leaving\"")
FIXED(REMOVED, "reason=\"history\"", "reason=\"expired\"", "reason=\"deleted\"")
FIXED(QUEUE, "queue=\"api_calls\"", "queue=\"readers\"", "queue=\"outbox\"",
      "queue=\"slot_calls\"")
FIXED(BOUNDED_QUEUE, "queue=\"api_calls\"", "queue=\"readers\"")
FIXED(POOL, "pool=\"shard\"")
#define NONE NULL

static const char *LISTENER(unsigned i, uint64_t value, char *room, size_t n)
{
    if (i == 0 && value == 0)
        return NULL;
    snprintf(room, n, "listener=\"%s\"", listeners[i]);
    return room;
}

/* Rows that were never counted are left out: most combinations never happen. */
static const char *CLIENT_KIND(unsigned i, uint64_t value, char *room, size_t n)
{
    static const char *const devices[WK_DEVICES] = { "app", "web", "pc", "other" };

    if (value == UINT64_MAX)
        return NULL;
    snprintf(room, n, "listener=\"%s\",device=\"%s\",proto=\"%s\"",
             listeners[i / WK_WIRES / WK_DEVICES], devices[i / WK_WIRES % WK_DEVICES],
             i % WK_WIRES ? "jsonrpc" : "wkproto");
    return room;
}

static const char *CLOSED(unsigned i, uint64_t value, char *room, size_t n)
{
    static const char *const reasons[WK_CLOSE_REASONS] = { "client", "idle", "kick",
                                                           "protocol", "refused", "slow",
                                                           "unacked", "memory", "missed", "cut_off",
                                                           "stop", "error" };
    if (value == 0 && i / WK_CLOSE_REASONS != WKIM_LISTENER_TCP)
        return NULL;
    snprintf(room, n, "listener=\"%s\",reason=\"%s\"", listeners[i / WK_CLOSE_REASONS],
             reasons[i % WK_CLOSE_REASONS]);
    return room;
}

static const char *SEND_CHECK(unsigned i, uint64_t value, char *room, size_t n)
{
    static const char *const stages[WK_SEND_STAGES] = { "program", "plugins", "webhook" };
    static const char *const results[WK_CHECK_RESULTS] = { "allowed", "rewritten", "refused",
                                                           "timeout", "error",     "overload" };
    (void)value;
    snprintf(room, n, "stage=\"%s\",result=\"%s\"", stages[i / WK_CHECK_RESULTS],
             results[i % WK_CHECK_RESULTS]);
    return room;
}

static const char *AUTH(unsigned i, uint64_t value, char *room, size_t n)
{
    const char *text = wk_reason_name((uint8_t)i);

    if (value == 0 && i != WKIM_REASON_SUCCESS && i != WKIM_REASON_AUTH_FAIL &&
        i != WKIM_REASON_BAN)
        return NULL;
    switch (i) {
    case WKIM_REASON_SUCCESS: text = "ok"; break;
    case WKIM_REASON_AUTH_FAIL: text = "bad_token"; break;
    case WKIM_REASON_BAN: text = "banned"; break;
    case WKIM_REASON_CLIENT_KEY_EMPTY: text = "bad_key"; break;
    default: break;
    }
    snprintf(room, n, "result=\"%s\"", text);
    return room;
}

static const char *REASON(unsigned i, uint64_t value, char *room, size_t n)
{
    if (value == 0 && i != WKIM_REASON_SUCCESS)
        return NULL;
    snprintf(room, n, "reason=\"%s\"", wk_reason_name((uint8_t)i));
    return room;
}

static const char *MESSAGES_IN(unsigned i, uint64_t value, char *room, size_t n)
{
    unsigned type = i % IM_TYPES;

    if (value == 0 && type != WKIM_CHANNEL_PERSON && type != WKIM_CHANNEL_GROUP)
        return NULL;
    const char *source = i / IM_TYPES == SOURCE_API ? "api" : "client";
    if (type == IM_TYPES - 1)
        snprintf(room, n, "channel_type=\"other\",source=\"%s\"", source);
    else
        snprintf(room, n, "channel_type=\"%u\",source=\"%s\"", type, source);
    return room;
}

static const char *PEER(unsigned i, uint64_t value, char *room, size_t n)
{
    if (value == WK_PEER_UNKNOWN)
        return NULL;
    snprintf(room, n, "peer=\"%u\"", i);
    return room;
}

static const char *FOLDER(unsigned i, uint64_t value, char *room, size_t n)
{
    (void)i;
    (void)room;
    (void)n;
    return value == UINT64_MAX ? NULL : "store=\"folder\"";
}

static const char *JOB(unsigned i, uint64_t value, char *room, size_t n)
{
    static const char *const names[WK_JOBS] = {
#define WK_JOB(id, name, ...) name,
#include "node/jobs/jobs.def"
    };
    (void)value;
    snprintf(room, n, "name=\"%s\"", names[i]); /* Prometheus sets the label "job" itself. */
    return room;
}

static const char *ERROR(unsigned i, uint64_t value, char *room, size_t n)
{
    if (value == 0 && i != (unsigned)-WKIM_EBUSY)
        return NULL;
    snprintf(room, n, "reason=\"%s\"", wkim_err_name(-(int)i));
    return room;
}

/* ---- the table ------------------------------------------------------------------------------- */

#define VIEW(field) (((struct wk_metrics_view *)0)->field)
#define OFF(field) offsetof(struct wk_metrics_view, field)
static const struct wk_metric table[] = {
#define WK_METRIC(kind, name, labels, unit, field, help) \
    { name, help, OFF(field), labels, sizeof(VIEW(field)) / 8, WK_##kind, 0, unit },
#define WK_TIMES(bounds, name, labels, field, help)                                            \
    { name, help, OFF(field), labels, sizeof(VIEW(field)) / sizeof(struct wk_histogram),       \
      WK_HISTOGRAM, WK_BOUNDS_##bounds, 1 },
#define WK_FRAMES(name, way, type, help)                                                       \
    { name "_count_total", help ".", OFF(node.frames.way[WK_PACKET_##type]), NULL, 1,          \
      WK_COUNTER, 0, 1 },                                                                      \
    { name "_bytes_total", "Bytes of " help ".", OFF(node.frames.way##_bytes[WK_PACKET_##type]), \
      NULL, 1, WK_COUNTER, 0, 1 },
#include "node/metrics.def"
};

/* ---- the view -------------------------------------------------------------------------------- */

/* The share of busy time since the last scrape that is old enough. */
static uint64_t metric_busy_permille(struct wkim_node *n)
{
    uint64_t cpu = 0, now = wk_now_us();

    for (uint32_t i = 0; n->started && i < n->n_shards; i++)
        cpu += wk_loop_cpu_us(n->per[i].loop);
    pthread_mutex_lock(&n->metrics_lock);
    if (now - n->busy_at_us >= BUSY_PERIOD_US) {
        if (n->busy_at_us && cpu >= n->busy_cpu_us)
            n->busy_permille =
                (cpu - n->busy_cpu_us) * 1000 / ((now - n->busy_at_us) * n->n_shards);
        n->busy_at_us = now;
        n->busy_cpu_us = cpu;
    }
    uint64_t out = n->busy_permille;
    pthread_mutex_unlock(&n->metrics_lock);
    return out;
}

static void metric_look_at_messages(struct wk_metrics_view *v)
{
    for (unsigned i = 0; i < IM_TYPES; i++) {
        v->now.messages_in[SOURCE_CLIENT * IM_TYPES + i] = v->node.in_type[i];
        v->now.messages_in[SOURCE_API * IM_TYPES + i] = v->im.api_in[i];
    }
    v->now.messages_in_bytes[SOURCE_CLIENT] = v->node.in_payload;
    v->now.messages_in_bytes[SOURCE_API] = v->im.api_in_bytes;
    v->now.messages_out[0] = v->node.out_msgs;
    v->now.messages_out[1] = v->node.resends;
    for (unsigned i = 0; i < WK_CLIENT_KINDS; i++)
        v->now.clients[i] = v->node.came[i] ? v->node.came[i] - v->node.gone[i] : UINT64_MAX;
    v->now.conversation_reads = v->im.ops[IM_CONV_SYNC] + v->im.ops[IM_CONV_SYNC_CHANNELS] +
                                v->im.ops[IM_CONV_CHANNELS];
}

static void metric_look_at_storage(struct wkim_node *n, struct wk_metrics_view *v)
{
    struct statvfs fs;

    wk_cluster_log_stats(n->cluster, &v->log_files);
    wk_store_stats(n->store, &v->store);
    v->backup.size = sizeof(v->backup);
    (void)wkim_node_backup_status(n, &v->backup);
    v->now.storage[0] = v->store.message_bytes;
    v->now.storage[1] = v->store.disk_bytes - v->store.message_bytes;
    v->now.storage[2] = v->log_files.live_bytes;
    v->now.disk_used = v->store.disk_bytes + v->log_files.live_bytes;
    v->now.disk_left_s = wk_cluster_disk_seconds_left(n->cluster);
    const struct wk_verify_status pass = wk_verify_status(n->cluster);
    v->now.verifying = pass.started_ms && !pass.finished_ms;
    v->now.verified_ms = pass.last_pass_ms;
    v->now.verify_tables = pass.tables_checked;
    v->now.verify_slots_left = pass.slots_left;
    if (statvfs(n->data_dir, &fs) == 0) {
        v->now.disk_free = (uint64_t)fs.f_bavail * fs.f_frsize;
        v->now.disk_total = (uint64_t)fs.f_blocks * fs.f_frsize;
    }
    v->now.memory[0] = v->store.memtable_bytes;
    v->now.memory[1] = v->store.cache_bytes;
    v->now.memory[2] = v->log_files.cache_bytes;
}

static void metric_look_at_slots(struct wkim_node *n, struct wk_metrics_view *v)
{
    struct wk_readers_stats r = { 0 };
    uint32_t total;

    wk_cluster_count(n->cluster, &v->cluster, &v->log);
    v->now.append[0] = v->cluster.queue;
    v->now.append[1] = v->cluster.replicate;
    v->now.append[2] = v->cluster.commit;
    for (unsigned i = 0; i < WK_CLUSTER_ERRORS; i++)
        v->now.refused += v->cluster.refused[i];
    const uint32_t writable = wkim_node_slots_ready(n, &total);
    v->now.slots = total;
    v->now.slots_led = wk_cluster_in_phase(n->cluster, WK_SLOT_SERVING) +
                       wk_cluster_in_phase(n->cluster, WK_SLOT_READ_ONLY);
    v->now.slots_read_only =
        writable ? wk_cluster_in_phase(n->cluster, WK_SLOT_READ_ONLY) : v->now.slots_led;
    v->now.apply_gap = wk_cluster_apply_gap(n->cluster);
    v->now.leader_changes = v->cluster.elections_won + v->cluster.leaders_lost;
    if (n->readers)
        wk_readers_stats(n->readers, &r);
    v->now.depth[QUEUE_READERS] = r.queued;
    v->now.capacity[QUEUE_READERS] = r.capacity;
    v->now.rejected[QUEUE_READERS] = r.rejected;
    v->now.depth[QUEUE_SLOTS] = wk_cluster_calls(n->cluster);
}

/* A single node, or a simulated one, has no controller and no list of members. */
static int metric_look_at_members(struct wkim_node *n, struct wk_metrics_view *v)
{
    struct wk_members m = { 0 };

    if (!n->cluster)
        return WKIM_OK;
    if (n->control && wk_control_document(n->control, &m) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_control_count(&(struct wk_control_view){ .cluster = n->cluster,
                                                .m = &m,
                                                .self = (uint16_t)n->set.node_id,
                                                .control = n->control ? WK_SLOT_CONTROL : 0 },
                     &v->control);
    for (uint16_t id = 0; id < WK_NODES_MAX; id++) {
        const struct wk_members_node *member = wk_members_node(&m, id);

        if (!n->control)
            v->control.nodes[WK_NODES_ONLINE] +=
                id == n->set.node_id || (n->world && wk_cluster_linked(n->cluster, id));
        if (v->peer.up[id] == WK_PEER_UNKNOWN)
            continue;
        v->now.peer_in_bytes += v->peer.in_bytes[id];
        v->now.peer_out_bytes += v->peer.out_bytes[id];
        if (member && member->state == WK_MEMBERS_REMOVED)
            v->peer.up[id] = v->peer.rtt_us[id] = v->peer.waiting[id] = WK_PEER_UNKNOWN;
    }
    wk_members_fini(&m);
    return WKIM_OK;
}

static void metric_look_at_jobs(const struct wkim_node *n, struct wk_metrics_view *v)
{
    for (enum wk_job_kind kind = 0; kind < WK_JOBS; kind++) {
        const struct wk_job_status s = wk_job_status(n, kind);

        v->jobs.steps[kind] = s.steps;
        v->jobs.failures[kind] = s.failed_steps;
        v->jobs.behind_ms[kind] = s.behind_ms;
    }
}

static int metric_look(struct wkim_node *n, struct wk_metrics_view *v)
{
    wk_node_count(n, &v->node);
    if (n->im) {
        im_count(n->im, &v->im);
        v->pace = im_pace_counts(n->im);
    }
    if (n->cluster) {
        metric_look_at_slots(n, v);
        metric_look_at_storage(n, v);
    }
    metric_look_at_jobs(n, v);
    v->files = wk_file_deleter_figures(n);
    v->now.files_free = n->file_dir ? wk_file_dir_free_bytes(n->file_dir) : UINT64_MAX;
    wk_node_links_look(n, &v->peer);
    metric_look_at_messages(v);
    v->now.connections = atomic_load(&n->connections);
    v->now.full = n->full_ports || wk_node_is_full(n);
    v->now.start_ms = n->start_unix_ms;
    v->now.ready = !wk_node_unready(n);
    wk_node_refused(n, v->now.refused_connections);
    v->now.depth[QUEUE_CALLS] = atomic_load(&n->api_calls);
    v->now.capacity[QUEUE_CALLS] = WK_API_CALLS_MAX;
    v->now.rejected[QUEUE_CALLS] = atomic_load(&n->api_refused);
    v->now.depth[QUEUE_EFFECTS] = v->im.effects;
    v->now.busy[0] = metric_busy_permille(n);
    return metric_look_at_members(n, v);
}

int wkim_node_metrics(wkim_node *n, char **out)
{
    if (n && n->remote)
        return (int)WK_REMOTE_QUERY(out);
    struct wk_buf b = WK_BUF_INIT;

    if (!n || !out)
        return wk_refuse(WKIM_EINVAL, "node or out is NULL");
    struct wk_metrics_view *v = wk_calloc(1, sizeof(*v));
    if (!v)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    b.oom = metric_look(n, v) != WKIM_OK;
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
        wk_metric_put(&b, &table[i], v);
    wk_free(v);
    wk_node_links_metrics(n, &b);
    wk_node_clock_metrics(n, &b);
    wk_node_hook_metrics(n, &b);
    wk_node_source_metrics(n, &b);
    if (n->started)
        im_feed_metrics(n->im, &b);
    wk_buf_u8(&b, 0);
    if (b.oom) {
        wk_buf_fini(&b);
        return WKIM_ENOMEM;
    }
    *out = (char *)b.p;
    return WKIM_OK;
}
