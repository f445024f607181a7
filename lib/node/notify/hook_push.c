/* Turns the rows of msg.push into lists of devices.  Each chat has its own queue of rows, so one
 * that cannot be selected delays only itself.  Where only some recipients are undecided, the others
 * are notified, and the row waits outside the queue for another selection of the rest. */
#include "node/notify/hook_push.h"
#include "im/push_requests.h"

#define FRESH_MS 100    /* a selection of this age is sent without another check */
#define STALE_MS 1000   /* one that has waited longer for an earlier one is repeated */
#define SLOW_MS 500     /* then a selection makes room for those of other chats */
#define RECHECK_MS 1000 /* then a request makes room in its lane */
#define PAUSE_MIN_MS 250
#define PAUSE_MAX_MS 10000
#define FAILED_MS 1000 /* the least pause after a failure */
#define WINDOW_MAX 16
/* Filters under way on a node, if each selection asked every slot: the readers' queue is bounded.
 * Slow selections may have as many again. */
#define FILTERS_MAX 1024

/* Exists while it has rows. */
struct chat {
    struct wk_map_entry entry;
    struct wk_list ready; /* wk_node_hook_machine.ready */
    struct wk_list queue; /* struct row; those with a selection are first */
    struct wk_list later; /* struct row, by id: they join the queue when the timer fires */
    struct wk_timer timer;
    struct wk_node_hook_machine *h;
    uint32_t window; /* selections at a time; it grows with each that ends quickly */
    bool paused;     /* the first row has failed, and waits for the timer */
    uint8_t key[];   /* type, id */
};

struct row {
    struct wk_list link;
    struct wk_webhook_origin *origin; /* counted */
    struct wk_blob *request;          /* im_push_select_row */
    struct selection *selection;      /* NULL: none has begun */
    uint64_t since_ms;
};

struct selection {
    struct wk_call call;
    struct wk_timer timer;
    struct chat *chat;
    uint32_t *count; /* n_selecting, n_slow or NULL */
    uint64_t done_ms;
    bool done, slow;
};

static struct row *push_row_at(const struct wk_list *link)
{
    return WK_CONTAINER(link, struct row, link);
}

static struct wk_blob *push_request(const struct wk_webhook_origin *origin,
                                    const struct im_push_select *select, wkim_slice record)
{
    struct wk_buf b = WK_BUF_INIT;

    im_push_select_row_encode(&b,
                              &(struct im_push_select_row){ .id = origin->id, .record = record });
    im_push_select_encode(&b, select);
    struct wk_blob *request = wk_blob_take(&b);
    return request;
}

static void push_send(const struct wk_node_hook_machine *h, uint32_t slot, struct wk_call *c)
{
    c->origin = h->shard;
    if (c->in && h->node->started) {
        wk_slot_send(wk_cluster_slot(h->node->cluster, slot), c);
        return;
    }
    c->code = c->in ? WKIM_ESTOPPED : WKIM_ENOMEM;
    c->done(c);
}

/* ---- rows and chats -------------------------------------------------------------------------- */

static void push_on_timer(struct wk_timer *t);

static struct chat *push_chat_of(struct wk_node_hook_machine *h, const struct wk_channel_key *key,
                                 bool make)
{
    struct chat *chat = wk_calloc(1, sizeof(*chat) + 1 + key->id.n);

    if (!chat)
        return NULL;
    const wkim_slice name = wk_slice(chat->key, 1 + key->id.n);
    chat->key[0] = key->type;
    if (key->id.n)
        memcpy(chat->key + 1, key->id.p, key->id.n);
    struct wk_map_entry *known = wk_map_get(&h->chats, name);
    if (known || !make || wk_map_put(&h->chats, &chat->entry, name) != WKIM_OK) {
        wk_free(chat);
        return known ? WK_CONTAINER(known, struct chat, entry) : NULL;
    }
    wk_list_init(&chat->ready);
    wk_list_init(&chat->queue);
    wk_list_init(&chat->later);
    chat->timer.fire = push_on_timer;
    chat->h = h;
    chat->window = 1;
    return chat;
}

static void push_forget_selection(struct row *row)
{
    struct selection *s = row->selection;

    if (!s)
        return;
    wk_timer_disarm(&s->chat->h->shard->timers, &s->timer);
    wk_call_fini(&s->call);
    wk_free(s);
    row->selection = NULL;
}

/* Takes the request, which is NULL for a row that ends. */
static void push_set_request(const struct chat *chat, struct row *row, struct wk_blob *request)
{
    const size_t fixed = sizeof(*row) + sizeof(*row->origin);

    wk_webhook_row_bytes(chat->h->hook, row->request ? fixed + row->request->n : 0,
                         request ? fixed + request->n : 0);
    wk_blob_unref(row->request);
    row->request = request;
}

static void push_end_row(const struct chat *chat, struct row *row, bool done)
{
    push_forget_selection(row);
    push_set_request(chat, row, NULL);
    wk_webhook_row_unref(chat->h->hook, row->origin, done);
    wk_list_remove(&row->link);
    wk_free(row);
}

/* The row whose selection may begin now, or NULL. */
static struct row *push_next_row(const struct chat *chat)
{
    const struct wk_list *n = chat->queue.next;

    for (uint32_t i = 0; !chat->paused && i < chat->window && n != &chat->queue; i++, n = n->next) {
        if (!push_row_at(n)->selection)
            return push_row_at(n);
    }
    return NULL;
}

/* After every change of a chat; it may be freed. */
static void push_schedule(struct chat *chat)
{
    struct wk_node_hook_machine *h = chat->h;

    if (!push_next_row(chat))
        wk_list_remove(&chat->ready);
    else if (wk_list_empty(&chat->ready))
        wk_list_push(&h->ready, &chat->ready);
    if (!wk_list_empty(&chat->queue) || !wk_list_empty(&chat->later))
        return;
    wk_timer_disarm(&h->shard->timers, &chat->timer);
    wk_map_remove(&h->chats, &chat->entry);
    wk_free(chat);
}

static bool push_add_row(struct wk_node_hook_machine *h, struct wk_webhook_origin *origin,
                         const struct im_push_select *select, wkim_slice record)
{
    /* A chat that is stuck must not fill the memory of all rows with its messages. */
    const struct chat *known = push_chat_of(h, &select->key, false);
    const bool waits = known && !wk_list_empty(&known->queue);
    struct wk_blob *request = push_request(origin, select, waits ? WK_LIT("") : record);
    struct row *row = request ? wk_malloc(sizeof(*row)) : NULL;
    struct chat *chat = row ? push_chat_of(h, &select->key, true) : NULL;

    if (!chat) {
        wk_free(row);
        wk_blob_unref(request);
        return false;
    }
    *row = (struct row){ .origin = origin, .since_ms = h->shard->now_ms };
    push_set_request(chat, row, request);
    wk_list_push(&chat->queue, &row->link);
    push_schedule(chat);
    return true;
}

/* ---- waiting --------------------------------------------------------------------------------- */

static void push_resume(struct chat *chat)
{
    chat->paused = false;
    for (struct wk_list *n; (n = wk_list_pop(&chat->later));)
        wk_list_push(&chat->queue, n);
}

static void push_on_timer(struct wk_timer *t)
{
    struct chat *chat = WK_CONTAINER(t, struct chat, timer);
    struct wk_node_hook_machine *h = chat->h;

    push_resume(chat);
    push_schedule(chat);
    wk_node_push_pump(h);
}

/* The pause grows with the time that the row has waited. */
static void push_wait(struct chat *chat, const struct row *row, uint64_t least_ms)
{
    struct wk_shard *shard = chat->h->shard;
    const uint64_t grown_ms = (shard->now_ms - row->since_ms) / 4;
    const uint64_t pause_ms = grown_ms < least_ms       ? least_ms
                              : grown_ms > PAUSE_MAX_MS ? PAUSE_MAX_MS
                                                        : grown_ms;

    if (wk_timer_arm(&shard->timers, &chat->timer, shard->now_ms + pause_ms) != WKIM_OK)
        push_resume(chat);
}

static void push_put_off(struct chat *chat, struct row *row)
{
    struct wk_list *before = &chat->later;

    while (before->prev != &chat->later && push_row_at(before->prev)->origin->id > row->origin->id)
        before = before->prev;
    wk_list_remove(&row->link);
    wk_list_add_before(before, &row->link);
    if (!chat->timer.pos)
        push_wait(chat, row, PAUSE_MIN_MS);
}

static void push_pause(struct chat *chat, const struct row *row, int rc)
{
    wk_log(&chat->h->node->log, WK_LOG_WARN, "hook", "webhook_receivers_postponed",
           "event=msg.push slot=%u row=%llu code=%s", row->origin->slot,
           (unsigned long long)row->origin->id, wkim_err_name(rc));
    chat->paused = true;
    chat->window = 1;
    push_wait(chat, row, FAILED_MS);
}

/* ---- selections ------------------------------------------------------------------------------ */

/* The copy of the message serves the second selection too, which connected recipients need. */
static wkim_slice push_record_for_rest(const struct chat *chat, const struct row *row)
{
    struct im_push_select_row first;

    if (chat->h->shard->now_ms >= row->since_ms + PAUSE_MIN_MS ||
        im_push_select_row_decode(&first, wk_blob_slice(row->request)) != WKIM_OK)
        return WK_LIT("");
    return first.record;
}

/* Hands the devices to the machine.  *rest: the request for the undecided, or NULL. */
static int push_deliver(const struct chat *chat, const struct row *row, struct wk_blob **rest)
{
    const struct wk_call *c = &row->selection->call;
    struct wk_cursor out = wk_cursor(wk_buf_slice(&c->out));
    const wkim_slice bytes = wk_cursor_str(&out);
    struct wk_record record;
    struct wk_webhook_offline list = { .record = &record };

    if (c->code != WKIM_OK || (!c->number[0] && !c->number[1]))
        return c->code;
    list.uids = wk_cursor_bytes(&out, wk_cursor_left(&out) - c->number[1]);
    list.message = wk_blob_copy(bytes.p, bytes.n);
    int rc = list.message ? wk_record_decode(&record, wk_blob_slice(list.message)) : WKIM_ENOMEM;
    if (rc == WKIM_OK && c->number[1]) {
        const struct im_push_select undecided = { .key = { record.channel_type, record.channel_id },
                                                  .seq = record.message_seq,
                                                  .only = wk_cursor_rest(&out) };
        *rest = push_request(row->origin, &undecided, push_record_for_rest(chat, row));
        rc = *rest ? WKIM_OK : WKIM_ENOMEM;
    }
    if (rc == WKIM_OK)
        wk_webhook_row_add(chat->h->hook, row->origin, &list, chat->h->shard->now_ms);
    wk_blob_unref(list.message);
    return rc;
}

/* Selections end in any order, but those of a chat are delivered in the order of its queue. */
static void push_advance(struct chat *chat)
{
    while (!wk_list_empty(&chat->queue)) {
        struct row *row = push_row_at(chat->queue.next);
        struct wk_blob *rest = NULL;
        if (!row->selection || !row->selection->done)
            return;
        if (!wk_webhook_row_is_ours(chat->h->hook, row->origin)) {
            push_end_row(chat, row, false);
            continue;
        }
        const bool stale = chat->h->shard->now_ms > row->selection->done_ms + STALE_MS;
        const int rc = stale ? WKIM_OK : push_deliver(chat, row, &rest);
        push_forget_selection(row);
        if (rc != WKIM_OK) {
            push_pause(chat, row, rc);
        } else if (rest) {
            push_set_request(chat, row, rest);
            push_put_off(chat, row);
        } else if (!stale) {
            push_end_row(chat, row, true);
        }
    }
}

static void push_count_in(struct selection *s, uint32_t *count)
{
    if (s->count)
        --*s->count;
    s->count = count;
    if (count)
        ++*count;
}

static bool push_has_room(const struct wk_node_hook_machine *h, uint32_t selections)
{
    return selections * h->n_slots * h->node->n_shards < FILTERS_MAX;
}

static void push_selected(struct wk_call *c)
{
    struct selection *s = WK_CONTAINER(c, struct selection, call);
    struct chat *chat = s->chat;
    struct wk_node_hook_machine *h = chat->h;

    wk_timer_disarm(&h->shard->timers, &s->timer);
    push_count_in(s, NULL);
    s->done = true;
    s->done_ms = h->shard->now_ms;
    if (h->draining)
        return; /* its row stays for the next leader */
    chat->window += c->code == WKIM_OK && !s->slow && chat->window < WINDOW_MAX;
    push_advance(chat);
    push_schedule(chat);
    if (!h->pumping)
        wk_webhook_run(h->hook, h->shard->now_ms);
    wk_node_push_pump(h);
}

/* The readers need no room for a selection that waits for the data source or asks a single slot. */
static void push_on_slow(struct wk_timer *t)
{
    struct selection *s = WK_CONTAINER(t, struct selection, timer);
    struct wk_node_hook_machine *h = s->chat->h;

    s->slow = true;
    s->chat->window = 1;
    if (s->call.stage == IM_PUSH_ASKS_SOURCE || s->chat->key[0] == WKIM_CHANNEL_PERSON)
        push_count_in(s, NULL);
    else if (push_has_room(h, h->n_slow))
        push_count_in(s, &h->n_slow);
    else
        (void)wk_timer_arm(&h->shard->timers, t, h->shard->now_ms + SLOW_MS);
    push_schedule(s->chat);
    wk_node_push_pump(h);
}

static void push_start(struct chat *chat)
{
    struct wk_node_hook_machine *h = chat->h;
    struct row *row = push_next_row(chat);
    struct selection *s = row->selection = wk_calloc(1, sizeof(*s));

    if (!s) {
        push_pause(chat, row, WKIM_ENOMEM);
        return;
    }
    s->chat = chat;
    s->timer.fire = push_on_slow;
    (void)wk_timer_arm(&h->shard->timers, &s->timer, h->shard->now_ms + SLOW_MS);
    push_count_in(s, &h->n_selecting);
    wk_call_init(&s->call, IM_PUSH_SELECT_ROW, wk_blob_ref(row->request), push_selected);
    push_schedule(chat); /* the chats take turns */
    push_send(h, row->origin->slot, &s->call);
}

void wk_node_push_pump(struct wk_node_hook_machine *h)
{
    if (h->pumping || wk_list_empty(&h->ready))
        return;
    h->pumping = true;
    while (!wk_list_empty(&h->ready) && !h->draining && wk_webhook_has_room(h->hook) &&
           push_has_room(h, h->n_selecting))
        push_start(WK_CONTAINER(wk_list_pop(&h->ready), struct chat, ready));
    h->pumping = false;
    wk_webhook_run(h->hook, h->shard->now_ms); /* for selections that ended at once */
}

int wk_node_push_select(void *user, uint32_t slot, uint32_t epoch, uint64_t id, wkim_slice row,
                        uint64_t *members)
{
    struct wk_node_hook_machine *h = user;
    struct im_push_select select = { .seq = 0 };

    *members = 0; /* wk_webhook_row_bytes bounds the memory instead */
    struct wk_webhook_origin *origin = wk_webhook_row_take(h->hook, slot, epoch, id);
    if (!origin)
        return WKIM_ENOMEM;
    const int rc = im_push_select_decode(&select, row);
    wkim_slice record = WK_LIT("");
    if (select.only.n && select.only.p[0] == 0) { /* see wk_node_hook_rows_add */
        record = wk_slice(select.only.p + 1, select.only.n - 1);
        select.only = WK_LIT("");
    }
    if (rc != WKIM_OK)
        wk_webhook_row_unref(h->hook, origin, true);
    else if (!push_add_row(h, origin, &select, record))
        wk_webhook_row_again(h->hook, origin, h->shard->now_ms);
    wk_node_push_pump(h);
    return WKIM_OK;
}

/* ---- a request that has waited --------------------------------------------------------------- */

struct recheck {
    struct wk_call call;
    struct wk_timer timer;
    struct wk_node_hook_machine *h;
    struct wk_webhook_request *request; /* NULL: it has not waited for the answer */
    void (*then)(struct wk_webhook_request *r, bool send);
};

static struct im_push_select push_select_of(const struct wk_webhook_request *r)
{
    return (struct im_push_select){ .key = { r->record.channel_type, r->record.channel_id },
                                    .seq = r->record.message_seq,
                                    .only = wk_buf_slice(&r->items) };
}

/* A request that cannot be checked now must not hold up its lane: its devices go back into their
 * chat's queue.  A dead letter is stored as it is, and checked when it is replayed. */
static void push_step_aside(struct wk_node_hook_machine *h, struct wk_webhook_request *r,
                            void (*then)(struct wk_webhook_request *r, bool send))
{
    const struct im_push_select select = push_select_of(r);

    wk_buf_fini(&r->body);
    if (!r->dead && !h->draining && h->node->started &&
        push_add_row(h, r->origin, &select, WK_LIT(""))) {
        wk_webhook_row_ref(r->origin);
        r->n_withdrawn = r->n_items;
    }
    then(r, r->dead);
}

/* Builds the body from a copy, so that the next try checks all devices again. */
static bool push_rewrite(struct wk_webhook_request *r, const struct wk_call *c)
{
    struct wk_webhook_request now = { .event = r->event };
    struct wk_cursor out = wk_cursor(wk_buf_slice(&c->out));
    bool send = c->number[0] && wk_record_decode(&now.record, wk_cursor_str(&out)) == WKIM_OK;

    r->n_withdrawn = r->n_items - (uint32_t)c->number[0];
    wk_buf_bytes(&now.items, out.p, wk_cursor_left(&out));
    send = send && !now.items.oom && wk_webhook_body(&now) == WKIM_OK;
    wk_buf_fini(&now.items);
    wk_buf_fini(&r->body);
    r->body = now.body;
    return send;
}

static void push_rechecked(struct wk_call *c)
{
    struct recheck *check = WK_CONTAINER(c, struct recheck, call);
    struct wk_webhook_request *r = check->request;

    wk_timer_disarm(&check->h->shard->timers, &check->timer);
    if (r && (c->code != WKIM_OK || c->number[1]))
        push_step_aside(check->h, r, check->then);
    else if (r)
        check->then(r, push_rewrite(r, c));
    wk_call_fini(c);
    wk_free(check);
}

static void push_on_slow_recheck(struct wk_timer *t)
{
    struct recheck *check = WK_CONTAINER(t, struct recheck, timer);
    struct wk_webhook_request *r = check->request;

    check->request = NULL;
    push_step_aside(check->h, r, check->then);
}

static bool push_is_stuck(struct wk_node_hook_machine *h, const struct wk_channel_key *key)
{
    const struct chat *chat = push_chat_of(h, key, false);

    if (!chat || wk_list_empty(&chat->queue))
        return false;
    const struct selection *first = push_row_at(chat->queue.next)->selection;
    return chat->paused || (first && first->slow && first->call.stage == IM_PUSH_ASKS_SOURCE);
}

void wk_node_push_refresh(struct wk_node_hook_machine *h, struct wk_webhook_request *r,
                          void (*then)(struct wk_webhook_request *r, bool send))
{
    const struct im_push_select again = push_select_of(r);

    r->n_withdrawn = 0;
    if (r->attempt == 1 && h->shard->now_ms <= r->born_ms + FRESH_MS) {
        then(r, true);
        return;
    }
    struct recheck *check = push_is_stuck(h, &again.key) ? NULL : wk_malloc(sizeof(*check));
    if (!check) {
        push_step_aside(h, r, then);
        return;
    }
    *check =
        (struct recheck){ .timer.fire = push_on_slow_recheck, .h = h, .request = r, .then = then };
    (void)wk_timer_arm(&h->shard->timers, &check->timer, h->shard->now_ms + RECHECK_MS);
    wk_call_init(&check->call, IM_PUSH_SELECT_ROW, push_request(r->origin, &again, WK_LIT("")),
                 push_rechecked);
    push_send(h, r->origin->slot, &check->call);
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_node_push_init(struct wk_node_hook_machine *h)
{
    uint64_t seed = 0;
    const int rc = h->push ? wk_clock_random(h->node->clock, &seed, sizeof(seed)) : WKIM_OK;

    wk_map_init(&h->chats, seed);
    wk_list_init(&h->ready);
    return rc;
}

void wk_node_push_fini(struct wk_node_hook_machine *h)
{
    for (struct wk_map_entry *e = wk_map_next(&h->chats, NULL); e;) {
        struct chat *chat = WK_CONTAINER(e, struct chat, entry);
        e = wk_map_next(&h->chats, e);
        push_resume(chat);
        while (!wk_list_empty(&chat->queue))
            push_end_row(chat, push_row_at(chat->queue.next), false);
        push_schedule(chat);
    }
    wk_map_fini(&h->chats);
}
