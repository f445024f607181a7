/* The members of a request for history that choose a view and what comes with its messages. */
#ifndef WK_HTTP_API_VIEW_H
#define WK_HTTP_API_VIEW_H

#include "http/decode.h"

#include <wkim/message.h>

/* Sets the view of the range from the members `view` and `root_seq`.  False: the request is
 * answered, because they are wrong or the cluster has no views yet. */
bool wk_view_choose(struct wk_req *r, wkim_message_range *range, wkim_slice name,
                    uint64_t root_seq);
/* Sets what the range includes.  Call it after wk_view_choose.  The reactions of a plain page are
 * left to wk_reactions_fetch, which works at every feature level. */
void wk_view_include(const struct wk_req *r, wkim_message_range *range,
                     const struct wk_strs *include);

#endif
