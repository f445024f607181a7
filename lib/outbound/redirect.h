/* Follows 307 and 308 redirects. CURLOPT_FOLLOWLOCATION cannot be restricted to one host. */
#ifndef WK_OUTBOUND_REDIRECT_H
#define WK_OUTBOUND_REDIRECT_H

#include "outbound/curl_loop.h"

struct wk_redirects {
    long left_ms; /* of the request's timeout, which covers all its redirects */
    int count;
};

bool wk_is_redirect(long status);
/* Restarts a finished transfer at its Location. `event`, unless NULL, is set in the query.
 * Returns NULL, or the reason why the redirect is not followed. */
const char *wk_redirect_follow(struct wk_redirects *state, struct wk_curl *c, const char *event);

#endif
