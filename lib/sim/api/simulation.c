#include "sim/net.h"
#include <stdio.h>
#include <wkim/sys/sim.h>
#include "config/config.h"
#include "node/node.h"
#include "sim/api/bucket.h"
#include "sim/api/threads.h"

#define SYNC_US 1000
#define BOOT_MS 125               /* ids of messages and connections need time between two starts */
#define WALL_AHEAD_MS 67225600000 /* a run begins on 1 January 2026 */
#define SEGMENT_BYTES (1u << 20)  /* of the log; they are in memory */

struct machine {
    struct wk_sim_host host;
    struct wk_node_world world;
    struct wk_transport transport;
    struct wk_sim_threads threads;
    struct wkim_sim *sim;
    wkim_node *node; /* NULL: none */
    int crash;       /* 0, WKIM_SIM_KILL or WKIM_SIM_POWER_CUT */
};

struct wkim_sim {
    struct wk_sim_time time;
    struct wk_rng rng;
    struct wk_sim_net *net;
    struct wk_sim_bucket bucket;
    uint32_t count;
    struct machine machines[WK_SIM_HOSTS_MAX];
};

/* ---- the world of a node --------------------------------------------------------------------- */

static void simulation_configure(void *user, struct wk_cluster_options *o)
{
    struct machine *m = user;

    o->driven = true;
    o->log_fs = &m->host.fs;
    o->log_segment_bytes = SEGMENT_BYTES;
    o->data_dir = m->host.dir;
    o->space = wk_sim_host_space;
    o->transport = m->sim->count > 1 ? &m->transport : NULL;
    for (uint32_t id = 1; id <= m->sim->count; id++)
        o->founders.voters[o->founders.n_voters++] = id;
}

static void simulation_started(void *user)
{
    struct machine *m = user;
    struct wk_sim_host *h = &m->host;

    h->cluster = m->node->cluster;
    h->readers = m->node->readers;
    h->background = m->node->background;
    h->paused_until = 0;
    wk_sim_host_adopt(h, m->node->shards, m->node->n_shards);
    wk_sim_host_run(h);
    wk_sim_net_up(h->net, h);
}

static void simulation_sleep(void *user, uint32_t ms)
{
    wkim_sim_run(((struct machine *)user)->sim, ms);
}

static void simulation_stopped(void *user)
{
    struct machine *m = user;

    m->host.up = false;
    wk_sim_net_down(m->host.net, &m->host, m->crash == WKIM_SIM_POWER_CUT);
}

static void simulation_freed(void *user)
{
    struct machine *m = user;

    wk_sim_host_disarm(&m->host);
    if (m->crash == WKIM_SIM_POWER_CUT)
        wk_sim_disk_cut(m->host.disk, (enum wk_sim_cut)wk_rng_below(&m->host.rng, 3));
    else
        wk_sim_disk_kill(m->host.disk);
    wk_sim_store_crash(m->host.store);
    wk_sim_store_refuse_commits(m->host.store, WKIM_OK);
    wk_sim_store_refuse_flushes(m->host.store, WKIM_OK);
    m->node = NULL;
    m->crash = 0;
}

static void *simulation_start_thread(void *user, void *(*run)(void *), void *arg)
{
    return wk_sim_thread_start(&((struct machine *)user)->threads, run, arg);
}

static void simulation_polled(struct wk_sim_host *h, struct wk_shard *s)
{
    (void)s;
    wk_sim_threads_poll(&WK_CONTAINER(h, struct machine, host)->threads);
}

static const struct wk_task_threads threads = { simulation_start_thread, wk_sim_thread_wait,
                                                wk_sim_thread_wake, wk_sim_thread_join };

struct wk_sim_bucket *wk_sim_bucket(wkim_sim *s)
{
    return &s->bucket;
}

struct wk_sim_bucket *wk_sim_bucket_of_node(const wkim_node *n)
{
    return wk_sim_bucket(((struct machine *)n->world->user)->sim);
}

/* ---- faults ---------------------------------------------------------------------------------- */

static int simulation_check_host(const wkim_sim *s, uint32_t host)
{
    if (!s)
        return wk_refuse(WKIM_EINVAL, "sim is NULL");
    if (host < 1 || host > s->count)
        return wk_refuse(WKIM_EINVAL, "there is no host %u; use 1 to %u", host, s->count);
    return WKIM_OK;
}

/* Nothing that the stop does reaches disk or network. */
static int simulation_crash(struct machine *m, int kind)
{
    if (!m->host.up)
        return wk_refuse(WKIM_EINVAL, "no node runs on host %u", m->host.id);
    m->crash = kind;
    simulation_stopped(m);
    wk_sim_disk_stop_at(m->host.disk, 1, false);
    wk_sim_store_refuse_commits(m->host.store, WKIM_EIO);
    wk_sim_store_refuse_flushes(m->host.store, WKIM_EIO);
    (void)wkim_node_stop(m->node, 0);
    return WKIM_OK;
}

static int simulation_separate(wkim_sim *s, uint32_t host, int kind, uint32_t other)
{
    if (other == host || other > s->count)
        return wk_refuse(WKIM_EINVAL, "value %u: name another host, or 0 for all", other);
    for (uint32_t id = 1; id <= s->count; id++) {
        if (id == host || (other && id != other))
            continue;
        if (kind == WKIM_SIM_CUT)
            wk_sim_net_cut(s->net, host - 1, id - 1, true);
        else
            wk_sim_net_mute(s->net, host - 1, id - 1, true);
    }
    return WKIM_OK;
}

static void simulation_fill_disk(struct wk_sim_host *h, bool full)
{
    h->scarce = full;
    wk_sim_disk_space(h->disk, full ? 0 : UINT64_MAX);
}

int wkim_sim_fault(wkim_sim *s, uint32_t host, int kind, int32_t value)
{
    const int rc = simulation_check_host(s, host);

    if (rc != WKIM_OK)
        return rc;
    if (value < 0 && kind != WKIM_SIM_CLOCK_STEP)
        return wk_refuse(WKIM_EINVAL, "value %d: only a clock step may be negative", value);
    struct machine *m = &s->machines[host - 1];
    const uint64_t us = (uint32_t)value * WK_SIM_MS;
    switch (kind) {
    case WKIM_SIM_KILL:
    case WKIM_SIM_POWER_CUT: return simulation_crash(m, kind);
    case WKIM_SIM_CUT:
    case WKIM_SIM_MUTE: return simulation_separate(s, host, kind, (uint32_t)value);
    case WKIM_SIM_SLOW_DISK: m->host.sync_us = us + 1; break;
    case WKIM_SIM_FULL_DISK: simulation_fill_disk(&m->host, true); break;
    case WKIM_SIM_PAUSE: m->host.paused_until = s->time.now_us + us; break;
    case WKIM_SIM_CLOCK_STEP: m->host.wall_ms += value; break;
    default: return wk_refuse(WKIM_EINVAL, "kind %d is no wkim_sim_fault_kind", kind);
    }
    return WKIM_OK;
}

void wkim_sim_heal(wkim_sim *s)
{
    for (uint32_t a = 0; a < s->count; a++) {
        s->machines[a].host.sync_us = SYNC_US;
        simulation_fill_disk(&s->machines[a].host, false);
        for (uint32_t b = 0; b < a; b++) {
            wk_sim_net_mute(s->net, a, b, false);
            wk_sim_net_mute(s->net, b, a, false);
            wk_sim_net_cut(s->net, a, b, false);
        }
    }
}

/* ---- time ------------------------------------------------------------------------------------ */

void wkim_sim_run(wkim_sim *s, uint32_t ms)
{
    const uint64_t until = s->time.now_us + ms * WK_SIM_MS;

    while (wk_sim_step(&s->time, until))
        ;
}

int wkim_sim_next(wkim_sim *s, wkim_queue *q, wkim_reply **out, uint32_t timeout_ms)
{
    const uint64_t until = s->time.now_us + timeout_ms * WK_SIM_MS;
    int rc;

    do
        rc = wkim_queue_next(q, out, 0);
    while (rc == WKIM_EAGAIN && wk_sim_step(&s->time, until));
    return rc;
}

uint64_t wkim_sim_now_ms(const wkim_sim *s)
{
    return s->time.now_us / WK_SIM_MS;
}

uint32_t wkim_sim_random(wkim_sim *s, uint32_t n)
{
    return n ? (uint32_t)wk_rng_below(&s->rng, n) : 0;
}

/* ---- life ------------------------------------------------------------------------------------ */

static struct wk_sim_host *simulation_add_host(wkim_sim *s)
{
    struct machine *m = &s->machines[s->count++];
    struct wk_sim_host *h = &m->host;

    wk_sim_host_init(h, &s->time, (uint16_t)s->count);
    wk_rng_seed(&h->rng, wk_rng_next(&s->rng));
    wk_sim_host_new_disks(h, NULL);
    h->clock_us = (1 + wk_rng_below(&h->rng, 1000)) * WK_SIM_S;
    h->wall_ms = WALL_AHEAD_MS;
    h->sync_us = h->read_us = SYNC_US;
    h->polled = simulation_polled;
    m->threads.host = h;
    wk_list_init(&m->threads.all);
    m->sim = s;
    m->transport = wk_sim_net_transport(h);
    m->world = (struct wk_node_world){ .store = wk_sim_store_of(h->store),
                                       .configure = simulation_configure,
                                       .started = simulation_started,
                                       .sleep = simulation_sleep,
                                       .stopped = simulation_stopped,
                                       .freed = simulation_freed,
                                       .threads = &threads,
                                       .bucket = &wk_sim_bucket_calls,
                                       .user = m };
    return h;
}

int wkim_sim_new(wkim_sim **out, uint64_t seed, uint32_t hosts)
{
    struct wk_sim_net_options o = { .count = hosts };

    if (!out)
        return wk_refuse(WKIM_EINVAL, "out is NULL");
    if (hosts < 1 || hosts > WK_SIM_HOSTS_MAX)
        return wk_refuse(WKIM_EINVAL, "hosts is %u; use 1 to %u", hosts, WK_SIM_HOSTS_MAX);
    wkim_sim *s = wk_sim_must(wk_calloc(1, sizeof(*s)));
    wk_timers_init(&s->time.timers);
    wk_rng_seed(&s->rng, seed);
    wk_rng_seed(&o.rng, wk_rng_next(&s->rng));
    for (uint32_t i = 0; i < hosts; i++)
        o.hosts[i] = simulation_add_host(s);
    s->net = wk_sim_net_new(&s->time, &o);
    *out = s;
    return WKIM_OK;
}

void wkim_sim_free(wkim_sim *s)
{
    if (!s)
        return;
    for (struct machine *m = s->machines; m < s->machines + s->count; m++) {
        if (m->host.up)
            (void)simulation_crash(m, WKIM_SIM_KILL);
        wkim_node_free(m->node);
    }
    wk_timers_fini(&s->time.timers);
    wk_sim_net_free(s->net);
    wk_buf_fini(&s->bucket.ids);
    for (uint32_t i = 0; i < s->count; i++)
        wk_sim_host_fini(&s->machines[i].host);
    wk_free(s);
}

static int simulation_make_node(struct machine *m, const wkim_config *cfg)
{
    const long long shards = wkim_config_int(cfg, "limits.shards");
    wkim_config *own;
    char id[8];

    if (shards > WK_SIM_SHARDS_MAX)
        return wk_refuse(WKIM_EINVAL, "limits.shards is %lld; a simulated node has at most %u",
                         shards, WK_SIM_SHARDS_MAX);
    if (wk_config_clone(&own, cfg) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "configuration: out of memory");
    snprintf(id, sizeof(id), "%u", m->host.id);
    int rc = wkim_config_set(own, "cluster.nodeId", id, WKIM_SOURCE_FLAG, NULL);
    if (rc == WKIM_OK && shards == 0) /* not by the cores of this machine */
        rc = wkim_config_set(own, "limits.shards", "1", WKIM_SOURCE_FLAG, NULL);
    if (rc == WKIM_OK)
        rc = wkim_node_new(&m->node, own);
    wkim_config_free(own);
    return rc;
}

int wkim_sim_node_new(wkim_node **out, wkim_sim *s, uint32_t host, const wkim_config *cfg)
{
    int rc = simulation_check_host(s, host);

    if (rc != WKIM_OK)
        return rc;
    if (!out || !cfg)
        return wk_refuse(WKIM_EINVAL, "out or cfg is NULL");
    struct machine *m = &s->machines[host - 1];
    if (m->node)
        return wk_refuse(WKIM_EBUSY, "host %u has a node; wkim_node_free it first", host);
    rc = simulation_make_node(m, cfg);
    if (rc != WKIM_OK)
        return rc;
    m->node->world = &m->world;
    m->node->clock = &m->host.clock;
    wkim_sim_run(s, BOOT_MS);
    *out = m->node;
    return WKIM_OK;
}
