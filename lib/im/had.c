#include "im/had.h"
#include "base/hash.h"
#include "base/mem.h"

#define HAD_MS 30000      /* of a set: a message is remembered for at least as long */
#define CAP_MIN 1024u
#define CAP_MAX 1048576u  /* 8 MiB each */
#define NEWEST_N 16384u

struct im_had_newest {
    uint64_t key, id, at_ms; /* key: of channel and slot */
};

struct im_had_message im_had_message(const struct im_had *h, uint32_t from, uint64_t id,
                                     const struct wk_record *r)
{
    return (struct im_had_message){
        from, id, wk_hash64(r->channel_id.p, r->channel_id.n, h->seed + r->channel_type) };
}

void im_had_free(struct im_had *h)
{
    wk_free(h->young.v);
    wk_free(h->old.v);
    wk_free(h->newest);
    *h = (struct im_had){ 0 };
}

/* Where v is, or would be. */
static uint64_t *had_place(const struct im_had_set *s, uint64_t v)
{
    uint32_t i = (uint32_t)(v >> 8) & (s->cap - 1);

    while (s->v[i] && s->v[i] != v)
        i = (i + 1) & (s->cap - 1);
    return &s->v[i];
}

static bool had_has(const struct im_had_set *s, uint64_t v)
{
    return s->cap && *had_place(s, v) == v;
}

static void had_turn(struct im_had *h, uint64_t now_ms)
{
    wk_free(h->old.v);
    h->old = h->young;
    h->young = (struct im_had_set){ 0 };
    h->since_ms = now_ms;
}

/* A set is at most half full. */
static bool had_grow(struct im_had_set *s)
{
    struct im_had_set more = { .cap = s->cap ? s->cap * 2 : CAP_MIN, .n = s->n };

    if (s->n < s->cap / 2)
        return true;
    more.v = s->cap < CAP_MAX ? wk_calloc(more.cap, sizeof(*more.v)) : NULL;
    if (!more.v)
        return false;
    for (uint32_t i = 0; i < s->cap; i++) {
        if (s->v[i])
            *had_place(&more, s->v[i]) = s->v[i];
    }
    wk_free(s->v);
    *s = more;
    return true;
}

/* Commands of an entry follow each other: eight of them have their places in one cache line. */
static uint64_t had_fingerprint(uint32_t from, uint64_t id, uint32_t slot)
{
    const uint64_t key[] = { id >> 3, (uint64_t)from << 32 | slot };

    return (wk_hash64(key, sizeof(key), 0x686164u) ^ (id & 7) << 8) | 1;
}

/* Whether a later one of its channel came; if not, it is the newest. */
static bool had_later(struct im_had *h, const struct im_had_message *m, uint32_t slot,
                      uint64_t now_ms)
{
    const uint64_t key = m->channel + slot;

    if (!h->newest && !(h->newest = wk_calloc(NEWEST_N, sizeof(*h->newest))))
        return false;
    struct im_had_newest *n = &h->newest[key % NEWEST_N];
    if (n->key == key && n->id > m->id && now_ms < n->at_ms + HAD_MS)
        return true;
    *n = (struct im_had_newest){ key, m->id, now_ms };
    return false;
}

bool im_had(struct im_had *h, const struct im_had_message *m, uint32_t slot, uint64_t now_ms)
{
    const uint64_t v = had_fingerprint(m->from, m->id, slot);

    if (now_ms >= h->since_ms + HAD_MS)
        had_turn(h, now_ms);
    if (had_has(&h->young, v) || had_has(&h->old, v) || had_later(h, m, slot, now_ms))
        return true;
    if (!had_grow(&h->young)) {
        had_turn(h, now_ms);
        if (!had_grow(&h->young))
            return false;
    }
    *had_place(&h->young, v) = v;
    h->young.n++;
    return false;
}
