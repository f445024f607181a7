#include "im/history/by_id.h"
#include "im/channel/cache.h"
#include "im/channel/gaps.h"

#define ZONE_MESSAGES 256
#define ZONE_BYTES (1u << 20)

struct zone {
    uint64_t first, last;
    int64_t min_id, max_id;
};

/* The value of a cache entry, whose list holds the zones. */
struct zone_map {
    uint64_t first, last; /* what the zones cover together, without gaps; first 0: nothing */
};

struct search {
    struct im_gaps channel;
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

/* Keeps the zone if it extends the map.  Another search may have been there first. */
static void by_id_remember(const struct search *s)
{
    struct im_cache *cache = s->channel.is->im->zones;
    const struct zone *z = &s->zone;
    struct im_cached *e = im_cache_enter(cache, s->name, sizeof(struct zone_map));
    struct zone_map *map = e ? (struct zone_map *)e->value : NULL;

    if (map && !map->first)
        *map = (struct zone_map){ z->last + 1, z->last };
    if (map && z->first <= map->last + 1 && z->last + 1 >= map->first &&
        (z->first < map->first || z->last > map->last) &&
        wk_buf_reserve(&e->list, sizeof(*z)) == WKIM_OK) {
        wk_buf_bytes(&e->list, z, sizeof(*z));
        map->first = z->first < map->first ? z->first : map->first;
        map->last = z->last > map->last ? z->last : map->last;
    }
    im_cache_leave(cache, e);
}

/* Appends (u64 first, u64 last) of the zones that can hold the id.  Without a map, *covered stays.
 */
static void by_id_candidates(const struct search *s, struct zone *covered, struct wk_buf *out)
{
    struct im_cache *cache = s->channel.is->im->zones;
    struct im_cached *e = im_cache_enter(cache, s->name, 0);
    const struct zone_map *map = e ? (struct zone_map *)e->value : NULL;
    struct zone z;

    if (map)
        *covered = (struct zone){ .first = map->first, .last = map->last };
    for (size_t at = 0; e && at < e->list.n; at += sizeof(z)) {
        memcpy(&z, e->list.p + at, sizeof(z));
        if (z.min_id <= s->id && s->id <= z.max_id) {
            wk_buf_u64(out, z.first);
            wk_buf_u64(out, z.last);
        }
    }
    im_cache_leave(cache, e);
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
    const int rc = im_gaps_scan(&s->channel, first, last, down, by_id_visit, s);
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
        if (atomic_load(&s->channel.is->im->keep_stopped))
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
    struct search s = { .channel = { .is = is, .key = *key, .bounds = *bounds }, .id = id };

    s.name = im_cache_name(&name, is, key);
    int rc = by_id_guess(&s, bounds);
    if (rc >= 0 && !s.found)
        rc = by_id_search_all(&s, bounds);
    *seq = s.found >= bounds->first ? s.found : 0;
    return rc < 0 ? rc : WKIM_OK;
}
