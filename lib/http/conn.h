/* One HTTP connection: bytes in, requests out, answers back.
 *
 * It reads the head of a request, asks request.c whether the request is allowed, and only then
 * reads its body.  Connections that wait for their client are bounded in memory, number and time
 * (quota/pool.h). When a bound is reached, the address that holds most loses its oldest connection.
 * One that writes a long response is not among them: that response counts against the memory for
 * reads (reading.h), and only the client's silence ends it (output.h).
 * Everything runs on the thread of its listener. */
#ifndef WK_HTTP_CONN_H
#define WK_HTTP_CONN_H

#include "http/jsonbuf.h"
#include "http/server.h"

#include <sys/socket.h>

struct wk_http_conn;

/* Takes over the socket. */
void wk_conn_open(struct wk_http_listener *l, int fd, const struct sockaddr *sa);
void wk_conn_free_all(struct wk_http_thread *t);
/* Call when the process runs out of descriptors.  Closes some connections that wait for their
 * client and returns how many. */
int wk_conn_spare(struct wk_http_thread *t);
void wk_conn_take_turns(struct wk_http_thread *t); /* on turn_event */
/* Once a second. */
void wk_conn_sweep(struct wk_http_thread *t);

/* The address of the client, without port. */
const char *wk_conn_address(const struct wk_http_conn *c);
const struct sockaddr *wk_conn_peer(const struct wk_http_conn *c);
bool wk_conn_is_local(const struct wk_http_conn *c);   /* on loopback, without a PROXY header */
bool wk_conn_is_known(const struct wk_http_conn *c);   /* it has shown credentials, or needs none */
/* Call when a request that is being handled has proved to have valid credentials. */
void wk_conn_trust(struct wk_http_conn *c);
/* Call when the memory of the request's body has been freed. */
void wk_conn_body_freed(struct wk_http_conn *c);
/* Whether the connection stays open after the answer.  Call while the answer is being made. */
int wk_conn_goes_on(struct wk_http_conn *c);
/* Sends the answer to the request.  Copies the head, takes the body and the request's holding. */
void wk_conn_answer(struct wk_http_conn *c, const struct wk_jsonbuf *head, struct wk_jsonbuf *body);
/* Lends the socket to the handler of the request.  The connection neither uses nor closes it until
 * the answer or wk_conn_abort.  Up to `body` bytes that came after the head are moved to `out`. */
int wk_conn_lend(struct wk_http_conn *c, uint64_t body, struct wk_buf *out);
void wk_conn_abort(struct wk_http_conn *c); /* closes it, without the rest of the answer */

#endif
