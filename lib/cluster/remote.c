/* The calls of this node that another one has, until its answer comes or the link to it goes. */
#include "cluster/remote.h"
#include "base/cursor.h"
#include "base/mem.h"

#define CALL_BYTES 100 /* beside the request */

/* Per shard. */
struct wk_remote {
    struct wk_map calls; /* without an answer, by number */
    uint64_t number;     /* of the last one */
    struct {
        struct wk_list calls; /* in the order in which they were sent */
        size_t bytes;         /* of their requests */
    } to[WK_NODES_MAX];
};

static struct wk_remote *remote_of(const struct wk_call *c)
{
    return &c->cluster->remote[wk_slot_at(c->cluster, c->slot)->shard->index];
}

/* ---- out ------------------------------------------------------------------------------------- */

/* A leader that does not know this item proposes the command at once. */
static void remote_announce_ride(const struct wk_remote_call *r, struct wk_shard *s,
                                 enum wk_link_class class)
{
    struct wk_wire *w = r->call->cluster->wire;

    wk_buf_u64(wk_wire_begin(w, s, r->node, class, WK_WIRE_SHARES_SYNC, r->call->slot), r->number);
    wk_wire_end(w, s);
}

static void remote_write(const struct wk_remote_call *r, uint64_t term)
{
    const struct wk_call *c = r->call;
    struct wk_wire *w = c->cluster->wire;
    struct wk_shard *s = wk_slot_at(c->cluster, c->slot)->shard;
    const enum wk_link_class class = wk_remote_class(term);

    if (c->memory) {
        wk_buf_u64(wk_wire_begin(w, s, r->node, class, WK_WIRE_REFUSABLE, c->slot), r->number);
        wk_wire_end(w, s);
    }
    if (c->rides)
        remote_announce_ride(r, s, class);
    struct wk_buf *b =
        wk_wire_begin(w, s, r->node, class, r->witness ? WK_WIRE_READ : WK_WIRE_CALL, c->slot);
    if (r->witness)
        wk_buf_u64(b, r->witness);
    wk_buf_u64(b, r->number);
    wk_buf_u64(b, term);
    wk_buf_u64(b, c->waiting ? atomic_load(c->waiting) : 0);
    wk_buf_u16(b, c->op);
    wk_buf_bytes(b, c->in->p, c->in->n);
    wk_wire_end(w, s);
}

int wk_remote_send(struct wk_remote_call *r, uint16_t node, uint64_t term)
{
    const struct wk_cluster *cl = r->call->cluster;
    struct wk_remote *re = remote_of(r->call);
    const size_t bytes = r->call->in->n + CALL_BYTES, most = WK_REMOTE_BYTES_MAX / cl->opt.n_shards;

    if (cl->ending)
        return WKIM_ESTOPPED;
    r->lost = false;
    if (node == (uint16_t)cl->opt.node_id)
        return wk_serve_here(r, term);
    if (!cl->wire || !wk_wire_link(cl->wire, wk_slot_at(cl, r->call->slot)->shard, node))
        return WKIM_EAGAIN;
    if (bytes > WK_WIRE_ITEM_BYTES_MAX)
        return WKIM_ETOOBIG;
    if (re->to[node].bytes && re->to[node].bytes + bytes > most)
        return WKIM_EBUSY;
    r->number = ++re->number;
    if (wk_map_put(&re->calls, &r->entry, wk_slice(&r->number, sizeof(r->number))) != WKIM_OK)
        return WKIM_ENOMEM;
    r->node = node;
    r->term = term;
    r->witness = r->reads ? wk_confirm_witness(wk_slot_at(cl, r->call->slot), node, term) : 0;
    r->bytes = (uint32_t)bytes;
    re->to[node].bytes += bytes;
    wk_list_push(&re->to[node].calls, &r->link);
    remote_write(r, term);
    return WKIM_OK;
}

bool wk_cluster_is_crowded(const struct wk_cluster *c, const struct wk_shard *s, uint16_t node)
{
    return c->remote &&
           c->remote[s->index].to[node].bytes > WK_REMOTE_BYTES_MAX / 2 / c->opt.n_shards;
}

/* ---- back ------------------------------------------------------------------------------------ */

void wk_remote_cancel(struct wk_remote_call *r)
{
    struct wk_remote *re = remote_of(r->call);

    if (r->served) {
        wk_serve_forget(r->served);
        r->served = NULL;
        return;
    }
    WK_ASSERT(re->to[r->node].bytes >= r->bytes);
    re->to[r->node].bytes -= r->bytes;
    wk_list_remove(&r->link);
    wk_map_remove(&re->calls, &r->entry);
}

static void remote_on_answer(struct wk_cluster *cl, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    const struct wk_remote *re = &cl->remote[wk_slot_at(cl, slot)->shard->index];
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t number = wk_cursor_u64(&cur);
    struct wk_map_entry *e = wk_map_get(&re->calls, wk_slice(&number, sizeof(number)));
    struct wk_remote_call *r = e ? WK_CONTAINER(e, struct wk_remote_call, entry) : NULL;

    if (!r || r->node != node || r->call->slot != slot)
        return; /* nobody waits for it */
    struct wk_call *c = r->call;
    c->code = (int32_t)wk_cursor_u32(&cur);
    c->reason = (int32_t)wk_cursor_u32(&cur);
    c->cause = wk_cursor_u16(&cur);
    c->number[0] = wk_cursor_u64(&cur);
    c->number[1] = wk_cursor_u64(&cur);
    const wkim_slice out = wk_cursor_rest(&cur);
    wk_buf_bytes(&c->out, out.p, out.n);
    if (cur.bad || c->out.oom)
        c->code = cur.bad ? WKIM_EPROTO : WKIM_ENOMEM;
    if (r->witness && r->witness != wk_confirm_witness(wk_slot_at(cl, slot), node, r->term)) {
        wk_buf_clear(&c->out); /* the leader may have asked nobody else */
        c->code = WKIM_EUNKNOWN;
        r->lost = true;
    }
    wk_remote_cancel(r);
    r->back(r);
}

/* Those who wait may come with the next call at once: all are taken out before the first hears. */
static void remote_give_up(struct wk_remote *re, uint16_t node, int code)
{
    struct wk_list lost, *n;

    wk_list_init(&lost);
    while (!wk_list_empty(&re->to[node].calls)) {
        struct wk_remote_call *r =
            WK_CONTAINER(re->to[node].calls.next, struct wk_remote_call, link);
        wk_remote_cancel(r);
        wk_list_push(&lost, &r->link);
    }
    while ((n = wk_list_pop(&lost))) {
        struct wk_remote_call *r = WK_CONTAINER(n, struct wk_remote_call, link);
        r->call->code = code;
        r->lost = true;
        r->back(r);
    }
}

void wk_remote_lost(struct wk_cluster *c, const struct wk_shard *s, uint16_t node)
{
    remote_give_up(&c->remote[s->index], node, WKIM_EUNKNOWN);
}

/* ---- calls to a node ------------------------------------------------------------------------- */

static void remote_node_back(struct wk_remote_call *r)
{
    struct wk_call *c = r->call;

    wk_free(r);
    wk_call_answer(c);
}

void wk_remote_ask_node(struct wk_call *c, uint16_t node)
{
    struct wk_remote_call *r = wk_malloc(sizeof(*r));
    int rc = WKIM_ENOMEM;

    if (r) {
        *r = (struct wk_remote_call){ .call = c, .back = remote_node_back };
        rc = wk_remote_send(r, node, 0);
    }
    if (rc == WKIM_OK)
        return;
    wk_free(r);
    c->code = rc;
    wk_call_answer(c);
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_remote_new(struct wk_cluster *c)
{
    c->remote = wk_calloc(c->opt.n_shards, sizeof(*c->remote));
    if (!c->remote)
        return WKIM_ENOMEM;
    for (uint32_t i = 0; i < c->opt.n_shards; i++) {
        wk_map_init(&c->remote[i].calls, 0); /* the numbers are ours */
        for (uint32_t n = 0; n < WK_NODES_MAX; n++)
            wk_list_init(&c->remote[i].to[n].calls);
    }
    wk_wire_take(c->wire, WK_WIRE_ANSWER, remote_on_answer);
    return WKIM_OK;
}

void wk_remote_end(struct wk_cluster *c)
{
    for (uint32_t i = 0; c->remote && i < c->opt.n_shards; i++) {
        for (uint16_t n = 0; n < WK_NODES_MAX; n++)
            remote_give_up(&c->remote[i], n, WKIM_ESTOPPED);
    }
}

void wk_remote_free(struct wk_cluster *c)
{
    for (uint32_t i = 0; c->remote && i < c->opt.n_shards; i++)
        wk_map_fini(&c->remote[i].calls);
    wk_free(c->remote);
}
