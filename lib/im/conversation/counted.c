/* A total needs every row that is awake or unread.  For an account that is too large to be cached
 * whole, finding each of them through the index and the store costs more than all the rest.
 *
 * So the first total leaves a copy of the rows that it has read.  The copy never changes, and all
 * totals share it.  Apply only notes the names of the rows that change, which takes the same time
 * at any size, and a total reads those from the store.  When the names become many, the copy is
 * given up, and the next total makes a new one.
 *
 * The notes start before the first row is read.  Hence every row that a total has to count is in
 * the copy as it is now, or is named.  A row that is there in vain costs time and nothing else. */
#include "im/conversation/counted.h"
#include "im/channel/cache.h"
#include "im/channel/summary.h"
#include "im/conversation/index.h"

#define CACHE_SHARE 4          /* a copy may take this part of its shard's cache */
#define NAMES_SHARE 32         /* of the copy's bytes, which is about one name for six rows */
#define NAMES_BYTES_FREE 4096U /* beyond that share */

/* The entry's list has the names, as (str)*, and its shared part is the copy. */
struct notes {
    bool given_up;
};

static struct notes *counted_notes(struct im_cached *e)
{
    return (struct notes *)e->value;
}

static void counted_give_up(struct im_cached *e)
{
    counted_notes(e)->given_up = true;
    wk_buf_fini(&e->list);
    wk_blob_unref(e->shared);
    e->shared = NULL;
}

bool im_counted_open(struct im_counted *c, struct im_slot *is, uint64_t number,
                     struct wk_buf *changed)
{
    struct im_cached *e = im_summary_enter_part(is, number, 0);
    const bool usable = e && !counted_notes(e)->given_up;

    WK_ASSERT(!c->rows && !c->number);
    if (usable && e->shared) {
        c->rows = wk_blob_ref(e->shared);
        wk_buf_bytes(changed, e->list.p, e->list.n);
    }
    im_cache_leave(im_shard_of(is)->summaries, e);
    return usable;
}

void im_counted_begin(struct im_counted *c, struct im_slot *is, uint64_t number)
{
    struct im_cache *cache = im_shard_of(is)->summaries;
    struct im_cached *e = im_summary_enter_part(is, number, sizeof(struct notes));

    WK_ASSERT(!c->rows && !c->number);
    WK_ASSERT(!e || (!e->shared && !e->list.n));
    c->number = e ? number : 0;
    c->bytes_max = cache->bytes_max / CACHE_SHARE;
    im_cache_leave(cache, e);
}

void im_counted_keep(const struct im_counted *c, struct im_slot *is)
{
    struct im_cached *e = c->number ? im_summary_enter_part(is, c->number, 0) : NULL;

    if (!e)
        return;
    WK_ASSERT(!e->shared);
    if (c->complete && !c->made.oom && c->made.n <= c->bytes_max && !counted_notes(e)->given_up)
        e->shared = wk_blob_copy(c->made.p, c->made.n);
    if (!e->shared)
        counted_give_up(e);
    im_cache_leave(im_shard_of(is)->summaries, e);
}

/* Tests of dormancy have few rows, and should see copies end too. */
static size_t counted_names_bytes_max(const struct im_slot *is, const struct im_cached *e)
{
    const size_t spare = is->im->opt.eager_dormancy ? NAMES_BYTES_FREE / 16 : NAMES_BYTES_FREE;

    return spare + (e->shared ? e->shared->n / NAMES_SHARE : 0);
}

void im_counted_changed(struct im_slot *is, uint64_t number, const struct wk_channel_key *key)
{
    struct im_cached *e = im_summary_enter_part(is, number, 0);
    struct wk_key k;

    if (e && key && !counted_notes(e)->given_up)
        wk_buf_str(&e->list, im_conv_name(&k, key));
    if (e && (!key || e->list.oom || e->list.n > counted_names_bytes_max(is, e)))
        counted_give_up(e);
    im_cache_leave(im_shard_of(is)->summaries, e);
}

void im_counted_rewind(struct im_counted *c)
{
    c->at = 0;
    wk_buf_clear(&c->made);
}

void im_counted_add(struct im_counted *c, const struct wk_channel_key *key,
                    const struct wk_row_conversation *row)
{
    struct wk_key k;

    if (!c->number || c->made.n > c->bytes_max)
        return;
    wk_buf_str(&c->made, im_conv_name(&k, key));
    wk_buf_bytes(&c->made, row, sizeof(*row));
}

void im_counted_fini(struct im_counted *c)
{
    wk_blob_unref(c->rows);
    wk_buf_fini(&c->made);
}
