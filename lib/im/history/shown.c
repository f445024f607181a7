#include "im/history/shown.h"
#include "im/channel/gaps.h"
#include "im/history/head_cache.h"
#include "store/small_read.h"

struct scan {
    const struct im *im;
    const struct im_shown *shown;
    struct im_bounds *bounds;
};

static int shown_take(void *arg, uint64_t seq, wkim_slice bytes)
{
    const struct scan *scan = arg;
    const struct im_shown *s = scan->shown;
    struct wk_record r;

    if (seq > scan->bounds->last)
        scan->bounds->last = seq;
    const bool wanted = seq >= s->from;
    if (!s->each || (!wanted && (seq != scan->bounds->last || seq <= s->hidden)))
        return 1;
    const bool visible = wk_record_decode(&r, bytes) == WKIM_OK && (wanted || r.version) &&
                         !im_hidden(scan->im, &r, s->now_ms);
    return (visible && s->each(s->arg, &r, bytes)) || seq <= s->from;
}

static int shown_scan_with_gaps(struct im_gaps *g, struct scan *scan)
{
    const struct im_shown *s = scan->shown;
    const int rc = im_head_bounds(g->is, &g->key, &g->bounds);
    const uint64_t last = g->bounds.last;

    *scan->bounds = g->bounds;
    if (rc != WKIM_OK || !s->each)
        return rc;
    return im_gaps_scan(g, s->from < last ? s->from : last, last, true, shown_take, scan);
}

int im_shown_scan(struct im_slot *is, const struct im_shown *shown, struct im_bounds *bounds)
{
    struct scan scan = { is->im, shown, bounds };
    struct wk_row_channel row;

    if (!wk_small_read_is_on())
        return im_shown_scan_row(is, shown, &row, bounds);
    int rc = im_head_bounds(is, &shown->key, bounds);
    if (rc != WKIM_OK || !shown->each)
        return rc;
    struct im_gaps g = { is, shown->key, *bounds, shown->now_ms };
    rc = im_gaps_possible(&g) ? shown_scan_with_gaps(&g, &scan)
                              : im_head_scan(is, &shown->key, shown_take, &scan);
    return rc < 0 ? rc : WKIM_OK;
}

int im_shown_scan_row(struct im_slot *is, const struct im_shown *shown, struct wk_row_channel *row,
                      struct im_bounds *bounds)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    struct scan scan = { is->im, shown, bounds };

    *row = (struct wk_row_channel){ 0 };
    int rc = wk_channel_get(store, slot, &shown->key, row);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    *bounds = im_bounds_of(row, 0);
    struct im_gaps g = { is, shown->key, *bounds, shown->now_ms };
    if (im_gaps_possible(&g))
        rc = shown_scan_with_gaps(&g, &scan);
    else /* one scan finds the last number and the messages */
        rc = wk_message_scan(store, slot, &shown->key, bounds->first, UINT64_MAX, true, shown_take,
                             &scan);
    return rc < 0 ? rc : WKIM_OK;
}
