/* The routes whose client form differs from the back-end's. */
#include "http/client/client.h"

#include "base/json.h"
#include "http/answer.h"
#include "http/demo_open.h"
#include "http/api/fulltext.h"
#include "http/memory.h"
#include "http/route.h"

/* Once the operator has named a public address, listeners without one are private. */
void wk_client_route(struct wk_req *r)
{
    static const char *const names[] = { [WK_ADVERTISED_TCP] = "{\"tcp_addr\":",
                                         [WK_ADVERTISED_WS] = ",\"ws_addr\":",
                                         [WK_ADVERTISED_WSS] = ",\"wss_addr\":" };
    const struct wk_advertise_options *o = &wk_req_options(r)->advertise;
    const char *at[WK_ADVERTISED];
    bool named = false;
    struct wk_jsonbuf b;

    wk_advertise(r, 1, at);
    for (size_t i = 0; i < WK_COUNT(names); i++)
        named |= *o->set[i] && !*o->host && !r->by_demo_port;
    if (r->by_demo_port)
        wk_demo_advertise(r, at);
    wk_jsonbuf_init(&b);
    for (size_t i = 0; i < WK_COUNT(names); i++) {
        wk_jsonbuf_lit(&b, names[i]);
        wk_jsonbuf_cstr(&b, named ? o->set[i] : at[i]);
    }
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

/* The index reads the body's text.  A plugin never answers here, as it knows no access rule. */
void wk_client_search(struct wk_req *r)
{
    struct wk_buf text = WK_BUF_INIT;
    /* Search takes other spellings of `limit`, which were not cut, unless this one is present. */
    const bool limited = json_object_get(r->root, "limit") ||
                         json_object_set_new(r->root, "limit", json_null()) == 0;

    wk_json_dump(&text, r->root, 0);
    if (!limited || text.oom || !wk_bytes_grow(&r->body, text.n, 1)) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    } else {
        memcpy(r->body.p, text.p, r->body.n = text.n);
        if (!wk_api_fulltext(r))
            wk_answer_coded(r, 404, "not_configured", "search is off: search.on is not set");
    }
    wk_buf_fini(&text);
}
