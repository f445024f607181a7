/* Who may use the business port. */
#ifndef WK_HTTP_AUTH_AUTH_H
#define WK_HTTP_AUTH_AUTH_H

#include "http/request.h"

/* managerToken and then previousManagerToken, each with its NUL, so that a reload replaces both at
 * once.  Owned (wk_free); NULL without memory. */
char *wk_auth_tokens(const wkim_config *cfg);
enum wk_auth_result { WK_AUTH_ALLOWED, WK_AUTH_WRONG_TOKEN, WK_AUTH_NOT_LOCAL };
/* A request must carry managerToken or the previous one in its `token` header.  A token that is not
 * set or is a published sample proves nothing, so it counts only for a direct request from this
 * machine that no foreign page has made, or with httpOpen. */
enum wk_auth_result wk_auth_check(const struct wk_req *r);
int wk_auth_allows(const struct wk_req *r); /* the result is WK_AUTH_ALLOWED */
void wk_auth_refuse(struct wk_req *r);      /* answers a request that is not allowed */
/* An admitted request on the API port has the token, or comes from this host. */
int wk_auth_is_operator(const struct wk_req *r);
/* Routes of operators are for holders of the token and for this host. 1 for all other routes. */
int wk_auth_operator(const struct wk_req *r);
/* The console account whose token the request carries (Authorization header, with or without
 * "Bearer ", or query), borrowed; NULL: none, not valid, not known. */
const char *wk_auth_user(struct wk_req *r);
wkim_slice wk_auth_bearer(struct wk_req *r); /* the console token, unchecked */
/* The request carries managerToken, or the token of an account with this "resource:action". */
int wk_auth_has(struct wk_req *r, const char *grant);
/* The request has the grant; 0: it has been refused.  On the manager port that is wk_auth_has.  On
 * the API port every admitted caller has it below /manager/v1; elsewhere it takes an account. */
int wk_auth_require(struct wk_req *r, const char *grant);
/* wk_auth_require for the grant that the route needs. */
int wk_auth_permits(struct wk_req *r);

#endif
