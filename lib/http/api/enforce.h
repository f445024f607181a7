/* What the routes share that take `enforce`. */
#ifndef WK_HTTP_API_ENFORCE_H
#define WK_HTTP_API_ENFORCE_H

#include "http/request.h"

/* With `enforce`, checks the user and the feature level.  False: the request has been answered. */
bool wk_enforce_ready(struct wk_req *r, bool enforce, wkim_slice uid);
/* The same for the parameters `enforce` and `login_uid` of a query. */
bool wk_enforce_query(struct wk_req *r, bool *enforce);
/* Decodes the body of a route on which the back-end acts unless a user is named, into `out`.  One
 * that meant to name a user must not get its own rights by mistake.  False: it is answered. */
bool wk_decode_with_actor(struct wk_req *r, void *out, bool takes_uid);
/* After decoding, refuses a member that misspells an absent field, such as expire_at for
 * expires_at.  Only for routes that had it from their first release.  False: it is answered. */
bool wk_enforce_spelling(struct wk_req *r);
/* The acting user: the decoded login_uid, or `otherwise` if the body lacks that member.  One that
 * is null, empty or no string names nobody, so that a mistake does not act as somebody else. */
wkim_slice wk_enforce_actor(const struct wk_req *r, wkim_slice login_uid, wkim_slice otherwise);
/* Answers 403 and returns true if the access rule has refused the call. */
bool wk_enforce_refused(struct wk_http_call *c, const wkim_reply *reply);
/* As wk_enforce_ready, for reads that WuKongIM 3 checks: gives *enforce the default of compat. */
bool wk_enforce_by_default(struct wk_req *r, const json_t **enforce, wkim_slice uid);
/* The user from whose side a response names channels, or none. */
wkim_slice wk_req_reader(const struct wk_req *r, wkim_slice uid);

#endif
