/* Building, starting and freeing a node.  stop.c stops it. */
#include "node/node.h"
#include "node/removal/removal.h"
#include "node/peers/replication.h"
#include "cluster/verify.h"
#include "node/recovery/merge.h"
#include "im/restored.h"
#include "im/row_forms.h"
#include "node/cluster.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/folder.h"
#include "base/cores.h"
#include "base/limits.h"
#include "base/thread.h"
#include "crypto/login.h"
#include "config/changes.h"
#include "config/compat.h"
#include "config/data_folder.h"
#include "config/first_start.h"
#include "config/config.h"
#include "node/admit.h"
#include "node/peers/clock.h"
#include "node/data.h"
#include "node/removal/eraser.h"
#include "node/files/check.h"
#include "node/files/deleter.h"
#include "node/files/dir.h"
#include "node/files/owner.h"
#include "node/jobs/runner.h"
#include "node/notify/reminders.h"
#include "node/hook.h"
#include "node/peers/level.h"
#include "node/peers/last_members.h"
#include "node/links.h"
#include "node/settings/plain.h"
#include "node/reply.h"
#include "node/settings/unfilled.h"
#include "node/source.h"
#include "node/service/start.h"
#include "node/stop.h"
#include "node/support/support.h"
#include "quota/shares.h"
#include "store/convert.h"

#define DISK_READERS 14 /* more, while they wait for the disk */

static char *node_copy_text(const wkim_config *cfg, const char *key)
{
    const char *v = wkim_config_get(cfg, key);
    return wk_strdup_n(v ? v : "", v ? strlen(v) : 0);
}

static uint64_t node_number(const wkim_config *cfg, const char *key)
{
    int64_t v = wkim_config_int(cfg, key);
    return v > 0 ? (uint64_t)v : 0;
}

static uint64_t node_budget(const wkim_config *cfg, enum wk_memory_use use)
{
    return wk_share_configured(cfg, wk_host_limits(), use);
}

static uint64_t node_client_memory(const wkim_config *cfg)
{
    const uint64_t set = node_number(cfg, "limits.clientMemory");

    return set ? set : node_budget(cfg, WK_FOR_CLIENTS);
}

static void node_read_settings(struct wkim_node *n, const wkim_config *cfg)
{
    struct wk_node_settings *s = &n->set;

    s->encrypt = !wkim_config_int(cfg, "disableEncryption");
    s->allow_json = !wkim_config_int(cfg, "disableJSONRPC");
    s->token_auth = wkim_config_int(cfg, "tokenAuthOn");
    s->client_jwt = wkim_config_list(cfg, "clientJwt.keys", 0, NULL) > 0 ||
                    *wkim_config_get(cfg, "clientJwt.jwks");
    s->close_on_expiry = wkim_config_int(cfg, "clientJwt.closeOnExpiry");
    s->version_max =
        (uint8_t)(node_number(cfg, "proto.maxVersion") == 6 ? 6 : WK_PROTO_VERSION_DEFAULT);
    s->connect_ms = node_number(cfg, "limits.loginTimeout");
    s->auth_ms = 2 * s->connect_ms;
    s->retry_on = node_number(cfg, "messageRetry.on");
    s->named_system_sender = node_number(cfg, "proto.namedSystemSender");
    s->easy_sdk = wk_compat(cfg, WK_COMPAT_EASY_SDK);
    s->version3 = wk_preset(cfg, WK_PRESET_WUKONGIM3);
    s->quiet_sends = s->backend_sends_read = s->version3 || wk_preset(cfg, WK_PRESET_WUKONGIM2);
    s->fence_ms = node_number(cfg, "cluster.fenceTimeout");
    s->connections_max = node_number(cfg, "limits.maxConnections");
    wk_quota_configure(s->quotas, cfg);
    s->quotas[WK_CLASS_UNAUTHENTICATED].memory_bytes = node_budget(cfg, WK_FOR_LOGINS);
    s->node_id = node_number(cfg, "cluster.nodeId");
}

static int node_new(wkim_node **out, const wkim_config *cfg, wkim_error *err)
{
    struct wkim_node *n;

    if (!out || !cfg)
        return wk_fail(err, WKIM_EINVAL, "wkim_node_new: no configuration");
    if (wk_loop_check_libevent(err) != WKIM_OK)
        return WKIM_EUNSUPPORTED;
    n = wk_calloc(1, sizeof(*n));
    if (!n)
        return wk_fail(err, WKIM_ENOMEM, "node: out of memory");
    n->lock_fd = -1;
    pthread_mutex_init(&n->api_lock, NULL);
    int limits_rc = wk_limits_init(&n->limits, cfg);
    pthread_mutex_init(&n->report_lock, NULL);
    pthread_rwlock_init(&n->tunnel.lock, NULL);
    pthread_mutex_init(&n->metrics_lock, NULL);
    pthread_mutex_init(&n->s3_lock, NULL);
    node_read_settings(n, cfg);
    n->n_shards = (uint32_t)node_number(cfg, "limits.shards");
    if (n->n_shards == 0) /* one core is left to the log, the merging of tables and the listeners */
        n->n_shards = wk_thread_counts(wk_host_limits()).shards;
    n->set.client_memory = node_client_memory(cfg) / n->n_shards;
    n->limits.queued_max = node_budget(cfg, WK_FOR_INPUT);
    n->data_dir = wk_folder_absolute(wkim_config_get(cfg, "dataDir"));
    n->manager_uid = node_copy_text(cfg, "managerUID");
    wk_node_verifier_init(n);
    n->visitor_suffix = node_copy_text(cfg, "customerService.visitorsSuffix");
    n->online_cmd = node_copy_text(cfg, "channel.onlineCmdChannelId");
    n->shards = wk_calloc(n->n_shards, sizeof(*n->shards));
    n->per = wk_calloc(n->n_shards, sizeof(*n->per));
    if (!wk_audit_init(&n->audit, cfg) || limits_rc != WKIM_OK ||
        wk_config_clone(&n->cfg, cfg) != WKIM_OK || !n->data_dir || !n->manager_uid ||
        !n->visitor_suffix || !n->online_cmd || !n->shards || !n->per ||
        wk_node_live_init(n, cfg) != WKIM_OK || wk_listen_new(n) != WKIM_OK ||
        wk_jobs_new(n) != WKIM_OK) {
        wkim_node_free(n);
        return wk_fail(err, WKIM_ENOMEM, "node: out of memory");
    }
    for (uint32_t i = 0; i < n->n_shards; i++) {
        wk_shard_init(&n->shards[i], i, n->n_shards);
        /* Nodes on one machine that ticked together would often split their votes. */
        n->shards[i].phase_ms = (uint32_t)n->set.node_id * 37;
        n->per[i].node = n;
        n->per[i].shard = &n->shards[i];
        n->per[i].memory.look_at = n->set.client_memory;
        n->per[i].memory.close = wk_conn_make_way;
        wk_list_init(&n->per[i].conns);
        wk_pool_init(&n->per[i].strangers);
        wk_list_init(&n->per[i].offers);
        wk_map_init(&n->per[i].send_lanes, n->limits.addresses.seed);
        wk_turns_init(&n->per[i], &n->shards[i]);
        wk_node_measure_init(&n->per[i]);
    }
    *out = n;
    return WKIM_OK;
}

void wkim_node_set_log(wkim_node *n, int level, wkim_log_fn fn, void *user)
{
    if (!n)
        return;
    n->log = (struct wk_log){ level, fn, user };
}

void wkim_node_set_log_level(wkim_node *n, int level)
{
    if (!n)
        return;
    atomic_store_explicit(&n->log.level, level, memory_order_relaxed);
}

/* ---- start ----------------------------------------------------------------------------------- */

struct converting {
    const struct wk_log *log;
    const struct wk_start_watch *watch;
};

static void node_converting(void *user, int percent)
{
    const struct converting *c = user;

    wk_log(c->log, WK_LOG_WARN, "node", "tables_converting", "percent=%d", percent);
}

static void node_not_converting(void *user, const char *reason)
{
    const struct converting *c = user;

    wk_log(c->log, WK_LOG_WARN, "node", "tables_too_large", "reason=\"%s\" hint=\"%s\"", reason,
           "a table of an earlier release is too large to compact, and cannot be converted in "
           "place; add disk space, or see docs/operations/old-data.md#large-tables");
}

static bool node_conversion_cancelled(void *user)
{
    const struct converting *c = user;

    return c->watch && !c->watch->goes_on(c->watch->user);
}

static enum wk_store_compression node_compression(const wkim_config *cfg)
{
    const char *word = wkim_config_get(cfg, "storage.compression");

    if (strcmp(word, "zstd") == 0)
        return WK_STORE_ZSTD;
    return strcmp(word, "none") == 0 ? WK_STORE_PLAIN : WK_STORE_LZ4;
}

static void node_log_change(void *node, int level, const char *text)
{
    const struct wkim_node *n = node;
    char quoted[600];

    (void)level;
    wk_log(&n->log, WK_LOG_WARN, "node", "default_changed", "text=%s",
           wk_log_quote(quoted, sizeof(quoted), text, strlen(text)));
}

/* A default directory depends on HOME, so a node that looks empty may only be in the wrong one. */
static void node_meet_data(struct wkim_node *n)
{
    const uint64_t now_ms = wk_clock_wall_ms(n->clock);
    const uint64_t first_ms = wk_first_start_note(n->data_dir, WK_START_0_10, now_ms);
    const uint64_t files_ms = wk_first_start_note(n->data_dir, WK_START_0_11, now_ms);
    char quoted[4300];

    if (!wkim_config_is_set(n->cfg, "rootDir") && !wkim_config_is_set(n->cfg, "dataDir"))
        wk_log(&n->log, WK_LOG_WARN, "node", "default_data_dir",
               "dir=%s text=\"rootDir is not set, so the data is below HOME\"",
               wk_log_quote(quoted, sizeof(quoted), n->data_dir, strlen(n->data_dir)));
    n->first_start_ms = first_ms;
    if (first_ms == now_ms)
        wk_changes_report(n->cfg, node_log_change, n);
    if (first_ms && wk_changes_default_is_new(n->cfg, "retention.forgetAfter"))
        n->forget_from_ms = first_ms + node_number(n->cfg, "retention.forgetAfter");
    if (files_ms == now_ms) {
        wk_changes_report_files(n->cfg, node_log_change, n);
        wk_changes_report_dialect(n->cfg, node_log_change, n);
    }
    if (files_ms && !wkim_config_is_set(n->cfg, "files.deleteAfter"))
        n->files_from_ms = files_ms + node_number(n->cfg, "files.deleteAfter");
}

static int node_open_storage(struct wkim_node *n, const struct wk_start_watch *watch,
                             wkim_error *err)
{
    struct converting converting = { &n->log, watch };
    const struct wk_conversion_host conversion = { node_converting, node_not_converting,
                                                   node_conversion_cancelled, &converting };
    const struct wk_thread_counts threads = wk_thread_counts(wk_host_limits());
    const uint32_t set = (uint32_t)node_number(n->cfg, "storage.writeThreads");
    const uint32_t writers = set ? set : threads.store_writers;
    struct wk_store_options so = { .cache_bytes = node_budget(n->cfg, WK_FOR_BLOCK_CACHE),
                                   .memtable_bytes = node_budget(n->cfg, WK_FOR_MEMTABLE),
                                   .background_threads = (int)threads.compactions,
                                   .reserve_bytes = node_number(n->cfg, "storage.reserve"),
                                   .purge_s = wk_removal_of(n->cfg).tables_s,
                                   .steady_deletions = wk_retention_is_asked_for(n->cfg),
                                   .conversion = &conversion,
                                   .writers = writers < n->n_shards ? writers : n->n_shards,
                                   .shards = n->n_shards,
                                   .compression = node_compression(n->cfg),
                                   .write_queue = true };
    char path[4200];

    int rc = wk_node_lock(n, err);
    if (rc == WKIM_OK)
        rc = wk_data_usable(n->data_dir, R_OK | W_OK, err);
    if (rc == WKIM_OK) {
        node_meet_data(n);
        snprintf(path, sizeof(path), "%s/state", n->data_dir);
        rc = wk_store_open(&n->store, path, &so, err);
    }
    if (rc == WKIM_OK) {
        wk_data_folder_begun(n->data_dir);
        wk_store_check_rows(n->store, im_row_decodes);
        rc = wk_node_met_check_log(n, err);
    }
    if (rc == WKIM_OK) {
        snprintf(path, sizeof(path), "%s/log", n->data_dir);
        rc = wk_fs_posix_new(&n->fs, path, err);
        n->fs_open = rc == WKIM_OK;
    }
    /* Sends wait for the loaders, so history reads must not occupy them.  The limits on calls
     * bound their queue. */
    const int loaders = n->n_shards < 16 ? (int)n->n_shards + 1 : 16;
    const int readers = (int)threads.readers, most = readers + DISK_READERS;
    if (rc == WKIM_OK && (wk_readers_new_elastic(&n->readers, readers, most, 4096) != WKIM_OK ||
                          wk_readers_new_elastic(&n->loaders, loaders, 64, SIZE_MAX) != WKIM_OK))
        rc = wk_fail(err, WKIM_ENOMEM, "readers: out of memory");
    /* Long jobs have a thread of their own, so that they do not hold up reads. */
    if (rc == WKIM_OK && wk_readers_new(&n->background, 1, 1024) != WKIM_OK)
        rc = wk_fail(err, WKIM_ENOMEM, "background thread: out of memory");
    return rc;
}

static int node_open_simulated(struct wkim_node *n, wkim_error *err)
{
    n->store = n->world->store;
    wk_store_check_rows(n->store, im_row_decodes);
    if (wk_readers_new(&n->readers, 0, 4096) != WKIM_OK ||
        wk_readers_new(&n->background, 0, 1024) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "readers: out of memory");
    return WKIM_OK;
}

/* 0 means no limit. */
static uint64_t node_limit_of(const wkim_config *cfg, const char *key)
{
    uint64_t v = node_number(cfg, key);
    return v ? v : UINT64_MAX;
}

static uint64_t node_stream_bytes(const wkim_config *cfg)
{
    const uint64_t bytes = node_budget(cfg, WK_FOR_STREAMS);

    return bytes ? bytes : UINT64_MAX;
}

static uint8_t node_history(const wkim_config *cfg)
{
    return strcmp(wkim_config_get(cfg, "channel.history"), "all") == 0 ? WK_HISTORY_ALL
                                                                       : WK_HISTORY_JOINED;
}

/* Channel objects kept per slot.  With fewer than a few, each use would read its channel from the
 * store. */
static uint64_t node_idle_channels(const wkim_config *cfg)
{
    uint64_t per_slot =
        node_number(cfg, "channel.cacheCount") / node_number(cfg, "cluster.slotCount");
    return per_slot < 16 ? 16 : per_slot;
}

static void node_delivered(void *user, const struct wk_shard *s, uint64_t stored_us)
{
    wk_node_measure(wk_node_shard(user, s), WK_DELIVERED, stored_us);
}

static struct im_retention node_retention_of(const wkim_config *cfg)
{
    return (struct im_retention){ .on = wkim_config_int(cfg, "retention.on"),
                                  .old_limits_sleep = !wk_retention_is_asked_for(cfg),
                                  .batch = (uint32_t)node_number(cfg, "retention.batchSize"),
                                  .trim = (uint32_t)node_number(cfg, "retention.maxTrimMessages"),
                                  .scan_ms = node_number(cfg, "retention.scanInterval"),
                                  .forget_ms = node_number(cfg, "retention.forgetAfter"),
                                  .abuse_records = node_number(cfg, "retention.keepAbuseRecords"),
                                  .keep = { .age_s = node_number(cfg, "retention.maxAge") / 1000,
                                            .messages = node_number(cfg, "retention.maxMessages"),
                                            .bytes = node_number(cfg, "retention.maxBytes") } };
}

static struct im_client_rules node_client_rules(const wkim_config *cfg)
{
    const size_t n = wkim_config_list(cfg, "clients.channelTypes", 0, NULL);
    const bool is_version2 =
        wk_preset(cfg, WK_PRESET_WUKONGIM2) && !wk_preset(cfg, WK_PRESET_WUKONGIM3);
    const bool given_chats = !wkim_config_int(cfg, "clients.startChats");
    struct im_client_rules rules = { .listed = n > 0 || given_chats,
                                     .given_chats = given_chats,
                                     .deny_mutes = wk_compat(cfg, WK_COMPAT_MUTING_DENY_LIST),
                                     .public_info = is_version2,
                                     .read_history = *wkim_config_get(cfg, "clientApi.addr"),
                                     .self_service = wkim_config_int(cfg, "clientApi.selfService"),
                                     .admins_mute = wkim_config_int(cfg, "clients.adminsModerate"),
                                     .live_copies_per_s =
                                         node_number(cfg, "limits.roomCopiesPerSecond"),
                                     .plain_content =
                                         !wkim_config_int(cfg, "clients.systemContent") };
    const char *item;

    /* Without a list, anybody could write in some types.  So it is as if all were listed. */
    for (size_t type = 1; given_chats && !n && type <= UINT8_MAX; type++)
        rules.types[type] = true;
    for (size_t i = 0; i < n; i++) {
        (void)wkim_config_list(cfg, "clients.channelTypes", i, &item);
        rules.types[(uint8_t)strtoul(item, NULL, 10)] = true;
    }
    return rules;
}

static void node_set_dialect(struct im_options *o, const wkim_config *cfg)
{
    o->version3 = wk_preset(cfg, WK_PRESET_WUKONGIM3);
    o->event_names_peer = wk_compat(cfg, WK_COMPAT_PEER_CHANNEL_IDS);
    o->event_quotes_id = wk_compat(cfg, WK_COMPAT_STRING_EVENT_IDS);
    o->stream_events_only = wk_compat(cfg, WK_COMPAT_STREAM_EVENTS_ONLY);
    o->bound_commands = wk_compat(cfg, WK_COMPAT_BOUND_COMMANDS);
}

static int node_make_im(struct wkim_node *n, wkim_error *err)
{
    struct im_options o = {
        .shards = n->shards,
        .n_shards = n->n_shards,
        .node_id = n->set.node_id,
        .log = &n->log,
        .clock = n->clock,
        .boot_ms = n->world ? NULL : wk_boot_ms,
        .level = &n->level,
        .token_auth = n->set.token_auth,
        .allowlist_off_of_person = wkim_config_int(n->cfg, "whitelistOffOfPerson"),
        .clients = node_client_rules(n->cfg),
        .idempotent = wkim_config_int(n->cfg, "message.idempotent"),
        .quotas = n->set.quotas,
        .factors = n->factors,
        .has_cpu_to_spare = n->world ? NULL : wk_node_has_cpu_to_spare,
        .recent_bytes = node_budget(n->cfg, WK_FOR_TRACE),
        .idle_channels_max = node_idle_channels(n->cfg),
        .user_connections_max = node_number(n->cfg, "limits.maxConnectionsPerUser"),
        .channels_must_exist = !wkim_config_int(n->cfg, "channel.createIfNoExist"),
        .history = node_history(n->cfg),
        .conversations_off = !wkim_config_int(n->cfg, "conversation.on"),
        .tag_expire_ms = (uint64_t)wkim_config_int(n->cfg, "tag.expire"),
        .quiet_uncounted = !wkim_config_int(n->cfg, "conversation.countQuiet"),
        .summary_bytes = node_budget(n->cfg, WK_FOR_CONVERSATIONS),
        .eager_dormancy = secure_getenv("WKIM_TEST_EAGER_DORMANCY") != NULL,
        .conversations_max = node_number(n->cfg, "conversation.userMaxCount"),
        .manager_uid = wk_str(n->manager_uid),
        .manager_token = &n->manager_token,
        .verifier = &n->verifier.front,
        .visitor_suffix = wkim_config_int(n->cfg, "customerService.visitorsOn")
                              ? wk_str(n->visitor_suffix)
                              : wk_slice(NULL, 0),
        .online_cmd_channel_id = wk_str(n->online_cmd),
        .event_streams_max = node_limit_of(n->cfg, "streamCache.maxStreams"),
        .event_bytes_max = node_stream_bytes(n->cfg),
        .event_deltas_max = node_limit_of(n->cfg, "streamCache.maxChunksPerStream"),
        .event_quiet_ms = node_number(n->cfg, "streamCache.chunkInactivityTimeout"),
        .event_idle_ms = node_limit_of(n->cfg, "streamCache.streamTimeout"),
        .event_sweep_ms = node_limit_of(n->cfg, "streamCache.cleanupInterval"),
        .event_allow_orphan = wkim_config_int(n->cfg, "event.allowOrphan"),
        .event_push_private = wkim_config_int(n->cfg, "event.pushPrivate"),
        .retention = node_retention_of(n->cfg),
        .all_users = wkim_config_int(n->cfg, "manager.allUsers"),
        .feed = { .on = wkim_config_int(n->cfg, "feed.on") || wkim_config_int(n->cfg, "search.on"),
                  .max_age_ms = node_number(n->cfg, "feed.maxAge"),
                  .max_bytes = node_number(n->cfg, "feed.maxBytes") },
        .on_deletion = wk_retention_apply,
        .background = n->background,
        .on_stored = wk_node_event_message,
        .on_hint_command =
            wkim_config_int(n->cfg, "clientApi.notifyCmd") ? wk_node_hint_command : NULL,
        .on_changed = wk_node_event_change,
        .on_online = wk_node_event_online,
        .on_report = wk_node_report,
        .on_relay = wk_node_relay_receive,
        .on_delivered = node_delivered,
        .list_members = wk_support_list_members,
        .user = n
    };

    node_set_dialect(&o, n->cfg);
    int rc = wk_node_hook_setup(n, &o, err);

    if (rc == WKIM_OK)
        rc = wk_node_source_setup(n, &o, err);
    if (rc != WKIM_OK)
        return rc;
    return im_new(&n->im, &o) == WKIM_OK ? WKIM_OK : wk_fail(err, WKIM_ENOMEM, "im: out of memory");
}

static int node_make_cluster(struct wkim_node *n, wkim_error *err)
{
    struct wk_cluster_options o = { .node_id = n->set.node_id,
                                    .slot_count =
                                        (uint32_t)node_number(n->cfg, "cluster.slotCount"),
                                    .shards = n->shards,
                                    .n_shards = n->n_shards,
                                    .store = n->store,
                                    .log_fs = &n->fs,
                                    .readers = n->readers,
                                    .loaders = n->loaders,
                                    .log = &n->log,
                                    .clock = n->clock,
                                    .clocks = n->time.clocks,
                                    .machine = im_machine(n->im),
                                    .level = &n->level,
                                    .read_memory = &n->read_memory,
                                    .ride_ms = WK_RIDE_MS,
                                    .log_segment_bytes = node_number(n->cfg, "storage.segmentSize"),
                                    .log_bytes_max = node_number(n->cfg, "storage.logSize"),
                                    .request_ms = node_number(n->cfg, "cluster.reqTimeout"),
                                    .reserve_bytes = node_number(n->cfg, "storage.reserve"),
                                    .unflushed_bytes_max =
                                        4 * node_budget(n->cfg, WK_FOR_MEMTABLE),
                                    .log_age_ms = wk_removal_of(n->cfg).log_ms,
                                    .disk_files = !n->world,
                                    .probes = !n->world,
                                    .data_dir = n->data_dir,
                                    .on_maintain = wk_jobs_poll,
                                    .maintain_user = n,
                                    .sync = wkim_config_int(n->cfg, "storage.sync") };
    int rc = n->world ? WKIM_OK : wk_node_links_new(n, &o, err);

    if (n->world)
        n->world->configure(n->world->user, &o);
    if (rc == WKIM_OK)
        rc = wk_node_level_open(n, err);
    if (rc == WKIM_OK)
        rc = wk_cluster_new(&n->cluster, &o, err);
    if (rc == WKIM_OK && im_set_cluster(n->im, n->cluster) != WKIM_OK)
        rc = wk_fail(err, WKIM_ENOMEM, "im: out of memory");
    if (rc == WKIM_OK && !n->world &&
        wk_verify_new(n->cluster, node_number(n->cfg, "storage.verifyInterval"),
                      node_number(n->cfg, "storage.verifyRate"),
                      &(struct wk_verify_hooks){ n, wk_merge_settle, wk_merge_put_back }) !=
            WKIM_OK)
        rc = wk_fail(err, WKIM_ENOMEM, "verification: out of memory");
    return rc;
}

static int node_make_shards(struct wkim_node *n, wkim_error *err)
{
    const struct wk_host host = wk_host_limits();
    const double cpus = (double)host.cpus;

    for (uint32_t i = 0; i < n->n_shards; i++) {
        struct wk_node_shard *p = &n->per[i];
        p->cpu.cores = host.quota && host.quota < cpus ? host.quota : cpus;
        /* Two lanes more than shards: the last are for API calls. */
        wk_snowflake_init(&p->ids, (uint32_t)n->set.node_id, i, n->n_shards + 2);
        p->read_buf = wk_malloc(WK_READ_BYTES);
        if (!p->read_buf || wk_crypto_new(&p->crypto) != WKIM_OK ||
            (!n->world && wk_login_make_keys_ahead(p->crypto) != WKIM_OK) ||
            wk_sealer_new(&p->sealer, p->crypto) != WKIM_OK)
            return wk_fail(err, WKIM_ENOMEM, "shard: out of memory");
        n->shards[i].crypto = p->crypto;
        n->shards[i].user = p;
        int rc = wk_loop_new(&p->loop, &n->shards[i], err);
        if (rc != WKIM_OK)
            return rc;
        wk_loop_lend(p->loop, wk_node_round_may_block);
    }
    wk_snowflake_init(&n->api_ids, (uint32_t)n->set.node_id, n->n_shards, n->n_shards + 2);
    wk_snowflake_init(&n->early_ids, (uint32_t)n->set.node_id, n->n_shards + 1, n->n_shards + 2);
    return WKIM_OK;
}

/* Numbers of connections do not come again after a restart: 2^17 of them for each 1/8 second since
 * 2024, below 2^53 for 230 years, since some readers keep numbers as doubles.  Each node id moves
 * them on by 12 days, so that nodes that start together have different ones. */
static uint64_t node_first_conn(const struct wkim_node *n)
{
    const uint64_t epoch_ms = 1704067200000;
    uint64_t ms = n->start_unix_ms > epoch_ms ? n->start_unix_ms - epoch_ms : 0;

    return ((ms / 125 << 17) + ((uint64_t)n->set.node_id << 40)) / n->n_shards;
}

static int node_start(wkim_node *n, const struct wk_start_watch *watch, wkim_error *err)
{
    if (!n || n->started)
        return wk_fail(err, WKIM_EINVAL, "the node is started already");
    if (atomic_load(&n->closing))
        return wk_fail(err, WKIM_ESTOPPED, "the node was stopped: free it and make a new one");
    n->start_unix_ms = wk_clock_wall_ms(n->clock);
    for (uint32_t i = 0; i < n->n_shards; i++)
        n->per[i].next_conn = node_first_conn(n);
    int rc = n->world ? node_open_simulated(n, err) : node_open_storage(n, watch, err);
    if (rc == WKIM_OK)
        rc = wk_node_clock_open(n, err);
    if (rc == WKIM_OK)
        rc = wk_last_members_open(n, err);
    if (rc == WKIM_OK)
        rc = wk_node_id_read(n, err);
    if (rc == WKIM_OK)
        rc = node_make_im(n, err);
    if (rc == WKIM_OK)
        rc = node_make_shards(n, err);
    if (rc == WKIM_OK)
        rc = node_make_cluster(n, err);
    if (rc == WKIM_OK) {
        im_restore_note_stored(n->im);
        wk_node_events_start(n);
        rc = wk_node_hook_start(n, err);
    }
    if (rc == WKIM_OK)
        rc = wk_node_source_start(n, err);
    if (rc == WKIM_OK)
        rc = wk_node_backup_start(n);
    if (rc == WKIM_OK)
        rc = wk_retention_start(n, wk_node_log_settings, err);
    n->started_ms = wk_node_now_ms(n);
    for (uint32_t i = 0; rc == WKIM_OK && i < n->n_shards; i++)
        rc = wk_conn_fence_start(&n->per[i]);
    for (uint32_t i = 0; rc == WKIM_OK && !n->world && i < n->n_shards; i++)
        rc = wk_loop_start(n->per[i].loop, err);
    if (rc != WKIM_OK)
        return rc;
    if (n->world)
        n->world->started(n->world->user);
    n->started = true;
    wk_cluster_start(n->cluster);
    wk_node_cluster_configure(n, n->cfg);
    if (wk_verify_start(n->cluster) != WKIM_OK)
        return wk_fail(err, WKIM_EAGAIN, "verification: cannot start a thread");
    return wk_node_links_start(n, err);
}

uint32_t wkim_node_slots_ready(const wkim_node *n, uint32_t *total)
{
    if (total)
        *total = n && n->cluster ? wk_cluster_slot_count(n->cluster) : 0;
    return n && n->cluster ? wk_cluster_ready(n->cluster) : 0;
}

/* It serves, or never will. */
static int node_is_settled(const wkim_node *n)
{
    const int seeds = wk_node_links_seeds(n);

    return atomic_load(&n->closing) || wk_node_links_want_restart(n) || seeds == WKIM_EDENIED ||
           (seeds == WKIM_OK && wkim_node_ready(n) && !wk_eraser_is_awaited(n));
}

int wkim_node_wait_ready(wkim_node *n, int timeout_ms)
{
    if (!n)
        return wk_refuse(WKIM_EINVAL, "node is NULL");
    const int rc = wk_node_wait_until(n, node_is_settled, timeout_ms);

    if (atomic_load(&n->closing))
        return wk_refuse(WKIM_ESTOPPED, "the node was stopped: free it and make a new one");
    if (rc != WKIM_OK)
        return wk_refuse(rc, "after %d ms %u slots serve; wkim_node_slot says what the others lack",
                         timeout_ms, wkim_node_slots_ready(n, NULL));
    if (wk_node_links_want_restart(n))
        return wk_refuse(WKIM_EAGAIN,
                         "it belongs to a cluster with another cluster.slotCount: make it anew");
    wk_file_owner_await(n);
    return wk_node_links_seeds(n) == WKIM_EDENIED
               ? wk_refuse(WKIM_EDENIED,
                           "the nodes of cluster.seed are of another cluster than its data")
               : WKIM_OK;
}

static void node_free_shards(wkim_node *n)
{
    for (uint32_t i = 0; n->per && n->shards && i < n->n_shards; i++) {
        struct wk_node_shard *p = &n->per[i];
        wk_conn_free_pool(p);
        wk_map_fini(&p->send_lanes);
        wk_loop_free(p->loop);
        wk_sealer_free(p->sealer);
        wk_crypto_free(p->crypto);
        wk_free(p->read_buf);
        wk_buf_fini(&p->scratch);
        wk_shard_fini(&n->shards[i]);
    }
}

void wkim_node_free(wkim_node *n)
{
    if (!n || wk_node_is_inherited(n))
        return;
    if (n->remote)
        n->remote->destroy(n->remote);
    if (n->started)
        (void)wkim_node_stop(n, 10000);
    wk_jobs_end(n);
    wk_file_check_free(n);
    for (uint32_t i = 0; n->per && n->shards && i < n->n_shards; i++)
        wk_loop_stop(n->per[i].loop); /* a start that failed half-way */
    wk_readers_stop(n->loaders);
    wk_plain_stop(n);
    if (n->cluster) {
        wk_node_links_end(n);
        wk_cluster_free(n->cluster);
        wk_node_drain_shards(n);
    }
    wk_file_dir_free(n);
    wk_file_owner_free(n);
    wk_listen_free(n);
    wk_node_links_free(n);
    wk_node_hook_free(n);
    wk_node_source_free(n);
    wk_node_backup_free(n);
    im_free(n->im);
    node_free_shards(n);
    wk_readers_free(n->readers);
    wk_readers_free(n->background);
    wk_readers_free(n->loaders);
    wk_retention_free(n);
    if (n->fs_open)
        wk_fs_posix_free(&n->fs);
    if (n->world)
        n->world->freed(n->world->user);
    else
        wk_store_close(n->store);
    if (n->lock_fd >= 0) {
        (void)flock(n->lock_fd, LOCK_UN); /* or a forked child would keep it */
        close(n->lock_fd);
    }
    wk_admit_unref(n->admit_login);
    for (int i = 0; i < WK_SEND_STAGES; i++)
        wk_admit_unref(n->stages[i]);
    wk_node_events_free(n);
    wk_queue_unref(n->log_lines.queue);
    wk_clocks_free(n->time.clocks);
    wkim_config_free(n->cfg);
    wk_free(n->data_dir);
    wk_free(n->manager_uid);
    wk_node_live_fini(n);
    wk_buf_fini(&n->s3_keys);
    im_verifier_free(n->verifier.current);
    wk_free(n->visitor_suffix);
    wk_free(n->online_cmd);
    wk_free(n->shards);
    wk_free(n->per);
    wk_limits_fini(&n->limits);
    wk_audit_fini(&n->audit);
    wk_jobs_free(n);
    pthread_mutex_destroy(&n->api_lock);
    pthread_mutex_destroy(&n->report_lock);
    pthread_rwlock_destroy(&n->tunnel.lock);
    pthread_mutex_destroy(&n->metrics_lock);
    pthread_mutex_destroy(&n->s3_lock);
    wk_free(n);
}

int wkim_node_new(wkim_node **out, const wkim_config *cfg)
{
    return (int)wk_error_end(node_new(out, cfg, wk_error_begin()));
}

int wkim_node_start(wkim_node *n)
{
    return wk_node_start_watched(n, NULL);
}

int wk_node_start_watched(wkim_node *n, const struct wk_start_watch *watch)
{
    if (n && n->remote)
        return wk_node_refuse_remote();
    if (n && n->set.client_jwt && !n->verifier.current)
        return wk_refuse(WKIM_ECONFIG, "clientJwt.%s needs a service (wkim/service.h)",
                         *wkim_config_get(n->cfg, "clientJwt.jwks") ? "jwks" : "keys");
    if (n && !n->started && wk_node_unfilled_start(n) != WKIM_OK)
        return WKIM_ECONFIG;
    wkim_error *err = wk_error_begin();
    int rc = wkim_node_wait_lock(n, -1);

    if (rc == WKIM_OK && !n->world)
        rc = wk_mark_check_import(n->data_dir, err);
    if (rc == WKIM_OK)
        rc = wk_plain_start(n, err);
    if (rc == WKIM_OK && !n->world && !n->started)
        rc = wk_file_dir_new(n, err);
    if (rc == WKIM_OK && !n->started)
        rc = wk_file_owner_new(n, err);
    if (rc == WKIM_OK)
        rc = node_start(n, watch, err);
    if (rc == WKIM_OK && (wk_eraser_add(n) != WKIM_OK || wk_file_deleter_add(n) != WKIM_OK ||
                          wk_reminders_add(n) != WKIM_OK))
        rc = wk_fail(err, WKIM_ENOMEM, "background jobs: out of memory");
    if (rc == WKIM_OK)
        rc = wk_file_check_start(n, err);
    if (rc == WKIM_OK)
        wk_file_owner_start(n);
    return (int)wk_error_end(wk_threads_explain(rc));
}

int wk_node_start_for_import(struct wkim_node *n, wkim_error *err)
{
    wk_file_check_forget(n);
    return node_start(n, NULL, err);
}
