#include "jwt/key.h"

#include <openssl/core_names.h>
#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <wkim/error.h>

#include "base/base64.h"
#include "base/buf.h"
#include "base/hex.h"
#include "base/mem.h"
#include "crypto/crypto.h"

#define RSA_BYTES_MIN 256
#define RSA_BYTES_MAX 1024
#define EXPONENT_BYTES_MAX 8
#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

unsigned wk_jwt_algorithm(const char *name)
{
    static const char *const by_bit[] = { "HS256", "HS384", "HS512", "RS256", "RS384",
                                          "RS512", "PS256", "PS384", "PS512", "ES256",
                                          "ES384", "ES512", "EdDSA" };

    if (!name)
        return 0;
    for (size_t i = 0; i < COUNT(by_bit); i++)
        if (strcmp(name, by_bit[i]) == 0)
            return 1u << i;
    return strcmp(name, "Ed25519") == 0 || strcmp(name, "Ed448") == 0 ? WK_JWT_EDDSA : 0;
}

const char *wk_jwt_key_needs(unsigned algorithm)
{
    switch (algorithm) {
    case WK_JWT_ES256: return "ES256 needs a P-256 key";
    case WK_JWT_ES384: return "ES384 needs a P-384 key";
    case WK_JWT_ES512: return "ES512 needs a P-521 key";
    case WK_JWT_EDDSA: return "EdDSA needs an Ed25519 or Ed448 key";
    default:
        return algorithm & WK_JWT_RSA ? "RS and PS need an RSA key of 2048 to 8192 bits"
                                      : "an HS secret needs at least 32 bytes";
    }
}

void wk_jwt_key_fini(struct wk_jwt_key *key)
{
    (void)cjose_jwk_release(key->jwk);
    EVP_PKEY_free(key->edwards);
    wk_free(key->id);
}

void wk_jwt_digest(char out[WK_JWT_DIGEST_CHARS + 1], const wkim_slice *parts, size_t n)
{
    uint8_t digest[32];

    wk_hmac_sha256(digest, WK_LIT("wkim sign-in digest"), parts, n);
    wk_hex_lower(out, digest, WK_JWT_DIGEST_CHARS / 2);
    out[WK_JWT_DIGEST_CHARS] = '\0';
}

void wk_jwt_key_digest(char out[WK_JWT_DIGEST_CHARS + 1], const struct wk_jwt_key *key)
{
    const uint8_t algorithms[] = { (uint8_t)(key->algorithms >> 8), (uint8_t)key->algorithms };
    const wkim_slice parts[] = { wk_slice(algorithms, sizeof(algorithms)), wk_str(key->material),
                                 wk_str(key->id) };

    wk_jwt_digest(out, parts, COUNT(parts));
}

/* a and b are the key's secret or its public numbers. */
static struct wk_jwt_key key_of(cjose_jwk_t *jwk, unsigned algorithms, wkim_slice a, wkim_slice b)
{
    struct wk_jwt_key key = { .algorithms = jwk ? algorithms : 0, .jwk = jwk };

    wk_jwt_digest(key.material, (wkim_slice[]){ a, b }, 2);
    return key;
}

/* Formats differ in whether they pad a number. */
static wkim_slice key_without_padding(const struct wk_buf *number)
{
    wkim_slice digits = wk_buf_slice(number);

    while (digits.n && !*digits.p)
        digits = wk_slice(digits.p + 1, digits.n - 1);
    return digits;
}

static struct wk_jwt_key key_of_edwards(EVP_PKEY *from)
{
    struct wk_jwt_key key = { .algorithms = WK_JWT_EDDSA, .edwards = from };
    uint8_t point[64];
    size_t n = sizeof(point);

    if (!EVP_PKEY_get_raw_public_key(from, point, &n))
        n = 0;
    wk_jwt_digest(key.material, (wkim_slice[]){ wk_slice(point, n) }, 1);
    return key;
}

struct wk_jwt_key wk_jwt_key_of_secret(wkim_slice secret)
{
    cjose_err err;

    return key_of(cjose_jwk_create_oct_spec(secret.p, secret.n, &err), WK_JWT_HMAC, secret,
                  WK_LIT(""));
}

static struct wk_jwt_key key_of_rsa(const struct wk_buf *n, const struct wk_buf *e)
{
    cjose_jwk_rsa_keyspec spec = { .n = n->p, .nlen = n->n, .e = e->p, .elen = e->n };
    cjose_err err;

    for (; spec.nlen && !*spec.n; spec.nlen--) /* Java writes a sign byte */
        spec.n++;
    if (spec.nlen < RSA_BYTES_MIN || spec.nlen > RSA_BYTES_MAX || !e->n ||
        e->n > EXPONENT_BYTES_MAX)
        return (struct wk_jwt_key){ 0 };
    return key_of(cjose_jwk_create_RSA_spec(&spec, &err), WK_JWT_RSA, key_without_padding(n),
                  key_without_padding(e));
}

static struct wk_jwt_key key_of_point(const char *curve, const struct wk_buf *x,
                                      const struct wk_buf *y)
{
    static const struct {
        const char *name, *openssl_name;
        cjose_jwk_ec_curve curve;
        unsigned algorithm;
    } curves[] = { { "P-256", SN_X9_62_prime256v1, CJOSE_JWK_EC_P_256, WK_JWT_ES256 },
                   { "P-384", SN_secp384r1, CJOSE_JWK_EC_P_384, WK_JWT_ES384 },
                   { "P-521", SN_secp521r1, CJOSE_JWK_EC_P_521, WK_JWT_ES512 } };
    cjose_err err;

    for (size_t i = 0; x->n && y->n && i < COUNT(curves); i++) {
        const cjose_jwk_ec_keyspec spec = {
            .crv = curves[i].curve, .x = x->p, .xlen = x->n, .y = y->p, .ylen = y->n
        };

        if (strcmp(curve, curves[i].name) == 0 || strcmp(curve, curves[i].openssl_name) == 0)
            return key_of(cjose_jwk_create_EC_spec(&spec, &err), curves[i].algorithm,
                          key_without_padding(x), key_without_padding(y));
    }
    return (struct wk_jwt_key){ 0 };
}

/* A parameter as a big-endian number; empty if the key lacks it. */
static struct wk_buf *key_number(struct wk_buf *out, const EVP_PKEY *key, const char *name)
{
    BIGNUM *number = NULL;

    if (EVP_PKEY_get_bn_param(key, name, &number) &&
        wk_buf_reserve(out, (size_t)BN_num_bytes(number)) == WKIM_OK)
        out->n = (size_t)BN_bn2bin(number, out->p);
    BN_free(number);
    return out;
}

/* Takes `from`, which may be NULL. */
static struct wk_jwt_key key_of_openssl(EVP_PKEY *from)
{
    struct wk_buf a = WK_BUF_INIT, b = WK_BUF_INIT;
    struct wk_jwt_key key = { 0 };
    char curve[32];

    if (!from)
        return key;
    if (EVP_PKEY_is_a(from, "ED25519") || EVP_PKEY_is_a(from, "ED448"))
        return key_of_edwards(from);
    if (EVP_PKEY_get_group_name(from, curve, sizeof(curve), NULL))
        key = key_of_point(curve, key_number(&a, from, OSSL_PKEY_PARAM_EC_PUB_X),
                           key_number(&b, from, OSSL_PKEY_PARAM_EC_PUB_Y));
    else
        key = key_of_rsa(key_number(&a, from, OSSL_PKEY_PARAM_RSA_N),
                         key_number(&b, from, OSSL_PKEY_PARAM_RSA_E));
    wk_buf_fini(&a);
    wk_buf_fini(&b);
    EVP_PKEY_free(from);
    return key;
}

/* Either base64 alphabet, with or without padding.  It skips what a copy from a web page or from
 * JSON adds: white space, quotes and escaped line breaks.  Empty if the text is invalid. */
static struct wk_buf *key_decode(struct wk_buf *out, wkim_slice text)
{
    struct wk_buf digits = WK_BUF_INIT;

    for (size_t i = 0; i < text.n; i++) {
        const uint8_t c = text.p[i];

        if (c == '\\')
            i += i + 1 < text.n && text.p[i + 1] != '/';
        else if (c > ' ' && c != '"')
            wk_buf_u8(&digits, c == '-' ? '+' : c == '_' ? '/' : c);
    }
    wk_buf_bytes(&digits, "===", (4 - digits.n % 4) % 4);
    if (digits.n && !digits.oom && wk_buf_reserve(out, digits.n) == WKIM_OK) {
        const wkim_ssize n = wk_base64_decode(out->p, digits.p, digits.n);

        out->n = n > 0 ? (size_t)n : 0;
    }
    wk_buf_fini(&digits);
    return out;
}

static EVP_PKEY *key_read(wkim_slice text, bool pem)
{
    BIO *in = text.n ? BIO_new_mem_buf(text.p, (int)text.n) : NULL;

    if (!in)
        return NULL;
    X509 *certificate =
        pem ? PEM_read_bio_X509(in, NULL, NULL, (char[]){ "" }) : d2i_X509_bio(in, NULL);
    EVP_PKEY *key = X509_get_pubkey(certificate);

    if (!certificate) {
        OSSL_DECODER_CTX *decoder = OSSL_DECODER_CTX_new_for_pkey(
            &key, pem ? "PEM" : "DER", NULL, NULL, EVP_PKEY_PUBLIC_KEY, NULL, NULL);

        (void)OSSL_DECODER_from_data(decoder, &text.p, &text.n);
        OSSL_DECODER_CTX_free(decoder);
    }
    X509_free(certificate);
    BIO_free(in);
    return key;
}

/* What stands between the BEGIN and END marks, even if its line breaks are lost; or the text. */
static wkim_slice key_pem_body(wkim_slice text)
{
    const uint8_t *end = text.n ? memmem(text.p, text.n, "-----END", 8) : NULL;
    const uint8_t *dash = end ? memrchr(text.p, '-', (size_t)(end - text.p)) : NULL;

    return dash ? wk_slice(dash + 1, (size_t)(end - dash - 1)) : text;
}

bool wk_jwt_key_parse(struct wk_jwt_key *key, wkim_slice text)
{
    struct wk_buf der = WK_BUF_INIT;
    EVP_PKEY *found = key_read(text, true);

    if (!found)
        found =
            key_read(key_decode(&der, key_pem_body(text))->n ? wk_buf_slice(&der) : text, false);
    const bool parsed = found != NULL;
    *key = key_of_openssl(found);
    wk_buf_fini(&der);
    ERR_clear_error();
    return parsed;
}

static wkim_slice key_member(const json_t *jwk, const char *name)
{
    return wk_str(json_string_value(json_object_get(jwk, name)));
}

struct wk_jwt_key wk_jwt_key_of_jwk(const json_t *jwk)
{
    const wkim_slice type = key_member(jwk, "kty"), n = key_member(jwk, "n"),
                     x = key_member(jwk, "x");
    const char *curve = json_string_value(json_object_get(jwk, "crv"));
    const json_t *certificate = json_array_get(json_object_get(jwk, "x5c"), 0);
    struct wk_buf a = WK_BUF_INIT, b = WK_BUF_INIT;
    struct wk_jwt_key key = { 0 };

    if (wk_slice_eq(type, WK_LIT("RSA")) && n.n)
        key = key_of_rsa(key_decode(&a, n), key_decode(&b, key_member(jwk, "e")));
    else if (wk_slice_eq(type, WK_LIT("EC")) && curve && x.n)
        key = key_of_point(curve, key_decode(&a, x), key_decode(&b, key_member(jwk, "y")));
    else if (wk_slice_eq(type, WK_LIT("OKP")) && curve && key_decode(&a, x)->n)
        key = key_of_openssl(EVP_PKEY_new_raw_public_key_ex(NULL, curve, NULL, a.p, a.n));
    else if (wk_slice_eq(type, WK_LIT("oct")) &&
             key_decode(&a, key_member(jwk, "k"))->n >= WK_JWT_SECRET_BYTES_MIN)
        key = wk_jwt_key_of_secret(wk_buf_slice(&a));
    else
        (void)wk_jwt_key_parse(&key, wk_str(json_string_value(certificate)));
    wk_buf_fini(&a);
    wk_buf_fini(&b);
    ERR_clear_error();
    return key;
}
