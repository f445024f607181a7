/* The leader that kicks may be lost before a client hears of it: a row tells the next one.
 * u8 flag, uid -> varint index of the command in the log, u8 it was a quit. */
#include "im/user/user.h"

int im_kick_note(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                 wkim_slice uid, uint8_t flag)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, flag);
    wk_buf_bytes(&b, uid.p, uid.n);
    const size_t key_bytes = b.n;
    wk_buf_varint(&b, (cmd->id >> 16) - is->restored.state.index_offset);
    wk_buf_u8(&b, cmd->op == IM_DEVICE_QUIT || cmd->op == IM_DEVICE_REVOKE);
    const int rc = b.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_KICK, wk_slice(b.p, key_bytes),
                   wk_slice(b.p + key_bytes, b.n - key_bytes));
    wk_buf_fini(&b);
    return rc;
}

int im_kick_since(struct im_slot *is, wkim_slice uid, uint8_t flag, uint64_t index,
                  enum im_loss *out)
{
    struct wk_buf key = WK_BUF_INIT, row = WK_BUF_INIT;

    wk_buf_u8(&key, flag);
    wk_buf_bytes(&key, uid.p, uid.n);
    const int rc = key.oom ? WKIM_ENOMEM
                           : wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot),
                                        IM_TABLE_KICK, wk_buf_slice(&key), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    *out = IM_LOSS_NONE;
    if (rc == WKIM_OK && wk_cursor_varint(&c) > index)
        *out = wk_cursor_u8(&c) ? IM_LOSS_SIGN_OUT : IM_LOSS_NEW_TOKEN;
    wk_buf_fini(&key);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}
