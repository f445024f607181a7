/* The HTTP side of the server: business API (httpAddr), operator port (manager.addr: /metrics and
 * /health) and demo pages (demo.addr), on threads of its own.
 *
 * Threads: start and stop by one thread.  Stop before wkim_node_stop: it waits for the requests
 * under way, at most two seconds. */
#ifndef WK_HTTP_HTTP_H
#define WK_HTTP_HTTP_H

#include <wkim/service.h>

struct wk_http;
struct wk_keyring;
struct wk_log;
struct wk_out;
struct wk_plugins;

/* What HTTP uses of its service.  Borrowed until wk_http_stop; most members may be zero. */
struct wk_http_host {
    const struct wk_log *log;
    struct wk_out *webhooks;
    wkim_service_options options;
    struct wk_keyring *keyring;
    struct wk_log_ring *log_ring;
    struct wk_plugins *plugins;
    struct wk_fulltext *fulltext;
    struct wk_out_tls *tls;
    const char *generated_token; /* needed without a managerToken; read at the start and reloads */
};

/* Copies what it needs of cfg; node is borrowed until wk_http_stop.  On failure err says which
 * address could not be opened. */
int wk_http_start(struct wk_http **out, wkim_node *node, const wkim_config *cfg,
                  const struct wk_http_host *host, wkim_error *err);
/* auth.users and jwt.* as cfg has them now, for requests that come from here on.  By the thread
 * that started it.  WKIM_OK; else (WKIM_ENOMEM, WKIM_EIO) nothing has changed. */
int wk_http_reload(struct wk_http *h, const wkim_config *cfg);
/* The same for managerToken, the previous one, and the host's generated one. */
int wk_http_reload_token(struct wk_http *h, const wkim_config *cfg);
void wk_http_stop(struct wk_http *h); /* NULL allowed */

#endif
