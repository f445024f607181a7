/* Parses the head of an HTTP/1 request (all that stands before the body) and the framing of chunked
 * bodies.  Pure.
 *
 * * Refuses everything that two parsers could read differently: a proxy in front must see the
 * same requests as this server. */
#ifndef WK_HTTP_HEAD_H
#define WK_HTTP_HEAD_H

#include <wkim/types.h>

struct wk_head { /* slices of the parsed text */
    wkim_slice method, path, query; /* as sent, not decoded; path begins with '/' but for "*" */
    wkim_slice fields;              /* the lines behind the first one */
    uint64_t length;                /* Content-Length, 0 without it */
    uint8_t chunked;
    uint8_t wants_continue; /* Expect: 100-continue */
    uint8_t keep_alive;     /* the connection may carry another request */
    uint8_t minor;          /* of the version: HTTP/1.minor */
};

/* Bytes up to and with the empty line that ends a head; 0: it is not whole yet.  *seen is where the
 * last look ended, 0 at first. */
size_t wk_head_end(const uint8_t *p, size_t n, size_t *seen);
/* 0, or the HTTP status that refuses such a head. */
int wk_head_parse(struct wk_head *h, wkim_slice text);
/* Value of the first field of that name, whatever its case; p NULL: there is none. */
wkim_slice wk_head_field(const struct wk_head *h, const char *name);
/* The first item of a field's list, or "".  Each proxy may append to X-Forwarded-Host and the like,
 * so that item is what the client used. */
wkim_slice wk_head_first_item(const struct wk_head *h, const char *name);
/* GET, or HEAD, which is answered like GET without the body. */
int wk_head_is_get(const struct wk_head *h);
/* Two names or words, whatever their case. */
int wk_head_same(wkim_slice s, const char *word);

struct wk_chunked { /* zeroed at the beginning of a body */
    uint64_t left;  /* data of this chunk that is to come */
    uint32_t line;  /* bytes of this line, or of all lines behind the last chunk */
    uint8_t state;
};

enum wk_chunked_step { WK_CHUNKED_MORE, WK_CHUNKED_DATA, WK_CHUNKED_END, WK_CHUNKED_BAD };

/* Takes bytes from the front of *in up to the next piece of data, which *data then is. */
enum wk_chunked_step wk_chunked_next(struct wk_chunked *c, wkim_slice *in, wkim_slice *data);
/* GET, HEAD, or an OPTIONS that is not a CORS preflight, as HAProxy sends by default. */
int wk_head_may_check_health(const struct wk_head *h);

#endif
