/* Building and sending the answers of routes below /manager/v1. */
#ifndef WK_HTTP_MANAGER_RESPOND_H
#define WK_HTTP_MANAGER_RESPOND_H

#include <stdbool.h>

#include "base/doc.h"
#include "base/json.h"
#include "http/answer.h"

/* NULL is answered as lack of memory. */
void wk_respond(struct wk_req *r, int status, json_t *take);
void wk_respond_error(struct wk_req *r, int status, const char *code, const char *message);
/* Runs `make` on a worker and answers with its result; *status starts as 200.  `arg` must be memory
 * of the request. */
void wk_respond_later(struct wk_req *r, enum wk_work_kind kind,
                      json_t *(*make)(void *arg, int *status), void *arg);
/* Runs `refuse` on a worker.  It sets *status and returns the answer, or it returns NULL, and then
 * `go_on` runs on the request's thread. */
void wk_respond_unless(struct wk_req *r, enum wk_work_kind kind,
                       json_t *(*refuse)(void *r, int *status), void (*go_on)(struct wk_req *r));
/* params.c.  *out stays if the query parameter is absent or 0.  False: answered with 400. */
bool wk_respond_number(struct wk_req *r, const char *name, uint64_t max, uint64_t *out);

struct wk_respond_page {
    uint64_t limit, before; /* only items with an id below `before` */
    wkim_slice search;
};
bool wk_respond_page(struct wk_req *r, struct wk_respond_page *out); /* false: answered */

json_t *wk_doc_error(const char *code, const char *message);
void wk_doc_write(struct wk_jsonbuf *b, const json_t *value);

#endif
