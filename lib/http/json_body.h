/* Parses the JSON body of a request within the HTTP memory budget. */
#ifndef WK_HTTP_JSON_BODY_H
#define WK_HTTP_JSON_BODY_H

#include "http/request.h"

/* WKIM_OK: r->root is the value, or NULL after a syntax error, which *error describes.
 * WKIM_ETOOBIG: the parsed value would exceed what one request may hold.  WKIM_ENOMEM: the budget
 * of all requests is used up. */
int wk_json_body_parse(struct wk_req *r, const char *text, size_t n, json_error_t *error);
/* Frees r->root and returns its memory to the budget. */
void wk_json_body_free(struct wk_req *r);

#endif
