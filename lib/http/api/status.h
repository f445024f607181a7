/* What other nodes ask of this server. */
#ifndef WK_HTTP_API_STATUS_H
#define WK_HTTP_API_STATUS_H

#include <stddef.h>

/* A wkim_report_fn with the answer of /varz; user is the wk_http. */
int wk_status_report(void *user, char *out, size_t cap);

#endif
