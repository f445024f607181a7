#include "jwt/token.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

char *wk_jwt_sign(const struct wk_jwt_key *key, const json_t *claims)
{
    json_t *header = json_pack("{s:s,s:s}", "alg", key->algorithm, "typ", "JWT");
    char *payload = json_dumps(claims, JSON_COMPACT), *token = NULL;
    cjose_jws_t *jws = NULL;
    const char *text;
    cjose_err err;

    if (header && payload && key->jwk)
        jws = cjose_jws_sign(key->jwk, header, (const uint8_t *)payload, strlen(payload), &err);
    if (jws && cjose_jws_export(jws, &text, &err) && strlen(text) <= WK_JWT_BYTES_MAX)
        token = wk_strdup(text);
    cjose_jws_release(jws);
    free(payload);
    json_decref(header);
    return token;
}

/* The header is read here, so that cjose sees only tokens with a configured algorithm. */
static json_t *token_header(wkim_slice token)
{
    const uint8_t *dot = token.n ? memchr(token.p, '.', token.n) : NULL;
    uint8_t *text = NULL;
    size_t n = 0;
    cjose_err err;

    if (!dot || token.n > WK_JWT_BYTES_MAX || memchr(token.p, 0, token.n) ||
        !cjose_base64url_decode((const char *)token.p, (size_t)(dot - token.p), &text, &n, &err))
        return NULL;
    json_t *header = json_loadb((const char *)text, n, JSON_REJECT_DUPLICATES, NULL);
    cjose_get_dealloc()(text);
    return header;
}

static int token_open(wkim_slice token, const struct wk_jwt_key *key, json_t **claims)
{
    cjose_err err;
    cjose_jws_t *jws = cjose_jws_import((const char *)token.p, token.n, &err);
    uint8_t *payload;
    size_t n;
    int rc = WKIM_ECRYPTO;

    if (jws && cjose_jws_verify(jws, key->jwk, &err) &&
        cjose_jws_get_plaintext(jws, &payload, &n, &err)) {
        json_t *value = json_loadb((const char *)payload, n, JSON_REJECT_DUPLICATES, NULL);

        *claims = json_is_object(value) ? json_incref(value) : NULL;
        rc = *claims ? WKIM_OK : WKIM_EPROTO;
        json_decref(value);
    }
    cjose_jws_release(jws);
    ERR_clear_error(); /* or TLS on this thread would take the error for its own */
    return rc;
}

int wk_jwt_verify(wkim_slice token, const struct wk_jwt_key *keys, size_t n, json_t **claims)
{
    json_t *header = token_header(token);
    const char *algorithm = json_string_value(json_object_get(header, "alg"));
    const char *id = json_string_value(json_object_get(header, "kid"));
    /* crit lists extensions that a reader must understand, and none is implemented. */
    const bool readable = algorithm && !json_object_get(header, "crit");
    int rc = readable ? WKIM_ENOTFOUND : WKIM_EPROTO;

    *claims = NULL;
    for (size_t i = 0; readable && i < n && rc != WKIM_OK; i++)
        if (keys[i].jwk && strcmp(algorithm, keys[i].algorithm) == 0 &&
            (!id || !keys[i].id || strcmp(id, keys[i].id) == 0))
            rc = token_open(token, &keys[i], claims);
    json_decref(header);
    return rc;
}
