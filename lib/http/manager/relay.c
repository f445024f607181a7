#include "http/manager/relay.h"

#include "base/buf.h"
#include "base/cursor.h"
#include "http/manager/audit.h"
#include "http/manager/operator.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"

/* A hanging node must not hold up the pages that would show it. */
#define GATHER_READ_S 3
#define REQUEST_S 30

struct relay {
    json_t *nodes;
    wk_relay_merge merge;
    struct event *timer;
    size_t waiting;
    void *user;      /* of wk_relay_poll */
    bool has_merged; /* this round, so a late answer only waits for the next one */
};

static void relay_free(void *state)
{
    struct relay *s = state;

    json_decref(s->nodes);
    if (s->timer)
        event_free(s->timer);
}

static void relay_encode(struct wk_buf *out, struct wk_req *r, const char *path)
{
    const struct wk_head *h = &r->head;
    const wkim_slice parts[] = { h->method,
                                 WK_LIT(" "),
                                 path ? wk_text_slice(path) : h->path,
                                 WK_LIT("?"),
                                 h->query,
                                 wk_text_slice(h->minor ? " HTTP/1.1\r\n" : " HTTP/1.0\r\n"),
                                 wk_text_trim(h->fields),
                                 WK_LIT("\r\n\r\n") };
    char address[WK_ADDR_TEXT];
    size_t bytes = 0;

    wk_req_client(r, address);
    wk_buf_u8(out, (uint8_t)r->listener->side);
    wk_buf_str(out, wk_text_slice(address));
    for (size_t i = 0; i < WK_COUNT(parts); i++)
        bytes += parts[i].n;
    wk_buf_varint(out, bytes);
    for (size_t i = 0; i < WK_COUNT(parts); i++)
        wk_buf_bytes(out, parts[i].p, parts[i].n);
    wk_buf_bytes(out, r->body.p, r->body.n);
}

static void relay_set_error(json_t *node, int status, const char *code, const char *cause)
{
    char message[400];

    (void)snprintf(message, sizeof(message), "node %lld: %s",
                   (long long)wk_doc_int(node, "node_id"), cause);
    json_object_set_new(node, "status", json_integer(status));
    json_object_set_new(node, "body", wk_doc_error(code, message));
}

/* Runs when all have answered, or as the timer's callback. */
static void relay_finish(evutil_socket_t fd, short what, void *arg)
{
    struct wk_req *r = arg;
    struct relay *s = r->state;
    const json_t *first = json_array_get(s->nodes, 0);

    (void)fd;
    (void)what;
    if (r->answered || s->has_merged)
        return;
    s->has_merged = true;
    if (r->route->handler == wk_operator_series)
        wk_operator_series_complete(r, s->nodes, s->merge != NULL);
    if (r->answered)
        return;
    if (s->merge)
        s->merge(r, s->nodes);
    else if (first)
        wk_respond(r, (int)wk_doc_int(first, "status"),
                   json_incref(json_object_get(first, "body")));
    else
        wk_respond_error(r, 404, "not_found", "the cluster has no node with this id");
}

static void relay_on_answer(struct wk_http_call *c, const wkim_reply *reply)
{
    struct relay *s = c->req->state;
    json_t *node = json_array_get(s->nodes, c->index);
    const int code = wkim_reply_code(reply);
    struct wk_cursor in = wk_cursor(wkim_reply_json(reply));
    const int status = wk_cursor_u16(&in);
    const wkim_slice text = wk_cursor_rest(&in);

    if (c->req->answered)
        return;
    if (code == WKIM_OK && status == 401) { /* passed on, it would sign the operator out */
        relay_set_error(node, 502, "credentials_differ",
                        "refuses these credentials: compare auth.users, jwt and managerToken");
    } else if (code == WKIM_OK && !s->merge) {
        struct wk_jsonbuf b = { 0 };

        wk_jsonbuf_raw(&b, (const char *)text.p, text.n);
        c->req->audit = WK_AUDIT_NEVER;
        wk_answer_buf(c->req, b.failed ? 503 : status, WK_JSON_TYPE, &b);
    } else if (code == WKIM_OK) {
        json_t *body =
            json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);

        json_object_set_new(node, "status", json_integer(status));
        json_object_set_new(node, "body", body ? body : wk_doc_text(text));
    } else if (code != WKIM_EUNKNOWN) {
        relay_set_error(node, 503, "node_unreachable",
                        code == WKIM_EAGAIN ? "cannot be reached" : wkim_strerror(code));
    }
    if (--s->waiting == 0)
        relay_finish(-1, 0, c->req);
}

/* Until it answers, a node counts as timed out. */
static void relay_ask(struct wk_req *r, json_int_t id, const struct wk_buf *request)
{
    struct relay *s = r->state;
    struct wk_http_call *c = wk_req_alloc(r, sizeof(*c));
    json_t *node = json_pack("{s:I}", "node_id", id);

    if (json_array_append_new(s->nodes, node) != 0)
        return;
    if (!c || request->oom) {
        relay_set_error(node, 503, "no_memory", wkim_strerror(WKIM_ENOMEM));
        return;
    }
    *c = (struct wk_http_call){ .req = r, .index = json_array_size(s->nodes) - 1 };
    const int rc = wk_node_relay_send(wk_req_node(r), WK_RELAY_HTTP, (uint64_t)id,
                                      wk_buf_slice(request), wk_req_queue(r), WKIM_TAG(c));

    if (wk_req_try(c, relay_on_answer, rc) == WKIM_OK) {
        s->waiting++;
        relay_set_error(node, 504, "node_timeout", "did not answer; the outcome is unknown");
    } else if (rc == WKIM_EUNSUPPORTED) {
        relay_set_error(node, 409, "upgrade_needed", wkim_last_error()->text);
    } else {
        relay_set_error(node, 503, "node_unreachable", wkim_last_error()->text);
    }
}

/* With a merge, asks every member; otherwise only the one with this id.  While an answer of the
 * last round is missing, nobody is asked, so that requests do not pile up at a node that hangs. */
static void relay_round(struct wk_req *r, uint64_t only, const char *path)
{
    struct relay *s = r->state;
    const struct timeval limit = { s->merge && wk_head_is_get(&r->head) ? GATHER_READ_S : REQUEST_S,
                                   0 };
    struct wk_buf request = WK_BUF_INIT;

    if (evtimer_add(s->timer, &limit) != 0) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    s->has_merged = false;
    if (s->waiting || !wk_req_cluster(r))
        return;
    json_array_clear(s->nodes);
    relay_encode(&request, r, path);
    for (uint32_t i = 0; i < r->cluster->n_nodes; i++)
        if (s->merge || r->cluster->nodes[i].id == only)
            relay_ask(r, r->cluster->nodes[i].id, &request);
    wk_buf_fini(&request);
    if (!s->waiting)
        relay_finish(-1, 0, r);
}

static void relay_start(struct wk_req *r, uint64_t only, const char *path, wk_relay_merge merge,
                        void *user)
{
    struct relay *s = r->state = wk_req_alloc(r, sizeof(*s));

    r->state_free = relay_free;
    if (s)
        *s = (struct relay){ .nodes = json_array(),
                             .merge = merge,
                             .timer = evtimer_new(r->thread->base, relay_finish, r),
                             .user = user };
    if (!s || !s->nodes || !s->timer)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else
        relay_round(r, only, path);
}

bool wk_relay_to(struct wk_req *r, uint64_t node_id)
{
    if (node_id == wk_operator_of(r)->node_id)
        return false;
    relay_start(r, node_id, NULL, NULL, NULL);
    return true;
}

void wk_relay_gather(struct wk_req *r, const char *path, wk_relay_merge merge)
{
    r->audit = WK_AUDIT_NEVER;
    relay_start(r, 0, path, merge, NULL);
}

void wk_relay_poll(struct wk_req *r, wk_relay_merge merge, void *user)
{
    r->audit = WK_AUDIT_NEVER;
    relay_start(r, 0, NULL, merge, user);
}

void wk_relay_again(struct wk_req *r)
{
    relay_round(r, 0, NULL);
}

void *wk_relay_user(const struct wk_req *r)
{
    const struct relay *s = r->state;

    return s->user;
}

static void relay_list(struct wk_req *r, json_t *nodes)
{
    wk_respond(r, 200, json_pack("{s:O}", "nodes", nodes));
}

bool wk_relay_by_query(struct wk_req *r)
{
    uint64_t id = 0;

    if (r->listener->side != WK_SIDE_MANAGER || r->relayed || wk_route_is_open(r->route) ||
        !wk_req_query_has(r, "on_node"))
        return false;
    const wkim_slice target = wk_req_query(r, "on_node");

    if (wk_text_u64(target, &id))
        return wk_relay_to(r, id);
    if (wk_text_equal(target, "all"))
        wk_relay_gather(r, NULL, relay_list);
    else
        wk_respond_error(r, 400, "bad_parameter", "on_node must be a node id or \"all\"");
    return true;
}

json_t *wk_relay_unreachable(const json_t *nodes)
{
    json_t *ids = json_array();

    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (wk_doc_int(json_array_get(nodes, i), "status") != 200)
            json_array_append(ids, json_object_get(json_array_get(nodes, i), "node_id"));
    return ids;
}
