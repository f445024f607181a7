/* /conversation/list: the conversations of a user in pages, in the order of their rows, so that a
 * page boundary stays where it is whatever is sent meanwhile.  With `since` only what changed.
 *
 * WuKongIM 3's list is in the order of activation instead, for which there is no index.  Each of
 * its pages scans the user's rows, but asks only about the channels of the best ones. */
#include "im/conversation/view.h"
#include <sys/param.h>
#include <wkim/conversation.h>
#include "cluster/confirm.h"
#include "im/conversation/version3.h"

#define LIMIT_DEFAULT 100
#define LIMIT_MAX WKIM_CONVERSATION_PAGE_MAX
#define LOOK_MAX 1000 /* rows looked at for one page of changes */

struct list {
    struct im_conv_view view;
    uint32_t limit;
    uint64_t kept_since_ms;
    struct wk_channel_key after; /* borrowed from call->in; empty id: from the first */
    uint64_t n_named;
    wkim_slice named;            /* repeated key */
    bool by_activation;          /* it is WuKongIM 3's list */
    uint64_t after_ms;           /* then: the activation of `after` */
    bool more;                   /* rows are left behind those in the view */
    struct wk_buf gone;          /* repeated (key, u64 ms): tombstones of this page */
};

static void list_free(struct list *l)
{
    im_conv_view_fini(&l->view);
    wk_buf_fini(&l->gone);
    wk_free(l);
}

static int list_read_page(struct list *l)
{
    struct im_account *a = &l->view.account;

    if (l->view.since_ms)
        a->from[IM_ORDER_CHANGED] = l->view.since_ms;
    else
        a->from[IM_ORDER_LISTED] = IM_FRONT;
    wk_buf_clear(&a->after);
    if (l->after.id.n)
        im_account_seek(a, &l->after);
    const int rc = im_conv_view_next(&l->view);
    l->more = a->after.n != 0;
    return rc;
}

static void list_keep_best(struct list *l)
{
    im_conv_view_sort_by_activation(&l->view);
    l->more |= l->view.n > l->limit;
    l->view.n = l->view.n > l->limit ? l->limit : l->view.n;
}

/* Rows come in the order of their names, which also orders those of one activation. */
static int list_offer(void *arg, const struct wk_channel_key *key,
                      const struct wk_row_conversation *row)
{
    struct list *l = arg;
    const uint64_t ms = im_conv_activation_ms(row);
    struct wk_key name, after;

    if (l->after.id.n && ms > l->after_ms)
        return 0;
    if (l->after.id.n && ms == l->after_ms &&
        wk_slice_cmp(im_conv_name(&name, key), im_conv_name(&after, &l->after)) <= 0)
        return 0;
    if (l->view.n == l->view.max)
        list_keep_best(l);
    if (l->more && ms <= im_conv_activation_ms(&l->view.items[l->limit - 1].row))
        return 0;
    return im_conv_view_add(&l->view, key, row);
}

static int list_read_by_activation(struct list *l)
{
    struct im_conv_view *v = &l->view;

    v->n = v->text.n = 0;
    v->max = 2 * (size_t)l->limit;
    l->more = false;
    v->account.from[IM_ORDER_LISTED] = IM_FRONT;
    wk_buf_clear(&v->account.after);
    const int rc = im_account_next(&v->account, SIZE_MAX, list_offer, l);
    list_keep_best(l);
    return rc;
}

static int list_gone_found(void *arg, const struct wk_channel_key *key, uint64_t left_ms)
{
    struct list *l = arg;
    struct wk_row_conversation row;

    if (left_ms < l->view.since_ms)
        return 0;
    int rc = im_conv_view_get(&l->view, key, &row);
    if (rc == WKIM_ENOTFOUND) { /* else it came back */
        im_channel_key_encode(&l->gone, key->type, key->id);
        wk_buf_u64(&l->gone, left_ms);
        rc = WKIM_OK;
    }
    return rc;
}

static int list_read_named(struct list *l)
{
    struct wk_cursor cur = wk_cursor(l->named);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&cur) && !cur.bad) {
        struct wk_channel_key key;
        struct wk_row_conversation row;
        im_channel_key_decode(&cur, &key);
        if (cur.bad)
            break;
        rc = im_conv_view_get(&l->view, &key, &row);
        if (rc == WKIM_OK)
            rc = im_conv_view_add(&l->view, &key, &row);
        else if (rc == WKIM_ENOTFOUND) {
            im_channel_key_encode(&l->gone, key.type, key.id);
            wk_buf_u64(&l->gone, 0);
            rc = WKIM_OK;
        }
    }
    return cur.bad ? WKIM_EPROTO : rc;
}

static bool list_has_deletes(const struct list *l)
{
    return l->view.since_ms || l->n_named || l->by_activation;
}

/* Reader thread, or a small read. */
static void list_read_rows(struct im_slot *is, struct wk_call *c)
{
    struct list *l = c->mark;
    int rc = WKIM_OK;

    wk_buf_clear(&l->gone);
    if (l->n_named)
        rc = list_read_named(l);
    else if (!is->im->opt.conversations_off)
        rc = l->by_activation ? list_read_by_activation(l) : list_read_page(l);
    if (rc >= 0 && !l->n_named)
        rc = im_left_read(is, l->view.uid, &l->kept_since_ms,
                          list_has_deletes(l) && !l->after.id.n ? list_gone_found : NULL, l);
    if (rc >= 0 && !l->n_named)
        rc = im_conv_view_date(&l->view);
    if (rc >= 0 && !l->n_named && l->view.since_ms)
        rc = im_left_forgotten(is, &l->kept_since_ms);
    if (l->view.stale && l->kept_since_ms < l->view.since_ms)
        l->kept_since_ms = l->view.since_ms;
    if (l->view.since_ms && l->kept_since_ms >= l->view.since_ms) { /* changes are missing */
        l->view.n = 0;
        l->more = false;
        wk_buf_clear(&l->gone);
    }
    l->view.rc = rc < 0 ? rc : l->gone.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void list_choose(struct im_conv_item *it, const struct list *l)
{
    const struct im_conv_view *v = &l->view;

    it->from = it->row.deleted_seq + 1;
    it->omit = !l->by_activation && im_conv_view_hidden(v, it);
    const struct wk_channel_key key = { it->type, im_conv_view_id(v, it) };
    if (!it->omit) /* a slot that has failed is not waited for again */
        it->omit = it->unresolved = im_account_slot_code(&v->account, &key) != WKIM_OK;
}

/* What the item is in the answer; 0: nothing. */
static uint8_t list_state_of(const struct list *l, const struct im_conv_item *it)
{
    bool visible = it->head.newest_seq || (it->row.activated && !it->row.deleted);

    if (it->unresolved)
        return WKIM_CONVERSATION_UNRESOLVED;
    if (it->omit)
        return it->denied && list_has_deletes(l) ? WKIM_CONVERSATION_DELETED : 0;
    if (!im_conv_view_changed(&l->view, it))
        return 0;
    if (visible)
        return WKIM_CONVERSATION_LIVE;
    /* A first list has nothing to take back. */
    return (l->view.since_ms && it->row.deleted) || (it->revised && it->head.last) || l->n_named
               ? WKIM_CONVERSATION_DELETED
               : 0;
}

static void list_put_gone(const struct list *l, struct wk_buf *out)
{
    struct wk_cursor cur = wk_cursor(wk_buf_slice(&l->gone));

    while (wk_cursor_left(&cur) && !cur.bad) {
        struct wk_channel_key key;
        im_channel_key_decode(&cur, &key);
        uint64_t left_ms = wk_cursor_u64(&cur);
        const struct im_conv_row row = { .type = key.type, .stored_id = key.id,
                                         .channel_id = im_conv_shown_id(&l->view, &key),
                                         .state = WKIM_CONVERSATION_DELETED,
                                         .updated_ms = left_ms };
        im_conv_row_encode(out, &row);
    }
}

/* Encodes items until the page is full; the number of items that were looked at. */
static size_t list_put_items(struct list *l, struct wk_buf *out)
{
    struct im_conv_view *v = &l->view;
    size_t i = 0;

    for (uint32_t n = 0; i < v->n && n < l->limit; i++) {
        uint8_t state = list_state_of(l, &v->items[i]);
        struct im_conv_row row;
        if (!state)
            continue;
        im_conv_view_row(v, &v->items[i], &row);
        row.state = state;
        row.active_ms = row.timestamp_ms ? row.timestamp_ms : row.updated_ms;
        if (l->by_activation) {
            row.active_ms = im_conv_activation_ms(&v->items[i].row);
            row.read_seq = MIN(row.read_seq, v->items[i].row.read_seq);
        }
        im_conv_view_put(v, &v->items[i], row, out);
        n++;
    }
    return i;
}

static void list_put_position(const struct list *l, const struct im_conv_item *it,
                              struct wk_buf *out)
{
    im_channel_key_encode(out, it->type, im_conv_view_id(&l->view, it));
    if (l->by_activation)
        im_conv_activation_put(out, im_conv_activation_ms(&it->row));
}

static void list_encode(struct im_conv_view *v)
{
    struct list *l = WK_CONTAINER(v, struct list, view);
    struct wk_call *c = v->call;
    struct wk_buf rows = WK_BUF_INIT, next = WK_BUF_INIT;

    list_put_gone(l, &rows);
    size_t looked = list_put_items(l, &rows);
    const struct wk_channel_key last = im_conv_name_key(wk_buf_slice(&v->account.after));
    if (looked && (looked < v->n || (l->more && l->by_activation)))
        list_put_position(l, &v->items[looked - 1], &next);
    else if (l->more)
        im_channel_key_encode(&next, last.type, last.id);
    wk_buf_str(&c->out, wk_buf_slice(&next));
    wk_buf_bytes(&c->out, rows.p, rows.n);
    c->number[0] = l->view.start_ms;
    c->number[1] = l->kept_since_ms;
    if (rows.oom || next.oom)
        v->rc = WKIM_ENOMEM;
    wk_buf_fini(&rows);
    wk_buf_fini(&next);
}

static void list_done(struct im_conv_view *v)
{
    list_free(WK_CONTAINER(v, struct list, view));
}

/* Tidying costs as much as the whole account, and spares a first page only the rows that it does
 * not show. */
static void list_tidy_if_useful(const struct list *l)
{
    const struct im_conv_view *v = &l->view;
    size_t shown = 0;

    for (size_t i = 0; i < v->n; i++)
        shown += list_state_of(l, &v->items[i]) != 0;
    if (shown < v->n)
        im_account_tidy_if_due(&v->account);
}

static void list_asked(struct im_conv_view *v)
{
    if (v->rc == WKIM_OK && v->account.defers_tidying)
        list_tidy_if_useful(WK_CONTAINER(v, struct list, view));
    im_conv_view_answer(v, list_encode, list_done);
}

static void list_rows_read(struct im_slot *is, struct wk_call *c)
{
    struct list *l = c->mark;
    (void)is;

    if (c->code != WKIM_OK)
        l->view.rc = c->code;
    for (size_t i = 0; i < l->view.n; i++)
        list_choose(&l->view.items[i], l);
    wk_call_confirm_early(c);
    im_conv_view_read(&l->view,
                      IM_STATE_CHANGED | IM_STATE_REVISED | IM_STATE_ACCESS | IM_STATE_HEAD,
                      list_asked);
}

static void list_opened(struct im_slot *is, struct wk_call *c)
{
    struct list *l = c->mark;
    (void)is;

    im_conv_view_load(&l->view, list_read_rows, list_rows_read);
}

static int list_decode(struct list *l, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    l->view.uid = wk_cursor_str(&c);
    l->limit = wk_cursor_u32(&c);
    l->limit = !l->limit ? LIMIT_DEFAULT : l->limit > LIMIT_MAX ? LIMIT_MAX : l->limit;
    l->view.since_ms = wk_cursor_u64(&c);
    im_channel_key_decode(&c, &l->after);
    l->n_named = wk_cursor_varint(&c);
    l->named = wk_cursor_rest(&c);
    struct wk_cursor rest = wk_cursor(l->named);
    l->by_activation = !l->n_named && im_conv_activation_take(&rest, &l->after_ms);
    if (l->n_named) /* all of them in one page */
        l->limit = LIMIT_MAX;
    l->view.max = l->n_named ? LIMIT_MAX : l->view.since_ms ? LOOK_MAX : l->limit;
    return c.bad || l->n_named > LIMIT_MAX ? WKIM_EPROTO : WKIM_OK;
}

enum wk_call_result im_conv_list_handle(struct im_slot *is, struct wk_call *c)
{
    struct list *l = wk_calloc(1, sizeof(*l));

    if (!l) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    l->view.is = is;
    l->view.count = 1;
    l->view.partial = l->view.followed = true;
    l->view.enforce = c->op == IM_CONV_LIST_AS;
    l->view.call = c;
    l->view.start_ms = wk_slot_shard(is->slot)->wall_ms;
    c->mark = l;
    c->code = list_decode(l, wk_blob_slice(c->in));
    if (c->code == WKIM_OK && !l->n_named) {
        l->view.account.polled_ms = l->after.id.n ? 0 : l->view.since_ms;
        l->view.account.defers_tidying =
            !l->after.id.n && !l->view.since_ms && !is->im->opt.eager_dormancy;
        im_conv_view_open(&l->view, list_opened);
        return WK_CALL_PENDING;
    }
    const enum wk_call_result res =
        c->code == WKIM_OK ? im_read_then(is, c, list_read_rows, list_rows_read) : WK_CALL_DONE;
    if (res == WK_CALL_DONE)
        list_free(l);
    return res;
}
