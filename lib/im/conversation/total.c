/* The unread total.  From feature level 4, one round of IM_UNREAD counts for several users at once.
 * Below that, or if the data source has to be asked, the first user gets a view of all
 * conversations that reads no messages. */
#include "im/conversation/state.h"
#include "im/conversation/choice.h"
#include "im/history_requests.h"
#include "im/level.h"

#define ROWS_MAX 20000
#define BATCH_ROWS 4096 /* after these, no other user is added */

/* Where the count of a conversation is found, and what it is added to. */
struct term {
    uint32_t slot;
    uint8_t user;
    bool muted;
};

struct total {
    struct im_conv_view view;
    struct im_conv_unread request;
    uint64_t now_ms;
    struct wk_buf uids;  /* (str)* */
    struct wk_buf rows;  /* (flag muted, im_unread_item)* of the user under way */
    struct wk_buf terms; /* struct term */
    bool has_new;        /* the user under way has a row for new_key */
    uint8_t n_users;
    struct im_conv_total sums[IM_UNREAD_USERS_MAX];
};

static struct total *total_of(struct im_conv_view *v)
{
    return WK_CONTAINER(v, struct total, view);
}

static void total_free(struct total *t)
{
    im_conv_view_fini(&t->view);
    wk_buf_fini(&t->uids);
    wk_buf_fini(&t->rows);
    wk_buf_fini(&t->terms);
    wk_free(t);
}

static void total_finish(struct total *t, int rc)
{
    struct wk_call *c = t->view.call;

    for (uint8_t i = 0; i < t->n_users; i++)
        im_conv_total_encode(&c->out, &t->sums[i]);
    c->code = c->out.oom ? WKIM_ENOMEM : rc;
    total_free(t);
    wk_call_finish(c);
}

/* The push of a pair's first message can overtake the effect that creates the row. */
static int total_read_user(struct total *t, wk_conversation_each each, struct wk_buf *taken)
{
    const struct wk_row_conversation row = { .read_seq = t->request.new_seq - 1 };

    t->view.n = 0;
    t->has_new = false;
    wk_buf_clear(taken);
    int rc = im_conv_choose(&t->view, each, taken);
    if (rc >= 0 && t->request.new_seq && !t->has_new)
        rc = each(&t->view, &t->request.new_key, &row);
    return rc < 0 ? rc : WKIM_OK;
}

static void total_note_key(struct total *t, const struct wk_channel_key *key)
{
    t->has_new |=
        key->type == t->request.new_key.type && wk_slice_eq(key->id, t->request.new_key.id);
}

/* ---- one user, by a view --------------------------------------------------------------------- */

static int total_add_row(void *view, const struct wk_channel_key *key,
                         const struct wk_row_conversation *row)
{
    total_note_key(total_of(view), key);
    return im_conv_view_add(view, key, row);
}

static void total_read_rows(struct im_slot *is, struct wk_call *c)
{
    struct im_conv_view *v = c->mark;
    (void)is;

    c->code = total_read_user(total_of(v), total_add_row, &v->text);
    for (size_t i = 0; i < v->n; i++)
        v->items[i].omit = im_conv_view_hidden(v, &v->items[i]);
}

static void total_answer(struct im_conv_view *v)
{
    struct total *t = total_of(v);
    struct im_conv_total *sum = t->sums;

    t->n_users = 1;
    *sum = (struct im_conv_total){ .partial = v->n > ROWS_MAX };
    for (size_t i = 0; v->rc == WKIM_OK && i < v->n; i++) {
        struct im_conv_row row;
        if (v->items[i].omit)
            continue;
        im_conv_view_row(v, &v->items[i], &row);
        *(im_conv_is_muted(&v->items[i].row, t->now_ms) ? &sum->muted : &sum->total) += row.unread;
    }
    total_finish(t, v->rc);
}

static void total_checked(struct im_conv_view *v)
{
    im_conv_view_ask(v, total_answer);
}

static void total_rows_read(struct im_slot *is, struct wk_call *c)
{
    struct im_conv_view *v = c->mark;
    (void)is;

    v->rc = c->code;
    im_conv_view_check(v, total_checked);
}

static void total_by_view(struct total *t)
{
    struct im_conv_view *v = &t->view;

    v->uid = t->request.uid;
    v->n = 0;
    if (im_scan_conversations(v->is, v->call, v->uid, total_read_rows, total_rows_read) ==
        WK_CALL_DONE)
        total_finish(t, v->call->code);
}

/* ---- several users, by IM_UNREAD ------------------------------------------------------------- */

static int total_add_item(void *view, const struct wk_channel_key *key,
                          const struct wk_row_conversation *row)
{
    struct total *t = total_of(view);
    const struct im_unread_item item = { .user = t->n_users,
                                         .key = *key,
                                         .read = row->read_seq,
                                         .forced = im_conv_forced(row),
                                         .hidden = row->deleted_seq };

    total_note_key(t, key);
    t->view.n++;
    if (im_conv_key_hidden(&t->view, key))
        return 0;
    wk_buf_u8(&t->rows, im_conv_is_muted(row, t->now_ms));
    im_unread_item_encode(&t->rows, &item);
    return t->rows.oom ? WKIM_ENOMEM : 0;
}

static void total_distribute(struct total *t)
{
    const struct im_unread head = { .enforce = t->request.enforce,
                                    .background = t->request.new_seq != 0,
                                    .uids = wk_buf_slice(&t->uids) };
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&t->rows));
    struct im_unread_item item;

    while (wk_cursor_left(&rows)) {
        struct term term = { .user = t->n_users, .muted = wk_cursor_u8(&rows) };
        const uint8_t *bytes = rows.p;
        if (!im_unread_item_take(&item, &rows))
            return;
        term.slot = im_channel_slot(wk_slot_cluster(t->view.is->slot), item.key.type, item.key.id);
        struct wk_buf *request = wk_scatter_request(t->view.heads, term.slot);
        if (!request->n)
            im_unread_encode(request, &head);
        wk_buf_bytes(request, bytes, (size_t)(rows.p - bytes));
        wk_buf_bytes(&t->terms, &term, sizeof(term));
    }
}

static void total_read_batch(struct im_slot *is, struct wk_call *c)
{
    struct total *t = total_of(c->mark);
    struct wk_cursor uids = wk_cursor(wk_buf_slice(&t->uids));
    (void)is;

    while (c->code == WKIM_OK && wk_cursor_left(&uids) && t->n_users < IM_UNREAD_USERS_MAX &&
           t->terms.n / sizeof(struct term) < BATCH_ROWS) {
        im_field_get_uid(&uids, &t->view.uid);
        c->code = uids.bad ? WKIM_EPROTO : total_read_user(t, total_add_item, &t->rows);
        if (c->code == WKIM_OK)
            total_distribute(t);
        t->sums[t->n_users++].partial = t->view.n > ROWS_MAX;
    }
    if (t->terms.oom)
        c->code = WKIM_ENOMEM;
}

/* The answer ends in front of the first user who has an undecided conversation. */
static void total_counted(struct wk_scatter *answers)
{
    struct total *t = wk_scatter_user(answers);
    int rc = wk_scatter_code(answers);
    struct term term;

    for (size_t at = 0; rc == WKIM_OK && at < t->terms.n; at += sizeof(term)) {
        memcpy(&term, t->terms.p + at, sizeof(term));
        struct wk_cursor *answer = wk_scatter_answer(answers, term.slot);
        const uint64_t unread = wk_cursor_u64(answer);
        if (unread == IM_UNDECIDED) {
            t->n_users = term.user;
            break;
        }
        *(term.muted ? &t->sums[term.user].muted : &t->sums[term.user].total) += unread;
        rc = answer->bad ? WKIM_EPROTO : WKIM_OK;
    }
    if (rc == WKIM_OK && !t->n_users)
        total_by_view(t);
    else
        total_finish(t, rc);
}

static void total_batch_read(struct im_slot *is, struct wk_call *c)
{
    struct total *t = total_of(c->mark);
    (void)is;

    if (c->code == WKIM_OK)
        wk_scatter_send(t->view.heads, IM_UNREAD, total_counted, t);
    else
        total_finish(t, c->code);
}

static void total_by_batch(struct total *t)
{
    struct im_slot *is = t->view.is;
    struct wk_call *c = t->view.call;
    enum wk_call_result res = WK_CALL_DONE;

    wk_buf_str(&t->uids, t->request.uid);
    wk_buf_bytes(&t->uids, t->request.others.p, t->request.others.n);
    c->code = t->uids.oom ? WKIM_ENOMEM
                          : wk_scatter_new(&t->view.heads, wk_slot_cluster(is->slot),
                                           wk_slot_shard(is->slot));
    if (c->code == WKIM_OK && t->request.others.n)
        res = im_read_for_user(is, c, WK_LIT(WKIM_SYSTEM_UID), true, total_read_batch,
                               total_batch_read);
    else if (c->code == WKIM_OK)
        res = im_scan_conversations(is, c, t->request.uid, total_read_batch, total_batch_read);
    if (res == WK_CALL_DONE)
        total_finish(t, c->code);
}

enum wk_call_result im_conv_unread_handle(struct im_slot *is, struct wk_call *c)
{
    struct total *t = wk_calloc(1, sizeof(*t));

    c->code = t ? im_conv_unread_decode(&t->request, wk_blob_slice(c->in)) : WKIM_ENOMEM;
    if (!t || c->code != WKIM_OK) {
        wk_free(t);
        return WK_CALL_DONE;
    }
    t->view = (struct im_conv_view){
        .is = is, .call = c, .enforce = t->request.enforce, .max = ROWS_MAX + 1
    };
    t->now_ms = im_wall_ms(is->im);
    c->mark = &t->view;
    if (im_level(is->im) >= WK_LEVEL_4)
        total_by_batch(t);
    else
        total_by_view(t);
    return WK_CALL_PENDING;
}
