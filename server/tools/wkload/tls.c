/* TLS on the socket of a connection.  The server's certificate is not verified: this is a load
 * client, and benchmarks use self-signed ones. */
#include "wkload.h"

#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <signal.h>

SSL_CTX *tls_context(void)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());

    if (!ctx)
        return NULL;
    (void)signal(SIGPIPE, SIG_IGN); /* OpenSSL writes without MSG_NOSIGNAL */
    SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                              SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_options(ctx, SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_read_ahead(ctx, 1); /* one system call for a record, not two */
    return ctx;
}

/* Turns a failure of OpenSSL into the result and errno of a system call. */
static int tls_failed(const struct conn *c, int rc)
{
    const int why = SSL_get_error(c->ssl, rc);

    ERR_clear_error();
    if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE)
        errno = EAGAIN;
    else if (why != SSL_ERROR_SYSCALL)
        errno = why == SSL_ERROR_ZERO_RETURN ? ECONNRESET : EPROTO;
    return -1;
}

int tls_handshake(SSL_CTX *ctx, struct conn *c)
{
    if (!c->ssl && (!(c->ssl = SSL_new(ctx)) || SSL_set_fd(c->ssl, c->fd) != 1)) {
        errno = ENOMEM;
        return -1;
    }
    const int rc = SSL_connect(c->ssl);
    return rc == 1 ? 0 : tls_failed(c, rc);
}

ssize_t tls_read(struct conn *c, void *p, size_t cap)
{
    const int n = SSL_read(c->ssl, p, cap < INT_MAX ? (int)cap : INT_MAX);

    return n > 0 ? n : tls_failed(c, n);
}

ssize_t tls_write(struct conn *c, const void *p, size_t n)
{
    const int done = SSL_write(c->ssl, p, n < INT_MAX ? (int)n : INT_MAX);

    return done > 0 ? done : tls_failed(c, done);
}
