/* Which conversations a catch-up shows (sync.c).  The client names the last message that it has of
 * each conversation, and the version of its last answer. */
#include "im/conversation/view.h"

void im_conv_catch_up_begin(struct im_conv_view *v, uint64_t version_ms)
{
    v->start_ms = im_wall_ms(v->is->im);
    v->since_ms = version_ms > IM_CONV_OVERLAP_MS ? version_ms - IM_CONV_OVERLAP_MS : 0;
    v->stale = v->since_ms > v->start_ms;
}

struct absent {
    struct im_conv_view *view;
    size_t first; /* of the absent items */
    size_t left;  /* the end of those that come from tombstones */
};

/* Most conversations that a client names are among the rows just read, which are in key order. */
static bool catch_up_has_read(const struct absent *a, const struct wk_channel_key *key)
{
    struct wk_key wanted_key, k;
    const wkim_slice wanted = im_conv_name(&wanted_key, key);

    for (size_t low = 0, high = a->first; low < high;) {
        const size_t middle = low + (high - low) / 2;
        const struct im_conv_item *it = &a->view->items[middle];
        const struct wk_channel_key read = { it->type, im_conv_view_id(a->view, it) };
        const int order = wk_slice_cmp(im_conv_name(&k, &read), wanted);
        if (!order)
            return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

static int catch_up_add(const struct absent *a, const struct wk_channel_key *key)
{
    struct im_conv_view *v = a->view;
    struct wk_row_conversation row;

    if (catch_up_has_read(a, key))
        return WKIM_OK;
    for (size_t i = a->first; i < a->left; i++) {
        if (v->items[i].type == key->type && wk_slice_eq(im_conv_view_id(v, &v->items[i]), key->id))
            return WKIM_OK;
    }
    int rc = im_conv_view_get(v, key, &row);
    if (rc != WKIM_ENOTFOUND)
        return rc;
    rc = im_conv_view_add(v, key, &row);
    if (rc == WKIM_OK)
        v->items[v->n - 1].absent = true;
    return rc;
}

static int catch_up_add_left(void *arg, const struct wk_channel_key *key, uint64_t left_ms)
{
    struct absent *a = arg;
    struct im_conv_view *v = a->view;
    const int rc = left_ms >= v->since_ms ? catch_up_add(a, key) : WKIM_OK;

    if (v->n > a->left)
        v->items[a->left++].row.updated_ms = left_ms;
    return rc;
}

int im_conv_catch_up_rows(struct im_conv_view *v, wkim_slice named)
{
    struct absent a = { .view = v, .first = v->n, .left = v->n };
    struct wk_cursor c = wk_cursor(named);
    uint64_t kept_since_ms;
    int rc = WKIM_OK;

    if (v->since_ms)
        rc = im_left_read(v->is, v->uid, &kept_since_ms, catch_up_add_left, &a);
    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        struct wk_channel_key key;
        im_channel_key_decode(&c, &key);
        if (wk_cursor_u64(&c) && !c.bad)
            rc = catch_up_add(&a, &key);
    }
    return c.bad ? WKIM_EPROTO : rc;
}

/* A client without messages of the conversation may show it all the same, or may just have
 * created it.  It is told only of a removal that has happened since. */
static bool catch_up_tells_removal(const struct im_conv_view *v, const struct im_conv_item *it)
{
    return it->known || (v->since_ms && (it->absent || it->denied || it->row.deleted) &&
                         im_conv_view_changed(v, it));
}

void im_conv_catch_up_choose(const struct im_conv_view *v, struct im_conv_item *it)
{
    const uint64_t newest = it->head.newest_seq, known = v->stale ? 0 : it->known;

    if ((it->omit && !it->denied) || im_conv_view_hidden(v, it)) {
        it->omit = true;
    } else if (it->denied || (!newest && (!it->row.activated || it->row.deleted))) {
        it->removed = catch_up_tells_removal(v, it);
        it->omit = true;
        im_conv_item_drop_head(it);
    } else if (it->absent) { /* readable without a row, such as a large or an info channel */
        it->omit = true;
    } else {
        it->omit = newest <= (known ? known : it->row.read_seq) && !im_conv_view_changed(v, it);
        it->news |= (known && newest > known) || (v->since_ms && im_conv_view_changed(v, it));
        it->from = im_state_catch_up_from(it->from, known, newest, it->revised);
    }
}
