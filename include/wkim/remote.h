/* A remote node: the calls of a node, carried out by a service over its HTTP API.
 * docs/features/remote.md describes retries, ordering and what stays local.
 *
 * Calls with a queue work as on an embedded node, except backups, scrubs, verification, cluster
 * changes, plugin bindings and diagnostics, which return WKIM_EUNSUPPORTED.  The server checks the
 * arguments, so those errors arrive in the reply, which then holds nothing else.  These are added:
 *   WKIM_ECONFIG  a wrong URL, token or certificate
 *   WKIM_EAGAIN   no node took the call within the timeout; nothing was changed
 *   WKIM_EUNKNOWN, WKIM_ETIMEOUT  a write was sent, but its response was lost
 *
 * wkim_node_ready, wkim_node_level (both 0 after an error), wkim_node_cluster, wkim_node_metrics,
 * wkim_node_stats_get, wkim_node_check_ready and wkim_message_id_make (negative after an error)
 * block for one request.
 * End the node with wkim_node_stop and wkim_node_free.  For all other functions it is a node that
 * cannot be started.  A forked child calls wkim_remote_new again. */
#ifndef WKIM_REMOTE_H
#define WKIM_REMOTE_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Strings are copied.  Only urls is required. */
typedef struct wkim_remote_options {
    size_t size;
    const char *urls;    /* http[s]://host[:port][/prefix] of one cluster, separated by commas */
    const char *token;   /* managerToken */
    const char *ca_file; /* PEM certificates to trust in addition to the system's */
    uint64_t timeout_ms; /* of a call, including its retries; 0: 30 s */
} wkim_remote_options;

/* The node takes calls at once and connects on the first one.  Owned: wkim_node_free. */
WKIM_API int wkim_remote_new(wkim_node **out, const wkim_remote_options *options);
/* wkim_service_search on the service behind a remote node.  Blocks; any thread. */
WKIM_API int wkim_remote_search(wkim_node *n, int scope, const char *request, char **out);

#ifdef __cplusplus
}
#endif
#endif
