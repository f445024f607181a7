/* Another node: where it is dialled, which connection is the link, what waits for it. */
#include "link/internal.h"
#include <stdio.h>
#include "base/mem.h"
#include "base/metric.h"

#define NODE_SAY_MS 60000u /* until the log names the same reason again */
#define NODE_START_MS 10000u /* in which a missing link is no reason for a warning */
#define NODE_SEEDS_AGAIN_MS 1000u
#define NODE_SEED_BYTES_MAX WK_PEER_WAITING_BYTES_MAX

/* ---- what is told ---------------------------------------------------------------------------- */

static void node_note(struct wk_link_node *n, const struct wk_peer_address *a,
                      const struct wkim_error *why)
{
    struct wk_links *l = n->at->links;

    pthread_mutex_lock(&l->lock);
    const bool was_up = n->status.up;
    if (n->status.up != (n->link != 0)) {
        n->status.up = n->link != 0;
        n->status.since_ms = n->at->shard->now_ms;
        n->status.rtt_us = n->status.waiting = n->status.dropped = 0;
    }
    if (n->link) {
        n->linked_from = *a;
        n->refused_ms = n->garbled_ms = 0;
    }
    n->status.twin_first_ms = n->status.twin_last_ms = 0;
    wk_link_address_text(a, n->status.address);
    if (why && !was_up)
        n->status.dial_failures[(unsigned)-why->code % WK_CLUSTER_ERRORS]++;
    n->status.why = why ? *why : (struct wkim_error){ 0 };
    pthread_mutex_unlock(&l->lock);
}

/* Only by dials of this node: who dials it has proved nothing when the clusters are compared. */
static void node_note_foreign(struct wk_link_node *n, const struct wk_peer_hello *foreign)
{
    struct wk_links *l = n->at->links;

    if (!n->id || (!foreign && !n->foreign))
        return;
    pthread_mutex_lock(&l->lock);
    n->foreign = foreign != NULL;
    pthread_mutex_unlock(&l->lock);
    if (l->events->foreign)
        l->events->foreign(l->user, n->id, foreign);
}

void wk_link_node_measure(struct wk_link_node *n)
{
    struct wk_links *l = n->at->links;

    if (!n->main)
        return;
    pthread_mutex_lock(&l->lock);
    n->status.rtt_us = wk_peer_rtt_us(n->main->peer);
    n->status.waiting = wk_peer_waiting(n->main->peer) + n->seed_bytes;
    n->status.dropped = wk_peer_dropped(n->main->peer);
    pthread_mutex_unlock(&l->lock);
}

static void node_log(const struct wk_link_node *n, const struct wk_peer_address *a,
                     const struct wkim_error *why, const char *event, int level)
{
    const struct wk_log *log = n->at->links->log;
    char address[WK_LINK_ADDRESS_TEXT];

    wk_link_address_text(a, address);
    if (n->id)
        wk_log(log, level, "link", event, "node=%u address=%s reason=\"%s\"", n->id, address,
               why->text);
    else
        wk_log(log, level, "link", event, "seed=%s address=%s reason=\"%s\"", n->names,
               address, why->text);
}

/* The node could not be reached, or went away.  Each kind of reason is in the log once a minute.
 * Nodes never start at the same moment, and they renew their links when they found a cluster.  So
 * at first only a refusal is a warning. */
static void node_explain(struct wk_link_node *n, const struct wk_peer_address *a,
                         const struct wkim_error *why, const char *event)
{
    const uint64_t now_ms = n->at->shard->now_ms, bit = 1ull << (-why->code & 63);
    const bool early = wk_now_ms() < n->at->links->made_ms + NODE_START_MS;
    const bool expected = early && (why->code == WKIM_EIO || why->code == WKIM_ENOMEM);

    node_note(n, a, why);
    wk_count(&n->failures, 1);
    if (now_ms >= n->said_ms + NODE_SAY_MS || (n->said_early && !early)) {
        n->said_ms = now_ms;
        n->said = 0;
        n->said_early = false;
    }
    if (n->said & bit)
        return;
    n->said |= bit;
    n->said_early |= expected;
    node_log(n, a, why, event, expected ? WK_LOG_INFO : WK_LOG_WARN);
}

/* ---- dialling -------------------------------------------------------------------------------- */

/* Strangers from there are treated better. */
static void node_tell_hosts(struct wk_link_node *n)
{
    struct wk_links *l = n->at->links;

    pthread_mutex_lock(&l->lock);
    n->n_hosts = n->dial.n;
    for (uint8_t i = 0; i < n->n_hosts; i++)
        n->hosts[i] = n->dial.known[i].address;
    pthread_mutex_unlock(&l->lock);
}

static void node_resolved(struct wk_link_node *n, const struct wk_peer_address *found,
                          uint32_t n_found)
{
    static const struct wk_peer_address none;
    static const struct wkim_error why = { WKIM_ENOTFOUND, "no name server knows its address" };

    wk_dial_answer(&n->dial, found, n_found, n->at->shard->now_us);
    node_tell_hosts(n);
    if (n->dial.n == 0)
        node_explain(n, &none, &why, "unreachable");
}

static void node_answer(void *user, const struct wk_peer_address *found, uint32_t n)
{
    node_resolved(user, found, n);
    wk_link_node_dial(user);
}

static void node_resolve(struct wk_link_node *n)
{
    struct wk_links *l = n->at->links;
    struct wk_peer_address found[WK_DIAL_ADDRESSES];
    uint32_t n_found = 0;

    pthread_mutex_lock(&l->lock);
    const bool answered = !l->resolver || wk_resolve(l->resolver, n->at->shard, wk_str(n->names),
                                                     found, &n_found, n, node_answer);
    pthread_mutex_unlock(&l->lock);
    if (answered)
        node_resolved(n, found, n_found);
}

static bool node_connect(struct wk_link_node *n)
{
    const struct wk_peer_address to = *wk_dial_address(&n->dial);
    struct wkim_error why = { 0 };

    n->trial = wk_link_conn_dial(n, &to, wk_pair_dial(&n->pair), n->id ? 0 : WK_PEER_SEEKS, &why);
    if (n->trial)
        return true;
    wk_pair_fail(&n->pair);
    wk_dial_fail(&n->dial, n->at->shard->now_us);
    node_explain(n, &to, &why, "unreachable");
    node_note_foreign(n, NULL);
    return false;
}

/* How long the list of its names is; -1: wk_links_peer has not named it. */
static int node_names(struct wk_link_node *n)
{
    struct wk_links *l = n->at->links;

    pthread_mutex_lock(&l->lock);
    const int length = n->names ? (int)strlen(n->names) : -1;
    pthread_mutex_unlock(&l->lock);
    return length;
}

void wk_link_node_dial(struct wk_link_node *n)
{
    struct wk_shard *s = n->at->shard;

    if (n->pair.up || n->pair.dialling || n->found || !atomic_load(&n->at->links->running) ||
        node_names(n) <= 0)
        return;
    for (;;) {
        switch (wk_dial_next(&n->dial, s->now_us, &n->at->rng)) {
        case WK_DIAL_RESOLVE: node_resolve(n); break;
        case WK_DIAL_CONNECT:
            if (node_connect(n))
                return;
            break;
        default: /* without memory for a timer the node has to dial this one */
            (void)wk_timer_arm(&s->timers, &n->timer, n->dial.at_us / 1000 + 1);
            return;
        }
    }
}

void wk_link_node_changed(struct wk_shard *s, struct wk_post *p)
{
    struct wk_link_node *n = WK_CONTAINER(p, struct wk_link_node, change);
    (void)s;

    atomic_store(&n->told, false);
    wk_dial_hurry(&n->dial);
    wk_link_node_dial(n);
}

/* ---- seeds ----------------------------------------------------------------------------------- */

static void node_drop_seeds(struct wk_link_node *n)
{
    struct wk_list *i;

    while ((i = wk_list_pop(&n->seeds))) {
        struct wk_link_parcel *p = WK_CONTAINER(i, struct wk_link_parcel, link);
        wk_blob_unref(p->frame);
        wk_free(p);
    }
    n->seed_bytes = 0;
}

/* Who dialled the link dials the connection of its seeds, too. */
static void node_dial_seeds(struct wk_link_node *n)
{
    struct wkim_error why;

    if (!n->main || !n->main->dials || n->bulk || !atomic_load(&n->at->links->running))
        return;
    n->bulk = wk_link_conn_dial(n, &n->main->address, 0, wk_peer_id(n->main->peer), &why);
    if (!n->bulk)
        (void)wk_timer_arm(&n->at->shard->timers, &n->timer,
                           n->at->shard->now_ms + NODE_SEEDS_AGAIN_MS);
}

static void node_send_seed(struct wk_link_node *n, struct wk_blob *frame_take)
{
    struct wk_link_parcel *p;

    if (n->bulk && n->bulk->opened) {
        wk_link_conn_put(n->bulk, WK_LINK_SEED, frame_take);
        return;
    }
    p = n->seed_bytes <= NODE_SEED_BYTES_MAX ? wk_calloc(1, sizeof(*p)) : NULL;
    if (!p) {
        wk_blob_unref(frame_take);
        wk_link_conn_fail(n->main, WKIM_EBUSY, "no room for seeds that wait for their connection");
        return;
    }
    p->frame = frame_take;
    n->seed_bytes += frame_take->n;
    wk_list_push(&n->seeds, &p->link);
}

static void node_seeds_opened(struct wk_link_node *n)
{
    struct wk_list *i, *tmp;

    WK_LIST_EACH(i, tmp, &n->seeds)
    wk_link_conn_put(n->bulk, WK_LINK_SEED,
                     wk_blob_ref(WK_CONTAINER(i, struct wk_link_parcel, link)->frame));
    node_drop_seeds(n);
}

void wk_link_node_timer(struct wk_timer *t)
{
    struct wk_link_node *n = WK_CONTAINER(t, struct wk_link_node, timer);

    if (n->pair.up)
        node_dial_seeds(n);
    else
        wk_link_node_dial(n);
}

/* ---- the link -------------------------------------------------------------------------------- */

static void node_down(struct wk_link_node *n)
{
    const struct wk_links *l = n->at->links;

    wk_link_conn_end(n->bulk);
    n->bulk = n->main = NULL;
    node_drop_seeds(n);
    if (n->link)
        l->events->link(l->user, n->id, 0);
    n->link = 0;
}

static void node_tell_here(const struct wk_link_node *n)
{
    const struct wk_links *l = n->at->links;
    struct wk_peer_address here;
    struct sockaddr_storage sa;
    socklen_t size = sizeof(sa);
    char text[WK_LINK_ADDRESS_TEXT];

    if (!l->events->here || getsockname(n->main->io.fd, (struct sockaddr *)&sa, &size) != 0 ||
        !wk_link_address_take(&here, (const struct sockaddr *)&sa))
        return;
    wk_link_address_set_port(&here, l->port);
    wk_link_address_text(l->bound.n ? &l->bound : &here, text);
    l->events->here(l->user, text);
}

/* A node ends its links when it gets its cluster's id, so that the ids are compared.  That misses a
 * connection whose hellos were still under way. */
static void node_end_if_hello_is_stale(struct wk_link_node *n)
{
    struct wk_links *l = n->at->links;

    pthread_mutex_lock(&l->lock);
    const bool stale = memcmp(n->main->cluster, l->hello.cluster, sizeof(l->hello.cluster)) != 0;
    pthread_mutex_unlock(&l->lock);
    if (stale)
        wk_link_conn_fail(n->main, WKIM_ENOMEM, "a new link takes its place");
}

static void node_up(struct wk_link_node *n)
{
    const struct wk_links *l = n->at->links;
    char address[WK_LINK_ADDRESS_TEXT];

    n->link = ++n->links ? n->links : ++n->links;
    n->up_us = n->at->shard->now_us;
    n->said_ms = n->said = 0;
    node_note(n, &n->main->address, NULL);
    node_note_foreign(n, NULL);
    wk_link_address_text(&n->main->address, address);
    wk_log(l->log, WK_LOG_INFO, "link", "up", "node=%u address=%s dialled=%d", n->id, address,
           n->main->dials);
    node_tell_here(n);
    l->events->link(l->user, n->id, n->link);
    node_end_if_hello_is_stale(n);
    node_dial_seeds(n);
}

/* Without a token a node is only believed at an address where it would be dialled. */
static bool node_at_home(const struct wk_link_node *n, const struct wk_link_conn *c)
{
    for (uint8_t i = 0; i < n->dial.n; i++) {
        if (wk_link_address_same_host(&n->dial.known[i].address, &c->address))
            return true;
    }
    return c->dials;
}

static void node_refuse_source(const struct wk_link_node *n, const struct wk_link_conn *c)
{
    char host[WK_LINK_ADDRESS_TEXT], text[256];

    if (n->dial.n == 0) {
        wk_peer_refuse(c->peer, WK_PEER_STRANGER);
        return;
    }
    wk_link_address_text(&c->address, host);
    snprintf(text, sizeof(text),
             "node %u connects from source address %.*s, not from its listed address: correct its "
             "cluster.addr, or set the same cluster.joinToken on all nodes",
             n->id, (int)(strrchr(host, ':') - host), host);
    wk_peer_refuse_data(c->peer, text);
}

/* A copy of a node's data has its name, too, but a start of its own. */
static bool node_is_another(const struct wk_link_node *n, const struct wk_peer_hello *h)
{
    struct wk_peer_hello linked;

    if (!n->main)
        return false;
    wk_peer_theirs(n->main->peer, &linked);
    return memcmp(linked.uuid, h->uuid, sizeof(linked.uuid)) != 0 || linked.boot != h->boot;
}

static void node_refuse_twin(struct wk_link_node *n, const struct wk_link_conn *c)
{
    pthread_mutex_lock(&n->at->links->lock);
    n->status.twin_last_ms = n->at->shard->now_ms;
    if (!n->status.twin_first_ms)
        n->status.twin_first_ms = n->status.twin_last_ms;
    wk_link_address_text(&c->address, n->status.twin_address);
    pthread_mutex_unlock(&n->at->links->lock);
    wk_peer_refuse(c->peer, WK_PEER_TWICE);
}

/* False: the connection is refused. */
static bool node_meets(struct wk_link_node *n, const struct wk_link_conn *c,
                       const struct wk_peer_hello *h)
{
    const struct wk_links *l = n->at->links;
    const bool proved = !c->dials || c->opened;
    struct wkim_error why;
    int rc = WKIM_OK;

    if (!h->token && !node_at_home(n, c))
        node_refuse_source(n, c);
    else if (node_is_another(n, h) && l->events->meet &&
             l->events->meet(l->user, h, false, &why) == WKIM_ECORRUPT)
        wk_peer_refuse_outdated(c->peer, why.text); /* or it would go on serving its old data */
    else if (node_is_another(n, h))
        node_refuse_twin(n, c);
    else if (l->events->meet && (rc = l->events->meet(l->user, h, proved, &why)) == WKIM_ECORRUPT)
        wk_peer_refuse_outdated(c->peer, why.text);
    else if (rc != WKIM_OK)
        wk_peer_refuse_data(c->peer, why.text);
    else if (!l->events->meet && node_names(n) < 0)
        wk_peer_refuse(c->peer, WK_PEER_STRANGER);
    else
        return true;
    return false;
}

/* The other side dials.  A dial that counts takes the place of all there was. */
static void node_take(struct wk_link_node *n, struct wk_link_conn *c, const struct wk_peer_hello *h)
{
    uint64_t voids = 0;

    if (h->joins) {
        if (!n->main || n->bulk || wk_peer_id(n->main->peer) != h->joins) {
            wk_peer_refuse(c->peer, WK_PEER_SPARE);
            return;
        }
        n->bulk = c;
        c->joins = h->joins;
    } else {
        if (!wk_pair_take(&n->pair, h->boot, h->dial, &voids)) {
            wk_peer_refuse(c->peer, WK_PEER_SPARE);
            return;
        }
        wk_link_conn_end(n->trial);
        wk_link_conn_end(n->main);
        n->trial = NULL;
        node_down(n);
        n->main = c;
    }
    c->node = n;
    wk_peer_accept(c->peer, voids);
}

/* ---- seek.c: who is there? ------------------------------------------------------------------- */

static void node_note_found(struct wk_link_node *n, uint16_t found, bool foreign)
{
    struct wk_links *l = n->at->links;

    pthread_mutex_lock(&l->lock);
    n->found = found;
    n->foreign = foreign;
    pthread_mutex_unlock(&l->lock);
}

static void node_seek_proved(struct wk_link_node *n, struct wk_link_conn *c)
{
    const struct wk_links *l = n->at->links;
    struct wk_peer_hello h;

    wk_peer_theirs(c->peer, &h);
    if (h.node >= WK_NODES_MAX) {
        wk_peer_close(c->peer, WKIM_EPROTO, "the node there has an invalid id");
        return;
    }
    node_note_found(n, h.node, false); /* links_peer of the event finds it */
    if (l->events->found(l->user, n->names, &h)) {
        wk_peer_close(c->peer, WKIM_ESTOPPED, "it is known which node is there");
        return;
    }
    node_note_found(n, 0, false);
    wk_peer_close(c->peer, WKIM_EAGAIN, "the node there belongs to no cluster yet");
}

/* Returns whether it is not dialled any more.  One of several addresses of a name may be this
 * node's own. */
static bool node_seek_ended(struct wk_link_node *n, const struct wk_link_conn *c)
{
    const struct wk_links *l = n->at->links;
    const enum wk_peer_refusal why = c->peer ? wk_peer_refusal(c->peer) : WK_PEER_FINE;

    if (n->found)
        return true;
    node_note_found(n, why == WK_PEER_SELF && n->dial.n < 2 ? l->id : 0, why == WK_PEER_CLUSTER);
    return n->found;
}

/* ---- what happens ---------------------------------------------------------------------------- */

void wk_link_node_asked(struct wk_link_node *n, struct wk_link_conn *c)
{
    struct wk_peer_hello h;

    wk_peer_theirs(c->peer, &h);
    if (n->id && !node_meets(n, c, &h))
        return;
    if (c->dials) {
        if (!c->joins)
            wk_pair_prove(&n->pair);
        wk_peer_accept(c->peer, 0);
    } else {
        node_take(n, c, &h);
    }
}

void wk_link_node_opened(struct wk_link_conn *c)
{
    struct wk_link_node *n = c->node;
    struct wk_peer_hello h;

    if (!n->id) {
        node_seek_proved(n, c);
        return;
    }
    if (c == n->bulk) {
        node_seeds_opened(n);
        return;
    }
    if (c->dials) {
        wk_peer_theirs(c->peer, &h);
        if (!node_meets(n, c, &h))
            return;
        wk_pair_open(&n->pair, h.boot, wk_peer_voids(c->peer));
        wk_dial_work(&n->dial);
        n->trial = NULL;
        n->main = c;
    }
    node_up(n);
}

/* Where the node is reached.  A link that it has dialled comes from a port that nobody listens on,
 * so then this is one of its listed addresses, or none. */
static struct wk_peer_address node_address_of(const struct wk_link_node *n,
                                              const struct wk_link_conn *c)
{
    if (c->dials)
        return c->address;
    for (uint8_t i = 0; i < n->dial.n; i++) {
        if (wk_link_address_same_host(&n->dial.known[i].address, &c->address))
            return n->dial.known[i].address;
    }
    return n->dial.n ? n->dial.known[0].address : (struct wk_peer_address){ 0 };
}

static void node_link_ended(struct wk_link_node *n, const struct wk_link_conn *c)
{
    const uint64_t now_us = n->at->shard->now_us;
    const struct wk_peer_address address = node_address_of(n, c);

    wk_pair_down(&n->pair);
    n->tries_previous = false;
    node_down(n);
    wk_dial_down(&n->dial, now_us - n->up_us, now_us, &n->at->rng);
    node_explain(n, &address, wk_link_conn_why(c), "down");
}

static bool node_is_foreign(const struct wk_link_node *n, const struct wk_link_conn *c,
                            struct wk_peer_hello *h)
{
    if (!c->peer || wk_peer_refusal(c->peer) != WK_PEER_CLUSTER)
        return false;
    wk_peer_theirs(c->peer, h);
    return h->node == n->id;
}

static void node_trial_ended(struct wk_link_node *n, const struct wk_link_conn *c)
{
    const uint64_t now_us = n->at->shard->now_us;
    struct wk_peer_hello h;

    n->trial = NULL;
    wk_pair_fail(&n->pair);
    if (!n->id && node_seek_ended(n, c))
        return;
    node_note_foreign(n, node_is_foreign(n, c, &h) ? &h : NULL);
    if (c->peer && wk_peer_refusal(c->peer) == WK_PEER_SPARE) {
        wk_dial_down(&n->dial, 0, now_us, &n->at->rng); /* the other side is about to open one */
        return;
    }
    wk_dial_fail(&n->dial, now_us);
    node_explain(n, &c->address, wk_link_conn_why(c), "unreachable");
}

void wk_link_node_ended(struct wk_link_conn *c)
{
    struct wk_link_node *n = c->node;

    if (c->dials && c->peer && wk_peer_refusal(c->peer) == WK_PEER_TOKEN) {
        struct wk_peer_hello theirs;

        wk_peer_theirs(c->peer, &theirs);
        n->lacks_token = !theirs.token;
        n->tries_previous = !n->tries_previous;
    }
    if (c == n->bulk) {
        n->bulk = NULL;
        if (c->opened) /* what was on its way is lost */
            wk_link_conn_fail(n->main, wk_link_conn_why(c)->code, wk_link_conn_why(c)->text);
        else
            (void)wk_timer_arm(&n->at->shard->timers, &n->timer,
                               n->at->shard->now_ms + NODE_SEEDS_AGAIN_MS);
        return;
    }
    if (c == n->main)
        node_link_ended(n, c);
    else
        node_trial_ended(n, c);
    wk_link_node_dial(n);
}

void wk_link_node_send(struct wk_link_node *n, uint32_t link, unsigned class,
                       struct wk_blob *frame_take)
{
    if (!n->link || n->link != link)
        wk_blob_unref(frame_take);
    else if (class == WK_LINK_SEED)
        node_send_seed(n, frame_take);
    else
        wk_link_conn_put(n->main, class, frame_take);
}

void wk_link_node_lost(struct wk_link_node *n, uint32_t link)
{
    if (n->link && n->link == link)
        wk_link_conn_fail(n->main, WKIM_ENOMEM, "a new link takes its place");
}

void wk_link_node_end(struct wk_link_node *n)
{
    wk_timer_disarm(&n->at->shard->timers, &n->timer);
    wk_link_conn_end(n->trial);
    wk_link_conn_end(n->main);
    n->trial = NULL;
    node_down(n);
}

void wk_link_node_free(struct wk_link_node *n)
{
    wk_timer_disarm(&n->at->shard->timers, &n->timer);
    node_drop_seeds(n);
    wk_free(n->names);
    wk_free(n);
}
