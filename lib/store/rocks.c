#include "store/backend.h"
#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include "base/clock.h"
#include "base/disk.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/thread.h"
#include "base/worker.h"
#include "store/inventory.h"
#include "store/expect.h"
#include "store/rocks_compactor.h"
#include "store/rocks_convert.h"
#include "store/rocks_heal.h"
#include "store/rocks_options.h"
#include "store/small_read.h"

#define STALL_CHECK_MS 20
#define ROW_OVERHEAD_BYTES 96 /* of a row in a memtable, beside key and value */
#define UNFLUSHED_MEMTABLES_MAX 4  /* from there on for as long as it takes */
#define FLUSHER_WAIT_MS 2000
#define READ_TIER_PERSISTED 2
#define RANGE_ROWS_MAX 4096 /* rows of a range that are deleted one by one */
#define HEAL_MS 250         /* before the first try to end a fault; doubles */
#define HEAL_MAX_MS 4000
#define FLUSH_IDLE_MS 1000  /* for a flush to begin that RocksDB has said was done */

struct rocks {
    char dir[PATH_MAX];
    rocksdb_t *db;
    rocksdb_column_family_handle_t *family[WK_ROCKS_FAMILIES];
    struct wk_rocks_options options;
    rocksdb_writeoptions_t *write;
    rocksdb_readoptions_t *read;           /* point reads */
    rocksdb_readoptions_t *read_persisted; /* what would survive a crash */
    struct wk_store *cached;
    struct wk_compactor *compactor;
    pthread_t compactor_thread;
    bool compactor_runs;
    uint64_t reserve_bytes;
    pthread_mutex_t flush_lock;
    uint64_t memtable_bytes;
    _Atomic uint64_t unflushed; /* estimated bytes in memtables since the last flush began */
    _Atomic uint64_t flushing;  /* those that the running flush writes */
    /* The thread that flushes when they are many.  It exists only meanwhile. */
    struct wk_worker_thread flusher;
    pthread_mutex_t turn_lock;
    pthread_cond_t turn;
    uint64_t turns; /* flushes that ended, well or not */
    bool opened, stop;
    _Atomic bool flusher_late; /* a writer waited in vain; changed under turn_lock */
    _Atomic int *fault; /* of the store; ended by the flusher */
    struct wk_damage damage;
    _Atomic uint32_t failures; /* of the background's writes */
    _Atomic uint64_t stall_checked_ms;
    _Atomic bool stalled;
    _Atomic uint64_t rows_read;
    _Atomic uint64_t written[WK_ROCKS_FAMILIES]; /* for wk_rocks_stats */
};

/* Takes RocksDB's message and turns it into a code. */
static int rocks_fail(struct wkim_error *err, char *text, const char *what)
{
    const int code = wk_rocks_code_of(text);

    wk_fail(err, code, "%s: %s", what, text);
    rocksdb_free(text);
    return code;
}

static int rocks_note_damage(struct rocks *r, int rc)
{
    return wk_damage_note(&r->damage, rc);
}

static int rock_get_by(struct rocks *r, const rocksdb_readoptions_t *read, enum wk_column c,
                       wkim_slice key, wk_backend_value fn, void *arg)
{
    char *text = NULL;
    size_t n = 0;
    rocksdb_pinnableslice_t *pin = rocksdb_get_pinned_cf(r->db, read, r->family[c],
                                                         (const char *)key.p, key.n, &text);
    if (text)
        return rocks_note_damage(r, rocks_fail(NULL, text, "get"));
    if (!pin)
        return WKIM_ENOTFOUND;
    const char *p = rocksdb_pinnableslice_value(pin, &n);
    int rc = fn(arg, wk_slice(p, n));
    rocksdb_pinnableslice_destroy(pin);
    return rc;
}

static int rocks_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    struct rocks *r = self;

    atomic_fetch_add_explicit(&r->rows_read, 1, memory_order_relaxed);
    if (wk_small_read_is_on())
        return wk_small_read_get(r->cached, c, key, fn, arg);
    return rock_get_by(r, r->read, c, key, fn, arg);
}

static int rocks_get_on_disk(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn,
                             void *arg)
{
    struct rocks *r = self;

    return rock_get_by(r, r->read_persisted, c, key, fn, arg);
}

static int rocks_scan(void *self, enum wk_column c, const struct wk_range *range,
                      wk_backend_each fn, void *arg)
{
    struct rocks *r = self;

    wk_rocks_steps_begin();
    const int rc = wk_small_read_is_on() ? wk_small_read_scan(r->cached, c, range, fn, arg)
                                         : wk_rocks_scan(r->db, r->family[c], range, fn, arg);
    atomic_fetch_add_explicit(&r->rows_read, 1 + wk_rocks_steps_take(), memory_order_relaxed);
    return rocks_note_damage(r, rc);
}

static int rocks_cut(void *self, wkim_slice lo, wkim_slice hi, struct wk_store *out)
{
    struct rocks *r = self;

    (void)lo; /* where scans begin */
    return wk_rocks_cut(out, r->db, r->family, hi, &r->damage);
}

static int rocks_batch_new(void *self, void **out)
{
    (void)self;
    *out = rocksdb_writebatch_create();
    return WKIM_OK;
}

static void rocks_batch_free(void *batch)
{
    rocksdb_writebatch_destroy(batch);
}

struct batch {
    struct rocks *r;
    rocksdb_writebatch_t *b;
    wkim_slice all; /* the operations from the first on */
};

struct deletes {
    struct batch *batch;
    enum wk_column column;
    const struct wk_range *range;
    uint32_t n, max;
};

/* A range tombstone gets a newer one of a row beside it: tables can be split only between rows. */
static int rock_add_delete(void *arg, wkim_slice key, wkim_slice value)
{
    struct deletes *d = arg;
    rocksdb_column_family_handle_t *f = d->batch->r->family[d->column];
    const bool rest = d->n++ == d->max;

    (void)value;
    if (rest)
        rocksdb_writebatch_delete_range_cf(d->batch->b, f, (const char *)d->range->lo.p,
                                           d->range->lo.n, (const char *)d->range->hi.p,
                                           d->range->hi.n);
    rocksdb_writebatch_delete_cf(d->batch->b, f, (const char *)key.p, key.n);
    return rest;
}

static bool rock_in_range(wkim_slice key, const struct wk_range *range)
{
    return wk_slice_cmp(key, range->lo) >= 0 && wk_slice_cmp(key, range->hi) < 0;
}

/* A range is deleted row by row: those in the store and those put earlier in this batch.  Range
 * tombstones would be one operation, but every read of a family sorts those of its memtable again
 * after each new one: with 10,000 of them it takes 8 ms (measured).  A very long range is worth
 * one, except among messages: their insert hints (rocks_options.c) are shared between rows and
 * range tombstones, which breaks both. */
static int rock_add_range(struct batch *batch, enum wk_column column, const struct wk_range *range,
                          wkim_slice behind)
{
    wkim_slice ops = wk_slice(batch->all.p, (size_t)(behind.p - batch->all.p)), key, value;
    struct deletes d = { batch, column, range, 0,
                         column == WK_COLUMN_MESSAGES ? UINT32_MAX : RANGE_ROWS_MAX };
    struct wk_op op;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_op_next(&ops, &op, &key, &value))
        if (op.kind == WK_OP_PUT && op.column == column && rock_in_range(key, range))
            rc = rock_add_delete(&d, key, value);
    if (rc == WKIM_OK)
        rc = rocks_scan(batch->r, column, range, rock_add_delete, &d);
    return rc == 1 ? WKIM_OK : rc;
}

static int rock_batch_fill(struct batch *batch)
{
    wkim_slice ops = batch->all, key, value;
    struct wk_op op;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_op_next(&ops, &op, &key, &value)) {
        rocksdb_column_family_handle_t *f = batch->r->family[op.column];
        const char *k = (const char *)key.p, *v = (const char *)value.p;
        if (op.kind == WK_OP_PUT)
            rocksdb_writebatch_put_cf(batch->b, f, k, key.n, v, value.n);
        else if (op.kind == WK_OP_DELETE)
            rocksdb_writebatch_delete_cf(batch->b, f, k, key.n);
        else
            rc = rock_add_range(
                batch, op.column,
                &(struct wk_range){ key, value, false, op.column == WK_COLUMN_MESSAGES }, ops);
    }
    return rc;
}

static void *rock_flusher_main(void *arg);

static bool rock_flush_is_due(const struct rocks *r)
{
    return atomic_load(r->fault) || atomic_load(&r->unflushed) >= r->memtable_bytes;
}

/* Under turn_lock.  If there is no thread to be had, the compactor's next look tries again. */
static void rock_call_flusher(struct rocks *r)
{
    if (r->opened && !r->stop && rock_flush_is_due(r))
        (void)wk_worker_start(&r->flusher, rock_flusher_main, r);
}

/* Any thread, RocksDB's own too.  The first reason stays. */
static void rock_fault_begin(struct rocks *r, int code)
{
    int none = WKIM_OK;

    if (!atomic_compare_exchange_strong(r->fault, &none, code))
        return;
    pthread_mutex_lock(&r->turn_lock);
    rock_call_flusher(r);
    pthread_mutex_unlock(&r->turn_lock);
}

static void rock_on_background_error(void *user, const char *text)
{
    struct rocks *r = user;

    atomic_fetch_add(&r->failures, 1);
    rock_fault_begin(r, wk_rocks_code_of(text));
}

static void rock_on_damage(void *user, const char *text)
{
    (void)rocks_note_damage(user, wk_rocks_code_of(text));
}

/* A file system that tells no size counts as large and empty. */
static bool rock_space(void *user, struct wk_compactor_disk *out)
{
    struct rocks *r = user;

    pthread_mutex_lock(&r->turn_lock);
    rock_call_flusher(r);
    pthread_mutex_unlock(&r->turn_lock);
    out->unflushed = r->unflushed;
    out->flushing = r->flushing;
    out->free = out->size = UINT64_C(1) << 40;
    (void)wk_disk_space(r->dir, &out->free, &out->size);
    out->reserve = wk_disk_reserve(r->reserve_bytes, out->size);
    return !atomic_load(r->fault);
}

static void rock_on_merged(void *user, const uint64_t *tables, size_t n)
{
    const struct rocks *r = user;

    wk_merged_add(r->dir, tables, n);
    wk_inventory_write(r->dir, r->db);
}

/* Under turn_lock.  Whether a writer is still so far ahead of the flush that ends turn `turns`. */
static bool rock_ahead(struct rocks *r, uint64_t turns, uint64_t memtables)
{
    return atomic_load(&r->unflushed) >= r->memtable_bytes * memtables && r->turns == turns &&
           !r->stop;
}

/* Under turn_lock.  The thread of a writer also answers reads, so it waits only briefly for a slow
 * disk.  Then the store is stalled: new writes are refused, and those under way use the room that
 * is left. */
static void rock_await_flusher(struct rocks *r)
{
    const uint64_t turns = r->turns, until = wk_now_ms() + FLUSHER_WAIT_MS;
    bool in_time = true;

    while (!atomic_load(&r->flusher_late) && rock_ahead(r, turns, WK_LATE_FLUSH)) {
        if (in_time)
            in_time = wk_cond_wait_until(&r->turn, &r->turn_lock, until);
        else
            atomic_store(&r->flusher_late, true);
    }
    while (rock_ahead(r, turns, UNFLUSHED_MEMTABLES_MAX))
        pthread_cond_wait(&r->turn, &r->turn_lock);
}

/* Starts the flusher; who is far ahead of it waits. */
static void rock_count_unflushed(struct rocks *r, uint64_t bytes)
{
    if (atomic_fetch_add(&r->unflushed, bytes) + bytes < r->memtable_bytes)
        return;
    pthread_mutex_lock(&r->turn_lock);
    rock_call_flusher(r);
    rock_await_flusher(r);
    pthread_mutex_unlock(&r->turn_lock);
}

/* A flush takes what is there: writers go on. */
static void rock_forget_unflushed(struct rocks *r)
{
    pthread_mutex_lock(&r->turn_lock);
    r->flushing = r->unflushed + 1; /* there are always the markers */
    atomic_store(&r->unflushed, 0);
    atomic_store(&r->flusher_late, false);
    pthread_cond_broadcast(&r->turn);
    pthread_mutex_unlock(&r->turn_lock);
}

static int rocks_write(void *self, void *native, wkim_slice ops, struct wkim_error *err)
{
    struct rocks *r = self;
    struct batch batch = { r, native, ops };
    char *text = NULL;

    rocksdb_writebatch_clear(native);
    int rc = rock_batch_fill(&batch);
    const uint64_t rows = (uint64_t)rocksdb_writebatch_count(native);
    if (rc == WKIM_OK)
        rocksdb_write(r->db, r->write, native, &text);
    else
        wk_fail(err, rc, "write: cannot read the range to delete");
    rocksdb_writebatch_clear(native);
    if (rc == WKIM_OK && !text)
        rock_count_unflushed(r, ops.n + rows * ROW_OVERHEAD_BYTES);
    if (!text)
        return rc;
    rc = rocks_fail(err, text, "write");
    rock_fault_begin(r, rc); /* without a log of its own only an earlier failure refuses a write */
    return rc;
}

/* The number of the last flush of a family that reached the disk; 0 when there was none.  Also when
 * it is in a damaged table: the next flush puts a new one in front of it. */
static int rock_flushed_no(struct rocks *r, int family, uint64_t *no, struct wkim_error *err)
{
    char *text = NULL;

    *no = wk_rocks_flush_no(r->db, r->read_persisted, r->family[family], &text);
    if (text && rocks_note_damage(r, wk_rocks_code_of(text)) != WKIM_ECORRUPT)
        return rocks_fail(err, text, "flush");
    rocksdb_free(text);
    return WKIM_OK;
}

/* Behind those of all families; one of them may be in a damaged table. */
static int rock_next_no(struct rocks *r, uint64_t *next, struct wkim_error *err)
{
    *next = 1;
    for (int i = 0; i < WK_ROCKS_FAMILIES; i++) {
        uint64_t no = 0;
        const int rc = rock_flushed_no(r, i, &no, err);
        if (rc != WKIM_OK)
            return rc;
        *next = no < *next ? *next : no + 1;
    }
    return WKIM_OK;
}

static int rock_put_markers(struct rocks *r, uint64_t no, struct wkim_error *err)
{
    rocksdb_writebatch_t *b = rocksdb_writebatch_create();
    char *text = NULL;

    for (int i = 0; i < WK_ROCKS_FAMILIES; i++)
        rocksdb_writebatch_put_cf(b, r->family[i], WK_ROCKS_MARKER, sizeof(WK_ROCKS_MARKER) - 1,
                                  (const char *)&no, sizeof(no));
    rocksdb_write(r->db, r->write, b, &text);
    rocksdb_writebatch_destroy(b);
    return text ? rocks_fail(err, text, "flush") : WKIM_OK;
}

static uint64_t rock_property(struct rocks *r, int family, const char *name)
{
    return wk_rocks_property(r->db, r->family[family], name);
}

/* The family holds flush `no` on disk.  After a fault RocksDB 7.8 returns from a flush before it is
 * done, until it is opened again; now and then it never begins that one. */
static int rock_await_flushed(struct rocks *r, int family, uint64_t no, uint32_t failures,
                              struct wkim_error *err)
{
    const struct timespec pause = { 0, 1000000 };
    uint64_t found = 0;
    int rc = rock_flushed_no(r, family, &found, err);

    for (int idle_ms = 0; rc == WKIM_OK && found != no; idle_ms++) {
        if (rock_property(r, family, "rocksdb.num-running-flushes"))
            idle_ms = 0;
        if (idle_ms == FLUSH_IDLE_MS || atomic_load(&r->failures) != failures)
            return wk_fail(err, WKIM_EIO, "flush: the back end did not write its tables");
        nanosleep(&pause, NULL);
        rc = rock_flushed_no(r, family, &found, err);
    }
    return rc;
}

static int rock_flush_locked(struct rocks *r, struct wkim_error *err)
{
    static const struct wk_backend_ops on_disk = { .get = rocks_get_on_disk };
    const uint32_t failures = atomic_load(&r->failures);
    uint64_t no = 0;
    int rc = rock_next_no(r, &no, err);

    if (rc == WKIM_OK)
        rc = rock_put_markers(r, no, err);
    if (rc != WKIM_OK)
        return rc;
    rock_forget_unflushed(r);
    char *text = wk_rocks_flush(r->db, r->family, WK_ROCKS_FAMILIES);
    if (text)
        return rocks_fail(err, text, "flush");
    for (int i = 0; rc == WKIM_OK && i < WK_ROCKS_FAMILIES; i++)
        rc = rock_await_flushed(r, i, no, failures, err);
    if (rc == WKIM_OK && atomic_load(&r->failures) != failures)
        rc = wk_fail(err, WKIM_EIO, "flush: the disk failed meanwhile");
    if (rc != WKIM_OK)
        return rc;
    (void)wk_flushed_write(r->dir, no, &(struct wk_store){ .ops = &on_disk, .self = r });
    wk_inventory_write(r->dir, r->db);
    return WKIM_OK;
}

/* All families at once, or the applied index would be torn from its rows.
 *
 * Up to RocksDB 7.9 those without rows are left out, and what is written to them between that
 * decision and the moment the others are cut is lost in a crash although the applied index is kept
 * (facebook/rocksdb pull request 11148).  So every family gets a marker first, and nobody but this
 * function flushes: memtables are never filled up (rocks_options.c), the flusher does it when they
 * are large.  The markers read back from disk alone are the proof.
 *
 * After a fault RocksDB takes writes again only when it is told to: that writes the memtables whose
 * flush failed, and the flush behind it proves that the disk is well. */
static int rocks_flush(void *self, struct wkim_error *err)
{
    struct rocks *r = self;

    pthread_mutex_lock(&r->flush_lock);
    const bool faulty = *r->fault;
    if (faulty)
        wk_compactor_await(r->compactor);
    char *text = faulty ? wk_rocks_resume(r->db, r->family, WK_ROCKS_FAMILIES) : NULL;
    int rc = text ? rocks_fail(err, text, "flush") : rock_flush_locked(r, err);
    r->flushing = 0;
    if (rc == WKIM_OK)
        atomic_store(r->fault, WKIM_OK);
    pthread_mutex_unlock(&r->flush_lock);
    if (rc != WKIM_OK)
        rock_fault_begin(r, rc);
    else
        wk_compactor_flushed(r->compactor);
    pthread_mutex_lock(&r->turn_lock);
    r->turns++;
    pthread_cond_broadcast(&r->turn);
    pthread_mutex_unlock(&r->turn_lock);
    return rc;
}

static int rocks_compact(void *self, _Atomic bool *cancel, struct wkim_error *err)
{
    struct rocks *r = self;
    const int rc = rocks_flush(r, err);
    char *text = rc == WKIM_OK ? wk_compactor_scrub(r->compactor, (void *)cancel) : NULL;

    return text ? rocks_fail(err, text, "compaction") : rc;
}

static void *rock_compactor_main(void *arg)
{
    struct rocks *r = arg;

    pthread_setname_np(pthread_self(), "wk-compact");
    wk_compactor_run(r->compactor, r->db, r->family, WK_ROCKS_FAMILIES);
    return NULL;
}

static void rock_rest(struct rocks *r, uint64_t ms)
{
    const uint64_t until = wk_now_ms() + ms;

    while (!r->stop && wk_cond_wait_until(&r->turn, &r->turn_lock, until))
        ;
}

/* Flushes when the memtables are large, and until a flush has worked after one that did not. */
static void *rock_flusher_main(void *arg)
{
    struct rocks *r = arg;
    uint64_t pause = HEAL_MS;

    pthread_setname_np(pthread_self(), "wk-flush");
    pthread_mutex_lock(&r->turn_lock);
    while (!r->stop && rock_flush_is_due(r)) {
        if (atomic_load(r->fault)) {
            rock_rest(r, pause);
            pause = pause < HEAL_MAX_MS ? pause * 2 : pause;
        } else {
            pause = HEAL_MS;
        }
        if (r->stop)
            break;
        pthread_mutex_unlock(&r->turn_lock);
        (void)rocks_flush(r, NULL);
        pthread_mutex_lock(&r->turn_lock);
    }
    r->flusher.running = false;
    pthread_mutex_unlock(&r->turn_lock);
    return NULL;
}

static void rock_flusher_stop(struct rocks *r)
{
    pthread_mutex_lock(&r->turn_lock);
    r->stop = true;
    pthread_cond_broadcast(&r->turn);
    pthread_mutex_unlock(&r->turn_lock);
    wk_worker_join(&r->flusher);
}

static int rocks_checkpoint(void *self, const char *dir, struct wkim_error *err)
{
    struct rocks *r = self;
    char path[PATH_MAX], *text = NULL;
    int n = snprintf(path, sizeof(path), "%s/rows", dir);

    if (n < 0 || (size_t)n >= sizeof(path))
        return wk_fail(err, WKIM_ETOOBIG, "checkpoint: path %.100s... is too long", dir);
    if (mkdir(dir, 0750) != 0)
        return wk_fail(err, errno == EEXIST ? WKIM_EEXIST : WKIM_EIO, "checkpoint: create %s: %s",
                       dir, strerror(errno));
    int rc = rocks_flush(r, err);
    if (rc != WKIM_OK)
        return rc;
    rocksdb_checkpoint_t *c = rocksdb_checkpoint_object_create(r->db, &text);
    if (text)
        return rocks_fail(err, text, "checkpoint");
    rocksdb_checkpoint_create(c, path, UINT64_MAX, &text); /* without a flush of its own */
    rocksdb_checkpoint_object_destroy(c);
    return text ? rocks_fail(err, text, "checkpoint")
                : wk_format_write(dir, WK_STORE_FORMAT_OF(wk_format_level(r->dir)), err);
}

static bool rocks_stalled(void *self)
{
    struct rocks *r = self;
    uint64_t now = wk_now_ms();
    uint64_t checked = atomic_load_explicit(&r->stall_checked_ms, memory_order_relaxed);

    if (atomic_load(&r->flusher_late) || wk_compactor_get_stats(r->compactor).behind)
        return true;
    /* Reading the properties takes RocksDB's big lock: one thread does it, and seldom. */
    if (now - checked >= STALL_CHECK_MS &&
        atomic_compare_exchange_strong(&r->stall_checked_ms, &checked, now)) {
        bool stalled =
            rock_property(r, WK_COLUMN_MESSAGES, "rocksdb.is-write-stopped") != 0 ||
            rock_property(r, WK_COLUMN_MESSAGES, "rocksdb.actual-delayed-write-rate") != 0;
        atomic_store_explicit(&r->stalled, stalled, memory_order_relaxed);
    }
    return atomic_load_explicit(&r->stalled, memory_order_relaxed);
}

uint64_t wk_store_unwritten(const struct wk_store *s)
{
    return s->compactor ? wk_compactor_get_stats(s->compactor).unwritten_bytes : 0;
}

void wk_store_expect(struct wk_store *s, uint64_t bytes)
{
    if (s->compactor)
        wk_compactor_expect(s->compactor, bytes);
}

static void rocks_stats(void *self, struct wk_store_stats *out)
{
    struct rocks *r = self;
    const struct wk_compactor_stats compactor = wk_compactor_get_stats(r->compactor);

    wk_rocks_stats(r->db, r->family, r->written, out);
    out->compaction_debt_bytes = compactor.debt_bytes;
    out->compactions = compactor.busy;
    out->cache_bytes = rocksdb_cache_get_usage(r->options.cache);
    out->rows_read = atomic_load_explicit(&r->rows_read, memory_order_relaxed);
}

static void rocks_close(void *self)
{
    struct rocks *r = self;

    rock_flusher_stop(r);
    if (r->compactor_runs) {
        wk_compactor_stop(r->compactor);
        rocksdb_cancel_all_background_work(r->db, 0); /* flushes, as the close would */
        pthread_join(r->compactor_thread, NULL);
    }
    wk_store_close(r->cached);
    for (int i = 0; i < WK_ROCKS_FAMILIES; i++)
        if (r->family[i])
            rocksdb_column_family_handle_destroy(r->family[i]);
    if (r->db)
        rocksdb_close(r->db);
    rocksdb_readoptions_destroy(r->read_persisted);
    rocksdb_readoptions_destroy(r->read);
    rocksdb_writeoptions_destroy(r->write);
    wk_rocks_options_fini(&r->options);
    wk_compactor_free(r->compactor);
    pthread_mutex_destroy(&r->flush_lock);
    pthread_mutex_destroy(&r->turn_lock);
    pthread_cond_destroy(&r->turn);
    wk_free(r);
}

static const struct wk_backend_ops rocks_ops = {
    .close = rocks_close,
    .get = rocks_get,
    .scan = rocks_scan,
    .batch_new = rocks_batch_new,
    .batch_free = rocks_batch_free,
    .write = rocks_write,
    .flush = rocks_flush,
    .cut = rocks_cut,
    .checkpoint = rocks_checkpoint,
    .compact = rocks_compact,
    .stalled = rocks_stalled,
    .stats = rocks_stats,
};

static int rock_open_db(struct rocks *r, const char *dir, const struct wk_store_options *opt,
                        struct wkim_error *err)
{
    static const int compressions[] = { rocksdb_zstd_compression, rocksdb_lz4_compression,
                                        rocksdb_no_compression };
    char path[PATH_MAX], *text = NULL;
    int n = snprintf(path, sizeof(path), "%s/rows", dir);

    if (n < 0 || (size_t)n >= sizeof(path))
        return wk_fail(err, WKIM_ETOOBIG, "store: path %.100s... is too long", dir);
    struct wk_compactor_disk disk;
    (void)rock_space(r, &disk);
    const enum wk_store_compression wanted = opt ? opt->compression : WK_STORE_LZ4;
    size_t i = wanted == WK_STORE_ZSTD ? 0 : wanted == WK_STORE_LZ4 ? 1 : 2;
    for (; !r->db && i < sizeof(compressions) / sizeof(compressions[0]); i++) {
        struct wk_rocks_options *o = &r->options;
        rocksdb_free(text);
        text = NULL;
        wk_rocks_options_fini(o);
        wk_rocks_options_init(o, opt, compressions[i]);
        wk_rocks_options_for_disk(o, disk.size);
        if (wk_folder_has(path) == 0) /* RocksDB would start 15 threads to open no table */
            rocksdb_options_set_max_file_opening_threads(o->db, 1);
        wk_rocks_watch(o->db, &(struct wk_rocks_watcher){ rock_on_background_error, r });
        for (int f = 0; f < WK_ROCKS_FAMILIES; f++)
            wk_compactor_prepare(r->compactor, o->family[f]);
        r->db = rocksdb_open_column_families(o->db, path, WK_ROCKS_FAMILIES, o->name,
                                             (const rocksdb_options_t *const *)o->family,
                                             r->family, &text);
        if (text && !strstr(text, "not linked"))
            break;
    }
    if (!r->db)
        return rocks_fail(err, text, path);
    wk_merged_clear(dir); /* they are gone, and files that were put back may have their numbers */
    return WKIM_OK;
}

static int rock_open_converted(struct rocks *r, const struct wk_store *s,
                               const struct wk_store_options *opt, struct wkim_error *err)
{
    const bool converts = opt && opt->conversion;

    if (converts)
        wk_convert_discard_scratch(r->dir);
    int rc = rock_open_db(r, r->dir, opt, err);
    if (rc == WKIM_OK)
        rc = wk_convert_families(s, opt, r->db, r->family, err);
    if (rc == WKIM_ENOSPC && converts && wk_format_converting(r->dir))
        rc = wk_convert_explain_space(r->dir, opt->conversion, &r->options, err);
    return rc;
}

int wk_rocks_open(struct wk_store *s, const char *dir, const struct wk_store_options *opt,
                  struct wkim_error *err)
{
    struct rocks *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return wk_fail(err, WKIM_ENOMEM, "store %s: out of memory", dir);
    snprintf(r->dir, sizeof(r->dir), "%s", dir);
    r->fault = &s->fault;
    r->damage.found = &s->damaged;
    r->reserve_bytes = opt ? opt->reserve_bytes : 0;
    r->memtable_bytes = wk_rocks_memtable_bytes(opt);
    r->compactor = wk_compactor_new(&(struct wk_compactor_options){
        r->memtable_bytes, opt ? opt->purge_s : 0, opt && opt->steady_deletions,
        opt ? opt->background_threads : 0, rock_space, rock_on_damage, rock_on_merged, r });
    pthread_mutex_init(&r->flush_lock, NULL);
    pthread_mutex_init(&r->turn_lock, NULL);
    wk_cond_init(&r->turn);
    r->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(r->write, 1);
    rocksdb_writeoptions_set_memtable_insert_hint_per_batch(r->write, 1); /* concurrent inserts */
    r->read = rocksdb_readoptions_create();
    r->read_persisted = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(r->read_persisted, READ_TIER_PERSISTED);
    int rc = rock_open_converted(r, s, opt, err);
    if (rc == WKIM_OK && !(s->cached = r->cached = wk_rocks_cached(r->db, r->family)))
        rc = wk_fail(err, WKIM_ENOMEM, "store %s: out of memory", dir);
    pthread_mutex_lock(&r->turn_lock);
    r->opened = rc == WKIM_OK;
    rock_call_flusher(r);
    pthread_mutex_unlock(&r->turn_lock);
    if (rc == WKIM_OK && !(opt && opt->no_compaction)) {
        wk_compactor_flushed(r->compactor);
        r->compactor_runs = !wk_thread_create(&r->compactor_thread, NULL, rock_compactor_main, r);
        if (!r->compactor_runs)
            rc = wk_fail(err, WKIM_EAGAIN, "store %s: cannot start a thread", dir);
    } else {
        wk_compactor_stop(r->compactor);
    }
    if (rc != WKIM_OK) {
        rocks_close(r);
        return rc;
    }
    r->damage.db = r->db;
    s->compactor = r->damage.compactor = r->compactor;
    s->damage = &r->damage;
    s->ops = &rocks_ops;
    s->self = r;
    return WKIM_OK;
}
