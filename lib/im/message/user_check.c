/* Answers all that a request of the client API needs from its user's slot in one question: the
 * token, the bans, the cleared position of a conversation, and the charge for what the user
 * publishes.  Nothing is read or charged unless the token passes.  See node/service/checks.h. */
#include "im/message/message.h"
#include "im/access_requests.h"
#include "im/charge.h"
#include "im/user/user.h"

struct checking {
    struct wk_call charge;
    struct wk_call *call;
    struct im_user_check request; /* borrows from call->in */
    struct im_user_facts facts;
};

static void user_check_end(struct checking *x, int code)
{
    struct wk_call *c = x->call;

    if (code == WKIM_OK)
        im_user_facts_encode(&c->out, &x->facts);
    c->code = c->out.oom ? WKIM_ENOMEM : code;
    wk_free(x);
    wk_call_finish(c);
}

static void user_check_charged(struct wk_call *charge)
{
    const int code = charge->code;

    wk_call_fini(charge);
    user_check_end(WK_CONTAINER(charge, struct checking, charge), code);
}

static void user_check_charge(struct im_slot *is, struct wk_call *c)
{
    struct checking *x = c->mark;
    struct im_charge one = im_charge_for_change(is->im, x->request.uid);

    one.limit = x->request.sends_limit; /* by the configuration of the node that asks */
    if (c->code == WKIM_OK && one.limit && !x->facts.send_ban)
        im_charge_send(is->im, wk_slot_shard(is->slot), &x->charge, &one, user_check_charged);
    else
        user_check_end(x, c->code);
}

static void user_check_read(struct im_slot *is, struct wk_call *c)
{
    struct checking *x = c->mark;
    struct wk_cursor at = wk_cursor(x->request.key);
    struct wk_row_conversation row = { 0 };
    struct wk_channel_key key;

    im_channel_key_decode(&at, &key);
    const int rc =
        at.bad ? WKIM_EPROTO
               : wk_conversation_get(wk_slot_store(is->slot), c->slot, x->request.uid, &key, &row);
    c->code = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    x->facts.deleted_seq = row.deleted_seq;
}

enum wk_call_result im_user_check_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_channel person;
    struct im_user_check request;

    c->code = im_user_check_decode(&request, wk_blob_slice(c->in));
    if (c->code == WKIM_OK && !im_token_passes(is, wk_blob_slice(c->in), &person))
        c->code = WKIM_EDENIED;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    struct checking *x = c->mark = wk_malloc(sizeof(*x));
    if (!x) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    *x = (struct checking){ .call = c,
                            .request = request,
                            .facts = { .send_ban = person.send_ban,
                                       .blocks_nobody = !person.n_deny } };
    if (!request.key.n ||
        im_read_small(is, c, WK_LIT(""), user_check_read, user_check_charge) == WK_CALL_DONE)
        user_check_charge(is, c);
    return WK_CALL_PENDING;
}
