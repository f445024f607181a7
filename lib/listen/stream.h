/* Connections that carry the client protocol inside another one: TLS over TCP, ws:// and wss://.
 * Each belongs to one of limits.wsThreads threads and has one wkim_session.
 *
 * Threads: take under the tls_lock of listen.c, everything else by one thread at a time. */
#ifndef WK_LISTEN_STREAM_H
#define WK_LISTEN_STREAM_H

#include <openssl/ssl.h>
#include <stdint.h>
#include <wkim/wkim.h>

#include "net/net.h"

struct wk_streams;

int wk_streams_start(struct wk_streams **out, wkim_node *node, const wkim_config *cfg,
                     const struct wk_trust *trust, wkim_error *err);
/* Takes fd; tls: NULL without.  accepted_ms is of wk_now_ms. */
void wk_streams_take(struct wk_streams *s, int fd, SSL_CTX *tls, enum wkim_listener listener,
                     uint64_t accepted_ms);
void wk_streams_closing(struct wk_streams *s); /* WebSockets now close with 1001 */
/* Waits for closing handshakes, two seconds at most.  Before wkim_node_free.  NULL allowed. */
void wk_streams_stop(struct wk_streams *s);
/* WKIM_ECONFIG, with the cause in wkim_last_error, if wk_streams_start would refuse cfg. */
int wk_streams_check(const wkim_config *cfg);

#endif
