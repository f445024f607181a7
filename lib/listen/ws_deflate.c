#include "listen/ws_deflate.h"

#include <libwebsockets.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"
#include "net/net.h"

#define EXTENSION "permessage-deflate"
#define POOL_SIZE 16384 /* libwebsockets scans a table of this size on every open and close */
#define FRAME_BITS 12   /* longer messages are sent in fragments */
#define MEMORY_LEVEL 5
#define SERVICE_ROUNDS 4 /* enough for a handshake or a close */
#define FIN 0x80

#ifdef LWS_WITHOUT_EXTENSIONS
#define AVAILABLE false
#define lws_extension_callback_pm_deflate NULL
#define lws_set_extension_option(wsi, ...) ((void)(wsi), -1)
#else
#define AVAILABLE true
#endif

struct wk_ws_deflate_pool {
    struct lws_context *context;
    struct lws_vhost *vhost;
    int fd_limit; /* higher descriptors are left to clients */
};

struct wk_ws_deflater {
    struct wk_ws_deflate_pool *pool;
    struct lws *wsi; /* NULL once libwebsockets has closed it */
    int wsi_fd;      /* owned by wsi */
    int frames_fd;
};

static int deflate_on_event(struct lws *wsi, enum lws_callback_reasons reason, void *user, void *in,
                            size_t size)
{
    (void)user;
    (void)in;
    (void)size;
    if (reason == LWS_CALLBACK_WSI_DESTROY) {
        struct wk_ws_deflater *d = lws_get_opaque_user_data(wsi);
        if (d)
            d->wsi = NULL;
    }
    return 0;
}

bool wk_ws_deflate_available(void)
{
    return AVAILABLE;
}

struct wk_ws_deflate_pool *wk_ws_deflate_pool_new(void)
{
    static const struct lws_protocols protocols[] = {
        { .name = "wkim",
          .callback = deflate_on_event,
          .rx_buffer_size = 128,
          .tx_packet_size = 2 << FRAME_BITS },
        { 0 },
    };
    static const struct lws_extension extensions[] = {
        { EXTENSION, lws_extension_callback_pm_deflate, EXTENSION },
        { 0 },
    };
    static const lws_retry_bo_t no_idle_timer;
    const int fd_limit = wk_net_client_files() / 2;
    const struct lws_context_creation_info info = {
        .port = CONTEXT_PORT_NO_LISTEN_SERVER,
        .protocols = protocols,
        .extensions = extensions,
        .options = LWS_SERVER_OPTION_EXPLICIT_VHOSTS,
        .fd_limit_per_thread = fd_limit < POOL_SIZE ? (unsigned)fd_limit : POOL_SIZE,
        .retry_and_idle_policy = &no_idle_timer,
    };
    struct wk_ws_deflate_pool *pool = wk_calloc(1, sizeof(*pool));
    struct sigaction sigpipe;

    if (!pool)
        return NULL;
    pool->fd_limit = fd_limit;
    lws_set_log_level(0, NULL);
    (void)sigaction(SIGPIPE, NULL, &sigpipe); /* libwebsockets replaces the program's handler */
    pool->context = lws_create_context(&info);
    (void)sigaction(SIGPIPE, &sigpipe, NULL);
    if (pool->context)
        pool->vhost = lws_create_vhost(pool->context, &info);
    if (!pool->vhost || lws_service(pool->context, -1) < 0) {
        wk_ws_deflate_pool_free(pool);
        return NULL;
    }
    return pool;
}

void wk_ws_deflate_pool_free(struct wk_ws_deflate_pool *pool)
{
    if (pool && pool->context)
        lws_context_destroy(pool->context);
    wk_free(pool);
}

static void deflate_service(struct wk_ws_deflater *d, short events)
{
    struct lws_pollfd ready = { .fd = d->wsi_fd, .events = events, .revents = events };

    if (d->wsi)
        (void)lws_service_fd(d->pool->context, &ready);
}

/* The client's own request is not passed on, because libwebsockets rejects unknown subprotocols
 * and ignores a requested window size. */
static bool deflate_handshake(struct wk_ws_deflater *d)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: wkim\r\nUpgrade: websocket\r\n"
                                  "Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                                  "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
                                  "Sec-WebSocket-Extensions: " EXTENSION "\r\n\r\n";
    char response[512] = "";

    if (send(d->frames_fd, request, sizeof(request) - 1, MSG_NOSIGNAL) < 0)
        return false;
    for (int i = 0; i < SERVICE_ROUNDS; i++) {
        deflate_service(d, POLLIN);
        if (recv(d->frames_fd, response, sizeof(response) - 1, 0) > 0)
            break;
    }
    return d->wsi && strstr(response, EXTENSION);
}

static bool deflate_configure(struct wk_ws_deflater *d, struct wk_ws_compression params)
{
    /* libwebsockets applies the client_ options to a server's output, so both roles are set. */
    const struct {
        const char *name;
        int value;
    } options[] = {
        { "server_max_window_bits", params.window_bits },
        { "client_max_window_bits", params.window_bits },
        { "server_no_context_takeover", params.no_context_takeover },
        { "client_no_context_takeover", params.no_context_takeover },
        { "tx_buf_size", FRAME_BITS },
        { "mem_level", MEMORY_LEVEL },
    };
    char value[12];

    for (size_t i = 0; i < sizeof(options) / sizeof(*options); i++) {
        (void)snprintf(value, sizeof(value), "%d", options[i].value);
        if (lws_set_extension_option(d->wsi, EXTENSION, options[i].name, value) != 0)
            return false;
    }
    return true;
}

struct wk_ws_deflater *wk_ws_deflater_new(struct wk_ws_deflate_pool *pool,
                                          struct wk_ws_compression params)
{
    struct wk_ws_deflater *d = wk_calloc(1, sizeof(*d));
    int pair[2];

    if (!d || socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0) {
        wk_free(d);
        return NULL;
    }
    *d = (struct wk_ws_deflater){ .pool = pool, .frames_fd = pair[0], .wsi_fd = pair[1] };
    if (d->wsi_fd < pool->fd_limit)
        d->wsi = lws_adopt_socket_vhost(pool->vhost, d->wsi_fd); /* closes it on failure */
    else
        (void)close(d->wsi_fd);
    if (d->wsi) {
        lws_set_opaque_user_data(d->wsi, d);
        if (deflate_handshake(d) && deflate_configure(d, params))
            return d;
    }
    wk_ws_deflater_free(d);
    return NULL;
}

void wk_ws_deflater_free(struct wk_ws_deflater *d)
{
    if (!d)
        return;
    (void)close(d->frames_fd);
    for (int i = 0; i < SERVICE_ROUNDS; i++)
        deflate_service(d, LWS_POLLHUP); /* two bits, and libwebsockets 4.3 wants both */
    if (d->wsi)
        lws_set_opaque_user_data(d->wsi, NULL);
    wk_free(d);
}

/* Each lws_write emits one frame. An empty continuation asks for the next fragment. */
static int deflate_collect_frames(struct wk_ws_deflater *d, struct wk_buf *out)
{
    uint8_t frame[2 << FRAME_BITS];
    ssize_t n;

    while ((n = recv(d->frames_fd, frame, sizeof(frame), 0)) > 0) {
        wk_buf_bytes(out, frame, (size_t)n);
        if (frame[0] & FIN)
            return out->oom ? -1 : 0;
        if (lws_write(d->wsi, NULL, 0, LWS_WRITE_CONTINUATION) < 0)
            break;
    }
    return -1;
}

int wk_ws_deflate(struct wk_ws_deflater *d, wkim_slice message, bool text, struct wk_buf *out)
{
    uint8_t *padded = wk_malloc(LWS_PRE + message.n);
    int rc = -1;

    if (!padded)
        return -1;
    memcpy(padded + LWS_PRE, message.p, message.n);
    if (lws_write(d->wsi, padded + LWS_PRE, message.n, text ? LWS_WRITE_TEXT : LWS_WRITE_BINARY) >=
        0)
        rc = deflate_collect_frames(d, out);
    wk_free(padded);
    return rc;
}
