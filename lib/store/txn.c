#include "store/txn.h"
#include "base/mem.h"
#include "store/row_cache.h"

/* A transaction that once grew very large gives its memory back. */
#define OPS_KEEP_BYTES (4u << 20)
#define DELETION_WEIGHT 1024 /* against 1 for a queue row */

int wk_txn_new(struct wk_txn **out, struct wk_store *s)
{
    struct wk_txn *t = wk_calloc(1, sizeof(*t));
    if (!t)
        return WKIM_ENOMEM;
    t->store = s;
    int rc = s->ops->batch_new(s->self, &t->batch);
    if (rc != WKIM_OK) {
        wk_free(t);
        return rc;
    }
    *out = t;
    return WKIM_OK;
}

void wk_txn_free(struct wk_txn *t)
{
    if (!t)
        return;
    t->store->ops->batch_free(t->batch);
    wk_buf_fini(&t->ops);
    wk_free(t);
}

void wk_txn_clear(struct wk_txn *t)
{
    if (t->ops.cap > OPS_KEEP_BYTES)
        wk_buf_fini(&t->ops);
    else
        wk_buf_clear(&t->ops);
    t->rc = WKIM_OK;
    t->deletions = 0;
}

uint64_t wk_store_deletions(const struct wk_store *s)
{
    return s->deletions / DELETION_WEIGHT;
}

size_t wk_txn_bytes(const struct wk_txn *t)
{
    return t->ops.n;
}

int wk_txn_rc(const struct wk_txn *t)
{
    return t->rc == WKIM_OK && t->ops.oom ? WKIM_ENOMEM : t->rc;
}

struct wk_txn_mark wk_txn_mark(const struct wk_txn *t)
{
    return (struct wk_txn_mark){ t->ops.n, wk_txn_rc(t) };
}

void wk_txn_cut(struct wk_txn *t, const struct wk_txn_mark *to)
{
    WK_ASSERT(!t->writing && to->bytes <= t->ops.n);
    t->ops.n = to->bytes;
    t->ops.oom = false;
    t->rc = to->rc;
}

int wk_txn_commit(struct wk_txn *t, struct wkim_error *err)
{
    int rc = wk_txn_rc(t);

    WK_ASSERT(!t->writing);
    if (rc != WKIM_OK)
        wk_fail(err, rc, "transaction of %zu bytes: %s", t->ops.n, wkim_strerror(rc));
    else if (t->ops.n > 0 && t->store->row_cache)
        rc = wk_row_cache_write(t->store, t->batch, wk_buf_slice(&t->ops), err);
    else if (t->ops.n > 0)
        rc = t->store->ops->write(t->store->self, t->batch, wk_buf_slice(&t->ops), err);
    if (rc == WKIM_OK && t->deletions)
        t->store->deletions += t->deletions;
    wk_txn_clear(t);
    return rc;
}

void wk_txn_fail(struct wk_txn *t, int rc)
{
    if (t->rc == WKIM_OK)
        t->rc = rc;
}

static void txn_op_begin(struct wk_txn *t, uint8_t kind, enum wk_column c, const struct wk_key *k,
                         size_t value_hint)
{
    struct wk_op op = { .kind = kind, .column = (uint8_t)c, .key_bytes = (uint32_t)k->n };

    WK_ASSERT(!t->writing);
    t->writing = true;
    if (kind != WK_OP_PUT)
        t->deletions += kind == WK_OP_DELETE && c == WK_COLUMN_QUEUES ? 1 : DELETION_WEIGHT;
    if (k->rc != WKIM_OK)
        wk_txn_fail(t, k->rc);
    t->op_at = t->ops.n;
    if (wk_buf_reserve(&t->ops, sizeof(op) + k->n + value_hint) != WKIM_OK) {
        wk_txn_fail(t, WKIM_ENOMEM);
        return;
    }
    wk_buf_bytes(&t->ops, &op, sizeof(op));
    wk_buf_bytes(&t->ops, k->p, k->n);
}

/* Fills in the length of what was appended since op_begin; drops the operation when it failed. */
static void txn_op_end(struct wk_txn *t)
{
    struct wk_op op;

    WK_ASSERT(t->writing && t->op_at <= t->ops.n);
    t->writing = false;
    if (t->rc != WKIM_OK || t->ops.oom) {
        wk_txn_fail(t, WKIM_ENOMEM);
        t->ops.n = t->op_at;
        return;
    }
    memcpy(&op, t->ops.p + t->op_at, sizeof(op));
    WK_ASSERT(t->ops.n - t->op_at >= sizeof(op) + op.key_bytes);
    size_t value = t->ops.n - t->op_at - sizeof(op) - op.key_bytes;
    if (value > UINT32_MAX) {
        wk_txn_fail(t, WKIM_ETOOBIG);
        t->ops.n = t->op_at;
        return;
    }
    op.value_bytes = (uint32_t)value;
    memcpy(t->ops.p + t->op_at, &op, sizeof(op));
}

struct wk_buf *wk_txn_put_begin(struct wk_txn *t, enum wk_column c, const struct wk_key *k,
                                size_t value_hint)
{
    txn_op_begin(t, WK_OP_PUT, c, k, value_hint);
    return &t->ops;
}

void wk_txn_put_end(struct wk_txn *t)
{
    txn_op_end(t);
}

wkim_slice wk_txn_value(const struct wk_txn *t, size_t at)
{
    wkim_slice ops, key, value = { NULL, 0 };
    struct wk_op op;

    if (t->rc != WKIM_OK || t->ops.oom || at >= t->ops.n)
        return value;
    ops = wk_slice(t->ops.p + at, t->ops.n - at);
    (void)wk_op_next(&ops, &op, &key, &value);
    return value;
}

void wk_txn_delete(struct wk_txn *t, enum wk_column c, const struct wk_key *k)
{
    txn_op_begin(t, WK_OP_DELETE, c, k, 0);
    txn_op_end(t);
}

void wk_txn_delete_range(struct wk_txn *t, enum wk_column c, const struct wk_key *lo,
                         const struct wk_key *hi)
{
    if (hi->rc != WKIM_OK)
        wk_txn_fail(t, hi->rc);
    txn_op_begin(t, WK_OP_DELETE_RANGE, c, lo, hi->n);
    wk_buf_bytes(&t->ops, hi->p, hi->n);
    txn_op_end(t);
}

int wk_store_scan_after(struct wk_store *s, struct wk_key *after, wk_backend_each fn, void *arg)
{
    if (after->rc != WKIM_OK)
        return after->rc;
    const uint8_t end[WK_KEY_HEAD_BYTES] = { after->p[0], after->p[1], (uint8_t)(after->p[2] + 1) };
    if (after->n > WK_KEY_HEAD_BYTES)
        wk_key_after_prefix(after);
    const struct wk_range r = { wk_key_slice(after), wk_slice(end, sizeof(end)), false, false };
    return wk_store_scan(s, WK_COLUMN_METADATA, &r, fn, arg);
}
