#include "listen/stream.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/cores.h"
#include "listen/accept_loop.h"
#include "listen/stream_conn.h"
#include "net/net.h"
#include "base/thread.h"

#define GOODBYE_MS 2000  /* closing handshakes at the stop */
#define STRANGERS_MAX 1024 /* per thread */
#define STRANGERS_SHARE 16 /* of the descriptors, for all threads */

static void stream_say_goodbye(struct wk_stream *list)
{
    struct wk_stream *c, *next;

    for (c = list->next; c != list; c = next) {
        next = c->next;
        wk_stream_goodbye(c);
    }
}

static void stream_on_wake(evutil_socket_t fd, short what, void *user)
{
    struct wk_stream_thread *t = user;
    struct wk_ready_link *l;
    uint64_t n;

    (void)what;
    if (read((int)fd, &n, sizeof(n)) < 0)
        return;
    while ((l = wk_ready_take(&t->ready)) != NULL)
        wk_stream_ready((struct wk_stream *)l);
    wk_stream_give_turns(t);
    if (atomic_load(&t->stopping) == 1)
        stream_say_goodbye(&t->conns);
    if (atomic_load(&t->stopping) == 2)
        (void)event_base_loopbreak(t->base);
}

static void *stream_run(void *arg)
{
    struct wk_stream_thread *t = arg;

    /* OpenSSL writes without MSG_NOSIGNAL, and the program may not ignore SIGPIPE.  So all that
     * writes runs here, where it is blocked, the end of the connections too. */
    (void)pthread_setname_np(pthread_self(), t->handshakes ? "wk-handshake" : "wk-stream");
    if (t->handshakes)
        wk_accept_step_back();
    (void)event_base_dispatch(t->base);
    while (t->conns.next != &t->conns)
        wk_stream_free(t->conns.next);
    return NULL;
}

static int stream_thread_start(struct wk_stream_thread *t, struct wk_streams *s)
{
    struct event_config *cfg = event_config_new();

    t->owner = s;
    t->conns.prev = t->conns.next = &t->conns;
    wk_pool_init(&t->strangers);
    t->accepted.prev = t->accepted.next = &t->accepted;
    for (int cls = 0; cls < WK_CLASSES; cls++)
        wk_fair_init(&t->turns[cls], 0);
    (void)pthread_mutex_init(&t->lock, NULL);
    wk_ready_init(&t->ready, wk_stream_wake, t);
    t->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    t->rest_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    t->buf = wk_malloc(WK_STREAM_BUF_BYTES);
    if (cfg) {
        (void)event_config_set_flag(cfg, EVENT_BASE_FLAG_NOLOCK); /* one thread owns it */
        t->base = event_base_new_with_config(cfg);
        event_config_free(cfg);
    }
    if (t->base && t->wake_fd >= 0 && t->rest_fd >= 0) {
        t->wake = event_new(t->base, t->wake_fd, EV_READ | EV_PERSIST, stream_on_wake, t);
        t->rest = event_new(t->base, t->rest_fd, EV_READ | EV_PERSIST, stream_on_wake, t);
    }
    if (!t->buf || !t->wake || !t->rest || event_add(t->wake, NULL) != 0 ||
        event_add(t->rest, NULL) != 0)
        return -1;
    if (s->compress && !t->handshakes && !(t->deflaters = wk_ws_deflate_pool_new()))
        return -1;
    t->running = wk_thread_create(&t->id, NULL, stream_run, t) == 0;
    return t->running ? 0 : -1;
}

static void stream_thread_fini(struct wk_stream_thread *t)
{
    struct wk_stream *c;

    if (!t->owner)
        return;
    if (t->running) {
        atomic_store(&t->stopping, 2);
        wk_stream_wake(t);
        (void)pthread_join(t->id, NULL);
    }
    while ((c = wk_stream_take_accepted(t)) != NULL)
        wk_stream_free_accepted(c);
    wk_ws_deflate_pool_free(t->deflaters);
    if (t->wake)
        event_free(t->wake);
    if (t->rest)
        event_free(t->rest);
    if (t->base)
        event_base_free(t->base);
    if (t->wake_fd >= 0)
        (void)close(t->wake_fd);
    if (t->rest_fd >= 0)
        (void)close(t->rest_fd);
    wk_ready_fini(&t->ready);
    (void)pthread_mutex_destroy(&t->lock);
    wk_free(t->buf);
}

static void stream_streams_free(struct wk_streams *s)
{
    for (size_t i = 2 * s->n_threads; i-- > 0;) /* handshakes first: they give to the others */
        stream_thread_fini(&s->threads[i]);
    wk_free(s->threads);
    wk_free(s);
}

int wk_streams_check(const wkim_config *cfg)
{
    if (wkim_config_int(cfg, "wsCompression") && !wk_ws_deflate_available())
        return wk_refuse(WKIM_ECONFIG, "wsCompression: this libwebsockets has no extensions");
    return WKIM_OK;
}

int wk_streams_start(struct wk_streams **out, wkim_node *node, const wkim_config *cfg,
                     const struct wk_trust *trust, wkim_error *err)
{
    if (wk_streams_check(cfg) != WKIM_OK) {
        *err = *wkim_last_error();
        return WKIM_ECONFIG;
    }
    const size_t set = (size_t)wkim_config_int(cfg, "limits.wsThreads");
    const size_t n = set ? set : wk_thread_counts(wk_host_limits()).streams;
    struct wk_streams *s = wk_calloc(1, sizeof(*s));
    const size_t share = (size_t)wk_net_client_files() / STRANGERS_SHARE / n + 1;

    if (s)
        s->threads = wk_calloc(2 * n, sizeof(*s->threads));
    for (size_t i = 0; s && s->threads && i < 2 * n; i++) {
        s->node = node;
        s->trust = trust;
        s->login_ms = (uint64_t)wkim_config_int(cfg, "limits.loginTimeout");
        s->compress = wkim_config_int(cfg, "wsCompression") != 0;
        s->strangers_max = share < STRANGERS_MAX ? (int)share : STRANGERS_MAX;
        s->n_threads = n;
        s->threads[i].handshakes = i >= n;
        if (stream_thread_start(&s->threads[i], s) == 0)
            continue;
        stream_streams_free(s);
        s = NULL;
    }
    if (!s || !s->threads) {
        wk_free(s);
        err->code = WKIM_ENOMEM;
        (void)snprintf(err->text, sizeof(err->text),
                       "limits.wsThreads: out of memory, descriptors or threads");
        return WKIM_ENOMEM;
    }
    *out = s;
    return WKIM_OK;
}

void wk_streams_take(struct wk_streams *s, int fd, SSL_CTX *tls, enum wkim_listener listener,
                     uint64_t accepted_ms)
{
    struct wk_stream *c = wk_calloc(1, sizeof(*c));

    if (!c || (tls && SSL_CTX_up_ref(tls) != 1)) {
        (void)close(fd);
        wk_free(c);
        return;
    }
    c->thread = s->threads;
    c->fd = fd;
    c->tls = tls;
    c->listener = (uint8_t)listener;
    c->ws = listener != WKIM_LISTENER_TLS;
    c->accepted_ms = accepted_ms;
    if (wk_stream_read_proxy(s->trust, c) != 0)
        wk_stream_free_accepted(c);
    else if (tls)
        wk_stream_enqueue(&s->threads[s->n_threads + s->next_handshake++ % s->n_threads], c);
    else
        wk_stream_enqueue_next(c);
}

void wk_streams_closing(struct wk_streams *s)
{
    if (s)
        atomic_store(&s->closing, 1);
}

void wk_streams_stop(struct wk_streams *s)
{
    int left = 1;

    if (!s)
        return;
    for (size_t i = 0; i < s->n_threads; i++) {
        atomic_store(&s->threads[i].stopping, 1);
        wk_stream_wake(&s->threads[i]);
    }
    for (int waited = 0; left && waited < GOODBYE_MS; waited += 10) {
        left = 0;
        for (size_t i = 0; i < s->n_threads; i++)
            left += atomic_load(&s->threads[i].n_conns);
        if (left)
            (void)usleep(10000);
    }
    stream_streams_free(s);
}
