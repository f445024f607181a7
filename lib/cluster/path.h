/* Whether the direct connection to each peer carries full-size frames in time.
 * It is probed also while a tunnel has its traffic.  For survey.c, unless noted. */
#ifndef WK_CLUSTER_PATH_H
#define WK_CLUSTER_PATH_H
#include "cluster/cluster.h"

struct wk_paths *wk_paths_new(const struct wk_cluster_options *opt); /* NULL: no memory */
void wk_paths_free(struct wk_paths *p);

/* Sees every frame of a connection.  True: it was a probe or an echo.  Any shard */
bool wk_paths_receive(const struct wk_cluster *c, uint16_t node, const struct wk_blob *frame);

struct wk_path_sample {
    uint32_t late_us; /* beyond the usual round trip, or WK_SLOW_FAILED; 0: nothing is known */
    bool restarted;   /* the peer has, so earlier failures were not the path's */
    bool lost;        /* the connection of the last sample is gone, and there is no new one */
};
/* Once a second: what happened since the last call.  Sends the next probe. */
struct wk_path_sample wk_path_sample(const struct wk_cluster *c, uint16_t node, bool full_size);
/* A full-size probe has come back over the present connection. */
bool wk_path_is_proven(const struct wk_cluster *c, uint16_t node);
/* The peer with the longest usual round trip, of those that answer; 0: none.  Any thread */
uint16_t wk_paths_farthest(const struct wk_cluster *c, uint64_t *round_trip_us);
/* Frames still arrive, but no peer sends probes any more, so each has a shard that hangs.  This is
 * known also while this node's survey does not run.  Any thread */
bool wk_paths_peers_hang(const struct wk_cluster *c);
#endif
