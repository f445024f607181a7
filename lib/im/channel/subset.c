/* A subset is stored with the list that it was made from.  A later list shares all unchanged chunks
 * with that one, so their difference costs only what has changed.  It is exact for any two lists:
 * a lost entry, or two channels with one hash, cost time and change no result. */
#include "im/channel/subset.h"
#include "base/host.h"
#include "im/channel/cache.h"

/* For a shard.  It counts the whole lists too, although shards and channels share them. */
#define UNUSED_MS 600000    /* then a subset is dropped */
#define DIFF_CHUNKS_MAX 512 /* a longer comparison would hold up the shard */

struct im_subsets {
    struct im_cache *cache;
    struct wk_shard *shard;
    struct wk_timer expiry;
};

/* The value of an entry. */
struct stored {
    struct im_members *all, *some;
    size_t all_bytes, lists_bytes;
    uint64_t used_ms;
    uint64_t marks[];
};

static struct stored *subset_stored(struct im_cached *e)
{
    return (struct stored *)e->value;
}

static void subset_release(struct im_cached *e)
{
    im_members_unref(subset_stored(e)->all);
    im_members_unref(subset_stored(e)->some);
}

static void subset_expire(struct wk_timer *t)
{
    struct im_subsets *all = WK_CONTAINER(t, struct im_subsets, expiry);

    while (all->cache->entries.count) {
        struct im_cached *oldest = WK_CONTAINER(all->cache->lru.next, struct im_cached, lru);
        const uint64_t due_ms = subset_stored(oldest)->used_ms + UNUSED_MS;

        if (due_ms > all->shard->now_ms && wk_timer_arm(&all->shard->timers, t, due_ms) == WKIM_OK)
            return;
        im_cache_drop_oldest(all->cache);
    }
}

/* NULL: there is no memory. */
static struct im_subsets *subset_cache_of(const struct im_subset *s)
{
    struct im_shard *sh = &s->im->shards[s->shard->index];

    if (sh->subsets)
        return sh->subsets;
    struct im_subsets *all = wk_calloc(1, sizeof(*all));
    const uint64_t cache_bytes = s->im->shares.bytes[WK_FOR_SUBSETS];
    if (!all || im_cache_new_local(&all->cache, sh->walks.seed, cache_bytes) != WKIM_OK) {
        wk_free(all);
        return NULL;
    }
    all->cache->release = subset_release;
    all->shard = s->shard;
    all->expiry.fire = subset_expire;
    sh->subsets = all;
    return all;
}

void im_subsets_free(struct im *im, uint32_t shard)
{
    struct im_subsets *all = im->shards[shard].subsets;

    if (!all)
        return;
    wk_timer_disarm(&all->shard->timers, &all->expiry);
    im_cache_free(all->cache);
    wk_free(all);
}

/* ---- from one list to the next --------------------------------------------------------------- */

static wkim_slice subset_first_uid(const struct im_member_chunk *c)
{
    return wk_slice(c->text.p + c->v[0].off, c->v[0].len);
}

/* The chunks that only one of the lists has. */
static uint32_t subset_unshared_chunks(const struct im_members *a, const struct im_members *b)
{
    uint32_t i = 0, k = 0, shared = 0;

    if (a == b)
        return 0;
    while (i < a->n_chunks && k < b->n_chunks) {
        const struct im_member_chunk *x = a->chunks[i], *y = b->chunks[k];
        const int order = x == y ? 0 : wk_slice_cmp(subset_first_uid(x), subset_first_uid(y));

        shared += x == y;
        i += order <= 0;
        k += order >= 0;
    }
    return a->n_chunks + b->n_chunks - 2 * shared;
}

struct following {
    struct im_subset *subset;
    im_subset_joined *joined;
    void *arg;
};

static void subset_follow(void *arg, const struct im_member *m, wkim_slice uid, bool added)
{
    const struct following *f = arg;

    if (added)
        f->joined(f->arg, m, uid);
    else
        im_subset_set(f->subset, uid, false);
}

int im_subset_find(struct im_subset *s, enum im_subset_kind kind, struct wk_channel_key channel,
                   const struct im_members *all, im_subset_joined *joined, void *arg)
{
    const struct im_subsets *cache = subset_cache_of(s);

    if (!cache)
        return WKIM_ENOMEM;
    s->name[0] = kind;
    s->name[1] = wk_hash64(channel.id.p, channel.id.n, cache->cache->entries.seed + channel.type);
    s->all = im_members_ref((struct im_members *)all);
    struct im_cached *e = im_cache_enter(cache->cache, wk_slice(s->name, sizeof(s->name)), 0);
    struct stored *last = e ? subset_stored(e) : NULL;
    const bool is_usable = last && subset_unshared_chunks(last->all, all) <= DIFF_CHUNKS_MAX;

    if (last)
        last->used_ms = s->shard->now_ms;
    if (is_usable) {
        memcpy(s->marks, last->marks, s->n_marks * sizeof(*s->marks));
        s->some = im_members_ref(last->some);
        im_members_diff(last->all, all, subset_follow, &(struct following){ s, joined, arg });
    } else {
        memset(s->marks, 0, s->n_marks * sizeof(*s->marks));
        s->failed = im_members_new(&s->some) != WKIM_OK;
    }
    im_cache_leave(cache->cache, e);
    return s->failed ? WKIM_ENOMEM : WKIM_OK;
}

void im_subset_set(struct im_subset *s, wkim_slice uid, bool in)
{
    const int rc =
        in ? im_members_add(&s->some, s->im->opt.cluster, uid) : im_members_remove(&s->some, uid);

    s->failed |= rc < 0;
}

void im_subset_keep(const struct im_subset *s)
{
    struct im_subsets *all = s->im->shards[s->shard->index].subsets;
    const size_t marks_bytes = s->n_marks * sizeof(*s->marks);

    if (s->failed)
        return;
    struct im_cached *e = im_cache_enter(all->cache, wk_slice(s->name, sizeof(s->name)),
                                         sizeof(struct stored) + marks_bytes);
    if (e) {
        struct stored *to = subset_stored(e);

        if (to->all != s->all)
            to->all_bytes = im_members_bytes(s->all);
        subset_release(e);
        to->all = im_members_ref(s->all);
        to->some = im_members_ref(s->some);
        to->used_ms = s->shard->now_ms;
        memcpy(to->marks, s->marks, marks_bytes);
        e->fixed_bytes -= to->lists_bytes;
        to->lists_bytes = to->all_bytes + im_members_bytes(s->some);
        e->fixed_bytes += to->lists_bytes;
    }
    im_cache_leave(all->cache, e);
    if (!all->expiry.pos)
        subset_expire(&all->expiry);
}

void im_subset_fini(struct im_subset *s)
{
    im_members_unref(s->all);
    im_members_unref(s->some);
    s->all = s->some = NULL;
}
