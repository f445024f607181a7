/* The writing thread.  Submitters push on a lock-free stack; the thread takes the whole stack,
 * turns it round, appends, syncs once, reports.  It is woken only when it sleeps. */
#include "wal/writer.h"
#include "base/clock.h"
#include "base/thread.h"
#include "wal/internal.h"

#define BATCHES_AT_ONCE 1024
#define STUCK_US 2000000
#define RECENT_US 20000000
#define PAUSE_MIN_MS 10
#define PAUSE_MAX_MS 1000

struct wk_wal_writer {
    struct wk_wal *log;
    struct wk_wal_writer_options opt;
    _Atomic(struct wk_wal_submit *) head; /* newest first */
    _Atomic uint64_t busy_us; /* when the running round began; 0: idle */
    _Atomic uint64_t took_us, ended_us; /* the quicker of the last two rounds, and their end */
    uint64_t last_took_us;
    struct wk_wal_syncs syncs; /* under mu */
    _Atomic uint64_t failures;
    uint64_t driven_us;
    struct wk_wal_submit probe;
    struct wk_wal_submit *held, **held_end; /* taken and not reported yet, in order */
    unsigned pause_ms;                      /* between two attempts; 0: all is well */
    uint64_t retry_ms;                      /* not before; 0 without a pause */
    atomic_bool asleep, marks, probes, stop;
    atomic_int fault; /* nothing can be written at present, and why */
    pthread_mutex_t mu; /* for going to sleep and waking */
    pthread_cond_t wake;
    pthread_t thread;
    struct wk_wal_counters count;
    struct wk_wal_batch batches[BATCHES_AT_ONCE];
};

/* The sleeper sets `asleep`, then looks for work; the caller made work, then looks at `asleep`:
 * with sequentially consistent order one of them sees the other. */
void wk_wal_writer_wake(struct wk_wal_writer *w)
{
    if (!atomic_load(&w->asleep))
        return;
    pthread_mutex_lock(&w->mu); /* by now it waits, or will see the work */
    pthread_mutex_unlock(&w->mu);
    pthread_cond_signal(&w->wake); /* after the unlock, or it would wake only to wait for that */
}

/* More work does not make a failing disk better: a pause ends by time only. */
uint64_t wk_wal_writer_due_ms(const struct wk_wal_writer *w)
{
    if (w->retry_ms)
        return w->retry_ms;
    return atomic_load(&w->head) || atomic_load(&w->marks) || atomic_load(&w->probes) ? 0
                                                                                      : UINT64_MAX;
}

static void writer_sleep(struct wk_wal_writer *w)
{
    uint64_t due = wk_wal_writer_due_ms(w);

    if (due == 0)
        return;
    pthread_mutex_lock(&w->mu);
    atomic_store(&w->asleep, true);
    while (!atomic_load(&w->stop) && (due = wk_wal_writer_due_ms(w)) != 0) {
        if (due == UINT64_MAX)
            pthread_cond_wait(&w->wake, &w->mu);
        else if (!wk_cond_wait_until(&w->wake, &w->mu, due))
            break;
    }
    atomic_store(&w->asleep, false);
    pthread_mutex_unlock(&w->mu);
}

/* The stack, turned round, joins what is held. */
static void writer_take_all(struct wk_wal_writer *w)
{
    struct wk_wal_submit *s = atomic_exchange(&w->head, NULL), *first = NULL, *last = s;

    while (s) {
        struct wk_wal_submit *next = s->next;
        s->next = first;
        first = s;
        s = next;
    }
    if (!first)
        return;
    *w->held_end = first;
    w->held_end = &last->next;
}

static void writer_probed(struct wk_wal_submit *s)
{
    (void)s;
}

/* Repeats the hard state of some group.  No submission is held, so it is the newest. */
static void writer_hold_probe(struct wk_wal_writer *w)
{
    for (size_t i = 0; i < w->log->n_groups && !w->held; i++) {
        const struct wk_wal_group *g = w->log->groups[i];
        if (!g->known || g->code || !g->hard_term)
            continue;
        w->probe = (struct wk_wal_submit){ .batch = { .group = g->id,
                                                      .has_hard = true,
                                                      .hard_term = g->hard_term,
                                                      .hard_vote = g->hard_vote,
                                                      .hard_commit = g->hard_commit },
                                           .done = writer_probed };
        w->held = &w->probe;
        w->held_end = &w->probe.next;
    }
}

static void writer_count_sync(struct wk_wal_writer *w, uint64_t begun_us)
{
    const uint64_t us = w->opt.driven ? w->driven_us : wk_now_us() - begun_us;

    pthread_mutex_lock(&w->mu);
    w->syncs.count++;
    w->syncs.us += us;
    pthread_mutex_unlock(&w->mu);
}

/* May the same call succeed later?  Then what follows waits, too: it may build on it. */
static bool writer_passes(const struct wk_wal_writer *w, int rc)
{
    return w->log->failed || rc == WKIM_ENOMEM;
}

static uint64_t writer_position(const struct wk_wal_writer *w)
{
    const struct wk_wal_seg *cur = wk_wal_current(w->log);

    return wk_wal_pos(cur->seq, cur->end);
}

/* A refused batch (a damaged group) must not fail its neighbours: after a failed joint append that
 * wrote nothing each one is tried alone. */
static int writer_append_some(struct wk_wal_writer *w, struct wk_wal_submit *s, size_t n)
{
    int rc = wk_wal_append(w->log, w->batches, n, NULL);

    for (size_t i = 0; i < n; i++, s = s->next) {
        if (rc && n > 1)
            s->rc = wk_wal_append(w->log, &w->batches[i], 1, NULL);
        else
            s->rc = rc;
        if (s->rc && writer_passes(w, s->rc))
            return s->rc;
        s->end = writer_position(w);
    }
    return WKIM_OK;
}

/* Writes what is held, up to the first that has to be tried again; its code. */
static int writer_append_all(struct wk_wal_writer *w)
{
    struct wk_wal_submit *s = w->held;
    int rc = WKIM_OK;

    for (struct wk_wal_submit *i = s; i; i = i->next)
        i->end = UINT64_MAX;
    while (s && rc == WKIM_OK) {
        struct wk_wal_submit *first = s;
        size_t n = 0;
        if (s->reset) {
            s->rc = (s->mend ? wk_wal_mend : wk_wal_reset)(w->log, s->batch.group, s->reset_index,
                                                           s->reset_term, NULL);
            if (s->rc && writer_passes(w, s->rc))
                return s->rc;
            s->end = writer_position(w);
            s = s->next;
            continue;
        }
        for (; s && !s->reset && n < BATCHES_AT_ONCE; s = s->next)
            w->batches[n++] = s->batch;
        rc = writer_append_some(w, first, n);
    }
    return rc;
}

static void writer_count_round(struct wk_wal_writer *w, uint64_t n, uint64_t begun_us,
                               uint64_t written_us)
{
    const uint64_t now = wk_now_us();

    w->took_us = now - begun_us < w->last_took_us ? now - begun_us : w->last_took_us;
    w->last_took_us = now - begun_us;
    w->ended_us = now;
    w->busy_us = 0;
    wk_histogram_add(&w->count.records, WK_BOUNDS_SIZES, n);
    wk_histogram_add(&w->count.round, WK_BOUNDS_SECONDS, now - begun_us);
    if (w->opt.sync)
        wk_histogram_add(&w->count.sync, WK_BOUNDS_SECONDS, now - written_us);
}

/* Those whose place in the log is safe are done; the others stay held, in order. */
static uint64_t writer_report(struct wk_wal_writer *w, uint64_t begun_us)
{
    uint64_t n = 0;

    if (!w->held || w->held->end > w->log->kept)
        return 0;
    if (w->opt.reports_begin)
        w->opt.reports_begin(w->opt.user);
    while (w->held && w->held->end <= w->log->kept) {
        struct wk_wal_submit *s = w->held;
        w->held = s->next; /* done() may give the memory back */
        if (!w->held)
            w->held_end = &w->held;
        s->begun_us = begun_us;
        s->done(s);
        n++;
    }
    if (w->opt.reports_end)
        w->opt.reports_end(w->opt.user);
    return n;
}

/* The code for which something could not be written. */
static int writer_round_run(struct wk_wal_writer *w)
{
    writer_take_all(w);
    int rc = wk_wal_heal(w->log, NULL);

    if (atomic_exchange(&w->probes, false) && rc == WKIM_OK)
        writer_hold_probe(w);
    if (rc || !w->held)
        return rc;
    const uint64_t begun = wk_now_us();
    w->busy_us = begun;
    rc = writer_append_all(w);
    const uint64_t written = wk_now_us();
    if (w->log->failed == WKIM_OK && w->opt.sync) {
        const int synced = wk_wal_sync(w->log, NULL);
        rc = synced ? synced : rc;
    } else if (w->log->failed == WKIM_OK)
        wk_wal_trust(w->log);
    if (rc == WKIM_OK && w->log->failed == WKIM_OK) /* who hears of it may write on at once */
        atomic_store_explicit(&w->fault, WKIM_OK, memory_order_relaxed);
    if (rc == WKIM_OK)
        writer_count_sync(w, begun);
    writer_count_round(w, writer_report(w, begun), begun, written);
    return rc;
}

/* Closing while nothing can be written. */
static void writer_give_up(struct wk_wal_writer *w)
{
    writer_take_all(w);
    for (struct wk_wal_submit *s = w->held; s; s = w->held) {
        w->held = s->next;
        s->rc = WKIM_ESTOPPED;
        s->done(s);
    }
    w->held_end = &w->held;
}

static void writer_marks_run(struct wk_wal_writer *w)
{
    struct wk_wal *l = w->log;

    if (!atomic_exchange(&w->marks, false))
        return;
    for (size_t i = 0; i < l->n_groups; i++) { /* only this thread adds groups */
        struct wk_wal_group *g = l->groups[i];
        pthread_mutex_lock(&l->mu);
        const uint64_t want = g->want;
        g->want = 0;
        pthread_mutex_unlock(&l->mu);
        if (want)
            (void)wk_wal_compact(l, g->id, want);
    }
    wk_wal_scrub_run(l);
    (void)wk_wal_purge(l, NULL); /* a failure is told by l->failed, or the next purge tries again */
}

void wk_wal_writer_run(struct wk_wal_writer *w, uint64_t now_ms)
{
    int rc = writer_round_run(w);

    if (rc == WKIM_OK)
        writer_marks_run(w);
    if (rc == WKIM_OK)
        rc = w->log->failed;
    if (rc == WKIM_OK)
        w->pause_ms = 0;
    else if (w->pause_ms == 0)
        w->pause_ms = PAUSE_MIN_MS;
    else
        w->pause_ms = w->pause_ms * 2 < PAUSE_MAX_MS ? w->pause_ms * 2 : PAUSE_MAX_MS;
    if (rc == WKIM_EIO)
        w->failures++;
    w->retry_ms = rc == WKIM_OK ? 0 : now_ms + w->pause_ms;
    atomic_store_explicit(&w->fault, rc, memory_order_relaxed);
}

static void *writer_main(void *arg)
{
    struct wk_wal_writer *w = arg;

    pthread_setname_np(pthread_self(), "wk-log");
    for (;;) {
        writer_sleep(w);
        if (atomic_load(&w->stop))
            return NULL;
        wk_wal_writer_run(w, wk_now_ms());
    }
}

/* Nobody submits any more: what waits is written, or given up when the disk fails. */
static void writer_finish(struct wk_wal_writer *w)
{
    do {
        wk_wal_writer_run(w, 0);
    } while (w->pause_ms == 0 && atomic_load(&w->head));
    if (w->pause_ms)
        writer_give_up(w);
}

int wk_wal_writer_new(struct wk_wal_writer **out, const struct wk_fs *fs,
                      const struct wk_wal_writer_options *opt, struct wkim_error *err)
{
    struct wk_wal_writer *w = wk_calloc(1, sizeof(*w));

    if (!w)
        return wk_fail(err, WKIM_ENOMEM, "log: no memory");
    w->opt = *opt;
    int rc = wk_wal_open(&w->log, fs, &opt->log, err);
    if (rc) {
        wk_free(w);
        return rc;
    }
    w->held_end = &w->held;
    pthread_mutex_init(&w->mu, NULL);
    wk_cond_init(&w->wake);
    if (!opt->driven && wk_thread_create(&w->thread, NULL, writer_main, w) != 0) {
        wk_wal_close(w->log);
        pthread_mutex_destroy(&w->mu);
        pthread_cond_destroy(&w->wake);
        wk_free(w);
        return wk_fail(err, WKIM_ENOMEM, "log: cannot start the writing thread");
    }
    *out = w;
    return WKIM_OK;
}

void wk_wal_writer_free(struct wk_wal_writer *w)
{
    if (!w)
        return;
    atomic_store(&w->stop, true);
    if (!w->opt.driven) {
        wk_wal_writer_wake(w);
        pthread_join(w->thread, NULL);
    }
    writer_finish(w);
    wk_wal_close(w->log);
    pthread_mutex_destroy(&w->mu);
    pthread_cond_destroy(&w->wake);
    wk_free(w);
}

int wk_wal_writer_fault(const struct wk_wal_writer *w)
{
    return atomic_load_explicit(&w->fault, memory_order_relaxed);
}

static void writer_push(struct wk_wal_writer *w, struct wk_wal_submit *s)
{
    struct wk_wal_submit *head = atomic_load_explicit(&w->head, memory_order_relaxed);

    s->rc = WKIM_OK;
    do {
        s->next = head;
    } while (!atomic_compare_exchange_weak(&w->head, &head, s));
}

void wk_wal_writer_queue(struct wk_wal_writer *w, struct wk_wal_submit *s)
{
    s->reset = false;
    writer_push(w, s);
}

void wk_wal_writer_submit(struct wk_wal_writer *w, struct wk_wal_submit *s)
{
    wk_wal_writer_queue(w, s);
    wk_wal_writer_wake(w);
}

void wk_wal_writer_reset(struct wk_wal_writer *w, struct wk_wal_submit *s, uint64_t index,
                         uint64_t term)
{
    s->reset = true;
    s->mend = false;
    s->reset_index = index;
    s->reset_term = term;
    writer_push(w, s);
    wk_wal_writer_wake(w);
}

void wk_wal_writer_mend(struct wk_wal_writer *w, struct wk_wal_submit *s, uint64_t index,
                        uint64_t term)
{
    s->reset = s->mend = true;
    s->reset_index = index;
    s->reset_term = term;
    writer_push(w, s);
    wk_wal_writer_wake(w);
}

int wk_wal_writer_term(struct wk_wal_writer *w, uint32_t group, uint64_t index, uint64_t *term)
{
    return wk_wal_term(w->log, group, index, term);
}

wkim_ssize wk_wal_writer_entries(struct wk_wal_writer *w, uint32_t group, uint64_t lo, uint64_t hi,
                                 uint64_t bytes_max, struct wk_wal_entry *out, size_t out_max)
{
    return wk_wal_entries(w->log, group, lo, hi, bytes_max, out, out_max);
}

int wk_wal_writer_group_find(struct wk_wal_writer *w, uint32_t group,
                             struct wk_wal_group_state *out)
{
    return wk_wal_group_find(w->log, group, out);
}

uint32_t wk_wal_writer_segment_after(struct wk_wal_writer *w, uint32_t group, uint64_t index)
{
    uint32_t seq = UINT32_MAX;

    pthread_mutex_lock(&w->log->mu);
    const struct wk_wal_group *g = wk_wal_group_get(w->log, group);
    if (g && index < g->last) {
        const size_t i = index < g->first ? 0 : wk_wal_group_find_node(g, index + 1);
        if (i < g->n_nodes)
            seq = wk_wal_pos_seq(g->nodes[g->node_head + i].pos);
    }
    pthread_mutex_unlock(&w->log->mu);
    return seq;
}

uint64_t wk_wal_writer_bytes_after(struct wk_wal_writer *w, uint32_t group, uint64_t index)
{
    uint64_t bytes = 0;

    pthread_mutex_lock(&w->log->mu);
    const struct wk_wal_group *g = wk_wal_group_get(w->log, group);
    if (g && index < g->last)
        for (size_t i = index < g->first ? 0 : wk_wal_group_find_node(g, index + 1); i < g->n_nodes;
             i++)
            bytes += g->nodes[g->node_head + i].len;
    pthread_mutex_unlock(&w->log->mu);
    return bytes;
}

void wk_wal_writer_compact(struct wk_wal_writer *w, uint32_t group, uint64_t index)
{
    struct wk_wal *l = w->log;

    pthread_mutex_lock(&l->mu);
    struct wk_wal_group *g = wk_wal_group_get(l, group);
    if (g && g->want < index)
        g->want = index;
    pthread_mutex_unlock(&l->mu);
    if (g && !atomic_exchange(&w->marks, true))
        wk_wal_writer_wake(w);
}

void wk_wal_writer_scrub(struct wk_wal_writer *w)
{
    wk_wal_scrub_request(w->log);
    atomic_store(&w->marks, true);
    wk_wal_writer_wake(w);
}

bool wk_wal_writer_scrubbed(struct wk_wal_writer *w)
{
    return wk_wal_scrubbed(w->log);
}

int wk_wal_writer_prepare(struct wk_wal_writer *w, bool fits)
{
    if (fits)
        return wk_wal_prepare(w->log);
    wk_wal_prepare_abandon(w->log);
    return WKIM_ENOTFOUND;
}

uint64_t wk_wal_writer_delay_ms(const struct wk_wal_writer *w)
{
    const uint64_t busy = w->busy_us, ended = w->ended_us, now = wk_now_us();

    if (busy && now - busy >= STUCK_US)
        return (now - busy) / 1000;
    return now - ended < RECENT_US ? w->took_us / 1000 : 0;
}

struct wk_wal_syncs wk_wal_writer_syncs(struct wk_wal_writer *w)
{
    pthread_mutex_lock(&w->mu);
    struct wk_wal_syncs syncs = w->syncs;
    pthread_mutex_unlock(&w->mu);
    syncs.busy = w->probes || w->head || w->busy_us;
    syncs.failures = w->failures;
    return syncs;
}

void wk_wal_writer_probe(struct wk_wal_writer *w)
{
    atomic_store(&w->probes, true);
    atomic_store(&w->marks, true); /* segments that hold only probes must go too */
    wk_wal_writer_wake(w);
}

void wk_wal_writer_set_round_us(struct wk_wal_writer *w, uint64_t us)
{
    w->driven_us = us;
}

void wk_wal_writer_stats(struct wk_wal_writer *w, struct wk_wal_stats *out)
{
    wk_wal_stats(w->log, out);
}

const struct wk_wal_counters *wk_wal_writer_counters(const struct wk_wal_writer *w)
{
    return &w->count;
}
