#include "crypto/login.h"
#include <openssl/crypto.h>
#include "crypto/internal.h"
#include "base/clock.h"

/* OpenSSL registers its cleanup for exit() at its first use.  That has to come before the globals
 * and exit handlers of the program, which may stop a node.  No configuration is read yet. */
__attribute__((constructor(101))) static void keys_init_openssl(void)
{
    (void)OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CRYPTO_STRINGS, NULL);
}

int wk_keypair_from_private(struct wk_keypair *out, const uint8_t priv[32])
{
    struct wk_x25519 x = { 0 };
    struct wk_secret secret;
    const int rc = wk_secret_from_private(&x, &secret, priv);

    if (rc == WKIM_OK) {
        memmove(out->priv, priv, sizeof(out->priv));
        memcpy(out->pub, secret.pub, sizeof(out->pub));
        wk_secret_fini(&secret);
    }
    wk_x25519_fini(&x);
    return rc;
}

int wk_keypair_new(struct wk_keypair *out)
{
    uint8_t priv[32];

    if (wk_random_bytes(priv, sizeof(priv)) != WKIM_OK)
        return WKIM_ECRYPTO;
    const int rc = wk_keypair_from_private(out, priv);
    OPENSSL_cleanse(priv, sizeof(priv));
    return rc;
}

void wk_salt_new(char out[16])
{
    static const char alphabet[] = "0123456789abcdefghijklmnopqrstuvwxyz"
                                   "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    size_t n = 0;

    while (n < 16) {
        uint8_t random[24];
        WK_ASSERT(wk_random_bytes(random, sizeof(random)) == WKIM_OK);
        /* 248 = 4 * 62: larger bytes would favour the first characters. */
        for (size_t i = 0; i < sizeof(random) && n < 16; i++)
            if (random[i] < 248)
                out[n++] = alphabet[random[i] % 62];
    }
}

/* Decodes the first 32 bytes of base64 text.  Checks the text to its end, piece by piece, so that a
 * long text needs no memory. */
static int key_decode_public(uint8_t out[32], wkim_slice text)
{
    uint8_t piece[96];
    size_t have = 0;

    if (wk_slice_blank(text))
        return WKIM_EINVAL;
    if (text.n % 4)
        return WKIM_ECRYPTO;
    while (text.n > 0) {
        const size_t n = text.n < 128 ? text.n : 128;
        const wkim_ssize k = wk_base64_decode(piece, text.p, n);
        /* Padding is allowed only at the end of the text, not at the end of an earlier piece. */
        if (k < 0 || (text.n > n && (size_t)k < n / 4 * 3))
            return WKIM_ECRYPTO;
        const size_t take = (size_t)k < 32 - have ? (size_t)k : 32 - have;
        memcpy(out + have, piece, take);
        have += take;
        text = wk_slice(text.p + n, text.n - n);
    }
    return have == 32 ? WKIM_OK : WKIM_ECRYPTO;
}

/* Uses `own` up. */
static int key_derive(struct wk_cipher *out, struct wk_x25519 *x, struct wk_secret *own,
                      const uint8_t peer[32], const char salt[16])
{
    uint8_t shared[32];
    char text[WK_BASE64_LEN(32)], hex[32];
    const int rc = wk_secret_agree(x, own, peer, shared);

    wk_secret_fini(own);
    if (rc != WKIM_OK)
        return rc;
    wk_base64_encode(text, shared, sizeof(shared));
    wk_md5_hex(hex, wk_slice(text, sizeof(text)));
    memcpy(out->key, hex, sizeof(out->key));
    memcpy(out->iv, salt, sizeof(out->iv));
    OPENSSL_cleanse(shared, sizeof(shared));
    OPENSSL_cleanse(text, sizeof(text));
    OPENSSL_cleanse(hex, sizeof(hex));
    return WKIM_OK;
}

int wk_cipher_derive(struct wk_cipher *out, const struct wk_keypair *own, wkim_slice peer_key,
                     const char salt[16])
{
    struct wk_x25519 x = { 0 };
    struct wk_secret secret;
    uint8_t peer[32];
    int rc = key_decode_public(peer, peer_key);

    if (rc == WKIM_OK)
        rc = wk_secret_from_pair(&x, &secret, own);
    if (rc == WKIM_OK)
        rc = key_derive(out, &x, &secret, peer, salt);
    wk_x25519_fini(&x);
    return rc;
}

int wk_login_keys(struct wk_crypto *c, wkim_slice client_key, struct wk_cipher *out,
                  uint8_t server_pub[32])
{
    struct wk_secret secret;
    uint8_t peer[32];
    char salt[16];
    const int rc = key_decode_public(peer, client_key);

    if (rc != WKIM_OK)
        return rc;
    const bool stocked = c->stock && wk_stock_take(c->stock, &secret);
    if (!stocked && wk_secret_new(&c->x25519, &secret) != WKIM_OK)
        return WKIM_EIO;
    memcpy(server_pub, secret.pub, sizeof(secret.pub));
    wk_salt_new(salt);
    return key_derive(out, &c->x25519, &secret, peer, salt);
}

int wk_login_make_keys_ahead(struct wk_crypto *c)
{
    if (!c->stock)
        c->stock = wk_stock_new();
    return c->stock ? WKIM_OK : WKIM_ENOMEM;
}
