#include "http/conn.h"

#include "base/clock.h"
#include "base/error.h"
#include "base/mem.h"
#include "http/answer.h"
#include "http/auth/auth.h"
#include "http/client/client.h"
#include "http/listen.h"
#include "http/memory.h"
#include "http/output.h"
#include "http/request.h"
#include "http/route.h"
#include "proto/proxy.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#define SKIP_MAX 65536      /* longest rest of a body that is skipped to reach the next request */
/* Most bytes of one read: few while a request may come, so that one client with many small requests
 * does not delay others, more while a request is under way. */
#define HEAD_READ 16384
#define AHEAD_READ 4096
#define FIRST_READ 1024     /* holds a usual head, and is too short to be costly */
#define BODY_FIRST 4096     /* a body begins with this much room and doubles */
#define SPARED_AT_ONCE 16   /* most connections that are closed at once when descriptors run out */
#define FIRST_READS 64      /* in one round without waiting */

static const char no_memory[] = "memory for unfinished requests is short, try again";
static const char too_slow[] = "the request came too slowly";

enum phase {
    PROXY,    /* a listed balancer may send its header */
    HEAD,     /* a request may come */
    BODY,     /* c->req is here but for its body */
    HANDLING, /* c->req is under way */
    WRITING,  /* the socket has not taken all of the answer */
    LINGERING /* the last answer is out; what comes is thrown away, so that it can be read */
};

struct wk_http_conn {
    struct wk_wait wait; /* the first member, so that a pointer to it is one to its connection */
    TAILQ_ENTRY(wk_http_conn) link;
    struct wk_list turn; /* in a fair queue; its socket is not watched meanwhile */
    struct wk_http_listener *listener;
    struct wk_req *req;
    struct event *readable, *writable;
    struct wk_jsonbuf in; /* bytes that came and were not used yet */
    size_t seen;          /* of it, by wk_head_end */
    uint64_t skip;        /* bytes of a body that nobody reads */
    struct wk_chunked chunked;
    struct wk_output out;
    struct wk_http_peer peer;
    int fd;
    uint8_t phase;
    uint8_t busy; /* conn_process() runs: it frees what broke meanwhile */
    uint8_t had_turn; /* and has answered a request: the next answer waits for the next round */
    uint8_t broken;
    uint8_t ends;   /* the connection ends after this answer */
    uint8_t linger; /* before it is closed, it is read for a while */
    uint8_t deaf;   /* it is not read from */
    uint8_t asked;  /* it has brought a request */
    uint8_t known;  /* it has shown credentials, or the API needs none; else it is a stranger */
    uint8_t proxied; /* it began with a PROXY header */
    uint8_t heard;  /* it was read once: a new back-end does not wait behind such strangers */
};

static struct wk_http_thread *conn_thread_of(const struct wk_http_conn *c)
{
    return c->listener->thread;
}

static struct wk_pool *conn_waiting(const struct wk_http_conn *c)
{
    return &conn_thread_of(c)->waiting[c->known];
}

static const char *conn_too_long(const struct wk_http_conn *c)
{
    return c->req->listener->side == WK_SIDE_CLIENT ? "the body is longer than 2 MiB"
                                                    : "the body is longer than limits.maxHttpBody";
}

static void conn_count(_Atomic uint64_t *v)
{
    atomic_fetch_add_explicit(v, 1, memory_order_relaxed);
}

static void conn_free(struct wk_http_conn *c)
{
    struct wk_http_thread *t = conn_thread_of(c);

    wk_pool_set(conn_waiting(c), &c->wait, WK_WAIT_NOBODY, t->now_s);
    wk_pool_hold(conn_waiting(c), &c->wait, 0);
    TAILQ_REMOVE(&t->conns, c, link);
    wk_list_remove(&c->turn);
    t->n_conns--;
    atomic_fetch_sub_explicit(&t->http->connections, 1, memory_order_relaxed);
    if (c->readable)
        event_free(c->readable);
    if (c->writable)
        event_free(c->writable);
    wk_output_fini(&c->out);
    wk_holding_set(t->http, &c->out.holding, 0);
    wk_jsonbuf_fini(&c->in);
    close(c->fd);
    wk_free(c);
}

static void conn_close(struct wk_http_conn *c)
{
    struct wk_req *r = c->req;

    c->broken = 1;
    c->req = NULL;
    if (r)
        wk_req_client_gone(r);
    if (!c->busy)
        conn_free(c);
}

/* ---- memory and places ----------------------------------------------------------------------- */

static void conn_refuse_head(struct wk_http_conn *c, int status);

/* Ends a connection without a response.  If one is cut off, the log says so, once a second. */
static void conn_cut(struct wk_http_conn *c, const char *reason)
{
    if (c->phase == WRITING)
        wk_output_log_cut(conn_thread_of(c), c->peer.text, wk_output_length(&c->out), reason);
    conn_close(c);
}

/* Ends a connection whose time is up or whose memory is needed. */
static void conn_evict(struct wk_http_conn *c, int status, const char *text)
{
    if (c->phase == BODY)
        wk_req_refuse(c->req, status, text);
    else if (c->phase <= HEAD && c->in.n)
        conn_refuse_head(c, status);
    else
        conn_cut(c, "its memory was needed");
}

static size_t conn_bytes(const struct wk_http_conn *c, size_t body)
{
    return c->in.cap + body + (c->req ? c->req->text_cap : 0) +
           (c->out.holding.bytes ? 0 : wk_output_length(&c->out));
}

/* 1: the connection may keep its memory and add `body` bytes for the body of its request.  To make
 * room, other connections may be ended, but not while wk_conn_sweep walks through them. */
static int conn_hold(struct wk_http_conn *c, size_t body)
{
    struct wk_http_thread *t = conn_thread_of(c);
    struct wk_pool *w = conn_waiting(c);
    size_t bytes = conn_bytes(c, body);

    while (bytes > c->wait.bytes && w->bytes + bytes - c->wait.bytes > t->waiting_max[c->known]) {
        struct wk_wait *x = wk_pool_heaviest(w);

        if (!x || x == &c->wait || ((struct wk_http_conn *)x)->busy || t->evicting)
            return 0;
        conn_count(&t->http->evicted);
        t->evicting = 1;
        conn_evict((struct wk_http_conn *)x, 503, no_memory);
        t->evicting = 0;
    }
    wk_pool_hold(conn_waiting(c), &c->wait, bytes);
    return 1;
}

void wk_conn_body_freed(struct wk_http_conn *c)
{
    (void)conn_hold(c, 0);
}

/* Strangers go before those that have shown credentials. */
static struct wk_wait *conn_pick(struct wk_http_thread *t,
                                 struct wk_wait *(*first)(struct wk_pool *w))
{
    struct wk_wait *x = first(&t->waiting[0]);

    return x ? x : first(&t->waiting[1]);
}

static struct wk_wait *conn_of_the_most(struct wk_pool *w)
{
    return w->n > w->n_idle ? wk_pool_oldest(w) : wk_pool_idlest(w);
}

/* Makes room for one more connection.  Connections without a complete request may take half of all
 * places, and so may strangers; when they have less, an idle connection is closed first. */
static int conn_make_place(struct wk_http_thread *t)
{
    struct wk_wait *x = NULL;

    if (t->waiting[0].n + t->waiting[1].n >= t->conns_max / 2)
        x = conn_pick(t, wk_pool_oldest);
    else if (t->waiting[0].n + t->waiting[0].n_idle >= t->conns_max / 2)
        x = conn_of_the_most(&t->waiting[0]);
    else if (t->n_conns < t->conns_max)
        return 1;
    if (!x)
        x = conn_pick(t, wk_pool_idlest);
    if (!x)
        x = conn_pick(t, wk_pool_oldest);
    conn_count(&t->http->evicted);
    if (x)
        conn_cut((struct wk_http_conn *)x, "too many connections");
    return x != NULL;
}

int wk_conn_spare(struct wk_http_thread *t)
{
    int n = 0;

    for (; n < SPARED_AT_ONCE; n++) {
        struct wk_wait *x = conn_pick(t, conn_of_the_most);

        if (!x)
            break;
        conn_count(&t->http->evicted);
        conn_cut((struct wk_http_conn *)x, "too many open files");
    }
    return n;
}

static void conn_on_late(struct wk_wait *x, void *arg)
{
    struct wk_http_thread *t = arg;

    if (((struct wk_http_conn *)x)->phase == WRITING) /* conn_sweep_writers decides */
        return;
    if (x->what == WK_WAIT_CLIENT)
        conn_count(&t->http->late);
    conn_evict((struct wk_http_conn *)x, 408, too_slow);
}

static void conn_sweep_writers(struct wk_http_thread *t)
{
    for (struct wk_http_conn *c = TAILQ_FIRST(&t->conns), *next; c; c = next) {
        next = TAILQ_NEXT(c, link);
        if (c->phase != WRITING ||
            !wk_output_is_stalled(&c->out, c->fd, t->now_s, t->http->opt.request_s))
            continue;
        wk_output_count_stall(t->http);
        conn_cut(c, WK_OUTPUT_STALLED);
    }
}

void wk_conn_sweep(struct wk_http_thread *t)
{
    t->now_s++;
    conn_sweep_writers(t);
    atomic_store_explicit(&t->waiting_bytes, t->waiting[0].bytes + t->waiting[1].bytes,
                          memory_order_relaxed);
    t->evicting = 1;
    for (size_t known = 0; known < 2; known++)
        wk_pool_sweep(&t->waiting[known], t->now_s, WK_HTTP_IDLE_S, t->http->opt.request_s,
                         conn_on_late, t);
    t->evicting = 0;
}

/* ---- answers --------------------------------------------------------------------------------- */

static void conn_process(struct wk_http_conn *c, const uint8_t *p, size_t n);

static void conn_listen(struct wk_http_conn *c, int on)
{
    if (c->deaf != on)
        return;
    if ((on ? event_add(c->readable, NULL) : event_del(c->readable)) == 0)
        c->deaf = !on;
}

/* From now on the connection waits for its client, whose time limit begins anew. */
static void conn_wait_for_client(struct wk_http_conn *c, enum phase phase)
{
    struct wk_http_thread *t = conn_thread_of(c);

    c->phase = (uint8_t)phase;
    wk_pool_set(conn_waiting(c), &c->wait, WK_WAIT_NOBODY, t->now_s);
    if (!c->out.holding.bytes)
        wk_pool_set(conn_waiting(c), &c->wait, WK_WAIT_CLIENT, t->now_s);
}

/* The socket has taken the whole answer. */
static void conn_answered(struct wk_http_conn *c)
{
    wk_holding_set(conn_thread_of(c)->http, &c->out.holding, 0);
    (void)conn_hold(c, 0);
    if (c->ends && !c->linger) {
        conn_close(c);
        return;
    }
    conn_listen(c, 1);
    c->phase = HEAD;
    if (c->ends) {
        (void)shutdown(c->fd, SHUT_WR);
        conn_wait_for_client(c, LINGERING);
    }
    if (!c->busy)
        conn_process(c, NULL, 0);
}

/* 1: it is served when its turn comes. */
static int conn_waits_for_turn(struct wk_http_conn *c)
{
    struct wk_http_thread *t = conn_thread_of(c);

    if (c->known || !wk_http_next_round(t->turn_event))
        return 0;
    if (!c->heard && wk_list_empty(&t->turns[0].waiting) && t->first_reads++ < FIRST_READS)
        return 0;
    (void)event_del(c->readable);
    if (c->writable)
        (void)event_del(c->writable);
    if (wk_list_empty(&c->turn))
        wk_list_push(&t->turns[c->heard].waiting, &c->turn);
    return 1;
}

static void conn_write(struct wk_http_conn *c)
{
    if (!wk_output_write(&c->out, c->fd)) {
        conn_close(c);
    } else if (wk_output_length(&c->out) == 0) {
        (void)event_del(c->writable);
        conn_answered(c);
    }
}

static void conn_on_writable(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    if (!conn_waits_for_turn(arg))
        conn_write(arg);
}

/* Keeps the bytes that the socket did not take, and takes the body.  0: there is no memory for
 * them.  An answer that exists already is kept even above the limit, when no other connection can
 * be ended for it. */
static int conn_queue(struct wk_http_conn *c, const struct wk_jsonbuf *head,
                      struct wk_jsonbuf *body, size_t sent)
{
    struct wk_http_thread *t = conn_thread_of(c);

    if (!c->writable)
        c->writable = event_new(t->base, c->fd, EV_WRITE | EV_PERSIST, conn_on_writable, c);
    if (!c->writable || !wk_output_add(&c->out, head, body, sent))
        return 0;
    wk_output_watch(&c->out, c->fd, t->now_s);
    if (!conn_hold(c, 0))
        wk_pool_hold(conn_waiting(c), &c->wait, conn_bytes(c, 0));
    return event_add(c->writable, NULL) == 0;
}

/* The response of a stranger counts in the pool instead, where it may have to make room. */
static void conn_take_holding(struct wk_http_conn *c)
{
    WK_ASSERT(!c->out.holding.bytes);
    if (!c->req || (!c->known && !c->req->user.n))
        return;
    c->out.holding = c->req->reading.holding;
    c->req->reading.holding.bytes = 0;
}

void wk_conn_answer(struct wk_http_conn *c, const struct wk_jsonbuf *head, struct wk_jsonbuf *body)
{
    struct iovec iov[2] = {{head->p, head->n}, {body->p, body->n}};
    struct msghdr m = {.msg_iov = iov, .msg_iovlen = body->n ? 2 : 1};
    const int yields = c->had_turn && !c->ends;
    ssize_t n = head->failed ? -1 : yields ? 0 : sendmsg(c->fd, &m, MSG_NOSIGNAL);

    conn_take_holding(c);
    c->had_turn = c->busy;
    c->req = NULL;
    if (n < 0 && !head->failed && (errno == EAGAIN || errno == EINTR))
        n = 0;
    if (n >= 0 && (size_t)n == head->n + body->n) {
        wk_jsonbuf_fini(body);
        conn_answered(c);
        return;
    }
    if (n >= 0)
        conn_wait_for_client(c, WRITING);
    if (n < 0 || !conn_queue(c, head, body, (size_t)n))
        conn_close(c);
    wk_jsonbuf_fini(body);
}

int wk_conn_goes_on(struct wk_http_conn *c)
{
    const struct wk_head *h = &c->req->head;
    int reads = wk_req_reads_body(c->req), whole = reads && c->phase != BODY;
    uint64_t unread = whole ? 0 : h->length - c->req->body.n;

    c->ends |= !h->keep_alive || conn_thread_of(c)->stopping;
    /* A proxy in front may take such an unread body for the next request.  So the connection ends
     * and no request follows. */
    if (unread > SKIP_MAX || (unread && (!reads || h->wants_continue)) || (h->chunked && !whole))
        c->ends = c->linger = 1;
    else
        c->skip = unread;
    return !c->ends;
}

bool wk_conn_is_known(const struct wk_http_conn *c)
{
    return c->known;
}

int wk_conn_lend(struct wk_http_conn *c, uint64_t body, struct wk_buf *out)
{
    const size_t n = body < c->in.n ? (size_t)body : c->in.n;

    WK_ASSERT(c->phase == HANDLING && !c->busy && c->known);
    conn_listen(c, 0);
    wk_buf_bytes(out, c->in.p, n);
    wk_buf_consume(&c->in.buf, n);
    return c->fd;
}

void wk_conn_abort(struct wk_http_conn *c)
{
    conn_close(c);
}

const char *wk_conn_address(const struct wk_http_conn *c)
{
    return c->peer.text;
}

const struct sockaddr *wk_conn_peer(const struct wk_http_conn *c)
{
    return (const struct sockaddr *)(const void *)&c->peer.address;
}

bool wk_conn_is_local(const struct wk_http_conn *c)
{
    return c->peer.is_loopback && !c->proxied;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void conn_drop(wkim_slice *in, size_t n)
{
    if (n == 0) /* of nothing, p is NULL */
        return;
    in->p += n;
    in->n -= n;
}

/* Answers bytes that are not a request with a short text and ends the connection. */
static void conn_refuse_head(struct wk_http_conn *c, int status)
{
    struct wk_jsonbuf head, none;

    wk_jsonbuf_init(&head);
    wk_jsonbuf_init(&none);
    wk_answer_no_request(&head, status);
    c->ends = c->linger = 1;
    wk_conn_answer(c, &head, &none);
    wk_jsonbuf_fini(&head);
}

/* Begins the body of an admitted request.  A client that sent "Expect: 100-continue" is told to go
 * on. */
static void conn_begin_body(struct wk_http_conn *c, int comes)
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    struct wk_head *h = &c->req->head;

    if (!wk_req_reads_body(c->req))
        return;
    if (h->length > (uint64_t)c->req->listener->body_max)
        wk_req_refuse(c->req, 413, conn_too_long(c));
    else if (h->wants_continue && (h->length || h->chunked) && !comes &&
             send(c->fd, go_on, sizeof(go_on) - 1, MSG_NOSIGNAL) != sizeof(go_on) - 1)
        conn_close(c);
    else
        h->wants_continue = 0; /* the body comes */
}

void wk_conn_trust(struct wk_http_conn *c)
{
    if (!c->known)
        wk_pool_hold(conn_waiting(c), &c->wait, 0);
    c->known = 1;
}

/* Its request was admitted.  It waits for nobody at this moment. */
static void conn_recognize(struct wk_http_conn *c)
{
    if (c->req->listener->side != WK_SIDE_CLIENT &&
        (!wk_route_is_open(c->req->route) ||
         (c->listener->side == WK_SIDE_API && wk_auth_allows(c->req))))
        wk_conn_trust(c);
}

/* The source that a PROXY header names takes the place of the peer. */
static int conn_take_proxy(struct wk_http_conn *c, wkim_slice *in)
{
    struct wk_proxy_header header;
    struct sockaddr_storage source;
    const wkim_ssize n = wk_proxy_decode(&header, *in);

    if (n == 0)
        return 0;
    if (header.has_source && wk_net_source(header.source, &source) == 0) {
        wk_pool_set(conn_waiting(c), &c->wait, WK_WAIT_NOBODY, conn_thread_of(c)->now_s);
        c->wait.group = wk_listen_peer(&c->peer, (struct sockaddr *)&source, c->fd);
    }
    c->phase = HEAD;
    c->proxied = n > 0;
    if (n > 0)
        conn_drop(in, (size_t)n);
    else if (n != WKIM_ENOTFOUND)
        conn_refuse_head(c, 400);
    return 1;
}

/* 1: go on with what is left of *in. */
static int conn_take_head(struct wk_http_conn *c, wkim_slice *in)
{
    size_t skipped = c->skip < in->n ? (size_t)c->skip : in->n;
    int status = 431;

    c->skip -= skipped;
    conn_drop(in, skipped);
    while (c->seen == 0 && in->n && (in->p[0] == '\r' || in->p[0] == '\n'))
        conn_drop(in, 1);
    size_t n = in->n ? wk_head_end(in->p, in->n, &c->seen) : 0;

    if (n == 0 && in->n < WK_HTTP_HEADERS_MAX)
        return 0;
    c->seen = 0;
    c->asked = 1;
    c->ends = c->linger = 0;
    /* The time limit begins anew with each request, so that a client that sends many in a row is
     * not late. */
    wk_pool_set(conn_waiting(c), &c->wait, WK_WAIT_NOBODY, conn_thread_of(c)->now_s);
    if (n && n <= WK_HTTP_HEADERS_MAX)
        c->req = wk_req_new(c, c->listener, (wkim_slice){in->p, n}, &status);
    conn_drop(in, n);
    if (!c->req) {
        conn_refuse_head(c, status);
        return 1;
    }
    c->phase = BODY;
    c->chunked = (struct wk_chunked){0};
    if (wk_req_admit(c->req)) {
        conn_recognize(c);
        conn_begin_body(c, in->n > 0);
    }
    return 1;
}

/* 0: the request has been refused. */
static int conn_add_to_body(struct wk_http_conn *c, wkim_slice data)
{
    struct wk_req *r = c->req;
    struct wk_bytes *b = &r->body;
    size_t cap = b->cap ? b->cap : BODY_FIRST;

    if (b->n + data.n > (uint64_t)c->req->listener->body_max) {
        wk_req_refuse(r, 413, conn_too_long(c));
        return 0;
    }
    while (cap < b->n + data.n)
        cap *= 2;
    if (!r->head.chunked && cap > r->head.length)
        cap = (size_t)r->head.length;
    cap = wk_quota_clamp(cap, (uint64_t)r->listener->body_max);
    if (cap > b->cap && (!conn_hold(c, cap) || !wk_bytes_grow(b, cap, data.n == r->head.length))) {
        conn_count(&conn_thread_of(c)->http->evicted);
        wk_req_refuse(r, 503, no_memory);
        return 0;
    }
    memcpy(b->p + b->n, data.p, data.n);
    b->n += data.n;
    return 1;
}

static int conn_take_chunks(struct wk_http_conn *c, wkim_slice *in)
{
    wkim_slice data;

    for (;;) {
        switch (wk_chunked_next(&c->chunked, in, &data)) {
        case WK_CHUNKED_DATA:
            if (!conn_add_to_body(c, data))
                return -1;
            break;
        case WK_CHUNKED_MORE:
            return 0;
        case WK_CHUNKED_END:
            return 1;
        default:
            wk_req_refuse(c->req, 400, "the chunks of the body are not well-formed");
            return -1;
        }
    }
}

static int conn_take_body(struct wk_http_conn *c, wkim_slice *in)
{
    struct wk_req *r = c->req;
    int whole = 1;

    if (wk_req_reads_body(r) && r->head.chunked) {
        whole = conn_take_chunks(c, in);
    } else if (wk_req_reads_body(r)) {
        uint64_t left = r->head.length - r->body.n;
        wkim_slice data = {in->p, left < in->n ? (size_t)left : in->n};

        if (data.n && !conn_add_to_body(c, data))
            return 1;
        conn_drop(in, data.n);
        whole = data.n == left;
    }
    if (whole > 0) {
        c->phase = HANDLING;
        wk_req_handle(r);
    }
    return whole != 0;
}

/* Keeps bytes until more of them come or the request before them ends.  0: no memory. */
static int conn_keep(struct wk_http_conn *c, wkim_slice rest)
{
    const uint8_t *own = (const uint8_t *)c->in.p;

    if (rest.n == 0) {
        wk_jsonbuf_fini(&c->in);
    } else if (own && rest.p >= own && rest.p < own + c->in.n) {
        memmove(c->in.p, rest.p, rest.n);
        c->in.n = rest.n;
    } else {
        wk_jsonbuf_raw(&c->in, (const char *)rest.p, rest.n);
    }
    return !c->in.failed && conn_hold(c, c->req ? c->req->body.cap : 0);
}

static void conn_set_wait(struct wk_http_conn *c)
{
    int idles = c->phase == HEAD && c->asked && !c->in.n && !c->skip;
    enum wk_wait_for what = idles ? WK_WAIT_IDLE : WK_WAIT_CLIENT;

    if (c->phase == HANDLING || c->out.holding.bytes)
        what = WK_WAIT_NOBODY;
    wk_pool_set(conn_waiting(c), &c->wait, what, conn_thread_of(c)->now_s);
}

/* Handles the requests that are complete in the bytes kept earlier and these. */
static void conn_process(struct wk_http_conn *c, const uint8_t *p, size_t n)
{
    wkim_slice in = {p, n};
    int go_on = 1;

    c->busy = 1;
    if (c->in.n) {
        wk_jsonbuf_raw(&c->in, (const char *)p, n);
        in = (wkim_slice){(const uint8_t *)c->in.p, c->in.n};
    }
    while (!c->broken && !c->in.failed && go_on) {
        if (c->phase == LINGERING)
            in.n = 0;
        go_on = c->phase == HEAD    ? conn_take_head(c, &in)
                : c->phase == BODY  ? conn_take_body(c, &in)
                : c->phase == PROXY ? conn_take_proxy(c, &in)
                                    : 0;
    }
    if (!c->broken && !conn_keep(c, in))
        conn_close(c);
    c->busy = c->had_turn = 0;
    if (c->broken)
        conn_free(c);
    else
        conn_set_wait(c);
}

static void conn_read(struct wk_http_conn *c)
{
    struct wk_http_thread *t = conn_thread_of(c);
    int ahead = c->phase == HANDLING || c->phase == WRITING;
    size_t most = ahead ? AHEAD_READ : c->phase <= HEAD ? HEAD_READ : sizeof(t->bytes);

    if (ahead && c->in.n >= HEAD_READ) { /* enough requests wait */
        conn_listen(c, 0);
        return;
    }
    const bool between_requests = c->phase <= HEAD && !c->in.n && !c->skip;
    const bool handed_over =
        between_requests && t->http->client_api->takes_websocket(c->listener, c->fd);
    ssize_t n = handed_over ? 0 : recv(c->fd, t->bytes, c->heard ? most : FIRST_READ, 0);
    c->heard = 1;
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    /* A client may close its sending side and still wait for the answers.  While requests wait,
     * the end is read again behind them. */
    if (n == 0 && ahead && !c->in.n)
        c->ends = 1;
    if (ahead)
        conn_listen(c, 0);
    if (n < 0 || (n == 0 && !ahead)) {
        conn_close(c);
        return;
    }
    if (c->phase != LINGERING)
        c->wait.moved += (uint64_t)n;
    if (n)
        conn_process(c, t->bytes, (size_t)n);
}

static void conn_on_readable(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    if (!conn_waits_for_turn(arg))
        conn_read(arg);
}

static void conn_take_turn(struct wk_http_conn *c)
{
    const int writes = wk_output_length(&c->out) > 0;

    if ((!c->deaf && event_add(c->readable, NULL) != 0) ||
        (writes && event_add(c->writable, NULL) != 0)) {
        conn_close(c);
    } else if (writes) {
        conn_listen(c, 0); /* or it would be called for its input while the socket takes nothing */
        conn_write(c);
    } else if (!c->deaf) {
        conn_read(c);
    }
}

void wk_conn_take_turns(struct wk_http_thread *t)
{
    t->first_reads = 0;
    for (size_t heard = 0; heard < 2; heard++) {
        struct wk_fair *q = &t->turns[heard];

        wk_fair_begin(q, q->round + 1, wk_now_us(),
                      wk_quotas[WK_CLASS_UNAUTHENTICATED].quiet_slice_us);
        while (!wk_list_empty(&q->waiting)) {
            conn_take_turn(WK_CONTAINER(wk_list_pop(&q->waiting), struct wk_http_conn, turn));
            if (!wk_fair_has_time(q, wk_now_us()) && wk_http_next_round(t->turn_event))
                break;
        }
    }
}

/* ---- beginning and end ----------------------------------------------------------------------- */

void wk_conn_open(struct wk_http_listener *l, int fd, const struct sockaddr *sa)
{
    struct wk_http_thread *t = l->thread;
    const struct wk_trust *proxies = &t->http->opt.advertise.proxies;
    int fits = conn_make_place(t) && ((uint64_t)fd < t->http->opt.files_below || wk_conn_spare(t));
    struct wk_http_conn *c = fits ? wk_calloc(1, sizeof(*c)) : NULL;

    if (!c) {
        close(fd);
        return;
    }
    c->listener = l;
    wk_list_init(&c->turn);
    c->fd = fd;
    wk_jsonbuf_init(&c->in);
    c->wait.group = wk_listen_peer(&c->peer, sa, fd);
    TAILQ_INSERT_TAIL(&t->conns, c, link);
    t->n_conns++;
    conn_count(&t->http->connections);
    conn_wait_for_client(c, proxies->n && wk_trust_sockaddr(proxies, sa) ? PROXY : HEAD);
    c->readable = event_new(t->base, fd, EV_READ | EV_PERSIST, conn_on_readable, c);
    if (!c->readable || event_add(c->readable, NULL) != 0)
        conn_free(c);
}

void wk_conn_free_all(struct wk_http_thread *t)
{
    while (!TAILQ_EMPTY(&t->conns))
        conn_cut(TAILQ_FIRST(&t->conns), "the node is stopping");
}
