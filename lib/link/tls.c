/* TLS below a link, without a socket of its own: bytes that came -> plain text, and back.  Both
 * sides show a certificate of the same authority; who they are is said in the hello. */
#include "link/tls.h"
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include "base/mem.h"
#include "crypto/pem.h"

#define TLS_LOOK_MS 1000u
#define TLS_AUTHORITY_LEVELS 4

struct wk_link_tls_files {
    const struct wk_log *log;
    char *ca, *cert, *key;
    SSL_CTX *now;
    struct wk_link_expiry expiry; /* of `now` */
    uint64_t stamp;               /* of the files that were read last */
    uint64_t looked_ms;
    pthread_mutex_t lock;
};

struct wk_link_tls {
    SSL *ssl;
    BIO *in, *out; /* bytes that came; bytes to be sent; owned by ssl */
    bool rejected;
};

/* What OpenSSL has to say, or `text`. */
static int tls_fail(struct wkim_error *err, int code, const char *what, const char *text)
{
    const unsigned long e = ERR_peek_error();
    const char *reason = e ? ERR_reason_error_string(e) : NULL;

    ERR_clear_error();
    return wk_fail(err, code, "%s: %s", what, reason ? reason : text);
}

/* ---- certificates ---------------------------------------------------------------------------- */

static int tls_context(SSL_CTX **out, const struct wk_link_tls_files *f, struct wkim_error *err)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_method());
    struct wkim_error why;

    ERR_clear_error();
    if (!ctx)
        return tls_fail(err, WKIM_ENOMEM, "TLS between nodes", "no memory");
    (void)SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION);
    (void)SSL_CTX_set1_groups_list(ctx, "X25519:P-256"); /* a stranger would choose a costly one */
    SSL_CTX_set_mode(ctx, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_ENABLE_PARTIAL_WRITE |
                              SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(ctx, 0);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    const char *bad = wk_pem_load(ctx, f->ca, f->cert, f->key, &why);
    const int rc = bad ? wk_fail(err, WKIM_ECONFIG, "cluster.tls.%s: %s", bad, why.text) : WKIM_OK;
    if (rc == WKIM_OK)
        *out = ctx;
    else
        SSL_CTX_free(ctx);
    return rc;
}

static int64_t tls_end(const X509 *cert)
{
    struct tm end;

    return ASN1_TIME_to_tm(X509_get0_notAfter(cert), &end) ? timegm(&end) : 0;
}

/* The time until which one of the authorities vouches for `cert`, or 0 if none has signed it. */
// NOLINTNEXTLINE(misc-no-recursion): `levels` bounds it
static int64_t tls_vouched_until(STACK_OF(X509) * authorities, X509 *cert, int levels)
{
    int64_t latest = 0;

    for (int i = 0; levels > 0 && i < sk_X509_num(authorities); i++) {
        X509 *ca = sk_X509_value(authorities, i);

        if (X509_check_issued(ca, cert) != X509_V_OK || X509_verify(cert, X509_get0_pubkey(ca)) < 1)
            continue;
        const bool is_root = X509_self_signed(ca, 0) == 1;
        const int64_t above = is_root ? 0 : tls_vouched_until(authorities, ca, levels - 1);
        const int64_t until = above && above < tls_end(ca) ? above : tls_end(ca);

        if (until > latest)
            latest = until;
    }
    return latest;
}

/* While an authority is being replaced, caFile has two.  The one that has signed this node's
 * certificate counts, and each other node watches its own. */
static struct wk_link_expiry tls_expiry(SSL_CTX *ctx)
{
    STACK_OF(X509) *authorities = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ctx));
    STACK_OF(X509) *chain = NULL;
    X509 *own = SSL_CTX_get0_certificate(ctx);
    struct wk_link_expiry e = { .cert_s = tls_end(own),
                                .ca_s = tls_vouched_until(authorities, own, TLS_AUTHORITY_LEVELS) };

    (void)SSL_CTX_get0_chain_certs(ctx, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *intermediate = sk_X509_value(chain, i);

        if (tls_end(intermediate) < e.cert_s)
            e.cert_s = tls_end(intermediate);
        if (!e.ca_s)
            e.ca_s = tls_vouched_until(authorities, intermediate, TLS_AUTHORITY_LEVELS);
    }
    sk_X509_pop_free(authorities, X509_free);
    ERR_clear_error();
    return e;
}

/* Changes when one of the files does, or its owner or mode.  A copy can keep the old mtime. */
static uint64_t tls_stamp(const struct wk_link_tls_files *f)
{
    const char *const files[] = { f->ca, f->cert, f->key };
    uint64_t sum = 0; /* wraps */
    struct stat st;

    for (unsigned i = 0; i < 3; i++) {
        if (stat(files[i], &st) == 0)
            sum = sum * 31 + (uint64_t)st.st_ctim.tv_sec * 1000000000 +
                  (uint64_t)st.st_ctim.tv_nsec;
    }
    return sum;
}

/* A certificate that was renewed counts from the next connection on.  Under the lock. */
static void tls_reload(struct wk_link_tls_files *f)
{
    struct wkim_error err;
    SSL_CTX *next;

    const uint64_t stamp = tls_stamp(f);
    if (stamp == f->stamp)
        return;
    f->stamp = stamp;
    if (tls_context(&next, f, &err) != WKIM_OK) {
        char quoted[2 * sizeof(err.text)];
        wk_log(f->log, WK_LOG_ERROR, "link", "certificate_kept", "reason=%s",
               wk_log_quote(quoted, sizeof(quoted), err.text, strlen(err.text)));
        return;
    }
    SSL_CTX_free(f->now);
    f->now = next;
    f->expiry = tls_expiry(next);
    wk_log(f->log, WK_LOG_INFO, "link", "certificate_changed", "file=%s", f->cert);
}

int wk_link_tls_files_new(struct wk_link_tls_files **out, const struct wk_link_certificates *c,
                          const struct wk_log *log, struct wkim_error *err)
{
    struct wk_link_tls_files *f = wk_calloc(1, sizeof(*f));

    if (!f)
        return wk_fail(err, WKIM_ENOMEM, "TLS between nodes: out of memory");
    pthread_mutex_init(&f->lock, NULL);
    f->log = log;
    f->ca = wk_strdup_n(c->ca, strlen(c->ca));
    f->cert = wk_strdup_n(c->cert, strlen(c->cert));
    f->key = wk_strdup_n(c->key, strlen(c->key));
    int rc = f->ca && f->cert && f->key
                 ? WKIM_OK
                 : wk_fail(err, WKIM_ENOMEM, "TLS between nodes: out of memory");
    if (rc == WKIM_OK) {
        f->stamp = tls_stamp(f);
        rc = tls_context(&f->now, f, err);
    }
    if (rc != WKIM_OK) {
        wk_link_tls_files_free(f);
        return rc;
    }
    f->expiry = tls_expiry(f->now);
    *out = f;
    return WKIM_OK;
}

struct wk_link_expiry wk_links_expiry(struct wk_links *l)
{
    struct wk_link_expiry e = { 0 };

    if (!l->tls)
        return e;
    pthread_mutex_lock(&l->tls->lock);
    tls_reload(l->tls);
    e = l->tls->expiry;
    pthread_mutex_unlock(&l->tls->lock);
    return e;
}

void wk_link_tls_files_free(struct wk_link_tls_files *f)
{
    if (!f)
        return;
    SSL_CTX_free(f->now);
    wk_free(f->ca);
    wk_free(f->cert);
    wk_free(f->key);
    pthread_mutex_destroy(&f->lock);
    wk_free(f);
}

/* ---- a connection ---------------------------------------------------------------------------- */

int wk_link_tls_new(struct wk_link_tls **out, struct wk_link_tls_files *f, bool dials,
                    uint64_t now_ms)
{
    struct wk_link_tls *t = wk_calloc(1, sizeof(*t));

    if (!t)
        return WKIM_ENOMEM;
    pthread_mutex_lock(&f->lock);
    if (now_ms >= f->looked_ms + TLS_LOOK_MS) {
        f->looked_ms = now_ms;
        tls_reload(f);
    }
    t->ssl = SSL_new(f->now);
    pthread_mutex_unlock(&f->lock);
    t->in = BIO_new(BIO_s_mem());
    t->out = BIO_new(BIO_s_mem());
    if (!t->ssl || !t->in || !t->out) {
        BIO_free(t->in);
        BIO_free(t->out);
        t->in = t->out = NULL;
        wk_link_tls_free(t);
        return WKIM_ENOMEM;
    }
    SSL_set_bio(t->ssl, t->in, t->out);
    if (dials)
        SSL_set_connect_state(t->ssl);
    else
        SSL_set_accept_state(t->ssl);
    *out = t;
    return WKIM_OK;
}

void wk_link_tls_free(struct wk_link_tls *t)
{
    if (!t)
        return;
    SSL_free(t->ssl); /* with both BIOs */
    wk_free(t);
}

/* WKIM_OK: more bytes of the other side are needed. */
static int tls_code(struct wk_link_tls *t, int rc, struct wkim_error *err)
{
    const int e = SSL_get_error(t->ssl, rc);
    const long verdict = SSL_get_verify_result(t->ssl);

    if (e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE)
        return WKIM_OK;
    if (e == SSL_ERROR_ZERO_RETURN)
        return wk_fail(err, WKIM_EIO, "the other side closed the connection");
    /* Reasons from this offset on are alerts of the other side. */
    t->rejected = verdict != X509_V_OK || (ERR_GET_LIB(ERR_peek_error()) == ERR_LIB_SSL &&
                                           ERR_GET_REASON(ERR_peek_error()) > SSL_AD_REASON_OFFSET);
    if (verdict != X509_V_OK) {
        ERR_clear_error();
        return wk_fail(err, WKIM_EDENIED, "TLS: the certificate of the other side: %s",
                       X509_verify_cert_error_string(verdict));
    }
    return tls_fail(err, WKIM_EPROTO, "TLS",
                    "the other side speaks none: set cluster.tls on all nodes");
}

bool wk_link_tls_is_rejected(const struct wk_link_tls *t)
{
    return t->rejected;
}

int wk_link_tls_take(struct wk_link_tls *t, wkim_slice in, struct wkim_error *err)
{
    ERR_clear_error();
    if (BIO_write(t->in, in.p, (int)in.n) != (int)in.n)
        return wk_fail(err, WKIM_ENOMEM, "TLS: out of memory");
    if (SSL_is_init_finished(t->ssl))
        return WKIM_OK;
    const int rc = SSL_do_handshake(t->ssl);
    return rc == 1 ? WKIM_OK : tls_code(t, rc, err);
}

int wk_link_tls_read(struct wk_link_tls *t, void *out, size_t cap, size_t *n,
                     struct wkim_error *err)
{
    ERR_clear_error();
    *n = 0;
    if (!SSL_is_init_finished(t->ssl))
        return WKIM_OK;
    const int rc = SSL_read_ex(t->ssl, out, cap, n);
    return rc == 1 ? WKIM_OK : tls_code(t, rc, err);
}

wkim_slice wk_link_tls_out(struct wk_link_tls *t)
{
    char *p = NULL;

    if (!SSL_is_init_finished(t->ssl) && BIO_pending(t->out) == 0) {
        ERR_clear_error();
        (void)SSL_do_handshake(
            t->ssl); /* the first words; what is wrong comes up with the answer */
    }
    const long n = BIO_get_mem_data(t->out, &p);
    return wk_slice(p, n > 0 ? (size_t)n : 0);
}

void wk_link_tls_sent(struct wk_link_tls *t, size_t n)
{
    char gone[4096];

    while (n) {
        const int some = BIO_read(t->out, gone, n < sizeof(gone) ? (int)n : (int)sizeof(gone));
        WK_ASSERT(some > 0);
        n -= (size_t)some;
    }
}

int wk_link_tls_write(struct wk_link_tls *t, wkim_slice in, size_t *n, struct wkim_error *err)
{
    *n = 0;
    if (!SSL_is_init_finished(t->ssl))
        return WKIM_OK;
    ERR_clear_error();
    const int rc = SSL_write_ex(t->ssl, in.p, in.n, n);
    return rc == 1 ? WKIM_OK : tls_code(t, rc, err);
}
