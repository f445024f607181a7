/* X25519 by OpenSSL, without its algorithm look-ups for each key.  For this room and its tests. */
#ifndef WK_CRYPTO_X25519_H
#define WK_CRYPTO_X25519_H
#include <openssl/types.h>
#include "crypto/crypto.h"

/* OpenSSL objects that serve many keys.  Starts zeroed; one thread at a time. */
struct wk_x25519 {
    EVP_PKEY_CTX *import;
    EVP_PKEY *point;
};
void wk_x25519_fini(struct wk_x25519 *x);

/* A private key, ready for agreements with any wk_x25519 on any thread. */
struct wk_secret {
    EVP_PKEY_CTX *derive;
    uint8_t pub[32];
};
/* These return WKIM_OK or WKIM_ECRYPTO; after a failure there is nothing to free. */
int wk_secret_new(struct wk_x25519 *x, struct wk_secret *out); /* kernel randomness */
int wk_secret_from_private(struct wk_x25519 *x, struct wk_secret *out, const uint8_t priv[32]);
int wk_secret_from_pair(struct wk_x25519 *x, struct wk_secret *out, const struct wk_keypair *pair);
void wk_secret_fini(struct wk_secret *s); /* wipes the key */

/* WKIM_ECRYPTO also for a peer of low order, with which the shared secret is all zeros. */
int wk_secret_agree(struct wk_x25519 *x, const struct wk_secret *s, const uint8_t peer[32],
                    uint8_t shared[32]);
#endif
