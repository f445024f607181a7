#include "http/auth/jwt.h"

#include "jwt/token.h"

#include <string.h>

char *wk_jwt_make(const struct wk_jwt_claims *c, wkim_slice secret)
{
    json_t *o = json_pack("{s:I,s:I,s:s,s:s}", "exp", (json_int_t)c->expires_s, "iat",
                          (json_int_t)c->issued_s, "iss", c->issuer, "username", c->username);
    const bool failed = c->login[0] && json_object_set_new(o, "wk_login",
        json_pack("[I,I]", (json_int_t)c->login[0], (json_int_t)c->login[1]));
    char *out = failed ? NULL : wk_jwt_sign(secret, o);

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
        for (size_t i = 0; i < 2; i++)
            out->login[i] =
                (uint64_t)json_integer_value(json_array_get(json_object_get(o, "wk_login"), i));
    }
    return good;
}

int wk_jwt_read(wkim_slice token, wkim_slice secret, int64_t now_s, struct wk_jwt_claims *out)
{
    struct wk_jwt_key key = wk_jwt_key_of_secret(secret);
    struct wk_jwt t;
    const int good = wk_jwt_parse(&t, token) && !t.mended && t.algorithm == WK_JWT_HS256 &&
                     wk_jwt_verify(&t, &key, 1) == WKIM_OK && jwt_read_claims(t.claims, now_s, out);

    wk_jwt_fini(&t);
    wk_jwt_key_fini(&key);
    return good;
}
