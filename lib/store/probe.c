#include "store/probe.h"
#include "store/row_cache.h"
#include "store/txn.h"

/* How far a scan would have gone is unknown.  Each miss fetches a multiple of what it had read. */
#define SCAN_BYTES_MIN 8192
#define SCAN_GROWTH 8
#define DELETED_BYTES_MAX (1u << 20) /* probed of a range that is deleted */

/* In wk_probe.misses, followed by its keys. */
struct miss {
    uint64_t scan_bytes; /* 0: a get */
    uint32_t lo_bytes, hi_bytes;
    uint8_t column;
    bool descending, one_prefix;
};

static void probe_record(struct wk_store_probe *p, enum wk_column c, const struct wk_range *r,
                         uint64_t scan_bytes)
{
    const struct miss m = { scan_bytes, (uint32_t)r->lo.n, (uint32_t)r->hi.n,
                            (uint8_t)c, r->descending,     r->one_prefix };

    if (wk_buf_reserve(&p->misses, sizeof(m) + r->lo.n + r->hi.n) != WKIM_OK)
        return;
    wk_buf_bytes(&p->misses, &m, sizeof(m));
    wk_buf_bytes(&p->misses, r->lo.p, r->lo.n);
    wk_buf_bytes(&p->misses, r->hi.p, r->hi.n);
}

static struct miss probe_next(wkim_slice *misses, struct wk_range *r)
{
    struct miss m;

    memcpy(&m, misses->p, sizeof(m));
    const uint8_t *lo = misses->p + sizeof(m), *hi = lo + m.lo_bytes;
    *r = (struct wk_range){ wk_slice(lo, m.lo_bytes), wk_slice(hi, m.hi_bytes), m.descending,
                            m.one_prefix };
    *misses = wk_slice(hi + m.hi_bytes, misses->n - sizeof(m) - m.lo_bytes - m.hi_bytes);
    return m;
}

static int probe_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    struct wk_store_probe *p = self;
    const struct wk_store *cached = p->store.cached;
    int rc;

    if (p->row_cache && wk_row_cache_find(p->row_cache, c, key, fn, arg, &rc))
        return rc;
    rc = cached->ops->get(cached->self, c, key, fn, arg);
    if (rc != WKIM_EAGAIN)
        return rc;
    probe_record(p, c, &(struct wk_range){ .lo = key }, 0);
    return WKIM_ENOTFOUND;
}

struct counted {
    wk_backend_each fn;
    void *arg;
    uint64_t bytes;
};

static int probe_count_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct counted *scan = arg;

    scan->bytes += key.n + value.n;
    return scan->fn(scan->arg, key, value);
}

static int probe_scan(void *self, enum wk_column c, const struct wk_range *r, wk_backend_each fn,
                      void *arg)
{
    struct wk_store_probe *p = self;
    const struct wk_store *cached = p->store.cached;
    struct counted scan = { fn, arg, 0 };
    const int rc = cached->ops->scan(cached->self, c, r, probe_count_row, &scan);

    if (rc != WKIM_EAGAIN)
        return rc;
    probe_record(p, c, r, SCAN_BYTES_MIN + SCAN_GROWTH * scan.bytes);
    return WKIM_OK;
}

static int probe_batch_new(void *self, void **out)
{
    (void)self;
    *out = NULL;
    return WKIM_OK;
}

static void probe_batch_free(void *batch)
{
    (void)batch;
}

int wk_probe_init(struct wk_store_probe *p, struct wk_store *of)
{
    static const struct wk_backend_ops ops = { .get = probe_get,
                                               .scan = probe_scan,
                                               .batch_new = probe_batch_new,
                                               .batch_free = probe_batch_free };

    *p = (struct wk_store_probe){ .store = { .ops = &ops, .self = p, .cached = of->cached },
                                  .row_cache = of->row_cache };
    p->store.row_decodes = of->row_decodes; /* the read that follows reports the damage */
    return wk_txn_new(&p->txn, &p->store);
}

void wk_probe_fini(struct wk_store_probe *p)
{
    wk_txn_free(p->txn);
    wk_buf_fini(&p->misses);
}

static int probe_skip_value(void *arg, wkim_slice value)
{
    (void)arg;
    (void)value;
    return WKIM_OK;
}

static int probe_skip_row(void *arg, wkim_slice key, wkim_slice value)
{
    uint64_t *bytes_left = arg;

    if (key.n + value.n >= *bytes_left)
        return 1;
    *bytes_left -= key.n + value.n;
    return 0;
}

void wk_probe_commit(struct wk_store_probe *p)
{
    wkim_slice ops = wk_buf_slice(&p->txn->ops), key, end;
    struct wk_op op;

    while (wk_op_next(&ops, &op, &key, &end)) {
        const struct wk_range r = { key, end, false, op.column == WK_COLUMN_MESSAGES };
        uint64_t bytes_left = DELETED_BYTES_MAX;

        if (op.kind == WK_OP_DELETE_RANGE)
            (void)probe_scan(p, op.column, &r, probe_skip_row, &bytes_left);
    }
    wk_txn_clear(p->txn);
}

wkim_slice wk_probe_take(wkim_slice *misses, uint32_t count)
{
    const wkim_slice all = *misses;
    struct wk_range r;

    for (; count && misses->n; count--)
        (void)probe_next(misses, &r);
    return wk_slice(all.p, all.n - misses->n);
}

void wk_probe_fetch(struct wk_store *s, wkim_slice misses)
{
    while (misses.n) {
        struct wk_range r;
        struct miss m = probe_next(&misses, &r);

        if (m.scan_bytes)
            (void)s->ops->scan(s->self, m.column, &r, probe_skip_row, &m.scan_bytes);
        else
            (void)s->ops->get(s->self, m.column, r.lo, probe_skip_value, NULL);
    }
}
