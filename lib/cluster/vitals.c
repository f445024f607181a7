/* Measures how long this node's work waits, and leaves the judgement to slow.c and survey.c.
 *
 * Work that hangs never reports a duration, so waits are measured from outside: each look at the
 * log writer, the readers and the shards adds the time since the last look to whatever still waits.
 * A probe stands in for real work where there is none.  A sample is the longest wait since the
 * previous sample. */
#include "cluster/vitals.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/mem.h"
#include "cluster/internal.h"
#include "cluster/slow.h"

#define LOOK_MS 200U
#define GAP_MS_MAX 2000U /* of the time between two looks, so much counts */
#define STALL_MS 500U    /* shorter waits count when they end */
#define JOB_MS 2000U     /* a reader may compute for so long */
#define WAIT_MS_MAX 3600000U

/* A post to a shard, or a read. */
struct errand {
    struct wk_post post;
    struct wk_vitals *vitals;
    uint64_t sent_us;
    uint32_t wait_ms;
    bool out, seen; /* seen: by a look */
};

struct wk_vitals {
    const struct wk_cluster *cluster;
    _Atomic uint64_t looked_ms;
    _Atomic uint32_t wait_ms[WK_RESOURCES], best_us[WK_RESOURCES];
    pthread_mutex_t lock;               /* of what follows */
    uint32_t peak_us[WK_RESOURCES];     /* since the last sample */
    struct wk_wal_syncs syncs, sampled; /* at the last look, and the last sample */
    uint32_t readers_ms, loaders_ms;
    struct wk_read_job job;
    bool read_failed; /* belongs to the job */
    struct errand read, shards[];
};

static void vitals_note(struct wk_vitals *v, enum wk_resource r, uint64_t us)
{
    if (us > v->peak_us[r])
        v->peak_us[r] = (uint32_t)MIN(us, WAIT_MS_MAX * UINT64_C(1000));
}

/* ---- probes ---------------------------------------------------------------------------------- */

static void vitals_end(struct errand *e, enum wk_resource r, uint64_t now_us, bool failed)
{
    struct wk_vitals *v = e->vitals;

    pthread_mutex_lock(&v->lock);
    vitals_note(v, r, now_us > e->sent_us ? now_us - e->sent_us : 1);
    if (failed)
        v->peak_us[r] = WK_SLOW_FAILED;
    e->out = e->seen = false;
    e->wait_ms = 0;
    pthread_mutex_unlock(&v->lock);
}

static void vitals_shard_turns(struct wk_shard *s, struct wk_post *p)
{
    vitals_end(WK_CONTAINER(p, struct errand, post), WK_RESOURCE_SHARDS, s->now_ms * 1000, false);
}

/* Reads a file beside the tables, and drops it from the page cache so that the device answers. */
static void vitals_read(struct wk_read_job *j)
{
    struct wk_vitals *v = WK_CONTAINER(j, struct wk_vitals, job);
    const char *dir = v->cluster->opt.store->dir;
    char path[PATH_MAX], byte;

    if (!dir || j->stopping)
        return;
    (void)snprintf(path, sizeof(path), "%s/FORMAT", dir);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);

    v->read_failed = (fd < 0 || pread(fd, &byte, 1, 0) < 0) && errno == EIO;
    if (fd < 0)
        return;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
}

static void vitals_read_done(struct wk_read_job *j)
{
    struct wk_vitals *v = WK_CONTAINER(j, struct wk_vitals, job);

    vitals_end(&v->read, WK_RESOURCE_READ, wk_clock_now_us(v->cluster->opt.clock), v->read_failed);
}

void wk_vitals_probe_read(const struct wk_cluster *c)
{
    struct wk_vitals *v = c->vitals;

    pthread_mutex_lock(&v->lock);
    if (!v->read.out) {
        v->job = (struct wk_read_job){ .run = vitals_read, .done = vitals_read_done };
        v->read.sent_us = wk_clock_now_us(c->opt.clock);
        v->read.out = wk_readers_submit(c->opt.loaders, &v->job) == WKIM_OK;
    }
    pthread_mutex_unlock(&v->lock);
}

/* ---- looks, under the lock ------------------------------------------------------------------- */

static uint32_t vitals_longer(uint32_t wait_ms, bool waits, uint32_t gap_ms)
{
    return waits ? MIN(wait_ms + gap_ms, WAIT_MS_MAX) : 0;
}

/* A log that cannot be written at all is a fault with its own report (fault.c). */
static uint32_t vitals_look_at_syncs(struct wk_vitals *v, uint32_t gap_ms)
{
    const struct wk_wal_syncs before = v->syncs;

    v->syncs = wk_wal_writer_syncs(v->cluster->writer);
    return vitals_longer(v->wait_ms[WK_RESOURCE_SYNC],
                         before.busy && v->syncs.busy && before.count == v->syncs.count &&
                             wk_wal_writer_fault(v->cluster->writer) == WKIM_OK,
                         gap_ms);
}

static uint32_t vitals_look_at_reads(struct wk_vitals *v, uint32_t gap_ms)
{
    const struct wk_cluster_options *o = &v->cluster->opt;

    v->readers_ms = vitals_longer(v->readers_ms, wk_readers_overdue(o->readers), gap_ms);
    v->loaders_ms = vitals_longer(v->loaders_ms, wk_readers_overdue(o->loaders), gap_ms);
    v->read.wait_ms = vitals_longer(v->read.wait_ms, v->read.seen, gap_ms);
    v->read.seen = v->read.out;
    const uint32_t job_ms = MAX(v->readers_ms, v->loaders_ms);

    return job_ms > JOB_MS && job_ms > v->read.wait_ms ? job_ms : v->read.wait_ms;
}

static uint32_t vitals_look_at_shards(struct wk_vitals *v, uint32_t gap_ms)
{
    const struct wk_cluster_options *o = &v->cluster->opt;
    uint32_t longest_ms = 0;

    for (uint32_t i = 0; i < o->n_shards; i++) {
        struct errand *e = &v->shards[i];

        e->wait_ms = vitals_longer(e->wait_ms, e->out, gap_ms);
        longest_ms = MAX(longest_ms, e->wait_ms);
        if (e->out)
            continue;
        e->out = true;
        e->sent_us = v->looked_ms * 1000;
        wk_shard_post_unhurried(&o->shards[i], &e->post);
    }
    return longest_ms;
}

static void vitals_look(struct wk_vitals *v, uint64_t now_ms)
{
    const uint64_t passed_ms = now_ms - atomic_exchange(&v->looked_ms, now_ms);
    const uint32_t gap_ms = (uint32_t)MIN(passed_ms, GAP_MS_MAX);

    v->wait_ms[WK_RESOURCE_SYNC] = vitals_look_at_syncs(v, gap_ms);
    v->wait_ms[WK_RESOURCE_READ] = vitals_look_at_reads(v, gap_ms);
    v->wait_ms[WK_RESOURCE_SHARDS] = vitals_look_at_shards(v, gap_ms);
    for (enum wk_resource r = 0; r < WK_RESOURCES; r++)
        if (v->wait_ms[r] >= STALL_MS)
            vitals_note(v, r, v->wait_ms[r] * UINT64_C(1000));
}

/* ---- results --------------------------------------------------------------------------------- */

uint32_t wk_vitals_wait_ms(const struct wk_cluster *c, enum wk_resource r, uint64_t now_ms)
{
    struct wk_vitals *v = c->vitals;

    if (now_ms >= v->looked_ms + LOOK_MS && !c->refusing && c->writer) {
        pthread_mutex_lock(&v->lock);
        if (now_ms >= v->looked_ms + LOOK_MS)
            vitals_look(v, now_ms);
        pthread_mutex_unlock(&v->lock);
    }
    return v->wait_ms[r];
}

bool wk_vitals_hangs_alone(const struct wk_cluster *c, enum wk_resource r, uint64_t now_ms)
{
    const uint32_t wait_ms = wk_vitals_wait_ms(c, r, now_ms);

    return wait_ms >= WK_VITALS_HUNG_MS && wait_ms / WK_SLOW_FACTOR >= c->vitals->best_us[r] / 1000;
}

/* This node's own hangs are looked up, because the survey's shard may be the one. */
enum wk_fitness wk_vitals_fitness(const struct wk_cluster *c, uint16_t node, uint64_t now_ms)
{
    for (enum wk_resource r = 0; node == c->opt.node_id && r < WK_RESOURCES; r++)
        if (wk_vitals_hangs_alone(c, r, now_ms))
            return WK_UNFIT;
    return atomic_load(&c->fitness[node]);
}

static void vitals_note_syncs(struct wk_vitals *v)
{
    const struct wk_wal_syncs before = v->sampled;

    v->sampled = wk_wal_writer_syncs(v->cluster->writer);
    const uint64_t count = v->sampled.count - before.count;

    if (count && v->sampled.failures != before.failures)
        v->peak_us[WK_RESOURCE_SYNC] = WK_SLOW_FAILED;
    else if (count)
        vitals_note(v, WK_RESOURCE_SYNC, 1 + (v->sampled.us - before.us) / count);
}

uint32_t wk_vitals_sample(const struct wk_cluster *c, enum wk_resource r, uint32_t best_us)
{
    struct wk_vitals *v = c->vitals;

    pthread_mutex_lock(&v->lock);
    if (r == WK_RESOURCE_SYNC)
        vitals_note_syncs(v);
    const uint32_t us = v->peak_us[r];

    v->peak_us[r] = 0;
    v->best_us[r] = best_us;
    pthread_mutex_unlock(&v->lock);
    return us;
}

int wk_vitals_new(struct wk_cluster *c)
{
    struct wk_vitals *v = wk_calloc(1, sizeof(*v) + c->opt.n_shards * sizeof(v->shards[0]));

    c->vitals = v;
    if (!v)
        return WKIM_ENOMEM;
    v->cluster = c;
    v->read.vitals = v;
    for (uint32_t i = 0; i < c->opt.n_shards; i++)
        v->shards[i] = (struct errand){ .post.run = vitals_shard_turns, .vitals = v };
    pthread_mutex_init(&v->lock, NULL);
    return WKIM_OK;
}

void wk_vitals_free(struct wk_cluster *c)
{
    if (c->vitals)
        pthread_mutex_destroy(&c->vitals->lock);
    wk_free(c->vitals);
}
