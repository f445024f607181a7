/* Serves the requests that users send through their WebSockets (node/service/tunnel.h).
 *
 * Each becomes an ordinary request of the client port, with a head that is written here, and with
 * r->exchange in the place of r->conn. */
#ifndef WK_HTTP_CLIENT_TUNNEL_H
#define WK_HTTP_CLIENT_TUNNEL_H
#include "http/request.h"

/* Requests arrive between these two calls, if the client API has a listener. */
void wk_client_tunnel_open(struct wk_http *h, const wkim_config *cfg);
void wk_client_tunnel_close(struct wk_http *h);
/* Ends the responses whose clients have gone or fetch no more.  Call it once a second. */
void wk_client_tunnel_sweep(struct wk_http_thread *t);
void wk_client_tunnel_free_all(struct wk_http_thread *t); /* The thread has ended. */
#endif
