#include "jwt/key.h"

#include <errno.h>
#include <openssl/core_names.h>
#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>

#include "base/slice.h"

#define FILE_BYTES_MAX 16384
#define SECRET_BYTES_MIN 32
#define RSA_BYTES_MAX 1024
#define P256_BYTES 32

static EVP_PKEY *key_parse_pem(wkim_slice text)
{
    BIO *in = BIO_new_mem_buf(text.p, (int)text.n);
    X509 *certificate = in ? PEM_read_bio_X509(in, NULL, NULL, (char[]){ "" }) : NULL;
    EVP_PKEY *key = X509_get_pubkey(certificate);

    if (!certificate) {
        OSSL_DECODER_CTX *decoder =
            OSSL_DECODER_CTX_new_for_pkey(&key, "PEM", NULL, NULL, EVP_PKEY_PUBLIC_KEY, NULL, NULL);

        (void)OSSL_DECODER_from_data(decoder, &text.p, &text.n);
        OSSL_DECODER_CTX_free(decoder);
    }
    X509_free(certificate);
    BIO_free(in);
    return key;
}

/* One parameter of the key as a big-endian number of exactly n bytes. */
static bool key_number(const EVP_PKEY *key, const char *name, uint8_t *out, size_t n)
{
    BIGNUM *number = NULL;
    const bool ok =
        EVP_PKEY_get_bn_param(key, name, &number) && BN_bn2binpad(number, out, (int)n) > 0;

    BN_free(number);
    return ok;
}

static cjose_jwk_t *key_from_rsa(const EVP_PKEY *key)
{
    uint8_t n[RSA_BYTES_MAX], e[8];
    const cjose_jwk_rsa_keyspec spec = { .n = n, .nlen = sizeof(n), .e = e, .elen = sizeof(e) };
    cjose_err err;

    if (!EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_get_bits(key) < 2048 ||
        !key_number(key, OSSL_PKEY_PARAM_RSA_N, n, sizeof(n)) ||
        !key_number(key, OSSL_PKEY_PARAM_RSA_E, e, sizeof(e)))
        return NULL;
    return cjose_jwk_create_RSA_spec(&spec, &err);
}

static cjose_jwk_t *key_from_p256(const EVP_PKEY *key)
{
    uint8_t x[P256_BYTES], y[P256_BYTES];
    const cjose_jwk_ec_keyspec spec = {
        .crv = CJOSE_JWK_EC_P_256, .x = x, .xlen = sizeof(x), .y = y, .ylen = sizeof(y)
    };
    char curve[32];
    cjose_err err;

    if (!EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL) ||
        strcmp(curve, SN_X9_62_prime256v1) != 0 ||
        !key_number(key, OSSL_PKEY_PARAM_EC_PUB_X, x, sizeof(x)) ||
        !key_number(key, OSSL_PKEY_PARAM_EC_PUB_Y, y, sizeof(y)))
        return NULL;
    return cjose_jwk_create_EC_spec(&spec, &err);
}

static const char *key_from_secret(struct wk_jwt_key *key, wkim_slice text, const char *console)
{
    cjose_err err;

    while (text.n && (text.p[text.n - 1] == '\n' || text.p[text.n - 1] == '\r'))
        text.n--;
    if (text.n < SECRET_BYTES_MIN)
        return "an HS256 secret needs at least 32 bytes";
    if (memmem(text.p, text.n, "-----BEGIN", 10))
        return "a PEM file is no HS256 secret: use RS256 or ES256";
    if (wk_slice_eq(text, wk_str(console)))
        return "the secret must differ from jwt.secret, which signs console tokens";
    key->jwk = cjose_jwk_create_oct_spec(text.p, text.n, &err);
    return key->jwk ? NULL : "out of memory";
}

static const char *key_parse(struct wk_jwt_key *key, wkim_slice text, const char *console)
{
    const bool rsa = strcmp(key->algorithm, "RS256") == 0;

    if (text.n >= 3 && memcmp(text.p, "\xEF\xBB\xBF", 3) == 0) /* a byte order mark */
        text = wk_slice(text.p + 3, text.n - 3);
    if (strcmp(key->algorithm, "HS256") == 0)
        return key_from_secret(key, text, console);
    if (!rsa && strcmp(key->algorithm, "ES256") != 0)
        return "the algorithm must be HS256, RS256 or ES256";
    EVP_PKEY *public_key = key_parse_pem(text);
    if (!public_key)
        return "the file holds no PEM public key or certificate";
    key->jwk = rsa ? key_from_rsa(public_key) : key_from_p256(public_key);
    EVP_PKEY_free(public_key);
    if (key->jwk)
        return NULL;
    return rsa ? "RS256 needs an RSA key of 2048 to 8192 bits" : "ES256 needs a P-256 key";
}

const char *wk_jwt_key_read(struct wk_jwt_key *key, const char *path, const char *console_secret)
{
    uint8_t text[FILE_BYTES_MAX + 1];
    FILE *f = fopen(path, "re");

    if (!f)
        return strerror(errno);
    const size_t n = fread(text, 1, sizeof(text), f);
    const char *problem = ferror(f)            ? "the file cannot be read"
                          : n > FILE_BYTES_MAX ? "the file is larger than 16 KiB"
                                               : key_parse(key, wk_slice(text, n), console_secret);
    (void)fclose(f);
    explicit_bzero(text, n);
    ERR_clear_error();
    return problem;
}
