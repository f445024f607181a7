/* Plugins.  This server stores which user is bound to which plugin, but runs none, so no plugin is
 * listed or found.  Permissions and arguments are checked as if there were. */
#include "http/answer.h"
#include "http/api/connz.h"
#include "http/auth/auth.h"
#include "http/decode.h"
#include "http/route.h"
#include "http/text.h"

#include <wkim/user.h>

#include <stdlib.h>

#define NODE_UNKNOWN "node not found"
#define BINDINGS_MAX 1000u /* answered */

struct plugin_body {
    wkim_slice uid, plugin_no;
    uint64_t node_id;
};

#define F(name, kind) WK_FIELD(struct plugin_body, name, kind)
static const struct wk_field bind_fields[] = {F(uid, STR), F(plugin_no, STR)};
static const struct wk_field node_fields[] = {F(plugin_no, STR), F(node_id, U64)};
#undef F
WK_BODY(plugin_user, "pluginUserReq", bind_fields);
WK_BODY(plugin_node, "pluginReq", node_fields);

/* Errors of plugins are HTTP 400 with a status of their own in the body. */
static void plugin_not_found(struct wk_req *r)
{
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"msg\":\"plugin not found\",\"status\":404}");
    wk_answer_buf(r, 400, WK_JSON_TYPE, &b);
}

/* 1: answered, this is about a node that is not in the cluster. */
static int plugin_node_unknown(struct wk_req *r)
{
    uint64_t node = wk_req_query_u64(r, "node_id");

    if (!node || wk_connz_is_member(r, node))
        return 0;
    wk_answer_error(r, NODE_UNKNOWN);
    return 1;
}

void wk_api_plugins(struct wk_req *r)
{
    if (!plugin_node_unknown(r))
        wk_answer_text(r, 200, WK_JSON_TYPE, "[]");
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
    return wk_text_compare(x->uid, y->uid);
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
    if (!plugin_node_unknown(r))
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

void wk_api_plugin_route(struct wk_req *r)
{
    plugin_not_found(r);
}

static void plugin_change_binding(struct wk_req *r, int kind)
{
    struct plugin_body b = {0};

    if (wk_decode_object(r, &wk_body_plugin_user, &b) != WKIM_OK)
        return;
    if (b.plugin_no.n && b.uid.n)
        plugin_start_binding(r, &b, kind);
    else
        wk_answer_error(r, "plugin_no and uid is required");
}

void wk_api_plugin_bind(struct wk_req *r)
{
    plugin_change_binding(r, WKIM_PLUGIN_OP_BIND);
}

void wk_api_plugin_unbind(struct wk_req *r)
{
    plugin_change_binding(r, WKIM_PLUGIN_OP_UNBIND);
}

static void plugin_change(struct wk_req *r)
{
    struct plugin_body b = {0};

    if (wk_decode_object(r, &wk_body_plugin_node, &b) != WKIM_OK)
        return;
    if (b.node_id == 0)
        wk_answer_error(r, "node_id is required");
    else if (!wk_connz_is_member(r, b.node_id))
        wk_answer_error(r, NODE_UNKNOWN);
    else
        plugin_not_found(r);
}

void wk_api_plugin_config(struct wk_req *r)
{
    plugin_change(r);
}

void wk_api_plugin_uninstall(struct wk_req *r)
{
    plugin_change(r);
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
