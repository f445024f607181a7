#include "wkload.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

/* A thread that writes a long burst must still read, or the server disconnects its receivers as
 * too slow.  So after ROUND_BYTES it writes only short output until it has looked for input. */
#define ROUND_BYTES (1u << 20)
#define SHORT_BYTES 4096u

void bytes_reserve(struct bytes *b, size_t more)
{
    if (b->off > 0 && b->off == b->n)
        b->off = b->n = 0;
    if (b->cap - b->n >= more)
        return;
    size_t cap = b->cap ? b->cap : 512;
    while (cap - b->n < more)
        cap *= 2;
    uint8_t *wider = load_alloc(cap, 1);
    if (b->n)
        memcpy(wider, b->p, b->n);
    free(b->p);
    b->p = wider;
    b->cap = cap;
}

static const struct address *address_of(const struct worker *w, const struct conn *c)
{
    return &w->load->addresses[c->index % w->load->options.n_tcp];
}

/* One address has some 28,000 free ports towards one listener; loopback has many addresses. */
static int bind_source(struct worker *w, struct conn *c, uint64_t n)
{
    struct sockaddr_in from = {.sin_family = AF_INET};
    const struct sockaddr_in *to = (const struct sockaddr_in *)&address_of(w, c)->at;
    int on = 1;

    if (to->sin_family != AF_INET || ntohl(to->sin_addr.s_addr) >> 24 != 127 ||
        w->load->options.no_source_spread)
        return 0;
    from.sin_addr.s_addr = htonl(0x7f000101u + (uint32_t)(n % 200));
    if (setsockopt(c->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on)))
        return -1;
    return bind(c->fd, (struct sockaddr *)&from, sizeof(from));
}

static void open_failed(struct worker *w, struct conn *c, const char *what)
{
    load_fail(w->load, FAIL_CONNECT, "%s: %s: %s", c->uid, what, strerror(errno));
    conn_close(w, c);
}

void conn_open(struct worker *w, struct conn *c)
{
    const struct load *l = w->load;
    const struct address *to = address_of(w, c);
    struct epoll_event ev = {.events = EPOLLIN | EPOLLOUT, .data.ptr = c};
    int on = 1;

    c->opened_us = w->now_us;
    c->version = (uint8_t)l->options.proto;
    c->state = CONN_CONNECTING;
    c->wants_out = true;
    c->fd = socket(to->at.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0) {
        open_failed(w, c, "socket");
        return;
    }
    if (bind_source(w, c, c->index + COUNTED(w->counters.connects))) {
        open_failed(w, c, "bind");
        return;
    }
    if (setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)) ||
        epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, c->fd, &ev)) {
        open_failed(w, c, "socket options");
        return;
    }
    if (connect(c->fd, (const struct sockaddr *)&to->at, to->n) && errno != EINPROGRESS)
        open_failed(w, c, "connect");
}

void conn_log_in(struct worker *w, struct conn *c)
{
    struct load *l = w->load;
    struct timespec wall;
    char key[45] = "";

    wkim_cipher_free(c->cipher);
    c->cipher = NULL;
    /* `connect` sends no messages, and agreeing on keys would cost the client as much as the
     * server.  So 63 of 64 logins offer the public key of RFC 7748 and derive nothing. */
    if (l->options.encrypt && l->scenario == &scenario_connect && w->key_turn++ % 64) {
        memcpy(key, "hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo=", sizeof(key));
    } else if (l->options.encrypt) {
        int rc = wkim_cipher_new(&c->cipher, key);
        if (rc != WKIM_OK) {
            load_fail(l, FAIL_LOGIN, "%s: no key pair: %s", c->uid, wkim_strerror(rc));
            conn_close(w, c);
            return;
        }
    }
    clock_gettime(CLOCK_REALTIME, &wall);
    const char *token = l->options.token ? l->options.token : "";
    const wkim_packet p = {
        .size = sizeof(p),
        .type = WKIM_PACKET_CONNECT,
        .version = c->version,
        .device_flag = WKIM_DEVICE_APP,
        .timestamp = (int64_t)wall.tv_sec * 1000 + wall.tv_nsec / 1000000,
        .uid = { (const uint8_t *)c->uid, c->uid_n },
        .device_id = { (const uint8_t *)c->uid, c->uid_n },
        .token = { (const uint8_t *)token, strlen(token) },
        .key = { (const uint8_t *)key, strlen(key) },
    };
    c->state = CONN_LOGIN;
    conn_put(w, c, &p);
}

/* Encodes `gap` bytes behind the end of the output, if it fits. */
static wkim_ssize encode(const struct worker *w, struct conn *c, const wkim_packet *p, size_t gap)
{
    uint8_t *at = c->out.p + c->out.n + gap;
    const size_t room = c->out.cap - c->out.n - gap;

    return w->load->options.jsonrpc ? jsonrpc_encode(p, at, room)
                                    : wkim_packet_encode(p, c->version, at, room);
}

void conn_put(struct worker *w, struct conn *c, const wkim_packet *p)
{
    const size_t gap = w->load->options.n_ws ? WS_HEAD_BYTES_MAX : 0;

    if (c->state == CONN_CLOSED)
        return;
    if (w->load->options.n_nats) {
        nats_put(w, c, p);
        return;
    }
    bytes_reserve(&c->out, 256);
    wkim_ssize n = encode(w, c, p, gap);
    if (n > 0 && gap + (size_t)n > c->out.cap - c->out.n) {
        bytes_reserve(&c->out, gap + (size_t)n);
        n = encode(w, c, p, gap);
    }
    if (n <= 0) {
        load_fail(w->load, FAIL_PROTOCOL, "%s: packet type %u cannot be encoded: %s", c->uid,
                  p->type, wkim_strerror((int)n));
        return;
    }
    if (gap)
        websocket_wrap(w, c, (size_t)n);
    else
        c->out.n += (size_t)n;
    worker_wants_flush(w, c);
}

void conn_ping(struct worker *w, struct conn *c)
{
    const wkim_packet p = { .size = sizeof(wkim_packet), .type = WKIM_PACKET_PING };

    c->ping_open = true;
    COUNT(w->counters.pings, 1);
    conn_put(w, c, &p);
}

static void watch_out(struct worker *w, struct conn *c, bool on)
{
    struct epoll_event ev = {.events = EPOLLIN | (on ? EPOLLOUT : 0u), .data.ptr = c};

    if (c->wants_out == on)
        return;
    c->wants_out = on;
    if (epoll_ctl(w->epoll_fd, EPOLL_CTL_MOD, c->fd, &ev))
        load_fail(w->load, FAIL_CONNECT, "%s: epoll_ctl: %s", c->uid, strerror(errno));
}

void conn_flush(struct worker *w, struct conn *c)
{
    struct bytes *b = &c->out;

    if (c->state < CONN_UPGRADING || c->state == CONN_CLOSED)
        return;
    while (b->off < b->n && (w->round_bytes < ROUND_BYTES || b->n - b->off <= SHORT_BYTES)) {
        ssize_t n = c->ssl ? tls_write(c, b->p + b->off, b->n - b->off)
                           : send(c->fd, b->p + b->off, b->n - b->off, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN)
            break;
        if (n < 0) {
            load_fail(w->load, FAIL_CLOSED, "%s: write: %s", c->uid, strerror(errno));
            conn_close(w, c);
            return;
        }
        b->off += (size_t)n;
        w->round_bytes += (size_t)n;
        c->wrote_us = w->now_us;
    }
    if (b->off == b->n)
        b->off = b->n = 0;
    watch_out(w, c, b->off < b->n);
}

void conn_close(struct worker *w, struct conn *c)
{
    uint8_t was = c->state;

    if (was == CONN_CLOSED)
        return;
    c->state = CONN_CLOSED;
    SSL_free(c->ssl);
    c->ssl = NULL;
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
    c->in.n = c->in.off = c->out.n = c->out.off = 0;
    worker_lost(w, c, was);
}

size_t conn_take_packet(struct worker *w, struct conn *c, const uint8_t *p, size_t n)
{
    const bool json = w->load->options.jsonrpc;
    wkim_packet packet = WKIM_INIT(wkim_packet);
    const wkim_ssize took =
        json ? jsonrpc_decode(&packet, p, n) : wkim_packet_decode(&packet, p, n, c->version);

    if (took < 0) {
        load_fail(w->load, FAIL_PROTOCOL, "%s: undecodable: %s", c->uid,
                  json ? "not a JSON object" : wkim_last_error()->text);
        conn_close(w, c);
        return 0;
    }
    if (took > 0)
        conn_packet(w, c, &packet);
    return (size_t)took;
}

/* Bytes used of [p, p + n); the connection may be closed by what they say. */
static size_t feed(struct worker *w, struct conn *c, const uint8_t *p, size_t n)
{
    size_t used = 0, took = 1;

    for (; took && used < n && c->state != CONN_CLOSED; used += took) {
        if (c->state == CONN_UPGRADING)
            took = websocket_take_answer(w, c, p + used, n - used);
        else if (w->load->options.n_ws)
            took = websocket_take_frame(w, c, p + used, n - used);
        else if (w->load->options.n_nats)
            took = nats_take(w, c, p + used, n - used);
        else
            took = conn_take_packet(w, c, p + used, n - used);
    }
    return used;
}

static void keep_rest(struct worker *w, struct conn *c, const uint8_t *p, size_t n)
{
    if (n > FRAME_BYTES_MAX) {
        load_fail(w->load, FAIL_PROTOCOL, "%s: frame of more than 1.5 MiB", c->uid);
        conn_close(w, c);
        return;
    }
    c->in.n = c->in.off = 0;
    if (n == 0)
        return;
    bytes_reserve(&c->in, n);
    memcpy(c->in.p, p, n);
    c->in.n = n;
}

static void take_read_buf(struct worker *w, struct conn *c, size_t n)
{
    size_t used = feed(w, c, w->read_buf, n);

    if (c->state != CONN_CLOSED)
        keep_rest(w, c, w->read_buf + used, n - used);
}

/* Whether there is more that epoll will not report. */
static bool read_some(struct worker *w, struct conn *c)
{
    /* What was left over goes in front of what is read now: one buffer serves all connections. */
    size_t had = c->in.n;

    if (had)
        memcpy(w->read_buf, c->in.p, had);
    ssize_t n = c->ssl ? tls_read(c, w->read_buf + had, READ_BYTES)
                       : recv(c->fd, w->read_buf + had, READ_BYTES, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return false;
    if (n <= 0) {
        if (c->state != CONN_READY)
            atomic_store(&w->load->closed_before_login, true);
        load_fail(w->load, c->state == CONN_READY ? FAIL_CLOSED : FAIL_LOGIN, "%s: %s", c->uid,
                  n == 0 ? "closed by the server" : strerror(errno));
        conn_close(w, c);
        return false;
    }
    w->now_us = load_now_us();
    take_read_buf(w, c, had + (size_t)n);
    return c->ssl && SSL_has_pending(c->ssl);
}

static void connected(struct worker *w, struct conn *c)
{
    int failed = 0;
    socklen_t n = sizeof(failed);

    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &failed, &n))
        failed = errno;
    if (failed) {
        errno = failed;
        open_failed(w, c, "connect");
    } else if (w->load->tls && tls_handshake(w->load->tls, c) != 0) {
        if (errno == EAGAIN)
            watch_out(w, c, SSL_want_write(c->ssl));
        else
            open_failed(w, c, "TLS handshake");
    } else if (w->load->options.n_ws) {
        c->state = CONN_UPGRADING;
        websocket_request(c, w->load->options.tcp[address_of(w, c) - w->load->addresses]);
        worker_wants_flush(w, c);
    } else {
        conn_log_in(w, c);
    }
}

void conn_event(struct worker *w, struct conn *c, uint32_t events)
{
    if (c->state == CONN_CONNECTING) {
        connected(w, c);
        return;
    }
    if (c->state != CONN_CLOSED && (events & (EPOLLIN | EPOLLHUP | EPOLLERR)))
        while (read_some(w, c))
            continue;
    if (c->state != CONN_CLOSED && (events & EPOLLOUT))
        conn_flush(w, c);
}
