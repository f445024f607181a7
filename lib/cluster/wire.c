#include "cluster/wire.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "cluster/clocks.h"
#include "cluster/force.h"
#include "cluster/path.h"
#include "cluster/remote.h"
#include "cluster/seed.h"
#include "cluster/tunnel.h"

#define ITEM_HEAD_BYTES 9u

/* Frames that a shard is filling for one node. */
struct outbox {
    struct wk_buf frame[WK_LINK_CLASSES];
    struct outbox *next_full; /* of those with something to send */
    uint16_t node;
    bool full;
};

struct wire_shard {
    struct wk_deferred flush;
    struct wk_post news;      /* links came or went */
    _Atomic bool told;        /* news is on its way */
    uint32_t links[WK_NODES_MAX];    /* as this shard knows them */
    struct wk_wire *wire;
    struct outbox *to[WK_NODES_MAX]; /* NULL: never spoken to */
    struct outbox *full;
    /* The item under way. */
    struct outbox *open;
    enum wk_link_class class;
    size_t head;
    struct wk_buf lost; /* takes the bytes of an item that cannot be kept */
};

struct wk_wire {
    struct wk_cluster *cluster;
    const struct wk_transport *transport; /* of the tunnels */
    wk_wire_taker takers[WK_WIRE_KINDS];
    wk_wire_watcher watcher;
    struct wk_wire_events told;
    _Atomic uint32_t links[WK_NODES_MAX]; /* their numbers; 0: there is none */
    _Atomic uint64_t lost_ms[WK_NODES_MAX], made_ms[WK_NODES_MAX];
    _Atomic uint8_t standing[WK_NODES_MAX]; /* enum wk_standing */
    uint32_t n_shards;
    struct wire_shard per[];
};

/* ---- out ------------------------------------------------------------------------------------- */

static void wire_send(struct wire_shard *p, struct outbox *o, unsigned class)
{
    const struct wk_transport *t = p->wire->transport;
    const uint32_t link = p->links[o->node];
    struct wk_buf *b = &o->frame[class];
    struct wk_blob *frame = b->oom || !b->n ? NULL : wk_blob_copy(b->p, b->n);

    if (frame)
        t->send(t->user, o->node, link, (enum wk_link_class)class, frame);
    else if (b->oom || b->n)
        t->lost(t->user, o->node, link, (enum wk_link_class)class);
    wk_buf_clear(b);
    if (b->cap > 4 * WK_WIRE_FRAME_BYTES)
        wk_buf_fini(b); /* one burst does not hold its memory for ever */
}

static void wire_flush(struct wk_shard *s, struct wk_deferred *d)
{
    struct wire_shard *p = WK_CONTAINER(d, struct wire_shard, flush);
    (void)s;

    while (p->full) {
        struct outbox *o = p->full;
        p->full = o->next_full;
        o->full = false;
        for (unsigned i = 0; i < WK_LINK_CLASSES; i++)
            wire_send(p, o, i);
    }
}

static struct outbox *wire_outbox(struct wire_shard *p, uint16_t node)
{
    WK_ASSERT(node < WK_NODES_MAX);
    if (!p->to[node]) {
        p->to[node] = wk_calloc(1, sizeof(*p->to[node]));
        if (p->to[node])
            p->to[node]->node = node;
    }
    return p->to[node];
}

struct wk_buf *wk_wire_begin(struct wk_wire *w, struct wk_shard *s, uint16_t node,
                             enum wk_link_class class, enum wk_wire_kind kind, uint32_t slot)
{
    const struct wk_transport *t = w->transport;
    struct wire_shard *p = &w->per[s->index];
    struct outbox *o = wire_outbox(p, node);

    WK_ASSERT_SHARD(s);
    WK_ASSERT(!p->open);
    if (!o || !p->links[node]) {
        wk_buf_clear(&p->lost);
        if (p->links[node])
            t->lost(t->user, node, p->links[node], class);
        return &p->lost;
    }
    p->open = o;
    p->class = class;
    p->head = o->frame[class].n;
    wk_buf_u8(&o->frame[class], (uint8_t)kind);
    wk_buf_u32(&o->frame[class], slot);
    wk_buf_u32(&o->frame[class], 0);
    return &o->frame[class];
}

void wk_wire_end(struct wk_wire *w, struct wk_shard *s)
{
    struct wire_shard *p = &w->per[s->index];
    struct outbox *o = p->open;

    p->open = NULL;
    if (!o) {
        wk_buf_fini(&p->lost);
        return;
    }
    struct wk_buf *b = &o->frame[p->class];
    if (!b->oom) {
        const size_t n = b->n - p->head - ITEM_HEAD_BYTES;
        WK_ASSERT(n <= WK_WIRE_ITEM_BYTES_MAX);
        for (unsigned i = 0; i < 4; i++)
            b->p[p->head + 5 + i] = (uint8_t)(n >> (24 - 8 * i));
    }
    if (!o->full) {
        o->full = true;
        o->next_full = p->full;
        p->full = o;
        wk_shard_defer(s, WK_STAGE_FLUSH, &p->flush);
    }
    if (b->n >= WK_WIRE_FRAME_BYTES)
        wire_send(p, o, p->class);
}

/* ---- links ----------------------------------------------------------------------------------- */

uint32_t wk_wire_link(const struct wk_wire *w, const struct wk_shard *s, uint16_t node)
{
    return w->per[s->index].links[node];
}

/* What was gathered for the old link goes with it. */
static void wire_link_changed(struct wk_shard *s, struct wire_shard *p, uint16_t node,
                              uint32_t link)
{
    const uint32_t old = p->links[node];

    p->links[node] = link;
    for (unsigned i = 0; p->to[node] && i < WK_LINK_CLASSES; i++)
        wk_buf_clear(&p->to[node]->frame[i]);
    if (link)
        atomic_store(&p->wire->made_ms[node], s->now_ms);
    if (old) {
        atomic_store(&p->wire->lost_ms[node], s->wall_ms);
        p->wire->told.lost(p->wire->cluster, s, node);
    }
    if (p->wire->watcher)
        p->wire->watcher(p->wire->cluster, s, node);
    p->wire->told.changed(p->wire->cluster, s, node, old != 0, link != 0);
}

static void wire_hear_links(struct wk_shard *s, struct wk_post *post)
{
    struct wire_shard *p = WK_CONTAINER(post, struct wire_shard, news);

    atomic_store(&p->told, false);
    if (p->wire->cluster->ending)
        return;
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        const uint32_t link = atomic_load(&p->wire->links[node]);
        if (link != p->links[node])
            wire_link_changed(s, p, node, link);
    }
}

static void wire_link(struct wk_cluster *cl, uint16_t node, uint32_t link)
{
    struct wk_wire *w = cl->wire;

    if (cl->opt.clocks) /* the hello counts before any frame does */
        wk_clocks_link(cl->opt.clocks, node,
                       link && wk_cluster_standing(cl, node) == WK_STANDING_MEMBER);
    atomic_store(&w->links[node], link);
    for (uint32_t i = 0; i < w->n_shards; i++) {
        if (!atomic_exchange(&w->per[i].told, true))
            wk_shard_post(&cl->opt.shards[i], &w->per[i].news);
    }
}

void wk_cluster_link(struct wk_cluster *cl, uint16_t node, uint32_t link)
{
    WK_ASSERT(node < WK_NODES_MAX);
    wk_tunnels_connected(cl->tunnels, node, link);
}

void wk_cluster_set_standing(struct wk_cluster *cl, uint16_t node, enum wk_standing standing)
{
    atomic_store(&cl->wire->standing[node], (uint8_t)standing);
}

enum wk_standing wk_cluster_standing(const struct wk_cluster *cl, uint16_t node)
{
    return cl->wire ? atomic_load(&cl->wire->standing[node]) : WK_STANDING_MEMBER;
}

void wk_cluster_end_link(struct wk_cluster *cl, uint16_t node)
{
    const struct wk_transport *t = cl->wire->transport;
    const uint32_t link = atomic_load(&cl->wire->links[node]);

    if (link)
        t->lost(t->user, node, link, WK_LINK_CALL);
}

static void wire_end_links(struct wk_cluster *cl)
{
    for (uint16_t node = 0; node < WK_NODES_MAX; node++)
        wk_cluster_end_link(cl, node);
}

void wk_cluster_belong(struct wk_cluster *cl)
{
    if (!atomic_exchange(&cl->belongs, true) && cl->wire)
        wire_end_links(cl);
}

bool wk_cluster_outdate(struct wk_cluster *cl)
{
    if (atomic_exchange(&cl->outdated, true))
        return false;
    wire_end_links(cl);
    return true;
}

bool wk_cluster_is_outdated(const struct wk_cluster *cl)
{
    return atomic_load_explicit(&cl->outdated, memory_order_acquire);
}

uint64_t wk_cluster_link_lost_ms(const struct wk_cluster *cl, uint16_t node)
{
    return cl->wire ? atomic_load(&cl->wire->lost_ms[node]) : 0;
}

uint64_t wk_cluster_link_made_ms(const struct wk_cluster *cl, uint16_t node)
{
    return cl->wire ? atomic_load(&cl->wire->made_ms[node]) : 0;
}

bool wk_cluster_linked(const struct wk_cluster *cl, uint16_t node)
{
    return cl->wire && atomic_load_explicit(&cl->wire->links[node], memory_order_acquire) != 0;
}

uint32_t wk_cluster_member_link(const struct wk_cluster *cl, uint16_t node)
{
    const bool member = cl->wire && wk_cluster_standing(cl, node) == WK_STANDING_MEMBER;

    return member ? atomic_load(&cl->wire->links[node]) : 0;
}

/* ---- in -------------------------------------------------------------------------------------- */

struct arrival {
    struct wk_post post;
    struct wk_cluster *cluster;
    struct wk_blob *frame;
    uint16_t node;
};

/* The next item of a frame.  False at its end; *bad when it is cut. */
static bool wire_next(struct wk_cursor *c, uint8_t *kind, uint32_t *slot, wkim_slice *bytes)
{
    if (!wk_cursor_left(c))
        return false;
    *kind = wk_cursor_u8(c);
    *slot = wk_cursor_u32(c);
    *bytes = wk_cursor_bytes(c, wk_cursor_u32(c));
    return !c->bad;
}

/* A node that belongs to no cluster yet hears nothing of slots. */
static bool wire_concerns(const struct wk_cluster *cl, uint16_t node, uint8_t kind, uint32_t slot)
{
    if (wk_cluster_is_outdated(cl))
        return false;
    if (kind == WK_WIRE_CALL || kind == WK_WIRE_READ || kind == WK_WIRE_ANSWER)
        return true;
    return wk_cluster_standing(cl, node) == WK_STANDING_MEMBER &&
           (slot == WK_SLOT_CONTROL || atomic_load_explicit(&cl->belongs, memory_order_acquire));
}

static void wire_arrive(struct wk_shard *s, struct wk_post *post)
{
    struct arrival *a = WK_CONTAINER(post, struct arrival, post);
    struct wk_cluster *cl = a->cluster;
    struct wk_cursor c = wk_cursor(wk_blob_slice(a->frame));
    wkim_slice bytes;
    uint32_t slot;
    uint8_t kind;

    while (!cl->ending && wire_next(&c, &kind, &slot, &bytes)) {
        if (wk_slot_is(cl, slot) && wk_slot_at(cl, slot)->shard == s && kind < WK_WIRE_KINDS &&
            cl->wire->takers[kind] && wire_concerns(cl, a->node, kind, slot))
            cl->wire->takers[kind](cl, slot, a->node, bytes);
    }
    wk_blob_unref(a->frame);
    wk_free(a);
}

static int wire_receive(struct wk_cluster *cl, uint16_t node, struct wk_blob *frame)
{
    struct wk_cursor c = wk_cursor(wk_blob_slice(frame));
    uint64_t shards = 0;
    wkim_slice bytes;
    uint32_t slot;
    uint8_t kind;

    while (wire_next(&c, &kind, &slot, &bytes)) {
        if (wk_slot_is(cl, slot))
            shards |= 1ull << (wk_slot_at(cl, slot)->shard->index % 64);
    }
    if (c.bad)
        return WKIM_EPROTO;
    for (uint32_t i = 0; i < cl->opt.n_shards; i++) {
        if (!(shards >> (i % 64) & 1))
            continue;
        struct arrival *a = wk_calloc(1, sizeof(*a));
        if (!a)
            return WKIM_ENOMEM;
        *a = (struct arrival){ .cluster = cl, .frame = wk_blob_ref(frame), .node = node };
        a->post.run = wire_arrive;
        wk_shard_post(&cl->opt.shards[i], &a->post);
    }
    return WKIM_OK;
}

int wk_cluster_receive(struct wk_cluster *cl, uint16_t node, struct wk_blob *frame)
{
    if (wk_paths_receive(cl, node, frame))
        return WKIM_OK;
    return wk_tunnels_receive(cl->tunnels, node, frame);
}

void wk_wire_take(struct wk_wire *w, enum wk_wire_kind kind, wk_wire_taker taker)
{
    w->takers[kind] = taker;
}

void wk_wire_watch(struct wk_wire *w, wk_wire_watcher watcher)
{
    w->watcher = watcher;
}

int wk_wire_new(struct wk_wire **out, struct wk_cluster *c, struct wk_wire_events told)
{
    static const struct wk_tunnel_events events = { wire_link, wire_receive, wk_cluster_standing };
    struct wk_wire *w = wk_calloc(1, sizeof(*w) + c->opt.n_shards * sizeof(w->per[0]));

    c->tunnels = w ? wk_tunnels_new(c, &c->opt, &events) : NULL;
    if (!c->tunnels) {
        wk_free(w);
        return WKIM_ENOMEM;
    }
    w->cluster = c;
    w->told = told;
    w->transport = wk_tunnels_transport(c->tunnels);
    w->n_shards = c->opt.n_shards;
    for (uint32_t i = 0; i < w->n_shards; i++) {
        w->per[i].wire = w;
        w->per[i].flush.run = wire_flush;
        w->per[i].news.run = wire_hear_links;
    }
    *out = w;
    return WKIM_OK;
}

void wk_wire_free(struct wk_wire *w)
{
    if (!w)
        return;
    for (uint32_t i = 0; i < w->n_shards; i++) {
        for (uint32_t n = 0; n < WK_NODES_MAX; n++) {
            for (unsigned k = 0; w->per[i].to[n] && k < WK_LINK_CLASSES; k++)
                wk_buf_fini(&w->per[i].to[n]->frame[k]);
            wk_free(w->per[i].to[n]);
        }
        wk_buf_fini(&w->per[i].lost);
    }
    wk_tunnels_free(w->cluster->tunnels);
    wk_free(w);
}
