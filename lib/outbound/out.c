#include "outbound/out.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/thread.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>
#include <wkim/push.h>

#include "node/hook.h"
#include "node/node.h"
#include "node/removal/retention.h"
#include "node/node.h"
#include "outbound/dead_body.h"
#include "outbound/gate.h"
#include "outbound/grpc.h"
#include "outbound/handover.h"
#include "outbound/http.h"

#define TARGETS (WKIM_HOOK_PUSH + 1)
#define TURN_DEAD_MAX 64
#define SAY_AGAIN_S 10 /* the same failure is logged once in this time */

struct wk_out {
    wkim_queue *queue;
    const struct wk_log *log;
    struct wk_out_http *http; /* NULL: nothing goes by HTTP */
    struct wk_out_http *push; /* with connections of its own; NULL: push.httpAddr is not set */
    struct wk_out_grpc *grpc; /* NULL: webhook.grpcAddr is not set */
    struct wk_out_gate gates[TARGETS];
    uint64_t timeout_ms;
    struct wk_dead *dead;
    struct wk_letter_handover handover; /* its wake_fd and stop are those of letters_thread */
    pthread_mutex_t writing;     /* so that a failed sync is reported to who added the letters */
    pthread_t thread, letters_thread;
    int running, letters_running;
    int wake_fd;
    _Atomic int stop;
    _Atomic int replaying; /* a dead letter is being sent */
    int failures;          /* replays in a row; of the thread that has the replay */
    pthread_mutex_t lock;  /* over what follows */
    struct wk_out_view view;
    time_t said_s; /* when view.last_error was told */
    unsigned long unsaid;
};

/* ---- one request ----------------------------------------------------------------------------- */

/* A request of the node. */
struct sent {
    struct wk_out_job job;
    struct wk_out *out;
    wkim_reply *reply;
    struct wk_out_gate *gate; /* NULL unless it has low priority */
    uint64_t queued_ms;       /* at the gate */
};

/* The log says why requests fail, but not for each try. */
static void out_tell_failure(struct wk_out *o, const wkim_hook_request *r, const char *why)
{
    struct wk_out_view *v = &o->view;
    time_t now = time(NULL);
    unsigned long before = 0;
    int tell;

    (void)pthread_mutex_lock(&o->lock);
    tell = now - o->said_s >= SAY_AGAIN_S ||
           strncmp(v->last_error, why, sizeof(v->last_error) - 1) != 0;
    if (tell) {
        before = o->unsaid;
        o->unsaid = 0;
        o->said_s = now;
        (void)snprintf(v->last_error, sizeof(v->last_error), "%s", why);
    } else {
        o->unsaid++;
    }
    v->last_error_s = (uint64_t)now;
    (void)pthread_mutex_unlock(&o->lock);
    wk_service_logf(o->log, tell ? WKIM_LOG_WARN : WKIM_LOG_DEBUG, "webhook_refused",
                    "event=%.*s attempt=%u untold=%lu reason=\"%s\"", (int)r->event.n,
                    (const char *)r->event.p, r->attempt, before, why);
}

static void out_sent_done(struct wk_out_job *job, int ok, const char *why)
{
    struct sent *s = (struct sent *)job;

    if (s->gate && wk_out_gate_leave(s->gate))
        (void)eventfd_write(s->out->wake_fd, 1);
    if (!ok)
        out_tell_failure(s->out, &job->request, why);
    if (!ok)
        wkim_hook_answer_body(s->reply, job->status, (wkim_slice){ NULL, 0 });
    else
        wkim_hook_answer(s->reply, ok);
    wk_free(s);
}

static void out_dispatch(struct wk_out *o, struct wk_out_job *job)
{
    struct wk_out_http *http = job->request.target == WKIM_HOOK_PUSH ? o->push : o->http;

    if (o->grpc && job->request.target == WKIM_HOOK_MAIN)
        wk_out_grpc_send(o->grpc, job);
    else if (http)
        wk_out_http_send(http, job);
    else
        job->done(job, 0, "no address is configured for it");
}

/* The request keeps its place meanwhile: the tag names the gate. */
static void out_refresh(struct sent *s)
{
    wk_node_hook_requeue(s->reply, 1 + (uint64_t)s->job.request.target);
    wk_free(s);
}

static void out_pump_gates(struct wk_out *o)
{
    struct wk_out_job *job;

    for (int target = 0; target < TARGETS; target++) {
        while ((job = wk_out_gate_next(&o->gates[target]))) {
            const uint64_t waited_ms = wk_now_ms() - ((struct sent *)job)->queued_ms;

            if (atomic_load(&o->stop))
                job->done(job, 0, "the server stops");
            else if (waited_ms > o->timeout_ms)
                job->done(job, 0, "timed out behind other requests of visitors");
            else if (waited_ms)
                out_refresh((struct sent *)job);
            else
                out_dispatch(o, job);
        }
    }
}

/* ---- dead letters ---------------------------------------------------------------------------- */

/* A dead letter that is tried again. */
struct replay {
    struct wk_out_job job;
    struct wk_out *out;
    struct wk_dead_item letter;
    char *body;
};

static void out_wake(struct wk_out *o)
{
    (void)eventfd_write(o->handover.wake_fd, 1);
}

static void out_note_replay(struct wk_out *o, uint64_t id, int ok, const char *why)
{
    struct wk_out_view *v = &o->view;

    (void)pthread_mutex_lock(&o->lock);
    v->replay_id = id;
    v->replay_s = (uint64_t)time(NULL);
    v->replay_ok = ok;
    (void)snprintf(v->replay_error, sizeof(v->replay_error), "%s", ok ? "" : why);
    *(ok ? &v->replays_ok : &v->replays_failed) += 1;
    (void)pthread_mutex_unlock(&o->lock);
}

static void out_replay_done(struct wk_out_job *job, int ok, const char *why)
{
    struct replay *r = (struct replay *)job;
    struct wk_out *o = r->out;
    uint64_t id = r->letter.id;

    if (ok && wk_dead_remove(o->dead, id) == WKIM_EIO) {
        ok = 0;
        why = "it has arrived, but stays: webhook-dead cannot be written";
    }
    if (!ok)
        (void)wk_dead_mark(o->dead, id, false);
    out_note_replay(o, id, ok, why);
    wk_service_logf(o->log, ok ? WKIM_LOG_INFO : WKIM_LOG_WARN, "webhook_replayed",
                    "id=%llu event=%s delivery=%s ok=%d reason=\"%s\"", (unsigned long long)id,
                    r->letter.event, r->letter.delivery, ok, ok ? "" : why);
    o->failures = ok ? 0 : o->failures + 1;
    if (o->failures >= WK_OUT_REPLAY_FAILURES) {
        o->failures = 0;
        (void)wk_dead_mark_all(o->dead, "", false);
    }
    wk_free(r->body);
    wk_free(r);
    atomic_store(&o->replaying, 0);
    out_wake(o);
}

static wkim_slice out_slice(const char *text, size_t n)
{
    return (wkim_slice){ (const uint8_t *)text, n };
}

static struct wk_out_job *out_load(struct wk_out *o, uint64_t id)
{
    static const char type[] = "application/json";
    struct replay *r = wk_calloc(1, sizeof(*r));
    int rc = r ? wk_dead_get_current(o->dead, o->handover.node, id, &r->letter, &r->body)
               : WKIM_ENOMEM;

    if (rc != WKIM_OK) {
        out_note_replay(o, id, 0, wkim_strerror(rc));
        (void)wk_dead_mark(o->dead, id, false);
        wk_free(r);
        return NULL;
    }
    const struct wk_dead_item *letter = &r->letter;
    r->job.request =
        (wkim_hook_request){ .size = sizeof(r->job.request),
                             .event = out_slice(letter->event, strlen(letter->event)),
                             .body = out_slice(r->body, letter->bytes),
                             .content_type = out_slice(type, sizeof(type) - 1),
                             .delivery = out_slice(letter->delivery, strlen(letter->delivery)),
                             .target = letter->target,
                             .attempt = letter->attempts + 1,
                             .items = letter->items };
    r->job.done = out_replay_done;
    r->out = o;
    return &r->job;
}

/* Letters are sent one at a time: they arrive in order, and only one body is in memory. */
static void out_replay_next(struct wk_out *o)
{
    struct wk_out_job *job;
    uint64_t id;

    if (atomic_load(&o->replaying))
        return;
    id = wk_dead_next_marked(o->dead);
    if (!id)
        return;
    atomic_store(&o->replaying, 1);
    job = out_load(o, id);
    if (job) {
        if (job->request.items)
            out_dispatch(o, job);
        else /* all its messages were withdrawn */
            out_replay_done(job, 1, "");
        return;
    }
    atomic_store(&o->replaying, 0);
    out_wake(o);
}

/* Letters carry the system's time, but a jump of it must not drop them. */
static void out_expire_letters(struct wk_out *o)
{
    const uint64_t system_s = (uint64_t)time(NULL);
    const uint64_t trusted_s = wk_clock_age_ms(o->handover.node->clock) / 1000;
    const uint64_t age_s = wk_retention_forget_ms(o->handover.node) / 1000;

    if (age_s)
        wk_dead_expire(o->dead, system_s < trusted_s ? system_s : trusted_s, age_s);
}

/* Waits for other nodes, which must not delay live requests. */
static void *out_run_letters(void *user)
{
    struct wk_out *o = user;
    struct pollfd wait = { .fd = o->handover.wake_fd, .events = POLLIN };
    eventfd_t n;

    (void)pthread_setname_np(pthread_self(), "wk-letters");
    wk_handover_open(&o->handover);
    while (!o->handover.stop) {
        out_expire_letters(o);
        wk_handover_run(&o->handover);
        out_replay_next(o);
        if (poll(&wait, 1, 1000) > 0)
            (void)eventfd_read(wait.fd, &n);
    }
    wk_handover_close(&o->handover);
    return NULL;
}

struct wk_dead *wk_out_dead(struct wk_out *o)
{
    return o->dead;
}

void wk_out_replay(struct wk_out *o)
{
    out_wake(o);
}

void wk_out_view_get(struct wk_out *o, struct wk_out_view *out)
{
    (void)pthread_mutex_lock(&o->lock);
    *out = o->view;
    (void)pthread_mutex_unlock(&o->lock);
}

/* ---- from the node --------------------------------------------------------------------------- */

/* All given-up requests of one turn are synced to disk before any of them is answered. */
struct turn {
    wkim_reply *dead[TURN_DEAD_MAX];
    size_t n_dead;
};

static void out_end_turn(struct wk_out *o, struct turn *t)
{
    const bool kept = t->n_dead && wk_dead_sync(o->dead) == WKIM_OK;

    for (size_t i = 0; i < t->n_dead; i++)
        wkim_hook_answer(t->dead[i], kept);
    t->n_dead = 0;
}

static void out_take(struct wk_out *o, struct turn *t, wkim_reply *reply)
{
    const wkim_hook_request *r = wkim_reply_code(reply) == WKIM_OK ? wkim_reply_hook(reply) : NULL;
    const uint64_t tag = wkim_reply_tag(reply);
    struct wk_out_gate *passed = tag ? &o->gates[tag - 1] : NULL; /* out_refresh */
    struct sent *s;

    if (r && r->dead) {
        int rc = wk_dead_add(o->dead, r, (uint64_t)time(NULL));

        if (rc != WKIM_OK && rc != WKIM_ETOOBIG) { /* there may be room later */
            wkim_hook_answer(reply, 0);
            return;
        }
        t->dead[t->n_dead++] = reply;
        if (t->n_dead == TURN_DEAD_MAX)
            out_end_turn(o, t);
        return;
    }
    s = r ? wk_calloc(1, sizeof(*s)) : NULL;
    if (!s) {
        if (passed)
            (void)wk_out_gate_leave(passed);
        wkim_hook_answer(reply, 0);
        return;
    }
    s->job.request = *r;
    s->job.done = out_sent_done;
    s->out = o;
    s->reply = reply;
    s->gate = passed;
    if (!passed && wk_node_hook_low_priority(reply)) {
        s->gate = &o->gates[r->target];
        s->queued_ms = wk_now_ms();
        wk_out_gate_put(s->gate, &s->job);
    } else {
        out_dispatch(o, &s->job);
    }
}

static void *out_run(void *user)
{
    struct wk_out *o = user;
    struct pollfd wait[2] = { { .fd = wkim_queue_fd(o->queue), .events = POLLIN },
                              { .fd = o->wake_fd, .events = POLLIN } };
    struct turn turn = { .n_dead = 0 };
    wkim_reply *reply;
    uint64_t n;

    (void)pthread_setname_np(pthread_self(), "wk-hook-queue");
    while (!atomic_load(&o->stop)) {
        (void)pthread_mutex_lock(&o->writing);
        out_pump_gates(o);
        while (wkim_queue_next(o->queue, &reply, 0) == WKIM_OK) {
            out_take(o, &turn, reply);
            out_pump_gates(o);
        }
        out_end_turn(o, &turn);
        (void)pthread_mutex_unlock(&o->writing);
        if (poll(wait, 2, -1) > 0 && wait[1].revents && read(o->wake_fd, &n, sizeof(n)) < 0)
            continue;
    }
    return NULL;
}

/* ---- life ------------------------------------------------------------------------------------ */

static int out_fail(wkim_error *err, int code, const char *text)
{
    err->code = code;
    (void)snprintf(err->text, sizeof(err->text), "webhook: %s", text);
    return code;
}

static int out_open_dead(struct wk_out *o, const wkim_config *cfg, wkim_error *err)
{
    const char *data = wkim_config_get(cfg, "dataDir");
    size_t n = strlen(data) + sizeof("/webhook-dead");
    char *dir = wk_malloc(n);
    int rc;

    if (!dir)
        return out_fail(err, WKIM_ENOMEM, "out of memory");
    (void)snprintf(dir, n, "%s/webhook-dead", data);
    rc = wk_dead_open(&o->dead, dir, (uint64_t)wkim_config_int(cfg, "webhook.deadMaxBytes"), o->log,
                      err);
    wk_free(dir);
    return rc;
}

/* The address without password and query, which not everybody who sees the page may know. */
static void out_show_address(char *out, size_t cap, const char *address)
{
    const char *host = strstr(address, "://"), *at;

    host = host ? host + 3 : address;
    at = memrchr(host, '@', strcspn(host, "/?#"));
    at = at ? at + 1 : host;
    (void)snprintf(out, cap, "%.*s%.*s", (int)(host - address), address, (int)strcspn(at, "?"), at);
}

static int out_start_transports(struct wk_out *o, const wkim_config *cfg, struct wk_out_tls *tls,
                                struct im_secret *secret, wkim_error *err)
{
    int rc = wk_out_grpc_start(&o->grpc, cfg, o->log, tls, secret, err);

    out_show_address(o->view.http_addr, sizeof(o->view.http_addr),
                     wkim_config_get(cfg, "webhook.httpAddr"));
    out_show_address(o->view.grpc_addr, sizeof(o->view.grpc_addr),
                     wkim_config_get(cfg, "webhook.grpcAddr"));

    if (rc == WKIM_OK)
        rc = wk_out_http_start(&o->push, cfg, tls, secret, true, err);
    return rc == WKIM_OK ? wk_out_http_start(&o->http, cfg, tls, secret, false, err) : rc;
}

int wk_out_start(struct wk_out **out, wkim_node *node, const wkim_config *cfg,
                 const struct wk_log *log, struct wk_out_tls *tls, wkim_error *err)
{
    struct wk_out *o;
    const bool push = *wkim_config_get(cfg, "push.httpAddr");
    const bool events =
        *wkim_config_get(cfg, "webhook.httpAddr") || *wkim_config_get(cfg, "webhook.grpcAddr");
    int rc;

    if (!events && !push)
        return WKIM_OK;
    o = wk_calloc(1, sizeof(*o));
    if (!o)
        return out_fail(err, WKIM_ENOMEM, "out of memory");
    *out = o;
    o->log = log;
    o->timeout_ms = (uint64_t)wkim_config_int(cfg, "webhook.requestTimeout");
    (void)pthread_mutex_init(&o->lock, NULL);
    o->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    (void)pthread_mutex_init(&o->writing, NULL);
    o->handover =
        (struct wk_letter_handover){ .node = node,
                              .log = log,
                              .bytes_max = (uint64_t)wkim_config_int(cfg, "webhook.deadMaxBytes"),
                              .writing = &o->writing,
                              .wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC) };
    if (o->wake_fd < 0 || o->handover.wake_fd < 0 || wkim_queue_new(&o->queue) != WKIM_OK ||
        (events && wk_node_hook_serve(node, o->queue) != WKIM_OK) ||
        (push && wkim_node_push(node, o->queue) != WKIM_OK))
        return out_fail(err, WKIM_ENOMEM, "out of memory");
    rc = out_open_dead(o, cfg, err);
    if (rc == WKIM_OK)
        rc = out_start_transports(o, cfg, tls, &node->webhook_secret, err);
    if (rc != WKIM_OK)
        return rc;
    if (wk_thread_start(&o->thread, out_run, o) != 0)
        return out_fail(err, WKIM_EBUSY, "no thread");
    o->running = 1;
    return WKIM_OK;
}

int wk_out_letters_open(struct wk_out *o, wkim_error *err)
{
    if (!o)
        return WKIM_OK;
    o->handover.dead = o->dead;
    o->letters_running = wk_thread_start(&o->letters_thread, out_run_letters, o) == 0;
    return o->letters_running ? WKIM_OK : out_fail(err, WKIM_EBUSY, "no thread");
}

void wk_out_letters_close(struct wk_out *o)
{
    if (!o || !o->letters_running)
        return;
    o->handover.stop = true;
    out_wake(o);
    (void)pthread_join(o->letters_thread, NULL);
}

void wk_out_stop(struct wk_out *o)
{
    if (!o)
        return;
    atomic_store(&o->stop, 1);
    if (o->running) {
        (void)eventfd_write(o->wake_fd, 1);
        (void)pthread_join(o->thread, NULL);
    }
    wk_out_grpc_stop(o->grpc);
    wk_out_http_stop(o->http);
    wk_out_http_stop(o->push);
    out_pump_gates(o);
    wk_dead_close(o->dead);
    wkim_queue_free(o->queue);
    if (o->wake_fd >= 0)
        (void)close(o->wake_fd);
    if (o->handover.wake_fd >= 0)
        (void)close(o->handover.wake_fd);
    (void)pthread_mutex_destroy(&o->writing);
    (void)pthread_mutex_destroy(&o->lock);
    wk_free(o);
}
