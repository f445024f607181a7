/* The members of a conversation that depend on the configuration or the request: mention_seq, and
 * those of include_profiles.  They use the request's state. */
#ifndef WK_HTTP_API_CONV_EXTRAS_H
#define WK_HTTP_API_CONV_EXTRAS_H
#include <stdbool.h>

#include "http/request.h"

struct wk_conv_profiles {
    bool wanted;
    bool optional;     /* they are left out if they cannot be read now */
    wkim_slice reader; /* not empty: the page may name channels that this user may not read */
};
/* The reader for a user's own list.  It needs one only if users must not see every name, because
 * they can put a chat with anybody into that list. */
wkim_slice wk_conv_list_reader(struct wk_req *r, wkim_slice uid, const json_t *enforce);

/* False: the request is answered. */
bool wk_conv_extras_begin(struct wk_req *r, const struct wk_conv_profiles *how);
/* Call it in the continuation that got the page.  True: return at once; unless the request fails,
 * that continuation runs again with the same page, and this then returns false. */
bool wk_conv_extras_fetch(struct wk_http_call *c);
/* Appends those of conversation i, each after a comma.  Any thread */
void wk_conv_extras(struct wk_jsonbuf *b, const wkim_reply *reply, size_t i,
                    const struct wk_req *r);
#endif
