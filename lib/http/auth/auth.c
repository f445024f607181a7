#include "http/auth/auth.h"

#include "http/answer.h"
#include "http/auth/origin.h"
#include "http/route.h"
#include "http/text.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

int wk_auth_allows(const struct wk_req *r)
{
    const char *token = wk_req_options(r)->token;

    if (!*token)
        return 1;
    return wk_text_same_secret(wk_head_field(&r->head, "token"), wk_text_slice(token));
}

int wk_auth_operator(const struct wk_req *r)
{
    static const char *const paths[] = {"/cluster/", "/manager/v1/", "/slot/"};
    int is_one = 0;

    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        is_one |= strncmp(r->route->path, paths[i], strlen(paths[i])) == 0;
    if (r->route->side != WK_SIDE_API || !is_one)
        return 1;
    /* If managerToken is set, wk_auth_allows has already checked it.  A browser on this host
     * connects from here for every site that it shows. */
    return *wk_req_options(r)->token || (wk_req_is_local(r) && wk_origin_is_local(&r->head));
}

const char *wk_auth_user(struct wk_req *r)
{
    wkim_slice token = wk_head_field(&r->head, "Authorization");

    if (!token.p)
        token = wk_req_query(r, "Authorization");
    if (token.n > 7 && memcmp(token.p, "Bearer ", 7) == 0)
        token = (wkim_slice){token.p + 7, token.n - 7};
    return wk_accounts_of_token(r->thread->http->accounts, wk_text_trim(token), time(NULL));
}

/* {"error":{"code","message"}} with the real status, as routes below /manager/v1 answer. */
static void auth_refuse_v1(struct wk_req *r, const char *user)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    if (user) {
        wk_jsonbuf_lit(&b, "{\"error\":{\"code\":\"forbidden\",\"message\":\"needs the grant ");
        wk_jsonbuf_lit(&b, r->route->needs);
        wk_jsonbuf_lit(&b, "\"}}");
    } else {
        wk_jsonbuf_lit(&b, "{\"error\":{\"code\":\"unauthorized\","
                           "\"message\":\"Authorization header is required\"}}");
    }
    wk_answer_buf(r, user ? 403 : 401, WK_JSON_TYPE, &b);
}

int wk_auth_permits(struct wk_req *r)
{
    const char *needs = r->route->needs, *colon = needs ? strchr(needs, ':') : NULL;
    int v1 = strncmp(r->route->path, "/manager/v1/", 12) == 0;
    char resource[40];

    if (!colon || (v1 && (r->route->side == WK_SIDE_API ||
                          (*wk_req_options(r)->token && wk_auth_allows(r)))))
        return 1;
    const char *user = wk_auth_user(r);

    (void)snprintf(resource, sizeof(resource), "%.*s", (int)(colon - needs), needs);
    if (user && wk_accounts_allow(r->thread->http->accounts, wk_text_slice(user), resource,
                                  colon[1]))
        return 1;
    /* Configured accounts get HTTP 400 outside /manager/v1, as in version 2. */
    const int guest = user && wk_accounts_is_guest(r->thread->http->accounts, wk_text_slice(user));

    if (v1)
        auth_refuse_v1(r, user);
    else
        wk_answer_text(r, guest ? 403 : 400, WK_JSON_TYPE,
                       "{\"detail\":\"the account has no grant for this\",\"msg\":\"没有权限\","
                       "\"status\":403}");
    return 0;
}
