#include "node/notify/hook_late.h"
#include "base/cursor.h"
#include "node/notify/reread.h"

struct late {
    struct wk_webhook_request *request;
    void (*then)(struct wk_webhook_request *r, bool send);
};

/* A position among the messages of a request. */
struct late_at {
    struct wk_cursor items;
    struct wk_cursor reminder; /* the rest of the current item of msg.unread */
};

static struct late_at late_first(const struct wk_webhook_request *r)
{
    return (struct late_at){ wk_cursor(wk_buf_slice(&r->items)), wk_cursor(WK_LIT("")) };
}

static bool late_next(const struct wk_webhook_request *r, struct late_at *at, struct wk_record *m)
{
    struct wk_cursor *c = &at->items;

    if (r->event == WK_WEBHOOK_UNREAD) {
        if (!wk_cursor_left(&at->reminder) && wk_cursor_left(c))
            at->reminder = wk_webhook_reminder_of(wk_cursor_str(c)).records;
        return wk_record_decode(m, wk_cursor_str(&at->reminder)) == WKIM_OK;
    }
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

/* The items of a request as they are now. */
struct current {
    const struct wk_reread *reread;
    bool recall_removes;
    bool known;       /* the leaders of all messages have answered */
    uint32_t removed; /* items */
    struct wk_buf items;
};

/* Brings *m up to date, and appends it as a str.  False: it must not be sent any more. */
static bool late_keep(struct current *now, struct wk_record *m, struct wk_buf *out)
{
    struct wk_blob *payload;
    const enum wk_copy_state state = wk_reread_state(now->reread, m->message_id, &payload);

    now->known &= state != WK_COPY_UNKNOWN;
    if (state == WK_COPY_REMOVED || (now->recall_removes && state == WK_COPY_RECALLED))
        return false;
    if (payload)
        m->payload = wk_blob_slice(payload);
    wk_buf_varint(out, wk_record_size(m));
    wk_record_encode(out, m);
    return true;
}

static void late_keep_reminder(struct current *now, struct wk_webhook_reminder reminder)
{
    struct wk_buf records = WK_BUF_INIT, item = WK_BUF_INIT;
    struct wk_record m;

    while (wk_record_decode(&m, wk_cursor_str(&reminder.records)) == WKIM_OK)
        reminder.unread -= !late_keep(now, &m, &records);
    wk_buf_str(&item, reminder.uid);
    wk_buf_varint(&item, reminder.unread);
    wk_buf_bytes(&item, records.p, records.n);
    now->items.oom |= records.oom || item.oom;
    if (records.n)
        wk_buf_str(&now->items, wk_buf_slice(&item));
    else if (!records.oom)
        now->removed++;
    wk_buf_fini(&records);
    wk_buf_fini(&item);
}

/* Builds the body from a copy of the request, whose own items must keep matching its rows. */
static bool late_rewrite(struct wk_webhook_request *r, const struct wk_reread *reread)
{
    struct late_at at = late_first(r);
    struct wk_webhook_request copy = *r;
    struct current now = { .reread = reread,
                           .recall_removes = r->message || r->event == WK_WEBHOOK_STREAM ||
                                             r->event == WK_WEBHOOK_UNREAD,
                           .known = true };

    while (r->event == WK_WEBHOOK_UNREAD && wk_cursor_left(&at.items))
        late_keep_reminder(&now, wk_webhook_reminder_of(wk_cursor_str(&at.items)));
    while (late_next(r, &at, &copy.record)) {
        if (!late_keep(&now, &copy.record, &now.items))
            now.removed += r->message ? r->n_items : 1;
    }
    r->n_withdrawn = now.removed;
    copy.items = r->message ? r->items : now.items;
    copy.body = (struct wk_buf)WK_BUF_INIT;
    const bool send =
        now.known && now.items.n && !now.items.oom && wk_webhook_body(&copy) == WKIM_OK;
    wk_buf_fini(&r->body);
    r->body = copy.body;
    wk_buf_fini(&now.items);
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
    struct wk_record m;
    size_t messages = 0;
    const bool report = r->event == WK_WEBHOOK_REPORT;
    bool stale = report; /* its sender or reporter may have been erased */

    /* The dead letter of a command to a list needs a new body, which names its channel. */
    for (struct late_at at = late_first(r); !stale && late_next(r, &at, &m);)
        stale = m.version || (r->dead && r->list) || im_message_may_have_changed(h->node->im, &m) ||
                im_expired(h->shard->clock, &m, h->shard->wall_ms);
    r->n_withdrawn = 0;
    if (!stale) {
        then(r, true);
        return;
    }
    for (struct late_at at = late_first(r); late_next(r, &at, &m);)
        messages++;
    struct late *late = wk_malloc(sizeof(*late));
    struct wk_reread *reread = late ? wk_reread_new(h->node, messages + 1, r->dead) : NULL;
    if (!reread) {
        wk_free(late);
        then(r, false);
        return;
    }
    *late = (struct late){ r, then };
    for (struct late_at at = late_first(r); late_next(r, &at, &m);)
        wk_reread_add(reread, &m, report ? m.client_msg_no : WK_LIT(""));
    wk_reread_start(reread, h->shard, late_read, late);
}
