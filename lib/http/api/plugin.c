/* Listing, configuring and removing plugins, and binding users to them. */
#include "http/api/plugin.h"

#include "http/answer.h"
#include "http/api/connz.h"
#include "http/auth/auth.h"
#include "http/decode.h"
#include "http/route.h"
#include "http/text.h"

#include <wkim/user.h>

#include <stdio.h>
#include <stdlib.h>

#define BINDINGS_MAX 1000u /* answered */

struct plugin_body {
    wkim_slice uid, plugin_no;
    uint64_t node_id;
    const json_t *config;
};

#define F(name, kind) WK_FIELD(struct plugin_body, name, kind)
static const struct wk_field bind_fields[] = {F(uid, STR), F(plugin_no, STR)};
static const struct wk_field node_fields[] = {F(plugin_no, STR), F(node_id, U64)};
static const struct wk_field config_fields[] = {F(node_id, U64), F(config, JSON)};
#undef F
WK_BODY(plugin_config, "pluginReq", config_fields);
WK_BODY(plugin_user, "pluginUserReq", bind_fields);
WK_BODY(plugin_node, "pluginReq", node_fields);

/* Errors of plugins are HTTP 400 with a status of their own in the body. */
/* As in WuKongIM, only the body has the real status. */
static void plugin_refuse_with_400(struct wk_req *r, int status, const char *code, const char *text)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"status\":", (uint64_t)status);
    if (!wk_req_has_dialect(r))
        wk_jsonbuf_member_cstr(&b, "code", code);
    wk_jsonbuf_member_cstr(&b, "msg", text);
    wk_jsonbuf_char(&b, '}');
    wk_answer_buf(r, 400, WK_JSON_TYPE, &b);
}

void wk_api_plugin_refuse(struct wk_req *r, int code, wkim_slice cause)
{
    char text[256];

    (void)snprintf(text, sizeof(text), "%.*s", (int)cause.n, cause.n ? (const char *)cause.p : "");
    if (code == WKIM_ENOTFOUND)
        plugin_refuse_with_400(r, 404, "not_found", "plugin not found");
    else if (code == WKIM_ESTOPPED)
        plugin_refuse_with_400(r, 503, "unavailable", "plugin offline");
    else if (r->failed_text && (code == WKIM_ETIMEOUT || code == WKIM_EPROTO))
        wk_answer_problem(r, code == WKIM_EPROTO ? 502 : 504, WK_JSON_TYPE, r->failed_text, text);
    else if (code == WKIM_EINVAL)
        wk_answer_error(r, text);
    else
        wk_answer_code(r, code, text);
}

void wk_api_plugin_call(struct wk_req *r, uint64_t node_id, enum wk_plugins_op op, wkim_slice no,
                        wkim_slice in,
                        void (*then)(struct wk_http_call *c, const wkim_reply *reply))
{
    if (wk_connz_refuses_node(r, node_id))
        return;
    const int rc = wk_plugins_call(r->thread->http->host.plugins, node_id, op, no, in,
                                   wk_req_queue(r), WKIM_TAG(&r->call));
    r->call.index = op;
    if (wk_req_try(&r->call, then, rc) != WKIM_OK)
        wk_answer_code(r, rc, wkim_last_error()->text);
}

static void plugin_on_result(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;
    wkim_slice out;

    if (wk_answer_failed(c, reply))
        return;
    const int code = wk_plugins_result(reply, &out);
    if (c->index == WK_PLUGINS_CONFIGURE)
        c->req->failed_text = "the configuration is saved, but the plugin did not confirm it";
    if (code != WKIM_OK) {
        wk_api_plugin_refuse(c->req, code, out);
    } else if (c->index == WK_PLUGINS_LIST) {
        wk_jsonbuf_init(&b);
        wk_jsonbuf_raw(&b, (const char *)out.p, out.n);
        wk_answer_json(c->req, &b);
    } else {
        wk_answer_ok(c->req);
    }
}

void wk_api_plugins(struct wk_req *r)
{
    wk_api_plugin_call(r, wk_req_query_u64(r, "node_id"), WK_PLUGINS_LIST, wk_text_slice(""),
                       wk_req_query(r, "type"), plugin_on_result);
}

/* ---- bindings -------------------------------------------------------------------------------- */

struct binding {
    wkim_slice uid, plugin_no;
    int64_t ms;
};

static int plugin_newest_first(const void *a, const void *b)
{
    const struct binding *x = a, *y = b;

    if (x->ms != y->ms)
        return x->ms < y->ms ? 1 : -1;
    return wk_slice_cmp(x->uid, y->uid);
}

static void plugin_put_binding(struct wk_jsonbuf *b, const struct binding *it)
{
    wk_jsonbuf_lit(b, "{\"plugin_no\":");
    wk_jsonbuf_str(b, it->plugin_no);
    wk_jsonbuf_lit(b, ",\"uid\":");
    wk_jsonbuf_str(b, it->uid);
    wk_jsonbuf_lit(b, ",\"created_at\":");
    wk_jsonbuf_i64(b, it->ms * 1000000);
    wk_jsonbuf_lit(b, ",\"updated_at\":");
    wk_jsonbuf_i64(b, it->ms * 1000000);
    wk_jsonbuf_lit(b, "},");
}

static void plugin_on_bindings(struct wk_http_call *c, const wkim_reply *reply)
{
    size_t n = wkim_reply_count(reply);
    struct binding *list = wk_req_alloc(c->req, (n + 1) * sizeof(*list));
    struct wk_jsonbuf b;
    int code = wkim_reply_code(reply);

    if (code != WKIM_OK || !list) {
        wk_answer_code(c->req, code == WKIM_OK ? WKIM_ENOMEM : code, wkim_reply_error(reply));
        return;
    }
    for (size_t i = 0; i < n; i++) {
        const wkim_plugin *p = wkim_reply_plugin(reply, i);

        list[i] = (struct binding){ p->uid, p->plugin_no, (int64_t)p->bound_ms };
    }
    qsort(list, n, sizeof(*list), plugin_newest_first);
    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '[');
    for (size_t i = 0; i < n && i < BINDINGS_MAX; i++)
        plugin_put_binding(&b, &list[i]);
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_char(&b, ']');
    wk_answer_json(c->req, &b);
}

void wk_api_plugin_bindings(struct wk_req *r)
{
    if (!wk_connz_refuses_node(r, wk_req_query_u64(r, "node_id")))
        wk_req_call(&r->call, plugin_on_bindings,
                    wkim_user_plugins(wk_req_node(r), wk_req_query(r, "uid"),
                                      wk_req_query(r, "plugin_no"), wk_req_queue(r),
                                      WKIM_TAG(&r->call)));
}

static void plugin_start_binding(struct wk_req *r, const struct plugin_body *b, int kind)
{
    wk_req_call(&r->call, wk_answer_then_ok,
                wkim_user_plugin_bind(wk_req_node(r), b->uid, b->plugin_no, kind, wk_req_queue(r),
                                      WKIM_TAG(&r->call)));
}

static void plugin_change_binding(struct wk_req *r, int kind)
{
    struct plugin_body b = {0};

    if (wk_decode_object(r, &wk_body_plugin_user, &b) == WKIM_OK)
        plugin_start_binding(r, &b, kind);
}

void wk_api_plugin_bind(struct wk_req *r)
{
    plugin_change_binding(r, WKIM_PLUGIN_OP_BIND);
}

void wk_api_plugin_unbind(struct wk_req *r)
{
    plugin_change_binding(r, WKIM_PLUGIN_OP_UNBIND);
}

void wk_api_plugin_config(struct wk_req *r)
{
    const size_t flags = JSON_COMPACT | JSON_ENCODE_ANY;
    struct plugin_body b = {0};

    if (wk_decode_object(r, &wk_body_plugin_config, &b) != WKIM_OK)
        return;
    const size_t n = b.config ? json_dumpb(b.config, NULL, 0, flags) : 0;
    char *text = wk_req_alloc(r, n + 1);
    if (!text || (n && json_dumpb(b.config, text, n, flags) != n))
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else
        wk_api_plugin_call(r, b.node_id, WK_PLUGINS_CONFIGURE, r->params[0], wk_text_slice(text),
                           plugin_on_result);
}

void wk_api_plugin_uninstall(struct wk_req *r)
{
    struct plugin_body b = {0};

    if (wk_decode_object(r, &wk_body_plugin_node, &b) == WKIM_OK)
        wk_api_plugin_call(r, b.node_id, WK_PLUGINS_UNINSTALL, b.plugin_no, wk_text_slice(""),
                           plugin_on_result);
}

void wk_api_update_plugin_no(struct wk_req *r)
{
    struct plugin_body b = {0};

    if (wk_decode_object(r, &wk_body_plugin_user, &b) != WKIM_OK)
        return;
    if (b.uid.n)
        plugin_start_binding(r, &b, WKIM_PLUGIN_OP_SET);
    else
        wk_answer_ok(r); /* nobody was named */
}
