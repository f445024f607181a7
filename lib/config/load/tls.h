/* What operators are told about certificates. */
#ifndef WK_SERVER_TLS_H
#define WK_SERVER_TLS_H

#include <stdbool.h>

#include "config/load/problems.h"

/* Loads the certificates of the client ports, or all, as a start does. */
void wk_tls_check(const wkim_config *cfg, bool all, struct wk_problems *p);
/* Unix time at which the file stops working, -1 when it cannot be read.  A chain ends with its
 * first certificate to expire, a list of authorities with its last. */
int64_t wk_tls_expiry(const char *cert_file, int authorities);

#endif
