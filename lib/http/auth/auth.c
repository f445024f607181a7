#include "http/auth/auth.h"

#include "base/mem.h"
#include "config/secrets.h"
#include "http/answer.h"
#include "http/auth/origin.h"
#include "http/route.h"
#include "http/text.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

/* Behind the two tokens, a byte has a bit for each one that anybody can guess. */
enum { CURRENT_IS_PUBLIC = 1, PREVIOUS_IS_PUBLIC = 2 };

char *wk_auth_tokens(const wkim_config *cfg)
{
    const char *token = wkim_config_get(cfg, "managerToken");
    const char *previous = wkim_config_get(cfg, "previousManagerToken");
    const size_t first = strlen(token) + 1, second = strlen(previous) + 1;
    char *both = wk_malloc(first + second + 1);

    if (!both)
        return NULL;
    memcpy(both, token, first);
    memcpy(both + first, previous, second);
    both[first + second] = 0;
    if (wk_unfilled_of(wk_str(token)) != WK_FILLED)
        both[first + second] |= CURRENT_IS_PUBLIC;
    if (wk_unfilled_of(wk_str(previous)) != WK_FILLED)
        both[first + second] |= PREVIOUS_IS_PUBLIC;
    return both;
}

/* The member that has relayed a request has checked its caller. */
static bool auth_needs_no_secret(const struct wk_req *r)
{
    const struct wk_http_options *o = wk_req_options(r);

    if (o->is_open || r->relayed)
        return true;
    return wk_req_is_local(r) && wk_origin_is_own(&r->head) &&
           wk_origin_host_is_private(&r->head, o->advertise.host);
}

enum wk_auth_result wk_auth_check(const struct wk_req *r)
{
    const char *token = wk_req_options(r)->token;
    const char *previous = token + strlen(token) + 1;
    const char public = previous[strlen(previous) + 1];
    const wkim_slice given = wk_head_field(&r->head, "token");
    const bool is_current = !*token || wk_text_same_secret(given, wk_text_slice(token));
    const bool is_previous =
        !is_current && *previous && wk_text_same_secret(given, wk_text_slice(previous));

    if (!is_current && !is_previous)
        return WK_AUTH_WRONG_TOKEN;
    const bool is_secret = !(public & (is_current ? CURRENT_IS_PUBLIC : PREVIOUS_IS_PUBLIC));

    return is_secret || auth_needs_no_secret(r) ? WK_AUTH_ALLOWED : WK_AUTH_NOT_LOCAL;
}

int wk_auth_allows(const struct wk_req *r)
{
    return wk_auth_check(r) == WK_AUTH_ALLOWED;
}

void wk_auth_refuse(struct wk_req *r)
{
    char text[300];

    if (wk_auth_check(r) == WK_AUTH_WRONG_TOKEN) {
        wk_answer_unauthorized(r);
        return;
    }
    atomic_fetch_add_explicit(&r->thread->http->not_local, 1, memory_order_relaxed);
    (void)snprintf(text, sizeof(text),
                   "%s, so the HTTP API serves only direct requests from its own machine, and no "
                   "page of another origin. Set a random managerToken and send it in the header "
                   "token, or set httpOpen: true to serve everybody",
                   *wk_req_options(r)->token ? "managerToken is a published sample"
                                             : "There is no managerToken");
    wk_answer_problem(r, 403, WK_JSON_TYPE, text, NULL);
}

int wk_auth_operator(const struct wk_req *r)
{
    static const char *const paths[] = {"/cluster/", "/manager/v1/", "/slot/"};
    int is_one = 0;

    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        is_one |= strncmp(r->route->path, paths[i], strlen(paths[i])) == 0;
    if (r->route->side != WK_SIDE_API || !is_one)
        return 1;
    return wk_auth_is_operator(r);
}

int wk_auth_is_operator(const struct wk_req *r)
{
    /* If managerToken is set, wk_auth_allows has already checked it.  A browser on this host
     * connects from here for every site that it shows. */
    return *wk_req_options(r)->token || (wk_req_is_local(r) && wk_origin_is_local(&r->head));
}

wkim_slice wk_auth_bearer(struct wk_req *r)
{
    wkim_slice token = wk_head_field(&r->head, "Authorization");

    if (!token.p)
        token = wk_req_query(r, "Authorization");
    if (token.n > 7 && memcmp(token.p, "Bearer ", 7) == 0)
        token = (wkim_slice){token.p + 7, token.n - 7};
    return wk_text_trim(token);
}

const char *wk_auth_user(struct wk_req *r)
{
    return wk_accounts_of_token(r->thread->http->accounts, wk_auth_bearer(r), wk_req_time_s(r));
}

/* With the real status, as routes below /manager/v1 answer. */
static void auth_refuse_v1(struct wk_req *r, const char *user, const char *grant)
{
    char text[80] = "Authorization header is required";

    if (user)
        (void)snprintf(text, sizeof(text), "needs the grant %s", grant);
    wk_answer_problem(r, user ? 403 : 401, WK_JSON_TYPE, text, NULL);
}

/* Version 2's clients sign out on 401, and expect HTTP 400 for a missing grant. */
static void auth_refuse_v2(struct wk_req *r, const char *user)
{
    const int guest = user && wk_accounts_is_guest(r->thread->http->accounts, wk_text_slice(user));

    if (user || r->route->side == WK_SIDE_API)
        wk_answer_text(r, guest ? 403 : 400, WK_JSON_TYPE,
                       "{\"detail\":\"the account has no grant for this\",\"msg\":\"没有权限\","
                       "\"status\":403}");
    else if (wk_head_field(&r->head, "Authorization").n || wk_req_query_has(r, "Authorization"))
        wk_answer_text(r, 401, WK_JSON_TYPE, "{\"error\":\"token is invalid or expired\"}");
    else
        wk_answer_text(r, 401, WK_JSON_TYPE, "{\"error\":\"Authorization header is required\"}");
}

static int auth_is_v1(const struct wk_req *r)
{
    return strncmp(r->route->path, "/manager/v1/", 12) == 0;
}

static int auth_account_has(struct wk_req *r, const char *grant)
{
    /* Version 2 has a resource for each action, such as slotMigrate; the object's covers them. */
    static const struct {
        const char *prefix, *resource;
    } wider[] = {{"slot", "slot"}, {"clusterchannel", "channel"}, {"plugin", "plugin"}};
    const wkim_slice user = wk_text_slice(wk_auth_user(r));
    const char *colon = strchr(grant, ':');
    char resource[40];

    if (!user.n)
        return 0;
    for (size_t i = 0; i < WK_COUNT(wider); i++) {
        if (strncmp(grant, wider[i].prefix, strlen(wider[i].prefix)) == 0 &&
            wk_accounts_allow(r->thread->http->accounts, user, wider[i].resource, colon[1]))
            return 1;
    }
    (void)snprintf(resource, sizeof(resource), "%.*s", (int)(colon - grant), grant);
    return wk_accounts_allow(r->thread->http->accounts, user, resource, colon[1]);
}

int wk_auth_has(struct wk_req *r, const char *grant)
{
    return (*wk_req_options(r)->token && wk_auth_allows(r)) || auth_account_has(r, grant);
}

int wk_auth_require(struct wk_req *r, const char *grant)
{
    if (r->route->side == WK_SIDE_API ? auth_is_v1(r) || auth_account_has(r, grant)
                                      : wk_auth_has(r, grant))
        return 1;
    if (auth_is_v1(r))
        auth_refuse_v1(r, wk_auth_user(r), grant);
    else
        auth_refuse_v2(r, wk_auth_user(r));
    return 0;
}

int wk_auth_permits(struct wk_req *r)
{
    const char *needs = r->route->needs;

    return !needs || !strchr(needs, ':') || wk_auth_require(r, needs);
}
