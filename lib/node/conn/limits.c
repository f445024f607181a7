/* Limits against abuse that an operator may set: new connections per second, connections per
 * address, SENDs per second of a connection and of all visitors.  A limit that is not set costs one
 * comparison. */
#include "node/conn/conn.h"
#include "base/hash.h"

#define STRANGERS_ALWAYS 16
#define STRANGERS_SHARE 8 /* of the places; all shares: lib/listen/README */
#define VISITORS_SHARE 4
#define SLOT_VISITORS_MAX 16384
#define VISITORS_BURST_US 1000000 /* so much of their budget may be spent at once */
#define VISITORS_WAIT_US 1000000  /* and so much more by those who then wait for it */
#define VISITORS_PACED_PER_S 1000 /* of a shard */

/* Connections of one address; shared by all shards. */
struct wk_address {
    struct wk_map_entry entry;
    uint64_t connections;
    size_t n;
    uint8_t text[];
};

static const char *const scopes[WK_LIMIT_SCOPES] = { "connect", "ip", "user", "send", "memory",
                                                    "places", "clients", "visitors" };

int wk_limits_init(struct wk_limits *l)
{
    uint64_t seed;

    if (wk_random_bytes(&seed, sizeof(seed)) != WKIM_OK)
        return WKIM_EIO;
    pthread_mutex_init(&l->lock, NULL);
    wk_map_init(&l->addresses, seed);
    l->made = true;
    return WKIM_OK;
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

/* Whether one more event is allowed.  `per_s` are allowed per second, and as many at once. */
static bool limit_fits(uint64_t *due_us, uint64_t now_us, uint64_t per_s)
{
    uint64_t at = *due_us > now_us ? *due_us : now_us;

    if (per_s == 0) /* the limit was lifted a moment ago */
        return true;
    if (at - now_us + 1000000 / per_s > 1000000)
        return false;
    *due_us = at + 1000000 / per_s;
    return true;
}

static bool limit_connect_fits(struct wkim_node *n)
{
    pthread_mutex_lock(&n->limits.lock);
    bool ok = limit_fits(&n->limits.connect_due_us, wk_clock_now_us(n->clock), n->set.connect_rate);
    pthread_mutex_unlock(&n->limits.lock);
    return ok;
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

bool wk_limit_enter(struct wk_conn *c)
{
    const struct wk_node_settings *set = &c->node->set;
    wkim_slice address = limit_address_of(c->remote);

    if (set->connect_rate && !limit_connect_fits(c->node)) {
        wk_limit_reached(c, WK_LIMIT_CONNECT);
        return false;
    }
    if (!set->per_address_max || address.n == 0 ||
        limit_address_enter(c->node, address, &c->address))
        return true;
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
    if (n && !c->held) {
        wk_list_push(&wk_conn_per(c)->strangers, &c->stranger);
        atomic_fetch_add(&c->node->limits.strangers, 1);
    } else if (!n) {
        wk_list_remove(&c->stranger);
        atomic_fetch_sub(&c->node->limits.strangers, 1);
    }
    atomic_fetch_add(&c->node->limits.held, (uint64_t)n - c->held);
    c->held = (uint32_t)n;
}

void wk_limit_release(struct wk_conn *c)
{
    if (c->held)
        limit_set_held(c, 0);
}

bool wk_limit_full(struct wkim_node *n)
{
    return n->set.connections_max && atomic_load(&n->connections) >= n->set.connections_max &&
           atomic_load(&n->limits.strangers) == 0;
}

void wk_limit_count_visitor(struct wk_conn *c, int more)
{
    struct wk_limits *l = &c->node->limits;

    atomic_fetch_add(&l->visitors, (uint64_t)more);
    atomic_fetch_add(&l->slot_visitors[c->target_slot], (uint32_t)more);
}

/* Anybody can make visitors, and they stay: most places are kept from them.  They choose their
 * slot, too, whose clients a node must be able to name in one answer (im/owner/serve.c).  Those
 * that log in at this moment are strangers still. */
bool wk_limit_visitor_has_place(struct wk_conn *c, wkim_slice uid)
{
    const uint64_t max = c->node->set.connections_max;
    struct wk_limits *l = &c->node->limits;

    if (!im_is_visitor(c->node->im, uid))
        return true;
    const uint32_t slot = wk_cluster_slot_of(c->node->cluster, uid);
    if ((!max || atomic_load(&l->visitors) * VISITORS_SHARE < max) &&
        atomic_load(&l->slot_visitors[slot]) < SLOT_VISITORS_MAX)
        return true;
    wk_limit_reached(c, WK_LIMIT_VISITORS);
    return false;
}

/* Logged-in clients may have all places, strangers their share and a few more. */
static bool limit_crowded(struct wkim_node *n)
{
    const uint64_t max = n->set.connections_max;

    return atomic_load(&n->limits.held) > n->set.login_memory ||
           (max && (atomic_load(&n->connections) > max ||
                    atomic_load(&n->limits.strangers) > max / STRANGERS_SHARE + STRANGERS_ALWAYS));
}

/* The oldest stranger is closed first.  A login takes only a moment, so a flood pushes out its own
 * connections.  Buffers count twice: one that grew by doubling has left as much with the allocator,
 * which keeps it for a while. */
void wk_limit_hold(struct wk_conn *c)
{
    const size_t login = c->im.uid.n + c->im.device_id.n + wk_blob_slice(c->token).n;
    const size_t n =
        c->counted ? 0 : c->fixed_bytes + 2 * wk_session_buffers(c->session) + c->head.cap + login;
    const struct wk_list *strangers = &wk_conn_per(c)->strangers;

    if (n != c->held)
        limit_set_held(c, n);
    while (!wk_list_empty(strangers) && limit_crowded(c->node)) {
        struct wk_conn *first = WK_CONTAINER(strangers->next, struct wk_conn, stranger);
        wk_limit_reached(first, atomic_load(&c->node->limits.held) > c->node->set.login_memory
                                    ? WK_LIMIT_MEMORY
                                    : WK_LIMIT_PLACES);
        wk_conn_why(first, WK_CLOSE_REFUSED);
        wk_session_drop(first->session); /* at once, not at the end of the round */
        wk_conn_destroy(first);
    }
}

bool wk_limit_send(struct wk_conn *c)
{
    if (limit_fits(&c->send_due_us, c->last_in_us, c->node->set.send_rate))
        return true;
    wk_limit_reached(c, WK_LIMIT_SEND);
    return false;
}

/* The time that the budget needs for a SEND. */
static uint64_t limit_visitor_cost_us(const struct wk_node_settings *set, uint64_t bytes)
{
    const uint64_t one = set->visitor_sends ? 1000000 / set->visitor_sends : 0;
    const uint64_t all = set->visitor_bytes ? bytes * 1000000 / set->visitor_bytes : 0;

    return one > all ? one : all;
}

static uint64_t limit_later(uint64_t a_us, uint64_t b_us)
{
    return a_us > b_us ? a_us : b_us;
}

/* Visitors that acknowledge nothing would get each message many times on each connection.  So a
 * shard sends them no more again than all of them may send. */
bool wk_limit_resend(struct wk_conn *c, size_t bytes)
{
    uint64_t *due_us = &wk_conn_per(c)->resends_due_us;
    const uint64_t now_us = c->shard->now_us, at = limit_later(*due_us, now_us);

    if (at - now_us > VISITORS_BURST_US) {
        wk_limit_reached(c, WK_LIMIT_VISITORS);
        return false;
    }
    *due_us = at + limit_visitor_cost_us(&c->node->set, bytes);
    return true;
}

/* Each byte that a visitor sends could cost a write of its own. */
bool wk_limit_pace(struct wk_conn *c)
{
    return limit_fits(&wk_conn_per(c)->paced_due_us, c->shard->now_us, VISITORS_PACED_PER_S);
}

/* A SEND goes at once and its sender waits afterwards, so that those who flood take turns.  When
 * many do, the budget is spent too far ahead, and anybody's SEND is refused. */
bool wk_limit_visitor(struct wk_conn *c, wkim_slice to, size_t bytes, uint64_t *rest_ms)
{
    struct wk_limits *l = &c->node->limits;
    const uint64_t now_us = wk_clock_now_us(c->node->clock);
    const uint64_t cost_us = limit_visitor_cost_us(&c->node->set, bytes);
    const uint64_t share_us = to.n ? im_visitor_share_us(c->node->im, bytes) : 0;
    uint64_t nobody_us = 0, *to_us = &nobody_us;

    if (to.n)
        to_us = &l->receivers_due_us[wk_hash64(to.p, to.n, l->addresses.seed) % WK_LIMIT_RECEIVERS];
    pthread_mutex_lock(&l->lock);
    const bool fits =
        limit_later(l->visitors_due_us, *to_us) <= now_us + VISITORS_BURST_US + VISITORS_WAIT_US;
    if (fits) {
        l->visitors_due_us = limit_later(l->visitors_due_us, now_us) + cost_us;
        *to_us = limit_later(*to_us, now_us) + share_us;
    }
    const uint64_t ahead_us = limit_later(limit_later(l->visitors_due_us, *to_us), now_us) - now_us;
    pthread_mutex_unlock(&l->lock);
    *rest_ms = ahead_us > VISITORS_BURST_US ? (ahead_us - VISITORS_BURST_US) / 1000 + 1 : 0;
    if (*rest_ms)
        wk_limit_reached(c, WK_LIMIT_VISITORS);
    return fits;
}
