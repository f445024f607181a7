/* Rows that come from elsewhere: messages keep their numbers, ids and times, positions stay. */
#include "im/import/import.h"
#include <wkim/channel.h>
#include "im/agent_requests.h"
#include "im/changes.h"
#include "im/channel/bounds.h"
#include "im/channel/channel.h"
#include "im/channel/readers.h"
#include "im/channel/due.h"
#include "im/channel/gaps.h"
#include "im/channel/limits.h"
#include "im/channel/mention.h"
#include "im/channel/sent.h"
#include "im/channel/thread.h"
#include "im/channel/mutes.h"
#include "im/channel/sleepers.h"
#include "im/channel/summary.h"
#include "im/channel/thread_channels.h"
#include "im/channel/waking.h"
#include "im/command/command.h"
#include "im/conversation/conversation.h"
#include "im/conversation/state.h"
#include "im/event/event.h"
#include "im/message/message.h"
#include "im/profile.h"
#include "im/records/records.h"
#include "im/push_requests.h"
#include "im/push_store.h"
#include "im/skipped.h"
#include "im/update/update.h"
#include "im/user/devices.h"
#include "im/user/user.h"

struct import {
    struct im_slot *is;
    struct wk_txn *txn;
    uint8_t what;
    struct wk_cursor row;
    struct im_push_store *registry;
};

static int import_channel_of(struct import *i, struct im_channel **out)
{
    struct wk_channel_key key;

    im_channel_key_decode(&i->row, &key);
    const int rc = i->row.bad ? WKIM_EPROTO : im_channel_get(i->is, key.type, key.id, out);
    if (rc == WKIM_OK)
        im_sleepers_wake(i->is, i->txn, *out, 0);
    return rc;
}

static int import_message(struct import *i)
{
    const wkim_slice bytes = wk_cursor_rest(&i->row);
    wkim_channel_id id;
    struct im_channel *ch;
    struct wk_record r;

    if (wk_record_decode(&r, bytes) != WKIM_OK)
        return WKIM_EPROTO;
    wkim_channel_id_read(&id, r.channel_type, r.channel_id);
    if (!wk_channel_id_fits(&id) || r.from_uid.n > WK_UID_BYTES_MAX || r.message_seq > INT64_MAX)
        return WKIM_EPROTO;
    const int rc = im_channel_get(i->is, r.channel_type, r.channel_id, &ch);
    if (rc != WKIM_OK || r.message_seq <= ch->last_seq)
        return rc;
    return im_message_put(i->is, i->txn, ch, &r, bytes, IM_FROM_IMPORT);
}

/* Replicas may or may not have the channel's fingerprints in memory, so all read them again. */
static int import_fill(struct import *i, struct im_channel *ch, const struct wk_record *r,
                       wkim_slice bytes)
{
    const struct wk_channel_key key = im_channel_key(ch);

    wk_message_put(i->txn, wk_slot_id(i->is->slot), &key, r->message_seq, bytes);
    IM_CHANGED(i->is, i->txn, .kind = IM_CHANGE_MESSAGE, .channel = key, .seq = r->message_seq);
    im_messages_altered(i->is);
    im_summary_drop(i->is, &key);
    im_sleepers_wake(i->is, i->txn, ch, 0);
    im_due_mark(i->is, i->txn, ch);
    i->is->restored.changed = true;
    wk_slot_end_round(i->is->slot);
    int rc = r->expire_s ? im_expiry_put(i->is, i->txn, r) : WKIM_OK;
    if (rc == WKIM_OK)
        rc = im_mentions_put(i->is, i->txn, ch, r);
    if (rc == WKIM_OK)
        rc = im_files_replace(i->is, i->txn, ch, r, IM_FROM_RECOVERY);
    return rc == WKIM_OK ? im_replies_put(i->is, i->txn, ch, r) : rc;
}

static int import_recovered(struct import *i)
{
    const uint8_t how = wk_cursor_u8(&i->row);
    const wkim_slice bytes = wk_cursor_rest(&i->row);
    wkim_channel_id id;
    struct im_channel *ch;
    struct wk_record r;

    if (i->row.bad || how > IM_RECOVERED_APPEND || wk_record_decode(&r, bytes) != WKIM_OK)
        return WKIM_EPROTO;
    wkim_channel_id_read(&id, r.channel_type, r.channel_id);
    if (!wk_channel_id_fits(&id) || r.from_uid.n > WK_UID_BYTES_MAX || !r.message_seq ||
        r.message_seq > INT64_MAX)
        return WKIM_EPROTO;
    int rc = im_channel_get(i->is, r.channel_type, r.channel_id, &ch);
    if (rc != WKIM_OK || ch->row.disband || r.message_seq < ch->row.retained_from)
        return rc;
    if (r.message_seq > ch->last_seq)
        return im_message_put(i->is, i->txn, ch, &r, bytes, IM_FROM_RECOVERY);
    if (how != IM_RECOVERED_APPEND)
        return how == IM_RECOVERED_FILL ? import_fill(i, ch, &r, bytes) : WKIM_OK;
    struct wk_buf renumbered = WK_BUF_INIT;
    r.message_seq = ch->last_seq + 1;
    wk_record_encode(&renumbered, &r);
    rc = renumbered.oom ? WKIM_ENOMEM
                        : im_message_put(i->is, i->txn, ch, &r, wk_buf_slice(&renumbered),
                                         IM_FROM_RECOVERY);
    wk_buf_fini(&renumbered);
    return rc;
}

/* The pair has the conversations that come with it: its next message makes none. */
static int import_log(struct import *i)
{
    struct im_channel *ch;
    const int rc = import_channel_of(i, &ch);
    const uint64_t last = wk_cursor_u64(&i->row), first = wk_cursor_u64(&i->row);

    if (rc != WKIM_OK || i->row.bad || last > INT64_MAX || first > last + 1)
        return rc != WKIM_OK ? rc : WKIM_EPROTO;
    const struct wk_channel_key key = im_channel_key(ch);
    const wkim_channel_id id = im_key_id(&key);
    if (last > ch->last_seq)
        ch->last_seq = last;
    ch->row.last_seq_floor = ch->last_seq;
    if (first > 1 && first > ch->row.retained_from) {
        ch->row.retained_from = first;
        ch->row.erased_to = first - 1;
    }
    ch->row.conversations |= i->what == IM_IMPORT_LOG && id.n_uids && !id.command;
    im_channel_save(i->is, i->txn, ch);
    return WKIM_OK;
}

/* Reads what im_agent_policy_import has written behind the send bans. */
static void import_policy(struct import *i, struct wk_row_channel *row)
{
    struct im_agent_policy policy;

    (void)wk_cursor_bytes(&i->row, sizeof(uint8_t) + sizeof(uint32_t));
    if (im_agent_policy_next(&policy, &i->row) && policy.max_agent_turns <= IM_TURNS_MAX &&
        policy.max_hop_depth <= IM_TURNS_MAX) {
        row->agent_group = true;
        row->max_agent_turns = policy.max_agent_turns;
        row->max_hop_depth = policy.max_hop_depth;
        row->policy_changes = policy.changes;
    }
    row->large &= !row->agent_group;
}

static int import_channel(struct import *i)
{
    struct im_channel *ch;
    const int rc = import_channel_of(i, &ch);
    const uint64_t flags = wk_cursor_u64(&i->row);
    const uint64_t created_ms = wk_cursor_u64(&i->row), updated_ms = wk_cursor_u64(&i->row);

    if (rc != WKIM_OK || i->row.bad)
        return rc != WKIM_OK ? rc : WKIM_EPROTO;
    im_channel_set_flags(&ch->row, flags);
    if (wk_cursor_left(&i->row)) {
        ch->row.send_ban_direct = wk_cursor_u8(&i->row) && ch->row.send_ban;
        ch->row.send_bans_lifted = wk_cursor_u64(&i->row);
    }
    if (ch->type == WKIM_CHANNEL_LIVE) {
        ch->row.open = wk_cursor_left(&i->row) && wk_cursor_u8(&i->row);
        ch->row.slow_mode_s = wk_cursor_left(&i->row) ? wk_cursor_u32(&i->row) : 0;
    }
    if (ch->type == WKIM_CHANNEL_AGENT_GROUP)
        import_policy(i, &ch->row);
    ch->row.exists |= i->what == IM_IMPORT_CHANNEL;
    ch->row.created_ms = created_ms;
    ch->row.updated_ms = updated_ms;
    im_channel_save(i->is, i->txn, ch);
    return WKIM_OK;
}

static int import_member(struct import *i)
{
    struct im_members *m;
    struct im_channel *ch;
    int rc = import_channel_of(i, &ch);
    const uint8_t list = wk_cursor_u8(&i->row);
    const wkim_slice uid = wk_cursor_str(&i->row);
    struct wk_row_member row = { .created_ms = wk_cursor_u64(&i->row) };

    row.updated_ms = wk_cursor_u64(&i->row);
    row.join_seq = wk_cursor_u64(&i->row);
    const bool has_id = i->what == IM_IMPORT_MEMBER_ID;
    row.id = has_id ? wk_cursor_u64(&i->row) : wk_hash64(uid.p, uid.n, list) >> 1;
    struct im_agent_attributes given = { 0 };
    if (list == WK_LIST_SUBSCRIBER && im_agent_attributes_next(&given, &i->row)) {
        row.attributes = given.attributes & WK_MEMBER_ATTRIBUTES;
        row.attribute_changes = given.changes;
    }
    if (rc != WKIM_OK || i->row.bad || list < WK_LIST_SUBSCRIBER ||
        list > (has_id ? WK_LIST_SOURCE : WK_LIST_DENY) || !wk_uid_fits(uid))
        return rc != WKIM_OK ? rc : WKIM_EPROTO;
    rc = im_channel_list(i->is, ch, list, &m);
    if (rc == WKIM_OK)
        rc = im_members_add(&ch->lists[list], wk_slot_cluster(i->is->slot), uid);
    if (rc < 0)
        return rc;
    if (list == WK_LIST_SUBSCRIBER && im_attributes_note(i->is, ch, uid, row.attributes) < 0)
        return WKIM_ENOMEM;
    const struct wk_channel_key key = im_channel_key(ch);
    wk_member_put(i->txn, wk_slot_id(i->is->slot), &key, list, uid, &row);
    im_readers_forget(ch); /* a row that is replaced may get an earlier position */
    im_readers_note_join(ch, list, uid, row.join_seq);
    IM_CHANGED(i->is, i->txn, .kind = IM_CHANGE_MEMBER, .channel = key, .list = list, .uid = uid);
    if (rc == 0) /* it was there: its times are new */
        return WKIM_OK;
    im_list_count(&ch->row, list, ch->lists[list]->n);
    ch->row.members_version++;
    im_channel_save(i->is, i->txn, ch);
    const struct im_roles_edit e = { .is = i->is, .txn = i->txn, .ch = ch };
    struct wk_buf uids = WK_BUF_INIT;
    wk_buf_str(&uids, uid);
    const wkim_slice changed = wk_buf_slice(&uids);
    rc = uids.oom ? WKIM_ENOMEM : im_roles_settle(&e, &changed);
    wk_buf_fini(&uids);
    return rc < 0 ? rc : WKIM_OK;
}

/* A row that a repair had set aside must not undo a change since the sender's look. */
static int import_if_unchanged(struct import *i)
{
    struct im_channel *ch;
    const int rc = import_channel_of(i, &ch);
    const uint64_t updated_ms = wk_cursor_u64(&i->row);

    i->what = wk_cursor_u8(&i->row);
    if (rc != WKIM_OK || ch->row.updated_ms != updated_ms)
        return rc;
    if (i->what == IM_IMPORT_MEMBER_ID)
        return import_member(i);
    return i->what == IM_IMPORT_CHANNEL ? import_channel(i) : WKIM_EPROTO;
}

/* An older copy of the same invitation must not admit those who have been removed since. */
static wkim_slice import_later_invite(wkim_slice here, wkim_slice imported)
{
    const struct im_invite a = im_invite_at(here, 0), b = im_invite_at(imported, 0);

    return wk_slice_eq(a.code, b.code) && a.removed.n > b.removed.n ? here : imported;
}

/* A group that has an owner here keeps one, also if the row names none. */
static int import_group(struct import *i)
{
    struct im_roles_edit e = { .is = i->is, .txn = i->txn };
    int rc = import_channel_of(i, &e.ch);
    const wkim_slice row = wk_cursor_rest(&i->row);

    if (rc != WKIM_OK || !im_roles_valid(e.ch->type, row))
        return rc != WKIM_OK ? rc : WKIM_EPROTO;
    const struct im_roles here = im_roles_of(e.ch);
    struct im_roles roles = im_roles_from(row);
    if (roles.part >= IM_ROLES_FIRST_BUCKET)
        return im_mutes_import(&e, roles);
    roles.owned |= here.owned;
    roles.invite = import_later_invite(here.invite, roles.invite);
    roles.part = here.part > roles.part ? here.part : roles.part;
    const wkim_slice kept_owner = im_roles_owner(roles).n ? WK_LIT("") : im_roles_owner(here);
    rc = im_roles_store(&e, roles, im_roles_find(here, kept_owner));
    if (rc == WKIM_OK)
        rc = im_roles_settle(&e, NULL);
    return rc < 0 ? rc : WKIM_OK;
}

static int import_device(struct import *i)
{
    const wkim_slice uid = wk_cursor_str(&i->row);
    struct wk_row_device row = { .flag = wk_cursor_u8(&i->row) };

    row.level = wk_cursor_u8(&i->row);
    row.token = wk_cursor_str(&i->row);
    row.created_ms = wk_cursor_u64(&i->row);
    row.updated_ms = wk_cursor_u64(&i->row);
    row.expires_ms = wk_cursor_left(&i->row) ? wk_cursor_u64(&i->row) : 0;
    if (i->row.bad || !wk_uid_fits(uid))
        return WKIM_EPROTO;
    return im_device_put(i->is, i->txn, uid, &row);
}

static int import_own_device(struct import *i)
{
    return im_device_import(i->registry, wk_cursor_rest(&i->row));
}

static int import_revocation(struct import *i)
{
    const wkim_slice uid = wk_cursor_str(&i->row);
    const int flag = (int)wk_cursor_u32(&i->row);
    const uint64_t ms = wk_cursor_u64(&i->row);

    if (i->row.bad || !wk_uid_fits(uid) || flag < -1 || flag > UINT8_MAX)
        return WKIM_EPROTO;
    return im_revocation_put(i->is, i->txn, uid, flag, ms);
}

static int import_conversation(struct import *i)
{
    const wkim_slice uid = wk_cursor_str(&i->row);
    struct wk_channel_key key;

    im_channel_key_decode(&i->row, &key);
    struct wk_row_conversation row = { .kind = wk_cursor_u8(&i->row) };
    const uint8_t bits = wk_cursor_u8(&i->row);
    row.deleted = bits & 1;
    row.activated = bits & 2;
    row.read_seq = wk_cursor_u64(&i->row);
    row.deleted_seq = wk_cursor_u64(&i->row);
    row.join_seq = wk_cursor_u64(&i->row);
    row.unread_shift = (int64_t)wk_cursor_u64(&i->row);
    row.created_ms = wk_cursor_u64(&i->row);
    row.updated_ms = wk_cursor_u64(&i->row);
    struct im_conv_settings settings = { .pinned = false };
    if (wk_cursor_left(&i->row)) {
        row.state_ms = wk_cursor_u64(&i->row);
        i->row.bad |= !im_conv_settings_take(&settings, &i->row) || !row.state_ms;
    }
    if (i->row.bad || !wk_uid_fits(uid))
        return WKIM_EPROTO;
    row.mute_until = (int64_t)settings.mute_until;
    row.pinned = settings.pinned;
    row.has_extra = settings.extra.n && !im_key_id(&key).command;
    if (row.has_extra)
        im_conv_extra_put(i->is, i->txn, uid, &key, settings.extra);
    return im_conv_put(i->is, i->txn, uid, &key, &row);
}

static int import_state(struct import *i)
{
    struct im_channel *ch;
    const int rc = import_channel_of(i, &ch);
    const bool conversations = wk_cursor_u8(&i->row);
    struct wk_keep keep = { .set = wk_cursor_u8(&i->row) };

    keep.age_s = wk_cursor_u64(&i->row);
    keep.messages = wk_cursor_u64(&i->row);
    keep.bytes = wk_cursor_u64(&i->row);
    const uint64_t version = wk_cursor_u64(&i->row), subscribers = wk_cursor_u64(&i->row);
    if (rc != WKIM_OK || i->row.bad)
        return rc != WKIM_OK ? rc : WKIM_EPROTO;
    ch->row.conversations |= conversations;
    ch->row.renewed |= wk_cursor_left(&i->row) && wk_cursor_u8(&i->row);
    for (int side = 0; side < 2 && wk_cursor_left(&i->row); side++) {
        const uint64_t hidden_to = wk_cursor_u64(&i->row);

        if (hidden_to > ch->row.hidden_to[side])
            ch->row.hidden_to[side] = hidden_to;
    }
    if (keep.set) {
        im_limits_note(i->is, &ch->row.keep, &keep);
        ch->row.keep = keep;
        im_due_mark_dependents(i->is, i->txn, ch);
    }
    /* With subscribers of its own the list is another one than its command channel has seen. */
    ch->row.members_version = version + (ch->row.n_subscribers != subscribers);
    im_channel_save(i->is, i->txn, ch);
    return WKIM_OK;
}

static int import_hole(struct import *i)
{
    struct wk_buf b = WK_BUF_INIT;
    struct im_channel *ch;
    const int rc = import_channel_of(i, &ch);
    const uint64_t seq = wk_cursor_u64(&i->row);

    if (rc != WKIM_OK || i->row.bad)
        return rc != WKIM_OK ? rc : WKIM_EPROTO;
    if (seq == 0 || seq < ch->row.retained_from || seq > ch->last_seq)
        return WKIM_OK;
    const struct wk_channel_key key = im_channel_key(ch);
    im_gaps_note_hole(i->is, &key, seq);
    im_hole_key(&b, &key, seq);
    const bool oom = b.oom;
    if (!oom)
        wk_row_put(i->txn, wk_slot_id(i->is->slot), IM_TABLE_HOLE, wk_buf_slice(&b),
                   wk_slice(NULL, 0));
    wk_buf_fini(&b);
    if (seq > ch->row.holed_to)
        ch->row.holed_to = seq;
    im_channel_save(i->is, i->txn, ch);
    return oom ? WKIM_ENOMEM : WKIM_OK;
}

static int import_skipped(struct import *i)
{
    const uint64_t first = wk_cursor_u64(&i->row), count = wk_cursor_u64(&i->row);
    struct im_restore_state s = i->is->restored.state;
    struct im_channel *ch;

    if (i->row.bad || !count || count > IM_SKIP_MAX || first > INT64_MAX)
        return WKIM_EPROTO;
    if (count > s.skip) {
        s.skip = count;
        im_restored_save(i->is, i->txn, &s);
    }
    const int rc = first ? import_channel_of(i, &ch) : WKIM_OK;
    if (rc != WKIM_OK || !first || first + count > ch->last_seq)
        return rc;
    const struct wk_channel_key key = im_channel_key(ch);
    im_summary_drop(i->is, &key);
    return im_skip_add(i->is, i->txn, ch, (struct im_skip){ first, first + count - 1 });
}

static int import_sent(struct import *i)
{
    struct wk_channel_key key;

    im_channel_key_decode(&i->row, &key);
    const wkim_slice uid = wk_cursor_str(&i->row);
    const uint64_t seq = wk_cursor_u64(&i->row);
    if (i->row.bad || !wk_uid_fits(uid))
        return WKIM_EPROTO;
    im_summary_drop(i->is, &key);
    return im_sent_import(i->is, i->txn, &key, uid, seq, wk_cursor_left(&i->row) != 0);
}

/* The request of another command, here so that many share one entry of the log. */
static int import_request(struct import *i)
{
    const struct im_command cmd = { .in = wk_cursor_rest(&i->row) };

    return i->what == IM_IMPORT_EVENT    ? im_event_put_apply(i->is, i->txn, &cmd)
           : i->what == IM_IMPORT_CHUNKS ? im_event_chunks_apply(i->is, i->txn, &cmd)
                                         : im_cmd_handed_apply(i->is, i->txn, &cmd);
}

static int import_left(struct import *i)
{
    const wkim_slice uid = wk_cursor_str(&i->row), row = wk_cursor_rest(&i->row);

    if (i->row.bad || !wk_uid_fits(uid) || row.n == 0)
        return WKIM_EPROTO;
    wk_row_put(i->txn, wk_slot_id(i->is->slot), IM_TABLE_LEFT, uid, row);
    return im_round_put(i->is, IM_ROUND_LEFT, uid, row);
}

static int import_record(struct import *i)
{
    const struct im_command cmd = { .op = IM_RECORD_PUT, .in = wk_cursor_rest(&i->row) };

    return im_record_write_apply(i->is, i->txn, &cmd);
}

static int import_update(struct import *i)
{
    const struct im_command cmd = { .op = i->what == IM_IMPORT_REACTION  ? IM_REACT
                                          : i->what == IM_IMPORT_RECEIPT ? IM_READ_MARK
                                          : i->what == IM_IMPORT_PIN     ? IM_PIN
                                                                         : IM_IMPORT,
                                    .in = wk_cursor_rest(&i->row) };

    return im_update_apply(i->is, i->txn, &cmd);
}

static int import_profile(struct import *i)
{
    struct im_profile_change change;

    if (!im_profile_change_take(&change, &i->row) || change.how != IM_PROFILE_REPLACE)
        return WKIM_EPROTO;
    const int rc = im_profile_put(i->is, i->txn, &change);
    return rc < 0 ? rc : WKIM_OK;
}

/* An old bundle must not bring back the registration of a device that was signed out since. */
static int import_push_device(struct import *i)
{
    const wkim_slice row = wk_cursor_rest(&i->row);
    struct wk_buf devices = WK_BUF_INIT;
    struct wk_cursor c = wk_cursor(row);
    struct im_registration d;

    if (!im_registration_next(&d, &c))
        return WKIM_EPROTO;
    const int rc = im_row_get(i->is, IM_TABLE_DEVICES, d.uid, &devices);
    const wkim_slice id = d.made_by.n ? d.made_by : im_device_of(d.device_id);
    const uint64_t revoked_ms =
        im_device_facts_of(wk_buf_slice(&devices), d.device_flag, id).revoked_ms;

    wk_buf_fini(&devices);
    if (rc != WKIM_OK || (revoked_ms && d.registered_ms <= revoked_ms))
        return rc;
    return im_push_store_add(i->registry, row);
}

static int import_file(struct import *i)
{
    const struct im_command cmd = { .op = IM_FILE_ADD, .in = wk_cursor_rest(&i->row) };

    return im_file_add_apply(i->is, i->txn, &cmd);
}

static int import_thread(struct import *i)
{
    struct im_channel *ch;
    int rc = import_channel_of(i, &ch);
    const uint64_t root_seq = wk_cursor_u64(&i->row);

    if (rc == WKIM_OK)
        rc = i->row.bad ? WKIM_EPROTO : im_thread_link(i->is, i->txn, ch, root_seq);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int import_epoch(struct import *i)
{
    const uint64_t epoch = wk_cursor_u64(&i->row);

    if (i->row.bad || epoch > INT64_MAX)
        return WKIM_EPROTO;
    im_epoch_put_imported(i->txn, wk_slot_id(i->is->slot), epoch);
    im_summaries_reset(i->is); /* The accounts' indexes count no longer (conversation/index.h). */
    return WKIM_OK;
}

enum wk_call_result im_import_handle(struct im_slot *is, struct wk_call *c)
{
    im_mentions_expect(is, wk_blob_slice(c->in));
    im_replies_expect(is, wk_blob_slice(c->in));
    return im_propose_handle(is, c);
}

/* What follows a row that makes no sense is left out, too. */
int im_import_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    static int (*const rows[])(struct import *i) = {
        [IM_IMPORT_MESSAGE] = import_message,
        [IM_IMPORT_LOG] = import_log,
        [IM_IMPORT_CHANNEL] = import_channel,
        [IM_IMPORT_MEMBER] = import_member,
        [IM_IMPORT_GROUP] = import_group,
        [IM_IMPORT_DEVICE] = import_device,
        [IM_IMPORT_CONVERSATION] = import_conversation,
        [IM_IMPORT_RANGE] = import_log,
        [IM_IMPORT_FLAGS] = import_channel,
        [IM_IMPORT_MEMBER_ID] = import_member,
        [IM_IMPORT_STATE] = import_state,
        [IM_IMPORT_HOLE] = import_hole,
        [IM_IMPORT_SKIPPED] = import_skipped,
        [IM_IMPORT_SENT] = import_sent,
        [IM_IMPORT_EVENT] = import_request,
        [IM_IMPORT_CHUNKS] = import_request,
        [IM_IMPORT_HANDED] = import_request,
        [IM_IMPORT_LEFT] = import_left,
        [IM_IMPORT_RECORD] = import_record,
        [IM_IMPORT_PROFILE] = import_profile,
        [IM_IMPORT_REVOCATION] = import_revocation,
        [IM_IMPORT_REACTION] = import_update,
        [IM_IMPORT_RECEIPT] = import_update,
        [IM_IMPORT_EDITED] = import_update,
        [IM_IMPORT_PIN] = import_update,
        [IM_IMPORT_PUSH_DEVICE] = import_push_device,
        [IM_IMPORT_OWN_DEVICE] = import_own_device,
        [IM_IMPORT_RECOVERED] = import_recovered,
        [IM_IMPORT_IF_UNCHANGED] = import_if_unchanged,
        [IM_IMPORT_FILE] = import_file,
        [IM_IMPORT_EPOCH] = import_epoch,
        [IM_IMPORT_THREAD] = import_thread,
    };
    struct im_push_store registry = { .is = is, .txn = txn };
    struct wk_cursor c = wk_cursor(cmd->in);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        const uint8_t what = wk_cursor_u8(&c);
        struct import i = { is, txn, what, wk_cursor(wk_cursor_str(&c)), &registry };
        if (c.bad || what >= sizeof(rows) / sizeof(rows[0]) || !rows[what])
            rc = WKIM_EPROTO;
        else
            rc = rows[what](&i);
    }
    return im_push_store_end(&registry, cmd, rc);
}
