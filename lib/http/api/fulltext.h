#ifndef WK_HTTP_API_FULLTEXT_H
#define WK_HTTP_API_FULLTEXT_H
#include <stdbool.h>

#include "http/request.h"

/* Takes over a request whose plugin is not installed, if built-in search serves its path. */
bool wk_api_fulltext(struct wk_req *r);
#endif
