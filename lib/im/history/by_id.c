#include "im/history/by_id.h"
#include "im/channel/revision.h"

#define ZONE_MESSAGES 256
#define ZONE_BYTES (1u << 20)
#define CACHE_BYTES (32u << 20) /* about 200 million messages */

struct zone {
    uint64_t first, last;
    int64_t min_id, max_id;
};

struct zone_map {
    struct wk_map_entry entry;
    struct wk_list lru;
    uint64_t first, last; /* what the zones cover together, without gaps */
    struct wk_buf zones;
    uint8_t name[];
};

struct im_zones {
    pthread_mutex_t lock;
    struct wk_map maps;
    struct wk_list lru;
    size_t bytes;
};

struct search {
    struct im_slot *is;
    const struct wk_channel_key *key;
    wkim_slice name; /* in the cache */
    int64_t id;
    uint64_t found;
    /* Of the last read: */
    struct zone zone;
    uint64_t at;
    uint32_t messages_left;
    size_t bytes;
};

/* ---- the cache ------------------------------------------------------------------------------- */

int im_zones_new(struct im *im, uint64_t seed)
{
    struct im_zones *cache = im->zones = wk_calloc(1, sizeof(*cache));

    if (!cache)
        return WKIM_ENOMEM;
    pthread_mutex_init(&cache->lock, NULL);
    wk_map_init(&cache->maps, seed);
    wk_list_init(&cache->lru);
    return WKIM_OK;
}

static void by_id_evict(struct im_zones *cache)
{
    struct zone_map *map = WK_CONTAINER(wk_list_pop(&cache->lru), struct zone_map, lru);

    cache->bytes -= sizeof(*map) + map->entry.key.n + map->zones.cap;
    wk_map_remove(&cache->maps, &map->entry);
    wk_buf_fini(&map->zones);
    wk_free(map);
}

void im_zones_free(struct im *im)
{
    if (!im->zones)
        return;
    while (im->zones->maps.count)
        by_id_evict(im->zones);
    wk_map_fini(&im->zones->maps);
    pthread_mutex_destroy(&im->zones->lock);
    wk_free(im->zones);
}

static struct zone_map *by_id_map(struct im_zones *cache, wkim_slice name)
{
    struct wk_map_entry *e = wk_map_get(&cache->maps, name);

    if (!e)
        return NULL;
    struct zone_map *map = WK_CONTAINER(e, struct zone_map, entry);
    wk_list_remove(&map->lru);
    wk_list_push(&cache->lru, &map->lru);
    return map;
}

static struct zone_map *by_id_new_map(struct im_zones *cache, wkim_slice name, uint64_t last)
{
    struct zone_map *map = wk_calloc(1, sizeof(*map) + name.n);

    if (!map)
        return NULL;
    memcpy(map->name, name.p, name.n);
    if (wk_map_put(&cache->maps, &map->entry, wk_slice(map->name, name.n)) != WKIM_OK) {
        wk_free(map);
        return NULL;
    }
    map->first = last + 1;
    map->last = last;
    wk_list_push(&cache->lru, &map->lru);
    cache->bytes += sizeof(*map) + name.n;
    return map;
}

/* Keeps the zone if it extends the map.  Another search may have been there first. */
static void by_id_remember(const struct search *s)
{
    struct im_zones *cache = s->is->im->zones;
    const struct zone *z = &s->zone;

    pthread_mutex_lock(&cache->lock);
    struct zone_map *map = by_id_map(cache, s->name);
    if (!map)
        map = by_id_new_map(cache, s->name, z->last);
    if (map && z->first <= map->last + 1 && z->last + 1 >= map->first &&
        (z->first < map->first || z->last > map->last)) {
        cache->bytes -= map->zones.cap;
        if (wk_buf_reserve(&map->zones, sizeof(*z)) == WKIM_OK) {
            wk_buf_bytes(&map->zones, z, sizeof(*z));
            map->first = z->first < map->first ? z->first : map->first;
            map->last = z->last > map->last ? z->last : map->last;
        }
        cache->bytes += map->zones.cap;
    }
    while (cache->bytes > CACHE_BYTES && cache->maps.count > 1)
        by_id_evict(cache);
    pthread_mutex_unlock(&cache->lock);
}

/* Appends (u64 first, u64 last) of the zones that can hold the id.  Without a map, *covered stays.
 */
static void by_id_candidates(const struct search *s, struct zone *covered, struct wk_buf *out)
{
    struct im_zones *cache = s->is->im->zones;
    struct zone z;

    pthread_mutex_lock(&cache->lock);
    const struct zone_map *map = by_id_map(cache, s->name);
    if (map)
        *covered = (struct zone){ .first = map->first, .last = map->last };
    for (size_t at = 0; map && at < map->zones.n; at += sizeof(z)) {
        memcpy(&z, map->zones.p + at, sizeof(z));
        if (z.min_id <= s->id && s->id <= z.max_id) {
            wk_buf_u64(out, z.first);
            wk_buf_u64(out, z.last);
        }
    }
    pthread_mutex_unlock(&cache->lock);
}

/* ---- searching ------------------------------------------------------------------------------- */

static int by_id_visit(void *arg, uint64_t seq, wkim_slice record)
{
    struct search *s = arg;
    struct wk_record r;

    if (wk_record_decode(&r, record) != WKIM_OK)
        return 0;
    if (r.message_id == s->id)
        s->found = seq;
    if (r.message_id < s->zone.min_id)
        s->zone.min_id = r.message_id;
    if (r.message_id > s->zone.max_id)
        s->zone.max_id = r.message_id;
    s->at = seq;
    s->bytes += record.n;
    return s->found || --s->messages_left == 0 || s->bytes >= ZONE_BYTES;
}

/* Reads one zone from one end of first..last.  0: it has reached the other end; 1: not; an error.
 */
static int by_id_read(struct search *s, uint64_t first, uint64_t last, bool down, uint32_t messages)
{
    s->zone = (struct zone){ first, last, INT64_MAX, INT64_MIN };
    s->messages_left = messages;
    s->bytes = 0;
    const int rc = wk_message_scan(wk_slot_store(s->is->slot), wk_slot_id(s->is->slot), s->key,
                                   first, last, down, by_id_visit, s);
    if (rc == 1)
        *(down ? &s->zone.first : &s->zone.last) = s->at;
    return rc;
}

static int by_id_guess(struct search *s, const struct im_bounds *b)
{
    uint64_t low = b->first, high = b->last;
    int rc = 0;

    while (low < high && !s->found && rc >= 0) {
        const uint64_t middle = low + (high - low) / 2;

        rc = by_id_read(s, middle, high, false, 1);
        if (s->zone.min_id >= s->id)
            high = middle;
        else
            low = s->at + 1;
    }
    if (rc >= 0 && !s->found)
        rc = by_id_read(s, low, b->last, false, ZONE_MESSAGES);
    if (rc >= 0 && !s->found)
        rc = by_id_read(s, b->first, low - 1, true, ZONE_MESSAGES);
    return rc;
}

/* Reads first..last until the message is found, and remembers the full zones on the way. */
static int by_id_sweep(struct search *s, uint64_t first, uint64_t last, bool down)
{
    while (!s->found) {
        const int rc = by_id_read(s, first, last, down, ZONE_MESSAGES);

        if (rc != 1 || s->found)
            return rc;
        if (atomic_load(&s->is->im->keep_stopped))
            return WKIM_ESTOPPED;
        by_id_remember(s);
        if (down)
            last = s->at - 1;
        else
            first = s->at + 1;
    }
    return 0;
}

static int by_id_search_all(struct search *s, const struct im_bounds *b)
{
    struct zone covered = { .first = b->last + 1, .last = b->last };
    struct wk_buf candidates = WK_BUF_INIT;

    by_id_candidates(s, &covered, &candidates);
    int rc = candidates.oom ? WKIM_ENOMEM : 0;
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&candidates));
         rc >= 0 && wk_cursor_left(&c);) {
        const uint64_t first = wk_cursor_u64(&c);

        rc = by_id_sweep(s, first > b->first ? first : b->first, wk_cursor_u64(&c), false);
    }
    wk_buf_fini(&candidates);
    if (rc >= 0)
        rc = by_id_sweep(s, covered.last + 1, b->last, false);
    return rc < 0 ? rc : by_id_sweep(s, b->first, covered.first - 1, true);
}

int im_find_id(struct im_slot *is, const struct wk_channel_key *key, const struct im_bounds *bounds,
               int64_t id, uint64_t *seq)
{
    struct wk_key name;
    uint16_t leader;
    /* Zones belong to one leadership: a read that outlasts it may see a half-replaced replica. */
    const uint64_t route = wk_cluster_route(is->im->opt.cluster, wk_slot_id(is->slot), &leader);
    struct search s = { .is = is, .key = key, .id = id };

    s.name = im_key_with_number(&name, key, route);
    int rc = by_id_guess(&s, bounds);
    if (rc >= 0 && !s.found)
        rc = by_id_search_all(&s, bounds);
    *seq = s.found >= bounds->first ? s.found : 0;
    return rc < 0 ? rc : WKIM_OK;
}
