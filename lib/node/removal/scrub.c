#include "node/removal/scrub.h"
#include "im/event/requests.h"
#include "node/reply.h"
#include "node/task.h"
#include <stdio.h>

#define POLL_MS 100
#define RELEASE_MS 3000 /* how long lagging replicas get before the log drops what they lack */
#define WAIT_MS 120000  /* for each condition */

struct wk_scrub {
    struct wk_task task;
    uint64_t started_ms;
    _Atomic uint64_t finished_ms; /* publishes `error` */
    wkim_error error;
    wk_scrub_fn last_step;
    void *user;
    wkim_queue *queue; /* counted */
    wkim_reply *reply; /* NULL once it is in the queue */
};

static bool scrub_pause(struct wk_scrub *s, uint64_t since_ms)
{
    return wk_task_sleep(&s->task, POLL_MS) && wk_now_ms() - since_ms < WAIT_MS;
}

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
        wk_task_send(&s->task, IM_EVENT_SWEEP, slot, &in);
        rc = wk_task_wait(&s->task, &answer);
        if (rc == WKIM_OK)
            rc = im_event_sweep_decode(&step, wk_buf_slice(&answer));
        if (rc == WKIM_OK && step.purge_request.n) {
            wk_buf_bytes(&purge, step.purge_request.p, step.purge_request.n);
            wk_task_send(&s->task, IM_EVENTS_PURGE, slot, &purge);
            rc = wk_task_wait(&s->task, NULL);
        }
    } while (rc == WKIM_OK && step.from.n);
    wk_buf_fini(&answer);
    return rc == WKIM_OK ? rc : wk_fail(&s->error, rc, "slot %u: %s", slot, wkim_strerror(rc));
}

/* A follower may not have applied the deletions yet. */
static int scrub_catch_up(struct wk_scrub *s, uint32_t slot)
{
    struct wk_buf in = WK_BUF_INIT, row = WK_BUF_INIT;
    const uint64_t since_ms = wk_now_ms();
    struct wk_slot_look own;

    wk_task_send(&s->task, IM_APPLIED_GET, slot, &in);
    const int rc = wk_task_wait(&s->task, &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    (void)wk_cursor_str(&c);
    const uint64_t wanted = wk_cursor_u64(&c);
    wk_buf_fini(&row);
    if (rc != WKIM_OK)
        return wk_fail(&s->error, rc, "slot %u: %s", slot, wkim_strerror(rc));
    do {
        wk_cluster_look(s->task.node->cluster, slot, &own);
        if (own.applied >= wanted || (!own.applied && !scrub_has_rows(s->task.node->store, slot)))
            return WKIM_OK;
    } while (scrub_pause(s, since_ms));
    return wk_fail(&s->error, WKIM_ETIMEOUT, "this replica of slot %u lags behind its leader",
                   slot);
}

static int scrub_log(struct wk_scrub *s)
{
    struct wk_cluster *cluster = s->task.node->cluster;
    const uint64_t since_ms = wk_now_ms();
    uint64_t release_at_ms = 0;

    wk_cluster_log_scrub(cluster);
    while (scrub_pause(s, since_ms)) {
        if (wk_cluster_log_scrubbed(cluster))
            return WKIM_OK;
        if (wk_now_ms() >= release_at_ms) {
            wk_cluster_log_release(cluster);
            release_at_ms = wk_now_ms() + RELEASE_MS;
        }
    }
    return wk_fail(&s->error, WKIM_ETIMEOUT,
                   "old log segments are still needed: a slot is being copied or is in trouble");
}

/* Compaction keeps the rows that an open snapshot can see. */
static int scrub_tables(struct wk_scrub *s)
{
    struct wk_store *store = s->task.node->store;
    const uint64_t since_ms = wk_now_ms();
    struct wk_store_stats stats;

    do {
        wk_store_stats(store, &stats);
        if (!stats.snapshots)
            return wk_store_compact(store, &s->task.stop, &s->error);
    } while (scrub_pause(s, since_ms));
    return wk_fail(&s->error, WKIM_EBUSY,
                   "a backup or a copy of a slot still reads the old tables");
}

static void *scrub_run(void *arg)
{
    struct wk_scrub *s = arg;
    const struct wkim_node *n = s->task.node;
    int rc = WKIM_OK;

    (void)pthread_setname_np(pthread_self(), "wk-scrub");
    for (uint32_t slot = 0; rc == WKIM_OK && slot < wk_cluster_slot_count(n->cluster); slot++) {
        for (int i = 0; rc == WKIM_OK && i < 2; i++)
            rc = scrub_streams(s, slot, i == 1);
        if (rc == WKIM_OK)
            rc = scrub_catch_up(s, slot);
    }
    if (rc == WKIM_OK)
        rc = scrub_log(s);
    if (rc == WKIM_OK)
        rc = scrub_tables(s);
    if (rc == WKIM_OK && s->last_step)
        rc = s->last_step(s->user, &s->error);
    if (rc != WKIM_OK && s->task.stop)
        rc = wk_fail(&s->error, WKIM_ESTOPPED, "the node stopped before the scrub was done");
    s->error.code = rc;
    wk_log(&n->log, rc == WKIM_OK ? WK_LOG_INFO : WK_LOG_WARN, "node", "scrub_ended", "code=%s",
           wkim_err_name(rc));
    wk_reply_result(s->reply, rc, 0);
    if (rc != WKIM_OK)
        (void)snprintf(s->reply->text, sizeof(s->reply->text), "%s", s->error.text);
    s->finished_ms = wk_wall_ms();
    wk_queue_put(s->queue, s->reply);
    s->reply = NULL;
    return NULL;
}

static void scrub_free(struct wk_scrub *s)
{
    if (!s)
        return;
    wk_task_stop(&s->task);
    wkim_reply_free(s->reply);
    wk_queue_unref(s->queue);
    wk_free(s);
}

/* Starts *s, and swaps it for the previous scrub.  Under api_lock. */
static int scrub_begin(wkim_node *n, struct wk_scrub **s)
{
    struct wk_scrub *previous = n->scrubs.latest;

    if (n->scrubs.stopped)
        return wk_refuse(WKIM_ESTOPPED, "the node stops");
    if (previous && !previous->finished_ms)
        return wk_refuse(WKIM_EBUSY, "a scrub is running; it does not cover later deletions, so "
                                     "repeat this afterwards");
    (*s)->last_step = n->scrubs.last_step;
    (*s)->user = n->scrubs.user;
    if (!(*s)->reply || wk_task_start(&(*s)->task, n, scrub_run, *s) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "no memory or no thread");
    n->scrubs.latest = *s;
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
    s->started_ms = wk_wall_ms();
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
    pthread_mutex_lock(&n->api_lock);
    struct wk_scrub *s = n->scrubs.latest;
    n->scrubs = (struct wk_scrubs){ .stopped = true };
    pthread_mutex_unlock(&n->api_lock);
    scrub_free(s);
}
