/* The identity of a slot's feed.  Positions start at 0 in every cluster, so without it a cursor
 * would also fit a cluster that was imported or started empty. */
#include "im/feed/internal.h"

static int history_decode(struct im_feed_history *out, struct wk_buf *row_take, int rc)
{
    (void)im_feed_history_decode(out, wk_buf_slice(row_take)); /* no row gives zeros */
    wk_buf_fini(row_take);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_feed_history_stored(struct wk_store *s, uint32_t slot, struct im_feed_history *out)
{
    struct wk_buf row = WK_BUF_INIT;
    const int rc = wk_row_get(s, slot, IM_TABLE_FEED_STATE, IM_FEED_HISTORY_KEY, &row);

    return history_decode(out, &row, rc);
}

int im_feed_history_get(struct im_slot *is, struct im_feed_history *out)
{
    struct wk_buf row = WK_BUF_INIT;

    return history_decode(out, &row, im_feed_state_get(is, IM_FEED_HISTORY_KEY, &row));
}

int im_feed_history_name(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                         struct im_feed_history *out)
{
    const struct im_feed_head *head = &is->changes.head;
    struct wk_buf row = WK_BUF_INIT;
    int rc = im_feed_history_get(is, out);

    if (rc != WKIM_OK || out->id || !id)
        return rc;
    out->id = id;
    out->unnamed_below = head->generation ? head->last + 1 : 0;
    im_feed_history_encode(&row, out);
    rc = im_feed_state_put(is, txn, IM_FEED_HISTORY_KEY, &row);
    wk_buf_fini(&row);
    return rc;
}

bool im_feed_history_has(const struct im_feed_history *h, const struct im_feed_cursor *cursor)
{
    return cursor->history == h->id || (!cursor->history && cursor->position < h->unnamed_below);
}

void im_feed_copy_request(const struct im_slot *is, struct wk_buf *out)
{
    uint64_t id = 0;

    wk_buf_u32(out, wk_slot_id(is->slot));
    if (wk_clock_random(is->im->opt.clock, &id, sizeof(id)) != WKIM_OK)
        id = im_wall_ms(is->im);
    wk_buf_u64(out, id | 1);
}
