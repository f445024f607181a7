/* A simulated machine: clocks, disk and store, and the threads of the node that runs on it. */
#ifndef WK_SIM_HOST_H
#define WK_SIM_HOST_H
#include "cluster/cluster.h"
#include "sim/disk.h"
#include "sim/store.h"
#include "sim/time.h"

#define WK_SIM_SHARDS_MAX 4

struct wk_sim_turns { /* of a shard */
    struct wk_timer timer;
    uint64_t held_until; /* it alone stands still */
    struct wk_sim_host *host;
    struct wk_shard *shard;
};

struct wk_sim_host {
    struct wk_sim_time *time;
    struct wk_sim_net *net;
    uint16_t id; /* 1.. */
    bool up;
    struct wk_rng rng;
    struct wk_clock clock;
    uint64_t clock_us;         /* its monotonic clock is so far ahead of true time */
    int64_t wall_ms;           /* its wall clock, too */
    uint64_t paused_until;     /* as by SIGSTOP */
    uint64_t syncs_held_until, reads_held_until;
    uint64_t sync_us, read_us; /* mean times of the disk at present */
    bool steady;               /* every sync and read takes exactly so long */
    bool scarce;               /* the disk says that there is hardly room left */
    char dir[8];               /* the argument of wk_sim_host_space */
    struct wk_sim_disk *disk;
    struct wk_fs fs;
    struct wk_sim_store *store;
    /* Borrowed from the node while it is up. */
    struct wk_cluster *cluster;
    struct wk_readers *readers, *background; /* background may be NULL */
    struct wk_sim_turns turns[WK_SIM_SHARDS_MAX];
    struct wk_timer writes, reads, upkeep;
    struct wk_timer death; /* armed when the disk stops dead; who makes it stop sets `fire` */
    void (*polled)(struct wk_sim_host *h, struct wk_shard *s); /* after a turn; may be NULL */
};

void wk_sim_host_init(struct wk_sim_host *h, struct wk_sim_time *time, uint16_t id);
/* Empty ones, in place of those it had.  Seed h->rng first.  ev may be NULL. */
void wk_sim_host_new_disks(struct wk_sim_host *h, const struct wk_sim_store_events *ev);
void wk_sim_host_fini(struct wk_sim_host *h);
/* `space` of wk_cluster_options, whose data_dir is h->dir. */
int wk_sim_host_space(const char *dir, uint64_t *free_bytes, uint64_t *total_bytes);

void wk_sim_host_adopt(struct wk_sim_host *h, struct wk_shard *shards, uint32_t count);
void wk_sim_host_run(struct wk_sim_host *h);    /* the threads begin; cluster and readers are set */
void wk_sim_host_touch(struct wk_sim_host *h);  /* writer and readers look for work */
void wk_sim_host_disarm(struct wk_sim_host *h); /* no turn is pending any more */
uint64_t wk_sim_host_poll(struct wk_sim_host *h, struct wk_shard *s); /* as wk_shard_poll */
#endif
