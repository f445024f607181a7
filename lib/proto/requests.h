/* The events that carry requests of the client API through a WebSocket (docs/reference/events.md).
 *
 * The data of a request is "METHOD target[ deflate]\n", the token, "\n" and the body.  That of a
 * response is "status\r\n", header lines, an empty line and the first piece of the body.  The
 * client asks for each further piece, so that no buffer on the way holds up its messages. */
#ifndef WK_PROTO_REQUESTS_H
#define WK_PROTO_REQUESTS_H
#include "proto/packet.h"

#define WK_REQUESTS_READY "requests.ready"
#define WK_REQUEST "request"
#define WK_REQUEST_MORE "request.more"
#define WK_RESPONSE "response"
#define WK_RESPONSE_MORE "response.more"

#define WK_REQUEST_ID_BYTES_MAX 32
#define WK_REQUEST_BYTES_MAX (64 << 10) /* A longer one would hold up the client's messages. */
#define WK_REQUESTS_OPEN_MAX 32
#define WK_RESPONSE_PIECE_BYTES (48 << 10)

/* This is the data of a response that consists of its status. */
#define WK_RESPONSE_BARE(status) WK_LIT(#status "\r\nContent-Length: 0\r\n\r\n")
/* Nothing was done, and the client is to send this request over HTTP. */
#define WK_RESPONSE_USE_HTTP WK_RESPONSE_BARE(421)

/* The slices borrow from the event.  Only the body can contain a line feed. */
struct wk_client_request {
    wkim_slice method, target, token, body;
    bool accepts_deflate;
};

/* Returns false if the event has no valid id, or its data is no GET or POST in the form above. */
bool wk_client_request_parse(struct wk_client_request *out, const struct wk_event *e);
#endif
