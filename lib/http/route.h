/* The table of routes (routes.def) and the way from a path to its handler. */
#ifndef WK_HTTP_ROUTE_H
#define WK_HTTP_ROUTE_H

#include "http/decode.h"

/* How a dialect answers a body that does not decode. */
enum wk_decode {
    WK_DECODE_NONE,    /* no body */
    WK_DECODE_A,       /* application/json, decoder text */
    WK_DECODE_A_WRAP,  /* application/json, fixed text and decoder text */
    WK_DECODE_A_FIXED, /* application/json, fixed text */
    WK_DECODE_A_EXACT, /* as A; the body is passed on, so its numbers keep their text */
    WK_DECODE_A_CODED, /* as without a dialect */
    WK_DECODE_B,       /* text/plain, decoder text */
    WK_DECODE_B_FIXED  /* text/plain, fixed text */
};

#define WK_OPEN ""
#define WK_ACCESS(...) NULL /* of a client route: only client/restrict.c reads the rule */

typedef void (*wk_handler)(struct wk_req *r);

struct wk_route {
    const char *method; /* "ANY": every method */
    const char *path;   /* ":name" matches one segment, "*" the rest */
    wk_handler handler;
    const struct wk_body *body;
    uint8_t decode, side;
    const char *needs; /* NULL, WK_OPEN or a grant: see routes.def */
    bool needs_slots;  /* a node that is cut off refuses it */
};

extern const struct wk_route wk_routes[];
extern const size_t wk_routes_count;

/* By the side and the method of r; fills r->params.  NULL: no such route. */
const struct wk_route *wk_route_find(struct wk_req *r, wkim_slice path);

static inline int wk_route_is_open(const struct wk_route *route) /* NULL: no */
{
    return route && route->needs && !*route->needs;
}

bool wk_route_is_health(const struct wk_route *route); /* NULL: no */
/* Whether a request may wait for memory and run again: it changes nothing, and is no probe. */
bool wk_route_is_read(const struct wk_req *r);

/* Handlers and bodies, named in routes.def. */
#define WK_ROUTE(side, method, path, handler, decode, needs, body, ...)                            \
    void handler(struct wk_req *r);                                                                \
    extern const struct wk_body wk_body_##body;
#include "http/routes.def"
#undef WK_ROUTE

#endif
