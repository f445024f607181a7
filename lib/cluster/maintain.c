/* Keeps the redo log short: flush the store, then let the log forget what the flush covers.  Looks
 * at the space of the disk, and tells when the whole node cannot write. */
#include "cluster/internal.h"
#include <errno.h>
#include <stdlib.h>
#include "base/clock.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/ballast.h"
#include "cluster/cluster.h"

#define PREPARE_SHARE 10 /* the log's spare file gets this part of the disk's time */
#define REMIND_MS 600000 /* between two lines about the same fault */
#define BUSY_US 10000    /* a sync of the log takes longer on average */
#define HOUR_MS UINT64_C(3600000)
#define DAYS_LEFT_MAX 3650

/* The core forgets the indexes of compacted entries on its own shard. */
struct compacted {
    struct wk_post post;
    struct wk_slot *slot;
    uint64_t first;
};

static void maintain_tell_core(struct wk_shard *sh, struct wk_post *p)
{
    struct compacted *c = WK_CONTAINER(p, struct compacted, post);
    struct wk_raft_event ev = { .type = WK_RAFT_COMPACTED };
    (void)sh;

    ev.u.compacted = c->first;
    if (c->slot->raft && c->slot->cure != WK_CURE_OPEN && !c->slot->cluster->ending)
        wk_replica_step(c->slot, &ev, "the consensus core refused the compaction");
    wk_free(c);
}

/* Other members may lack what this one has in its state: they get it from the log, which is much
 * less than a copy of the slot, until all have it or for a while. */
static uint64_t maintain_forget_to(const struct wk_cluster *c, uint32_t i, uint64_t now_ms)
{
    const struct wk_slot *s = &c->slots[i];
    const struct wk_upkeep *u = &c->upkeep;
    const uint64_t pin = atomic_load_explicit(&s->pin, memory_order_relaxed);
    const uint64_t all_have = atomic_load_explicit(&s->all_have, memory_order_relaxed);

    if (!atomic_load_explicit(&s->shared, memory_order_relaxed))
        return u->flushed[i];
    uint64_t to = all_have < u->flushed[i] ? all_have : u->flushed[i];
    if (to < u->kept_from[i])
        to = u->kept_from[i];
    const bool pinned =
        pin && pin < to && u->room && now_ms < atomic_load(&s->pin_ms) + c->opt.log_keep_ms;
    return pinned ? pin : to;
}

/* The slot's replica was made anew: what earlier flushes covered is gone. */
static void maintain_void_flushes(struct wk_upkeep *u, uint32_t i)
{
    u->flushed[i] = u->forgot[i] = u->kept_from[i] = 0;
    for (uint32_t f = 0; f < u->n_flushes; f++)
        u->flushes[f].applied[i] = 0;
}

/* The log deletes segments only after a compaction request.  With `release`, the last request is
 * repeated: since then a replica may have left, or entries may have been synced. */
static void maintain_forget(struct wk_cluster *c, uint64_t now_ms, bool release)
{
    uint64_t *forgot = c->upkeep.forgot;

    for (uint32_t i = 0; i < c->n_groups; i++) {
        if (atomic_exchange(&c->slots[i].went_back, false))
            maintain_void_flushes(&c->upkeep, i);
        const uint64_t to = maintain_forget_to(c, i, now_ms);
        if (release)
            wk_wal_writer_compact(c->writer, c->slots[i].id, forgot[i]);
        if (to <= forgot[i])
            continue;
        struct compacted *m = wk_calloc(1, sizeof(*m));
        if (!m)
            return;
        wk_wal_writer_compact(c->writer, c->slots[i].id, to);
        forgot[i] = to;
        *m = (struct compacted){ .slot = &c->slots[i], .first = to + 1 };
        m->post.run = maintain_tell_core;
        wk_shard_post(c->slots[i].shard, &m->post);
    }
}

/* The oldest flush that is remembered is so no more. */
static void maintain_let_go(struct wk_upkeep *u, uint32_t n_groups)
{
    memcpy(u->kept_from, u->flushes[0].applied, n_groups * sizeof(*u->kept_from));
    wk_free(u->flushes[0].applied);
    memmove(u->flushes, u->flushes + 1, --u->n_flushes * sizeof(u->flushes[0]));
}

static void maintain_remember(struct wk_cluster *c, uint64_t now_ms)
{
    struct wk_upkeep *u = &c->upkeep;
    uint64_t *applied = c->wire ? wk_malloc(c->n_groups * sizeof(*applied)) : NULL;

    if (u->n_flushes == WK_FLUSHES_MAX) /* frequent flushes must not shorten log_keep_ms */
        wk_free(u->flushes[--u->n_flushes].applied);
    if (!applied)
        return;
    memcpy(applied, u->applied, c->n_groups * sizeof(*applied));
    u->flushes[u->n_flushes++] = (struct wk_flush){ now_ms, applied };
}

/* No entry stays: one of an idle slot would hold every segment since.  The log keeps the term of
 * the last one with the group's state. */
static void maintain_flush(struct wk_cluster *c, const struct wk_wal_stats *st, uint64_t now_ms)
{
    const uint64_t deletions = wk_store_deletions(c->opt.store);
    struct wkim_error err = { 0 };
    uint64_t unapplied = 0;

    c->upkeep.flushed_at = st->bytes_written;
    c->upkeep.flush_ms = now_ms;
    for (uint32_t i = 0; i < c->n_groups; i++) {
        c->upkeep.applied[i] = atomic_load_explicit(&c->slots[i].applied, memory_order_acquire);
        unapplied += wk_wal_writer_bytes_after(c->writer, c->slots[i].id, c->upkeep.applied[i]);
    }
    int rc = wk_store_flush(c->opt.store, &err);
    if (rc != WKIM_OK) {
        wk_log(c->opt.log, WK_LOG_ERROR, "cluster", "flush_failed", "code=%s reason=\"%s\"",
               wkim_err_name(rc), err.text);
        return;
    }
    memcpy(c->upkeep.flushed, c->upkeep.applied, c->n_groups * sizeof(*c->upkeep.flushed));
    c->upkeep.deletions = deletions;
    c->space.unapplied = unapplied;
    c->space.flushed = st->bytes_written;
    maintain_remember(c, now_ms);
}

static void maintain_keep(struct wk_cluster *c, uint64_t now_ms)
{
    struct wk_upkeep *u = &c->upkeep;

    while (u->n_flushes && (!u->room || now_ms >= u->flushes[0].at_ms + c->opt.log_keep_ms))
        maintain_let_go(u, c->n_groups);
}

/* Room for the segment that is written stays below the limit.  A log that does not get shorter (a
 * slot that stands still needs it) is no reason to flush at every look. */
static bool maintain_log_is_long(const struct wk_cluster *c, const struct wk_wal_stats *st)
{
    const uint64_t max = c->opt.log_bytes_max, segment = c->opt.log_segment_bytes;

    return st->live_bytes >= (segment < max / 2 ? max - segment : max / 2) &&
           (!c->upkeep.trim_below || st->bytes_written - c->upkeep.flushed_at >= max / 2);
}

/* Whether a slot has applied entries of a segment that is to go, since the last flush.  After a
 * start, or on a follower, that can be much later than the decision to trim. */
static bool maintain_flush_trims(const struct wk_cluster *c, const struct wk_wal_stats *st)
{
    const struct wk_upkeep *u = &c->upkeep;
    const uint32_t below = st->scrub_below > u->trim_below ? st->scrub_below : u->trim_below;

    for (uint32_t i = 0; below && i < c->n_groups; i++)
        if (atomic_load(&c->slots[i].applied) > u->flushed[i] &&
            wk_wal_writer_segment_after(c->writer, c->slots[i].id, u->flushed[i]) < below)
            return true;
    return false;
}

/* The store reclaims only deletions that are flushed, and a peer without space learns of them only
 * by a snapshot, once the log is trimmed.  Entries that the last flush missed hold space too. */
static bool maintain_deletions_wait(const struct wk_cluster *c, const struct wk_space_usage *disk,
                                    uint64_t now_ms)
{
    const struct wk_upkeep *u = &c->upkeep;
    const bool urgent = u->low || wk_space_any_peer(c, WK_SPACE_EXHAUSTED, now_ms);
    const uint64_t wait_ms = urgent ? 2000 : disk->free < disk->total / 6 ? 5000 : 60000;

    return (urgent || disk->free < disk->total / 4) && now_ms >= u->flush_ms + wait_ms &&
           (wk_store_deletions(c->opt.store) != u->deletions ||
            (u->low && c->space.unapplied > disk->reserve / 16));
}

/* Whether all files of the log have to go, the spare ones too: for their space, or their age. */
static bool maintain_log_must_go(struct wk_cluster *c, const struct wk_wal_stats *st,
                                 const struct wk_space_usage *disk)
{
    struct wk_upkeep *u = &c->upkeep;
    const uint64_t wall_ms = wk_clock_wall_ms(c->opt.clock);
    const uint64_t last_ms = u->emptying_ms ? u->emptying_ms : u->history.log_emptied_ms;
    const uint32_t drops = c->space.drops;
    const bool low = disk->surplus < disk->reserve;
    const bool worse = drops != u->drops || (low && !u->low);

    u->drops = drops;
    u->low = low;
    if (worse || wk_store_fault(c->opt.store))
        return worse;
    /* What a lagging replica still needs is no reason to begin a segment at every look. */
    const bool grew = !u->emptied || st->bytes_written - u->emptied_at > disk->log_budget;
    return (grew && st->live_bytes > disk->log_budget) ||
           (c->opt.log_age_ms &&
            (wall_ms >= last_ms + c->opt.log_age_ms || wall_ms + HOUR_MS / 2 < last_ms));
}

static void maintain_ballast(struct wk_cluster *c, const struct wk_space_usage *disk)
{
    struct wk_store_stats store;

    if (!c->opt.disk_files || !disk->total)
        return;
    wk_store_stats(c->opt.store, &store);
    wk_ballast_adjust(c->opt.data_dir, disk, store.disk_bytes,
                      c->space.level == WK_SPACE_EXHAUSTED);
}

static void maintain_history(struct wk_cluster *c, const struct wk_space_usage *disk,
                             uint64_t now_ms)
{
    struct wk_upkeep *u = &c->upkeep;
    bool save = now_ms >= u->save_ms;

    if (u->emptying_ms && wk_cluster_log_scrubbed(c)) {
        save |= u->emptying_ms / HOUR_MS != u->history.log_emptied_ms / HOUR_MS;
        u->history.log_emptied_ms = u->emptying_ms;
        u->emptying_ms = 0;
    }
    if (disk->total)
        save |= wk_disk_history_add(&u->history, wk_clock_wall_ms(c->opt.clock),
                                    disk->total - disk->free);
    if (save && c->opt.disk_files)
        u->save_ms =
            now_ms + (wk_disk_history_save(&u->history, c->opt.data_dir) ? HOUR_MS : REMIND_MS);
    const uint64_t growth = wk_disk_history_growth(&u->history);
    const uint64_t left = disk->free > disk->reserve ? disk->free - disk->reserve : 0;
    const double days = growth && disk->total ? (double)left / (double)growth : DAYS_LEFT_MAX;
    u->seconds_left = (uint64_t)((days < DAYS_LEFT_MAX ? days : DAYS_LEFT_MAX) * WK_DISK_DAY_S);
}

uint64_t wk_cluster_disk_seconds_left(const struct wk_cluster *c)
{
    return c->upkeep.seconds_left;
}

static void maintain_tell_refusal(struct wk_cluster *c, uint64_t now_ms)
{
    struct wk_upkeep *u = &c->upkeep;
    const int code = wk_cluster_refusal(c, false);
    const char *dir = c->opt.data_dir ? c->opt.data_dir : "";
    char path[300];

    if (code == u->told_code && (code == WKIM_OK || now_ms < u->told_ms + REMIND_MS))
        return;
    (void)wk_log_quote(path, sizeof(path), dir, strlen(dir));
    if (code != WKIM_OK)
        wk_log(c->opt.log, WK_LOG_ERROR, "cluster", "node_read_only",
               "code=%s reason=\"%s\" path=%s free_bytes=%llu", wkim_err_name(code),
               wk_cluster_refusal_reason(c), path,
               (unsigned long long)wk_cluster_free_bytes(c));
    else
        wk_log(c->opt.log, WK_LOG_WARN, "cluster", "node_writes_again", "after=%s path=%s",
               wkim_err_name(u->told_code), path);
    u->told_code = code;
    u->told_ms = now_ms;
}

static void maintain_tell_damage(struct wk_cluster *c, uint64_t now_ms)
{
    uint64_t *told_ms = &c->upkeep.damage_told_ms;

    if (!wk_store_damaged(c->opt.store) || (*told_ms && now_ms < *told_ms + REMIND_MS))
        return;
    *told_ms = now_ms;
    wk_log(c->opt.log, WK_LOG_ERROR, "cluster", "state_damaged",
           "text=\"a table is damaged, some of its rows cannot be used: a cluster repairs them "
           "from other replicas, or logs repair_waits; on a single node stop the server, "
           "wkim-server check-data names them, repair-data keeps the others\"");
}

/* Since the last look. */
static void maintain_look_at_syncs(struct wk_cluster *c)
{
    struct wk_upkeep *u = &c->upkeep;
    struct wk_wal_counters now = { 0 };
    uint64_t n = 0;

    wk_metric_sum(&now, wk_wal_writer_counters(c->writer), sizeof(now));
    for (unsigned i = 0; i < WK_HISTOGRAM_BUCKETS; i++)
        n += now.sync.bucket[i];
    atomic_store(&c->log_is_busy, now.sync.sum - u->sync_us > (n - u->syncs) * BUSY_US);
    u->sync_us = now.sync.sum;
    u->syncs = n;
}

void wk_cluster_log_scrub(struct wk_cluster *c)
{
    wk_wal_writer_scrub(c->writer);
}

bool wk_cluster_log_scrubbed(struct wk_cluster *c)
{
    return wk_wal_writer_scrubbed(c->writer);
}

void wk_cluster_log_release(struct wk_cluster *c)
{
    atomic_store(&c->upkeep.release, true);
}

/* True: the log's spare file needs further steps. */
static bool maintain_prepare_step(struct wk_cluster *c)
{
    const int rc = wk_wal_writer_prepare(c->writer, c->upkeep.spare_fits);

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND && rc != WKIM_EAGAIN)
        wk_log(c->opt.log, WK_LOG_WARN, "cluster", "log_prepare_failed",
               "code=%s text=\"log syncs stay slower until segments can be reused\"",
               wkim_err_name(rc));
    return rc == WKIM_EAGAIN;
}

static void maintain_trim(struct wk_cluster *c, const struct wk_wal_stats *st,
                          const struct wk_space_usage *disk, bool release, uint64_t now_ms)
{
    struct wk_upkeep *u = &c->upkeep;
    const bool is_long = maintain_log_is_long(c, st);
    const bool empty = maintain_log_must_go(c, st, disk) ||
                       (is_long && c->opt.log_segment_bytes > c->opt.log_bytes_max);

    if (is_long)
        u->trim_below = st->segment;
    if (empty) {
        wk_cluster_log_scrub(c);
        u->emptied = true;
        u->emptied_at = st->bytes_written;
        u->emptying_ms = wk_clock_wall_ms(c->opt.clock);
    }
    if (release || empty || is_long ||
        (!wk_store_fault(c->opt.store) &&
         (disk->unflushed > disk->flush_budget || maintain_flush_trims(c, st) ||
          maintain_deletions_wait(c, disk, now_ms))))
        maintain_flush(c, st, now_ms);
}

void wk_maintain_run(struct wk_cluster *c, uint64_t now_ms)
{
    const struct wk_space_usage disk = wk_space_measure(c);
    struct wk_wal_stats st;

    wk_wal_writer_stats(c->writer, &st);
    maintain_ballast(c, &disk);
    maintain_history(c, &disk, now_ms);
    c->upkeep.room = st.live_bytes <= c->opt.log_keep_bytes &&
                     (st.live_bytes <= disk.surplus || st.live_bytes <= disk.reserve / 4);
    c->upkeep.spare_fits = disk.surplus / 8 > c->opt.log_segment_bytes;
    maintain_tell_refusal(c, now_ms);
    maintain_tell_damage(c, now_ms);
    const bool release = atomic_exchange(&c->upkeep.release, false);
    while (release && c->upkeep.n_flushes)
        maintain_let_go(&c->upkeep, c->n_groups);
    /* Who has finished a copy is then like any other replica that lags. */
    for (uint32_t i = 0; release && !atomic_load(&c->cuts) && i < c->n_groups; i++)
        atomic_store(&c->slots[i].pin, 0);
    maintain_trim(c, &st, &disk, release, now_ms);
    maintain_keep(c, now_ms);
    maintain_forget(c, now_ms, release || st.scrub_below);
    maintain_look_at_syncs(c);
    if (c->opt.on_maintain)
        c->opt.on_maintain(c->opt.maintain_user);
    while (c->opt.driven && maintain_prepare_step(c))
        ;
}

/* Sleeps, with the lock held before and after.  False: the node stops. */
static bool maintain_sleep_until(struct wk_cluster *c, uint64_t at_ms)
{
    while (!c->stop && !c->hurry && wk_cond_wait_until(&c->wake, &c->lock, at_ms))
        ;
    return !c->stop;
}

static void *maintain_loop(void *arg)
{
    struct wk_cluster *c = arg;
    uint64_t run_ms = wk_now_ms() + WK_MAINTAIN_MS, wake_ms = run_ms;

    pthread_mutex_lock(&c->lock);
    while (maintain_sleep_until(c, wake_ms < run_ms ? wake_ms : run_ms)) {
        const bool hurry = c->hurry;
        c->hurry = false;
        pthread_mutex_unlock(&c->lock);
        if (hurry || wk_now_ms() >= run_ms) {
            wk_maintain_run(c, wk_now_ms());
            run_ms = wk_now_ms() + WK_MAINTAIN_MS;
        }
        const uint64_t began_us = wk_now_us();
        wake_ms = maintain_prepare_step(c)
                      ? (began_us + (wk_now_us() - began_us) * PREPARE_SHARE) / 1000 + 1
                      : run_ms;
        pthread_mutex_lock(&c->lock);
    }
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

int wk_maintain_start(struct wk_cluster *c, struct wkim_error *err)
{
    struct wk_upkeep *u = &c->upkeep;

    u->applied = wk_calloc(c->n_groups, 4 * sizeof(*u->applied));
    if (!u->applied)
        return wk_fail(err, WKIM_ENOMEM, "maintenance: out of memory");
    u->flushed = u->applied + c->n_groups;
    u->forgot = u->flushed + c->n_groups;
    u->kept_from = u->forgot + c->n_groups;
    if (c->opt.disk_files)
        wk_disk_history_load(&u->history, c->opt.data_dir);
    struct wk_wal_stats st;
    wk_wal_writer_stats(c->writer, &st);
    if (!u->history.log_emptied_ms && (st.live_bytes == st.bytes_written || !c->opt.disk_files))
        u->history.log_emptied_ms = wk_clock_wall_ms(c->opt.clock); /* the log is new */
    const struct wk_space_usage disk = wk_space_measure(c);
    maintain_ballast(c, &disk);
    u->flush_ms = wk_clock_now_us(c->opt.clock) / 1000;
    maintain_history(c, &disk, u->flush_ms);
    if (c->opt.driven)
        return WKIM_OK;
    int rc = wk_thread_create(&c->maintainer, NULL, maintain_loop, c);

    if (rc != 0)
        return wk_fail(err, WKIM_EAGAIN, "maintenance thread: %s", strerror(rc));
    c->running = true;
    pthread_setname_np(c->maintainer, "wk-maintain");
    return WKIM_OK;
}

void wk_maintain_hurry(struct wk_cluster *c)
{
    pthread_mutex_lock(&c->lock);
    c->hurry = true;
    pthread_cond_signal(&c->wake);
    pthread_mutex_unlock(&c->lock);
}

void wk_maintain_stop(struct wk_cluster *c)
{
    if (!c->running)
        return;
    pthread_mutex_lock(&c->lock);
    c->stop = true;
    pthread_cond_signal(&c->wake);
    pthread_mutex_unlock(&c->lock);
    pthread_join(c->maintainer, NULL);
    c->running = false;
}

void wk_maintain_free(struct wk_cluster *c)
{
    for (uint32_t i = 0; i < c->upkeep.n_flushes; i++)
        wk_free(c->upkeep.flushes[i].applied);
    wk_free(c->upkeep.applied);
}
