/* The calls of wkim/device.h. */
#include "node/api/device.h"

#include <stdio.h>

#include "base/level.h"
#include "base/limits.h"
#include "im/device_rows.h"
#include "node/peers/level.h"
#include "node/reply.h"
#include "node/service/device.h"

int wk_api_check_device_id(const wkim_node *n, wkim_slice id)
{
    const int rc = wk_api_check_given("device_id", id.p, id.n);

    if (rc != WKIM_OK)
        return rc;
    if (!im_device_id_fits(id))
        return wk_refuse(WKIM_EINVAL, "device_id must be " IM_DEVICE_ID_RULE);
    return wk_api_require_level(n, WK_LEVEL_10, "device_id");
}

static int device_send_change(wkim_node *n, enum im_op op, wkim_slice uid,
                              const struct im_device *d, wkim_slice farewell, wkim_queue *q,
                              uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;

    im_device_change_put(&in, uid, d, farewell);
    return wk_api_send(n, (uint16_t)op, wk_api_slot(n, uid), &in, WK_REPLY_NONE, NULL, WK_LIT(""),
                       q, tag);
}

int wkim_device_token_set(wkim_node *n, const wkim_device_token *t, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&t);
    uint8_t digest[IM_TOKEN_DIGEST_BYTES];
    wkim_device_token given;
    int rc = WK_SIZED_IN(&given, t, "wkim_device_token");

    if (rc == WKIM_OK && !given.device_id.n)
        return wkim_user_token_set_expiring(n, given.uid, given.token, given.device_flag,
                                            given.device_level, given.expire_s, q, tag);
    if (rc == WKIM_OK)
        rc = wk_api_check_token(n, given.uid, given.token);
    if (rc == WKIM_OK && (!given.token.n || !given.token.p))
        rc = wk_refuse(WKIM_EINVAL, "the token of a device must not be empty");
    if (rc == WKIM_OK)
        rc = wk_api_check_device_id(n, given.device_id);
    if (rc != WKIM_OK)
        return rc;
    const uint64_t now_ms = wk_clock_wall_ms(n->clock);
    const struct im_device d = {
        .id = given.device_id,
        .flag = given.device_flag,
        .level = given.device_level,
        .signed_in_ms = now_ms,
        .expires_ms = given.expire_s ? now_ms + (uint64_t)given.expire_s * 1000 : 0,
        .digest = im_token_digest(digest, given.token),
    };
    return device_send_change(n, IM_DEVICE_SET, given.uid, &d, WK_LIT(""), q, tag);
}

int wkim_device_list(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid);
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc == WKIM_OK)
        rc = wk_api_require_level(n, WK_LEVEL_10, "the list of a user's devices");
    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    return wk_api_send(n, IM_DEVICE_LIST, wk_api_slot(n, uid), &in, WK_REPLY_DEVICE_ITEMS, NULL,
                       WK_LIT(""), q, tag);
}

/* ---- sign-outs ------------------------------------------------------------------------------- */

static int device_check_sign_out(const wkim_node *n, const wkim_sign_out *s)
{
    int rc = wk_api_ready_uid(n, s->uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("reason", s->reason.p, s->reason.n);
    if (rc != WKIM_OK)
        return rc;
    if (s->device_flag < -1 || s->device_flag > UINT8_MAX)
        return wk_refuse(WKIM_EINVAL, "device_flag is %d: it must be from -1 to 255",
                         (int)s->device_flag);
    if (s->device_id.n && s->session_id)
        return wk_refuse(WKIM_EINVAL, "give either device_id or session_id, not both");
    if (s->node_id && !s->session_id)
        return wk_refuse(WKIM_EINVAL, "node_id needs a session_id");
    if (s->reason.n > WKIM_SIGN_OUT_REASON_BYTES_MAX || !wk_slice_is_utf8(s->reason))
        return wk_refuse(WKIM_EINVAL, "reason must be at most %d bytes of UTF-8",
                         WKIM_SIGN_OUT_REASON_BYTES_MAX);
    if (s->device_id.n)
        return wk_api_check_device_id(n, s->device_id);
    /* The end of a connection stores nothing, so only other nodes could lose its reason. */
    const bool stays_here = s->session_id && wk_cluster_is_alone(n->cluster);
    const bool needs_level = (s->reason.n || s->reason_code) && !stays_here;
    return needs_level ? wk_api_require_level(n, WK_LEVEL_10, "reason or reason_code") : WKIM_OK;
}

static uint64_t device_flag_of(const wkim_sign_out *s)
{
    return s->device_flag < 0 ? IM_ANY_FLAG : (uint64_t)s->device_flag;
}

static void device_explain_conflict(struct wk_api_call *a, struct wkim_reply *r)
{
    (void)a;
    if (r->code == WKIM_ECONFLICT)
        (void)snprintf(r->text, sizeof(r->text), "two nodes have this session_id: give node_id");
}

static int device_end_session(wkim_node *n, const wkim_sign_out *s, wkim_slice farewell,
                              wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;

    wk_api_put_conn_kick(&in, s->uid, s->session_id, s->node_id, false, false);
    im_session_end_encode(
        &in, &(struct im_session_end){ .flag = device_flag_of(s), .farewell = farewell });
    return wk_api_send(n, IM_CONN_KICK, wk_api_slot(n, s->uid), &in, WK_REPLY_NONE,
                       device_explain_conflict, WK_LIT(""), q, tag);
}

static int device_sign_out(wkim_node *n, const wkim_sign_out *s, wkim_slice farewell, wkim_queue *q,
                           uint64_t tag)
{
    if (s->session_id)
        return device_end_session(n, s, farewell, q, tag);
    if (!s->device_id.n)
        return wk_api_quit(n, IM_DEVICE_QUIT, s->uid, s->device_flag, farewell, q, tag);
    const struct im_device d = {
        .id = s->device_id,
        .flag = device_flag_of(s),
        .state = s->until_next_token ? IM_DEVICE_SIGNED_OUT : IM_DEVICE_BARRED,
        .revoked_ms = wk_clock_wall_ms(n->clock),
    };
    return device_send_change(n, IM_DEVICE_OUT, s->uid, &d, farewell, q, tag);
}

int wkim_device_sign_out(wkim_node *n, const wkim_sign_out *s, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&s);
    struct wk_buf farewell = WK_BUF_INIT;
    wkim_sign_out given;
    int rc = WK_SIZED_IN(&given, s, "wkim_sign_out");

    if (rc == WKIM_OK)
        rc = device_check_sign_out(n, &given);
    if (rc != WKIM_OK)
        return rc;
    if (given.reason.n || given.reason_code)
        im_farewell_encode(
            &farewell, &(struct im_farewell){ .code = given.reason_code, .text = given.reason });
    rc = farewell.oom ? wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM))
                      : device_sign_out(n, &given, wk_buf_slice(&farewell), q, tag);
    wk_buf_fini(&farewell);
    return rc;
}
