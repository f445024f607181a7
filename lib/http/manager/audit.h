/* The audit log: sign-ins, requests that need a write grant, and marked requests. */
#ifndef WK_HTTP_MANAGER_AUDIT_H
#define WK_HTTP_MANAGER_AUDIT_H

#include "http/request.h"

enum wk_audit_mode { WK_AUDIT_BY_ROUTE, WK_AUDIT_ALWAYS, WK_AUDIT_NEVER };

/* Records this request although it only reads.  Call it before answering. */
void wk_audit_mark(struct wk_req *r);

/* Notes the caller on arrival: by the time of the answer, connection and token may be gone. */
void wk_audit_begin(struct wk_req *r);
void wk_audit_end(struct wk_req *r, int status);

#endif
