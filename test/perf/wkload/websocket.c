/* The WebSocket transport. Each worker has a libwebsockets context instead of its epoll loop. */
#include "wkload.h"

#include <libwebsockets.h>
#include <netdb.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define PROTOCOL "wkload"
#define MESSAGE_BYTES 65536u /* packets may span messages */

static int websocket_write(struct worker *w, struct conn *c)
{
    uint8_t message[LWS_PRE + MESSAGE_BYTES];
    struct bytes *out = &c->out;
    const size_t n = out->n - out->off < MESSAGE_BYTES ? out->n - out->off : MESSAGE_BYTES;

    if (!n)
        return 0;
    memcpy(message + LWS_PRE, out->p + out->off, n);
    out->off += n;
    c->wrote_us = w->now_us;
    if (out->off < out->n)
        websocket_flush(c);
    return lws_write(c->wsi, message + LWS_PRE, n, LWS_WRITE_BINARY) < 0 ? -1 : 0;
}

static void websocket_failed(struct worker *w, struct conn *c, enum fail kind, const char *why)
{
    load_fail(w->load, kind, "%s: WebSocket: %s", c->uid, why ? why : "cannot connect");
    if (c->wsi)
        lws_set_opaque_user_data(c->wsi, NULL);
    c->wsi = NULL;
    conn_close(w, c);
}

static int websocket_on_event(struct lws *wsi, enum lws_callback_reasons reason, void *user,
                              void *in, size_t n)
{
    struct conn *c = wsi ? lws_get_opaque_user_data(wsi) : NULL;

    (void)user;
    if (!c)
        return 0;
    struct worker *w = lws_context_user(lws_get_context(wsi));
    w->now_us = load_now_us();
    switch (reason) {
    case LWS_CALLBACK_CLIENT_ESTABLISHED: conn_log_in(w, c); break;
    case LWS_CALLBACK_CLIENT_RECEIVE: conn_receive(w, c, in, n); break;
    case LWS_CALLBACK_CLIENT_WRITEABLE: return websocket_write(w, c);
    case LWS_CALLBACK_CLIENT_CONNECTION_ERROR: websocket_failed(w, c, FAIL_CONNECT, in); break;
    case LWS_CALLBACK_CLIENT_CLOSED:
        websocket_failed(w, c, c->state == CONN_LOGIN ? FAIL_LOGIN : FAIL_CLOSED,
                         "closed by the server");
        break;
    default: break;
    }
    return 0;
}

int websocket_start(struct worker *w)
{
    static const struct lws_protocols protocols[] = {
        { .name = PROTOCOL, .callback = websocket_on_event, .tx_packet_size = MESSAGE_BYTES },
        { 0 },
    };
    static const lws_retry_bo_t no_idle_timer;
    const struct lws_context_creation_info info = {
        .port = CONTEXT_PORT_NO_LISTEN,
        .protocols = protocols,
        .retry_and_idle_policy = &no_idle_timer,
        .http_proxy_address = "", /* ignore $http_proxy */
        /* The default table has an entry for every descriptor that the process may open. */
        .fd_limit_per_thread = sysconf(_SC_OPEN_MAX) > 1 << 20 ? 2 * w->load->n_conns + 16 : 0,
        .user = w,
    };

    lws_set_log_level(0, NULL);
    w->websockets = lws_create_context(&info);
    if (!w->websockets)
        return -1;
    w->timer_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    const lws_sock_file_fd_type timer = { .filefd = w->timer_fd };
    struct lws_vhost *vhost = lws_get_vhost_by_name(w->websockets, "default");
    if (w->timer_fd < 0 || !vhost)
        return -1;
    return lws_adopt_descriptor_vhost(vhost, LWS_ADOPT_RAW_FILE_DESC, timer, PROTOCOL, NULL) ? 0
                                                                                             : -1;
}

void websocket_stop(struct worker *w)
{
    if (!w->websockets)
        return;
    for (uint32_t i = 0; i < w->n_conns; i++)
        websocket_close(w->conns[i]);
    lws_context_destroy(w->websockets);
}

/* The timers of libwebsockets spin below a millisecond. Setting the timerfd also clears it. */
int websocket_wait(struct worker *w, struct timespec limit)
{
    const struct itimerspec timer = { .it_value = limit };

    return timerfd_settime(w->timer_fd, 0, &timer, NULL) || lws_service(w->websockets, 0) < 0 ? -1
                                                                                              : 0;
}

void websocket_open(struct worker *w, struct conn *c, const struct address *to)
{
    const struct options *o = &w->load->options;
    char host[NI_MAXHOST] = "", port[NI_MAXSERV] = "";

    (void)getnameinfo((const struct sockaddr *)&to->at, to->n, host, sizeof(host), port,
                      sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
    const struct lws_client_connect_info info = {
        .context = w->websockets,
        .address = host,
        .port = (int)strtol(port, NULL, 10),
        .host = o->tcp[to - w->load->addresses],
        .path = "/",
        .local_protocol_name = PROTOCOL,
        .opaque_user_data = c,
        .pwsi = &c->wsi,
    };

    c->fd = -1;
    if (!lws_client_connect_via_info(&info) && c->state != CONN_CLOSED) {
        c->wsi = NULL;
        websocket_failed(w, c, FAIL_CONNECT, NULL);
    }
}

void websocket_flush(struct conn *c)
{
    (void)lws_callback_on_writable(c->wsi);
}

void websocket_close(struct conn *c)
{
    if (!c->wsi)
        return;
    lws_set_opaque_user_data(c->wsi, NULL);
    lws_set_timeout(c->wsi, PENDING_TIMEOUT_USER_OK, LWS_TO_KILL_ASYNC);
    c->wsi = NULL;
}
