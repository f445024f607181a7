/* With other nodes: what this node was asked to deliver, until all clients have it for sure.  The
 * node that asked then hears of it, many numbers in one call. */
#include "im/deliver/internal.h"

#define AGAIN_MS 200

/* What a shard of another node, or of this one, is to be told. */
struct im_told {
    struct wk_list link;      /* im_shard.told */
    struct im *im;
    struct wk_shard *shard;
    struct wk_deferred flush;
    struct wk_timer again;
    struct wk_call call;
    bool under_way;
    struct wk_buf settled;    /* as ops.def says at SETTLED */
    uint32_t slot;
    uint16_t node;
};

struct im_delivery *im_delivery_ref(struct im_delivery *d)
{
    if (d)
        atomic_fetch_add_explicit(&d->refs, 1, memory_order_relaxed);
    return d;
}

void im_delivery_unref(struct im_delivery *d)
{
    if (!d || atomic_fetch_sub_explicit(&d->refs, 1, memory_order_acq_rel) != 1)
        return;
    wk_blob_unref(d->in);
    wk_free(d);
}

bool im_next_slot_of(const struct im *im, const struct wk_shard *s, struct wk_cursor *at,
                     uint32_t *slot, uint64_t *number)
{
    while (wk_cursor_left(at) && !at->bad) {
        *slot = wk_cursor_u32(at);
        *number = wk_cursor_u64(at);
        if (!at->bad && *slot < im->n_owners && wk_cluster_shard_of(im->opt.cluster, *slot) == s)
            return true;
    }
    return false;
}

void im_delivery_put_refused(const struct im_delivery *d, struct wk_buf *out)
{
    struct wk_cursor at = wk_cursor(d->slots_asked);
    struct wk_buf slots = WK_BUF_INIT;

    while (wk_cursor_left(&at) && !at.bad) {
        const uint32_t slot = wk_cursor_u32(&at);
        (void)wk_cursor_u64(&at);
        if (slot < d->im->n_owners && d->part[slot] == IM_SLOT_REFUSED)
            wk_buf_u32(&slots, slot);
    }
    wk_buf_str(out, wk_buf_slice(&slots));
    out->oom |= slots.oom;
    wk_buf_fini(&slots);
}

void im_walk_free(struct im_walk *w)
{
    wk_list_remove(&w->link);
    wk_list_remove(&w->posted);
    for (uint32_t i = 0; i < w->n_outs; i++) /* of one that was given up half-way */
        wk_buf_fini(&w->outs[i].conns);
    wk_free(w->outs);
    wk_buf_fini(&w->unsure);
    if (w->parcel->paced && !w->walked)
        w->parcel->undelivered--;
    im_parcel_unref(w->parcel);
    im_delivery_unref(w->delivery);
    if (!w->lent)
        wk_free(w);
}

/* ---- telling --------------------------------------------------------------------------------- */

static void delivery_told(struct wk_call *c)
{
    struct im_told *t = WK_CONTAINER(c, struct im_told, call);
    const int code = c->code;

    t->under_way = false;
    if (code != WKIM_OK && code != WKIM_EAGAIN && code != WKIM_EUNKNOWN)
        wk_buf_bytes(&t->settled, c->in->p, c->in->n); /* else the node asks again for all */
    wk_call_fini(c);
    if (t->settled.n && !t->im->ending)
        (void)wk_timer_arm(&t->shard->timers, &t->again, t->shard->now_ms + AGAIN_MS);
}

static void delivery_tell(struct im_told *t)
{
    struct wk_blob *in =
        t->under_way || t->settled.oom ? NULL : wk_blob_copy(t->settled.p, t->settled.n);

    if (!in)
        return;
    wk_buf_clear(&t->settled);
    wk_call_init(&t->call, IM_SETTLED, in, delivery_told);
    t->call.slot = t->slot;
    t->call.origin = t->shard;
    t->under_way = true;
    wk_call_send_node(t->im->opt.cluster, &t->call, t->node);
}

static void delivery_flush(struct wk_shard *s, struct wk_deferred *h)
{
    (void)s;
    delivery_tell(WK_CONTAINER(h, struct im_told, flush));
}

static void delivery_tell_again(struct wk_timer *t)
{
    delivery_tell(WK_CONTAINER(t, struct im_told, again));
}

static struct im_told *delivery_told_of(const struct im_delivery *d)
{
    struct im_shard *sh = &d->im->shards[d->home->index];

    for (struct wk_list *n = sh->told.next; n != &sh->told; n = n->next) {
        struct im_told *t = WK_CONTAINER(n, struct im_told, link);
        if (t->node == d->node && t->slot == d->slot)
            return t;
    }
    struct im_told *t = wk_calloc(1, sizeof(*t));
    if (!t)
        return NULL;
    t->im = d->im;
    t->shard = d->home;
    t->node = d->node;
    t->slot = d->slot;
    t->flush.run = delivery_flush;
    t->again.fire = delivery_tell_again;
    wk_list_push(&sh->told, &t->link);
    return t;
}

static void delivery_end(struct wk_shard *s, struct wk_post *post)
{
    struct im_delivery *d = WK_CONTAINER(post, struct im_delivery, post);
    struct im_told *t = delivery_told_of(d);

    if (t) {
        wk_buf_u64(&t->settled, d->row);
        wk_buf_u64(&t->settled, d->number);
        im_delivery_put_refused(d, &t->settled);
        wk_shard_defer(s, WK_STAGE_FLUSH, &t->flush);
    }
    im_delivery_unref(d);
}

void im_delivery_settled(struct im_delivery *d)
{
    if (atomic_fetch_sub_explicit(&d->unsettled, 1, memory_order_acq_rel) != 1 || !d->row)
        return;
    (void)im_delivery_ref(d);
    d->post.run = delivery_end;
    wk_shard_post(d->home, &d->post);
}

void im_deliveries_free(struct im *im)
{
    struct wk_list *n;

    for (uint32_t i = 0; im->shards && i < im->opt.n_shards; i++) {
        while ((n = wk_list_pop(&im->shards[i].told))) {
            struct im_told *t = WK_CONTAINER(n, struct im_told, link);
            wk_timer_disarm(&t->shard->timers, &t->again);
            wk_buf_fini(&t->settled);
            wk_free(t);
        }
    }
}
