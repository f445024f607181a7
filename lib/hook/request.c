/* One request: made, sent, given up, freed; and what the machine knows of each event. */
#include "hook/hook.h"
#include <stdio.h>
#include "base/cursor.h"
#include "base/error.h"
#include "hook/internal.h"

#define BACKOFF_FIRST_MS 1000
#define BACKOFF_MAX_MS 60000

const struct wk_webhook_rules wk_webhook_rules[WK_WEBHOOK_EVENTS] = {
#define WK_WEBHOOK_EVENT(event, wait, batch, body, ...) [WK_WEBHOOK_##event] = { __VA_ARGS__ },
#include "hook/webhook.def"
#undef WK_WEBHOOK_EVENT
};

#define WK_WEBHOOK_EVENT(...) +1
_Static_assert(0
#include "hook/webhook.def"
                   == WK_WEBHOOK_EVENTS,
               "each of WKIM_HOOK_EVENTS has one row in webhook.def");
#undef WK_WEBHOOK_EVENT

const char *wk_webhook_event_name(int event)
{
    static const char *const names[WK_WEBHOOK_EVENTS] = {
#define REQUEST_NAME(event, text) text,
        WKIM_HOOK_EVENTS(REQUEST_NAME)
#undef REQUEST_NAME
    };
    return event >= 0 && event < WK_WEBHOOK_EVENTS ? names[event] : "";
}

bool wk_webhook_focused(const char *const *names, size_t n, int event)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(names[i], wk_webhook_event_name(event)) == 0)
            return true;
    }
    return n == 0 && !wk_webhook_rules[event].on_request;
}

uint64_t wk_webhook_backoff_ms(uint32_t attempt)
{
    uint32_t shift = attempt > 1 ? attempt - 1 : 0;
    uint64_t ms = shift < 16 ? (uint64_t)BACKOFF_FIRST_MS << shift : BACKOFF_MAX_MS;
    return ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS;
}

/* ---- rows that wait -------------------------------------------------------------------------- */

static uint64_t request_beyond(uint64_t n, uint64_t limit)
{
    return n > limit ? n - limit : 0;
}

static uint64_t request_rows_alive(const struct wk_webhook *w, int event)
{
    return request_beyond(w->backlog[event].rows, w->backlog[event].dead);
}

/* All rows share one bound.  Those of an event give way only when the bound is exceeded without
 * the events of a higher rank. */
uint64_t wk_webhook_rows_over(const struct wk_webhook *w, int event)
{
    uint64_t own = request_rows_alive(w, event), all = 0;

    if (!w->opt.rows_max)
        return 0;
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++)
        if (wk_webhook_rules[e].rank <= wk_webhook_rules[event].rank)
            all += request_rows_alive(w, e);
    uint64_t over = request_beyond(all, w->opt.rows_max);
    return over < own ? over : own;
}

/* ---- life ------------------------------------------------------------------------------------ */

struct wk_webhook_request *wk_webhook_request_new(struct wk_webhook *w, int event, uint64_t now_ms)
{
    struct wk_webhook_request *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return NULL;
    wk_list_init(&r->link);
    wk_list_init(&r->age);
    atomic_init(&r->refs, 1);
    r->event = (uint8_t)event;
    r->born_ms = r->due_ms = now_ms;
    r->compress_above = w->opt.compress_above;
    r->pair_ids = w->opt.pair_ids;
    r->node_id = w->opt.node_id;
    return r;
}

void wk_webhook_request_unref(struct wk_webhook_request *r)
{
    if (!r || atomic_fetch_sub_explicit(&r->refs, 1, memory_order_acq_rel) != 1)
        return;
    wk_buf_fini(&r->body);
    wk_buf_fini(&r->items);
    wk_blob_unref(r->message);
    wk_free(r->rows);
    wk_webhook_request_unref(r->rest);
    wk_free(r);
}

void wk_webhook_set_delivery(struct wk_webhook_request *r, uint64_t a, uint64_t b)
{
    snprintf(r->delivery, sizeof(r->delivery), "%016llx%016llx", (unsigned long long)a,
             (unsigned long long)b);
}

void wk_webhook_send(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms)
{
    r->out = true;
    r->ok = r->too_large = r->refused = false;
    r->sent_ms = now_ms;
    if (r->attempt == 0) {
        r->accepted = w->opt.accepted[r->target];
        r->first_sent_ms = now_ms;
    }
    if (!r->dead)
        r->attempt++;
    atomic_fetch_add_explicit(&r->refs, 1, memory_order_relaxed);
    w->opt.ops.send(w->opt.user, r);
}

/* ---- giving up ------------------------------------------------------------------------------- */

static void request_tell_given_up(const struct wk_webhook *w, const struct wk_webhook_request *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->items));
    struct wk_record m;

    if (!w->opt.ops.given_up)
        return;
    if (r->message)
        w->opt.ops.given_up(w->opt.user, r->event, r->record.message_id);
    while (wk_webhook_rules[r->event].messages && wk_cursor_left(&c) && !c.bad)
        if (wk_record_decode(&m, wk_cursor_str(&c)) == WKIM_OK)
            w->opt.ops.given_up(w->opt.user, r->event, m.message_id);
}

/* A row that belongs to several requests counts once. */
static void request_count_dead(struct wk_webhook *w, const struct wk_webhook_request *r)
{
    struct wk_webhook_backlog *b = &w->backlog[r->event];

    b->dead += r->n_rows;
    if (r->origin && !r->origin->dead) {
        r->origin->dead = true;
        b->dead++;
    }
}

void wk_webhook_give_up(struct wk_webhook *w, struct wk_webhook_request *r, enum wk_webhook_why why,
                        uint64_t now_ms)
{
    static const char *const reasons[] = { "",    "queue_full", "attempts",
                                           "age", "refused",    "too_large" };
    struct wk_webhook_counts *c = &w->counts[r->event];

    *(why == WK_WEBHOOK_FULL ? &c->overflow_dropped : &c->retry_dropped) += r->n_items;
    wk_log(w->opt.log, WK_LOG_ERROR, "hook", "webhook_given_up",
           "event=%s items=%u attempts=%u reason=%s delivery=%s", wk_webhook_event_name(r->event),
           r->n_items, r->attempt, reasons[why], r->delivery);
    request_tell_given_up(w, r);
    r->dead = true;
    request_count_dead(w, r);
    wk_webhook_send(w, r, now_ms);
}
