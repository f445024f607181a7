#include "outbound/grpc_tls.h"

#include <openssl/err.h>
#include <stdio.h>
#include <string.h>

static int tls_fail(wkim_error *err, const char *key, const char *file)
{
    const unsigned long code = ERR_peek_error();
    const char *reason =
        ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);

    ERR_clear_error();
    (void)snprintf(err->text, sizeof(err->text), "webhook.grpcTls.%s: cannot use \"%.120s\": %.80s",
                   key, file,
                   !*file   ? "a file is required"
                   : reason ? reason
                            : "invalid file");
    return err->code = WKIM_ECONFIG;
}

int wk_grpc_tls_load(SSL_CTX **out, const wkim_config *cfg, wkim_error *err)
{
    static const unsigned char alpn[] = { 2, 'h', '2' };
    const char *ca = wkim_config_get(cfg, "webhook.grpcTls.caFile");
    const char *cert = wkim_config_get(cfg, "webhook.grpcTls.certFile");
    const char *key = wkim_config_get(cfg, "webhook.grpcTls.keyFile");

    if (!wkim_config_int(cfg, "webhook.grpcTls.on") && !*ca && !*cert && !*key &&
        !*wkim_config_get(cfg, "webhook.grpcTls.serverName"))
        return WKIM_OK;
    SSL_CTX *tls = *out = SSL_CTX_new(TLS_client_method());
    if (!tls || SSL_CTX_set_alpn_protos(tls, alpn, sizeof(alpn)) != 0) {
        (void)snprintf(err->text, sizeof(err->text), "webhook.grpcTls: out of memory");
        return err->code = WKIM_ENOMEM;
    }
    (void)SSL_CTX_set_min_proto_version(tls, TLS1_2_VERSION);
    SSL_CTX_set_verify(tls, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_default_passwd_cb_userdata(tls, ""); /* never prompt for a passphrase */
    if ((*ca ? SSL_CTX_load_verify_file(tls, ca) : SSL_CTX_set_default_verify_paths(tls)) != 1)
        return tls_fail(err, "caFile", ca);
    if (!*cert && !*key)
        return WKIM_OK;
    if (SSL_CTX_use_certificate_chain_file(tls, cert) != 1)
        return tls_fail(err, "certFile", cert);
    if (SSL_CTX_use_PrivateKey_file(tls, key, SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(tls) != 1)
        return tls_fail(err, "keyFile", key);
    return WKIM_OK;
}

SSL *wk_grpc_tls_session(SSL_CTX *tls, const char *name)
{
    SSL *ssl = SSL_new(tls);

    if (!ssl || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1)
        return ssl; /* SNI carries no IP addresses */
    if (SSL_set1_host(ssl, name) == 1 && SSL_set_tlsext_host_name(ssl, name) == 1)
        return ssl;
    SSL_free(ssl);
    return NULL;
}
