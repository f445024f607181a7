/* Signed JSON Web Tokens.  A key may be used by several threads at once. */
#ifndef WK_JWT_TOKEN_H
#define WK_JWT_TOKEN_H

#include <cjose/cjose.h>
#include <jansson.h>
#include <wkim/error.h>

#define WK_JWT_BYTES_MAX 4096

struct wk_jwt_key {
    const char *id;        /* NULL: matches any kid */
    const char *algorithm; /* the only one that this key is used with */
    cjose_jwk_t *jwk;
};

/* Owned: wk_free.  NULL without memory, or if the token would be too long. */
char *wk_jwt_sign(const struct wk_jwt_key *key, const json_t *claims);
/* Tries the keys that match the token's alg and, if it has one, its kid.  WKIM_OK with *claims, an
 * owned object; the caller checks them.  WKIM_EPROTO: not a JWT.  WKIM_ENOTFOUND: no key matches.
 * WKIM_ECRYPTO: the signature is wrong. */
int wk_jwt_verify(wkim_slice token, const struct wk_jwt_key *keys, size_t n, json_t **claims);

#endif
