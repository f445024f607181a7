#include "cluster/cluster.h"
#include "base/clock.h"
#include "base/cores.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/mem.h"
#include "cluster/path.h"
#include "cluster/rank.h"
#include "cluster/remote.h"
#include "cluster/seed.h"
#include "cluster/survey.h"
#include "cluster/verify.h"
#include "quota/shares.h"

#define REQUEST_MS 10000
#define TIMERS_MIN 64 /* of a shard: arming so many never fails */

static void cluster_runner_start(struct wk_shard *s, struct wk_post *p)
{
    struct wk_slot_runner *r = WK_CONTAINER(p, struct wk_slot_runner, start);
    const struct wk_cluster *c = r->cluster;

    for (uint32_t i = s->index; i < c->n_groups; i = wk_slot_after(i, c->opt.n_shards)) {
        if (wk_seed_resume(&c->slots[i]) || c->opt.control)
            continue;
        c->slots[i].open = true;
        wk_replica_open(&c->slots[i]);
    }
    wk_clocks_start(r->cluster, s);
}

static void cluster_commit_stage(struct wk_shard *s, struct wk_deferred *h)
{
    (void)s;
    wk_slot_apply_round(WK_CONTAINER(h, struct wk_slot_runner, commit));
}

static void cluster_log_stage(struct wk_shard *s, struct wk_deferred *h)
{
    const struct wk_cluster *c = WK_CONTAINER(h, struct wk_slot_runner, wake_log)->cluster;
    (void)s;

    if (c->writer)
        wk_wal_writer_wake(c->writer);
}

static void cluster_follow(struct wk_timer *t)
{
    struct wk_slot_runner *r = WK_CONTAINER(t, struct wk_slot_runner, follow);

    wk_list_move(&r->to_follow, &r->to_apply);
    wk_shard_defer(r->shard, WK_STAGE_COMMIT, &r->commit);
}

/* A shard is woken when all that a sync has for it is in its inbox. */
static void cluster_reports_begin(void *user)
{
    (void)user;
    wk_shard_hold();
}

static void cluster_reports_end(void *user)
{
    wk_shard_release();
    if (wk_space_log_grew(user))
        wk_maintain_hurry(user);
}

static int cluster_init_runners(struct wk_cluster *c)
{
    for (uint32_t i = 0; i < c->opt.n_shards; i++) {
        struct wk_slot_runner *r = &c->runners[i];
        r->cluster = c;
        r->shard = &c->opt.shards[i];
        r->commit.run = cluster_commit_stage;
        r->wake_log.run = cluster_log_stage;
        r->follow.fire = cluster_follow;
        r->start.run = cluster_runner_start;
        r->look.fire = wk_slot_look;
        r->tick.fire = wk_peers_tick;
        r->seeding.fire = wk_seed_look;
        wk_list_init(&r->seeds);
        wk_list_init(&r->cuts);
        wk_list_init(&r->to_apply);
        wk_list_init(&r->to_follow);
        wk_list_init(&r->riding);
        if (wk_txn_new(&r->txn, c->opt.store) != WKIM_OK ||
            (c->opt.loaders && wk_probe_init(&r->probe, c->opt.store) != WKIM_OK) ||
            wk_timers_reserve(&r->shard->timers, TIMERS_MIN) != WKIM_OK ||
            wk_timer_arm(&r->shard->timers, &r->look, 0) != WKIM_OK)
            return WKIM_ENOMEM;
    }
    return WKIM_OK;
}

int wk_cluster_keep_slot_count(struct wk_store *store, struct wk_txn *txn, uint32_t n,
                               struct wkim_error *err)
{
    wk_slot_count_put(txn, n);
    const int rc = wk_txn_commit(txn, err);
    return rc == WKIM_OK ? wk_store_flush(store, err) : rc;
}

/* What was stored counts. */
static int cluster_check_slot_count(struct wk_cluster *c, struct wkim_error *err)
{
    uint32_t stored;
    const int rc = wk_slot_count_get(c->opt.store, &stored);

    if (rc == WKIM_ENOTFOUND)
        return wk_cluster_keep_slot_count(c->opt.store, c->runners[0].txn, c->opt.slot_count, err);
    if (rc != WKIM_OK)
        return wk_fail(err, rc, "the stored slot count cannot be used: %s", wkim_strerror(rc));
    if (stored != c->opt.slot_count)
        wk_log(c->opt.log, WK_LOG_WARN, "cluster", "slot_count_ignored",
               "text=\"config: cluster.slotCount: %u ignored, this cluster was created with %u\"",
               c->opt.slot_count, stored);
    c->opt.slot_count = stored;
    return WKIM_OK;
}

static void cluster_link_lost(struct wk_cluster *c, struct wk_shard *s, uint16_t node)
{
    wk_remote_lost(c, s, node);
    wk_cut_lost(c, s, node);
}

static int cluster_hear_nodes(struct wk_cluster *c)
{
    const struct wk_wire_events told = { cluster_link_lost, wk_peers_link };

    c->paths = wk_paths_new(&c->opt);
    int rc = c->paths ? wk_wire_new(&c->wire, c, told) : WKIM_ENOMEM;

    if (rc == WKIM_OK)
        rc = wk_remote_new(c);
    if (rc == WKIM_OK)
        rc = wk_serve_new(c);
    for (uint32_t i = 0; rc == WKIM_OK && i < c->n_groups; i++)
        rc = wk_dispatch_new(&c->slots[i]);
    if (rc != WKIM_OK)
        return rc;
    wk_peers_listen(c);
    wk_handover_listen(c);
    wk_retire_listen(c);
    wk_seed_listen(c);
    return wk_survey_new(c);
}

static const struct wk_prefetch_steps prefetch_steps = { .run = wk_slot_run,
                                                         .queue_ended = wk_handover_go_on,
                                                         .entry = wk_apply_entry_bytes,
                                                         .apply_again = wk_replica_requeue };

static int cluster_make_slots(struct wk_cluster *c, struct wkim_error *err)
{
    const struct wk_cluster_options *o = &c->opt;
    const struct wk_raft_conf alone = { .voters = { o->node_id }, .n_voters = 1 };

    c->n_groups = o->slot_count + (o->control != NULL);
    c->quiet = wk_calloc(c->n_groups, sizeof(*c->quiet));
    c->slots = c->quiet ? wk_calloc(c->n_groups, sizeof(*c->slots)) : NULL;
    for (uint32_t i = 0; c->slots && i < c->n_groups; i++) {
        struct wk_slot *s = &c->slots[i];
        s->id = i < o->slot_count ? i : WK_SLOT_CONTROL;
        s->machine = i < o->slot_count ? &o->machine : o->control;
        s->member = o->node_id;
        s->first = o->founders.n_voters ? o->founders : alone;
        s->cluster = c;
        s->shard = &o->shards[wk_shard_of_slot(i, o->n_shards)];
        wk_list_init(&s->batch_calls);
        wk_list_init(&s->ride_link);
        wk_list_init(&s->pending);
        wk_list_init(&s->unconfirmed);
        wk_list_init(&s->confirming);
        wk_list_init(&s->handover.parked);
        wk_list_init(&s->apply_link);
        wk_prefetch_init(s, &prefetch_steps);
    }
    atomic_store(&c->phases[WK_SLOT_STARTING], o->slot_count);
    atomic_init(&c->belongs, !o->control);
    int rc = c->slots ? wk_vitals_new(c) : WKIM_ENOMEM;
    if (rc == WKIM_OK && o->transport)
        rc = cluster_hear_nodes(c);
    return rc == WKIM_OK ? rc : wk_fail(err, rc, "cluster: out of memory");
}

/* What the log finds wrong with its files; the slots tell what it means for them. */
static void cluster_log_file_told(void *user, const char *text)
{
    const struct wk_cluster *c = user;

    wk_log(c->opt.log, WK_LOG_ERROR, "cluster", "log_damaged", "text=\"%s\"", text);
}

int wk_cluster_new(struct wk_cluster **out, const struct wk_cluster_options *opt,
                   struct wkim_error *err)
{
    struct wk_cluster *c = wk_calloc(1, sizeof(*c));
    const uint64_t segment = opt->log_segment_bytes ? opt->log_segment_bytes : WK_WAL_SEGMENT_BYTES;
    const uint64_t cache_bytes = wk_shares_of(wk_host_limits()).bytes[WK_FOR_LOG_CACHE];
    struct wk_wal_writer_options wo = { .log = { .segment_bytes = segment,
                                                 .cache_bytes = cache_bytes,
                                                 .tell = cluster_log_file_told,
                                                 .user = c },
                                        .sync = opt->sync,
                                        .driven = opt->driven,
                                        .reports_begin = cluster_reports_begin,
                                        .reports_end = cluster_reports_end,
                                        .user = c };

    if (!c)
        return wk_fail(err, WKIM_ENOMEM, "cluster: out of memory");
    c->opt = *opt;
    c->opt.log_segment_bytes = segment;
    c->opt.request_ms = opt->request_ms ? opt->request_ms : REQUEST_MS;
    if (!c->opt.log_keep_ms)
        c->opt.log_keep_ms = 600000;
    if (!c->opt.log_keep_bytes)
        c->opt.log_keep_bytes = 8ull << 30;
    pthread_mutex_init(&c->lock, NULL);
    pthread_mutex_init(&c->space.lock, NULL);
    pthread_mutex_init(&c->watch.lock, NULL);
    wk_cond_init(&c->watch.wake);
    wk_cond_init(&c->wake);
    c->runners = wk_calloc(opt->n_shards, sizeof(*c->runners));
    int rc = c->runners ? cluster_init_runners(c) : WKIM_ENOMEM;
    rc = rc == WKIM_OK ? cluster_check_slot_count(c, err)
                       : wk_fail(err, rc, "cluster: out of memory");
    if (rc == WKIM_OK)
        rc = cluster_make_slots(c, err);
    if (rc == WKIM_OK &&
        wk_clock_random(opt->clock, &wo.log.salt, sizeof(wo.log.salt)) != WKIM_OK)
        rc = wk_fail(err, WKIM_EIO, "cluster: no randomness");
    if (rc == WKIM_OK)
        rc = wk_wal_writer_new(&c->writer, opt->log_fs, &wo, err);
    if (rc == WKIM_OK && wk_standing_new(c, wk_slot_has_data) != WKIM_OK)
        rc = wk_fail(err, WKIM_ENOMEM, "cluster: out of memory");
    if (rc == WKIM_OK)
        rc = wk_maintain_start(c, err);
    if (rc != WKIM_OK) {
        wk_cluster_free(c);
        return rc;
    }
    wk_clocks_listen(c);
    *out = c;
    return WKIM_OK;
}

void wk_cluster_start(struct wk_cluster *c)
{
    for (uint32_t i = 0; i < c->opt.n_shards; i++)
        wk_shard_post(c->runners[i].shard, &c->runners[i].start);
}

void wk_cluster_refuse(struct wk_cluster *c)
{
    atomic_store(&c->refusing, true);
    wk_maintain_stop(c);
}

struct wk_wal_writer *wk_cluster_writer(const struct wk_cluster *c)
{
    return c->writer;
}

uint64_t wk_cluster_calls(const struct wk_cluster *c)
{
    const uint64_t unasked = atomic_load(&c->stand_ins), all = atomic_load(&c->calls);

    return all > unasked ? all - unasked : 0;
}

static bool cluster_poll_all(struct wk_cluster *c)
{
    bool more = false;

    for (uint32_t i = 0; i < c->opt.n_shards; i++) {
        struct wk_shard *s = &c->opt.shards[i];
        more |= wk_shard_poll(s, s->now_ms, s->wall_ms) <= s->now_ms;
    }
    return more;
}

/* The threads are gone: what is still on its way to a slot must arrive while the slots exist. */
static void cluster_come_to_rest(struct wk_cluster *c)
{
    for (uint32_t i = 0; i < c->opt.n_shards; i++)
        wk_shard_own(&c->opt.shards[i]);
    c->ending = true;
    for (uint32_t i = 0; i < c->n_groups; i++)
        c->slots[i].serving = false;
    wk_wal_writer_free(c->writer); /* reports what it had in hand */
    c->writer = NULL;
    for (uint32_t i = 0; i < c->n_groups; i++)
        wk_slot_end_calls(&c->slots[i], WKIM_ESTOPPED, WKIM_ESTOPPED);
    for (uint32_t i = 0; i < c->n_groups; i++)
        wk_dispatch_end(&c->slots[i]);
    wk_remote_end(c);
    while (cluster_poll_all(c))
        ;
}

void wk_cluster_free(struct wk_cluster *c)
{
    if (!c)
        return;
    wk_maintain_stop(c);
    wk_survey_free(c);
    for (uint32_t i = 0; c->runners && i < c->opt.n_shards; i++) {
        wk_timer_disarm(&c->opt.shards[i].timers, &c->runners[i].look);
        wk_timer_disarm(&c->opt.shards[i].timers, &c->runners[i].tick);
        wk_timer_disarm(&c->opt.shards[i].timers, &c->runners[i].seeding);
        wk_timer_disarm(&c->opt.shards[i].timers, &c->runners[i].follow);
        wk_timer_disarm(&c->opt.shards[i].timers, &c->runners[i].ride);
    }
    if (c->clocks_tick.pos)
        wk_timer_disarm(&c->slots[0].shard->timers, &c->clocks_tick);
    if (c->slots)
        cluster_come_to_rest(c);
    for (uint32_t i = 0; c->slots && i < c->n_groups; i++) {
        wk_replica_fini(&c->slots[i]);
        wk_prefetch_fini(&c->slots[i]);
        wk_free(c->slots[i].dispatch);
    }
    for (uint32_t i = 0; c->runners && i < c->opt.n_shards; i++) {
        if (c->runners[i].cluster)
            wk_cut_look(&c->runners[i], 0);
        wk_replica_free_persists(&c->runners[i]);
        wk_txn_free(c->runners[i].txn);
        wk_probe_fini(&c->runners[i].probe);
    }
    wk_serve_free(c);
    wk_remote_free(c);
    wk_wire_free(c->wire);
    wk_paths_free(c->paths);
    wk_vitals_free(c);
    wk_maintain_free(c);
    wk_verify_free(c);
    wk_standing_free(c);
    wk_free(c->slots);
    wk_free(c->quiet);
    wk_free(c->runners);
    pthread_mutex_destroy(&c->lock);
    pthread_mutex_destroy(&c->space.lock);
    pthread_mutex_destroy(&c->watch.lock);
    pthread_cond_destroy(&c->watch.wake);
    pthread_cond_destroy(&c->wake);
    wk_free(c);
}

uint32_t wk_slot_among(uint32_t count, wkim_slice key)
{
    return wk_crc32_ieee(key) % count;
}

uint32_t wk_cluster_slot_of(const struct wk_cluster *c, wkim_slice key)
{
    return wk_slot_among(c->opt.slot_count, key);
}

struct wk_shard *wk_cluster_shard_of(const struct wk_cluster *c, uint32_t slot)
{
    return wk_slot_at(c, slot)->shard;
}

bool wk_cluster_is_alone(const struct wk_cluster *c)
{
    return !c->wire;
}

uint32_t wk_cluster_slot_count(const struct wk_cluster *c)
{
    return c->opt.slot_count;
}

uint32_t wk_cluster_ready(const struct wk_cluster *c)
{
    return c->writer && wk_cluster_refusal(c, false) == WKIM_OK
               ? wk_cluster_in_phase(c, WK_SLOT_SERVING) +
                     wk_cluster_in_phase(c, WK_SLOT_FOLLOWING)
               : 0;
}

uint32_t wk_cluster_in_phase(const struct wk_cluster *c, enum wk_slot_phase phase)
{
    return atomic_load(&c->phases[phase]);
}

struct wk_store *wk_cluster_store(const struct wk_cluster *c)
{
    return c->opt.store;
}

struct wk_readers *wk_cluster_readers(const struct wk_cluster *c)
{
    return c->opt.readers;
}

uint64_t wk_cluster_log_delay_ms(const struct wk_cluster *c)
{
    return wk_wal_writer_delay_ms(c->writer);
}

void wk_cluster_log_stats(struct wk_cluster *c, struct wk_wal_stats *out)
{
    wk_wal_writer_stats(c->writer, out);
}

void wk_cluster_count(const struct wk_cluster *c, struct wk_cluster_counters *out,
                      struct wk_wal_counters *log)
{
    for (uint32_t i = 0; i < c->opt.n_shards; i++)
        wk_metric_sum(out, &c->runners[i].count, sizeof(*out));
    wk_metric_sum(log, wk_wal_writer_counters(c->writer), sizeof(*log));
}

uint64_t wk_cluster_apply_gap(const struct wk_cluster *c)
{
    uint64_t most = 0;

    for (uint32_t i = 0; i < c->opt.slot_count; i++) {
        uint64_t applied = atomic_load_explicit(&c->slots[i].applied, memory_order_relaxed);
        uint64_t to = atomic_load_explicit(&c->slots[i].committed, memory_order_relaxed);
        if (to > applied && to - applied > most)
            most = to - applied;
    }
    return most;
}

struct wk_slot *wk_cluster_slot(const struct wk_cluster *c, uint32_t slot)
{
    return wk_slot_at(c, slot);
}
