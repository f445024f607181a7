/* The chat page that apps embed, under /chat/.  Its files are in the folder chat of the demo_dir.
 *
 * They are public, so that a page of any origin can load the element and say why it is refused.
 * The frame holds the token, and only clientApi.origins and the API's own origin may have it. */
#include "http/client/client.h"

#include <stdio.h>
#include <string.h>

#include "http/answer.h"
#include "http/files.h"
#include "http/text.h"

#define PREFIX "/chat/"
#define ORIGIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-._:/"
#define POLICY                                                                                     \
    "default-src 'self'; style-src * 'unsafe-inline'; font-src * data:; connect-src * ws: wss:; "  \
    "img-src * blob: data:; media-src * blob:; base-uri 'none'; form-action 'none'; "              \
    "object-src 'none'"
/* An app's page may start without a network, so a browser may use the script that it has while it
 * asks for the next one. */
#define SCRIPT_CACHING "max-age=5, stale-while-revalidate=2592000"

bool wk_page_is_wanted(const struct wk_req *r)
{
    const size_t n = strlen(PREFIX);

    return r->head.path.n >= n && memcmp(r->head.path.p, PREFIX, n) == 0 &&
           (wk_text_equal(r->head.method, "GET") || wk_text_equal(r->head.method, "HEAD"));
}

/* An origin that a policy cannot name, such as null, is left out and so cannot have the frame. */
static void page_put_ancestors(struct wk_jsonbuf *b, const wkim_config *cfg)
{
    const size_t before = b->n;
    const char *origin;

    wk_jsonbuf_lit(b, "; frame-ancestors 'self'");
    for (size_t i = 0; i < wkim_config_list(cfg, "clientApi.origins", i, &origin); i++) {
        if (strcmp(origin, "*") == 0) { /* In a policy, * would leave out the schemes of apps. */
            b->n = before;
            return;
        }
        if (strcmp(origin, "file://") == 0) {
            wk_jsonbuf_lit(b, " file:");
        } else if (strstr(origin, "://") && !origin[strspn(origin, ORIGIN_CHARACTERS)]) {
            wk_jsonbuf_char(b, ' ');
            wk_jsonbuf_lit(b, origin);
        }
    }
}

/* An app with a Cross-Origin-Embedder-Policy can only show a frame that has one too.  That
 * restricts the frame's pictures, so the element asks for it only where it has to. */
static void page_add_embedder_policy(struct wk_req *r)
{
    static const char *const policies[] = { "credentialless", "require-corp" };

    for (size_t i = 0; i < sizeof(policies) / sizeof(*policies); i++)
        if (wk_text_equal(wk_req_query(r, "embedder"), policies[i]))
            wk_answer_field(r, "Cross-Origin-Embedder-Policy", policies[i]);
}

static bool page_add_policy(struct wk_req *r)
{
    struct wk_jsonbuf b;

    page_add_embedder_policy(r);
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, POLICY);
    page_put_ancestors(&b, r->thread->http->client_api->config);
    wk_jsonbuf_char(&b, '\0');
    const bool ok = !b.failed;

    if (ok)
        wk_answer_field(r, "Content-Security-Policy", b.p);
    wk_jsonbuf_fini(&b);
    return ok;
}

static bool page_has_push(const wkim_config *cfg)
{
    return *wkim_config_get(cfg, "push.httpAddr") || wkim_config_int(cfg, "push.inProcess");
}

static const char *page_caching(wkim_slice name)
{
    if (wk_text_equal(name, "embed.js") || wk_text_equal(name, "unread.js"))
        return SCRIPT_CACHING;
    /* The build puts a hyphen and a hash into the name of each file that never changes. */
    return memchr(name.p, '-', name.n) ? "public, max-age=31536000, immutable" : "no-cache";
}

static void page_answer_config(struct wk_req *r)
{
    const wkim_config *cfg = r->thread->http->client_api->config;
    const char *origin;
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "export default ");
    wk_demo_put_features(r, &b);
    wk_jsonbuf_member_u64(&b, "push", page_has_push(cfg));
    wk_jsonbuf_lit(&b, ",\"origins\":[");
    for (size_t i = 0; i < wkim_config_list(cfg, "clientApi.origins", i, &origin); i++) {
        if (i)
            wk_jsonbuf_char(&b, ',');
        wk_jsonbuf_cstr(&b, origin);
    }
    wk_jsonbuf_lit(&b, "]};\n");
    if (b.failed) {
        wk_jsonbuf_fini(&b);
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    wk_answer_field(r, "Cache-Control", "no-cache");
    wk_answer_buf(r, 200, "text/javascript; charset=utf-8", &b);
}

static void page_refuse(struct wk_req *r, int status, const char *code, const char *text)
{
    wk_answer_field(r, "Cache-Control", "no-store");
    wk_answer_coded(r, status, code, text);
}

void wk_page_answer(struct wk_req *r)
{
    const char *demo_dir = r->thread->http->host.options.demo_dir;
    const wkim_slice name = { r->head.path.p + strlen(PREFIX), r->head.path.n - strlen(PREFIX) };
    char folder[4096];

    wk_answer_field(r, "Access-Control-Allow-Origin", "*");
    wk_answer_field(r, "Cross-Origin-Resource-Policy", "cross-origin");
    if (!r->thread->http->client_api->page) {
        page_refuse(r, 404, "not_configured", "clientApi.page is off");
        return;
    }
    (void)snprintf(folder, sizeof(folder), "%s/chat", demo_dir);
    if (wk_text_equal(name, "config.js"))
        page_answer_config(r);
    else if (wk_text_ends(name, ".html") && !page_add_policy(r))
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (wk_files_answer_packed(r, folder, name, page_caching(name)))
        return;
    else if (wk_text_equal(name, "embed.js") || wk_text_equal(name, "frame.html"))
        page_refuse(r, 503, "unavailable",
                    "the chat page is not built: run make web, or name its folder in demo_dir");
    else
        page_refuse(r, 404, "not_found", "the chat page has no such file");
}
