/* The steps of a walk whose parcel came by IM_LIVE_COPY. */
#include "im/deliver/internal.h"
#include "im/owner/viewers.h"
#include "proto/hints.h"

#define LATE_US 5000000 /* an overloaded shard leaves out what has waited so long */
#define GATHER_MS_MAX 160u
#define VIEWERS_PER_MS 8u
#define RECENT_MAX 4 /* messages in the bucket, so that a burst is forgotten within 2 s */

/* A write to a socket costs many times as much as a further message in it, so a message of a large
 * room waits for others to share the write.  That pays only if others are likely to come.  Each
 * message therefore adds two waits' worth of time to a bucket, which drains as time passes, and a
 * room is busy while the bucket holds more than one message.  A node that has CPU time to spare
 * gains nothing from the wait. */
uint64_t im_viewed_due_ms(const struct wk_shard *s, const struct im_walk *w)
{
    const struct im_parcel_live *live = &w->parcel->live;
    struct wk_bucket *recent = im_viewers_recent(w->im, s, w->parcel->channel.base);

    if (!w->heavy || !recent)
        return 0;
    const uint64_t ms = live->viewers / VIEWERS_PER_MS;
    const uint64_t wait_us = 1000 * (ms < GATHER_MS_MAX ? ms : GATHER_MS_MAX);
    const uint64_t each_us = 2 * wait_us, held_us = wk_bucket_debt(recent, live->came_us);

    if (held_us < RECENT_MAX * each_us)
        wk_bucket_charge(recent, live->came_us, each_us);
    if (held_us <= each_us || (w->im->opt.has_cpu_to_spare && w->im->opt.has_cpu_to_spare(s)))
        return 0;
    return (live->came_us + wait_us) / 1000;
}

bool im_viewed_begin(const struct wk_shard *s, const struct im_walk *w)
{
    const struct im_parcel *p = w->parcel;
    const bool late = s->now_us > p->live.came_us + LATE_US;
    const struct im_live_copy copy = { .id = p->id,
                                       .version = p->live.version,
                                       .viewers = late ? 0 : p->live.viewers };

    wk_count(&w->im->shards[s->index].count.live_skipped, late);
    return im_viewers_take(w->im, s, p->channel.base, &copy);
}

static void viewed_give_event(const struct im_walk *w, struct im_conn *to)
{
    const struct wk_event *e = &w->parcel->event;
    const bool visitor = im_is_visitor(w->im, to->uid);

    if (!wk_hints_exclude(e, visitor) && !(visitor && w->parcel->not_for_visitors))
        to->ops->event(to, e);
}

bool im_viewed_next(const struct wk_shard *s, const struct im_walk *first, uint32_t n)
{
    uint64_t since_us;
    struct im_conn *to = im_viewers_next(first->im, s, first->parcel->channel.base, &since_us);

    if (!to || to->kicked)
        return to != NULL;
    if (to->ops->is_behind(to, first->batch_bytes)) {
        wk_count(&first->im->shards[s->index].count.live_skipped, n);
        return true;
    }
    for (const struct wk_list *it = &first->link; n--; it = it->next) {
        const struct im_walk *w = WK_CONTAINER(it, struct im_walk, link);
        const struct im_push push = im_walk_push(w, to->uid);

        if (w->over || w->parcel->live.came_us < since_us)
            continue;
        if (w->parcel->is_event)
            viewed_give_event(w, to);
        else if (!im_parcel_skips(w->parcel, to->uid, to->conn, to->device_id))
            to->ops->push(to, &push);
    }
    return true;
}
