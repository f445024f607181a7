#include "listen/stream_conn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "listen/certificate.h"
#include "node/health/ready.h"
#include "proto/proxy.h"

/* Translates an error of OpenSSL: 0 to try again later, -1 when the connection is gone. */
static int io_ssl_failed(struct wk_stream *c, int rc)
{
    int why = SSL_get_error(c->ssl, rc);

    ERR_clear_error();
    c->ssl_writes = why == SSL_ERROR_WANT_WRITE;
    return why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE ? 0 : -1;
}

/* OpenSSL refuses a second hello, but keeps the memory that it took for it.  Later messages of TLS
 * 1.3 are short, and begin no handshake. */
static void io_on_state(const SSL *ssl, int where, int rc)
{
    struct wk_stream *c = SSL_get_app_data(ssl);

    (void)rc;
    if (where & SSL_CB_HANDSHAKE_START)
        c->second_hello = 1;
}

int wk_stream_handshake(struct wk_stream *c)
{
    int rc;

    c->ssl_writes = 0;
    rc = SSL_accept(c->ssl);
    if (rc == 1) {
        if (SSL_set_app_data(c->ssl, c) != 1)
            return -1;
        SSL_set_info_callback(c->ssl, io_on_state);
    }
    rc = rc == 1 ? 1 : io_ssl_failed(c, rc);
    return BIO_number_read(SSL_get_rbio(c->ssl)) > WK_TLS_HANDSHAKE_BYTES_MAX ? -1 : rc;
}

static ssize_t io_outcome(ssize_t n)
{
    if (n > 0)
        return n;
    return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
}

ssize_t wk_stream_read(struct wk_stream *c, void *buf, size_t cap)
{
    int n;

    if (!c->ssl)
        return io_outcome(recv(c->fd, buf, cap, 0));
    c->ssl_writes = 0;
    n = SSL_read(c->ssl, buf, cap < INT_MAX ? (int)cap : INT_MAX);
    n = n > 0 ? n : io_ssl_failed(c, n);
    return c->second_hello ? -1 : n;
}

ssize_t wk_stream_write(struct wk_stream *c, const void *p, size_t n)
{
    int done;

    if (!c->ssl)
        return io_outcome(send(c->fd, p, n, MSG_NOSIGNAL));
    c->ssl_writes = 0;
    done = SSL_write(c->ssl, p, n < INT_MAX ? (int)n : INT_MAX);
    return done > 0 ? done : io_ssl_failed(c, done);
}

void wk_stream_shut(struct wk_stream *c)
{
    if (c->ssl && SSL_is_init_finished(c->ssl))
        (void)SSL_shutdown(c->ssl);
    ERR_clear_error();
    (void)shutdown(c->fd, SHUT_WR);
}

int wk_stream_read_proxy(const struct wk_trust *trust, struct wk_stream *c)
{
    uint8_t bytes[WK_PROXY_BYTES_MAX];
    char peer[WK_ADDR_TEXT];
    struct wk_proxy_header header;
    const ssize_t n = recv(c->fd, bytes, sizeof(bytes), MSG_PEEK);

    if (n <= 0)
        return -1;
    const wkim_ssize size = wk_proxy_decode(&header, wk_slice(bytes, (size_t)n));
    if (size == WKIM_ENOTFOUND || !wk_trust_peer(trust, c->fd, peer))
        return 0;
    if (size <= 0 || recv(c->fd, bytes, (size_t)size, 0) != size)
        return -1;
    if (header.has_source)
        c->proxied = wk_strdup_n(header.source, strlen(header.source));
    return header.has_source && !c->proxied ? -1 : 0;
}

/* Like wk_trust_peer.  Behind a PROXY header it is the named source that writes the HTTP headers,
 * so that address decides whether they are believed. */
static int io_trust_sender(const struct wk_trust *trust, const struct wk_stream *c, char *out)
{
    struct sockaddr_storage source;

    if (!c->proxied)
        return wk_trust_peer(trust, c->fd, out);
    (void)snprintf(out, WK_ADDR_TEXT, "%s", c->proxied);
    return wk_net_source(out, &source) == 0 && wk_trust_sockaddr(trust, (struct sockaddr *)&source);
}

void wk_stream_remote(const struct wk_trust *trust, const struct wk_stream *c,
                      const struct wk_ws_request *r, char *out)
{
    char text[WK_ADDR_TEXT], ip[INET6_ADDRSTRLEN], *end;
    const char *port = r ? r->real_port : "";
    const int trusted = io_trust_sender(trust, c, text);

    memcpy(out, text, WK_ADDR_TEXT);
    if (!trusted || !r || !wk_trust_forwarded(trust, r->head, ip))
        return;
    if (strtoul(port, &end, 10) > 65535 || *end || end == port)
        port = strrchr(text, ':') ? strrchr(text, ':') + 1 : "0";
    (void)snprintf(out, WK_ADDR_TEXT, strchr(ip, ':') ? "[%s]:%.6s" : "%s:%.6s", ip, port);
}

int wk_stream_status(const struct wk_stream *c, const char *head, size_t n)
{
    wkim_node *node = c->thread->owner->node;
    const int health = wk_node_health_status(node, wk_ws_probe_path(head, n));

    return !health && wk_node_refusal(node, false) ? 503 : health;
}
