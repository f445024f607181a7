/* The reads block the shard, so that deliveries keep their order.  They happen only after a
 * failure, for recent messages, in a slot where some message has changed since. */
#include "im/deliver/current.h"
#include "im/channel/channel.h"

static int current_read(struct im_slot *is, const struct wk_record *copy, struct wk_buf *row,
                        struct wk_record *now)
{
    const struct wk_channel_key key = { copy->channel_type, copy->channel_id };
    struct im_channel *ch;
    int rc = im_channel_get(is, key.type, key.id, &ch);

    if (rc != WKIM_OK)
        return rc;
    if (copy->message_seq < ch->row.retained_from)
        return WKIM_ENOTFOUND;
    rc =
        wk_message_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, copy->message_seq, row);
    return rc == WKIM_OK ? wk_record_decode(now, wk_buf_slice(row)) : rc;
}

int im_current_send(struct im_slot *is, struct wk_blob *send, struct wk_blob **out)
{
    struct wk_buf row = WK_BUF_INIT, bytes = WK_BUF_INIT;
    struct im_send_head h;
    struct wk_record copy;
    wkim_channel_id id;
    int rc = im_send_read(&h, &copy, &id, wk_blob_slice(send));

    *out = NULL;
    if (rc != WKIM_OK)
        return rc;
    struct wk_record now = copy;
    if (im_message_may_have_changed(is->im, &copy))
        rc = current_read(is, &copy, &row, &now);
    if (rc == WKIM_OK && now.version == copy.version) {
        *out = wk_blob_ref(send);
    } else if (rc == WKIM_OK) {
        im_send_encode(&bytes, &h, &now);
        *out = bytes.oom ? NULL : wk_blob_copy(bytes.p, bytes.n);
        rc = *out ? WKIM_OK : WKIM_ENOMEM;
    }
    wk_buf_fini(&row);
    wk_buf_fini(&bytes);
    return rc;
}

static int current_copy(const struct im_parcel *p, wkim_slice send, struct im_parcel **out)
{
    struct im_parcel *now;
    const int rc = im_parcel_from_bytes(&now, send, false);

    if (rc != WKIM_OK)
        return rc;
    if (now->record.revoker.n) {
        im_parcel_unref(now);
        return WKIM_ENOTFOUND;
    }
    now->members = p->members ? im_members_ref(p->members) : NULL;
    now->stored_us = p->stored_us;
    now->id = p->id;
    now->cutoff = p->cutoff;
    now->repeated = p->repeated;
    *out = now;
    return WKIM_OK;
}

int im_current_parcel(struct im_slot *is, struct im_parcel *p, struct im_parcel **out)
{
    struct wk_blob *send;
    int rc = im_current_send(is, p->blob, &send);

    if (rc == WKIM_OK && send == p->blob)
        *out = im_parcel_ref(p);
    else if (rc == WKIM_OK)
        rc = current_copy(p, wk_blob_slice(send), out);
    wk_blob_unref(send);
    return rc;
}
