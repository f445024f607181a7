#include "sim/host.h"
#include "cluster/driven.h"

#define WALL_MS 1700000000000 /* of all clocks when a run begins */
#define DISK_BYTES (1ull << 30)

static uint64_t host_now_us(const struct wk_sim_host *h)
{
    return h->time->now_us + h->clock_us;
}

static uint64_t host_clock_now_us(void *user)
{
    return host_now_us(user);
}

static uint64_t host_wall_ms(const struct wk_sim_host *h)
{
    return (uint64_t)((int64_t)(WALL_MS + h->time->now_us / 1000) + h->wall_ms);
}

static uint64_t host_clock_wall_ms(void *user)
{
    return host_wall_ms(user);
}

static int host_clock_random(void *user, void *p, size_t bytes)
{
    struct wk_sim_host *h = user;

    for (size_t i = 0; i < bytes; i++)
        ((uint8_t *)p)[i] = (uint8_t)wk_rng_next(&h->rng);
    return WKIM_OK;
}

/* The folder that the cluster asks about is a member of the host. */
int wk_sim_host_space(const char *dir, uint64_t *free_bytes, uint64_t *total_bytes)
{
    const struct wk_sim_host *h = WK_CONTAINER(dir, const struct wk_sim_host, dir[0]);

    *total_bytes = DISK_BYTES;
    *free_bytes = h->scarce ? 1 : DISK_BYTES / 2;
    return WKIM_OK;
}

/* ---- its threads, one turn after the other --------------------------------------------------- */

static uint64_t host_until_ms(const struct wk_sim_host *h, uint64_t at_ms)
{
    const uint64_t now = host_now_us(h);
    return at_ms * 1000 > now ? at_ms * 1000 - now : 0;
}

/* A paused process finds its turns later, one that has ended never. */
static bool host_put_off(struct wk_sim_host *h, struct wk_timer *t, uint64_t held_until)
{
    const uint64_t until = held_until > h->paused_until ? held_until : h->paused_until;

    if (!h->up)
        return true;
    if (until <= h->time->now_us)
        return false;
    wk_sim_arm(h->time, t, until - h->time->now_us);
    return true;
}

/* The node has run, or was given something: its helpers look for work. */
void wk_sim_host_touch(struct wk_sim_host *h)
{
    if (wk_sim_disk_stopped(h->disk)) { /* the process or the machine died at this operation */
        wk_sim_arm_sooner(h->time, &h->death, 0);
        return;
    }
    const uint64_t due = wk_wal_writer_due_ms(wk_cluster_writer(h->cluster));
    if (due != UINT64_MAX && !h->writes.pos)
        wk_sim_arm(h->time, &h->writes,
                   due != 0    ? host_until_ms(h, due)
                   : h->steady ? h->sync_us
                               : wk_sim_delay(&h->rng, h->sync_us));
    const bool jobs = h->background && wk_readers_queued(h->background) > 0;
    if ((jobs || wk_readers_queued(h->readers) > 0) && !h->reads.pos)
        wk_sim_arm(h->time, &h->reads, h->steady ? h->read_us : wk_sim_delay(&h->rng, h->read_us));
}

static void host_shard_wake(void *user)
{
    struct wk_sim_turns *t = user;
    wk_sim_arm_sooner(t->host->time, &t->timer, wk_sim_delay(&t->host->rng, 20));
}

/* While it runs all other shards are foreign: what crosses shards travels by post. */
uint64_t wk_sim_host_poll(struct wk_sim_host *h, struct wk_shard *s)
{
    const uint64_t us = host_now_us(h);

    s->now_us = us;
    wk_shard_own(s);
    const uint64_t next =
        wk_shard_poll(s, us / 1000, wk_clock_wall_ms(s->clock ? s->clock : &h->clock));
    s->owner_thread = 0;
    return next;
}

static void host_shard_turn(struct wk_timer *t)
{
    struct wk_sim_turns *turns = WK_CONTAINER(t, struct wk_sim_turns, timer);
    struct wk_shard *s = turns->shard;
    struct wk_sim_host *h = turns->host;

    if (host_put_off(h, t, turns->held_until))
        return;
    wk_shard_awake(s);
    const uint64_t next = wk_sim_host_poll(h, s);
    if (next <= s->now_ms || !wk_shard_sleep(s))
        wk_sim_arm(h->time, t, wk_sim_delay(&h->rng, 20));
    else if (next != UINT64_MAX)
        wk_sim_arm_sooner(h->time, t, host_until_ms(h, next));
    if (h->polled)
        h->polled(h, s);
    wk_sim_host_touch(h);
}

static void host_writer_turn(struct wk_timer *t)
{
    struct wk_sim_host *h = WK_CONTAINER(t, struct wk_sim_host, writes);

    if (host_put_off(h, t, h->syncs_held_until))
        return;
    wk_wal_writer_set_round_us(wk_cluster_writer(h->cluster), h->sync_us);
    wk_wal_writer_run(wk_cluster_writer(h->cluster), host_now_us(h) / 1000);
    wk_sim_host_touch(h);
}

static void host_reader_turn(struct wk_timer *t)
{
    struct wk_sim_host *h = WK_CONTAINER(t, struct wk_sim_host, reads);

    if (host_put_off(h, t, h->reads_held_until))
        return;
    (void)wk_readers_run(h->readers);
    if (h->background)
        (void)wk_readers_run(h->background);
    wk_sim_host_touch(h);
}

static void host_upkeep_turn(struct wk_timer *t)
{
    struct wk_sim_host *h = WK_CONTAINER(t, struct wk_sim_host, upkeep);

    if (host_put_off(h, t, 0))
        return;
    wk_maintain_run(h->cluster, host_now_us(h) / 1000);
    wk_sim_arm(h->time, t, WK_MAINTAIN_MS * WK_SIM_MS);
    wk_sim_host_touch(h);
}

/* ---- life ------------------------------------------------------------------------------------ */

void wk_sim_host_init(struct wk_sim_host *h, struct wk_sim_time *time, uint16_t id)
{
    *h = (struct wk_sim_host){ .time = time,
                               .id = id,
                               .clock = { host_clock_now_us, host_clock_wall_ms, host_clock_random,
                                          h, NULL, NULL },
                               .dir = "data",
                               .writes.fire = host_writer_turn,
                               .reads.fire = host_reader_turn,
                               .upkeep.fire = host_upkeep_turn };
}

void wk_sim_host_fini(struct wk_sim_host *h)
{
    wk_sim_store_free(h->store);
    wk_sim_disk_free(h->disk);
}

void wk_sim_host_new_disks(struct wk_sim_host *h, const struct wk_sim_store_events *ev)
{
    wk_sim_host_fini(h);
    h->disk = wk_sim_disk_new(wk_rng_below(&h->rng, UINT64_MAX));
    h->fs = wk_sim_disk_fs(h->disk);
    h->store = wk_sim_store_new(wk_rng_below(&h->rng, UINT64_MAX), ev);
}

void wk_sim_host_adopt(struct wk_sim_host *h, struct wk_shard *shards, uint32_t count)
{
    WK_ASSERT(count <= WK_SIM_SHARDS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        h->turns[i].host = h;
        h->turns[i].shard = &shards[i];
        h->turns[i].timer.fire = host_shard_turn;
        wk_shard_set_wake(&shards[i], host_shard_wake, &h->turns[i]);
    }
}

void wk_sim_host_run(struct wk_sim_host *h)
{
    h->up = true;
    for (uint32_t i = 0; i < h->turns[0].shard->count; i++)
        wk_sim_arm(h->time, &h->turns[i].timer, wk_rng_below(&h->rng, 1000));
    wk_sim_arm(h->time, &h->upkeep, WK_MAINTAIN_MS * WK_SIM_MS);
}

void wk_sim_host_disarm(struct wk_sim_host *h)
{
    struct wk_timer *all[] = { &h->writes, &h->reads, &h->upkeep, &h->death };

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        wk_sim_disarm(h->time, all[i]);
    for (uint32_t i = 0; i < WK_SIM_SHARDS_MAX; i++)
        wk_sim_disarm(h->time, &h->turns[i].timer);
}
