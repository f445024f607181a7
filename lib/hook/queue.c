/* All events but msg.offline.  Their rows are read in batches: many rows of many slots become one
 * request, and a slot takes part in one request at a time. */
#include "hook/hook.h"
#include "base/cursor.h"
#include "base/hash.h"
#include "hook/internal.h"
#include <wkim/types.h>

/* ---- what waits ------------------------------------------------------------------------------ */

static bool queue_free_slot(const struct wk_webhook_slot *s)
{
    return s->ready && s->held == 0;
}

static void queue_add_waiting(struct wk_webhook_queue *q, struct wk_webhook_slot *s, uint64_t n)
{
    s->waiting += n;
    if (queue_free_slot(s))
        q->eligible += n;
}

static void queue_add_rows(struct wk_webhook_queue *q, struct wk_webhook_slot *s, uint64_t n)
{
    s->rows += n;
    q->backlog->rows += n;
}

static void queue_drop_rows(struct wk_webhook_queue *q, struct wk_webhook_slot *s, uint64_t n)
{
    n = n < s->rows ? n : s->rows;
    s->rows -= n;
    WK_ASSERT(q->backlog->rows >= n);
    q->backlog->rows -= n;
}

static void queue_hold(struct wk_webhook_queue *q, struct wk_webhook_slot *s)
{
    WK_ASSERT(!queue_free_slot(s) || q->eligible >= s->waiting);
    if (queue_free_slot(s))
        q->eligible -= s->waiting;
    s->held++;
}

static void queue_release(struct wk_webhook_queue *q, struct wk_webhook_slot *s)
{
    WK_ASSERT(s->held > 0);
    s->held--;
    if (queue_free_slot(s))
        q->eligible += s->waiting;
}

int wk_webhook_queue_init(struct wk_webhook *w, int event)
{
    const struct wk_webhook_options *opt = &w->opt;
    const struct {
        uint64_t wait_ms;
        uint32_t batch_max;
    } limits[WK_WEBHOOK_EVENTS] = {
#define WK_WEBHOOK_EVENT(event, wait, batch, ...) [WK_WEBHOOK_##event] = { wait, batch },
#include "hook/webhook.def"
#undef WK_WEBHOOK_EVENT
    };
    struct wk_webhook_queue *q = &w->queues[event];

    q->event = (uint8_t)event;
    q->wait_ms = limits[event].wait_ms;
    q->batch_max = limits[event].batch_max;
    q->backlog = &w->backlog[event];
    wk_list_init(&q->requests);
    q->slots = wk_calloc(opt->n_slots, sizeof(*q->slots));
    return q->slots ? WKIM_OK : WKIM_ENOMEM;
}

void wk_webhook_queue_free(struct wk_webhook_queue *q)
{
    struct wk_list *n;

    while (q->slots && (n = wk_list_pop(&q->requests)))
        wk_webhook_request_unref(WK_CONTAINER(n, struct wk_webhook_request, link));
    wk_free(q->slots);
}

void wk_webhook_queue_lead(struct wk_webhook_queue *q, uint32_t slot)
{
    struct wk_webhook_slot *s = &q->slots[slot];

    s->epoch++;
    s->next_id = 0;
}

void wk_webhook_queue_recovered(struct wk_webhook_queue *q, uint32_t slot, uint64_t rows,
                                uint64_t now_ms)
{
    struct wk_webhook_slot *s = &q->slots[slot];

    if (s->ready)
        return;
    s->ready = true;
    if (s->held == 0)
        q->eligible += s->waiting;
    queue_add_waiting(q, s, rows);
    queue_add_rows(q, s, rows);
    if (s->waiting && !q->due_ms)
        q->due_ms = now_ms + q->wait_ms;
}

void wk_webhook_queue_lost(struct wk_webhook_queue *q, uint32_t slot)
{
    struct wk_webhook_slot *s = &q->slots[slot];

    if (queue_free_slot(s))
        q->eligible -= s->waiting;
    s->ready = false;
    s->waiting = 0;
    queue_drop_rows(q, s, s->rows);
    s->epoch++;
}

bool wk_webhook_queue_stored(struct wk_webhook *w, struct wk_webhook_queue *q, uint32_t slot,
                             uint64_t now_ms)
{
    bool first = q->due_ms == 0;

    queue_add_waiting(q, &q->slots[slot], 1);
    queue_add_rows(q, &q->slots[slot], 1);
    if (first)
        q->due_ms = now_ms + (w->draining ? 0 : q->wait_ms);
    return first || q->eligible >= q->batch_max || wk_webhook_rows_over(w, q->event);
}

bool wk_webhook_queue_idle(const struct wk_webhook_queue *q)
{
    return !q->reading && !q->detached && wk_list_empty(&q->requests) &&
           (!wk_webhook_rules[q->event].drained || !q->eligible || q->stuck);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Reads rows that are due.  over: so many rows exceed the limit; they are read to be given up. */
static void queue_start_read(struct wk_webhook *w, struct wk_webhook_queue *q, uint64_t now_ms,
                             uint64_t over)
{
    struct wk_webhook_batch *b = wk_calloc(1, sizeof(*b));
    uint32_t left = q->batch_max;

    q->due_ms = now_ms + q->wait_ms;
    if (!b)
        return; /* the next read happens when that is due */
    b->event = q->event;
    b->dead = over != 0;
    if (over)
        left = over < WK_WEBHOOK_DEAD_MAX ? (uint32_t)over : WK_WEBHOOK_DEAD_MAX;
    for (uint32_t i = 0; i < w->opt.n_slots && left && b->n_parts < WK_WEBHOOK_PARTS_MAX; i++) {
        uint32_t id = (q->cursor + i) % w->opt.n_slots;
        struct wk_webhook_slot *s = &q->slots[id];
        if (!queue_free_slot(s) || !s->waiting)
            continue;
        struct wk_webhook_part *p = &b->parts[b->n_parts++];
        p->slot = id;
        p->epoch = s->epoch;
        p->from_id = s->next_id;
        p->want = s->waiting < left ? (uint32_t)s->waiting : left;
        left -= p->want;
        queue_hold(q, s);
        s->waiting -= p->want;
        q->backlog->dead += b->dead ? p->want : 0;
    }
    q->cursor = b->n_parts ? (b->parts[b->n_parts - 1].slot + 1) % w->opt.n_slots : 0;
    q->reading++;
    int rc = w->opt.ops.read(w->opt.user, b);
    if (rc != WKIM_OK) {
        for (uint32_t i = 0; i < b->n_parts; i++)
            b->parts[i].rc = rc;
        wk_webhook_queue_read(w, b, now_ms);
    }
}

/* While the node stops, only rows of the closing connections are read, until the first failure. */
static bool queue_may_read(const struct wk_webhook *w, const struct wk_webhook_queue *q)
{
    return q->eligible && q->reading + q->out < w->opt.in_flight_max &&
           (!w->draining || (wk_webhook_rules[q->event].drained && !q->stuck));
}

void wk_webhook_queue_pump(struct wk_webhook *w, struct wk_webhook_queue *q, uint64_t now_ms)
{
    while (queue_may_read(w, q)) {
        uint64_t over = wk_webhook_rows_over(w, q->event);
        if (!over && !w->draining && q->eligible < q->batch_max && now_ms < q->due_ms)
            return;
        uint64_t before = q->eligible;
        queue_start_read(w, q, now_ms, over);
        if (q->eligible == before) {
            q->stuck = true;
            return; /* no memory, or the readers are busy: when it is due again */
        }
    }
    if (!q->eligible && !q->reading && !q->out)
        q->due_ms = 0;
}

uint64_t wk_webhook_queue_next(const struct wk_webhook *w, const struct wk_webhook_queue *q,
                               uint64_t now_ms)
{
    return q->eligible && !w->draining && q->due_ms > now_ms ? q->due_ms : UINT64_MAX;
}

/* ---- from rows to requests ------------------------------------------------------------------- */

struct part_cursor {
    struct wk_cursor c;
    uint64_t id;
    wkim_slice item;
    uint64_t order; /* message id, or the time of the entry */
    uint64_t event_ms;
    uint8_t channel_type;
    bool end;
};

static bool queue_look(int event, struct part_cursor *pc, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    struct wk_record r;

    if (wk_webhook_rules[event].messages) {
        if (wk_record_decode(&r, value) != WKIM_OK)
            return false;
        pc->item = value;
        pc->order = (uint64_t)r.message_id;
        pc->event_ms = r.timestamp_ms;
        pc->channel_type = r.channel_type;
        return true;
    }
    pc->order = pc->event_ms = wk_cursor_u64(&c);
    pc->item = wk_cursor_rest(&c);
    return !c.bad && pc->item.n;
}

/* The next row with a value.  Rows whose message is deleted are finished on the way. */
static void queue_advance(struct wk_webhook *w, struct wk_webhook_queue *q,
                          struct wk_webhook_part *p, struct part_cursor *pc)
{
    while (wk_cursor_left(&pc->c) && !pc->c.bad) {
        pc->id = wk_cursor_u64(&pc->c);
        wkim_slice value = wk_cursor_str(&pc->c);
        if (pc->c.bad)
            break;
        q->slots[p->slot].next_id = pc->id + 1;
        if (queue_look(q->event, pc, value))
            return;
        queue_drop_rows(q, &q->slots[p->slot], 1);
        w->opt.ops.remove(w->opt.user, q->event, p->slot, pc->id);
    }
    pc->end = true;
}

static int queue_add_row(struct wk_webhook_request *r, uint32_t slot, uint32_t epoch, uint64_t id)
{
    if ((r->n_rows & (r->n_rows - 1)) == 0) {
        size_t cap = r->n_rows ? r->n_rows * 2 : 1;
        struct wk_webhook_row *v = wk_realloc(r->rows, cap * sizeof(*v));
        if (!v)
            return WKIM_ENOMEM;
        r->rows = v;
    }
    if (r->items.oom)
        return WKIM_ENOMEM;
    r->rows[r->n_rows++] = (struct wk_webhook_row){slot, epoch, id};
    r->n_items++;
    return WKIM_OK;
}

/* Rows of all parts in the order of their numbers, those of one slot in the order of the slot. */
static int queue_merge(struct wk_webhook *w, struct wk_webhook_queue *q, struct wk_webhook_batch *b,
                       struct wk_webhook_request **r, uint64_t now_ms)
{
    struct part_cursor *pc = wk_calloc(b->n_parts, sizeof(*pc));
    int rc = pc ? WKIM_OK : WKIM_ENOMEM;

    for (uint32_t i = 0; pc && i < b->n_parts; i++) {
        pc[i].c = wk_cursor(wk_buf_slice(&b->parts[i].out));
        queue_advance(w, q, &b->parts[i], &pc[i]);
    }
    while (rc == WKIM_OK) {
        uint32_t best = b->n_parts;
        for (uint32_t i = 0; i < b->n_parts; i++)
            if (!pc[i].end && (best == b->n_parts || pc[i].order < pc[best].order))
                best = i;
        if (best == b->n_parts)
            break;
        struct wk_webhook_part *p = &b->parts[best];
        int target = w->opt.agent && pc[best].channel_type == WKIM_CHANNEL_AGENT;
        if (!r[target])
            r[target] = wk_webhook_request_new(w, q->event, now_ms);
        if (r[target] && !r[target]->n_items)
            r[target]->event_ms = pc[best].event_ms;
        if (r[target])
            wk_buf_str(&r[target]->items, pc[best].item);
        rc = r[target] ? queue_add_row(r[target], p->slot, p->epoch, pc[best].id) : WKIM_ENOMEM;
        if (rc == WKIM_OK)
            queue_advance(w, q, p, &pc[best]);
    }
    wk_free(pc);
    return rc;
}

/* The delivery id is made of message ids, or of texts and their rows: the same text may be told
 * again. */
static void queue_set_delivery(struct wk_webhook_request *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->items));
    struct wk_record m;
    uint64_t a = 1, b = 2;

    for (uint32_t i = 0; wk_cursor_left(&c); i++) {
        wkim_slice item = wk_cursor_str(&c);
        if (wk_webhook_rules[r->event].messages) {
            if (wk_record_decode(&m, item) != WKIM_OK)
                continue;
            item = wk_slice((const uint8_t *)&m.message_id, sizeof(m.message_id));
        } else {
            const uint64_t row[2] = { r->rows[i].slot, r->rows[i].id };
            a = wk_hash64(row, sizeof(row), a);
        }
        a = wk_hash64(item.p, item.n, a);
        b = wk_hash64(item.p, item.n, b);
    }
    wk_webhook_set_delivery(r, a, b);
}

/* A request holds each slot that it has rows of, once per slot. */
static void queue_each_slot(struct wk_webhook_queue *q, const struct wk_webhook_request *r,
                            void (*fn)(struct wk_webhook_queue *q, struct wk_webhook_slot *s))
{
    if (r->place != WK_WEBHOOK_IN_ORDER)
        return;
    q->walk++;
    for (uint32_t i = 0; i < r->n_rows; i++) {
        struct wk_webhook_slot *s = &q->slots[r->rows[i].slot];
        if (s->mark != q->walk)
            fn(q, s);
        s->mark = q->walk;
    }
}

static void queue_read_failed(struct wk_webhook_queue *q, struct wk_webhook_batch *b)
{
    for (uint32_t i = 0; i < b->n_parts; i++) {
        struct wk_webhook_part *p = &b->parts[i];
        struct wk_webhook_slot *s = &q->slots[p->slot];
        if (s->epoch != p->epoch)
            continue;
        s->next_id = p->from_id;
        s->waiting += p->want;
    }
}

/* Corrects the assumed number of waiting rows by what a read found. */
static void queue_settle_part(struct wk_webhook_queue *q, struct wk_webhook_part *p)
{
    struct wk_webhook_slot *s = &q->slots[p->slot];
    struct wk_cursor c = wk_cursor(wk_buf_slice(&p->out));
    uint32_t got = 0;

    if (s->epoch != p->epoch) {
        wk_buf_fini(&p->out); /* another node leads the slot now and sends them */
        return;
    }
    for (; wk_cursor_left(&c) && !c.bad; got++) {
        (void)wk_cursor_u64(&c);
        (void)wk_cursor_str(&c);
    }
    if (got < p->want && p->more)
        s->waiting += p->want - got;
    else if (got < p->want)
        queue_drop_rows(q, s, p->want - got);
    if (p->more && s->waiting == 0) {
        s->waiting = q->batch_max; /* there were more rows than assumed */
        queue_add_rows(q, s, q->batch_max);
    }
}

static void queue_take_over(struct wk_webhook *w, struct wk_webhook_queue *q,
                            struct wk_webhook_request *r, bool dead, uint64_t now_ms)
{
    q->out++;
    wk_list_push(&q->requests, &r->link);
    if (dead)
        wk_webhook_give_up(w, r, WK_WEBHOOK_FULL, now_ms);
    else
        wk_webhook_dispatch(w, r, wk_webhook_queue_detach, now_ms);
}

void wk_webhook_queue_read(struct wk_webhook *w, struct wk_webhook_batch *b, uint64_t now_ms)
{
    struct wk_webhook_queue *q = &w->queues[b->event];
    struct wk_webhook_request *r[WK_WEBHOOK_TARGETS] = {NULL, NULL};
    int rc = WKIM_OK;

    WK_ASSERT(q->reading > 0);
    q->reading--;
    for (uint32_t i = 0; i < b->n_parts && b->dead; i++)
        q->backlog->dead -= b->parts[i].want;
    for (uint32_t i = 0; i < b->n_parts && rc == WKIM_OK; i++)
        rc = b->parts[i].rc;
    for (uint32_t i = 0; i < b->n_parts && rc == WKIM_OK; i++)
        queue_settle_part(q, &b->parts[i]);
    if (rc == WKIM_OK)
        rc = queue_merge(w, q, b, r, now_ms);
    if (rc != WKIM_OK)
        queue_read_failed(q, b);
    for (int t = 0; t < WK_WEBHOOK_TARGETS; t++) {
        if (r[t] && rc == WKIM_OK) {
            queue_each_slot(q, r[t], queue_hold);
            r[t]->target = (uint8_t)t;
            queue_set_delivery(r[t]);
        }
    }
    for (uint32_t i = 0; i < b->n_parts; i++) {
        queue_release(q, &q->slots[b->parts[i].slot]);
        wk_buf_fini(&b->parts[i].out);
    }
    for (int t = 0; t < WK_WEBHOOK_TARGETS; t++) {
        if (r[t] && rc == WKIM_OK)
            queue_take_over(w, q, r[t], b->dead, now_ms);
        else
            wk_webhook_request_unref(r[t]);
    }
    wk_free(b);
}

void wk_webhook_queue_detach(struct wk_webhook *w, const struct wk_webhook_request *r)
{
    struct wk_webhook_queue *q = &w->queues[r->event];

    q->out--;
    for (; r; r = r->rest) {
        queue_each_slot(q, r, queue_release);
        q->detached++;
    }
}

bool wk_webhook_queue_split(struct wk_webhook *w, struct wk_webhook_request *r, uint32_t keep,
                            uint64_t now_ms)
{
    struct wk_webhook_queue *q = &w->queues[r->event];
    struct wk_webhook_request *rest = wk_webhook_request_new(w, r->event, now_ms);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->items));
    int rc = rest ? WKIM_OK : WKIM_ENOMEM;

    for (uint32_t i = 0; i < keep; i++)
        (void)wk_cursor_str(&c);
    const size_t kept_bytes = r->items.n - wk_cursor_left(&c);
    for (uint32_t i = keep; rc == WKIM_OK && i < r->n_rows; i++) {
        wk_buf_str(&rest->items, wk_cursor_str(&c));
        rc = queue_add_row(rest, r->rows[i].slot, r->rows[i].epoch, r->rows[i].id);
    }
    if (rc != WKIM_OK) {
        wk_webhook_request_unref(rest);
        return false;
    }
    rest->target = r->target;
    rest->event_ms = r->event_ms;
    rest->rest = r->rest;
    rest->place = r->place;
    q->detached += r->place != WK_WEBHOOK_IN_ORDER;
    queue_set_delivery(rest);
    queue_each_slot(q, rest, queue_hold);
    queue_each_slot(q, r, queue_release);
    r->n_rows = r->n_items = keep;
    r->items.n = kept_bytes;
    r->rest = rest;
    wk_buf_fini(&r->body);
    queue_set_delivery(r);
    queue_each_slot(q, r, queue_hold);
    return true;
}

/* What was split off is due now; or its rows stay, as those before them do. */
static void queue_follow(struct wk_webhook *w, struct wk_webhook_request *rest, bool goes)
{
    struct wk_webhook_queue *q = &w->queues[rest->event];

    q->out++;
    wk_list_push(&q->requests, &rest->link);
    if (goes)
        return;
    wk_webhook_queue_finish(w, rest, false);
    wk_webhook_request_unref(rest);
}

void wk_webhook_queue_finish(struct wk_webhook *w, struct wk_webhook_request *r, bool remove)
{
    struct wk_webhook_queue *q = &w->queues[r->event];

    for (uint32_t i = 0; i < r->n_rows; i++) {
        struct wk_webhook_slot *s = &q->slots[r->rows[i].slot];
        if (!remove || s->epoch != r->rows[i].epoch)
            continue;
        queue_drop_rows(q, s, 1);
        w->opt.ops.remove(w->opt.user, q->event, r->rows[i].slot, r->rows[i].id);
    }
    if (r->dead)
        q->backlog->dead -= r->n_rows;
    if (!remove)
        q->stuck = true;
    queue_each_slot(q, r, queue_release);
    uint32_t *count = r->place == WK_WEBHOOK_IN_ORDER ? &q->out : &q->detached;
    WK_ASSERT(*count > 0);
    --*count;
    wk_webhook_refused_changed(w, r);
    wk_list_remove(&r->link);
    if (r->rest)
        queue_follow(w, r->rest, remove && !w->draining);
    r->rest = NULL;
}

/* ---- further tries --------------------------------------------------------------------------- */

/* Rows of an earlier leadership are the next leader's.  From here they would come behind newer
 * events, and a receiver would believe an old user.onlinestatus. */
uint32_t wk_webhook_queue_drop_lost(struct wk_webhook *w, struct wk_webhook_request *r)
{
    struct wk_webhook_queue *q = &w->queues[r->event];
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->items));
    const size_t all_bytes = r->items.n;
    uint32_t kept = 0;

    while (kept < r->n_rows && q->slots[r->rows[kept].slot].epoch == r->rows[kept].epoch)
        kept++;
    if (kept == r->n_rows)
        return kept;
    kept = 0;
    queue_each_slot(q, r, queue_release);
    r->items.n = 0;
    for (uint32_t i = 0; i < r->n_rows; i++) {
        const size_t from = all_bytes - wk_cursor_left(&c);
        (void)wk_cursor_str(&c);
        const size_t bytes = all_bytes - wk_cursor_left(&c) - from;
        if (q->slots[r->rows[i].slot].epoch != r->rows[i].epoch)
            continue;
        memmove(r->items.p + r->items.n, r->items.p + from, bytes);
        r->items.n += bytes;
        r->rows[kept++] = r->rows[i];
    }
    r->n_rows = r->n_items = kept;
    wk_buf_fini(&r->body);
    queue_set_delivery(r);
    queue_each_slot(q, r, queue_hold);
    return kept;
}

uint64_t wk_webhook_queue_retry(struct wk_webhook *w, struct wk_webhook_queue *q, uint64_t now_ms)
{
    uint64_t next = UINT64_MAX;
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &q->requests)
    {
        struct wk_webhook_request *r = WK_CONTAINER(it, struct wk_webhook_request, link);
        if (r->out)
            continue;
        const bool full = !r->dead && wk_webhook_rows_over(w, q->event);
        if (w->draining || (!full && r->due_ms > now_ms)) {
            next = r->due_ms < next ? r->due_ms : next;
        } else if (!r->dead && wk_webhook_queue_drop_lost(w, r) == 0) {
            wk_webhook_queue_finish(w, r, true);
            wk_webhook_request_unref(r);
            next = now_ms; /* for what was split off from it */
        } else if (full) {
            wk_webhook_give_up(w, r, WK_WEBHOOK_FULL, now_ms);
        } else {
            wk_webhook_dispatch(w, r, wk_webhook_queue_detach, now_ms);
        }
    }
    WK_LIST_EACH(it, tmp, &q->requests)
    {
        struct wk_webhook_request *r = WK_CONTAINER(it, struct wk_webhook_request, link);
        const uint64_t stall_ms = wk_webhook_watch(w, r, wk_webhook_queue_detach, now_ms);
        next = stall_ms < next ? stall_ms : next;
    }
    return next;
}
