/* Who sent a stream message, while it is young: events on it may come before the store can tell, or
 * without the sender, who is half of a person channel's id.  A cache: bounded, of this leader.
 *
 * Whoever is noted here is sent the events.  So a client does not take the place of another sender,
 * and one that does not own its numbers is not noted: it could push out all others. */
#include "im/deliver/deliver.h"

#define ANCHORS_MAX 256       /* of a slot; the oldest gives way */
#define ANCHOR_BYTES_MAX 1024 /* ids beyond this are not kept */

struct anchor {
    struct wk_map_entry entry;
    struct wk_list age;
    int64_t message_id;
    size_t key_n, from_n;
    uint8_t bytes[]; /* key, from_uid */
};

static void anchor_drop(struct im_slot *is, struct anchor *a)
{
    wk_map_remove(&is->anchors, &a->entry);
    wk_list_remove(&a->age);
    wk_free(a);
}

void im_anchors_close(struct im_slot *is)
{
    while (!wk_list_empty(&is->anchor_age))
        anchor_drop(is, WK_CONTAINER(is->anchor_age.next, struct anchor, age));
    wk_map_fini(&is->anchors);
}

/* Without memory there is no note, as if it had been too old. */
static void anchor_note(struct im_slot *is, wkim_slice key, wkim_slice from_uid, int64_t message_id)
{
    struct wk_map_entry *e = wk_map_get(&is->anchors, key);
    const size_t n = key.n + from_uid.n;

    if (e)
        anchor_drop(is, WK_CONTAINER(e, struct anchor, entry));
    struct anchor *a = n <= ANCHOR_BYTES_MAX ? wk_calloc(1, sizeof(*a) + n) : NULL;
    if (!a)
        return;
    a->message_id = message_id;
    a->key_n = key.n;
    a->from_n = from_uid.n;
    memcpy(a->bytes, key.p, key.n);
    if (from_uid.n)
        memcpy(a->bytes + key.n, from_uid.p, from_uid.n);
    if (wk_map_put(&is->anchors, &a->entry, wk_slice(a->bytes, key.n)) != WKIM_OK) {
        wk_free(a);
        return;
    }
    wk_list_push(&is->anchor_age, &a->age);
    if (is->anchors.count > ANCHORS_MAX)
        anchor_drop(is, WK_CONTAINER(is->anchor_age.next, struct anchor, age));
}

static bool anchor_find(struct im_slot *is, wkim_slice key, struct im_anchor *out)
{
    struct wk_map_entry *e = wk_map_get(&is->anchors, key);

    if (!e)
        return false;
    const struct anchor *a = WK_CONTAINER(e, struct anchor, entry);
    out->message_id = a->message_id;
    out->from_uid = wk_slice(a->bytes + a->key_n, a->from_n);
    return true;
}

/* Channel types begin with 1: a key of type 0 is a uid's. */
static void anchor_key(struct wk_buf *out, uint8_t type, wkim_slice id, wkim_slice client_msg_no)
{
    im_channel_key_encode(out, type, id);
    wk_buf_str(out, client_msg_no);
}

static void anchor_note_under(struct im_slot *is, uint8_t type, wkim_slice id,
                              wkim_slice client_msg_no, wkim_slice from_uid, int64_t message_id)
{
    struct wk_buf key = WK_BUF_INIT;

    anchor_key(&key, type, id, client_msg_no);
    if (!key.oom)
        anchor_note(is, wk_buf_slice(&key), from_uid, message_id);
    wk_buf_fini(&key);
}

static bool anchor_find_under(struct im_slot *is, uint8_t type, wkim_slice id,
                              wkim_slice client_msg_no, struct im_anchor *out)
{
    struct wk_buf key = WK_BUF_INIT;

    anchor_key(&key, type, id, client_msg_no);
    const bool found = !key.oom && anchor_find(is, wk_buf_slice(&key), out);
    wk_buf_fini(&key);
    return found;
}

static void anchor_note_message(struct im_slot *is, uint8_t type, wkim_slice id,
                                const struct wk_record *r, bool api)
{
    struct im_anchor old;

    if (!api && (!im_owns_msgno(is->im, r->from_uid) ||
                 (anchor_find_under(is, type, id, r->client_msg_no, &old) &&
                  !wk_slice_eq(old.from_uid, r->from_uid))))
        return;
    anchor_note_under(is, type, id, r->client_msg_no, r->from_uid, r->message_id);
}

void im_anchor_passed(struct im_slot *is, const struct wk_record *r, bool api)
{
    anchor_note_message(is, r->channel_type, r->channel_id, r, api);
}

bool im_anchor_find(struct im_slot *is, const struct wk_channel_key *channel,
                    wkim_slice client_msg_no, struct im_anchor *out)
{
    return anchor_find_under(is, channel->type, channel->id, client_msg_no, out);
}

void im_anchor_sent(struct im_slot *is, wkim_slice uid, const struct wk_record *r, bool api)
{
    anchor_note_message(is, 0, uid, r, api);
}

void im_anchor_found(struct im_slot *is, wkim_slice uid, wkim_slice client_msg_no,
                     wkim_slice from_uid)
{
    anchor_note_under(is, 0, uid, client_msg_no, from_uid, 0);
}

bool im_anchor_sender(struct im_slot *is, wkim_slice uid, wkim_slice client_msg_no,
                      struct im_anchor *out)
{
    return anchor_find_under(is, 0, uid, client_msg_no, out);
}
