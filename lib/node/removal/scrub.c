#include "node/removal/scrub.h"
#include "im/event/requests.h"
#include "node/jobs/runner.h"
#include "node/reply.h"
#include <stdio.h>

#define RELEASE_MS 3000 /* how long lagging replicas get before the log drops what they lack */
#define WAIT_MS 120000  /* for each condition */

/* Each of the first two is done for one slot after the other. */
enum scrub_phase { STREAMS, CATCH_UP, LOG, TABLES, DONE };

struct wk_scrub {
    struct wk_task *task; /* of the step */
    enum scrub_phase phase;
    uint32_t slot;
    uint64_t wanted; /* the index that the slot's replica must have applied */
    uint64_t release_at_ms;
    bool must_wait; /* The last step has failed only because a condition does not hold yet. */
    uint64_t started_ms;
    _Atomic uint64_t finished_ms; /* publishes `error` */
    wkim_error error;
    wk_scrub_fn last_step;
    void *user;
    wkim_queue *queue; /* counted */
    wkim_reply *reply; /* NULL once it is in the queue */
};

static int scrub_found(void *arg, wkim_slice uid)
{
    (void)arg;
    (void)uid;
    return 1;
}

/* A replica that is being copied or dropped has rows, but no applied index. */
static bool scrub_has_rows(struct wk_store *store, uint32_t slot)
{
    struct wk_buf id = WK_BUF_INIT;
    struct wk_channel_key channel;
    const int rc = wk_message_channel_before(store, slot, NULL, &channel, &id);

    wk_buf_fini(&id);
    return rc != WKIM_ENOTFOUND ||
           wk_device_scan(store, slot, wk_slice(NULL, 0), scrub_found, NULL) != 0;
}

/* Below level 3, a stream could outlive its message. */
static int scrub_streams(struct wk_scrub *s, uint32_t slot, bool chunks)
{
    struct im_event_sweep step = { .chunks = chunks };
    struct wk_buf answer = WK_BUF_INIT;
    int rc;

    do {
        struct wk_buf in = WK_BUF_INIT, purge = WK_BUF_INIT;

        im_event_sweep_encode(&in, &(struct im_event_sweep){ .chunks = chunks, .from = step.from });
        wk_task_send(s->task, IM_EVENT_SWEEP, slot, &in);
        rc = wk_task_wait(s->task, &answer);
        if (rc == WKIM_OK)
            rc = im_event_sweep_decode(&step, wk_buf_slice(&answer));
        if (rc == WKIM_OK && step.purge_request.n) {
            wk_buf_bytes(&purge, step.purge_request.p, step.purge_request.n);
            wk_task_send(s->task, IM_EVENTS_PURGE, slot, &purge);
            rc = wk_task_wait(s->task, NULL);
        }
    } while (rc == WKIM_OK && step.from.n);
    wk_buf_fini(&answer);
    return rc == WKIM_OK ? rc : wk_fail(&s->error, rc, "slot %u: %s", slot, wkim_strerror(rc));
}

static int scrub_ask_leader(struct wk_scrub *s, uint32_t slot)
{
    struct wk_buf in = WK_BUF_INIT, row = WK_BUF_INIT;

    wk_task_send(s->task, IM_APPLIED_GET, slot, &in);
    const int rc = wk_task_wait(s->task, &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    (void)wk_cursor_str(&c);
    s->wanted = wk_cursor_u64(&c);
    wk_buf_fini(&row);
    return rc == WKIM_OK ? rc : wk_fail(&s->error, rc, "slot %u: %s", slot, wkim_strerror(rc));
}

static int scrub_slot(struct wk_scrub *s)
{
    int rc = scrub_streams(s, s->slot, false);

    if (rc == WKIM_OK)
        rc = scrub_streams(s, s->slot, true);
    s->phase = CATCH_UP;
    return rc == WKIM_OK ? scrub_ask_leader(s, s->slot) : rc;
}

/* A follower may not have applied the deletions yet. */
static int scrub_catch_up(struct wk_scrub *s)
{
    const wkim_node *n = s->task->node;
    struct wk_slot_look own;

    wk_cluster_look(n->cluster, s->slot, &own);
    s->must_wait = own.applied < s->wanted && (own.applied || scrub_has_rows(n->store, s->slot));
    if (s->must_wait)
        return wk_fail(&s->error, WKIM_ETIMEOUT, "this replica of slot %u lags behind its leader",
                       s->slot);
    s->phase = ++s->slot < wk_cluster_slot_count(n->cluster) ? STREAMS : LOG;
    if (s->phase == LOG)
        wk_cluster_log_scrub(n->cluster);
    return WKIM_OK;
}

static int scrub_log(struct wk_scrub *s)
{
    const wkim_node *n = s->task->node;

    s->must_wait = !wk_cluster_log_scrubbed(n->cluster);
    if (!s->must_wait) {
        s->phase = TABLES;
        return WKIM_OK;
    }
    if (wk_node_now_ms(n) >= s->release_at_ms) {
        wk_cluster_log_release(n->cluster);
        s->release_at_ms = wk_node_now_ms(n) + RELEASE_MS;
    }
    return wk_fail(&s->error, WKIM_ETIMEOUT,
                   "old log segments are still needed: a slot is being copied or is in trouble");
}

/* Compaction keeps the rows that an open snapshot can see. */
static int scrub_tables(struct wk_scrub *s)
{
    struct wk_store *store = s->task->node->store;
    struct wk_store_stats stats;

    wk_store_stats(store, &stats);
    s->must_wait = stats.snapshots != 0;
    if (s->must_wait)
        return wk_fail(&s->error, WKIM_EBUSY,
                       "a backup or a copy of a slot still reads the old tables");
    const int rc = wk_store_compact(store, &s->task->stop, &s->error);

    s->phase = DONE;
    return rc == WKIM_OK && s->last_step ? s->last_step(s->user, &s->error) : rc;
}

/* Another thread may free the scrub as soon as finished_ms is set. */
static void scrub_finish(const wkim_node *n, struct wk_scrub *s, int rc)
{
    wkim_queue *queue = wk_queue_ref(s->queue);
    wkim_reply *reply = s->reply;

    s->error.code = rc;
    wk_log(&n->log, rc == WKIM_OK ? WK_LOG_INFO : WK_LOG_WARN, "node", "scrub_ended", "code=%s",
           wkim_err_name(rc));
    wk_reply_result(reply, rc, 0);
    if (rc != WKIM_OK)
        (void)snprintf(reply->text, sizeof(reply->text), "%s", s->error.text);
    s->reply = NULL;
    s->finished_ms = wk_clock_wall_ms(n->clock);
    wk_queue_put(queue, reply);
    wk_queue_unref(queue);
}

/* Does one phase.  One that has to wait fails, so the runner repeats it. */
static int scrub_step(void *node, struct wk_job_step *step)
{
    static int (*const phases[DONE])(struct wk_scrub *) = { [STREAMS] = scrub_slot,
                                                            [CATCH_UP] = scrub_catch_up,
                                                            [LOG] = scrub_log,
                                                            [TABLES] = scrub_tables };
    wkim_node *n = node;

    pthread_mutex_lock(&n->api_lock);
    struct wk_scrub *s = n->scrubs.latest->finished_ms ? NULL : n->scrubs.latest;
    pthread_mutex_unlock(&n->api_lock);
    if (!s)
        return WKIM_OK;
    s->task = step->task;
    s->must_wait = false;
    s->error = (wkim_error){ 0 };
    const int rc = phases[s->phase](s);

    if (rc != WKIM_OK && step->task->stop)
        return rc; /* wk_scrub_stop answers. */
    if (s->must_wait && step->turn.failing_ms < WAIT_MS) {
        step->failure = s->error;
        return rc;
    }
    if (rc == WKIM_OK && s->phase != DONE)
        step->outcome.again_ms = 0;
    else
        scrub_finish(n, s, rc);
    return WKIM_OK;
}

static void scrub_free(struct wk_scrub *s)
{
    if (!s)
        return;
    wkim_reply_free(s->reply);
    wk_queue_unref(s->queue);
    wk_free(s);
}

/* Starts *s, and swaps it for the previous scrub.  Under api_lock. */
static int scrub_begin(wkim_node *n, struct wk_scrub **s)
{
    static const struct wk_job_calls calls = { .step = scrub_step };
    struct wk_scrub *previous = n->scrubs.latest;

    if (n->scrubs.stopped)
        return wk_refuse(WKIM_ESTOPPED, "the node stops");
    if (previous && !previous->finished_ms)
        return wk_refuse(WKIM_EBUSY, "a scrub is running; it does not cover later deletions, so "
                                     "repeat this afterwards");
    (*s)->last_step = n->scrubs.last_step;
    (*s)->user = n->scrubs.user;
    if (!(*s)->reply)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    if (!previous)
        wk_job_add(n, WK_JOB_SCRUB, &calls, n);
    n->scrubs.latest = *s;
    wk_job_wake(n, WK_JOB_SCRUB);
    *s = previous;
    return WKIM_OK;
}

int wkim_node_scrub(wkim_node *n, wkim_queue *q, uint64_t tag)
{
    int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    if (n->world)
        return wk_node_refuse_simulated("files");
    struct wk_scrub *s = wk_calloc(1, sizeof(*s));
    if (!s)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    s->started_ms = wk_clock_wall_ms(n->clock);
    s->queue = wk_queue_ref(q);
    s->reply = wk_reply_new(WKIM_REPLY_CALL, tag);
    pthread_mutex_lock(&n->api_lock);
    rc = scrub_begin(n, &s);
    pthread_mutex_unlock(&n->api_lock);
    scrub_free(s);
    return rc;
}

void wk_scrub_set_last_step(wkim_node *n, wk_scrub_fn last_step, void *user)
{
    pthread_mutex_lock(&n->api_lock);
    n->scrubs.last_step = last_step;
    n->scrubs.user = user;
    pthread_mutex_unlock(&n->api_lock);
}

struct wk_scrub_status wk_scrub_status(wkim_node *n)
{
    struct wk_scrub_status out = { 0 };

    pthread_mutex_lock(&n->api_lock);
    const struct wk_scrub *s = n->scrubs.latest;
    if (s) {
        out.started_ms = s->started_ms;
        out.finished_ms = s->finished_ms;
        if (out.finished_ms)
            out.error = s->error;
    }
    pthread_mutex_unlock(&n->api_lock);
    return out;
}

void wk_scrub_stop(wkim_node *n)
{
    wk_job_end(n, WK_JOB_SCRUB);
    pthread_mutex_lock(&n->api_lock);
    struct wk_scrub *s = n->scrubs.latest;
    n->scrubs = (struct wk_scrubs){ .stopped = true };
    pthread_mutex_unlock(&n->api_lock);
    if (s && !s->finished_ms)
        scrub_finish(
            n, s, wk_fail(&s->error, WKIM_ESTOPPED, "the node stopped before the scrub was done"));
    scrub_free(s);
}
