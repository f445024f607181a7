/* The description of the HTTP API for tools and for /docs, made from the rows of routes.def, the
 * bodies that the decoder reads, and the names in terms.def. */
#ifndef WK_HTTP_OPENAPI_H
#define WK_HTTP_OPENAPI_H

#include "http/server.h"

/* OpenAPI 3.1 for one port.  Texts are English; x-description-zh and x-name-zh have the Chinese. */
void wk_openapi_put(struct wk_jsonbuf *b, enum wk_http_side side);

#endif
