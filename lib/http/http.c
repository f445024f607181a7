#include "http/http.h"

#include "base/error.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/thread.h"
#include "http/api/status.h"
#include "http/auth/auth.h"
#include "http/metrics/history.h"
#include "http/client/client.h"
#include "http/client/tunnel.h"
#include "http/conn.h"
#include "http/listen.h"
#include "http/memory.h"
#include "http/manager/operator.h"
#include "http/probe.h"
#include "http/robot.h"
#include "http/route.h"
#include "http/validate/validate.h"
#include "node/node.h"

#include <event2/listener.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

/* How long answers are taken from the queue before other events of the thread get their turn. */
#define ANSWERS_PER_TURN 256
#define ANSWERS_TURN_NS 2000000
#define ACCEPTS_AT_ONCE 64 /* libevent would take the whole backlog in one round */

static const struct timeval stop_limit = {2, 0};        /* for requests under way */
static const struct timeval second = {1, 0};
static const struct timeval accept_retry = {0, 200000}; /* after running out of descriptors */

static int http_fail(wkim_error *err, int code, const char *what)
{
    err->code = code;
    snprintf(err->text, sizeof(err->text), "HTTP: %s: %s", what, wkim_strerror(code));
    return code;
}

static void http_on_round_end(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    wk_http_thread_release(arg);
}

static void http_on_page(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    wk_req_next_page(arg);
}

static void http_on_turn(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    wk_conn_take_turns(arg);
}

static void http_on_readings(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    wk_reading_admit(arg, wk_req_resume);
}

static void http_on_answers(evutil_socket_t fd, short what, void *arg)
{
    struct wk_http_thread *t = arg;
    wkim_queue *queue = fd == wkim_queue_fd(t->queue) ? t->queue : t->readings.queue;
    const int64_t end = wk_http_now_ns() + ANSWERS_TURN_NS;

    (void)what;
    for (int i = 0; i < ANSWERS_PER_TURN && (i == 0 || wk_http_now_ns() < end); i++) {
        if (wkim_queue_next(queue, &t->reply, 0) != WKIM_OK)
            return;
        struct wk_http_call *c = wkim_reply_user(t->reply);

        if (c) {
            struct wk_req *r = c->req;

            wk_http_thread_hold(t);
            r->calls--;
            if (wk_reading_take_reply(r, t->reply))
                (r->attempt ? t->http->client_api->on_attempt : c->then)(c, t->reply);
            wk_req_settle(r);
        }
        wkim_reply_free(t->reply);
        t->reply = NULL;
    }
}

static void http_on_work_done(evutil_socket_t fd, short what, void *arg)
{
    struct wk_http_thread *t = arg;

    (void)fd;
    (void)what;
    wk_work_finish(&t->done);
}

/* Closing the port would reset the connections in its queue, and their clients could not tell that
 * nothing was done. */
static void http_accept_queued(struct wk_http_listener *l)
{
    for (int i = 0; i < SOMAXCONN; i++) {
        struct sockaddr_storage peer;
        socklen_t size = sizeof(peer);
        const int fd = accept4(evconnlistener_get_fd(l->socket), (struct sockaddr *)&peer, &size,
                               SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd < 0)
            return;
        wk_conn_open(l, fd, (struct sockaddr *)&peer);
    }
}

static void http_on_stop(evutil_socket_t fd, short what, void *arg)
{
    struct wk_http_thread *t = arg;

    (void)fd;
    (void)what;
    if (t->stopping)
        return;
    t->stopping = 1;
    for (size_t i = 0; i < WK_HTTP_SIDES; i++) {
        struct wk_http_listener *l = &t->listeners[i];

        if (!l->socket)
            continue;
        http_accept_queued(l);
        evconnlistener_free(l->socket);
        l->socket = NULL;
    }
    if (t->n_reqs)
        event_base_loopexit(t->base, &stop_limit);
    else
        wk_http_thread_idle(t);
}

static void http_on_accept_retry(evutil_socket_t fd, short what, void *arg)
{
    struct wk_http_listener *l = arg;

    (void)fd;
    (void)what;
    if (l->socket)
        evconnlistener_enable(l->socket);
}

static void http_on_accept(struct evconnlistener *listener, evutil_socket_t fd, struct sockaddr *sa,
                           int n, void *arg)
{
    struct wk_http_listener *l = arg;

    (void)n;
    wk_conn_open(l, fd, sa);
    if (++l->accepted >= ACCEPTS_AT_ONCE && wk_http_next_round(l->retry)) {
        l->accepted = 0;
        evconnlistener_disable(listener);
    }
}

/* The process ran out of descriptors: close waiting connections to make room.  If there are none,
 * pause: the listening socket stays readable and the loop would spin. */
static void http_on_accept_error(struct evconnlistener *listener, void *arg)
{
    struct wk_http_listener *l = arg;

    if (wk_conn_spare(l->thread))
        return;
    evconnlistener_disable(listener);
    event_add(l->retry, &accept_retry);
}

static void http_on_second(evutil_socket_t fd, short what, void *arg)
{
    (void)fd;
    (void)what;
    wk_conn_sweep(arg);
    wk_client_tunnel_sweep(arg);
}

static int http_open_listener(struct wk_http_thread *t, enum wk_http_side side, const char *address,
                              wkim_error *err)
{
    static const char *const keys[WK_HTTP_SIDES] = {[WK_SIDE_API] = "httpAddr",
                                                    [WK_SIDE_MANAGER] = "manager.addr",
                                                    [WK_SIDE_DEMO] = "demo.addr",
                                                    [WK_SIDE_CLIENT] = "clientApi.addr"};
    const struct wk_http_options *o = &t->http->opt;
    struct wk_http_listener *l = &t->listeners[side];

    if (!*address)
        return WKIM_OK;
    l->thread = t;
    l->side = side;
    l->body_max = side == WK_SIDE_API      ? o->body_max
                  : side == WK_SIDE_CLIENT ? wk_quotas[WK_CLASS_USER].body_bytes
                                           : 65536;
    l->retry = evtimer_new(t->base, http_on_accept_retry, l);
    if (!l->retry)
        return http_fail(err, WKIM_ENOMEM, address);
    int shared = o->threads > 1 && (side == WK_SIDE_API || side == WK_SIDE_CLIENT);
    int fd = wk_listen_open(keys[side], address,
                            !shared                     ? WK_LISTEN_ALONE
                            : t == &t->http->threads[0] ? WK_LISTEN_FIRST
                                                        : WK_LISTEN_NEXT,
                            err);

    if (fd < 0)
        return err->code;
    l->socket = evconnlistener_new(t->base, http_on_accept, l,
                                   LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, fd);
    if (!l->socket) {
        close(fd);
        return http_fail(err, WKIM_ENOMEM, address);
    }
    evconnlistener_set_error_cb(l->socket, http_on_accept_error);
    return WKIM_OK;
}

/* Only its own thread uses the base, so it needs no lock.  It has no change list, which would
 * remove a closed descriptor from the epoll set late, when another thread may have reused its
 * number. */
static struct event_base *http_new_base(void)
{
    struct event_config *cfg = event_config_new();
    struct event_base *base = NULL;

    if (!cfg)
        return NULL;
    if (event_config_set_flag(cfg, EVENT_BASE_FLAG_NOLOCK) == 0)
        base = event_base_new_with_config(cfg);
    event_config_free(cfg);
    return base;
}

static int http_readings_init(struct wk_http_thread *t, wkim_error *err)
{
    struct wk_readings *all = &t->readings;
    const int rc = wkim_queue_new(&all->queue);

    wk_list_init(&all->waiting);
    if (rc != WKIM_OK)
        return http_fail(err, rc, "queue");
    wk_queue_share_memory(all->queue, &t->http->node->read_memory);
    all->event = evtimer_new(t->base, http_on_readings, t);
    all->queue_event =
        event_new(t->base, wkim_queue_fd(all->queue), EV_READ | EV_PERSIST, http_on_answers, t);
    if (!all->event || !all->queue_event || event_add(all->queue_event, NULL) != 0)
        return http_fail(err, WKIM_ENOMEM, "events");
    return WKIM_OK;
}

static int http_thread_init(struct wk_http_thread *t, struct wk_http *h, int first, wkim_error *err)
{
    t->http = h;
    TAILQ_INIT(&t->conns);
    wk_list_init(&t->unfetched);
    wk_fair_init(&t->turns[0], 0);
    wk_fair_init(&t->turns[1], 0);
    STAILQ_INIT(&t->pages);
    wk_pool_init(&t->waiting[0]);
    wk_pool_init(&t->waiting[1]);
    t->conns_max = (size_t)(h->opt.conns_max / h->opt.threads) + 1;
    t->waiting_max[0] = (size_t)(h->opt.bodies_max / 4 / h->opt.threads);
    t->waiting_max[1] = 3 * t->waiting_max[0];
    t->base = http_new_base();
    t->stop_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    t->done.fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    pthread_mutex_init(&t->done.lock, NULL);
    STAILQ_INIT(&t->done.list);
    if (!t->base || t->stop_fd < 0 || t->done.fd < 0)
        return http_fail(err, WKIM_ENOMEM, "event base");
    int rc = wkim_queue_new(&t->queue);

    if (rc != WKIM_OK)
        return http_fail(err, rc, "queue");
    t->queue_event =
        event_new(t->base, wkim_queue_fd(t->queue), EV_READ | EV_PERSIST, http_on_answers, t);
    t->stop_event = event_new(t->base, t->stop_fd, EV_READ, http_on_stop, t);
    t->round_event = event_new(t->base, -1, 0, http_on_round_end, t);
    t->page_event = evtimer_new(t->base, http_on_page, t);
    t->turn_event = evtimer_new(t->base, http_on_turn, t);
    t->second = event_new(t->base, -1, EV_PERSIST, http_on_second, t);
    t->done_event = event_new(t->base, t->done.fd, EV_READ | EV_PERSIST, http_on_work_done, t);
    if (!t->queue_event || !t->stop_event || !t->round_event || !t->second || !t->done_event ||
        !t->page_event || !t->turn_event || event_add(t->done_event, NULL) != 0 ||
        event_add(t->queue_event, NULL) != 0 || event_add(t->stop_event, NULL) != 0 ||
        event_add(t->second, &second) != 0)
        return http_fail(err, WKIM_ENOMEM, "events");
    rc = http_readings_init(t, err);
    if (rc == WKIM_OK)
        rc = http_open_listener(t, WK_SIDE_API, h->opt.api_addr, err);
    if (rc == WKIM_OK)
        rc = http_open_listener(t, WK_SIDE_CLIENT,
                                wkim_config_get(h->client_api->config, "clientApi.addr"), err);
    if (rc == WKIM_OK && first)
        rc = http_open_listener(t, WK_SIDE_MANAGER, h->opt.manager_addr, err);
    if (rc == WKIM_OK && first)
        rc = http_open_listener(t, WK_SIDE_DEMO, h->opt.demo_addr, err);
    if (rc == WKIM_OK && first && !(h->history = wk_history_new(h)))
        rc = http_fail(err, WKIM_ENOMEM, "charts");
    return rc;
}

/* The thread does not run (any more). */
static void http_thread_fini(struct wk_http_thread *t)
{
    if (!t->http)
        return; /* it has not been begun */
    if (t->queue_event)
        event_free(t->queue_event);
    if (t->readings.queue_event)
        event_free(t->readings.queue_event);
    wkim_queue_free(t->queue);
    wkim_queue_free(t->readings.queue);
    wk_work_drop(&t->done.list);
    wk_conn_free_all(t);
    wk_client_tunnel_free_all(t);
    while (t->reqs)
        wk_req_drop(t->reqs);
    wk_req_free_spare(t);
    for (size_t i = 0; i < WK_HTTP_SIDES; i++) {
        if (t->listeners[i].socket)
            evconnlistener_free(t->listeners[i].socket);
        if (t->listeners[i].retry)
            event_free(t->listeners[i].retry);
    }
    if (t->stop_event)
        event_free(t->stop_event);
    if (t->round_event)
        event_free(t->round_event);
    if (t->readings.event)
        event_free(t->readings.event);
    if (t->page_event)
        event_free(t->page_event);
    if (t->turn_event)
        event_free(t->turn_event);
    if (t->second)
        event_free(t->second);
    if (t->done_event)
        event_free(t->done_event);
    if (t->done.fd >= 0)
        close(t->done.fd);
    pthread_mutex_destroy(&t->done.lock);
    wk_jsonbuf_fini(&t->head);
    if (t->base)
        event_base_free(t->base);
    if (t->stop_fd >= 0)
        close(t->stop_fd);
}

static void *http_thread_main(void *arg)
{
    struct wk_http_thread *t = arg;

    (void)pthread_setname_np(pthread_self(), "wk-http");
    event_base_dispatch(t->base);
    /* The loop may have ended in the middle of a round. */
    if (t->holding)
        wk_http_thread_release(t);
    return NULL;
}

static char *http_tokens(const struct wk_http *h, const wkim_config *cfg)
{
    char *root = wk_folder_absolute(wkim_config_get(h->node->cfg, "rootDir"));
    char *tokens = root ? wk_auth_tokens(cfg, h->host.generated_token, root) : NULL;

    wk_free(root);
    return tokens;
}

int wk_http_start(struct wk_http **out, wkim_node *node, const wkim_config *cfg,
                  const struct wk_http_host *host, wkim_error *err)
{
    struct wk_http *h = wk_calloc(1, sizeof(*h));
    struct wk_accounts *accounts = NULL;
    struct timespec now;
    int rc;

    if (!h)
        return http_fail(err, WKIM_ENOMEM, "server");
    for (size_t i = 0; i < WK_HTTP_THREADS_MAX; i++)
        h->threads[i].stop_fd = h->threads[i].done.fd = -1;
    h->node = node;
    h->host = *host;
    pthread_mutex_init(&h->cpu.lock, NULL);
    pthread_mutex_init(&h->top_lock, NULL);
    pthread_mutex_init(&h->transfers_lock, NULL);
    wk_attempts_init(&h->attempts);
    clock_gettime(CLOCK_REALTIME, &now);
    h->start_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    h->counts = wk_calloc(wk_routes_count + 2, sizeof(*h->counts));
    rc = h->counts ? wk_http_options_read(&h->opt, cfg, err)
                   : http_fail(err, WKIM_ENOMEM, "counters");
    if (rc == WKIM_OK && !(h->opt.token = http_tokens(h, cfg)))
        rc = http_fail(err, WKIM_ENOMEM, "token");
    atomic_store(&node->read_memory.max, (size_t)h->opt.reads_max);
    if (rc == WKIM_OK && (rc = wk_random_bytes(&h->owner_seed, sizeof(h->owner_seed))) != WKIM_OK)
        rc = http_fail(err, rc, "random numbers");
    if (rc == WKIM_OK && (rc = wk_accounts_new(&accounts, cfg)) != WKIM_OK)
        *err = *wkim_last_error();
    wk_accounts_share(accounts, host->keyring);
    atomic_store(&h->accounts, accounts);
    h->handle = wk_validate_and_handle;
    if (rc == WKIM_OK && (rc = wk_client_api_new(&h->client_api, cfg)) != WKIM_OK)
        rc = http_fail(err, rc, "client API");
    if (rc == WKIM_OK && wk_workers_start(&h->workers) != WKIM_OK)
        rc = http_fail(err, WKIM_ENOMEM, "workers");
    for (int i = 0; rc == WKIM_OK && i < h->opt.threads; i++)
        rc = http_thread_init(&h->threads[i], h, i == 0, err);
    if (rc == WKIM_OK && (rc = wk_operator_start(h, cfg)) != WKIM_OK)
        rc = http_fail(err, rc, "operator routes");
    if (rc == WKIM_OK)
        rc = wk_probe_start(h, cfg, err);
    for (int i = 0; rc == WKIM_OK && i < h->opt.threads; i++) {
        struct wk_http_thread *t = &h->threads[i];

        if (wk_thread_start(&t->id, http_thread_main, t) != 0)
            rc = http_fail(err, WKIM_ENOMEM, "thread");
        else
            t->running = 1;
    }
    if (rc != WKIM_OK) {
        wk_http_stop(h);
        return rc;
    }
    wkim_node_set_report(node, wk_status_report, h);
    wk_client_tunnel_open(h, cfg);
    *out = h;
    return WKIM_OK;
}

/* Old values are kept until the end, because requests on other threads may still read them. */
struct wk_http_retired {
    struct wk_http_retired *next;
    char *token;
    struct wk_accounts *accounts;
};

static void http_free_retired(struct wk_http *h)
{
    while (h->retired) {
        struct wk_http_retired *r = h->retired;

        h->retired = r->next;
        wk_free(r->token);
        wk_accounts_free(r->accounts);
        wk_free(r);
    }
}

int wk_http_reload(struct wk_http *h, const wkim_config *cfg)
{
    struct wk_http_retired *old = wk_calloc(1, sizeof(*old));
    struct wk_accounts *accounts = NULL;
    const int rc = old ? wk_accounts_new(&accounts, cfg) : WKIM_ENOMEM;

    if (rc != WKIM_OK) {
        wk_free(old);
        return rc;
    }
    wk_accounts_share(accounts, h->host.keyring);
    old->accounts = atomic_exchange(&h->accounts, accounts);
    old->next = h->retired;
    h->retired = old;
    return WKIM_OK;
}

int wk_http_reload_token(struct wk_http *h, const wkim_config *cfg)
{
    struct wk_http_retired *old = wk_calloc(1, sizeof(*old));
    char *token = old ? http_tokens(h, cfg) : NULL;

    if (!token) {
        wk_free(old);
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    }
    old->token = atomic_exchange(&h->opt.token, token);
    old->next = h->retired;
    h->retired = old;
    return WKIM_OK;
}

void wk_http_stop(struct wk_http *h)
{
    const uint64_t one = 1;

    if (!h)
        return;
    for (size_t i = 0; i < WK_HTTP_THREADS_MAX; i++) {
        /* A full eventfd counter is readable too, so a failed write wakes the thread as well. */
        if (h->threads[i].running && write(h->threads[i].stop_fd, &one, sizeof(one)) < 0)
            continue;
    }
    for (size_t i = 0; i < WK_HTTP_THREADS_MAX; i++) {
        if (h->threads[i].running)
            pthread_join(h->threads[i].id, NULL);
    }
    wkim_node_set_report(h->node, NULL, NULL);
    wk_client_tunnel_close(h);
    wk_probe_stop(h->probe);
    wk_operator_stop(h);
    /* The workers use memory of requests, so they end first. */
    wk_workers_stop(&h->workers);
    wk_history_free(h->history); /* before the base of its timer */
    wk_operator_free(h);
    wk_robot_stop(h->robot);
    for (size_t i = 0; i < WK_HTTP_THREADS_MAX; i++)
        http_thread_fini(&h->threads[i]);
    wk_client_api_free(h->client_api);
    wk_attempts_fini(&h->attempts);
    wk_accounts_free(h->accounts);
    http_free_retired(h);
    wk_http_options_fini(&h->opt);
    pthread_mutex_destroy(&h->top_lock);
    pthread_mutex_destroy(&h->transfers_lock);
    wk_free(h->counts);
    pthread_mutex_destroy(&h->cpu.lock);
    wk_free(h);
}
