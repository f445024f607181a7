/* The registries that cluster.discovery configures, as discovery providers of one node. */
#ifndef WK_REGISTRY_REGISTRY_H
#define WK_REGISTRY_REGISTRY_H

#include <wkim/node.h>

#include "base/logger.h"

struct wk_out_tls;
struct wk_registry; /* a list; NULL: none is configured */

/* WKIM_ECONFIG, with the cause in wkim_last_error, if wk_registry_new would refuse config. */
int wk_registry_check(const wkim_config *config);
/* Call before the node starts.  The arguments are borrowed.  Free *out also after an error. */
int wk_registry_new(struct wk_registry **out, wkim_node *node, const wkim_config *config,
                    const struct wk_log *log, struct wk_out_tls *tls);
/* Call after the node has started. */
int wk_registry_start(struct wk_registry *all);
/* The registries take their credentials from `config` at their next sign-in.  It is copied. */
int wk_registry_reload(struct wk_registry *all, const wkim_config *config);
/* Removes the node's registrations.  Call before the node stops. */
void wk_registry_stop(struct wk_registry *all);
/* Call after the node has stopped. */
void wk_registry_free(struct wk_registry *all);

#endif
