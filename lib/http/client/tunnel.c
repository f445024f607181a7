#include "http/client/tunnel.h"

#include <stdio.h>
#include <zlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "http/client/client.h"
#include "http/memory.h"
#include "http/output.h"
#include "node/service/tunnel.h"
#include "proto/requests.h"

#define DEFLATE_BYTES_MIN 1024
#define DEFLATE_HERE_BYTES_MAX (64 << 10) /* This takes about a millisecond. */
/* The exchanges leave the back-end this part of limits.maxHttpMemory for its bodies. */
#define SPARE_DIVISOR 4

/* This is a request and its response, or a client's wish for the next piece of a response.  All
 * exchanges of a socket run on one thread. */
struct wk_client_call {
    struct wk_work work; /* It is first.  It carries the arrival, and later the compression. */
    struct wk_list link; /* It is in `unfetched` of its thread while pieces are left. */
    wkim_session *session;
    size_t charged; /* These bytes count against limits.maxHttpMemory. */
    struct wk_buf request_head;
    struct wk_bytes request_body;
    bool accepts_deflate;
    struct wk_buf head; /* This is the response's, without the lines that describe the body. */
    struct wk_buf body;
    bool is_deflated;
    size_t sent;
    uint32_t sent_s;
    struct wk_holding holding;
    uint8_t id_n, id[WK_REQUEST_ID_BYTES_MAX];
    char address[WK_ADDR_TEXT];
};

static void tunnel_end(struct wk_client_call *x)
{
    struct wk_http *h = x->work.thread->http;

    wk_list_remove(&x->link);
    wk_holding_set(h, &x->holding, 0);
    atomic_fetch_sub_explicit(&h->memory, (int64_t)x->charged, memory_order_relaxed);
    if (x->holding.is_passed_on)
        wk_tunnel_count_response(x->session, -(int64_t)x->body.n);
    if (x->session)
        wk_tunnel_leave(x->session);
    wk_buf_fini(&x->request_head);
    wk_bytes_free(&x->request_body);
    wk_buf_fini(&x->head);
    wk_buf_fini(&x->body);
    wk_free(x);
}

static bool tunnel_put(struct wk_client_call *x, const char *type, wkim_slice data)
{
    const struct wk_event e = { .id = wk_slice(x->id, x->id_n),
                                .type = wk_str(type),
                                .data = data };

    return wk_tunnel_put(x->session, &e);
}

static void tunnel_end_with(struct wk_client_call *x, wkim_slice response)
{
    (void)tunnel_put(x, WK_RESPONSE, response);
    tunnel_end(x);
}

static bool tunnel_is_awaited(const struct wk_client_call *x)
{
    return !wkim_session_ended(x->session);
}

/* ---- responses ------------------------------------------------------------------------------- */

static wkim_slice tunnel_take_piece(struct wk_client_call *x)
{
    const size_t n = wk_quota_clamp(x->body.n - x->sent, WK_RESPONSE_PIECE_BYTES);

    x->sent += n;
    return wk_slice(n ? x->body.p + x->sent - n : NULL, n);
}

static void tunnel_send(struct wk_client_call *x, const char *type, wkim_slice data)
{
    struct wk_http_thread *t = x->work.thread;

    if (!tunnel_put(x, type, data) || x->sent == x->body.n) {
        tunnel_end(x);
        return;
    }
    if (!x->holding.is_passed_on) {
        wk_holding_pass_on(t->http, &x->holding);
        wk_tunnel_count_response(x->session, (int64_t)x->body.n);
    }
    x->sent_s = t->now_s;
    wk_list_remove(&x->link);
    wk_list_push(&t->unfetched, &x->link);
}

static void tunnel_begin_response(struct wk_work *w)
{
    struct wk_client_call *x = (struct wk_client_call *)w;
    const wkim_slice piece = tunnel_take_piece(x);

    wk_buf_lit(&x->head, x->is_deflated ? "Content-Encoding: deflate\r\n" : "");
    wk_buf_lit(&x->head, "Content-Length: ");
    wk_buf_decimal(&x->head, x->body.n);
    wk_buf_lit(&x->head, "\r\n\r\n");
    wk_buf_bytes(&x->head, piece.p, piece.n);
    if (x->head.oom) {
        tunnel_end_with(x, WK_RESPONSE_BARE(503));
        return;
    }
    struct wk_buf first = x->head;

    x->head = (struct wk_buf)WK_BUF_INIT;
    wk_holding_set(w->thread->http, &x->holding, x->body.n);
    tunnel_send(x, WK_RESPONSE, wk_buf_slice(&first));
    wk_buf_fini(&first);
}

/* The body stays as it is if memory is short, or if it would grow. */
static void tunnel_deflate(struct wk_work *w)
{
    struct wk_client_call *x = (struct wk_client_call *)w;
    uLongf n = x->body.n;
    uint8_t *packed = wk_malloc(n);

    if (!packed || compress2(packed, &n, x->body.p, x->body.n, Z_BEST_SPEED) != Z_OK) {
        wk_free(packed);
        return;
    }
    uint8_t *fitted = n > WK_RESPONSE_PIECE_BYTES ? wk_realloc(packed, n) : NULL;

    wk_buf_fini(&x->body);
    x->body = (struct wk_buf){ .p = fitted ? fitted : packed, .n = n, .cap = n };
    x->is_deflated = true;
}

static void tunnel_drop(struct wk_work *w)
{
    tunnel_end((struct wk_client_call *)w);
}

static void tunnel_answer(struct wk_req *r, int status, struct wk_jsonbuf *body)
{
    struct wk_client_call *x = r->exchange;
    const bool deflates =
        x->accepts_deflate && body->n >= DEFLATE_BYTES_MIN && tunnel_is_awaited(x);

    r->exchange = NULL;
    x->body = body->buf;
    wk_jsonbuf_init(body);
    x->holding = r->reading.holding;
    r->reading.holding.bytes = 0;
    if (status == 421 || status == 425) { /* Over HTTP, the proxy finds a node that serves. */
        tunnel_end_with(x, WK_RESPONSE_USE_HTTP);
        return;
    }
    wk_buf_decimal(&x->head, (uint64_t)status);
    wk_buf_lit(&x->head, "\r\n");
    wk_buf_bytes(&x->head, r->fields.p, r->fields.n);
    x->head.oom |= r->fields.failed;
    x->work.run = tunnel_deflate;
    x->work.done = tunnel_begin_response;
    x->work.drop = tunnel_drop;
    if (deflates && x->body.n <= DEFLATE_HERE_BYTES_MAX)
        tunnel_deflate(&x->work);
    else if (deflates && wk_work_add(&r->thread->http->workers, WK_WORK_ANSWER, &x->work))
        return;
    tunnel_begin_response(&x->work);
}

static void tunnel_on_more(struct wk_work *w)
{
    struct wk_client_call *wish = (struct wk_client_call *)w;
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &w->thread->unfetched)
    {
        struct wk_client_call *x = WK_CONTAINER(it, struct wk_client_call, link);

        if (x->session == wish->session &&
            wk_slice_eq(wk_slice(x->id, x->id_n), wk_slice(wish->id, wish->id_n))) {
            tunnel_send(x, WK_RESPONSE_MORE, tunnel_take_piece(x));
            break;
        }
    }
    tunnel_end(wish);
}

void wk_client_tunnel_sweep(struct wk_http_thread *t)
{
    const uint32_t limit_s = t->http->opt.request_s + WK_RESPONSE_PIECE_BYTES / WK_WAIT_RATE;
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &t->unfetched)
    {
        struct wk_client_call *x = WK_CONTAINER(it, struct wk_client_call, link);

        if (!tunnel_is_awaited(x)) {
            tunnel_end(x);
        } else if (t->now_s - x->sent_s > limit_s) {
            wk_output_count_stall(t->http);
            wk_output_log_cut(t, x->address, x->body.n - x->sent, WK_OUTPUT_STALLED);
            tunnel_end_with(x, WK_RESPONSE_BARE(503));
        }
    }
}

void wk_client_tunnel_free_all(struct wk_http_thread *t)
{
    while (!wk_list_empty(&t->unfetched))
        tunnel_end_with(WK_CONTAINER(t->unfetched.next, struct wk_client_call, link),
                        WK_RESPONSE_BARE(503));
}

/* ---- requests -------------------------------------------------------------------------------- */

static void tunnel_on_request(struct wk_work *w)
{
    struct wk_client_call *x = (struct wk_client_call *)w;
    int status;
    struct wk_req *r = wk_req_new(NULL, &w->thread->listeners[WK_SIDE_CLIENT],
                                  wk_buf_slice(&x->request_head), &status);

    wk_buf_fini(&x->request_head);
    if (!r) {
        tunnel_end_with(x, status == 503 ? WK_RESPONSE_USE_HTTP : WK_RESPONSE_BARE(400));
        return;
    }
    r->exchange = x;
    r->body = x->request_body;
    x->request_body = (struct wk_bytes){ 0 };
    if (wk_req_admit(r))
        wk_req_handle(r);
}

static void tunnel_turn_back(struct wk_work *w)
{
    tunnel_end_with((struct wk_client_call *)w, WK_RESPONSE_USE_HTTP);
}

static void tunnel_write_escaped(struct wk_buf *b, wkim_slice text)
{
    static const char digits[] = "0123456789ABCDEF";

    for (size_t i = 0; i < text.n; i++)
        wk_buf_bytes(b, (char[]){ '%', digits[text.p[i] >> 4], digits[text.p[i] & 15] }, 3);
}

/* The user is the connection's.  The client's parts have no line feed, so they cannot add a field,
 * and wk_head_parse refuses all other control characters. */
static void tunnel_write_head(struct wk_buf *b, const struct wk_tunnel_arrival *a)
{
    const struct wk_client_request *q = a->request;

    wk_buf_bytes(b, q->method.p, q->method.n);
    wk_buf_lit(b, " ");
    wk_buf_bytes(b, q->target.p, q->target.n);
    wk_buf_lit(b, " HTTP/1.1\r\nX-WK-Retry: 425\r\nX-WK-Device-Flag: ");
    wk_buf_decimal(b, a->device_flag);
    wk_buf_lit(b, "\r\nX-WK-Uid: ");
    tunnel_write_escaped(b, a->uid);
    if (a->device_id.n && a->device_id.n <= WKIM_DEVICE_ID_BYTES_MAX) {
        wk_buf_lit(b, "\r\nX-WK-Device-Id: ");
        tunnel_write_escaped(b, a->device_id);
    }
    wk_buf_lit(b, "\r\nAuthorization: Bearer ");
    wk_buf_bytes(b, q->token.p, q->token.n);
    wk_buf_lit(b, "\r\n\r\n");
}

static bool tunnel_copy_request(struct wk_client_call *x, const struct wk_tunnel_arrival *a)
{
    struct wk_http *h = x->work.thread->http;
    const wkim_slice body = a->request->body;
    char remote[WK_ADDR_TEXT];
    unsigned port;

    (void)snprintf(remote, sizeof(remote), "%.*s", (int)a->remote.n, (const char *)a->remote.p);
    (void)wk_net_split(remote, x->address, sizeof(x->address), &port);
    x->accepts_deflate = a->request->accepts_deflate;
    tunnel_write_head(&x->request_head, a);
    if (x->request_head.oom || (body.n && !wk_bytes_grow(&x->request_body, body.n, 1)))
        return false;
    if (body.n)
        memcpy(x->request_body.p, body.p, x->request_body.n = body.n);
    const size_t bytes = sizeof(*x) + x->request_head.n + body.n;

    if (!wk_http_memory_charge(h, bytes, (size_t)h->opt.memory_max / SPARE_DIVISOR))
        return false;
    x->charged = bytes;
    return true;
}

static bool tunnel_take(void *http, const struct wk_tunnel_arrival *a)
{
    struct wk_http *h = http;
    struct wk_client_call *x = wk_calloc(1, sizeof(*x));

    if (!x)
        return false;
    const uint64_t thread =
        wk_hash64(&a->conn_id, sizeof(a->conn_id), 0) % (uint64_t)h->opt.threads;

    x->work = (struct wk_work){ .thread = &h->threads[thread],
                                .done = a->request ? tunnel_on_request : tunnel_on_more,
                                .drop = a->request ? tunnel_turn_back : tunnel_drop };
    wk_list_init(&x->link);
    WK_ASSERT(a->id.n && a->id.n <= sizeof(x->id));
    memcpy(x->id, a->id.p, x->id_n = (uint8_t)a->id.n);
    if (a->request && !tunnel_copy_request(x, a)) {
        tunnel_end(x);
        return false;
    }
    x->session = a->session;
    wk_work_post(&x->work);
    return true;
}

static bool tunnel_admits(void *http, wkim_slice upgrade)
{
    struct wk_head head;

    return wk_head_parse(&head, upgrade) == 0 && wk_client_allows_socket(http, &head);
}

void wk_client_tunnel_open(struct wk_http *h, const wkim_config *cfg)
{
    static const struct wk_tunnel_server server = { .admits = tunnel_admits, .take = tunnel_take };
    static const struct wk_exchange_ops ops = { .answer = tunnel_answer,
                                                .is_awaited = tunnel_is_awaited,
                                                .end = tunnel_end };

    h->client_api->exchanges = &ops;
    if (h->threads[0].listeners[WK_SIDE_CLIENT].thread &&
        wkim_config_int(cfg, "clientApi.onSockets"))
        wk_tunnel_serve(h->node, &server, h);
}

void wk_client_tunnel_close(struct wk_http *h)
{
    wk_tunnel_serve(h->node, NULL, NULL);
}
