/* Collects the hits of a search from the nodes.  Each slot is asked of its leader and then of its
 * other replicas, until one has a current index.  Otherwise an index that is behind has to do, and
 * the result is partial. */
#include "fulltext/internal.h"

#include "fulltext/wire.h"
#include "node/node.h"

#define ANSWER_MS (FT_PART_MS + 300)
#define ATTEMPTS_MS 3000 /* then no further replica is tried */
#define CANDIDATES_MAX (WK_MEMBERS_REPLICAS_MAX + 1)

struct route {
    uint16_t candidates[CANDIDATES_MAX];
    uint8_t n_candidates, tried;
    uint16_t node, fallback; /* the one being asked; the first one that was behind */
    bool open, asked, has_fallback;
};

struct gather {
    struct ft_query *query;
    struct route *routes; /* by slot */
    struct wk_buf request;
    uint16_t nodes[WK_NODES_MAX]; /* of this attempt */
    size_t n_nodes;
    bool silent[WK_NODES_MAX]; /* it was asked and has given no result */
    bool anyway, answered;
    int failure; /* the last one of a node */
};

static void gather_open(struct gather *g, uint32_t slot)
{
    struct wk_fulltext *f = g->query->owner;
    struct route *r = &g->routes[slot];

    if (r->open)
        return;
    *r = (struct route){ { (uint16_t)f->node->set.node_id }, .n_candidates = 1, .open = true };
    if (!ft_is_partitioned(f))
        return;
    r->candidates[0] = wk_cluster_leader(f->node->cluster, slot);
    pthread_mutex_lock(&f->lock);
    const struct wk_members_place place = f->slots[slot].place;
    pthread_mutex_unlock(&f->lock);
    for (size_t i = 0; i < place.n_wanted; i++)
        if (place.wanted[i] != r->candidates[0])
            r->candidates[r->n_candidates++] = place.wanted[i];
}

static bool gather_choose(const struct gather *g, struct route *r)
{
    while (!g->anyway && r->tried < r->n_candidates) {
        r->node = r->candidates[r->tried++];
        if (!g->silent[r->node] && ft_reaches(g->query->owner, r->node))
            return true;
    }
    r->node = r->fallback;
    return g->anyway && r->has_fallback && !g->silent[r->node];
}

static bool gather_asks(const struct gather *g, uint32_t slot, uint16_t node)
{
    return g->routes[slot].asked && g->routes[slot].node == node;
}

static int gather_send(void *user, size_t i, wkim_queue *queue)
{
    struct gather *g = user;
    const struct ft_query *q = g->query;
    const uint16_t node = g->nodes[i];
    struct wk_buf states = WK_BUF_INIT, channels = WK_BUF_INIT, out = WK_BUF_INIT;

    for (uint32_t slot = 0; slot < q->owner->n_slots; slot++)
        wk_buf_u8(&states, gather_asks(g, slot, node) ? FT_BEHIND : FT_UNASKED);
    for (size_t k = 0; k < q->n_channels; k++)
        if (gather_asks(g, q->channels[k].slot, node))
            im_channel_key_encode(&channels, q->channels[k].type, q->channels[k].id);
    ft_part_encode(&out, &(struct ft_part){ .states = wk_buf_slice(&states),
                                            .anyway = g->anyway,
                                            .fields = q->owner->fields_digest,
                                            .request = wk_buf_slice(&g->request),
                                            .channels = wk_buf_slice(&channels) });
    const int rc = states.oom || channels.oom || out.oom
                       ? WKIM_ENOMEM
                       : wk_node_relay_send(q->owner->node, WK_RELAY_SEARCH, node,
                                            wk_buf_slice(&out), queue, i);
    g->silent[node] = true;
    wk_buf_fini(&states);
    wk_buf_fini(&channels);
    wk_buf_fini(&out);
    return rc;
}

/* Returns their number.  A channel is NULL if its slot will be asked again. */
static size_t gather_channels(struct gather *g, const struct ft_found *found,
                              struct ft_channel **out, int *rc)
{
    struct ft_query *q = g->query;
    size_t n = 0;

    for (struct wk_cursor in = wk_cursor(found->channels);
         wk_cursor_left(&in) && !in.bad && n < FT_HITS_MAX; n++) {
        const uint8_t type = wk_cursor_u8(&in);
        struct ft_channel c = ft_channel_of(q->owner, wk_cursor_str(&in), type);

        out[n] = NULL;
        if (!g->anyway && found->states.p[c.slot] != FT_CURRENT)
            continue;
        out[n] = ft_channel_find(q, c.key);
        if (out[n] || (q->uid.n && !ft_channel_find(q, ft_parent_key(&c))))
            continue;
        c.id.p = wk_arena_dup(&q->arena, c.id.p, c.id.n);
        out[n] = wk_arena_dup(&q->arena, &c, sizeof(c));
        if (!c.id.p || !out[n])
            *rc = WKIM_ENOMEM;
    }
    return n;
}

static int gather_merge(struct gather *g, const struct ft_found *found)
{
    struct ft_query *q = g->query;
    struct ft_channel **channels = (struct ft_channel **)wk_malloc(FT_HITS_MAX * sizeof(void *));
    struct ft_hit *merged = wk_malloc(FT_HITS_MAX * sizeof(*merged));
    int rc = channels && merged ? WKIM_OK : WKIM_ENOMEM;
    const size_t n_channels = rc == WKIM_OK ? gather_channels(g, found, channels, &rc) : 0;
    struct wk_cursor in = wk_cursor(found->hits);
    size_t n = 0, old = 0;

    for (struct ft_found_hit h; rc == WKIM_OK && ft_found_hit_next(&h, &in);) {
        const struct ft_hit hit = { h.channel < n_channels ? channels[h.channel] : NULL, h.seq,
                                    h.time_ms, (int64_t)h.digest };

        if (!hit.channel)
            continue;
        while (n < FT_HITS_MAX && old < q->n_hits && ft_is_older(&hit, &q->hits[old]))
            merged[n++] = q->hits[old++];
        if (n == FT_HITS_MAX)
            break;
        merged[n++] = hit;
    }
    while (rc == WKIM_OK && n < FT_HITS_MAX && old < q->n_hits)
        merged[n++] = q->hits[old++];
    wk_free((void *)channels);
    wk_free(q->hits);
    q->hits = merged;
    q->n_hits = n;
    return rc;
}

static int gather_on_reply(void *user, size_t i, const wkim_reply *reply)
{
    struct gather *g = user;
    const uint32_t n_slots = g->query->owner->n_slots;
    const uint16_t node = g->nodes[i];
    int rc = wkim_reply_code(reply);
    struct ft_found found;

    if (rc == WKIM_OK &&
        (ft_found_decode(&found, wkim_reply_json(reply)) != WKIM_OK || found.states.n != n_slots))
        rc = WKIM_EPROTO;
    if (rc != WKIM_OK) {
        g->failure = rc;
        return rc == WKIM_ETIMEOUT ? rc : WKIM_OK; /* another replica would take as long */
    }
    g->silent[node] = false;
    g->answered = true;
    for (uint32_t slot = 0; slot < n_slots; slot++) {
        struct route *r = &g->routes[slot];

        if (!gather_asks(g, slot, node))
            continue;
        r->open = found.states.p[slot] != FT_CURRENT;
        r->fallback = r->has_fallback ? r->fallback : node;
        r->has_fallback = true;
    }
    return gather_merge(g, &found);
}

static int gather_attempt(struct gather *g)
{
    const struct wk_fulltext *f = g->query->owner;
    bool listed[WK_NODES_MAX] = { false };

    g->n_nodes = 0;
    for (struct route *r = g->routes; r < g->routes + f->n_slots; r++) {
        r->asked = r->open && gather_choose(g, r);
        if (r->asked && !listed[r->node]) {
            listed[r->node] = true;
            g->nodes[g->n_nodes++] = r->node;
        }
    }
    if (!g->n_nodes)
        return WKIM_OK;
    const int rc =
        ft_calls(f, g->n_nodes, gather_send, gather_on_reply, g, wk_now_ms() + ANSWER_MS);
    if (g->failure == WKIM_ETIMEOUT)
        return wk_refuse(WKIM_ETIMEOUT, "the search took more than %d ms: narrow it", FT_PART_MS);
    return rc == WKIM_ETIMEOUT ? WKIM_OK : rc;
}

int ft_gather(struct ft_query *q)
{
    const uint32_t n_slots = q->owner->n_slots;
    const uint64_t until_ms = wk_now_ms() + ATTEMPTS_MS;
    struct gather g = { q, wk_calloc(n_slots, sizeof(struct route)), .failure = WKIM_EAGAIN };

    wk_json_dump(&g.request, q->request, 0);
    int rc = g.routes && !g.request.oom ? WKIM_OK : WKIM_ENOMEM;
    for (size_t i = 0; rc == WKIM_OK && i < (q->everywhere ? n_slots : q->n_channels); i++)
        gather_open(&g, q->everywhere ? (uint32_t)i : q->channels[i].slot);
    for (bool last = false; rc == WKIM_OK && !last;) {
        last = g.anyway;
        rc = gather_attempt(&g);
        g.anyway = !g.n_nodes || wk_now_ms() >= until_ms;
    }
    for (uint32_t i = 0; rc == WKIM_OK && i < n_slots; i++)
        q->partial |= g.routes[i].open;
    wk_free(g.routes);
    wk_buf_fini(&g.request);
    if (rc != WKIM_OK || g.answered)
        return rc;
    return wk_refuse(WKIM_EIO, "no search index of these channels is available: %s",
                     g.failure == WKIM_ECONFIG    ? "search.fields differs between the nodes"
                     : g.failure == WKIM_ESTOPPED ? "their nodes are starting, or lack search.on"
                                                  : wkim_strerror(g.failure));
}
