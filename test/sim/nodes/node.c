#include "node.h"
#include "base/level.h"
#include "clock.h"
#include "controller.h"
#include "feed.h"
#include <stdio.h>
#include <stdlib.h>
#include "live.h"
#include "places.h"
#include "quiet.h"
#include "recovery.h"
#include "replicas.h"
#include "rows.h"
#include "verifier.h"

#define STEP_US (2 * WK_SIM_S)  /* the most that each step of a stop takes */

/* ---- what a node takes from outside ---------------------------------------------------------- */

static const _Atomic uint32_t newest_level = WK_LEVEL_NEWEST;

static void on_log(void *user, int level, const char *room, const char *event, const char *fields)
{
    static const char *const never[] = { "log_damaged", "slot_parked", "state_damaged",
                                         "message_refused" };
    struct node *n = user;
    const bool refills = n->world->merges && strcmp(event, "state_damaged") == 0;

    n->world->count.seeded += strcmp(event, "slot_seeded") == 0;
    n->world->count.merged += strcmp(event, "replicas_merged") == 0;
    world_trace(n->world, "n%u %s %s %s %s", n->id, level >= WK_LOG_ERROR ? "ERROR" : "log", room,
                event, fields);
    clock_logged(n, event, fields);
    for (size_t i = 0; i < sizeof(never) / sizeof(never[0]); i++) {
        /* A file that was not begun is kept, should the log have forgotten that. */
        if (strcmp(event, never[i]) == 0 && !strstr(fields, "is kept as") && !refills)
            world_fail(n->world, never[i], "n%u %s", n->id, fields);
    }
}

/* ---- start ----------------------------------------------------------------------------------- */

static void on_flush(void *user)
{
    struct node *n = user;

    if (n->dies_in_flush)
        wk_sim_disk_stop_at(n->host.disk, wk_sim_disk_ops(n->host.disk) + 1 + draw(&n->host.rng, 4),
                            false);
    n->dies_in_flush = false;
}

static void on_polled(struct wk_sim_host *h, struct wk_shard *s)
{
    replicas_look(WK_CONTAINER(h, struct node, host), s);
    quiet_look(WK_CONTAINER(h, struct node, host), s);
}

static void start_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, start);

    if (!n->host.up)
        node_start(n);
}

static void death_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, host.death);

    if (!n->host.up)
        return;
    node_end(n, draw(&n->host.rng, 2) ? NODE_LOSES_POWER : NODE_IS_KILLED,
             (enum wk_sim_cut)draw(&n->host.rng, 3));
    node_start_later(n, 3 * WK_SIM_S);
}

/* What the stop waits for: calls end, others lead, the last calls end.  False: it is over. */
static bool stop_waits(struct node *n)
{
    switch (n->stop_step) {
    case 0:
    case 2:
        return wk_cluster_calls(n->host.cluster) != 0;
    case 1:
        return wk_cluster_leave(n->host.cluster, 0) != 0;
    default:
        return false;
    }
}

static void stop_turn(struct wk_timer *t)
{
    struct node *n = WK_CONTAINER(t, struct node, stop);

    if (!n->host.up)
        return;
    if (!stop_waits(n) || n->world->time.now_us >= n->step_until_us) {
        n->step_until_us = n->world->time.now_us + STEP_US;
        if (++n->stop_step == 2)
            wk_cluster_refuse(n->host.cluster);
    }
    if (n->stop_step < 3) {
        wk_sim_arm(&n->world->time, t, 10 * WK_SIM_MS);
        return;
    }
    node_end(n, NODE_STOPS, WK_SIM_CUT_KEEP);
    node_start_later(n, 3 * WK_SIM_S);
}

/* In the order of wkim_node_stop. */
void node_stop(struct node *n)
{
    if (!n->host.up || n->stop.pos)
        return;
    world_trace(n->world, "n%u is to stop", n->id);
    n->takes_calls = false;
    n->stop_step = 0;
    n->step_until_us = n->world->time.now_us + STEP_US;
    im_keep_stop(n->im);
    wk_cluster_end_rides(n->host.cluster);
    wk_sim_arm(&n->world->time, &n->stop, 1);
}

void node_disk_speed(struct node *n, uint64_t sync_us)
{
    n->host.sync_us = sync_us ? sync_us : n->own_sync_us;
    n->host.read_us = n->host.sync_us / 3;
}

static void node_new_disk(struct node *n)
{
    const struct wk_sim_store_events ev = { rows_changing, rows_written, on_flush, n };

    memset(n->hash, 0, sizeof(n->hash));
    wk_sim_host_new_disks(&n->host, &ev);
}

void node_renew(struct node *n)
{
    world_trace(n->world, "n%u gets an empty disk", n->id);
    node_new_disk(n);
    n->last_time = (struct wk_clocks_state){ 0 };
    n->generation++;
}

void node_swap_disk(struct node *n)
{
    const struct wk_sim_host old = n->host;

    world_trace(n->world, "n%u gets %s disk", n->id, n->spare.disk ? "its other" : "an empty");
    n->host.disk = n->spare.disk;
    n->host.fs = n->spare.fs;
    n->host.store = n->spare.store;
    n->spare.disk = old.disk;
    n->spare.fs = old.fs;
    n->spare.store = old.store;
    if (!n->host.disk)
        node_new_disk(n);
    memset(n->hash, 0, sizeof(n->hash));
    wk_sim_store_crash(n->host.store); /* which sums up its rows */
}

void node_drop_spare_disk(struct node *n)
{
    wk_sim_host_fini(&(struct wk_sim_host){ .disk = n->spare.disk, .store = n->spare.store });
    n->spare.disk = NULL;
    n->spare.store = NULL;
}

struct node *node_new(struct world *w, uint16_t id)
{
    struct node *n = wk_sim_must(calloc(1, sizeof(*n)));

    n->world = w;
    n->id = id;
    wk_sim_host_init(&n->host, &w->time, id);
    world_rng(w, &n->host.rng, 'n', id);
    n->log = (struct wk_log){ w->trace ? WK_LOG_DEBUG : WK_LOG_INFO, on_log, n };
    node_new_disk(n);
    n->own_sync_us = 50u << draw(&n->host.rng, 9);
    node_disk_speed(n, 0);
    n->host.polled = on_polled;
    n->start.fire = start_turn;
    n->host.death.fire = death_turn;
    n->stop.fire = stop_turn;
    return n;
}

static void init_shards(struct node *n)
{
    const uint32_t count = (uint32_t)n->world->plan.shards;

    for (uint32_t i = 0; i < count; i++) {
        struct node_turns *t = &n->turns[i];
        t->node = n;
        t->shard = &n->shards[i];
        t->look = (struct wk_timer){ .fire = places_look };
        wk_shard_init(&n->shards[i], i, count);
        n->shards[i].phase_ms = 37u * n->id;
        n->shards[i].clock = wk_clocks_clock(n->clocks);
    }
    wk_sim_host_adopt(&n->host, n->shards, count);
}

static int make_im(struct node *n)
{
    const struct im_options o = { .shards = n->shards,
                                  .n_shards = (uint32_t)n->world->plan.shards,
                                  .node_id = n->id,
                                  .log = &n->log,
                                  .clock = wk_clocks_clock(n->clocks),
                                  .retention = clock_retention(n->world),
                                  .allowlist_off_of_person = true,
                                  .idempotent = true,
                                  .feed = feed_options(n->world),
                                  .idle_channels_max = 1 + draw(&n->host.rng, 40),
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
    if (n->world->plan.moves == 1 && n->world->plan.recover != RECOVER_ON) {
        o->log_bytes_max = UINT64_MAX;
        return;
    }
    if (draw(&n->host.rng, 2))
        o->log_bytes_max = 0;
    o->log_keep_ms = 1 + draw(&n->host.rng, 4000);
}

static int make_cluster(struct node *n)
{
    const struct plan *p = &n->world->plan;
    const uint64_t segment = 8192u << draw(&n->host.rng, 5);
    struct wk_cluster_options o = { .node_id = n->id,
                                    .slot_count = (uint32_t)p->slots,
                                    .shards = n->shards,
                                    .n_shards = (uint32_t)p->shards,
                                    .store = wk_sim_store_of(n->host.store),
                                    .log_fs = &n->host.fs,
                                    .readers = n->host.readers,
                                    .loaders = n->host.readers,
                                    .log = &n->log,
                                    .clock = wk_clocks_clock(n->clocks),
                                    .clocks = n->clocks,
                                    .machine = im_machine(n->im),
                                    .level = &newest_level,
                                    .log_segment_bytes = segment,
                                    .log_bytes_max = segment * (2 + draw(&n->host.rng, 6)),
                                    .reserve_bytes = 1000,
                                    .ride_ms = WK_RIDE_MS,
                                    .data_dir = n->host.dir,
                                    .space = wk_sim_host_space,
                                    .sync = true,
                                    .probes = true,
                                    .driven = true };
    struct wkim_error err = { 0 };

    if (p->nodes > 1) {
        shorten_log(n, &o);
        n->transport = wk_sim_net_transport(&n->host);
        o.transport = &n->transport;
        for (uint64_t i = 1; i <= p->nodes; i++)
            o.founders.voters[o.founders.n_voters++] = i;
    }
    n->control = o.machine;
    if (places_move(n->world))
        o.control = &n->control;
    int rc = p->recover == RECOVER_ON ? controller_new(n, &o) : WKIM_OK;

    if (rc == WKIM_OK)
        rc = wk_cluster_new(&n->host.cluster, &o, &err);
    if (rc != WKIM_OK)
        world_trace(n->world, "n%u does not start: %s", n->id, err.text);
    return rc;
}

/* What a node does when its threads are gone. */
static void drain(struct node *n)
{
    for (int round = 0; round < 64; round++) {
        for (uint32_t i = 0; i < n->world->plan.shards; i++)
            (void)wk_sim_host_poll(&n->host, &n->shards[i]);
    }
}

/* Everything in memory goes, in the order of wkim_node_stop and wkim_node_free. */
static void tear_down(struct node *n, enum node_end how)
{
    n->ending = true;
    while (!verifier_stop(n))
        drain(n);
    if (n->im)
        im_keep_stop(n->im);
    if (n->host.cluster)
        wk_cluster_refuse(n->host.cluster);
    if (n->host.readers) /* not freed yet: what is drained below may still ask them */
        wk_readers_stop(n->host.readers);
    drain(n);
    if (how == NODE_STOPS)
        (void)wk_store_flush(wk_sim_store_of(n->host.store), NULL);
    wk_control_stop(n->controller);
    wk_cluster_free(n->host.cluster);
    n->host.cluster = NULL;
    drain(n);
    wk_control_free(n->controller);
    n->controller = NULL;
    im_free(n->im);
    n->im = NULL;
    wk_readers_free(n->host.readers);
    n->host.readers = NULL;
    for (uint32_t i = 0; i < n->world->plan.shards; i++)
        wk_shard_fini(&n->shards[i]);
    wk_clocks_free(n->clocks);
    wk_sim_host_disarm(&n->host);
    wk_sim_disarm(&n->world->time, &n->start);
    wk_sim_disarm(&n->world->time, &n->stop);
    n->ending = false;
}

static int node_make(struct node *n)
{
    int rc = wk_readers_new(&n->host.readers, 0, 256);

    if (rc == WKIM_OK)
        rc = make_im(n);
    return rc == WKIM_OK ? make_cluster(n) : rc;
}

void node_start(struct node *n)
{
    n->life++;
    n->host.clock_us = (1 + draw(&n->host.rng, 1000)) * WK_SIM_S;
    n->host.paused_until = 0;
    world_trace(n->world, "n%u starts, life %u", n->id, n->life);
    clock_start(n);
    init_shards(n);
    if (node_make(n) != WKIM_OK) { /* its disk fails now, too */
        tear_down(n, NODE_IS_KILLED);
        wk_sim_disk_kill(n->host.disk);
        node_start_later(n, WK_SIM_S);
        return;
    }
    im_set_cluster(n->im, n->host.cluster);
    if (n->world->merges)
        verifier_start(n);
    n->takes_calls = true;
    wk_sim_host_run(&n->host);
    wk_cluster_start(n->host.cluster);
    if (n->controller && wk_control_start(n->controller, n->host.cluster, NULL) != WKIM_OK)
        abort();
    places_start(n);
    live_node_starts(n);
    wk_sim_net_up(n->world->net, &n->host);
    wk_sim_host_touch(&n->host);
}

void node_start_later(struct node *n, uint64_t max_us)
{
    wk_sim_arm(&n->world->time, &n->start, 1 + draw(&n->host.rng, max_us));
}

void node_end(struct node *n, enum node_end how, enum wk_sim_cut cut)
{
    static const char *const words[] = { "stops", "is killed", "loses power" };
    struct world *w = n->world;

    if (!n->host.up)
        return;
    world_trace(w, "n%u %s", n->id, words[how]);
    n->host.up = n->takes_calls = false;
    wk_sim_net_down(w->net, &n->host, how == NODE_LOSES_POWER);
    if (how != NODE_STOPS)
        wk_sim_disk_stop_at(n->host.disk, 1,
                            false); /* nothing that its end does reaches the disk */
    live_node_ends(n);
    tear_down(n, how);
    if (how == NODE_LOSES_POWER)
        wk_sim_disk_cut(n->host.disk, cut);
    else
        wk_sim_disk_kill(n->host.disk);
    memset(n->hash, 0, sizeof(n->hash));
    wk_sim_store_crash(n->host.store);
    n->changed = 0;
    w->count.kills += how == NODE_IS_KILLED;
    w->count.cuts += how == NODE_LOSES_POWER;
    w->count.stops += how == NODE_STOPS;
}

void node_free(struct node *n)
{
    node_drop_spare_disk(n);
    wk_sim_host_fini(&n->host);
    free(n);
}
