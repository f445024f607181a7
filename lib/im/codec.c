/* What an id tells, and bytes that requests and answers share: the prefix of a SEND, the key of a
 * channel, rows. */
#include "im/internal.h"

uint32_t im_channel_slot(const struct wk_cluster *c, uint8_t type, wkim_slice stored_id)
{
    wkim_channel_id id;

    wkim_channel_id_read(&id, type, stored_id);
    return wk_cluster_slot_of(c, id.base);
}

void im_send_encode(struct wk_buf *out, const struct im_send_head *h, const struct wk_record *r)
{
    wk_buf_u8(out, h->bits);
    wk_buf_u64(out, h->conn);
    if (h->bits & IM_SEND_LIST)
        wk_buf_str(out, h->uids);
    if (h->bits & IM_SEND_DEVICE)
        wk_buf_str(out, h->device_id);
    wk_record_encode(out, r);
}

int im_send_decode(struct im_send_head *h, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    *h = (struct im_send_head){ 0 };
    h->bits = wk_cursor_u8(&c);
    h->conn = wk_cursor_u64(&c);
    if (h->bits & IM_SEND_LIST)
        h->uids = wk_cursor_str(&c);
    if (h->bits & IM_SEND_DEVICE)
        h->device_id = wk_cursor_str(&c);
    h->record = wk_cursor_rest(&c);
    return c.bad || h->record.n == 0 ? WKIM_EPROTO : WKIM_OK;
}

int im_send_read(struct im_send_head *h, struct wk_record *r, wkim_channel_id *ch, wkim_slice in)
{
    int rc = im_send_decode(h, in);

    if (rc == WKIM_OK)
        rc = wk_record_decode(r, h->record);
    if (rc != WKIM_OK)
        return rc;
    wkim_channel_id_read(ch, r->channel_type, r->channel_id);
    return wk_uid_fits(r->from_uid) && wk_channel_id_fits(ch) ? WKIM_OK : WKIM_ETOOBIG;
}

void im_event_push_encode(struct wk_buf *out, const struct im_event_push *e)
{
    wk_buf_u8(out, e->channel_type);
    wk_buf_str(out, e->stored_id);
    wk_buf_str(out, e->only);
    wk_buf_u64(out, (uint64_t)e->event.timestamp);
    wk_buf_str(out, e->event.id);
    wk_buf_str(out, e->event.type);
    wk_buf_str(out, e->event.data);
}

int im_event_push_decode(struct im_event_push *e, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    *e = (struct im_event_push){ .channel_type = wk_cursor_u8(&c) };
    e->stored_id = wk_cursor_str(&c);
    e->only = wk_cursor_str(&c);
    e->event.timestamp = (int64_t)wk_cursor_u64(&c);
    e->event.id = wk_cursor_str(&c);
    e->event.type = wk_cursor_str(&c);
    e->event.data = wk_cursor_str(&c);
    return c.bad ? WKIM_EPROTO : WKIM_OK;
}

void im_channel_key_encode(struct wk_buf *out, uint8_t type, wkim_slice id)
{
    wk_buf_u8(out, type);
    wk_buf_str(out, id);
}

void im_channel_key_decode(struct wk_cursor *c, struct wk_channel_key *out)
{
    out->type = wk_cursor_u8(c);
    out->id = wk_cursor_str(c);
    if (out->id.n > WK_UID_BYTES_MAX) { /* shorter ones fit whatever they say */
        wkim_channel_id id;
        wkim_channel_id_read(&id, out->type, out->id);
        c->bad |= !wk_channel_id_fits(&id);
    }
}

void im_row_a(struct wk_buf *out, wkim_slice s, uint64_t a, uint64_t b, uint64_t c)
{
    wk_buf_str(out, s);
    wk_buf_u64(out, a);
    wk_buf_u64(out, b);
    wk_buf_u64(out, c);
}

void im_head_encode(struct wk_buf *out, const struct im_head *h)
{
    wk_buf_u64(out, h->last);
    wk_buf_u64(out, h->own);
    wk_buf_u64(out, h->floor);
    wk_buf_u64(out, h->holes);
    wk_buf_u64(out, h->newest_seq);
    wk_buf_u64(out, h->newest_ms);
    wk_buf_str(out, h->newest_no);
    wk_buf_u8(out, h->cut);
    wk_buf_varint(out, h->n_recents);
    wk_buf_str(out, h->recents);
}

void im_head_decode(struct im_head *out, struct wk_cursor *c)
{
    out->last = wk_cursor_u64(c);
    out->own = wk_cursor_u64(c);
    out->floor = wk_cursor_u64(c);
    out->holes = wk_cursor_u64(c);
    out->newest_seq = wk_cursor_u64(c);
    out->newest_ms = wk_cursor_u64(c);
    out->newest_no = wk_cursor_str(c);
    out->cut = wk_cursor_u8(c);
    out->n_recents = wk_cursor_varint(c);
    out->recents = wk_cursor_str(c);
}

void im_conv_row_encode(struct wk_buf *out, const struct im_conv_row *r)
{
    wk_buf_u8(out, r->type);
    wk_buf_str(out, r->stored_id);
    wk_buf_str(out, r->channel_id);
    wk_buf_u64(out, r->unread);
    wk_buf_u64(out, r->timestamp_ms);
    wk_buf_u64(out, r->last_seq);
    wk_buf_u64(out, r->read_seq);
    wk_buf_u64(out, r->version);
    wk_buf_u64(out, r->updated_ms);
    wk_buf_str(out, r->last_client_msg_no);
    wk_buf_varint(out, r->n_recents);
    wk_buf_str(out, r->recents);
    wk_buf_u8(out, r->state);
    wk_buf_varint(out, r->deleted_seq);
    wk_buf_varint(out, r->active_ms);
}

int im_conv_row_decode(struct im_conv_row *out, struct wk_cursor *c)
{
    out->type = wk_cursor_u8(c);
    out->stored_id = wk_cursor_str(c);
    out->channel_id = wk_cursor_str(c);
    out->unread = wk_cursor_u64(c);
    out->timestamp_ms = wk_cursor_u64(c);
    out->last_seq = wk_cursor_u64(c);
    out->read_seq = wk_cursor_u64(c);
    out->version = wk_cursor_u64(c);
    out->updated_ms = wk_cursor_u64(c);
    out->last_client_msg_no = wk_cursor_str(c);
    out->n_recents = wk_cursor_varint(c);
    out->recents = wk_cursor_str(c);
    out->state = wk_cursor_u8(c);
    out->deleted_seq = wk_cursor_varint(c);
    out->active_ms = wk_cursor_varint(c);
    return c->bad ? WKIM_EPROTO : WKIM_OK;
}
