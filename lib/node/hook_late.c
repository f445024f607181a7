#include "node/hook_late.h"
#include "base/cursor.h"
#include "node/reread.h"

struct late {
    struct wk_webhook_request *request;
    void (*then)(struct wk_webhook_request *r, bool send);
};

/* Iterates over the messages of a request; *c starts as a cursor over its items. */
static bool late_next(const struct wk_webhook_request *r, struct wk_cursor *c, struct wk_record *m)
{
    if (!wk_cursor_left(c))
        return false;
    if (!r->message)
        return (r->event == WK_WEBHOOK_NOTIFY || r->event == WK_WEBHOOK_REPORT ||
                r->event == WK_WEBHOOK_STREAM) &&
               wk_record_decode(m, wk_cursor_str(c)) == WKIM_OK;
    (void)wk_cursor_rest(c); /* the items are its recipients */
    *m = r->record;
    return m->message_seq != 0;
}

/* Builds the body from a copy of the request, whose own items must keep matching its rows. */
static bool late_rewrite(struct wk_webhook_request *r, const struct wk_reread *reread)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->items));
    struct wk_webhook_request now = *r;
    struct wk_buf records = WK_BUF_INIT;
    struct wk_blob *payload;
    const bool recall_removes = r->message || r->event == WK_WEBHOOK_STREAM;
    uint32_t removed = 0;
    bool known = true;

    while (late_next(r, &c, &now.record)) {
        const enum wk_copy_state state = wk_reread_state(reread, now.record.message_id, &payload);

        known &= state != WK_COPY_UNKNOWN;
        if (state == WK_COPY_REMOVED || (recall_removes && state == WK_COPY_RECALLED)) {
            removed += r->message ? r->n_items : 1;
            continue;
        }
        if (payload)
            now.record.payload = wk_blob_slice(payload);
        wk_buf_varint(&records, wk_record_size(&now.record));
        wk_record_encode(&records, &now.record);
    }
    r->n_withdrawn = removed;
    now.items = r->message ? r->items : records;
    now.body = (struct wk_buf)WK_BUF_INIT;
    const bool send = known && records.n && !records.oom && wk_webhook_body(&now) == WKIM_OK;
    wk_buf_fini(&r->body);
    r->body = now.body;
    wk_buf_fini(&records);
    return send;
}

static void late_read(struct wk_reread *reread, void *user)
{
    struct late *late = user;

    late->then(late->request, late_rewrite(late->request, reread));
    wk_reread_free(reread);
    wk_free(late);
}

void wk_node_hook_refresh(struct wk_node_hook_machine *h, struct wk_webhook_request *r,
                          void (*then)(struct wk_webhook_request *r, bool send))
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->items));
    struct wk_record m;
    const bool report = r->event == WK_WEBHOOK_REPORT;
    bool stale = report; /* its sender or reporter may have been erased */

    /* The dead letter of a command to a list needs a new body, which names its channel. */
    while (!stale && late_next(r, &c, &m))
        stale = m.version || (r->dead && r->list) || im_message_may_have_changed(h->node->im, &m) ||
                im_expired(h->shard->clock, &m, h->shard->wall_ms);
    r->n_withdrawn = 0;
    if (!stale) {
        then(r, true);
        return;
    }
    struct late *late = wk_malloc(sizeof(*late));
    struct wk_reread *reread = late ? wk_reread_new(h->node, r->n_rows + 1, r->dead) : NULL;
    if (!reread) {
        wk_free(late);
        then(r, false);
        return;
    }
    *late = (struct late){ r, then };
    for (c = wk_cursor(wk_buf_slice(&r->items)); late_next(r, &c, &m);)
        wk_reread_add(reread, &m, report ? m.client_msg_no : WK_LIT(""));
    wk_reread_start(reread, h->shard, late_read, late);
}
