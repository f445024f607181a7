/* Runs a handler beside the check of its token.  For gate.c. */
#ifndef WK_HTTP_CLIENT_SHORT_PATH_H
#define WK_HTTP_CLIENT_SHORT_PATH_H
#include "http/client/client.h"

/* False: the request is as it was, and its token must be checked first.  If an attempt comes to
 * nothing, start_over gets the request in that same state, perhaps before this returns. */
bool wk_short_path_try(struct wk_req *r, wkim_slice token, void (*start_over)(struct wk_req *r));
/* Takes the reply to the call of a request that has an attempt. */
void wk_short_path_on_reply(struct wk_http_call *c, const wkim_reply *reply);
/* clientApi.requestsPerSecond for the request's user. */
struct wk_rate_limit wk_client_rate(const struct wk_req *r);
#endif
