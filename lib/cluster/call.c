/* Calls on their way: to the slot's shard, and back to where they came from. */
#include "cluster/cluster.h"
#include "base/mem.h"
#include "cluster/remote.h"
#include "quota/read_memory.h"

void wk_call_init(struct wk_call *c, uint16_t op, struct wk_blob *in_take,
                  void (*done)(struct wk_call *c))
{
    *c = (struct wk_call){ .op = op, .in = in_take, .done = done };
    wk_list_init(&c->link);
}

struct wk_call *wk_call_new(uint16_t op, struct wk_blob *in_take, struct wk_shard *origin,
                            void (*done)(struct wk_call *c))
{
    struct wk_call *c = in_take ? wk_malloc(sizeof(*c)) : NULL;

    if (!c) {
        wk_blob_unref(in_take);
        return NULL;
    }
    wk_call_init(c, op, in_take, done);
    c->origin = origin;
    return c;
}

void wk_call_free(struct wk_call *c)
{
    wk_call_fini(c);
    wk_free(c);
}

void wk_call_fini(struct wk_call *c)
{
    wk_blob_unref(c->in);
    c->in = NULL;
    wk_buf_fini(&c->out);
    if (c->held)
        wk_read_memory_set(c->memory, &c->held, 0);
}

void wk_call_refuse_answer(struct wk_call *c)
{
    wk_buf_fini(&c->out);
    wk_read_memory_set(c->memory, &c->held, 0);
    c->code = WKIM_EBUSY;
}

void wk_call_hold(struct wk_call *c)
{
    if (!c->memory || c->out.n <= WK_READ_SMALL_BYTES)
        return;
    if (wk_read_memory_fits(c->memory, WK_CLASS_BACKEND, c->held, c->out.n))
        wk_read_memory_set(c->memory, &c->held, c->out.n);
    else
        wk_call_refuse_answer(c);
}

/* What nodes ask each other about the cluster never ends: a stop does not wait for it. */
void wk_call_count(const struct wk_call *c, int by)
{
    if (c->slot != WK_SLOT_CONTROL)
        atomic_fetch_add_explicit(&c->cluster->calls, (uint64_t)(int64_t)by, memory_order_relaxed);
}

static void call_take(struct wk_slot *s, struct wk_call *c)
{
    if (s->dispatch)
        wk_dispatch_take(c); /* others may lead it */
    else
        wk_slot_handle(s, c);
}

static void call_arrive(struct wk_shard *s, struct wk_post *p)
{
    struct wk_call *c = WK_CONTAINER(p, struct wk_call, post);
    (void)s;
    call_take(wk_slot_at(c->cluster, c->slot), c);
}

void wk_call_send(struct wk_cluster *cl, struct wk_call *c)
{
    struct wk_slot *slot = wk_slot_at(cl, c->slot);

    c->cluster = cl;
    wk_call_count(c, 1);
    if (c->origin && wk_shard_is_owner(slot->shard)) {
        call_take(slot, c);
        return;
    }
    c->post.run = call_arrive;
    wk_shard_post(slot->shard, &c->post);
}

static void call_arrive_own(struct wk_shard *s, struct wk_post *p)
{
    struct wk_call *c = WK_CONTAINER(p, struct wk_call, post);
    (void)s;
    wk_slot_handle(wk_slot_at(c->cluster, c->slot), c);
}

void wk_slot_send(struct wk_slot *slot, struct wk_call *c)
{
    c->cluster = slot->cluster;
    c->slot = slot->id;
    c->own = true;
    wk_call_count(c, 1);
    if (c->origin && wk_shard_is_owner(slot->shard)) {
        wk_slot_handle(slot, c);
        return;
    }
    c->post.run = call_arrive_own;
    wk_shard_post(slot->shard, &c->post);
}

static void call_ask_node(struct wk_call *c)
{
    const uint16_t self = (uint16_t)c->cluster->opt.node_id;

    if (c->node == self)
        wk_serve_as_node(c);
    else
        wk_remote_ask_node(c, c->node);
}

static void call_arrive_for_node(struct wk_shard *s, struct wk_post *p)
{
    (void)s;
    call_ask_node(WK_CONTAINER(p, struct wk_call, post));
}

void wk_call_send_node(struct wk_cluster *cl, struct wk_call *c, uint16_t node)
{
    WK_ASSERT(node < WK_NODES_MAX);
    struct wk_shard *to = wk_slot_at(cl, c->slot)->shard;

    c->cluster = cl;
    c->node = node;
    wk_call_count(c, 1);
    if (c->origin && wk_shard_is_owner(to)) {
        call_ask_node(c);
        return;
    }
    c->post.run = call_arrive_for_node;
    wk_shard_post(to, &c->post);
}

static void call_come_back(struct wk_shard *s, struct wk_post *p)
{
    struct wk_call *c = WK_CONTAINER(p, struct wk_call, post);
    (void)s;
    c->done(c);
}

size_t wk_call_waiting(const struct wk_call *c)
{
    if (!c->cluster || !c->cluster->wire) /* nobody gives such a call up */
        return c->waiting ? atomic_load(c->waiting) : 0;
    pthread_mutex_lock(&c->cluster->lock);
    const size_t bytes = c->waiting ? atomic_load(c->waiting) : 0;
    pthread_mutex_unlock(&c->cluster->lock);
    return bytes;
}

void wk_call_finish(struct wk_call *c)
{
    wk_call_hold(c); /* a confirmation may take long */
    if (!c->cluster->wire || c->confirmed || !c->term || !wk_confirm_first(c))
        wk_call_answer(c);
}

void wk_call_answer(struct wk_call *c)
{
    wk_call_hold(c);
    wk_call_count(c, -1);
    if (!c->origin || wk_shard_is_owner(c->origin)) {
        c->done(c);
        return;
    }
    c->post.run = call_come_back;
    wk_shard_post(c->origin, &c->post);
}
