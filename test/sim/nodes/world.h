/* One run: virtual time, randomness from one seed, what a run consists of, how it fails. */
#ifndef NODES_WORLD_H
#define NODES_WORLD_H
#include <stdbool.h>
#include "sim/net.h"

#define NODES_MAX WK_SIM_HOSTS_MAX
#define SHARDS_MAX WK_SIM_SHARDS_MAX
#define SLOTS_MAX 16
#define CHANNELS_MAX 8
#define CLIENTS_MAX 16
#define FAULTS_MAX 64

/* All that a run depends on: two runs of the same plan are the same to the last event.  Clients and
 * faults draw from generators of their own, so that taking some away changes little else. */
struct plan {
    uint64_t seed;
    uint64_t nodes, shards, slots, clients, channels, faults;
    uint64_t without; /* bit k: fault k is left out */
    uint64_t length;  /* ms of faults and clients; then all is healed */
    uint64_t moves;   /* 2: logs get short, disks are lost, slots leave nodes; 1: none of it;
                       * 3: as 2, but slots move because the replica count changes */
    uint64_t gray;    /* 2: lasting faults of links and disks follow (gray.h) */
    uint64_t viewers; /* of live channels (live.h); never drawn */
    uint64_t merge;   /* 2: in the end, replicas lose rows and are merged (merge.h) */
    uint64_t recover; /* 2: a majority is lost and recovered, instead of all that (recovery.h) */
};
/* Numbers of *p that are not 0 stay. */
void plan_draw(struct plan *p);

struct node;
struct client;
struct book;
struct clock_fault;
struct fault;
struct ledger;
struct live;
struct planner;
struct quiet;
struct replicas;
struct world {
    struct plan plan;
    bool trace;
    struct wk_sim_time time;
    struct node *nodes[NODES_MAX];
    struct client *clients[CLIENTS_MAX];
    struct book *book;
    struct replicas *replicas;
    struct quiet *quiet;
    struct planner *planner;
    struct live *live;
    struct ledger *ledger;
    struct wk_sim_net *net;
    struct fault *faults;
    struct clock_fault *clock_fault;
    bool clocks_stepped; /* at random, perhaps on most nodes */
    uint32_t leaves[SLOTS_MAX]; /* bit k: node k + 1 is to have no replica (places.h) */
    bool was_slow;      /* the net was: frames may be many seconds late */
    bool calm;          /* the faults are over, clients only end what they began */
    bool merges;        /* replicas differ, and the nodes have verifiers (merge.h) */
    uint64_t faults_before_merge;
    const char *rule;   /* what was broken; NULL: nothing */
    char why[400];
    int64_t ids;        /* of messages */
    uint64_t orders;    /* of SENDs */
    uint64_t hash;      /* of everything that happened */
    struct tally {      /* to see that rare paths are reached */
        uint64_t kills, cuts, stops, faults, acked, refused, unknown, reads, links, leaders, seeded;
        uint64_t quiet_faults; /* that hit a node which led a quiet group */
        uint64_t grown, shrunk; /* slots that reached another number of voters before the healing */
        uint64_t joined, viewed, expelled;
        uint64_t merged, deletions_kept;
        uint64_t recoveries, given_up, lossy, emptied, rivals, returned, returned_together;
        uint64_t interrupted[5]; /* by step */
    } count;
};

/* Of an actor: kind is any letter. */
void world_rng(const struct world *w, struct wk_rng *r, char kind, uint64_t number);
uint64_t draw(struct wk_rng *r, uint64_t n); /* 0 .. n-1 */
void world_note(struct world *w, uint64_t a, uint64_t b, uint64_t c); /* into the hash */
void world_trace(const struct world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* rule: a few words that name the broken rule; the first counts. */
void world_fail(struct world *w, const char *rule, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

bool world_run(struct world *w, uint64_t us, bool (*cond)(struct world *w));

/* The whole run; true: nothing is broken. */
struct world *world_new(const struct plan *p, bool trace);
bool world_play(struct world *w);
void world_free(struct world *w);
#endif
