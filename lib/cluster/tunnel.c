/* The relay keeps no state: it passes a frame on unchanged, in the same class.  It can lose one
 * only with one of its two connections.  The node at that connection then ends the session, and
 * answers its later frames with CLOSE, so no gap goes unnoticed.
 *
 * A frame is one item of kind WK_WIRE_TUNNEL:
 *   u8 type, u8 class, u16 from, u16 to, u64 session, body
 *
 * OPEN and ACCEPT carry the sender's identity, which is checked like the hello of a connection.
 * Classes overtake each other, so the node that accepts sends no data before it receives some.
 *
 * The ends need no agreement on a held connection: one that gets a frame over it uses it too. */
#include "cluster/tunnel.h"

#include <pthread.h>

#include "base/cursor.h"
#include "base/mem.h"
#include "cluster/wire.h"

#define TUNNEL_LINK 0x80000000u /* in the number of a link that is a tunnel */
#define ITEM_HEAD_BYTES 9u
#define HEAD_BYTES 14u
#define ATTEMPT_TICKS 8

/* Part of the protocol between nodes. */
enum type { TYPE_OPEN = 1, TYPE_ACCEPT = 2, TYPE_DATA = 3, TYPE_CLOSE = 4, TYPE_REPLACE = 5 };

struct head {
    uint8_t type, class;
    uint16_t from, to;
    uint64_t session;
};

struct tunnel {
    enum { CLOSED, OPENING, ACCEPTED, OPEN } state;
    uint16_t relay;
    uint8_t silent_ticks;
    uint32_t link;       /* its own number, once it is open */
    uint32_t relay_link; /* the connection to the relay, with which it ends */
    uint64_t session;
};

struct wk_tunnels {
    struct wk_cluster *cluster;
    const struct wk_cluster_options *opt;
    const struct wk_tunnel_events *events;
    struct wk_transport transport;
    uint16_t self;
    _Atomic uint32_t direct[WK_NODES_MAX];   /* numbers of connections: in use, */
    _Atomic uint32_t held[WK_NODES_MAX];     /* not used yet, */
    _Atomic uint32_t replaced[WK_NODES_MAX]; /* and given up but still open */
    pthread_rwlock_t arrivals;               /* shared while a connection's frame is passed on */
    _Atomic uint16_t relays[WK_NODES_MAX];   /* of open tunnels */
    pthread_mutex_t lock;                    /* never held while sending */
    uint32_t opened;
    struct tunnel to[WK_NODES_MAX];
};

/* ---- state, under the lock ------------------------------------------------------------------- */

/* Even a doubtful connection is better than no link. */
static void tunnel_end(struct wk_tunnels *t, uint16_t node)
{
    const uint32_t held = atomic_load(&t->held[node]);

    if (t->to[node].state == OPEN)
        t->events->link(t->cluster, node, 0);
    t->to[node] = (struct tunnel){ .state = CLOSED };
    atomic_store(&t->relays[node], 0);
    if (!held)
        return;
    atomic_store(&t->direct[node], held);
    t->events->link(t->cluster, node, held);
    atomic_store(&t->held[node], 0);
}

static void tunnel_disconnect(struct wk_tunnels *t, uint16_t node)
{
    if (!atomic_exchange(&t->direct[node], 0))
        return;
    for (uint16_t other = 1; other < WK_NODES_MAX; other++)
        if (t->to[other].relay == node)
            tunnel_end(t, other);
    t->events->link(t->cluster, node, 0);
}

/* False: the node is connected, or the relay is not. */
static bool tunnel_begin(struct wk_tunnels *t, uint16_t node, uint16_t relay, uint64_t session,
                         bool replace)
{
    const uint32_t relay_link = atomic_load(&t->direct[relay]);

    if (!relay_link || (!replace && wk_tunnels_connection(t, node)))
        return false;
    tunnel_end(t, node);
    t->to[node] = (struct tunnel){ .state = t->self < node ? OPENING : ACCEPTED,
                                   .relay = relay,
                                   .relay_link = relay_link,
                                   .session = session };
    return true;
}

static void tunnel_establish(struct wk_tunnels *t, uint16_t node)
{
    struct tunnel *to = &t->to[node];

    if (wk_tunnels_is_direct(t, node)) { /* the next tick closes it */
        pthread_rwlock_wrlock(&t->arrivals);
        atomic_store(&t->replaced[node], atomic_load(&t->direct[node]));
        pthread_rwlock_unlock(&t->arrivals);
        tunnel_disconnect(t, node);
    }
    to->state = OPEN;
    to->silent_ticks = 0;
    to->link = TUNNEL_LINK | ++t->opened;
    atomic_store(&t->relays[node], to->relay);
    t->events->link(t->cluster, node, to->link);
}

static bool tunnel_is(const struct tunnel *to, uint16_t relay, const struct head *h)
{
    return to->state != CLOSED && to->relay == relay && to->session == h->session;
}

static struct tunnel tunnel_get(struct wk_tunnels *t, uint16_t node)
{
    pthread_mutex_lock(&t->lock);
    const struct tunnel to = t->to[node];
    pthread_mutex_unlock(&t->lock);
    return to;
}

/* ---- out ------------------------------------------------------------------------------------- */

static uint8_t *tunnel_put(uint8_t *at, uint64_t value, unsigned bytes)
{
    while (bytes-- > 0)
        *at++ = (uint8_t)(value >> 8 * bytes);
    return at;
}

/* False: no memory. */
static bool tunnel_write(const struct wk_tunnels *t, uint16_t node, const struct tunnel *to,
                         enum type type, enum wk_link_class class, wkim_slice body)
{
    const struct wk_transport *below = t->opt->transport;
    struct wk_blob *frame = wk_blob_new(ITEM_HEAD_BYTES + HEAD_BYTES + body.n);

    if (!frame)
        return false;
    uint8_t *at = tunnel_put(frame->p, WK_WIRE_TUNNEL, 1);

    at = tunnel_put(at, 0, 4);
    at = tunnel_put(at, HEAD_BYTES + body.n, 4);
    at = tunnel_put(at, type, 1);
    at = tunnel_put(at, class, 1);
    at = tunnel_put(at, t->self, 2);
    at = tunnel_put(at, node, 2);
    at = tunnel_put(at, to->session, 8);
    if (body.n)
        memcpy(at, body.p, body.n);
    below->send(below->user, to->relay, to->relay_link, class, frame);
    return true;
}

/* Without memory the attempt times out. */
static void tunnel_introduce(const struct wk_tunnels *t, uint16_t node, const struct tunnel *to,
                             enum type type)
{
    const struct wk_identity *identity = &t->opt->identity;
    struct wk_buf self = WK_BUF_INIT;

    if (identity->introduce)
        identity->introduce(identity->user, &self);
    if (!self.oom)
        (void)tunnel_write(t, node, to, type, WK_LINK_CALL, wk_buf_slice(&self));
    wk_buf_fini(&self);
}

static void tunnel_lost(void *user, uint16_t node, uint32_t link, enum wk_link_class class)
{
    struct wk_tunnels *t = user;

    if (!(link & TUNNEL_LINK)) {
        t->opt->transport->lost(t->opt->transport->user, node, link, class);
        return;
    }
    pthread_mutex_lock(&t->lock);
    if (class != WK_LINK_RAFT && t->to[node].link == link)
        tunnel_end(t, node);
    pthread_mutex_unlock(&t->lock);
}

static void tunnel_send(void *user, uint16_t node, uint32_t link, enum wk_link_class class,
                        struct wk_blob *frame_take)
{
    struct wk_tunnels *t = user;

    if (!(link & TUNNEL_LINK)) {
        t->opt->transport->send(t->opt->transport->user, node, link, class, frame_take);
        return;
    }
    const struct tunnel to = tunnel_get(t, node);

    if (to.link == link && !tunnel_write(t, node, &to, TYPE_DATA, class, wk_blob_slice(frame_take)))
        tunnel_lost(t, node, link, class);
    wk_blob_unref(frame_take);
}

/* ---- in -------------------------------------------------------------------------------------- */

static bool tunnel_admits(const struct wk_tunnels *t, uint16_t node, wkim_slice claim)
{
    const struct wk_identity *identity = &t->opt->identity;

    return !identity->admits || identity->admits(identity->user, node, claim);
}

/* The other end has given up any earlier session. */
static void tunnel_on_open(struct wk_tunnels *t, uint16_t relay, const struct head *h,
                           wkim_slice claim)
{
    if (h->from > t->self || t->events->standing(t->cluster, relay) != WK_STANDING_MEMBER ||
        (h->type == TYPE_OPEN && wk_tunnels_is_direct(t, h->from)))
        return;
    wk_tunnel_close(t, h->from);
    if (!tunnel_admits(t, h->from, claim))
        return;
    pthread_mutex_lock(&t->lock);
    const bool begun = tunnel_begin(t, h->from, relay, h->session, h->type == TYPE_REPLACE);
    const struct tunnel to = t->to[h->from];
    pthread_mutex_unlock(&t->lock);
    if (begun)
        tunnel_introduce(t, h->from, &to, TYPE_ACCEPT);
}

static void tunnel_on_accept(struct wk_tunnels *t, uint16_t relay, const struct head *h,
                             wkim_slice claim)
{
    const struct tunnel to = tunnel_get(t, h->from);

    if (to.state != OPENING || !tunnel_is(&to, relay, h) || !tunnel_admits(t, h->from, claim))
        return;
    pthread_mutex_lock(&t->lock);
    const bool waits = t->to[h->from].state == OPENING && tunnel_is(&t->to[h->from], relay, h);
    if (waits)
        tunnel_establish(t, h->from);
    pthread_mutex_unlock(&t->lock);
    if (waits) /* or the first real frame confirms it */
        (void)tunnel_write(t, h->from, &to, TYPE_DATA, WK_LINK_CALL, wk_slice(NULL, 0));
}

/* Passed on under the lock: nothing of an old link may arrive after the news of another. */
static void tunnel_on_data(struct wk_tunnels *t, uint16_t relay, const struct head *h,
                           wkim_slice body)
{
    struct wk_blob *frame = wk_blob_copy(body.p, body.n);
    struct tunnel *to = &t->to[h->from];

    pthread_mutex_lock(&t->lock);
    if (to->state == ACCEPTED && tunnel_is(to, relay, h))
        tunnel_establish(t, h->from);
    bool taken = to->state == OPEN && tunnel_is(to, relay, h);
    if (taken) {
        to->silent_ticks = 0;
        taken = frame && t->events->frame(t->cluster, h->from, frame) == WKIM_OK;
        if (!taken)
            tunnel_end(t, h->from);
    }
    pthread_mutex_unlock(&t->lock);
    wk_blob_unref(frame);
    if (taken)
        return;
    const struct tunnel back = { .relay = relay,
                                 .relay_link = atomic_load(&t->direct[relay]),
                                 .session = h->session };

    (void)tunnel_write(t, h->from, &back, TYPE_CLOSE, WK_LINK_RAFT, wk_slice(NULL, 0));
}

static void tunnel_on_close(struct wk_tunnels *t, uint16_t relay, const struct head *h)
{
    pthread_mutex_lock(&t->lock);
    if (tunnel_is(&t->to[h->from], relay, h))
        tunnel_end(t, h->from);
    pthread_mutex_unlock(&t->lock);
}

static void tunnel_forward(const struct wk_tunnels *t, const struct head *h, struct wk_blob *frame)
{
    const struct wk_transport *below = t->opt->transport;
    const uint32_t link = atomic_load(&t->direct[h->to]);

    if (link)
        below->send(below->user, h->to, link, (enum wk_link_class)h->class, wk_blob_ref(frame));
}

static bool tunnel_head_read(struct wk_cursor *c, struct head *h)
{
    (void)wk_cursor_u8(c);
    (void)wk_cursor_u32(c);
    const uint32_t length = wk_cursor_u32(c);
    const bool whole = length == wk_cursor_left(c);

    h->type = wk_cursor_u8(c);
    h->class = wk_cursor_u8(c);
    h->from = wk_cursor_u16(c);
    h->to = wk_cursor_u16(c);
    h->session = wk_cursor_u64(c);
    return whole && !c->bad && h->class < WK_LINK_CLASSES && h->from != h->to && h->from &&
           h->from < WK_NODES_MAX && h->to && h->to < WK_NODES_MAX;
}

static int tunnel_pass_on(struct wk_tunnels *t, uint16_t from, struct wk_blob *frame)
{
    pthread_rwlock_rdlock(&t->arrivals);
    const int rc =
        atomic_load(&t->replaced[from]) ? WKIM_OK : t->events->frame(t->cluster, from, frame);
    pthread_rwlock_unlock(&t->arrivals);
    return rc;
}

int wk_tunnels_receive(struct wk_tunnels *t, uint16_t from, struct wk_blob *frame)
{
    struct wk_cursor c = wk_cursor(wk_blob_slice(frame));
    struct head h;

    if (atomic_load(&t->held[from]))
        wk_tunnel_close(t, from);
    if (!frame->n || frame->p[0] != WK_WIRE_TUNNEL)
        return tunnel_pass_on(t, from, frame);
    /* The relay vouches for the sender, so it passes on only what a node says in its own name. */
    if (!tunnel_head_read(&c, &h) || (h.to == t->self) == (h.from == from))
        return WKIM_EPROTO;
    if (h.to != t->self)
        tunnel_forward(t, &h, frame);
    else if (h.type == TYPE_DATA)
        tunnel_on_data(t, from, &h, wk_cursor_rest(&c));
    else if (h.type == TYPE_OPEN || h.type == TYPE_REPLACE)
        tunnel_on_open(t, from, &h, wk_cursor_rest(&c));
    else if (h.type == TYPE_ACCEPT)
        tunnel_on_accept(t, from, &h, wk_cursor_rest(&c));
    else if (h.type == TYPE_CLOSE)
        tunnel_on_close(t, from, &h);
    return WKIM_OK;
}

/* ---- life ------------------------------------------------------------------------------------ */

bool wk_tunnels_are_probed(const struct wk_tunnels *t)
{
    return t->opt->probes;
}

void wk_tunnels_connected(struct wk_tunnels *t, uint16_t node, uint32_t link)
{
    pthread_mutex_lock(&t->lock);
    tunnel_disconnect(t, node);
    atomic_store(&t->replaced[node], 0);
    atomic_store(&t->held[node], link);
    if (link && (t->to[node].state < ACCEPTED || !wk_tunnels_are_probed(t)))
        tunnel_end(t, node);
    pthread_mutex_unlock(&t->lock);
}

bool wk_tunnel_open(struct wk_tunnels *t, uint16_t node, uint16_t relay, bool replace)
{
    uint64_t session;

    WK_ASSERT(t->self < node);
    if (tunnel_get(t, node).state != CLOSED ||
        wk_clock_random(t->opt->clock, &session, sizeof(session)) != WKIM_OK)
        return false;
    pthread_mutex_lock(&t->lock);
    const bool begun = tunnel_begin(t, node, relay, session, replace);
    const struct tunnel to = t->to[node];
    pthread_mutex_unlock(&t->lock);
    if (begun)
        tunnel_introduce(t, node, &to, replace ? TYPE_REPLACE : TYPE_OPEN);
    return begun;
}

void wk_tunnel_close(struct wk_tunnels *t, uint16_t node)
{
    pthread_mutex_lock(&t->lock);
    tunnel_end(t, node);
    pthread_mutex_unlock(&t->lock);
}

void wk_tunnels_tick(struct wk_tunnels *t)
{
    pthread_mutex_lock(&t->lock);
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        struct tunnel *to = &t->to[node];

        if (to->state != CLOSED &&
            ++to->silent_ticks >= (to->state == OPENING ? ATTEMPT_TICKS : WK_TUNNEL_SILENT_TICKS))
            tunnel_end(t, node);
    }
    pthread_mutex_unlock(&t->lock);
    for (uint16_t node = 1; node < WK_NODES_MAX; node++) {
        const uint32_t link = atomic_load(&t->replaced[node]);

        if (link)
            tunnel_lost(t, node, link, WK_LINK_CALL);
    }
}

uint32_t wk_tunnels_connection(const struct wk_tunnels *t, uint16_t node)
{
    const uint32_t held = atomic_load(&t->held[node]);

    return held ? held : atomic_load(&t->direct[node]);
}

bool wk_tunnels_is_direct(const struct wk_tunnels *t, uint16_t node)
{
    return atomic_load(&t->direct[node]) != 0;
}

uint16_t wk_tunnel_relay(const struct wk_tunnels *t, uint16_t node)
{
    return atomic_load(&t->relays[node]);
}

const struct wk_transport *wk_tunnels_transport(const struct wk_tunnels *t)
{
    return &t->transport;
}

struct wk_tunnels *wk_tunnels_new(struct wk_cluster *c, const struct wk_cluster_options *opt,
                                  const struct wk_tunnel_events *events)
{
    struct wk_tunnels *t = wk_calloc(1, sizeof(*t));

    if (!t)
        return NULL;
    t->cluster = c;
    t->opt = opt;
    t->events = events;
    t->transport = (struct wk_transport){ .send = tunnel_send, .lost = tunnel_lost, .user = t };
    t->self = (uint16_t)opt->node_id;
    pthread_mutex_init(&t->lock, NULL);
    pthread_rwlock_init(&t->arrivals, NULL);
    return t;
}

void wk_tunnels_free(struct wk_tunnels *t)
{
    if (!t)
        return;
    pthread_rwlock_destroy(&t->arrivals);
    pthread_mutex_destroy(&t->lock);
    wk_free(t);
}
