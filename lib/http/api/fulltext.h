#ifndef WK_HTTP_API_FULLTEXT_H
#define WK_HTTP_API_FULLTEXT_H
#include <stdbool.h>

#include "http/request.h"

/* Takes over a request whose plugin is not installed, if built-in search serves its path. */
bool wk_api_fulltext(struct wk_req *r);
/* wk_fulltext_search within the limits of a request.  On a worker. */
int wk_fulltext_search_for(struct wk_req *r, int scope, wkim_slice request, char **out);
#endif
