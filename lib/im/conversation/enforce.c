/* The part that a user's slot has in enforced reads. */
#include "im/conversation/enforce.h"
#include "im/conversation/view.h"
#include "im/access_requests.h"
#include "im/channel/channel.h"
#include "im/conversation/state.h"
#include "store/small_read.h"

#define BAN_READ_BYTES (16u << 10) /* the budget for one row */

/* Any thread. */
static int enforce_get_ban(struct im_slot *is, wkim_slice uid, bool *ban)
{
    const struct wk_channel_key key = { WKIM_CHANNEL_PERSON, uid };
    struct wk_row_channel row = { 0 };
    const int rc = wk_channel_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, &row);

    *ban = rc == WKIM_OK && row.ban;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static void enforce_read_hidden(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_conversation row = { 0 };
    bool ban = false;
    struct im_conv_hidden r;
    int rc = im_conv_hidden_decode(&r, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = enforce_get_ban(is, r.uid, &ban);
    if (rc == WKIM_OK)
        rc = wk_conversation_get(wk_slot_store(is->slot), c->slot, r.uid, &r.key, &row);
    c->code = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    c->number[0] = row.deleted_seq;
    c->number[1] = ban;
}

enum wk_call_result im_conv_hidden_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), enforce_read_hidden, NULL);
}

/* The user with whose rights the call uses their conversations or commands, or nobody. */
static wkim_slice enforce_user_of(const struct wk_call *c)
{
    const wkim_slice in = wk_blob_slice(c->in);
    struct wk_cursor at = wk_cursor(in);
    struct im_conv_unread unread;
    struct im_conv_state state;

    if (im_op_rights(c->op) & IM_OWN_DATA)
        return wk_cursor_str(&at);
    /* Push counts for many users at once, and notifies no banned one. */
    if (c->op == IM_CONV_UNREAD && im_conv_unread_decode(&unread, in) == WKIM_OK &&
        unread.enforce && !unread.new_seq && !unread.others.n)
        return unread.uid;
    /* A resolved one has been checked with its token (node/service/checks.c). */
    if (c->op == IM_CONV_STATE && im_conv_state_decode(&state, in) == WKIM_OK && state.enforce &&
        !state.resolved)
        return state.uid;
    return WK_LIT("");
}

void im_conv_read_ban(struct im_slot *is, struct wk_call *c)
{
    bool ban;
    const int rc = enforce_get_ban(is, enforce_user_of(c), &ban);

    c->code = ban ? WKIM_EDENIED : rc;
}

int im_conv_check_ban(struct im_slot *is, const struct wk_call *c)
{
    const wkim_slice uid = enforce_user_of(c);
    bool ban;

    if (!uid.n)
        return WKIM_OK;
    const struct im_channel *own =
        im_channel_peek(is, &(struct wk_channel_key){ WKIM_CHANNEL_PERSON, uid });
    if (own)
        return own->row.ban ? WKIM_EDENIED : WKIM_OK;
    /* A store without a cache is one in memory. */
    const bool small = wk_small_read_begin(wk_slot_store(is->slot), BAN_READ_BYTES);
    const int rc = enforce_get_ban(is, uid, &ban);
    if (small && !wk_small_read_end(&(size_t){ 0 }))
        return WKIM_EAGAIN;
    return ban ? WKIM_EDENIED : rc;
}
