/* Which pages may call the client API.  Browsers send its headers to another origin only after a
 * preflight, so other requests need no check, whatever a proxy has made of Host. */
#include "http/client/client.h"

#include <stdio.h>
#include <strings.h>

#include "config/config.h"
#include "http/answer.h"
#include "http/text.h"

/* Whether the page came from the demo port of the host that it is calling. */
static bool cors_is_demo(struct wk_req *r, const char *origin)
{
    const char *port = strrchr(wk_req_options(r)->demo_addr, ':'), *page, *called;
    const size_t n = wk_config_url_host(origin, &page);

    return port && wk_text_ends(wk_str(origin), port) &&
           wk_config_url_host(wk_req_field(r, "Host"), &called) == n &&
           strncasecmp(page, called, n) == 0;
}

bool wk_client_lists_origin(struct wk_req *r)
{
    const char *origin = wk_req_field(r, "Origin");
    const wkim_config *cfg = r->thread->http->client_api->config;
    const char *item;

    for (size_t i = 0; i < wkim_config_list(cfg, "clientApi.origins", i, &item); i++) {
        if (strcmp(item, "*") == 0 || strcasecmp(item, origin) == 0)
            return true;
    }
    return false;
}

/* Only the token grants access, so an allowed page may add any header, as tracing libraries do. */
static void cors_allow_headers(struct wk_req *r)
{
    const char *asked = wk_req_field(r, "Access-Control-Request-Headers");

    wk_answer_field(r, "Access-Control-Allow-Headers",
                    *asked ? asked : "Authorization, Content-Type, X-WK-Uid, X-WK-Device-Flag");
}

static bool cors_answer(struct wk_req *r, const char *methods, const char *exposed)
{
    const char *origin = wk_req_field(r, "Origin");

    if (!*origin || !(wk_client_lists_origin(r) || cors_is_demo(r, origin)))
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
    /* Without this header, the adapter of release 0.9.0 keeps its older behaviour. */
    wk_answer_field(r, "X-WK-Defaults", "0.7");
    return cors_answer(r, "GET, POST",
                       "X-WK-Content-Epoch, Retry-After, X-WK-Defaults, X-WK-Upgrade-Needed");
}

bool wk_client_cors_for_files(struct wk_req *r)
{
    wk_answer_field(r, "Vary", "Origin");
    return cors_answer(r, "GET, HEAD, PUT",
                       "Accept-Ranges, Content-Disposition, Content-Range, ETag, Retry-After");
}
