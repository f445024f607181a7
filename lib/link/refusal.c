/* Tells a node that refuses from one that is silent.
 *
 * Both have no link, but the first one runs, so its data must not be given up.  Every connection
 * that ends before it has opened is therefore examined, whichever side has dialled or refused:
 *
 *   - After a hello, the owner of the links says which node it came from.
 *   - A certificate that is rejected stands for the node that was dialled.
 *   - With TLS on one side only, the other side just hangs up.  So does a proxy whose node is gone,
 *     so that counts only if the same host also dials this node and is not understood.
 *
 * A refusal stands until a link opens, or for REFUSAL_MS, so that it outlasts a restart of that
 * node.  Nothing here is proved, so a refusal may only keep something from happening. */
#include "link/internal.h"

#include "link/tls.h"

#define REFUSAL_MS 20000U /* four times the longest pause between dials */

static bool refusal_is_recent(uint64_t at_ms)
{
    return at_ms && wk_now_ms() < at_ms + REFUSAL_MS;
}

struct wk_link_refusal wk_link_refusal_of(const struct wk_link_node *n)
{
    struct wk_link_refusal out = n->status.refusal;

    out.stands = refusal_is_recent(n->refused_ms);
    return out;
}

/* What is refused while a link is open is a second process, or a dial that came too late.  Without
 * words in *why, those of the refusal that stands are kept. */
static void refusal_keep(struct wk_link_node *n, const struct wk_link_conn *c, bool is_empty,
                         const struct wkim_error *why)
{
    static const struct wkim_error wordless = { WKIM_EDENIED,
                                                "its own `wkim-server status` says why" };
    struct wk_links *l = c->at->links;

    pthread_mutex_lock(&l->lock);
    if (!n->status.up && (why->code != WKIM_OK || !refusal_is_recent(n->refused_ms))) {
        n->status.refusal =
            (struct wk_link_refusal){ .is_empty = is_empty, .why = why->code ? *why : wordless };
        wk_link_address_text(&c->address, n->status.refusal.address);
    }
    if (!n->status.up)
        n->refused_ms = wk_now_ms();
    pthread_mutex_unlock(&l->lock);
}

static void refusal_after_hello(const struct wk_link_conn *c, const struct wk_peer_hello *h)
{
    static const uint8_t no_cluster[sizeof(h->cluster)];
    struct wk_links *l = c->at->links;
    const enum wk_peer_refusal kind = wk_peer_refusal(c->peer);
    const bool is_empty =
        kind != WK_PEER_VERSION && memcmp(h->cluster, no_cluster, sizeof(no_cluster)) == 0;
    struct wkim_error why = *wk_peer_why(c->peer);
    uint16_t id = c->dials ? c->node->id : 0;

    if (kind == WK_PEER_FINE || kind == WK_PEER_SPARE || kind == WK_PEER_SELF)
        return;
    if (c->dials && !id) { /* an address that is sought */
        refusal_keep(c->node, c, is_empty, &why);
        return;
    }
    if (l->events->refusal)
        id = l->events->refusal(l->user, id, h, &why);
    struct wk_link_node *n = id && id < WK_NODES_MAX ? atomic_load(&l->nodes[id]) : NULL;

    /* Anybody can dial, so the words of a refusal are kept only from this node's own dials. */
    if (!c->dials && (kind == WK_PEER_DATA || kind == WK_PEER_OUTDATED))
        why = (struct wkim_error){ 0 };
    if (n)
        refusal_keep(n, c, is_empty, &why);
}

static void refusal_of_dial(const struct wk_link_conn *c)
{
    struct wk_links *l = c->at->links;
    const struct wkim_error *end = wk_peer_why(c->peer);
    struct wkim_error why;

    pthread_mutex_lock(&l->lock);
    const bool is_garbled = refusal_is_recent(c->node->garbled_ms);
    pthread_mutex_unlock(&l->lock);

    if (c->tls && wk_link_tls_is_rejected(c->tls))
        (void)wk_fail(&why, end->code, "a certificate of cluster.tls is rejected (%.180s)",
                      end->text);
    else if (is_garbled && (end->code == WKIM_EIO || end->code == WKIM_EPROTO))
        (void)wk_fail(&why, end->code,
                      "cluster.tls differs: set it on all nodes, with certificates of one "
                      "authority, or on none");
    else
        return;
    refusal_keep(c->node, c, false, &why);
}

/* It is not known who has dialled.  The nodes of that host are dialled at once, which shows it. */
static void refusal_of_stranger(const struct wk_link_conn *c)
{
    struct wk_links *l = c->at->links;
    const int code = wk_peer_why(c->peer)->code;

    if (code != WKIM_EPROTO && code != WKIM_EDENIED)
        return;
    pthread_mutex_lock(&l->lock);
    for (uint16_t id = 1; c->expected && id < WK_NODES_MAX; id++) {
        struct wk_link_node *n = atomic_load(&l->nodes[id]);

        if (!n || n->status.up || !wk_link_node_is_from(n, &c->address))
            continue;
        if (!refusal_is_recent(n->garbled_ms) && !atomic_exchange(&n->told, true))
            wk_shard_post(n->at->shard, &n->change);
        n->garbled_ms = wk_now_ms();
    }
    pthread_mutex_unlock(&l->lock);
}

void wk_link_refusal_note(struct wk_link_conn *c)
{
    struct wk_peer_hello h;

    if (!c->peer || (c->opened && c->node && c == c->node->main) ||
        (c->joins && c->joins != WK_PEER_SEEKS))
        return;
    wk_peer_theirs(c->peer, &h);
    if (h.version_max)
        refusal_after_hello(c, &h);
    else if (c->dials)
        refusal_of_dial(c);
    else
        refusal_of_stranger(c);
}
