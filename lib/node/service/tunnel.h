/* Joins the WebSockets of users to the client API, which a service provides (proto/requests.h).
 *
 * The connection's shard passes each request to the server.  The server puts its response straight
 * into the session's output, so that the shard is not woken again. */
#ifndef WK_NODE_SERVICE_TUNNEL_H
#define WK_NODE_SERVICE_TUNNEL_H
#include <wkim/wkim.h>

struct wk_client_request;
struct wk_event;

/* All but the session is borrowed until `take` returns. */
struct wk_tunnel_arrival {
    wkim_session *session;
    uint64_t conn_id;
    wkim_slice uid, device_id, remote, id;
    uint8_t device_flag;
    const struct wk_client_request *request; /* NULL: the client asks for the next piece. */
};

/* Neither function may block. */
struct wk_tunnel_server {
    /* Decides by the head of its upgrade request whether a WebSocket may carry requests. */
    bool (*admits)(void *user, wkim_slice upgrade);
    /* Runs on a shard.  After true, wk_tunnel_leave must follow before the node stops. */
    bool (*take)(void *user, const struct wk_tunnel_arrival *a);
};

/* NULL removes the server, which is not called after this returns. */
void wk_tunnel_serve(wkim_node *n, const struct wk_tunnel_server *server, void *user);
/* Opens the session's tunnel if the server admits it.  Call before the first byte is fed. */
void wk_tunnel_consider(wkim_node *n, wkim_session *s, wkim_slice upgrade);

/* Sends an event from any thread.  False: the connection has ended, or ends because of this. */
bool wk_tunnel_put(wkim_session *s, const struct wk_event *e);
/* Counts a response that waits to be pulled as output of the connection, or with negative bytes no
 * longer.  Any thread may call it. */
void wk_tunnel_count_response(wkim_session *s, int64_t bytes);
/* Gives back the place of an arrival, and its reference to the session.  Any thread may call it. */
void wk_tunnel_leave(wkim_session *s);
#endif
