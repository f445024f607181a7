/* The request that opens a WebSocket (RFC 6455 4.2), read and answered.  Pure: no I/O. */
#ifndef WK_LISTEN_WS_REQUEST_H
#define WK_LISTEN_WS_REQUEST_H

#include <stddef.h>
#include <stdint.h>
#include <wkim/types.h>

#define WK_WS_REQUEST_BYTES_MAX 16384 /* request line and headers */
#define WK_WS_METHOD_MAX 7            /* letters of a request's method */
#define WK_WS_ANSWER_BYTES_MAX (WK_WS_REQUEST_BYTES_MAX + 512) /* it repeats the subprotocol */

/* Follows the bytes of a request to find out whether it is HTTP/1 and where it ends.  Zeroed: a new
 * connection. */
struct wk_ws_look {
    uint32_t bytes; /* looked at */
    uint8_t at, n;
    char method[WK_WS_METHOD_MAX + 1];
};

enum wk_ws_verdict {
    WK_WS_PART,     /* fine so far */
    WK_WS_WHOLE,    /* the request ends with byte l->bytes */
    WK_WS_NOT_HTTP, /* the connection does not begin with a method of HTTP/1 */
    WK_WS_TOO_LONG  /* a request of more than WK_WS_REQUEST_BYTES_MAX */
};

enum wk_ws_verdict wk_ws_look(struct wk_ws_look *l, const uint8_t *p, size_t n);

/* Negotiated parameters of permessage-deflate for messages to the client. */
struct wk_ws_compression {
    uint8_t window_bits; /* 0: no compression */
    uint8_t no_context_takeover;
};

struct wk_ws_request {
    char key[32];
    wkim_slice protocol; /* the first that the client offers, or empty; borrowed */
    struct wk_ws_compression compression;
    char real_port[8];
    wkim_slice head; /* all of it; borrowed */
};

/* Reads a whole request and writes the answer, which fits WK_WS_ANSWER_BYTES_MAX.  1: upgraded,
 * frames follow; 0: refused, close behind the answer.  compress: accept permessage-deflate. */
int wk_ws_upgrade(struct wk_ws_request *r, const char *head, size_t n, int compress, char *answer);
/* The answer to a request that is not complete or not valid.  Constant. */
const char *wk_ws_refusal(enum wk_ws_verdict v);
/* The path of a whole request that may be a balancer's health check; else empty. */
wkim_slice wk_ws_probe_path(const char *head, size_t n);
const char *wk_ws_status(int status); /* a constant answer without a body: 200, 500 or 503 */

#endif
