/* The entry of the webhook machine: each input is passed to the queue or the lanes of its event,
 * then wk_webhook_run does the work that is due. */
#include "hook/hook.h"
#include "base/error.h"
#include "hook/internal.h"

#define DEAD_AGAIN_MS 1000 /* nobody stored a request that was given up */
#define LATE_MS 500        /* behind its time: the process has stood still */
#define REST_MS 2000

/* The queue of an event; NULL: its requests go through lanes. */
static struct wk_webhook_queue *webhook_queue_of(struct wk_webhook *w, int event)
{
    return wk_webhook_rules[event].lanes ? NULL : &w->queues[event];
}

/* The queue after q; NULL: the first, and none is left. */
static struct wk_webhook_queue *webhook_next_queue(struct wk_webhook *w,
                                                   const struct wk_webhook_queue *q)
{
    int event = q ? (int)(q - w->queues) + 1 : 0;

    while (event < WK_WEBHOOK_EVENTS && !webhook_queue_of(w, event))
        event++;
    return event < WK_WEBHOOK_EVENTS ? webhook_queue_of(w, event) : NULL;
}

/* ---- requests -------------------------------------------------------------------------------- */

static void webhook_finish(struct wk_webhook *w, struct wk_webhook_request *r, bool remove)
{
    if (webhook_queue_of(w, r->event))
        wk_webhook_queue_finish(w, r, remove);
    else
        wk_webhook_lanes_finish(w, r, remove);
    wk_webhook_request_unref(r);
}

/* Whether the event stays in the store until its request has arrived. */
static bool webhook_is_durable(const struct wk_webhook_request *r)
{
    return r->n_rows || r->origin;
}

/* Why a failed request is given up, or WK_WEBHOOK_GOES_ON.  A receiver that is away is tried
 * without limit.  But a request that is refused while others are accepted is unlikely to arrive, so
 * it is given up after some minutes of refusals.  Their number alone says little: a receiver that
 * works by halves hurries a request through many tries in a second. */
static enum wk_webhook_why webhook_ends(const struct wk_webhook *w,
                                        const struct wk_webhook_request *r, uint64_t now_ms)
{
    const uint32_t tries = r->attempt - r->probes;

    if (webhook_is_durable(r) && wk_webhook_rows_over(w, r->event))
        return WK_WEBHOOK_FULL;
    if (r->too_large && r->n_rows <= 1 && r->body.n > WK_WEBHOOK_LARGE_BYTES)
        return WK_WEBHOOK_TOO_LARGE;
    if (w->opt.tries_max && tries >= w->opt.tries_max)
        return WK_WEBHOOK_TRIES;
    if (!w->opt.tries_max && tries >= WK_WEBHOOK_REFUSALS_MAX &&
        now_ms >= r->born_ms + WK_WEBHOOK_REFUSED_MS &&
        w->opt.accepted[r->target] - r->accepted >= WK_WEBHOOK_REFUSALS_MAX)
        return WK_WEBHOOK_REFUSED;
    if (w->opt.age_max_ms && r->event_ms + w->opt.age_max_ms <= wk_clock_age_ms(w->opt.clock))
        return WK_WEBHOOK_AGE;
    return WK_WEBHOOK_GOES_ON;
}

/* A receiver that was away has answered again: waiting requests are sent now, not after their
 * pause. */
static void webhook_hurry(struct wk_webhook *w, uint8_t target, uint64_t now_ms)
{
    struct wk_webhook_queue *q = NULL;
    struct wk_list *it, *tmp;

    while ((q = webhook_next_queue(w, q))) {
        WK_LIST_EACH(it, tmp, &q->requests)
        {
            struct wk_webhook_request *r = WK_CONTAINER(it, struct wk_webhook_request, link);
            if (!r->out && !r->dead && r->target == target)
                r->due_ms = now_ms;
        }
    }
    if (target == WK_WEBHOOK_MAIN)
        wk_webhook_lanes_hurry(w, now_ms);
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++)
        wk_webhook_refused_hurry(&w->refused[e][target]);
}

void wk_webhook_answer(struct wk_webhook *w, struct wk_webhook_request *r, uint64_t now_ms)
{
    struct wk_webhook_counts *c = &w->counts[r->event];
    const bool withdrawn = r->n_withdrawn && r->n_withdrawn == r->n_items;
    enum wk_webhook_why why;

    r->out = false;
    wk_webhook_refused_changed(w, r);
    if (!r->dead && !withdrawn) {
        wk_histogram_add(&c->duration, WK_BOUNDS_SECONDS, (now_ms - r->sent_ms) * 1000);
        *(r->ok ? &c->ok : &c->failed) += 1;
        w->opt.accepted[r->target] += r->ok;
    }
    if (withdrawn) {
        webhook_finish(w, r, true);
    } else if (r->ok) {
        if (!r->dead)
            wk_webhook_refused_accepted(w, r, now_ms);
        if (r->attempt > 1 && !r->dead)
            webhook_hurry(w, r->target, now_ms);
        webhook_finish(w, r, true);
    } else if (w->draining) {
        if (!webhook_is_durable(r))
            c->retry_dropped += r->n_items;
        webhook_finish(w, r, false); /* rows stay where they are */
    } else if (r->dead) {
        r->due_ms = now_ms + DEAD_AGAIN_MS;
    } else if (r->n_rows && wk_webhook_queue_drop_lost(w, r) == 0) {
        webhook_finish(w, r, true);
    } else if (r->too_large && r->n_rows > 1 && r->place == WK_WEBHOOK_IN_ORDER &&
               wk_webhook_queue_split(w, r, r->n_rows / 2, now_ms)) {
        r->attempt = 0;
        r->due_ms = now_ms;
    } else if (wk_webhook_refused_failed(w, r, now_ms)) {
        r->due_ms = now_ms;
    } else if ((why = webhook_ends(w, r, now_ms)) != WK_WEBHOOK_GOES_ON) {
        wk_webhook_give_up(w, r, why, now_ms);
    } else if (!r->probing) {
        r->due_ms = now_ms + wk_webhook_backoff_ms(r->attempt - r->probes);
        wk_log(w->opt.log, WK_LOG_WARN, "hook", "webhook_failed",
               "event=%s items=%u attempt=%u again_in_ms=%llu", wk_webhook_event_name(r->event),
               r->n_items, r->attempt, (unsigned long long)(r->due_ms - now_ms));
    }
    wk_webhook_request_unref(r); /* of the sender */
    wk_webhook_run(w, now_ms);
}

/* ---- rows ------------------------------------------------------------------------------------ */

void wk_webhook_lead(struct wk_webhook *w, uint32_t slot)
{
    struct wk_webhook_queue *q = NULL;

    while ((q = webhook_next_queue(w, q)))
        wk_webhook_queue_lead(q, slot);
    wk_webhook_lanes_lead(w, slot);
}

void wk_webhook_recovered(struct wk_webhook *w, int event, uint32_t slot, uint64_t rows,
                          uint64_t now_ms)
{
    struct wk_webhook_queue *q = webhook_queue_of(w, event);

    if (q)
        wk_webhook_queue_recovered(q, slot, rows, now_ms);
    else if (event == w->lane_event)
        wk_webhook_lanes_recovered(w, slot, rows);
    wk_webhook_run(w, now_ms);
}

void wk_webhook_lost(struct wk_webhook *w, uint32_t slot)
{
    struct wk_webhook_queue *q = NULL;

    while ((q = webhook_next_queue(w, q)))
        wk_webhook_queue_lost(q, slot);
    wk_webhook_lanes_lost(w, slot);
}

void wk_webhook_stored(struct wk_webhook *w, int event, uint32_t slot, uint64_t now_ms)
{
    if (wk_webhook_queue_stored(w, webhook_queue_of(w, event), slot, now_ms))
        wk_webhook_run(w, now_ms);
}

uint32_t wk_webhook_offline_stored(struct wk_webhook *w, uint32_t slot, uint64_t id,
                                   uint64_t now_ms)
{
    uint32_t epoch = wk_webhook_lanes_stored(w, slot, id);

    if (w->opt.push || (!epoch && wk_webhook_rows_over(w, w->lane_event)))
        wk_webhook_run(w, now_ms);
    return epoch;
}

void wk_webhook_offline(struct wk_webhook *w, const struct wk_webhook_offline *o, uint64_t now_ms)
{
    if (wk_webhook_lanes_add(w, o, now_ms))
        wk_webhook_run(w, now_ms);
}

void wk_webhook_offline_lost(struct wk_webhook *w, uint32_t slot, uint32_t epoch, uint64_t id,
                             uint64_t now_ms)
{
    if (wk_webhook_lanes_postpone(w, slot, epoch, id, now_ms))
        wk_webhook_run(w, now_ms);
}

void wk_webhook_read_done(struct wk_webhook *w, struct wk_webhook_batch *b, uint64_t now_ms)
{
    bool running = w->running;

    w->running = true; /* receivers that are known at once wait until this call ends */
    if (webhook_queue_of(w, b->event))
        wk_webhook_queue_read(w, b, now_ms);
    else
        wk_webhook_lanes_read(w, b, now_ms);
    w->running = running;
    wk_webhook_run(w, now_ms);
}

/* ---- the machine ----------------------------------------------------------------------------- */

static uint64_t webhook_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t webhook_oldest(const struct wk_webhook *w, const struct wk_webhook_queue *q)
{
    uint64_t ms = UINT64_MAX;

    for (const struct wk_list *it = q->requests.next; it != &q->requests; it = it->next)
        ms = webhook_min(ms, WK_CONTAINER(it, struct wk_webhook_request, link)->born_ms);
    for (int target = 0; target < WK_WEBHOOK_TARGETS; target++)
        ms = webhook_min(ms, w->refused[q->event][target].oldest_ms);
    return ms == UINT64_MAX ? 0 : ms;
}

static uint64_t webhook_oldest_event(const struct wk_webhook *w, int event)
{
    const struct wk_list *l = &w->queues[event].requests;
    const bool lanes = event == w->lane_event;
    uint64_t ms = lanes ? wk_webhook_lanes_event_ms(w) : UINT64_MAX;

    for (const struct wk_list *it = l->next; !lanes && it != l; it = it->next)
        ms = webhook_min(ms, WK_CONTAINER(it, struct wk_webhook_request, link)->event_ms);
    for (int target = 0; target < WK_WEBHOOK_TARGETS; target++)
        ms = webhook_min(ms, w->refused[event][target].event_ms);
    return ms == UINT64_MAX ? 0 : ms;
}

/* A node that has stood still may have lost its slots, and needs a moment to hear of that. */
static bool webhook_rests(struct wk_webhook *w, uint64_t now_ms)
{
    if (w->wake_ms && now_ms > w->wake_ms + LATE_MS)
        w->rest_ms = now_ms + REST_MS;
    w->wake_ms = 0; /* work comes between two rests, however late each call is */
    return now_ms < w->rest_ms && !w->draining;
}

void wk_webhook_run(struct wk_webhook *w, uint64_t now_ms)
{
    struct wk_webhook_queue *q = NULL;
    uint64_t next = UINT64_MAX;

    if (w->running)
        return; /* the outer call goes on */
    if (webhook_rests(w, now_ms)) {
        w->opt.ops.wake(w->opt.user, w->rest_ms);
        return;
    }
    w->running = true;
    (void)wk_webhook_refused_run(w, now_ms); /* makes room for what follows */
    wk_webhook_lanes_pump(w, now_ms);
    while ((q = webhook_next_queue(w, q))) {
        next = webhook_min(next, wk_webhook_queue_retry(w, q, now_ms));
        wk_webhook_queue_pump(w, q, now_ms);
        next = webhook_min(next, wk_webhook_queue_next(w, q, now_ms));
    }
    next = webhook_min(next, wk_webhook_refused_run(w, now_ms));
    while ((q = webhook_next_queue(w, q))) {
        w->counts[q->event].waiting = q->backlog->rows;
        w->counts[q->event].oldest_ms = webhook_oldest(w, q);
        w->counts[q->event].event_ms = webhook_oldest_event(w, q->event);
    }
    next = webhook_min(next, wk_webhook_lanes_next(w, now_ms));
    w->counts[w->lane_event].oldest_ms = wk_webhook_lanes_oldest(w);
    w->counts[w->lane_event].event_ms = webhook_oldest_event(w, w->lane_event);
    w->running = false;
    if (next == UINT64_MAX)
        return;
    w->wake_ms = next > now_ms ? next : now_ms;
    w->opt.ops.wake(w->opt.user, next);
}

void wk_webhook_drain(struct wk_webhook *w, uint64_t now_ms)
{
    struct wk_webhook_queue *q = NULL;
    struct wk_list *it, *tmp;

    w->draining = true;
    while ((q = webhook_next_queue(w, q))) {
        q->stuck = false;
        WK_LIST_EACH(it, tmp, &q->requests)
        {
            struct wk_webhook_request *r = WK_CONTAINER(it, struct wk_webhook_request, link);
            if (!r->out)
                webhook_finish(w, r, false);
        }
    }
    wk_webhook_lanes_drain(w, now_ms);
    wk_webhook_run(w, now_ms);
}

bool wk_webhook_idle(const struct wk_webhook *w)
{
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++)
        if (!wk_webhook_rules[e].lanes && !wk_webhook_queue_idle(&w->queues[e]))
            return false;
    return wk_webhook_lanes_idle(w);
}

const struct wk_webhook_counts *wk_webhook_counts(const struct wk_webhook *w, int event)
{
    return &w->counts[event];
}

int wk_webhook_new(struct wk_webhook **out, const struct wk_webhook_options *opt)
{
    struct wk_webhook *w = wk_calloc(1, sizeof(*w));
    struct wk_webhook_queue *q = NULL;

    if (!w)
        return WKIM_ENOMEM;
    w->opt = *opt;
    w->lane_event = opt->push ? WK_WEBHOOK_PUSH : WK_WEBHOOK_OFFLINE;
    wk_webhook_refused_init(w);
    int rc = wk_webhook_lanes_init(w);
    while ((q = webhook_next_queue(w, q)) && rc == WKIM_OK)
        rc = wk_webhook_queue_init(w, (int)(q - w->queues));
    if (rc != WKIM_OK) {
        wk_webhook_free(w);
        return WKIM_ENOMEM;
    }
    *out = w;
    return WKIM_OK;
}

void wk_webhook_free(struct wk_webhook *w)
{
    struct wk_webhook_queue *q = NULL;

    if (!w)
        return;
    while ((q = webhook_next_queue(w, q)))
        wk_webhook_queue_free(q);
    wk_webhook_lanes_free(w);
    wk_webhook_refused_free(w);
    wk_free(w);
}
