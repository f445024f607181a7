/* The replica count, the failures that the cluster survives, and the settings that it does not
 * use.  Any thread. */
#ifndef WK_NODE_PEERS_REPLICATION_H
#define WK_NODE_PEERS_REPLICATION_H
#include <wkim/config.h>
#include <wkim/node.h>

#include "cluster/path.h"
#include "cluster/standing.h"
#include "cluster/verify.h"
#include "members/repaired.h"
#include "members/replication.h"
#include "node/removal/retention.h"

/* Zero without a cluster.  *changing: the groups whose members are changing. */
struct wk_tolerance wk_node_tolerance(wkim_node *n, const struct wk_members *m, uint32_t *changing);
/* The slots, and the controller as one more, that would stop or be at risk without this node. */
uint32_t wk_node_needed_by(wkim_node *n, const struct wk_members *m);
/* A replica of this node has committed entries that its leader lacks.  No repair ends that. */
bool wk_node_has_diverged(wkim_node *n);
/* Appends the object `replication` of wkim_node_cluster. */
void wk_node_replication_json(wkim_node *n, const struct wk_members *m, struct wk_buf *out);

#define WK_SETTING_REPLICAS "replicas" /* as a key: the count that the cluster itself holds */
#define WK_SETTING_WARNINGS_MAX 16
struct wk_setting_warnings {
    uint32_t n;
    struct wk_setting_warning {
        const char *key; /* of the configuration */
        bool unsafe;     /* the cluster's replica count is lower than configured */
        char text[240];  /* names the remedy, and needs no escaping in JSON */
    } of[WK_SETTING_WARNINGS_MAX];
};
/* Where this node's configuration and the cluster disagree. */
void wk_node_setting_warnings(const wkim_node *n, const struct wk_members *m,
                              struct wk_setting_warnings *out);
/* Logs them, unless they are the same as last time. */
void wk_node_log_settings(wkim_node *n, const struct wk_members *m);

/* Takes the zone and the expected replica counts from cfg, at the start and on a reload. */
void wk_node_replication_configure(wkim_node *n, const wkim_config *cfg);
#endif
