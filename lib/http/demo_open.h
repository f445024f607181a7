/* The demo port with demo.openSignIn, where the page needs no back-end and no second port.
 *
 * A page cannot know under which numbers a container or a tunnel publishes the node's other ports.
 * So this port signs users in, passes the client API's paths to that side, and hands WebSockets to
 * the node.  Every address that the page gets is made from the host that its own request
 * names.  That may be X-Forwarded-Host, which anybody can write, so it never admits a request. */
#ifndef WK_HTTP_DEMO_OPEN_H
#define WK_HTTP_DEMO_OPEN_H

#include "http/request.h"

/* Whether the request is for the client API, because its path is not one of the demo's. */
bool wk_demo_takes_request(const struct wk_req *r);
/* Call it before the first byte of a request is read.  True: the node now serves the connection as
 * a WebSocket, and the caller closes its own descriptor. */
bool wk_demo_takes_websocket(const struct wk_http_listener *l, int fd);
/* Replaces the WebSocket addresses of wk_advertise with the one on this port. */
void wk_demo_advertise(struct wk_req *r, const char *at[WK_ADVERTISED]);
/* Joins scheme, "//", the host that the browser has called, and path.  The text lives as long as
 * the request, and is "" without memory. */
const char *wk_demo_own_url(struct wk_req *r, const char *scheme, const char *path);

#endif
