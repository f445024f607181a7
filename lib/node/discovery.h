/* Providers of addresses (wkim/discovery.h), and what counts of their answers. */
#ifndef WK_NODE_DISCOVERY_H
#define WK_NODE_DISCOVERY_H
#include <wkim/discovery.h>
#include "node/node.h"

#define WK_DISCOVERY_UNNAMED_MAX 256 /* addresses without an id in one list */

enum wk_provider_kind {
    WK_PROVIDER_FIXED,   /* its list never changes: asked once, at once */
    WK_PROVIDER_PROGRAM, /* a stop waits for it */
    WK_PROVIDER_DETACHED /* it does not; `user` is taken on success, and goes by wk_free */
};

/* discovery.c.  Before wk_discovery_start. */
int wk_discovery_provider(struct wkim_node *n, const char *name, enum wk_provider_kind kind,
                          wkim_discovery_fn list, void *user);
/* Whether the node has, or will have, a provider whose list may change. */
bool wk_discovery_is_dynamic(const struct wkim_node *n);
/* listed: a provider has answered; called on its thread, never after wk_discovery_stop. */
int wk_discovery_start(struct wkim_node *n, void (*listed)(struct wkim_node *n),
                       struct wkim_error *err);
void wk_discovery_stop(struct wkim_node *n); /* may come twice */
void wk_discovery_free(struct wkim_node *n);
/* Appends " host:port" for each address of the node, of the fixed or of the other providers; id 0:
 * addresses without an id.  Any thread */
void wk_discovery_addresses(const struct wkim_node *n, uint16_t id, bool fixed, struct wk_buf *out);
void wk_discovery_ids(const struct wkim_node *n, bool listed[WK_NODES_MAX]); /* sets, only */
void wk_discovery_metrics(struct wkim_node *n, struct wk_buf *out);
/* Appends a JSON string to a comma-separated list for each provider that has failed or is stale. */
void wk_discovery_warnings(const struct wkim_node *n, struct wk_buf *out);

/* providers.c: adds those that the configuration asks for */
int wk_providers_add(struct wkim_node *n, struct wkim_error *err);
/* With empty data the node does not found a cluster, it joins one. */
bool wk_providers_join(const struct wkim_node *n);
#endif
