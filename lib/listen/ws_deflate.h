/* Compresses and frames outgoing messages with libwebsockets (permessage-deflate, RFC 7692).
 *
 * libwebsockets cannot adopt an established TLS session, so each deflater gives it one end of a
 * socket pair. The stream thread forwards the frames from the other end, over ws or wss.
 *
 * Threads: a pool and its deflaters belong to one thread at a time. */
#ifndef WK_LISTEN_WS_DEFLATE_H
#define WK_LISTEN_WS_DEFLATE_H

#include <stdbool.h>

#include "base/buf.h"
#include "listen/ws_request.h"

struct wk_ws_deflate_pool;
struct wk_ws_deflater;

bool wk_ws_deflate_available(void); /* libwebsockets can be built without it */
struct wk_ws_deflate_pool *wk_ws_deflate_pool_new(void);
void wk_ws_deflate_pool_free(struct wk_ws_deflate_pool *pool); /* after its deflaters */

/* Returns NULL when the pool is full, or memory or descriptors are short. The caller can then send
 * its messages uncompressed. */
struct wk_ws_deflater *wk_ws_deflater_new(struct wk_ws_deflate_pool *pool,
                                          struct wk_ws_compression params);
void wk_ws_deflater_free(struct wk_ws_deflater *deflater);
/* Appends the frames of one message to `out`. Returns 0, or -1 if the deflater is unusable. */
int wk_ws_deflate(struct wk_ws_deflater *deflater, wkim_slice message, bool text,
                  struct wk_buf *out);

#endif
