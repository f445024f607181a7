#include "im/ranking.h"
#include <stdlib.h>
#include "base/mem.h"

static int ranking_compare(const void *a, const void *b)
{
    const struct im_ranked *x = a, *y = b;

    if (x->weight != y->weight)
        return x->weight < y->weight ? -1 : 1;
    return x->conn < y->conn ? -1 : x->conn > y->conn;
}

void im_ranking_sort(struct im_ranking *r)
{
    if (r->n)
        qsort(r->v, r->n, sizeof(*r->v), ranking_compare);
    r->full = r->n >= r->most;
    if (r->full)
        r->n = (size_t)r->most;
}

void im_ranking_add(struct im_ranking *r, struct im_ranked one)
{
    if (r->n / 2 >= r->most)
        im_ranking_sort(r);
    if (r->full && ranking_compare(&one, &r->v[r->most - 1]) > 0)
        return;
    if (r->n == r->cap) {
        const size_t cap = r->cap ? 2 * r->cap : 16;
        struct im_ranked *v = wk_realloc(r->v, cap * sizeof(*v));
        if (!v) {
            r->oom = true;
            return;
        }
        r->v = v;
        r->cap = cap;
    }
    r->v[r->n++] = one;
}
