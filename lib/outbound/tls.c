#include "outbound/tls.h"

#include <openssl/err.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/mem.h"
#include "crypto/pem.h"
#include "outbound/names.h"

struct wk_out_tls {
    const wkim_config *config;
    const struct wk_log *log;
    struct wk_names *names;
    pthread_mutex_t lock; /* over what follows */
    X509_STORE *cas;      /* NULL: no connection has needed them yet */
    SSL_CTX *grpc;        /* NULL: webhook.grpcTls is off */
};

/* A libcurl that the wheel or the archive brings knows only Debian's path. */
static void tls_load_system_cas(X509_STORE *cas, const char *built_in)
{
    const char *const files[] = { built_in, "/etc/pki/tls/certs/ca-bundle.crt",
                                  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                                  "/etc/ssl/ca-bundle.pem" };

    for (size_t i = 0; i < sizeof(files) / sizeof(*files); i++) {
        if (X509_STORE_load_file(cas, files[i]) == 1)
            return;
    }
}

static int tls_load_cas(const struct wk_out_tls *tls, X509_STORE *cas, bool reload)
{
    const curl_version_info_data *curl = curl_version_info(CURLVERSION_NOW);
    const char *file = getenv("SSL_CERT_FILE"), *dir = getenv("SSL_CERT_DIR");
    const char *own = wkim_config_get(tls->config, "outbound.caFile");
    char quoted[600];
    wkim_error why;

    if (file && *file && !wk_pem_trust(cas, file, &why)) {
        if (reload)
            return wk_refuse(WKIM_ECONFIG, "SSL_CERT_FILE: %s", why.text);
        /* The variable may be meant for another program, so the node still starts. */
        wk_service_logf(tls->log, WK_LOG_WARN, "ca_file_unusable", "key=SSL_CERT_FILE file=%s",
                        wk_log_quote(quoted, sizeof(quoted), file, strlen(file)));
        file = NULL;
    }
    if (!file || !*file)
        tls_load_system_cas(cas, curl->cainfo ? curl->cainfo : X509_get_default_cert_file());
    if (!dir || !*dir)
        dir = curl->capath ? curl->capath : X509_get_default_cert_dir();
    (void)X509_STORE_load_path(cas, dir);
    ERR_clear_error();
    (void)X509_STORE_set_flags(cas, X509_V_FLAG_PARTIAL_CHAIN); /* as libcurl does */
    if (*own && !wk_pem_trust(cas, own, &why))
        return wk_refuse(WKIM_ECONFIG, "outbound.caFile: %s", why.text);
    return WKIM_OK;
}

bool wk_grpc_tls_on(const wkim_config *cfg)
{
    return *wkim_config_get(cfg, "webhook.grpcAddr") &&
           (wkim_config_int(cfg, "webhook.grpcTls.on") ||
            *wkim_config_get(cfg, "webhook.grpcTls.caFile") ||
            *wkim_config_get(cfg, "webhook.grpcTls.certFile") ||
            *wkim_config_get(cfg, "webhook.grpcTls.keyFile") ||
            *wkim_config_get(cfg, "webhook.grpcTls.serverName"));
}

static int tls_load_grpc(SSL_CTX **out, const wkim_config *cfg, X509_STORE *cas)
{
    static const unsigned char alpn[] = { 2, 'h', '2' };
    const char *ca = wkim_config_get(cfg, "webhook.grpcTls.caFile");
    const char *cert = wkim_config_get(cfg, "webhook.grpcTls.certFile");
    const char *key = wkim_config_get(cfg, "webhook.grpcTls.keyFile");
    SSL_CTX *ctx = *out = SSL_CTX_new(TLS_client_method());
    wkim_error why;

    if (!ctx || SSL_CTX_set_alpn_protos(ctx, alpn, sizeof(alpn)) != 0)
        return wk_refuse(WKIM_ENOMEM, "webhook.grpcTls: out of memory");
    (void)SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
    if (!*ca)
        SSL_CTX_set1_cert_store(ctx, cas);
    const char *bad = wk_pem_load(ctx, ca, cert, key, &why);

    return bad ? wk_refuse(WKIM_ECONFIG, "webhook.grpcTls.%s: %s", bad, why.text) : WKIM_OK;
}

/* Parses outside the lock, so that a reload delays no connection. */
static int tls_load(struct wk_out_tls *tls, bool reload)
{
    X509_STORE *cas = X509_STORE_new();
    SSL_CTX *grpc = NULL;
    int rc = cas ? tls_load_cas(tls, cas, reload) : wk_refuse(WKIM_ENOMEM, "out of memory");

    if (rc == WKIM_OK && wk_grpc_tls_on(tls->config))
        rc = tls_load_grpc(&grpc, tls->config, cas);
    pthread_mutex_lock(&tls->lock);
    X509_STORE_free(rc == WKIM_OK ? tls->cas : cas);
    SSL_CTX_free(rc == WKIM_OK ? tls->grpc : grpc);
    if (rc == WKIM_OK) {
        tls->cas = cas;
        tls->grpc = grpc;
    }
    pthread_mutex_unlock(&tls->lock);
    return rc;
}

static bool tls_is_loaded(struct wk_out_tls *tls)
{
    pthread_mutex_lock(&tls->lock);
    const bool loaded = tls->cas != NULL;
    pthread_mutex_unlock(&tls->lock);
    return loaded;
}

int wk_out_tls_new(struct wk_out_tls **out, const wkim_config *cfg, const struct wk_log *log)
{
    bool needed = wk_grpc_tls_on(cfg) || *wkim_config_get(cfg, "outbound.caFile");
    const char *key;

    if (!(*out = wk_malloc(sizeof(**out))))
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    **out = (struct wk_out_tls){ .config = cfg, .log = log, .lock = PTHREAD_MUTEX_INITIALIZER };
    if (!((*out)->names = wk_names_new()))
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    /* Parsing the system's CAs takes as long as the rest of a start. Only clients use publicUrl. */
    for (size_t i = 0; !needed && wkim_config_key(i, &key, NULL, NULL, NULL, NULL); i++)
        needed = strcmp(key, "files.s3.publicUrl") != 0 && strcmp(key, "files.publicUrl") != 0 &&
                 strcasestr(wkim_config_get(cfg, key), "https://") != NULL;
    return needed ? tls_load(*out, false) : WKIM_OK;
}

int wk_out_tls_reload(struct wk_out_tls *tls)
{
    return tls_is_loaded(tls) ? tls_load(tls, true) : WKIM_OK;
}

void wk_out_tls_free(struct wk_out_tls *tls)
{
    if (!tls)
        return;
    wk_names_free(tls->names);
    X509_STORE_free(tls->cas);
    SSL_CTX_free(tls->grpc);
    pthread_mutex_destroy(&tls->lock);
    wk_free(tls);
}

struct wk_names *wk_out_names(const struct wk_out_tls *tls)
{
    return tls->names;
}

static CURLcode tls_on_connection(CURL *easy, void *ctx, void *user)
{
    struct wk_out_tls *tls = user;

    (void)easy;
    if (!tls_is_loaded(tls) && tls_load(tls, false) != WKIM_OK) /* after a redirect to https */
        return CURLE_SSL_CACERT_BADFILE;
    /* The context's main store belongs to libcurl, which may change it after this call. */
    pthread_mutex_lock(&tls->lock);
    const long ok = SSL_CTX_set1_verify_cert_store(ctx, tls->cas);
    pthread_mutex_unlock(&tls->lock);
    return ok ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

void wk_out_tls_apply(struct wk_out_tls *tls, CURL *easy)
{
    const char *own = wkim_config_get(tls->config, "outbound.caFile");
    const char *file = *own ? own : getenv("SSL_CERT_FILE");

    if (curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, tls_on_connection) == CURLE_OK) {
        (void)curl_easy_setopt(easy, CURLOPT_SSL_CTX_DATA, tls);
        (void)curl_easy_setopt(easy, CURLOPT_CAINFO, NULL);
        (void)curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    } else if (file && *file) { /* a libcurl that is built without OpenSSL */
        (void)curl_easy_setopt(easy, CURLOPT_CAINFO, file);
    }
}

SSL *wk_grpc_tls_session(struct wk_out_tls *tls, const char *name)
{
    pthread_mutex_lock(&tls->lock);
    SSL *ssl = SSL_new(tls->grpc);
    pthread_mutex_unlock(&tls->lock);

    if (!ssl || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1)
        return ssl; /* SNI carries no IP addresses */
    if (SSL_set1_host(ssl, name) == 1 && SSL_set_tlsext_host_name(ssl, name) == 1)
        return ssl;
    SSL_free(ssl);
    return NULL;
}
