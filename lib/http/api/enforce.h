/* What the routes share that take `enforce`. */
#ifndef WK_HTTP_API_ENFORCE_H
#define WK_HTTP_API_ENFORCE_H

#include "http/message_json.h"
#include "http/request.h"

/* Who has defined a route.  The dialect wukongim2 trusts the back-end on WuKongIM 2's reads. */
enum wk_enforce_route { WK_ENFORCE_OURS, WK_ENFORCE_V2_READ };

/* After the body is decoded, gives an absent *enforce its default: true if `uid` names a user.
 * False: it has been answered, because `enforce` has no user. */
bool wk_enforce_choose(struct wk_req *r, enum wk_enforce_route route, const json_t **enforce,
                       wkim_slice uid);
/* The same for the parameters `enforce` and `login_uid` of a query. */
bool wk_enforce_query(struct wk_req *r, enum wk_enforce_route route, bool *enforce);
/* The `enforce` of a public call, for that of a request. */
uint8_t wk_enforce_value(const json_t *enforce);
/* For a public call without `enforce`, which the back-end makes although the request names a user:
 * replaces *channel_id by the stored id, and empties *login_uid.  False: it has been answered. */
bool wk_enforce_drop_user(struct wk_req *r, wkim_slice *login_uid, wkim_slice *channel_id,
                          uint8_t channel_type);
/* The acting user: the decoded login_uid, or `otherwise` if the body lacks that member.  One that
 * is null, empty or no string names nobody, so that a mistake does not act as somebody else. */
wkim_slice wk_enforce_actor(const struct wk_req *r, wkim_slice login_uid, wkim_slice otherwise);
/* Answers 403 and returns true if the access rule has refused the call. */
bool wk_enforce_refused(struct wk_http_call *c, const wkim_reply *reply);
/* For whom a response shows messages, if the request names this user. */
struct wk_reader wk_req_reader(const struct wk_req *r, wkim_slice uid);
/* Whether a back-end of WuKongIM 3 asks.  The client API is ours, whatever the dialect. */
bool wk_req_is_version3(const struct wk_req *r);
/* Whether a refused read gets 400, as in WuKongIM 3, whose requests have no `enforce`. */
bool wk_enforce_refuses_with_400(const struct wk_req *r, const json_t *enforce);

#endif
