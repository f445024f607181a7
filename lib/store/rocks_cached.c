/* The `cached` view of a RocksDB store: memtables, filters and the block cache. */
#include "store/rocks_options.h"
#include "base/mem.h"

struct cached {
    struct wk_store view;
    rocksdb_t *db;
    rocksdb_column_family_handle_t **family;
    rocksdb_readoptions_t *read;
};

static int cached_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    const struct cached *v = self;
    char *failure = NULL;
    size_t n = 0;
    rocksdb_pinnableslice_t *pin =
        rocksdb_get_pinned_cf(v->db, v->read, v->family[c], (const char *)key.p, key.n, &failure);

    if (!pin) {
        const int rc = failure ? WKIM_EAGAIN : WKIM_ENOTFOUND;

        rocksdb_free(failure);
        return rc;
    }
    const char *p = rocksdb_pinnableslice_value(pin, &n);
    /* For a missing data block, RocksDB may report success and an empty value.  No row is empty. */
    const int rc = n ? fn(arg, wk_slice(p, n)) : WKIM_EAGAIN;
    rocksdb_pinnableslice_destroy(pin);
    return rc;
}

static int cached_scan(void *self, enum wk_column c, const struct wk_range *range,
                       wk_backend_each fn, void *arg)
{
    const struct cached *v = self;
    const int rc = wk_rocks_scan_tier(v->db, v->family[c], WK_ROCKS_TIER_CACHE, range, fn, arg);

    return rc == WKIM_EIO ? WKIM_EAGAIN : rc; /* the status "Incomplete" or "TimedOut" */
}

static void cached_close(void *self)
{
    rocksdb_readoptions_destroy(((struct cached *)self)->read);
}

struct wk_store *wk_rocks_cached(rocksdb_t *db, rocksdb_column_family_handle_t **family)
{
    static const struct wk_backend_ops ops = { .close = cached_close,
                                               .get = cached_get,
                                               .scan = cached_scan };
    struct cached *v = wk_malloc(sizeof(*v));

    if (!v)
        return NULL;
    *v = (struct cached){ { .ops = &ops, .self = v }, db, family, rocksdb_readoptions_create() };
    wk_rocks_set_tier(v->read, WK_ROCKS_TIER_CACHE);
    return &v->view;
}
