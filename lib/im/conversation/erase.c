/* A channel creates the conversations of the users that its id names only once.  When an erasure
 * removes one, the channel is told, so that its next message creates it again. */
#include "im/conversation/conversation.h"
#include "im/channel/channel.h"
#include "im/channel/sleepers.h"
#include "im/outbox.h"

int im_conv_erase_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf target = WK_BUF_INIT;
    struct im_conv_erase r;
    struct wk_row_conversation row = { 0 };

    if (im_conv_erase_decode(&r, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    const wkim_channel_id id = im_key_id(&r.key);
    const struct im_effect_spec e = { .kind = IM_EFFECT_RENEW, .key = r.key, .now_ms = r.now_ms };
    wk_buf_str(&target, id.base);
    int rc = target.oom ? WKIM_ENOMEM : im_conv_get(is, r.uid, &r.key, &row);
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = im_conv_put(is, txn, r.uid, &r.key, NULL);
    if (rc == WKIM_OK && (id.n_uids || row.dormancy.generation)) { /* it may be a sleeper there */
        im_outbox_put(is, txn, cmd->id, &e, wk_buf_slice(&target));
        if (cmd->call)
            cmd->call->stage = 1;
    }
    wk_buf_fini(&target);
    return rc;
}

int im_conv_renew_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    struct wk_channel_key key;
    struct im_channel *ch;

    im_channel_key_decode(&c, &key);
    if (c.bad)
        return WKIM_OK;
    const int rc = im_channel_get(is, key.type, key.id, &ch);
    if (rc == WKIM_OK)
        im_sleepers_wake(is, txn, ch, wk_cursor_u64(&c));
    if (rc == WKIM_OK && ch->row.conversations) {
        ch->row.conversations = false;
        ch->row.renewed = true;
        im_channel_save(is, txn, ch);
    }
    return rc;
}
