#include "node/notify/hook_late.h"
#include "base/cursor.h"
#include "node/notify/reread.h"

/* A first try within this time of its message has a list that the access rule has just made. */
#define FRESH_MS 1000

struct late {
    struct wk_webhook_request *request;
    void (*then)(struct wk_webhook_request *r, bool send);
    bool rereads;    /* Its messages may have changed. */
    bool asks_users; /* It tells users, who may no longer be told. */
    bool is_fresh;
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
    const struct late *late;
    const struct wk_reread *reread;
    bool recall_removes;
    bool known;       /* the leaders of all messages have answered */
    uint32_t removed; /* items */
    struct wk_buf items;
};

/* Brings *m up to date, and appends it as a str.  False: it must not be sent any more. */
static bool late_keep(struct current *now, struct wk_record *m, struct wk_buf *out)
{
    struct wk_blob *payload = NULL;
    const enum wk_copy_state state =
        now->late->rereads ? wk_reread_state(now->reread, m->message_id, &payload) : WK_COPY_VALID;

    now->known &= state != WK_COPY_UNKNOWN;
    if (state == WK_COPY_REMOVED || (now->recall_removes && state == WK_COPY_RECALLED))
        return false;
    if (payload)
        m->payload = wk_blob_slice(payload);
    wk_buf_varint(out, wk_record_size(m));
    wk_record_encode(out, m);
    return true;
}

static void late_keep_reminder(struct current *now, size_t number,
                               struct wk_webhook_reminder reminder)
{
    struct wk_buf records = WK_BUF_INIT, item = WK_BUF_INIT;
    struct wk_told_user told = { .messages = UINT64_MAX, .unread = reminder.unread };
    struct wk_cursor users = wk_cursor(WK_LIT(""));
    const enum wk_told_state state =
        now->late->asks_users ? wk_reread_users(now->reread, number, &users) : WK_TOLD_UNASKED;
    uint64_t kept = 0;
    struct wk_record m;

    if (state == WK_TOLD_KNOWN)
        (void)wk_told_next(&told, &users);
    now->known &= state == WK_TOLD_KNOWN || state == WK_TOLD_UNASKED;
    for (; wk_record_decode(&m, wk_cursor_str(&reminder.records)) == WKIM_OK; told.messages >>= 1)
        kept += told.messages & 1 && late_keep(now, &m, &records);
    wk_buf_str(&item, reminder.id);
    wk_buf_str(&item, reminder.uid);
    wk_buf_varint(&item, told.unread > kept ? told.unread : kept);
    wk_buf_bytes(&item, records.p, records.n);
    now->items.oom |= records.oom || item.oom;
    if (records.n)
        wk_buf_str(&now->items, wk_buf_slice(&item));
    else if (!records.oom)
        now->removed++;
    wk_buf_fini(&records);
    wk_buf_fini(&item);
}

/* Appends the recipients of a msg.offline who are still told, and returns their number.  Where a
 * user's slot does not answer, the delivery's decision stands.  So it does for a fresh list. */
static uint32_t late_keep_recipients(struct current *now, struct wk_buf *uids)
{
    const struct wk_webhook_request *r = now->late->request;
    struct wk_cursor users = wk_cursor(WK_LIT(""));
    const enum wk_told_state state =
        now->late->asks_users ? wk_reread_users(now->reread, 0, &users) : WK_TOLD_UNASKED;
    struct wk_told_user told;
    uint32_t n = 0;

    if (state == WK_TOLD_UNKNOWN || state == WK_TOLD_UNASKED) {
        now->known &= state == WK_TOLD_UNASKED || now->late->is_fresh;
        wk_buf_bytes(uids, r->items.p, r->items.n);
        return r->n_items;
    }
    for (struct wk_cursor at = users; wk_told_next(&told, &at); n++)
        wk_buf_str(uids, told.uid);
    return n;
}

/* Builds the body from a copy of the request, whose own items must keep matching its rows.  That
 * of an unchanged msg.offline is left to the sender's thread. */
static bool late_rewrite(const struct late *late, const struct wk_reread *reread)
{
    struct wk_webhook_request *r = late->request, copy = *r;
    struct late_at at = late_first(r);
    struct wk_buf uids = WK_BUF_INIT;
    struct current now = { .late = late,
                           .reread = reread,
                           .recall_removes = r->message || r->event == WK_WEBHOOK_STREAM ||
                                             r->event == WK_WEBHOOK_UNREAD,
                           .known = true };

    for (size_t i = 0; r->event == WK_WEBHOOK_UNREAD && wk_cursor_left(&at.items); i++)
        late_keep_reminder(&now, i, wk_webhook_reminder_of(wk_cursor_str(&at.items)));
    while (late->rereads && late_next(r, &at, &copy.record)) {
        if (!late_keep(&now, &copy.record, &now.items))
            now.removed += r->message ? r->n_items : 1;
    }
    if (r->message && !now.removed) {
        copy.n_items = late_keep_recipients(&now, &uids);
        now.removed = r->n_items - copy.n_items;
    }
    r->n_withdrawn = now.removed;
    copy.items = r->message ? uids : now.items;
    copy.body = (struct wk_buf)WK_BUF_INIT;
    const bool is_unchanged = r->message && !late->rereads && !now.removed;
    const bool send = now.known && copy.items.n && !copy.items.oom && !now.items.oom &&
                      (is_unchanged || wk_webhook_body(&copy) == WKIM_OK);
    /* Like a request that its receiver refuses, it is split, and later ones overtake it. */
    r->refused = !now.known && late->asks_users;
    wk_buf_fini(&r->body);
    r->body = copy.body;
    wk_buf_fini(&now.items);
    wk_buf_fini(&uids);
    return send;
}

static void late_read(struct wk_reread *reread, void *user)
{
    struct late *late = user;

    late->then(late->request, late_rewrite(late, reread));
    wk_reread_free(reread);
    wk_free(late);
}

static bool late_may_have_changed(const struct wk_node_hook_machine *h,
                                  const struct wk_webhook_request *r)
{
    bool stale = r->event == WK_WEBHOOK_REPORT; /* its sender or reporter may have been erased */
    struct wk_record m;

    /* The dead letter of a command to a list needs a new body, which names its channel. */
    for (struct late_at at = late_first(r); !stale && late_next(r, &at, &m);)
        stale = m.version || (r->dead && r->list) || im_message_may_have_changed(h->node->im, &m) ||
                im_expired(h->shard->clock, &m, h->shard->wall_ms);
    return stale;
}

/* A dead letter is checked when it is replayed.  A list without a row would be lost if a node that
 * stops could no longer ask. */
static bool late_asks_users(const struct wk_node_hook_machine *h,
                            const struct wk_webhook_request *r)
{
    if (r->dead)
        return false;
    if (r->event == WK_WEBHOOK_OFFLINE)
        return wk_reread_judges_offline(h->node) && (r->origin || !h->draining);
    return r->event == WK_WEBHOOK_UNREAD;
}

static void late_add_reminder(struct wk_reread *reread, struct wk_webhook_reminder reminder)
{
    struct wk_record messages[WK_TOLD_MESSAGES_MAX];
    struct wk_buf uid = WK_BUF_INIT;
    size_t n = 0;

    while (n < WK_TOLD_MESSAGES_MAX &&
           wk_record_decode(&messages[n], wk_cursor_str(&reminder.records)) == WKIM_OK)
        n++;
    wk_buf_str(&uid, reminder.uid);
    wk_reread_add_users(reread, WK_TOLD_OF_REMINDER, messages, uid.oom ? 0 : n, wk_buf_slice(&uid));
    wk_buf_fini(&uid);
}

static void late_add_questions(const struct late *late, struct wk_reread *reread)
{
    const struct wk_webhook_request *r = late->request;
    struct wk_cursor items = wk_cursor(wk_buf_slice(&r->items));
    struct wk_record m;

    if (late->asks_users && r->message)
        wk_reread_add_users(reread, late->is_fresh ? WK_TOLD_OF_FRESH_OFFLINE : WK_TOLD_OF_OFFLINE,
                            &r->record, 1, wk_buf_slice(&r->items));
    while (late->asks_users && !r->message && wk_cursor_left(&items))
        late_add_reminder(reread, wk_webhook_reminder_of(wk_cursor_str(&items)));
    for (struct late_at at = late_first(r); late->rereads && late_next(r, &at, &m);)
        wk_reread_add(reread, &m, r->event == WK_WEBHOOK_REPORT ? m.client_msg_no : WK_LIT(""));
}

void wk_node_hook_refresh(struct wk_node_hook_machine *h, struct wk_webhook_request *r,
                          void (*then)(struct wk_webhook_request *r, bool send))
{
    const bool is_first_try = r->attempt == 1 && !r->requeued;
    const struct late plan = {
        .request = r,
        .then = then,
        .rereads = late_may_have_changed(h, r),
        .asks_users = late_asks_users(h, r),
        .is_fresh = is_first_try && !r->unacked && h->shard->wall_ms <= r->event_ms + FRESH_MS,
    };
    size_t questions = r->message ? 1 : r->n_items;
    struct wk_record m;

    if (!plan.rereads && !plan.asks_users) {
        if (r->n_withdrawn || r->dead) /* The body of the last try does not fit. */
            wk_buf_fini(&r->body);
        r->n_withdrawn = 0;
        then(r, true);
        return;
    }
    r->n_withdrawn = 0;
    for (struct late_at at = late_first(r); late_next(r, &at, &m);)
        questions++;
    struct late *late = wk_malloc(sizeof(*late));
    struct wk_reread *reread = late ? wk_reread_new(h->node, questions, r->dead) : NULL;
    if (!reread) {
        wk_free(late);
        then(r, false);
        return;
    }
    *late = plan;
    late_add_questions(late, reread);
    wk_reread_start(reread, h->shard, late_read, late);
}
