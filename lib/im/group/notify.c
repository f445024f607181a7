/* Tells the back-end and the members of a change. */
#include "im/group/internal.h"
#include <inttypes.h>
#include <wkim/channel.h>
#include "im/channel/mutes.h"
#include "im/deliver/deliver.h"
#include "im/deliver/live.h"
#include "im/outbox.h"
#include "im/queue_rows.h"
#include "im/update/update.h"
#include "proto/jsonrpc.h"

#define MEMBERS_BYTES_MAX 4096 /* in a hint */

/* Only the change that sets it names it. */
static void notify_history(struct wk_buf *b, const struct im_group_change *r)
{
    if (r->action == WKIM_GROUP_SETTINGS && r->history)
        wk_buf_printf(b, ",\"history\":\"%s\"",
                      r->history == WKIM_GROUP_HISTORY_ALL ? "all" : "joined");
}

static void notify_json(struct wk_buf *b, const struct im_roles_edit *e,
                        const struct im_group_change *r)
{
    static const char *const actions[] = { "",     "create",   "add",     "remove", "leave", "role",
                                           "mute", "settings", "disband", "unban",  "leave" };
    const struct im_roles roles = im_roles_of(e->ch);
    wkim_slice uid;

    wk_buf_printf(b, "{\"action\":\"%s\",\"channel_id\":", actions[r->action]);
    wk_json_string(b, r->key.id);
    wk_buf_printf(b, ",\"channel_type\":%u,\"operator\":", r->key.type);
    wk_json_string(b, r->actor);
    wk_buf_printf(b, ",\"uids\":[");
    for (struct wk_cursor c = wk_cursor(r->uids); im_uid_next(&uid, &c);) {
        wk_json_string(b, uid);
        if (wk_cursor_left(&c))
            wk_buf_u8(b, ',');
    }
    wk_buf_printf(b, "],\"owner\":");
    wk_json_string(b, im_owner_of(e->ch));
    if (r->action == WKIM_GROUP_REMOVE)
        wk_buf_printf(b, ",\"ban\":%s", r->ban ? "true" : "false");
    else if (r->action == WKIM_GROUP_ROLE)
        wk_buf_printf(b, ",\"role\":\"%s\"", im_role_name(r->role));
    else if (r->action == WKIM_GROUP_MUTE)
        wk_buf_printf(b, ",\"mute_until\":%" PRId64, (int64_t)r->mute_until);
    else if (r->action == WKIM_GROUP_CREATE || r->action == WKIM_GROUP_SETTINGS)
        im_roles_settings_json(b, roles);
    notify_history(b, r);
    if (r->action == WKIM_GROUP_SETTINGS && r->key.type == WKIM_CHANNEL_LIVE)
        wk_buf_printf(b, ",\"slow_mode\":%u", e->ch->row.slow_mode_s);
    wk_buf_printf(b, ",\"timestamp_ms\":%" PRIu64 "}", e->now_ms);
}

int im_group_notify(const struct im_roles_edit *e, const struct im_command *cmd,
                    const struct im_group_change *r, bool new_owner)
{
    const bool hints = r->key.type == WKIM_CHANNEL_GROUP; /* viewers have no list to update */
    const bool webhook = r->webhook && !im_group_sets_invite(r);
    struct wk_buf row = WK_BUF_INIT;

    if (webhook) {
        im_queued_text_encode(&row, &(struct im_queued_text){ .now_ms = e->now_ms });
        notify_json(&row, e, r);
        im_pending_put(e->is, e->txn, IM_PENDING_GROUP, cmd->id, wk_buf_slice(&row));
    }
    if (cmd->call)
        cmd->call->number[0] = (hints ? IM_GROUP_HINT : 0) | (webhook ? IM_GROUP_WEBHOOK : 0) |
                               (new_owner ? IM_GROUP_NEW_OWNER : 0);
    const int rc = row.oom ? WKIM_ENOMEM
                   : hints ? im_group_hint_put(e->is, e->txn, cmd->id, &r->key)
                           : WKIM_OK;
    wk_buf_fini(&row);
    return rc;
}

/* The users whose place in the member list a command may have changed.  False: anybody's. */
static bool notify_concerned(const struct wk_call *c, wkim_slice *uids)
{
    struct im_list_change list;
    struct im_group_change r;
    size_t n;

    if (c->op == IM_LIST_CHANGE &&
        im_list_parse(&list, wk_blob_slice(c->in), false, &n) == WKIM_OK) {
        *uids = list.list == WK_LIST_DENY ? WK_LIT("") : list.uids;
        return list.list == WK_LIST_DENY || list.op == WKIM_LIST_OP_ADD ||
               list.op == WKIM_LIST_OP_REMOVE;
    }
    if (c->op != IM_GROUP_CHANGE || im_group_change_decode(&r, wk_blob_slice(c->in)) != WKIM_OK)
        return false;
    *uids = r.action == WKIM_GROUP_ADD || r.action == WKIM_GROUP_UNBAN ? r.admitted : r.uids;
    return r.action != WKIM_GROUP_DISBAND;
}

static void notify_member(struct wk_buf *b, const struct im_channel *ch, wkim_slice uid,
                          uint64_t now_ms)
{
    if (b->oom || b->n > MEMBERS_BYTES_MAX)
        return;
    const struct im_entry s = im_entry_of(ch, uid);
    wk_buf_printf(b, "%s{\"uid\":", b->p[b->n - 1] == '[' ? "" : ",");
    wk_json_string(b, uid);
    if (im_members_has(ch->lists[WK_LIST_SUBSCRIBER], uid))
        wk_buf_printf(b, ",\"role\":\"%s\",\"mute_until\":%" PRId64 "}", im_role_name(s.role),
                      im_is_muted(s, now_ms) ? (int64_t)s.mute_until : 0);
    else
        wk_buf_printf(b, ",\"removed\":true}");
}

/* The previous owner is among the concerned users or the admins. */
static void notify_hint(struct im_slot *is, const struct im_command *cmd,
                        const struct wk_channel_key *key)
{
    const bool new_owner = cmd->call->number[0] & IM_GROUP_NEW_OWNER;
    const uint64_t now_ms = im_wall_ms(is->im);
    struct wk_buf b = WK_BUF_INIT;
    struct im_group_change r;
    struct im_channel *ch;
    struct im_entry s;
    wkim_slice uids, uid;

    if (notify_concerned(cmd->call, &uids) && im_group_open(is, key, &ch) == WKIM_OK) {
        const wkim_slice admins = new_owner ? im_roles_of(ch).entries : WK_LIT("");

        wk_buf_printf(&b, ",\"member_count\":%" PRIu64 ",\"members\":[", ch->row.n_subscribers);
        for (struct wk_cursor c = wk_cursor(uids); im_uid_next(&uid, &c);) {
            if (!new_owner || im_entry_of(ch, uid).role == WKIM_ROLE_MEMBER)
                notify_member(&b, ch, uid, now_ms);
        }
        for (struct wk_cursor c = wk_cursor(admins); im_entry_next(&s, &c);) {
            if (s.role > WKIM_ROLE_MEMBER)
                notify_member(&b, ch, s.uid, now_ms);
        }
        wk_buf_u8(&b, ']');
    }
    if (cmd->call->op == IM_GROUP_CHANGE &&
        im_group_change_decode(&r, wk_blob_slice(cmd->call->in)) == WKIM_OK)
        notify_history(&b, &r);
    im_group_hint(is, cmd->id, key,
                  b.oom || b.n > MEMBERS_BYTES_MAX ? WK_LIT("") : wk_buf_slice(&b));
    wk_buf_fini(&b);
}

/* Tells a user of their role and mute in a room. */
static void notify_viewer(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid)
{
    const uint64_t now_ms = im_wall_ms(is->im);
    struct wk_buf data = WK_BUF_INIT;
    struct im_channel *ch;
    struct im_entry s;

    if (im_channel_get(is, key->type, key->id, &ch) != WKIM_OK ||
        im_entry_get(wk_slot_store(is->slot), wk_slot_id(is->slot), key, im_roles_of(ch), uid,
                     &s) != WKIM_OK)
        return;
    wk_buf_printf(&data, "{\"channel_id\":");
    wk_json_string(&data, key->id);
    wk_buf_printf(&data, ",\"channel_type\":%u,\"role\":\"%s\",\"mute_until\":%" PRId64 "}",
                  key->type, im_role_name(s.role),
                  im_is_muted(s, now_ms) ? (int64_t)s.mute_until : 0);
    const struct wk_event event = { (int64_t)now_ms, WK_LIT("room_member"), WK_LIT("room_member"),
                                    wk_buf_slice(&data) };
    if (!data.oom)
        im_fanout_event(is, key->type, key->id, uid, &event);
    wk_buf_fini(&data);
}

/* Also after a change without effect: it may repeat one whose leader failed before this point. */
static void notify_room(struct im_slot *is, const struct wk_call *c)
{
    struct im_group_change r;

    if (c->op != IM_GROUP_CHANGE || c->code != WKIM_OK || !(is->leads || is->im->alone) ||
        im_group_change_decode(&r, wk_blob_slice(c->in)) != WKIM_OK)
        return;
    if (r.action == WKIM_GROUP_SETTINGS)
        im_live_announce(is, &r.key);
    else if (r.action == WKIM_GROUP_MUTE || r.action == WKIM_GROUP_ROLE)
        notify_viewer(is, &r.key, im_group_subject(&r));
}

bool im_group_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(cmd->call->in));
    struct wk_channel_key key;

    im_channel_key_decode(&in, &key);
    if (cmd->call->number[0] & IM_GROUP_WEBHOOK)
        im_pending_tell(is, IM_PENDING_GROUP, WK_CLASS_USER);
    if (cmd->call->number[0] & IM_GROUP_HINT)
        notify_hint(is, cmd, &key);
    if (key.type == WKIM_CHANNEL_LIVE)
        notify_room(is, cmd->call);
    return im_outbox_applied(is, cmd);
}
