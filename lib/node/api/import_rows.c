/* Records -> rows of the slots, and which records are left out. */
#include "node/api/import.h"
#include <wkim/channel.h>
#include "base/hash.h"
#include "base/level.h"
#include "base/limits.h"
#include "im/channel/roles.h"
#include "im/flag_requests.h"
#include "im/answer.h"
#include "im/erasure/erasure.h"
#include "im/files/file_links.h"
#include "im/profile.h"
#include "im/push_requests.h"
#include "im/report_requests.h"
#include "im/state_requests.h"
#include "im/update/update.h"
#include "im/row_forms.h"
#include "im/agent_requests.h"
#include "proto/routing.h"
#include "proto/thread_id.h"
#include "node/api/bundle_devices.h"

#define ROW_BYTES_MAX (WK_WAL_RECORD_BYTES_MAX / 2)
#define K(kind) (1u << WK_ITEM_##kind)
#define WITH_VALUE (K(EVENT_STATE) | K(EVENT_DELTA) | K(COMMANDS_HANDED) | K(CONVERSATIONS_LEFT))

/* ---- what is left out ------------------------------------------------------------------------ */

int import_report(struct importing *i, const struct wk_item *item, const char *why)
{
    struct wk_item shown = *item;

    shown.token = wk_slice(NULL, 0); /* reports end up in terminals and logs */
    shown.fid = shown.endpoint = shown.auth = shown.token_sha256 = shown.token;
    if (item->kind == WK_ITEM_RECORD)
        shown.value = wk_slice(NULL, 0);
    if (!i->opt->left_out)
        return WKIM_OK;
    wk_buf_clear(&i->text);
    wk_item_encode(&i->text, &shown);
    wk_buf_u8(&i->text, 0);
    if (i->text.oom)
        return WKIM_ENOMEM;
    i->opt->left_out(i->opt->user, why, (const char *)i->text.p);
    return WKIM_OK;
}

int import_leave_out(struct importing *i, const struct wk_item *item, const char *why)
{
    i->counts.left_out++;
    return import_report(i, item, why);
}

static uint64_t import_hash(const struct wk_item *item)
{
    return wk_hash64(item->channel_id.p, item->channel_id.n, item->channel_type);
}

static bool import_is_forked(const struct importing *i, const struct wk_item *item)
{
    return i->forked.count && import_seen_last(&i->forked, import_hash(item));
}

/* Leaves out this record, and what follows of its channel's history. */
static int import_fork(struct importing *i, const struct wk_item *item, const char *why)
{
    const int rc = import_seen_put(&i->forked, import_hash(item), 1);

    return rc != WKIM_OK ? rc : import_leave_out(i, item, why);
}

static wkim_record import_record_of(const struct wk_item *item)
{
    return (wkim_record){ .partition = item->partition, .key = item->key, .value = item->value,
                          .version = item->version };
}

const char *import_judge(const struct wk_item *item)
{
    wkim_channel_id id;

    if (item->kind == WK_ITEM_RECORD) {
        const wkim_record r = import_record_of(item);
        return im_record_fits(&r) ? NULL : "its partition or key is empty, or it exceeds a limit";
    }
    if (item->nameless)
        return "nothing in the old data tells which channel this is";
    wkim_channel_id_read(&id, item->channel_type, item->channel_id);
    if (!wk_channel_id_fits(&id))
        return "the id of the channel is too long";
    const char *problem = import_judge_agents(item);
    if (problem)
        return problem;
    if (item->uid.n > WK_UID_BYTES_MAX || item->from_uid.n > WK_UID_BYTES_MAX)
        return "the uid is too long";
    if (item->uid.n == 0 && wk_item_has_uid(item->kind))
        return "it belongs to nobody: the uid is empty";
    if (item->device_flag > UINT8_MAX)
        return "there is no such device flag";
    if (item->kind == WK_ITEM_MEMBER && item->list == 0)
        return "it names no list";
    if (item->token.n + item->value.n + item->document.n > WK_WAL_RECORD_BYTES_MAX / 4 * 3)
        return "it is too long";
    /* Type and length stand in front of the id, the number of a delta behind the key of a state. */
    const size_t key_n = (item->channel_id.n < 128 ? 2 : 3) + item->channel_id.n + item->key.n +
                         (item->kind == WK_ITEM_EVENT_STATE ? 8 : 0);
    if (WITH_VALUE & 1u << item->kind && (item->value.n == 0 || key_n > WK_ROW_KEY_BYTES_MAX))
        return "its value is empty or its key too long";
    if (item->kind == WK_ITEM_REACTION && (!item->emoji.n || item->emoji.n > WKIM_EMOJI_BYTES_MAX))
        return "its emoji is empty or too long";
    if (item->kind == WK_ITEM_PROFILE)
        return item->channel_id.n ? NULL : "it belongs to nobody: the channel_id is empty";
    if (item->extra.n > WKIM_CONVERSATION_EXTRA_MAX || item->mute_until < WKIM_MUTE_ALWAYS)
        return "its extra is too long, or its mute_until below -1";
    if (item->kind != WK_ITEM_MESSAGE)
        return NULL;
    if (item->revoker.n > WK_UID_BYTES_MAX || item->original_digest.n > UINT8_MAX ||
        item->version > INT64_MAX || (item->revoker.n && !item->version))
        return "its version, revoker or original_digest is invalid";
    if (item->client_msg_no.n > UINT16_MAX || item->topic.n > UINT16_MAX ||
        item->stream_no.n > UINT16_MAX || item->file_ids.n > UINT16_MAX)
        return "client_msg_no, stream_no, file_ids or topic is too long";
    return item->payload.n > ROW_BYTES_MAX - 4 * UINT16_MAX ? "the payload is too long" : NULL;
}

/* ---- rows ------------------------------------------------------------------------------------ */

int import_put(struct importing *i, const struct wk_item *item, enum im_import what)
{
    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_put(&i->lanes, import_slot(i->node, item), what,
                                        wk_buf_slice(&i->row));
}

static void import_times(struct importing *i, const struct wk_item *item)
{
    wk_buf_u64(&i->row, item->created_ms);
    wk_buf_u64(&i->row, item->updated_ms);
}

static int import_own_device(struct importing *i, const struct wk_item *item)
{
    uint8_t digest[IM_TOKEN_DIGEST_BYTES];
    struct im_device d;
    const char *problem = wk_device_of_item(&d, digest, item);

    if (!problem && i->node && wkim_node_level(i->node) < WK_LEVEL_10)
        problem = "a single device's token or revocation needs `wkim-server upgrade`";
    if (problem)
        return import_leave_out(i, item, problem);
    im_device_change_put(&i->row, item->uid, &d, WK_LIT(""));
    return import_put(i, item, IM_IMPORT_OWN_DEVICE);
}

static int import_device(struct importing *i, const struct wk_item *item)
{
    if (wk_item_is_of_device(item))
        return import_own_device(i, item);
    wk_buf_str(&i->row, item->uid);
    wk_buf_u8(&i->row, (uint8_t)item->device_flag);
    wk_buf_u8(&i->row, item->level);
    wk_buf_str(&i->row, item->token);
    import_times(i, item);
    if (item->expires_ms)
        wk_buf_u64(&i->row, item->expires_ms);
    return import_put(i, item, IM_IMPORT_DEVICE);
}

static int import_revocation(struct importing *i, const struct wk_item *item)
{
    if (wk_item_is_of_device(item))
        return import_own_device(i, item);
    wk_buf_str(&i->row, item->uid);
    wk_buf_u32(&i->row, item->all_devices ? UINT32_MAX : (uint32_t)item->device_flag);
    wk_buf_u64(&i->row, item->updated_ms);
    return import_put(i, item, IM_IMPORT_REVOCATION);
}

static int import_channel(struct importing *i, const struct wk_item *item)
{
    const bool live = item->open || item->slow_mode;

    if (live && (item->channel_type != WKIM_CHANNEL_LIVE || item->slow_mode > IM_SLOW_MODE_MAX_S ||
                 wkim_channel_name_check(item->channel_id) == WKIM_ID_RESERVED))
        return import_leave_out(i, item, "it cannot have this open or slow_mode");
    if (item->open && item->history_joined)
        return import_leave_out(i, item, "an open channel cannot have history_joined");
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    wk_buf_u64(&i->row, (item->ban ? WKIM_CHANNEL_FLAG_BAN : 0u) |
                            (item->disband ? WKIM_CHANNEL_FLAG_DISBAND : 0u) |
                            (item->send_ban ? WKIM_CHANNEL_FLAG_SEND_BAN : 0u) |
                            (item->large ? WKIM_CHANNEL_FLAG_LARGE : 0u) |
                            (item->history_all ? WKIM_CHANNEL_FLAG_HISTORY_ALL : 0u) |
                            (item->history_joined ? WKIM_CHANNEL_FLAG_HISTORY_JOINED : 0u) |
                            (item->allow_stranger ? WKIM_CHANNEL_FLAG_ALLOW_STRANGER : 0u));
    import_times(i, item);
    if (item->agent_group) {
        const struct im_agent_policy policy = {
            .max_agent_turns = item->max_agent_turns,
            .max_hop_depth = item->max_hop_depth,
            .changes = item->policy_version - !!item->policy_version,
        };

        im_agent_policy_import(&i->row, item->send_ban_direct, item->send_bans_lifted, policy);
    } else if (item->send_ban_direct || item->send_bans_lifted || live) {
        wk_buf_u8(&i->row, item->send_ban_direct);
        wk_buf_u64(&i->row, item->send_bans_lifted);
        wk_buf_u8(&i->row, item->open);
        wk_buf_u32(&i->row, item->slow_mode);
    }
    return import_put(i, item, item->implicit ? IM_IMPORT_FLAGS : IM_IMPORT_CHANNEL);
}

static int import_member(struct importing *i, const struct wk_item *item)
{
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    wk_buf_u8(&i->row, item->list);
    wk_buf_str(&i->row, item->uid);
    import_times(i, item);
    wk_buf_u64(&i->row, item->join_seq);
    const bool has_id = item->member_id || item->list == WK_LIST_SOURCE;
    if (has_id)
        wk_buf_u64(&i->row, item->member_id);
    const struct im_agent_attributes attributes = {
        .attributes = (uint8_t)((item->agent ? WK_MEMBER_AGENT : 0) |
                                (item->targeted ? WK_MEMBER_TARGETED : 0) |
                                (item->read_only ? WK_MEMBER_READ_ONLY : 0)),
        .changes = item->attr_version - !!item->attr_version,
    };
    if (import_has_attributes(item))
        im_agent_attributes_encode(&i->row, &attributes);
    return import_put(i, item, has_id ? IM_IMPORT_MEMBER_ID : IM_IMPORT_MEMBER);
}

static int import_group(struct importing *i, const struct wk_item *item)
{
    if (!im_roles_valid(item->channel_type, item->value))
        return import_leave_out(i, item, "its value is not the roles of a group");
    struct im_roles roles = im_roles_from(item->value);
    /* Without its list of removed users, the invitation would admit them. */
    if (im_invite_at(roles.invite, 0).removed.n && wkim_node_level(i->node) < WK_LEVEL_10) {
        const int rc =
            import_leave_out(i, item, "only its invitation: that needs `wkim-server upgrade`");

        if (rc != WKIM_OK)
            return rc;
        roles.invite.n = 0;
    }
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    im_roles_encode(&i->row, &roles);
    return import_put(i, item, IM_IMPORT_GROUP);
}

/* The node has given out the number of this message. */
static int import_message_again(struct importing *i, const struct wk_item *item, bool expired)
{
    int stored = import_compare(i->node, item);
    struct wk_item emptied = *item;

    emptied.payload = wk_slice(NULL, 0);
    if (stored == IMPORT_OTHER && expired && import_compare(i->node, &emptied) == IMPORT_SAME)
        stored = IMPORT_ABSENT; /* an earlier pass left its content out */
    if (stored == IMPORT_OTHER && expired && !item->payload.n)
        stored = IMPORT_ABSENT; /* the export has left it out */
    i->counts.present += stored == IMPORT_SAME;
    i->counts.expired += stored == IMPORT_ABSENT && expired;
    if (stored == IMPORT_ABSENT && i->only_adds) /* nothing shows that it is the same chat */
        stored = IMPORT_OTHER;
    if (stored == IMPORT_ABSENT && !expired)
        return import_leave_out(i, item, "conflict: its number is deleted or skipped here");
    if (stored != IMPORT_OTHER)
        return stored < 0 ? stored : WKIM_OK;
    return import_fork(i, item, "conflict: another message has its number");
}

/* A reaction, a receipt, or the index entry of an edited message. */
int import_update(struct importing *i, const struct wk_item *item)
{
    /* The members of a large group of a data source have receipts, but are not stored. */
    const bool member = item->kind == WK_ITEM_RECEIPT;
    const struct im_update u = { .key = { item->channel_type, item->channel_id },
                                 .uid = item->uid.n ? item->uid : WK_LIT(WKIM_SYSTEM_UID),
                                 .seq = item->seq, .now_ms = item->updated_ms,
                                 .flags = member ? IM_UPDATE_MEMBER : IM_UPDATE_ON,
                                 .emoji = item->emoji };

    wk_buf_clear(&i->row);
    im_update_encode(&i->row, &u);
    return import_put(i, item, item->kind == WK_ITEM_REACTION  ? IM_IMPORT_REACTION
                               : item->kind == WK_ITEM_RECEIPT ? IM_IMPORT_RECEIPT
                               : item->kind == WK_ITEM_PIN     ? IM_IMPORT_PIN
                                                               : IM_IMPORT_EDITED);
}

static int import_message(struct importing *i, const struct wk_item *item)
{
    struct wk_record r = { .flags = item->flags,
                           .setting = item->setting,
                           .channel_type = item->channel_type,
                           .message_id = item->message_id,
                           .message_seq = item->seq,
                           .timestamp_ms = item->timestamp_ms,
                           .expire_s = item->expire_s,
                           .client_seq = item->client_seq,
                           .stream_no = item->stream_no,
                           .channel_id = item->channel_id,
                           .from_uid = item->from_uid,
                           .client_msg_no = item->client_msg_no,
                           .topic = item->topic,
                           .version = item->version,
                           .updated_ms = item->updated_ms,
                           .revoker = item->revoker,
                           .original_digest = item->original_digest,
                           .file_ids = item->file_ids,
                           .payload = item->payload };
    const bool expired = im_expired(NULL, &r, i->now_ms);

    if (import_note_files(i, item) != WKIM_OK)
        return WKIM_ENOMEM;
    if (item->seq <= i->log_have && i->node)
        return import_message_again(i, item, expired);
    /* Only its content is left out.  Without the record, which stays hidden, its number would count
     * as unread.  Those of a bundle are deleted here as they would have been there. */
    if (expired && !i->bundles) {
        i->counts.expired++;
        if (i->node && im_is_visitor(i->node->im, r.from_uid)) /* whose messages never expire */
            r.from_uid = WK_LIT(WKIM_SYSTEM_UID);
        r.payload = wk_slice(NULL, 0);
    }
    struct wk_buf routing = WK_BUF_INIT;
    if (item->routing.n)
        (void)wk_routing_read_text(&routing, item->routing); /* import_judge has checked it. */
    r.routing = wk_buf_slice(&routing);
    wk_record_encode(&i->row, &r);
    i->row.oom |= routing.oom;
    wk_buf_fini(&routing);
    const int rc = import_put(i, item, IM_IMPORT_MESSAGE);
    return rc == WKIM_OK && item->version ? import_update(i, item) : rc;
}

int import_range(struct importing *i, const struct wk_item *log, uint64_t last, uint64_t first)
{
    wk_buf_clear(&i->row);
    im_channel_key_encode(&i->row, log->channel_type, log->channel_id);
    wk_buf_u64(&i->row, last);
    wk_buf_u64(&i->row, first);
    return import_put(i, log, i->bundles ? IM_IMPORT_RANGE : IM_IMPORT_LOG);
}

/* Numbers up to the last one stay taken, whatever became of their messages. */
int import_end_log(struct importing *i)
{
    const struct wk_item log = { .kind = WK_ITEM_LOG, .channel_type = i->log_type,
                                 .channel_id = wk_buf_slice(&i->log_id) };

    if (!i->in_log)
        return WKIM_OK;
    i->in_log = false;
    return import_is_forked(i, &log) ? WKIM_OK : import_range(i, &log, i->log_last, 0);
}

/* A bundle that somebody has put together may have a log twice. */
static int import_note_log(struct importing *i, const struct wk_item *item)
{
    const bool is_repeated = import_seen_last(&i->seen, import_hash(item));
    const int rc = import_seen_put(&i->seen, import_hash(item), item->last_seq + 1);

    if (rc != WKIM_OK || !is_repeated)
        return rc;
    i->fresh = false;
    return import_lanes_flush(&i->lanes);
}

int import_is_ahead(const struct importing *i, const struct wk_item *item)
{
    uint64_t last = 0;
    const int rc = i->node && !i->fresh ? import_stored_last(i->node, item, &last) : WKIM_OK;

    return rc == WKIM_OK ? last && last >= import_seen_last(&i->seen, import_hash(item)) : rc;
}

/* 1: the node has a chat with this id.  If it may be what an interrupted run has stored, its first
 * message decides instead. */
static int import_is_taken(const struct importing *i, const struct wk_item *log)
{
    if (!i->log_have)
        return import_has_channel(i->node, log);
    return !i->resumed || i->log_have > log->last_seq;
}

static int import_log(struct importing *i, const struct wk_item *item)
{
    int rc = i->bundles ? import_note_log(i, item) : WKIM_OK;

    i->in_log = true;
    i->log_type = item->channel_type;
    i->log_last = item->last_seq;
    i->log_have = 0;
    wk_buf_clear(&i->log_id);
    wk_buf_bytes(&i->log_id, item->channel_id.p, item->channel_id.n);
    if (rc == WKIM_OK && i->node && !i->fresh)
        rc = import_stored_last(i->node, item, &i->log_have);
    /* Messages can only be appended: a gap could never be filled. */
    if (rc == WKIM_OK && i->node && !i->fresh && item->after_seq > i->log_have)
        return import_fork(i, item, "messages before these are missing here: import them, then "
                                    "this bundle again");
    if (rc == WKIM_OK && i->node && !i->fresh && i->only_adds)
        rc = import_is_taken(i, item);
    if (rc > 0)
        return import_fork(i, item, "conflict: a chat with this id exists here, and stays");
    /* A floor would hide the messages that the node has. */
    if (rc == WKIM_OK && item->first_seq > 1 && i->log_have == 0)
        rc = import_range(i, item, item->first_seq - 1, item->first_seq);
    return i->log_id.oom ? WKIM_ENOMEM : rc;
}

/* Version 2 notes as read to 2^64 - 1 what was never written to. */
static int import_cut_position(struct importing *i, const struct wk_item *item, uint64_t *seq)
{
    if (*seq <= INT64_MAX)
        return WKIM_OK;
    *seq = 0;
    int rc = i->node ? import_lanes_flush(&i->lanes) : WKIM_OK;
    if (rc == WKIM_OK && i->node)
        rc = import_stored_last(i->node, item, seq);
    return rc;
}

static int import_conversation(struct importing *i, const struct wk_item *item)
{
    uint64_t read = item->read_seq, deleted = item->deleted_seq;

    int rc = import_cut_position(i, item, &read);
    if (rc == WKIM_OK)
        rc = import_cut_position(i, item, &deleted);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&i->row, item->uid);
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    wk_buf_u8(&i->row, item->command);
    const bool hidden = item->hidden || (deleted > 0 && !item->shown);
    wk_buf_u8(&i->row, (uint8_t)((hidden ? 1 : 0) | (item->activated ? 2 : 0)));
    wk_buf_u64(&i->row, read);
    wk_buf_u64(&i->row, deleted);
    wk_buf_u64(&i->row, item->join_seq);
    wk_buf_u64(&i->row, item->unread_shift);
    import_times(i, item);
    if (import_has_settings(item)) {
        const struct im_conv_settings settings = { .mute_until = (uint64_t)item->mute_until,
                                                   .pinned = item->pinned, .extra = item->extra };
        wk_buf_u64(&i->row, item->state_ms ? item->state_ms : i->now_ms);
        im_conv_settings_encode(&i->row, &settings);
    }
    return import_put(i, item, IM_IMPORT_CONVERSATION);
}

static int import_system_uid(struct importing *i, const struct wk_item *item)
{
    wk_buf_u8(&i->row, 1);
    wk_buf_str(&i->row, item->uid);
    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_send(&i->lanes, 0, IM_SYSTEM_CHANGE, wk_buf_slice(&i->row));
}

static int import_plugin_user(struct importing *i, const struct wk_item *item)
{
    if (item->plugin_no.n > WK_PLUGIN_NO_BYTES_MAX)
        return import_leave_out(i, item, "the name of the plugin is too long");
    wk_buf_str(&i->row, item->uid);
    wk_buf_u8(&i->row, IM_PLUGIN_ADD);
    wk_buf_str(&i->row, item->plugin_no);
    wk_buf_u64(&i->row, item->created_ms);
    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_send(&i->lanes, import_slot(i->node, item),
                                         IM_PLUGIN_BIND, wk_buf_slice(&i->row));
}

static int import_event(struct importing *i, const struct wk_item *item)
{
    const int rc = import_event_encode(&i->row, item);
    if (rc == WKIM_EPROTO)
        return import_leave_out(i, item, "the event makes no sense");
    return rc != WKIM_OK ? rc : import_put(i, item, IM_IMPORT_EVENT);
}

static int import_user(struct importing *i, const struct wk_item *item)
{
    (void)i;
    (void)item; /* who has no device and no conversation leaves no trace here */
    return WKIM_OK;
}

static int import_orphan(struct importing *i, const struct wk_item *item)
{
    return import_leave_out(i, item, "another message has its place: the node that had this one "
                                     "was cut off from the others");
}

static int import_plugin(struct importing *i, const struct wk_item *item)
{
    return import_leave_out(i, item, "plugins are configured anew");
}

/* Limits of retention from elsewhere would remove messages that the node has. */
static int import_state(struct importing *i, const struct wk_item *item)
{
    const int risk = i->node && !i->fresh && !i->opt->fresh ? import_limits_cut(i->node, item) : 0;
    const int rc = risk > 0 ? import_leave_out(i, item, "conflict: the channel is in use here, "
                                                        "and keeps its own limits of retention")
                            : risk;

    if (rc != WKIM_OK)
        return rc;
    wk_buf_clear(&i->row);
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    wk_buf_u8(&i->row, item->conversations);
    wk_buf_u8(&i->row, risk ? 0 : item->keep_set);
    wk_buf_u64(&i->row, item->keep_age_s);
    wk_buf_u64(&i->row, item->keep_messages);
    wk_buf_u64(&i->row, item->keep_bytes);
    wk_buf_u64(&i->row, item->members_version);
    wk_buf_u64(&i->row, item->subscribers);
    if (item->first_hidden_to || item->second_hidden_to) {
        wk_buf_u8(&i->row, item->renewed);
        wk_buf_u64(&i->row, item->first_hidden_to);
        wk_buf_u64(&i->row, item->second_hidden_to);
    } else if (item->renewed) {
        wk_buf_u8(&i->row, 1);
    }
    return import_put(i, item, IM_IMPORT_STATE);
}

static int import_number(struct importing *i, const struct wk_item *item)
{
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    if (item->kind == WK_ITEM_SENT)
        wk_buf_str(&i->row, item->uid);
    wk_buf_u64(&i->row, item->seq);
    if (item->kind == WK_ITEM_SENT && item->flags & WKIM_FLAG_KEEP_UNREAD)
        wk_buf_u8(&i->row, 1);
    return import_put(i, item, item->kind == WK_ITEM_SENT ? IM_IMPORT_SENT : IM_IMPORT_HOLE);
}

static int import_any(void *arg, uint64_t seq, wkim_slice record)
{
    (void)arg, (void)seq, (void)record;
    return 1;
}

static int import_skipped(struct importing *i, const struct wk_item *item)
{
    if (!item->skipped || item->skipped > IM_SKIP_MAX || item->seq > INT64_MAX)
        return import_leave_out(i, item, "its seq or count is out of range");
    int rc = WKIM_OK;
    if (i->node && item->seq && !i->fresh)
        rc = wk_message_scan(i->node->store, import_slot(i->node, item),
                             &(struct wk_channel_key){ item->channel_type, item->channel_id },
                             item->seq, item->seq + item->skipped - 1, false, import_any, NULL);
    if (rc != WKIM_OK)
        return rc < 0 ? rc : import_leave_out(i, item, "conflict: messages here have its numbers");
    wk_buf_u64(&i->row, item->seq);
    wk_buf_u64(&i->row, item->skipped);
    im_channel_key_encode(&i->row, item->channel_type, item->channel_id);
    if (item->seq || i->row.oom)
        return import_put(i, item, IM_IMPORT_SKIPPED);
    for (uint32_t slot = 0; rc == WKIM_OK && slot < i->lanes.n; slot++)
        rc = import_lane_put(&i->lanes, slot, IM_IMPORT_SKIPPED, wk_buf_slice(&i->row));
    return rc;
}

static int import_event_row(struct importing *i, const struct wk_item *item)
{
    const uint8_t table = item->kind == WK_ITEM_EVENT_DELTA ? IM_TABLE_CHUNK : IM_TABLE_LANE;

    if (!im_row_has_form(table, WK_LIT(""), item->value))
        return import_leave_out(i, item, "its value does not decode");
    wk_buf_clear(&i->text);
    import_event_key(&i->text, item);
    wk_buf_str(&i->row, wk_buf_slice(&i->text));
    wk_buf_str(&i->row, item->value);
    i->row.oom |= i->text.oom;
    if (item->kind == WK_ITEM_EVENT_DELTA)
        return import_put(i, item, IM_IMPORT_CHUNKS);
    wk_buf_u64(&i->row, 0); /* no deltas are deleted */
    wk_buf_u64(&i->row, 0);
    return import_put(i, item, IM_IMPORT_EVENT);
}

static int import_user_row(struct importing *i, const struct wk_item *item)
{
    const bool handed = item->kind == WK_ITEM_COMMANDS_HANDED;

    if (!im_row_has_form(handed ? IM_TABLE_HANDED : IM_TABLE_LEFT, item->uid, item->value))
        return import_leave_out(i, item, "its value does not decode");
    wk_buf_str(&i->row, item->uid);
    wk_buf_bytes(&i->row, item->value.p, item->value.n);
    return import_put(i, item, handed ? IM_IMPORT_HANDED : IM_IMPORT_LEFT);
}

/* A node with data may have issued the bundle's version for another value, so it issues anew. */
static int import_record(struct importing *i, const struct wk_item *item)
{
    const struct im_record_write w = { .mode = i->fresh ? IM_RECORD_KEEP_VERSION : IM_RECORD_ALWAYS,
                                       .record = import_record_of(item) };

    im_record_write_encode(&i->row, &w);
    return import_put(i, item, IM_IMPORT_RECORD);
}

static int import_push_device(struct importing *i, const struct wk_item *item)
{
    const bool keeps_maker = i->node && wkim_node_level(i->node) >= WK_LEVEL_10 &&
                             item->made_by.n <= WKIM_DEVICE_ID_BYTES_MAX;
    const struct im_registration d = { .registered_ms = item->created_ms,
                                       .made_by = keeps_maker ? item->made_by : WK_LIT(""),
                                       IM_PUSH_MEMBERS_OF(*item) };
    const char *problem = im_registration_problem(&d);

    if (problem)
        return import_leave_out(i, item, problem);
    im_registration_encode(&i->row, &d);
    return import_put(i, item, IM_IMPORT_PUSH_DEVICE);
}

static int import_profile(struct importing *i, const struct wk_item *item)
{
    const struct im_profile_change change = {
        .key = { item->channel_type, item->channel_id }, .how = IM_PROFILE_REPLACE,
        .holds_ms = i->node ? im_profile_holds_ms(i->node->im, item->avatar) : 0,
        .to = { .flags = item->flags, .token_ms = item->updated_ms, .name = item->name,
                .avatar = item->avatar, .extra = item->extra }
    };
    const char *problem = im_profile_row_problem(&change.to);

    if (problem)
        return import_leave_out(i, item, problem);
    im_profile_change_encode(&i->row, &change);
    return import_put(i, item, IM_IMPORT_PROFILE);
}

static int import_reported(struct importing *i, const struct wk_item *item)
{
    const struct wk_record message = { .from_uid = item->from_uid, .payload = item->payload,
                                       .file_ids = item->file_ids };
    struct wk_buf files = WK_BUF_INIT;

    if (i->node && wkim_node_level(i->node) >= WK_LEVEL_10)
        im_files_of_report(&files, &(struct wk_channel_key){ item->channel_type, item->channel_id },
                           &message);
    const struct im_reported r = { .key = { item->channel_type, item->channel_id },
                                   .files = wk_buf_slice(&files),
                                   .reporter = item->uid, .reason = item->reason,
                                   .reported_ms = item->created_ms,
                                   .message_id = (uint64_t)item->message_id, .seq = item->seq,
                                   .version = item->version, .from_uid = item->from_uid,
                                   .timestamp_ms = item->timestamp_ms,
                                   .stream_data = item->stream_data,
                                   .truncated = item->truncated, .payload = item->payload };

    im_report_put_encode(&i->row, &(struct im_report_put){ .notify = false });
    im_reported_encode(&i->row, &r);
    i->row.oom |= files.oom;
    wk_buf_fini(&files);
    if (!im_profile_is_text(r.reason) || r.payload.n > IM_REPORT_PAYLOAD_MAX ||
        r.stream_data.n > IM_REPORT_PAYLOAD_MAX)
        return import_leave_out(i, item, "its reason is invalid, or its payload too long");
    return i->row.oom ? WKIM_ENOMEM
                      : import_lane_send(&i->lanes, IM_REPORT_SLOT, IM_REPORT_PUT,
                                         wk_buf_slice(&i->row));
}

static int import_erasure(struct importing *i, const struct wk_item *item)
{
    if (wkim_uid_check(item->uid) != WKIM_ID_FINE)
        return import_leave_out(i, item, "no user can have this uid");
    wk_buf_str(&i->erasures, item->uid);
    return i->erasures.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* From the beginning, because the slots here may be others. */
int import_start_erasures(struct importing *i)
{
    struct wk_cursor uids = wk_cursor(wk_buf_slice(&i->erasures));
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&uids)) {
        wk_buf_clear(&i->row);
        wk_buf_str(&i->row, wk_cursor_str(&uids));
        wk_buf_u8(&i->row, true);
        im_erasure_encode(&i->row, &(struct im_erasure){ .started_ms = wk_wall_ms() });
        rc = i->row.oom ? WKIM_ENOMEM
                        : import_lane_send(&i->lanes, IM_ERASURE_SLOT, IM_ERASURE_PUT,
                                           wk_buf_slice(&i->row));
    }
    return rc;
}

/* ---- any record ------------------------------------------------------------------------------ */

void import_count(wkim_import_counts *c, uint8_t kind)
{
    switch (kind) {
    case WK_ITEM_USER: c->users++; break;
    case WK_ITEM_DEVICE: c->devices++; break;
    case WK_ITEM_CHANNEL: c->channels++; break;
    case WK_ITEM_MEMBER: c->members++; break;
    case WK_ITEM_LOG: c->logs++; break;
    case WK_ITEM_MESSAGE: c->messages++; break;
    case WK_ITEM_CONVERSATION: c->conversations++; break;
    case WK_ITEM_EVENT:
    case WK_ITEM_EVENT_STATE: c->events++; break;
    default: c->others++; break;
    }
}

static const struct {
    int (*write)(struct importing *i, const struct wk_item *item);
    bool of_history;
} kinds[WK_ITEM_KINDS] = {
#define ITEM(kind, fn) [WK_ITEM_##kind] = { fn, false },
#define HISTORY(kind, fn) [WK_ITEM_##kind] = { fn, true },
#define RULES(table, export, import, erasure, deletion, feed, end) COLUMN import
#include "im/tables.def"
};

int import_write(struct importing *i, const struct wk_item *item)
{
    wk_buf_clear(&i->row);
    return kinds[item->kind].write(i, item);
}

/* Returns why the record of a thread is left out, or NULL. */
static const char *import_note_thread(struct importing *i, const struct wk_item *item)
{
    if (!wk_is_thread(item->channel_type, item->channel_id))
        return NULL;
    if (i->node && wkim_node_level(i->node) < WK_LEVEL_10)
        return "a thread of type 13 needs `wkim-server upgrade`";
    switch (item->kind) {
    case WK_ITEM_CHANNEL:
    case WK_ITEM_CHANNEL_STATE:
    case WK_ITEM_MEMBER:
    case WK_ITEM_CONVERSATION: return "a thread has no members, settings or conversation";
    case WK_ITEM_LOG:
        wk_buf_str(&i->threads, item->channel_id);
        return NULL;
    default: return NULL;
    }
}

int import_item(struct importing *i, const struct wk_item *item)
{
    const char *why = import_judge(item);
    int rc = item->kind == WK_ITEM_MESSAGE ? WKIM_OK : import_end_log(i);

    import_count(&i->counts, item->kind);
    if (rc == WKIM_OK && !why)
        rc = import_require_agents(i, item);
    if (!why && (kinds[item->kind].of_history || i->only_adds) && import_is_forked(i, item))
        why = "conflict: its channel has another history here";
    if (!why)
        why = import_note_thread(i, item);
    if (rc != WKIM_OK || why)
        return rc != WKIM_OK ? rc : import_leave_out(i, item, why);
    if (i->node && !i->fresh && item->kind != WK_ITEM_MESSAGE)
        rc = import_compare(i->node, item);
    if (rc == IMPORT_OTHER && item->kind == WK_ITEM_SENT) /* a later message of the sender */
        return WKIM_OK;
    if (rc == IMPORT_SAME && (item->kind == WK_ITEM_RECORD || item->kind == WK_ITEM_PUSH_DEVICE))
        return WKIM_OK; /* it keeps its version */
    if (rc > IMPORT_ABSENT && item->kind == WK_ITEM_DELETED)
        return import_leave_out(i, item, "conflict: the message with this number stays here");
    if (rc == IMPORT_OTHER && i->only_adds)
        return import_leave_out(i, item, "conflict: the values here stay");
    if (rc == IMPORT_OTHER) {
        i->counts.replaced++;
        rc = import_report(i, item, "conflict: it replaced other values");
    }
    return rc < 0 ? rc : import_write(i, item);
}
