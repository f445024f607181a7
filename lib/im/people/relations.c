#include "im/people/people.h"

#include <wkim/profile.h>

#include "im/channel/channel.h"
#include "im/channel/revision.h"
#include "im/relation.h"
#include "im/told.h"
#include "im/user/user.h"

#define BLOCKED_BYTES_MAX ((size_t)2 << 20)

/* Requests that are under way together may pass the limit together. */
enum wk_call_result im_block_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_channel *ch = NULL;
    struct im_members *denied = NULL;
    struct im_block r;

    c->code = im_block_decode(&r, wk_blob_slice(c->in));
    for (struct wk_cursor uids = wk_cursor(r.uids); c->code == WKIM_OK && wk_cursor_left(&uids);)
        c->code = im_can_be_blocked(is, wk_cursor_str(&uids)) ? WKIM_OK : WKIM_EINVAL;
    if (c->code == WKIM_OK)
        c->code = im_channel_get(is, r.key.type, r.key.id, &ch);
    if (c->code == WKIM_OK)
        c->code = im_channel_list(is, ch, WK_LIST_DENY, &denied);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    if (!im_members_have_room(denied, r.uids, WKIM_BLOCKED_MAX, BLOCKED_BYTES_MAX)) {
        c->code = WKIM_ETOOBIG;
        return WK_CALL_DONE;
    }
    c->op = IM_LIST_CHANGE;
    return im_list_change_handle(is, c);
}

/* Whether a row was found.  A failure goes into the call. */
static bool relations_found(struct wk_call *c, int rc)
{
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        c->code = rc;
    return rc == WKIM_OK;
}

/* Without tokens, nothing tells who has signed in. */
static uint8_t relations_account(struct im_slot *is, struct wk_call *c,
                                 const struct wk_channel_key *user)
{
    struct wk_store *s = wk_slot_store(is->slot);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_row_device device;
    struct wk_key k;
    int rc = wk_row_get(s, c->slot, IM_TABLE_PROFILE, im_key_with_name(&k, user, WK_LIT("")), &row);

    for (uint8_t flag = WKIM_DEVICE_APP; rc == WKIM_ENOTFOUND && flag <= WKIM_DEVICE_PC; flag++)
        rc = wk_device_get(s, c->slot, user->id, flag, &device, &row);
    wk_buf_fini(&row);
    return relations_found(c, rc) || !is->im->opt.token_auth ? IM_RELATION_ACCOUNT : 0;
}

static uint8_t relations_stored(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                const struct im_relations_item *item)
{
    struct wk_channel_key key = { WKIM_CHANNEL_PERSON, item->chat.n ? item->chat : item->other };
    const wkim_channel_id id = im_key_id(&key);
    struct wk_store *s = wk_slot_store(is->slot);
    struct wk_row_channel row = { 0 };
    struct wk_row_member m;
    uint64_t seq;

    if (wk_slice_eq(uid, item->other))
        return IM_RELATION_WROTE;
    if (item->chat.n && !wkim_channel_id_peer(&id, uid).n)
        key.type = WKIM_CHANNEL_GROUP;
    if (item->chat.n)
        return relations_found(c, wk_sent_get(s, c->slot, &key, item->other, &seq))
                   ? IM_RELATION_WROTE
                   : 0;
    (void)relations_found(c, wk_channel_get(s, c->slot, &key, &row));
    if (wk_slice_eq(uid, WK_LIT(WKIM_SYSTEM_UID)))
        return row.ban || row.send_ban ? IM_RELATION_UNFIT : relations_account(is, c, &key);
    if (row.n_deny && relations_found(c, wk_member_get(s, c->slot, &key, WK_LIST_DENY, uid, &m)))
        return IM_RELATION_BLOCKS;
    if (row.n_allow && relations_found(c, wk_member_get(s, c->slot, &key, WK_LIST_ALLOW, uid, &m)))
        return 0;
    if (!is->im->opt.allowlist_off_of_person && !row.allow_stranger)
        return IM_RELATION_UNLISTED;
    return row.known_only ? IM_RELATION_KNOWN_ONLY : 0;
}

static void relations_read(struct im_slot *is, struct wk_call *c)
{
    struct im_relations_item item;
    struct im_relations r;

    (void)im_relations_decode(&r, wk_blob_slice(c->in));
    struct wk_cursor items = wk_cursor(r.items);
    while (c->code == WKIM_OK && im_relations_item_next(&item, &items))
        wk_buf_u8(&c->out, relations_stored(is, c, r.uid, &item));
    if (items.bad)
        c->code = WKIM_EPROTO;
}

static bool relations_is_online(struct im_slot *is, wkim_slice uid)
{
    const struct im_user *u = im_user_find(is, uid);

    for (struct wk_list *n = u ? u->logins.next : NULL; u && n != &u->logins; n = n->next) {
        if (!WK_CONTAINER(n, struct im_login, link)->kicked)
            return true;
    }
    return false;
}

/* Adds what only the shard knows.  As for messages, no list stops a system account. */
static void relations_complete(struct im_slot *is, struct wk_call *c)
{
    const uint32_t shard = wk_slot_shard(is->slot)->index;
    struct im_relations_item item;
    struct im_relations r;

    (void)im_relations_decode(&r, wk_blob_slice(c->in));
    struct wk_cursor items = wk_cursor(r.items);
    for (size_t i = 0; i < c->out.n && im_relations_item_next(&item, &items); i++) {
        if (im_is_system(is->im, shard, item.other))
            c->out.p[i] = (c->out.p[i] & IM_RELATION_WROTE) | IM_RELATION_UNFIT;
        else if (im_is_system(is->im, shard, r.uid))
            c->out.p[i] &= IM_RELATION_WROTE | IM_RELATION_UNFIT | IM_RELATION_ACCOUNT;
        if (!item.chat.n && relations_is_online(is, item.other))
            c->out.p[i] |= IM_RELATION_ONLINE;
    }
    wk_call_finish(c);
}

enum wk_call_result im_relations_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_relations r;

    c->code = im_relations_decode(&r, wk_blob_slice(c->in));
    if (c->code != WKIM_OK || !r.items.n)
        return WK_CALL_DONE;
    return im_read_for_user(is, c, r.uid, false, relations_read, relations_complete);
}
