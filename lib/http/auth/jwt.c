#include "http/auth/jwt.h"

#include "jwt/token.h"

#include <string.h>

/* Its jwk is owned, and NULL for an empty secret. */
static struct wk_jwt_key jwt_key(wkim_slice secret)
{
    cjose_err err;

    return (struct wk_jwt_key){NULL, "HS256", cjose_jwk_create_oct_spec(secret.p, secret.n, &err)};
}

char *wk_jwt_make(const struct wk_jwt_claims *c, wkim_slice secret)
{
    json_t *o = json_pack("{s:I,s:I,s:s,s:s}", "exp", (json_int_t)c->expires_s, "iat",
                          (json_int_t)c->issued_s, "iss", c->issuer, "username", c->username);
    const struct wk_jwt_key key = jwt_key(secret);
    char *out = wk_jwt_sign(&key, o);

    (void)cjose_jwk_release(key.jwk);
    json_decref(o);
    return out;
}

static int jwt_read_claims(const json_t *o, int64_t now_s, struct wk_jwt_claims *out)
{
    const char *name = json_string_value(json_object_get(o, "username"));
    const char *issuer = json_string_value(json_object_get(o, "iss"));
    const json_t *exp = json_object_get(o, "exp");
    int good = name && *name && strlen(name) <= WK_JWT_NAME_MAX && json_is_integer(exp) &&
               json_integer_value(exp) > now_s;

    *out = (struct wk_jwt_claims){0};
    if (good) {
        memcpy(out->username, name, strlen(name));
        if (issuer && strlen(issuer) <= WK_JWT_NAME_MAX)
            memcpy(out->issuer, issuer, strlen(issuer));
        out->expires_s = json_integer_value(exp);
        out->issued_s = json_integer_value(json_object_get(o, "iat"));
    }
    return good;
}

int wk_jwt_read(wkim_slice token, wkim_slice secret, int64_t now_s, struct wk_jwt_claims *out)
{
    const struct wk_jwt_key key = jwt_key(secret);
    json_t *claims;
    const int good =
        wk_jwt_verify(token, &key, 1, &claims) == WKIM_OK && jwt_read_claims(claims, now_s, out);

    json_decref(claims);
    (void)cjose_jwk_release(key.jwk);
    return good;
}
