/* Which pages may call the client API.  Browsers send its headers to another origin only after a
 * preflight, so other requests need no check, whatever a proxy has made of Host. */
#include "http/client/client.h"

#include <stdio.h>
#include <strings.h>

#include "config/config.h"
#include "http/answer.h"
#include "http/auth/origin.h"
#include "http/text.h"

#define NAME_BYTES 320 /* This holds a scheme, the longest name of a host, and a port. */

/* Whether the page came from that listener of the host that it is calling. */
static bool cors_is_from(const char *listener, const char *origin, const char *host)
{
    const char *port = strrchr(listener, ':'), *page, *called;
    const size_t n = wk_config_url_host(origin, &page);

    return port && wk_text_ends(wk_str(origin), port) && wk_config_url_host(host, &called) == n &&
           strncasecmp(page, called, n) == 0;
}

static bool cors_lists(const struct wk_http *h, const char *origin)
{
    const wkim_config *cfg = h->client_api->config;
    const char *item;

    for (size_t i = 0; i < wkim_config_list(cfg, "clientApi.origins", i, &item); i++) {
        if (strcmp(item, "*") == 0 || strcasecmp(item, origin) == 0)
            return true;
    }
    return false;
}

bool wk_client_lists_origin(struct wk_req *r)
{
    return cors_lists(r->thread->http, wk_req_field(r, "Origin"));
}

static bool cors_allows(const struct wk_http *h, const char *origin, const char *host)
{
    return cors_lists(h, origin) || cors_is_from(h->opt.demo_addr, origin, host);
}

static void cors_copy_field(char out[NAME_BYTES], const struct wk_head *head, const char *name)
{
    const wkim_slice value = wk_head_field(head, name);

    (void)snprintf(out, NAME_BYTES, "%.*s", (int)value.n, value.n ? (const char *)value.p : "");
}

/* Browsers let any page open a WebSocket, so the node makes the check of a preflight itself.  Pages
 * of the client API's own origin need none.  Behind a proxy, that is the socket's origin too. */
bool wk_client_allows_socket(const struct wk_http *h, const struct wk_head *upgrade)
{
    char origin[NAME_BYTES], host[NAME_BYTES];

    if (wk_origin_is_own(upgrade))
        return true;
    cors_copy_field(origin, upgrade, "Origin");
    cors_copy_field(host, upgrade, "Host");
    return cors_allows(h, origin, host) ||
           cors_is_from(wkim_config_get(h->client_api->config, "clientApi.addr"), origin, host);
}

/* Only the token grants access, so an allowed page may add any header, as tracing libraries do. */
static void cors_allow_headers(struct wk_req *r)
{
    const char *asked = wk_req_field(r, "Access-Control-Request-Headers");

    wk_answer_field(r, "Access-Control-Allow-Headers",
                    *asked ? asked
                           : "Authorization, Content-Type, X-WK-Uid, X-WK-Device-Flag, "
                             "X-WK-Device-Id");
}

static bool cors_answer(struct wk_req *r, const char *methods, const char *exposed)
{
    const char *origin = wk_req_field(r, "Origin");

    if (!*origin || !cors_allows(r->thread->http, origin, wk_req_field(r, "Host")))
        return false;
    wk_answer_field(r, "Access-Control-Allow-Origin", origin);
    if (!wk_text_equal(r->head.method, "OPTIONS")) {
        wk_answer_field(r, "Access-Control-Expose-Headers", exposed);
        return true;
    }
    wk_answer_field(r, "Access-Control-Allow-Methods", methods);
    cors_allow_headers(r);
    wk_answer_field(r, "Access-Control-Max-Age", "7200");
    return true;
}

bool wk_client_cors(struct wk_req *r)
{
    wk_answer_field(r, "Cache-Control", "no-store");
    wk_answer_field(r, "Vary", "Origin");
    return cors_answer(r, "GET, POST", "X-WK-Content-Epoch, Retry-After, X-WK-Upgrade-Needed");
}

bool wk_client_cors_for_files(struct wk_req *r)
{
    wk_answer_field(r, "Vary", "Origin");
    return cors_answer(r, "GET, HEAD, PUT",
                       "Accept-Ranges, Content-Disposition, Content-Range, ETag, Retry-After");
}
