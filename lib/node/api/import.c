/* Records of version 2 -> rows of the slots. */
#include "node/api/import.h"
#include <time.h>
#include <wkim/channel.h>
#include <wkim/import.h>
#include "base/limits.h"
#include "foreign/foreign.h"
#include "im/answer.h"

#define ROW_BYTES_MAX (WK_WAL_RECORD_BYTES_MAX / 2)
#define PROGRESS_RECORDS 1024 /* between two looks at the clock */
#define PROGRESS_MS 250

struct importing {
    struct wkim_node *node; /* NULL: nothing is written */
    const wkim_import_options *opt;
    struct wk_foreign *source;
    struct import_lanes lanes;
    wkim_import_counts counts;
    struct wk_buf row, text;
    uint64_t now_ms, told_ms, records;
    /* The log whose messages come now; its end is told behind them. */
    bool in_log;
    struct wk_buf log_id;
    uint8_t log_type;
    uint64_t log_last, log_have;
    int rc; /* of have() */
    struct import_seen seen;
};

/* ---- what is left out ------------------------------------------------------------------------ */

static int import_leave_out(struct importing *i, const struct wk_item *item, const char *why)
{
    i->counts.left_out++;
    if (!i->opt->left_out)
        return WKIM_OK;
    wk_buf_clear(&i->text);
    wk_item_encode(&i->text, item);
    wk_buf_u8(&i->text, 0);
    if (i->text.oom)
        return WKIM_ENOMEM;
    i->opt->left_out(i->opt->user, why, (const char *)i->text.p);
    return WKIM_OK;
}

/* NULL, or why no row has room for its names. */
static const char *import_judge(const struct wk_item *item)
{
    wkim_channel_id id;

    if (item->nameless)
        return "nothing in the old data tells which channel this is";
    wkim_channel_id_read(&id, item->channel_type, item->channel_id);
    if (!wk_channel_id_fits(&id))
        return "the id of the channel is too long";
    if (item->uid.n > WK_UID_BYTES_MAX || item->from_uid.n > WK_UID_BYTES_MAX)
        return "the uid is too long";
    if (item->uid.n == 0 && wk_item_has_uid(item->kind))
        return "it belongs to nobody: the uid is empty";
    if (item->kind != WK_ITEM_MESSAGE)
        return NULL;
    if (item->client_msg_no.n > UINT16_MAX || item->topic.n > UINT16_MAX)
        return "client_msg_no or topic is too long";
    return item->payload.n > ROW_BYTES_MAX - 4 * UINT16_MAX ? "the payload is too long" : NULL;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static uint32_t import_slot(const struct importing *i, const struct wk_item *item)
{
    return i->node ? im_channel_slot(i->node->cluster, item->channel_type, item->channel_id) : 0;
}

static uint32_t import_slot_of_uid(const struct importing *i, wkim_slice uid)
{
    return i->node ? wk_cluster_slot_of(i->node->cluster, uid) : 0;
}

static int import_put(struct importing *i, uint32_t slot, enum im_import what)
{
    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_put(&i->lanes, slot, what, wk_buf_slice(&i->row));
}

static void import_times(struct importing *i, const struct wk_item *item)
{
    wk_buf_u64(&i->row, item->created_ms);
    wk_buf_u64(&i->row, item->updated_ms);
}

static int import_device(struct importing *i, const struct wk_item *item)
{
    i->counts.devices++;
    if (item->device_flag > UINT8_MAX)
        return import_leave_out(i, item, "there is no such device flag");
    wk_buf_str(&i->row, item->uid);
    wk_buf_u8(&i->row, (uint8_t)item->device_flag);
    wk_buf_u8(&i->row, item->level);
    wk_buf_str(&i->row, item->token);
    import_times(i, item);
    return import_put(i, import_slot_of_uid(i, item->uid), IM_IMPORT_DEVICE);
}

static int import_channel(struct importing *i, const struct wk_item *item)
{
    i->counts.channels++;
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    wk_buf_u64(&i->row, (item->ban ? WKIM_CHANNEL_FLAG_BAN : 0u) |
                            (item->disband ? WKIM_CHANNEL_FLAG_DISBAND : 0u) |
                            (item->send_ban ? WKIM_CHANNEL_FLAG_SEND_BAN : 0u) |
                            (item->large ? WKIM_CHANNEL_FLAG_LARGE : 0u) |
                            (item->allow_stranger ? WKIM_CHANNEL_FLAG_ALLOW_STRANGER : 0u));
    import_times(i, item);
    return import_put(i, import_slot(i, item), IM_IMPORT_CHANNEL);
}

static int import_member(struct importing *i, const struct wk_item *item)
{
    i->counts.members++;
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    wk_buf_u8(&i->row, item->list);
    wk_buf_str(&i->row, item->uid);
    import_times(i, item);
    wk_buf_u64(&i->row, 0);
    return import_put(i, import_slot(i, item), IM_IMPORT_MEMBER);
}

static int import_message(struct importing *i, const struct wk_item *item)
{
    const struct wk_record r = { .flags = item->flags,
                                 .setting = item->setting,
                                 .channel_type = item->channel_type,
                                 .message_id = item->message_id,
                                 .message_seq = item->seq,
                                 .timestamp_ms = item->timestamp_ms,
                                 .expire_s = item->expire_s,
                                 .channel_id = item->channel_id,
                                 .from_uid = item->from_uid,
                                 .client_msg_no = item->client_msg_no,
                                 .topic = item->topic,
                                 .payload = item->payload };

    i->counts.messages++;
    if (im_expired(&r, i->now_ms)) {
        i->counts.expired++;
        return WKIM_OK;
    }
    wk_record_encode(&i->row, &r);
    return import_put(i, import_slot(i, item), IM_IMPORT_MESSAGE);
}

/* Numbers up to the last one stay taken, whatever became of their messages. */
static int import_end_log(struct importing *i)
{
    const struct wk_item log = { .channel_type = i->log_type,
                                 .channel_id = wk_buf_slice(&i->log_id) };

    if (!i->in_log)
        return WKIM_OK;
    i->in_log = false;
    wk_buf_clear(&i->row);
    im_channel_key_encode(&i->row, log.channel_type, log.channel_id);
    wk_buf_u64(&i->row, i->log_last);
    wk_buf_u64(&i->row, 0);
    return import_put(i, import_slot(i, &log), IM_IMPORT_LOG);
}

static int import_log(struct importing *i, const struct wk_item *item)
{
    i->counts.logs++;
    i->in_log = true;
    i->log_type = item->channel_type;
    i->log_last = item->last_seq;
    wk_buf_clear(&i->log_id);
    wk_buf_bytes(&i->log_id, item->channel_id.p, item->channel_id.n);
    return i->log_id.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* Version 2 notes as read to 2^64 - 1 what was never written to. */
static int import_cut_position(struct importing *i, const struct wk_item *item, uint64_t *seq)
{
    const struct wk_channel_key key = { item->channel_type, item->channel_id };

    if (*seq <= INT64_MAX)
        return WKIM_OK;
    *seq = 0;
    int rc = i->node ? import_lanes_flush(&i->lanes) : WKIM_OK;
    if (rc == WKIM_OK && i->node)
        rc = import_lane_last(&i->lanes, import_slot(i, item), &key, seq);
    return rc;
}

static int import_conversation(struct importing *i, const struct wk_item *item)
{
    uint64_t read = item->read_seq, deleted = item->deleted_seq;

    i->counts.conversations++;
    int rc = import_cut_position(i, item, &read);
    if (rc == WKIM_OK)
        rc = import_cut_position(i, item, &deleted);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&i->row, item->uid);
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    wk_buf_u8(&i->row, item->command);
    wk_buf_u8(&i->row, deleted > 0);
    wk_buf_u64(&i->row, read);
    wk_buf_u64(&i->row, deleted);
    wk_buf_u64(&i->row, 0);
    wk_buf_u64(&i->row, 0);
    import_times(i, item);
    return import_put(i, import_slot_of_uid(i, item->uid), IM_IMPORT_CONVERSATION);
}

static int import_system_uid(struct importing *i, const struct wk_item *item)
{
    i->counts.others++;
    wk_buf_u8(&i->row, 1);
    wk_buf_str(&i->row, item->uid);
    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_send(&i->lanes, 0, IM_SYSTEM_CHANGE, wk_buf_slice(&i->row));
}

static int import_plugin_user(struct importing *i, const struct wk_item *item)
{
    i->counts.others++;
    if (item->plugin_no.n > WK_PLUGIN_NO_BYTES_MAX)
        return import_leave_out(i, item, "the name of the plugin is too long");
    wk_buf_str(&i->row, item->uid);
    wk_buf_u8(&i->row, IM_PLUGIN_ADD);
    wk_buf_str(&i->row, item->plugin_no);
    wk_buf_u64(&i->row, item->created_ms);
    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_send(&i->lanes, import_slot_of_uid(i, item->uid),
                                         IM_PLUGIN_BIND, wk_buf_slice(&i->row));
}

static int import_event(struct importing *i, const struct wk_item *item)
{
    i->counts.events++;
    const int rc = import_event_encode(&i->row, item);
    if (rc == WKIM_EPROTO)
        return import_leave_out(i, item, "the event makes no sense");
    return rc != WKIM_OK ? rc
                         : import_lane_send(&i->lanes, import_slot(i, item), IM_EVENT_PUT,
                                            wk_buf_slice(&i->row));
}

static int import_user(struct importing *i, const struct wk_item *item)
{
    (void)item; /* who has no device and no conversation leaves no trace here */
    i->counts.users++;
    return WKIM_OK;
}

static int import_orphan(struct importing *i, const struct wk_item *item)
{
    return import_leave_out(i, item, "another message has its place: the node that had this one "
                                     "was cut off from the others");
}

static int import_plugin(struct importing *i, const struct wk_item *item)
{
    i->counts.others++;
    return import_leave_out(i, item, "plugins are configured anew");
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
    i->counts.permille = wk_foreign_permille(i->source);
    i->opt->progress(i->opt->user, &i->counts);
}

static int import_take(void *user, const struct wk_item *item)
{
    static int (*const kinds[WK_ITEM_KINDS])(struct importing *i, const struct wk_item *item) = {
        [WK_ITEM_USER] = import_user,
        [WK_ITEM_DEVICE] = import_device,
        [WK_ITEM_CHANNEL] = import_channel,
        [WK_ITEM_MEMBER] = import_member,
        [WK_ITEM_LOG] = import_log,
        [WK_ITEM_MESSAGE] = import_message,
        [WK_ITEM_ORPHAN] = import_orphan,
        [WK_ITEM_CONVERSATION] = import_conversation,
        [WK_ITEM_SYSTEM_UID] = import_system_uid,
        [WK_ITEM_PLUGIN] = import_plugin,
        [WK_ITEM_PLUGIN_USER] = import_plugin_user,
        [WK_ITEM_EVENT] = import_event,
    };
    struct importing *i = user;
    int rc = item->kind == WK_ITEM_MESSAGE ? i->rc : import_end_log(i);

    import_tell_progress(i);
    if (rc != WKIM_OK)
        return rc;
    const char *why = import_judge(item);
    wk_buf_clear(&i->row);
    return why ? import_leave_out(i, item, why) : kinds[item->kind](i, item);
}

static bool import_skip(void *user, uint64_t channel_hash, uint64_t last_seq)
{
    const struct importing *i = user;
    return import_seen_last(&i->seen, channel_hash) == last_seq;
}

static uint64_t import_have(void *user, const struct wk_item *log)
{
    struct importing *i = user;
    const struct wk_channel_key key = { log->channel_type, log->channel_id };
    uint64_t last = import_seen_last(&i->seen, log->channel_hash);

    if (i->opt->follow && import_seen_put(&i->seen, log->channel_hash, log->last_seq) != WKIM_OK)
        i->rc = WKIM_ENOMEM;
    if (last || !i->node || i->opt->fresh || import_judge(log))
        return last;
    i->rc = import_lane_last(&i->lanes, import_slot(i, log), &key, &last);
    i->counts.present += last < log->last_seq ? last : log->last_seq;
    return last;
}

static bool import_is_served(const struct importing *i)
{
    for (size_t n = 0; n < i->opt->n_dirs; n++) {
        if (wk_foreign_is_served(i->opt->dirs[n]))
            return true;
    }
    return false;
}

/* user NULL: the last pass will tell it. */
static void import_on_lost(void *user, const char *text)
{
    struct importing *i = user;

    if (!i)
        return;
    i->counts.left_out++;
    if (i->opt->left_out)
        i->opt->left_out(i->opt->user, text, "{}");
}

static int import_pass(struct importing *i, bool messages_only, wkim_error *err)
{
    const struct wk_foreign_reader reader = { .each = import_take,
                                              .have = import_have,
                                              .skip = i->counts.passes ? import_skip : NULL,
                                              .user = i };
    const struct wk_foreign_options opt = { .lost = i->opt->lossy ? import_on_lost : NULL,
                                            .user = messages_only ? NULL : i,
                                            .served = messages_only || import_is_served(i),
                                            .messages_only = messages_only };
    const uint64_t began_ms = wk_now_ms(), messages = i->counts.messages;
    int rc = wk_foreign_open(&i->source, i->opt->dirs, i->opt->n_dirs, &opt, err);

    if (rc != WKIM_OK)
        return rc;
    i->counts.bytes = wk_foreign_bytes(i->source);
    rc = wk_foreign_read(i->source, &reader, err);
    if (rc == WKIM_OK)
        rc = import_end_log(i);
    if (rc == WKIM_OK)
        rc = import_lanes_flush(&i->lanes);
    if (rc == WKIM_OK)
        i->counts.permille = 1000;
    wk_foreign_close(i->source);
    i->source = NULL;
    i->counts.pass_ms = wk_now_ms() - began_ms;
    i->counts.fresh = i->counts.messages - messages;
    return rc == WKIM_OK || (err && err->code) ? rc : wk_fail(err, rc, "%s", wkim_strerror(rc));
}

/* While the old server runs, its messages come: they never change.  All else comes at the end. */
static int import_run(struct importing *i, wkim_error *err)
{
    const struct timespec pause = { 1, 0 };
    int rc = WKIM_OK;

    if (i->opt->follow && i->opt->n_dirs > 1)
        return wk_fail(err, WKIM_EINVAL, "only one node can be followed: the logs of a cluster may "
                                         "still change at their ends; stop it and import without");
    while (rc == WKIM_OK && i->opt->follow && import_is_served(i)) {
        rc = import_pass(i, true, err);
        i->counts.passes++;
        if (rc == WKIM_OK && i->opt->progress)
            i->opt->progress(i->opt->user, &i->counts);
        if (rc == WKIM_OK)
            nanosleep(&pause, NULL);
    }
    if (rc == WKIM_OK && i->node && import_is_served(i))
        return wk_fail(err, WKIM_EBUSY, "the old server runs: stop it first, or follow it");
    return rc == WKIM_OK ? import_pass(i, false, err) : rc;
}

static int import_all(wkim_node *n, const wkim_import_options *opt, wkim_import_counts *out,
                      wkim_error *err)
{
    struct importing i = { .node = n, .opt = opt, .now_ms = wk_wall_ms() };

    if (opt->n_dirs == 0)
        return wk_fail(err, WKIM_EINVAL, "no folder is named");
    if (n && !n->started)
        return wk_fail(err, WKIM_ESTOPPED, "the node is not started");
    i.counts.size = sizeof(i.counts);
    int rc = import_lanes_init(&i.lanes, n ? n->cluster : NULL) == WKIM_OK
                 ? import_run(&i, err)
                 : wk_fail(err, WKIM_ENOMEM, "out of memory");
    import_lanes_fini(&i.lanes);
    import_seen_fini(&i.seen);
    wk_buf_fini(&i.row);
    wk_buf_fini(&i.text);
    wk_buf_fini(&i.log_id);
    *out = i.counts;
    return rc;
}

int wkim_import_v2(wkim_node *n, const wkim_import_options *given, wkim_import_counts *out)
{
    wkim_import_options opt;
    wkim_import_counts counts = { 0 };
    int rc = WK_SIZED_IN(&opt, given, "wkim_import_options");

    if (rc != WKIM_OK)
        return rc;
    if (n && n->world)
        return wk_node_refuse_simulated("import");
    rc = (int)wk_error_end(import_all(n, &opt, &counts, wk_error_begin()));
    if (!out)
        return rc;
    const int filled = WK_SIZED_OUT(out, &counts, "wkim_import_counts");
    return rc == WKIM_OK ? filled : rc;
}
