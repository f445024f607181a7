/* Keeps events flowing around requests that the receiver refuses or does not answer.
 *
 * One refusal cannot tell a bad event from an outage, and an outage should not reorder events. So
 * a request that keeps failing first becomes a suspect, and later requests of its slots or lane
 * queue up behind it. The queue is tried in rounds: a request overtakes others only directly after
 * the oldest of them has failed again. Refused batches are split. An event that is refused again
 * after the receiver has accepted another is isolated, and retried without holding up anything.
 *
 * Rows stay in the store throughout, so a new leader finds the same events and starts over. */
#include "hook/hook.h"
#include "base/cursor.h"
#include "hook/internal.h"

#define PATIENCE_MS 3000    /* of refusals, before a request may be overtaken */
#define IMPATIENT_MS 10000  /* after an isolation, or frequent bad events would cause a backlog */
#define RETRY_STALL_MS 1000 /* WK_WEBHOOK_STALL_MS for a retry or a probe */
#define ISOLATED_MAX 1024   /* beyond it the oldest become dead letters */
#define OUTAGE_REFUSALS 256 /* in a row; then only the oldest batch is split further */
#define SPLIT_PARTS 10
#define IN_FLIGHT_MIN 4

static struct wk_webhook_request *refused_request(struct wk_list *link)
{
    return WK_CONTAINER(link, struct wk_webhook_request, link);
}

static void refused_lower(uint64_t *value, uint64_t limit)
{
    if (limit < *value)
        *value = limit;
}

/* ---- answers --------------------------------------------------------------------------------- */

/* "uid-flag" of a user.onlinestatus entry, which goes on with four more numbers. */
static wkim_slice refused_device(wkim_slice entry)
{
    for (int dashes = 0; entry.n && dashes < 4; entry.n--)
        dashes += entry.p[entry.n - 1] == '-';
    return entry;
}

/* Receivers believe the last status that they get, so an overtaken one must not follow. */
static void refused_supersede(struct wk_list *list, const struct wk_webhook_request *accepted)
{
    for (struct wk_list *it = list->next; it != list; it = it->next) {
        struct wk_webhook_request *r = refused_request(it);
        struct wk_cursor own = wk_cursor(wk_buf_slice(&r->items));
        struct wk_cursor newer = wk_cursor(wk_buf_slice(&accepted->items));
        const wkim_slice device = refused_device(wk_cursor_str(&own));

        for (uint32_t i = 0; r->n_rows == 1 && i < accepted->n_rows; i++) {
            const wkim_slice entry = wk_cursor_str(&newer);
            if (accepted->rows[i].slot == r->rows->slot && accepted->rows[i].id > r->rows->id &&
                wk_slice_eq(refused_device(entry), device))
                r->superseded = true;
        }
    }
}

void wk_webhook_refused_accepted(struct wk_webhook *w, const struct wk_webhook_request *accepted,
                                 uint64_t now_ms)
{
    struct wk_webhook_refused *f = wk_refused_of(w, accepted);

    f->refusals = 0;
    if (accepted->event == WK_WEBHOOK_ONLINESTATUS) {
        refused_supersede(&f->queued, accepted);
        refused_supersede(&f->isolated, accepted);
    }
    for (struct wk_list *it = f->queued.next; it != &f->queued; it = it->next) {
        struct wk_webhook_request *r = refused_request(it);
        if (!r->out && (r->suspect || (r->attempt && now_ms >= r->first_sent_ms + PATIENCE_MS))) {
            r->has_turn = r->receiver_works = true;
            f->next_ms = 0;
        }
    }
}

/* The parts take the place and the tries of r. The try that led to the split is not counted. */
static bool refused_split(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms)
{
    const uint32_t rows = r->n_rows, size = (rows + SPLIT_PARTS - 1) / SPLIT_PARTS;

    while (r->n_rows > size && wk_webhook_queue_split(w, r, (r->n_rows - 1) / size * size, now_ms))
        ;
    if (r->n_rows == rows)
        return false;
    r->probes += !r->probing;
    for (struct wk_webhook_request *part = r; part; part = part->rest) {
        part->attempt = r->attempt;
        part->probes = r->probes;
        part->accepted = r->accepted;
        part->born_ms = r->born_ms;
        part->first_sent_ms = r->first_sent_ms;
        part->due_ms = now_ms;
        part->suspect = r->suspect;
        part->has_turn = true;
    }
    wk_refused_insert(wk_refused_of(w, r), r->link.next, r->rest);
    r->rest = NULL;
    r->keys = wk_refused_keys(r);
    return true;
}

bool wk_webhook_refused_failed(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms)
{
    struct wk_webhook_refused *f = wk_refused_of(w, r);
    const bool confirmed = r->suspect && r->receiver_works;
    const bool persistent =
        now_ms >= r->first_sent_ms + PATIENCE_MS || now_ms < f->impatient_until_ms;

    r->has_turn = r->receiver_works = false;
    r->suspect = r->refused && (r->suspect || r->overtaking || persistent);
    f->refusals += r->refused;
    if (r->suspect && r->place == WK_WEBHOOK_IN_ORDER && wk_refused_has_room(w, f))
        wk_refused_enqueue(w, r, r->n_rows ? wk_webhook_queue_detach : NULL);
    if (r->place != WK_WEBHOOK_QUEUED)
        return false;
    if (r->n_rows > 1) {
        const bool search =
            r->suspect && (!r->overtaking || (f->refusals < OUTAGE_REFUSALS &&
                                              f->n_queued < 2 * WK_REFUSED_QUEUED_MAX));
        return (search || r->too_large) && refused_split(w, r, now_ms);
    }
    if (r->suspect && confirmed) {
        wk_log(w->opt.log, WK_LOG_WARN, "hook", "webhook_isolated", "event=%s delivery=%s",
               wk_webhook_event_name(r->event), r->delivery);
        f->impatient_until_ms = now_ms + IMPATIENT_MS;
        r->place = WK_WEBHOOK_ISOLATED;
        r->probing = false;
        wk_list_remove(&r->link);
        wk_list_push(&f->isolated, &r->link);
    }
    return false;
}

void wk_webhook_refused_hurry(struct wk_webhook_refused *f)
{
    if (wk_list_empty(&f->queued))
        return;
    refused_request(f->queued.next)->has_turn = true;
    f->next_ms = 0;
}

/* ---- sending --------------------------------------------------------------------------------- */

static void refused_finish(struct wk_webhook *w, struct wk_webhook_request *r, bool remove)
{
    (r->message ? wk_webhook_lanes_finish : wk_webhook_queue_finish)(w, r, remove);
    wk_webhook_request_unref(r);
}

/* Deals with a request that gets no ordinary retry. Returns true if it was freed. */
static bool refused_retire(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms)
{
    if (w->draining && (r->n_rows || r->origin)) {
        refused_finish(w, r, false);
        return true;
    }
    if (w->draining || (r->dead && r->due_ms <= now_ms)) {
        wk_webhook_send(w, r, now_ms);
    } else if (r->dead) {
        refused_lower(&wk_refused_of(w, r)->next_ms, r->due_ms);
    } else if (r->n_rows && wk_webhook_queue_drop_lost(w, r) == 0) {
        refused_finish(w, r, true);
        return true;
    } else if (r->superseded) {
        wk_webhook_give_up(w, r, WK_WEBHOOK_REFUSED, now_ms);
    } else if (r->n_rows && wk_webhook_rows_over(w, r->event)) {
        wk_webhook_give_up(w, r, WK_WEBHOOK_FULL, now_ms);
    }
    return false;
}

struct tally {
    uint32_t count, in_flight;
    uint64_t keys;
    size_t bytes;
};

/* Retires what is due for it, and counts the requests that are still tried. */
static struct tally refused_review(struct wk_webhook *w, struct wk_list *list, uint64_t now_ms)
{
    struct tally t = { 0 };
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, list)
    {
        struct wk_webhook_request *r = refused_request(it);
        if (!r->out && refused_retire(w, r, now_ms))
            continue;
        refused_lower(&wk_refused_of(w, r)->oldest_ms, r->born_ms);
        refused_lower(&wk_refused_of(w, r)->event_ms, r->event_ms);
        /* A dead letter that cannot be stored must still count against the queue's bound. */
        if (r->dead && r->place == WK_WEBHOOK_ISOLATED)
            continue;
        t.count++;
        t.in_flight += r->out;
        t.keys |= r->keys;
        t.bytes += wk_refused_bytes(r);
    }
    return t;
}

static void refused_retry_isolated(struct wk_webhook *w, struct wk_webhook_refused *f,
                                   uint64_t now_ms)
{
    struct tally t = refused_review(w, &f->isolated, now_ms);

    for (struct wk_list *it = f->isolated.next; it != &f->isolated; it = it->next) {
        struct wk_webhook_request *r = refused_request(it);
        if (r->out || r->dead)
            continue;
        if (t.count > ISOLATED_MAX || (t.count > 1 && t.bytes > wk_refused_bytes_max(w))) {
            t.count--;
            t.bytes -= wk_refused_bytes(r);
            wk_webhook_give_up(w, r, WK_WEBHOOK_REFUSED, now_ms);
        } else if (r->due_ms > now_ms) {
            refused_lower(&f->next_ms, r->due_ms);
        } else if (t.in_flight <= w->opt.in_flight_max / 4) {
            t.in_flight++;
            wk_webhook_send(w, r, now_ms);
        }
    }
}

/* Only single status entries can be superseded, so a batch of them is never overtaken. */
static bool refused_may_be_overtaken(const struct wk_webhook_request *r)
{
    return r->event != WK_WEBHOOK_ONLINESTATUS || r->n_rows == 1;
}

static uint64_t refused_stalls_at(const struct wk_webhook_request *r)
{
    return r->sent_ms + (r->attempt > 1 || r->overtaking ? RETRY_STALL_MS : WK_WEBHOOK_STALL_MS);
}

/* Sends the requests whose turn it is. Returns when the next round should begin. */
static uint64_t refused_sweep(struct wk_webhook *w, struct wk_webhook_refused *f,
                              uint32_t *in_flight, uint64_t now_ms)
{
    uint64_t ahead = 0, waiting = 0, blocked = 0; /* keys of the requests seen so far */
    uint64_t round_ms = UINT64_MAX;
    bool round_goes_on = false;

    for (struct wk_list *it = f->queued.next; it != &f->queued; it = it->next) {
        struct wk_webhook_request *r = refused_request(it);
        const bool first = !(r->keys & waiting);
        const bool room = *in_flight < w->opt.in_flight_max || *in_flight < IN_FLIGHT_MIN;

        if (r->dead)
            continue;
        if (!r->out && room && !(r->keys & blocked) && (r->has_turn || (first && !r->attempt))) {
            r->overtaking = (r->keys & ahead) != 0;
            r->probing = r->overtaking || (r->attempt && now_ms < r->due_ms);
            r->probes += r->probing;
            ++*in_flight;
            wk_webhook_send(w, r, now_ms);
        }
        const bool passed = r->out ? now_ms >= refused_stalls_at(r) : r->suspect && !r->has_turn;
        if (!passed || !refused_may_be_overtaken(r))
            blocked |= r->keys;
        if (r->out && !passed) {
            refused_lower(&f->next_ms, refused_stalls_at(r));
            round_goes_on |= r->has_turn;
        }
        if (!r->out && !r->has_turn && (!(r->keys & ahead) || !r->attempt))
            refused_lower(&round_ms, r->due_ms);
        waiting |= r->out ? 0 : r->keys;
        ahead |= r->keys;
    }
    return round_goes_on ? UINT64_MAX : round_ms;
}

/* Suspects that wait behind others take part rarely, to spare a receiver that is down. */
static void refused_begin_round(struct wk_webhook_refused *f, uint64_t now_ms)
{
    uint64_t ahead = 0;

    for (struct wk_list *it = f->queued.next; it != &f->queued; it = it->next) {
        struct wk_webhook_request *r = refused_request(it);
        if (r->dead)
            continue;
        if (!r->out && (!r->suspect || !(r->keys & ahead) ||
                        now_ms >= r->sent_ms + wk_webhook_backoff_ms(r->attempt + 4)))
            r->has_turn = true;
        ahead |= r->keys;
    }
}

static void refused_pump(struct wk_webhook *w, struct wk_webhook_refused *f, uint64_t now_ms)
{
    f->next_ms = f->oldest_ms = f->event_ms = UINT64_MAX;
    refused_retry_isolated(w, f, now_ms);
    struct tally t = refused_review(w, &f->queued, now_ms);
    f->keys = t.keys;
    f->n_queued = t.count;
    f->queued_bytes = t.bytes;
    uint64_t round_ms = refused_sweep(w, f, &t.in_flight, now_ms);
    if (round_ms <= now_ms) {
        refused_begin_round(f, now_ms);
        round_ms = refused_sweep(w, f, &t.in_flight, now_ms);
    }
    refused_lower(&f->next_ms, round_ms);
}

uint64_t wk_webhook_refused_run(struct wk_webhook *w, uint64_t now_ms)
{
    uint64_t next_ms = UINT64_MAX;

    for (int event = 0; event < WK_WEBHOOK_EVENTS; event++) {
        for (int target = 0; target < WK_WEBHOOK_TARGETS; target++) {
            struct wk_webhook_refused *f = &w->refused[event][target];
            if (f->next_ms <= now_ms || w->draining ||
                (f->n_queued && event != w->lane_event && wk_webhook_rows_over(w, event)))
                refused_pump(w, f, now_ms);
            refused_lower(&next_ms, f->next_ms);
        }
    }
    return next_ms;
}

/* ---- life ------------------------------------------------------------------------------------ */

void wk_webhook_refused_init(struct wk_webhook *w)
{
    for (int event = 0; event < WK_WEBHOOK_EVENTS; event++) {
        for (int target = 0; target < WK_WEBHOOK_TARGETS; target++) {
            wk_list_init(&w->refused[event][target].queued);
            wk_list_init(&w->refused[event][target].isolated);
        }
    }
}

void wk_webhook_refused_free(struct wk_webhook *w)
{
    struct wk_list *it;

    for (int event = 0; event < WK_WEBHOOK_EVENTS; event++) {
        for (int target = 0; target < WK_WEBHOOK_TARGETS; target++) {
            struct wk_webhook_refused *f = &w->refused[event][target];
            while ((it = wk_list_pop(&f->queued)) || (it = wk_list_pop(&f->isolated)))
                wk_webhook_request_unref(refused_request(it));
        }
    }
}
