/* Connections over a socket of ours: readiness from the shard's loop, reads into one buffer per
 * shard, one write per flush; for old clients one write per frame. */
#include "node/conn/conn.h"
#include "node/health/ready.h"
#include "proto/codec.h"

#define PACED_VERSION_MAX 3
#define PACED_BYTES_MAX 24576u
#define PACE_MS 2 /* from the start of the round, cut to whole milliseconds */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

static void socket_read_input(struct wk_conn *c)
{
    uint8_t *buf = wk_conn_per(c)->read_buf;
    ssize_t n = read(c->io.fd, buf, wk_input_read_bytes(c, WK_READ_BYTES));

    if (n == 0 && c->session) /* after a half-close the client still reads this round's output */
        (void)c->tr->flush(c);
    if (n > 0)
        wk_conn_input(c, wk_slice(buf, (size_t)n));
    else if (n == 0 || (errno != EAGAIN && errno != EINTR))
        wk_conn_destroy(c);
}

/* Called when it is the stranger's turn again: its socket was not polled since. */
static void socket_read(struct wk_conn *c)
{
    if (wk_io_want(&c->io, c->io.want | WK_IO_READ) == WKIM_OK)
        socket_read_input(c);
    else
        wk_conn_destroy(c);
}

static void socket_ready(struct wk_io *io, int what)
{
    struct wk_conn *c = WK_CONTAINER(io, struct wk_conn, io);

    if (what & WK_IO_WRITE) {
        if (!wk_conn_is_known(c)) /* or it is reported in each round until its turn comes */
            (void)wk_io_want(io, io->want & ~WK_IO_WRITE);
        wk_conn_wake(c);
    } else if (c->want_in && (wk_conn_is_known(c) || !wk_conn_waits(c))) {
        socket_read_input(c);
    } else if (wk_io_want(io, io->want & ~WK_IO_READ) != WKIM_OK) {
        wk_conn_destroy(c);
    }
}

/* The Go SDK 1.0.0, the client that speaks such a version over TCP, takes one frame from each of
 * its reads: an answer that comes with another frame waits for the next bytes.  So its frames leave
 * one by one, PACE_MS apart, as long as no more than PACED_BYTES_MAX wait. */
static bool socket_paced(const struct wk_conn *c)
{
    return wk_session_version(c->session) <= PACED_VERSION_MAX && !wk_session_is_json(c->session);
}

void wk_conn_pace(struct wk_timer *t)
{
    wk_conn_wake(WK_CONTAINER(t, struct wk_conn, pace));
}

/* The number of bytes to write next.  0: wait. */
static size_t socket_portion(struct wk_conn *c, wkim_slice out)
{
    if (!socket_paced(c))
        return out.n;
    if (c->frame_left)
        return c->frame_left;
    if (!wk_list_empty(&c->write_turn)) { /* it would wait in that queue again for each frame */
        c->frame_left = (uint32_t)out.n;
        return out.n;
    }
    if (c->pace.pos && out.n <= PACED_BYTES_MAX)
        return 0;
    c->frame_left = (uint32_t)(wk_limit_pace(c) ? wk_frame_extent(out) : out.n);
    return c->frame_left;
}

/* n bytes are written. */
static void socket_wrote(struct wk_conn *c, size_t n)
{
    c->out_bytes += n;
    wk_count(&wk_node_shard(c->node, c->shard)->count.out_bytes, n);
    wk_session_out_consume(c->session, n);
    if (c->frame_left == 0)
        return;
    c->frame_left -= (uint32_t)n;
    /* Without a timer the next frame follows at once. */
    if (c->frame_left == 0)
        (void)wk_timer_arm(&c->shard->timers, &c->pace, c->shard->now_ms + PACE_MS);
}

static int socket_flush(struct wk_conn *c)
{
    wkim_slice out = wk_session_out(c->session);

    while (out.n) {
        const size_t some = socket_portion(c, out);
        if (some == 0)
            return WKIM_EAGAIN; /* wk_conn_pace goes on */
        ssize_t n = send(c->io.fd, out.p, some, MSG_NOSIGNAL);
        if (n < 0) {
            if (errno == EINTR)
                continue;
            if (errno != EAGAIN)
                return WKIM_EIO;
            return wk_io_want(&c->io, c->io.want | WK_IO_WRITE) == WKIM_OK ? WKIM_EAGAIN : WKIM_EIO;
        }
        socket_wrote(c, (size_t)n);
        out = wk_session_out(c->session);
    }
    if (c->io.want & WK_IO_WRITE)
        (void)wk_io_want(&c->io, c->io.want & ~WK_IO_WRITE);
    return WKIM_OK;
}

static uint64_t socket_written(const struct wk_conn *c)
{
    return c->out_bytes;
}

/* The socket stays polled until it is readable while no input is wanted: during a login it hardly
 * ever is, which saves two system calls. */
static void socket_want_input(struct wk_conn *c, bool on)
{
    if (c->want_in == on)
        return;
    c->want_in = on;
    wk_list_remove(&c->turn);
    if (on && c->io.read_event && wk_io_want(&c->io, c->io.want | WK_IO_READ) != WKIM_OK)
        wk_conn_destroy(c);
}

static void socket_detach(struct wk_conn *c)
{
    wk_io_close(&c->io);
}

static int socket_attach(struct wk_conn *c)
{
    int rc = wk_io_open(&c->io, wk_node_shard(c->node, c->shard)->loop, c->io.fd, socket_ready);

    c->want_in = true;
    return rc == WKIM_OK ? wk_io_want(&c->io, WK_IO_READ) : rc;
}

static void socket_close(struct wk_conn *c)
{
    wk_io_close(&c->io);
    if (c->io.fd >= 0) {
        (void)shutdown(c->io.fd, SHUT_WR); /* the client sees the end though a child has a copy */
        close(c->io.fd);
    }
    c->io.fd = -1;
}

static const struct wk_transport_ops socket_ops = {
    .flush = socket_flush, .read = socket_read, .want_input = socket_want_input,
    .detach = socket_detach, .attach = socket_attach, .close = socket_close,
    .written = socket_written,
};

static void socket_adopt(struct wk_shard *s, struct wk_post *p)
{
    struct wk_conn *c = WK_CONTAINER(p, struct wk_conn, post);
    c->shard = s;
    wk_conn_start(c);
}

int wk_conn_room(struct wkim_node *n)
{
    const int rc = wk_api_started(n);

    if (rc == WKIM_OK && atomic_load(&n->closing))
        return wk_refuse(WKIM_ESTOPPED, "the node is stopping");
    if (rc != WKIM_OK || !wk_node_is_full(n))
        return rc;
    atomic_fetch_add(&n->refused_full, 1);
    return wk_refuse(WKIM_EBUSY, "limits.maxConnections clients are logged in");
}

int wkim_node_attach(wkim_node *n, int fd, int proxy, const char *remote, uint64_t waited_ms)
{
    struct wk_conn *c;
    int one = 1;

    int rc = wk_conn_room(n);
    if (rc != WKIM_OK)
        return rc;
    if (n->world)
        return wk_node_refuse_simulated("sockets");
    int flags = fcntl(fd, F_GETFL, 0);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0)
        return wk_refuse(fd < 0 ? WKIM_EINVAL : WKIM_EIO, "descriptor %d: %s", fd, strerror(errno));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)); /* fails unless it is TCP */
    wk_error_begin();
    rc = wk_conn_new(&c, n, &socket_ops, remote, proxy != 0);
    if (rc != WKIM_OK)
        return (int)wk_error_end(rc);
    c->io.fd = fd;
    c->listener = WKIM_LISTENER_TCP;
    c->waited_ms = waited_ms;
    atomic_fetch_add(&n->connections, 1);
    uint32_t i = atomic_fetch_add(&n->next_shard, 1) % n->n_shards;
    c->post.run = socket_adopt;
    wk_shard_post(&n->shards[i], &c->post);
    return WKIM_OK;
}
