/* What of a channel can be read: from where to where, and which messages are over. */
#include "im/channel/bounds.h"
#include "base/clock.h"
#include "im/channel/expiring.h"
#include "im/parent.h"

static int bounds_get_row(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                          struct wk_row_channel *out)
{
    *out = (struct wk_row_channel){ 0 };
    const int rc = wk_channel_get(store, slot, key, out);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_channel_row_as_read(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                           struct wk_row_channel *out)
{
    struct wk_row_channel parent_row;
    struct wk_thread_id room;
    uint64_t last = 0;
    int rc = bounds_get_row(store, slot, key, out);

    if (rc != WKIM_OK || !out->root_seq)
        return rc;
    const struct wk_channel_key parent = im_parent_key(key, &room);

    rc = bounds_get_row(store, slot, &parent, &parent_row);
    if (rc != WKIM_OK || out->root_seq >= parent_row.retained_from)
        return rc;
    rc = wk_message_last_seq(store, slot, key, out->last_seq_floor + 1, &last);
    if (rc == WKIM_OK)
        out->last_seq_floor = last;
    out->retained_from = out->last_seq_floor + 1;
    out->root_seq = 0;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_bounds_get(struct im_slot *is, const struct wk_channel_key *key, struct im_bounds *out)
{
    struct wk_store *st = wk_slot_store(is->slot);
    uint32_t slot = wk_slot_id(is->slot);
    struct wk_row_channel row = { 0 };
    uint64_t last = 0;

    int rc = im_channel_row_as_read(st, slot, key, &row);
    if (rc != WKIM_OK)
        return rc;
    /* Every deletion raises the floor, so there are no tombstones above it. */
    rc = wk_message_last_seq(st, slot, key, row.last_seq_floor + 1, &last);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    *out = im_bounds_of(&row, last);
    return WKIM_OK;
}

uint64_t im_expires_ms(const struct wk_clock *clock, const struct wk_record *r)
{
    const uint64_t ms = wk_clock_stamped_ms(clock, r->timestamp_ms);

    return (ms > r->timestamp_ms ? ms : r->timestamp_ms) + (uint64_t)r->expire_s * 1000;
}

bool im_expired(const struct wk_clock *clock, const struct wk_record *r, uint64_t now_ms)
{
    return r->expire_s && im_expires_ms(NULL, r) <= now_ms && im_expires_ms(clock, r) <= now_ms;
}

bool im_hidden(const struct im *im, const struct wk_record *r, uint64_t now_ms)
{
    return im_expired(im->opt.clock, r, now_ms) && im_may_expire(im, r->from_uid);
}

void im_hole_key(struct wk_buf *out, const struct wk_channel_key *key, uint64_t seq)
{
    im_channel_key_encode(out, key->type, key->id);
    wk_buf_u64(out, seq);
}

void im_expiry_key(struct wk_buf *b, uint64_t over_ms, const struct wk_channel_key *key,
                   uint64_t seq)
{
    wk_buf_u64(b, over_ms);
    im_hole_key(b, key, seq);
}

int im_expiry_put(struct im_slot *is, struct wk_txn *txn, const struct wk_record *r)
{
    const struct wk_channel_key key = { r->channel_type, r->channel_id };
    const uint64_t over_ms = r->timestamp_ms + (uint64_t)r->expire_s * 1000;
    struct wk_buf b = WK_BUF_INIT;

    if (!is->original)
        im_expiring_add(is, &key, over_ms);
    /* An imported message may have expired long ago, and a clock may have been set back. */
    if (over_ms < is->keep.vacant.to_ms)
        is->keep.vacant.to_ms = over_ms;
    if (over_ms < is->keep.vacant.added_ms)
        is->keep.vacant.added_ms = over_ms;
    im_expiry_key(&b, over_ms, &key, r->message_seq);
    int rc = b.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_EXPIRY, wk_buf_slice(&b),
                   wk_slice(NULL, 0));
    wk_buf_fini(&b);
    return rc;
}
