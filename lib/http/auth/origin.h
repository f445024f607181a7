/* Requests that a page of another site makes a browser send.  Pure. */
#ifndef WK_HTTP_AUTH_ORIGIN_H
#define WK_HTTP_AUTH_ORIGIN_H

#include "http/head.h"

/* The request names no origin, or this server by a name of the loopback interface.  Any other name
 * may belong to a site that has made it resolve to this host (DNS rebinding). */
int wk_origin_is_local(const struct wk_head *h);
/* 0: a call that changes something, from a page of another origin, which the browser sent without
 * asking first (OPTIONS), because its content type is one that forms have. */
int wk_origin_allows(const struct wk_head *h);

#endif
