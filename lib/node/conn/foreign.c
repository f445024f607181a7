/* wkim_session: a connection whose bytes come from a transport of the caller.
 *
 * Input and output lie in two buffers under one short lock; one notification per direction is under
 * way at most, so neither side can be flooded with posts. */
#include "node/conn/foreign.h"
#include "base/limits.h"
#include "node/notice.h"

#define TRANSPORT_BYTES_MAX 1048576u

/* Call under the lock.  Bytes of strangers are counted as soon as they arrive. */
static void foreign_hold_in(struct wkim_session *s)
{
    const uint32_t n =
        s->in_max == wk_quotas[WK_CLASS_UNAUTHENTICATED].input_bytes ? (uint32_t)s->in.cap : 0;

    if (n != s->in_held)
        atomic_fetch_add(&s->node->limits.held, (uint64_t)n - s->in_held);
    s->in_held = n;

    const bool user = s->in_max == wk_quotas[WK_CLASS_USER].input_bytes;
    const uint32_t queued = user && s->in.n > WK_INPUT_PIECE ? (uint32_t)s->in.cap : 0;

    if (queued != s->in_queued)
        atomic_fetch_add(&s->node->limits.queued, (uint64_t)queued - s->in_queued);
    s->in_queued = queued;
}

size_t wk_foreign_read_bytes(const struct wkim_node *n, size_t most)
{
    const uint64_t queued = atomic_load_explicit(&n->limits.queued, memory_order_relaxed);

    return queued > n->limits.queued_max ? wk_quota_clamp(most, WK_INPUT_PIECE) : most;
}

/* ---- shard side ------------------------------------------------------------------------------ */

/* What the client may not go on with yet comes before what was fed meanwhile.  Under the lock. */
static void foreign_put_back(struct wkim_session *s, struct wk_buf *rest)
{
    wk_buf_bytes(rest, s->in.p, s->in.n);
    wk_buf_fini(&s->in);
    s->in = *rest;
    *rest = (struct wk_buf)WK_BUF_INIT;
    foreign_hold_in(s);
}

/* In pieces that the session can keep when it stops within one.  A turn is one piece. */
static void foreign_input(struct wk_conn *c, struct wk_buf *in)
{
    struct wkim_session *s = c->foreign;

    do {
        const size_t most = wk_input_read_bytes(c, WK_FRAME_BYTES_MAX);
        const size_t n = in->n < most ? in->n : most;
        wk_conn_input(c, wk_slice(in->p, n));
        wk_buf_consume(in, n);
    } while (in->n && c->want_in && !c->closed && wk_conn_is_known(c));
    if (!in->n || c->closed)
        return;
    pthread_mutex_lock(&s->lock);
    foreign_put_back(s, in);
    if (c->want_in)
        wk_foreign_notify_shard(s);
    const bool lost = s->in.oom;
    pthread_mutex_unlock(&s->lock);
    if (lost)
        wk_conn_destroy(c);
}

/* Passes the bytes that the transport has fed to the session. */
static void foreign_read(struct wk_conn *c)
{
    struct wkim_session *s = c->foreign;

    pthread_mutex_lock(&s->lock);
    struct wk_buf in = s->in;
    const bool starved = s->starved;
    c->began_binary = atomic_load(&s->began_binary);
    s->in = (struct wk_buf)WK_BUF_INIT;
    s->starved = false;
    if (s->closing && c->counted)
        wk_foreign_notify_shard(s); /* foreign_end looks again */
    foreign_hold_in(s);
    atomic_fetch_add(&s->refs, 1); /* this may end c */
    pthread_mutex_unlock(&s->lock);
    if (in.n)
        foreign_input(c, &in);
    wk_buf_fini(&in);
    if (starved) {
        pthread_mutex_lock(&s->lock);
        wk_foreign_tell_transport(s);
        pthread_mutex_unlock(&s->lock);
    }
    wk_foreign_unref(s);
}

/* The transport is gone.  A client's last bytes are read at the pace of its others, for as long as
 * a login may take; a stranger's not at all: no login would come of them. */
static void foreign_end(struct wk_conn *c, bool has_input)
{
    if (c->counted && !c->close_at_ms) {
        c->close_at_ms =
            c->shard->now_ms + wk_quota_clamp(c->node->set.auth_ms, c->quota->linger_ms);
        wk_conn_arm(c, c->close_at_ms);
        if (c->closed)
            return;
    }
    if (c->counted && wk_session_blocked(c->session)) /* foreign_want_input comes back here */
        return;
    if (c->counted && has_input && c->want_in) {
        if (!wk_conn_waits(c))
            foreign_read(c);
        return;
    }
    if (wk_conn_is_known(c))
        foreign_read(c);
    if (!c->closed)
        wk_conn_destroy(c);
}

static void foreign_on_post(struct wk_shard *sh, struct wk_post *p)
{
    struct wkim_session *s = WK_CONTAINER(p, struct wkim_session, post);

    pthread_mutex_lock(&s->lock);
    if (s->shard != sh && !s->ended) { /* the connection has moved to another shard, or is moving */
        bool arrived = s->shard != NULL;
        if (arrived)
            wk_shard_post(s->shard, &s->post);
        else
            s->posted = false;
        pthread_mutex_unlock(&s->lock);
        if (!arrived)
            wk_foreign_unref(s);
        return;
    }
    s->posted = false;
    struct wk_conn *c = s->conn;
    bool start = c && !s->started;
    s->started = true;
    const bool closing = s->closing, alive = s->alive, has_input = s->in.n != 0;
    s->alive = false;
    pthread_mutex_unlock(&s->lock);
    if (c) {
        if (start)
            wk_conn_start(c);
        if (alive && c->counted)
            c->last_in_ms = wk_node_now_ms(c->node);
        if (closing && !c->closed)
            foreign_end(c, has_input);
        else if (c->session && !c->closed && c->want_in && !wk_conn_waits(c))
            foreign_read(c);
        if (!c->closed)
            wk_conn_wake(c);
    }
    wk_foreign_unref(s);
}

static int foreign_flush(struct wk_conn *c)
{
    struct wkim_session *s = c->foreign;
    wkim_slice frame;
    bool any = false;
    int rc = WKIM_OK;

    pthread_mutex_lock(&s->lock);
    if (s->closing) /* nobody will drain it */
        wk_buf_fini(&s->out);
    while (s->out.n < WK_FOREIGN_OUT_BYTES_MAX && wk_session_next_frame(c->session, &frame) == 1) {
        if (s->closing)
            continue;
        wk_buf_u32(&s->out, (uint32_t)frame.n);
        wk_buf_u8(&s->out, wk_session_is_json(c->session) ? WK_FOREIGN_FRAME_TEXT
                                                          : WK_FOREIGN_FRAME_BINARY);
        wk_buf_bytes(&s->out, frame.p, frame.n);
        any = true;
        c->out_bytes += frame.n;
        wk_count(&wk_node_shard(c->node, c->shard)->count.out_bytes, frame.n);
    }
    if (s->out.oom || s->overrun)
        rc = WKIM_EIO;
    else if (wk_session_out(c->session).n) {
        s->tell_drained = true; /* drain asks for more */
        rc = WKIM_EAGAIN;
    }
    s->quota = c->quota;
    c->passed_on = (uint32_t)(s->out.cap + s->draining + s->unpulled +
                              (c->quota->shed_first ? s->in.cap : 0));
    s->tell_drained |= c->passed_on > WK_MEMORY_LITTLE; /* or it stays counted when it is gone */
    if (any)
        wk_foreign_tell_transport(s);
    pthread_mutex_unlock(&s->lock);
    return rc;
}

/* Output for a transport that has gone is dropped without being counted. */
static uint64_t foreign_written(const struct wk_conn *c)
{
    struct wkim_session *s = c->foreign;

    pthread_mutex_lock(&s->lock);
    const bool gone = s->closing;
    pthread_mutex_unlock(&s->lock);
    return gone ? 0 : atomic_load_explicit(&s->written, memory_order_relaxed);
}

static void foreign_want_input(struct wk_conn *c, bool on)
{
    struct wkim_session *s = c->foreign;

    if (c->want_in == on)
        return;
    c->want_in = on;
    if (!on)
        return;
    pthread_mutex_lock(&s->lock);
    if (c->counted) {
        s->in_max = c->quota->input_bytes;
        foreign_hold_in(s);
    }
    if (s->in.n || s->starved || s->closing)
        wk_foreign_notify_shard(s);
    pthread_mutex_unlock(&s->lock);
}

static void foreign_detach(struct wk_conn *c)
{
    struct wkim_session *s = c->foreign;

    pthread_mutex_lock(&s->lock);
    s->shard = NULL; /* no shard may use conn until it arrives */
    pthread_mutex_unlock(&s->lock);
}

static int foreign_attach(struct wk_conn *c)
{
    struct wkim_session *s = c->foreign;

    c->want_in = true;
    pthread_mutex_lock(&s->lock);
    s->shard = c->shard;
    if (s->in.n || s->closing || s->starved || s->tell_drained)
        wk_foreign_notify_shard(s);
    pthread_mutex_unlock(&s->lock);
    return WKIM_OK;
}

static void foreign_close(struct wk_conn *c)
{
    struct wkim_session *s = c->foreign;

    pthread_mutex_lock(&s->lock);
    s->ended = true;
    s->conn = NULL;
    wk_buf_fini(&s->in);
    if (c->why == WK_CLOSE_MEMORY)
        wk_buf_fini(&s->out);
    foreign_hold_in(s);
    wk_foreign_tell_transport(s);
    pthread_mutex_unlock(&s->lock);
    wk_foreign_unref(s);
}

static const struct wk_transport_ops foreign_ops = {
    .flush = foreign_flush, .read = foreign_read, .want_input = foreign_want_input,
    .detach = foreign_detach, .attach = foreign_attach, .close = foreign_close,
    .written = foreign_written,
};

/* ---- transport side -------------------------------------------------------------------------- */

int wkim_session_reserve(wkim_node *n, int64_t bytes)
{
    if (!n)
        return wk_refuse(WKIM_EINVAL, "node is NULL");
    /* Unsigned: what is given back wraps around to less. */
    uint64_t held = atomic_fetch_add(&n->limits.held, (uint64_t)bytes) + (uint64_t)bytes;
    return held > n->set.quotas[WK_CLASS_UNAUTHENTICATED].memory_bytes
               ? wk_refuse(WKIM_EBUSY, "clients that are not logged in hold limits.loginMemory")
               : WKIM_OK;
}

int wkim_session_open(wkim_session **out, wkim_node *n, const wkim_session_options *opt)
{
    struct wkim_session *s;
    wkim_session_options o;
    int rc = WK_SIZED_IN(&o, opt, "wkim_session_options");

    if (rc == WKIM_OK && o.queue && o.on_ready)
        rc = wk_refuse(WKIM_EINVAL, "wkim_session_options has both on_ready and a queue");
    if (rc == WKIM_OK)
        rc = wk_conn_room(n);
    if (rc != WKIM_OK)
        return rc;
    wk_error_begin();
    struct wk_notice *notice = o.queue ? wk_notice_new(o.queue, WKIM_EVENT_SESSION, o.tag) : NULL;
    s = notice || !o.queue ? wk_calloc(1, sizeof(*s)) : NULL;
    rc = s ? wk_conn_new(&s->conn, n, &foreign_ops, o.remote, o.proxy != 0) : WKIM_ENOMEM;
    if (rc != WKIM_OK) {
        wk_notice_close(notice);
        wk_free(s);
        return (int)wk_error_end(rc);
    }
    pthread_mutex_init(&s->lock, NULL);
    atomic_init(&s->refs, 2);
    s->node = n;
    s->notice = notice;
    s->on_ready = notice ? wk_notice_raise : o.on_ready;
    s->user = notice ? notice : o.user;
    s->post.run = foreign_on_post;
    s->in_max = wk_quotas[WK_CLASS_UNAUTHENTICATED].input_bytes;
    s->conn->foreign = s;
    s->conn->waited_ms = o.waited_ms;
    s->conn->fixed_bytes += o.transport_bytes < TRANSPORT_BYTES_MAX ? (uint32_t)o.transport_bytes
                                                                    : TRANSPORT_BYTES_MAX;
    if (o.listener >= 0 && o.listener < WK_LISTENERS)
        s->conn->listener = (uint8_t)o.listener;
    uint32_t i = atomic_fetch_add(&n->next_shard, 1) % n->n_shards;
    s->shard = s->conn->shard = &n->shards[i];
    atomic_fetch_add(&n->connections, 1);
    pthread_mutex_lock(&s->lock);
    wk_foreign_notify_shard(s);
    pthread_mutex_unlock(&s->lock);
    *out = s;
    return WKIM_OK;
}

int wkim_session_feed(wkim_session *s, const void *p, size_t n)
{
    int rc = WKIM_OK;

    if (!s || (!p && n))
        return wk_refuse(WKIM_EINVAL, "session or bytes are NULL");
    pthread_mutex_lock(&s->lock);
    if (s->ended || s->closing) {
        rc = WKIM_ESTOPPED;
    } else if (s->in.n && s->in.n + n > wk_foreign_read_bytes(s->node, s->in_max)) {
        s->starved = true;
        rc = WKIM_EBUSY;
    } else if (wk_buf_reserve(&s->in, n) != WKIM_OK) {
        rc = WKIM_ENOMEM;
    } else {
        wk_buf_bytes(&s->in, p, n);
        foreign_hold_in(s);
        s->alive |= n == 0;
        wk_foreign_notify_shard(s);
    }
    pthread_mutex_unlock(&s->lock);
    if (rc != WKIM_OK)
        wk_refuse(rc, "%s",
                  rc == WKIM_EBUSY      ? "the session takes more after on_ready"
                  : rc == WKIM_ESTOPPED ? "the session is closing"
                                        : wkim_strerror(rc));
    return rc;
}

int wkim_session_drain(wkim_session *s, wkim_slice *out, int *text)
{
    if (!s || !out)
        return wk_refuse(WKIM_EINVAL, "session or out is NULL");
    if (s->current_at == s->current.n) {
        wk_buf_fini(&s->current);
        s->current_at = 0;
        pthread_mutex_lock(&s->lock);
        s->current = s->out;
        s->out = (struct wk_buf)WK_BUF_INIT;
        s->draining = s->current.cap;
        bool ended = s->ended;
        if (s->tell_drained) {
            s->tell_drained = false;
            wk_foreign_notify_shard(s);
        }
        pthread_mutex_unlock(&s->lock);
        if (s->current.n == 0)
            return ended ? wk_refuse(WKIM_ESTOPPED, "the session is closed") : 0;
    }
    struct wk_cursor c =
        wk_cursor(wk_slice(s->current.p + s->current_at, s->current.n - s->current_at));
    uint32_t n = wk_cursor_u32(&c);
    uint8_t kind = wk_cursor_u8(&c);
    *out = wk_cursor_bytes(&c, n);
    s->current_at = s->current.n - wk_cursor_left(&c);
    if (kind != WK_FOREIGN_FRAME_OF_TUNNEL) /* out_bytes of the connection does not count those */
        s->drained += n;
    if (!s->tells_written)
        atomic_store_explicit(&s->written, s->drained, memory_order_relaxed);
    if (text)
        *text = kind == WK_FOREIGN_FRAME_TEXT;
    return 1;
}

void wk_foreign_written(wkim_session *s)
{
    s->tells_written = true;
    atomic_store_explicit(&s->written, s->drained, memory_order_relaxed);
}

void wk_foreign_begins_binary(wkim_session *s)
{
    atomic_store(&s->began_binary, true);
}

const struct wk_quota *wk_foreign_quota(wkim_session *s)
{
    pthread_mutex_lock(&s->lock);
    const struct wk_quota *quota = s->quota;
    pthread_mutex_unlock(&s->lock);
    return quota;
}

int wkim_session_ended(wkim_session *s)
{
    if (!s)
        return 1;
    pthread_mutex_lock(&s->lock);
    const bool ended = s->ended;
    pthread_mutex_unlock(&s->lock);
    return ended;
}

void wkim_session_close(wkim_session *s)
{
    if (!s)
        return;
    pthread_mutex_lock(&s->lock);
    s->on_ready = NULL;
    wk_notice_close(s->notice);
    s->closing = true;
    wk_foreign_notify_shard(s);
    pthread_mutex_unlock(&s->lock);
    wk_foreign_unref(s);
}
