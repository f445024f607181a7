/* wkim_node_listen, with clients on real sockets. */
#include "../node/node_test.h"
#include <arpa/inet.h>
#include <errno.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>
#include "certificate.h"
#include "listen/certificate.h"

static struct test_node t;
static wkim_queue *logins;
static atomic_bool no_memory; /* on the threads of WebSockets */
static char cert[600], key[600];

struct peer {
    int fd;
    SSL *ssl;
    bool ws;
    uint8_t in[256];
};

static void offer_logins(wkim_node *n)
{
    const wkim_admit_options o = { .size = sizeof(o), .kinds = WKIM_ADMIT_LOGIN,
                                   .timeout_ms = 60000 };

    assert_int_equal(wkim_node_admit(n, logins, &o), WKIM_OK);
    assert_int_equal(wkim_node_listen(n, "127.0.0.1:0", NULL, NULL), WKIM_ESTOPPED);
}

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    certificate_new(&t.dir, cert, key, "first");
    assert_int_equal(wkim_queue_new(&logins), WKIM_OK);
    t.before_start = offer_logins;
    node_start(&t, (const char *[]){ "wssConfig.certFile", cert, "wssConfig.keyFile", key,
                                     "limits.loginTimeout", "60s", "proxyProtocol.trusted",
                                     "127.0.0.1 10.0.0.0/8", NULL });
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    no_memory = false;
    node_stop(&t);
    wkim_queue_free(logins);
    tmpdir_remove(&t.dir);
    return 0;
}

static uint16_t listen_on(const char *address, wkim_listen_options o)
{
    uint16_t port = 0;

    o.size = sizeof(o);
    if (wkim_node_listen(t.n, address, &o, &port) != WKIM_OK)
        fail_msg("%s", wkim_last_error()->text);
    return port;
}
#define LISTEN(scheme, ...) listen_on(scheme "://127.0.0.1:0", (wkim_listen_options){ __VA_ARGS__ })

static int dial(uint16_t port)
{
    const struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(port),
                                    .sin_addr = { htonl(INADDR_LOOPBACK) } };
    const struct timeval patience = { 30, 0 };
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
    if (connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0)
        return fd;
    close(fd);
    return -1;
}

static void peer_write(struct peer *p, const void *bytes, size_t n)
{
    assert_int_equal(p->ssl ? SSL_write(p->ssl, bytes, (int)n) : write(p->fd, bytes, n), n);
}

static uint8_t peer_byte(struct peer *p)
{
    uint8_t b = 0;

    assert_int_equal(p->ssl ? SSL_read(p->ssl, &b, 1) : read(p->fd, &b, 1), 1);
    return b;
}

/* A short frame into p->in.  Those of WebSocket and of the protocol begin with type and length. */
static uint8_t peer_frame(struct peer *p)
{
    const uint8_t first = peer_byte(p), n = peer_byte(p);

    for (unsigned i = 0; i < n; i++)
        p->in[i] = peer_byte(p);
    return first;
}

static void peer_message(struct peer *p, const void *bytes, size_t n)
{
    const uint8_t head[6] = { 0x82, (uint8_t)(0x80 | n) };

    if (p->ws)
        peer_write(p, head, sizeof(head));
    peer_write(p, bytes, n);
}

/* headers: NULL without WebSocket. */
static struct peer peer_open(uint16_t port, bool tls, const char *headers)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\n"
                                  "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                                  "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    struct peer p = { .fd = dial(port), .ws = headers != NULL };
    char all[2048];

    assert_true(p.fd >= 0);
    if (tls) {
        SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
        p.ssl = SSL_new(ctx);
        SSL_CTX_free(ctx);
        SSL_set_fd(p.ssl, p.fd);
        assert_int_equal(SSL_connect(p.ssl), 1);
    }
    if (headers) {
        peer_write(&p, all, (size_t)snprintf(all, sizeof(all), "%s%s\r\n", request, headers));
        for (uint32_t last = 0; last != 0x0d0a0d0a;)
            last = last << 8 | peer_byte(&p);
    }
    return p;
}

static void peer_close(struct peer *p)
{
    SSL_free(p->ssl);
    close(p->fd);
}

static void peer_login(struct peer *p, int listener, const char *ip)
{
    static int users;
    char uid[16], remote[64];
    uint8_t frame[100];

    snprintf(uid, sizeof(uid), "u%d", users++);
    const wkim_packet c = { .size = sizeof(c), .type = WKIM_PACKET_CONNECT, .version = 5,
                            .uid = text(uid), .device_id = text("d") };
    peer_message(p, frame, (size_t)wkim_packet_encode(&c, 5, frame, sizeof(frame)));
    wkim_reply *r = take_reply(logins);
    const wkim_offer *o = wkim_reply_offer(r);
    assert_int_equal(o->listener, listener);
    snprintf(remote, sizeof(remote), "%.*s", (int)o->remote.n, (const char *)o->remote.p);
    *strrchr(remote, ':') = 0;
    assert_string_equal(remote, ip);
    assert_int_equal(wkim_admit_accept(r), WKIM_OK);
    const uint8_t first = peer_frame(p);
    assert_int_equal((p->ws ? p->in[0] : first) >> 4, WKIM_PACKET_CONNACK);
}

static void peer_is_closed_with(struct peer *p, int code)
{
    assert_int_equal(peer_frame(p), 0x88);
    assert_int_equal(p->in[0] << 8 | p->in[1], code);
}

/* Else one stranger keeps the thread for as long as he sends them. */
static void a_read_returns_between_records_without_data(void **state)
{
    SSL_CTX *ours = wk_certificate_load("", cert, key, NULL), *theirs = SSL_CTX_new(TLS_method());
    SSL *server = SSL_new(ours), *client = SSL_new(theirs);
    BIO *near, *far;
    int reads = 0;
    char byte;
    (void)state;

    assert_int_equal(BIO_new_bio_pair(&near, 0, &far, 0), 1);
    SSL_set_bio(server, near, near);
    SSL_set_bio(client, far, far);
    for (int i = 0; i < 3; i++) { /* the server may ask for another key exchange */
        (void)SSL_connect(client);
        (void)SSL_accept(server);
    }
    for (int i = 0; i < 10; i++) {
        assert_int_equal(SSL_key_update(client, SSL_KEY_UPDATE_NOT_REQUESTED), 1);
        assert_int_equal(SSL_do_handshake(client), 1);
    }
    assert_int_equal(SSL_write(client, "x", 1), 1);
    while (reads < 20 && SSL_read(server, &byte, 1) != 1)
        reads++;
    assert_int_equal(reads, 10);
    SSL_free(server);
    SSL_free(client);
    SSL_CTX_free(ours);
    SSL_CTX_free(theirs);
}

/* OpenSSL would refuse it and go on, with the memory that it took for the hello. */
static void a_second_handshake_ends_the_connection(void **state)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    SSL *ssl = SSL_new(ctx);
    const int fd = dial(LISTEN("tls", .cert_file = cert, .key_file = key));
    char rest[256];
    ssize_t n;
    (void)state;

    SSL_set_max_proto_version(ssl, TLS1_2_VERSION);
    SSL_set_fd(ssl, fd);
    assert_int_equal(SSL_connect(ssl), 1);
    SSL_set0_rbio(ssl, BIO_new(BIO_s_mem())); /* so that it does not end the connection itself */
    assert_int_equal(SSL_renegotiate(ssl), 1);
    (void)SSL_do_handshake(ssl);
    while ((n = read(fd, rest, sizeof(rest))) > 0)
        ;
    assert_true(n == 0 || errno == ECONNRESET);
    SSL_free(ssl);
    SSL_CTX_free(ctx);
    close(fd);
}

static void each_scheme_serves_clients_until_the_stop(void **state)
{
    const uint16_t ports[] = { LISTEN("tcp", 0), LISTEN("tls", .cert_file = cert, .key_file = key),
                               LISTEN("ws", 0), LISTEN("wss", 0) };
    struct peer p[4];

    (void)state;
    for (int i = 0; i < 4; i++) {
        p[i] = peer_open(ports[i], i % 2, i >= 2 ? "" : NULL);
        peer_login(&p[i], WKIM_LISTENER_TCP + i, "127.0.0.1");
    }
    assert_int_equal(wkim_node_stop(t.n, 10000), WKIM_OK);
    for (int i = 0; i < 4; i++) {
        if (p[i].ws)
            peer_is_closed_with(&p[i], 1001);
        assert_int_equal(dial(ports[i]), -1);
        peer_close(&p[i]);
    }
    assert_int_equal(wkim_node_listen(t.n, "127.0.0.1:0", NULL, NULL), WKIM_ESTOPPED);
}

static void ports_open_late_and_close_without_their_clients(void **state)
{
    static const char proxy[] = "PROXY TCP4 1.2.3.4 5.6.7.8 1 2\r\n";
    const uint16_t port = LISTEN("tcp", .deferred = 1);

    (void)state;
    assert_int_equal(dial(port), -1);
    assert_int_equal(wkim_node_listen_open(t.n), WKIM_OK);
    struct peer p = peer_open(port, false, NULL);
    peer_message(&p, proxy, strlen(proxy));
    peer_login(&p, WKIM_LISTENER_TCP, "1.2.3.4");
    wkim_node_listen_close(t.n);
    assert_int_equal(dial(port), -1);
    peer_message(&p, &(uint8_t){ WKIM_PACKET_PING << 4 }, 1);
    assert_int_equal(peer_byte(&p) >> 4, WKIM_PACKET_PONG);
    peer_close(&p);
}

static void errors_name_what_is_wrong(void **state)
{
    const wkim_listen_options tls = { .size = sizeof(tls), .cert_file = key, .key_file = key };
    char used[32];

    (void)state;
    snprintf(used, sizeof(used), "localhost:%u", LISTEN("ws", 0));
    const struct {
        const char *address, *text;
        int code;
        const wkim_listen_options *opt;
    } rows[] = { { "http://:0", "http://:0", WKIM_EINVAL, NULL },
                 { "ws://:65536", "65536", WKIM_EINVAL, NULL },
                 { NULL, "address", WKIM_EINVAL, NULL },
                 { used, "already in use", WKIM_EIO, NULL },
                 { "tls://:0", "tlsConfig.certFile", WKIM_ECONFIG, NULL },
                 { "tls://:0", "cert_file: cannot use", WKIM_ECONFIG, &tls },
                 { "ws://:0", "no TLS", WKIM_EINVAL, &tls } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        assert_int_equal(wkim_node_listen(t.n, rows[i].address, rows[i].opt, NULL), rows[i].code);
        assert_non_null(strstr(wkim_last_error()->text, rows[i].text));
    }
}

/* Leaves without reading, so that the node writes to a closed socket: no SIGPIPE may come of it. */
static void assert_certificate(uint16_t port, const char *subject)
{
    struct peer p = peer_open(port, true, NULL);
    char name[64];

    X509_NAME_oneline(X509_get_subject_name(SSL_get0_peer_certificate(p.ssl)), name, sizeof(name));
    peer_close(&p);
    assert_string_equal(name, subject);
}

static void a_reload_takes_a_new_certificate_only_if_it_is_usable(void **state)
{
    const uint16_t port = LISTEN("wss", 0);
    char new_cert[600], new_key[600];

    (void)state;
    certificate_new(&t.dir, new_cert, new_key, "second");
    assert_int_equal(rename(new_cert, cert), 0);
    assert_int_equal(wkim_node_listen_reload(t.n), WKIM_ECONFIG);
    assert_memory_equal(wkim_last_error()->text, "wssConfig.certFile:", 19);
    assert_certificate(port, "/CN=first");
    assert_int_equal(rename(new_key, key), 0);
    assert_int_equal(wkim_node_listen_reload(t.n), WKIM_OK);
    for (int i = 0; i < 20; i++)
        assert_certificate(port, "/CN=second");
}

static void a_client_behind_a_proxy_cannot_choose_its_address(void **state)
{
#define XFF "X-Forwarded-For: "
    const uint16_t port = LISTEN("ws", 0);
    char padded[700];

    (void)state;
    snprintf(padded, sizeof(padded), "X-Real-IP: 6.6.6.6\r\n" XFF "%0600d, 1.2.3.4\r\n", 0);
    const char *const rows[][2] = {
        { XFF "6.6.6.6, 1.2.3.4, 10.0.0.1\r\n", "1.2.3.4" },
        { XFF "6.6.6.6\r\nx-forwarded-for:1.2.3.4\r\n" XFF "10.0.0.1\r\n", "1.2.3.4" },
        { padded, "1.2.3.4" },
        { "X-Real-IP: 6.6.6.6\r\n" XFF "6.6.6.6, unknown\r\n", "127.0.0.1" },
        { XFF "6.6.6.6, a-name-that-is-longer-than-any-address.example.com\r\n", "127.0.0.1" },
        { XFF "10.0.0.2, 10.0.0.1\r\n", "10.0.0.2" },
        { XFF "2001:db8::1\r\n", "[2001:db8::1]" },
        { "X-Real-IP: 6.6.6.6\r\nX-Real-IP: 1.2.3.4\r\n", "1.2.3.4" },
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct peer p = peer_open(port, false, rows[i][0]);
        peer_login(&p, WKIM_LISTENER_WS, rows[i][1]);
        peer_close(&p);
    }
}

/* A proxy passes WebSocket messages on as the client wrote them. */
static void a_proxy_header_inside_a_websocket_is_not_believed(void **state)
{
    static const char forged[] = "PROXY TCP4 6.6.6.6 5.6.7.8 1 2\r\n";
    struct peer p = peer_open(LISTEN("ws", 0), false, XFF "1.2.3.4\r\n");

    (void)state;
    peer_message(&p, forged, strlen(forged));
    peer_message(&p, (uint8_t[100]){ WKIM_PACKET_CONNECT << 4, 120 }, 100); /* a part of it */
    peer_is_closed_with(&p, 1000);
    peer_close(&p);
}

/* An allocator that watches the buffers which the threads of WebSockets grow. */
static atomic_size_t largest;

static void *watch_realloc(void *p, size_t n, void *user)
{
    char name[16] = "";

    (void)user;
    pthread_getname_np(pthread_self(), name, sizeof(name));
    if (strcmp(name, "wk-stream") != 0)
        return realloc(p, n);
    if (n > largest)
        largest = n;
    return no_memory ? NULL : realloc(p, n);
}

static void *watch_malloc(size_t n, void *user)
{
    return watch_realloc(NULL, n, user);
}

static void *watch_calloc(size_t count, size_t n, void *user)
{
    (void)user;
    return calloc(count, n);
}

static void watch_free(void *p, void *user)
{
    (void)user;
    free(p);
}

static void input_without_memory_ends_the_connection(void **state)
{
    struct peer p = peer_open(LISTEN("ws", 0), false, "");

    (void)state;
    peer_write(&p, "\x89\x80\0\0\0", 6); /* with the PONG its session is open */
    assert_int_equal(peer_frame(&p), 0x8a);
    no_memory = true;
    peer_message(&p, &(uint8_t){ WKIM_PACKET_CONNECT << 4 }, 1);
    peer_is_closed_with(&p, 1011);
    peer_close(&p);
}

static void pongs_that_nobody_reads_do_not_pile_up(void **state)
{
    static uint8_t pings[500][6 + 125];
    struct peer p = peer_open(LISTEN("ws", 0), false, "");
    wkim_node_stats s = WKIM_INIT(wkim_node_stats);

    (void)state;
    for (int i = 0; i < 500; i++)
        memcpy(pings[i], "\x89\xfd", 2);
    peer_login(&p, WKIM_LISTENER_WS, "127.0.0.1");
    largest = 0;
    for (int i = 0; i < 500; i++) /* 32 MB: more than the sockets hold */
        peer_write(&p, pings, sizeof(pings));
    peer_write(&p, "\x88\x80\0\0\0", 6); /* its close tells that all was read */
    for (int i = 0; wkim_node_stats_get(t.n, &s) != WKIM_OK || s.connections; i++) {
        assert_true(i < 60000);
        usleep(1000);
    }
    peer_close(&p);
    assert_in_range(largest, 0, 131072);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(each_scheme_serves_clients_until_the_stop),
        TEST(a_read_returns_between_records_without_data),
        TEST(a_second_handshake_ends_the_connection),
        TEST(ports_open_late_and_close_without_their_clients),
        TEST(errors_name_what_is_wrong),
        TEST(a_reload_takes_a_new_certificate_only_if_it_is_usable),
        TEST(a_client_behind_a_proxy_cannot_choose_its_address),
        TEST(a_proxy_header_inside_a_websocket_is_not_believed),
        TEST(input_without_memory_ends_the_connection),
        TEST(pongs_that_nobody_reads_do_not_pile_up),
    };

    wkim_mem_set(&(wkim_mem){ watch_malloc, watch_calloc, watch_realloc, watch_free, NULL });
    signal(SIGPIPE, SIG_DFL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
