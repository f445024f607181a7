/* A node answers a push before its threads have written it, and may stop or close the connection
 * then.  So the leader asks it how many bytes a connection was given and how many its socket has
 * taken.  The node keeps no state for this, and answers at once. */
#include "im/deliver/written.h"
#include "im/deliver/post.h"
#include "im/user/user.h"

/* An IM_WRITTEN for the logins of one slot on one node. */
struct im_question {
    struct wk_call call;
    struct wk_list link; /* im_posts.questions, until it is sent */
    struct im_posts *posts;
    struct im_holder *holder; /* likewise */
    struct wk_buf logins;
    uint32_t slot;
    uint64_t number; /* the node had walked the pushes up to this one */
};

/* ---- on the node with the connections -------------------------------------------------------- */

static struct im_output written_output(const struct im *im, uint32_t slot, uint64_t conn)
{
    const struct im_conn *c = im_owner_find(im, slot, conn);

    return c ? c->ops->output(c) : IM_OUTPUT_LOST;
}

enum wk_call_result im_written_handle(struct im *im, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));

    while (wk_cursor_left(&in) && !in.bad) {
        (void)wk_cursor_str(&in);
        const struct im_output out = written_output(im, c->slot, wk_cursor_u64(&in));
        wk_buf_u64(&c->out, out.queued);
        wk_buf_u64(&c->out, out.written);
    }
    c->code = in.bad ? WKIM_EPROTO : c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    return WK_CALL_DONE;
}

/* ---- on the leader --------------------------------------------------------------------------- */

/* A busy connection may never be empty, so it has to reach what an earlier answer had queued. */
static void written_note(struct im_written *w, uint64_t number, struct im_output out)
{
    if (w->mark && out.written >= w->mark_bytes) {
        w->number = w->mark;
        w->mark = 0;
    }
    w->behind = out.written < out.queued;
    if (!w->behind) {
        w->number = number;
    } else if (!w->mark && out.queued != IM_OUTPUT_LOST.queued) {
        w->mark = number;
        w->mark_bytes = out.queued;
    }
}

static struct im_login *written_find(struct im_slot *is, struct wk_cursor *logins)
{
    const struct im_user *u = im_user_find(is, wk_cursor_str(logins));

    return im_login_find(is, u, wk_cursor_u64(logins));
}

/* answer is empty after a failure: the logins are asked for again. */
static void written_end(struct im_question *q, wkim_slice answer)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(q->posts->im->opt.cluster, q->slot));
    struct wk_cursor logins = wk_cursor(wk_buf_slice(&q->logins)), in = wk_cursor(answer);

    while (is && wk_cursor_left(&logins) && !logins.bad) {
        struct im_login *l = written_find(is, &logins);
        struct im_output out = { .queued = wk_cursor_u64(&in) };
        out.written = wk_cursor_u64(&in);
        if (!l)
            continue;
        l->written.asked = false;
        if (!in.bad)
            written_note(&l->written, q->number, out);
    }
    wk_buf_fini(&q->logins);
}

static void written_answered(struct wk_call *c)
{
    struct im_question *q = WK_CONTAINER(c, struct im_question, call);
    struct im_posts *ps = q->posts;

    written_end(q, c->code == WKIM_OK ? wk_buf_slice(&c->out) : WK_LIT(""));
    wk_call_fini(c);
    wk_free(q);
    if (--ps->asking == 0 && !ps->im->ending)
        ps->all_answered(ps);
}

void im_written_ask(struct im_posts *ps, uint32_t slot, struct im_login *l, uint64_t number)
{
    struct im_question *q = l->holder->question;

    if (!q) {
        q = l->holder->question = wk_malloc(sizeof(*q));
        if (!q)
            return; /* at the next look */
        *q = (struct im_question){
            .posts = ps, .holder = l->holder, .slot = slot, .number = number
        };
        wk_list_push(&ps->questions, &q->link);
    }
    wk_buf_str(&q->logins, wk_slice(l->user->uid, l->user->uid_len));
    wk_buf_u64(&q->logins, l->conn);
    l->written.asked = !q->logins.oom;
}

void im_written_send(struct im_posts *ps)
{
    if (wk_list_empty(&ps->questions))
        return;
    ps->asking++; /* answers that come at once are reviewed together */
    for (struct wk_list *n; (n = wk_list_pop(&ps->questions));) {
        struct im_question *q = WK_CONTAINER(n, struct im_question, link);
        struct wk_blob *in = q->logins.oom ? NULL : wk_blob_copy(q->logins.p, q->logins.n);
        q->holder->question = NULL;
        if (!in) {
            written_end(q, WK_LIT(""));
            wk_free(q);
            continue;
        }
        wk_call_init(&q->call, IM_WRITTEN, in, written_answered);
        q->call.slot = q->slot;
        q->call.origin = ps->shard;
        ps->asking++;
        wk_call_send_node(ps->im->opt.cluster, &q->call, q->holder->node);
    }
    if (--ps->asking == 0)
        ps->all_answered(ps);
}

/* A single node has nobody to ask, and looks at the connection now.  Its numbers are times. */
enum im_receipt im_written_look(struct im_slot *is, struct im_login *l, uint64_t wall_ms)
{
    const uint64_t now_ms = wk_slot_shard(is->slot)->wall_ms;
    const struct im_output out = written_output(is->im, wk_slot_id(is->slot), l->conn);

    written_note(&l->written, now_ms, out);
    if (!l->written.behind || l->written.number > wall_ms)
        return IM_RECEIPT_WRITTEN;
    return out.queued == IM_OUTPUT_LOST.queued || now_ms >= l->written.mark + IM_WRITTEN_SLOW_MS
               ? IM_RECEIPT_MISSED
               : IM_RECEIPT_PENDING;
}

enum im_receipt im_written_receipt(struct im_slot *is, struct im_login *l, uint64_t stored_ms,
                                   bool answered)
{
    enum im_receipt receipt = answered ? IM_RECEIPT_WRITTEN : IM_RECEIPT_PENDING;

    if (l->kicked || !im_login_is_awaited(l) || l->written.missed_ms >= stored_ms ||
        l->written.unacked_ms >= stored_ms)
        return IM_RECEIPT_MISSED;
    if (is->im->alone && !l->coming)
        receipt = im_written_look(is, l, stored_ms);
    if (receipt == IM_RECEIPT_WRITTEN)
        im_written_rely(l, IM_AWAY_PUSH, stored_ms);
    return receipt;
}
