/* Users, devices, system accounts. */
#include "http/answer.h"
#include "http/decode.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/server.h"
#include "http/text.h"
#include "http/api/user_body.h"
#include "node/service/device.h"

#include <wkim/device.h>
#include <wkim/id.h>
#include <wkim/user.h>

#include <stddef.h>

struct quit_body {
    wkim_slice uid, device_id, reason;
    int64_t device_flag;
    struct wk_decimal session_id;
    uint64_t node_id;
    uint8_t reason_code;
};

struct uids_body {
    struct wk_strs uids;
};

#define F(body, name, kind) WK_FIELD(struct body, name, kind)
const struct wk_field wk_token_fields[WK_TOKEN_FIELDS] = {
    F(wk_token_body, uid, STR),
    F(wk_token_body, token, STR),
    F(wk_token_body, device_flag, U8),
    F(wk_token_body, device_level, U8),
    F(wk_token_body, device_id, STR),
    WK_FIELD_WITH(struct wk_token_body, expire, U32, WK_FIELD_SECONDS),
};
static const struct wk_field quit_fields[] = {
    F(quit_body, uid, STR),
    F(quit_body, device_flag, I64),
    F(quit_body, device_id, STR),
    F(quit_body, session_id, DECIMAL),
    F(quit_body, node_id, U64),
    WK_FIELD_WITH(struct quit_body, reason, STR, WK_FIELD_TEXT),
    F(quit_body, reason_code, U8),
};
static const struct wk_field uids_fields[] = {
    F(uids_body, uids, STRS),
};
#undef F
WK_BODY(user_token, "UpdateTokenReq", wk_token_fields);
WK_BODY(device_quit, "deviceQuitReq", quit_fields);
WK_BODY(system_uids, "struct { UIDs []string }", uids_fields);

static void user_on_token(struct wk_http_call *c, const wkim_reply *reply)
{
    /* A banned or disbanded user: HTTP 200 with the reason as status. */
    if (wkim_reply_code(reply) == WKIM_EDENIED)
        wk_answer_soft(c->req, wkim_reply_reason(reply));
    else
        wk_answer_then_ok(c, reply);
}

/* WuKongIM trims it. */
static wkim_slice user_device_id(const struct wk_req *r, wkim_slice given)
{
    return wk_req_has_dialect(r) ? wk_text_trim(given) : given;
}

int wk_token_body_set(struct wk_req *r, const struct wk_token_body *b, struct wk_http_call *c)
{
    const wkim_device_token token = { .size = sizeof(token),
                                      .uid = b->uid,
                                      .device_id = user_device_id(r, b->device_id),
                                      .token = b->token,
                                      .expire_s = b->expire,
                                      .device_flag = b->device_flag,
                                      .device_level = b->device_level };

    return wkim_device_token_set(wk_req_node(r), &token, wk_req_queue(r), WKIM_TAG(c));
}

const char *wk_token_body_problem(const struct wk_req *r, const struct wk_token_body *b)
{
    const wkim_slice device_id = user_device_id(r, b->device_id);

    if (device_id.n && wk_api_check_device_id(wk_req_node(r), device_id) != WKIM_OK)
        return wkim_last_error()->text;
    if (wkim_uid_check(b->uid) == WKIM_ID_SPECIAL)
        return "uid不能包含特殊字符！";
    if (wkim_uid_check(b->uid) == WKIM_ID_RESERVED)
        return "uid不能以____cmd结尾！";
    if (wk_text_equal(b->uid, WKIM_SYSTEM_UID))
        return "系统账号不允许更新token！";
    return NULL;
}

void wk_api_user_token(struct wk_req *r)
{
    struct wk_token_body b = {0};

    if (wk_decode_object(r, &wk_body_user_token, &b) != WKIM_OK)
        return;
    const char *problem = wk_token_body_problem(r, &b);

    if (problem)
        wk_answer_error(r, problem);
    else
        wk_req_call(&r->call, user_on_token, wk_token_body_set(r, &b, &r->call));
}

static int32_t user_quit_flag(const struct wk_req *r, const struct quit_body *b)
{
    if (wk_decode_member(r->root, "device_flag"))
        return b->device_flag == -1 ? -1 : (int32_t)((uint64_t)b->device_flag & 0xFF);
    return wk_req_has_dialect(r) && !b->session_id.value ? WKIM_DEVICE_APP : -1;
}

/* An id that names nothing must not turn into the sign-out of all devices.  WuKongIM's back-ends
 * send an empty id and a 0 for none. */
static const char *user_quit_problem(const struct wk_req *r, const struct quit_body *b)
{
    const bool is_strict = !wk_req_has_dialect(r);
    const bool has_device = b->device_id.n || (is_strict && wk_decode_member(r->root, "device_id"));

    if (has_device && !user_device_id(r, b->device_id).n)
        return "device_id must not be blank";
    if (is_strict && b->session_id.present && !b->session_id.value)
        return "session_id must not be 0";
    return NULL;
}

void wk_api_user_device_quit(struct wk_req *r)
{
    struct quit_body b = { 0 };

    if (wk_decode_object(r, &wk_body_device_quit, &b) != WKIM_OK)
        return;
    const char *problem = user_quit_problem(r, &b);
    const wkim_sign_out which = { .size = sizeof(which),
                                  .uid = b.uid,
                                  .device_id = user_device_id(r, b.device_id),
                                  .session_id = b.session_id.value,
                                  .node_id = b.node_id,
                                  .reason = b.reason,
                                  .device_flag = user_quit_flag(r, &b),
                                  .reason_code = b.reason_code };

    if (problem)
        wk_answer_error(r, problem);
    else
        wk_req_call(
            &r->call, wk_answer_ok_if_gone,
            wkim_device_sign_out(wk_req_node(r), &which, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void user_on_devices(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_reply_json_devices(&b, reply, WK_DEVICE_FLAG);
    wk_answer_json(c->req, &b);
}

void wk_api_user_devices(struct wk_req *r)
{
    wkim_slice uid = wk_req_query(r, "uid");

    wk_req_call(&r->call, user_on_devices,
                wkim_user_devices(wk_req_node(r), uid, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static enum wk_device_detail user_online_detail(const struct wk_req *r)
{
    if (wk_req_options(r)->preset[WK_PRESET_WUKONGIM3])
        return WK_DEVICE_SESSION;
    return wk_req_has_dialect(r) ? WK_DEVICE_ONLINE : WK_DEVICE_NODE;
}

static void user_on_online(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_reply_json_devices(&b, reply, user_online_detail(c->req));
    wk_answer_json(c->req, &b);
}

void wk_api_user_onlinestatus(struct wk_req *r)
{
    struct wk_strs uids;
    int is_null;

    if (wk_decode_strings(r, &uids, &is_null) != WKIM_OK)
        return;
    if (uids.n == 0) {
        wk_answer_ok(r);
        return;
    }
    wk_req_call(
        &r->call, user_on_online,
        wkim_user_online(wk_req_node(r), uids.p, uids.n, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void user_change_system(struct wk_req *r, int add)
{
    struct uids_body b = {0};

    if (wk_decode_object(r, &wk_body_system_uids, &b) != WKIM_OK)
        return;
    wk_strs_drop_blank(&b.uids);
    if (b.uids.n == 0) {
        wk_answer_ok(r);
        return;
    }
    r->failed_text = add ? "添加系统账号失败！" : "移除系统账号失败！";
    wk_req_call(&r->call, wk_answer_then_ok,
                wkim_user_system_change(wk_req_node(r), add, b.uids.p, b.uids.n, wk_req_queue(r),
                                        WKIM_TAG(&r->call)));
}

void wk_api_user_systemuids_add(struct wk_req *r)
{
    user_change_system(r, 1);
}

void wk_api_user_systemuids_remove(struct wk_req *r)
{
    user_change_system(r, 0);
}

/* Nodes of version 2 push their cache to each other with these two.  Here every node has the
 * accounts in the data of their slot.  There is no cache to change, so nothing is done. */
void wk_api_user_systemuids_cache(struct wk_req *r)
{
    wk_answer_ok(r);
}

static void user_on_system_list(struct wk_http_call *c, const wkim_reply *reply)
{
    int code = wkim_reply_code(reply);
    struct wk_jsonbuf b;

    if (code != WKIM_OK && code != WKIM_ENOTFOUND) {
        wk_answer_code(c->req, code, wkim_reply_error(reply));
        return;
    }
    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '[');
    for (size_t i = 0; i < wkim_reply_count(reply); i++) {
        wk_jsonbuf_str(&b, wkim_reply_name(reply, i));
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_char(&b, ']');
    wk_answer_json(c->req, &b);
}

void wk_api_user_systemuids(struct wk_req *r)
{
    wk_req_call(&r->call, user_on_system_list,
                wkim_user_system_list(wk_req_node(r), wk_req_queue(r), WKIM_TAG(&r->call)));
}
