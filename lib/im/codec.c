/* What an id tells, and bytes that requests and answers share: the prefix of a SEND, the key of a
 * channel, rows. */
#include "im/internal.h"
#include "base/be64.h"
#include "im/parent.h"
#include "im/stored_key.h"

uint32_t im_channel_slot(const struct wk_cluster *c, uint8_t type, wkim_slice stored_id)
{
    struct wk_thread_id room;

    return wk_cluster_slot_of(c, wk_channel_place(&room, type, stored_id));
}

#define PUSH_BIT ((uint64_t)IM_SEND_PUSH << 56)
_Static_assert((uint64_t)WK_NODES_MAX << 53 <= PUSH_BIT, "im_conn_of leaves the bit free");

/* A reply to a thread has more in front of its record: THREAD_MARK, with which no record begins,
 * str thread, u64 root_seq.  `thread` is the parent's key, and for each user of a direct chat
 * str uid, str their id of the thread.  So whoever holds the request can borrow these. */
#define THREAD_MARK 0

static void codec_put_thread(struct wk_buf *out, const struct im_send_head *h,
                             const struct wk_record *r)
{
    struct wk_buf thread = WK_BUF_INIT;
    struct wk_thread_name name;
    struct wk_thread_id room;
    const struct wk_channel_key key =
        im_parent_key(&(struct wk_channel_key){ r->channel_type, r->channel_id }, &room);
    const wkim_channel_id parent = im_key_id(&key);

    im_channel_key_encode(&thread, key.type, key.id);
    for (uint8_t i = 0; i < parent.n_uids; i++) {
        const wkim_slice uid = parent.uids[i];

        wk_buf_str(&thread, uid);
        wk_buf_str(&thread, wk_thread_name_for(&name, r->channel_type, r->channel_id, uid));
    }
    wk_buf_u8(out, THREAD_MARK);
    wk_buf_str(out, wk_buf_slice(&thread));
    wk_buf_u64(out, h->root_seq);
    out->oom |= thread.oom;
    wk_buf_fini(&thread);
}

void im_send_set_root(struct wk_blob *request, const struct im_send_head *h, uint64_t root_seq)
{
    WK_ASSERT(h->in_thread);
    (void)wk_put_be64(request->p + (h->record.p - request->p) - sizeof(root_seq), root_seq);
}

wkim_slice im_send_thread_name(wkim_slice thread, wkim_slice uid)
{
    struct wk_cursor c = wk_cursor(thread);
    struct wk_channel_key parent;

    im_channel_key_decode(&c, &parent);
    while (wk_cursor_left(&c) && !c.bad) {
        const wkim_slice user = wk_cursor_str(&c), name = wk_cursor_str(&c);

        if (wk_slice_eq(user, uid))
            return name;
    }
    return WK_LIT("");
}

void im_send_encode(struct wk_buf *out, const struct im_send_head *h, const struct wk_record *r)
{
    wk_buf_u8(out, h->bits);
    wk_buf_u64(out, h->conn | (h->push ? PUSH_BIT : 0));
    if (h->bits & IM_SEND_LIST)
        wk_buf_str(out, h->uids);
    if (h->bits & IM_SEND_DEVICE)
        wk_buf_str(out, h->device_id);
    if (h->in_thread)
        codec_put_thread(out, h, r);
    wk_record_encode(out, r);
}

int im_send_decode(struct im_send_head *h, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    *h = (struct im_send_head){ 0 };
    h->bits = wk_cursor_u8(&c);
    h->conn = wk_cursor_u64(&c);
    h->push = h->conn & PUSH_BIT;
    h->conn &= ~PUSH_BIT;
    if (h->bits & IM_SEND_LIST)
        h->uids = wk_cursor_str(&c);
    if (h->bits & IM_SEND_DEVICE)
        h->device_id = wk_cursor_str(&c);
    if (wk_cursor_left(&c) && *c.p == THREAD_MARK) {
        (void)wk_cursor_u8(&c);
        h->in_thread = true;
        h->thread = wk_cursor_str(&c);
        h->root_seq = wk_cursor_u64(&c);
    }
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
    struct wk_channel_key key = { r->channel_type, r->channel_id };
    if (h->in_thread) {
        struct wk_cursor thread = wk_cursor(h->thread);

        im_channel_key_decode(&thread, &key);
        if (thread.bad || r->channel_id.n > WK_THREAD_ID_BYTES_MAX)
            return WKIM_EPROTO;
    }
    wkim_channel_id_read(ch, key.type, key.id);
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
    if (e->message_seq) {
        wk_buf_u64(out, e->message_seq);
        wk_buf_u8(out, e->not_for_visitors);
    }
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
    if (wk_cursor_left(&c)) {
        e->message_seq = wk_cursor_u64(&c);
        e->not_for_visitors = wk_cursor_u8(&c);
    }
    /* 0.10.0 puts the id of a targeted event, and the data of a page, here behind a decoy. */
    if (wk_cursor_left(&c)) {
        e->event.id = wk_cursor_str(&c);
        const wkim_slice page = wk_cursor_str(&c);
        if (page.n)
            e->event.data = page;
    }
    return c.bad ? WKIM_EPROTO : WKIM_OK;
}

void im_channel_key_encode(struct wk_buf *out, uint8_t type, wkim_slice id)
{
    wk_buf_u8(out, type);
    wk_buf_str(out, id);
}

bool im_channel_key_fits(const struct wk_channel_key *key)
{
    wkim_channel_id id;

    if (key->id.n <= WK_UID_BYTES_MAX) /* these fit whatever they say */
        return true;
    wkim_channel_id_read(&id, key->type, key->id);
    return wk_channel_id_fits(&id);
}

void im_channel_key_decode(struct wk_cursor *c, struct wk_channel_key *out)
{
    out->type = wk_cursor_u8(c);
    out->id = wk_cursor_str(c);
    c->bad |= !im_channel_key_fits(out);
}

void im_row_a(struct wk_buf *out, wkim_slice s, uint64_t a, uint64_t b, uint64_t c)
{
    wk_buf_str(out, s);
    wk_buf_u64(out, a);
    wk_buf_u64(out, b);
    wk_buf_u64(out, c);
}
