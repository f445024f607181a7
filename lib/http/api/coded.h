/* Calls of routes whose errors are {status, code, msg} and whose requests are safe to repeat. */
#ifndef WK_HTTP_API_CODED_H
#define WK_HTTP_API_CODED_H

#include "http/request.h"

/* What a route answers for a library code.  Without `code` the body has none. */
struct wk_error_row {
    int rc, status;
    const char *code;
};
/* Answers by the row of rc.  The rows end with one for WKIM_OK, which stands for all other codes;
 * if its status is 0, they are answered by wk_answer_code.  `refusal` replaces the code of a row
 * before it, and may be NULL. */
void wk_refuse_by(struct wk_req *r, const struct wk_error_row *rows, int rc, const char *refusal,
                  const char *text);

/* Answers with the error of a library code; `refusal` may be NULL. */
void wk_coded_refuse(struct wk_req *r, int rc, const char *refusal, const char *text);
/* Returns `valid`, and answers 400 if it is false. */
bool wk_coded_require(struct wk_req *r, bool valid, const char *text);
/* As wk_req_call, wk_answer_failed and wk_answer_then_ok. */
void wk_coded_call(struct wk_req *r, void (*then)(struct wk_http_call *, const wkim_reply *),
                   int rc);
bool wk_coded_failed(struct wk_http_call *c, const wkim_reply *reply);
/* The feature level is too low, as wkim_last_error says.  No retry helps until an upgrade. */
void wk_coded_refuse_level(struct wk_req *r);
void wk_coded_then_ok(struct wk_http_call *c, const wkim_reply *reply);

#endif
