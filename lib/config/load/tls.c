#include "config/load/tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "crypto/pem.h"

#define WARNING_S_MAX (14 * 86400L) /* with --strict-config, the warning stops a start */

static const char *tl_file(const wkim_config *cfg, const char *group, const char *file)
{
    char key[64];

    (void)snprintf(key, sizeof(key), "%s.%s", group, file);
    const char *path = wkim_config_get(cfg, key);
    return path ? path : "";
}

static void tl_check_dates(const wkim_config *cfg, const char *group, const X509 *cert,
                           struct wk_problems *p)
{
    const int64_t ahead_s = wkim_config_int(cfg, "manager.certificateWarning") / 1000;
    time_t soon = time(NULL) + (ahead_s < WARNING_S_MAX ? ahead_s : WARNING_S_MAX);
    const bool expired = X509_cmp_current_time(X509_get0_notAfter(cert)) < 0;
    const bool early = X509_cmp_current_time(X509_get0_notBefore(cert)) > 0;

    if (expired || early || X509_cmp_time(X509_get0_notAfter(cert), &soon) < 0)
        wk_problems_add(p, expired, "config: %s.certFile: the certificate in \"%s\" %s", group,
                        tl_file(cfg, group, "certFile"),
                        expired ? "has expired"
                        : early ? "is not valid yet"
                                : "expires within manager.certificateWarning");
}

void wk_tls_check(const wkim_config *cfg, bool all, struct wk_problems *p)
{
    static const struct {
        const char *name, *needs; /* the files are unused while that key is empty */
        bool listener, fatal;     /* a node starts without its discovery */
    } groups[] = {
        { "wssConfig", "wssAddr", true, true },
        { "tlsConfig", "tlsAddr", true, true },
        { "cluster.tls", "cluster.tls.caFile", false, true },
        { "outbound", "outbound.caFile", false, true },
        { "webhook.grpcTls", "webhook.grpcAddr", false, true },
        { "cluster.discovery.etcd", "cluster.discovery.etcd.endpoints", false, false },
        { "cluster.discovery.kubernetes", "cluster.discovery.kubernetes.service", false, false },
    };

    for (size_t i = 0; i < sizeof(groups) / sizeof(*groups); i++) {
        const char *name = groups[i].name;
        const char *cert = tl_file(cfg, name, "certFile"), *key = tl_file(cfg, name, "keyFile");
        wkim_error why = { .text = "out of memory" };

        if (!*wkim_config_get(cfg, groups[i].needs) || !(groups[i].listener ? *cert && *key : all))
            continue;
        SSL_CTX *ctx = SSL_CTX_new(TLS_method());
        const char *bad =
            ctx ? wk_pem_load(ctx, tl_file(cfg, name, "caFile"), cert, key, &why) : "certFile";

        if (bad)
            wk_problems_add(p, groups[i].fatal, "config: %s.%s: %s", name, bad, why.text);
        else if (groups[i].listener)
            tl_check_dates(cfg, name, SSL_CTX_get0_certificate(ctx), p);
        SSL_CTX_free(ctx);
    }
}

int64_t wk_tls_expiry(const char *cert_file, int authorities)
{
    FILE *f = fopen(cert_file, "re");
    struct tm end;
    int64_t until = -1;

    for (X509 *cert; f && (cert = PEM_read_X509(f, NULL, NULL, "")); X509_free(cert)) {
        const int64_t at = ASN1_TIME_to_tm(X509_get0_notAfter(cert), &end) ? timegm(&end) : until;

        if (until < 0 || (authorities ? at > until : at < until))
            until = at;
    }
    if (f)
        (void)fclose(f);
    ERR_clear_error();
    return until;
}
