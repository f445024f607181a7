/* The server side of TLS for clients: version 1.2 and later. */
#ifndef WK_LISTEN_CERTIFICATE_H
#define WK_LISTEN_CERTIFICATE_H

#include <openssl/ssl.h>
#include <wkim/error.h>

#define WK_TLS_BYTES 40960 /* of a connection in OpenSSL */
#define WK_TLS_HELLO_BYTES 135168 /* more within a ClientHello: it takes what that announces */
#define WK_TLS_HANDSHAKE_BYTES_MAX 12288 /* from a client: it keeps parts of them */

/* Owned: SSL_CTX_free.  NULL: the text of *err (may be NULL) begins with `name`. */
SSL_CTX *wk_certificate_load(const char *name, const char *cert_file, const char *key_file,
                             wkim_error *err);
/* Limits the reads of one call of OpenSSL, which goes on for as long as a stranger sends records
 * that it skips.  The call ends with SSL_ERROR_WANT_READ while the socket is still readable. */
void wk_certificate_take_turns(SSL *ssl);

#endif
