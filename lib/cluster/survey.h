/* Faults of nodes that still run, and of the links between them.
 *
 * Each node tells the others once a second whom it reaches and how long
 * its work takes.  With these reports it judges its own resources (vitals.h) and paths (path.h),
 * opens tunnels (tunnel.h), and derives the same list of faults as every other node.  Any thread.
 */
#ifndef WK_CLUSTER_SURVEY_H
#define WK_CLUSTER_SURVEY_H
#include "cluster/slow.h"
#include "cluster/vitals.h"

/* Two running nodes that have had no working connection for some seconds. */
struct wk_broken_link {
    uint16_t low, high;
    uint16_t relay;  /* 0: their traffic is not relayed */
    uint16_t relays; /* nodes that are connected to both */
    bool connects;   /* it is unreliable rather than down */
};

/* A node that sends no reports counts as one whose shards hang. */
struct wk_slow_node {
    uint16_t node;
    enum wk_resource resource;
    bool hangs;
    uint32_t own_us, peers_us; /* when it was found slow; known only on that node */
};

#define WK_SURVEY_FAULTS_MAX 128u /* of each kind; further ones are handled but not listed */
struct wk_survey_faults {
    uint32_t n_links, n_nodes;
    struct wk_broken_link links[WK_SURVEY_FAULTS_MAX];
    struct wk_slow_node nodes[WK_SURVEY_FAULTS_MAX];
};
void wk_survey_faults(struct wk_cluster *c, struct wk_survey_faults *out);

/* Why calls through this node fail although its slots have leaders: a static text that completes
 * "the node ...", or NULL.  A fault that the peers are known to share is never a reason. */
const char *wk_survey_obstacle(const struct wk_cluster *c, uint64_t now_ms);
/* For some seconds, this node has lacked a link to a running node, and another node has reached the
 * leaders of more slots. */
bool wk_survey_is_cut_off(const struct wk_cluster *c);

/* For cluster.c.  WKIM_OK or WKIM_ENOMEM */
int wk_survey_new(struct wk_cluster *c);
void wk_survey_free(struct wk_cluster *c);
#endif
