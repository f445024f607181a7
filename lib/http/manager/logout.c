/* /manager/logout: adds the caller's login to the shared sign-outs, by compare and swap. */
#include "http/manager/page.h"

#include "http/auth/auth.h"
#include "node/peers/secrets.h"

static void logout_swapped(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_ECONFLICT || !wk_answer_failed(c, reply))
        wk_manager_logout(c->req);
}

static void logout_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    struct wk_keyring *keyring = r->thread->http->host.keyring;
    const struct wk_login *login = r->state;
    const wkim_slice shared = wkim_reply_json(reply);
    struct wk_buf next = WK_BUF_INIT;

    if (wk_answer_failed(c, reply))
        return;
    wk_sign_outs_add(&next, shared, *login, (uint64_t)wk_req_time_s(r));
    if (next.oom || wk_keyring_take_sign_outs(keyring, shared) != WKIM_OK)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (wk_keyring_has_ended(keyring, *login))
        wk_answer_ok(r);
    else
        wk_page_call(r, logout_swapped,
                     wk_node_secrets_swap(wk_req_node(r), shared, wk_buf_slice(&next),
                                          wk_req_queue(r), WKIM_TAG(c)));
    wk_buf_fini(&next);
}

/* It starts again after each swap, until this node has read that the login has ended. */
void wk_manager_logout(struct wk_req *r)
{
    struct wk_login *login = r->state = r->state ? r->state : wk_req_alloc(r, sizeof(*login));
    const wkim_slice token = wk_auth_bearer(r);

    if (!login)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (!token.n)
        wk_page_refuse(r, 400, "the header Authorization must have the token to sign out");
    else if (!wk_accounts_login(r->thread->http->accounts, token, wk_req_time_s(r), login) ||
             !login->token)
        wk_answer_ok(r);
    else
        wk_page_call(r, logout_received,
                     wk_node_secrets_get(wk_req_node(r), wk_req_queue(r), WKIM_TAG(&r->call)));
}
