/* Requests read the same few rows again and again: a user's token, account and push registrations,
 * a channel's row, a slot's epoch.  Many of them do not exist.  Even from memory, RocksDB consults
 * each memtable and table file for such a get.  This cache answers it from one small block.
 *
 * A key's hash chooses a set, whose rows lie packed in that block, oldest first.  A write removes
 * its rows before the back end gets it, and a set takes in no result of a get that overlapped a
 * write to it.  So the cache only ever gives what the back end would give at that moment.
 *
 * The rows of a range may be in any set.  So each row carries the age of its table (one table of
 * one slot), and counts only while that is unchanged.  Deleting a range raises the age of its
 * table. */
#include "store/row_cache.h"
#include <pthread.h>
#include "base/hash.h"
#include "base/mem.h"
#include "store/key.h"
#include "store/small_read.h"

#define SET_BYTES 1024
#define SET_ROWS 16
#define HIT_BYTES 256 /* what a hit costs a small read, besides its value */

/* In a block, this is followed by the key and the value. */
struct row {
    uint32_t age; /* of its table, before the back end was asked */
    uint16_t key_bytes, value_bytes;
    uint8_t column;
    bool exists;
};

struct set {
    pthread_mutex_t lock;
    uint8_t *block;      /* NULL until the first row */
    uint64_t generation; /* of the cache, when the set was last used */
    uint64_t version;    /* rises whenever a write has ended */
    uint32_t writes;     /* under way */
    uint16_t used, n;
    uint8_t tags[SET_ROWS]; /* a byte of each row's hash, so that most misses read no block */
};

/* Shared by the tables with the same hash. */
struct table {
    _Atomic uint32_t age;
    _Atomic uint32_t deletions; /* of ranges, under way */
};

struct wk_row_cache {
    _Atomic uint64_t generation; /* raising it empties all sets */
    _Atomic uint32_t suspended;
    _Atomic uint64_t blocks, hits;
    size_t n_sets;
    struct table *tables; /* as many as sets */
    struct set sets[];
};

/* One key on its way through the cache. */
struct lookup {
    struct wk_row_cache *cache;
    struct set *set;
    struct table *table;
    uint32_t age; /* of the table, when the get began */
    wkim_slice key;
    uint8_t column, tag;
    uint64_t version; /* of the set, before the back end was asked */
    wk_backend_value fn;
    void *arg;
    bool found; /* the back end has given a value */
};

#define FIXED_BYTES (sizeof(struct set) + sizeof(struct table))

struct wk_row_cache *wk_row_cache_new(uint64_t bytes)
{
    const size_t each = SET_BYTES + FIXED_BYTES, n = bytes > each ? bytes / each : 1;
    struct wk_row_cache *cache = wk_calloc(1, sizeof(*cache) + n * FIXED_BYTES);

    if (cache)
        cache->tables = (struct table *)(cache->sets + n);
    for (; cache && cache->n_sets < n; cache->n_sets++)
        pthread_mutex_init(&cache->sets[cache->n_sets].lock, NULL);
    return cache;
}

void wk_row_cache_free(struct wk_row_cache *cache)
{
    for (size_t i = 0; cache && i < cache->n_sets; i++) {
        pthread_mutex_destroy(&cache->sets[i].lock);
        wk_free(cache->sets[i].block);
    }
    wk_free(cache);
}

void wk_row_cache_add_stats(const struct wk_row_cache *cache, struct wk_store_stats *to)
{
    to->cache_bytes += cache->blocks * SET_BYTES + cache->n_sets * FIXED_BYTES;
    to->rows_read += cache->hits;
}

void wk_row_cache_suspend(struct wk_row_cache *cache)
{
    cache->suspended++;
    cache->generation++;
}

/* In this order: a reader that sees the suspension ended must also see the new generation. */
void wk_row_cache_resume(struct wk_row_cache *cache)
{
    cache->generation++;
    cache->suspended--;
}

/* ---- sets ---- */

/* Messages and the senders' positions are written often and seldom read twice. */
static bool row_cache_covers(enum wk_column c)
{
    return c == WK_COLUMN_METADATA || c == WK_COLUMN_QUEUES;
}

static struct table *row_cache_table(const struct wk_row_cache *cache, wkim_slice key)
{
    uint64_t head = 0;

    for (size_t i = 0; i < key.n && i < WK_KEY_HEAD_BYTES; i++)
        head = head << 8 | key.p[i];
    return &cache->tables[(head * 0x9e3779b97f4a7c15ULL >> 32) * cache->n_sets >> 32];
}

static struct lookup row_cache_locate(struct wk_row_cache *cache, enum wk_column c, wkim_slice key)
{
    const uint64_t hash = wk_hash64(key.p, key.n, c);
    struct table *table = row_cache_table(cache, key);

    return (struct lookup){ .cache = cache,
                            .set = &cache->sets[(hash >> 8) % cache->n_sets],
                            .table = table,
                            .age = table->age,
                            .key = key,
                            .column = (uint8_t)c,
                            .tag = (uint8_t)hash };
}

static struct set *row_cache_lock(const struct lookup *l)
{
    struct set *set = l->set;

    pthread_mutex_lock(&set->lock);
    const uint64_t generation = l->cache->generation;
    if (set->generation != generation) {
        set->generation = generation;
        set->version++;
        set->used = set->n = 0;
    }
    return set;
}

/* Where a row is in its set. */
struct place {
    size_t index, offset;
    struct row row;
};

static size_t row_cache_size(struct row row)
{
    return sizeof(row) + row.key_bytes + row.value_bytes;
}

static bool row_cache_search(const struct lookup *l, struct place *at)
{
    const struct set *set = l->set;

    if (!memchr(set->tags, l->tag, set->n))
        return false;
    for (*at = (struct place){ 0 }; at->index < set->n; at->index++) {
        const uint8_t *p = set->block + at->offset;

        memcpy(&at->row, p, sizeof(at->row));
        if (set->tags[at->index] == l->tag && at->row.column == l->column &&
            wk_slice_eq(wk_slice(p + sizeof(at->row), at->row.key_bytes), l->key))
            return true;
        at->offset += row_cache_size(at->row);
    }
    return false;
}

static void row_cache_remove(struct set *set, const struct place *at)
{
    const size_t size = row_cache_size(at->row);

    set->used = (uint16_t)(set->used - size);
    set->n--;
    memmove(set->block + at->offset, set->block + at->offset + size, set->used - at->offset);
    memmove(set->tags + at->index, set->tags + at->index + 1, set->n - at->index);
}

static void row_cache_append(const struct lookup *l, wkim_slice value)
{
    const struct row row = { l->age, (uint16_t)l->key.n, (uint16_t)value.n, l->column, l->found };
    struct set *set = l->set;

    if (!set->block) {
        set->block = wk_malloc(SET_BYTES);
        if (!set->block)
            return;
        l->cache->blocks++;
    }
    while (set->n == SET_ROWS || set->used + row_cache_size(row) > SET_BYTES) {
        struct place oldest = { 0 };

        memcpy(&oldest.row, set->block, sizeof(oldest.row));
        row_cache_remove(set, &oldest);
    }
    uint8_t *p = set->block + set->used;
    memcpy(p, &row, sizeof(row));
    memcpy(p + sizeof(row), l->key.p, l->key.n);
    if (value.n)
        memcpy(p + sizeof(row) + l->key.n, value.p, value.n);
    set->used = (uint16_t)(set->used + row_cache_size(row));
    set->tags[set->n++] = l->tag;
}

/* ---- reading ---- */

/* True: *rc is the result of the get.  The callback runs without the lock, as it may read too. */
static bool row_cache_answer(struct lookup *l, int *rc)
{
    uint8_t value[WK_ROW_CACHE_ROW_BYTES];
    struct set *set = row_cache_lock(l);
    struct place at;
    const bool hit = row_cache_search(l, &at) && at.row.age == l->table->age;

    if (hit)
        memcpy(value, set->block + at.offset + sizeof(at.row) + l->key.n, at.row.value_bytes);
    l->version = set->version;
    pthread_mutex_unlock(&set->lock);
    if (!hit)
        return false;
    *rc = wk_small_read_is_on() ? wk_small_read_charge(HIT_BYTES + at.row.value_bytes) : WKIM_OK;
    if (*rc == WKIM_OK)
        *rc = at.row.exists ? l->fn(l->arg, wk_slice(value, at.row.value_bytes)) : WKIM_ENOTFOUND;
    return true;
}

static void row_cache_keep(const struct lookup *l, wkim_slice value)
{
    struct place at;

    if (l->key.n + value.n > WK_ROW_CACHE_ROW_BYTES || l->cache->suspended || l->table->deletions)
        return;
    struct set *set = row_cache_lock(l);
    /* A suspension that began after the test above has raised the generation, or is about to.  The
     * same holds for a deletion and the age. */
    if (!set->writes && set->version == l->version) {
        if (row_cache_search(l, &at))
            row_cache_remove(set, &at);
        row_cache_append(l, value);
    }
    pthread_mutex_unlock(&set->lock);
}

static int row_cache_take_value(void *arg, wkim_slice value)
{
    struct lookup *l = arg;

    l->found = true;
    row_cache_keep(l, value);
    return l->fn(l->arg, value);
}

bool wk_row_cache_find(struct wk_row_cache *cache, enum wk_column c, wkim_slice key,
                       wk_backend_value fn, void *arg, int *rc)
{
    if (!row_cache_covers(c))
        return false;
    struct lookup l = row_cache_locate(cache, c, key);
    l.fn = fn;
    l.arg = arg;
    return row_cache_answer(&l, rc);
}

int wk_row_cache_get(struct wk_store *s, enum wk_column c, wkim_slice key, wk_backend_value fn,
                     void *arg)
{
    int rc;

    if (!row_cache_covers(c))
        return s->ops->get(s->self, c, key, fn, arg);
    struct lookup l = row_cache_locate(s->row_cache, c, key);
    l.fn = fn;
    l.arg = arg;
    if (row_cache_answer(&l, &rc)) {
        atomic_fetch_add_explicit(&l.cache->hits, 1, memory_order_relaxed);
        return rc;
    }
    rc = s->ops->get(s->self, c, key, row_cache_take_value, &l);
    if (rc == WKIM_ENOTFOUND && !l.found)
        row_cache_keep(&l, WK_LIT(""));
    return rc;
}

/* ---- writing ---- */

static void row_cache_begin_write(const struct lookup *l)
{
    struct set *set = row_cache_lock(l);
    struct place at;

    if (row_cache_search(l, &at))
        row_cache_remove(set, &at);
    set->writes++;
    pthread_mutex_unlock(&set->lock);
}

static void row_cache_end_write(const struct lookup *l)
{
    struct set *set = row_cache_lock(l);

    set->writes--;
    set->version++;
    pthread_mutex_unlock(&set->lock);
}

/* The one table with all keys from `first` up to but not including `end`, or NULL. */
static struct table *row_cache_table_of_range(const struct wk_row_cache *cache, wkim_slice first,
                                              wkim_slice end)
{
    const size_t last = WK_KEY_HEAD_BYTES - 1;

    if (first.n <= last || end.n <= last || memcmp(first.p, end.p, last) != 0)
        return NULL;
    const bool ends_with_table = end.n == WK_KEY_HEAD_BYTES && end.p[last] == first.p[last] + 1;
    return end.p[last] == first.p[last] || ends_with_table ? row_cache_table(cache, first) : NULL;
}

/* Ages repeat in the end, so the cache is emptied twice in each round of them. */
static void row_cache_raise_age(struct wk_row_cache *cache, struct table *table)
{
    if (++table->age % (1U << 31) == 0)
        cache->generation++;
}

/* table NULL: the range spans several. */
static void row_cache_begin_range(struct wk_row_cache *cache, struct table *table)
{
    if (!table) {
        wk_row_cache_suspend(cache);
        return;
    }
    table->deletions++;
    row_cache_raise_age(cache, table);
}

static void row_cache_end_range(struct wk_row_cache *cache, struct table *table)
{
    if (!table) {
        wk_row_cache_resume(cache);
        return;
    }
    row_cache_raise_age(cache, table);
    table->deletions--;
}

/* False: no operation concerns the cache. */
static bool row_cache_mark(struct wk_row_cache *cache, wkim_slice ops,
                           void (*row)(const struct lookup *l),
                           void (*range)(struct wk_row_cache *cache, struct table *table))
{
    wkim_slice key, value;
    struct wk_op op;
    bool any = false;

    while (wk_op_next(&ops, &op, &key, &value)) {
        if (!row_cache_covers(op.column))
            continue;
        any = true;
        if (op.kind == WK_OP_DELETE_RANGE) {
            range(cache, row_cache_table_of_range(cache, key, value));
        } else {
            const struct lookup l = row_cache_locate(cache, op.column, key);
            row(&l);
        }
    }
    return any;
}

int wk_row_cache_write(struct wk_store *s, void *batch, wkim_slice ops, struct wkim_error *err)
{
    const bool any =
        row_cache_mark(s->row_cache, ops, row_cache_begin_write, row_cache_begin_range);
    const int rc = s->ops->write(s->self, batch, ops, err);

    if (any)
        (void)row_cache_mark(s->row_cache, ops, row_cache_end_write, row_cache_end_range);
    return rc;
}
