/* How requests enter the bounded queue that refused.c works through. */
#include "hook/hook.h"
#include "hook/internal.h"

#define ROUND_MS 1000 /* a new request waits this long for a round */

struct wk_webhook_refused *wk_refused_of(struct wk_webhook *w, const struct wk_webhook_request *r)
{
    return &w->refused[r->event][r->target];
}

/* Requests keep their order if they share a bit. */
uint64_t wk_refused_keys(const struct wk_webhook_request *r)
{
    uint64_t keys = r->message ? 1ULL << r->lane % 64 : 0;

    for (uint32_t i = 0; i < r->n_rows; i++)
        keys |= 1ULL << r->rows[i].slot % 64;
    return keys;
}

size_t wk_refused_bytes(const struct wk_webhook_request *r)
{
    return r->message ? r->bytes : r->items.n;
}

/* Of each list. Together they must not stop msg.offline from reading rows. */
size_t wk_refused_bytes_max(const struct wk_webhook *w)
{
    return w->opt.offline_bytes_max / 4;
}

/* Links r, and the parts that were split off it, in front of `position`. */
void wk_refused_insert(struct wk_webhook_refused *f, struct wk_list *position,
                       struct wk_webhook_request *r)
{
    while (r) {
        struct wk_webhook_request *rest = r->rest;

        r->rest = NULL;
        r->place = WK_WEBHOOK_QUEUED;
        r->keys = wk_refused_keys(r);
        wk_list_push(position, &r->link);
        f->keys |= r->keys;
        f->n_queued++;
        f->queued_bytes += wk_refused_bytes(r);
        r = rest;
    }
    f->next_ms = 0;
}

bool wk_refused_has_room(const struct wk_webhook *w, const struct wk_webhook_refused *f)
{
    return f->n_queued < 2 ||
           (f->n_queued < WK_REFUSED_QUEUED_MAX && f->queued_bytes < wk_refused_bytes_max(w));
}

void wk_refused_enqueue(struct wk_webhook *w, struct wk_webhook_request *r,
                        wk_webhook_detach *detach)
{
    struct wk_webhook_refused *f = wk_refused_of(w, r);

    if (detach)
        detach(w, r);
    wk_list_remove(&r->link);
    wk_refused_insert(f, &f->queued, r);
}

void wk_webhook_dispatch(struct wk_webhook *w, struct wk_webhook_request *r,
                         wk_webhook_detach *detach, uint64_t now_ms)
{
    const struct wk_webhook_refused *f = wk_refused_of(w, r);

    if (!f->keys || r->attempt || r->dead || !(f->keys & wk_refused_keys(r))) {
        wk_webhook_send(w, r, now_ms);
    } else if (wk_refused_has_room(w, f)) {
        r->due_ms = now_ms + ROUND_MS;
        wk_refused_enqueue(w, r, detach);
    }
}

uint64_t wk_webhook_watch(struct wk_webhook *w, struct wk_webhook_request *r,
                          wk_webhook_detach *detach, uint64_t now_ms)
{
    if (!r->out || r->dead || r->place != WK_WEBHOOK_IN_ORDER || w->draining)
        return UINT64_MAX;
    if (now_ms < r->sent_ms + WK_WEBHOOK_STALL_MS)
        return r->sent_ms + WK_WEBHOOK_STALL_MS;
    if (wk_refused_has_room(w, wk_refused_of(w, r)))
        wk_refused_enqueue(w, r, detach);
    return UINT64_MAX;
}

void wk_webhook_refused_changed(struct wk_webhook *w, const struct wk_webhook_request *r)
{
    if (r->place != WK_WEBHOOK_IN_ORDER)
        wk_refused_of(w, r)->next_ms = 0;
}
