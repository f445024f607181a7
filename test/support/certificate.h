/* Certificates for tests.  Include it after cmocka.h. */
#ifndef TEST_CERTIFICATE_H
#define TEST_CERTIFICATE_H
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include "tmpdir.h"

/* One that signs itself: certificate and authority at once.  The paths take 600 bytes. */
static inline void certificate_new(struct tmpdir *dir, char *cert_path, char *key_path,
                                   const char *name)
{
    char file[32];
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *x = X509_new();
    X509_NAME *n = X509_get_subject_name(x);

    ASN1_INTEGER_set(X509_get_serialNumber(x), 1);
    X509_gmtime_adj(X509_getm_notBefore(x), -3600);
    X509_gmtime_adj(X509_getm_notAfter(x), 3600);
    X509_set_pubkey(x, key);
    X509_NAME_add_entry_by_txt(n, "CN", MBSTRING_ASC, (const unsigned char *)name, -1, -1, 0);
    X509_set_issuer_name(x, n);
    assert_true(X509_sign(x, key, EVP_sha256()) > 0);
    snprintf(file, sizeof(file), "%s.cert", name);
    FILE *f = fopen(tmpdir_path(dir, cert_path, 600, file), "w");
    assert_true(f && PEM_write_X509(f, x) && fclose(f) == 0);
    snprintf(file, sizeof(file), "%s.key", name);
    f = fopen(tmpdir_path(dir, key_path, 600, file), "w");
    assert_true(f && PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL) && fclose(f) == 0);
    X509_free(x);
    EVP_PKEY_free(key);
}
#endif
