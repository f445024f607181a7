/* Many calls of one request.  A few are under way at a time; each answer starts the next. */
#ifndef WK_HTTP_API_MANY_H
#define WK_HTTP_API_MANY_H

#include "http/request.h"

struct wk_many {
    /* Start item i; c->index is i.  WKIM_OK: the continuation calls wk_many_next when the item is
     * done (it may make further calls with c before). */
    int (*start)(struct wk_req *r, struct wk_http_call *c, size_t i);
    void (*failed)(struct wk_req *r, size_t i, int code); /* it could not be started */
    void (*end)(struct wk_req *r); /* all items are done: answer the request */
    /* May be NULL.  Whether another item may start beside so many others, of which there is one at
     * least.  If not, it waits until one of them is done. */
    bool (*has_room)(const struct wk_req *r, size_t under_way);
    /* What follows is set by wk_many_start. */
    size_t n, next;
    struct wk_http_call *calls;
};

/* Go through n items, `window` at a time.  m lives as long as the request. */
void wk_many_start(struct wk_req *r, struct wk_many *m, size_t n, size_t window);
/* Call when the item of c is done.  If the request has been answered meanwhile, no further item
 * starts. */
void wk_many_next(struct wk_many *m, struct wk_http_call *c);

#endif
