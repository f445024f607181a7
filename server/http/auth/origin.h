/* Requests that a page of another site makes a browser send.  Pure. */
#ifndef WK_HTTP_AUTH_ORIGIN_H
#define WK_HTTP_AUTH_ORIGIN_H

#include "http/head.h"

/* Whether a page of another origin made the request. */
int wk_origin_is_foreign(const struct wk_head *h);
/* 0: a call that changes something, from a page of another origin, which the browser sent without
 * asking first (OPTIONS), because its content type is one that forms have. */
int wk_origin_allows(const struct wk_head *h);

#endif
