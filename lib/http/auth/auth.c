#include "http/auth/auth.h"

#include "base/error.h"
#include "base/mem.h"
#include "config/generated.h"
#include "config/secrets.h"
#include "http/answer.h"
#include "http/auth/origin.h"
#include "http/route.h"
#include "http/text.h"
#include "node/removal/retention.h"
#include "node/settings/exchange.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

/* Behind the two tokens, a byte has these bits.  The path of the generated token's file follows. */
enum { CURRENT_IS_PUBLIC = 1, PREVIOUS_IS_PUBLIC = 2, IS_GENERATED = 4 };

struct tokens {
    wkim_slice current, previous;
    char flags;
    const char *file;
};

char *wk_auth_tokens(const wkim_config *cfg, const char *generated, const char *root)
{
    const char *configured = wkim_config_get(cfg, "managerToken");
    const char *token = *configured ? configured : generated;
    const char *previous = wkim_config_get(cfg, "previousManagerToken");
    const size_t size = strlen(token) + strlen(previous) + strlen(root) + sizeof(WK_TOKEN_FILE) + 4;
    char *all = wk_malloc(size);
    int flags = *configured ? 0 : IS_GENERATED;

    WK_ASSERT(*token);
    if (wk_unfilled_of(wk_str(token)) != WK_FILLED)
        flags |= CURRENT_IS_PUBLIC;
    if (wk_unfilled_of(wk_str(previous)) != WK_FILLED)
        flags |= PREVIOUS_IS_PUBLIC;
    if (all)
        (void)snprintf(all, size, "%s%c%s%c%c%s/" WK_TOKEN_FILE, token, 0, previous, 0, flags,
                       root);
    return all;
}

static struct tokens auth_tokens_of(const struct wk_http_options *o)
{
    const char *token = o->token;
    const wkim_slice current = wk_str(token), previous = wk_str(token + current.n + 1);
    const char *flags = token + current.n + previous.n + 2;

    return (struct tokens){current, previous, *flags, flags + 1};
}

bool wk_auth_token_is_generated(const struct wk_http_options *o)
{
    return auth_tokens_of(o).flags & IS_GENERATED;
}

/* No proxy, other machine or foreign page is known to have made it.  That proves nothing. */
static bool auth_looks_direct(const struct wk_req *r)
{
    return wk_req_is_local(r) && wk_origin_is_own(&r->head) &&
           wk_origin_host_is_private(&r->head, wk_req_options(r)->advertise.host);
}

/* The member that has relayed a request has checked its caller. */
static bool auth_takes_sample(const struct wk_req *r)
{
    return wk_req_options(r)->is_open || r->relayed || auth_looks_direct(r);
}

static bool auth_is_members_token(const struct wk_req *r, wkim_slice given)
{
    struct wk_exchange *exchange = wk_retention_exchange(wk_req_node(r));

    return exchange && given.n && wk_exchange_has_token(exchange, given);
}

enum auth_result { AUTH_ALLOWED, AUTH_WRONG_TOKEN, AUTH_SAMPLE_FROM_AFAR };

static enum auth_result auth_check(const struct wk_req *r)
{
    const struct tokens t = auth_tokens_of(wk_req_options(r));
    const wkim_slice given = wk_head_field(&r->head, "token");
    const bool is_current = wk_text_same_secret(given, t.current) ||
                            (t.flags & IS_GENERATED && auth_is_members_token(r, given));
    const bool is_previous = !is_current && t.previous.n && wk_text_same_secret(given, t.previous);

    if (!is_current && !is_previous)
        return AUTH_WRONG_TOKEN;
    const bool is_secret = !(t.flags & (is_current ? CURRENT_IS_PUBLIC : PREVIOUS_IS_PUBLIC));

    return is_secret || auth_takes_sample(r) ? AUTH_ALLOWED : AUTH_SAMPLE_FROM_AFAR;
}

bool wk_auth_has_token(const struct wk_req *r)
{
    return auth_check(r) == AUTH_ALLOWED;
}

static bool auth_is_for_operators(const struct wk_route *route)
{
    static const char *const paths[] = {"/cluster/", "/manager/v1/", "/slot/"};
    bool is_one = false;

    for (size_t i = 0; route && i < WK_COUNT(paths); i++)
        is_one |= strncmp(route->path, paths[i], strlen(paths[i])) == 0;
    return is_one;
}

int wk_auth_allows(const struct wk_req *r)
{
    const struct wk_http_options *o = wk_req_options(r);
    const bool is_open = o->is_open && wk_auth_token_is_generated(o);

    return (is_open && !auth_is_for_operators(r->route)) || wk_auth_has_token(r);
}

static const char *auth_mistake(const struct wk_req *r)
{
    if (wk_head_field(&r->head, "token").n)
        return "the header \"token\" has the wrong value";
    if (wk_head_field(&r->head, "Authorization").n)
        return "the HTTP API does not take its token from Authorization";
    return "this request needs a token";
}

/* The path of rootDir is of use only on this machine, and foreign pages can read the response. */
static void auth_ask_for_token(struct wk_req *r, const struct tokens *t)
{
    char text[PATH_MAX + 300];

    if (t->flags & IS_GENERATED)
        (void)snprintf(text, sizeof(text),
                       "%s: the server has no managerToken and has generated one, so send the "
                       "content of its file %s in the header \"token\"",
                       auth_mistake(r),
                       auth_looks_direct(r) ? t->file : "<rootDir>/" WK_TOKEN_FILE);
    else
        (void)snprintf(text, sizeof(text),
                       "%s: send the server's managerToken in the header \"token\"",
                       auth_mistake(r));
    wk_answer_coded(r, 401, "unauthorized", text);
}

/* WuKongIM's 401 is empty.  It generates no token, so that refusal is ours in a dialect too. */
void wk_auth_refuse(struct wk_req *r)
{
    const struct tokens t = auth_tokens_of(wk_req_options(r));
    const bool is_sample = auth_check(r) == AUTH_SAMPLE_FROM_AFAR;

    if (is_sample || t.flags & IS_GENERATED)
        atomic_fetch_add_explicit(&r->thread->http->not_local, 1, memory_order_relaxed);
    if (is_sample)
        wk_answer_coded(r, 403, "forbidden",
                        "managerToken is a published sample, so the HTTP API serves only direct "
                        "requests from its own machine, and no page of another origin. Set a "
                        "random managerToken and send it in the header token, or set httpOpen: "
                        "true to serve everybody");
    else if (t.flags & IS_GENERATED || !wk_req_has_dialect(r))
        auth_ask_for_token(r, &t);
    else
        wk_answer_unauthorized(r);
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

/* With the real status, as every route answers outside the dialects. */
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
    return wk_auth_has_token(r) || auth_account_has(r, grant);
}

int wk_auth_require(struct wk_req *r, const char *grant)
{
    if (r->route->side == WK_SIDE_API ? auth_is_v1(r) || auth_account_has(r, grant)
                                      : wk_auth_has(r, grant))
        return 1;
    if (auth_is_v1(r) || !wk_req_has_dialect(r))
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
