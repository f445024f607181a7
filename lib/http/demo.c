/* The demo port: redirects and the files in the demo_dir of the service. */
#include "http/answer.h"
#include "base/mem.h"
#include "http/client/client.h"
#include "http/demo_open.h"
#include "http/files.h"
#include "http/robot.h"
#include "http/route.h"
#include "http/text.h"

#define PREFIX "/chatdemo/"

static void demo_redirect(struct wk_req *r, int status, const char *path, wkim_slice query)
{
    char *location = wk_format("%s%s%.*s", path, query.n ? "?" : "", (int)query.n,
                               query.n ? (const char *)query.p : "");

    if (!location) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    wk_answer_redirect(r, status, location);
    wk_free(location);
}

static const char *demo_setting(const struct wk_req *r, const char *key)
{
    return wkim_config_get(r->thread->http->client_api->config, key);
}

static bool demo_clients_write_to(const wkim_config *cfg, const char *channel_type)
{
    const char *listed;
    size_t i = 0;

    for (; i < wkim_config_list(cfg, "clients.channelTypes", i, &listed); i++) {
        if (strcmp(listed, channel_type) == 0)
            return true;
    }
    return i == 0; /* an empty list allows every type */
}

void wk_demo_put_features(struct wk_req *r, struct wk_jsonbuf *b)
{
    const char *port = strrchr(demo_setting(r, "clientApi.addr"), ':');
    const struct wk_client_api *api = r->thread->http->client_api;
    const bool visitors = port ? api->visitors.suffix.n > 0
                               : wkim_config_int(api->config, "customerService.visitorsOn") != 0;
    const bool has_folder = port && *demo_setting(r, "files.dir");

    wk_jsonbuf_lit_u64(b, "{\"files\":", has_folder || *demo_setting(r, "files.s3.publicUrl"));
    wk_jsonbuf_member_u64(b, "file_bytes_max",
                          (uint64_t)wkim_config_int(api->config, "files.maxSize"));
    wk_jsonbuf_member_u64(b, "level", wkim_node_level(wk_req_node(r)));
    wk_jsonbuf_member_u64(b, "self_service", api->self_service);
    wk_jsonbuf_member_u64(b, "start_chats",
                          wkim_config_int(api->config, "clients.startChats") != 0);
    wk_jsonbuf_member_u64(b, "bans",
                          !port || wkim_config_int(api->config, "clients.adminsModerate"));
    wk_jsonbuf_member_u64(b, "stops", !port || api->streams);
    wk_jsonbuf_member_u64(b, "search", wkim_config_int(api->config, "search.on") != 0);
    wk_jsonbuf_member_u64(b, "rooms", demo_clients_write_to(api->config, "9"));
    wk_jsonbuf_member_cstr(b, "visitor_suffix",
                           visitors ? demo_setting(r, "customerService.visitorsSuffix") : "");
}

/* Tells the page how to reach this node, and what it offers. */
void wk_demo_config(struct wk_req *r)
{
    const char *port = strrchr(demo_setting(r, "clientApi.addr"), ':');
    const char *client_api_url = demo_setting(r, "demo.clientApiUrl");
    const char *backend_url = demo_setting(r, "demo.backendUrl");
    const bool is_open = wk_req_options(r)->open_sign_in, signs_in = is_open && !*backend_url;
    struct wk_jsonbuf b;

    if (is_open && !*client_api_url)
        client_api_url = wk_demo_own_url(r, "", "");
    wk_jsonbuf_init(&b);
    wk_demo_put_features(r, &b);
    wk_jsonbuf_member_cstr(&b, "client_api_port", port ? port + 1 : "");
    wk_jsonbuf_member_cstr(&b, "client_api_url", client_api_url);
    wk_jsonbuf_member_cstr(&b, "backend_url", signs_in ? "/chatdemo" : backend_url);
    wk_jsonbuf_member_u64(&b, "open_sign_in", signs_in);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

void wk_demo_root(struct wk_req *r)
{
    const char *at[WK_ADVERTISED];
    char *query = NULL;

    if (*demo_setting(r, "clientApi.addr")) { /* the back-end's address is not for the public */
        wk_answer_redirect(r, 302, PREFIX);
        return;
    }
    wk_advertise(r, 1, at);
    query = wk_format("apiurl=%s", at[WK_ADVERTISED_API]);
    if (!query) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    demo_redirect(r, 302, "/chatdemo", wk_text_slice(query));
    wk_free(query);
}

void wk_demo_enter(struct wk_req *r)
{
    demo_redirect(r, 301, PREFIX, r->head.query);
}

/* The account that answers everybody who writes to it.  It signs in when the first page asks for
 * it, so a server whose demo nobody opens has no such account.  {"uid":""}: demo.robot is off. */
void wk_demo_robot(struct wk_req *r)
{
    struct wk_http *h = r->thread->http;
    int on = h->opt.robot_on;
    struct wk_jsonbuf b;

    if (on && !h->robot && wk_robot_start(&h->robot, h->node, r->thread->base) != WKIM_OK) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (on)
        wk_robot_look(h->robot);
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"uid\":");
    wk_jsonbuf_cstr(&b, on ? WK_ROBOT_UID : "");
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

/* `make run` builds the page while the server already runs.  Until then this page reloads
 * itself. */
static void demo_answer_no_page(struct wk_req *r)
{
    wk_answer_field(r, "Refresh", "2");
    wk_answer_text(r, 503, "text/html; charset=utf-8",
                   "<!doctype html><title>wkim</title><p>The demo page is not built yet. "
                   "<code>make run</code> is at it and this page will change by itself; in other "
                   "cases <code>make web</code> or <code>make install</code> builds it.\n");
}

void wk_demo_file(struct wk_req *r)
{
    if (!wk_files_answer(r, PREFIX, r->thread->http->host.options.demo_dir, NULL))
        demo_answer_no_page(r);
}
