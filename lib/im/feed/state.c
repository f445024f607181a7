/* Small rows that the feed's commands both read and write. */
#include "im/feed/internal.h"

int im_feed_state_get(struct im_slot *is, wkim_slice key, struct wk_buf *out)
{
    wkim_slice pending;
    int rc = im_round_get(is, IM_ROUND_FEED, key, &pending);

    if (rc == WKIM_OK)
        wk_buf_bytes(out, pending.p, pending.n);
    else if (rc == WKIM_ENOTFOUND)
        rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_FEED_STATE, key,
                        out);
    if (out->oom)
        return WKIM_ENOMEM;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_feed_state_put(struct im_slot *is, struct wk_txn *txn, wkim_slice key,
                      const struct wk_buf *value)
{
    if (value->oom)
        return WKIM_ENOMEM;
    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_FEED_STATE, key, wk_buf_slice(value));
    return im_round_put(is, IM_ROUND_FEED, key, wk_buf_slice(value));
}
