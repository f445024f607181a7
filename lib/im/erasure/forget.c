#include "im/erasure/erasure.h"
#include "im/channel/channel.h"
#include "im/channel/sent.h"
#include "im/channel/summary.h"
#include "im/conversation/account.h"
#include "im/message/message.h"
#include "im/user/devices.h"
#include "im/user/user.h"

int im_user_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    const wkim_slice uid = wk_cursor_str(&c);

    if (c.bad || !wk_uid_fits(uid))
        return WKIM_EPROTO;
    wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_HANDED, uid);
    wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_LEFT, uid);
    int rc = im_round_put(is, IM_ROUND_LEFT, uid, WK_LIT(""));
    if (rc == WKIM_OK)
        rc = im_index_put(is, txn, uid, NULL);
    im_account_changed(is, uid, NULL, NULL);
    if (rc == WKIM_OK)
        rc = im_devices_drop(is, txn, NULL, uid, IM_ALL_DEVICES, WK_LIT(""));
    while (rc == WKIM_OK && wk_cursor_left(&c))
        rc = im_device_delete(is, txn, uid, wk_cursor_u8(&c));
    return rc;
}

int im_sent_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    const wkim_slice uid = wk_cursor_str(&c);
    struct wk_channel_key key;

    im_channel_key_decode(&c, &key);
    if (c.bad || !wk_uid_fits(uid))
        return WKIM_EPROTO;
    im_sent_write(is, txn); /* or the end of the round could bring the row back */
    im_summary_drop(is, &key);
    return im_sent_delete(is, txn, &key, uid);
}

int im_chat_hide_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_chat_hide r;
    struct im_channel *ch;
    bool changed = false;

    if (im_chat_hide_decode(&r, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    const wkim_channel_id id = im_key_id(&r.key);
    const int rc = im_channel_get(is, r.key.type, r.key.id, &ch);
    if (rc != WKIM_OK)
        return rc;
    for (uint8_t i = 0; i < id.n_uids; i++) {
        if (wk_slice_eq(id.uids[i], r.uid) && ch->row.hidden_to[i] < ch->last_seq) {
            ch->row.hidden_to[i] = ch->last_seq;
            changed = true;
        }
    }
    if (changed)
        im_channel_save(is, txn, ch);
    return WKIM_OK;
}
