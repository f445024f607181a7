/* /manager/login */
#include "http/answer.h"
#include "base/mem.h"
#include "http/auth/accounts.h"
#include "http/conn.h"
#include "http/decode.h"
#include "http/route.h"
#include "http/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

struct login_body {
    wkim_slice username, password;
};

static const struct wk_field login_fields[] = {
    WK_FIELD(struct login_body, username, STR),
    WK_FIELD(struct login_body, password, STR),
};
WK_BODY(login, "loginReq", login_fields);

static void manager_answer_token(struct wk_req *r, wkim_slice name)
{
    const struct wk_accounts *a = r->thread->http->accounts;
    int64_t expires_s = 0;
    char *token = wk_accounts_token(a, name, wk_req_time_s(r), &expires_s);
    struct wk_jsonbuf b;

    if (!token) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"exp\":");
    wk_jsonbuf_i64(&b, expires_s);
    wk_jsonbuf_lit(&b, ",\"permissions\":");
    wk_jsonbuf_cstr(&b, wk_accounts_permissions(a, name));
    wk_jsonbuf_lit(&b, ",\"token\":");
    wk_jsonbuf_cstr(&b, token);
    wk_jsonbuf_lit(&b, ",\"username\":");
    wk_jsonbuf_str(&b, name);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
    wk_free(token);
}

/* A password that is being checked on another thread. */
struct login {
    struct wk_work work;
    struct wk_req *r;
    const struct wk_accounts *accounts;
    struct login_body body;
    char address[WK_ADDR_TEXT];
    int right;
};

static void manager_on_check(struct wk_work *w)
{
    struct login *l = (struct login *)w;

    l->right = wk_accounts_know(l->accounts, l->body.username, l->body.password);
}

static void manager_on_checked(struct wk_work *w)
{
    struct login *l = (struct login *)w;
    struct wk_req *r = l->r;

    r->calls--;
    if (l->right) {
        wk_attempts_right(&r->thread->http->attempts, l->address, l->body.username);
        manager_answer_token(r, l->body.username);
    } else {
        wk_answer_error(r, "用户名或密码错误");
    }
    wk_req_settle(r);
}

void wk_api_manager_login(struct wk_req *r)
{
    struct wk_http *h = r->thread->http;
    struct login *l = wk_req_alloc(r, sizeof(*l));

    if (!l) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    *l = (struct login){
        .work = { .thread = r->thread, .run = manager_on_check, .done = manager_on_checked },
        .r = r,
        .accounts = h->accounts
    };
    wk_req_client(r, l->address);
    if (wk_decode_object(r, &wk_body_login, &l->body) != WKIM_OK)
        return;
    if (!wk_attempts_take(&h->attempts, l->address, l->body.username, wk_req_time_s(r)) ||
        !wk_work_add(&h->workers, WK_WORK_PASSWORD, &l->work))
        wk_answer_problem(r, 429, WK_JSON_TYPE, "too many attempts", NULL);
    else
        r->calls++;
}
