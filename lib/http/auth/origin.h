/* Requests that a page of another site makes a browser send.  Pure. */
#ifndef WK_HTTP_AUTH_ORIGIN_H
#define WK_HTTP_AUTH_ORIGIN_H

#include "http/head.h"

#include <stdbool.h>

/* 0: a call that changes something, from a page of another origin, which the browser sent without
 * asking first (OPTIONS), because its content type is one that forms have. */
int wk_origin_allows(const struct wk_head *h);
/* No page of another origin has made the request.  It may have led the user here by a link. */
bool wk_origin_is_own(const struct wk_head *h);
/* Host is `own` (which may be ""), an IP address, or a name that no site can register and rebind:
 * one without a dot, or below .localhost or .internal. */
bool wk_origin_host_is_private(const struct wk_head *h, const char *own);

#endif
