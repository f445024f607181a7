/* A total needs every row that is awake or unread.  For an account that is too large to be cached
 * whole, reading each of them and asking its channel costs more than all the rest.
 *
 * So the first total leaves a copy: the awake rows, and the counts of the dormant ones with their
 * sums.  The copy never changes, and all totals share it.  Apply only notes the names of the rows
 * that change, which takes the same time at any size.  A total takes those out of the sums and
 * counts them again, with the awake ones.  When the names become many, the copy is given up, and
 * the next total makes a new one.
 *
 * The notes start before the first row is read, and a channel wakes a dormant row with every change
 * of its count.  Hence every row that a total has to count is in the copy as it is now, or is named
 * by the notes or by IM_WAKES.  Two things change a count and wake nobody: the end of a mute, and
 * the configuration of a slot's next leader.  The copy ends with either. */
#include "im/conversation/counted.h"
#include <sys/param.h>
#include "im/channel/cache.h"
#include "im/channel/summary.h"
#include "im/conversation/index.h"
#include "im/conversation/state.h"

#define CACHE_SHARE 4          /* a copy may take this part of its shard's cache */
#define NAMES_SHARE 32         /* of the copy's bytes, which is about one name for 20 rows */
#define NAMES_BYTES_FREE 4096U /* beyond that share */

/* The entry's list has the names, as (str)*, and its shared part is the copy. */
struct notes {
    bool given_up;
};

/* A copy has this head, the awake rows, the answers, and a size_t with the offset of each answer.
 * An answer is (str name, u64 unread, u8 muted), and they are sorted by name. */
struct head {
    uint64_t routes, from_s, until_s;
    struct im_counted_sums sums;
    size_t awake_bytes, n_answers;
};

struct answer {
    wkim_slice name;
    uint64_t unread;
    bool muted;
};

static struct head counted_head(const struct wk_blob *copy)
{
    struct head head;

    memcpy(&head, copy->p, sizeof(head));
    return head;
}

static struct answer counted_next_answer(struct wk_cursor *c)
{
    struct answer a = { .name = wk_cursor_str(c) };

    a.unread = wk_cursor_u64(c);
    a.muted = wk_cursor_u8(c);
    WK_ASSERT(!c->bad);
    return a;
}

static uint64_t *counted_sum_of(struct im_counted_sums *sums, const struct answer *a)
{
    return a->muted ? &sums->muted : &sums->total;
}

/* This number grows whenever a slot gets a new leader. */
static uint64_t counted_routes(const struct im_slot *is)
{
    const struct wk_cluster *cluster = wk_slot_cluster(is->slot);
    uint64_t sum = 0;
    uint16_t leader;

    for (uint32_t slot = 0; slot < wk_cluster_slot_count(cluster); slot++)
        sum += wk_cluster_route(cluster, slot, &leader);
    return sum;
}

static bool counted_is_current(const struct wk_blob *copy, const struct im_slot *is,
                               uint64_t now_ms)
{
    const struct head head = counted_head(copy);

    return head.from_s <= now_ms / 1000 && now_ms / 1000 < head.until_s &&
           head.routes == counted_routes(is);
}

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

bool im_counted_open(struct im_counted *c, struct im_slot *is, uint64_t number, uint64_t now_ms,
                     struct wk_buf *changed)
{
    struct im_cached *e = im_summary_enter_part(is, number, 0);

    WK_ASSERT(!c->copy && !c->number);
    if (e && e->shared && !counted_is_current(e->shared, is, now_ms))
        counted_give_up(e);
    const bool usable = e && !counted_notes(e)->given_up;
    if (usable && e->shared) {
        c->copy = wk_blob_ref(e->shared);
        c->rows = wk_slice(c->copy->p + sizeof(struct head), counted_head(c->copy).awake_bytes);
        wk_buf_bytes(changed, e->list.p, e->list.n);
    }
    im_cache_leave(im_shard_of(is)->summaries, e);
    return usable;
}

void im_counted_begin(struct im_counted *c, struct im_slot *is, uint64_t number, uint64_t now_ms)
{
    struct im_cache *cache = im_shard_of(is)->summaries;
    struct im_cached *e = im_summary_enter_part(is, number, sizeof(struct notes));

    WK_ASSERT(!c->copy && !c->number);
    WK_ASSERT(!e || (!e->shared && !e->list.n));
    c->number = e ? number : 0;
    c->routes = counted_routes(is);
    c->now_ms = now_ms;
    c->bytes_max = cache->bytes_max / CACHE_SHARE;
    im_cache_leave(cache, e);
}

/* Rows are added only while this is true, so it stays false once one is missing. */
static bool counted_has_room(const struct im_counted *c)
{
    return c->number && c->awake.n + c->dormant.n <= c->bytes_max;
}

/* NULL if the copy is too large, or memory is short. */
static struct wk_blob *counted_make_copy(const struct im_counted *c)
{
    struct head head = { c->routes, c->from_s, c->until_s, .awake_bytes = c->awake.n };
    struct wk_cursor answers = wk_cursor(wk_buf_slice(&c->dormant));
    struct wk_buf all = WK_BUF_INIT;
    struct wk_blob *copy = NULL;

    if (c->awake.oom || c->dormant.oom || !counted_has_room(c))
        return NULL;
    wk_buf_bytes(&all, &head, sizeof(head));
    wk_buf_bytes(&all, c->awake.p, c->awake.n);
    wk_buf_bytes(&all, c->dormant.p, c->dormant.n);
    for (const size_t end = all.n; wk_cursor_left(&answers); head.n_answers++) {
        const size_t offset = end - wk_cursor_left(&answers);
        const struct answer a = counted_next_answer(&answers);

        *counted_sum_of(&head.sums, &a) += a.unread;
        wk_buf_bytes(&all, &offset, sizeof(offset));
    }
    if (!all.oom && all.n <= c->bytes_max) {
        memcpy(all.p, &head, sizeof(head));
        copy = wk_blob_copy(all.p, all.n);
    }
    wk_buf_fini(&all);
    return copy;
}

void im_counted_keep(const struct im_counted *c, struct im_slot *is)
{
    struct im_cached *e = c->number ? im_summary_enter_part(is, c->number, 0) : NULL;

    if (!e)
        return;
    WK_ASSERT(!e->shared);
    if (c->complete && !counted_notes(e)->given_up)
        e->shared = counted_make_copy(c);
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
    if (c->copy)
        c->sums = counted_head(c->copy).sums;
    c->from_s = 0;
    c->until_s = UINT64_MAX;
    wk_buf_clear(&c->awake);
    wk_buf_clear(&c->dormant);
}

void im_counted_leave_out(struct im_counted *c, wkim_slice name)
{
    const size_t n = counted_head(c->copy).n_answers;
    const uint8_t *offsets = c->copy->p + c->copy->n - n * sizeof(size_t);

    for (size_t low = 0, high = n, offset; low < high;) {
        const size_t middle = low + (high - low) / 2;

        memcpy(&offset, offsets + middle * sizeof(offset), sizeof(offset));
        struct wk_cursor at = wk_cursor(wk_slice(c->copy->p + offset, c->copy->n - offset));
        const struct answer a = counted_next_answer(&at);
        const int order = wk_slice_cmp(a.name, name);
        if (order == 0) {
            WK_ASSERT(*counted_sum_of(&c->sums, &a) >= a.unread);
            *counted_sum_of(&c->sums, &a) -= a.unread;
            return;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
}

void im_counted_add(struct im_counted *c, const struct wk_channel_key *key,
                    const struct wk_row_conversation *row)
{
    struct wk_key k;

    if (!counted_has_room(c))
        return;
    if (row->dormancy.state == IM_AWAKE) {
        wk_buf_str(&c->awake, im_conv_name(&k, key));
        wk_buf_bytes(&c->awake, row, sizeof(*row));
    } else if (row->mute_until > 0 && im_conv_is_muted(row, c->now_ms)) {
        c->until_s = MIN(c->until_s, (uint64_t)row->mute_until);
    } else if (row->mute_until > 0) { /* A clock that is set back would mute it again. */
        c->from_s = MAX(c->from_s, (uint64_t)row->mute_until);
    }
}

void im_counted_add_answer(struct im_counted *c, const struct wk_channel_key *key, uint64_t unread,
                           bool muted)
{
    struct wk_key k;

    if (!unread || !counted_has_room(c))
        return;
    wk_buf_str(&c->dormant, im_conv_name(&k, key));
    wk_buf_u64(&c->dormant, unread);
    wk_buf_u8(&c->dormant, muted);
}

void im_counted_fini(struct im_counted *c)
{
    wk_blob_unref(c->copy);
    wk_buf_fini(&c->awake);
    wk_buf_fini(&c->dormant);
}
