#include "im/channel/index_scan.h"
#include <sys/param.h>
#include "im/channel/cache.h"
#include "im/channel/revision.h"
#include "store/row_range.h"

#define RUN_ROWS 16 /* cost as much as a seek, so a shorter run is not looked up or kept */

/* Every entry from first to last has expired by expired_ms.  The list of a cache entry holds runs
 * in ascending order, and they do not overlap. */
struct run {
    uint64_t first, last, expired_ms;
};

struct walk {
    const struct im_seq_scan *scan;
    struct run run; /* the one under way */
    uint64_t rows;  /* that were read of it; 0: there is none */
    bool seeks;     /* the scan has stopped in order to go on behind it */
};

static void index_run_join(struct run *run, struct run other)
{
    run->first = MIN(run->first, other.first);
    run->last = MAX(run->last, other.last);
    run->expired_ms = MAX(run->expired_ms, other.expired_ms);
}

/* ---- the cache ------------------------------------------------------------------------------- */

/* These names are longer than those of gaps.c. */
static struct im_cached *index_runs_enter(const struct im_seq_scan *s, bool adds)
{
    struct wk_key k;

    (void)im_cache_name(&k, s->is, s->channel);
    wk_key_u8(&k, (uint8_t)s->index->entries);
    wk_key_tail(&k, s->name);
    return im_cache_enter(s->is->im->gaps, wk_key_slice(&k), adds);
}

static struct run *index_runs_of(const struct im_cached *e, size_t *n)
{
    *n = e ? e->list.n / sizeof(struct run) : 0;
    return e ? (struct run *)(void *)e->list.p : NULL;
}

/* The position of the first run that does not end before seq. */
static size_t index_runs_search(const struct run *runs, size_t n, uint64_t seq)
{
    size_t low = 0;

    while (low < n) {
        const size_t middle = low + (n - low) / 2;

        if (runs[middle].last < seq)
            low = middle + 1;
        else
            n = middle;
    }
    return low;
}

/* Joins the cached run that has seq to the one under way.  A clock that is set back brings messages
 * back, so a run counts only from its time on. */
static bool index_runs_recall(struct walk *w, uint64_t seq)
{
    struct im_cached *e = index_runs_enter(w->scan, false);
    size_t n;
    const struct run *runs = index_runs_of(e, &n);
    const size_t at = index_runs_search(runs, n, seq);
    const bool known = at < n && runs[at].first <= seq && runs[at].expired_ms <= w->scan->now_ms;

    if (known)
        index_run_join(&w->run, runs[at]);
    im_cache_leave(w->scan->is->im->gaps, e);
    return known;
}

/* The run takes the place of those that it overlaps. */
static void index_runs_remember(const struct im_seq_scan *s, struct run run)
{
    struct im_cached *e = index_runs_enter(s, true);

    if (e && wk_buf_reserve(&e->list, sizeof(run)) == WKIM_OK) {
        size_t n;
        struct run *runs = index_runs_of(e, &n);
        const size_t at = index_runs_search(runs, n, run.first);
        size_t end = at;

        while (end < n && runs[end].first <= run.last)
            index_run_join(&run, runs[end++]);
        WK_ASSERT(at == 0 || runs[at - 1].last < run.first);
        memmove(runs + at + 1, runs + end, (n - end) * sizeof(run));
        runs[at] = run;
        e->list.n = (at + 1 + n - end) * sizeof(run);
    }
    im_cache_leave(s->is->im->gaps, e);
}

/* ---- the scan -------------------------------------------------------------------------------- */

static void scan_end_run(struct walk *w)
{
    if (w->rows >= RUN_ROWS)
        index_runs_remember(w->scan, w->run);
    w->rows = 0;
}

static int scan_take(void *arg, wkim_slice key, wkim_slice value)
{
    struct walk *w = arg;
    struct wk_cursor k = wk_cursor(wk_slice(key.p + key.n - sizeof(uint64_t), sizeof(uint64_t)));
    const uint64_t seq = wk_cursor_u64(&k);
    struct run row = { seq, seq, UINT64_MAX };
    const int rc = w->scan->expiry(w->scan->is->im, value, &row.expired_ms);

    if (rc != WKIM_OK)
        return rc;
    if (row.expired_ms > w->scan->now_ms) {
        scan_end_run(w);
        return w->scan->each(w->scan->arg, seq, value);
    }
    if (!w->rows++)
        w->run = row;
    index_run_join(&w->run, row);
    w->seeks = w->rows % RUN_ROWS == 0 && index_runs_recall(w, seq);
    return w->seeks;
}

static wkim_slice scan_key(struct wk_key *k, const struct im_seq_scan *s, uint64_t seq)
{
    k->n = 0;
    k->rc = WKIM_OK;
    if (s->index->after_channel)
        (void)im_key_with_name(k, s->channel, WK_LIT(""));
    wk_key_tail(k, s->name);
    wk_key_u64(k, seq);
    return wk_key_slice(k);
}

int im_seq_scan(const struct im_seq_scan *s)
{
    struct walk w = { .scan = s };
    uint64_t from = s->from, to = s->to;
    int rc = WKIM_OK;

    WK_ASSERT(s->name.n + sizeof(uint64_t) == s->index->key_bytes);
    while (from <= to) {
        struct wk_key first, last;
        const struct wk_row_range range = { scan_key(&first, s, from), scan_key(&last, s, to),
                                            s->descending };

        w.seeks = false;
        rc = wk_row_scan_range(wk_slot_store(s->is->slot), wk_slot_id(s->is->slot),
                               (uint8_t)s->index->entries, &range, scan_take, &w);
        const bool run_reaches_end = s->descending ? w.run.first <= from : w.run.last >= to;
        if (rc < 0 || !w.seeks || run_reaches_end)
            break;
        if (s->descending)
            to = w.run.first - 1;
        else
            from = w.run.last + 1;
    }
    if (rc < 0)
        return rc;
    scan_end_run(&w);
    return WKIM_OK;
}
