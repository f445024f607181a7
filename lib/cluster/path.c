/* A frame is one item of kind WK_WIRE_PROBE, and its echo has the same size:
 *   u8 whether it is an echo, u64 the prober's time, u64 number of the sender's start,
 *   u64 bytes that the sender has received from the other, padding
 *
 * A connection is one stream, so a small probe also waits for every lost packet of real work. */
#include "cluster/path.h"

#include <sys/param.h>

#include "base/cursor.h"
#include "base/mem.h"
#include "cluster/internal.h"
#include "cluster/slow.h"
#include "cluster/tunnel.h"

#define FIELDS_BYTES 25U
#define PADDING_BYTES 9216U  /* more than a jumbo frame */
#define BUSY_BYTES 262144U   /* a second: such a path works, and delays are its queue */
#define USUAL_US_MAX 400000U /* around the world */
#define RECENT_US 2500000U   /* two probes are due in this time */
#define DRIFT_US 1000U       /* a second: a longer route becomes the usual one */

struct path {
    _Atomic uint64_t received;
    _Atomic uint64_t heard_us, probed_us; /* the peer's latest frame, and its latest probe */
    uint64_t delivered, carried;          /* as the peer says; the sum of both at the last sample */
    uint64_t start;                       /* of the peer; 0: unknown */
    uint64_t asked_us;           /* of the oldest probe without an echo; 0: there is none */
    uint64_t peak_us, usual_us;  /* round trips */
    uint32_t connection, proven; /* at the last sample; of the last full-size echo */
    bool restarted;
};

struct wk_paths {
    uint64_t start;
    pthread_mutex_t lock;
    struct path to[WK_NODES_MAX];
};

static void path_send(const struct wk_cluster *c, uint16_t node, bool echo, uint64_t time_us,
                      bool full_size)
{
    static const uint8_t padding[PADDING_BYTES];
    const struct wk_transport *t = c->opt.transport;
    const uint32_t connection = wk_tunnels_connection(c->tunnels, node);
    const uint32_t padded = full_size ? PADDING_BYTES : 0;
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, WK_WIRE_PROBE);
    wk_buf_u32(&b, 0);
    wk_buf_u32(&b, FIELDS_BYTES + padded);
    wk_buf_u8(&b, echo);
    wk_buf_u64(&b, time_us);
    wk_buf_u64(&b, c->paths->start);
    wk_buf_u64(&b, c->paths->to[node].received);
    wk_buf_bytes(&b, padding, padded);
    struct wk_blob *frame = b.oom || !connection ? NULL : wk_blob_copy(b.p, b.n);

    if (frame)
        t->send(t->user, node, connection, WK_LINK_RAFT, frame);
    wk_buf_fini(&b);
}

bool wk_paths_receive(const struct wk_cluster *c, uint16_t node, const struct wk_blob *frame)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(frame));
    struct path *p = &c->paths->to[node];
    const uint64_t now_us = wk_clock_now_us(c->opt.clock);

    atomic_store_explicit(&p->heard_us, now_us, memory_order_relaxed);
    atomic_fetch_add_explicit(&p->received, frame->n, memory_order_relaxed);
    if (wk_cursor_u8(&in) != WK_WIRE_PROBE)
        return false;
    (void)wk_cursor_u64(&in); /* slot and length */
    const bool echo = wk_cursor_u8(&in);
    const uint64_t time_us = wk_cursor_u64(&in), start = wk_cursor_u64(&in);
    const uint64_t delivered = wk_cursor_u64(&in);
    const bool full_size = wk_cursor_left(&in) >= PADDING_BYTES;

    if (in.bad)
        return false;
    pthread_mutex_lock(&c->paths->lock);
    p->restarted |= p->start && p->start != start;
    p->start = start;
    p->delivered = delivered;
    if (echo && time_us <= now_us) {
        p->asked_us = 0;
        p->peak_us = MAX(p->peak_us, now_us - time_us + 1);
        p->usual_us = MIN(p->usual_us, now_us - time_us);
        if (full_size)
            p->proven = wk_tunnels_connection(c->tunnels, node);
    }
    pthread_mutex_unlock(&c->paths->lock);
    if (!echo) {
        p->probed_us = now_us;
        path_send(c, node, true, time_us, full_size);
    }
    return true;
}

static uint32_t path_late_us(const struct path *p, uint64_t now_us)
{
    const uint64_t waited_us = p->asked_us ? now_us - p->asked_us : 0;
    const uint64_t us = MAX(p->peak_us, waited_us);

    if (us <= p->usual_us || p->received + p->delivered >= p->carried + BUSY_BYTES)
        return us != 0;
    return (uint32_t)MIN(us - p->usual_us, WK_SLOW_FAILED);
}

struct wk_path_sample wk_path_sample(const struct wk_cluster *c, uint16_t node, bool full_size)
{
    const uint32_t connection = wk_tunnels_connection(c->tunnels, node);
    struct path *p = &c->paths->to[node];

    /* The peer may be down, unless a tunnel reaches it. */
    if (!connection && !p->connection)
        return (struct wk_path_sample){ .late_us = wk_tunnel_relay(c->tunnels, node)
                                                       ? WK_SLOW_FAILED
                                                       : 0 };
    const uint64_t now_us = wk_clock_now_us(c->opt.clock);
    const bool is_new = p->connection != connection, broke = p->connection && is_new;

    pthread_mutex_lock(&c->paths->lock);
    const struct wk_path_sample sample = { broke ? WK_SLOW_FAILED : path_late_us(p, now_us),
                                           p->restarted, !connection };

    if (broke || !p->asked_us)
        p->asked_us = connection ? now_us : 0;
    p->usual_us = MIN(p->usual_us + DRIFT_US, USUAL_US_MAX);
    p->carried = p->received + p->delivered;
    p->connection = connection;
    p->peak_us = 0;
    p->restarted = false;
    /* A full-size probe may jam the connection, so a report goes first. */
    full_size = !is_new && (full_size || p->proven != connection);
    pthread_mutex_unlock(&c->paths->lock);
    path_send(c, node, false, now_us, full_size);
    return sample;
}

bool wk_path_is_proven(const struct wk_cluster *c, uint16_t node)
{
    pthread_mutex_lock(&c->paths->lock);
    const uint32_t proven = c->paths->to[node].proven;
    pthread_mutex_unlock(&c->paths->lock);
    return proven && proven == wk_tunnels_connection(c->tunnels, node);
}

uint16_t wk_paths_farthest(const struct wk_cluster *c, uint64_t *round_trip_us)
{
    const uint64_t now_us = wk_clock_now_us(c->opt.clock);
    uint16_t farthest = 0;

    *round_trip_us = 0;
    if (!c->paths) /* a node that has no peers */
        return 0;
    pthread_mutex_lock(&c->paths->lock);
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const struct path *p = &c->paths->to[node];
        const bool answers = p->connection && p->proven == p->connection &&
                             (!p->asked_us || p->asked_us + RECENT_US > now_us);

        if (answers && p->usual_us > *round_trip_us) {
            *round_trip_us = p->usual_us;
            farthest = node;
        }
    }
    pthread_mutex_unlock(&c->paths->lock);
    return farthest;
}

bool wk_paths_peers_hang(const struct wk_cluster *c)
{
    const uint64_t now_us = wk_clock_now_us(c->opt.clock);
    bool heard = false;

    for (const struct path *p = c->paths->to; p < c->paths->to + WK_NODES_MAX; p++) {
        if (!p->probed_us)
            continue;
        if (p->probed_us + RECENT_US > now_us)
            return false;
        heard |= p->heard_us + RECENT_US / 2 > now_us;
    }
    return heard;
}

struct wk_paths *wk_paths_new(const struct wk_cluster_options *opt)
{
    struct wk_paths *p = wk_calloc(1, sizeof(*p));

    if (!p)
        return NULL;
    p->start = wk_clock_now_us(opt->clock);
    for (uint16_t node = 0; node < WK_NODES_MAX; node++)
        p->to[node].usual_us = USUAL_US_MAX;
    pthread_mutex_init(&p->lock, NULL);
    return p;
}

void wk_paths_free(struct wk_paths *p)
{
    if (p)
        pthread_mutex_destroy(&p->lock);
    wk_free(p);
}
