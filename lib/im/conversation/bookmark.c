/* Keeps the pages of a catch-up together.  A request names its page only by number, but
 * conversations move between two requests.  So each page leaves a bookmark for the next one: the
 * conversation that comes next, and when the first page began.
 *
 * Bookmarks have a table of their own, so that no setting and no other reads displace them.  One is
 * lost when the table overflows or the slot gets a new leader.  The client then keeps its version,
 * and its next catch-up repeats the changes. */
#include "im/conversation/view.h"

#include "im/channel/cache.h"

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

/* Reads the bookmark of a page into *b, or stores that of the next page.  False: there is none. */
static bool bookmark_access(const struct im_conv_view *v, const struct im_conv_page *p, bool store,
                            struct bookmark *b)
{
    struct im_cache *table = v->is->im->bookmarks;
    struct wk_key k;

    (void)im_cache_name(&k, v->is, &(struct wk_channel_key){ WKIM_CHANNEL_PERSON, v->uid });
    wk_key_u64(&k, p->version);
    wk_key_u64(&k, p->size);
    wk_key_u64(&k, (uint64_t)p->number + store);
    if (k.rc != WKIM_OK)
        return false;
    struct im_cached *e = im_cache_enter(table, wk_key_slice(&k), store ? sizeof(*b) : 0);
    struct bookmark *kept = e ? (struct bookmark *)e->value : NULL;

    if (kept && store && b->start_ms - kept->start_ms < SHARED_MS)
        b->start_ms = kept->start_ms;
    if (kept)
        memcpy(store ? kept : b, store ? b : kept, sizeof(*b));
    im_cache_leave(table, e);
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
    struct bookmark b = { .start_ms = v->start_ms };

    if (p->number > 1 && !bookmark_access(v, p, false, &b))
        return false;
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
