/* Loads certificate files, for every use of TLS and for the check of a configuration.  It never
 * asks for a passphrase. */
#ifndef WK_CRYPTO_PEM_H
#define WK_CRYPTO_PEM_H

#include <openssl/ssl.h>
#include <stdbool.h>

#include "base/error.h"

bool wk_pem_trust(X509_STORE *store, const char *ca, wkim_error *why);
/* `ca` may be empty, and so may `cert` and `key` together.  Returns NULL, or the file that cannot
 * be used: "caFile", "certFile" or "keyFile". */
const char *wk_pem_load(SSL_CTX *ctx, const char *ca, const char *cert, const char *key,
                        wkim_error *why);

#endif
