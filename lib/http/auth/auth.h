/* Who may use the business port. */
#ifndef WK_HTTP_AUTH_AUTH_H
#define WK_HTTP_AUTH_AUTH_H

#include "http/request.h"

/* managerToken, or else `generated`, and then previousManagerToken, in one block, so that a reload
 * replaces both at once.  `root` is the absolute rootDir.  Owned (wk_free); NULL without memory. */
char *wk_auth_tokens(const wkim_config *cfg, const char *generated, const char *root);
bool wk_auth_token_is_generated(const struct wk_http_options *o);
/* The `token` header has managerToken or the previous one.  Without a managerToken, it has the
 * generated token of this node or of another member.  A published sample proves nothing, so it
 * counts only for a direct request from this machine that no foreign page has made, or with
 * httpOpen. */
bool wk_auth_has_token(const struct wk_req *r);
/* The request may use the API port: it has the token, or httpOpen waives a generated one.  That key
 * does not open the routes of operators. */
int wk_auth_allows(const struct wk_req *r);
void wk_auth_refuse(struct wk_req *r); /* answers a request that is not allowed */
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
