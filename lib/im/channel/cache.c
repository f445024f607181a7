#include "im/channel/cache.h"

int im_cache_new_local(struct im_cache **out, uint64_t seed, size_t bytes_max)
{
    struct im_cache *cache = *out = wk_calloc(1, sizeof(*cache));

    if (!cache)
        return WKIM_ENOMEM;
    pthread_mutex_init(&cache->lock, NULL);
    wk_map_init(&cache->entries, seed);
    wk_list_init(&cache->lru);
    cache->bytes_max = bytes_max;
    return WKIM_OK;
}

int im_cache_new(struct im_cache **out, uint64_t seed, size_t bytes_max)
{
    const int rc = im_cache_new_local(out, seed, bytes_max);

    if (rc == WKIM_OK)
        (*out)->shared = true;
    return rc;
}

/* The name lies in front of its entry, so that a look-up usually finds both in one cache line. */
static size_t cache_name_bytes(wkim_slice name)
{
    const size_t unit = _Alignof(struct im_cached);

    return (name.n + unit - 1) / unit * unit;
}

void im_cache_drop_oldest(struct im_cache *cache)
{
    struct im_cached *e = WK_CONTAINER(wk_list_pop(&cache->lru), struct im_cached, lru);

    if (cache->release)
        cache->release(e);
    cache->bytes -= e->bytes;
    wk_map_remove(&cache->entries, &e->entry);
    wk_buf_fini(&e->list);
    wk_blob_unref(e->shared);
    wk_free((uint8_t *)e - cache_name_bytes(e->entry.key));
}

void im_cache_free(struct im_cache *cache)
{
    if (!cache)
        return;
    while (cache->entries.count)
        im_cache_drop_oldest(cache);
    wk_map_fini(&cache->entries);
    pthread_mutex_destroy(&cache->lock);
    wk_free(cache);
}

wkim_slice im_cache_name(struct wk_key *k, const struct im_slot *is,
                         const struct wk_channel_key *key)
{
    uint16_t leader;

    wk_key_init(k, wk_slot_id(is->slot), 0);
    wk_key_channel(k, key);
    wk_key_u64(k, wk_cluster_route(wk_slot_cluster(is->slot), wk_slot_id(is->slot), &leader));
    return wk_key_slice(k);
}

static struct im_cached *cache_add(struct im_cache *cache, wkim_slice name, size_t value_bytes)
{
    const size_t bytes = cache_name_bytes(name) + sizeof(struct im_cached) + value_bytes;
    uint8_t *copy = wk_calloc(1, bytes);

    if (!copy)
        return NULL;
    struct im_cached *e = (void *)(copy + cache_name_bytes(name));
    memcpy(copy, name.p, name.n);
    if (wk_map_put(&cache->entries, &e->entry, wk_slice(copy, name.n)) != WKIM_OK) {
        wk_free(copy);
        return NULL;
    }
    e->fixed_bytes = bytes;
    e->serial = ++cache->serial;
    wk_list_push(&cache->lru, &e->lru);
    return e;
}

struct im_cached *im_cache_enter(struct im_cache *cache, wkim_slice name, size_t value_bytes)
{
    if (cache->shared)
        pthread_mutex_lock(&cache->lock);
    struct wk_map_entry *found = wk_map_get(&cache->entries, name);
    if (!found)
        return value_bytes ? cache_add(cache, name, value_bytes) : NULL;
    struct im_cached *e = WK_CONTAINER(found, struct im_cached, entry);
    wk_list_remove(&e->lru);
    wk_list_push(&cache->lru, &e->lru);
    return e;
}

void im_cache_leave(struct im_cache *cache, struct im_cached *entered)
{
    if (entered) {
        cache->bytes -= entered->bytes;
        entered->bytes = entered->fixed_bytes + entered->list.cap;
        entered->bytes += entered->shared ? entered->shared->n : 0;
        cache->bytes += entered->bytes;
    }
    while (cache->bytes > cache->bytes_max && cache->entries.count > 1)
        im_cache_drop_oldest(cache);
    if (cache->shared)
        pthread_mutex_unlock(&cache->lock);
}
