/* The bytes of a response that its socket has not taken yet, and whether the client still reads. */
#ifndef WK_HTTP_OUTPUT_H
#define WK_HTTP_OUTPUT_H

#include "http/jsonbuf.h"
#include "http/reading.h"

struct evbuffer;

struct wk_output {             /* zeroed at first */
    struct evbuffer *buffer;   /* NULL: the socket took everything so far */
    struct wk_holding holding; /* the response's part of the read memory */
    uint64_t unacknowledged;   /* in the socket at the last look, and written since */
    uint32_t heard_s;          /* when the client last took bytes */
    uint32_t grace_s;          /* that it may need to work through them */
};

size_t wk_output_length(const struct wk_output *o);
/* Keeps what follows the first `sent` bytes, and takes the body.  False: there is no memory. */
bool wk_output_add(struct wk_output *o, const struct wk_jsonbuf *head, struct wk_jsonbuf *body,
                   size_t sent);
/* Writes what the socket takes.  False: the connection is broken. */
bool wk_output_write(struct wk_output *o, int fd);
/* Starts to measure the client's silence.  Call when the socket has not taken a whole response. */
void wk_output_watch(struct wk_output *o, int fd, uint32_t now_s);
/* Whether the client has taken nothing for too long.  Call once a second. */
bool wk_output_is_stalled(struct wk_output *o, int fd, uint32_t now_s, uint32_t limit_s);
void wk_output_fini(struct wk_output *o); /* the caller gives the holding back */

#define WK_OUTPUT_STALLED "the client has stopped reading"
void wk_output_count_stall(struct wk_http *h);
/* Logs that a response was cut off, once a second at most. */
void wk_output_log_cut(struct wk_http_thread *t, const char *address, size_t unsent,
                       const char *reason);

#endif
