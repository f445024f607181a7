/* POST /rpc/v1/<function>: runs the calls of a remote node.  lib/remote/README has the format. */
#include "http/answer.h"

#include "config/generated.h"
#include "http/api/fulltext.h"
#include "http/auth/auth.h"
#include "http/render.h"
#include "http/route.h"
#include "node/removal/eraser.h"
#include "node/files/check.h"
#include "node/node.h"
#include "node/health/ready.h"
#include "node/backup/restore.h"
#include "remote/result.h"

struct rpc {
    struct wk_work work; /* first */
    struct wk_req *req;
    struct wk_jsonbuf response;
    const struct query *query;
    wk_query value; /* the query's arguments, then its result */
    char *text;     /* owned; the result's text */
};

static int64_t rpc_ready(struct rpc *s)
{
    return wk_node_serves_all(wk_req_node(s->req));
}

static int64_t rpc_check_ready(struct rpc *s)
{
    return wkim_node_check_ready(wk_req_node(s->req));
}

static int64_t rpc_level(struct rpc *s)
{
    return wkim_node_level(wk_req_node(s->req));
}

static int64_t rpc_message_id(struct rpc *s)
{
    return wkim_message_id_make(wk_req_node(s->req));
}

static int64_t rpc_stats(struct rpc *s)
{
    return wkim_node_stats_get(wk_req_node(s->req), &s->value.stats);
}

static int64_t rpc_cluster(struct rpc *s)
{
    return wkim_node_cluster(wk_req_node(s->req), &s->text);
}

static int64_t rpc_metrics(struct rpc *s)
{
    return wkim_node_metrics(wk_req_node(s->req), &s->text);
}

static int64_t rpc_search(struct rpc *s)
{
    return wk_fulltext_search_for(s->req, (int)s->value.number, s->value.text, &s->text);
}

static int64_t rpc_vouch(struct rpc *s)
{
    return wk_file_check_vouch(wk_req_node(s->req));
}

/* Functions without a queue run on a worker. */
static const struct query {
    const char *name;
    int64_t (*run)(struct rpc *s);
    enum wk_work_kind worker;
} queries[] = {
    { "wkim_node_ready", rpc_ready, WK_WORK_ANSWER },
    { "wkim_node_check_ready", rpc_check_ready, WK_WORK_ANSWER },
    { "wkim_node_level", rpc_level, WK_WORK_ANSWER },
    { "wkim_message_id_make", rpc_message_id, WK_WORK_ANSWER },
    { "wkim_node_stats_get", rpc_stats, WK_WORK_ANSWER },
    { "wkim_node_cluster", rpc_cluster, WK_WORK_ANSWER },
    { "wkim_node_metrics", rpc_metrics, WK_WORK_ANSWER },
    { "wkim_service_search", rpc_search, WK_WORK_SEARCH },
    { "wk_file_check_vouch", rpc_vouch, WK_WORK_ANSWER },
};

/* The other routes show these to operators only. */
static const char *const for_operators[] = { "wkim_node_cluster",  "wkim_node_metrics",
                                             "wkim_users",         "wkim_channels",
                                             "wk_restore_call",    "wkim_user_erase",
                                             "wkim_user_erasure",  "wkim_node_health",
                                             "wkim_node_may_stop", "wk_file_check_vouch" };

static void rpc_free(void *state)
{
    wk_jsonbuf_fini(&((struct rpc *)state)->response);
}

static void *rpc_allocate(void *user, size_t bytes)
{
    return wk_req_alloc(user, bytes);
}

static void rpc_respond_if_done(struct wk_req *r)
{
    struct rpc *s = r->state;

    if (r->calls)
        return;
    if (s->response.failed)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else
        wk_answer_buf(r, 200, "application/octet-stream", &s->response);
}

static void rpc_run_query(struct wk_work *work)
{
    struct rpc *s = (struct rpc *)work;

    (void)wk_error_begin();
    s->value.number = wk_error_end(s->query->run(s));
    s->value.text = wk_str(s->text);
    if (s->value.number < 0)
        wk_result_put_error(&s->response.buf, 0, wkim_last_error());
    else
        wk_result_put_query(&s->response.buf, &s->value);
    wkim_text_free(s->text);
}

static void rpc_on_query(struct wk_work *work)
{
    struct wk_req *r = ((struct rpc *)work)->req;

    r->calls--;
    if (((struct rpc *)work)->value.number == WKIM_EBUSY && r->reading.state == WK_READING_TRYING)
        wk_reading_set_aside(r);
    else
        rpc_respond_if_done(r);
    wk_req_settle(r);
}

static int rpc_start_query(struct wk_req *r, const struct wk_wire_reader *reader, wkim_slice in)
{
    struct rpc *s = r->state;

    for (size_t i = 0; i < WK_COUNT(queries); i++)
        if (wk_slice_eq(r->params[0], wk_str(queries[i].name)))
            s->query = &queries[i];
    if (!s->query)
        return wk_refuse(WKIM_EUNSUPPORTED, "the server (libwkim %s) does not have this call",
                         wkim_version());
    const int rc = wk_wire_get(reader, wk_type_wk_query(), in, &s->value);
    if (rc != WKIM_OK)
        return rc;
    s->work = (struct wk_work){ .thread = r->thread, .run = rpc_run_query, .done = rpc_on_query };
    if (!wk_work_add(&r->thread->http->workers, s->query->worker, &s->work))
        return wk_refuse(WKIM_EBUSY, "too many calls are waiting, try again");
    r->calls++;
    return WKIM_OK;
}

static void rpc_render(struct wk_jsonbuf *b, const struct wk_http_call *c, const wkim_reply *reply)
{
    wk_result_put(&b->buf, c->index, reply);
}

static void rpc_on_rendered(struct wk_http_call *c, struct wk_jsonbuf *b)
{
    struct rpc *s = c->req->state;

    wk_buf_bytes(&s->response.buf, b->p, b->n);
    s->response.failed |= b->failed;
    wk_jsonbuf_fini(b);
    rpc_respond_if_done(c->req);
}

static void rpc_on_reply(struct wk_http_call *c, const wkim_reply *reply)
{
    wk_render(c, reply, rpc_render, rpc_on_rendered);
}

static bool rpc_is_send(const struct wk_req *r)
{
    return wk_slice_eq(r->params[0], WK_LIT("wkim_message_send"));
}

static int rpc_invoke(struct wk_http_call *c, const struct wk_function *f,
                      const struct wk_arguments *a)
{
    struct wk_req *r = c->req;
    wkim_node *n = wk_req_node(r);
    char address[WK_ADDR_TEXT];

    if (rpc_is_send(r)) /* it is moderated like every send over HTTP */
        return wk_stages_send(n, a->v[0].pointer, wk_req_queue(r), WKIM_TAG(c));
    if (strcmp(f->name, "wkim_user_erase") != 0)
        return f->invoke(n, a, wk_req_queue(r), WKIM_TAG(c));
    wk_req_client(r, address);
    return wk_eraser_start(n, a->v[0].slice, "(remote node)", address, wk_req_queue(r),
                           WKIM_TAG(c));
}

static int rpc_start(struct wk_http_call *c, const struct wk_function *f, struct wk_cursor *body)
{
    struct wk_req *r = c->req;
    wkim_node *n = wk_req_node(r);
    const struct wk_wire_reader reader = { .allocate = rpc_allocate, .user = r, .strict = true };
    const bool repeated = wk_cursor_u8(body);
    const wkim_slice in = wk_wire_block(body);
    struct wk_arguments a = { 0 };

    for (size_t i = 0; i < WK_COUNT(for_operators); i++)
        if (wk_slice_eq(r->params[0], wk_str(for_operators[i])) && !wk_auth_has_token(r))
            return wk_refuse(WKIM_ECONFIG, "httpOpen does not open this call: give the generated "
                                           "managerToken of the file <rootDir>/" WK_TOKEN_FILE);
    if (!f)
        return rpc_start_query(r, &reader, in);
    if (repeated && !wkim_config_int(n->cfg, "message.idempotent"))
        return wk_refuse(WKIM_EUNKNOWN, "the response to this send was lost, and without "
                                        "message.idempotent it cannot be repeated");
    int rc = wk_wire_get(&reader, &f->arguments, in, &a);
    if (rc == WKIM_OK)
        rc = rpc_invoke(c, f, &a);
    return wk_req_try(c, rpc_on_reply, rc);
}

/* 0: the body is malformed. */
static size_t rpc_count_calls(struct wk_cursor body, size_t most)
{
    size_t count = 0;

    for (; wk_cursor_left(&body) && count < most; count++) {
        (void)wk_cursor_u8(&body);
        (void)wk_wire_block(&body);
    }
    return body.bad || wk_cursor_left(&body) ? 0 : count;
}

void wk_api_rpc(struct wk_req *r)
{
    struct wk_cursor body = wk_cursor(wk_slice(r->body.p, r->body.n));
    const size_t count = rpc_count_calls(body, rpc_is_send(r) ? WK_RPC_BATCH_MAX : 1);
    const struct wk_function *f = wk_function_find(r->params[0]);

    if (!count) {
        wk_answer_error(r, "the body is not a call of a remote node");
        return;
    }
    struct rpc *s = wk_req_alloc(r, sizeof(*s));
    struct wk_http_call *calls = wk_req_alloc(r, count * sizeof(*calls));
    wkim_node *n = wk_req_node(r);
    const bool asks_level =
        wk_slice_eq(r->params[0], WK_LIT("wkim_node_level")) && wk_node_is_restoring(n);
    const bool restores = (asks_level || wk_slice_eq(r->params[0], WK_LIT("wk_restore_call"))) &&
                          atomic_load(&n->phase) != WK_NODE_PREPARING;
    const bool while_unready = restores || wk_slice_eq(r->params[0], WK_LIT("wkim_node_health")) ||
                               wk_slice_eq(r->params[0], WK_LIT("wkim_node_may_stop"));
    if (!s || !calls || (!while_unready && !wk_node_serves_all(n) && wk_node_unready(n))) {
        wk_answer_text(r, 503, WK_TEXT_TYPE, s && calls ? WK_RPC_NOT_READY : WK_RPC_BUSY);
        return;
    }
    s->req = r;
    r->state = s;
    r->state_free = rpc_free;
    wk_jsonbuf_lit(&s->response, WK_RPC_MAGIC);
    for (size_t i = 0; i < count; i++) {
        calls[i] = (struct wk_http_call){ .req = r, .index = i };
        (void)wk_error_begin();
        if (wk_error_end(rpc_start(&calls[i], f, &body)) != WKIM_OK)
            wk_result_put_error(&s->response.buf, i, wkim_last_error());
    }
    rpc_respond_if_done(r);
}
