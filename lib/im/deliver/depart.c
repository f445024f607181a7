/* The request of an IM_DELIVER, as arrive.c reads it. */
#include "im/deliver/window.h"
#include "base/hash.h"
#include "im/cutoff.h"
#include "im/level.h"

#define REQUEST_KEPT_BYTES 65536 /* of the scratch memory for requests */

static bool depart_names(const wkim_channel_id *channel, wkim_slice uid)
{
    bool any = false;

    for (uint8_t i = 0; i < channel->n_uids; i++)
        any |= wk_slice_eq(channel->uids[i], uid);
    return any;
}

/* Members in the marked slots, but not those whom the parcel names: the node reads them from its
 * bytes. */
static void depart_put_short_list(const struct im_window *w, const struct im_parcel *p,
                                  struct wk_buf *b)
{
    struct im_members_at at = { 0 };
    const struct im_member *m;
    wkim_slice uid;

    while (p->members && (m = im_members_next(p->members, &at, &uid))) {
        if (w->mark[m->slot] && !depart_names(&p->channel, uid))
            wk_buf_str(b, uid);
    }
}

static void depart_put_long_list(struct im_window *w, const struct part *p, struct wk_buf *b)
{
    struct im_mirror_use u = { .row = p->row, .slots = w->mark, .parcel = p->sent->parcel };

    for (uint32_t i = 0; i < p->n; i++)
        u.slots_sum = wk_hash64(&p->slots[i].slot, sizeof(p->slots[i].slot), u.slots_sum);
    im_mirror_put(&w->ways[p->call.node].mirror, &u, b);
}

static void depart_put_members(struct im_window *w, const struct part *p, struct wk_buf *b)
{
    struct wk_buf members = WK_BUF_INIT;

    for (uint32_t i = 0; i < p->n; i++)
        w->mark[p->slots[i].slot] = true;
    if (im_parcel_is_long(p->sent->parcel))
        depart_put_long_list(w, p, &members);
    else
        depart_put_short_list(w, p->sent->parcel, &members);
    for (uint32_t i = 0; i < p->n; i++)
        w->mark[p->slots[i].slot] = false;
    wk_buf_str(b, wk_buf_slice(&members));
    b->oom |= members.oom;
    wk_buf_fini(&members);
}

struct wk_blob *im_depart_encode(struct im_window *w, const struct part *p)
{
    const struct im_sent *s = p->sent;
    const struct im_parcel *parcel = s->parcel;
    struct wk_buf *b = &w->request, *slots = &w->request_slots;
    const bool repeats =
        (parcel->repeated || s->resent) && parcel->id && im_level(w->im) >= WK_LEVEL_10;

    wk_buf_clear(b);
    wk_buf_clear(slots);
    im_line_put(b, &w->ways[p->call.node].line);
    wk_buf_u8(b, (uint8_t)((parcel->is_event ? IM_DELIVER_EVENT : 0) |
                           (parcel->quiet ? IM_DELIVER_QUIET : 0) |
                           (im_parcel_is_long(parcel) ? IM_DELIVER_LONG : 0) |
                           (repeats ? IM_DELIVER_REPEAT : 0) |
                           (s->asks && !s->told ? IM_DELIVER_AWAY : 0)));
    wk_buf_u32(b, s->slot);
    wk_buf_u64(b, s->is ? parcel->id : 0);
    if (repeats)
        wk_buf_u64(b, im_cutoff_age_us(w->im, parcel->cutoff));
    for (uint32_t i = 0; i < p->n; i++) {
        wk_buf_u32(slots, p->slots[i].slot);
        wk_buf_u64(slots, p->slots[i].route);
    }
    wk_buf_str(b, wk_buf_slice(slots));
    depart_put_members(w, p, b);
    wk_buf_bytes(b, parcel->blob->p, parcel->blob->n);
    struct wk_blob *in = b->oom || slots->oom ? NULL : wk_blob_copy(b->p, b->n);
    if (b->cap > REQUEST_KEPT_BYTES)
        wk_buf_fini(b);
    return in;
}
