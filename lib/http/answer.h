/* Answers to requests.  Call one of these functions once for each request, and return
 * afterwards. */
#ifndef WK_HTTP_ANSWER_H
#define WK_HTTP_ANSWER_H

#include "http/jsonbuf.h"
#include "http/request.h"

#define WK_JSON_TYPE "application/json; charset=utf-8"
#define WK_TEXT_TYPE "text/plain; charset=utf-8"

/* One more field for the answer to come; a value with a line end is left out. */
void wk_answer_field(struct wk_req *r, const char *name, const char *value);
int wk_answer_has_field(const struct wk_req *r, const char *name); /* by wk_answer_field */
/* A complete answer, without a body, to bytes that are not a request. */
void wk_answer_no_request(struct wk_jsonbuf *b, int status);

/* For a handler that has borrowed the socket (conn.h) and sends a body of this length itself.  It
 * gets the head to send first; false: no memory.  After the last byte it calls the second. */
bool wk_answer_head(struct wk_req *r, int status, uint64_t length, struct wk_buf *out);
void wk_answer_was_sent(struct wk_req *r);

/* Takes the bytes of b (b is empty afterwards); type NULL: no Content-Type. */
void wk_answer_buf(struct wk_req *r, int status, const char *type, struct wk_jsonbuf *b);
/* The most bytes that the response may have, for wk_jsonbuf.max; 0: its route sets the limit. */
size_t wk_answer_bytes_max(const struct wk_req *r);
void wk_answer_too_long(struct wk_req *r); /* 413, for a response that would have more */
/* JSON in b with status 200; 413 if b is too long, or 503 if it ran out of memory.  Takes b. */
void wk_answer_json(struct wk_req *r, struct wk_jsonbuf *b);
void wk_answer_text(struct wk_req *r, int status, const char *type, const char *text);
/* Without CORS headers: WuKongIM's empty 401 for a missing managerToken. */
void wk_answer_unauthorized(struct wk_req *r);
void wk_answer_redirect(struct wk_req *r, int status, const char *location);

void wk_answer_ok(struct wk_req *r);                      /* 200 {"status":200} */
void wk_answer_soft(struct wk_req *r, int status);        /* 200 {"status":n} */
void wk_answer_error(struct wk_req *r, const char *text); /* the next one with status 400 */
/* As wk_answer_coded, with the code of the status.  A dialect gets {"msg":text,"status":status},
 * of this type.  detail may be NULL. */
void wk_answer_problem(struct wk_req *r, int status, const char *type, const char *text,
                       const char *detail);
/* {"code":code,"msg":text,"status":status} */
void wk_answer_coded(struct wk_req *r, int status, const char *code, const char *text);
/* 400 invalid_request, with the path of the field if that is not NULL. */
void wk_answer_invalid(struct wk_req *r, const char *field, const char *text);
/* A text of WuKongIM's (english.def) in English, unless a dialect is on. */
const char *wk_answer_wording(const struct wk_req *r, const char *text);
void wk_answer_not_found(struct wk_req *r); /* 404, for a path without a route */
/* A call failed with a library code: 503 for what may succeed later, 400 otherwise.  A dialect
 * has the route's own text (failed_text) before the library's. */
void wk_answer_code(struct wk_req *r, int code, const char *detail);

/* 1: the call failed, which is answered now; 0: go on with its reply. */
int wk_answer_failed(struct wk_http_call *c, const wkim_reply *reply);
/* Continuation for calls whose success is the OK object. */
void wk_answer_then_ok(struct wk_http_call *c, const wkim_reply *reply);
/* The same, but what does not exist needs no change: WKIM_ENOTFOUND is OK too. */
void wk_answer_ok_if_gone(struct wk_http_call *c, const wkim_reply *reply);

#endif
