/* Verification keys from files. */
#ifndef WK_JWT_KEY_H
#define WK_JWT_KEY_H

#include "jwt/token.h"

/* Sets key->jwk (owned: cjose_jwk_release) for key->algorithm.  An HS256 secret must differ from
 * console_secret.  Returns NULL, or the reason why the file cannot be used. */
const char *wk_jwt_key_read(struct wk_jwt_key *key, const char *path, const char *console_secret);

#endif
