/* wkim/listen.h: the ports of a node. */
#include "listen/accept.h"

#include <strings.h>
#include <unistd.h>

#include "base/folder.h"
#include "listen/accept_loop.h"
#include "listen/certificate.h"
#include "listen/hand_over.h"
#include "listen/stream.h"
#include "node/node.h"
#include "node/health/ready.h"

#define WATCH_US 500000

static const struct scheme {
    const char *prefix;
    enum wkim_listener listener;
    enum wk_filter_kind filter;
    const char *cert, *key; /* keys of the configuration; NULL: no TLS */
} schemes[] = {
    { "tcp://", WKIM_LISTENER_TCP, WK_FILTER_CONNECT, NULL, NULL },
    { "tls://", WKIM_LISTENER_TLS, WK_FILTER_TLS, "tlsConfig.certFile", "tlsConfig.keyFile" },
    { "ws://", WKIM_LISTENER_WS, WK_FILTER_HTTP, NULL, NULL },
    { "wss://", WKIM_LISTENER_WSS, WK_FILTER_TLS, "wssConfig.certFile", "wssConfig.keyFile" },
};

struct port {
    struct wk_list link;
    struct wk_listen *owner;
    const struct scheme *scheme;
    struct wk_accept *accept;
    SSL_CTX *tls;          /* under tls_lock; NULL: plain */
    char *cert, *key;      /* files */
    const char *cert_name; /* in errors: where the name of the file comes from */
    struct event *watch;   /* timer; NULL: the port is never suspended */
    bool open, resume_failed;
    _Atomic uint32_t *suspended; /* the node's count that includes it; NULL: it listens */
    uint64_t refused;            /* the node's refused_full when it last had room */
};

struct wk_listen {
    struct wkim_node *node;
    struct wk_trust trust;
    pthread_mutex_t tls_lock;
    pthread_mutex_t lock; /* of what follows; never taken by the threads of this room */
    struct wk_list ports;
    struct wk_accept_loop *loop; /* NULL until a port opens */
    struct wk_streams *streams;  /* NULL until one opens that is not plain TCP */
};

static int listen_no_memory(void)
{
    return wk_refuse(WKIM_ENOMEM, "listen: out of memory, descriptors or threads");
}

/* ---- the thread that accepts: the first message of a client is complete ---------------------- */

static void listen_on_tcp(void *user, int fd, uint64_t accepted_ms)
{
    const struct wk_listen *l = ((struct port *)user)->owner;
    char remote[WK_ADDR_TEXT];
    const int trusted = wk_trust_peer(&l->trust, fd, remote);

    if (wkim_node_attach(l->node, fd, trusted, remote, wk_now_ms() - accepted_ms) != WKIM_OK)
        (void)close(fd);
}

static void listen_on_stream(void *user, int fd, uint64_t accepted_ms)
{
    struct port *p = user;

    pthread_mutex_lock(&p->owner->tls_lock);
    wk_streams_take(p->owner->streams, fd, p->tls, p->scheme->listener, accepted_ms);
    pthread_mutex_unlock(&p->owner->tls_lock);
}

static bool listen_has_status(const struct port *p)
{
    return p->scheme->listener == WKIM_LISTENER_WS || p->scheme->listener == WKIM_LISTENER_WSS;
}

/* The node has turned a client away and still has no room, but another node may have some. */
static bool listen_is_full(struct port *p)
{
    struct wkim_node *n = p->owner->node;
    const uint64_t refused = n->refused_full;

    if (refused == p->refused)
        return false;
    if (!wk_node_is_full(n) && !wk_accept_lacks_files(p->accept)) {
        p->refused = refused;
        return false;
    }
    return wk_node_has_other_members(n);
}

static void listen_set_suspended(struct port *p, _Atomic uint32_t *count)
{
    if (count)
        ++*count;
    if (p->suspended)
        --*p->suspended;
    p->suspended = count;
}

/* A TCP proxy tries another node only if the connection is refused.  So a port without HTTP, which
 * has no status to give, stops listening while the node refuses logins.  A full node stays ready
 * for the API, so every client port does that. */
static void listen_on_watch(evutil_socket_t fd, short what, void *user)
{
    struct port *p = user;
    struct wkim_node *n = p->owner->node;
    const char *why = listen_has_status(p) ? NULL : wk_node_refusal(n, false);
    _Atomic uint32_t *count = why ? &n->suspended_ports : NULL;
    const unsigned port = wk_accept_port(p->accept);
    wkim_error err;

    (void)fd;
    (void)what;
    if (!why && listen_is_full(p)) {
        why = "is full";
        count = &n->full_ports;
    }
    if (p->suspended == count)
        return;
    if (why) {
        wk_accept_suspend(p->accept);
        listen_set_suspended(p, count);
        wk_log(&n->log, WK_LOG_WARN, "listen", "port_suspended", "port=%u text=\"the node %s\"",
               port, why);
    } else if (wk_accept_resume(p->accept, &err) == WKIM_OK) {
        p->resume_failed = false;
        listen_set_suspended(p, NULL);
        wk_log(&n->log, WK_LOG_INFO, "listen", "port_resumed", "port=%u", port);
    } else if (!p->resume_failed) {
        p->resume_failed = true;
        listen_set_suspended(p, &n->suspended_ports);
        wk_log(&n->log, WK_LOG_ERROR, "listen", "port_suspended", "port=%u text=\"%s\"", port,
               err.text);
    }
}

/* ---- one port -------------------------------------------------------------------------------- */

static int listen_load_certificate(struct port *p, wkim_error *err)
{
    SSL_CTX *old, *tls = wk_certificate_load(p->cert_name, p->cert, p->key, err);

    if (!tls)
        return WKIM_ECONFIG;
    pthread_mutex_lock(&p->owner->tls_lock);
    old = p->tls; /* connections hold their own reference */
    p->tls = tls;
    pthread_mutex_unlock(&p->owner->tls_lock);
    SSL_CTX_free(old);
    return WKIM_OK;
}

static bool listen_given(const char *text)
{
    return text && *text;
}

static int listen_set_certificate(struct port *p, const wkim_listen_options *opt)
{
    const wkim_config *cfg = p->owner->node->cfg;
    const struct scheme *s = p->scheme;
    const bool own_cert = listen_given(opt->cert_file), own_key = listen_given(opt->key_file);

    if (!s->cert && (own_cert || own_key))
        return wk_refuse(WKIM_EINVAL, "cert_file: %s has no TLS, use tls:// or wss://", s->prefix);
    if (!s->cert)
        return WKIM_OK;
    const char *cert = own_cert ? opt->cert_file : wkim_config_get(cfg, s->cert);
    const char *key = own_key ? opt->key_file : wkim_config_get(cfg, s->key);
    if (!listen_given(cert) || !listen_given(key))
        return wk_refuse(WKIM_ECONFIG, "%s needs cert_file and key_file, or %s and %s", s->prefix,
                         s->cert, s->key);
    p->cert_name = own_cert ? "cert_file" : s->cert;
    p->cert = wk_folder_absolute(cert);
    p->key = wk_folder_absolute(key);
    return p->cert && p->key ? listen_load_certificate(p, wk_error_last()) : listen_no_memory();
}

static int listen_watch_port(struct port *p)
{
    static const struct timeval every = { 0, WATCH_US };

    if (!p->owner->node->control)
        return WKIM_OK;
    p->watch = event_new(wk_accept_loop_base(p->owner->loop), -1, EV_PERSIST, listen_on_watch, p);
    return p->watch && event_add(p->watch, &every) == 0 ? WKIM_OK : listen_no_memory();
}

static void listen_unwatch_port(struct port *p)
{
    if (p->watch)
        event_free(p->watch);
    p->watch = NULL;
}

static int listen_open_port(struct port *p)
{
    struct wk_listen *l = p->owner;
    struct wkim_node *n = l->node;
    const bool tcp = p->scheme->listener == WKIM_LISTENER_TCP;
    int rc = WKIM_OK;

    if (!n->started)
        return wk_refuse(WKIM_ESTOPPED, "listen: call wkim_node_start first");
    if (!l->loop && !(l->loop = wk_accept_loop_new()))
        return listen_no_memory();
    if (!tcp && !l->streams)
        rc = wk_streams_start(&l->streams, n, n->cfg, &l->trust, wk_error_last());
    if (rc != WKIM_OK)
        return rc;
    wk_accept_loop_stop(l->loop); /* its events belong to this thread meanwhile */
    rc = listen_watch_port(p);
    if (rc == WKIM_OK)
        rc = wk_accept_start(p->accept, wk_accept_loop_base(l->loop), p->scheme->filter,
                             n->set.connect_ms, tcp ? listen_on_tcp : listen_on_stream, p,
                             wk_error_last());
    p->open = rc == WKIM_OK;
    if (!p->open)
        listen_unwatch_port(p);
    return wk_accept_loop_run(l->loop) == 0 ? rc : listen_no_memory();
}

/* One that is open: only while the loop is stopped. */
static void listen_free_port(struct port *p)
{
    listen_set_suspended(p, NULL);
    listen_unwatch_port(p);
    wk_accept_free(p->accept);
    SSL_CTX_free(p->tls);
    wk_free(p->cert);
    wk_free(p->key);
    wk_free(p);
}

static int listen_add_port(struct wk_listen *l, const struct scheme *scheme, const char *address,
                           const wkim_listen_options *opt, uint16_t *number)
{
    struct port *p = wk_calloc(1, sizeof(*p));

    if (!p)
        return listen_no_memory();
    p->owner = l;
    p->scheme = scheme;
    int rc = listen_set_certificate(p, opt);
    if (rc == WKIM_OK)
        rc = wk_accept_bind(&p->accept, opt->name, address, &l->node->log, &l->node->refused_full,
                            wk_error_last());
    if (rc == WKIM_OK && !opt->deferred)
        rc = listen_open_port(p);
    if (rc != WKIM_OK) {
        listen_free_port(p);
        return rc;
    }
    wk_list_push(&l->ports, &p->link);
    if (number)
        *number = wk_accept_port(p->accept);
    return WKIM_OK;
}

/* NULL: it is no address to listen on. */
static const struct scheme *listen_scheme_of(const char *address)
{
    struct sockaddr_storage sa;
    socklen_t len;

    if (wk_net_sockaddr(address, &sa, &len) != 0)
        return NULL;
    for (size_t i = 0; i < sizeof(schemes) / sizeof(*schemes); i++)
        if (strncasecmp(address, schemes[i].prefix, strlen(schemes[i].prefix)) == 0)
            return &schemes[i];
    return strstr(address, "://") ? NULL : &schemes[0];
}

/* ---- calls ----------------------------------------------------------------------------------- */

/* WKIM_OK: the lock is held, and a stop that begins now will close what is opened under it. */
static int listen_lock(struct wkim_node *n)
{
    if (!n)
        return wk_refuse(WKIM_EINVAL, "node is NULL");
    pthread_mutex_lock(&n->listen->lock);
    if (!atomic_load(&n->closing))
        return WKIM_OK;
    pthread_mutex_unlock(&n->listen->lock);
    return wk_refuse(WKIM_ESTOPPED, "listen: the node is stopping");
}

int wkim_node_listen(wkim_node *n, const char *address, const wkim_listen_options *given,
                     uint16_t *port)
{
    wkim_listen_options opt = WKIM_INIT(wkim_listen_options);
    const struct scheme *scheme = address ? listen_scheme_of(address) : NULL;
    int rc = given ? WK_SIZED_IN(&opt, given, "wkim_listen_options") : WKIM_OK;

    if (rc != WKIM_OK)
        return rc;
    if (n && n->world)
        return wk_node_refuse_simulated("sockets");
    if (!listen_given(opt.name))
        opt.name = "address";
    if (!scheme)
        return wk_refuse(WKIM_EINVAL, "%s: \"%.100s\" is not tcp://, tls://, ws:// or wss:// with "
                         "an IP address and a port", opt.name, address ? address : "");
    if ((rc = listen_lock(n)) != WKIM_OK)
        return rc;
    rc = listen_add_port(n->listen, scheme, address, &opt, port);
    pthread_mutex_unlock(&n->listen->lock);
    return rc;
}

int wkim_node_listen_open(wkim_node *n)
{
    int rc = listen_lock(n);

    if (rc != WKIM_OK)
        return rc;
    struct wk_list *ports = &n->listen->ports;
    for (struct wk_list *it = ports->next; rc == WKIM_OK && it != ports; it = it->next) {
        struct port *p = WK_CONTAINER(it, struct port, link);
        if (!p->open)
            rc = listen_open_port(p);
    }
    pthread_mutex_unlock(&n->listen->lock);
    return rc;
}

void wk_listen_hand_over(wkim_node *n, int fd)
{
    struct wk_listen *l = n->listen;
    const bool locked = listen_lock(n) == WKIM_OK;

    if (locked && l->streams) {
        pthread_mutex_lock(&l->tls_lock); /* keeps the thread that accepts out of the same call */
        wk_streams_take(l->streams, fd, NULL, WKIM_LISTENER_WS, wk_now_ms());
        pthread_mutex_unlock(&l->tls_lock);
    } else {
        (void)close(fd);
    }
    if (locked)
        pthread_mutex_unlock(&l->lock);
}

int wkim_node_listen_reload(wkim_node *n)
{
    int rc = listen_lock(n);

    if (rc != WKIM_OK)
        return rc;
    struct wk_list *ports = &n->listen->ports;
    for (struct wk_list *it = ports->next; it != ports; it = it->next) {
        struct port *p = WK_CONTAINER(it, struct port, link);
        wkim_error *first = rc == WKIM_OK ? wk_error_last() : NULL;
        if (p->cert && listen_load_certificate(p, first) != WKIM_OK)
            rc = WKIM_ECONFIG;
    }
    pthread_mutex_unlock(&n->listen->lock);
    return rc;
}

void wkim_node_listen_close(wkim_node *n)
{
    struct wk_list *it;

    if (!n)
        return;
    pthread_mutex_lock(&n->listen->lock);
    wk_accept_loop_stop(n->listen->loop);
    while ((it = wk_list_pop(&n->listen->ports)) != NULL)
        listen_free_port(WK_CONTAINER(it, struct port, link));
    pthread_mutex_unlock(&n->listen->lock);
}

/* ---- life of the node ------------------------------------------------------------------------ */

int wk_listen_new(struct wkim_node *n)
{
    struct wk_listen *l = wk_calloc(1, sizeof(*l));

    if (!l)
        return WKIM_ENOMEM;
    l->node = n;
    pthread_mutex_init(&l->lock, NULL);
    pthread_mutex_init(&l->tls_lock, NULL);
    wk_list_init(&l->ports);
    n->listen = l;
    return wk_trust_init(&l->trust, n->cfg, wk_calloc);
}

/* n->closing is set, so that no other thread uses `streams` after this. */
void wk_listen_stopping(struct wkim_node *n)
{
    wkim_node_listen_close(n);
    wk_streams_closing(n->listen->streams);
}

void wk_listen_stop(struct wkim_node *n)
{
    wk_streams_stop(n->listen->streams);
    n->listen->streams = NULL;
}

void wk_listen_free(struct wkim_node *n)
{
    struct wk_listen *l = n->listen;

    if (!l)
        return;
    wkim_node_listen_close(n); /* of a node that never started */
    wk_accept_loop_free(l->loop);
    wk_trust_fini(&l->trust, wk_free);
    pthread_mutex_destroy(&l->lock);
    pthread_mutex_destroy(&l->tls_lock);
    wk_free(l);
    n->listen = NULL;
}
