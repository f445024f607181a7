#include "im/channel/thread.h"

int im_replies_on_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    if (cmd->in.n)
        return WKIM_EPROTO;
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_REPLY, WK_LIT("i"), WK_LIT(""));
    is->replies = true;
    return WKIM_OK;
}
