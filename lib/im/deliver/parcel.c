/* A message or an event with those who get it: made once, shared by all who work on it. */
#include "im/deliver/internal.h"
#include "im/conversation/cleared.h"
#include "im/parent.h"

struct im_parcel *im_parcel_new(struct wk_blob *blob)
{
    struct im_parcel *p = wk_calloc(1, sizeof(*p));

    if (!p)
        return NULL;
    atomic_init(&p->refs, 1);
    p->blob = wk_blob_ref(blob);
    return p;
}

struct im_parcel *im_parcel_ref(struct im_parcel *p)
{
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void im_parcel_unref(struct im_parcel *p)
{
    if (!p || atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) != 1)
        return;
    im_members_unref(p->members);
    wk_blob_unref(p->blob);
    wk_blob_unref(p->also);
    wk_free(p);
}

int im_parcel_read_event(struct im_parcel *p)
{
    struct im_event_push e;

    if (im_event_push_decode(&e, wk_blob_slice(p->blob)) != WKIM_OK)
        return WKIM_EPROTO;
    p->is_event = true;
    p->event = e.event;
    p->about_seq = e.message_seq;
    p->not_for_visitors = e.not_for_visitors;
    if (p->about_seq)
        p->about_digest =
            im_cleared_digest(&(struct wk_channel_key){ e.channel_type, e.stored_id });
    p->record = (struct wk_record){ .channel_type = e.channel_type, .channel_id = e.stored_id };
    wkim_channel_id_read(&p->channel, e.channel_type, e.stored_id);
    if (e.only.n) {
        p->channel.n_uids = 0; /* who may see it is named */
        p->named = true;
        p->uids = e.only;
    }
    return WKIM_OK;
}

void im_parcel_set_head(struct im_parcel *p, const struct im_send_head *h)
{
    p->named = h->bits & IM_SEND_LIST;
    if (p->named && im_names_customer(&p->channel))
        p->channel.n_uids = 0; /* who gets it is named */
    p->api = h->bits & IM_SEND_API;
    p->notifies = h->push;
    p->uids = h->uids;
    p->root_seq = h->root_seq;
    p->thread = h->thread;
    p->skip_conn = h->conn;
    p->skip_device = h->device_id;
}

static int parcel_read_message(struct im_parcel *p)
{
    struct im_send_head h;
    const int rc = im_send_read(&h, &p->record, &p->channel, wk_blob_slice(p->blob));

    if (rc == WKIM_OK)
        im_parcel_set_head(p, &h);
    return rc;
}

int im_parcel_from_bytes(struct im_parcel **out, wkim_slice bytes, bool is_event)
{
    struct wk_blob *blob = wk_blob_copy(bytes.p, bytes.n);
    struct im_parcel *p = blob ? im_parcel_new(blob) : NULL;
    const int rc = !p ? WKIM_ENOMEM : is_event ? im_parcel_read_event(p) : parcel_read_message(p);

    wk_blob_unref(blob);
    if (rc == WKIM_OK)
        *out = p;
    else
        im_parcel_unref(p);
    return rc;
}

/* What `uid` sees as the channel. */
static wkim_slice parcel_seen_channel(const struct im_parcel *p, wkim_slice uid)
{
    const wkim_channel_id *id = &p->channel;

    if (p->root_seq)
        return id->n_uids ? im_send_thread_name(p->thread, uid) : p->record.channel_id;
    if (id->channel_type == WKIM_CHANNEL_TEMP)
        return id->stored; /* temp command channels keep their name */
    if (id->channel_type == WKIM_CHANNEL_AGENT && id->n_uids)
        return id->uids[1]; /* as its sender named it */
    if (id->channel_type != WKIM_CHANNEL_PERSON)
        return id->base;
    wkim_slice peer = wkim_channel_id_peer(id, uid);
    return wk_slice_eq(peer, WK_LIT(WKIM_SYSTEM_UID)) ? wk_slice(NULL, 0) : peer;
}

struct im_push im_parcel_push(const struct im_parcel *p, wkim_slice uid)
{
    const struct wk_record *r = &p->record;
    const bool system = wk_slice_eq(r->from_uid, WK_LIT(WKIM_SYSTEM_UID));
    uint8_t flags = r->flags & (WKIM_FLAG_NO_PERSIST | WKIM_FLAG_RED_DOT | WKIM_FLAG_SYNC_ONCE);

    /* The SDKs count each red_dot as unread, and a room has no unread counts. */
    if (p->is_live || wk_slice_eq(uid, r->from_uid))
        flags &= (uint8_t)~WKIM_FLAG_RED_DOT;
    return (struct im_push){ .blob = p->blob,
                             .record = r,
                             .from_uid = system ? wk_slice(NULL, 0) : r->from_uid,
                             .channel_id = parcel_seen_channel(p, uid),
                             .flags = flags,
                             .live = p->is_live };
}

bool im_parcel_skips(const struct im_parcel *p, wkim_slice uid, uint64_t conn, wkim_slice device)
{
    return conn == p->skip_conn ||
           (p->skip_device.n && wk_slice_eq(device, p->skip_device) &&
            wk_slice_eq(uid, p->record.from_uid));
}

void im_parcel_each(const struct im_parcel *p, const struct im_slot *is,
                    void (*each)(void *arg, wkim_slice uid), void *arg)
{
    const struct wk_cluster *cl = is->im->opt.cluster;
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_cursor c = wk_cursor(p->uids);
    struct im_members_at at = { 0 };
    const struct im_member *m;
    wkim_slice uid;

    for (uint8_t i = 0; i < p->channel.n_uids; i++) {
        if (wk_cluster_slot_of(cl, p->channel.uids[i]) == slot &&
            !(p->members && im_members_has(p->members, p->channel.uids[i])))
            each(arg, p->channel.uids[i]);
    }
    while (wk_cursor_left(&c) && !c.bad) {
        uid = wk_cursor_str(&c);
        if (wk_cluster_slot_of(cl, uid) == slot)
            each(arg, uid);
    }
    if (im_parcel_is_long(p) && is->users.count * IM_SEARCH_WORK < p->members->n) {
        for (struct wk_map_entry *e = NULL; (e = wk_map_next(&is->users, e));) {
            if (im_members_has(p->members, e->key))
                each(arg, e->key);
        }
        return;
    }
    while (p->members && (m = im_members_next(p->members, &at, &uid))) {
        if (m->slot == slot)
            each(arg, uid);
    }
}
