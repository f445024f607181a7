/* IM_REMIND_READERS: which of these users have not read a chat up to a message, and want to hear of
 * it.  It leaves out those who have muted the chat or are banned. */
#include "im/remind/remind.h"
#include "im/conversation/state.h"
#include "im/relation.h"
#include "im/remind_requests.h"

#define QUICK_BYTES 256

static int readers_optional(int rc)
{
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int readers_find_blocked(struct im_slot *is, const struct wk_channel_key *own,
                                wkim_slice senders, uint64_t *blocked)
{
    struct wk_cursor at = wk_cursor(senders);
    int rc = WKIM_OK;

    for (uint64_t bit = 1; rc == WKIM_OK && bit && wk_cursor_left(&at); bit <<= 1) {
        const wkim_slice sender = wk_cursor_str(&at);
        if (!sender.n || !wk_uid_fits(sender))
            continue;
        rc = wk_member_get(wk_slot_store(is->slot), wk_slot_id(is->slot), own, WK_LIST_DENY, sender,
                           &(struct wk_row_member){ 0 });
        if (rc == WKIM_OK)
            *blocked |= bit;
        rc = readers_optional(rc);
    }
    return rc;
}

static int readers_put_user(struct im_slot *is, const struct im_remind_readers *request,
                            wkim_slice uid, struct wk_call *c)
{
    const struct wk_channel_key own = { WKIM_CHANNEL_PERSON, uid };
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_row_conversation chat = { 0 };
    struct wk_row_channel account = { 0 };

    int rc = readers_optional(wk_conversation_get(store, slot, uid, &request->key, &chat));
    if (rc != WKIM_OK || chat.read_seq >= request->seq || chat.deleted_seq >= request->seq ||
        im_conv_is_muted(&chat, im_wall_ms(is->im)))
        return rc;
    rc = readers_optional(wk_channel_get(store, slot, &own, &account));
    if (rc != WKIM_OK || account.ban)
        return rc;
    struct im_remind_reader reader = { .uid = uid,
                                       .read = chat.read_seq,
                                       .forced = im_conv_forced(&chat),
                                       .hidden = chat.deleted_seq };
    if (account.n_deny && im_relations_are_stored(is->im))
        rc = readers_find_blocked(is, &own, request->senders, &reader.blocked);
    im_remind_reader_encode(&c->out, &reader);
    c->number[0]++;
    return c->out.oom ? WKIM_ENOMEM : rc;
}

static void readers_read(struct im_slot *is, struct wk_call *c)
{
    struct im_remind_readers request;

    c->number[0] = 0;
    c->code = im_remind_readers_decode(&request, wk_blob_slice(c->in));
    for (struct wk_cursor uids = wk_cursor(request.uids);
         c->code == WKIM_OK && wk_cursor_left(&uids);) {
        const wkim_slice uid = wk_cursor_str(&uids);
        c->code = uids.bad ? WKIM_EPROTO : readers_put_user(is, &request, uid, c);
    }
}

enum wk_call_result im_remind_readers_handle(struct im_slot *is, struct wk_call *c)
{
    /* All checks together take the turns of one user. */
    const wkim_slice owner = WK_LIT(WKIM_SYSTEM_UID);

    if (c->in->n > QUICK_BYTES)
        return im_read_for_user(is, c, owner, true, readers_read, NULL);
    return im_read_small(is, c, owner, readers_read, NULL);
}
