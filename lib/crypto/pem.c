#include "crypto/pem.h"

#include <openssl/err.h>
#include <string.h>

/* Returns ok.  `problem` applies if the file could be opened. */
static bool pem_check(bool ok, const char *file, const char *problem, wkim_error *why)
{
    const unsigned long code = ERR_peek_error();
    const char *reason = ERR_reason_error_string(code);

    if (!ok && !*file)
        wk_fail(why, WKIM_ECONFIG, "a file is required");
    else if (!ok && ERR_SYSTEM_ERROR(code))
        wk_fail(why, WKIM_ECONFIG, "cannot read \"%.150s\": %s", file,
                strerror(ERR_GET_REASON(code)));
    else if (!ok)
        wk_fail(why, WKIM_ECONFIG, "\"%.120s\" %s (%s)", file, problem,
                reason ? reason : "invalid file");
    ERR_clear_error();
    return ok;
}

// NOLINTNEXTLINE(readability-non-const-parameter): OpenSSL defines the type
static int pem_no_passphrase(char *out, int size, int writing, void *asked)
{
    (void)out, (void)size, (void)writing;
    if (asked)
        *(bool *)asked = true;
    return 0;
}

static bool pem_use_key(SSL_CTX *ctx, const char *file, wkim_error *why)
{
    bool encrypted = false;

    SSL_CTX_set_default_passwd_cb_userdata(ctx, &encrypted);
    const bool ok = SSL_CTX_use_PrivateKey_file(ctx, file, SSL_FILETYPE_PEM) == 1 &&
                    SSL_CTX_check_private_key(ctx) == 1;
    SSL_CTX_set_default_passwd_cb_userdata(ctx, NULL);
    return pem_check(ok, file,
                     encrypted ? "is encrypted: remove the passphrase with openssl pkey"
                               : "holds no PEM private key that belongs to the certificate, "
                                 "or is not UTF-8",
                     why);
}

bool wk_pem_trust(X509_STORE *store, const char *ca, wkim_error *why)
{
    ERR_clear_error();
    return pem_check(X509_STORE_load_file(store, ca) == 1, ca,
                     "is no list of PEM certificates, or is not UTF-8", why);
}

const char *wk_pem_load(SSL_CTX *ctx, const char *ca, const char *cert, const char *key,
                        wkim_error *why)
{
    ERR_clear_error();
    SSL_CTX_set_default_passwd_cb(ctx, pem_no_passphrase);
    if (*ca && !wk_pem_trust(SSL_CTX_get_cert_store(ctx), ca, why))
        return "caFile";
    if (!*cert && !*key)
        return NULL;
    if (!pem_check(SSL_CTX_use_certificate_chain_file(ctx, cert) == 1, cert,
                   "holds no PEM certificate chain that can be used, or is not UTF-8", why))
        return "certFile";
    return pem_use_key(ctx, key, why) ? NULL : "keyFile";
}
