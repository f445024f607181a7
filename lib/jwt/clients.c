#include "jwt/clients.h"

#include <pthread.h>
#include <stdio.h>

#include "base/error.h"
#include "base/json.h"
#include "base/mem.h"
#include "crypto/crypto.h"
#include "jwt/provider.h"

#define KEYS_MAX 16
#define SKEW_MS 60000
#define ENTRA_BACKDATES_MS 300000
#define LATEST_S 253402300800.0 /* the year 10000; a later time is one in milliseconds */
#define VERIFIED_MAX 16384
#define DIGEST_BYTES 32

/* Digests of tokens with a valid signature.  A client repeats its token in each HTTP request. */
struct verified {
    pthread_mutex_t lock;
    uint8_t digests[VERIFIED_MAX][DIGEST_BYTES];
};

struct clients {
    struct im_verifier base;
    json_t *issuers, *audiences; /* arrays of the accepted values; empty: not checked */
    char *uid_claim, *audience_claim;
    bool profile_claims, fetches;
    struct wk_jwt_keyset set;
    struct wk_jwt_provider *provider; /* borrowed, or NULL */
    struct verified *verified;
};

/* A name may be a URL with dots, so the whole of it is tried before it is taken for a path. */
static const json_t *clients_claim(const json_t *claims, const char *name)
{
    for (const char *dot; !json_object_get(claims, name) && (dot = strchr(name, '.'));
         name = dot + 1)
        claims = json_object_getn(claims, name, (size_t)(dot - name));
    return json_object_get(claims, name);
}

static bool clients_uid_is(const struct wk_jwt *token, const json_t *claim, wkim_slice uid)
{
    wkim_slice text = wk_json_huge(claim);
    char digits[24];

    if (json_is_string(claim)) {
        text = wk_slice(json_string_value(claim), json_string_length(claim));
    } else if (json_is_integer(claim)) {
        (void)snprintf(digits, sizeof(digits), "%lld", (long long)json_integer_value(claim));
        text = wk_str(digits);
    }
    return text.n && wk_slice_eq(text, uid) &&
           !(token->mended && memmem(uid.p, uid.n, "\xEF\xBF\xBD", 3));
}

static bool clients_accepts(const json_t *accepted, const json_t *claim)
{
    for (size_t i = 0; i < json_array_size(accepted); i++)
        if (json_equal(json_array_get(accepted, i), claim))
            return true;
    return !json_array_size(accepted);
}

static bool clients_accepts_any(const json_t *accepted, const json_t *claim)
{
    for (size_t i = 0; i < json_array_size(claim); i++)
        if (clients_accepts(accepted, json_array_get(claim, i)))
            return true;
    return clients_accepts(accepted, claim);
}

static bool clients_number_is(const json_t *claim, int number)
{
    return json_is_integer(claim) && json_integer_value(claim) == number;
}

/* Unix seconds, which may have a fraction, as milliseconds; 0 if the claim is absent. */
static bool clients_time(const json_t *claim, uint64_t *ms)
{
    const double seconds = json_number_value(claim);

    if (seconds < 0 || seconds > LATEST_S)
        return false;
    *ms = (uint64_t)(seconds * 1000);
    return !claim || json_is_null(claim) || json_is_number(claim);
}

/* Microsoft Entra dates iat and nbf five minutes back.  Azure AD B2C (b2clogin.com) does not. */
static bool clients_is_backdated(const json_t *claims)
{
    static const char *const hosts[] = {
        "login.microsoftonline.com",        "sts.windows.net",      "login.microsoftonline.us",
        "login.partner.microsoftonline.cn", "sts.chinacloudapi.cn",
    };
    const char *issuer = json_string_value(json_object_get(claims, "iss"));

    if (!issuer || strncmp(issuer, "https://", 8) != 0)
        return false;
    const wkim_slice host = wk_slice(issuer + 8, strcspn(issuer + 8, "/"));
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++)
        if (wk_slice_eq(host, wk_str(hosts[i])))
            return true;
    return wk_slice_ends_with(host, WK_LIT(".ciamlogin.com"));
}

/* Returns false if the claim is there, but cannot be the id of a device. */
static bool clients_device(const json_t *claim, struct im_grant *out)
{
    wkim_slice id = wk_slice(json_string_value(claim), json_string_length(claim));
    char digits[24];

    if (!claim || json_is_null(claim) || (json_is_string(claim) && !id.n))
        return true;
    if (json_is_integer(claim)) {
        (void)snprintf(digits, sizeof(digits), "%lld", (long long)json_integer_value(claim));
        id = wk_str(digits);
    }
    if (!im_device_id_fits(id))
        return false;
    im_grant_set_device(out, id);
    return true;
}

static enum im_refusal clients_check_claims(const struct clients *c, const struct wk_jwt *token,
                                            const struct im_credentials *login,
                                            struct im_grant *out)
{
    const json_t *claims = token->claims;
    const json_t *flag = json_object_get(claims, "device_flag");
    const json_t *level = json_object_get(claims, "device_level");
    const json_t *end = json_object_get(claims, "exp");
    uint64_t start_ms;

    out->any_flag = !flag;
    out->level = clients_number_is(level, WKIM_DEVICE_MASTER);
    if (!json_is_number(end) || !clients_time(end, &out->expires_ms) ||
        !clients_time(json_object_get(claims, "iat"), &out->issued_ms) ||
        !clients_time(json_object_get(claims, "nbf"), &start_ms) ||
        (level && !clients_number_is(level, out->level)))
        return IM_REFUSED_JWT_CLAIMS;
    if (!clients_device(json_object_get(claims, "device_id"), out))
        return IM_REFUSED_JWT_DEVICE;
    if (!clients_uid_is(token, clients_claim(claims, c->uid_claim), login->uid) ||
        (flag && !clients_number_is(flag, login->device_flag)))
        return IM_REFUSED_JWT_SUBJECT;
    if (!clients_accepts(c->issuers, json_object_get(claims, "iss")) ||
        !clients_accepts_any(c->audiences, clients_claim(claims, c->audience_claim)))
        return IM_REFUSED_JWT_AUDIENCE;
    if (start_ms > login->now_ms + SKEW_MS || out->issued_ms > login->now_ms + SKEW_MS)
        return IM_REFUSED_JWT_EARLY;
    /* A token cannot come from the future, so a younger one was not dated back. */
    if (out->issued_ms && out->issued_ms + ENTRA_BACKDATES_MS <= login->now_ms + SKEW_MS &&
        clients_is_backdated(claims))
        out->issued_ms += ENTRA_BACKDATES_MS;
    out->expires_ms += SKEW_MS;
    return out->expires_ms <= login->now_ms ? IM_REFUSED_TOKEN_EXPIRED : IM_PERMITTED;
}

static enum im_refusal clients_check_signature(const struct clients *c, const struct wk_jwt *token)
{
    const int own = wk_jwt_verify(token, c->set.keys, c->set.n);
    int rc = own != WKIM_OK && c->provider ? wk_jwt_provider_verify(c->provider, token) : own;

    if (rc != WKIM_OK && c->provider) {
        const bool known = token->id && (own == WKIM_ECRYPTO || rc == WKIM_ECRYPTO);
        const enum im_refusal why = wk_jwt_provider_miss(c->provider, token, known);

        if (why != IM_PERMITTED)
            return why;
        if (!known) /* the fetch may have ended just now */
            rc = wk_jwt_provider_verify(c->provider, token);
    }
    if (rc == WKIM_OK)
        return IM_PERMITTED;
    return own == WKIM_ECRYPTO || rc == WKIM_ECRYPTO ? IM_REFUSED_JWT_SIGNATURE
                                                     : IM_REFUSED_JWT_KEY;
}

/* The digest covers the generation of the provider's keys, so that a withdrawn key stops working.
 * A reload of the other keys makes a new verifier. */
static enum im_refusal clients_check_signature_once(const struct clients *c,
                                                    const struct wk_jwt *token)
{
    const uint64_t generation = c->provider ? wk_jwt_provider_generation(c->provider) : 0;
    const wkim_slice parts[] = { wk_slice(&generation, sizeof(generation)), token->text };
    uint8_t digest[DIGEST_BYTES];

    wk_sha256(digest, parts, 2);
    uint8_t *entry = c->verified->digests[(digest[0] << 8 | digest[1]) % VERIFIED_MAX];
    pthread_mutex_lock(&c->verified->lock);
    const bool known = memcmp(entry, digest, sizeof(digest)) == 0;
    pthread_mutex_unlock(&c->verified->lock);
    if (known)
        return IM_PERMITTED;
    const enum im_refusal why = clients_check_signature(c, token);
    if (why == IM_PERMITTED) {
        pthread_mutex_lock(&c->verified->lock);
        memcpy(entry, digest, sizeof(digest));
        pthread_mutex_unlock(&c->verified->lock);
    }
    return why;
}

/* The claims come first, so that expired and foreign tokens cause no fetch. */
static enum im_refusal clients_check(const struct im_verifier *v,
                                     const struct im_credentials *login, struct im_grant *out)
{
    const struct clients *c = (const struct clients *)v;
    struct im_grant grant = { 0 };
    struct wk_jwt token;
    enum im_refusal why = wk_jwt_parse(&token, login->token)
                              ? clients_check_claims(c, &token, login, &grant)
                              : IM_REFUSED_JWT_MALFORMED;

    if (why == IM_PERMITTED)
        why = clients_check_signature_once(c, &token);
    if (why == IM_PERMITTED)
        *out = grant;
    if (why == IM_PERMITTED && c->profile_claims && login->claims) {
        wk_buf_str(login->claims, wk_str(json_string_value(json_object_get(token.claims, "name"))));
        wk_buf_str(login->claims,
                   wk_str(json_string_value(json_object_get(token.claims, "picture"))));
    }
    wk_jwt_fini(&token);
    return why;
}

static bool clients_problem(const struct im_verifier *v, char *text, size_t cap)
{
    const struct clients *c = (const struct clients *)v;

    return c->provider && wk_jwt_provider_problem(c->provider, text, cap);
}

/* The digests of these values, as the keys of an object.  It takes the array. */
static json_t *clients_report_values(json_t *values)
{
    json_t *report = json_object();

    for (size_t i = 0; i < json_array_size(values); i++) {
        const wkim_slice value = wk_str(json_string_value(json_array_get(values, i)));
        char digest[WK_JWT_DIGEST_CHARS + 1];

        wk_jwt_digest(digest, &value, 1);
        json_object_set_new(report, digest, json_false());
    }
    json_decref(values);
    return report;
}

static json_t *clients_report(const struct im_verifier *v, uint64_t now_ms)
{
    const struct clients *c = (const struct clients *)v;

    return json_pack("{s:b, s:o, s:o, s:o, s:o, s:o, s:o}", "fetches", c->fetches, "clientJwt.keys",
                     wk_jwt_keyset_report(&c->set, now_ms), "clientJwt.jwks",
                     c->provider ? wk_jwt_provider_report(c->provider, now_ms) : json_object(),
                     "clientJwt.issuer", clients_report_values(json_deep_copy(c->issuers)),
                     "clientJwt.audience", clients_report_values(json_deep_copy(c->audiences)),
                     "clientJwt.uidClaim", clients_report_values(json_pack("[s]", c->uid_claim)),
                     "clientJwt.audienceClaim",
                     clients_report_values(json_pack("[s]", c->audience_claim)));
}

static void clients_destroy(struct im_verifier *v)
{
    struct clients *c = (struct clients *)v;

    wk_jwt_keyset_fini(&c->set);
    json_decref(c->issuers);
    json_decref(c->audiences);
    wk_free(c->uid_claim);
    wk_free(c->audience_claim);
    wk_free(c->verified);
    wk_free(c);
}

static bool clients_read_values(json_t **out, const wkim_config *cfg, const char *key,
                                const char *others)
{
    const size_t n = wkim_config_list(cfg, others, 0, NULL);
    const char *value = wkim_config_get(cfg, key);

    *out = json_array();
    bool ok = !*value || json_array_append_new(*out, json_string_nocheck(value)) == 0;
    for (size_t i = 0; ok && i < n; i++) {
        (void)wkim_config_list(cfg, others, i, &value);
        ok = json_array_append_new(*out, json_string_nocheck(value)) == 0;
    }
    return ok;
}

/* The provider's thread reads the file for use.  A mistake in it must fail the start, though. */
static int clients_check_jwks(const char *location)
{
    struct wk_jwt_keyset set = { 0 };

    if (!*location || wk_jwt_is_url(location))
        return WKIM_OK;
    const char *problem = wk_jwt_keyset_add_json_file(&set, location);
    wk_jwt_keyset_fini(&set);
    return problem ? wk_refuse(WKIM_ECONFIG, "config: clientJwt.jwks (file or URL): %s", problem)
                   : WKIM_OK;
}

static int clients_read(struct clients *c, const wkim_config *cfg, size_t n_items)
{
    const char *const console_secrets[] = { wkim_config_get(cfg, "jwt.secret"),
                                            wkim_config_get(cfg, "jwt.previousSecret") };

    c->uid_claim = wk_strdup(wkim_config_get(cfg, "clientJwt.uidClaim"));
    c->profile_claims = wkim_config_int(cfg, "clientJwt.profileClaims");
    c->fetches = wk_jwt_is_url(wkim_config_get(cfg, "clientJwt.jwks"));
    c->audience_claim = wk_strdup(wkim_config_get(cfg, "clientJwt.audienceClaim"));
    c->verified = wk_calloc(1, sizeof(*c->verified));
    if (!c->uid_claim || !c->audience_claim || !c->verified ||
        !clients_read_values(&c->issuers, cfg, "clientJwt.issuer", "clientJwt.otherIssuers") ||
        !clients_read_values(&c->audiences, cfg, "clientJwt.audience", "clientJwt.otherAudiences"))
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    c->verified->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    for (size_t i = 0; i < n_items; i++) {
        const char *item;

        (void)wkim_config_list(cfg, "clientJwt.keys", i, &item);
        const char *problem = wk_jwt_keyset_add_item(&c->set, item, console_secrets);
        /* The item is not quoted: someone may have written the secret in place of its file. */
        if (problem)
            return wk_refuse(WKIM_ECONFIG, "config: clientJwt.keys[%zu] (id:algorithm:file): %s", i,
                             problem);
    }
    return clients_check_jwks(wkim_config_get(cfg, "clientJwt.jwks"));
}

int wk_jwt_clients_load(struct im_verifier **out, const wkim_config *cfg)
{
    const size_t n = wkim_config_list(cfg, "clientJwt.keys", 0, NULL);

    *out = NULL;
    if (n == 0 && !*wkim_config_get(cfg, "clientJwt.jwks"))
        return WKIM_OK;
    if (n > KEYS_MAX)
        return wk_refuse(WKIM_ECONFIG, "config: clientJwt.keys: at most %d keys", KEYS_MAX);
    struct clients *c = wk_calloc(1, sizeof(*c));
    if (!c)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    c->base =
        (struct im_verifier){ clients_check, clients_problem, clients_report, clients_destroy };
    const int rc = clients_read(c, cfg, n);
    if (rc == WKIM_OK)
        *out = &c->base;
    else
        clients_destroy(&c->base);
    return rc;
}

void wk_jwt_clients_use(struct im_verifier *v, struct wk_jwt_provider *provider)
{
    ((struct clients *)v)->provider = provider;
}
