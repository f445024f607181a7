/* One connection to the gRPC receiver with its socket: looks up the address, connects, moves the
 * bytes of a wk_grpc_conn, and pings the other side when it is silent.
 *
 * Threads: that of its event base. */
#ifndef WK_SERVER_OUT_GRPC_LINK_H
#define WK_SERVER_OUT_GRPC_LINK_H

#include <event2/event.h>

#include "outbound/grpc_conn.h"

#define WK_GRPC_CONNECT_MS 2000 /* from the address to the peer's SETTINGS */

struct wk_grpc_link;

struct wk_grpc_target {
    struct wk_out_tls *tls; /* NULL: plaintext */
    struct wk_names *names;
    char host[256]; /* what the receiver's certificate must name */
    char authority[272]; /* as written in webhook.grpcAddr */
};

struct wk_grpc_link_ops {
    wk_grpc_done *done; /* of calls; user is that of the link */
    /* Room for new calls has become free. */
    void (*ready)(void *user, struct wk_grpc_link *l);
    /* The link is unusable and its calls are done.  Free it, but not inside this function.  It may
     * be called before wk_grpc_link_new returns. */
    void (*closed)(void *user, struct wk_grpc_link *l, const char *why);
};

/* Connects at once; target and ops are borrowed.  WKIM_OK or WKIM_ENOMEM. */
int wk_grpc_link_new(struct wk_grpc_link **out, struct event_base *base,
                     const struct wk_grpc_target *target, const struct wk_grpc_link_ops *ops,
                     void *user);
/* Calls under way are done with FAILED; `closed` is not called.  NULL allowed. */
void wk_grpc_link_free(struct wk_grpc_link *l);

bool wk_grpc_link_live(const struct wk_grpc_link *l);     /* connected, calls may be started */
bool wk_grpc_link_closed(const struct wk_grpc_link *l);   /* `closed` was called */
bool wk_grpc_link_resolving(const struct wk_grpc_link *l);
unsigned wk_grpc_link_room(const struct wk_grpc_link *l); /* calls that may be started now */
unsigned wk_grpc_link_calls(const struct wk_grpc_link *l);
/* It has had no call for that long. */
bool wk_grpc_link_idle(const struct wk_grpc_link *l, int64_t for_ms);
/* If the link found its address before retired_ms, it takes no further calls.  True: it is retired
 * and has no calls, so free it. */
bool wk_grpc_link_retire(struct wk_grpc_link *l, uint64_t retired_ms);
/* 0: `done` will come, or has come.  -1: it will not. */
int wk_grpc_link_start(struct wk_grpc_link *l, struct wk_grpc_call *c);
/* Gives up a call that took too long, and pings the peer to find out whether it is alive. */
void wk_grpc_link_cancel(struct wk_grpc_link *l, struct wk_grpc_call *c, const char *why);

#endif
