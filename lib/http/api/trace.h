/* What the traces of the API port and the manager port share. */
#ifndef WK_HTTP_API_TRACE_H
#define WK_HTTP_API_TRACE_H

#include "http/request.h"

/* Asks for the trace of the message that the query names. */
void wk_trace_ask(struct wk_req *r, void (*then)(struct wk_http_call *c, const wkim_reply *reply));
/* True: the reply is an error, and the request has been answered. */
bool wk_trace_failed(struct wk_http_call *c, const wkim_reply *reply);

#endif
