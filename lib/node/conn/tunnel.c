/* Passes the requests of a user's WebSocket to the client API (node/service/tunnel.h).  Visitors
 * keep to HTTP, because the time slices of their class do not cover this work. */
#include "node/service/tunnel.h"

#include "node/conn/foreign.h"
#include "proto/codec.h"
#include "proto/requests.h"

/* Each open request may have a wish for its next piece under way, and one that is just ending. */
#define PLACES_MAX (3 * WK_REQUESTS_OPEN_MAX)
#define BACKED_UP_BYTES 262144u /* With more output waiting, a response comes sooner over HTTP. */
#define EVENT_VERSION 5         /* EVENT has the same layout in all versions that know it. */

void wk_tunnel_serve(wkim_node *n, const struct wk_tunnel_server *server, void *user)
{
    pthread_rwlock_wrlock(&n->tunnel.lock);
    n->tunnel.server = server;
    n->tunnel.user = user;
    pthread_rwlock_unlock(&n->tunnel.lock);
}

void wk_tunnel_consider(wkim_node *n, wkim_session *s, wkim_slice upgrade)
{
    pthread_rwlock_rdlock(&n->tunnel.lock);
    if (n->tunnel.server && n->tunnel.server->admits(n->tunnel.user, upgrade))
        atomic_store(&s->has_tunnel, true);
    pthread_rwlock_unlock(&n->tunnel.lock);
}

bool wk_conn_takes_requests(void *conn)
{
    const struct wk_conn *c = conn;

    return !c->closed && c->foreign && c->quota->cls == WK_CLASS_USER &&
           atomic_load(&c->foreign->has_tunnel);
}

/* Over HTTP, a response waits for memory.  Here it would have clients closed to make room. */
static bool tunnel_is_backed_up(struct wk_conn *c)
{
    wkim_session *s = c->foreign;

    if (wk_node_shard(c->node, c->shard)->memory.bytes > c->node->set.client_memory / 2)
        return true;
    pthread_mutex_lock(&s->lock);
    const bool backed_up = s->out.n > BACKED_UP_BYTES;
    pthread_mutex_unlock(&s->lock);
    return backed_up;
}

/* Takes one of `places`, and a reference.  False: none is free. */
static bool tunnel_enter(wkim_session *s, uint32_t places)
{
    if (atomic_load(&s->in_tunnel) >= places) /* Only this shard adds to it. */
        return false;
    atomic_fetch_add(&s->in_tunnel, 1);
    atomic_fetch_add(&s->refs, 1);
    return true;
}

void wk_tunnel_leave(wkim_session *s)
{
    const uint32_t taken = atomic_fetch_sub(&s->in_tunnel, 1);

    WK_ASSERT(taken > 0);
    wk_foreign_unref(s);
}

/* Call under the lock.  One piece of each open request fits above what the shard puts into `out`.
 * So only a client that asks for pieces without reading them overruns it. */
static bool tunnel_append(struct wkim_session *s, const struct wk_event *e)
{
    const struct wk_packet p = { .type = WK_PACKET_EVENT, .u.event = *e };
    const wkim_ssize n = wk_packet_size(&p, EVENT_VERSION);

    WK_ASSERT(n > 0);
    if (s->out.n > 2 * WK_FOREIGN_OUT_BYTES_MAX ||
        wk_buf_reserve(&s->out, sizeof(uint32_t) + 1 + (size_t)n) != WKIM_OK)
        return false;
    wk_buf_u32(&s->out, (uint32_t)n);
    wk_buf_u8(&s->out, WK_FOREIGN_FRAME_OF_TUNNEL);
    return wk_packet_encode(&s->out, &p, EVENT_VERSION) == WKIM_OK;
}

bool wk_tunnel_put(wkim_session *s, const struct wk_event *e)
{
    pthread_mutex_lock(&s->lock);
    const bool lags = s->out.n > WK_MEMORY_LITTLE;
    const bool is_open = !s->ended && !s->closing && !s->overrun;
    const bool is_put = is_open && tunnel_append(s, e);

    s->overrun |= is_open && !is_put;
    if (is_put)
        wk_foreign_tell_transport(s);
    if (lags || s->overrun) /* Its flush counts the memory, or ends the connection. */
        wk_foreign_notify_shard(s);
    pthread_mutex_unlock(&s->lock);
    return is_put;
}

void wk_tunnel_count_response(wkim_session *s, int64_t bytes)
{
    pthread_mutex_lock(&s->lock);
    WK_ASSERT((int64_t)s->unpulled + bytes >= 0);
    s->unpulled += (size_t)bytes;
    wk_foreign_notify_shard(s); /* Its flush counts the memory. */
    pthread_mutex_unlock(&s->lock);
}

static bool tunnel_pass_on(wkim_node *n, const struct wk_tunnel_arrival *a)
{
    pthread_rwlock_rdlock(&n->tunnel.lock);
    const bool taken = n->tunnel.server && n->tunnel.server->take(n->tunnel.user, a);
    pthread_rwlock_unlock(&n->tunnel.lock);
    return taken;
}

bool wk_conn_on_request(void *conn, wkim_slice id, const struct wk_client_request *request)
{
    struct wk_conn *c = conn;
    const struct wk_tunnel_arrival arrival = { .session = c->foreign,
                                               .conn_id = c->im.id,
                                               .uid = c->im.uid,
                                               .remote = wk_str(c->remote),
                                               .id = id,
                                               .device_id = im_conn_signed_in_as(&c->im),
                                               .device_flag = c->im.device_flag,
                                               .request = request };

    if (!wk_conn_takes_requests(c) || (request && tunnel_is_backed_up(c)) ||
        !tunnel_enter(c->foreign, request ? WK_REQUESTS_OPEN_MAX : PLACES_MAX))
        return false;
    if (tunnel_pass_on(c->node, &arrival))
        return true;
    wk_tunnel_leave(c->foreign);
    return false;
}
