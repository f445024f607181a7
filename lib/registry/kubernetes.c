/* The EndpointSlices of a Service.  Kubernetes writes them, so the node does not register. */
#include "registry/driver.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/secret.h"
#include "registry/rest.h"

#define SERVICE_KEY "cluster.discovery.kubernetes.service"
#define NAMESPACE_KEY "cluster.discovery.kubernetes.namespace"
#define URL_KEY "cluster.discovery.kubernetes.apiUrl"
#define ACCOUNT_DIR "/var/run/secrets/kubernetes.io/serviceaccount"
#define TOKEN_BYTES 16384
#define PAGES_MAX 100
#define HTTP_GONE 410

struct kubernetes {
    const wkim_config *config;
    struct wk_rest rest;
    const char *token_file, *port_name;
    char url[320];  /* from the pod's environment */
    char path[320]; /* selects the slices */
};

static int kubernetes_read_line(const char *path, char *out, int cap)
{
    struct wk_secret_file file;
    const char *problem;
    int rc = WKIM_OK;

    if (!wk_secret_file_read(&file, path)) {
        rc = wk_refuse(WKIM_EIO, "cannot read %s: %s", path, strerror(errno));
    } else if ((problem = wk_secret_text_problem(file.text))) {
        rc = wk_refuse(WKIM_EIO, "%s %s", path, problem);
    } else {
        (void)snprintf(out, (size_t)cap, "%.*s", (int)file.text.n, (const char *)file.text.p);
        out[strcspn(out, "\r\n")] = '\0';
        if (!*out || strlen(out) + 1 == (size_t)cap)
            rc = wk_refuse(WKIM_EIO, "%s must hold a line of 1 to %d bytes", path, cap - 2);
    }
    wk_secret_file_fini(&file);
    return rc;
}

/* The kubelet replaces the token before it expires.  It is never sent without TLS. */
static int kubernetes_authorize(struct kubernetes *k)
{
    char token[TOKEN_BYTES];

    if (strncasecmp(k->rest.url, "https:", 6) != 0)
        return WKIM_OK;
    const int rc = kubernetes_read_line(k->token_file, token, sizeof(token));
    return rc == WKIM_OK ? wk_rest_authorize(&k->rest, "Bearer ", token) : rc;
}

static const char *kubernetes_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? text : "";
}

/* Endpoints that are not ready count too: a node becomes ready only after it has found others. */
static int kubernetes_collect(const struct kubernetes *k, const json_t *slice, json_t *addresses,
                              bool *lacks_port)
{
    const json_t *ports = json_object_get(slice, "ports");
    const json_t *endpoints = json_object_get(slice, "endpoints");
    char port[24] = "";

    for (size_t i = 0; *k->port_name && i < json_array_size(ports); i++) {
        const json_t *item = json_array_get(ports, i);

        if (strcmp(kubernetes_text(item, "name"), k->port_name) == 0)
            (void)snprintf(port, sizeof(port), ":%lld",
                           json_integer_value(json_object_get(item, "port")));
    }
    if (*k->port_name && !*port) {
        *lacks_port |= json_array_size(endpoints) > 0;
        return WKIM_OK;
    }
    for (size_t i = 0; i < json_array_size(endpoints); i++) {
        const json_t *hosts = json_object_get(json_array_get(endpoints, i), "addresses");
        const char *host = json_string_value(json_array_get(hosts, 0));

        if (host && json_array_append_new(
                        addresses, json_sprintf(strchr(host, ':') ? "[%s]%s" : "%s%s", host, port)))
            return WKIM_ENOMEM;
    }
    return WKIM_OK;
}

/* The path with `query` and one field of a page's metadata.  The caller frees it. */
static char *kubernetes_path(const struct kubernetes *k, const char *query, const json_t *page,
                             const char *field)
{
    char *value =
        curl_easy_escape(NULL, kubernetes_text(json_object_get(page, "metadata"), field), 0);
    char *path = value ? wk_format("%s&%s&%s=%s", k->path, query, field, value) : NULL;

    curl_free(value);
    return path;
}

/* *page is NULL at first and becomes the last page, which the caller owns. */
static int kubernetes_list(struct kubernetes *k, json_t *addresses, json_t **page)
{
    bool lacks_port = false;
    int pages = 0;

    do {
        if (++pages > PAGES_MAX)
            return wk_refuse(WKIM_ETOOBIG, "more than %d pages of EndpointSlices", PAGES_MAX);
        char *path = kubernetes_path(k, "limit=50", *page, "continue");
        if (!path)
            return WKIM_ENOMEM;
        json_decref(*page);
        int rc = wk_rest_call(&k->rest, path, NULL, page);
        wk_free(path);
        const json_t *slices = json_object_get(*page, "items");
        if (rc == WKIM_OK && !slices)
            rc = wk_refuse(WKIM_EPROTO, "the response is not a list of EndpointSlices");
        for (size_t i = 0; rc == WKIM_OK && i < json_array_size(slices); i++)
            rc = kubernetes_collect(k, json_array_get(slices, i), addresses, &lacks_port);
        if (rc != WKIM_OK)
            return rc;
    } while (*kubernetes_text(json_object_get(*page, "metadata"), "continue"));
    if (lacks_port && json_array_size(addresses) == 0)
        return wk_refuse(WKIM_ECONFIG, "the Service has no port named \"%s\"", k->port_name);
    return WKIM_OK;
}

static int kubernetes_list_and_watch(struct kubernetes *k, json_t *addresses)
{
    json_t *page = NULL;
    int rc = kubernetes_authorize(k);

    if (rc == WKIM_OK)
        rc = kubernetes_list(k, addresses, &page);
    if (rc == WKIM_OK) {
        char *path = kubernetes_path(k, "watch=1&timeoutSeconds=300", page, "resourceVersion");

        rc = path ? wk_rest_watch(&k->rest, path, NULL) : WKIM_ENOMEM;
        wk_free(path);
    }
    json_decref(page);
    if (rc != WKIM_OK) {
        json_array_clear(addresses);
        wk_rest_reset(&k->rest);
    }
    return rc;
}

static int kubernetes_sync(void *state, json_t *addresses)
{
    struct kubernetes *k = state;
    const int rc = kubernetes_list_and_watch(k, addresses);

    /* The version that the listing began with was compacted, which is routine. */
    return rc != WKIM_OK && k->rest.status == HTTP_GONE ? kubernetes_list_and_watch(k, addresses)
                                                        : rc;
}

static bool kubernetes_ends_watch(const json_t *event)
{
    return strcmp(kubernetes_text(event, "type"), "ERROR") == 0;
}

static void kubernetes_wait(void *state)
{
    struct kubernetes *k = state;

    wk_rest_wait(&k->rest, (uint64_t)wkim_config_int(k->config, "cluster.discovery.refresh"),
                 kubernetes_ends_watch);
}

static void kubernetes_close(void *state)
{
    struct kubernetes *k = state;

    wk_rest_reset(&k->rest);
}

static int kubernetes_check_name(const char *key, const char *name)
{
    const size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");

    if (n == 0 || n > 63 || name[n])
        return wk_refuse(WKIM_ECONFIG, "%s: \"%.70s\" must be 1 to 63 of a-z, 0-9 and -", key,
                         name);
    return WKIM_OK;
}

static const char *kubernetes_setting(const struct kubernetes *k, const char *key,
                                      const char *in_pod)
{
    const char *value = wkim_config_get(k->config, key);

    return *value ? value : in_pod;
}

static int kubernetes_init(void *state, struct wk_registry_host *host)
{
    struct kubernetes *k = state;
    const char *ip = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
    const char *service = wkim_config_get(host->config, SERVICE_KEY);
    char pod_namespace[80] = "";

    if (ip && *ip)
        (void)snprintf(k->url, sizeof(k->url),
                       strchr(ip, ':') ? "https://[%.255s]:%.5s" : "https://%.255s:%.5s", ip,
                       port && *port ? port : "443");
    k->config = host->config;
    k->rest.loop = &host->loop;
    k->rest.url = kubernetes_setting(k, URL_KEY, k->url);
    k->rest.ca_file =
        kubernetes_setting(k, "cluster.discovery.kubernetes.caFile", ACCOUNT_DIR "/ca.crt");
    k->token_file =
        kubernetes_setting(k, "cluster.discovery.kubernetes.tokenFile", ACCOUNT_DIR "/token");
    k->port_name = wkim_config_get(k->config, "cluster.discovery.kubernetes.portName");
    if (!*k->rest.url)
        return wk_refuse(WKIM_ECONFIG, URL_KEY " is needed: KUBERNETES_SERVICE_HOST is not set");
    const char *space = kubernetes_setting(k, NAMESPACE_KEY, pod_namespace);
    if (!*space && kubernetes_read_line(ACCOUNT_DIR "/namespace", pod_namespace,
                                        sizeof(pod_namespace)) != WKIM_OK)
        return wk_refuse(WKIM_ECONFIG, "%s is needed: cannot read %s/namespace", NAMESPACE_KEY,
                         ACCOUNT_DIR);
    (void)snprintf(k->path, sizeof(k->path),
                   "/apis/discovery.k8s.io/v1/namespaces/%.63s/endpointslices"
                   "?labelSelector=kubernetes.io%%2Fservice-name%%3D%.63s",
                   space, service);
    const int rc = kubernetes_check_name(SERVICE_KEY, service);
    return rc == WKIM_OK ? kubernetes_check_name(NAMESPACE_KEY, space) : rc;
}

const struct wk_registry_driver wk_registry_kubernetes = {
    .name = "kubernetes",
    .key = SERVICE_KEY,
    .state_bytes = sizeof(struct kubernetes),
    .init = kubernetes_init,
    .sync = kubernetes_sync,
    .wait = kubernetes_wait,
    .close = kubernetes_close,
};
