/* Views of a channel's history: the main view, a thread, and the pinned messages.
 *
 * A view is a source of candidates and a test for each of them.  A thread and the pins take their
 * candidates from an index.  The main view takes the whole history, and leaves out a message
 * exactly if the reader reaches it through a root: the index has it, and its root is visible.
 *
 * A page passes over a bounded number of candidates, so its cost does not grow with the channel.
 * It covers all numbers from its start to through_seq, and the next page begins after that.
 * Runs on reader threads. */
#include "im/view/view.h"
#include "im/channel/pins.h"
#include "im/channel/thread.h"
#include "im/history/head_cache.h"
#include "im/history/page.h"
#include "im/update/update.h"
#include "im/view_requests.h"

#define SKIPS_MAX 1000
#define SKIP_BYTES_MAX (4u << 20) /* of the skipped messages and their roots */
#define BATCH_BYTES (1u << 20)    /* of the messages that one scan copies */
#define ROOTS 64                  /* remembered during a page */

struct view {
    const struct im_history_view *request;
    struct im_gaps g; /* what the reader sees of the channel */
    struct wk_buf *out;
    size_t room;       /* bytes of the page, but one message always fits */
    uint64_t from, to; /* the numbers that are still to be looked at */
    bool descending, more;
    uint32_t n, skips;
    size_t skip_bytes;
    struct im_seqs seqs; /* the batch of candidates */
    struct wk_buf batch; /* their records, if the scan has brought them */
    struct wk_buf row;
    struct {
        uint64_t seq;
        bool visible;
    } roots[ROOTS];
};

/* ---- the main view --------------------------------------------------------------------------- */

/* 1, 0 or an error.  A recalled root is visible, and so keeps its thread. */
static int view_root_is_visible(struct view *v, uint64_t root)
{
    struct wk_record r;

    if (root < v->g.bounds.first)
        return 0;
    if (v->roots[root % ROOTS].seq != root) {
        const int rc = im_gaps_read(&v->g, root, &v->row);

        if (rc != WKIM_OK)
            return rc;
        v->skip_bytes += v->row.n;
        v->roots[root % ROOTS].seq = root;
        v->roots[root % ROOTS].visible =
            im_gaps_decode(&v->g, wk_buf_slice(&v->row), &r) == WKIM_OK;
    }
    return v->roots[root % ROOTS].visible;
}

/* Whether the reader finds the message in a thread: 1, 0 or an error. */
static int view_is_in_thread(struct view *v, const struct wk_record *r)
{
    const int rc = view_root_is_visible(v, im_reply_root(r));

    return rc == 1 ? im_reply_is_indexed(v->g.is, &v->g.key, r->message_seq) : rc;
}

static int view_copy_record(void *arg, uint64_t seq, wkim_slice record)
{
    struct view *v = arg;
    struct wk_record r;

    if (im_gaps_decode(&v->g, record, &r) != WKIM_OK)
        return 0;
    wk_buf_str(&v->batch, record);
    if (v->batch.n >= BATCH_BYTES)
        v->seqs.wanted = v->seqs.n + 1;
    return v->batch.oom ? WKIM_ENOMEM : im_seqs_add(&v->seqs, seq);
}

/* ---- a page ---------------------------------------------------------------------------------- */

/* Fills the batch from what is left of the range.  The store is not read during a scan. */
static int view_candidates(struct view *v)
{
    const struct im_history_view *r = v->request;
    const uint32_t missing = r->limit - v->n; /* one more message tells whether there are more */
    int rc;

    v->seqs.n = 0;
    v->seqs.wanted = missing < IM_SEQS_MAX && !v->skips ? missing + 1 : IM_SEQS_MAX;
    wk_buf_clear(&v->batch);
    switch (r->view) {
    case WKIM_VIEW_MAIN:
        rc = im_gaps_scan(&v->g, v->from, v->to, v->descending, view_copy_record, v);
        return rc < 0 ? rc : WKIM_OK;
    case WKIM_VIEW_THREAD:
        return im_thread_scan(&v->g, r->root_seq, v->from, v->to, v->descending, &v->seqs);
    default: return im_pins_scan(&v->g, v->from, v->to, v->descending, &v->seqs);
    }
}

/* Adds a candidate to the page, skips it, or ends the page before it by setting `more`. */
static int view_offer(struct view *v, wkim_slice record)
{
    struct wk_record r;
    const uint8_t view = v->request->view;
    int skip =
        im_gaps_decode(&v->g, record, &r) != WKIM_OK || (view == WKIM_VIEW_PINNED && r.revoker.n);

    if (skip || (view == WKIM_VIEW_MAIN && im_reply_root(&r))) {
        v->more = v->skips == SKIPS_MAX ||
                  ((v->skips || v->n) && v->skip_bytes + record.n > SKIP_BYTES_MAX);
        if (v->more)
            return WKIM_OK;
        skip = skip ? skip : view_is_in_thread(v, &r);
    }
    if (skip) {
        v->skips++;
        v->skip_bytes += record.n;
        return skip < 0 ? skip : WKIM_OK;
    }
    v->more = v->n == v->request->limit || (v->n && v->out->n + record.n > v->room);
    if (!v->more) {
        wk_buf_str(v->out, record);
        v->n++;
    }
    return v->out->oom ? WKIM_ENOMEM : WKIM_OK;
}

/* Takes the numbers up to seq off the range. */
static void view_advance(struct view *v, uint64_t seq)
{
    if (v->descending)
        v->to = seq - 1;
    else
        v->from = seq + 1;
}

static int view_take_batch(struct view *v)
{
    struct wk_cursor records = wk_cursor(wk_buf_slice(&v->batch));
    int rc = WKIM_OK;

    for (uint32_t i = 0; rc == WKIM_OK && !v->more && i < v->seqs.n; i++) {
        if (!v->batch.n)
            rc = im_gaps_read(&v->g, v->seqs.seq[i], &v->row);
        if (rc == WKIM_OK)
            rc = view_offer(v, v->batch.n ? wk_cursor_str(&records) : wk_buf_slice(&v->row));
        if (!v->more)
            view_advance(v, v->seqs.seq[i]);
    }
    return rc;
}

/* Start and end mean what they do in the plain history. */
static void view_set_range(struct view *v)
{
    const struct im_history_view *r = v->request;
    const struct im_bounds *b = &v->g.bounds;
    const bool newest = !r->start && !r->end;

    v->descending = newest || !r->pull_up;
    if (v->descending) {
        v->from = r->end < UINT64_MAX ? r->end + 1 : UINT64_MAX;
        v->to = newest ? UINT64_MAX : r->start;
    } else {
        v->from = r->start;
        v->to = r->end - 1; /* 0: no end */
    }
    v->from = v->from > b->first ? v->from : b->first;
    v->from = v->from ? v->from : 1;
    v->to = v->to < b->last ? v->to : b->last;
}

static int view_fill_page(struct view *v, uint64_t *through_seq)
{
    int rc = WKIM_OK;

    view_set_range(v);
    while (rc == WKIM_OK && !v->more && v->from <= v->to) {
        rc = view_candidates(v);
        if (rc == WKIM_OK)
            rc = view_take_batch(v);
        if (v->seqs.n < v->seqs.wanted)
            break;
    }
    if (v->more)
        *through_seq = v->descending ? v->to + 1 : v->from - 1;
    else
        *through_seq = v->descending ? v->from : v->to;
    return rc == WKIM_OK && v->descending ? im_history_reverse(v->out) : rc;
}

/* Sets g to the channel as it is for a reader who sees nothing below first_seq. */
static int view_open(struct im_gaps *g, struct im_slot *is, const struct im_history_view *r,
                     uint64_t first_seq)
{
    *g = (struct im_gaps){ .is = is, .key = r->key, .now_ms = im_wall_ms(is->im) };
    const int rc = im_head_bounds(is, &r->key, &g->bounds);

    if (g->bounds.first < first_seq)
        g->bounds.first = first_seq;
    return rc;
}

static int view_read_page(struct im_slot *is, struct wk_call *c, const struct im_history_view *r)
{
    const struct im_range range = { .key = r->key,
                                    .start = r->start,
                                    .end = r->end,
                                    .limit = r->limit,
                                    .pull_up = r->pull_up,
                                    .events_basic = r->events_basic,
                                    .max_bytes = r->max_bytes,
                                    .viewer = r->viewer };

    if (r->view == WKIM_VIEW_ALL) {
        const int rc = im_history_page(is, c, &range);

        c->number[0] = 0;
        return rc;
    }
    struct view v = { .request = r, .out = &c->out, .room = im_history_page_room(c, &range) };
    int rc =
        view_open(&v.g, is, r, r->view == WKIM_VIEW_PINNED ? r->pinned_from : r->viewer.first_seq);

    if (rc == WKIM_OK)
        rc = view_fill_page(&v, &c->number[0]);
    c->number[1] = v.more;
    wk_buf_fini(&v.batch);
    wk_buf_fini(&v.row);
    return rc == WKIM_OK ? im_history_page_events(is, c, r->viewer.uid, false) : rc;
}

/* ---- what a request adds to the messages of its page ----------------------------------------- */

/* g ends at the channel's newest reply, so that later messages need no scan. */
static int view_put_thread(const struct im_gaps *g, uint64_t root, struct wk_buf *items)
{
    struct im_seqs replies = { .wanted = WKIM_THREAD_COUNT_MAX };
    const int rc = root < g->bounds.last
                       ? im_thread_scan(g, root, g->bounds.first, g->bounds.last, true, &replies)
                       : WKIM_OK;

    im_row_a(items, WK_LIT(""), IM_ITEM_THREAD, replies.n ? replies.seq[0] : 0, replies.n);
    return rc;
}

static int view_put_items(struct im_slot *is, struct wk_call *c, const struct im_history_view *r)
{
    struct wk_buf items = WK_BUF_INIT;
    struct im_gaps g;
    int rc = r->with_threads ? view_open(&g, is, r, r->viewer.first_seq) : WKIM_OK;

    if (rc == WKIM_OK && r->with_threads)
        rc = im_reply_newest(is, &r->key, &g.bounds.last);
    wk_buf_u8(&items, IM_ITEMS_ENTRY);
    if (r->with_reactions)
        im_row_a(&items, WK_LIT(""), IM_ITEM_PAGE, 0, 0);
    for (struct wk_cursor page = wk_cursor(wk_buf_slice(&c->out));
         rc == WKIM_OK && wk_cursor_left(&page) && !page.bad;) {
        struct wk_record m;

        if (wk_record_decode(&m, wk_cursor_str(&page)) != WKIM_OK)
            continue; /* the events of the message before */
        if (r->with_threads)
            rc = view_put_thread(&g, m.message_seq, &items);
        if (rc == WKIM_OK && r->with_reactions)
            rc = im_reactions_read(is, &r->key, m.message_seq, r->uid, &items);
    }
    wk_buf_str(&c->out, wk_buf_slice(&items));
    if (items.oom || c->out.oom)
        rc = WKIM_ENOMEM;
    wk_buf_fini(&items);
    return rc;
}

/* ---- the operation --------------------------------------------------------------------------- */

static void view_read(struct im_slot *is, struct wk_call *c)
{
    struct im_history_view r;

    (void)im_history_view_decode(&r, wk_blob_slice(c->in));
    c->code = view_read_page(is, c, &r);
    if (c->code == WKIM_OK)
        c->code = view_put_items(is, c, &r);
}

static void view_done(struct im_slot *is, struct wk_call *c)
{
    struct im_history_view r;

    (void)im_history_view_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_history_page_events(is, c, r.viewer.uid, true);
    wk_call_finish(c);
}

enum wk_call_result im_history_view_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_history_view r;

    if (im_history_view_decode(&r, wk_blob_slice(c->in)) != WKIM_OK || r.view > WKIM_VIEW_PINNED ||
        r.uid.n > WK_ID_BYTES_MAX || !r.limit) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    if (r.limit > IM_PAGE_QUICK)
        return im_read_slowly(is, c, view_read, view_done);
    return im_read_then(is, c, view_read, view_done);
}
