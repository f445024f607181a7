/* The problems that only a node itself can see. */
#include "http/health/monitor.h"

#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/hold.h"
#include "config/doors.h"
#include "fulltext/fulltext.h"
#include "http/manager/respond.h"
#include "node/backup/backup_gather.h"
#include "node/files/check.h"
#include "node/files/dir.h"
#include "node/recovery/given_up.h"
#include "node/node.h"
#include "node/recovery/refusals.h"
#include "node/peers/replication.h"
#include "node/backup/restore.h"
#include "node/files/store.h"
#include "node/settings/compare.h"
#include "node/settings/unfilled.h"
#include "plugin/plugin.h"

#define DISK_CRITICAL_PERCENT 5
#define DISK_LOW_PERCENT 10
#define DISK_NOTICE_DAYS 30
#define DISK_DEGRADED_DAYS 14
#define DISK_SLOW_MS 500
#define DISK_STUCK_MS 8000 /* writes time out by then */
#define FILES_HIGH_PERCENT 80
#define ACK_SLOW_MS 500
#define DISTANT_MS 40         /* with this round trip, a first message travels for half of that */
#define DELIVERY_PACED_MS 250 /* while senders are paced */
#define DELIVERY_LATE_MS 5000 /* otherwise */
#define WEBHOOK_LAG_S 60
#define SEARCH_LAG_S 60
#define REFUSALS_END_MS 20000 /* after the last one */

static enum wk_problem_kind checks_slot_trouble(wkim_node *n, const struct wk_status *s,
                                                enum wk_problem_kind damaged)
{
    wkim_slot_info slot = { .size = sizeof(slot) };

    if (wk_node_is_given_up(n) && !wk_node_has_wrong_id(n))
        return WK_PROBLEM_DATA_GIVEN_UP;
    if (wk_cluster_is_outdated(n->cluster))
        return wk_node_has_wrong_id(n) ? WK_PROBLEM_WRONG_NODE_ID : WK_PROBLEM_DATA_OUTDATED;
    if (wk_node_has_diverged(n))
        return WK_PROBLEM_DATA_DIVERGED;
    for (uint32_t i = 0; i < s->slot_count && wkim_node_slot(n, i, &slot) == WKIM_OK; i++)
        if (slot.code != WKIM_OK && slot.code != WKIM_ENOLEADER)
            break;
    if (slot.entry)
        return WK_PROBLEM_ENTRY_STUCK;
    if (slot.code == WKIM_ENOSPC && wk_cluster_is_short_of_space(n->cluster, s->node, wk_now_ms()))
        return WK_PROBLEM_DISK_FULL;
    return slot.code == WKIM_ECORRUPT ? damaged : WK_PROBLEM_DISK_FAILING;
}

static bool checks_repair_stalls(struct wk_monitor *m, const struct wk_verify_status *found,
                                 const json_t *waits)
{
    struct wk_repair_sample now = {
        .now_ms = wk_now_ms(),
        .damage = (uint64_t)wk_doc_int(wk_problem_find(waits, "replicas_in_trouble", 0), "n") +
                  found->damaged_tables + found->damaged_slots + found->lossy_slots +
                  (wk_problem_find(waits, "state_damaged", 0) != NULL),
        .bytes = found->bytes,
        .waits = found->outlook != WK_OUTLOOK_REPAIRS
    };
    struct wk_store_stats store;

    if (now.damage || m->repair.damage) {
        wk_store_stats(m->http->node->store, &store);
        now.stored_bytes = store.disk_bytes + store.memtable_bytes;
    }
    return wk_repair_stalls(&m->repair, &now);
}

/* The advice promises a repair only if the node can make one, and while it gets on. */
static enum wk_problem_kind checks_damage(const wkim_node *n, const struct wk_status *s,
                                          enum wk_outlook outlook, bool stalls)
{
    static const enum wk_problem_kind kinds[] = {
        [WK_OUTLOOK_REPAIRS] = WK_PROBLEM_DAMAGED,
        [WK_OUTLOOK_WAITS_TURN] = WK_PROBLEM_DAMAGED,
        [WK_OUTLOOK_NEEDS_SPACE] = WK_PROBLEM_DAMAGED_NO_SPACE,
        [WK_OUTLOOK_NEEDS_NODE] = WK_PROBLEM_DAMAGED_NODE_AWAY,
        [WK_OUTLOOK_NEEDS_PEER] = WK_PROBLEM_DAMAGED_PEERS,
        [WK_OUTLOOK_DISPUTED] = WK_PROBLEM_DAMAGED_NO_SOURCE,
        [WK_OUTLOOK_NEEDS_TOOL] = WK_PROBLEM_DAMAGED_FOR_GOOD,
    };

    if (s->n_nodes <= 1)
        return wk_standing_lagging(n->cluster).no_space ? WK_PROBLEM_DAMAGED_ALONE_NO_SPACE
                                                        : WK_PROBLEM_DAMAGED_ALONE;
    return stalls ? WK_PROBLEM_DAMAGED_STALLED : kinds[outlook];
}

/* The second replica of a pair never gets a vote, but it is all that a recovery would have. */
static struct wk_lagging checks_lagging(const wkim_node *n, const struct wk_status *s)
{
    struct wk_lagging out = wk_standing_lagging(n->cluster);

    for (const struct wk_status_slot *slot = s->slots; slot < s->slots + s->n_slots; slot++)
        if (slot->place->n_wanted == 2 && slot->place->wanted[1] == s->node &&
            wk_standing_learner_lags(n->cluster, slot->id) && out.slots++ == 0)
            out.first = slot->id;
    return out;
}

static void checks_replicas(wkim_node *n, const struct wk_status *s,
                            const struct wk_verify_status *found, enum wk_problem_kind damaged,
                            json_t *list)
{
    const struct wk_lagging lagging = checks_lagging(n, s);
    const time_t until = (time_t)(found->aside_until_ms / 1000);
    char date[32] = "";
    struct tm tm;

    if (found->lossy_slots && !wk_problem_find(list, "state_damaged", s->node))
        wk_problem_add(list, damaged, s->node, found->lossy_slots,
                       "%u replicas of node %u are lossy: they may lack rows", found->lossy_slots,
                       s->node);
    if (found->disputed_slots)
        wk_problem_add(list, WK_PROBLEM_REPLICAS_DIFFER, s->node, found->disputed_slots,
                       "%u slots of node %u have no majority of equal replicas, first slot %u",
                       found->disputed_slots, s->node, found->first_disputed);
    if (found->aside_slots && gmtime_r(&until, &tm) && strftime(date, sizeof(date), "%F", &tm))
        wk_problem_add(list, WK_PROBLEM_ROWS_SET_ASIDE, s->node, found->aside_slots,
                       "node %u had messages in %u slots that the other replicas lack; it keeps "
                       "them aside until %s",
                       s->node, found->aside_slots, date);
    if (lagging.slots)
        wk_problem_add(
            list, lagging.no_space ? WK_PROBLEM_REPLICAS_NO_SPACE : WK_PROBLEM_REPLICAS_BEHIND,
            s->node, lagging.slots,
            "%u replicas of node %u are behind or being copied%s, first slot %u", lagging.slots,
            s->node, lagging.no_space ? " and lack space" : "", lagging.first);
}

static void checks_review(long long id, uint32_t lists, json_t *list)
{
    if (lists)
        wk_problem_add(list, WK_PROBLEM_MERGE_NEEDS_REVIEW, id, lists,
                       "a merge on node %lld has left %u %s for review", id, lists,
                       lists == 1 ? "list" : "lists");
}

static void checks_storage(wkim_node *n, const struct wk_status *s, const json_t *waits,
                           enum wk_problem_kind damaged, json_t *list)
{
    const json_t *outside = wk_problem_find(waits, "node_removed", 0);
    const json_t *other = wk_problem_find(waits, "other_cluster", 0);
    const json_t *trouble = wk_problem_find(waits, "replicas_in_trouble", 0);

    if (other)
        json_object_set_new(wk_problem_add_wait(list, other), "node", json_integer(s->node));
    if (!outside)
        outside = wk_problem_find(waits, "second_cluster", 0);
    if (outside) {
        json_object_set_new(wk_problem_add_wait(list, outside), "node", json_integer(s->node));
    } else if (trouble) {
        const long long slots = wk_doc_int(trouble, "n");
        json_t *problem = wk_problem_add(list, checks_slot_trouble(n, s, damaged), s->node, slots,
                                         "%lld slots are in trouble on node %u: %s", slots, s->node,
                                         wk_doc_str(trouble, "reason"));

        json_object_set(problem, "reason", json_object_get(trouble, "reason"));
    }
    if (wk_problem_find(waits, "state_damaged", 0) &&
        !wk_problem_find(list, "state_damaged", s->node))
        wk_problem_add(list, damaged, s->node, 0, "a table of node %u is damaged", s->node);
}

static bool checks_disk_lags(wkim_node *n, long long id, json_t *list)
{
    struct wk_survey_faults f;

    wk_survey_faults(n->cluster, &f);
    for (const struct wk_slow_node *d = f.nodes; d < f.nodes + f.n_nodes; d++) {
        const char *work = d->resource == WK_RESOURCE_SYNC ? "sync" : "read";

        if (d->node != id || d->resource == WK_RESOURCE_SHARDS || !d->own_us)
            continue;
        if (d->own_us == WK_SLOW_FAILED)
            wk_problem_add(list, WK_PROBLEM_NODE_SLOW, id, 0,
                           "the disk of node %lld is unreliable: %ss keep failing", id, work);
        else
            wk_problem_add(list, WK_PROBLEM_NODE_SLOW, id, d->own_us / 1000,
                           "the disk of node %lld is far slower than the others: a %s took %u ms, "
                           "against %u ms",
                           id, work, d->own_us / 1000, d->peers_us / 1000);
        return true;
    }
    return false;
}

/* A test can hold the judgment of delays, which a busy machine causes by chance. */
static long long checks_judged_ms(long long delay_ms)
{
    return wk_is_held("health") ? 0 : delay_ms;
}

static void checks_disk_speed(wkim_node *n, long long id, json_t *list)
{
    long long ms = checks_judged_ms((long long)wk_cluster_log_delay_ms(n->cluster));

    for (enum wk_resource r = WK_RESOURCE_SYNC; r <= WK_RESOURCE_READ; r++) {
        const uint32_t wait_ms = wk_vitals_wait_ms(n->cluster, r, wk_node_now_ms(n));

        if (wait_ms >= WK_VITALS_HUNG_MS && wait_ms > ms)
            ms = wait_ms;
    }
    if (ms <= DISK_STUCK_MS && checks_disk_lags(n, id, list))
        return;
    if (ms > DISK_SLOW_MS)
        wk_problem_set_severity(wk_problem_add(list, WK_PROBLEM_DISK_SLOW, id, ms,
                                               "node %lld waits %lld ms for its disk", id, ms),
                                ms > DISK_STUCK_MS ? WK_SEVERITY_CRITICAL : WK_SEVERITY_DEGRADED);
}

static void checks_disk_growth(const wkim_node *n, long long id, json_t *list)
{
    const long long days = (long long)(wk_cluster_disk_seconds_left(n->cluster) / 86400);

    if (days < DISK_NOTICE_DAYS)
        wk_problem_set_severity(
            wk_problem_add(list, WK_PROBLEM_DISK_FILLING, id, days,
                           "the disk of node %lld is filling: %lld %s left at the present rate", id,
                           days, days == 1 ? "day" : "days"),
            days < DISK_DEGRADED_DAYS ? WK_SEVERITY_DEGRADED : WK_SEVERITY_NOTICE);
}

static void checks_certificates(struct wk_certificates *all, long long id, json_t *list)
{
    const int64_t now_s = (int64_t)(wk_wall_ms() / 1000);

    wk_certificates_read(all, false, false);
    for (const struct wk_certificate_file *c = all->of; c < all->of + WK_CERTIFICATES; c++) {
        const time_t end = (time_t)c->expires_s;
        const bool expired = end <= now_s;
        char date[32] = "";
        struct tm tm;

        if (!end || end > now_s + all->warning_s)
            continue;
        if (gmtime_r(&end, &tm))
            (void)strftime(date, sizeof(date), "%F %R UTC", &tm);
        json_t *problem = wk_problem_add(
            list, expired ? WK_PROBLEM_CERTIFICATE_EXPIRED : WK_PROBLEM_CERTIFICATE_EXPIRING, id,
            expired ? 0 : (end - now_s) / 86400,
            "the certificate that node %lld loaded from %s %s on %s", id, c->key,
            expired ? "expired" : "expires", date);

        json_object_set_new(problem, "subject", json_string(c->key));
        if (expired)
            json_object_set_new(problem, "since_ms", json_integer((json_int_t)end * 1000));
    }
}

/* The number of refusals in the present run, which is 0 once that has ended. */
static long long checks_count_run(struct wk_refusals *r, uint64_t total, bool goes_on)
{
    if (total != r->total || goes_on)
        r->last_ms = wk_now_ms();
    r->total = total;
    if (wk_now_ms() - r->last_ms >= REFUSALS_END_MS)
        r->before = r->total;
    return (long long)(r->total - r->before);
}

static void checks_refusals(struct wk_monitor *m, long long id, json_t *list)
{
    static const struct {
        enum wk_problem_kind kind;
        const char *cause;
    } causes[] = {
        [WK_REFUSED_FULL] = { WK_PROBLEM_CONNECTIONS_REFUSED, "it is full" },
        [WK_REFUSED_UNAVAILABLE] = { WK_PROBLEM_LOGINS_FAILING, "their slots were unavailable" },
        [WK_REFUSED_LIMIT] = { WK_PROBLEM_CONNECTIONS_LIMITED, "they exceeded a limit" },
    };
    uint64_t totals[WK_REFUSED_KINDS];

    wk_node_refused(m->http->node, totals);
    const struct wk_full_address full = wk_limits_full_address(&m->http->node->limits);
    const bool has_full_address = checks_count_run(&m->address_refusals, full.refusals, false) > 0;

    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++) {
        const bool goes_on = i == WK_REFUSED_FULL && m->http->node->full_ports;
        const long long count = checks_count_run(&m->refusals[i], totals[i], goes_on);

        if (count && i == WK_REFUSED_LIMIT && has_full_address)
            wk_problem_add(list, WK_PROBLEM_ADDRESS_FULL, id, count,
                           "node %lld has refused connections (%lld) because %s: %s has reached "
                           "limits.maxConnectionsPerIp",
                           id, count, causes[i].cause, *full.text ? full.text : "a public address");
        else if (count)
            wk_problem_add(list, causes[i].kind, id, count,
                           "node %lld has refused connections (%lld) because %s", id, count,
                           causes[i].cause);
    }
}

static void checks_doors(struct wk_monitor *m, long long id, json_t *list)
{
    const wkim_config *cfg = m->http->node->cfg;
    const long long refused = checks_count_run(&m->api_refusals, m->http->not_local, false);

    for (const struct wk_door *d = NULL; (d = wk_door_next_open(cfg, d));) {
        json_t *problem =
            wk_problem_add(list, WK_PROBLEM_DOOR_OPEN, id, 0, "node %lld has %s: %s, so %s", id,
                           d->key, wkim_config_get(cfg, d->key), d->effect);

        json_object_set_new(problem, "subject", json_string(d->key));
    }
    if (refused)
        wk_problem_add(list, WK_PROBLEM_API_REFUSED, id, refused,
                       "node %lld has no secret managerToken, and has refused requests (%lld) "
                       "that lacked its generated token or came with a sample from elsewhere",
                       id, refused);
}

/* Only the limits of messages degrade the verdict, since only they can fill a disk.  A difference
 * in another key is a notice. */
static void checks_retention(const struct wk_setting_warning *w, json_t *list)
{
    const bool paused = strcmp(w->key, WK_RETENTION_PAUSED) == 0;
    const bool limits_messages = strcmp(w->key, "retention.on") == 0 ||
                                 strncmp(w->key, "retention.max", strlen("retention.max")) == 0;
    json_t *problem =
        wk_problem_add(list, paused ? WK_PROBLEM_RETENTION_PAUSED : WK_PROBLEM_RETENTION_DIFFERS, 0,
                       0, "%s", w->text);

    json_object_set_new(problem, "subject", json_string(w->key));
    if (!limits_messages)
        wk_problem_set_severity(problem, WK_SEVERITY_NOTICE);
}

static void checks_settings(const wkim_node *n, const struct wk_status *s, json_t *list)
{
    struct wk_setting_warnings all;

    wk_node_setting_warnings(n, &s->members, &all);
    for (const struct wk_setting_warning *w = all.of; w < all.of + all.n; w++) {
        if (strcmp(w->key, WK_SETTING_REPLICAS) == 0) {
            wk_problem_add(list, WK_PROBLEM_TOO_FEW_NODES, 0, 0, "%s", w->text);
            continue;
        }
        if (strncmp(w->key, "cluster.", strlen("cluster.")) != 0) {
            checks_retention(w, list);
            continue;
        }
        const enum wk_problem_kind kind =
            strcmp(w->key, "cluster.zone") == 0   ? WK_PROBLEM_ZONE_MISSING
            : strcmp(w->key, "cluster.seed") == 0 ? WK_PROBLEM_SEED_MISSING
                                                  : WK_PROBLEM_SETTING_NOT_USED;
        json_t *problem =
            wk_problem_add(list, kind, s->node, 0, "on node %u, %s", s->node, w->text);

        json_object_set_new(problem, "subject", json_string(w->key));
        if (w->unsafe)
            wk_problem_set_severity(problem, WK_SEVERITY_DEGRADED);
    }
}

/* Guests can read the verdict, so it does not say what the key holds instead of a secret. */
static void checks_secrets(const wkim_node *n, long long id, json_t *list)
{
    const char *key;

    for (int i = 0; wkim_config_key((size_t)i, &key, NULL, NULL, NULL, NULL); i++) {
        if (wk_node_unfilled_state(n, i) == WK_FILLED)
            continue;
        json_t *problem = wk_problem_add(list, WK_PROBLEM_SECRET_UNFILLED, id, 0,
                                         "on node %lld, %s has an unfilled secret", id, key);

        json_object_set_new(problem, "subject", json_string(key));
    }
}

/* own: the node that has measured ack_ms, or NULL if that was another one. */
static void checks_acks(const wkim_node *own, long long id, long long ack_ms, json_t *list)
{
    uint64_t round_trip_us = 0;

    if (ack_ms <= ACK_SLOW_MS)
        return;
    const unsigned farthest = own ? wk_paths_farthest(own->cluster, &round_trip_us) : 0;
    const long long round_trip_ms = (long long)(round_trip_us / 1000);

    if (round_trip_ms >= DISTANT_MS)
        wk_problem_add(list, WK_PROBLEM_ACKS_DISTANT, id, ack_ms,
                       "node %lld acknowledges messages in %lld ms (p99), and its distance to node "
                       "%u is %lld ms for a round trip",
                       id, ack_ms, farthest, round_trip_ms);
    else
        wk_problem_add(list, WK_PROBLEM_ACKS_SLOW, id, ack_ms,
                       "node %lld acknowledges messages in %lld ms (p99)", id, ack_ms);
}

static void checks_figures(const wkim_node *own, const json_t *report, long long id, json_t *list)
{
    const json_t *values = json_object_get(report, "values");
    const long long disk = wk_doc_int(report, "disk_free_percent");
    const long long max_files = wk_doc_int(report, "max_files");
    const long long files = max_files > 0 ? wk_doc_int(values, "open_files") * 100 / max_files : 0;
    const long long ack = checks_judged_ms(wk_doc_int(values, "ack_p99_ms"));
    const long long lag = wk_doc_int(values, "webhook_lag_ms") / 1000;
    const long long behind = checks_judged_ms(wk_doc_int(values, "delivery_lag_ms"));
    const long long waiting = wk_doc_int(values, "sends_waiting");
    const bool paced =
        waiting || json_number_value(json_object_get(values, "sends_delayed_rate")) > 0;
    const long long dead = wk_doc_int(values, "dead_letters");

    if (disk < DISK_LOW_PERCENT)
        wk_problem_set_severity(wk_problem_add(list, WK_PROBLEM_DISK_LOW, id, disk,
                                               "node %lld has %lld%% of its disk free", id, disk),
                                disk < DISK_CRITICAL_PERCENT ? WK_SEVERITY_CRITICAL
                                                             : WK_SEVERITY_DEGRADED);
    checks_acks(own, id, ack, list);
    if (behind > DELIVERY_LATE_MS || (paced && (behind > DELIVERY_PACED_MS || ack > ACK_SLOW_MS)))
        wk_problem_add(list, WK_PROBLEM_DELIVERY_BEHIND, id, behind,
                       "node %lld delivers to large groups %lld ms late; waiting sends: %lld", id,
                       behind, waiting);
    if (files > FILES_HIGH_PERCENT)
        wk_problem_add(list, WK_PROBLEM_FILES_LOW, id, files,
                       "node %lld uses %lld%% of its open-file limit", id, files);
    /* Paused webhooks are a problem of their own, and no fault of the back-end. */
    if (lag > WEBHOOK_LAG_S && !wk_compare_webhooks_are_paused(own))
        wk_problem_add(list, WK_PROBLEM_WEBHOOK_LAG, id, lag,
                       "the webhooks of node %lld are %lld s behind", id, lag);
    if (dead > 0)
        wk_problem_add(list, WK_PROBLEM_DEAD_LETTERS, id, dead, "dead letters on node %lld: %lld",
                       id, dead);
}

static void checks_search(struct wk_fulltext *index, long long id, json_t *list)
{
    const enum wk_fulltext_trouble trouble = wk_fulltext_trouble(index);
    const long long lag = (long long)(wk_fulltext_lag_ms(index) / 1000);

    if (trouble != WK_FULLTEXT_WELL)
        wk_problem_add(list, WK_PROBLEM_SEARCH_STOPPED, id, 0,
                       "node %lld has stopped indexing messages: %s", id,
                       trouble == WK_FULLTEXT_NO_SPACE ? "free space is close to storage.reserve"
                                                       : "it cannot write the search index");
    else if (lag > SEARCH_LAG_S)
        wk_problem_add(list, WK_PROBLEM_SEARCH_BEHIND, id, lag,
                       "the search indexer of node %lld has not caught up for %lld s", id, lag);
}

static void checks_filters(struct wk_plugins *plugins, long long id, json_t *list)
{
    static const enum wk_problem_kind kinds[] = {
        [WK_FILTER_REQUIRED] = WK_PROBLEM_FILTER_REQUIRED,
        [WK_FILTER_ABSENT] = WK_PROBLEM_FILTER_ABSENT,
        [WK_FILTER_FAILING] = WK_PROBLEM_FILTER_FAILING,
    };
    const struct wk_filter_state s = wk_plugins_filters(plugins);
    const char *why = wk_filter_trouble_text(s.trouble);

    if (s.trouble == WK_FILTERS_UNKNOWN)
        wk_problem_add(list, WK_PROBLEM_FILTERS_UNKNOWN, id, 0,
                       "node %lld refuses its users' messages: %s", id, why);
    else if (s.trouble)
        wk_problem_add(list, kinds[s.trouble], id, 0,
                       "node %lld refuses its users' messages because of the plugin %s: %s", id,
                       s.no, why);
}

static void checks_attachments(struct wk_file_dir *dir, long long id, json_t *list)
{
    static const enum wk_problem_kind kinds[] = {
        [WK_FILES_HUNG] = WK_PROBLEM_ATTACHMENTS_FAILING,
        [WK_FILES_MISSING] = WK_PROBLEM_ATTACHMENTS_MISSING,
        [WK_FILES_FAILING] = WK_PROBLEM_ATTACHMENTS_FAILING,
        [WK_FILES_DIFFER] = WK_PROBLEM_ATTACHMENTS_DIFFER,
        [WK_FILES_FULL] = WK_PROBLEM_ATTACHMENTS_FULL,
    };
    const struct wk_file_state s = dir ? wk_file_dir_state(dir) : (struct wk_file_state){ 0 };

    if (s.trouble)
        wk_problem_add(list, kinds[s.trouble], id, s.other_node,
                       "attachments fail on node %lld: %s", id, s.cause);
}

static void checks_lost_files(const wkim_node *n, long long id, json_t *list)
{
    const struct wk_file_losses lost = wk_file_check_losses(n);

    if (lost.files && wk_file_store_is_missing(n))
        wk_problem_add(list, WK_PROBLEM_ATTACHMENTS_HOMELESS, id, (long long)lost.files,
                       "node %lld has neither files.dir nor a bucket, but knows of attachments "
                       "(%lld) that are still in use, such as %s",
                       id, (long long)lost.files, lost.example);
    else if (lost.files)
        wk_problem_add(list, n->file_dir ? WK_PROBLEM_ATTACHMENTS_LOST : WK_PROBLEM_OBJECTS_LOST,
                       id, (long long)lost.files,
                       "node %lld knows of attachments (%lld) that are missing or damaged, "
                       "such as %s",
                       id, (long long)lost.files, lost.example);
}

static void checks_sleeping_limits(const wkim_node *n, long long id, json_t *list)
{
    struct im_counters counters = { 0 };

    if (n->im)
        im_count(n->im, &counters);
    const long long channels = (long long)counters.sleeping_limits;

    if (channels)
        wk_problem_add(list, WK_PROBLEM_LIMITS_ASLEEP, id, channels,
                       "node %lld leads channels (%lld) whose limits delete nothing, because they "
                       "were set while retention was off or below feature level 9",
                       id, channels);
}

static void checks_backup(const wkim_node *n, long long id, json_t *list)
{
    wkim_error why;
    char name[200];

    if (wk_node_backup_has_failed(n, &why))
        wk_problem_add(list, WK_PROBLEM_BACKUP_FAILED, id, 0,
                       "the last backup of node %lld has failed: %s", id, why.text);
    if (wk_node_backup_has_predecessor(n, name, sizeof(name)))
        wk_problem_add(list, WK_PROBLEM_BACKUP_PREDECESSOR, id, 0,
                       "this cluster began empty, and the backup job of node %lld keeps the last "
                       "backup of its predecessor: %s",
                       id, name);
}

void wk_check_node(struct wk_monitor *m, const struct wk_status *s, const json_t *report,
                   json_t *list)
{
    json_t *waits = wk_node_waits_beside(m->http->node, s);
    const char *unready = wk_doc_str(report, "reason");
    const struct wk_verify_status found = wk_verify_status(m->http->node->cluster);
    const enum wk_problem_kind damaged =
        checks_damage(m->http->node, s, found.outlook, checks_repair_stalls(m, &found, waits));

    checks_storage(m->http->node, s, waits, damaged, list);
    json_decref(waits);
    if (wk_node_is_restoring(m->http->node))
        wk_problem_add(list, WK_PROBLEM_RESTORING, s->node, 0,
                       "node %u serves no client: a restore has not finished", s->node);
    if (*unready && !json_array_size(list))
        wk_problem_add(list, WK_PROBLEM_NODE_NOT_READY, s->node, 0, "node %u is not ready: it %s",
                       s->node, unready);
    checks_replicas(m->http->node, s, &found, damaged, list);
    checks_review(s->node, found.review_lists, list);
    checks_disk_speed(m->http->node, s->node, list);
    checks_disk_growth(m->http->node, s->node, list);
    wk_check_clock(m->http->node, s, list);
    checks_certificates(&m->certificates, s->node, list);
    wk_check_public_address(m->public_address, s, list);
    checks_settings(m->http->node, s, list);
    checks_secrets(m->http->node, s->node, list);
    wk_check_jobs(m->http->node, s->node, list);
    wk_check_file_owner(m->http->node, s->node, list);
    checks_sleeping_limits(m->http->node, s->node, list);
    wk_check_sign_in(m->http->node, s->node, list);
    wk_check_twins(m->http->node, s, list);
    checks_refusals(m, s->node, list);
    checks_doors(m, s->node, list);
    checks_search(m->http->host.fulltext, s->node, list);
    checks_filters(m->http->host.plugins, s->node, list);
    checks_attachments(m->http->node->file_dir, s->node, list);
    checks_lost_files(m->http->node, s->node, list);
    checks_backup(m->http->node, s->node, list);
    checks_figures(m->http->node, report, s->node, list);
}
