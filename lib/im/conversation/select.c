/* Selects rows of an open account.  A cursor by name keeps a long read in bounded memory, and gives
 * no row twice, however the index changes meanwhile. */
#include "im/conversation/account.h"
#include <stdlib.h>

#define NAMES_BYTES_MAX (1U << 20) /* with more from the index, the table is scanned instead */

struct selection {
    struct im_account *account;
    wk_conversation_each each;
    void *arg;
    size_t left;
    wkim_slice after;
    struct wk_buf names; /* (str)* */
    wkim_slice *sorted;  /* the same */
    wkim_slice *named;   /* those of im_account.named, which are wanted at any position */
    size_t n_sorted, n_named, n_done;
    struct wk_cursor held; /* the rows of the account that are not before the next name */
    bool more;
    bool cut;      /* `names` may lack some that follow the first `left` */
    uint64_t from; /* of the order that is being scanned */
    size_t found;  /* likewise */
};

void im_account_fini(struct im_account *a)
{
    wk_scatter_free(a->wakes);
    wk_buf_fini(&a->rows);
    im_counted_fini(&a->counted);
    wk_buf_fini(&a->named);
    wk_buf_fini(&a->after);
    *a = (struct im_account){ .uid = a->uid,
                              .polled_ms = a->polled_ms,
                              .defers_tidying = a->defers_tidying };
}

void im_account_name(struct im_account *a, const struct wk_channel_key *key)
{
    struct wk_key k;

    if (a->indexed)
        wk_buf_str(&a->named, im_conv_name(&k, key));
}

int im_account_slot_code(const struct im_account *a, const struct wk_channel_key *key)
{
    if (!a->wakes)
        return WKIM_OK;
    return wk_scatter_code_of(a->wakes,
                              im_channel_slot(wk_slot_cluster(a->is->slot), key->type, key->id));
}

void im_account_seek(struct im_account *a, const struct wk_channel_key *after)
{
    wk_buf_clear(&a->after);
    wk_buf_u8(&a->after, after->type);
    wk_buf_str16(&a->after, after->id);
}

bool im_account_row_next(struct wk_cursor *c, wkim_slice *name, struct wk_row_conversation *row)
{
    *name = wk_cursor_str(c);
    const wkim_slice bytes = wk_cursor_bytes(c, sizeof(*row));
    if (row && !c->bad)
        memcpy(row, bytes.p, sizeof(*row));
    return !c->bad;
}

int im_account_get(const struct im_account *a, const struct wk_channel_key *key,
                   struct wk_row_conversation *out)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&a->rows));
    struct wk_key k;
    wkim_slice name;

    if (!a->whole || a->n_rows > IM_ACCOUNT_SMALL)
        return wk_conversation_get(wk_slot_store(a->is->slot), wk_slot_id(a->is->slot), a->uid, key,
                                   out);
    for (const wkim_slice wanted = im_conv_name(&k, key); im_account_row_next(&c, &name, out);) {
        if (wk_slice_eq(name, wanted))
            return WKIM_OK;
    }
    return WKIM_ENOTFOUND;
}

static int select_count(void *arg, uint64_t position, wkim_slice name)
{
    struct selection *s = arg;
    (void)name;

    s->from = position;
    return --s->left == 0;
}

int im_account_top(struct im_account *a, enum im_order order, size_t count)
{
    struct selection s = { .left = count };
    const int rc =
        a->indexed && (!a->whole || a->n_rows > count)
            ? im_index_scan(a->is, a->uid, order, IM_FRONT - 1, WK_LIT(""), select_count, &s)
            : WKIM_OK;

    a->from[order] = s.left ? 1 : s.from;
    return rc;
}

bool im_account_reaches(const uint64_t from[IM_ORDERS], const struct wk_row_conversation *row)
{
    for (enum im_order o = 0; o < IM_ORDERS; o++) {
        if (from[o] && im_index_position(o, row->kind == 1, &row->dormancy) >= from[o])
            return true;
    }
    return false;
}

/* The caller frees *sorted, which borrows from `names`. */
static int select_sort(const struct wk_buf *names, wkim_slice **sorted, size_t *n)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(names));

    if (names->oom)
        return WKIM_ENOMEM;
    for (struct wk_cursor all = c; wk_cursor_left(&all); ++*n)
        (void)wk_cursor_str(&all);
    *sorted = wk_calloc(*n + 1, sizeof(**sorted));
    if (!*sorted)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < *n; i++)
        (*sorted)[i] = wk_cursor_str(&c);
    qsort(*sorted, *n, sizeof(**sorted), wk_slice_order);
    return WKIM_OK;
}

static bool select_wants(const struct selection *s, const struct wk_channel_key *key,
                         const struct wk_row_conversation *row)
{
    const struct im_account *a = s->account;
    const bool command = row->kind == 1;
    bool of_kind = false;
    struct wk_key k;

    if (row->kind == WK_CONVERSATION_SUSPENDED && !a->suspended_too)
        return false;
    for (enum im_order o = 0; o < IM_ORDERS; o++) {
        if (!a->from[o] || command != (o == IM_ORDER_COMMANDS))
            continue;
        if (!a->indexed || im_index_position(o, command, &row->dormancy) >= a->from[o])
            return true;
        of_kind = true;
    }
    if (!of_kind)
        return false;
    const wkim_slice name = im_conv_name(&k, key);
    return bsearch(&name, s->named, s->n_named, sizeof(name), wk_slice_order) ||
           im_account_slot_code(a, key) != WKIM_OK;
}

/* Counts a row against the maximum.  False: it is one too many. */
static bool select_has_room(struct selection *s, const struct wk_channel_key *key)
{
    s->more = !s->left;
    if (s->left && --s->left == 0)
        im_account_seek(s->account, key);
    return !s->more;
}

static int select_give(struct selection *s, const struct wk_channel_key *key,
                       const struct wk_row_conversation *row)
{
    im_counted_add(&s->account->counted, key, row);
    return s->each(s->arg, key, row);
}

static int select_offer(void *arg, const struct wk_channel_key *key,
                        const struct wk_row_conversation *row)
{
    struct selection *s = arg;

    if (!select_wants(s, key, row))
        return 0;
    return select_has_room(s, key) ? select_give(s, key, row) : 1;
}

static int select_from_rows(struct selection *s)
{
    const struct im_account *a = s->account;
    struct wk_cursor c = wk_cursor(wk_buf_slice(&a->rows));
    struct wk_channel_key key = im_conv_name_key(s->after);
    struct wk_row_conversation row;
    wkim_slice name;
    int rc = WKIM_OK;

    if (!a->whole)
        return wk_conversation_scan_after(wk_slot_store(a->is->slot), wk_slot_id(a->is->slot),
                                          a->uid, s->after.n ? &key : NULL, select_offer, s);
    while (rc == WKIM_OK && im_account_row_next(&c, &name, &row)) {
        key = im_conv_name_key(name);
        if (wk_slice_cmp(name, s->after) > 0)
            rc = select_offer(s, &key, &row);
    }
    return rc;
}

/* Names are asked for in ascending order.  The store has the rows that the cache does not hold. */
static int select_get(struct selection *s, wkim_slice name, struct wk_row_conversation *row)
{
    const struct wk_channel_key key = im_conv_name_key(name);
    wkim_slice held;

    for (struct wk_cursor c = s->held; im_account_row_next(&c, &held, row); s->held = c) {
        const int order = wk_slice_cmp(held, name);
        if (order == 0)
            return WKIM_OK;
        if (order > 0)
            break;
    }
    return im_account_get(s->account, &key, row);
}

/* Goes on with the sorted names up to `last`, or with all of them if that is NULL.  If the names
 * were cut, unwanted rows take room too, so that the selection ends before the missing ones. */
static int select_from_names(struct selection *s, const wkim_slice *last)
{
    int rc = WKIM_OK;

    while (rc == WKIM_OK && s->n_done < s->n_sorted &&
           (!last || wk_slice_cmp(s->sorted[s->n_done], *last) <= 0)) {
        const wkim_slice name = s->sorted[s->n_done++];
        const struct wk_channel_key key = im_conv_name_key(name);
        struct wk_row_conversation row;
        if (wk_slice_cmp(name, s->after) <= 0)
            continue;
        rc = select_get(s, name, &row);
        const bool wanted = rc == WKIM_OK && select_wants(s, &key, &row);
        rc = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
        if ((wanted || s->cut) && !select_has_room(s, &key))
            break;
        s->after = name;
        if (wanted)
            rc = select_give(s, &key, &row);
    }
    return rc;
}

/* A named row comes from the store, in place of its copy. */
static int select_from_counted(struct selection *s)
{
    struct im_counted *counted = &s->account->counted;
    const wkim_slice *rows = &counted->rows;
    struct wk_cursor c = wk_cursor(wk_slice(rows->p + counted->at, rows->n - counted->at));
    struct wk_row_conversation row;
    wkim_slice name;
    int rc = WKIM_OK;

    for (size_t i = 0; !s->after.n && i < s->n_sorted; i++) {
        if (!i || !wk_slice_eq(s->sorted[i - 1], s->sorted[i]))
            im_counted_leave_out(counted, s->sorted[i]);
    }
    for (; im_account_row_next(&c, &name, &row); counted->at = rows->n - wk_cursor_left(&c)) {
        const struct wk_channel_key key = im_conv_name_key(name);

        rc = select_from_names(s, &name);
        if (rc == WKIM_OK && wk_slice_cmp(name, s->after) > 0 && select_has_room(s, &key))
            rc = s->each(s->arg, &key, &row);
        if (rc != WKIM_OK || s->more)
            return rc;
    }
    return select_from_names(s, NULL);
}

/* The front is sorted by name, so a scan of it alone can end early. */
static int select_collect(void *arg, uint64_t position, wkim_slice name)
{
    struct selection *s = arg;

    if (position < s->from || s->names.n > NAMES_BYTES_MAX)
        return 1;
    if (wk_slice_cmp(name, s->after) <= 0)
        return 0;
    wk_buf_str(&s->names, name);
    const bool enough = s->from == IM_FRONT && s->found++ == s->left;
    s->cut |= enough;
    return enough;
}

/* A scan of the index steps over a deleted entry for each row that has been awake since the store
 * was last compacted, and a scan for changes finds every unread row too.  The rows that the cache
 * holds spare the usual page and the usual poll that cost. */
static int select_collect_order(struct selection *s, enum im_order order)
{
    const struct im_account *a = s->account;
    const enum im_order stored = order == IM_ORDER_CHANGED ? IM_ORDER_UNREAD : order;
    struct wk_row_conversation row;
    wkim_slice name;

    if (!a->held[order] || s->from < a->held[order])
        return im_index_scan(a->is, a->uid, stored, IM_FRONT, s->after, select_collect, s);
    for (struct wk_cursor c = s->held; im_account_row_next(&c, &name, &row);) {
        if (im_index_position(order, row.kind == 1, &row.dormancy) >= s->from)
            wk_buf_str(&s->names, name);
    }
    return WKIM_OK;
}

int im_account_next(struct im_account *a, size_t max, wk_conversation_each each, void *arg)
{
    struct wk_buf after = a->after;
    struct selection s = { a, each, arg, max, .after = wk_buf_slice(&after) };
    bool by_index = a->indexed && !a->whole && !a->wakes && !a->counted.copy;
    int rc = after.oom ? WKIM_ENOMEM : WKIM_OK;

    a->after = (struct wk_buf)WK_BUF_INIT;
    s.held = wk_cursor(wk_buf_slice(&a->rows));
    if (!after.n)
        im_counted_rewind(&a->counted);
    for (enum im_order o = 0; by_index && rc == WKIM_OK && o < IM_ORDERS; o++) {
        s.from = a->from[o];
        s.found = 0;
        if (s.from)
            rc = select_collect_order(&s, o);
        by_index = s.names.n <= NAMES_BYTES_MAX;
    }
    if (!by_index)
        wk_buf_clear(&s.names);
    wk_buf_bytes(&s.names, a->named.p, a->named.n);
    if (rc == WKIM_OK)
        rc = select_sort(&a->named, &s.named, &s.n_named);
    if (rc == WKIM_OK)
        rc = select_sort(&s.names, &s.sorted, &s.n_sorted);
    if (rc == WKIM_OK && a->counted.copy)
        rc = select_from_counted(&s);
    else if (rc == WKIM_OK)
        rc = by_index ? select_from_names(&s, NULL) : select_from_rows(&s);
    if (!s.more)
        wk_buf_clear(&a->after);
    wk_free(s.sorted);
    wk_free(s.named);
    wk_buf_fini(&s.names);
    wk_buf_fini(&after);
    return rc < 0 ? rc : a->after.oom ? WKIM_ENOMEM : WKIM_OK;
}
