/* Inflates one compressed WebSocket message (RFC 7692) in chunks, so that a busy session can pause
 * it. No I/O.
 *
 * This uses zlib directly. The inflater of libwebsockets 4.1.6 aborts the process when a message
 * ends shortly after the end of its output buffer, as a valid message of 4103 equal bytes does. */
#ifndef WK_LISTEN_WS_INFLATE_H
#define WK_LISTEN_WS_INFLATE_H

#include <stdbool.h>
#include <wkim/types.h>

#define WK_WS_INFLATE_BYTES 49152 /* approximate memory of an inflater */

struct wk_ws_inflater;

/* Copies the next part of a message, creating *inflater for the first one. The previous part must
 * be used up. Returns 0 or a close code. */
unsigned wk_ws_inflate_add(struct wk_ws_inflater **inflater, wkim_slice part, bool text, bool last);
/* Lends the current chunk, which is empty when more input is needed. Frees and clears *inflater
 * after the last chunk. Returns 0 or a close code. */
unsigned wk_ws_inflate_peek(struct wk_ws_inflater **inflater, wkim_slice *chunk);
void wk_ws_inflate_consume(struct wk_ws_inflater *inflater);
void wk_ws_inflate_free(struct wk_ws_inflater **inflater);

#endif
