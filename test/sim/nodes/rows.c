#include "rows.h"
#include <stdlib.h>
#include "base/hash.h"
#include "cluster/seed.h"
#include "control/internal.h"
#include "replicas.h"
#include "store/key.h"

static uint32_t key_slot(wkim_slice key)
{
    const uint32_t slot = (uint32_t)(key.p[0] << 8 | key.p[1]);
    const bool of_node = slot == WK_NODE_ROWS || slot == WK_SLOT_CONTROL || slot == WK_CONTROL_OWN;

    if (slot >= SLOTS_MAX && !of_node)
        abort();
    return of_node ? SLOTS_MAX : slot;
}

/* Sums do not depend on the order in which rows came. */
static uint64_t row_hash(uint8_t column, wkim_slice key, wkim_slice value)
{
    if (key.p[2] == WK_TABLE_APPLIED)
        return 0; /* it names the term, too */
    if (key.p[2] == WK_TABLE_VALUE && memmem(key.p, key.n, WK_CONF_ROW, strlen(WK_CONF_ROW)))
        return 0; /* who came later learns the members from the first change in the log */
    return wk_hash64(value.p, value.n, wk_hash64(key.p, key.n, column));
}

struct row_sum {
    uint64_t *hash;
    wkim_slice key; /* of row_take_one */
    uint8_t column;
};

static int row_take_out(void *arg, wkim_slice key, wkim_slice value)
{
    const struct row_sum *r = arg;

    r->hash[key_slot(key)] -= row_hash(r->column, key, value);
    return WKIM_OK;
}

static int row_take_one(void *arg, wkim_slice value)
{
    return row_take_out(arg, ((const struct row_sum *)arg)->key, value);
}

/* What the operation replaces or deletes leaves the sum. */
void rows_changing(void *node, struct wk_store *rows, const struct wk_op *op, wkim_slice key,
                   wkim_slice value)
{
    struct node *n = node;
    struct row_sum sum = { n->hash, key, op->column };
    const struct wk_range r = { .lo = key, .hi = value };
    const enum wk_column column = (enum wk_column)op->column;

    if (op->kind != WK_OP_DELETE_RANGE)
        (void)rows->ops->get(rows->self, column, key, row_take_one, &sum);
    else if (rows->ops->scan(rows->self, column, &r, row_take_out, &sum) != WKIM_OK)
        abort();
    if (op->kind == WK_OP_PUT)
        n->hash[key_slot(key)] += row_hash(op->column, key, value);
    n->changed |= 1u << key_slot(key);
}

/* They become those of another node, or none: no applied index belongs to them. */
static bool is_between(struct wk_store *rows, uint32_t slot)
{
    struct wk_seed_mark m;

    if (wk_seed_mark_get(rows, slot, &m) != WKIM_OK)
        abort();
    return m.what == WK_MARK_PULLS || m.what == WK_MARK_FORGETS;
}

void rows_written(void *node, struct wk_store *rows)
{
    struct node *n = node;
    struct wk_row_applied a;

    for (uint32_t i = 0; i < SLOTS_MAX; i++) {
        if (n->changed >> i & 1 && !is_between(rows, i) && wk_applied_get(rows, i, &a) == WKIM_OK)
            replicas_applied(n, i, a.index, n->hash[i]);
    }
    n->changed = 0;
}
