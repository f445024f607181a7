/* One connection: a socket, and the machine of lib/peer that speaks over it. */
#include "link/internal.h"
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>
#include "base/mem.h"
#include "base/metric.h"
#include "link/tls.h"

#define CONN_PARTS 32
#define CONN_ROUND_BYTES 1048576u /* written before others have their turn */
#define CONN_SEALED_BYTES 65536u
#define CONN_UNSENT_BYTES 65536 /* in the kernel: for so much a frame of class 0 waits at most */

static void conn_after(struct wk_link_conn *c);

/* ---- the machine's events -------------------------------------------------------------------- */

static void conn_arm(struct wk_link_conn *c, uint64_t at_us)
{
    struct wk_shard *s = c->at->shard;

    if (wk_timer_arm(&s->timers, &c->tick, at_us / 1000 + 1) != WKIM_OK)
        wk_link_conn_fail(c, WKIM_ENOMEM, "no memory for a timer");
}

static void conn_on_open(void *user)
{
    struct wk_link_conn *c = user;

    c->opened = true;
    conn_arm(c, c->at->shard->now_us + WK_PEER_PING_US);
    if (c->node)
        wk_link_node_opened(c);
}

static int conn_on_frame(void *user, unsigned class, uint16_t kind, struct wk_blob *frame)
{
    const struct wk_link_conn *c = user;
    const struct wk_links *l = c->at->links;
    (void)class;

    if (kind != WK_LINK_KIND_SLOTS)
        return WKIM_EPROTO;
    return l->events->frame(l->user, c->node->id, frame);
}

static const struct wk_peer_events conn_events = { conn_on_open, conn_on_frame };

/* ---- output ---------------------------------------------------------------------------------- */

/* What follows gives WKIM_OK: all is written; WKIM_EBUSY: it is enough for this round; WKIM_EAGAIN;
 * WKIM_EIO with *why. */
static int conn_send_parts(struct wk_link_conn *c, struct iovec *io, size_t n, size_t *sent,
                           struct wkim_error *why)
{
    const struct msghdr m = { .msg_iov = io, .msg_iovlen = (__typeof__(m.msg_iovlen))n };
    ssize_t rc;

    do
        rc = sendmsg(c->io.fd, &m, MSG_NOSIGNAL);
    while (rc < 0 && errno == EINTR);
    if (rc < 0 && errno == EAGAIN)
        return WKIM_EAGAIN;
    if (rc < 0)
        return wk_fail(why, WKIM_EIO, "%s", strerror(errno));
    *sent = (size_t)rc;
    if (c->node)
        wk_count(&c->node->out_bytes, (uint64_t)rc);
    return WKIM_OK;
}

static int conn_send_plain(struct wk_link_conn *c, struct wkim_error *why)
{
    wkim_slice parts[CONN_PARTS];
    struct iovec io[CONN_PARTS];
    size_t n, sent, written = 0;

    while ((n = wk_peer_drain(c->peer, parts, CONN_PARTS)) > 0) {
        if (written >= CONN_ROUND_BYTES)
            return WKIM_EBUSY;
        for (size_t i = 0; i < n; i++)
            io[i] = (struct iovec){ (void *)(uintptr_t)parts[i].p, parts[i].n };
        const int rc = conn_send_parts(c, io, n, &sent, why);
        if (rc != WKIM_OK)
            return rc;
        wk_peer_sent(c->peer, sent);
        written += sent;
    }
    return WKIM_OK;
}

/* Fills what TLS has to send up to CONN_SEALED_BYTES. */
static int conn_seal(struct wk_link_conn *c, struct wkim_error *why)
{
    wkim_slice parts[2];
    size_t n;

    while (wk_link_tls_out(c->tls).n < CONN_SEALED_BYTES && wk_peer_drain(c->peer, parts, 2)) {
        const int rc = wk_link_tls_write(c->tls, parts[0], &n, why);
        if (rc != WKIM_OK)
            return WKIM_EIO;
        if (n == 0)
            break; /* not before the other side has answered */
        wk_peer_sent(c->peer, n);
    }
    return WKIM_OK;
}

static int conn_send_sealed(struct wk_link_conn *c, struct wkim_error *why)
{
    size_t sent, written = 0;

    for (;;) {
        int rc = conn_seal(c, why);
        const wkim_slice out = wk_link_tls_out(c->tls);
        if (rc != WKIM_OK || !out.n)
            return rc;
        if (written >= CONN_ROUND_BYTES)
            return WKIM_EBUSY;
        rc = conn_send_parts(c, &(struct iovec){ (void *)(uintptr_t)out.p, out.n }, 1, &sent, why);
        if (rc != WKIM_OK)
            return rc;
        wk_link_tls_sent(c->tls, sent);
        written += sent;
    }
}

static int conn_send(struct wk_link_conn *c, struct wkim_error *why)
{
    return c->tls ? conn_send_sealed(c, why) : conn_send_plain(c, why);
}

static void conn_count_unsent(const struct wk_link_conn *c)
{
    if (c->node && c->node->main == c)
        atomic_store_explicit(&c->node->unsent, wk_peer_waiting(c->peer), memory_order_relaxed);
}

static void conn_write(struct wk_link_conn *c)
{
    struct wkim_error why;
    const int rc = conn_send(c, &why);
    const int want = WK_IO_READ | (rc == WKIM_EAGAIN ? WK_IO_WRITE : 0);

    conn_count_unsent(c);
    if (rc == WKIM_EIO)
        wk_peer_close(c->peer, why.code, why.text);
    else if (c->io.want != want && wk_io_want(&c->io, want) != WKIM_OK)
        wk_peer_close(c->peer, WKIM_ENOMEM, "no memory to watch the socket");
    if (rc == WKIM_EBUSY)
        wk_shard_defer(c->at->shard, WK_STAGE_END, &c->flush);
}

static void conn_flush(struct wk_shard *s, struct wk_deferred *d)
{
    struct wk_link_conn *c = WK_CONTAINER(d, struct wk_link_conn, flush);

    if (c->ended) {
        wk_link_conn_free(c);
        return;
    }

    /* Shards that this thread runs next may add frames. They then share one write, and one wake-up
     * of the other node. */
    c->flush_waits = !c->flush_waits && wk_loop_runs_siblings_next();
    if (c->flush_waits)
        wk_shard_defer(s, WK_STAGE_END, d);
    else
        conn_after(c);
}

void wk_link_conn_put(struct wk_link_conn *c, unsigned class, struct wk_blob *frame_take)
{
    (void)wk_peer_put(c->peer, class, WK_LINK_KIND_SLOTS, frame_take);
    conn_count_unsent(c);
    wk_shard_defer(c->at->shard, WK_STAGE_END, &c->flush); /* also finds that it has ended */
}

/* ---- life ------------------------------------------------------------------------------------ */

static struct wk_link_conn *conn_new(struct wk_link_shard *s, int fd,
                                     const struct wk_peer_address *other)
{
    struct wk_link_conn *c = wk_calloc(1, sizeof(*c));

    if (!c)
        return NULL;
    c->at = s;
    c->io.fd = fd;
    c->address = *other;
    c->began_us = s->shard->now_us;
    c->flush.run = conn_flush;
    wk_list_push(&s->conns, &c->link);
    return c;
}

void wk_link_conn_free(struct wk_link_conn *c)
{
    wk_list_remove(&c->link);
    if (!c->ended) {
        wk_timer_disarm(&c->at->shard->timers, &c->tick);
        wk_io_close(&c->io);
        close(c->io.fd);
    }
    wk_peer_free(c->peer);
    wk_link_tls_free(c->tls);
    wk_free(c);
}

void wk_link_conn_end(struct wk_link_conn *c)
{
    struct wkim_error why;

    if (!c || c->ended)
        return;
    c->ended = true;
    if (c->peer)
        (void)conn_send(c, &why); /* the reason, if it was refused */
    wk_io_close(&c->io);
    close(c->io.fd);
    wk_timer_disarm(&c->at->shard->timers, &c->tick);
    wk_link_known(c);
    wk_shard_defer(c->at->shard, WK_STAGE_END, &c->flush);
}

void wk_link_conn_fail(struct wk_link_conn *c, int code, const char *text)
{
    if (c->peer)
        wk_peer_close(c->peer, code, text);
    else
        wk_fail(&c->why, code, "%s", text);
    wk_shard_defer(c->at->shard, WK_STAGE_END, &c->flush);
}

const struct wkim_error *wk_link_conn_why(const struct wk_link_conn *c)
{
    return c->peer ? wk_peer_why(c->peer) : &c->why;
}

/* ---- opening --------------------------------------------------------------------------------- */

/* The socket is connected: the machine begins. */
static int conn_begin(struct wk_link_conn *c)
{
    struct wk_links *l = c->at->links;
    struct wk_peer_options o = { .dials = c->dials,
                                 .expects = c->dials ? c->node->id : 0,
                                 .events = &conn_events };
    const int one = 1, unsent = CONN_UNSENT_BYTES;

    (void)setsockopt(c->io.fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    (void)setsockopt(c->io.fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof(unsent));
    o.named = o.expects && l->events->expects && l->events->expects(l->user, o.expects, &o.member);
    int rc = wk_random_bytes(o.nonce, sizeof(o.nonce));
    if (rc != WKIM_OK)
        return wk_fail(&c->why, rc, "the system has no random bytes");
    if (l->tls && wk_link_tls_new(&c->tls, l->tls, c->dials, c->at->shard->now_ms) != WKIM_OK)
        return wk_fail(&c->why, WKIM_ENOMEM, "no memory for TLS");
    pthread_mutex_lock(&l->lock);
    struct wk_peer_hello own = l->hello;
    memcpy(c->cluster, own.cluster, sizeof(c->cluster));
    own.clock_ms = wk_wall_ms(); /* a vote, so not the corrected time */
    own.dial = c->dial;
    own.joins = c->joins;
    o.own = &own;
    o.previous_token = wk_buf_slice(&l->previous_token);
    o.token = c->dials && c->node->tries_previous && o.previous_token.n ? o.previous_token
                                                                        : wk_buf_slice(&l->token);
    o.token_optional = l->token_optional;
    if (o.token_optional && o.expects && c->node->lacks_token)
        o.token = wk_slice(NULL, 0);
    rc = wk_peer_new(&c->peer, &o, c, c->at->shard->now_us);
    pthread_mutex_unlock(&l->lock);
    return rc == WKIM_OK ? rc : wk_fail(&c->why, rc, "no memory for a connection");
}

static void conn_connected(struct wk_link_conn *c)
{
    int e = 0;
    socklen_t n = sizeof(e);

    if (getsockopt(c->io.fd, SOL_SOCKET, SO_ERROR, &e, &n) != 0)
        e = errno;
    if (e == ECONNREFUSED && c->joins == WK_PEER_SEEKS)
        wk_fail(&c->why, WKIM_EIO,
                "%s: that node is down, or lacks cluster.joinToken, which opens its cluster port",
                strerror(e));
    else if (e)
        wk_fail(&c->why, WKIM_EIO, "%s", strerror(e));
    else
        (void)conn_begin(c);
    conn_after(c);
}

static void conn_arrive(struct wk_shard *s, struct wk_post *p);

/* To the shard of its node. */
static void conn_move(struct wk_link_conn *c, struct wk_link_shard *to)
{
    wk_io_close(&c->io);
    wk_timer_disarm(&c->at->shard->timers, &c->tick);
    wk_list_remove(&c->link);
    c->at = to;
    c->move.run = conn_arrive;
    wk_shard_post(to->shard, &c->move);
}

/* False: it is on its way to another shard. */
static bool conn_asked(struct wk_link_conn *c)
{
    struct wk_links *l = c->at->links;
    struct wk_peer_hello h;

    if (c->dials) {
        wk_link_node_asked(c->node, c);
        return true;
    }
    wk_peer_theirs(c->peer, &h);
    wk_link_known(c);
    if (h.joins == WK_PEER_SEEKS) {
        wk_peer_accept(c->peer, 0);
        conn_write(c);
        wk_peer_close(c->peer, WKIM_ESTOPPED, "the other side knows which node is here");
        return true;
    }
    if (h.node == 0 || h.node >= WK_NODES_MAX) {
        wk_peer_refuse(c->peer, WK_PEER_STRANGER);
        return true;
    }
    if (wk_link_home(l, h.node) != c->at) {
        conn_move(c, wk_link_home(l, h.node));
        return false;
    }
    struct wk_link_node *n = wk_link_node_of(l, h.node);
    if (n)
        wk_link_node_asked(n, c);
    else
        wk_peer_close(c->peer, WKIM_ENOMEM, "no memory for a node");
    return true;
}

/* ---- what happens ---------------------------------------------------------------------------- */

/* Without a token everybody has a proof: then only a member that this node has dialled counts. */
static void conn_tell_outdated(const struct wk_link_conn *c)
{
    const struct wk_links *l = c->at->links;
    struct wk_peer_hello h;

    if (!l->events->outdated || !c->peer || !wk_peer_is_outdated(c->peer))
        return;
    wk_peer_theirs(c->peer, &h);
    if (h.token || c->dials)
        l->events->outdated(l->user, &h, wk_link_conn_why(c)->text);
}

static void conn_tell_claimed(const struct wk_link_conn *c)
{
    const struct wk_links *l = c->at->links;
    struct wk_peer_hello h;

    if (!l->events->claimed || !c->peer || !wk_peer_is_claimed(c->peer))
        return;
    wk_peer_theirs(c->peer, &h);
    if (h.node && h.node < WK_NODES_MAX)
        l->events->claimed(l->user, &h, wk_peer_voids(c->peer) != 0);
}

/* Follows every event of a connection. */
static void conn_after(struct wk_link_conn *c)
{
    if (c->ended)
        return;
    if (c->peer && wk_peer_state(c->peer) == WK_PEER_ASKED && !conn_asked(c))
        return;
    if (c->peer && wk_peer_state(c->peer) != WK_PEER_CLOSED)
        conn_write(c);
    if (wk_link_conn_why(c)->code == WKIM_OK)
        return;
    wk_link_conn_end(c);
    conn_tell_outdated(c);
    conn_tell_claimed(c);
    wk_link_refusal_note(c);
    if (c->node)
        wk_link_node_ended(c);
    else
        wk_link_stranger_ended(c);
}

static void conn_take_sealed(struct wk_link_conn *c, wkim_slice in)
{
    uint8_t *buf = c->at->read_buf; /* `in` lies there, too, and is copied first */
    struct wkim_error why;
    size_t n = 1;

    int rc = wk_link_tls_take(c->tls, in, &why);
    while (rc == WKIM_OK && n && wk_peer_state(c->peer) != WK_PEER_CLOSED) {
        rc = wk_link_tls_read(c->tls, buf, WK_LINK_READ_BYTES, &n, &why);
        if (rc == WKIM_OK && n)
            (void)wk_peer_feed(c->peer, wk_slice(buf, n), c->at->shard->now_us);
    }
    if (rc != WKIM_OK)
        wk_peer_close(c->peer, why.code, why.text);
}

static void conn_read(struct wk_link_conn *c)
{
    const struct wk_link_shard *s = c->at;
    const ssize_t n = read(c->io.fd, s->read_buf, WK_LINK_READ_BYTES);

    if (n > 0 && c->node)
        wk_count(&c->node->in_bytes, (uint64_t)n);
    if (n > 0 && c->tls)
        conn_take_sealed(c, wk_slice(s->read_buf, (size_t)n));
    else if (n > 0)
        (void)wk_peer_feed(c->peer, wk_slice(s->read_buf, (size_t)n), s->shard->now_us);
    else if (n == 0 && wk_peer_state(c->peer) == WK_PEER_HELLO)
        wk_peer_close(c->peer, WKIM_EIO,
                      "the other side closed the connection and did not say who it is: is it a "
                      "node, and is cluster.tls set on both or on none?");
    else if (n == 0)
        wk_peer_close(c->peer, WKIM_EIO, "the other side closed the connection");
    else if (errno != EAGAIN && errno != EINTR)
        wk_peer_close(c->peer, WKIM_EIO, strerror(errno));
}

static void conn_ready(struct wk_io *io, int what)
{
    struct wk_link_conn *c = WK_CONTAINER(io, struct wk_link_conn, io);

    if (!c->peer) {
        conn_connected(c);
        return;
    }
    if (what & WK_IO_READ && !wk_link_stranger_waits(c))
        conn_read(c);
    conn_after(c);
}

static void conn_tick(struct wk_timer *t)
{
    struct wk_link_conn *c = WK_CONTAINER(t, struct wk_link_conn, tick);

    if (!c->peer) {
        wk_fail(&c->why, WKIM_ETIMEOUT, "no answer within 3 s");
    } else {
        const uint64_t next = wk_peer_tick(c->peer, c->at->shard->now_us);
        if (next != UINT64_MAX)
            conn_arm(c, next);
        if (c->opened)
            wk_link_node_measure(c->node);
    }
    conn_after(c);
}

static int conn_watch(struct wk_link_conn *c, int what)
{
    int rc = wk_io_open(&c->io, c->at->loop, c->io.fd, conn_ready);

    c->tick.fire = conn_tick;
    if (rc == WKIM_OK)
        rc = wk_io_want(&c->io, what);
    if (rc == WKIM_OK)
        conn_arm(c, c->at->shard->now_us + WK_LINK_CONNECT_US);
    return rc;
}

static void conn_arrive(struct wk_shard *s, struct wk_post *p)
{
    struct wk_link_conn *c = WK_CONTAINER(p, struct wk_link_conn, move);
    (void)s;

    wk_list_push(&c->at->conns, &c->link);
    if (conn_watch(c, WK_IO_READ) != WKIM_OK)
        wk_peer_close(c->peer, WKIM_ENOMEM, "no memory to watch the socket");
    conn_after(c);
}

/* Other nodes and firewalls expect connections from the address that this node listens on.  The
 * kernel chooses when that is of another family, or only one end is on loopback (a tunnel). */
static int conn_bind_source(const struct wk_links *l, int fd, const struct wk_peer_address *to)
{
    struct wk_peer_address from = l->bound;
    struct sockaddr_storage sa = { 0 };
    const int one = 1;

    if (from.n != to->n || wk_link_address_is_loopback(&from) != wk_link_address_is_loopback(to))
        return 0;
    wk_link_address_set_port(&from, 0);
    memcpy(&sa, from.bytes, from.n);
    (void)setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof(one));
    return bind(fd, (const struct sockaddr *)&sa, from.n);
}

struct wk_link_conn *wk_link_conn_dial(struct wk_link_node *n, const struct wk_peer_address *to,
                                       uint64_t dial, uint64_t joins, struct wkim_error *why)
{
    struct sockaddr_storage sa;

    memset(&sa, 0, sizeof(sa));
    memcpy(&sa, to->bytes, to->n);
    const int fd = socket(sa.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || conn_bind_source(n->at->links, fd, to) != 0 ||
        (connect(fd, (const struct sockaddr *)&sa, to->n) != 0 && errno != EINPROGRESS)) {
        wk_fail(why, WKIM_EIO, "%s", strerror(errno));
        if (fd >= 0)
            close(fd);
        return NULL;
    }
    struct wk_link_conn *c = conn_new(n->at, fd, to);
    if (c) {
        c->node = n;
        c->dials = true;
        c->dial = dial;
        c->joins = joins;
        if (conn_watch(c, WK_IO_WRITE) == WKIM_OK)
            return c;
        wk_link_conn_end(c);
    } else {
        close(fd);
    }
    wk_fail(why, WKIM_ENOMEM, "no memory for a connection");
    return NULL;
}

struct wk_link_conn *wk_link_conn_accept(struct wk_link_shard *s, int fd,
                                         const struct wk_peer_address *from)
{
    struct wk_link_conn *c = conn_new(s, fd, from);

    if (!c) {
        close(fd);
        return NULL;
    }
    if (conn_watch(c, WK_IO_READ) == WKIM_OK && conn_begin(c) == WKIM_OK)
        return c;
    wk_link_conn_end(c);
    return NULL;
}
