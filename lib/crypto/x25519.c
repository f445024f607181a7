#include "crypto/x25519.h"
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include "base/clock.h"

static const uint8_t base_point[32] = { 9 };

static bool x25519_ready(struct wk_x25519 *x)
{
    if (x->import)
        return true;
    x->import = EVP_PKEY_CTX_new_from_name(NULL, "X25519", NULL);
    x->point = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, base_point, sizeof(base_point));
    if (x->import && x->point && EVP_PKEY_fromdata_init(x->import) == 1)
        return true;
    wk_x25519_fini(x);
    return false;
}

void wk_x25519_fini(struct wk_x25519 *x)
{
    EVP_PKEY_CTX_free(x->import);
    EVP_PKEY_free(x->point);
    *x = (struct wk_x25519){ 0 };
}

/* Given only the private half, OpenSSL would compute the public one. */
static int x25519_import(struct wk_x25519 *x, struct wk_secret *out, const uint8_t priv[32],
                         const uint8_t pub[32])
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM halves[] = {
        OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, (void *)pub, 32),
        OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PRIV_KEY, (void *)priv, 32),
        OSSL_PARAM_construct_end(),
    };

    out->derive = NULL;
    if (!x25519_ready(x) || EVP_PKEY_fromdata(x->import, &key, EVP_PKEY_KEYPAIR, halves) != 1)
        return WKIM_ECRYPTO;
    out->derive = EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL);
    EVP_PKEY_free(key);
    memcpy(out->pub, pub, sizeof(out->pub));
    if (out->derive && EVP_PKEY_derive_init(out->derive) == 1)
        return WKIM_OK;
    wk_secret_fini(out);
    return WKIM_ECRYPTO;
}

int wk_secret_from_pair(struct wk_x25519 *x, struct wk_secret *out, const struct wk_keypair *pair)
{
    return x25519_import(x, out, pair->priv, pair->pub);
}

/* The public key is the agreement with the base point (RFC 7748, section 6.1).  OpenSSL has faster
 * code for agreements than for its own key generation.  They do not use the public half of the
 * imported key, so a placeholder will do. */
int wk_secret_from_private(struct wk_x25519 *x, struct wk_secret *out, const uint8_t priv[32])
{
    int rc = x25519_import(x, out, priv, base_point);

    if (rc == WKIM_OK)
        rc = wk_secret_agree(x, out, base_point, out->pub);
    if (rc != WKIM_OK)
        wk_secret_fini(out);
    return rc;
}

int wk_secret_new(struct wk_x25519 *x, struct wk_secret *out)
{
    uint8_t priv[32];
    const int rc = wk_random_bytes(priv, sizeof(priv)) == WKIM_OK
                       ? wk_secret_from_private(x, out, priv)
                       : WKIM_ECRYPTO;

    explicit_bzero(priv, sizeof(priv));
    return rc;
}

void wk_secret_fini(struct wk_secret *s)
{
    EVP_PKEY_CTX_free(s->derive);
    s->derive = NULL;
}

/* OpenSSL's check of a peer is skipped: for X25519 it only asks whether there is a public key. */
int wk_secret_agree(struct wk_x25519 *x, const struct wk_secret *s, const uint8_t peer[32],
                    uint8_t shared[32])
{
    static const uint8_t zeros[32];
    size_t n = 32;
    const bool derived = x25519_ready(x) &&
                         EVP_PKEY_set1_encoded_public_key(x->point, peer, 32) == 1 &&
                         EVP_PKEY_derive_set_peer_ex(s->derive, x->point, 0) == 1 &&
                         EVP_PKEY_derive(s->derive, shared, &n) == 1 && n == 32;

    return derived && !wk_slice_eq_ct(wk_slice(shared, 32), wk_slice(zeros, 32)) ? WKIM_OK
                                                                                 : WKIM_ECRYPTO;
}
