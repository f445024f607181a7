/* Tells the back-end and the members of a change. */
#include "im/group/internal.h"
#include <inttypes.h>
#include "im/outbox.h"
#include "im/update/update.h"
#include "proto/jsonrpc.h"

enum { HINT_ROW = 1, WEBHOOK_ROW = 2 }; /* in number[0], from apply to applied */

static void notify_json(struct wk_buf *b, const struct im_roles_edit *e,
                        const struct im_group_change *r)
{
    static const char *const actions[] = { "",     "create", "add",      "remove", "leave",
                                           "role", "mute",   "settings", "disband" };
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
    wk_json_string(b, im_roles_owner(roles));
    if (r->action == WKIM_GROUP_REMOVE)
        wk_buf_printf(b, ",\"ban\":%s", r->ban ? "true" : "false");
    else if (r->action == WKIM_GROUP_ROLE)
        wk_buf_printf(b, ",\"role\":\"%s\"", im_role_name(r->role));
    else if (r->action == WKIM_GROUP_MUTE)
        wk_buf_printf(b, ",\"mute_until\":%" PRId64, (int64_t)r->mute_until);
    else if (r->action == WKIM_GROUP_CREATE || r->action == WKIM_GROUP_SETTINGS)
        im_roles_settings_json(b, roles);
    wk_buf_printf(b, ",\"timestamp_ms\":%" PRIu64 "}", e->now_ms);
}

int im_group_notify(const struct im_roles_edit *e, const struct im_command *cmd,
                    const struct im_group_change *r)
{
    struct wk_buf row = WK_BUF_INIT;

    if (r->webhook) {
        wk_buf_u64(&row, e->now_ms);
        notify_json(&row, e, r);
        im_pending_put(e->is, e->txn, IM_PENDING_GROUP, cmd->id, wk_buf_slice(&row));
    }
    if (cmd->call)
        cmd->call->number[0] = HINT_ROW | (r->webhook ? WEBHOOK_ROW : 0);
    const int rc = row.oom ? WKIM_ENOMEM : im_group_hint_put(e->is, e->txn, cmd->id, &r->key);
    wk_buf_fini(&row);
    return rc;
}

bool im_group_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(cmd->call->in));
    struct wk_channel_key key;

    im_channel_key_decode(&in, &key);
    if (cmd->call->number[0] & WEBHOOK_ROW)
        im_pending_tell(is, IM_PENDING_GROUP, WK_CLASS_USER);
    if (cmd->call->number[0] & HINT_ROW)
        im_group_hint(is, cmd->id, &key);
    return im_outbox_applied(is, cmd);
}
