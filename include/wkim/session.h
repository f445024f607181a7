/* A client connection over a transport of your own (WebSocket, TLS, tests, another loop): bytes in
 * through feed, frames out through drain.  The node drives the protocol on its own threads.
 *
 * Threads: feed, drain, close by one thread at a time (yours); on_ready is called on a node thread
 * and must only wake yours. */
#ifndef WKIM_SESSION_H
#define WKIM_SESSION_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_session wkim_session;

typedef struct wkim_session_options {
    size_t size;
    void (*on_ready)(void *user); /* output waits, or feed may go on, or the session closed */
    void *user;
    const char *remote;          /* "ip:port" shown in /connz; copied; may be NULL */
    int32_t proxy;               /* 1: a PROXY protocol header may come first */
    int32_t listener;            /* enum wkim_listener, for the metrics */
    uint64_t waited_ms;          /* since it was accepted; counts towards limits.loginTimeout */
    uint64_t transport_bytes;    /* memory of the transport; counts towards limits.loginMemory */
    /* Instead of on_ready: WKIM_EVENT_SESSION with `tag` comes into the queue.  It is never
     * dropped; the next comes only after it was freed.  One may still come after the close. */
    wkim_queue *queue;
    uint64_t tag;
} wkim_session_options;

/* Where a client came in. */
enum wkim_listener {
    WKIM_LISTENER_OTHER = 0,
    WKIM_LISTENER_TCP = 1,
    WKIM_LISTENER_TLS = 2,
    WKIM_LISTENER_WS = 3,
    WKIM_LISTENER_WSS = 4
};

/* Memory of connections that have no session yet, for instance during a TLS handshake, counts
 * towards limits.loginMemory, too: `bytes` more, or less when negative.  WKIM_EBUSY: counted as
 * well, but all together cost more than the limit, so end the oldest of yours.  Any thread. */
WKIM_API int wkim_session_reserve(wkim_node *n, int64_t bytes);
WKIM_API int wkim_session_open(wkim_session **out, wkim_node *n, const wkim_session_options *opt);
/* Bytes from the client, copied.  WKIM_OK; WKIM_EBUSY: not taken, stop reading and feed the same
 * bytes again after on_ready; WKIM_ESTOPPED: the session is closing, nothing is taken any more.
 * n = 0: the client is alive, as by a ping of the transport; connIdleTime starts again. */
WKIM_API int wkim_session_feed(wkim_session *s, const void *p, size_t n);
/* One whole protocol frame for the client.  1: *out is borrowed until the next drain or close;
 * *text is 1 for JSON (WebSocket text frame).  0: nothing now.  WKIM_ESTOPPED: nothing any more,
 * close the transport. */
WKIM_API int wkim_session_drain(wkim_session *s, wkim_slice *out, int *text);
/* 1: the node has closed the session; what drain still gives is all that is left.  A transport that
 * waits for its client does not drain, so it asks here after on_ready and sets a time limit. */
WKIM_API int wkim_session_ended(wkim_session *s);
/* The transport is gone or is being closed.  on_ready is not called once this has returned. Frees
 * s.  What a logged-in client has fed is still read, for limits.loginTimeout at most (a visitor's
 * for 5 s); the answers are dropped. */
WKIM_API void wkim_session_close(wkim_session *s);

#ifdef __cplusplus
}
#endif
#endif
