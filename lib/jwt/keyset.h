/* Sets of keys, from files and from what identity providers publish.
 * The functions that add keys return NULL, or the reason why they could add none. */
#ifndef WK_JWT_KEYSET_H
#define WK_JWT_KEYSET_H

#include "jwt/key.h"

struct wk_jwt_keyset { /* zeroed: empty */
    struct wk_jwt_key *keys;
    size_t n;
};

/* A JWKS, one JWK, or an object that maps ids to PEM.  Keys that fit none of `algorithms` are
 * skipped.  One without a kid gets `id`, which may be NULL. */
const char *wk_jwt_keyset_add_json(struct wk_jwt_keyset *set, wkim_slice text, unsigned algorithms,
                                   const char *id);
const char *wk_jwt_keyset_add_json_file(struct wk_jwt_keyset *set, const char *path);
/* An item of clientJwt.keys.  A secret must differ from the two console secrets. */
const char *wk_jwt_keyset_add_item(struct wk_jwt_keyset *set, const char *item,
                                   const char *const console_secrets[2]);
/* An object that says for the digest of each key whether it has verified a token that is still
 * valid.  Owned; NULL: no memory. */
json_t *wk_jwt_keyset_report(const struct wk_jwt_keyset *set, uint64_t now_ms);
void wk_jwt_keyset_fini(struct wk_jwt_keyset *set);

#endif
