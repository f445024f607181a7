#include "outbound/grpc.h"

#include "base/mem.h"
#include "base/thread.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "outbound/grpc_link.h"
#include "outbound/names.h"
#include "outbound/tls.h"
#include "base/clock.h"

#define LINKS_MIN 2 /* opened at the start, kept when idle */
#define LINKS_MAX 20
#define IDLE_MS 300000
/* The least time a call waits for a connection.  It is longer than WK_GRPC_CONNECT_MS, so that a
 * connection that cannot be opened is reported first. */
#define WAIT_MS (WK_GRPC_CONNECT_MS + 100)
#define AGAIN_MS 500  /* pause after a connection that could not be opened */

struct call {
    struct wk_grpc_call rpc;
    struct wk_out_grpc *out;
    struct wk_out_job *job;
    struct wk_grpc_link *link; /* NULL: it waits for one */
    struct call *next, **at;   /* while it waits */
    struct event *timer;
    int64_t taken_ms;
    uint8_t *frame;
    struct wk_out_signatures signatures;
    char delivery[64];
    bool again; /* the peer refused it once without processing it */
};

struct wk_out_grpc {
    struct wk_out_inbox inbox;
    const struct wk_log *log;
    struct wk_grpc_target target;
    struct im_secret *secret; /* the node's */
    int64_t call_ms;
    struct event_base *base;
    struct event *wake, *pump, *tick;
    int wake_fd;
    pthread_t thread;
    int running;
    _Atomic int stop;
    /* of the thread */
    struct wk_grpc_link *links[LINKS_MAX]; /* NULL: free place */
    struct call *waiting, **waiting_tail;
    int64_t connect_at_ms; /* not before */
};

static void grpc_pump_soon(struct wk_out_grpc *o)
{
    event_active(o->pump, EV_TIMEOUT, 0);
}

/* ---- calls ----------------------------------------------------------------------------------- */

static void grpc_arm(struct call *c, int64_t ms)
{
    struct timeval tv = { .tv_sec = ms / 1000, .tv_usec = (ms % 1000) * 1000 };

    (void)evtimer_add(c->timer, &tv);
}

static void grpc_wait_for_link(struct call *c, bool first)
{
    struct wk_out_grpc *o = c->out;

    c->link = NULL;
    c->at = first ? &o->waiting : o->waiting_tail;
    c->next = *c->at;
    *c->at = c;
    if (c->next)
        c->next->at = &c->next;
    else
        o->waiting_tail = &c->next;
    grpc_arm(c, WAIT_MS);
}

static void grpc_stop_waiting(struct call *c)
{
    if (!c->at)
        return;
    *c->at = c->next;
    if (c->next)
        c->next->at = c->at;
    else
        c->out->waiting_tail = c->at;
    c->at = NULL;
}

static void grpc_finish(struct call *c, int ok, const char *why)
{
    struct wk_out_job *job = c->job;

    grpc_stop_waiting(c);
    if (c->timer)
        event_free(c->timer);
    wk_free(c->frame);
    wk_free(c);
    job->done(job, ok, why);
}

static void grpc_on_done(void *user, struct wk_grpc_call *rpc, enum wk_grpc_result result,
                         const char *why)
{
    struct wk_out_grpc *o = user;
    struct call *c = (struct call *)((char *)rpc - offsetof(struct call, rpc));

    grpc_pump_soon(o);
    wk_free(c->frame);
    c->frame = NULL;
    if (result == WK_GRPC_UNPROCESSED && !c->again && !atomic_load(&o->stop)) {
        c->again = true;
        grpc_wait_for_link(c, true);
        return;
    }
    c->job->status = result == WK_GRPC_FAILED ? WK_OUT_STATUS_FAILED : 0;
    grpc_finish(c, result == WK_GRPC_OK, why);
}

/* A slow name server or a busy receiver may use up all of webhook.requestTimeout. */
static void grpc_wait_longer(struct call *c)
{
    const struct wk_out_grpc *o = c->out;
    const int64_t left_ms = c->taken_ms + o->call_ms - (int64_t)wk_now_ms();
    char why[WK_GRPC_REASON_MAX] = "no connection to the receiver has room";

    if (left_ms > 0) {
        grpc_arm(c, left_ms);
        return;
    }
    for (int i = 0; i < LINKS_MAX; i++)
        if (o->links[i] && wk_grpc_link_resolving(o->links[i]))
            (void)snprintf(why, sizeof(why), "the name of %s is not answered", o->target.authority);
    grpc_finish(c, 0, why);
}

static void grpc_on_deadline(evutil_socket_t fd, short what, void *user)
{
    struct call *c = user;
    char why[64];

    (void)fd;
    (void)what;
    if (!c->link) {
        grpc_wait_longer(c);
        return;
    }
    (void)snprintf(why, sizeof(why), "no answer within %lld ms", (long long)c->out->call_ms);
    wk_grpc_link_cancel(c->link, &c->rpc, why);
}

static void grpc_take(struct wk_out_grpc *o, struct wk_out_job *job)
{
    struct call *c = wk_calloc(1, sizeof(*c));
    const wkim_slice id = job->request.delivery;

    if (c)
        c->timer = evtimer_new(o->base, grpc_on_deadline, c);
    if (!c || !c->timer) {
        wk_free(c);
        job->done(job, 0, "out of memory");
        return;
    }
    c->out = o;
    c->job = job;
    c->taken_ms = (int64_t)wk_now_ms();
    c->rpc.tls = o->target.tls != NULL;
    c->rpc.timeout_ms = o->call_ms;
    if (wk_out_sign(&c->signatures, o->secret, job->request.body, false) != 0) {
        grpc_finish(c, 0, "it cannot be signed");
        return;
    }
    if (*c->signatures.current) {
        (void)snprintf(c->delivery, sizeof(c->delivery), "%.*s", (int)id.n, (const char *)id.p);
        c->rpc.delivery = c->delivery;
        c->rpc.signature = c->signatures.current;
        c->rpc.next_signature = *c->signatures.next ? c->signatures.next : NULL;
    }
    grpc_wait_for_link(c, false);
}

static void grpc_start_call(struct call *c, struct wk_grpc_link *l)
{
    const wkim_hook_request *r = &c->job->request;
    char event[64];

    (void)snprintf(event, sizeof(event), "%.*s", (int)r->event.n, (const char *)r->event.p);
    c->frame = wk_grpc_request(event, r->body, &c->rpc.request_n);
    c->rpc.request = c->frame;
    if (!c->frame) {
        grpc_finish(c, 0, "out of memory");
        return;
    }
    grpc_stop_waiting(c);
    c->link = l;
    grpc_arm(c, c->out->call_ms);
    if (wk_grpc_link_start(l, &c->rpc) != 0)
        grpc_finish(c, 0, "out of memory");
}

/* ---- connections ----------------------------------------------------------------------------- */

static void grpc_on_ready(void *user, struct wk_grpc_link *l)
{
    (void)l;
    grpc_pump_soon(user);
}

static bool grpc_any_live(const struct wk_out_grpc *o)
{
    for (int i = 0; i < LINKS_MAX; i++) {
        if (o->links[i] && wk_grpc_link_live(o->links[i]))
            return true;
    }
    return false;
}

/* There is no other connection, so waiting calls would only wait for the same failure. */
static void grpc_on_closed(void *user, struct wk_grpc_link *l, const char *why)
{
    struct wk_out_grpc *o = user;

    (void)l;
    wk_service_logf(o->log, WKIM_LOG_DEBUG, "webhook_connection_closed", "addr=%s reason=\"%s\"",
                    o->target.authority, why);
    o->connect_at_ms = (int64_t)wk_now_ms() + AGAIN_MS;
    while (o->waiting && !grpc_any_live(o))
        grpc_finish(o->waiting, 0, why);
    grpc_pump_soon(o);
}

static const struct wk_grpc_link_ops ops = { grpc_on_done, grpc_on_ready, grpc_on_closed };

static void grpc_open_link(struct wk_out_grpc *o)
{
    for (int i = 0; i < LINKS_MAX; i++) {
        if (o->links[i])
            continue;
        if (wk_grpc_link_new(&o->links[i], o->base, &o->target, &ops, o) != WKIM_OK)
            grpc_on_closed(o, NULL, "out of memory");
        return;
    }
}

static void grpc_free_closed(struct wk_out_grpc *o)
{
    const uint64_t retired_ms =
        o->waiting ? wk_names_retired_ms(o->target.names, o->target.authority) : 0;

    for (int i = 0; i < LINKS_MAX; i++) {
        struct wk_grpc_link *l = o->links[i];

        if (l && (wk_grpc_link_closed(l) || wk_grpc_link_retire(l, retired_ms))) {
            wk_grpc_link_free(l);
            o->links[i] = NULL;
        }
    }
}

/* The one with the fewest calls among those that have room. */
static struct wk_grpc_link *grpc_choose(struct wk_out_grpc *o)
{
    struct wk_grpc_link *best = NULL;

    for (int i = 0; i < LINKS_MAX; i++) {
        struct wk_grpc_link *l = o->links[i];

        if (l && wk_grpc_link_room(l) &&
            (!best || wk_grpc_link_calls(l) < wk_grpc_link_calls(best)))
            best = l;
    }
    return best;
}

/* Opens one more connection when all are busy, but only one at a time. */
static void grpc_grow(struct wk_out_grpc *o)
{
    bool live = false;

    for (int i = 0; i < LINKS_MAX; i++) {
        const struct wk_grpc_link *l = o->links[i];

        if (l && !wk_grpc_link_closed(l) && !wk_grpc_link_live(l) && !wk_grpc_link_calls(l))
            return; /* it is being opened */
        if (l && wk_grpc_link_live(l) && !wk_grpc_link_calls(l))
            return; /* it is free */
        live = live || (l && wk_grpc_link_live(l));
    }
    if (!live && !o->waiting)
        return;
    if (!live || (int64_t)wk_now_ms() >= o->connect_at_ms)
        grpc_open_link(o);
}

static void grpc_on_pump(evutil_socket_t fd, short what, void *user)
{
    struct wk_out_grpc *o = user;
    struct wk_grpc_link *l;

    (void)fd;
    (void)what;
    grpc_free_closed(o);
    while (o->waiting && (l = grpc_choose(o)))
        grpc_start_call(o->waiting, l);
    grpc_grow(o);
}

static void grpc_on_tick(evutil_socket_t fd, short what, void *user)
{
    struct wk_out_grpc *o = user;
    int live = 0;

    (void)fd;
    (void)what;
    for (int i = 0; i < LINKS_MAX; i++)
        live += o->links[i] && wk_grpc_link_live(o->links[i]);
    for (int i = 0; i < LINKS_MAX && live > LINKS_MIN; i++) {
        if (o->links[i] && wk_grpc_link_idle(o->links[i], IDLE_MS)) {
            wk_grpc_link_free(o->links[i]);
            o->links[i] = NULL;
            live--;
        }
    }
}

/* ---- the thread ------------------------------------------------------------------------------ */

static void grpc_on_wake(evutil_socket_t fd, short what, void *user)
{
    struct wk_out_grpc *o = user;
    struct wk_out_job *job, *next;
    uint64_t n;

    (void)what;
    if (read(fd, &n, sizeof(n)) < 0)
        return;
    if (atomic_load(&o->stop)) {
        (void)event_base_loopbreak(o->base);
        return;
    }
    for (job = wk_out_inbox_take(&o->inbox); job; job = next) {
        next = job->next;
        grpc_take(o, job);
    }
    grpc_on_pump(-1, 0, o);
}

static void *grpc_run(void *user)
{
    struct wk_out_grpc *o = user;

    (void)pthread_setname_np(pthread_self(), "wk-grpc");
    for (int i = 0; i < LINKS_MIN; i++)
        grpc_open_link(o);
    (void)event_base_dispatch(o->base);
    for (int i = 0; i < LINKS_MAX; i++)
        wk_grpc_link_free(o->links[i]);
    while (o->waiting)
        grpc_finish(o->waiting, 0, "the server stops");
    return NULL;
}

static void grpc_wake(struct wk_out_grpc *o)
{
    const uint64_t one = 1;
    ssize_t n = write(o->wake_fd, &one, sizeof(one));

    (void)n; /* an eventfd that takes no more is readable, too */
}

void wk_out_grpc_send(struct wk_out_grpc *o, struct wk_out_job *job)
{
    if (wk_out_inbox_put(&o->inbox, job))
        grpc_wake(o);
}

/* ---- life ------------------------------------------------------------------------------------ */

static int grpc_fail(wkim_error *err, int code, const char *text)
{
    err->code = code;
    (void)snprintf(err->text, sizeof(err->text), "webhook.grpcAddr: %s", text);
    return code;
}

/* Splits host:port or [address]:port, whose form the configuration has checked.  An empty host
 * means this machine. */
static void grpc_split_address(struct wk_grpc_target *t, const char *addr)
{
    const char *colon = strrchr(addr, ':');
    size_t n = (size_t)(colon - addr);
    bool brackets = n >= 2 && addr[0] == '[';

    (void)snprintf(t->host, sizeof(t->host), "%.*s", (int)(brackets ? n - 2 : n),
                   brackets ? addr + 1 : addr);
    if (!*t->host)
        (void)snprintf(t->host, sizeof(t->host), "127.0.0.1");
    (void)snprintf(t->authority, sizeof(t->authority), "%s%s", n ? "" : t->host, addr);
}

static int grpc_make_events(struct wk_out_grpc *o)
{
    static const struct timeval tick = { 30, 0 };

    o->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    o->base = event_base_new();
    if (o->wake_fd < 0 || !o->base)
        return -1;
    o->wake = event_new(o->base, o->wake_fd, EV_READ | EV_PERSIST, grpc_on_wake, o);
    o->pump = event_new(o->base, -1, 0, grpc_on_pump, o);
    o->tick = event_new(o->base, -1, EV_PERSIST, grpc_on_tick, o);
    if (!o->wake || !o->pump || !o->tick)
        return -1;
    return event_add(o->wake, NULL) == 0 && event_add(o->tick, &tick) == 0 ? 0 : -1;
}

int wk_out_grpc_start(struct wk_out_grpc **out, const wkim_config *cfg, const struct wk_log *log,
                      struct wk_out_tls *tls, struct im_secret *secret, wkim_error *err)
{
    const char *addr = wkim_config_get(cfg, "webhook.grpcAddr");
    const char *name = wkim_config_get(cfg, "webhook.grpcTls.serverName");
    int64_t timeout_ms = wkim_config_int(cfg, "webhook.requestTimeout");
    struct wk_out_grpc *o;

    if (!*addr)
        return WKIM_OK;
    if (!strrchr(addr, ':'))
        return grpc_fail(err, WKIM_ECONFIG, "is not host:port");
    o = wk_calloc(1, sizeof(*o));
    if (!o)
        return grpc_fail(err, WKIM_ENOMEM, "out of memory");
    *out = o;
    wk_out_inbox_init(&o->inbox);
    o->log = log;
    o->waiting_tail = &o->waiting;
    o->call_ms = timeout_ms;
    o->secret = secret;
    grpc_split_address(&o->target, addr);
    if (grpc_make_events(o) != 0)
        return grpc_fail(err, WKIM_ENOMEM, "out of memory");
    if (*name)
        (void)snprintf(o->target.host, sizeof(o->target.host), "%s", name);
    o->target.names = wk_out_names(tls);
    o->target.tls = wk_grpc_tls_on(cfg) ? tls : NULL;
    if (wk_thread_start(&o->thread, grpc_run, o) != 0)
        return grpc_fail(err, WKIM_EBUSY, "no thread");
    o->running = 1;
    return WKIM_OK;
}

void wk_out_grpc_stop(struct wk_out_grpc *o)
{
    if (!o)
        return;
    atomic_store(&o->stop, 1);
    if (o->running) {
        grpc_wake(o);
        (void)pthread_join(o->thread, NULL);
    }
    wk_out_inbox_fini(&o->inbox);
    if (o->wake)
        event_free(o->wake);
    if (o->pump)
        event_free(o->pump);
    if (o->tick)
        event_free(o->tick);
    if (o->base)
        event_base_free(o->base);
    if (o->wake_fd >= 0)
        (void)close(o->wake_fd);
    wk_free(o);
}
