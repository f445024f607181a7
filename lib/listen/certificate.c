#include "listen/certificate.h"

#include <openssl/err.h>

#include "base/error.h"
#include "crypto/pem.h"

#define READS_A_TURN 64
/* The client chooses the key exchange, so only cheap ones are offered: P-521 or ffdhe8192 cost
 * the server many times as much as X25519.  Every client knows P-256. */
#define GROUPS "X25519:P-256"
#define GROUPS_NEWER "X25519MLKEM768:" GROUPS /* from OpenSSL 3.5 on */

/* Around every operation of a BIO; its argument counts the reads. */
static long certificate_on_io(BIO *b, int what, const char *p, size_t n, int argi, long argl,
                              int rc, size_t *done)
{
    const uintptr_t reads = (uintptr_t)BIO_get_callback_arg(b) + 1;

    (void)p, (void)n, (void)argi, (void)argl, (void)done;
    if (what != BIO_CB_READ)
        return rc;
    BIO_set_callback_arg(b, (char *)reads);
    if (reads % READS_A_TURN)
        return rc;
    BIO_clear_retry_flags(b);
    BIO_set_retry_read(b);
    return -1;
}

void wk_certificate_take_turns(SSL *ssl)
{
    BIO_set_callback_ex(SSL_get_rbio(ssl), certificate_on_io);
}

/* A hello that arrives in one piece is answered within one call of OpenSSL, before
 * wk_stream_handshake can count its bytes. */
static int certificate_on_hello(SSL *ssl, int *alert, void *arg)
{
    (void)arg;
    if (BIO_number_read(SSL_get_rbio(ssl)) <= WK_TLS_HANDSHAKE_BYTES_MAX)
        return SSL_CLIENT_HELLO_SUCCESS;
    *alert = SSL_AD_HANDSHAKE_FAILURE;
    return SSL_CLIENT_HELLO_ERROR;
}

SSL_CTX *wk_certificate_load(const char *name, const char *cert_file, const char *key_file,
                             wkim_error *err)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    wkim_error why = { .text = "a file is required" };

    if (!ctx) {
        wk_fail(err, WKIM_ECONFIG, "%s: TLS cannot be set up", name);
        return NULL;
    }
    SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
    if (SSL_CTX_set1_groups_list(ctx, GROUPS_NEWER) != 1)
        (void)SSL_CTX_set1_groups_list(ctx, GROUPS);
    ERR_clear_error();
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                              SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    /* A read must return after a record without data, such as a key update: they may never end. */
    SSL_CTX_clear_mode(ctx, SSL_MODE_AUTO_RETRY);
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_client_hello_cb(ctx, certificate_on_hello, NULL);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    if (!*cert_file || wk_pem_load(ctx, "", cert_file, key_file, &why)) {
        wk_fail(err, WKIM_ECONFIG, "%s: cannot use certificate: %s", name, why.text);
        SSL_CTX_free(ctx);
        return NULL;
    }
    return ctx;
}
