#include "listen/stream_conn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "listen/certificate.h"

#define LEAVE_MS 2000      /* for the other side to take its last words and go */
#define REST_MS 10000      /* for a client to take what its session left when it ended */
#define ROUNDS_PER_TURN 4  /* of writing to one connection before others get their turn */
#define CONN_BYTES 1024    /* what one costs here */
#define PERIOD_US 1000
#define REST_US 100
#define STRANGER_TURNS 4   /* a login needs no more; who does, shares the time of visitors */
#define DEFLATE_MIN 64     /* shorter messages are sent uncompressed */
#define STRANGER_CONTROLS 16
#define CONTROLS_A_SECOND 32 /* of a client; more are ignored: each costs a lock and a write */

enum { CLOSE_NORMAL = 1000, CLOSE_GOING_AWAY = 1001, CLOSE_POLICY = 1008, CLOSE_OUR_FAULT = 1011 };

/* Functions that return int: -1 means that the connection is to be freed, by whoever was called by
 * the loop. */

static void conn_link(struct wk_stream *list, struct wk_stream *c)
{
    c->next = list;
    c->prev = list->prev;
    c->prev->next = c->next->prev = c;
}

static void conn_leave_pool(struct wk_stream *c)
{
    wk_pool_set(&c->thread->strangers, &c->stranger, WK_WAIT_NOBODY, 0);
    wk_pool_hold(&c->thread->strangers, &c->stranger, 0);
}

static struct wk_stream *conn_oldest_stranger(struct wk_stream_thread *t)
{
    return WK_CONTAINER(wk_pool_oldest(&t->strangers), struct wk_stream, stranger);
}

static void conn_leave_list(struct wk_stream *c)
{
    c->prev->next = c->next;
    c->next->prev = c->prev;
    conn_leave_pool(c);
}

static void conn_session_close(struct wk_stream *c)
{
    if (!c->session)
        return;
    wkim_session_close(c->session);
    c->session = NULL;
    wk_ws_inflate_free(&c->inflater);
    wk_ready_remove(&c->thread->ready, &c->link);
}

/* Input that a busy session has not taken counts like the input in the session's own queue. */
static void conn_count_queued(struct wk_stream *c, size_t bytes)
{
    if (bytes != c->queued)
        atomic_fetch_add(&c->thread->owner->node->limits.queued, (uint64_t)bytes - c->queued);
    c->queued = bytes;
}

void wk_stream_free(struct wk_stream *c)
{
    conn_count_queued(c, 0);
    conn_session_close(c);
    conn_leave_list(c);
    wk_list_remove(&c->turn);
    c->thread->n_leaving -= c->at == WK_STREAM_LEAVING;
    (void)wkim_session_reserve(c->thread->owner->node, -(int64_t)c->held);
    (void)event_del(&c->io);
    (void)event_del(&c->timer);
    if (c->at > WK_STREAM_HANDSHAKE)
        wk_stream_shut(c);
    SSL_free(c->ssl);
    (void)close(c->fd);
    wk_ws_deflater_free(c->deflater);
    wk_free(c->proxied);
    wk_free(c->in.p);
    wk_free(c->out.p);
    atomic_fetch_sub(&c->thread->n_conns, 1);
    wk_free(c);
}

static void conn_set_timer(struct wk_stream *c, uint64_t ms)
{
    struct timeval tv = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)};

    (void)evtimer_add(&c->timer, &tv);
}

static size_t conn_tls_bytes(const struct wk_stream *c)
{
    if (!c->ssl)
        return 0;
    return WK_TLS_BYTES + (c->long_hello ? WK_TLS_HELLO_BYTES : 0);
}

/* Strangers pay for what they hold, also while they leave: the oldest end when it is too much.
 * What a session holds is counted by the node, which also ends strangers that have one. */
static void conn_count(struct wk_stream *c)
{
    struct wk_stream_thread *t = c->thread;
    const bool stranger = c->stranger.what != WK_WAIT_NOBODY;
    const size_t own = stranger ? CONN_BYTES + conn_tls_bytes(c) : 0;
    const size_t n = own + (c->told ? 0 : c->in.n);
    int64_t more = (int64_t)n - (int64_t)c->held;

    c->held = n;
    conn_count_queued(c, !c->quota->slice_us && c->in.n > WK_INPUT_PIECE ? c->in.n : 0);
    if (!stranger) {
        if (more)
            (void)wkim_session_reserve(t->owner->node, more);
        return;
    }
    wk_pool_hold(&t->strangers, &c->stranger, n);
    const struct wk_quota *q = &t->owner->node->set.quotas[WK_CLASS_UNAUTHENTICATED];
    while ((wkim_session_reserve(t->owner->node, more) == WKIM_EBUSY ||
            t->strangers.bytes > q->memory_bytes / 2) && /* half is for others */
           more >= 0 && t->strangers.n > q->spare_connections && conn_oldest_stranger(t) != c) {
        wk_stream_free(conn_oldest_stranger(t));
        more = 0;
    }
}

static int conn_append(struct wk_stream_bytes *b, const void *p, size_t n)
{
    uint8_t *grown = wk_realloc(b->p, b->n + n);

    if (!grown)
        return -1;
    memcpy(grown + b->n, p, n);
    b->p = grown;
    b->n += n;
    return 0;
}

static void conn_clear(struct wk_stream_bytes *b)
{
    wk_free(b->p);
    *b = (struct wk_stream_bytes){NULL, 0, 0};
}

/* ---- out ------------------------------------------------------------------------------------- */

static int conn_put(struct wk_stream *c, const void *p, size_t n)
{
    ssize_t done = c->out.n || n == 0 ? 0 : wk_stream_write(c, p, n);

    if (done < 0)
        return -1;
    return (size_t)done == n ? 0
                             : conn_append(&c->out, (const uint8_t *)p + done, n - (size_t)done);
}

static int conn_put_control(struct wk_stream *c, unsigned opcode, const uint8_t *p, size_t n)
{
    uint8_t frame[WK_WS_HEAD_BYTES_MAX + WK_WS_CONTROL_BYTES_MAX];
    size_t head = wk_ws_head(frame, opcode, n);

    if (n)
        memcpy(frame + head, p, n);
    return conn_put(c, frame, head + n);
}

static int conn_all_leave(struct wk_stream_thread *t)
{
    return atomic_load(&t->stopping) || atomic_load(&t->owner->closing);
}

/* Ends the output: the last bytes are in `out` or have been written.  Anybody can be refused and
 * never answer the goodbye, so only some are waited for. */
static int conn_leave(struct wk_stream *c, enum wk_stream_end end)
{
    struct wk_stream_thread *t = c->thread;

    conn_session_close(c);
    conn_clear(&c->in);
    t->n_leaving += c->at != WK_STREAM_LEAVING;
    c->at = WK_STREAM_LEAVING;
    if (wk_quota_exceeds(c->out.n, c->quota->transfer_bytes))
        return -1;
    if (t->n_leaving > t->owner->strangers_max && !conn_all_leave(t))
        return -1;
    c->end = (uint8_t)end;
    c->blocked = 0;
    conn_set_timer(c, LEAVE_MS);
    if (c->out.n == 0 && end == WK_STREAM_END_NOW)
        return -1;
    if (c->out.n == 0 && end == WK_STREAM_END_SHUT)
        wk_stream_shut(c);
    return 0;
}

/* The node or the protocol ends the connection.  Without WebSocket there is no closing handshake to
 * wait for. */
static int conn_finish(struct wk_stream *c, unsigned code, enum wk_stream_end end)
{
    const uint8_t reason[] = {(uint8_t)(code >> 8), (uint8_t)code};

    if (c->ws && conn_put_control(c, WK_WS_CLOSE, reason, sizeof(reason)) != 0)
        return -1;
    return conn_leave(c, c->ws ? end : WK_STREAM_END_NOW);
}

static unsigned conn_goodbye_code(const struct wk_stream *c)
{
    return conn_all_leave(c->thread) ? CLOSE_GOING_AWAY : CLOSE_NORMAL;
}

/* Only users get a deflater: no budget of strangers or visitors covers its cost. */
static int conn_deflates(struct wk_stream *c, size_t n)
{
    if (!c->compression.window_bits || n < DEFLATE_MIN || c->quota->slice_us)
        return 0;
    if (!c->deflater && !(c->deflater = wk_ws_deflater_new(c->thread->deflaters, c->compression)))
        c->compression.window_bits = 0;
    return c->deflater != NULL;
}

/* Each protocol frame becomes one WebSocket message, because some clients cannot split merged ones.
 * Output that waits is gathered into few writes.  As drain: 1, 0, or an error; -1 in *gone: free
 * it. */
static int conn_gather(struct wk_stream *c, int *gone)
{
    uint8_t *buf = c->thread->buf, head[WK_WS_HEAD_BYTES_MAX];
    size_t n = 0, h = 0;
    struct wk_buf packed = WK_BUF_INIT;
    wkim_slice frame;
    int text, rc;

    wk_foreign_written(c->session);
    while ((rc = wkim_session_drain(c->session, &frame, &text)) == 1) {
        const int deflates = conn_deflates(c, frame.n);

        if (c->quota->slice_us && !c->quota->shed_first) /* it was not logged in */
            c->quota = wk_foreign_quota(c->session);
        c->told = 1;
        if (deflates) {
            packed.n = h = 0;
            *gone = wk_ws_deflate(c->deflater, frame, text, &packed);
            frame = wk_buf_slice(&packed);
        } else if (c->ws) {
            h = wk_ws_head(head, text ? WK_WS_TEXT : WK_WS_BINARY, frame.n);
        }
        if (*gone == 0 && n + h + frame.n > WK_STREAM_BUF_BYTES) {
            *gone = conn_put(c, buf, n);
            n = 0;
        }
        if (*gone == 0 && h + frame.n > WK_STREAM_BUF_BYTES) {
            *gone = conn_put(c, head, h) != 0 || conn_put(c, frame.p, frame.n) != 0 ? -1 : 0;
            break;
        }
        if (*gone)
            break;
        memcpy(buf + n, head, h);
        memcpy(buf + n + h, frame.p, frame.n);
        n += h + frame.n;
        if (n > wk_quota_clamp(WK_STREAM_BUF_BYTES / 2, c->quota->transfer_bytes))
            break;
    }
    wk_buf_fini(&packed);
    if (n && *gone == 0)
        *gone = conn_put(c, buf, n);
    return rc;
}

static int conn_pump_out(struct wk_stream *c)
{
    int gone = 0, rc = 1;

    for (int i = 0; i < ROUNDS_PER_TURN && rc == 1 && c->out.n == 0; i++) {
        rc = conn_gather(c, &gone);
        if (gone)
            return -1;
    }
    if (c->out.n == 0)
        wk_foreign_written(c->session);
    if (rc == 1 && c->out.n == 0)
        wk_ready_push(&c->thread->ready, &c->link);
    if (rc >= 0)
        return 0;
    return conn_finish(c, rc == WKIM_ESTOPPED ? conn_goodbye_code(c) : CLOSE_OUR_FAULT,
                       c->told ? WK_STREAM_END_WAIT : WK_STREAM_END_NOW);
}

/* The socket takes bytes again. */
static int conn_write_rest(struct wk_stream *c)
{
    while (c->out.at < c->out.n) {
        ssize_t n = wk_stream_write(c, c->out.p + c->out.at, c->out.n - c->out.at);

        if (n <= 0)
            return (int)n;
        c->out.at += (size_t)n;
    }
    conn_clear(&c->out);
    if (c->at == WK_STREAM_OPEN)
        return conn_pump_out(c);
    if (c->at == WK_STREAM_LEAVING && c->end == WK_STREAM_END_SHUT)
        wk_stream_shut(c);
    return c->at == WK_STREAM_LEAVING && c->end == WK_STREAM_END_NOW ? -1 : 0;
}

/* ---- in -------------------------------------------------------------------------------------- */

static int conn_has_many_controls(struct wk_stream *c)
{
    const uint8_t second = (uint8_t)(wk_now_ms() / 1000);

    if (second != c->second)
        c->controls = 0;
    c->second = second;
    if (c->controls == CONTROLS_A_SECOND)
        return 1;
    c->controls++;
    return 0;
}

/* Counts a frame that brings no login nearer; whether a stranger has sent too many of them. */
static int conn_wastes_frames(struct wk_stream *c)
{
    return c->at == WK_STREAM_OPEN && !c->told && ++c->controls > STRANGER_CONTROLS;
}

static int conn_on_control(struct wk_stream *c, unsigned opcode)
{
    size_t n = c->frames.n_control;

    if (opcode == WK_WS_CLOSE) {
        if (c->at == WK_STREAM_LEAVING)
            return -1;
        /* Answers with the same close code, if there is one. */
        if (conn_put_control(c, WK_WS_CLOSE, c->frames.control, n >= 2 ? 2 : 0) != 0)
            return -1;
        return conn_leave(c, WK_STREAM_END_NOW);
    }
    if (c->at != WK_STREAM_OPEN)
        return 0;
    if (conn_wastes_frames(c))
        return conn_finish(c, CLOSE_POLICY, WK_STREAM_END_SHUT);
    if (c->told && conn_has_many_controls(c))
        return 0;
    (void)wkim_session_feed(c->session, NULL, 0);
    if (opcode != WK_WS_PING || c->out.n > c->quota->pong_bytes)
        return 0;
    return conn_put_control(c, WK_WS_PONG, c->frames.control, n);
}

/* Payload for the session.  0: it is not taken, see conn_not_fed. */
static int conn_feed(struct wk_stream *c, const uint8_t *p, size_t n)
{
    if (n == 0 || c->at != WK_STREAM_OPEN)
        return 1;
    if (!c->fed && c->ws && c->frames.latest == WK_WS_BINARY)
        wk_foreign_begins_binary(c->session);
    c->fed = 1;
    const int rc = wkim_session_feed(c->session, p, n);
    c->blocked = rc == WKIM_EBUSY;
    return rc == WKIM_OK || rc == WKIM_ESTOPPED; /* if the session ends, drain reports it */
}

/* The bytes wait for a session that is busy.  After any other failure no on_ready will come, and
 * what follows cannot be understood without them. */
static int conn_not_fed(struct wk_stream *c, const uint8_t *p, size_t n, size_t plain)
{
    if (!c->blocked)
        return conn_finish(c, CLOSE_OUR_FAULT, WK_STREAM_END_SHUT);
    c->in_plain = plain;
    return n ? conn_append(&c->in, p, n) : 0;
}

/* Feeds inflated bytes until none are left or the session is busy.  0 or a close code. */
static unsigned conn_feed_inflated(struct wk_stream *c)
{
    wkim_slice chunk;
    unsigned code = 0;

    while (c->inflater && (code = wk_ws_inflate_peek(&c->inflater, &chunk)) == 0 && chunk.n) {
        if (!conn_feed(c, chunk.p, chunk.n))
            return c->blocked ? 0 : CLOSE_OUR_FAULT;
        wk_ws_inflate_consume(c->inflater);
    }
    return code;
}

static unsigned conn_inflate(struct wk_stream *c, const uint8_t *p, size_t n)
{
    if (c->at != WK_STREAM_OPEN || wkim_session_ended(c->session))
        return 0;
    const unsigned code = wk_ws_inflate_add(&c->inflater, wk_slice(p, n),
                                            c->frames.compressed == WK_WS_TEXT, !c->frames.message);
    return code ? code : conn_feed_inflated(c);
}

/* Handles bytes of an open or leaving connection, of which the first `plain` are unmasked payload
 * already.  Bytes that the session does not take are kept. */
static int conn_take(struct wk_stream *c, uint8_t *p, size_t n, size_t plain)
{
    size_t used = c->ws ? plain : n;
    unsigned code = conn_feed_inflated(c);

    if (code)
        return conn_finish(c, code, WK_STREAM_END_SHUT);
    if (c->blocked || !conn_feed(c, p, used))
        return conn_not_fed(c, p, n, plain);
    for (p += used, n -= used; n; p += used, n -= used) {
        switch (wk_ws_read(&c->frames, p, n, &used, &code)) {
        case WK_WS_GOT_NOTHING: /* without a head under way: an empty frame */
            if (c->frames.n_head == 0 && conn_wastes_frames(c))
                return conn_finish(c, CLOSE_POLICY, WK_STREAM_END_SHUT);
            break;
        case WK_WS_GOT_DATA:
            if (!conn_feed(c, p, used))
                return conn_not_fed(c, p, n, used);
            break;
        case WK_WS_GOT_COMPRESSED:
            if ((code = conn_inflate(c, p, code)) != 0)
                return conn_finish(c, code, WK_STREAM_END_SHUT);
            if (c->blocked)
                return conn_not_fed(c, p + used, n - used, 0);
            break;
        case WK_WS_GOT_CONTROL:
            if (conn_on_control(c, code) != 0)
                return -1;
            break;
        case WK_WS_GOT_ERROR:
            return c->at == WK_STREAM_OPEN ? conn_finish(c, code, WK_STREAM_END_SHUT) : -1;
        }
    }
    return 0;
}

static void conn_on_session_ready(void *user)
{
    struct wk_stream *c = user;

    wk_ready_push(&c->thread->ready, &c->link);
}

/* r: NULL without WebSocket. */
static int conn_open_session(struct wk_stream *c, const struct wk_ws_request *r)
{
    char remote[WK_ADDR_TEXT];
    const struct wk_streams *s = c->thread->owner;
    /* A PROXY header inside a WebSocket is written by the client, not by its proxy: it is taken,
     * as in version 2, only where everybody is trusted. */
    wkim_session_options opt = { .size = sizeof(opt),
                                 .on_ready = conn_on_session_ready,
                                 .user = c,
                                 .remote = remote,
                                 .proxy = r && s->trust->n == 0,
                                 .listener = c->listener,
                                 .waited_ms = wk_now_ms() - c->accepted_ms,
                                 .transport_bytes =
                                     c->ssl ? CONN_BYTES + WK_TLS_BYTES : CONN_BYTES };

    opt.transport_bytes += c->compression.window_bits ? WK_WS_INFLATE_BYTES : 0;
    wk_stream_remote(s->trust, c, r, remote);
    (void)event_del(&c->timer);
    if (wkim_session_open(&c->session, s->node, &opt) != WKIM_OK)
        return conn_finish(c, CLOSE_GOING_AWAY, WK_STREAM_END_NOW);
    if (r)
        wk_tunnel_consider(s->node, c->session, r->head);
    conn_clear(&c->in); /* it may hold the request */
    conn_leave_pool(c);
    c->at = WK_STREAM_OPEN;
    return 0;
}

static int conn_answer_and_leave(struct wk_stream *c, const char *answer)
{
    return conn_put(c, answer, strlen(answer)) ? -1 : conn_leave(c, WK_STREAM_END_SHUT);
}

/* Bytes of the request; frames may follow in them. */
static int conn_take_request(struct wk_stream *c, uint8_t *p, size_t n)
{
    enum wk_ws_verdict v = wk_ws_look(&c->look, p, n);
    char answer[WK_WS_ANSWER_BYTES_MAX];
    struct wk_ws_request r;
    size_t size = c->look.bytes, before = c->in.n;

    if (v == WK_WS_PART)
        return conn_append(&c->in, p, n);
    if (v != WK_WS_WHOLE)
        return conn_answer_and_leave(c, wk_ws_refusal(v));
    if (before && conn_append(&c->in, p, size - before) != 0)
        return -1;
    const char *head = before ? (char *)c->in.p : (char *)p;
    const int status = wk_stream_status(c, head, size);
    if (status)
        return conn_answer_and_leave(c, wk_ws_status(status));
    if (!wk_ws_upgrade(&r, head, size, c->thread->owner->compress, answer))
        return conn_answer_and_leave(c, answer);
    if (conn_put(c, answer, strlen(answer)) != 0)
        return -1;
    c->frames = (struct wk_ws_frames){.may_compress = r.compression.window_bits != 0};
    c->compression = r.compression;
    if (conn_open_session(c, &r) != 0)
        return -1;
    return conn_take(c, p + (size - before), n - (size - before), 0);
}

/* ---- events ---------------------------------------------------------------------------------- */

/* A connection that leaves has no session, and counts as unauthenticated again. */
static const struct wk_quota *conn_quota(const struct wk_stream *c)
{
    return c->at == WK_STREAM_LEAVING ? &wk_quotas[WK_CLASS_UNAUTHENTICATED] : c->quota;
}

static int conn_read_once(struct wk_stream *c)
{
    uint8_t *buf = c->thread->buf;
    const size_t limit = c->at >= WK_STREAM_OPEN ? conn_quota(c)->transfer_bytes : 0;
    const size_t most = wk_foreign_read_bytes(c->thread->owner->node, WK_STREAM_BUF_BYTES);
    ssize_t n = wk_stream_read(c, buf, wk_quota_clamp(most, limit));

    if (n <= 0)
        return (int)n;
    if (c->at == WK_STREAM_REQUEST)
        return conn_take_request(c, buf, (size_t)n);
    if (c->at == WK_STREAM_LEAVING && (!c->ws || c->end != WK_STREAM_END_WAIT))
        return 0;
    /* One wake-up for all frames of the read, and not while the session is locked. */
    wk_shard_hold();
    const int rc = conn_take(c, buf, (size_t)n, 0);
    wk_shard_release();
    return rc;
}

static void conn_on_io(evutil_socket_t fd, short what, void *user);

/* Sets what the connection waits for from now on. */
static int conn_wait_for(struct wk_stream *c)
{
    short want = (short)((c->blocked ? 0 : EV_READ) | (c->out.n || c->ssl_writes ? EV_WRITE : 0));

    if (!wk_list_empty(&c->turn))
        return 0;
    if (want != c->want) {
        (void)event_del(&c->io);
        c->want = want;
        if (want && (event_assign(&c->io, c->thread->base, c->fd, (short)(want | EV_PERSIST),
                                  conn_on_io, c) != 0 ||
                     event_add(&c->io, NULL) != 0))
            return -1;
    }
    /* OpenSSL may hold bytes that it has read already; the socket does not become readable for
     * them. */
    if (c->ssl && !c->blocked && SSL_pending(c->ssl) > 0)
        event_active(&c->io, EV_READ, 0);
    return 0;
}

static int conn_step(struct wk_stream *c, short what)
{
    if (c->at == WK_STREAM_REQUEST && !c->ws && conn_open_session(c, NULL) != 0)
        return -1;
    if ((what & EV_WRITE || c->ssl) && c->out.n && conn_write_rest(c) != 0)
        return -1;
    return (what & EV_READ || c->ssl) && !c->blocked ? conn_read_once(c) : 0;
}

/* The queue of a class, with the slice of this period begun. */
static struct wk_fair *conn_queue(struct wk_stream_thread *t, enum wk_class cls)
{
    const uint64_t now = wk_now_us();

    wk_fair_begin(&t->turns[cls], now / PERIOD_US, now, wk_quotas[cls].slice_us);
    return &t->turns[cls];
}

/* Whether a stranger or visitor has to wait for its turn.  It costs nothing then: thousands of
 * sockets that stay readable would be reported in each round. */
static int conn_waits(struct wk_stream *c)
{
    const bool logs_in = !c->quota->shed_first && c->turns < STRANGER_TURNS;

    if (!wk_list_empty(&c->turn))
        return 1;
    if (!conn_quota(c)->slice_us)
        return 0;
    struct wk_fair *q =
        conn_queue(c->thread, logs_in ? WK_CLASS_UNAUTHENTICATED : WK_CLASS_VISITOR);
    if (wk_fair_admits(q, wk_now_us()))
        return 0;
    if (wk_list_empty(&q->waiting))
        wk_stream_wake(c->thread);
    wk_list_push(&q->waiting, &c->turn);
    (void)event_del(&c->io);
    c->want = 0;
    return 1;
}

static void conn_serve(struct wk_stream *c, short what)
{
    if (c->turns < STRANGER_TURNS)
        c->turns++;
    if (conn_step(c, what) != 0 || conn_wait_for(c) != 0)
        wk_stream_free(c);
    else
        conn_count(c);
}

/* Leaves this thread for one that serves clients. */
static void conn_pass_on(struct wk_stream *c)
{
    conn_leave_list(c);
    (void)event_del(&c->io);
    (void)event_del(&c->timer);
    atomic_fetch_sub(&c->thread->n_conns, 1);
    c->at = WK_STREAM_REQUEST;
    wk_stream_enqueue_next(c);
}

static void conn_shake_hands(struct wk_stream *c)
{
    int rc = wk_stream_handshake(c);

    /* What was taken for a hello that did not come in one piece stays until the handshake ends. */
    c->long_hello = rc == 0 && (c->long_hello || SSL_get_state(c->ssl) == TLS_ST_SR_CLNT_HELLO);
    if (rc == 1)
        conn_pass_on(c);
    else if (rc < 0 || conn_wait_for(c) != 0)
        wk_stream_free(c);
    else
        conn_count(c);
}

static void conn_begin_tls(struct wk_stream *c)
{
    c->ssl = SSL_new(c->tls);
    SSL_CTX_free(c->tls);
    c->tls = NULL;
    if (!c->ssl || SSL_set_fd(c->ssl, c->fd) != 1) {
        wk_stream_free(c);
        return;
    }
    wk_certificate_take_turns(c->ssl);
    conn_count(c);
    conn_shake_hands(c);
}

static void conn_on_io(evutil_socket_t fd, short what, void *user)
{
    struct wk_stream *c = user;

    (void)fd;
    if (c->at == WK_STREAM_HANDSHAKE)
        conn_shake_hands(c);
    else if (!conn_waits(c))
        conn_serve(c, what);
}

static void conn_on_timer(evutil_socket_t fd, short what, void *user)
{
    (void)fd;
    (void)what;
    wk_stream_free(user);
}

static void conn_begin(struct wk_stream *c)
{
    struct wk_stream_thread *t = c->thread;
    uint64_t waited = wk_now_ms() - c->accepted_ms, limit = t->owner->login_ms;

    conn_link(&t->conns, c);
    wk_list_init(&c->turn);
    c->quota = &wk_quotas[WK_CLASS_UNAUTHENTICATED];
    wk_pool_hold(&t->strangers, &c->stranger, c->held);
    wk_pool_set(&t->strangers, &c->stranger, WK_WAIT_CLIENT, 0);
    atomic_fetch_add(&t->n_conns, 1);
    c->at = c->tls ? WK_STREAM_HANDSHAKE : WK_STREAM_REQUEST;
    c->want = 0;
    (void)event_assign(&c->io, t->base, c->fd, EV_READ | EV_PERSIST, conn_on_io, c);
    (void)evtimer_assign(&c->timer, t->base, conn_on_timer, c);
    conn_set_timer(c, waited < limit ? limit - waited : 0);
    /* A handshake or upgrade takes a moment, so in a flood the oldest connections belong to the
     * flood. */
    if (t->strangers.n > (size_t)t->owner->strangers_max)
        wk_stream_free(conn_oldest_stranger(t));
    if (c->at == WK_STREAM_HANDSHAKE)
        conn_begin_tls(c);
    else
        conn_serve(c, EV_READ);
}

/* What its session has for it, or takes of it. */
static int conn_follow_session(struct wk_stream *c)
{
    struct wk_stream_bytes in = c->in;
    int rc = 0;

    if (!c->session)
        return 0;
    if (c->blocked) {
        size_t plain = c->in_plain;

        c->blocked = 0;
        c->in_plain = 0;
        c->in = (struct wk_stream_bytes){NULL, 0, 0};
        rc = conn_take(c, in.p, in.n, plain);
        wk_free(in.p);
    }
    if (rc == 0 && c->at == WK_STREAM_OPEN && c->out.n == 0)
        rc = conn_pump_out(c);
    /* Who reads nothing would keep its descriptor and its output for ever.  No budget counts that
     * any more, so a visitor is not waited for. */
    if (rc == 0 && c->at == WK_STREAM_OPEN && c->out.n && !evtimer_pending(&c->timer, NULL) &&
        wkim_session_ended(c->session))
        conn_set_timer(c, c->quota->shed_first ? 0 : REST_MS);
    return rc;
}

void wk_stream_ready(struct wk_stream *c)
{
    if (!c->session || conn_waits(c))
        return;
    if (conn_follow_session(c) != 0 || conn_wait_for(c) != 0)
        wk_stream_free(c);
    else
        conn_count(c);
}

/* It is not noted what it waited for, so everything is tried. */
static void conn_take_turn(struct wk_stream *c)
{
    if (conn_follow_session(c) != 0)
        wk_stream_free(c);
    else
        conn_serve(c, EV_READ | EV_WRITE);
}

/* Whether some are left. */
static int conn_give_turns(struct wk_stream_thread *t, enum wk_class cls)
{
    if (wk_list_empty(&t->turns[cls].waiting))
        return 0;
    struct wk_fair *q = conn_queue(t, cls);
    while (wk_fair_ready(q, wk_now_us()))
        conn_take_turn(WK_CONTAINER(wk_list_pop(&q->waiting), struct wk_stream, turn));
    return !wk_list_empty(&q->waiting);
}

/* One at least.  Whether there may be more. */
static int conn_begin_accepted(struct wk_stream_thread *t)
{
    struct wk_stream *c = wk_stream_take_accepted(t);
    struct wk_fair *q = &t->turns[WK_CLASS_UNAUTHENTICATED];

    if (c && !q->round) /* else those that waited have begun the slice */
        (void)conn_queue(t, WK_CLASS_UNAUTHENTICATED);
    for (; c; c = wk_stream_take_accepted(t)) {
        conn_begin(c);
        if (!wk_fair_has_time(q, wk_now_us()))
            return 1;
    }
    return 0;
}

/* Each round takes in a new connection, so strangers that wait get a new period in each: or their
 * queue could grow until no descriptor is left.  Between two rounds for them the thread sleeps a
 * moment, because a shard that waits for this processor would else get it at the next tick only.
 * Sessions wake it meanwhile, those of strangers too; that begins no round for them. */
void wk_stream_give_turns(struct wk_stream_thread *t)
{
    if (wk_now_us() < t->rest_ends_us) /* rest_fd is set */
        return;
    t->turns[WK_CLASS_UNAUTHENTICATED].round = 0;
    const int visitors = conn_give_turns(t, WK_CLASS_VISITOR);
    const int strangers = conn_give_turns(t, WK_CLASS_UNAUTHENTICATED);

    if (conn_begin_accepted(t) || strangers) {
        t->rest_ends_us = wk_now_us() + (t->handshakes ? 0 : REST_US);
        wk_stream_wake_at(t, t->rest_ends_us);
    } else if (visitors) {
        wk_stream_wake_at(t, (t->turns[WK_CLASS_VISITOR].round + 1) * PERIOD_US);
    }
}

void wk_stream_goodbye(struct wk_stream *c)
{
    int rc = c->at < WK_STREAM_OPEN ? -1 : 0;

    if (c->at == WK_STREAM_OPEN && c->out.n == 0)
        rc = conn_pump_out(c);
    if (rc == 0 && c->at == WK_STREAM_OPEN)
        rc = conn_finish(c, CLOSE_GOING_AWAY, WK_STREAM_END_WAIT);
    if (rc != 0 || conn_wait_for(c) != 0)
        wk_stream_free(c);
}
