/* A page of the clients of this node.  A row costs far more than a place in the order,
 * and its client says how long it is: so all are ranked, and only those of the page described. */
#include "im/owner/internal.h"
#include "im/ranking.h"

static bool page_contains(wkim_slice text, wkim_slice part)
{
    return part.n == 0 || (text.n >= part.n && memmem(text.p, text.n, part.p, part.n));
}

enum wk_call_result im_conn_rank_handle(struct im *im, struct wk_call *c)
{
    const struct wk_map *conns = &im->owners[c->slot].conns;
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice filter = wk_cursor_str(&cur);
    const uint8_t order = wk_cursor_u8(&cur);
    const uint64_t flip = wk_cursor_u8(&cur) ? UINT64_MAX : 0;
    struct im_ranking first = { .most = wk_cursor_u64(&cur) };
    const bool exact = wk_cursor_left(&cur) && wk_cursor_u8(&cur);

    if (cur.bad || !first.most) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    for (struct wk_map_entry *e = NULL; (e = wk_map_next(conns, e));) {
        const struct im_conn *conn = WK_CONTAINER(e, struct im_conn, entry);
        if (!conn->online || conn->kicked)
            continue;
        c->number[0]++;
        if (exact ? wk_slice_eq(conn->uid, filter) : page_contains(conn->uid, filter))
            im_ranking_add(&first, (struct im_ranked){ conn->ops->weigh(conn, order) ^ flip,
                                                       conn->conn, c->slot });
    }
    im_ranking_sort(&first);
    for (size_t i = 0; i < first.n; i++) {
        wk_buf_u64(&c->out, first.v[i].weight);
        wk_buf_u64(&c->out, first.v[i].conn);
    }
    wk_free(first.v);
    c->code = first.oom || c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    return WK_CALL_DONE;
}

enum wk_call_result im_conn_rows_handle(struct im *im, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_buf row = WK_BUF_INIT;

    while (wk_cursor_left(&cur) && !cur.bad && !row.oom) {
        struct im_conn *conn = im_owner_find(im, c->slot, wk_cursor_u64(&cur));
        wk_buf_clear(&row);
        if (conn && conn->online)
            conn->ops->describe(conn, &row);
        wk_buf_str(&c->out, wk_buf_slice(&row));
    }
    c->code = cur.bad ? WKIM_EPROTO : row.oom || c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&row);
    return WK_CALL_DONE;
}
