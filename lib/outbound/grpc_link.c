#include "outbound/grpc_link.h"

#include "base/mem.h"
#include "outbound/names.h"
#include "outbound/tls.h"
#include "base/clock.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/bufferevent_ssl.h>
#include <event2/util.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wkim/error.h>

#define PING_AFTER_MS 300000 /* without a byte from the peer */
#define PING_WAIT_MS 2000
#define OUT_BYTES_MAX 131072 /* in the socket's buffer; more stays in the calls */
#define READ_BYTES_MAX 65536 /* taken from the socket at a time */

struct wk_grpc_link {
    struct event_base *base;
    const struct wk_grpc_target *target;
    const struct wk_grpc_link_ops *ops;
    void *user;
    struct wk_peer_address addresses[WK_DIAL_ADDRESSES];
    uint32_t n_addresses, address; /* the one being tried */
    struct bufferevent *bev;
    struct event *timer;
    struct wk_grpc_conn *conn;
    int64_t begun_ms, heard_ms, called_ms, pinged_ms;
    bool live, closed, retired;
    char why[WK_GRPC_REASON_MAX]; /* of the last address that was tried */
};

static void link_arm(struct wk_grpc_link *l, int64_t ms)
{
    struct timeval tv = { .tv_sec = ms / 1000, .tv_usec = (ms % 1000) * 1000 };

    (void)evtimer_add(l->timer, &tv);
}

static void link_drop_socket(struct wk_grpc_link *l)
{
    if (l->bev)
        bufferevent_free(l->bev);
    l->bev = NULL;
}

static void link_close(struct wk_grpc_link *l, const char *why)
{
    char text[WK_GRPC_REASON_MAX];

    if (l->closed)
        return;
    (void)snprintf(text, sizeof(text), "%s", why); /* l may own the text */
    l->closed = true;
    l->live = false;
    link_drop_socket(l);
    (void)evtimer_del(l->timer);
    wk_grpc_conn_free(l->conn, text);
    l->conn = NULL;
    l->ops->closed(l->user, l, text);
}

/* ---- a connection that lives ----------------------------------------------------------------- */

static const char *link_why_of(const struct wk_grpc_link *l, const char *otherwise)
{
    const char *why = l->conn ? wk_grpc_conn_why(l->conn) : "";

    return *why ? why : otherwise;
}

static void link_pump_out(struct wk_grpc_link *l)
{
    struct evbuffer *out = bufferevent_get_output(l->bev);
    const uint8_t *p;

    while (evbuffer_get_length(out) < OUT_BYTES_MAX) {
        wkim_ssize n = wk_grpc_conn_drain(l->conn, &p);

        if (n == 0)
            return;
        if (n < 0 || evbuffer_add(out, p, (size_t)n) != 0) {
            link_close(l, link_why_of(l, "the connection was closed"));
            return;
        }
    }
}

/* Nothing was received for a while: send a ping.  The timer fires again to check the answer. */
static void link_watch(struct wk_grpc_link *l)
{
    int64_t now = (int64_t)wk_now_ms();

    if (wk_grpc_conn_pinging(l->conn)) {
        if (now - l->pinged_ms >= PING_WAIT_MS) {
            link_close(l, "the receiver does not answer a ping");
            return;
        }
        link_arm(l, l->pinged_ms + PING_WAIT_MS - now);
    } else if (now - l->heard_ms >= PING_AFTER_MS) {
        wk_grpc_conn_ping(l->conn);
        l->pinged_ms = now;
        link_arm(l, PING_WAIT_MS);
        link_pump_out(l);
    } else {
        link_arm(l, l->heard_ms + PING_AFTER_MS - now);
    }
}

static void link_on_read(struct bufferevent *bev, void *user)
{
    struct wk_grpc_link *l = user;
    struct evbuffer *in = bufferevent_get_input(bev);
    size_t n = evbuffer_get_contiguous_space(in);

    l->heard_ms = (int64_t)wk_now_ms();
    while (n > 0) {
        int rc = wk_grpc_conn_feed(l->conn, evbuffer_pullup(in, (ev_ssize_t)n), n);

        (void)evbuffer_drain(in, n);
        if (rc != 0) {
            link_close(l, link_why_of(l, "the connection was closed"));
            return;
        }
        n = evbuffer_get_contiguous_space(in);
    }
    link_pump_out(l);
    if (l->closed)
        return;
    if (!l->live && wk_grpc_conn_ready(l->conn)) {
        l->live = true;
        link_watch(l);
    }
    if (l->live && wk_grpc_conn_closing(l->conn) && wk_grpc_conn_calls(l->conn) == 0)
        link_close(l, link_why_of(l, "the connection was closed"));
    else if (l->live)
        l->ops->ready(l->user, l);
}

static void link_on_write(struct bufferevent *bev, void *user)
{
    (void)bev;
    link_pump_out(user);
}

/* ---- connecting ------------------------------------------------------------------------------ */

static void link_try_next(struct wk_grpc_link *l);

static const char *link_error_text(const struct wk_grpc_link *l, short what)
{
    const int error = EVUTIL_SOCKET_ERROR();

    if (l->target->tls) {
        const long verdict = SSL_get_verify_result(bufferevent_openssl_get_ssl(l->bev));
        const unsigned long code = bufferevent_get_openssl_error(l->bev);

        if (verdict != X509_V_OK)
            return X509_verify_cert_error_string(verdict);
        if (ERR_GET_LIB(code) == ERR_LIB_SSL && ERR_reason_error_string(code))
            return ERR_reason_error_string(code);
    }
    return what & BEV_EVENT_ERROR && error ? evutil_socket_error_to_string(error)
                                           : "the receiver closed the connection";
}

static void link_on_event(struct bufferevent *bev, short what, void *user)
{
    struct wk_grpc_link *l = user;
    int on = 1;

    if (what & BEV_EVENT_CONNECTED) {
        (void)setsockopt(bufferevent_getfd(bev), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
        if (bufferevent_enable(bev, EV_READ | EV_WRITE) != 0 ||
            wk_grpc_conn_new(&l->conn, l->target->authority, l->ops->done, l->user) != WKIM_OK) {
            link_close(l, "out of memory");
            return;
        }
        link_pump_out(l);
        return;
    }
    const char *text = link_error_text(l, what);

    if (l->conn) {
        link_close(l, link_why_of(l, text));
        return;
    }
    (void)snprintf(l->why, sizeof(l->why), "cannot connect to %s: %s", l->target->authority, text);
    l->address++;
    link_try_next(l);
}

static struct bufferevent *link_new_socket(const struct wk_grpc_link *l)
{
    if (!l->target->tls)
        return bufferevent_socket_new(l->base, -1, BEV_OPT_CLOSE_ON_FREE);
    SSL *ssl = wk_grpc_tls_session(l->target->tls, l->target->host);

    /* Without deferral, a write may report its error while the caller still uses the link. */
    return ssl ? bufferevent_openssl_socket_new(l->base, -1, ssl, BUFFEREVENT_SSL_CONNECTING,
                                                BEV_OPT_CLOSE_ON_FREE | BEV_OPT_DEFER_CALLBACKS)
               : NULL;
}

static int link_try_address(struct wk_grpc_link *l)
{
    const struct wk_peer_address *a = &l->addresses[l->address];
    struct sockaddr_storage to;

    memcpy(&to, a->bytes, a->n);
    link_drop_socket(l);
    l->bev = link_new_socket(l);
    if (!l->bev)
        return -1;
    bufferevent_setcb(l->bev, link_on_read, link_on_write, link_on_event, l);
    bufferevent_setwatermark(l->bev, EV_READ, 0, READ_BYTES_MAX);
    return bufferevent_socket_connect(l->bev, (struct sockaddr *)&to, a->n);
}

static void link_try_next(struct wk_grpc_link *l)
{
    int64_t left = l->begun_ms + WK_GRPC_CONNECT_MS - (int64_t)wk_now_ms();

    for (; l->address < l->n_addresses && left > 0; l->address++) {
        const int64_t n = l->n_addresses - l->address;

        if (link_try_address(l) == 0) {
            link_arm(l, left / n > 0 ? left / n : 1); /* others need their turn */
            return;
        }
        (void)snprintf(l->why, sizeof(l->why), "cannot connect to %s: %s", l->target->authority,
                       evutil_socket_error_to_string(errno));
    }
    link_close(l, l->why);
}

/* The system's resolver sets the time limit: it needs seconds to get past a silent name server. */
static void link_look_up(struct wk_grpc_link *l)
{
    const int n = wk_names_find(l->target->names, l->target->authority, (uint64_t)l->begun_ms,
                                WK_GRPC_CONNECT_MS, l->addresses);

    if (n == WKIM_EAGAIN) {
        link_arm(l, WK_NAMES_POLL_MS);
        return;
    }
    if (!n)
        (void)snprintf(l->why, sizeof(l->why), "the name of %s is not known", l->target->authority);
    l->n_addresses = (uint32_t)n;
    l->begun_ms = (int64_t)wk_now_ms();
    link_try_next(l);
}

static void link_on_timer(evutil_socket_t fd, short what, void *user)
{
    struct wk_grpc_link *l = user;

    (void)fd;
    (void)what;
    if (l->live) {
        link_watch(l);
    } else if (!l->n_addresses) {
        link_look_up(l);
    } else if (l->conn) {
        link_close(l, link_why_of(l, "the receiver accepts connections but does not speak HTTP/2"));
    } else {
        (void)snprintf(l->why, sizeof(l->why), "cannot connect to %s: no answer",
                       l->target->authority);
        l->address++;
        link_try_next(l);
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_grpc_link_new(struct wk_grpc_link **out, struct event_base *base,
                     const struct wk_grpc_target *target, const struct wk_grpc_link_ops *ops,
                     void *user)
{
    struct wk_grpc_link *l = wk_calloc(1, sizeof(*l));

    if (!l)
        return WKIM_ENOMEM;
    *out = l;
    l->base = base;
    l->target = target;
    l->ops = ops;
    l->user = user;
    l->begun_ms = l->heard_ms = l->called_ms = (int64_t)wk_now_ms();
    l->timer = evtimer_new(base, link_on_timer, l);
    if (!l->timer) {
        wk_grpc_link_free(l);
        *out = NULL;
        return WKIM_ENOMEM;
    }
    link_look_up(l);
    return WKIM_OK;
}

void wk_grpc_link_free(struct wk_grpc_link *l)
{
    if (!l)
        return;
    l->closed = true;
    wk_grpc_conn_free(l->conn, "the server stops");
    link_drop_socket(l);
    if (l->timer)
        event_free(l->timer);
    wk_free(l);
}

bool wk_grpc_link_live(const struct wk_grpc_link *l)
{
    return l->live && !l->retired && !wk_grpc_conn_closing(l->conn);
}

bool wk_grpc_link_closed(const struct wk_grpc_link *l)
{
    return l->closed;
}

bool wk_grpc_link_resolving(const struct wk_grpc_link *l)
{
    return !l->closed && !l->n_addresses;
}

unsigned wk_grpc_link_room(const struct wk_grpc_link *l)
{
    return l->live && !l->retired ? wk_grpc_conn_room(l->conn) : 0;
}

unsigned wk_grpc_link_calls(const struct wk_grpc_link *l)
{
    return l->conn ? wk_grpc_conn_calls(l->conn) : 0;
}

bool wk_grpc_link_idle(const struct wk_grpc_link *l, int64_t for_ms)
{
    return l->live && wk_grpc_link_calls(l) == 0 && (int64_t)wk_now_ms() - l->called_ms >= for_ms;
}

bool wk_grpc_link_retire(struct wk_grpc_link *l, uint64_t retired_ms)
{
    l->retired |= l->live && (uint64_t)l->begun_ms < retired_ms;
    return l->retired && wk_grpc_link_calls(l) == 0;
}

int wk_grpc_link_start(struct wk_grpc_link *l, struct wk_grpc_call *c)
{
    if (wk_grpc_conn_start(l->conn, c) != 0)
        return -1;
    l->called_ms = (int64_t)wk_now_ms();
    link_pump_out(l);
    return 0;
}

void wk_grpc_link_cancel(struct wk_grpc_link *l, struct wk_grpc_call *c, const char *why)
{
    wk_grpc_conn_cancel(l->conn, c, why);
    if (!wk_grpc_conn_pinging(l->conn)) {
        wk_grpc_conn_ping(l->conn);
        l->pinged_ms = (int64_t)wk_now_ms();
        link_arm(l, PING_WAIT_MS);
    }
    link_pump_out(l);
}
