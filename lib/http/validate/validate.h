/* Checks a request against the row of its route, before the handler runs.
 *
 * A field that is dropped in silence makes the caller believe in a ban, a filter or a recipient
 * that does not exist.  So no handler runs until the names, types, required fields and ids of the
 * body and the query are as the table of routes says.  A handler checks only what depends on a
 * value's meaning.  docs/features/requests.md has the rules, and dialect.def their exceptions. */
#ifndef WK_HTTP_VALIDATE_VALIDATE_H
#define WK_HTTP_VALIDATE_VALIDATE_H

#include "http/request.h"

/* Calls `then` if the request is valid, and otherwise answers it.  Either can happen later, because
 * an id may have to be looked up. */
void wk_validate(struct wk_req *r, void (*then)(struct wk_req *r));
/* The same with the route's handler.  A long body is parsed on a worker first. */
void wk_validate_and_handle(struct wk_req *r);

#endif
