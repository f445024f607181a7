#include "service/jwks.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>

#include "base/folder.h"
#include "base/hash.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/secret.h"
#include "jwt/provider.h"
#include "node/settings/verifier.h"
#include "outbound/curl_loop.h"

#define REQUEST_MS 8000 /* above the 5 s that a lost DNS query costs */
#define REDIRECTS 3L

struct wk_jwks {
    struct wk_curl_loop loop;
    struct wk_jwt_provider *provider;
    const struct wk_log *log;
    char *location, *folder;
    char copy_name[40]; /* in folder: the last key set, for a start while the provider is down */
    uint64_t copy_hash;
    bool has_keys;
    char problem[WK_JWT_PROBLEM_BYTES]; /* of the current fetch */
};

static bool jwks_note(struct wk_jwks *j, const char *problem)
{
    (void)snprintf(j->problem, sizeof(j->problem), "%s", problem ? problem : "");
    return !problem;
}

static bool jwks_get(struct wk_jwks *j, struct wk_curl *c, const char *url)
{
    char status[40];

    if (!wk_curl_init(c, &j->loop, url, REQUEST_MS))
        return jwks_note(j, "out of memory");
    c->body_max = WK_SECRET_BYTES_MAX;
    if (strncasecmp(j->location, "https:", 6) == 0) /* also after redirects and discovery */
        (void)curl_easy_setopt(c->easy, CURLOPT_PROTOCOLS_STR, "https");
    (void)curl_easy_setopt(c->easy, CURLOPT_FOLLOWLOCATION, 1L);
    (void)curl_easy_setopt(c->easy, CURLOPT_MAXREDIRS, REDIRECTS);
    (void)curl_easy_setopt(c->easy, CURLOPT_ACCEPT_ENCODING, "");
    (void)curl_easy_setopt(c->easy, CURLOPT_FORBID_REUSE, 1L);
    const CURLcode result = wk_curl_perform(c);
    if (result != CURLE_OK)
        return jwks_note(j, c->done ? c->error : curl_easy_strerror(result));
    (void)snprintf(status, sizeof(status), "HTTP status %ld", c->status);
    return jwks_note(j, c->status == 200 ? NULL : status);
}

/* An OpenID configuration names the URL of the key set. */
static bool jwks_follow_discovery(struct wk_jwks *j, struct wk_curl *c)
{
    json_t *document = wk_json_load(wk_secret_trim(wk_buf_slice(&c->body)), 0, NULL);
    const char *url = json_string_value(json_object_get(document, "jwks_uri"));

    if (url)
        wk_curl_fini(c);
    const bool ok = !url || jwks_get(j, c, url);
    json_decref(document);
    return ok;
}

static void jwks_save_copy(struct wk_jwks *j, wkim_slice text)
{
    const uint64_t hash = wk_fnv1a64(text);

    if (hash == j->copy_hash || wk_folder_put(j->folder, j->copy_name, text))
        j->copy_hash = hash;
    else
        wk_service_logf(j->log, WKIM_LOG_WARN, "jwks_not_saved", "file=%s text=\"%s\"",
                        j->copy_name, strerror(errno));
}

static void jwks_download(struct wk_jwks *j, struct wk_jwt_keyset *keys)
{
    struct wk_buf copy = WK_BUF_INIT;
    struct wk_curl c;

    if (jwks_get(j, &c, j->location) && jwks_follow_discovery(j, &c) &&
        jwks_note(j, wk_jwt_keyset_add_json(keys, wk_buf_slice(&c.body), WK_JWT_PUBLIC, NULL)))
        jwks_save_copy(j, wk_buf_slice(&c.body));
    else if (!j->has_keys && wk_folder_get(j->folder, j->copy_name, &copy))
        (void)wk_jwt_keyset_add_json(keys, wk_buf_slice(&copy), WK_JWT_PUBLIC, NULL);
    wk_buf_fini(&copy);
    wk_curl_fini(&c);
}

static void *jwks_run(void *user)
{
    struct wk_jwks *j = user;
    char quoted[2 * WK_JWT_PROBLEM_BYTES];

    (void)pthread_setname_np(pthread_self(), "wk-jwks");
    while (wk_jwt_provider_begin(j->provider)) {
        struct wk_jwt_keyset keys = { 0 };
        const bool failed_before = *j->problem;

        if (wk_jwt_is_url(j->location))
            jwks_download(j, &keys);
        else
            (void)jwks_note(j, wk_jwt_keyset_add_json_file(&keys, j->location));
        if (*j->problem && !failed_before && !j->loop.stop)
            wk_service_logf(j->log, WKIM_LOG_WARN, "jwks_unavailable", "text=%s",
                            wk_log_quote(quoted, sizeof(quoted), j->problem, strlen(j->problem)));
        else if (!*j->problem && (failed_before || !j->has_keys))
            wk_service_logf(j->log, WKIM_LOG_INFO, "jwks_loaded", "keys=%zu", keys.n);
        j->has_keys |= keys.n > 0;
        wk_jwt_provider_end(j->provider, &keys, j->problem);
    }
    return NULL;
}

static void jwks_free(struct wk_jwks *j)
{
    if (!j)
        return;
    if (j->provider)
        wk_jwt_provider_stop(j->provider);
    wk_curl_loop_stop(&j->loop);
    wk_curl_loop_fini(&j->loop);
    wk_jwt_provider_free(j->provider);
    wk_free(j->location);
    wk_free(j->folder);
    wk_free(j);
}

static struct wk_jwks *jwks_start(wkim_service *s, const char *location)
{
    struct wk_jwks *j = wk_calloc(1, sizeof(*j));
    const bool is_url = wk_jwt_is_url(location);

    if (!j)
        return NULL;
    j->log = s->log;
    j->provider = wk_jwt_provider_new(is_url);
    j->location = is_url ? wk_strdup(location) : wk_folder_absolute(location);
    j->folder = wk_folder_absolute(wkim_config_get(s->config, "rootDir"));
    (void)snprintf(j->copy_name, sizeof(j->copy_name), "jwks-%016llx.json",
                   (unsigned long long)wk_fnv1a64(wk_str(location)));
    if (j->provider && j->location && j->folder && wk_curl_loop_init(&j->loop, s->tls, 1) == 0 &&
        wk_curl_loop_start(&j->loop, jwks_run, j, "clientJwt.jwks", wk_error_last()) == WKIM_OK)
        return j;
    jwks_free(j);
    return NULL;
}

int wk_jwks_install(wkim_service *s, struct im_verifier *verifier, const wkim_config *cfg)
{
    const char *location = wkim_config_get(cfg, "clientJwt.jwks");
    struct wk_jwks *j = NULL;

    if (*location) {
        j = s->jwks && strcmp(s->jwks->location, location) == 0 ? s->jwks : jwks_start(s, location);
        if (!j) {
            im_verifier_free(verifier);
            return wk_refuse(WKIM_ENOMEM, "clientJwt.jwks: out of memory or threads");
        }
        wk_jwt_provider_refresh(j->provider,
                                (uint64_t)wkim_config_int(cfg, "clientJwt.jwksRefresh"));
        wk_jwt_clients_use(verifier, j->provider);
    }
    wk_node_verifier_set(s->node, verifier);
    if (j != s->jwks)
        jwks_free(s->jwks);
    s->jwks = j;
    return WKIM_OK;
}

void wk_jwks_stop(wkim_service *s)
{
    wk_node_verifier_set(s->node, NULL);
    jwks_free(s->jwks);
    s->jwks = NULL;
}
