#include "node/api/view.h"
#include "im/update/update.h"
#include "im/view_requests.h"
#include "node/api/target.h"

static int view_fill_items(struct wkim_reply *r, struct wk_cursor items)
{
    bool reactions = false;
    size_t n = 0;

    for (struct wk_cursor rows = items; wk_cursor_left(&rows);) {
        (void)wk_cursor_str(&rows);
        const uint64_t kind = wk_cursor_u64(&rows), last_seq = wk_cursor_u64(&rows);
        const uint64_t count = wk_cursor_u64(&rows);

        if (rows.bad || (kind == IM_ITEM_THREAD && n == r->n_messages))
            return WKIM_ECORRUPT;
        reactions |= kind == IM_ITEM_PAGE;
        if (kind != IM_ITEM_THREAD)
            continue;
        if (!r->threads)
            r->threads = wk_calloc(r->n_messages, sizeof(*r->threads));
        if (!r->threads)
            return WKIM_ENOMEM;
        r->threads[n++] = (wkim_thread){ sizeof(wkim_thread), count, last_seq };
    }
    return reactions ? wk_api_fill_updates(r, items) : WKIM_OK;
}

void wk_api_fill_view(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_buf records = r->bytes;
    struct wk_cursor entries = wk_cursor(wk_buf_slice(&records)), last = wk_cursor(WK_LIT(""));

    if (r->code != WKIM_OK)
        return;
    while (wk_cursor_left(&entries) && !entries.bad) {
        records.n = (size_t)(entries.p - records.p); /* the items stay in the same allocation */
        last = wk_cursor(wk_cursor_str(&entries));
    }
    if (entries.bad || wk_cursor_u8(&last) != IM_ITEMS_ENTRY) {
        wk_reply_result(r, WKIM_ECORRUPT, 0);
        return;
    }
    r->bytes = (struct wk_buf)WK_BUF_INIT;
    wk_reply_fill(r, &records, WK_REPLY_RECORDS);
    if (r->code == WKIM_OK)
        wk_reply_result(r, view_fill_items(r, last), 0);
    if (r->code == WKIM_OK)
        WK_REPLY_PAGE(r, .more = a->call.number[1] != 0, .through_seq = a->call.number[0]);
}

static int view_check(wkim_node *n, const wkim_message_range *r)
{
    int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    if (r->view > WKIM_VIEW_PINNED)
        return wk_refuse(WKIM_EINVAL, "view is %u, which is no WKIM_VIEW_ constant", r->view);
    if (r->view == WKIM_VIEW_THREAD && !r->root_seq)
        return wk_refuse(WKIM_EINVAL, "the view of a thread needs root_seq");
    if (r->view != WKIM_VIEW_THREAD && r->root_seq)
        return wk_refuse(WKIM_EINVAL, "root_seq is for the view of a thread only");
    if (r->with_reactions)
        rc = wk_api_check_bytes("login_uid", r->login_uid.n, WK_ID_BYTES_MAX);
    return rc;
}

bool wk_api_is_view(const wkim_message_range *r)
{
    return r->view || r->root_seq || r->with_threads || r->with_reactions;
}

int wk_api_view(wkim_node *n, const wkim_message_range *r, wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    int rc = view_check(n, r);

    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, r->channel_type, r->channel_id, r->login_uid);
    if (rc == WKIM_OK && wk_api_enforces(r->enforce, r->login_uid))
        rc = wk_api_target_enforce(&t, r->login_uid, WKIM_ACTION_READ, IM_MESSAGE_VIEW);
    if (rc != WKIM_OK)
        return rc;
    const struct im_history_view view = { .key = t.key,
                                          .view = (uint8_t)r->view,
                                          .root_seq = r->root_seq,
                                          .with_threads = r->with_threads,
                                          .with_reactions = r->with_reactions,
                                          .uid = r->with_reactions ? r->login_uid : WK_LIT(""),
                                          .start = r->start_seq,
                                          .end = r->end_seq,
                                          .limit = r->limit > 0 ? (uint32_t)r->limit
                                                                : WKIM_SYNC_LIMIT_DEFAULT,
                                          .pull_up = r->pull_up == 1,
                                          .events_basic = r->events_basic == 1,
                                          .max_bytes = r->max_bytes };
    im_history_view_encode(&t.request, &view);
    return wk_api_target_send(&t, IM_MESSAGE_VIEW, WK_REPLY_NONE, wk_api_fill_view, q, tag);
}
