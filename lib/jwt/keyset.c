#include "jwt/keyset.h"

#include <errno.h>
#include <stdio.h>

#include "base/json.h"
#include "base/mem.h"
#include "base/secret.h"

#define NO_MEMORY "out of memory"
#define PATH_SHOWN 100 /* bytes; an error's text must have room for the cause too */

void wk_jwt_keyset_fini(struct wk_jwt_keyset *set)
{
    for (size_t i = 0; i < set->n; i++)
        wk_jwt_key_fini(&set->keys[i]);
    wk_free(set->keys);
    *set = (struct wk_jwt_keyset){ 0 };
}

json_t *wk_jwt_keyset_report(const struct wk_jwt_keyset *set, uint64_t now_ms)
{
    json_t *report = json_object();

    for (size_t i = 0; i < set->n; i++) {
        char digest[WK_JWT_DIGEST_CHARS + 1];
        const bool in_use = set->keys[i].needed_until_s > now_ms / 1000;

        wk_jwt_key_digest(digest, &set->keys[i]);
        if (!json_is_true(json_object_get(report, digest)) &&
            json_object_set_new(report, digest, json_boolean(in_use)) != 0) {
            json_decref(report);
            return NULL;
        }
    }
    return report;
}

/* Takes the key, and drops it unless it fits one of the algorithms.  False: no memory. */
static bool keyset_add(struct wk_jwt_keyset *set, struct wk_jwt_key key, unsigned algorithms,
                       const char *id)
{
    key.algorithms &= algorithms;
    key.id = id ? wk_strdup(id) : NULL;
    struct wk_jwt_key *keys = key.algorithms && (key.id || !id)
                                  ? wk_realloc(set->keys, (set->n + 1) * sizeof(key))
                                  : NULL;

    if (!keys) {
        wk_jwt_key_fini(&key);
        return !key.algorithms;
    }
    set->keys = keys;
    keys[set->n++] = key;
    return true;
}

static bool keyset_is_for_signatures(const json_t *jwk)
{
    const char *use = json_string_value(json_object_get(jwk, "use"));
    const json_t *operations = json_object_get(jwk, "key_ops");
    bool verifies = !json_array_size(operations);

    for (size_t i = 0; i < json_array_size(operations); i++)
        verifies |=
            wk_slice_eq(wk_str(json_string_value(json_array_get(operations, i))), WK_LIT("verify"));
    return verifies && (!use || strcmp(use, "sig") == 0);
}

static bool keyset_add_jwk(struct wk_jwt_keyset *set, const json_t *jwk, unsigned algorithms,
                           const char *id)
{
    const char *algorithm = json_string_value(json_object_get(jwk, "alg"));
    const char *own_id = json_string_value(json_object_get(jwk, "kid"));

    if (algorithm)
        algorithms &= wk_jwt_algorithm(algorithm);
    return !keyset_is_for_signatures(jwk) ||
           keyset_add(set, wk_jwt_key_of_jwk(jwk), algorithms, own_id ? own_id : id);
}

static bool keyset_add_document(struct wk_jwt_keyset *set, json_t *document, unsigned algorithms,
                                const char *id)
{
    const json_t *list = json_is_array(document) ? document : json_object_get(document, "keys");
    bool ok = true;

    if (json_object_get(document, "kty"))
        return keyset_add_jwk(set, document, algorithms, id);
    for (size_t i = 0; i < json_array_size(list); i++)
        ok &= keyset_add_jwk(set, json_array_get(list, i), algorithms, id);
    for (void *at = json_object_iter(document); at && !list;
         at = json_object_iter_next(document, at)) {
        const char *pem = json_string_value(json_object_iter_value(at));
        struct wk_jwt_key key;

        if (pem && strstr(pem, "-----BEGIN") && wk_jwt_key_parse(&key, wk_str(pem)))
            ok &= keyset_add(set, key, algorithms, json_object_iter_key(at));
    }
    return ok;
}

const char *wk_jwt_keyset_add_json(struct wk_jwt_keyset *set, wkim_slice text, unsigned algorithms,
                                   const char *id)
{
    json_t *document = wk_json_load(wk_secret_trim(text), 0, NULL);
    const size_t before = set->n;

    if (!document)
        return "the key set is not valid JSON";
    const bool ok = keyset_add_document(set, document, algorithms, id);
    json_decref(document);
    if (!ok)
        return NO_MEMORY;
    return set->n > before ? NULL : "the key set has no signing key of a usable algorithm and size";
}

/* NULL for UTF-8 text.  Like strerror's, the result lasts until this thread's next call. */
static const char *keyset_text_problem(const struct wk_secret_file *file, const char *path,
                                       const char *advice)
{
    static _Thread_local char sentence[200];
    const char *problem = wk_secret_text_problem(file->text);
    const size_t n = strlen(path);

    if (!problem)
        return NULL;
    (void)snprintf(sentence, sizeof(sentence), "%s%s %s%s", n > PATH_SHOWN ? "..." : "",
                   n > PATH_SHOWN ? path + n - PATH_SHOWN : path, problem, advice);
    return sentence;
}

const char *wk_jwt_keyset_add_json_file(struct wk_jwt_keyset *set, const char *path)
{
    struct wk_secret_file file;
    const char *problem =
        wk_secret_file_read(&file, path) ? keyset_text_problem(&file, path, "") : strerror(errno);

    if (!problem)
        problem = wk_jwt_keyset_add_json(set, file.text, WK_JWT_PUBLIC | WK_JWT_HMAC, NULL);
    wk_secret_file_fini(&file);
    return problem;
}

/* The issuer may read the same file, and keep the blanks around the secret.  So both are keys. */
static const char *keyset_add_secret(struct wk_jwt_keyset *set, const struct wk_secret_file *file,
                                     const char *path, unsigned algorithm, const char *id,
                                     const char *const console[2])
{
    const char *problem = keyset_text_problem(file, path, "; write a binary key as a JWK");
    const wkim_slice typed = file->text;
    wkim_slice bytes = wk_secret_skip_bom(file->raw);

    if (problem)
        return problem;
    while (bytes.n && (bytes.p[bytes.n - 1] == '\n' || bytes.p[bytes.n - 1] == '\r'))
        bytes.n--;
    if (typed.n < WK_JWT_SECRET_BYTES_MIN)
        return wk_jwt_key_needs(algorithm);
    if (memmem(typed.p, typed.n, "-----BEGIN", 10))
        return "a PEM file is no HS secret: use the key's algorithm, such as RS256 or ES256";
    if (memmem(typed.p, typed.n, "\"kty\"", 5))
        return wk_jwt_keyset_add_json(set, typed, algorithm, id);
    for (int i = 0; i < 2; i++)
        if (*console[i] &&
            (wk_slice_eq(bytes, wk_str(console[i])) || wk_slice_eq(typed, wk_str(console[i]))))
            return i ? "the secret must differ from jwt.previousSecret, which verifies console "
                       "tokens"
                     : "the secret must differ from jwt.secret, which signs console tokens";
    bool ok = keyset_add(set, wk_jwt_key_of_secret(bytes), algorithm, id);
    if (!wk_slice_eq(typed, bytes))
        ok &= keyset_add(set, wk_jwt_key_of_secret(typed), algorithm, id);
    return ok ? NULL : NO_MEMORY;
}

/* A file that is no text can only be DER. */
static const char *keyset_add_public(struct wk_jwt_keyset *set, const struct wk_secret_file *file,
                                     const char *path, unsigned algorithm, const char *id)
{
    const char *not_text = keyset_text_problem(file, path, "; it is no DER key either");
    struct wk_jwt_key key;

    if (!not_text && file->text.n && (*file->text.p == '{' || *file->text.p == '['))
        return wk_jwt_keyset_add_json(set, file->text, algorithm, id);
    if (!wk_jwt_key_parse(&key, not_text ? file->raw : file->text))
        return not_text ? not_text
                        : "the file holds no PEM public key, certificate or JSON Web Key";
    if (!keyset_add(set, key, algorithm, id))
        return NO_MEMORY;
    return key.algorithms & algorithm ? NULL : wk_jwt_key_needs(algorithm);
}

const char *wk_jwt_keyset_add_item(struct wk_jwt_keyset *set, const char *item,
                                   const char *const console_secrets[2])
{
    char *copy = wk_strdup(item), *path = copy;
    const char *id = strsep(&path, ":"), *problem;
    const unsigned algorithm = wk_jwt_algorithm(strsep(&path, ":"));
    struct wk_secret_file file = { 0 };

    if (strstr(item, "http://") || strstr(item, "https://"))
        problem = "a URL belongs in clientJwt.jwks";
    else if (!path)
        problem = copy ? "a part is missing" : NO_MEMORY;
    else if (!algorithm)
        problem = "the algorithm must be EdDSA, or HS, RS, PS or ES with 256, 384 or 512";
    else if (!wk_secret_file_read(&file, path))
        problem = strerror(errno);
    else if (algorithm & WK_JWT_HMAC)
        problem = keyset_add_secret(set, &file, path, algorithm, id, console_secrets);
    else
        problem = keyset_add_public(set, &file, path, algorithm, id);
    wk_secret_file_fini(&file);
    wk_free(copy);
    return problem;
}
