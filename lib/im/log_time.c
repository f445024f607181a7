#include "im/log_time.h"

#define KEY WK_LIT("t") /* in IM_TABLE_REVISION, where the key of any channel is longer */

void im_log_time_propose(struct im_slot *is, uint16_t op)
{
    if (!(im_op_bits(op) & IM_TIMED))
        return;
    const uint64_t now_ms = htobe64(im_wall_ms(is->im));
    im_propose_ahead(is, IM_LOG_TIME, wk_slice(&now_ms, sizeof(now_ms)));
}

int im_log_time_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    if (cmd->in.n != sizeof(uint64_t))
        return WKIM_EPROTO;
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_REVISION, KEY, cmd->in);
    return im_round_put(is, IM_ROUND_REVISION, KEY, cmd->in);
}

int im_log_time(struct im_slot *is, uint64_t *now_ms)
{
    struct wk_buf row = WK_BUF_INIT;
    wkim_slice value = WK_LIT("");
    int rc = im_round_get(is, IM_ROUND_REVISION, KEY, &value);

    if (rc == WKIM_ENOTFOUND) {
        rc =
            wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_REVISION, KEY, &row);
        value = wk_buf_slice(&row);
    }
    struct wk_cursor c = wk_cursor(value);
    *now_ms = wk_cursor_u64(&c);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}
