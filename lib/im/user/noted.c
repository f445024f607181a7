#include "im/user/noted.h"
#include <stdlib.h>
#include "im/internal.h"

struct scan {
    struct wk_buf text; /* repeated (str uid, u64 conn, u8 flag, str device) */
    size_t n;
    const uint64_t *known;
    size_t n_known;
};

void im_noted_put_key(struct wk_buf *b, wkim_slice uid, uint64_t node, uint64_t id)
{
    wk_buf_str(b, uid);
    wk_buf_u64(b, node);
    wk_buf_u64(b, id);
}

static int noted_compare_numbers(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static int noted_compare(const void *a, const void *b)
{
    const struct im_noted_conn *x = a, *y = b;
    const int order = wk_slice_cmp(x->uid, y->uid);

    return order ? order : noted_compare_numbers(&x->conn, &y->conn);
}

static int noted_keep_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct scan *s = arg;
    struct wk_cursor c = wk_cursor(key);
    const wkim_slice uid = wk_cursor_str(&c);
    const uint64_t node = wk_cursor_u64(&c), conn = im_conn_of(node, wk_cursor_u64(&c));

    if (c.bad || bsearch(&conn, s->known, s->n_known, sizeof(conn), noted_compare_numbers))
        return 0;
    wk_buf_str(&s->text, uid);
    wk_buf_u64(&s->text, conn);
    wk_buf_u8(&s->text, value.n ? value.p[0] : 0);
    struct wk_cursor row = wk_cursor(value);
    (void)wk_cursor_u8(&row);
    wk_buf_str(&s->text, wk_cursor_str(&row));
    s->n++;
    return s->text.oom ? WKIM_ENOMEM : 0;
}

static int noted_make_tallies(struct im_noted *all)
{
    size_t first = 0; /* of the current uid */

    all->tallies = wk_calloc(all->n, sizeof(*all->tallies));
    if (!all->tallies)
        return WKIM_ENOMEM;
    for (struct im_noted_conn *c = all->conns; c < all->conns + all->n; c++) {
        if (!wk_slice_eq(c->uid, all->tallies[first].uid))
            first = all->n_tallies;
        c->tally = first;
        while (c->tally < all->n_tallies && all->tallies[c->tally].flag != c->flag)
            c->tally++;
        if (c->tally == all->n_tallies)
            all->tallies[all->n_tallies++] = (struct im_noted_tally){ c->uid, 0, c->flag };
        all->tallies[c->tally].n++;
    }
    return WKIM_OK;
}

int im_noted_read(struct im_noted **out, struct wk_store *store, uint32_t slot, uint64_t *known,
                  size_t n_known)
{
    struct scan s = { .known = known, .n_known = n_known };

    qsort(known, n_known, sizeof(*known), noted_compare_numbers);
    const int rc = wk_row_scan(store, slot, IM_TABLE_PRESENT, wk_slice(NULL, 0), wk_slice(NULL, 0),
                               noted_keep_row, &s);
    struct im_noted *all =
        rc == WKIM_OK && s.n ? wk_calloc(1, sizeof(*all) + s.n * sizeof(*all->conns)) : NULL;
    *out = all;
    if (!all) {
        wk_buf_fini(&s.text);
        return rc == WKIM_OK && s.n ? WKIM_ENOMEM : rc;
    }
    all->text = s.text;
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&s.text)); all->n < s.n; all->n++) {
        all->conns[all->n].uid = wk_cursor_str(&c);
        all->conns[all->n].conn = wk_cursor_u64(&c);
        all->conns[all->n].flag = wk_cursor_u8(&c);
        all->conns[all->n].device_id = wk_cursor_str(&c);
    }
    qsort(all->conns, all->n, sizeof(*all->conns), noted_compare);
    if (noted_make_tallies(all) == WKIM_OK)
        return WKIM_OK;
    im_noted_free(all);
    *out = NULL;
    return WKIM_ENOMEM;
}

/* The place of the first tally of the uid, if it has any. */
static size_t noted_find(const struct im_noted *all, wkim_slice uid)
{
    size_t from = 0, to = all->n_tallies;

    while (from < to) {
        const size_t middle = from + (to - from) / 2;
        if (wk_slice_cmp(all->tallies[middle].uid, uid) < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

void im_noted_take(struct im_noted *all, wkim_slice uid, uint64_t conn)
{
    const struct im_noted_conn key = { .uid = uid, .conn = conn };
    struct im_noted_conn *c =
        all ? bsearch(&key, all->conns, all->n, sizeof(key), noted_compare) : NULL;

    if (!c || c->taken)
        return;
    c->taken = true;
    all->tallies[c->tally].n--;
}

void im_noted_count(const struct im_noted *all, wkim_slice uid, uint8_t flag, uint64_t *of_flag,
                    uint64_t *of_user)
{
    if (!all)
        return;
    for (const struct im_noted_tally *t = all->tallies + noted_find(all, uid);
         t < all->tallies + all->n_tallies && wk_slice_eq(t->uid, uid); t++) {
        *of_user += t->n;
        *of_flag += t->flag == flag ? t->n : 0;
    }
}

void im_noted_free(struct im_noted *all)
{
    if (!all)
        return;
    wk_buf_fini(&all->text);
    wk_free(all->tallies);
    wk_free(all);
}
