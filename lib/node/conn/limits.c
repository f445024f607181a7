/* Applies the quotas (lib/quota) and the limits.* keys to connections, logins and SENDs. */
#include "node/conn/conn.h"

#include <stdio.h>

#include "node/service/charged.h"
#include "node/send/send_rules.h"

/* Connections of one address; shared by all shards. */
struct wk_address {
    struct wk_map_entry entry;
    uint64_t connections;
    size_t n;
    uint8_t text[];
};

static const char *const scopes[WK_LIMIT_SCOPES] = { "connect", "ip", "user", "send", "memory",
                                                    "places", "clients", "visitors", "overload" };

int wk_limits_init(struct wk_limits *l, const wkim_config *cfg)
{
    uint64_t seed;

    if (wk_random_bytes(&seed, sizeof(seed)) != WKIM_OK)
        return WKIM_EIO;
    pthread_mutex_init(&l->lock, NULL);
    wk_map_init(&l->addresses, seed);
    l->made = true;
    l->limits_private = wkim_config_is_set(cfg, "limits.maxConnectionsPerIp");
    return wk_trust_init(&l->proxies, cfg, wk_calloc);
}

void wk_limits_fini(struct wk_limits *l)
{
    struct wk_map_entry *e;

    if (!l->made)
        return;
    while ((e = wk_map_next(&l->addresses, NULL))) {
        wk_map_remove(&l->addresses, e);
        wk_free(WK_CONTAINER(e, struct wk_address, entry));
    }
    wk_map_fini(&l->addresses);
    wk_trust_fini(&l->proxies, wk_free);
    pthread_mutex_destroy(&l->lock);
    l->made = false;
}

void wk_limit_reached(struct wk_conn *c, enum wk_limit_scope scope)
{
    uint64_t now_s = c->shard->now_ms / 1000;

    wk_count(&wk_conn_per(c)->count.rate_limited[scope], 1);
    /* The log gets one line per second and scope. */
    if (atomic_exchange(&c->node->limits.logged_s[scope], now_s) != now_s)
        wk_log(&c->node->log, WK_LOG_WARN, "node", "limit_reached", "scope=%s remote=%s",
               scopes[scope], c->remote ? c->remote : "-");
}

/* "1.2.3.4:56" and "[::1]:56" without the port. */
static wkim_slice limit_address_of(const char *remote)
{
    const char *end = remote ? strrchr(remote, ':') : NULL;

    return end ? wk_slice(remote, (size_t)(end - remote)) : wk_str(remote ? remote : "");
}

static bool limit_address_enter(struct wkim_node *n, wkim_slice text, struct wk_address **out)
{
    pthread_mutex_lock(&n->limits.lock);
    struct wk_map_entry *e = wk_map_get(&n->limits.addresses, text);
    struct wk_address *a = e ? WK_CONTAINER(e, struct wk_address, entry) : NULL;
    if (!a && (a = wk_calloc(1, sizeof(*a) + text.n))) {
        a->n = text.n;
        memcpy(a->text, text.p, text.n);
        if (wk_map_put(&n->limits.addresses, &a->entry, wk_slice(a->text, a->n)) != WKIM_OK) {
            wk_free(a);
            a = NULL;
        }
    }
    const uint64_t max = n->set.per_address_max;
    bool ok = a && (max == 0 || a->connections < max);
    if (ok)
        a->connections++;
    pthread_mutex_unlock(&n->limits.lock);
    *out = ok ? a : NULL;
    return ok;
}

/* An address at its limit is often a proxy that nobody has listed, so the verdict names it.  Guests
 * can read the verdict, and a public address may be a user's, so only the log has those. */
static void limit_note_full(struct wk_limits *l, wkim_slice address)
{
    const int shown = wk_net_is_private(address) ? (int)address.n : 0;

    pthread_mutex_lock(&l->lock);
    l->full.refusals++;
    (void)snprintf(l->full.text, sizeof(l->full.text), "%.*s", shown, (const char *)address.p);
    pthread_mutex_unlock(&l->lock);
}

struct wk_full_address wk_limits_full_address(struct wk_limits *l)
{
    pthread_mutex_lock(&l->lock);
    const struct wk_full_address full = l->full;
    pthread_mutex_unlock(&l->lock);
    return full;
}

bool wk_limit_enter(struct wk_conn *c)
{
    const struct wk_node_settings *set = &c->node->set;
    wkim_slice address = limit_address_of(c->remote);

    if (set->connect_rate && !wk_bucket_take(&c->node->limits.connects,
                                             wk_clock_now_us(c->node->clock), set->connect_rate)) {
        wk_limit_reached(c, WK_LIMIT_CONNECT);
        return false;
    }
    if (!set->per_address_max || address.n == 0 ||
        limit_address_enter(c->node, address, &c->address))
        return true;
    /* A proxy that does not name its clients: the limit would apply to all of them together.  A
     * private address may be a proxy that nobody has listed, so the default spares it. */
    if (wk_trust_names(&c->node->limits.proxies, address) ||
        (!c->node->limits.limits_private && wk_net_is_private(address))) {
        if (!atomic_exchange(&c->node->limits.proxy_logged, true))
            wk_log(&c->node->log, WK_LOG_WARN, "node", "proxy_hides_clients",
                   "remote=%s text=\"limits.maxConnectionsPerIp cannot apply to the clients of "
                   "this proxy: have it send a PROXY header or X-Forwarded-For\"", c->remote);
        return true;
    }
    limit_note_full(&c->node->limits, address);
    wk_limit_reached(c, WK_LIMIT_IP);
    return false;
}

void wk_limit_leave(struct wk_conn *c)
{
    struct wk_limits *l = &c->node->limits;
    struct wk_address *a = c->address;

    c->address = NULL;
    if (!a)
        return;
    pthread_mutex_lock(&l->lock);
    WK_ASSERT(a->connections > 0);
    bool last = --a->connections == 0;
    if (last)
        wk_map_remove(&l->addresses, &a->entry);
    pthread_mutex_unlock(&l->lock);
    if (last)
        wk_free(a);
}

static void limit_set_held(struct wk_conn *c, size_t n)
{
    struct wk_pool *pool = &wk_conn_per(c)->strangers;

    if (!n || !c->stranger.bytes)
        atomic_fetch_add(&c->node->limits.strangers, n ? 1 : (uint64_t)-1);
    atomic_fetch_add(&c->node->limits.held, (uint64_t)n - c->stranger.bytes);
    wk_pool_hold(pool, &c->stranger, n);
    wk_pool_set(pool, &c->stranger, n ? WK_WAIT_CLIENT : WK_WAIT_NOBODY, 0);
}

void wk_limit_release(struct wk_conn *c)
{
    if (c->stranger.bytes)
        limit_set_held(c, 0);
}

void wk_limit_count_login(struct wk_conn *c, int more)
{
    struct wk_limits *l = &c->node->limits;

    if (!c->quota->shed_first)
        return;
    atomic_fetch_add(&l->visitors, (uint64_t)more);
    atomic_fetch_add(&l->slot_visitors[c->target_slot], (uint32_t)more);
}

/* Anybody can make visitors, and they stay: most places are kept from them.  They choose their
 * slot, too, whose clients a node must be able to name in one answer (im/owner/serve.c).  Those
 * that log in at this moment are strangers still. */
enum im_refusal wk_limit_login(struct wk_conn *c, const struct wk_connect *p)
{
    const struct wk_quota *q = im_quota_of(c->node->im, p->uid);
    const uint64_t max = c->node->set.connections_max;
    struct wk_limits *l = &c->node->limits;

    if (!q->shed_first)
        return IM_PERMITTED;
    if (p->uid.n > q->id_bytes || p->device_id.n > q->id_bytes)
        return IM_REFUSED_VISITOR_ID_LONG;
    const uint32_t slot = wk_cluster_slot_of(c->node->cluster, p->uid);
    if ((!max || atomic_load(&l->visitors) * q->connection_share < max) &&
        atomic_load(&l->slot_visitors[slot]) < q->slot_connections)
        return IM_PERMITTED;
    wk_limit_reached(c, WK_LIMIT_VISITORS);
    return IM_REFUSED_VISITORS_PLACES;
}

/* Logged-in clients may have all places, strangers their share and a few more. */
static bool limit_crowded(struct wkim_node *n)
{
    const uint64_t max = n->set.connections_max;
    const struct wk_quota *q = &n->set.quotas[WK_CLASS_UNAUTHENTICATED];
    const uint64_t share = max / q->connection_share;

    return atomic_load(&n->limits.held) > q->memory_bytes ||
           (max && (atomic_load(&n->connections) > max ||
                    atomic_load(&n->limits.strangers) > share + q->spare_connections));
}

/* The oldest stranger is closed first.  A login takes only a moment, so a flood pushes out its own
 * connections.  Buffers count twice: one that grew by doubling has left as much with the allocator,
 * which keeps it for a while. */
void wk_limit_hold(struct wk_conn *c)
{
    const size_t login = c->im.uid.n + c->im.device_id.n + wk_blob_slice(c->token).n;
    const size_t n =
        c->counted ? 0 : c->fixed_bytes + 2 * wk_session_buffers(c->session) + c->head.cap + login;
    struct wk_pool *strangers = &wk_conn_per(c)->strangers;

    if (n != c->stranger.bytes)
        limit_set_held(c, n);
    while (strangers->n && limit_crowded(c->node)) {
        struct wk_conn *first = WK_CONTAINER(wk_pool_oldest(strangers), struct wk_conn, stranger);
        const uint64_t held = atomic_load(&c->node->limits.held);
        const uint64_t most = c->node->set.quotas[WK_CLASS_UNAUTHENTICATED].memory_bytes;
        wk_limit_reached(first, held > most ? WK_LIMIT_MEMORY : WK_LIMIT_PLACES);
        wk_conn_why(first, WK_CLOSE_REFUSED);
        wk_session_drop(first->session); /* at once, not at the end of the round */
        wk_conn_destroy(first);
    }
}

/* Visitors that acknowledge nothing would get each message many times on each connection.  So a
 * shard sends them no more again than all of them may send. */
bool wk_limit_resend(struct wk_conn *c, size_t bytes)
{
    struct wk_bucket *resends = &wk_conn_per(c)->resends;

    if (c->quota->shed_first && wk_bucket_overdrawn(resends, c->shard->now_us)) {
        wk_limit_reached(c, WK_LIMIT_VISITORS);
        return false;
    }
    wk_bucket_charge(resends, c->shard->now_us, wk_visitor_cost_us(c->quota, bytes));
    return true;
}

/* Each byte that a visitor sends could cost a write of its own. */
bool wk_limit_pace(struct wk_conn *c)
{
    return wk_bucket_take(&wk_conn_per(c)->paced, c->shard->now_us, c->quota->paced_frames_per_s);
}

/* A SEND goes at once and its sender waits afterwards, so that those who flood take turns.  When
 * many do, the bucket is overdrawn too far, and anybody's SEND is refused. */
static bool limit_charge(struct wk_conn *c, const struct wk_record *r, size_t bytes)
{
    uint64_t rest_us;
    const bool fits = wk_visitor_charge(c->node, c->quota, r, bytes, &rest_us);

    if (!rest_us)
        return fits;
    wk_limit_reached(c, WK_LIMIT_VISITORS);
    const uint64_t until_ms = c->shard->now_ms + rest_us / 1000 + 1;
    if (!c->closed && wk_timer_arm(&c->shard->timers, &c->rest, until_ms) == WKIM_OK) {
        c->paused = true;
        wk_session_pause(c->session, true);
    }
    return fits;
}

void wk_limit_frame(struct wk_conn *c, size_t bytes)
{
    if (c->quota->shed_first)
        (void)limit_charge(c, NULL, bytes);
}

enum im_refusal wk_limit_send(struct wk_conn *c, const struct wk_send *s, wkim_slice payload,
                              enum im_refusal why)
{
    const uint64_t rate = wk_node_limit_of(c->node, c->im.uid, c->node->set.send_rate);

    if (why == IM_PERMITTED && wk_input_refuses(c)) {
        wk_limit_reached(c, WK_LIMIT_OVERLOAD);
        why = IM_REFUSED_OVERLOAD;
    }
    if (why == IM_PERMITTED && rate && !wk_bucket_take(&c->send_rate, c->last_in_us, rate)) {
        wk_limit_reached(c, WK_LIMIT_SEND);
        why = IM_REFUSED_SEND_RATE;
    }
    if (!c->quota->shed_first)
        return why;
    const struct wk_record r = { .from_uid = c->im.uid,
                                 .channel_type = s->channel_type,
                                 .channel_id = s->channel_id,
                                 .client_msg_no = s->client_msg_no,
                                 .stream_no = s->stream_no,
                                 .topic = s->topic,
                                 .payload = payload };
    const size_t bytes = im_copy_bytes(&r);
    if (why == IM_PERMITTED)
        why = wk_visitor_check(c->node, c->quota, &r);
    if (why == IM_REFUSED_VISITORS_MEMORY)
        wk_limit_reached(c, WK_LIMIT_VISITORS);
    if (why != IM_PERMITTED) { /* it takes nothing from its receiver's share */
        wk_limit_frame(c, bytes);
        return why;
    }
    return limit_charge(c, &r, bytes) ? IM_PERMITTED : IM_REFUSED_VISITORS_RATE;
}
