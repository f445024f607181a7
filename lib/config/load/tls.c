#include "config/load/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define EXPIRY_WARN_S (14 * 86400)

static FILE *tl_open_file(const char *path, char *text, size_t cap)
{
    FILE *f = fopen(path, "re");

    if (!f)
        (void)snprintf(text, cap, "cannot read \"%s\": %s", path, strerror(errno));
    return f;
}

static int tl_check_dates(const X509 *cert, const char *file, char *text, size_t cap)
{
    time_t soon = time(NULL) + EXPIRY_WARN_S;

    if (X509_cmp_current_time(X509_get0_notAfter(cert)) < 0) {
        (void)snprintf(text, cap, "the certificate in \"%s\" has expired", file);
        return 1;
    }
    if (X509_cmp_current_time(X509_get0_notBefore(cert)) > 0) {
        (void)snprintf(text, cap, "the certificate in \"%s\" is not valid yet", file);
        return 0;
    }
    if (X509_cmp_time(X509_get0_notAfter(cert), &soon) < 0) {
        (void)snprintf(text, cap, "the certificate in \"%s\" expires within 14 days", file);
        return 0;
    }
    return -1;
}

int wk_tls_check(const char *cert_file, const char *key_file, const char **which, char *text,
                 size_t cap)
{
    FILE *f = tl_open_file(cert_file, text, cap);
    X509 *cert = NULL;
    EVP_PKEY *key = NULL;
    int level = 1;

    *which = "cert";
    if (!f)
        return 1;
    cert = PEM_read_X509(f, NULL, NULL, NULL);
    (void)fclose(f);
    if (!cert) {
        (void)snprintf(text, cap, "\"%s\" holds no PEM certificate", cert_file);
        goto done;
    }
    *which = "key";
    f = tl_open_file(key_file, text, cap);
    if (!f)
        goto done;
    key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    (void)fclose(f);
    if (!key)
        (void)snprintf(text, cap, "\"%s\" holds no PEM private key", key_file);
    else if (X509_check_private_key(cert, key) != 1)
        (void)snprintf(text, cap, "the key in \"%s\" does not belong to the certificate", key_file);
    else {
        *which = "cert";
        level = tl_check_dates(cert, cert_file, text, cap);
    }
done:
    X509_free(cert);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return level;
}

int64_t wk_tls_expiry(const char *cert_file, int authorities)
{
    FILE *f = fopen(cert_file, "re");
    struct tm end;
    int64_t until = -1;

    for (X509 *cert; f && (cert = PEM_read_X509(f, NULL, NULL, NULL)); X509_free(cert)) {
        const int64_t at = ASN1_TIME_to_tm(X509_get0_notAfter(cert), &end) ? timegm(&end) : until;

        if (until < 0 || (authorities ? at > until : at < until))
            until = at;
    }
    if (f)
        (void)fclose(f);
    ERR_clear_error();
    return until;
}
