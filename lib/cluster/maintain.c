/* Keeps the redo log short: flush the store, then let the log forget what the flush covers.  Looks
 * at the space of the disk, and tells when the whole node cannot write. */
#include "cluster/internal.h"
#include <errno.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include "base/clock.h"
#include "base/disk.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/cluster.h"

#define PREPARE_SHARE 10 /* the log's spare file gets this part of the disk's time */
#define REMIND_MS 600000 /* between two lines about the same fault */
#define BUSY_US 10000    /* a sync of the log takes longer on average */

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

    if (u->n_flushes == WK_FLUSHES_MAX)
        maintain_let_go(u, c->n_groups);
    if (!applied)
        return;
    memcpy(applied, u->applied, c->n_groups * sizeof(*applied));
    u->flushes[u->n_flushes++] = (struct wk_flush){ now_ms, applied };
}

/* No entry stays: one of an idle slot would hold every segment since.  The log keeps the term of
 * the last one with the group's state. */
static void maintain_flush(struct wk_cluster *c, uint64_t now_ms)
{
    struct wkim_error err = { 0 };

    for (uint32_t i = 0; i < c->n_groups; i++)
        c->upkeep.applied[i] = atomic_load_explicit(&c->slots[i].applied, memory_order_acquire);
    int rc = wk_store_flush(c->opt.store, &err);
    if (rc != WKIM_OK) {
        wk_log(c->opt.log, WK_LOG_ERROR, "cluster", "flush_failed", "code=%s reason=\"%s\"",
               wkim_err_name(rc), err.text);
        return;
    }
    memcpy(c->upkeep.flushed, c->upkeep.applied, c->n_groups * sizeof(*c->upkeep.flushed));
    maintain_remember(c, now_ms);
}

static void maintain_keep(struct wk_cluster *c, uint64_t now_ms)
{
    struct wk_upkeep *u = &c->upkeep;

    if (u->n_flushes && (!u->room || now_ms >= u->flushes[0].at_ms + c->opt.log_keep_ms))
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

uint64_t wk_cluster_free_bytes(const struct wk_cluster *c)
{
    return atomic_load_explicit(&c->free_bytes, memory_order_relaxed);
}

static int maintain_ask_system(const char *dir, uint64_t *free_bytes, uint64_t *total_bytes)
{
    struct statvfs st;

    if (statvfs(dir, &st) != 0)
        return WKIM_EIO;
    *free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    *total_bytes = (uint64_t)st.f_blocks * st.f_frsize;
    return WKIM_OK;
}

/* Returns true when space has just become scarce.  It has to be a quarter more than the reserve
 * before writes go on. */
static bool maintain_look_at_space(struct wk_cluster *c)
{
    const struct wk_cluster_options *o = &c->opt;
    const bool scarce = atomic_load(&c->scarce);
    uint64_t left, all, reserve = o->reserve_bytes;

    if (!o->data_dir ||
        (o->space ? o->space : maintain_ask_system)(o->data_dir, &left, &all) != WKIM_OK)
        return false;
    atomic_store_explicit(&c->free_bytes, left, memory_order_relaxed);
    reserve = wk_disk_reserve(reserve, all);
    if (scarce)
        reserve += reserve / 4;
    atomic_store(&c->scarce, left < reserve);
    return left < reserve && !scarce;
}

static void maintain_tell_refusal(struct wk_cluster *c, uint64_t now_ms)
{
    struct wk_upkeep *u = &c->upkeep;
    const int code = wk_cluster_refusal(c, WK_SLOT_SKIP);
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
           "text=\"a table is damaged, some of its rows cannot be read: stop the server, "
           "wkim-server check-data names them, repair-data keeps the others; a member of a "
           "cluster is started with an empty dataDir instead, one at a time; keep the old one\"");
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
    const int rc = wk_wal_writer_prepare(c->writer);

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND && rc != WKIM_EAGAIN)
        wk_log(c->opt.log, WK_LOG_WARN, "cluster", "log_prepare_failed",
               "code=%s text=\"log syncs stay slower until segments can be reused\"",
               wkim_err_name(rc));
    return rc == WKIM_EAGAIN;
}

void wk_maintain_run(struct wk_cluster *c, uint64_t now_ms)
{
    struct wk_wal_stats st;

    wk_wal_writer_stats(c->writer, &st);
    const bool give_room = maintain_look_at_space(c);
    c->upkeep.room = st.live_bytes <= c->opt.log_keep_bytes && !atomic_load(&c->scarce);
    maintain_tell_refusal(c, now_ms);
    maintain_tell_damage(c, now_ms);
    const bool release = atomic_exchange(&c->upkeep.release, false);
    while (release && c->upkeep.n_flushes)
        maintain_let_go(&c->upkeep, c->n_groups);
    /* Who has finished a copy is then like any other replica that lags. */
    for (uint32_t i = 0; release && !atomic_load(&c->cuts) && i < c->n_groups; i++)
        atomic_store(&c->slots[i].pin, 0);
    const bool is_long = maintain_log_is_long(c, &st);
    if (is_long)
        c->upkeep.trim_below = st.segment;
    if (release || give_room || is_long || maintain_flush_trims(c, &st)) {
        maintain_flush(c, now_ms);
        c->upkeep.flushed_at = st.bytes_written;
    }
    maintain_keep(c, now_ms);
    maintain_forget(c, now_ms, release);
    maintain_look_at_syncs(c);
    while (c->opt.driven && maintain_prepare_step(c))
        ;
}

/* Sleeps, with the lock held before and after.  False: the node stops. */
static bool maintain_sleep_until(struct wk_cluster *c, uint64_t at_ms)
{
    while (!c->stop && wk_cond_wait_until(&c->wake, &c->lock, at_ms))
        ;
    return !c->stop;
}

static void *maintain_loop(void *arg)
{
    struct wk_cluster *c = arg;
    uint64_t run_ms = wk_now_ms() + WK_MAINTAIN_MS, wake_ms = run_ms;

    pthread_mutex_lock(&c->lock);
    while (maintain_sleep_until(c, wake_ms < run_ms ? wake_ms : run_ms)) {
        pthread_mutex_unlock(&c->lock);
        if (wk_now_ms() >= run_ms) {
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
    if (c->opt.driven)
        return WKIM_OK;
    int rc = wk_thread_create(&c->maintainer, NULL, maintain_loop, c);

    if (rc != 0)
        return wk_fail(err, WKIM_EAGAIN, "maintenance thread: %s", strerror(rc));
    c->running = true;
    pthread_setname_np(c->maintainer, "wk-maintain");
    return WKIM_OK;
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
