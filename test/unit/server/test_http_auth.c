/* Which routes of the API need managerToken or a caller on this host. */
#include "../../../lib/http/auth/auth.c"
#include "../../../lib/http/auth/origin.c"
#include "../../../lib/http/head.c"
#include "../../../lib/http/jsonbuf.c"
#include "../../../lib/http/text.c"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct wk_http_options options;
static int local;

const struct wk_http_options *wk_req_options(const struct wk_req *r)
{
    (void)r;
    return &options;
}

int wk_req_is_local(const struct wk_req *r)
{
    (void)r;
    return local;
}

int64_t wk_req_time_s(const struct wk_req *r)
{
    (void)r;
    return 0;
}

wkim_slice wk_req_query(struct wk_req *r, const char *key)
{
    (void)r;
    (void)key;
    return (wkim_slice){NULL, 0};
}

int wk_req_query_has(struct wk_req *r, const char *key)
{
    (void)r;
    (void)key;
    return 0;
}

int wk_accounts_is_guest(const struct wk_accounts *a, wkim_slice name)
{
    (void)a;
    (void)name;
    return 0;
}

const char *wk_accounts_of_token(const struct wk_accounts *a, wkim_slice token, time_t now)
{
    (void)a;
    (void)token;
    (void)now;
    return NULL;
}

int wk_accounts_allow(const struct wk_accounts *a, wkim_slice user, const char *resource,
                      char action)
{
    (void)a;
    (void)user;
    (void)resource;
    (void)action;
    return 0;
}

void wk_answer_problem(struct wk_req *r, int status, const char *type, const char *text,
                       const char *detail)
{
    (void)detail;
    wk_answer_text(r, status, type, text);
}

void wk_answer_text(struct wk_req *r, int status, const char *type, const char *text)
{
    (void)r;
    (void)status;
    (void)type;
    (void)text;
}

void wk_answer_unauthorized(struct wk_req *r)
{
    (void)r;
}

static int allowed(const char *path)
{
    const struct wk_route route = {.side = WK_SIDE_API, .path = path};
    struct wk_req r = {.route = &route};

    return wk_auth_operator(&r);
}

static void what_an_operator_does_is_not_for_strangers(void **state)
{
    static char none[] = "", token[] = "t\0";
    static const char *const operators[] = {"/cluster/*", "/manager/v1/webhooks", "/slot/skip"};

    (void)state;
    options.token = none;
    assert_true(allowed("/message/send"));
    for (size_t i = 0; i < sizeof(operators) / sizeof(operators[0]); i++) {
        local = 0;
        assert_false(allowed(operators[i]));
        local = 1;
        assert_true(allowed(operators[i]));
    }
    local = 0;
    options.token = token; /* it was checked before */
    assert_true(allowed("/slot/skip"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_an_operator_does_is_not_for_strangers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
