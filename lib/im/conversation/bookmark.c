/* Keeps the pages of a catch-up together.  A request names its page only by number, but
 * conversations move between two requests.  So each page leaves a bookmark for the next one, in the
 * cache of the accounts: the conversation that comes next, and when the first page began. */
#include "im/conversation/view.h"
#include "im/channel/cache.h"
#include "im/channel/summary.h"

#define SHARED_MS 60000 /* two devices may page with the same request; the earlier start counts */

struct bookmark {
    uint64_t start_ms;
    uint64_t name, rank_ms;
    bool removed;
};

static uint64_t bookmark_name(const struct im_conv_view *v, const struct im_conv_item *it)
{
    const wkim_slice id = im_conv_view_id(v, it);

    return wk_hash64(id.p, id.n, it->type);
}

/* Reads the bookmark of a page into *b, or stores it.  The secret seed keeps its key from being a
 * uid. */
static bool bookmark_access(const struct im_conv_view *v, const struct im_conv_page *p, bool store,
                            struct bookmark *b)
{
    struct im_slot *is = v->is;
    const uint64_t key[] = { wk_hash64(v->uid.p, v->uid.n, is->channels.seed), p->version, p->size,
                             (uint64_t)p->number + store };
    struct im_cached *e =
        im_summary_enter_account(is, wk_slice(key, sizeof(key)), store ? sizeof(*b) : 0);
    struct bookmark *kept = e ? (struct bookmark *)e->value : NULL;

    if (kept && store && b->start_ms - kept->start_ms < SHARED_MS)
        b->start_ms = kept->start_ms;
    if (kept)
        memcpy(store ? kept : b, store ? b : kept, sizeof(*b));
    im_cache_leave(is->im->shards[wk_slot_shard(is->slot)->index].summaries, e);
    return kept != NULL;
}

/* The place of the bookmark's conversation, or else of the first that does not sort before it. */
static size_t bookmark_find(const struct im_conv_view *v, const struct bookmark *b)
{
    size_t at = v->n;

    for (size_t i = v->n; i-- > 0;) {
        const struct im_conv_item *it = &v->items[i];

        if (it->removed != b->removed ? it->removed : it->rank_ms > b->rank_ms)
            break;
        at = i;
        if (it->rank_ms == b->rank_ms && bookmark_name(v, it) == b->name)
            break;
    }
    return at;
}

bool im_conv_page_place(struct im_conv_view *v, const struct im_conv_page *p, size_t *first)
{
    const struct im *im = v->is->im;
    struct bookmark b = { .start_ms = v->start_ms };

    if (p->number > 1 && !bookmark_access(v, p, false, &b))
        return !im->opt.summary_bytes || !im_account_awake_max(im); /* or it would never advance */
    const size_t next = p->number > 1 ? bookmark_find(v, &b) : 0;

    *first = next < *first ? next : *first;
    v->start_ms = b.start_ms;
    if (*first + p->size < v->n) {
        const struct im_conv_item *it = &v->items[*first + p->size];

        b = (struct bookmark){ b.start_ms, bookmark_name(v, it), it->rank_ms, it->removed };
        (void)bookmark_access(v, p, true, &b);
    }
    return true;
}
