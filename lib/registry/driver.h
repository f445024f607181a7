/* One kind of registry.  Functions report errors with wk_refuse. */
#ifndef WK_REGISTRY_DRIVER_H
#define WK_REGISTRY_DRIVER_H

#include <jansson.h>
#include <stdbool.h>
#include <wkim/node.h>

#include "outbound/curl_loop.h"

#define WK_REGISTRY_TIMEOUT_MS 5000 /* for a connection or a request */

struct wk_registry_host {
    wkim_node *node;
    const wkim_config *config;
    const wkim_config *credentials; /* config, or those of the last reload; valid during a sync */
    struct wk_curl_loop loop; /* the registry's thread; every wait ends when loop.stop is set */
};

struct wk_registry_driver {
    const char *name;
    const char *key; /* the configuration key that enables it */
    size_t state_bytes;
    /* Checks the configuration without using the network or acquiring anything.
     * `state` is zeroed. */
    int (*init)(void *state, struct wk_registry_host *host);
    /* Registers this node, appends "host[:port]" of all nodes to the array, and watches them. */
    int (*sync)(void *state, json_t *addresses);
    /* After a successful sync: returns when the next one is due. */
    void (*wait)(void *state);
    /* Removes the registration and frees what sync has acquired. */
    void (*close)(void *state);
};

extern const struct wk_registry_driver wk_registry_etcd, wk_registry_kubernetes,
    wk_registry_zookeeper;

#endif
