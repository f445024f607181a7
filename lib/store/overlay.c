#include "store/overlay.h"
#include <stdlib.h>

struct change {
    wkim_slice key, value; /* both point into the overlay's changes */
    bool deletes;
};

int wk_overlay_get(const struct wk_overlay *o, enum wk_column c, wkim_slice key,
                   wk_backend_value fn, void *arg)
{
    wkim_slice ops = o->changes, k, v;
    struct change last = { 0 };
    struct wk_op op;

    while (wk_op_next(&ops, &op, &k, &v)) {
        if (op.column == c && wk_slice_eq(k, key))
            last = (struct change){ k, v, op.kind == WK_OP_DELETE };
    }
    if (!last.key.p)
        return o->ops->get(o->self, c, key, fn, arg);
    return last.deletes ? WKIM_ENOTFOUND : fn(arg, last.value);
}

/* By key; changes of one key in the order in which they were made. */
static int overlay_compare(const void *left, const void *right)
{
    const struct change *a = left, *b = right;
    const int order = wk_slice_cmp(a->key, b->key);

    return order ? order : (a->key.p > b->key.p) - (a->key.p < b->key.p);
}

/* Sorts the changes and keeps the last one of each key.  Returns how many are left. */
static size_t overlay_sort(struct change *changes, size_t n)
{
    size_t kept = 0;

    if (n > 1)
        qsort(changes, n, sizeof(*changes), overlay_compare);
    for (size_t i = 0; i < n; i++) {
        if (i + 1 == n || !wk_slice_eq(changes[i].key, changes[i + 1].key))
            changes[kept++] = changes[i];
    }
    return kept;
}

struct merge {
    const struct change *changes;
    size_t n, used;
    bool descending;
    wk_backend_each fn;
    void *arg;
};

static const struct change *overlay_next(const struct merge *m)
{
    return &m->changes[m->descending ? m->n - 1 - m->used : m->used];
}

static int overlay_give_next(struct merge *m)
{
    const struct change *c = overlay_next(m);

    m->used++;
    return c->deletes ? WKIM_OK : m->fn(m->arg, c->key, c->value);
}

static int overlay_merge_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct merge *m = arg;

    while (m->used < m->n) {
        const int order = wk_slice_cmp(overlay_next(m)->key, key);
        if (m->descending ? order < 0 : order > 0)
            break;
        const int rc = overlay_give_next(m);
        if (rc != WKIM_OK || order == 0)
            return rc;
    }
    return m->fn(m->arg, key, value);
}

int wk_overlay_scan(const struct wk_overlay *o, enum wk_column c, const struct wk_range *r,
                    wk_backend_each fn, void *arg)
{
    struct wk_buf found = WK_BUF_INIT;
    wkim_slice ops = o->changes, k, v;
    struct wk_op op;

    while (wk_op_next(&ops, &op, &k, &v)) {
        if (op.column == c && wk_slice_cmp(k, r->lo) >= 0 && wk_slice_cmp(k, r->hi) < 0)
            wk_buf_bytes(&found, &(struct change){ k, v, op.kind == WK_OP_DELETE },
                         sizeof(struct change));
    }
    struct change *changes = (void *)found.p;
    struct merge m = { .changes = changes,
                       .n = overlay_sort(changes, found.n / sizeof(*changes)),
                       .descending = r->descending,
                       .fn = fn,
                       .arg = arg };
    int rc = found.oom ? WKIM_ENOMEM : o->ops->scan(o->self, c, r, overlay_merge_row, &m);
    while (rc == WKIM_OK && m.used < m.n)
        rc = overlay_give_next(&m);
    wk_buf_fini(&found);
    return rc;
}
