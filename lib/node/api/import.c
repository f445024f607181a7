/* An import from its start to its end: the node, its mark, and the two kinds of source. */
#include "node/api/import.h"
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
#include "base/folder.h"
#include "base/hash.h"
#include "base/limits.h"
#include "bundle/bundle.h"
#include "foreign/foreign.h"
#include "im/changes.h"
#include "im/restored.h"
#include "node/api/import_plan.h"
#include "node/cluster.h"
#include "node/data.h"
#include "node/discovery.h"
#include "node/hook.h"
#include "node/peers/level.h"
#include "store/level.h"

#define PROGRESS_RECORDS 1024 /* between two looks at the clock */
#define PROGRESS_MS 250
#define READY_S 600
#define PATIENCE_S 10 /* a new node founds its cluster sooner */
#define LOOKS 20 /* a second, at an old server that runs or stops */

/* ---- the node -------------------------------------------------------------------------------- */

/* The same whatever the order of the folders. */
static uint64_t import_sources(const wkim_import_options *opt)
{
    char path[PATH_MAX];
    uint64_t sum = 0;

    for (size_t n = 0; n < opt->n_dirs; n++)
        sum += wk_fnv1a64(wk_str(realpath(opt->dirs[n], path) ? path : opt->dirs[n]));
    return sum;
}

/* Before the first row.  A node with data is not marked for a source that cannot be opened. */
static int import_mark(const struct importing *i, wkim_error *err)
{
    const uint64_t sources = import_sources(i->opt);

    if (!i->node || i->dry_run)
        return WKIM_OK;
    return wk_mark_write(i->node->data_dir, WK_MARK_IMPORT, &sources, err);
}

static bool import_is_new(const struct wkim_node *n)
{
    char state[PATH_MAX];

    (void)snprintf(state, sizeof(state), "%s/state", n->data_dir);
    return !n->started && !wk_node_has_peers(n) && wk_folder_has(state) == 0;
}

/* A new folder is marked before it has a store: no kill leaves one that starts empty. */
static int import_mark_new(const struct importing *i, wkim_error *err)
{
    if (!import_is_new(i->node))
        return WKIM_OK;
    const int rc = wk_node_make_dirs(i->node->data_dir, err);
    return rc == WKIM_OK ? import_mark(i, err) : rc;
}

static const char *const discovery[] = { "cluster.discovery.dns",
                                         "cluster.discovery.etcd.endpoints",
                                         "cluster.discovery.kubernetes.service",
                                         "cluster.discovery.zookeeper.servers" };

static bool import_would_join(const struct wkim_node *n)
{
    bool discovers = wk_discovery_is_dynamic(n);

    for (size_t k = 0; k < sizeof(discovery) / sizeof(discovery[0]); k++)
        discovers |= *wkim_config_get(n->cfg, discovery[k]) != '\0';
    return discovers && !n->started && !wkim_config_list(n->cfg, "cluster.initNodes", 0, NULL);
}

/* A program imports with the configuration that it runs with later.  The import serves nobody, so
 * the node looks for no others, and does without the back-ends for which it was given no queue. */
static int import_start_alone(struct wkim_node *n, wkim_error *err)
{
    const bool hooks = n->hook_queue, source = n->source_queue, push = wk_node_has_push_queue(n);
    const struct {
        bool is_carried;
        const char *key, *off;
    } keys[] = {
        { source, "datasource.addr", "" },       { source, "datasource.inProcess", "false" },
        { hooks, "webhook.httpAddr", "" },       { hooks, "webhook.grpcAddr", "" },
        { hooks, "webhook.inProcess", "false" }, { hooks, "webhook.inProcessEvents", "" },
        { push, "push.httpAddr", "" },           { push, "push.inProcess", "false" },
        { false, discovery[0], "" },             { false, discovery[1], "" },
        { false, discovery[2], "" },             { false, discovery[3], "" },
    };

    for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++) {
        if (keys[k].is_carried || strcmp(wkim_config_get(n->cfg, keys[k].key), keys[k].off) == 0)
            continue;
        const int rc = wkim_config_set(n->cfg, keys[k].key, keys[k].off, WKIM_SOURCE_FLAG, NULL);

        if (rc != WKIM_OK)
            return rc;
        wk_log(&n->log, WK_LOG_INFO, "node", "config_ignored",
               "key=%s text=\"a node that an import has started does not use it\"", keys[k].key);
    }
    return wk_node_start_for_import(n, err);
}

/* Emptied nodes of the former cluster may still dial this one.  While they wait for their data, it
 * does not found a cluster. */
static int import_explain_wait(struct wkim_node *n, wkim_error *err)
{
    char text[500], quoted[700];

    for (uint16_t node = 1; node < WK_NODES_MAX; node++)
        if (wk_cluster_linked(n->cluster, node))
            return wk_fail(err, WKIM_EBUSY, "node %u is running, and expects this node in its "
                           "cluster: stop the other nodes until the import has ended", node);
    wk_node_describe_waits(n, text, sizeof(text));
    wk_log(&n->log, WK_LOG_ERROR, "node", "import_waits", "slots=%u/%u text=%s",
           wkim_node_slots_ready(n, NULL), wk_cluster_slot_count(n->cluster),
           wk_log_quote(quoted, sizeof(quoted), text, strlen(text)));
    return WKIM_ETIMEOUT;
}

static int import_start_node(struct wkim_node *n, wkim_error *err)
{
    int rc = n->started || wk_node_has_peers(n) ? WKIM_OK : import_start_alone(n, err);

    if (rc != WKIM_OK)
        return rc;
    rc = WKIM_ETIMEOUT;
    for (int s = 1; rc == WKIM_ETIMEOUT && s <= READY_S && !wk_node_has_peers(n); s++) {
        rc = wkim_node_wait_ready(n, 1000);
        if (rc == WKIM_ETIMEOUT && s % PATIENCE_S == 0)
            rc = import_explain_wait(n, err);
    }
    if (wk_node_has_peers(n))
        return wk_fail(err, WKIM_EUNSUPPORTED, "the node is one of several: import into a new node "
                       "without cluster.initNodes and cluster.seed, then let the others join it");
    if (rc == WKIM_OK)
        *err = (wkim_error){ 0 };
    return rc;
}

/* An import starts the node, and the start raises old data for good.  That must not happen for a
 * dry run, or for an import that is then refused.  An unfinished import has no other way out. */
static int import_check_floor(const struct importing *i, wkim_error *err)
{
    const char *dir = i->node->data_dir;
    char state[PATH_MAX];
    uint64_t sources;

    (void)snprintf(state, sizeof(state), "%s/state", dir);
    if (wk_format_level(state) >= WK_LEVEL_FLOOR ||
        (!i->dry_run && wk_mark_read(dir, WK_MARK_IMPORT, &sources, err) > 0))
        return WKIM_OK;
    return wk_fail(err, WKIM_EVERSION, "\"%.100s\" has data of an earlier feature level: start and "
                   "stop the node once, then import. See " WK_LEVEL_FLOOR_MANUAL, dir);
}

static int import_begin(struct importing *i, wkim_error *err)
{
    const char *dir = i->node->data_dir;
    uint64_t sources;

    if (import_would_join(i->node))
        return wk_fail(err, WKIM_EUNSUPPORTED, "with discovery, the node joins a cluster and "
                       "cannot bring data: put this node alone into cluster.initNodes");
    int rc = import_check_floor(i, err);

    if (rc == WKIM_OK)
        rc = import_mark_new(i, err);
    if (rc == WKIM_OK)
        rc = import_start_node(i->node, err);
    if (rc != WKIM_OK || (rc = import_has_data(i->node)) < 0)
        return rc;
    i->fresh = rc == 0;
    if (i->fresh)
        return import_mark(i, err);
    rc = wk_mark_read(dir, WK_MARK_IMPORT, &sources, err);
    if (rc < 0)
        return rc;
    const bool begun = i->resumed = rc;
    if (begun && sources != import_sources(i->opt))
        return wk_fail(err, WKIM_EDENIED,
                       "\"%.100s\" has data already, of an unfinished import from other folders: "
                       "finish that, or delete the file " WK_MARK_IMPORT " there to give it up",
                       dir);
    return begun || !i->opt->fresh ? WKIM_OK
                                   : wk_fail(err, WKIM_EEXIST, "\"%.150s\" has data already", dir);
}

static int import_finish(const struct importing *i, wkim_error *err)
{
    const struct wkim_node *n = i->node;
    const uint64_t now_ms = wk_wall_ms();
    uint64_t earlier = 0;
    int rc = wkim_config_int(n->cfg, "storage.sync") ? WKIM_OK : wk_store_flush(n->store, err);

    if (rc == WKIM_OK && wk_mark_read(n->data_dir, WK_MARK_MOVED_IN, &earlier, err) < 0)
        rc = WKIM_EIO;
    if (rc == WKIM_OK && !i->bundles && !earlier)
        rc = wk_mark_write(n->data_dir, WK_MARK_MOVED_IN, &now_ms, err);
    return rc == WKIM_OK ? wk_mark_write(n->data_dir, WK_MARK_IMPORT, NULL, err) : rc;
}

/* ---- the source ------------------------------------------------------------------------------ */

static void import_tell_progress(struct importing *i)
{
    if (!i->opt->progress || ++i->records % PROGRESS_RECORDS)
        return;
    const uint64_t now = wk_now_ms();
    if (now - i->told_ms < PROGRESS_MS)
        return;
    i->told_ms = now;
    i->counts.permille = i->bundles ? wk_bundle_permille(i->bundle)
                                    : wk_foreign_permille(i->source);
    i->opt->progress(i->opt->user, &i->counts);
}

/* A replica that was behind would bring back old tokens, members and texts.  Erasures are kept:
 * one may be under way in any slot. */
static bool import_is_stale(const struct importing *i, const struct wk_item *item)
{
    return i->bundle_slots && item->kind != WK_ITEM_ERASURE &&
           (item->kind != WK_ITEM_SKIPPED || item->seq) &&
           i->stale[import_slot_among(i->bundle_slots, item)];
}

static int import_take(void *user, const struct wk_item *item)
{
    struct importing *i = user;

    import_tell_progress(i);
    if (i->rc != WKIM_OK || import_is_stale(i, item))
        return i->rc;
    return i->plan ? import_continue_item(i->plan, item) : import_item(i, item);
}

static int import_flush(struct importing *i)
{
    const int rc = import_end_log(i);

    return rc == WKIM_OK ? import_lanes_flush(&i->lanes) : rc;
}

/* Imported rows keep their times and leave no revisions, so incremental readers start anew. */
static int import_new_epoch(struct importing *i)
{
    struct wkim_node *n = i->node;
    uint64_t epoch = wk_wall_ms(), before = 0;
    int rc = WKIM_OK;

    for (uint32_t slot = 0; rc == WKIM_OK && slot < i->lanes.n; slot++) {
        rc = im_epoch_get(n->store, slot, &before);
        epoch = epoch > before ? epoch : before + 1;
    }
    const uint64_t row = htobe64(epoch);
    for (uint32_t slot = 0; rc == WKIM_OK && slot < i->lanes.n; slot++)
        rc = import_lane_put(&i->lanes, slot, IM_IMPORT_EPOCH, wk_slice(&row, sizeof(row)));
    if (rc == WKIM_OK)
        rc = import_lanes_flush(&i->lanes);
    if (rc == WKIM_OK)
        atomic_store(&n->imported_epoch, epoch);
    return rc;
}

static int import_check_skip(const struct importing *i, uint64_t before, wkim_error *err)
{
    if (i->opt->skip_seq <= IM_SKIP_MAX - before)
        return WKIM_OK;
    return wk_fail(err, WKIM_EINVAL, "skip_seq: restores and imports together may skip %u numbers",
                   IM_SKIP_MAX);
}

/* After all rows, so that it adds to the skips of the source and of the node. */
static int import_add_skip(struct importing *i, wkim_error *err)
{
    uint64_t before = 0;
    int rc = WKIM_OK;

    for (uint32_t slot = 0; rc == WKIM_OK && slot < i->lanes.n; slot++) {
        struct im_restore_state s = { 0 };

        rc = im_restored_get(i->node->store, slot, &s);
        before = s.skip > before ? s.skip : before;
    }
    if (rc == WKIM_OK)
        rc = import_check_skip(i, before, err);
    if (rc == WKIM_OK)
        rc = import_item(
            i, &(struct wk_item){ .kind = WK_ITEM_SKIPPED, .skipped = before + i->opt->skip_seq });
    return rc == WKIM_OK ? import_flush(i) : rc;
}

static void import_tell(struct importing *i, const char *why, const char *record)
{
    i->counts.left_out++;
    if (i->opt->left_out)
        i->opt->left_out(i->opt->user, why, record);
}

/* ---- bundles --------------------------------------------------------------------------------- */

static int import_on_unknown(void *user, wkim_slice line)
{
    char *text = wk_strdup_n((const char *)line.p, line.n);

    if (!text)
        return WKIM_ENOMEM;
    import_tell(user, "this version does not know its kind, or some of its members", text);
    wk_free(text);
    return WKIM_OK;
}

/* Moves the bundles of this scope behind the others, and keeps their order. */
static void import_put_last(struct wk_bundle **all, size_t n, enum wk_bundle_scope scope)
{
    for (size_t k = 0, to = 0; k < n; k++) {
        struct wk_bundle *b = all[k];
        if (wk_bundle_scope(b) == scope)
            continue;
        memmove(all + to + 1, all + to, (k - to) * sizeof(*all));
        all[to++] = b;
    }
}

static int import_ignore_item(void *user, const struct wk_item *item)
{
    (void)user, (void)item;
    return WKIM_OK;
}

static int import_ignore_line(void *user, wkim_slice line)
{
    (void)user, (void)line;
    return WKIM_OK;
}

/* Before anything is written: a node in use is not locked by a bundle that can never be finished,
 * and the newest messages do not shut out all earlier ones by mistake. */
static int import_check_bundles(const struct importing *i, struct wk_bundle **all, wkim_error *err)
{
    const struct wk_bundle_reader reader = { import_ignore_item, import_ignore_line, NULL };
    const bool check = i->node && !i->fresh;
    int rc = WKIM_OK;

    if (i->fresh && i->opt->fresh && wk_bundle_scope(all[0]) == WK_BUNDLE_DELTA)
        return wk_fail(err, WKIM_EINVAL, "the bundle has only messages since some time, and older "
                       "ones cannot be added later: import those first, or merge to do without");
    for (size_t k = 0; check && rc == WKIM_OK && k < i->opt->n_dirs; k++)
        rc = wk_bundle_read(all[k], &reader, err);
    return rc;
}

/* What the bundles of one cluster lack together is told with the first of them. */
static int import_tell_missing(struct importing *i, struct wk_bundle **all, size_t k)
{
    const uint32_t slots = wk_bundle_slot_count(all[k]);
    const char *before = "the bundles of a cluster have only a part of its data; missing slots: ";
    bool have[WK_SLOT_COUNT_MAX] = { false };
    struct wk_buf text = WK_BUF_INIT;

    if (!slots && wk_bundle_scope(all[k]) == WK_BUNDLE_NODE)
        import_tell(i, "a bundle has only a part of the data; its export said which", "{}");
    for (size_t other = 0; other < i->opt->n_dirs; other++) {
        if (wk_bundle_add_slots(all[other], all[k], have) && other < k)
            return WKIM_OK;
    }
    for (uint32_t slot = 0; slot < slots; slot++) {
        if (have[slot])
            continue;
        wk_buf_printf(&text, "%s%u", before, slot);
        before = ", ";
    }
    wk_buf_u8(&text, 0);
    const int rc = text.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && text.n > 1)
        import_tell(i, (const char *)text.p, "{}");
    wk_buf_fini(&text);
    return rc;
}

static int import_read_bundle(struct importing *i, wkim_error *err)
{
    const struct wk_bundle_reader reader = { import_take, import_on_unknown, i };
    const int rc = wk_bundle_read(i->bundle, &reader, err);

    if (i->file_error.code)
        *err = i->file_error;
    return rc;
}

static int import_take_for_plan(void *user, const struct wk_item *item)
{
    struct importing *i = user;

    import_tell_progress(i);
    return import_plan_item(i->plan, item);
}

/* The node is marked only when the plan is made, so a bundle that is refused leaves it usable. */
static int import_by_plan(struct importing *i, wkim_error *err)
{
    const struct wk_bundle_reader planner = { import_take_for_plan, import_ignore_line, i };
    struct import_plan plan;
    int rc = import_plan_init(i->plan = &plan, i, err);

    if (rc == WKIM_OK)
        rc = wk_bundle_read(i->bundle, &planner, err);
    if (rc == WKIM_OK)
        rc = import_plan_judge(&plan);
    if (rc == WKIM_OK)
        rc = import_losses_judge(&plan, err);
    if (rc == WKIM_OK)
        rc = import_mark(i, err);
    if (rc == WKIM_OK)
        rc = import_continue_remove(&plan);
    if (rc == WKIM_OK)
        rc = import_read_bundle(i, err);
    if (rc == WKIM_OK)
        rc = import_continue_finish(&plan);
    import_plan_fini(&plan);
    i->plan = NULL;
    return rc;
}

static int import_continue(struct importing *i, wkim_error *err)
{
    int rc = WKIM_OK;

    i->bundle = i->all[0];
    i->only_adds = true;
    if (wk_bundle_scope(i->bundle) != WK_BUNDLE_CHATS)
        rc = wk_fail(err, WKIM_EINVAL, "only a bundle from wkim-convert can continue chats, and "
                                       "this one is an export: merge it instead");
    else if (wk_bundle_has_files(i->bundle))
        rc = import_files_begin(i, err);
    if (rc == WKIM_OK)
        rc = import_by_plan(i, err);
    if (rc == WKIM_OK)
        rc = import_start_erasures(i);
    wk_buf_fini(&i->erasures);
    return rc == WKIM_OK ? import_flush(i) : rc;
}

static int import_bundles(struct importing *i, wkim_error *err)
{
    const size_t n = i->opt->n_dirs;
    struct wk_bundle **all = i->all;
    int rc = WKIM_OK;

    for (size_t k = 0; rc == WKIM_OK && k < n; k++)
        rc = wk_bundle_has_files(all[k]) ? import_files_begin(i, err) : WKIM_OK;
    if (rc == WKIM_OK) {
        import_put_last(all, n, WK_BUNDLE_DELTA); /* messages can only be appended */
        import_put_last(all, n, WK_BUNDLE_CHATS); /* they yield to all other data */
        rc = import_check_bundles(i, all, err);
    }
    if (rc == WKIM_OK)
        rc = import_mark(i, err);
    for (size_t k = 0; rc == WKIM_OK && k < n; k++) { /* before a record can end one of them */
        rc = import_attachments(i, i->opt->dirs[k], err);
        if (rc > 0)
            import_tell(i, "the bundle's attachments are left out, because the node has no place "
                           "for them: set files.dir or a bucket, and import with --merge", "{}");
        rc = rc > 0 ? WKIM_OK : rc;
    }
    for (size_t k = 0; rc == WKIM_OK && k < n; k++) {
        i->bundle = all[k];
        i->only_adds = wk_bundle_scope(all[k]) == WK_BUNDLE_CHATS;
        i->bundle_slots = wk_bundle_slot_count(all[k]);
        memset(i->stale, 0, sizeof(i->stale));
        for (size_t other = 0; other < n; other++)
            wk_bundle_find_stale(all[k], all[other], i->stale);
        i->counts.bytes += wk_bundle_bytes(all[k]);
        rc = import_tell_missing(i, all, k);
        if (rc == WKIM_OK)
            rc = import_read_bundle(i, err);
        if (rc == WKIM_OK)
            rc = import_flush(i);
        i->fresh = false;
        import_seen_fini(&i->seen);
    }
    if (rc == WKIM_OK)
        rc = import_link_threads(i); /* before an erasure can delete a root */
    if (rc == WKIM_OK)
        rc = import_start_erasures(i);
    if (rc == WKIM_OK)
        rc = import_flush(i);
    wk_buf_fini(&i->erasures);
    if (rc == WKIM_OK)
        i->counts.permille = 1000;
    return rc;
}

/* ---- version 2 ------------------------------------------------------------------------------- */

static bool import_skip(void *user, uint64_t channel_hash, uint64_t last_seq)
{
    const struct importing *i = user;
    return import_seen_last(&i->seen, channel_hash) == last_seq;
}

/* Of the messages that the node has, the first and the last are compared; all of them only if the
 * first differs.  `log` has the members of its first message. */
static uint64_t import_have(void *user, const struct wk_item *log)
{
    struct importing *i = user;
    struct wk_item first = *log;
    uint64_t last = import_seen_last(&i->seen, log->channel_hash);

    if (i->opt->follow && import_seen_put(&i->seen, log->channel_hash, log->last_seq) != WKIM_OK)
        i->rc = WKIM_ENOMEM;
    if (last || i->rc != WKIM_OK || !i->node || i->fresh || import_judge(log))
        return last;
    first.kind = WK_ITEM_MESSAGE;
    if (import_compare(i->node, &first) != IMPORT_SAME)
        return 0;
    i->rc = import_stored_last(i->node, log, &last);
    last = last < log->last_seq ? last : log->last_seq;
    if (last <= log->seq)
        return 0;
    i->counts.present += last - log->seq;
    return last - 1;
}

/* As wk_foreign_is_served, of any of the folders. */
static int import_is_served(const struct importing *i, wkim_error *err)
{
    int rc = 0;

    for (size_t n = 0; rc == 0 && n < i->opt->n_dirs; n++)
        rc = wk_foreign_is_served(i->opt->dirs[n], err);
    return rc;
}

/* user NULL: the last pass will tell it. */
static void import_on_lost(void *user, const char *text)
{
    if (user)
        import_tell(user, text, "{}");
}

static void import_pause(void)
{
    nanosleep(&(const struct timespec){ 0, 1000000000 / LOOKS }, NULL);
}

static int import_pass(struct importing *i, bool messages_only, wkim_error *err)
{
    const struct wk_foreign_reader reader = { .each = import_take,
                                              .have = import_have,
                                              .skip = i->counts.passes ? import_skip : NULL,
                                              .user = i };
    const struct wk_foreign_options opt = { .lost = i->opt->lossy ? import_on_lost : NULL,
                                            .user = messages_only ? NULL : i,
                                            .served = messages_only ||
                                                      import_is_served(i, NULL) > 0,
                                            .messages_only = messages_only };
    const uint64_t began_ms = wk_now_ms(), messages = i->counts.messages;
    int rc = wk_foreign_open(&i->source, i->opt->dirs, i->opt->n_dirs, &opt, err);

    /* A server that was followed may be writing its last files. */
    for (int n = 0; rc == WKIM_ECORRUPT && i->counts.passes && !opt.lost && n < LOOKS; n++) {
        import_pause();
        rc = wk_foreign_open(&i->source, i->opt->dirs, i->opt->n_dirs, &opt, err);
    }
    if (rc != WKIM_OK)
        return rc;
    i->counts.bytes = wk_foreign_bytes(i->source);
    *err = (wkim_error){ 0 };
    rc = import_mark(i, err);
    if (rc == WKIM_OK)
        rc = wk_foreign_read(i->source, &reader, err);
    if (rc == WKIM_OK)
        rc = import_flush(i);
    if (rc == WKIM_OK)
        i->counts.permille = 1000;
    wk_foreign_close(i->source);
    i->source = NULL;
    i->counts.pass_ms = wk_now_ms() - began_ms;
    i->counts.fresh = i->counts.messages - messages;
    return rc;
}

/* While the old server runs, its messages come: they never change.  All else comes at the end. */
static int import_run(struct importing *i, wkim_error *err)
{
    int rc = WKIM_OK;

    if (i->opt->follow && i->opt->n_dirs > 1)
        return wk_fail(err, WKIM_EINVAL, "only one node can be followed: the logs of a cluster may "
                                         "still change at their ends; stop it and import without");
    while (rc == WKIM_OK && i->opt->follow && import_is_served(i, NULL) > 0) {
        rc = import_pass(i, true, err);
        i->counts.passes++;
        if (rc == WKIM_OK && i->opt->progress)
            i->opt->progress(i->opt->user, &i->counts);
        for (int n = 0; rc == WKIM_OK && n < LOOKS && import_is_served(i, NULL) > 0; n++)
            import_pause();
    }
    if (rc == WKIM_OK && i->node && (rc = import_is_served(i, err)) > 0)
        return wk_fail(err, WKIM_EBUSY, "the old server runs: stop it first, or follow it");
    return rc == WKIM_OK ? import_pass(i, false, err) : rc;
}

/* ---- the calls ------------------------------------------------------------------------------- */

/* Before the node is touched, so that a mistyped path leaves no unfinished import.  Data of version
 * 2 are opened again for each pass, which reports what else is wrong with them. */
static int import_open(struct importing *i, wkim_error *err)
{
    const wkim_import_options *opt = i->opt;
    int rc = WKIM_OK;

    if (!i->bundles) {
        const struct wk_foreign_options trial = { .lost = import_on_lost, .served = true };
        struct wk_foreign *source = NULL;

        if (i->node && import_is_new(i->node))
            rc = wk_foreign_open(&source, opt->dirs, opt->n_dirs, &trial, err);
        wk_foreign_close(source);
        if (rc == WKIM_ENOTFOUND)
            return rc;
        *err = (wkim_error){ 0 };
        return WKIM_OK;
    }
    i->all = wk_calloc(opt->n_dirs, sizeof(*i->all));
    for (size_t k = 0; i->all && rc == WKIM_OK && k < opt->n_dirs; k++)
        rc = wk_bundle_open(&i->all[k], opt->dirs[k], err);
    return i->all ? rc : WKIM_ENOMEM;
}

static int import_all(struct importing *i, wkim_error *err)
{
    if (i->opt->n_dirs == 0 || !i->opt->dirs)
        return wk_fail(err, WKIM_EINVAL, "no folder is named");
    if (i->bundles && (i->opt->follow || i->opt->lossy))
        return wk_fail(err, WKIM_EINVAL, "follow and lossy are for data of version 2, not bundles");
    if (!i->continues && i->opt->allow_emptying)
        return wk_fail(err, WKIM_EINVAL, "allow_emptying is for an import that continues chats");
    if (i->continues && (i->opt->n_dirs > 1 || i->opt->fresh))
        return wk_fail(err, WKIM_EINVAL, "chats are continued from one bundle, and without fresh: "
                                         "import any other bundles first");
    if (i->dry_run && import_is_new(i->node)) /* it must not leave an empty store behind */
        i->node = NULL;
    const bool writes = i->node && !i->dry_run, skips = writes && i->opt->skip_seq;
    int rc = import_check_skip(i, 0, err);
    if (rc == WKIM_OK)
        rc = import_open(i, err);
    if (rc == WKIM_OK && i->node && i->bundles)
        rc = import_files_prepare(i, err);
    if (rc == WKIM_OK && i->node)
        rc = import_begin(i, err);
    if (rc != WKIM_OK)
        return rc;
    rc = import_lanes_init(&i->lanes, writes ? i->node->cluster : NULL);
    if (rc == WKIM_OK && i->continues)
        rc = import_continue(i, err);
    else if (rc == WKIM_OK)
        rc = i->bundles ? import_bundles(i, err) : import_run(i, err);
    if (rc == WKIM_OK)
        rc = import_link_threads(i);
    if (rc == WKIM_OK && skips)
        rc = import_add_skip(i, err);
    if (rc == WKIM_OK && writes)
        rc = import_new_epoch(i);
    import_files_end(i);
    import_lanes_fini(&i->lanes);
    import_seen_fini(&i->seen);
    import_seen_fini(&i->forked);
    wk_buf_fini(&i->row);
    wk_buf_fini(&i->text);
    wk_buf_fini(&i->log_id);
    wk_buf_fini(&i->threads);
    return rc == WKIM_OK && writes ? import_finish(i, err) : rc;
}

/* `i` has the node and the kind of import.  At most one of counts and changes is given. */
static int import_call(struct importing i, const wkim_import_options *given,
                       wkim_import_counts *counts, wkim_import_changes *changes)
{
    wkim_node *n = i.target = i.node;
    wkim_import_options opt;
    int rc = WK_SIZED_IN(&opt, given, "wkim_import_options");

    if (rc != WKIM_OK)
        return rc;
    if (n && n->remote)
        return wk_node_refuse_remote();
    if (n && n->world)
        return wk_node_refuse_simulated("import");
    i.opt = &opt;
    i.now_ms = wk_wall_ms();
    i.counts.size = sizeof(i.counts);
    rc = (int)wk_error_end(import_all(&i, wk_error_begin()));
    for (size_t k = 0; i.all && k < opt.n_dirs; k++)
        wk_bundle_close(i.all[k]);
    wk_free(i.all);
    i.changes.size = sizeof(i.changes);
    i.changes.messages = i.counts.messages;
    i.changes.left_out = i.counts.left_out;
    int filled = counts ? WK_SIZED_OUT(counts, &i.counts, "wkim_import_counts") : WKIM_OK;
    if (changes)
        filled = WK_SIZED_OUT(changes, &i.changes, "wkim_import_changes");
    return rc == WKIM_OK ? filled : rc;
}

int wkim_import_v2(wkim_node *n, const wkim_import_options *opt, wkim_import_counts *out)
{
    return import_call((struct importing){ .node = n }, opt, out, NULL);
}

int wkim_import_bundle(wkim_node *n, const wkim_import_options *opt, wkim_import_counts *out)
{
    return import_call((struct importing){ .node = n, .bundles = true }, opt, out, NULL);
}

int wkim_import_continue(wkim_node *n, const wkim_import_options *opt, int dry_run,
                         wkim_import_changes *out)
{
    const struct importing i = { .node = n, .bundles = true, .continues = true,
                                 .dry_run = dry_run };

    if (!n)
        return wk_refuse(WKIM_EINVAL, "the node is NULL, but even a dry run compares with it");
    return import_call(i, opt, NULL, out);
}
