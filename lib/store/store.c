#include "store/store.h"
#include "base/mem.h"
#include "store/row_cache.h"
#include "store/txn.h"

void wk_store_close(struct wk_store *s)
{
    if (!s)
        return;
    s->ops->close(s->self);
    wk_row_cache_free(s->row_cache);
    wk_free(s->dir);
    wk_free(s);
}

int wk_store_flush(struct wk_store *s, struct wkim_error *err)
{
    return s->ops->flush(s->self, err);
}

int wk_store_compact(struct wk_store *s, _Atomic bool *cancel, struct wkim_error *err)
{
    return s->ops->compact ? s->ops->compact(s->self, cancel, err) : WKIM_OK;
}

int wk_store_checkpoint(struct wk_store *s, const char *dir, struct wkim_error *err)
{
    return s->ops->checkpoint(s->self, dir, err);
}

bool wk_store_stalled(struct wk_store *s)
{
    return s->ops->stalled(s->self);
}

int wk_store_fault(const struct wk_store *s)
{
    return atomic_load_explicit(&s->fault, memory_order_relaxed);
}

bool wk_store_damaged(const struct wk_store *s)
{
    return atomic_load_explicit(&s->damaged, memory_order_relaxed);
}

void wk_store_stats(struct wk_store *s, struct wk_store_stats *out)
{
    *out = (struct wk_store_stats){ 0 };
    s->ops->stats(s->self, out);
    if (s->row_cache)
        wk_row_cache_add_stats(s->row_cache, out);
}

/* A read whose rows are checked before its callback gets them. */
struct checked {
    const struct wk_store *store;
    wkim_slice key; /* of a get */
    wk_backend_value value;
    wk_backend_each each;
    void *arg;
};

static int store_check_value(void *arg, wkim_slice value)
{
    const struct checked *read = arg;
    const int rc = wk_row_check(read->store, read->key, value);

    return rc == WKIM_OK ? read->value(read->arg, value) : rc;
}

static int store_check_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct checked *read = arg;
    const int rc = wk_row_check(read->store, key, value);

    return rc == WKIM_OK ? read->each(read->arg, key, value) : rc;
}

int wk_store_get(struct wk_store *s, enum wk_column c, const struct wk_key *k, wk_backend_value fn,
                 void *arg)
{
    if (k->rc != WKIM_OK)
        return k->rc;
    struct checked read = { .store = s, .key = wk_key_slice(k), .value = fn, .arg = arg };

    return s->row_cache ? wk_row_cache_get(s, c, read.key, store_check_value, &read)
                        : s->ops->get(s->self, c, read.key, store_check_value, &read);
}

int wk_store_scan(struct wk_store *s, enum wk_column c, const struct wk_range *r,
                  wk_backend_each fn, void *arg)
{
    struct checked read = { .store = s, .each = fn, .arg = arg };

    return s->ops->scan(s->self, c, r, store_check_row, &read);
}

struct copy {
    struct wk_buf *out;
    uint8_t newest; /* format */
};

static int store_copy_value(void *arg, wkim_slice value)
{
    struct copy *c = arg;

    if (value.n == 0 || value.p[0] == 0 || value.p[0] > c->newest)
        return WKIM_ECORRUPT;
    if (wk_buf_reserve(c->out, value.n) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_buf_bytes(c->out, value.p + 1, value.n - 1);
    return WKIM_OK;
}

int wk_store_get_bytes(struct wk_store *s, enum wk_column c, const struct wk_key *k, uint8_t newest,
                       struct wk_buf *out)
{
    struct copy copy = { out, newest };

    return wk_store_get(s, c, k, store_copy_value, &copy);
}
