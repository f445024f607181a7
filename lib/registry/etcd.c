/* etcd's v3 JSON gateway.  It encodes bytes as base64 and 64-bit integers as strings, and omits
 * fields that are zero. */
#include "registry/driver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "crypto/crypto.h"
#include "registry/record.h"
#include "registry/rest.h"

#define ENDPOINTS_KEY "cluster.discovery.etcd.endpoints"

struct etcd {
    const struct wk_registry_host *host;
    struct wk_rest rest;
    size_t endpoint;
    char prefix[WK_RECORD_DIRECTORY_BYTES];
    json_int_t lease;               /* 0: none */
    struct wk_registration written; /* under that lease */
};

static json_t *etcd_bytes(const char *text, const char *suffix)
{
    char plain[WK_RECORD_BYTES + 1], encoded[WK_BASE64_LEN(sizeof(plain))];

    (void)snprintf(plain, sizeof(plain), "%s%s", text, suffix);
    wk_base64_encode(encoded, plain, strlen(plain));
    return json_stringn(encoded, WK_BASE64_LEN(strlen(plain)));
}

static json_int_t etcd_integer(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? strtoll(text, NULL, 10) : 0;
}

/* Takes `body`.  `out` may be NULL. */
static int etcd_call(struct etcd *e, const char *path, json_t *body, json_t **out)
{
    json_t *response = NULL;
    const int rc = body ? wk_rest_call(&e->rest, path, body, &response) : WKIM_ENOMEM;

    json_decref(body);
    if (out)
        *out = response;
    else
        json_decref(response);
    return rc;
}

static int etcd_authenticate(struct etcd *e)
{
    const char *username = wkim_config_get(e->host->credentials, "cluster.discovery.etcd.username");
    const char *password = wkim_config_get(e->host->credentials, "cluster.discovery.etcd.password");
    json_t *response;

    if (!*username || e->rest.authorization)
        return WKIM_OK;
    int rc = etcd_call(e, "/v3/auth/authenticate",
                       json_pack("{ssss}", "name", username, "password", password), &response);
    if (rc == WKIM_OK)
        rc = wk_rest_authorize(&e->rest, "", json_string_value(json_object_get(response, "token")));
    else if (rc == WKIM_EDENIED && strstr(wkim_last_error()->text, "authentication is not enabled"))
        rc = WKIM_OK; /* lets nodes get their password before etcd starts to require it */
    json_decref(response);
    return rc;
}

static void etcd_revoke(struct etcd *e)
{
    if (e->lease) /* after an error, the lease expires */
        (void)etcd_call(e, "/v3/lease/revoke", json_pack("{sI}", "ID", e->lease), NULL);
    e->lease = 0;
}

/* Renews the lease, or gets a new one if it has expired. */
static int etcd_renew(struct etcd *e)
{
    const json_int_t ttl = (wkim_config_int(e->host->config, "cluster.discovery.ttl") + 999) / 1000;
    json_t *response;
    int rc;

    if (e->lease) {
        rc = etcd_call(e, "/v3/lease/keepalive", json_pack("{sI}", "ID", e->lease), &response);
        const bool alive = etcd_integer(json_object_get(response, "result"), "TTL") > 0;
        json_decref(response);
        if (rc != WKIM_OK || alive)
            return rc;
    }
    e->written = (struct wk_registration){ 0 };
    rc = etcd_call(e, "/v3/lease/grant", json_pack("{sI}", "TTL", ttl), &response);
    e->lease = etcd_integer(response, "ID");
    json_decref(response);
    return rc == WKIM_OK && !e->lease ? wk_refuse(WKIM_EPROTO, "the server granted no lease") : rc;
}

/* Lists and watches the keys below the prefix.  "0" is the byte that follows "/". */
static int etcd_list(struct etcd *e, json_t *addresses, bool *registered)
{
    const size_t skip = strlen(e->prefix) + 1;
    json_t *response;
    int rc = etcd_call(e, "/v3/kv/range",
                       json_pack("{sososb}", "key", etcd_bytes(e->prefix, "/"), "range_end",
                                 etcd_bytes(e->prefix, "0"), "keys_only", 1),
                       &response);
    const json_t *entries = json_object_get(response, "kvs");
    const json_int_t revision = etcd_integer(json_object_get(response, "header"), "revision");

    for (size_t i = 0; rc == WKIM_OK && i < json_array_size(entries); i++) {
        const char *encoded = json_string_value(json_object_get(json_array_get(entries, i), "key"));
        char key[WK_RECORD_BYTES];

        if (!encoded || strlen(encoded) / 4 * 3 >= sizeof(key))
            continue;
        const wkim_ssize n = wk_base64_decode(key, encoded, strlen(encoded));
        if (n <= (wkim_ssize)skip)
            continue;
        key[n] = '\0';
        *registered |= strcmp(key, e->written.key) == 0;
        rc = wk_record_collect(addresses, key + skip);
    }
    json_decref(response);
    if (rc != WKIM_OK)
        return rc;
    json_t *watch = json_pack("{s{sososI}}", "create_request", "key", etcd_bytes(e->prefix, "/"),
                              "range_end", etcd_bytes(e->prefix, "0"), "start_revision", revision);
    rc = watch ? wk_rest_watch(&e->rest, "/v3/watch", watch) : WKIM_ENOMEM;
    json_decref(watch);
    return rc;
}

static int etcd_sync_endpoint(struct etcd *e, const struct wk_registration *record,
                              json_t *addresses)
{
    bool registered = false;
    int rc = etcd_authenticate(e);

    if (rc == WKIM_OK && *e->written.key && strcmp(record->key, e->written.key) != 0)
        etcd_revoke(e);
    if (rc == WKIM_OK)
        rc = etcd_renew(e);
    if (rc == WKIM_OK)
        rc = etcd_list(e, addresses, &registered);
    if (rc != WKIM_OK || !*record->key ||
        (registered && strcmp(record->value, e->written.value) == 0))
        return rc;
    rc = etcd_call(e, "/v3/kv/put",
                   json_pack("{sososI}", "key", etcd_bytes(record->key, ""), "value",
                             etcd_bytes(record->value, ""), "lease", e->lease),
                   NULL);
    if (rc == WKIM_OK)
        e->written = *record;
    return rc;
}

/* Fails only if every endpoint does.  An attempt with an old token is extra: it may have expired.
 */
static int etcd_sync(void *state, json_t *addresses)
{
    struct etcd *e = state;
    const size_t count = wkim_config_list(e->host->config, ENDPOINTS_KEY, 0, NULL);
    wkim_error failure = { 0 };
    struct wk_registration record;
    const int rc = wk_record_make(&record, e->host, e->prefix);

    if (rc != WKIM_OK)
        return rc;
    for (size_t left = count + (e->rest.authorization != NULL); left; left--) {
        (void)wkim_config_list(e->host->config, ENDPOINTS_KEY, e->endpoint, &e->rest.url);
        if (wk_error_end(etcd_sync_endpoint(e, &record, addresses)) == WKIM_OK)
            return WKIM_OK;
        if (e->host->loop.stop)
            return WKIM_ESTOPPED;
        if (!failure.code || e->rest.status) /* a refusal explains more than a dead endpoint */
            failure = *wkim_last_error();
        json_array_clear(addresses);
        wk_rest_reset(&e->rest);
        e->endpoint = e->endpoint + 1 < count ? e->endpoint + 1 : 0;
    }
    return wk_refuse(failure.code, "%s", failure.text);
}

static bool etcd_ends_watch(const json_t *event)
{
    const json_t *result = json_object_get(event, "result");

    return !result || json_is_true(json_object_get(result, "canceled"));
}

static void etcd_wait(void *state)
{
    struct etcd *e = state;

    wk_rest_wait(&e->rest, wk_record_renew_ms(&e->written, e->host->config), etcd_ends_watch);
}

static void etcd_close(void *state)
{
    struct etcd *e = state;

    e->rest.closing = true;
    etcd_revoke(e);
    wk_rest_reset(&e->rest);
}

static int etcd_init(void *state, struct wk_registry_host *host)
{
    struct etcd *e = state;

    e->host = host;
    e->rest.loop = &host->loop;
    e->rest.ca_file = wkim_config_get(host->config, "cluster.discovery.etcd.caFile");
    e->rest.cert_file = wkim_config_get(host->config, "cluster.discovery.etcd.certFile");
    e->rest.key_file = wkim_config_get(host->config, "cluster.discovery.etcd.keyFile");
    return wk_record_directory(e->prefix, host->config, "cluster.discovery.etcd.prefix");
}

const struct wk_registry_driver wk_registry_etcd = {
    .name = "etcd",
    .key = ENDPOINTS_KEY,
    .state_bytes = sizeof(struct etcd),
    .init = etcd_init,
    .sync = etcd_sync,
    .wait = etcd_wait,
    .close = etcd_close,
};
