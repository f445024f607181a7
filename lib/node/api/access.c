/* The calls of wkim/access.h, and what makes a read an enforced one. */
#include "node/api/target.h"
#include <stdio.h>
#include "im/access_requests.h"
#include "im/refusal.h"
#include "node/service/checks.h"

int wk_api_target_enforce(struct wk_api_target *t, wkim_slice login_uid, int action, uint16_t op)
{
    int rc = wk_api_check_uid("login_uid", login_uid);

    if (rc == WKIM_OK)
        rc = wk_api_started(t->node);
    if (rc != WKIM_OK) {
        wk_buf_fini(&t->id);
        return rc;
    }
    im_read_as_encode(
        &t->request, &(struct im_read_as){ .uid = login_uid, .action = (uint8_t)action, .op = op });
    t->enforced = true;
    return WKIM_OK;
}

static void access_fill_refusal(struct wk_api_call *a, struct wkim_reply *r)
{
    (void)a;
    if (r->code == WKIM_EDENIED)
        r->refusal = "channel_not_accessible";
}

static void access_end_unsent(struct wk_api_call *a, int code)
{
    a->call.code = code;
    a->fill = access_fill_refusal;
    wk_api_done(&a->call);
}

static void access_on_checked(struct wk_call *c)
{
    struct wk_api_call *waiting = WK_CONTAINER(c, struct wk_api_call, call)->parent;
    const int rc = c->code == WKIM_OK ? wk_api_started(waiting->node) : c->code;

    if (rc == WKIM_OK)
        wk_call_send(waiting->node->cluster, &waiting->call);
    else
        access_end_unsent(waiting, rc);
    wk_api_done(c);
}

int wk_api_target_send_for(struct wk_api_target *t, wkim_slice reader, uint16_t op, uint32_t slot,
                           uint8_t layout,
                           void (*fill)(struct wk_api_call *a, struct wkim_reply *r), wkim_queue *q,
                           uint64_t tag)
{
    struct wk_api_call *waiting = NULL, *check = NULL;
    struct wk_buf in = WK_BUF_INIT;

    if (!reader.n) {
        wk_buf_fini(&t->id);
        return wk_api_send(t->node, op, slot, &t->request, layout, fill, WK_LIT(""), q, tag);
    }
    int rc = wk_api_check_uid("login_uid", reader);
    if (rc == WKIM_OK)
        rc = wk_api_prepare(&waiting, t->node, op, slot, &t->request, WK_LIT(""), q, tag);
    if (!waiting) {
        wk_buf_fini(&t->request);
        wk_buf_fini(&t->id);
        return rc;
    }
    waiting->layout = layout;
    waiting->fill = fill;
    im_read_as_encode(&in, &(struct im_read_as){ .uid = reader, .action = WKIM_ACTION_READ });
    im_channel_key_encode(&in, t->key.type, t->key.id);
    wk_buf_fini(&t->id);
    rc = wk_api_prepare(&check, t->node, IM_READ_AS, t->slot, &in, WK_LIT(""), NULL, 0);
    if (!check) {
        access_end_unsent(waiting, rc);
        return WKIM_OK;
    }
    check->parent = waiting;
    check->call.done = access_on_checked;
    wk_call_send(t->node->cluster, &check->call);
    return WKIM_OK;
}

wkim_slice wkim_as_user(wkim_slice uid)
{
    const bool user =
        uid.p && wkim_uid_check(uid) == WKIM_ID_FINE && !wk_slice_eq(uid, WK_LIT(WKIM_SYSTEM_UID));

    return user ? uid : wk_api_nobody;
}

const wkim_access *wkim_reply_access(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_ACCESS ? &r->u.access : NULL;
}

static void access_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, ACCESS, access, .first_seq = a->call.number[0]);
}

int wkim_access_check(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                      uint8_t channel_type, int action, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &action);
    struct wk_api_target t;

    if (action < WKIM_ACTION_READ || action > WKIM_ACTION_SEARCH)
        return wk_refuse(WKIM_EINVAL, "action is %d, not one of enum wkim_action", action);
    int rc = wk_api_target(&t, n, channel_type, channel_id, login_uid);
    if (rc == WKIM_OK)
        rc = wk_api_target_enforce(&t, login_uid, action, 0);
    if (rc != WKIM_OK)
        return rc;
    im_channel_key_encode(&t.request, t.key.type, t.key.id);
    return wk_api_target_send(&t, IM_READ_AS, WK_REPLY_NONE, access_fill, q, tag);
}

static void access_fill_token(struct wk_api_call *a, struct wkim_reply *r)
{
    const enum im_refusal why = a->call.cause;
    const bool final = r->reason == WKIM_REASON_AUTH_FAIL || r->reason == WKIM_REASON_BAN;
    /* Clients see the text, so it must not reveal which uids have a token. */
    const bool vague =
        why == IM_REFUSED_TOKEN_UNKNOWN || why == IM_REFUSED_TOKEN_WRONG || why >= IM_REFUSALS;

    if (r->code == WKIM_ECONFIG)
        (void)snprintf(r->text, sizeof(r->text), "checking a token needs tokenAuthOn on all nodes");
    if (r->code != WKIM_OK || r->reason == WKIM_REASON_SUCCESS)
        return;
    r->code = final ? WKIM_EDENIED : why == IM_REFUSED_JWT_PENDING ? WKIM_EAGAIN : WKIM_EBUSY;
    (void)snprintf(r->text, sizeof(r->text), "%s",
                   vague ? "the token is not valid for this uid and device flag"
                         : im_refused_cause(&(struct im_refused){ .why = why, .code = r->code }));
}

static int access_check_token(wkim_node *n, const wkim_device_token *t, uint8_t layout,
                              wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, t->uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("token", t->token.p, t->token.n);
    if (rc == WKIM_OK)
        rc = wk_api_check_given("device_id", t->device_id.p, t->device_id.n);
    if (rc != WKIM_OK)
        return rc;
    im_token_check_encode(&in,
                          &(struct im_token_check){ .uid = t->uid,
                                                    .device_flag = t->device_flag,
                                                    .device_id = wk_checks_device(n, t->device_id),
                                                    .token = t->token });
    return wk_api_send(n, IM_TOKEN_CHECK, wk_api_slot(n, t->uid), &in, layout, access_fill_token,
                       wk_slice(NULL, 0), q, tag);
}

int wkim_token_check(wkim_node *n, wkim_slice uid, wkim_slice token, uint8_t device_flag,
                     wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid, &token, &device_flag);
    const wkim_device_token t = { .uid = uid, .token = token, .device_flag = device_flag };

    return access_check_token(n, &t, WK_REPLY_NONE, q, tag);
}

int wkim_device_token_check(wkim_node *n, const wkim_device_token *t, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&t);
    wkim_device_token given;
    const int rc = WK_SIZED_IN(&given, t, "wkim_device_token");

    return rc == WKIM_OK ? access_check_token(n, &given, WK_REPLY_DEVICE_ITEMS, q, tag) : rc;
}
