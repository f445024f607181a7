/* Makes JSON of a reply with messages, conversations or connections.  Clients decide how long these
 * are, so a long one is rendered on a worker while the thread goes on.  The text stops growing
 * at wk_answer_bytes_max. */
#ifndef WK_HTTP_RENDER_H
#define WK_HTTP_RENDER_H

#include "http/jsonbuf.h"
#include "http/request.h"

/* May run on another thread: it reads only what does not change while the call is under way. */
typedef void wk_render_fn(struct wk_jsonbuf *b, const struct wk_http_call *c,
                          const wkim_reply *reply);
/* On the thread of the request; takes b. */
typedef void wk_rendered_fn(struct wk_http_call *c, struct wk_jsonbuf *b);

/* Call last in the continuation that got `reply`, which may be gone afterwards.  The call counts
 * as under way until `then` runs, now or later. */
void wk_render(struct wk_http_call *c, const wkim_reply *reply, wk_render_fn *render,
               wk_rendered_fn *then);
/* The same when the text is the whole answer. */
void wk_render_answer(struct wk_http_call *c, const wkim_reply *reply, wk_render_fn *render);

#endif
