#include "jwt/token.h"

#include <openssl/err.h>
#include <openssl/hmac.h>

#include "base/json.h"
#include "base/mem.h"

static void token_put(struct wk_buf *out, wkim_slice bytes)
{
    char *text = NULL;
    size_t n;
    cjose_err err;

    if (cjose_base64url_encode(bytes.p, bytes.n, &text, &n, &err))
        wk_buf_bytes(out, text, n);
    else
        out->oom = true;
    cjose_get_dealloc()(text);
}

/* cjose's signer gives a string of Jansson to free(), whatever allocator the host has set. */
char *wk_jwt_sign(wkim_slice secret, const json_t *claims)
{
    struct wk_buf payload = WK_BUF_INIT, out = WK_BUF_INIT;
    uint8_t mac[EVP_MAX_MD_SIZE];
    unsigned n;
    char *token = NULL;

    wk_json_dump(&payload, claims, 0);
    token_put(&out, WK_LIT("{\"alg\":\"HS256\",\"typ\":\"JWT\"}"));
    wk_buf_u8(&out, '.');
    token_put(&out, wk_buf_slice(&payload));
    if (secret.n && !payload.oom &&
        HMAC(EVP_sha256(), secret.p, (int)secret.n, out.p, out.n, mac, &n)) {
        wk_buf_u8(&out, '.');
        token_put(&out, wk_slice(mac, n));
        if (!out.oom && out.n <= WK_JWT_BYTES_MAX)
            token = wk_strdup_n(out.p, out.n);
    }
    wk_buf_fini(&payload);
    wk_buf_fini(&out);
    return token;
}

/* Without `mended`, the JSON must be flawless.  Claims often are not: a provider may cut a name in
 * the middle of an emoji. */
static json_t *token_part(const uint8_t *begin, const uint8_t *end, bool *mended)
{
    uint8_t *text = NULL;
    size_t n = 0;
    cjose_err err;

    if (!cjose_base64url_decode((const char *)begin, (size_t)(end - begin), &text, &n, &err))
        return NULL;
    json_t *part = json_loadb((const char *)text, n, JSON_REJECT_DUPLICATES, NULL);
    if (!part && mended) {
        part = wk_json_load(wk_slice(text, n), JSON_REJECT_DUPLICATES, NULL);
        *mended = true;
    }
    cjose_get_dealloc()(text);
    return part;
}

bool wk_jwt_parse(struct wk_jwt *token, wkim_slice text)
{
    *token = (struct wk_jwt){ .text = text };
    if (!text.n || text.n > WK_JWT_BYTES_MAX || memchr(text.p, 0, text.n))
        return false;
    const uint8_t *first = memchr(text.p, '.', text.n), *last = memrchr(text.p, '.', text.n);
    if (!first || first == last)
        return false;
    token->header = token_part(text.p, first, NULL);
    const char *algorithm = json_string_value(json_object_get(token->header, "alg"));
    /* crit lists extensions that a reader must understand, and none is implemented. */
    if (!algorithm || json_object_get(token->header, "crit"))
        return false;
    token->algorithm = wk_jwt_algorithm(algorithm);
    token->id = json_string_value(json_object_get(token->header, "kid"));
    token->claims = token_part(first + 1, last, &token->mended);
    return json_is_object(token->claims);
}

void wk_jwt_fini(struct wk_jwt *token)
{
    json_decref(token->header);
    json_decref(token->claims);
}

static bool token_verify_edwards(wkim_slice text, EVP_PKEY *key)
{
    const size_t dot = (size_t)((const uint8_t *)memrchr(text.p, '.', text.n) - text.p);
    uint8_t *signature = NULL;
    size_t n;
    cjose_err err;

    if (!cjose_base64url_decode((const char *)text.p + dot + 1, text.n - dot - 1, &signature, &n,
                                &err))
        return false;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const bool valid = context && EVP_DigestVerifyInit(context, NULL, NULL, NULL, key) == 1 &&
                       EVP_DigestVerify(context, signature, n, text.p, dot) == 1;
    EVP_MD_CTX_free(context);
    cjose_get_dealloc()(signature);
    return valid;
}

static bool token_verify_jwk(wkim_slice text, const cjose_jwk_t *key)
{
    cjose_err err;
    cjose_jws_t *jws = cjose_jws_import((const char *)text.p, text.n, &err);
    const bool valid = jws && cjose_jws_verify(jws, key, &err);

    cjose_jws_release(jws);
    return valid;
}

static void token_note_use(const struct wk_jwt *token, struct wk_jwt_key *key)
{
    const double end_s = json_number_value(json_object_get(token->claims, "exp"));

    /* Of two threads that get here at once, either may win: both tokens are valid. */
    if (end_s > (double)key->needed_until_s && end_s < (double)INT64_MAX)
        key->needed_until_s = (uint64_t)end_s;
}

int wk_jwt_verify(const struct wk_jwt *token, struct wk_jwt_key *keys, size_t n)
{
    int rc = WKIM_ENOTFOUND;

    for (size_t i = 0; i < n && rc != WKIM_OK; i++) {
        struct wk_jwt_key *key = &keys[i];

        if (!(token->algorithm & key->algorithms) ||
            (token->id && key->id && strcmp(token->id, key->id) != 0))
            continue;
        const bool valid = key->edwards ? token_verify_edwards(token->text, key->edwards)
                                        : token_verify_jwk(token->text, key->jwk);
        rc = valid ? WKIM_OK : WKIM_ECRYPTO;
        if (valid)
            token_note_use(token, key);
    }
    ERR_clear_error(); /* or TLS on this thread would take the error for its own */
    return rc;
}
