/* What all clients of a shard hold because they do not read or do not acknowledge: their buffers,
 * and messages without RECVACK.  Only the shard counts, so that a message costs an addition. */
#include "node/conn/conn.h"

#define MEMORY_MOST (32u << 20) /* about what the limits of one client allow */
#define RELIEF_MS 10000 /* how long slow clients may keep other senders refused */

static void memory_relieve(struct wk_timer *t);

/* Starts the wait for relief if the shard is over half of its part, and ends it otherwise. */
static void memory_watch(struct wk_node_shard *ns)
{
    wk_timer_disarm(&ns->shard->timers, &ns->memory.relief);
    if (ns->memory.bytes <= ns->node->set.client_memory / 2)
        return;
    ns->memory.refusals = atomic_load(&ns->node->limits.memory_refusals);
    ns->memory.relief.fire = memory_relieve;
    (void)wk_timer_arm(&ns->shard->timers, &ns->memory.relief, ns->shard->now_ms + RELIEF_MS);
}

/* All shards learn when one passes half of its part, because senders live on any of them. */
static void memory_add(struct wk_node_shard *ns, int64_t bytes)
{
    const uint64_t half = ns->node->set.client_memory / 2;
    const bool was_short = ns->memory.bytes > half;

    ns->memory.bytes += (uint64_t)bytes;
    if (was_short == (ns->memory.bytes > half))
        return;
    atomic_fetch_add(&ns->node->limits.short_shards, was_short ? -1 : 1);
    memory_watch(ns);
}

static struct wk_kept **memory_place(struct wk_node_shard *ns, const struct wk_blob *b)
{
    const uint32_t hash = (uint32_t)((uintptr_t)b >> 4) * 2654435761u;

    return &ns->memory.recent[(hash >> 16) % WK_KEPT_PLACES];
}

/* A delivery gives the message to one client after the other, so that it is nearly always found
 * among the recent ones.  Otherwise it is counted once more. */
struct wk_kept *wk_memory_keep(struct wk_node_shard *ns, struct wk_blob *b)
{
    struct wk_kept **place = memory_place(ns, b), *k = *place;

    if (!k || k->blob != b) {
        k = wk_malloc(sizeof(*k));
        if (!k)
            return NULL;
        *k = (struct wk_kept){ .blob = wk_blob_ref(b) };
        *place = k;
        memory_add(ns, (int64_t)b->n);
    }
    k->clients++;
    return k;
}

void wk_memory_unkeep(struct wk_node_shard *ns, struct wk_kept *k)
{
    WK_ASSERT(k->clients > 0);
    if (--k->clients)
        return;
    struct wk_kept **place = memory_place(ns, k->blob);
    if (*place == k)
        *place = NULL;
    WK_ASSERT(ns->memory.bytes >= k->blob->n);
    memory_add(ns, -(int64_t)k->blob->n);
    wk_blob_unref(k->blob);
    wk_free(k);
}

static void memory_set(struct wk_conn *c, size_t n)
{
    if (n == c->waiting)
        return;
    memory_add(wk_node_shard(c->node, c->shard), (int64_t)n - c->waiting);
    c->waiting = (uint32_t)n;
}

static size_t memory_buffers(const struct wk_conn *c)
{
    return wk_session_buffers(c->session) + c->passed_on + c->unacked_cap * sizeof(*c->unacked);
}

static void memory_count(struct wk_conn *c)
{
    const size_t n = memory_buffers(c);

    memory_set(c, n > WK_MEMORY_LITTLE ? n : 0);
}

void wk_memory_release(struct wk_conn *c)
{
    memory_set(c, 0);
}

/* Who reads is not to blame for output that was not written yet. */
static void memory_write_all(struct wk_node_shard *ns)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &ns->conns)
    {
        struct wk_conn *c = WK_CONTAINER(it, struct wk_conn, link);
        if (c->waiting == 0)
            continue;
        (void)c->tr->flush(c); /* its own flush sees an error again */
        memory_count(c);
        wk_shard_defer(c->shard, WK_STAGE_FLUSH, &c->flush);
    }
}

static uint64_t memory_held_by(const struct wk_conn *c)
{
    return (uint64_t)c->waiting + c->unacked_bytes;
}

/* Closes clients that hold more than `most` until the shard holds `max` at most. */
static void memory_close_above(struct wk_node_shard *ns, uint64_t max, uint64_t most,
                               bool shed_first_only, const struct wk_conn *spared)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &ns->conns)
    {
        struct wk_conn *c = WK_CONTAINER(it, struct wk_conn, link);
        if (ns->memory.bytes <= max)
            return;
        if (c != spared && (c->quota->shed_first || !shed_first_only) && memory_held_by(c) > most)
            ns->memory.close(c);
    }
}

/* `spared`, unless NULL, is the client whose output has just grown: it had no time to read.  If its
 * class is shed first, no user is closed for what it holds. */
static void memory_make_room(struct wk_node_shard *ns, uint64_t max, const struct wk_conn *spared)
{
    memory_write_all(ns);
    for (uint64_t most = MEMORY_MOST; most >= WK_MEMORY_LITTLE; most /= 2)
        memory_close_above(ns, max, most, true, spared);
    memory_close_above(ns, max, 0, true, spared); /* or many small ones would have users closed */
    if (spared && spared->quota->shed_first)
        max += memory_held_by(spared);
    for (uint64_t most = MEMORY_MOST; most >= WK_MEMORY_LITTLE; most /= 2)
        memory_close_above(ns, max, most, false, spared);
}

/* Refusals stop the memory from filling, so a stuck client would never be closed without this. */
static void memory_relieve(struct wk_timer *t)
{
    struct wk_node_shard *ns = WK_CONTAINER(t, struct wk_node_shard, memory.relief);

    if (atomic_load(&ns->node->limits.memory_refusals) != ns->memory.refusals)
        memory_make_room(ns, ns->node->set.client_memory / 2, NULL);
    memory_watch(ns);
}

/* A look goes over all connections, so that an eighth of the limit must come between two. */
static uint64_t memory_next_look(const struct wk_node_shard *ns)
{
    const uint64_t max = ns->node->set.client_memory, next = ns->memory.bytes + max / 8;

    return next > max ? next : max;
}

void wk_memory_look(struct wk_conn *c)
{
    struct wk_node_shard *ns = wk_node_shard(c->node, c->shard);

    if (!c->counted)
        return;
    memory_count(c);
    if (ns->memory.bytes <= ns->memory.look_at) {
        if (memory_next_look(ns) < ns->memory.look_at)
            ns->memory.look_at = memory_next_look(ns);
        return;
    }
    memory_make_room(ns, ns->node->set.client_memory, c);
    ns->memory.look_at = memory_next_look(ns);
}
