#include "im/recent.h"
#include <wkim/error.h>
#include "base/clock.h"
#include "base/mem.h"

/* One item of any length has to fit beside others. */
#define WORDS_MIN 4096u

int im_recent_init(struct im_recent *r, uint64_t bytes, uint64_t wall_ms)
{
    uint64_t words = WORDS_MIN;

    *r = (struct im_recent){ .since_ms = wall_ms };
    if (!bytes)
        return WKIM_OK;
    while (words * 2 * sizeof(*r->words) <= bytes)
        words *= 2;
    r->words = wk_calloc(words, sizeof(*r->words));
    r->mask = words - 1;
    return r->words ? WKIM_OK : WKIM_ENOMEM;
}

void im_recent_fini(struct im_recent *r)
{
    wk_free(r->words);
    r->words = NULL;
}

static uint32_t recent_words_of(uint64_t head)
{
    return head >> 4 & 0xfff;
}

/* `first` moves before anything is overwritten, and a word is only seen after it: whoever read a
 * new word in place of an old one finds that its item is gone. */
void im_recent_put(struct im_recent *r, const uint64_t *item, uint32_t words)
{
    const uint64_t end = atomic_load_explicit(&r->end, memory_order_relaxed);
    uint64_t first = atomic_load_explicit(&r->first, memory_order_relaxed);

    while (end + words - first > r->mask + 1)
        first +=
            recent_words_of(atomic_load_explicit(&r->words[first & r->mask], memory_order_relaxed));
    atomic_store_explicit(&r->first, first, memory_order_relaxed);
    for (uint32_t i = 0; i < words; i++)
        atomic_store_explicit(&r->words[(end + i) & r->mask], item[i], memory_order_release);
    atomic_store_explicit(&r->end, end + words, memory_order_release);
}

/* False: the item was overwritten. */
static bool recent_read_item(const struct im_recent *r, uint64_t at,
                             uint64_t out[IM_RECENT_WORDS_MAX])
{
    out[0] = atomic_load_explicit(&r->words[at & r->mask], memory_order_acquire);
    if (atomic_load_explicit(&r->first, memory_order_relaxed) > at)
        return false;
    for (uint32_t i = 1; i < recent_words_of(out[0]); i++)
        out[i] = atomic_load_explicit(&r->words[(at + i) & r->mask], memory_order_acquire);
    return atomic_load_explicit(&r->first, memory_order_relaxed) <= at;
}

uint64_t im_recent_each(const struct im_recent *r,
                        void (*each)(void *arg, const struct im_recent_item *it), void *arg)
{
    uint64_t item[IM_RECENT_WORDS_MAX], since_ms = r->since_ms;
    const uint64_t end = atomic_load_explicit(&r->end, memory_order_acquire);
    uint64_t at = atomic_load_explicit(&r->first, memory_order_acquire);
    bool begun = at == 0; /* nothing was dropped before the first */

    if (!r->words)
        return wk_wall_ms();
    while (at < end) {
        if (!recent_read_item(r, at, item)) {
            at = atomic_load_explicit(&r->first, memory_order_acquire);
            begun = false;
            continue;
        }
        if (!begun)
            since_ms = item[0] >> 16;
        begun = true;
        each(arg, &(struct im_recent_item){ .kind = item[0] & 15,
                                            .wall_ms = item[0] >> 16,
                                            .message_id = (int64_t)item[1],
                                            .more = item + 2,
                                            .n = recent_words_of(item[0]) - 2 });
        at += recent_words_of(item[0]);
    }
    return since_ms;
}

uint32_t im_recent_text(uint64_t *item, uint32_t n, wkim_slice text)
{
    const size_t room = (IM_RECENT_WORDS_MAX - n) * sizeof(*item);
    const size_t bytes = text.n < room ? text.n : room;
    const uint32_t words = (uint32_t)((bytes + sizeof(*item) - 1) / sizeof(*item));

    if (words) {
        item[n + words - 1] = 0;
        memcpy(item + n, text.p, bytes);
    }
    return n + words;
}

/* id, hash, seq, row, sender with length and type, text */
void im_recent_sent_put(struct im_recent *r, const struct im_recent_sent *s)
{
    uint64_t item[IM_RECENT_WORDS_MAX];

    if (!r->words)
        return;
    item[1] = (uint64_t)s->message_id;
    item[2] = s->no_hash;
    item[3] = s->seq;
    item[4] = s->row;
    item[5] = (uint64_t)s->sender << 32 | (uint64_t)s->id.n << 8 | s->channel_type;
    const uint32_t n = im_recent_text(item, 6, s->id);
    item[0] = im_recent_head(IM_RECENT_SENT, n, s->wall_ms);
    im_recent_put(r, item, n);
}

void im_recent_sent_read(struct im_recent_sent *out, const struct im_recent_item *it)
{
    *out = (struct im_recent_sent){ .message_id = it->message_id,
                                    .wall_ms = it->wall_ms,
                                    .no_hash = it->more[0],
                                    .seq = it->more[1],
                                    .row = it->more[2],
                                    .sender = (uint32_t)(it->more[3] >> 32),
                                    .channel_type = (uint8_t)it->more[3],
                                    .id = wk_slice(it->more + 4, (uint32_t)it->more[3] >> 8) };
}
