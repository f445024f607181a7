/* Rows of a node that does not run -> records of a bundle.  im/tables.def says which. */
#include "node/api/import.h"
#include <stdio.h>
#include "bundle/bundle.h"
#include "config/config.h"
#include "im/channel/bounds.h"
#include "im/files/file_links.h"
#include "im/channel/pins.h"
#include "im/channel/roles.h"
#include "im/conversation/state.h"
#include "im/erasure/erasure.h"
#include "im/event/event.h"
#include "im/event/lane.h"
#include "im/profile.h"
#include "im/push_requests.h"
#include "node/api/bundle_devices.h"
#include "im/report_requests.h"
#include "im/skipped.h"
#include "im/update/update.h"
#include "im/user_rows.h"
#include "node/data.h"
#include "proto/routing.h"
#include "store/browse.h"
#include "store/sent.h"

#define FILE_BYTES (256u << 20)
#define PROGRESS_MS 250
#define N(array) (sizeof(array) / sizeof((array)[0]))

struct exporting {
    wkim_export_options opt;
    wkim_import_counts counts;
    wkim_backup_files files;
    bool has_files; /* A record of a file that has not ended was exported. */
    wkim_error *err;
    struct wk_bundle_writer *writer; /* NULL: only count */
    struct wk_store *store;
    uint32_t slot;
    struct wk_item log; /* it is written in front of its first message ... */
    bool log_due;       /* ... which has not come yet */
    struct wk_buf bytes, uid;
    uint64_t records, told_ms, waiting, skip;
    uint64_t now_ms;
};

static void export_tell(void *user, const char *text)
{
    struct exporting *e = user;

    e->counts.left_out++;
    if (e->opt.left_out)
        e->opt.left_out(e->opt.user, text, "{}");
}

static int export_put(struct exporting *e, const struct wk_item *item)
{
    import_count(&e->counts, item->kind);
    if (++e->records % 1024 == 0 && e->opt.progress && wk_now_ms() - e->told_ms >= PROGRESS_MS) {
        e->told_ms = wk_now_ms();
        e->opt.progress(e->opt.user, &e->counts);
    }
    return e->writer ? wk_bundle_put(e->writer, item, e->err) : WKIM_OK;
}

static struct wk_item export_item(uint8_t kind, const struct wk_browse_row *k)
{
    return (struct wk_item){ .kind = kind, .channel_type = k->channel.type,
                             .channel_id = k->channel.id, .uid = k->uid };
}

/* Zeros where the channel has no row. */
static int export_channel_row(const struct exporting *e, const struct wk_channel_key *key,
                              struct wk_row_channel *row)
{
    return im_channel_row_as_read(e->store, e->slot, key, row);
}

/* ---- messages -------------------------------------------------------------------------------- */

/* The node may have stopped before it could delete the message.  Those of visitors never expire. */
static bool export_has_expired(const struct exporting *e, const struct wk_record *r)
{
    const wkim_config *cfg = e->opt.config;

    if (!im_expired(NULL, r, e->now_ms) || (cfg && !wkim_config_int(cfg, "retention.on")))
        return false;
    const char *key = "customerService.visitorsSuffix";
    const char *suffix =
        cfg ? wkim_config_get(cfg, key) : wk_config_keys[wk_config_find(key, NULL)].def;

    return !*suffix || !wk_slice_ends_with(r->from_uid, wk_str(suffix));
}

static int export_message(void *arg, uint64_t seq, wkim_slice record)
{
    struct exporting *e = arg;
    struct wk_buf routing = WK_BUF_INIT;
    struct wk_record r;

    if (wk_record_decode(&r, record) != WKIM_OK)
        return WKIM_ECORRUPT;
    if (r.timestamp_ms < e->opt.since_ms && e->log_due) {
        e->log.after_seq = seq;
        return WKIM_OK;
    }
    /* The record stays for the rows that name its number, and the importing node deletes it. */
    if (export_has_expired(e, &r))
        r.payload = r.file_ids = WK_LIT("");
    if (wk_routing_is_shown(r.routing))
        wk_routing_json(&routing, r.routing, false);
    const struct wk_item item = {
        .kind = WK_ITEM_MESSAGE, .channel_type = r.channel_type, .channel_id = r.channel_id,
        .seq = seq, .message_id = r.message_id, .from_uid = r.from_uid, .flags = r.flags,
        .setting = r.setting, .timestamp_ms = r.timestamp_ms, .expire_s = r.expire_s,
        .client_seq = r.client_seq, .client_msg_no = r.client_msg_no, .topic = r.topic,
        .stream_no = r.stream_no, .payload = r.payload, .version = r.version,
        .updated_ms = r.updated_ms, .revoker = r.revoker, .original_digest = r.original_digest,
        .file_ids = r.file_ids, .routing = wk_buf_slice(&routing)
    };
    int rc = e->log_due ? export_put(e, &e->log) : WKIM_OK;
    e->log_due = false;
    if (rc == WKIM_OK)
        rc = routing.oom ? WKIM_ENOMEM : export_put(e, &item);
    wk_buf_fini(&routing);
    return rc;
}

/* Only if the channel has messages that readers see, or with `empty` only if it has none. */
static int export_log(struct exporting *e, const struct wk_browse_row *k, bool empty)
{
    struct wk_row_channel row;
    uint64_t last = 0;
    int rc = export_channel_row(e, &k->channel, &row);

    if (rc != WKIM_OK || (empty && row.last_seq_floor == 0))
        return rc;
    rc = wk_message_last_seq(e->store, e->slot, &k->channel, row.retained_from, &last);
    e->log = export_item(WK_ITEM_LOG, k);
    e->log.first_seq = row.retained_from;
    e->log.last_seq = last > row.last_seq_floor ? last : row.last_seq_floor;
    e->log_due = true;
    if (rc == WKIM_ENOTFOUND)
        return empty ? export_put(e, &e->log) : WKIM_OK;
    return rc != WKIM_OK || empty ? rc
                                  : wk_message_scan(e->store, e->slot, &k->channel,
                                                    row.retained_from, last, false, export_message,
                                                    e);
}

static int export_logs(struct exporting *e)
{
    struct wk_buf ids[2] = { WK_BUF_INIT, WK_BUF_INIT };
    struct wk_browse_row k = { .table = 0 };
    int rc = WKIM_OK;

    for (size_t n = 0; rc == WKIM_OK; n++) {
        const struct wk_channel_key before = k.channel;
        rc = wk_message_channel_before(e->store, e->slot, n ? &before : NULL, &k.channel,
                                       &ids[n % 2]);
        if (rc == WKIM_OK)
            rc = export_log(e, &k, false);
    }
    wk_buf_fini(&ids[0]);
    wk_buf_fini(&ids[1]);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* ---- typed rows ------------------------------------------------------------------------------ */

static int export_channel(void *arg, const struct wk_browse_row *k)
{
    struct exporting *e = arg;
    const struct wk_row_channel r = k->u.channel;
    int rc = WKIM_OK;
    struct wk_item item = {
        .kind = WK_ITEM_CHANNEL, .channel_type = k->channel.type, .channel_id = k->channel.id,
        .ban = r.ban, .large = r.large, .disband = r.disband, .send_ban = r.send_ban,
        .allow_stranger = r.allow_stranger, .implicit = !r.exists, .created_ms = r.created_ms,
        .updated_ms = r.updated_ms, .conversations = r.conversations,
        .send_ban_direct = r.send_ban_direct, .send_bans_lifted = r.send_bans_lifted,
        .open = r.open, .slow_mode = r.slow_mode_s, .agent_group = r.agent_group,
        .max_agent_turns = r.max_agent_turns, .max_hop_depth = r.max_hop_depth,
        .policy_version = r.policy_changes ? r.policy_changes + 1 : 0,
        .members_version = r.members_version, .subscribers = r.n_subscribers,
        .keep_set = r.keep.set, .keep_age_s = r.keep.age_s, .keep_messages = r.keep.messages,
        .keep_bytes = r.keep.bytes, .history_all = r.history == WK_HISTORY_ALL,
        .history_joined = r.history == WK_HISTORY_JOINED, .renewed = r.renewed,
        .first_hidden_to = r.hidden_to[0], .second_hidden_to = r.hidden_to[1]
    };

    if (r.exists || r.ban || r.large || r.disband || r.send_ban || r.allow_stranger ||
        r.created_ms || r.updated_ms)
        rc = export_put(e, &item);
    item.kind = WK_ITEM_CHANNEL_STATE;
    if (rc == WKIM_OK && (r.conversations || r.members_version || r.keep.set || r.n_subscribers ||
                          r.n_allow || r.n_deny || r.renewed || r.hidden_to[0] || r.hidden_to[1]))
        rc = export_put(e, &item);
    return rc == WKIM_OK ? export_log(e, k, true) : rc;
}

static int export_member(void *arg, const struct wk_browse_row *k)
{
    struct wk_item item = export_item(WK_ITEM_MEMBER, k);

    item.list = k->list;
    item.member_id = k->u.member.id;
    item.agent = k->u.member.attributes & WK_MEMBER_AGENT;
    item.targeted = k->u.member.attributes & WK_MEMBER_TARGETED;
    item.read_only = k->u.member.attributes & WK_MEMBER_READ_ONLY;
    item.attr_version = k->u.member.attribute_changes ? k->u.member.attribute_changes + 1 : 0;
    item.join_seq = k->u.member.join_seq;
    item.created_ms = k->u.member.created_ms;
    item.updated_ms = k->u.member.updated_ms;
    return export_put(arg, &item);
}

static int export_group(void *arg, const struct wk_browse_row *at)
{
    struct exporting *e = arg;
    struct wk_buf row = WK_BUF_INIT;
    struct wk_cursor c = wk_cursor(at->key);
    struct wk_channel_key key;

    if (im_roles_from(at->u.record).part == IM_ROLES_ENTRY) /* it goes with the main row */
        return WKIM_OK;
    im_channel_key_decode(&c, &key);
    int rc = im_roles_whole(e->store, e->slot, &key, at->u.record, &row);
    if (rc == WKIM_OK)
        rc = export_put(e, &(struct wk_item){ .kind = WK_ITEM_GROUP, .channel_type = key.type,
                                              .channel_id = key.id, .value = wk_buf_slice(&row) });
    wk_buf_fini(&row);
    return rc;
}

/* A user is who has a device. */
static int export_device(void *arg, const struct wk_browse_row *k)
{
    struct exporting *e = arg;
    const struct wk_row_device r = k->u.device;
    struct wk_item item = { .kind = WK_ITEM_USER, .uid = k->uid, .device_flag = r.flag,
                            .level = r.level, .token = r.token, .created_ms = r.created_ms,
                            .updated_ms = r.updated_ms, .expires_ms = r.expires_ms };
    const int rc = wk_slice_eq(k->uid, wk_buf_slice(&e->uid)) ? WKIM_OK : export_put(e, &item);

    wk_buf_clear(&e->uid);
    wk_buf_bytes(&e->uid, k->uid.p, k->uid.n);
    item.kind = WK_ITEM_DEVICE;
    return rc == WKIM_OK ? export_put(e, &item) : rc;
}

static int export_put_device(void *arg, const struct wk_item *item)
{
    return export_put(arg, item);
}

static int export_devices(void *arg, const struct wk_browse_row *at)
{
    return wk_devices_to_items(at->key, at->u.record, export_put_device, arg);
}

static int export_system_uid(void *arg, const struct wk_browse_row *k)
{
    const struct wk_item item = export_item(WK_ITEM_SYSTEM_UID, k);

    return export_put(arg, &item);
}

static int export_conversation(void *arg, const struct wk_browse_row *k)
{
    const struct wk_row_conversation r = k->u.conversation;
    struct exporting *e = arg;

    wk_buf_clear(&e->bytes);
    const int rc = r.has_extra
                       ? im_conv_extra_get(e->store, e->slot, k->uid, &k->channel, &e->bytes)
                       : WKIM_OK;
    const struct wk_item item = {
        .kind = WK_ITEM_CONVERSATION, .uid = k->uid, .channel_type = k->channel.type,
        .channel_id = k->channel.id, .command = r.kind, .hidden = r.deleted && !r.deleted_seq,
        .shown = !r.deleted && r.deleted_seq, .activated = r.activated, .read_seq = r.read_seq,
        .deleted_seq = r.deleted_seq, .join_seq = r.join_seq,
        .unread_shift = (uint64_t)r.unread_shift, .created_ms = r.created_ms,
        .updated_ms = r.updated_ms, .state_ms = r.state_ms, .mute_until = r.mute_until,
        .pinned = r.pinned, .extra = wk_buf_slice(&e->bytes)
    };

    return rc == WKIM_OK ? export_put(e, &item) : rc;
}

/* Where the message is exported, it makes this row by itself. */
static int export_sent_number(struct exporting *e, const struct wk_browse_row *k, uint64_t seq,
                              uint8_t flags)
{
    struct wk_item item = export_item(WK_ITEM_SENT, k);
    struct wk_row_channel row;
    int rc = export_channel_row(e, &k->channel, &row);

    item.seq = seq;
    item.flags = flags;
    wk_buf_clear(&e->bytes);
    if (rc == WKIM_OK && item.seq < row.retained_from)
        rc = WKIM_ENOTFOUND;
    else if (rc == WKIM_OK && item.seq <= row.holed_to)
        rc = wk_message_get(e->store, e->slot, &k->channel, item.seq, &e->bytes);
    return rc == WKIM_ENOTFOUND ? export_put(e, &item) : rc;
}

static int export_sent(void *arg, const struct wk_browse_row *k)
{
    struct exporting *e = arg;
    struct wk_row_sent sent;
    int rc = wk_sent_row_get(e->store, e->slot, &k->channel, k->uid, &sent);

    if (rc == WKIM_OK && sent.read)
        rc = export_sent_number(e, k, sent.read, 0);
    if (rc == WKIM_OK && sent.n_runs)
        rc = export_sent_number(e, k, sent.seq, WKIM_FLAG_KEEP_UNREAD);
    return rc;
}

/* ---- generic rows ---------------------------------------------------------------------------- */

static int export_user_row(void *arg, const struct wk_browse_row *at)
{
    struct wk_item item = { .uid = at->key, .value = at->u.record };

    item.kind = at->table == IM_TABLE_LEFT ? WK_ITEM_CONVERSATIONS_LEFT : WK_ITEM_COMMANDS_HANDED;
    return export_put(arg, &item);
}

/* 1 if the row is streamed text of an expired message, 0, or an error. */
static int export_stream_has_expired(struct exporting *e, wkim_slice row_key)
{
    struct im_lane_key k;
    struct wk_record r;

    if (im_lane_key_decode(&k, row_key) != WKIM_OK || !im_stream_name_seq(k.stream))
        return 0;
    wk_buf_clear(&e->bytes);
    const int rc =
        wk_message_get(e->store, e->slot, &k.key, im_stream_name_seq(k.stream), &e->bytes);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    return wk_record_decode(&r, wk_buf_slice(&e->bytes)) == WKIM_OK && export_has_expired(e, &r);
}

static int export_event_row(void *arg, const struct wk_browse_row *at)
{
    struct exporting *e = arg;
    struct wk_cursor c = wk_cursor(at->key);
    struct wk_browse_row k = { .table = 0 };
    const int expired = export_stream_has_expired(e, at->key);

    if (expired)
        return expired < 0 ? expired : WKIM_OK;
    im_channel_key_decode(&c, &k.channel);
    struct wk_item item =
        export_item(at->table == IM_TABLE_LANE ? WK_ITEM_EVENT_STATE : WK_ITEM_EVENT_DELTA, &k);
    struct wk_buf row = WK_BUF_INIT;
    wk_buf_bytes(&row, at->u.record.p, at->u.record.n);
    im_lane_strip_ids(&row, at->table == IM_TABLE_CHUNK);
    item.key = wk_cursor_rest(&c);
    item.value = wk_buf_slice(&row);
    const int rc = c.bad ? WKIM_ECORRUPT : row.oom ? WKIM_ENOMEM : export_put(e, &item);
    wk_buf_fini(&row);
    return rc;
}

static int export_hole(void *arg, const struct wk_browse_row *at)
{
    struct exporting *e = arg;
    struct wk_cursor c = wk_cursor(at->key);
    struct wk_browse_row k = { .table = 0 };
    struct wk_row_channel row = { 0 };

    im_channel_key_decode(&c, &k.channel);
    struct wk_item item = export_item(WK_ITEM_DELETED, &k);
    item.seq = wk_cursor_u64(&c);
    const int rc = c.bad ? WKIM_ECORRUPT : export_channel_row(e, &k.channel, &row);
    return rc == WKIM_OK && item.seq >= row.retained_from ? export_put(e, &item) : rc;
}

/* Once, and before any range. */
static int export_skip_total(void *arg, const struct wk_browse_row *at)
{
    struct exporting *e = arg;
    struct im_restore_state s;

    if (im_restore_state_decode(&s, at->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    if (s.phase == IM_RESTORE_LOADING)
        return wk_fail(e->err, WKIM_EDENIED, "a restore into this cluster has not finished");
    if (s.skip <= e->skip)
        return WKIM_OK;
    e->skip = s.skip;
    return export_put(e, &(struct wk_item){ .kind = WK_ITEM_SKIPPED, .skipped = s.skip });
}

static int export_skipped(void *arg, const struct wk_browse_row *at)
{
    struct wk_cursor c = wk_cursor(at->key);
    struct wk_item item = { .kind = WK_ITEM_SKIPPED, .channel_type = wk_cursor_u8(&c) };
    struct im_skips s;

    item.channel_id = wk_cursor_str16(&c);
    int rc = c.bad ? WKIM_ECORRUPT : im_skips_decode(&s, at->u.record);
    for (uint32_t i = 0; rc == WKIM_OK && i < s.n; i++) {
        item.seq = s.ranges[i].first;
        item.skipped = s.ranges[i].last - item.seq + 1;
        rc = export_put(arg, &item);
    }
    return rc;
}

static int export_binding(void *arg, const struct wk_browse_row *at)
{
    struct exporting *e = arg;
    struct wk_cursor k = wk_cursor(at->key), v = wk_cursor(at->u.record);
    struct wk_item item = { .kind = WK_ITEM_PLUGIN_USER, .uid = wk_cursor_str16(&k) };
    struct im_binding_row row;

    if (k.bad || !im_binding_row_take(&row, &v) || row.format != IM_BINDING_FORMAT)
        return WKIM_ECORRUPT;
    item.plugin_no = wk_cursor_rest(&k);
    item.created_ms = item.updated_ms = row.bound_ms;
    return export_put(e, &item);
}

static int export_push_devices(void *arg, const struct wk_browse_row *at)
{
    struct wk_cursor row = wk_cursor(at->u.record);
    struct im_registration d;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && im_registration_next(&d, &row)) {
        const struct wk_item item = { .kind = WK_ITEM_PUSH_DEVICE, .created_ms = d.registered_ms,
                                      .made_by = d.made_by, IM_PUSH_MEMBERS_OF(d) };
        rc = export_put(arg, &item);
    }
    return row.bad ? WKIM_ECORRUPT : rc;
}

static int export_profile(void *arg, const struct wk_browse_row *at)
{
    struct wk_cursor c = wk_cursor(at->key);
    struct wk_channel_key key;
    struct im_profile p;

    im_channel_key_decode(&c, &key);
    if (c.bad || im_profile_decode(&p, at->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    const struct wk_item item = { .kind = WK_ITEM_PROFILE, .channel_type = key.type,
                                  .channel_id = key.id, .name = p.name, .avatar = p.avatar,
                                  .extra = p.extra, .updated_ms = p.token_ms,
                                  .flags = p.flags & (uint8_t)~IM_PROFILE_HOLDS };
    return export_put(arg, &item);
}

static int export_reported(void *arg, const struct wk_browse_row *at)
{
    struct im_reported r;

    if (im_reported_decode(&r, at->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    struct wk_buf files = WK_BUF_INIT;

    for (size_t i = 0; i + IM_FILE_ID_BYTES <= r.files.n; i += IM_FILE_ID_BYTES) {
        wk_buf_lit(&files, i ? " " : "");
        wk_buf_bytes(&files, r.files.p + i, IM_FILE_ID_BYTES);
    }
    const struct wk_item item = { .kind = WK_ITEM_REPORT, .channel_type = r.key.type,
                                  .channel_id = r.key.id, .uid = r.reporter, .reason = r.reason,
                                  .created_ms = r.reported_ms, .message_id = (int64_t)r.message_id,
                                  .seq = r.seq, .version = r.version, .from_uid = r.from_uid,
                                  .timestamp_ms = r.timestamp_ms, .truncated = r.truncated,
                                  .payload = r.payload, .stream_data = r.stream_data,
                                  .file_ids = wk_buf_slice(&files) };
    const int rc = files.oom ? WKIM_ENOMEM : export_put(arg, &item);

    wk_buf_fini(&files);
    return rc;
}

static int export_record(void *arg, const struct wk_browse_row *at)
{
    wkim_record r;
    const int rc = im_record_row_decode(&r, at->key, at->u.record);
    const struct wk_item item = { .kind = WK_ITEM_RECORD, .partition = r.partition, .key = r.key,
                                  .value = r.value, .version = r.version };

    return rc == WKIM_OK ? export_put(arg, &item) : rc;
}

static int export_revocation(void *arg, const struct wk_browse_row *at)
{
    struct wk_cursor k = wk_cursor(at->key), v = wk_cursor(at->u.record);
    const uint32_t flag = wk_cursor_u32(&k);
    const struct wk_item item = { .kind = WK_ITEM_REVOCATION, .uid = wk_cursor_rest(&k),
                                  .all_devices = flag == UINT32_MAX,
                                  .device_flag = flag == UINT32_MAX ? 0 : flag,
                                  .updated_ms = wk_cursor_u64(&v) };

    return k.bad || v.bad ? WKIM_ECORRUPT : export_put(arg, &item);
}

static int export_response(void *arg, const struct wk_browse_row *at)
{
    struct exporting *e = arg;
    const bool reaction = at->table == IM_TABLE_REACTION;
    struct wk_row_channel row = { 0 };
    struct im_update u;
    int rc = im_update_of_row(&u, at->table, at->key, at->u.record);
    const struct wk_item item = { .kind = reaction ? WK_ITEM_REACTION : WK_ITEM_RECEIPT,
                                  .channel_type = u.key.type,
                                  .channel_id = u.key.id, .uid = u.uid, .seq = u.seq,
                                  .emoji = u.emoji, .updated_ms = u.now_ms };

    if (rc == WKIM_OK && reaction)
        rc = export_channel_row(e, &u.key, &row);
    return rc == WKIM_OK && u.seq >= row.retained_from ? export_put(e, &item) : rc;
}

static int export_pins(void *arg, const struct wk_browse_row *at)
{
    struct wk_cursor c = wk_cursor(at->key);
    struct wk_channel_key key;
    struct im_pins pins;

    im_channel_key_decode(&c, &key);
    int rc = c.bad ? WKIM_ECORRUPT : im_pins_decode(&pins, at->u.record);
    for (uint32_t i = 0; rc == WKIM_OK && i < pins.n; i++)
        rc = export_put(arg, &(struct wk_item){ .kind = WK_ITEM_PIN,
                                                .channel_type = key.type,
                                                .channel_id = key.id,
                                                .seq = pins.seq[i],
                                                .updated_ms = pins.revision / 1000 });
    return rc;
}

struct exported_file {
    struct exporting *e;
    struct wk_item item;
};

static int export_carrier(void *arg, uint64_t seq)
{
    struct exported_file *f = arg;

    f->item.seq = seq;
    return export_put(f->e, &f->item);
}

static int export_file(void *arg, const struct wk_browse_row *at)
{
    struct exporting *e = arg;
    struct wk_row_channel row;
    struct im_file f;

    if (!im_is_file_id(at->key) || im_file_parse(&f, at->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    if (im_file_is_stray(&f))
        return WKIM_OK;
    struct exported_file file = {
        e, { .kind = WK_ITEM_FILE_RECORD, .channel_type = f.key.type, .channel_id = f.key.id,
             .file_id = at->key, .content_type = f.content_type, .bytes = f.bytes,
             .state = f.state, .created_ms = f.created_ms, .expires_ms = f.upload_until_ms,
             .updated_ms = f.state == IM_FILE_ENDED ? f.since_ms : 0 }
    };
    int rc = export_channel_row(e, &f.key, &row);

    e->has_files |= f.state < IM_FILE_ENDED;
    if (rc == WKIM_OK && f.state <= IM_FILE_ENDED)
        rc = im_file_carriers_scan(e->store, e->slot, at->key, row.retained_from, UINT64_MAX,
                                   export_carrier, &file);
    return rc == WKIM_OK && !file.item.seq ? export_put(e, &file.item) : rc;
}

static int export_erasure(void *arg, const struct wk_browse_row *at)
{
    const struct wk_item item = { .kind = WK_ITEM_ERASURE, .uid = at->key };
    struct im_erasure state;

    if (im_erasure_decode(&state, at->u.record) != WKIM_OK)
        return WKIM_ECORRUPT;
    return state.finished_ms ? WKIM_OK : export_put(arg, &item);
}

static int export_count_waiting(void *arg, const struct wk_browse_row *at)
{
    (void)at;
    ((struct exporting *)arg)->waiting++;
    return WKIM_OK;
}

static int export_tables(struct exporting *e, bool first)
{
    static const struct {
        uint8_t table;
        int (*first)(struct exporting *e);
        wk_browse_each each;
    } rules[] = {
#define FIRST(fn) .first = (fn)
#define ROWS(fn) .each = (fn)
#define RULES(id, export, import, erasure, deletion, feed, end) { .table = (id), COLUMN export },
#include "im/tables.def"
    };
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < N(rules); i++) {
        const int end = rules[i].table + (rules[i].table == IM_TABLE_PENDING ? IM_PENDINGS : 1);
        if (first && rules[i].first)
            rc = rules[i].first(e);
        for (uint8_t t = rules[i].table; !first && rules[i].each && rc == WKIM_OK && t < end; t++)
            rc = wk_browse_table(e->store, e->slot, t, rules[i].each, e);
    }
    return rc;
}

/* ---- the call -------------------------------------------------------------------------------- */

/* All messages come first: an import then knows which histories conflict before it meets the
 * positions in them. */
static int export_slots(struct exporting *e, const struct wk_data_rows *d)
{
    const uint32_t steps = d->slots * (e->opt.since_ms ? 1 : 2);
    int rc = WKIM_OK;

    e->store = d->store;
    e->now_ms = wk_wall_ms();
    for (uint32_t i = 0; rc == WKIM_OK && i < steps; i++) {
        e->slot = i % d->slots;
        if (d->here[e->slot])
            rc = export_tables(e, i < d->slots);
        e->counts.permille = i + 1 < d->slots ? (i + 1) * 1000ull / d->slots : 1000;
    }
    if (rc != WKIM_OK && !e->err->code)
        wk_fail(e->err, rc, "slot %u: %s; see \"check-data\"", e->slot, wkim_strerror(rc));
    return rc;
}

/* Not counted: no export of a replica can know what the others have acknowledged without it. */
static void export_warn_member(const struct exporting *e, const struct wk_data_rows *d)
{
    static const char text[] = "warning: this is one member of a cluster, what was acknowledged "
                               "last may be missing if it had not reached this node";

    if (d->member && e->opt.left_out)
        e->opt.left_out(e->opt.user, text, "{}");
}

static int export_all(void *user, const struct wk_data_rows *d)
{
    struct exporting *e = user;
    const bool whole_slots = *d->cluster && !e->opt.since_ms && e->counts.left_out == d->elsewhere;
    const struct wk_bundle_source source = { .scope = e->opt.since_ms      ? WK_BUNDLE_DELTA
                                                      : e->counts.left_out ? WK_BUNDLE_NODE
                                                                           : WK_BUNDLE_FULL,
                                             .version = wkim_version(),
                                             .created_ms = wk_wall_ms(),
                                             .slot_count = d->slots,
                                             .cluster_id = d->cluster,
                                             .applied = d->applied,
                                             .terms = d->terms,
                                             .slots = whole_slots ? d->here : NULL };
    char text[200];
    int rc = e->opt.dir ? wk_bundle_create(&e->writer, e->opt.dir, FILE_BYTES, e->err) : WKIM_OK;

    if (rc == WKIM_OK)
        rc = export_slots(e, d);
    if (rc == WKIM_OK && e->records == 0 && source.scope == WK_BUNDLE_FULL)
        rc = wk_fail(e->err, WKIM_ENOTFOUND, "%.150s has no users, channels or messages: is it the "
                     "right folder?", e->opt.data_dir);
    if (rc == WKIM_OK && e->waiting) {
        snprintf(text, sizeof(text), "%llu webhooks or changes of conversations are under way: run "
                 "the node without clients until they are done", (unsigned long long)e->waiting);
        export_tell(e, text);
    }
    if (rc == WKIM_OK)
        export_warn_member(e, d);
    if (rc == WKIM_OK)
        rc = export_files(&e->opt, e->has_files, &e->counts, &e->files, e->err);
    if (rc == WKIM_OK && e->writer) {
        rc = wk_bundle_finish(e->writer, &source, &e->counts.bytes, e->err);
        e->counts.bytes += e->files.bytes;
    }
    wk_bundle_writer_free(e->writer);
    wk_buf_fini(&e->bytes);
    wk_buf_fini(&e->uid);
    return rc;
}

int wkim_export_bundle(const wkim_export_options *opt, wkim_import_counts *out)
{
    struct exporting e = { .counts.size = sizeof(e.counts), .files.size = sizeof(e.files) };
    int rc = WK_SIZED_IN(&e.opt, opt, "wkim_export_options");

    if (rc != WKIM_OK)
        return rc;
    if (!e.opt.data_dir)
        return wk_refuse(WKIM_EINVAL, "data_dir is NULL");
    wkim_error why;
    rc = e.opt.since_import ? wk_mark_read(e.opt.data_dir, WK_MARK_MOVED_IN, &e.opt.since_ms, &why)
                            : 1;
    if (rc < 0)
        return wk_refuse(rc, "%s", why.text);
    if (rc == 0)
        return wk_refuse(WKIM_ENOTFOUND, "no import of version 2 has finished in %.150s: name a "
                         "time instead", e.opt.data_dir);
    e.err = wk_error_begin();
    rc = (int)wk_error_end(wk_data_read(e.opt.data_dir, export_tell, export_all, &e, e.err));
    if (rc == WKIM_OK && e.opt.files)
        rc = WK_SIZED_OUT(e.opt.files, &e.files, "wkim_backup_files");
    const int filled = out ? WK_SIZED_OUT(out, &e.counts, "wkim_import_counts") : WKIM_OK;
    return rc == WKIM_OK ? filled : rc;
}
