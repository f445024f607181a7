/* How long this node's work waits for its disk and its shards.
 *
 * No thread is in charge, since any may be the one that hangs: whoever asks also measures.  Time in
 * which nobody asked counts little, so a process that was paused blames nothing.  Any thread. */
#ifndef WK_CLUSTER_VITALS_H
#define WK_CLUSTER_VITALS_H
#include "cluster/cluster.h"

/* The numbers are on the wire. */
enum wk_resource { WK_RESOURCE_SYNC, WK_RESOURCE_READ, WK_RESOURCE_SHARDS, WK_RESOURCES };

#define WK_VITALS_HUNG_MS 5000U

/* For how long some work has been waiting.  now_ms: monotonic. */
uint32_t wk_vitals_wait_ms(const struct wk_cluster *c, enum wk_resource r, uint64_t now_ms);
/* The resource hangs, and has waited far longer than work on the quickest peer. */
bool wk_vitals_hangs_alone(const struct wk_cluster *c, enum wk_resource r, uint64_t now_ms);

enum wk_fitness {
    WK_FIT,
    WK_FIT_TO_FOLLOW, /* others lead in its place if they are fit */
    WK_UNFIT          /* and no majority can count on it */
};
/* Of any node, as the survey has found it. */
enum wk_fitness wk_vitals_fitness(const struct wk_cluster *c, uint16_t node, uint64_t now_ms);

/* What this node tells its peers of its storage, but for the trouble of single slots. */
enum wk_health wk_cluster_own_health(const struct wk_cluster *c);
/* Whether the node refuses new data for lack of space.  Of this node: and for no other reason. */
bool wk_cluster_is_short_of_space(const struct wk_cluster *c, uint16_t node, uint64_t now_ms);

/* For survey.c.  How long the work took since the last call, or WK_SLOW_FAILED; 0: there was none.
 * best_us: on the quickest peer; 0: unknown. */
uint32_t wk_vitals_sample(const struct wk_cluster *c, enum wk_resource r, uint32_t best_us);
void wk_vitals_probe_read(const struct wk_cluster *c); /* on one of options.loaders */

/* For cluster.c.  WKIM_OK or WKIM_ENOMEM */
int wk_vitals_new(struct wk_cluster *c);
void wk_vitals_free(struct wk_cluster *c); /* when no post or job is left */
#endif
