/* Connections that other nodes dial.  Until one has proved itself it is a stranger, and there are
 * few of them.  A flood pushes out itself: a stranger from where a node is stays. */
#include "link/internal.h"
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>
#include "base/hash.h"
#include "net/net.h"
#include "quota/quota.h"

#define ACCEPT_BACKLOG 4096 /* a node waits behind a crowd, as long as this has room */
#define ACCEPT_PER_MS 12u   /* users are served on this shard, too */
#define ACCEPT_REST_MS 200u /* without a free descriptor */
#define ACCEPT_SAY_MS 10000u

/* ---- strangers ------------------------------------------------------------------------------- */

void wk_link_known(struct wk_link_conn *c)
{
    wk_pool_set(&c->at->links->strangers[c->expected], &c->stranger, WK_WAIT_NOBODY, 0);
}

/* With TLS the answer to a few old bytes costs a signature.  Who waits is asked again in the next
 * round, because his socket stays readable. */
bool wk_link_stranger_waits(struct wk_link_conn *c)
{
    struct wk_links *l = c->at->links;

    if (c->stranger.what == WK_WAIT_NOBODY || c->expected)
        return false;
    const uint64_t now_us = wk_now_us();
    wk_fair_begin(&l->turns, c->at->shard->now_us, now_us,
                  wk_quotas[WK_CLASS_UNAUTHENTICATED].slice_us);
    return !wk_fair_admits(&l->turns, now_us);
}

/* Scanners say nothing that makes sense and are not worth a line; nodes that are refused are. */
void wk_link_stranger_ended(struct wk_link_conn *c)
{
    struct wk_link_shard *s = c->at;
    const uint64_t now_ms = s->shard->now_ms;
    char address[WK_LINK_ADDRESS_TEXT];

    if (!c->peer || wk_peer_refusal(c->peer) == WK_PEER_FINE ||
        wk_peer_refusal(c->peer) == WK_PEER_SPARE)
        return;
    if (s->said_ms && now_ms < s->said_ms + ACCEPT_SAY_MS)
        return;
    s->said_ms = now_ms;
    wk_link_address_text(&c->address, address);
    wk_log(s->links->log, WK_LOG_WARN, "link", "refused", "address=%s reason=\"%s\"", address,
           wk_link_conn_why(c)->text);
}

static bool accept_expects(struct wk_links *l, const struct wk_peer_address *from)
{
    bool is = false;

    pthread_mutex_lock(&l->lock);
    for (uint32_t id = 1; !is && id < WK_NODES_MAX; id++) {
        const struct wk_link_node *n = atomic_load_explicit(&l->nodes[id], memory_order_acquire);
        is = n && wk_link_node_is_from(n, from);
    }
    pthread_mutex_unlock(&l->lock);
    return is;
}

static void accept_one(struct wk_links *l, int fd, const struct sockaddr *from)
{
    struct wk_peer_address address;

    if (!wk_link_address_take(&address, from)) {
        close(fd);
        return;
    }
    struct wk_link_conn *c = wk_link_conn_accept(&l->shards[0], fd, &address);
    if (!c)
        return;
    if (l->strangers[0].n + l->strangers[1].n == WK_LINK_STRANGERS_MAX) {
        struct wk_wait *oldest = wk_pool_oldest(&l->strangers[l->strangers[0].n == 0]);
        wk_link_conn_end(WK_CONTAINER(oldest, struct wk_link_conn, stranger));
    }
    c->expected = accept_expects(l, &address);
    c->stranger.group = (uint8_t)(wk_crc32_ieee(wk_link_address_host(&address)) % WK_WAIT_GROUPS);
    wk_pool_set(&l->strangers[c->expected], &c->stranger, WK_WAIT_CLIENT, 0);
}

/* ---- the socket that listens ----------------------------------------------------------------- */

/* Without a timer the socket stays polled. */
static void accept_rest(struct wk_links *l, uint64_t ms)
{
    struct wk_shard *s = l->shards[0].shard;

    if (wk_timer_arm(&s->timers, &l->rest, s->now_ms + ms) == WKIM_OK)
        (void)wk_io_want(&l->gate, 0);
}

static void accept_ready(struct wk_io *io, int what)
{
    struct wk_links *l = WK_CONTAINER(io, struct wk_links, gate);
    struct wk_shard *s = l->shards[0].shard;
    (void)what;

    if (l->accept_ms != s->now_ms) {
        l->accept_ms = s->now_ms;
        l->accepted = 0;
    }
    for (; l->accepted < ACCEPT_PER_MS; l->accepted++) {
        struct sockaddr_storage from;
        socklen_t n = sizeof(from);
        const int fd = accept4(io->fd, (struct sockaddr *)&from, &n, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd >= 0 && atomic_load(&l->running)) {
            accept_one(l, fd, (const struct sockaddr *)&from);
        } else if (fd >= 0) {
            close(fd);
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            accept_rest(l, ACCEPT_REST_MS);
            return;
        } else if (errno == EAGAIN) {
            return;
        }
    }
    accept_rest(l, 1);
}

static void accept_again(struct wk_timer *t)
{
    struct wk_links *l = WK_CONTAINER(t, struct wk_links, rest);
    struct wk_shard *s = l->shards[0].shard;

    if (wk_io_want(&l->gate, WK_IO_READ) != WKIM_OK)
        (void)wk_timer_arm(&s->timers, t, s->now_ms + ACCEPT_REST_MS);
}

void wk_link_accept_start(struct wk_links *l)
{
    l->rest.fire = accept_again;
    if (wk_io_open(&l->gate, l->shards[0].loop, l->fd, accept_ready) == WKIM_OK &&
        wk_io_want(&l->gate, WK_IO_READ) == WKIM_OK)
        return;
    wk_io_close(&l->gate);
    wk_log(l->log, WK_LOG_ERROR, "link", "not_listening",
           "reason=\"no memory to watch the socket; this node still dials the others\"");
}

void wk_link_accept_stop(struct wk_links *l)
{
    if (l->shards)
        wk_timer_disarm(&l->shards[0].shard->timers, &l->rest);
    wk_io_close(&l->gate);
    if (l->fd >= 0) {
        (void)shutdown(l->fd, SHUT_RDWR); /* or a forked child would keep the port */
        close(l->fd);
    }
    l->fd = -1;
}

static int accept_bind(const char *address)
{
    struct sockaddr_storage at;
    socklen_t n;
    const int one = 1, fd = wk_net_socket(address, WK_NET_ZEROS_IPV4, &at, &n);

    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
    if (bind(fd, (struct sockaddr *)&at, n) == 0 && listen(fd, ACCEPT_BACKLOG) == 0)
        return fd;
    const int e = errno;
    close(fd);
    errno = e;
    return -1;
}

int wk_link_listen(struct wk_links *l, const char *address, struct wkim_error *err)
{
    struct sockaddr_storage at;
    socklen_t n = sizeof(at);

    l->fd = accept_bind(address);
    if (l->fd < 0 && errno == EINVAL)
        return wk_fail(err, WKIM_ECONFIG,
                       "cluster.addr: \"%.100s\" is no address and port, as 0.0.0.0:11110",
                       address);
    if (l->fd < 0)
        return wk_fail(err, WKIM_EIO, "cluster.addr: cannot listen on %.100s: %s%s", address,
                       strerror(errno),
                       errno == EADDRINUSE ? " (end the program there or choose a free port)" : "");
    if (getsockname(l->fd, (struct sockaddr *)&at, &n) != 0)
        return wk_fail(err, WKIM_EIO, "cluster.addr: %s", strerror(errno));
    l->port = ntohs(at.ss_family == AF_INET ? ((struct sockaddr_in *)&at)->sin_port
                                            : ((struct sockaddr_in6 *)&at)->sin6_port);
    if (at.ss_family == AF_INET
            ? ((struct sockaddr_in *)&at)->sin_addr.s_addr != INADDR_ANY
            : !IN6_IS_ADDR_UNSPECIFIED(&((struct sockaddr_in6 *)&at)->sin6_addr))
        (void)wk_link_address_take(&l->bound, (const struct sockaddr *)&at);
    return WKIM_OK;
}
