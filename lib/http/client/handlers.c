/* The routes whose client form differs from the back-end's. */
#include "http/client/client.h"

#include <wkim/channel.h>
#include <wkim/user.h>

#include "base/json.h"
#include "http/answer.h"
#include "http/api/channel_body.h"
#include "http/api/enforce.h"
#include "http/api/fulltext.h"
#include "http/api/group.h"
#include "http/memory.h"
#include "http/route.h"
#include "node/client.h"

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
        named |= *o->set[i] && !*o->host;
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

/* `online` has a device for each connection, in the order of the members; NULL: there are none. */
static void handlers_answer_members(struct wk_req *r, const wkim_reply *online)
{
    const wkim_reply *members = r->state;
    const wkim_page *page = wkim_reply_page(members);
    const wkim_member *m;
    const wkim_device *d;
    struct wk_jsonbuf b;
    size_t next = 0;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"subscribers\":[");
    for (size_t i = 0; (m = wkim_reply_member(members, i)); i++) {
        const size_t first = next;
        int64_t mute_until;
        const char *role = wk_group_role(r, m->uid, &mute_until);

        while ((d = wkim_reply_device(online, next)) && wk_slice_eq(d->uid, m->uid))
            next++;
        wk_jsonbuf_lit(&b, "{\"uid\":");
        wk_jsonbuf_str(&b, m->uid);
        if (role) {
            wk_jsonbuf_member_cstr(&b, "role", role);
            wk_jsonbuf_lit(&b, ",\"mute_until\":");
            wk_jsonbuf_i64(&b, mute_until);
        }
        wk_jsonbuf_lit(&b, next > first ? ",\"online\":true}," : ",\"online\":false},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"next_cursor\":");
    wk_jsonbuf_str(&b, page->cursor);
    wk_jsonbuf_lit(&b, page->more ? ",\"more\":1}" : ",\"more\":0}");
    wk_answer_json(r, &b);
}

static void handlers_on_online(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_answer_failed(c, reply))
        handlers_answer_members(c->req, reply);
}

static void handlers_free_reply(void *reply)
{
    wkim_reply_free(reply);
}

static void handlers_on_members(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    const size_t n = wkim_reply_count(reply);

    if (wk_enforce_refused(c, reply) || wk_answer_failed(c, reply))
        return;
    wkim_slice *uids = wk_req_alloc(r, (n + 1) * sizeof(*uids));

    r->state = r->thread->reply;
    r->state_free = handlers_free_reply;
    r->thread->reply = NULL;
    for (size_t i = 0; uids && i < n; i++)
        uids[i] = wkim_reply_member(reply, i)->uid;
    if (n == 0)
        handlers_answer_members(r, NULL);
    else
        wk_req_call(c, handlers_on_online,
                    uids ? wkim_user_online(wk_req_node(r), uids, n, wk_req_queue(r), WKIM_TAG(c))
                         : WKIM_ENOMEM);
}

static void handlers_list_members(struct wk_req *r)
{
    const uint32_t max = wk_quotas[WK_CLASS_USER].page_items;
    const int64_t limit = wk_req_query_i64(r, "limit");
    wkim_slice id;
    uint8_t type;

    if (wk_channel_query(r, &id, &type) == WKIM_OK)
        wk_req_call(&r->call, handlers_on_members,
                    wk_members_as(wk_req_node(r), r->user, id, type, wk_req_query(r, "cursor"),
                                  limit > 0 && limit < max ? (uint32_t)limit : max, wk_req_queue(r),
                                  WKIM_TAG(&r->call)));
}

void wk_client_subscribers(struct wk_req *r)
{
    wk_group_load(r, handlers_list_members);
}
