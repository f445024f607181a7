#include "im/history/head_cache.h"
#include "im/channel/cache.h"
#include "im/channel/channel.h"
#include "im/channel/mention.h"
#include "im/channel/summary.h"
#include "store/small_read.h"

#define MESSAGE_BYTES_MAX 16000 /* of one channel */
#define COPY_DISCOUNT 4         /* a cached byte costs less of the budget than a stored one */

/* The entry's list has the newest messages, newest first: (u64 seq, str record)*. */
struct head {
    uint64_t version; /* of the summary, plus one */
    struct im_bounds bounds;
    uint64_t next;      /* the list has every message above this one */
    uint64_t mentioned; /* im_mention_newest, if has_mentioned */
    bool has_mentioned, paged;
};

struct visit {
    struct im_cache *cache;
    struct im_cached *entry;
    struct head *head;
    wk_message_each each;
    void *arg;
    bool full;
};

static int head_cache_find_bounds(struct im_slot *is, const struct wk_channel_key *key,
                                  const struct im_summary *s, struct im_bounds *out)
{
    const struct im_channel *ch = im_channel_peek(is, key);

    if (!ch && !s->has_row)
        return im_bounds_get(is, key, out);
    *out = ch ? im_bounds_of(&ch->row, ch->last_seq) : s->bounds;
    return WKIM_OK;
}

/* After WKIM_OK the caller leaves the cache. */
static int head_cache_enter(struct visit *v, struct im_slot *is, const struct wk_channel_key *key)
{
    const struct im_summary *s = im_summary_get(is, key, true);
    uint8_t name[sizeof(uint64_t) + 1] = { [sizeof(uint64_t)] = 'h' };
    struct im_bounds bounds;
    int rc = WKIM_OK;

    if (!s)
        return WKIM_ENOMEM;
    const uint64_t serial = htobe64(s->serial);
    memcpy(name, &serial, sizeof(serial));
    v->cache = is->im->shards[wk_slot_shard(is->slot)->index].summaries;
    v->entry = im_cache_enter(v->cache, wk_slice(name, sizeof(name)), sizeof(*v->head));
    v->head = v->entry ? (struct head *)v->entry->value : NULL;
    if (!v->head) {
        rc = WKIM_ENOMEM;
    } else if (v->head->version != s->version + 1) {
        wk_buf_fini(&v->entry->list);
        rc = head_cache_find_bounds(is, key, s, &bounds);
        if (rc == WKIM_OK)
            *v->head =
                (struct head){ .version = s->version + 1, .bounds = bounds, .next = bounds.last };
    }
    if (rc != WKIM_OK)
        im_cache_leave(v->cache, v->entry);
    return rc;
}

/* The bounds of a thread also depend on its parent, whose changes its entry would miss. */
static bool head_cache_serves(const struct wk_channel_key *key)
{
    return wk_small_read_is_on() && key->type != WKIM_CHANNEL_THREAD;
}

int im_head_bounds(struct im_slot *is, const struct wk_channel_key *key, struct im_bounds *out)
{
    struct visit v;

    if (!head_cache_serves(key) || head_cache_enter(&v, is, key) != WKIM_OK)
        return im_bounds_get(is, key, out);
    *out = v.head->bounds;
    im_cache_leave(v.cache, v.entry);
    return WKIM_OK;
}

bool im_head_page_repeats(struct im_slot *is, const struct wk_channel_key *key)
{
    struct visit v;

    if (!head_cache_serves(key) || head_cache_enter(&v, is, key) != WKIM_OK)
        return false;
    const bool repeats = v.head->paged;
    v.head->paged = true;
    im_cache_leave(v.cache, v.entry);
    return repeats;
}

int im_head_own(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid, uint64_t *own,
                uint64_t *sent)
{
    struct im_summary *s = wk_small_read_is_on() ? im_summary_get(is, key, false) : NULL;
    struct im_user_summary *u = s ? im_user_summary_get(is, s, key, uid, true) : NULL;

    if (u && u->has_own) {
        *own = u->own;
        *sent = u->sent;
        return WKIM_OK;
    }
    const int rc = im_sent_get(is, key, uid, own, sent);
    if (rc == WKIM_OK && u) {
        u->own = *own;
        u->sent = *sent;
        u->has_own = true;
    }
    return rc;
}

/* Without gaps, only the user's next message or another read position changes the count. */
int im_head_own_count(const struct im_gaps *g, wkim_slice uid, uint64_t sent,
                      const struct im_unread_terms *t, struct im_gap_count *gaps,
                      struct im_own_count *out)
{
    const uint64_t after = im_unread_after(t);
    const bool cacheable = sent > after && !gaps->gaps && t->forced <= after;
    struct im_summary *s =
        cacheable && wk_small_read_is_on() ? im_summary_get(g->is, &g->key, false) : NULL;
    struct im_user_summary *u = s ? im_user_summary_get(g->is, s, &g->key, uid, false) : NULL;

    if (u && u->own_count && u->own_after == after) {
        *out = (struct im_own_count){ u->own_count, u->own_leading };
        return WKIM_OK;
    }
    const int rc = im_sent_count(g, uid, sent, t, gaps, out);
    if (rc == WKIM_OK && u && out->count <= UINT32_MAX) {
        u->own_after = after;
        u->own_count = (uint32_t)out->count;
        u->own_leading = (uint32_t)out->leading;
    }
    return rc;
}

int im_head_mention(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                    uint64_t seen, uint64_t *seq)
{
    struct visit v;
    bool none = false;

    if (wk_small_read_is_on() && head_cache_enter(&v, is, key) == WKIM_OK) {
        if (!v.head->has_mentioned)
            v.head->has_mentioned = im_mention_newest(is, key, &v.head->mentioned) == WKIM_OK;
        none = v.head->has_mentioned && v.head->mentioned <= seen;
        im_cache_leave(v.cache, v.entry);
    }
    *seq = 0;
    return none ? WKIM_OK : im_mention_first(is, key, uid, seen, WK_LIT(""), seq);
}

static int head_cache_add(void *arg, uint64_t seq, wkim_slice record)
{
    struct visit *v = arg;
    struct wk_buf *list = &v->entry->list;

    v->full = v->full || list->n + record.n > MESSAGE_BYTES_MAX ||
              wk_buf_reserve(list, record.n + 3 * sizeof(seq)) != WKIM_OK;
    if (!v->full) {
        wk_buf_u64(list, seq);
        wk_buf_str(list, record);
        v->head->next = seq - 1;
    }
    return v->each(v->arg, seq, record);
}

/* Most syncs want only the last message, and a get costs far less than a descending scan. */
static int head_cache_read_on(struct visit *v, struct im_slot *is, const struct wk_channel_key *key)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    uint64_t next = v->head->next;

    if (next == v->head->bounds.last) {
        struct wk_buf row = WK_BUF_INIT;
        int rc = wk_message_get(store, slot, key, next, &row);

        if (rc == WKIM_OK)
            rc = head_cache_add(v, next--, wk_buf_slice(&row));
        wk_buf_fini(&row);
        if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            return rc;
    }
    return wk_message_scan(store, slot, key, v->head->bounds.first, next, true, head_cache_add, v);
}

int im_head_scan(struct im_slot *is, const struct wk_channel_key *key, wk_message_each each,
                 void *arg)
{
    struct visit v = { .each = each, .arg = arg };
    int rc = head_cache_enter(&v, is, key);

    if (rc != WKIM_OK)
        return rc;
    struct wk_cursor list = wk_cursor(wk_buf_slice(&v.entry->list));
    while (rc == WKIM_OK && wk_cursor_left(&list)) {
        const uint64_t seq = wk_cursor_u64(&list);
        const wkim_slice record = wk_cursor_str(&list);

        rc = wk_small_read_charge(record.n / COPY_DISCOUNT);
        if (rc == WKIM_OK)
            rc = each(arg, seq, record);
    }
    if (rc == WKIM_OK && v.head->next >= v.head->bounds.first)
        rc = head_cache_read_on(&v, is, key);
    im_cache_leave(v.cache, v.entry);
    return rc;
}
