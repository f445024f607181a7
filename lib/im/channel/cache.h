/* What reader threads have found out about channels, least recently used first out.  Any thread,
 * unless the cache is local to a shard.
 *
 * Names include the slot's route, so an entry belongs to one leadership: the replica of a leader is
 * never replaced, and a read that outlasts its leader cannot spoil what the next one uses. */
#ifndef WK_IM_CHANNEL_CACHE_H
#define WK_IM_CHANNEL_CACHE_H
#include "im/internal.h"
#include "store/key.h"

struct im_cached {
    struct wk_map_entry entry;
    struct wk_list lru;
    size_t bytes;           /* as last counted */
    size_t fixed_bytes;     /* without the list and the shared part */
    uint64_t serial;        /* differs from that of an earlier entry with the same name */
    struct wk_buf list;     /* the part of the value that grows */
    struct wk_blob *shared; /* a part that readers may hold on to; owned, or NULL */
    uint64_t value[];       /* the part that does not grow, zeroed at first */
};

struct im_cache {
    pthread_mutex_t lock;
    bool shared; /* by threads; otherwise the lock is not taken */
    struct wk_map entries;
    struct wk_list lru;
    size_t bytes, bytes_max;
    uint64_t serial;
    void (*release)(struct im_cached *e); /* frees what a value refers to; may be NULL */
};

int im_cache_new(struct im_cache **out, uint64_t seed, size_t bytes_max);
/* The same for the use of one shard. */
int im_cache_new_local(struct im_cache **out, uint64_t seed, size_t bytes_max);
void im_cache_free(struct im_cache *cache);
void im_cache_drop_oldest(struct im_cache *cache); /* of a local cache that is not empty */
/* Starts a name in *k; the caller may append to it. */
wkim_slice im_cache_name(struct wk_key *k, const struct im_slot *is,
                         const struct wk_channel_key *key);
/* Locks a shared cache until im_cache_leave, also if it returns NULL.  A missing entry is added
 * unless value_bytes is 0 or memory is short. */
struct im_cached *im_cache_enter(struct im_cache *cache, wkim_slice name, size_t value_bytes);
void im_cache_leave(struct im_cache *cache, struct im_cached *entered);
#endif
