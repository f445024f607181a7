#include "im/channel/sleepers.h"
#include "im/channel/watch.h"
#include "im/outbox.h"
#include "store/txn.h"

#define NOTICE_BYTES_MAX 65536 /* of the names in the notices that one change causes */

static wkim_slice sleepers_key(const struct im_channel *ch)
{
    return wk_slice(ch->key, ch->id_len + 1U);
}

/* Not through im_channel_save: neither the feed nor retention has to hear of the flag. */
static int sleepers_put(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                        const struct wk_buf *uids)
{
    const struct wk_channel_key key = im_channel_key(ch);

    ch->row.has_sleepers = uids->n != 0;
    ch->row_stored = true;
    wk_channel_put(txn, wk_slot_id(is->slot), &key, &ch->row);
    im_watches_end(is, ch);
    return im_row_put(is, txn, IM_TABLE_SLEEPERS, sleepers_key(ch), uids);
}

static int sleepers_get(struct im_slot *is, const struct im_channel *ch, struct wk_buf *uids)
{
    return ch->row.has_sleepers ? im_row_get(is, IM_TABLE_SLEEPERS, sleepers_key(ch), uids)
                                : WKIM_OK;
}

void im_sleepers_prefetch(struct im_slot *is, const struct im_channel *ch)
{
    struct wk_buf uids = WK_BUF_INIT;

    (void)sleepers_get(is, ch, &uids);
    wk_buf_fini(&uids);
}

int im_sleepers_add(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, wkim_slice uid)
{
    struct wk_buf uids = WK_BUF_INIT;
    int rc = sleepers_get(is, ch, &uids);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&uids));
    size_t bytes = uids.n;
    struct im_sleepers_item item;
    bool listed = false;

    for (; !listed && im_sleepers_item_next(&item, &c); bytes += ch->id_len)
        listed = wk_slice_eq(item.uid, uid);
    if (rc == WKIM_OK && !listed && bytes < NOTICE_BYTES_MAX) {
        im_sleepers_item_encode(&uids, &(struct im_sleepers_item){ .uid = uid });
        rc = sleepers_put(is, txn, ch, &uids);
        listed = true;
    }
    wk_buf_fini(&uids);
    return rc == WKIM_OK ? listed : rc;
}

void im_sleepers_wake(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                      uint64_t now_ms)
{
    if (!ch->row.has_sleepers)
        return;
    struct im_notice notice = { .key = im_channel_key(ch), .state = IM_AWAKE };
    struct wk_buf uids = WK_BUF_INIT;
    int rc = sleepers_get(is, ch, &uids);
    struct im_sleepers_item item;

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&uids)); im_sleepers_item_next(&item, &c);) {
        notice.uid = item.uid;
        im_notices_add(is, &notice, now_ms);
    }
    wk_buf_fini(&uids);
    if (rc == WKIM_OK)
        rc = sleepers_put(is, txn, ch, &uids);
    if (rc != WKIM_OK)
        wk_txn_fail(txn, rc);
}
