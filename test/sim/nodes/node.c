#include "node.h"
#include <stdio.h>
#include <stdlib.h>
#include "net.h"
#include "places.h"
#include "replicas.h"

#define WALL_MS 1700000000000 /* of all clocks when a run begins */
#define STEP_US (2 * WORLD_S)  /* the most that each step of a stop takes */
#define DISK_BYTES (1ull << 30)

/* ---- what a node takes from outside ---------------------------------------------------------- */

static uint64_t node_now_us(const struct node *n)
{
    return n->world->now_us + n->clock_us;
}

static uint64_t clock_now_us(void *user)
{
    return node_now_us(user);
}

static uint64_t node_wall_ms(const struct node *n)
{
    return (uint64_t)((int64_t)(WALL_MS + n->world->now_us / 1000) + n->wall_ms);
}

static uint64_t clock_wall_ms(void *user)
{
    return node_wall_ms(user);
}

static int clock_random(void *user, void *p, size_t bytes)
{
    struct node *n = user;

    for (size_t i = 0; i < bytes; i++)
        ((uint8_t *)p)[i] = (uint8_t)wk_rng_next(&n->rng);
    return WKIM_OK;
}

static void on_log(void *user, int level, const char *room, const char *event, const char *fields)
{
    static const char *const never[] = { "log_damaged", "slot_parked", "state_damaged",
                                         "message_refused" };
    struct node *n = user;

    n->world->count.seeded += strcmp(event, "slot_seeded") == 0;
    world_trace(n->world, "n%u %s %s %s %s", n->id, level >= WK_LOG_ERROR ? "ERROR" : "log", room,
                event, fields);
    for (size_t i = 0; i < sizeof(never) / sizeof(never[0]); i++) {
        /* A file that was not begun is kept, should the log have forgotten that. */
        if (strcmp(event, never[i]) == 0 && !strstr(fields, "is kept as"))
            world_fail(n->world, never[i], "n%u %s", n->id, fields);
    }
}

/* The folder that the cluster asks about is a member of the node. */
static int disk_space(const char *dir, uint64_t *free_bytes, uint64_t *total_bytes)
{
    const struct node *n = WK_CONTAINER(dir, const struct node, dir[0]);

    *total_bytes = DISK_BYTES;
    *free_bytes = n->scarce ? 1 : DISK_BYTES / 2;
    return WKIM_OK;
}

/* ---- its threads, one turn after the other --------------------------------------------------- */

static uint64_t until_ms(const struct node *n, uint64_t at_ms)
{
    const uint64_t now = node_now_us(n);
    return at_ms * 1000 > now ? at_ms * 1000 - now : 0;
}

/* A paused process finds its turns later. */
static bool put_off(struct node *n, struct wk_timer *t)
{
    if (n->paused_until <= n->world->now_us)
        return false;
    world_arm(n->world, t, n->paused_until - n->world->now_us);
    return true;
}

/* The node has run, or was given something: its helpers look for work. */
static void node_touched(struct node *n)
{
    if (sim_disk_stopped(n->disk)) { /* the process or the machine died at this operation */
        world_arm_sooner(n->world, &n->death, 0);
        return;
    }
    const uint64_t due = wk_wal_writer_due_ms(n->cluster->writer);
    if (due != UINT64_MAX && !n->writes.pos)
        world_arm(n->world, &n->writes,
                  due == 0 ? draw_delay(&n->rng, n->sync_us) : until_ms(n, due));
    if (wk_readers_queued(n->readers) > 0 && !n->reads.pos)
        world_arm(n->world, &n->reads, draw_delay(&n->rng, n->read_us));
}

static void shard_wake(void *user)
{
    struct node_turns *t = user;
    world_arm_sooner(t->node->world, &t->timer, draw_delay(&t->node->rng, 20));
}

/* While it runs all other shards are foreign: what crosses shards travels by post. */
static uint64_t shard_poll(struct node *n, struct wk_shard *s)
{
    const uint64_t us = node_now_us(n);

    s->now_us = us;
    wk_shard_own(s);
    const uint64_t next = wk_shard_poll(s, us / 1000, node_wall_ms(n));
    s->owner_thread = 0;
    return next;
}

static void shard_turn(struct wk_timer *t)
{
    struct node_turns *turns = WK_CONTAINER(t, struct node_turns, timer);
    struct wk_shard *s = turns->shard;
    struct node *n = turns->node;

    if (put_off(n, t))
        return;
    wk_shard_awake(s);
    const uint64_t next = shard_poll(n, s);
    if (next <= s->now_ms || !wk_shard_sleep(s))
        world_arm(n->world, t, draw_delay(&n->rng, 20));
    else if (next != UINT64_MAX)
        world_arm_sooner(n->world, t, until_ms(n, next));
    replicas_look(n, s);
    node_touched(n);
}

static void writer_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, writes);

    if (put_off(n, t))
        return;
    wk_wal_writer_run(n->cluster->writer, node_now_us(n) / 1000);
    node_touched(n);
}

static void reader_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, reads);

    if (put_off(n, t))
        return;
    (void)wk_readers_run(n->readers);
    node_touched(n);
}

static void upkeep_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, upkeep);

    if (put_off(n, t))
        return;
    wk_maintain_run(n->cluster, node_now_us(n) / 1000);
    world_arm(n->world, t, WK_MAINTAIN_MS * WORLD_MS);
    node_touched(n);
}

/* ---- start ----------------------------------------------------------------------------------- */

static void on_flush(void *user)
{
    struct node *n = user;

    if (n->dies_in_flush)
        sim_disk_stop_at(n->disk, sim_disk_ops(n->disk) + 1 + draw(&n->rng, 4), false);
    n->dies_in_flush = false;
}

static void on_applied(void *user, uint32_t slot, uint64_t index, uint64_t hash)
{
    replicas_applied(user, slot, index, hash);
}

static void start_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, start);

    if (!n->up)
        node_start(n);
}

static void death_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, death);

    if (!n->up)
        return;
    node_end(n, draw(&n->rng, 2) ? NODE_LOSES_POWER : NODE_IS_KILLED,
             (enum sim_cut)draw(&n->rng, 3));
    node_start_later(n, 3 * WORLD_S);
}

/* What the stop waits for: calls end, others lead, the last calls end.  False: it is over. */
static bool stop_waits(struct node *n)
{
    switch (n->stop_step) {
    case 0:
    case 2:
        return wk_cluster_calls(n->cluster) != 0;
    case 1:
        return wk_cluster_leave(n->cluster, 0) != 0;
    default:
        return false;
    }
}

static void stop_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, stop);

    if (!n->up)
        return;
    if (!stop_waits(n) || n->world->now_us >= n->step_until_us) {
        n->step_until_us = n->world->now_us + STEP_US;
        if (++n->stop_step == 2)
            wk_cluster_refuse(n->cluster);
    }
    if (n->stop_step < 3) {
        world_arm(n->world, t, 10 * WORLD_MS);
        return;
    }
    node_end(n, NODE_STOPS, SIM_CUT_KEEP);
    node_start_later(n, 3 * WORLD_S);
}

/* In the order of wkim_node_stop. */
void node_stop(struct node *n)
{
    if (!n->up || n->stop.pos)
        return;
    world_trace(n->world, "n%u is to stop", n->id);
    n->takes_calls = false;
    n->stop_step = 0;
    n->step_until_us = n->world->now_us + STEP_US;
    im_keep_stop(n->im);
    world_arm(n->world, &n->stop, 1);
}

void node_disk_speed(struct node *n, uint64_t sync_us)
{
    n->sync_us = sync_us ? sync_us : n->own_sync_us;
    n->read_us = n->sync_us / 3;
}

static void node_new_disk(struct node *n)
{
    const struct sim_store_events ev = { on_applied, on_flush, n };

    n->disk = sim_disk_new(draw(&n->rng, UINT64_MAX));
    n->fs = sim_disk_fs(n->disk);
    n->store = sim_store_new(draw(&n->rng, UINT64_MAX), &ev);
}

void node_renew(struct node *n)
{
    world_trace(n->world, "n%u gets an empty disk", n->id);
    sim_store_free(n->store);
    sim_disk_free(n->disk);
    node_new_disk(n);
    n->generation++;
}

struct node *node_new(struct world *w, uint16_t id)
{
    struct node *n = must(calloc(1, sizeof(*n)));

    n->world = w;
    n->id = id;
    world_rng(w, &n->rng, 'n', id);
    n->clock = (struct wk_clock){ clock_now_us, clock_wall_ms, clock_random, n };
    n->log = (struct wk_log){ w->trace ? WK_LOG_DEBUG : WK_LOG_INFO, on_log, n };
    node_new_disk(n);
    n->own_sync_us = 50u << draw(&n->rng, 9);
    node_disk_speed(n, 0);
    n->writes.fire = writer_turn;
    n->reads.fire = reader_turn;
    n->upkeep.fire = upkeep_turn;
    n->start.fire = start_turn;
    n->death.fire = death_turn;
    n->stop.fire = stop_turn;
    snprintf(n->dir, sizeof(n->dir), "data");
    return n;
}

static void init_shards(struct node *n)
{
    const uint32_t count = (uint32_t)n->world->plan.shards;

    for (uint32_t i = 0; i < count; i++) {
        struct node_turns *t = &n->turns[i];
        t->node = n;
        t->shard = &n->shards[i];
        t->timer.fire = shard_turn;
        t->look = (struct wk_timer){ .fire = places_look };
        wk_shard_init(&n->shards[i], i, count);
        wk_shard_set_wake(&n->shards[i], shard_wake, t);
    }
}

static int make_im(struct node *n)
{
    const struct im_options o = { .shards = n->shards,
                                  .n_shards = (uint32_t)n->world->plan.shards,
                                  .node_id = n->id,
                                  .log = &n->log,
                                  .clock = &n->clock,
                                  .allowlist_off_of_person = true,
                                  .idempotent = true,
                                  .idle_channels_max = 1 + draw(&n->rng, 40),
                                  .conversations_max = 1000,
                                  .tag_expire_ms = 60000,
                                  .event_streams_max = 100,
                                  .event_bytes_max = 1048576,
                                  .event_deltas_max = 1000,
                                  .event_idle_ms = 60000,
                                  .event_sweep_ms = 10000 };
    return im_new(&n->im, &o);
}

/* Who was away for longer is seeded anew. */
static void shorten_log(struct node *n, struct wk_cluster_options *o)
{
    if (n->world->plan.moves == 1) {
        o->log_bytes_max = UINT64_MAX;
        return;
    }
    if (draw(&n->rng, 2))
        o->log_bytes_max = 0;
    o->log_keep_ms = 1 + draw(&n->rng, 4000);
}

static int make_cluster(struct node *n)
{
    const struct plan *p = &n->world->plan;
    const uint64_t segment = 8192u << draw(&n->rng, 5);
    struct wk_cluster_options o = { .node_id = n->id,
                                    .slot_count = (uint32_t)p->slots,
                                    .shards = n->shards,
                                    .n_shards = (uint32_t)p->shards,
                                    .store = sim_store_of(n->store),
                                    .log_fs = &n->fs,
                                    .readers = n->readers,
                                    .log = &n->log,
                                    .clock = &n->clock,
                                    .machine = im_machine(n->im),
                                    .log_segment_bytes = segment,
                                    .log_bytes_max = segment * (2 + draw(&n->rng, 6)),
                                    .reserve_bytes = 1000,
                                    .data_dir = n->dir,
                                    .space = disk_space,
                                    .sync = true,
                                    .driven = true };
    struct wkim_error err = { 0 };

    if (p->nodes > 1) {
        shorten_log(n, &o);
        n->transport = net_transport(n->world->net, n);
        o.transport = &n->transport;
        for (uint64_t i = 1; i <= p->nodes; i++)
            o.founders.voters[o.founders.n_voters++] = i;
    }
    n->control = o.machine;
    if (places_move(n->world))
        o.control = &n->control;
    const int rc = wk_cluster_new(&n->cluster, &o, &err);

    if (rc != WKIM_OK)
        world_trace(n->world, "n%u does not start: %s", n->id, err.text);
    return rc;
}

static void disarm_all(struct node *n)
{
    struct wk_timer *all[] = { &n->writes, &n->reads, &n->upkeep, &n->start, &n->death,
                               &n->stop };

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        world_disarm(n->world, all[i]);
    for (uint32_t i = 0; i < n->world->plan.shards; i++)
        world_disarm(n->world, &n->turns[i].timer);
}

/* What a node does when its threads are gone. */
static void drain(struct node *n)
{
    for (int round = 0; round < 64; round++) {
        for (uint32_t i = 0; i < n->world->plan.shards; i++)
            (void)shard_poll(n, &n->shards[i]);
    }
}

/* Everything in memory goes, in the order of wkim_node_stop and wkim_node_free. */
static void tear_down(struct node *n, enum node_end how)
{
    n->ending = true;
    if (n->im)
        im_keep_stop(n->im);
    if (n->cluster)
        wk_cluster_refuse(n->cluster);
    wk_readers_free(n->readers);
    n->readers = NULL;
    drain(n);
    if (how == NODE_STOPS)
        (void)wk_store_flush(sim_store_of(n->store), NULL);
    wk_cluster_free(n->cluster);
    n->cluster = NULL;
    drain(n);
    im_free(n->im);
    n->im = NULL;
    for (uint32_t i = 0; i < n->world->plan.shards; i++)
        wk_shard_fini(&n->shards[i]);
    disarm_all(n);
    n->ending = false;
}

static int node_make(struct node *n)
{
    int rc = wk_readers_new(&n->readers, 0, 256);

    if (rc == WKIM_OK)
        rc = make_im(n);
    return rc == WKIM_OK ? make_cluster(n) : rc;
}

void node_start(struct node *n)
{
    n->life++;
    n->clock_us = (1 + draw(&n->rng, 1000)) * WORLD_S;
    n->paused_until = 0;
    world_trace(n->world, "n%u starts, life %u", n->id, n->life);
    init_shards(n);
    if (node_make(n) != WKIM_OK) { /* its disk fails now, too */
        tear_down(n, NODE_IS_KILLED);
        sim_disk_kill(n->disk);
        node_start_later(n, WORLD_S);
        return;
    }
    im_set_cluster(n->im, n->cluster);
    n->up = n->takes_calls = true;
    for (uint32_t i = 0; i < n->world->plan.shards; i++)
        world_arm(n->world, &n->turns[i].timer, draw(&n->rng, 1000));
    world_arm(n->world, &n->upkeep, WK_MAINTAIN_MS * WORLD_MS);
    wk_cluster_start(n->cluster);
    places_start(n);
    net_node_up(n->world->net, n);
    node_touched(n);
}

void node_start_later(struct node *n, uint64_t max_us)
{
    world_arm(n->world, &n->start, 1 + draw(&n->rng, max_us));
}

void node_end(struct node *n, enum node_end how, enum sim_cut cut)
{
    static const char *const words[] = { "stops", "is killed", "loses power" };
    struct world *w = n->world;

    if (!n->up)
        return;
    world_trace(w, "n%u %s", n->id, words[how]);
    n->up = n->takes_calls = false;
    net_node_down(w->net, n, how == NODE_LOSES_POWER);
    if (how != NODE_STOPS)
        sim_disk_stop_at(n->disk, 1, false); /* nothing that its end does reaches the disk */
    tear_down(n, how);
    if (how == NODE_LOSES_POWER)
        sim_disk_cut(n->disk, cut);
    else
        sim_disk_kill(n->disk);
    sim_store_crash(n->store);
    w->count.kills += how == NODE_IS_KILLED;
    w->count.cuts += how == NODE_LOSES_POWER;
    w->count.stops += how == NODE_STOPS;
}

void node_free(struct node *n)
{
    if (n->up)
        node_end(n, NODE_IS_KILLED, SIM_CUT_KEEP);
    disarm_all(n);
    sim_store_free(n->store);
    sim_disk_free(n->disk);
    free(n);
}
