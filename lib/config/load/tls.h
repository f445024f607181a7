/* What operators are told about certificates. */
#ifndef WK_SERVER_TLS_H
#define WK_SERVER_TLS_H

#include <wkim/error.h>

/* Checks a certificate and its key.  -1: both are valid.  1: an error, 0: a warning; *which is then
 * "cert" or "key" and text the reason. */
int wk_tls_check(const char *cert_file, const char *key_file, const char **which, char *text,
                 size_t cap);
/* Unix time at which the file stops working, -1 when it cannot be read.  A chain ends with its
 * first certificate to expire, a list of authorities with its last. */
int64_t wk_tls_expiry(const char *cert_file, int authorities);

#endif
