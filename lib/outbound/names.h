/* The DNS cache of outgoing connections.  No call blocks, and a lookup outlives the request that
 * began it.  Any thread. */
#ifndef WK_OUTBOUND_NAMES_H
#define WK_OUTBOUND_NAMES_H

#include "peer/dial.h"

#define WK_NAME_BYTES 272 /* "host:port" */
#define WK_NAMES_POLL_MS 5

struct wk_names *wk_names_new(void);        /* NULL: no memory */
void wk_names_free(struct wk_names *names); /* abandons the lookups in progress; NULL allowed */

/* Returns the number of addresses of "host:port", 0 if it cannot be resolved, or WKIM_EAGAIN: ask
 * again in WK_NAMES_POLL_MS.  The caller's request began at since_ms and may take timeout_ms. */
int wk_names_find(struct wk_names *names, const char *authority, uint64_t since_ms,
                  uint64_t timeout_ms, struct wk_peer_address out[WK_DIAL_ADDRESSES]);

/* When an address last left the answer for "host:port", or 0 if none has.  Connections from before
 * that time may lead to a machine that no longer has the name, so they take no new requests.  Like
 * wk_names_find, it keeps the answer fresh. */
uint64_t wk_names_retired_ms(struct wk_names *names, const char *authority);

#endif
