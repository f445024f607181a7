/* Verification keys and the algorithms that they fit.  Several threads may use a key at once. */
#ifndef WK_JWT_KEY_H
#define WK_JWT_KEY_H

#include <cjose/cjose.h>
#include <jansson.h>
#include <openssl/types.h>

#include "base/slice.h"

/* Sets of algorithms, with one bit for each. */
enum {
    WK_JWT_HS256 = 0x1,
    WK_JWT_HMAC = 0x7,
    WK_JWT_RSA = 0x1F8,
    WK_JWT_ES256 = 0x200,
    WK_JWT_ES384 = 0x400,
    WK_JWT_ES512 = 0x800,
    WK_JWT_EDDSA = 0x1000,
    WK_JWT_PUBLIC = 0x1FF8
};
unsigned wk_jwt_algorithm(const char *name);      /* 0: unknown, or NULL */
const char *wk_jwt_key_needs(unsigned algorithm); /* the requirement, as an error text */

#define WK_JWT_SECRET_BYTES_MIN 32
#define WK_JWT_DIGEST_CHARS 32

struct wk_jwt_key {
    char *id;            /* NULL: matches any kid */
    unsigned algorithms; /* 0: the key is unusable */
    cjose_jwk_t *jwk;
    EVP_PKEY *edwards; /* in place of jwk: cjose has no EdDSA */
    /* A digest of its secret or its public numbers. */
    char material[WK_JWT_DIGEST_CHARS + 1];
    /* The latest expiry, in Unix seconds, of the tokens that it has verified. */
    _Atomic uint64_t needed_until_s;
};

/* The results have no id, and fit every algorithm of their type.  Owned: wk_jwt_key_fini. */
struct wk_jwt_key wk_jwt_key_of_secret(wkim_slice secret);
struct wk_jwt_key wk_jwt_key_of_jwk(const json_t *jwk);
/* A public key or a certificate as PEM, bare base64 or DER.  False: it is none of those. */
bool wk_jwt_key_parse(struct wk_jwt_key *key, wkim_slice text);
void wk_jwt_key_fini(struct wk_jwt_key *key);

/* A digest that nodes can compare without disclosing what it is made from. */
void wk_jwt_digest(char out[WK_JWT_DIGEST_CHARS + 1], const wkim_slice *parts, size_t n);
/* Equal for keys that verify the same tokens, whatever form their files have. */
void wk_jwt_key_digest(char out[WK_JWT_DIGEST_CHARS + 1], const struct wk_jwt_key *key);

#endif
