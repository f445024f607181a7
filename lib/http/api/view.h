/* The members of a request for history that choose a view and what comes with its messages. */
#ifndef WK_HTTP_API_VIEW_H
#define WK_HTTP_API_VIEW_H

#include "http/decode.h"
#include "http/jsonbuf.h"

#include <wkim/message.h>

/* Zeros are the plain history. */
struct wk_view {
    uint32_t view; /* a WKIM_VIEW_ constant */
    uint64_t root_seq;
};

/* Checks the members `view` and `root_seq`.  False: the request is answered, because they are
 * wrong or the cluster has no views yet. */
bool wk_view_choose(struct wk_req *r, struct wk_view *out, wkim_slice name, uint64_t root_seq);
/* Sets the range's view and what it includes.  The reactions of a plain page are left to
 * wk_reactions_fetch, which works at every feature level. */
void wk_view_apply(const struct wk_req *r, wkim_message_range *range, struct wk_view chosen,
                   const struct wk_strs *include);
/* Adds through_seq to the open object of a view's page.  reply is NULL without a page.  cut_at is
 * the result of wk_reply_json_range. */
void wk_view_put_through(struct wk_jsonbuf *b, struct wk_view chosen, const wkim_reply *reply,
                         uint64_t cut_at);

#endif
