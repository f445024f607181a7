/* A service: a node with everything that wk.yaml describes.  That is the client listeners, the HTTP
 * API, the console, /metrics, webhook delivery and the data source.  wkim-server is one service
 * plus flags, signals and log files.  Several services may run in one process, each with its own
 * rootDir and addresses.  A plain wkim_node opens none of these ports.
 *
 * Threads: one thread at a time calls these functions, and `prepare` and `release` run inside them.
 * The node can be used from any thread.  The rules of node.h on exit and fork apply. */
#ifndef WKIM_SERVICE_H
#define WKIM_SERVICE_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_service wkim_service;

/* Descriptors kept for storage, HTTP and webhooks (a quarter, if the limit is below 4096).  Clients
 * get the rest.  The library does not raise the open-file limit of its process. */
#define WKIM_SERVICE_RESERVED_FILES 1024

/* Called with each new node before it starts: the place to set its log, admission, events, hooks
 * and discovery.  The service writes to the node's log.  A node that joins a cluster with an empty
 * folder is replaced, so this can be called repeatedly.  Anything but WKIM_OK fails the start. */
typedef int (*wkim_service_prepare_fn)(void *user, wkim_node *node);
/* Called once for each call of `prepare`, after that node has stopped and before it is freed. */
typedef void (*wkim_service_release_fn)(void *user, wkim_node *node);
/* Bytes that the program's allocator has handed out, for /metrics.  Called from any thread. */
typedef uint64_t (*wkim_service_heap_fn)(void *user);
/* The first start after an upgrade may convert large tables (docs/operations/upgrade.md), and
 * wkim_service_start does not return meanwhile.  It calls this often, from any thread.  A result
 * other than 0 ends the start with WKIM_ESTOPPED, and a later start continues the conversion. */
typedef int (*wkim_service_cancel_fn)(void *user);

/* Every member may be zero. */
typedef struct wkim_service_options {
    size_t size;
    wkim_service_prepare_fn prepare;
    wkim_service_release_fn release;
    wkim_service_heap_fn heap_bytes;
    void *user;
    uint64_t config_warnings; /* how many wkim_config_load reported, for /metrics */
    /* The folders of the built chat demo, which includes the element <wkim-chat>, and of the built
     * console.  NULL: those that were installed with libwkim.so.  A statically linked program finds
     * them only if it is in the bin folder of that installation. */
    const char *demo_dir;
    const char *console_dir;
    wkim_service_cancel_fn cancel;
} wkim_service_options;

/* Copies cfg and options (which may be NULL), and opens nothing yet.  If the disk of dataDir is
 * full, it frees the node's file BALLAST, so call it before you write a pid file or a log there.
 * Owned: wkim_service_free. */
WKIM_API int wkim_service_new(wkim_service **out, const wkim_config *cfg,
                              const wkim_service_options *options);
/* Starts the service and waits up to timeout_ms (negative: without limit) until it serves clients.
 *
 * WKIM_OK: the client ports are open.  WKIM_EAGAIN: not yet, and wkim_last_error says what it waits
 * for.  The node and HTTP keep running; call again until the result is another one, since the
 * client ports open only inside this call.  To start a cluster from one thread, call it for each
 * service in turn.  Other errors are final: WKIM_ETIMEOUT (cluster.startTimeout has passed),
 * WKIM_EDENIED (the data belongs to another cluster), and those of wkim_node_start and
 * wkim_node_listen.
 *
 * With webhook.httpAddr or webhook.grpcAddr the service takes the node's hook requests, and with
 * datasource.addr its questions (hook.h).  Otherwise `prepare` may take them.  It can take the
 * events of webhook.inProcessEvents in either case. */
WKIM_API int wkim_service_start(wkim_service *s, int timeout_ms);
/* The node, or NULL before the first wkim_service_start.  Borrowed until its `release`; once
 * wkim_service_start has returned WKIM_OK, that is until wkim_service_free.  Do not start, stop or
 * free it. */
WKIM_API wkim_node *wkim_service_node(const wkim_service *s);
/* The URL of the i-th listener after wkim_service_start, with the port that was chosen for 0; NULL
 * after the last.  *key (key may be NULL) gets its configuration key, such as "wsAddr".  Both are
 * borrowed until wkim_service_free. */
WKIM_API const char *wkim_service_address(const wkim_service *s, size_t i, const char **key);
/* What callers of the HTTP API send in the header `token`: managerToken, or else the token that the
 * service has generated into <rootDir>/manager.token.  Owned: wkim_text_free.  A new node of a
 * cluster takes the cluster's token before wkim_service_start returns WKIM_OK.  WKIM_ESTOPPED: the
 * HTTP ports are not open. */
WKIM_API int wkim_service_token(const wkim_service *s, char **out);
/* The same for a program beside the service, which has its configuration.  WKIM_ENOTFOUND: no
 * service has generated the file yet.  WKIM_EIO: it cannot be read, as by another user.
 * WKIM_ECONFIG: its content is unusable. */
WKIM_API int wkim_config_token(const wkim_config *cfg, char **out);
/* Reads the certificates again and, unless cfg is NULL, applies its keys that can change at run
 * time: those of wkim_config_is_live, logger.level, auth.users, jwt.*, clientJwt.* (whose files are
 * read again), the join tokens and etcd's login.  The log names each changed key, as config_changed
 * or config_change_needs_restart.  WKIM_ECONFIG, and no key changes, if cfg is invalid or would
 * remove managerToken.  If a certificate cannot be read, the old one stays in use and the log says
 * certificate_not_reloaded; with cfg NULL that error is also returned. */
WKIM_API int wkim_service_reload(wkim_service *s, const wkim_config *cfg);
/* For tools that edit a service's wk.yaml: the keys that this file names, as a JSON object.
 *   value  a text, or an array of texts for a list; null if the file leaves the default.  Secrets
 *          are not masked
 *   type   as from wkim_config_key
 *   equal  true if the nodes of a cluster need the same value
 *   place  where its name begins, where that ends, and where its value ends.  Each is a line and a
 *          column, counted from 0 in characters
 * Neither the environment nor the rules across keys count.  Owned: wkim_text_free.  WKIM_ECONFIG:
 * the file or one of its values cannot be read. */
WKIM_API int wkim_config_describe(const char *path, char **out);

enum wkim_scope {
    WKIM_SCOPE_USER = 0,    /* what the request's `uid` may read */
    WKIM_SCOPE_CHANNELS = 1 /* the request's `channels`; no user is checked */
};
/* Searches message text and waits for the result.  Request and result are the JSON of
 * docs/features/search.md.  Owned: wkim_text_free.  WKIM_EINVAL: a bad request.  WKIM_ETIMEOUT: it
 * took two seconds.  WKIM_EUNSUPPORTED: search.on is not set. */
WKIM_API int wkim_service_search(wkim_service *s, int scope, const char *request, char **out);

/* Closes the ports, finishes HTTP requests under way and stops the node within timeout_ms, as
 * wkim_node_stop does.  May be repeated.  A stopped service does not start again. */
WKIM_API int wkim_service_stop(wkim_service *s, int timeout_ms);
/* The same for wkim_node_prepare_stop, whose result it returns.  wkim_service_stop must follow. */
WKIM_API wkim_ssize wkim_service_prepare_stop(wkim_service *s, int timeout_ms);
/* Stops the service if it still runs.  NULL is allowed. */
WKIM_API void wkim_service_free(wkim_service *s);

#ifdef __cplusplus
}
#endif
#endif
