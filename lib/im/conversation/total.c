/* The unread total.  One round of IM_UNREAD counts for several users at once.
 * If the data source has to be asked, the first user gets a view of all
 * conversations that reads no messages. */
#include "im/conversation/state.h"
#include "cluster/confirm.h"
#include "im/conversation/counts.h"
#include "im/conversation/view.h"
#include "im/history_requests.h"

#define ROWS_MAX 250000 /* awake or unread ones of a user; with more, the total is partial */
#define BATCH_ROWS 4096 /* after these, no other user is added */

struct total {
    struct im_conv_view view;
    struct im_conv_unread request;
    uint64_t now_ms;
    wkim_slice uids[IM_UNREAD_USERS_MAX];
    struct im_counts counts;
    bool by_view;
    uint8_t n_users; /* whose rows have all been read; the next one is under way */
    bool has_new;    /* that user has a row for new_key */
    size_t n_rows;   /* of that user so far */
    struct im_conv_total sums[IM_UNREAD_USERS_MAX];
    size_t n_accounts, n_open;
    struct im_account accounts[];
};

static struct total *total_of(struct im_conv_view *v)
{
    return WK_CONTAINER(v, struct total, view);
}

static void total_free(struct total *t)
{
    im_conv_view_fini(&t->view);
    for (size_t i = 0; i < t->n_accounts; i++) {
        im_counted_keep(&t->accounts[i].counted, t->view.is);
        im_account_fini(&t->accounts[i]);
    }
    im_counts_fini(&t->counts);
    wk_free(t);
}

static void total_finish(struct total *t, int rc)
{
    struct wk_call *c = t->view.call;

    for (uint8_t i = 0; i < t->n_users; i++) {
        struct im_counted *counted = &t->accounts[i].counted;

        t->sums[i].total += counted->sums.total;
        t->sums[i].muted += counted->sums.muted;
        im_conv_total_encode(&c->out, &t->sums[i]);
        counted->complete &= rc == WKIM_OK;
    }
    for (size_t i = t->n_users; i < t->n_accounts; i++)
        t->accounts[i].counted.complete = false;
    c->code = c->out.oom ? WKIM_ENOMEM : rc;
    total_free(t);
    wk_call_finish(c);
}

static int total_add_row(void *arg, const struct wk_channel_key *key,
                         const struct wk_row_conversation *row)
{
    struct total *t = arg;

    t->n_rows++;
    t->has_new |=
        key->type == t->request.new_key.type && wk_slice_eq(key->id, t->request.new_key.id);
    if (im_conv_key_hidden(&t->view, key))
        return 0;
    if (t->by_view)
        return im_conv_view_add(&t->view, key, row);
    return im_counts_add(&t->counts, t->n_users, key, row, im_conv_is_muted(row, t->now_ms));
}

/* The push of a pair's first message can overtake the effect that creates the row. */
static int total_read_chunk(struct total *t, struct im_account *a)
{
    const struct wk_row_conversation row = { .read_seq = t->request.new_seq - 1 };

    t->view.uid = a->uid;
    if (!a->after.n) {
        t->n_rows = t->has_new = false;
        a->from[IM_ORDER_UNREAD] = IM_FRONT;
        if (t->request.new_seq)
            im_account_name(a, &t->request.new_key);
    }
    int rc = im_account_next(a, IM_ACCOUNT_CHUNK, total_add_row, t);
    if (rc != WKIM_OK || (a->after.n && t->n_rows < ROWS_MAX))
        return rc;
    if (t->request.new_seq && !t->has_new)
        rc = total_add_row(t, &t->request.new_key, &row);
    /* A copy hides how many rows there are, so an account that could reach the limit gets none. */
    a->counted.complete = t->n_rows < ROWS_MAX / 2;
    t->sums[t->n_users++].partial = a->after.n != 0;
    return rc;
}

static void total_read(struct im_slot *is, struct wk_call *c)
{
    struct total *t = c->mark;
    (void)is;

    t->view.n = t->view.text.n = 0;
    im_counts_clear(&t->counts);
    do
        c->code = total_read_chunk(t, &t->accounts[t->n_users]);
    while (c->code == WKIM_OK && !t->by_view && t->n_users < t->n_open && t->counts.n < BATCH_ROWS);
}

static void total_read_on(struct im_slot *is, struct wk_call *c);

static void total_continue(struct total *t, int rc)
{
    if (rc == WKIM_OK && !t->n_users)
        total_read_on(t->view.is, t->view.call);
    else
        total_finish(t, rc);
}

static void total_add_answer(struct total *t, const struct wk_channel_key *key,
                             const struct im_count *count)
{
    struct im_conv_total *sum = &t->sums[count->user];

    *(count->muted ? &sum->muted : &sum->total) += count->unread;
    if (count->dormant)
        im_counted_add_answer(&t->accounts[count->user].counted, key, count->unread, count->muted);
}

static void total_viewed(struct im_conv_view *v)
{
    struct total *t = total_of(v);

    for (size_t i = 0; v->rc == WKIM_OK && i < v->n; i++) {
        const struct im_conv_item *it = &v->items[i];
        struct im_conv_row row;
        if (it->omit)
            continue;
        im_conv_view_row(v, it, &row);
        total_add_answer(t, &(struct wk_channel_key){ it->type, row.stored_id },
                         &(struct im_count){ .unread = row.unread,
                                             .muted = im_conv_is_muted(&it->row, t->now_ms),
                                             .dormant = it->row.dormancy.state != IM_AWAKE });
    }
    total_continue(t, v->rc);
}

/* The answer ends in front of the first user who has an undecided conversation. */
static void total_counted(struct im_counts *counts, int rc)
{
    struct total *t = WK_CONTAINER(counts, struct total, counts);

    for (size_t i = 0; rc == WKIM_OK && i < counts->n; i++) {
        const struct im_count *count = &counts->all[i];
        struct im_conv_total *sum = &t->sums[count->user];
        if (count->unread == IM_UNDECIDED) {
            t->n_users = count->user;
            t->by_view = true;
            *sum = (struct im_conv_total){ .total = 0 };
            wk_buf_clear(&t->accounts[count->user].after);
            break;
        }
        const struct wk_channel_key key = im_counts_key(counts, count);
        total_add_answer(t, &key, count);
    }
    total_continue(t, rc);
}

static void total_ask(struct im_slot *is, struct wk_call *c)
{
    struct total *t = c->mark;
    (void)is;

    wk_call_confirm_early(c);
    if (c->code != WKIM_OK)
        total_finish(t, c->code);
    else if (t->by_view)
        im_conv_view_read(&t->view, IM_STATE_ACCESS | IM_STATE_HEAD, total_viewed);
    else
        im_counts_ask(&t->counts);
}

static void total_read_on(struct im_slot *is, struct wk_call *c)
{
    struct total *t = c->mark;
    const struct im_account *slowest = t->accounts;
    (void)is;

    while (slowest->whole && slowest + 1 < t->accounts + t->n_open)
        slowest++;
    im_account_read(slowest, c, false, total_read, total_ask);
}

static void total_opened(struct im_slot *is, struct wk_call *c)
{
    struct total *t = c->mark;

    for (size_t i = 0; c->code == WKIM_OK && i < t->n_open; i++)
        im_account_open_counted(&t->accounts[i], t->request.enforce, t->now_ms);
    total_read_on(is, c);
}

enum wk_call_result im_conv_unread_handle(struct im_slot *is, struct wk_call *c)
{
    wkim_slice uids[IM_UNREAD_USERS_MAX];
    struct im_conv_unread r;
    size_t n = 0;

    c->code = im_conv_unread_decode(&r, wk_blob_slice(c->in));
    struct wk_cursor others = wk_cursor(r.others);
    for (uids[n++] = r.uid; wk_cursor_left(&others) && n < IM_UNREAD_USERS_MAX; n++)
        im_field_get_uid(&others, &uids[n]);
    const bool valid = c->code == WKIM_OK && !others.bad;
    struct total *t = valid ? wk_calloc(1, sizeof(*t) + n * sizeof(*t->accounts)) : NULL;
    if (!t) {
        c->code = valid ? WKIM_ENOMEM : WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    t->view = (struct im_conv_view){ .is = is, .call = c, .enforce = r.enforce, .max = SIZE_MAX };
    t->request = r;
    t->now_ms = im_wall_ms(is->im);
    t->n_accounts = t->n_open = n;
    for (size_t i = 0; i < n; i++)
        t->accounts[i].uid = t->uids[i] = uids[i];
    t->counts = (struct im_counts){ .is = is,
                                    .uids = t->uids,
                                    .n_uids = n,
                                    .enforce = r.enforce,
                                    .background = r.new_seq != 0,
                                    .done = total_counted };
    c->mark = t;
    im_accounts_open(is, c, t->accounts, &t->n_open, false, total_opened);
    return WK_CALL_PENDING;
}
