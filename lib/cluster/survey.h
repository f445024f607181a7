/* Faults of nodes that still run: broken links and slow disks.
 *
 * From feature level 4 on, each node tells the others once a second whom it reaches and how long
 * its syncs take.  From these reports it opens tunnels (tunnel.h), judges its own disk (slow.h),
 * and derives the same list of faults as every other node.  Any thread. */
#ifndef WK_CLUSTER_SURVEY_H
#define WK_CLUSTER_SURVEY_H
#include "cluster/cluster.h"

/* Two running nodes that have had no connection for some seconds. */
struct wk_broken_link {
    uint16_t low, high;
    uint16_t relay;  /* 0: their traffic is not relayed */
    uint16_t relays; /* nodes that are connected to both */
};

struct wk_slow_disk {
    uint16_t node;
    uint32_t own_us, peers_us; /* sync times when it was found slow */
};

#define WK_SURVEY_FAULTS_MAX 128u /* of each kind; further ones are handled but not listed */
struct wk_survey_faults {
    uint32_t n_links, n_disks;
    struct wk_broken_link links[WK_SURVEY_FAULTS_MAX];
    struct wk_slow_disk disks[WK_SURVEY_FAULTS_MAX];
};
void wk_survey_faults(struct wk_cluster *c, struct wk_survey_faults *out);

/* For some seconds, this node has lacked a link to a running node, and another node has reached the
 * leaders of more slots. */
bool wk_survey_is_cut_off(const struct wk_cluster *c);

/* For cluster.c.  WKIM_OK or WKIM_ENOMEM */
int wk_survey_new(struct wk_cluster *c);
void wk_survey_free(struct wk_cluster *c);
#endif
