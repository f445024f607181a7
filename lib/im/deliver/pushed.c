/* The steps of a walk whose parcel came by IM_PUSH, with the connections that get it. */
#include "im/deliver/internal.h"
#include "im/owner/owner.h"

bool im_pushed_concerns(const struct im *im, const struct im_parcel *p, const struct wk_shard *s)
{
    struct wk_cursor at = wk_cursor(p->slots);
    uint32_t slot;
    uint64_t login_no;

    return im_next_slot_of(im, s, &at, &slot, &login_no);
}

/* What an earlier leader sends is left to the later one. */
void im_pushed_choose(struct wk_shard *s, struct im_walk *w)
{
    const struct im_parcel *p = w->parcel;
    struct im_had *had = &w->im->shards[s->index].had;
    const struct im_had_message m = im_had_message(had, p->from, p->id, &p->record);
    struct wk_cursor at = wk_cursor(p->slots);
    uint32_t slot;
    uint64_t login_no;

    while (im_next_slot_of(w->im, s, &at, &slot, &login_no)) {
        if (!im_owner_is_over(w->im, slot, login_no))
            w->takes[slot] = !p->id || !im_had(had, &m, slot, s->now_ms);
    }
}

bool im_pushed_give(const struct im_walk *w, size_t i, struct im_conn **found)
{
    const struct im_parcel *p = w->parcel;
    struct wk_cursor at =
        wk_cursor(wk_slice(p->conns.p + i * IM_PUSHED_CONN_BYTES, IM_PUSHED_CONN_BYTES));
    const uint32_t slot = wk_cursor_u32(&at);
    const uint64_t conn = wk_cursor_u64(&at);

    if (slot >= w->im->n_owners || !w->takes[slot])
        return false;
    if (!*found)
        *found = im_owner_find(w->im, slot, conn);
    struct im_conn *to = *found;
    if (!to)
        return false;
    if (p->is_event) {
        to->ops->event(to, &p->event);
    } else if (!im_parcel_skips(p, to->uid, conn, to->device_id) && !im_parcel_predates(p, to)) {
        const struct im_push push = im_walk_push(w, to->uid);
        to->ops->push(to, &push);
    }
    return true;
}
