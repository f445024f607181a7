/* The window in which apply recognizes a repeated send is a range of sequence numbers, so a skip
 * empties it.  But clients repeat their sends just then, after the outage that has led to it.
 *
 * Every replica must decide alike in apply, also one of another release, so that window stays as
 * it is.  The leader looks here instead, before it proposes a send.  That is enough, because all
 * messages from before a skip have been applied, and no entry of the log can add to them.
 *
 * The set has the window as it was at the skip, and ends when a new window has filled. */
#include "im/channel/before_skip.h"

#include <stdlib.h>

#include "im/channel/msgno.h"
#include "im/channel/revision.h"
#include "store/key.h"

#define FIRST_CAP 4

struct entry {
    uint64_t seq;
    uint32_t fingerprint;
};

struct im_before_skip {
    uint64_t until_seq;
    size_t n, cap;
    struct entry entries[]; /* They are sorted by fingerprint, and then the newest first. */
};

static size_t before_skip_size(size_t cap)
{
    return sizeof(struct im_before_skip) + cap * sizeof(struct entry);
}

size_t im_before_skip_bytes(const struct im_before_skip *set)
{
    return set ? before_skip_size(set->cap) : 0;
}

static int before_skip_append(struct im_msgnos *m, uint32_t fingerprint, uint64_t seq)
{
    struct im_before_skip *s = m->before_skip;

    if (!fingerprint)
        return WKIM_OK;
    if (!s || s->n == s->cap) {
        const size_t n = s ? s->n : 0, cap = n + n / 2 + FIRST_CAP;
        const size_t old_bytes = im_before_skip_bytes(s);

        s = wk_realloc(s, before_skip_size(cap));
        if (!s)
            return WKIM_ENOMEM;
        *s = (struct im_before_skip){ .n = n, .cap = cap };
        m->before_skip = s;
        m->is->msgno_bytes += im_before_skip_bytes(s) - old_bytes;
    }
    s->entries[s->n++] = (struct entry){ seq, fingerprint };
    return WKIM_OK;
}

int im_before_skip_add(struct im_msgnos *m, const struct im_msgnos *window, uint64_t last)
{
    int rc = WKIM_OK;

    for (uint32_t i = 0; rc == WKIM_OK && i < window->n && window->first_seq + i <= last; i++)
        rc = before_skip_append(m, window->fp[i], window->first_seq + i);
    return rc;
}

struct scan {
    struct im_msgnos *m;
    uint64_t last;
};

static int before_skip_take_tombstone(void *arg, wkim_slice key, wkim_slice value)
{
    const struct scan *s = arg;
    struct im_tombstone t;
    (void)key;

    return im_tombstone_decode(&t, value) == WKIM_OK && t.seq <= s->last
               ? before_skip_append(s->m, t.fingerprint, t.seq)
               : WKIM_OK;
}

int im_before_skip_add_tombstones(struct im_channel *ch, uint64_t last)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_slot *slot = ch->msgnos.is->slot;
    struct wk_key k;

    return wk_row_scan(wk_slot_store(slot), wk_slot_id(slot), IM_TABLE_TOMBSTONE,
                       im_key_with_name(&k, &key, WK_LIT("")), WK_LIT(""),
                       before_skip_take_tombstone, &(struct scan){ &ch->msgnos, last });
}

static int before_skip_order(const void *x, const void *y)
{
    const struct entry *a = x, *b = y;

    if (a->fingerprint != b->fingerprint)
        return a->fingerprint < b->fingerprint ? -1 : 1;
    return (a->seq < b->seq) - (a->seq > b->seq);
}

void im_before_skip_seal(struct im_msgnos *m, const struct im_skips *skips, struct im_skip skip)
{
    const uint64_t too_old = im_skips_back(skips, skip.first - 1, IM_MSGNO_WINDOW);
    struct im_before_skip *set = m->before_skip;
    size_t kept = 0;

    if (!set)
        return;
    qsort(set->entries, set->n, sizeof(struct entry), before_skip_order);
    for (const struct entry *e = set->entries; e < set->entries + set->n; e++) {
        const bool is_repeated = kept && before_skip_order(e, &set->entries[kept - 1]) == 0;

        if (e->seq > too_old && !is_repeated)
            set->entries[kept++] = *e;
    }
    set->n = kept;
    set->until_seq = skip.last + IM_MSGNO_WINDOW;
}

int im_before_skip_keep(struct im_channel *ch, struct im_skip skip)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct im_skips skips;
    int rc = im_skips_get(ch->msgnos.is->slot, &key, &skips);

    if (rc != WKIM_OK)
        return rc;
    rc = im_before_skip_add(&ch->msgnos, &ch->msgnos, skip.first - 1);
    im_before_skip_seal(&ch->msgnos, &skips, skip);
    return rc;
}

int im_before_skip_find(struct im_channel *ch, uint32_t fingerprint,
                        int (*each)(void *arg, uint64_t seq), void *arg)
{
    struct im_msgnos *m = &ch->msgnos;

    if (m->before_skip && ch->last_seq >= m->before_skip->until_seq) {
        m->is->msgno_bytes -= im_before_skip_bytes(m->before_skip);
        wk_free(m->before_skip);
        m->before_skip = nullptr;
    }
    const struct im_before_skip *set = m->before_skip;
    const size_t n = set ? set->n : 0;
    size_t first = 0;
    int rc = 0;

    for (size_t end = n; first < end;) {
        const size_t middle = first + (end - first) / 2;

        if (set->entries[middle].fingerprint < fingerprint)
            first = middle + 1;
        else
            end = middle;
    }
    for (size_t i = first; !rc && i < n && i < first + IM_MSGNO_TRIES; i++) {
        if (set->entries[i].fingerprint != fingerprint)
            break;
        rc = each(arg, set->entries[i].seq);
    }
    return rc;
}
