/* Passes the requests below /plugins/NO to that plugin's Route hook. */
#include "http/api/plugin.h"

#include <ctype.h>

#include "http/answer.h"
#include "http/api/fulltext.h"
#include "http/route.h"
#include "http/text.h"
#include "plugin/wire.h"

#define PREFIX "/plugins/"
#define PAIRS_MAX 1000 /* distinct headers, and distinct query parameters */

static bool route_unescape(struct wk_req *r, wkim_slice *text, bool in_query)
{
    uint8_t *p = wk_req_alloc(r, text->n + 1);
    const wkim_ssize n = p ? wk_text_unescape(*text, in_query, p) : -1;

    *text = wk_slice(p, n < 0 ? 0 : (size_t)n);
    return n >= 0;
}

/* Go's spelling of header names, as in Content-Type. */
static bool route_canonicalize(struct wk_req *r, wkim_slice *name)
{
    uint8_t *p = wk_req_alloc(r, name->n + 1);

    for (size_t i = 0; p && i < name->n; i++)
        p[i] = (uint8_t)(i == 0 || p[i - 1] == '-' ? toupper(name->p[i]) : tolower(name->p[i]));
    name->p = p;
    return p != NULL;
}

/* Cuts off what comes before the next separator. */
static wkim_slice route_cut(wkim_slice *rest, char separator)
{
    wkim_slice first = *rest;

    if (!wk_text_split(*rest, separator, &first, rest))
        rest->n = 0;
    return first;
}

/* Keeps the first value of each key. */
static bool route_add(struct wk_req *r, Pdk__Pair **pairs, size_t *count, wkim_slice key,
                      wkim_slice value)
{
    for (size_t i = 0; i < *count; i++)
        if (wk_slice_eq(plugin_slice(pairs[i]->key), key))
            return true;
    Pdk__Pair *pair = *count < PAIRS_MAX ? wk_req_alloc(r, sizeof(*pair)) : NULL;
    if (!pair)
        return false;
    pdk__pair__init(pair);
    pair->key = plugin_bytes(key);
    pair->value = plugin_bytes(value);
    pairs[(*count)++] = pair;
    return wk_slice_is_utf8(key) && wk_slice_is_utf8(value);
}

static bool route_encode(struct wk_req *r, wkim_slice path, struct wk_buf *out)
{
    Pdk__HttpRequest request = PDK__HTTP_REQUEST__INIT;
    Pdk__Pair *headers[PAIRS_MAX], *query[PAIRS_MAX];
    bool ok = route_unescape(r, &path, false) && wk_slice_is_utf8(path);

    for (wkim_slice rest = r->head.fields; ok && rest.n;) {
        wkim_slice value = route_cut(&rest, '\n'), name = wk_text_trim(route_cut(&value, ':'));

        if (name.n && !wk_head_same(name, "Host") && !wk_head_same(name, "Transfer-Encoding"))
            ok = route_canonicalize(r, &name) &&
                 route_add(r, headers, &request.n_headers, name, wk_text_trim(value));
    }
    for (wkim_slice rest = r->head.query; ok && rest.n;) {
        wkim_slice name, value;

        wk_text_next_parameter(&rest, &name, &value);
        if (name.n)
            ok = route_unescape(r, &name, true) && route_unescape(r, &value, true) &&
                 route_add(r, query, &request.n_query, name, value);
    }
    request.method = plugin_bytes(r->head.method);
    request.path = plugin_bytes(path.n ? path : WK_LIT("/"));
    request.headers = headers;
    request.query = query;
    request.body = plugin_bytes(wk_slice(r->body.p, r->body.n));
    if (ok)
        plugin_pack(out, &request.base);
    return ok;
}

/* The server sets the framing and CORS headers itself. */
static bool route_header_passes(wkim_slice name, wkim_slice value)
{
    static const char *const own[] = {
        "Content-Length", "Transfer-Encoding",           "Connection",
        "Date",           "Access-Control-Allow-Origin", "Access-Control-Allow-Credentials"
    };

    for (size_t i = 0; i < WK_COUNT(own); i++)
        if (wk_head_same(name, own[i]))
            return false;
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] <= ' ' || name.p[i] > '~' || name.p[i] == ':')
            return false;
    for (size_t i = 0; i < value.n; i++)
        if (value.p[i] < ' ' && value.p[i] != '\t')
            return false;
    return name.n > 0;
}

static void route_respond(struct wk_req *r, const Pdk__HttpResponse *response)
{
    const char *type = WK_TEXT_TYPE;
    struct wk_jsonbuf body;

    for (size_t i = 0; i < response->n_headers; i++) {
        const wkim_slice name = plugin_slice(response->headers[i]->key);
        const wkim_slice value = plugin_slice(response->headers[i]->value);

        if (!route_header_passes(name, value) ||
            r->fields.n + name.n + value.n > (size_t)WK_HTTP_HEADERS_MAX)
            continue;
        if (wk_head_same(name, "Content-Type"))
            type = NULL;
        wk_jsonbuf_raw(&r->fields, (const char *)name.p, name.n);
        wk_jsonbuf_lit(&r->fields, ": ");
        wk_jsonbuf_raw(&r->fields, (const char *)value.p, value.n);
        wk_jsonbuf_lit(&r->fields, "\r\n");
    }
    /* A plugin's page must not share the console's origin. */
    if (r->listener->side == WK_SIDE_MANAGER)
        wk_answer_field(r, "Content-Security-Policy", "sandbox allow-scripts allow-forms");
    wk_jsonbuf_init(&body);
    if (response->body.len && response->status != 204 && response->status != 304)
        wk_jsonbuf_raw(&body, (const char *)response->body.data, response->body.len);
    wk_answer_buf(r, body.failed ? 503 : response->status, type, &body);
}

static void route_on_response(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_arena arena = { 0 };
    wkim_slice out;

    if (wk_answer_failed(c, reply))
        return;
    const int code = wk_plugins_result(reply, &out);
    if (code == WKIM_ENOTFOUND && wk_api_fulltext(c->req))
        return;
    const Pdk__HttpResponse *response =
        code == WKIM_OK ? plugin_unpack(&arena, &pdk__http_response__descriptor, out) : NULL;
    if (code == WKIM_ETIMEOUT || code == WKIM_EPROTO) { /* status and text of version 2 */
        Pdk__HttpResponse failure = PDK__HTTP_RESPONSE__INIT;

        failure.status = 500;
        failure.body =
            plugin_bytes(code == WKIM_EPROTO ? out : WK_LIT("context deadline exceeded"));
        route_respond(c->req, &failure);
    } else if (code != WKIM_OK) {
        wk_api_plugin_refuse(c->req, code, out);
    } else if (!response || response->status < 200 || response->status > 599) {
        wk_answer_problem(c->req, 502, WK_JSON_TYPE, "the plugin gave no valid HTTP response",
                          NULL);
    } else {
        route_respond(c->req, response);
    }
    wk_arena_fini(&arena);
}

void wk_api_plugin_route(struct wk_req *r)
{
    const size_t skip = r->head.path.n < strlen(PREFIX) ? r->head.path.n : strlen(PREFIX);
    const wkim_slice tail = wk_slice(r->head.path.p + skip, r->head.path.n - skip);
    wkim_slice rest = tail, no = route_cut(&rest, '/');
    struct wk_buf request = WK_BUF_INIT;

    if (!route_encode(r, wk_slice(tail.p + no.n, tail.n - no.n), &request) ||
        !route_unescape(r, &no, false))
        wk_answer_error(r, "a request to a plugin needs valid escapes and UTF-8, and at most 1000 "
                           "headers and 1000 parameters");
    else if (request.oom)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else
        wk_api_plugin_call(r, 0, WK_PLUGINS_ROUTE, no, wk_buf_slice(&request), route_on_response);
    wk_buf_fini(&request);
}
