/* Signed JSON Web Tokens. */
#ifndef WK_JWT_TOKEN_H
#define WK_JWT_TOKEN_H

#include <wkim/error.h>

#include "jwt/key.h"

#define WK_JWT_BYTES_MAX 16384

/* A token that is parsed but not yet verified.  Strings in its claims may contain NUL. */
struct wk_jwt {
    wkim_slice text; /* borrowed */
    json_t *header, *claims;
    const char *id;     /* its kid, or NULL */
    unsigned algorithm; /* 0: unknown */
    bool mended;        /* see wk_json_load: U+FFFD in a claim may stand for something else */
};

/* With HS256.  Owned: wk_free.  NULL without memory or secret, or if it would be too long. */
char *wk_jwt_sign(wkim_slice secret, const json_t *claims);
/* False: the text is not a JWT.  Call wk_jwt_fini in either case. */
bool wk_jwt_parse(struct wk_jwt *token, wkim_slice text);
void wk_jwt_fini(struct wk_jwt *token);
/* Tries the keys that match the token's alg and, if it has one, its kid.  The caller checks the
 * claims.  WKIM_ENOTFOUND: no key matches.  WKIM_ECRYPTO: the signature is wrong. */
int wk_jwt_verify(const struct wk_jwt *token, struct wk_jwt_key *keys, size_t n);

#endif
