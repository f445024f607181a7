/* The leader that kicks may be lost before a client hears of it: a row tells the next one.
 * u8 flag, uid -> im_kick_row. */
#include "im/user/user.h"
#include "im/user_rows.h"

int im_kick_note(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                 wkim_slice uid, uint8_t flag)
{
    const struct im_kick_row kick = {
        .index = (cmd->id >> 16) - is->restored.state.index_offset,
        .quit = cmd->op == IM_DEVICE_QUIT || cmd->op == IM_DEVICE_REVOKE,
    };
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, flag);
    wk_buf_bytes(&b, uid.p, uid.n);
    const size_t key_bytes = b.n;
    im_kick_row_encode(&b, &kick);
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
    struct im_kick_row kick;
    *out = IM_LOSS_NONE;
    if (rc == WKIM_OK && im_kick_row_decode(&kick, wk_buf_slice(&row)) == WKIM_OK &&
        kick.index > index)
        *out = kick.quit ? IM_LOSS_SIGN_OUT : IM_LOSS_NEW_TOKEN;
    wk_buf_fini(&key);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}
