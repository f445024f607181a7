/* Discovery: where the other nodes of a cluster can be dialled.
 *
 * A provider lists addresses.  Built in are "static" (cluster.initNodes), "seed" (cluster.seed) and
 * "dns" (cluster.discovery.dns).  A wkim_service adds "etcd", "kubernetes" and "zookeeper" when
 * cluster.discovery configures them; a program adds its own for Consul or the like.  Addresses
 * are hints: who is a member the cluster itself knows, and no answer of a provider removes a node
 * or ends a link.
 *
 *   - A provider that fails, or lists nobody, changes nothing.  After three times
 *     cluster.discovery.refresh without an address it is stale, which is a warning and no more.
 *   - A list that lacks more than half of the one before counts when the provider says so again
 *     5 s later (or one refresh, if that is shorter).
 *
 * A node with a provider and without cluster.initNodes joins the nodes that it finds, as with
 * cluster.seed.  The very first node has itself in cluster.initNodes.  All need
 * cluster.joinToken. */
#ifndef WKIM_DISCOVERY_H
#define WKIM_DISCOVERY_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_discovery_list wkim_discovery_list;

/* Adds all nodes that it knows to `list`, which is valid during the call.  WKIM_OK: these are all,
 * perhaps none.  Any error: it is unknown who is there, and what was added does not count.
 *
 * Called on a thread of its own: at the start, every cluster.discovery.refresh (after a failure in
 * 5 s at most) and after wkim_node_discovery_changed.  It may block, but wkim_node_stop waits for
 * it; it must not stop or free the node. */
typedef int (*wkim_discovery_fn)(void *user, wkim_discovery_list *list);

/* address: "host[:port]", copied; without a port that of cluster.addr.  node_id 0: not known, who
 * answers there is asked.  The node itself may be listed.  WKIM_EINVAL, WKIM_ENOMEM, WKIM_ETOOBIG:
 * beyond 1024 addresses, or 256 without an id. */
WKIM_API int wkim_discovery_add(wkim_discovery_list *list, uint64_t node_id, const char *address);

/* Adds a provider; before start.  name: for logs and metrics, 1 to 31 of a-z 0-9 _, copied.  `user`
 * is borrowed until the node has stopped.  WKIM_EINVAL, WKIM_ENOMEM, WKIM_ETOOBIG: it has four. */
WKIM_API int wkim_node_discovery(wkim_node *n, const char *name, wkim_discovery_fn list,
                                 void *user);
/* A watch saw a change, or broke: all providers are asked for their whole lists at once.  Any
 * thread, from wkim_node_discovery until the node is freed; never blocks. */
WKIM_API void wkim_node_discovery_changed(wkim_node *n);

typedef struct wkim_discovery_info {
    size_t size;
    const char *name;              /* valid until the node is freed */
    uint64_t addresses;            /* in the list that counts */
    uint64_t lists;                /* how often it has answered, in any way */
    uint64_t last_success_unix_ms; /* when it last listed somebody; 0: never */
    int32_t code;                  /* of its last answer; WKIM_OK also when that was empty */
    int32_t stale;                 /* 1: see above */
    char warning[160];             /* of a stale one, for people; else empty */
} wkim_discovery_info;
/* Providers of a started node are numbered from 0; WKIM_ENOTFOUND behind the last.  Any thread. */
WKIM_API int wkim_node_discovery_info(wkim_node *n, uint32_t i, wkim_discovery_info *out);

#ifdef __cplusplus
}
#endif
#endif
