/* One whole node: real shards, log, cluster and im, driven on virtual time. */
#ifndef NODES_NODE_H
#define NODES_NODE_H
#include "cluster/clocks.h"
#include "cluster/internal.h"
#include "im/im.h"
#include "world.h"

struct node_turns { /* of a shard */
    struct wk_timer look;    /* of the shard itself, at the places of its slots (places.h) */
    bool looked;
    struct node *node;
    struct wk_shard *shard;
};

struct node {
    struct world *world;
    struct wk_sim_host host;
    uint16_t id;             /* 1.. */
    bool takes_calls;        /* clients reach it */
    bool ending;             /* what is answered now reaches nobody */
    uint32_t life;
    uint16_t generation;     /* disks before this one */
    struct wk_log log;
    uint64_t step_until_us;  /* of its stop */
    uint8_t stop_step;
    uint64_t own_sync_us;
    bool dies_in_flush;
    struct wk_shard shards[SHARDS_MAX];
    struct node_turns turns[SHARDS_MAX];
    struct wk_transport transport;
    struct im *im;
    struct wk_clocks *clocks;
    struct wk_clocks_state last_time; /* on its disk */
    struct wk_slot_machine control; /* nobody opens its slot */
    struct wk_control *controller;  /* the real one, in its place (controller.h); NULL */
    struct {
        struct wk_sim_disk *disk; /* NULL: there is none */
        struct wk_fs fs;
        struct wk_sim_store *store;
    } spare;
    struct wk_timer start, stop;
    uint64_t hash[SLOTS_MAX + 1]; /* sums over the rows of each slot, and over those of the node */
    uint32_t changed;             /* bits of the slots that the present batch changes */
};

enum node_end {
    NODE_STOPS,     /* as by SIGTERM, which node_stop begins */
    NODE_IS_KILLED, /* the system lives on */
    NODE_LOSES_POWER
};

struct node *node_new(struct world *w, uint16_t id);
void node_free(struct node *n); /* it is down */
void node_start(struct node *n); /* it is down; when it cannot start now it tries again */
void node_stop(struct node *n);  /* calls under way are answered first */
void node_end(struct node *n, enum node_end how, enum wk_sim_cut cut);
void node_start_later(struct node *n, uint64_t max_us);
void node_renew(struct node *n); /* it is down; its disk is empty from now on */
/* It is down; its disk and its spare one change places.  Without a spare, it gets an empty one. */
void node_swap_disk(struct node *n);
void node_drop_spare_disk(struct node *n);
void node_disk_speed(struct node *n, uint64_t sync_us); /* 0: its own */
#endif
