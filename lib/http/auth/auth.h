/* Who may use the business port. */
#ifndef WK_HTTP_AUTH_AUTH_H
#define WK_HTTP_AUTH_AUTH_H

#include "http/request.h"

/* managerToken is not set, or the request carries it in its `token` header. */
int wk_auth_allows(const struct wk_req *r);
/* Routes of operators are for holders of the token and for this host. 1 for all other routes. */
int wk_auth_operator(const struct wk_req *r);
/* The console account whose token the request carries (Authorization header, with or without
 * "Bearer ", or query), borrowed; NULL: none, not valid, not known. */
const char *wk_auth_user(struct wk_req *r);
/* The request has the grant that its route needs; 0: it has been answered.
 *
 * Below /manager/v1 that is a console account on the operator port, or managerToken in the `token`
 * header, and on the API port whoever came through its door; elsewhere a console account. */
int wk_auth_permits(struct wk_req *r);

#endif
