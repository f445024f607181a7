/* Users, devices, system accounts. */
#include "http/answer.h"
#include "http/decode.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/server.h"
#include "http/text.h"
#include "http/api/user_body.h"

#include <wkim/id.h>
#include <wkim/user.h>

#include <stddef.h>

struct quit_body {
    wkim_slice uid;
    int64_t device_flag;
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
    WK_FIELD_WITH(struct wk_token_body, expire, U32, WK_FIELD_SECONDS),
};
static const struct wk_field quit_fields[] = {
    F(quit_body, uid, STR),
    F(quit_body, device_flag, I64),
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

const char *wk_token_body_problem(const struct wk_token_body *b)
{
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
    const char *problem = wk_token_body_problem(&b);

    if (problem)
        wk_answer_error(r, problem);
    else
        wk_req_call(&r->call, user_on_token,
                    wkim_user_token_set_expiring(wk_req_node(r), b.uid, b.token, b.device_flag,
                                                 b.device_level, b.expire, wk_req_queue(r),
                                                 WKIM_TAG(&r->call)));
}

void wk_api_user_device_quit(struct wk_req *r)
{
    struct quit_body b = { .device_flag = wk_req_options(r)->preset[WK_PRESET_WUKONGIM2] ? 0 : -1 };

    if (wk_decode_object(r, &wk_body_device_quit, &b) != WKIM_OK)
        return;
    int flag = b.device_flag == -1 ? -1 : (int)((uint64_t)b.device_flag & 0xFF);

    wk_req_call(
        &r->call, wk_answer_ok_if_gone,
        wkim_user_device_quit(wk_req_node(r), b.uid, flag, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void user_on_devices(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_reply_json_devices(&b, reply, "");
    wk_answer_json(c->req, &b);
}

void wk_api_user_devices(struct wk_req *r)
{
    wkim_slice uid = wk_req_query(r, "uid");

    wk_req_call(&r->call, user_on_devices,
                wkim_user_devices(wk_req_node(r), uid, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void user_on_online(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_answer_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_reply_json_devices(&b, reply, ",\"online\":1");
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
