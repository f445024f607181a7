/* A reader copies a block out of the cache, adds what it sees, and merges it back.  Every bit is a
 * lasting fact, because no message is inserted among older ones and none changes its time limit.
 *
 * Only "these are all the holes" and "this message is not quiet" can become false.  Apply therefore
 * marks a new hole or a recall in the block if that is cached, and a reader makes such a claim only
 * if the entry was there before it read, and no such change was then on its way to the store. */
#include "im/channel/gaps.h"
#include "im/channel/cache.h"
#include "im/channel/expiring.h"
#include "im/channel/revision.h"
#include "im/skipped.h"

#define WORDS 32
#define BLOCK (WORDS * 64)
#define BLOCKS_MAX 4096 /* of one call: imported sequence numbers can be far apart */
#define SEEK_ROWS 16    /* cost as much as a seek */
#define FEW_ROWS 32     /* are not worth an entry */
#define VISIBLE_MAX 10000
#define VISIBLE_BYTES_MAX (32U << 20)

/* A bit for each of 64 sequence numbers. */
struct word {
    uint64_t deleted, expired;
    uint64_t quiet;   /* im_is_quiet: scans show these, and counts leave them out */
    uint64_t checked; /* these are expired, missing, or visible before until_ms */
    uint64_t until_ms;
};

struct block {
    uint64_t expired_ms; /* the latest expiry of those that are marked as expired */
    bool all_holes;
    struct word words[WORDS];
};

struct walk {
    const struct im_gaps *g;
    uint64_t from, to;
    uint64_t expiring_ms; /* im_expiring_from */
    bool descending, expiring, few;
    wk_message_each each;
    void *arg;
    /* The block under way: */
    uint64_t base;
    uint64_t serial; /* of its entry; 0: it has none */
    bool settled;    /* when it was opened, the store showed every recall */
    struct block block;
    uint64_t wanted[WORDS];
};

/* ---- blocks ---------------------------------------------------------------------------------- */

static uint64_t gaps_bit(uint64_t seq)
{
    return UINT64_C(1) << (seq % 64);
}

static struct word *gaps_word(struct block *b, uint64_t seq)
{
    return &b->words[seq / 64 % WORDS];
}

static wkim_slice gaps_name(struct wk_key *k, const struct im_slot *is,
                            const struct wk_channel_key *key, uint64_t seq)
{
    (void)im_cache_name(k, is, key);
    wk_key_u64(k, seq / BLOCK);
    return wk_key_slice(k);
}

static void gaps_note(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq,
                      struct word bits)
{
    struct wk_key k;

    if (is->original)
        return;
    atomic_store(&is->new_holes, true);
    struct im_cached *e = im_cache_enter(is->im->gaps, gaps_name(&k, is, key, seq), 0);
    if (e) {
        struct word *word = gaps_word((struct block *)e->value, seq);

        word->deleted |= bits.deleted;
        word->quiet |= bits.quiet;
    }
    im_cache_leave(is->im->gaps, e);
}

void im_gaps_note_hole(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq)
{
    gaps_note(is, key, seq, (struct word){ .deleted = gaps_bit(seq) });
}

void im_gaps_note_recall(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq)
{
    if (is->im->opt.quiet_uncounted)
        gaps_note(is, key, seq, (struct word){ .quiet = gaps_bit(seq) });
}

/* Forgets what does not hold at this time.  A clock that is set back brings messages back. */
static void gaps_refresh(struct block *b, uint64_t now_ms)
{
    const bool set_back = now_ms < b->expired_ms;

    for (struct word *w = b->words; w < b->words + WORDS; w++) {
        if (set_back || w->until_ms <= now_ms)
            *w = (struct word){ w->deleted, set_back ? 0 : w->expired, w->quiet, 0, UINT64_MAX };
    }
    if (set_back)
        b->expired_ms = 0;
}

static bool gaps_has_holes(const struct walk *w)
{
    return w->g->bounds.holed_to >= w->base && w->g->bounds.holed_to >= w->from;
}

static void gaps_open(struct walk *w, uint64_t seq)
{
    struct im_cache *cache = w->g->is->im->gaps;
    struct wk_key k;

    w->base = seq - seq % (uint64_t)BLOCK;
    w->serial = 0;
    w->block = (struct block){ 0 };
    if (w->expiring)
        gaps_refresh(&w->block, w->g->now_ms);
    if (w->few || !(w->expiring || gaps_has_holes(w)))
        return;
    struct im_cached *e =
        im_cache_enter(cache, gaps_name(&k, w->g->is, &w->g->key, seq), sizeof(w->block));
    if (e && w->expiring)
        gaps_refresh((struct block *)e->value, w->g->now_ms);
    if (e) {
        w->block = *(struct block *)e->value;
        w->serial = e->serial;
    }
    im_cache_leave(cache, e);
    w->settled = !atomic_load(&w->g->is->new_holes);
}

/* Also takes the holes that have come meanwhile: their messages were missed by the scan. */
static void gaps_close(struct walk *w)
{
    struct im_cache *cache = w->g->is->im->gaps;
    struct wk_key k;

    if (!w->serial)
        return;
    struct im_cached *e = im_cache_enter(cache, gaps_name(&k, w->g->is, &w->g->key, w->base), 0);
    struct block *b = e && e->serial == w->serial ? (struct block *)e->value : NULL;
    for (int i = 0; b && i < WORDS; i++) {
        struct word *theirs = &b->words[i], *ours = &w->block.words[i];

        ours->deleted = theirs->deleted |= ours->deleted;
        theirs->expired |= ours->expired;
        theirs->quiet |= ours->quiet;
        if (w->settled)
            theirs->checked |= ours->checked;
        if (ours->until_ms < theirs->until_ms)
            theirs->until_ms = ours->until_ms;
    }
    if (b) {
        b->all_holes |= w->block.all_holes;
        if (w->block.expired_ms > b->expired_ms)
            b->expired_ms = w->block.expired_ms;
    }
    im_cache_leave(cache, e);
}

/* The bits of word i that are within from..to. */
static uint64_t gaps_range(const struct walk *w, int i)
{
    const uint64_t low = w->base + (uint64_t)i * 64, high = low + 63;

    if (w->from > high || w->to < low)
        return 0;
    return (w->from > low ? UINT64_MAX << (w->from - low) : UINT64_MAX) &
           (w->to < high ? UINT64_MAX >> (high - w->to) : UINT64_MAX);
}

/* ---- holes ----------------------------------------------------------------------------------- */

struct holes {
    uint64_t to, n, n_max;
    struct block *block; /* may be NULL */
};

static int gaps_take_hole(void *arg, wkim_slice key, wkim_slice value)
{
    struct holes *h = arg;
    struct wk_cursor c = wk_cursor(wk_slice(key.p + key.n - 8, 8));
    const uint64_t seq = wk_cursor_u64(&c);
    (void)value;

    if (seq > h->to)
        return 1;
    if (h->block)
        gaps_word(h->block, seq)->deleted |= gaps_bit(seq);
    return ++h->n == h->n_max;
}

static int gaps_read_holes(const struct im_gaps *g, uint64_t from, struct holes *h)
{
    struct wk_key prefix, start;

    if (from > g->bounds.holed_to || from > h->to)
        return WKIM_OK;
    const int rc = wk_row_scan(wk_slot_store(g->is->slot), wk_slot_id(g->is->slot), IM_TABLE_HOLE,
                               im_key_with_name(&prefix, &g->key, WK_LIT("")),
                               im_key_with_number(&start, &g->key, from), gaps_take_hole, h);
    return rc < 0 ? rc : WKIM_OK;
}

static int gaps_load_holes(struct walk *w)
{
    struct holes h = { .to = w->base + (BLOCK - 1), .block = &w->block };

    if (w->block.all_holes || !gaps_has_holes(w))
        return WKIM_OK;
    if (w->few && w->to < h.to)
        h.to = w->to;
    const bool settled = !atomic_load(&w->g->is->new_holes);
    const int rc = gaps_read_holes(w->g, w->few && w->from > w->base ? w->from : w->base, &h);
    w->block.all_holes = settled && rc == WKIM_OK;
    return rc;
}

/* ---- messages -------------------------------------------------------------------------------- */

int im_gaps_read(const struct im_gaps *g, uint64_t seq, struct wk_buf *row)
{
    wk_buf_clear(row);
    if (seq < g->bounds.first)
        return WKIM_OK;
    const int rc =
        wk_message_get(wk_slot_store(g->is->slot), wk_slot_id(g->is->slot), &g->key, seq, row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_gaps_decode(const struct im_gaps *g, wkim_slice record, struct wk_record *out)
{
    const int rc = record.n ? wk_record_decode(out, record) : WKIM_ENOTFOUND;

    return rc == WKIM_OK && im_hidden(g->is->im, out, g->now_ms) ? WKIM_ENOTFOUND : rc;
}

static int gaps_take_message(void *arg, uint64_t seq, wkim_slice record)
{
    struct walk *w = arg;
    struct word *word = gaps_word(&w->block, seq);
    struct wk_record r;

    if (!w->expiring || word->checked & gaps_bit(seq))
        return w->each(w->arg, seq, record);
    word->checked |= gaps_bit(seq);
    const bool valid = wk_record_decode(&r, record) == WKIM_OK;
    if (valid && im_is_quiet(w->g->is->im, &r))
        word->quiet |= gaps_bit(seq);
    if (valid && im_hidden(w->g->is->im, &r, UINT64_MAX)) {
        const uint64_t ms = im_expires_ms(w->g->is->im->opt.clock, &r);

        if (ms > w->g->now_ms) {
            word->until_ms = ms < word->until_ms ? ms : word->until_ms;
        } else {
            word->expired |= gaps_bit(seq);
            w->block.expired_ms = ms > w->block.expired_ms ? ms : w->block.expired_ms;
        }
    }
    return w->each(w->arg, seq, record);
}

static int gaps_read_between(struct walk *w, int a, int b, bool descending)
{
    return wk_message_scan(wk_slot_store(w->g->is->slot), wk_slot_id(w->g->is->slot), &w->g->key,
                           w->base + (uint64_t)(a < b ? a : b), w->base + (uint64_t)(a < b ? b : a),
                           descending, gaps_take_message, w);
}

/* Reads the wanted messages of the block, with one scan for those that are close together. */
static int gaps_read_wanted(struct walk *w, bool descending)
{
    const int step = descending ? -1 : 1;
    int first = -1, last = -1, rc = WKIM_OK;

    for (int i = descending ? BLOCK - 1 : 0; rc == WKIM_OK && i >= 0 && i < BLOCK; i += step) {
        if (!w->wanted[i / 64])
            i += 63 * step;
        if (!(w->wanted[i / 64] & gaps_bit((uint64_t)i)))
            continue;
        if (first >= 0 && (i - last) * step > SEEK_ROWS) {
            rc = gaps_read_between(w, first, last, descending);
            first = -1;
        }
        first = first < 0 ? i : first;
        last = i;
    }
    return rc == WKIM_OK && first >= 0 ? gaps_read_between(w, first, last, descending) : rc;
}

/* ---- walks ----------------------------------------------------------------------------------- */

static void gaps_begin(struct walk *w, const struct im_gaps *g, uint64_t from, uint64_t to)
{
    w->g = g;
    w->from = from > g->bounds.first ? from : g->bounds.first;
    w->to = to < g->bounds.last ? to : g->bounds.last;
    w->few = w->from > w->to || w->to - w->from < FEW_ROWS;
    w->expiring_ms = g->now_ms && w->from <= w->to ? im_expiring_from(g->is, &g->key) : UINT64_MAX;
    w->expiring = w->expiring_ms <= g->now_ms;
}

/* Takes the block under way off the range. */
static void gaps_advance(struct walk *w)
{
    if (w->descending)
        w->to = w->base ? w->base - 1 : 0;
    else
        w->from = w->base + (uint64_t)BLOCK;
}

static bool gaps_ahead(const struct walk *w)
{
    return w->from <= w->to && (w->expiring || w->g->bounds.holed_to >= w->from);
}

bool im_gaps_possible(const struct im_gaps *g)
{
    return g->bounds.holed_to >= g->bounds.first || im_expiring_from(g->is, &g->key) <= g->now_ms;
}

static int gaps_scan(const struct im_gaps *g, uint64_t from, uint64_t to, bool descending,
                     wk_message_each each, void *arg)
{
    struct walk w = { .descending = descending, .each = each, .arg = arg };
    int rc = WKIM_OK;

    gaps_begin(&w, g, from, to);
    for (int n = 0; rc == WKIM_OK && !w.few && n < BLOCKS_MAX && gaps_ahead(&w); n++) {
        gaps_open(&w, descending ? w.to : w.from);
        rc = gaps_load_holes(&w);
        for (int i = 0; i < WORDS; i++) {
            const struct word *word = &w.block.words[i];

            w.wanted[i] = gaps_range(&w, i) & ~word->deleted & ~(w.expiring ? word->expired : 0);
        }
        if (rc == WKIM_OK)
            rc = gaps_read_wanted(&w, descending);
        gaps_close(&w);
        gaps_advance(&w);
    }
    if (rc != WKIM_OK)
        return rc;
    return wk_message_scan(wk_slot_store(g->is->slot), wk_slot_id(g->is->slot), &g->key, w.from,
                           w.to, descending, each, arg);
}

struct tally {
    struct walk walk;
    struct im_gap_count *count;
    uint64_t visible, visible_bytes;
};

static int gaps_tally_message(void *arg, uint64_t seq, wkim_slice record)
{
    struct tally *t = arg;

    t->count->scanned++;
    if (!(gaps_word(&t->walk.block, seq)->expired & gaps_bit(seq)))
        t->visible_bytes += record.n;
    return t->visible_bytes > VISIBLE_BYTES_MAX;
}

/* The store steps forward much faster.  The order matters only if the bytes run out in this block,
 * because those of the newest messages count first. */
static int gaps_tally_wanted(struct tally *t)
{
    const uint64_t bytes = t->visible_bytes, scanned = t->count->scanned;
    const int rc = gaps_read_wanted(&t->walk, false);

    if (rc <= 0)
        return rc;
    t->visible_bytes = bytes;
    t->count->scanned = scanned;
    return gaps_read_wanted(&t->walk, true);
}

/* Messages before holes: one that is deleted in between is then still counted. */
static int gaps_tally_block(struct tally *t)
{
    struct walk *w = &t->walk;

    gaps_open(w, w->to);
    for (int i = 0; i < WORDS; i++) {
        const struct word *word = &w->block.words[i];

        w->wanted[i] =
            gaps_range(w, i) & ~(word->deleted | word->expired | word->quiet | word->checked);
    }
    const int read = w->expiring ? gaps_tally_wanted(t) : WKIM_OK;
    for (int i = 0; w->expiring && read == WKIM_OK && i < WORDS; i++)
        w->block.words[i].checked |= w->wanted[i];
    const int rc = read < 0 ? read : gaps_load_holes(w);
    gaps_close(w);
    for (int i = 0; i < WORDS; i++) {
        const struct word *word = &w->block.words[i];
        const uint64_t gone = word->deleted | (w->expiring ? word->expired | word->quiet : 0);
        const uint64_t range = gaps_range(w, i);

        t->count->gaps += (uint64_t)__builtin_popcountll(range & gone);
        t->visible += (uint64_t)__builtin_popcountll(range & ~gone);
        if (w->expiring && range & ~gone && word->until_ms < t->count->until_ms)
            t->count->until_ms = word->until_ms;
    }
    if (read > 0) /* the next count gets further */
        t->count->until_ms = 0;
    w->expiring = w->expiring && read == WKIM_OK && t->visible <= VISIBLE_MAX;
    gaps_advance(w);
    return rc;
}

static int gaps_count(const struct im_gaps *g, uint64_t after, bool may_be_quiet,
                      struct im_gap_count *out)
{
    struct tally t = { .walk = { .descending = true, .each = gaps_tally_message, .arg = &t },
                       .count = out };
    struct walk *w = &t.walk;
    int rc = WKIM_OK, blocks = 0;

    gaps_begin(w, g, after < g->bounds.last ? after + 1 : UINT64_MAX, UINT64_MAX);
    w->expiring |= may_be_quiet; /* only a message says whether it is quiet */
    *out = (struct im_gap_count){ .until_ms = w->expiring ? UINT64_MAX : w->expiring_ms };
    while (rc == WKIM_OK && w->expiring && w->from <= w->to && blocks++ < BLOCKS_MAX)
        rc = gaps_tally_block(&t);
    /* Below that only holes count, and a few of them are cheaper to read than their blocks. */
    w->expiring = false;
    w->to = w->to < g->bounds.holed_to ? w->to : g->bounds.holed_to;
    struct holes h = { .to = w->to, .n_max = FEW_ROWS + 1 };
    if (rc == WKIM_OK)
        rc = gaps_read_holes(g, w->from, &h);
    if (h.n > FEW_ROWS) {
        while (rc == WKIM_OK && w->from <= w->to && blocks++ < BLOCKS_MAX)
            rc = gaps_tally_block(&t);
        h = (struct holes){ .to = w->to };
        if (rc == WKIM_OK)
            rc = gaps_read_holes(g, w->from, &h);
    }
    out->gaps += h.n;
    return rc;
}

/* ---- numbers that a restore has skipped ------------------------------------------------------ */

/* Narrows *g to what lies between the ranges i - 1 and i.  False: that is nothing. */
static bool gaps_between(struct im_gaps *g, const struct im_skips *s, uint32_t i)
{
    if (i > 0 && g->bounds.first <= s->ranges[i - 1].last)
        g->bounds.first = s->ranges[i - 1].last + 1;
    if (i < s->n && g->bounds.last >= s->ranges[i].first)
        g->bounds.last = s->ranges[i].first - 1;
    return g->bounds.first <= g->bounds.last;
}

int im_gaps_scan(const struct im_gaps *g, uint64_t from, uint64_t to, bool descending,
                 wk_message_each each, void *arg)
{
    struct im_skips skips;
    int rc = im_skips_get(g->is->slot, &g->key, &skips);

    for (uint32_t i = 0; rc == WKIM_OK && i <= skips.n; i++) {
        struct im_gaps part = *g;

        if (gaps_between(&part, &skips, descending ? skips.n - i : i))
            rc = gaps_scan(&part, from, to, descending, each, arg);
    }
    return rc;
}

int im_gaps_count(const struct im_gaps *g, uint64_t after, struct im_red_dots *red_dots,
                  struct im_gap_count *out)
{
    const uint64_t seen = after < g->bounds.first ? g->bounds.first - 1 : after;
    const bool may_be_quiet = g->is->im->opt.quiet_uncounted && seen < g->bounds.last &&
                              (seen < red_dots->after || g->bounds.last > red_dots->last);
    struct im_skips skips;
    int rc = im_skips_get(g->is->slot, &g->key, &skips);

    *out = (struct im_gap_count){ .gaps = seen < g->bounds.last ? g->bounds.last - seen : 0,
                                  .until_ms = UINT64_MAX };
    for (uint32_t i = 0; rc == WKIM_OK && seen < g->bounds.last && i <= skips.n; i++) {
        struct im_gaps part = *g;
        struct im_gap_count count;

        part.bounds.first = seen + 1;
        if (!gaps_between(&part, &skips, i))
            continue;
        rc = gaps_count(&part, seen, may_be_quiet, &count);
        out->gaps -= part.bounds.last - part.bounds.first + 1 - count.gaps;
        out->scanned += count.scanned;
        out->until_ms = count.until_ms < out->until_ms ? count.until_ms : out->until_ms;
    }
    if (rc == WKIM_OK && may_be_quiet && !out->gaps && out->scanned == g->bounds.last - seen)
        im_red_dots_add(red_dots, seen, g->bounds.last);
    return rc;
}
