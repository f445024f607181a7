/* The orderly stop of a node.
 *
 * A program gets events for the slots that its node leads, and answers them with calls.  So a node
 * leaves first: it closes its clients and hands over its slots, after which others cause no more
 * events here.  Then the program answers what is left, and only then are calls refused and the
 * threads ended.  A node whose program takes neither events nor hooks refuses calls at once.
 *
 * The stop waits for the program's work, and stop_waits_for is the one rule for that.  The bindings
 * only report what their reader is doing, and stop_await_reader does the same for a thread in C.
 *
 * Each wait has a share of the time limit, and its phase has a deadline, so that a wait that runs
 * out leaves time for the later ones.  Acknowledged data never depends on any of them. */
#include "node/stop.h"
#include <unistd.h>
#include "cluster/stopping.h"
#include "cluster/verify.h"
#include "node/admit.h"
#include "node/backlog.h"
#include "node/peers/clock.h"
#include "node/hook.h"
#include "node/jobs/runner.h"
#include "node/links.h"
#include "node/settings/plain.h"

#define PAUSE_MS 2
/* After the last event, which the reader may have passed on to another thread or task: */
#define PASS_ON_MS 20    /* for that one to begin and say so */
#define ANSWER_MS 1000   /* for its whole answer */
#define PATIENCE_MS 2000 /* a reader that shows no work for so long has left */

/* The deadlines of the phases, in percent of the time limit. */
enum stop_phase { BY_CLIENTS = 65, BY_HANDOVER = 80, BY_PROGRAM = 85, BY_CALLS = 95, BY_END = 100 };

struct stop {
    wkim_node *node;
    uint64_t began_ms;
    int timeout_ms;
};

/* ---- waiting --------------------------------------------------------------------------------- */

static void stop_pause(const wkim_node *n)
{
    const struct timespec pause = { 0, PAUSE_MS * 1000000L };

    if (n->world)
        n->world->sleep(n->world->user, PAUSE_MS);
    else
        nanosleep(&pause, NULL);
}

int wk_node_wait_until(const wkim_node *n, int (*cond)(const wkim_node *n), int timeout_ms)
{
    const uint64_t until = wk_node_now_ms(n) + (uint64_t)(timeout_ms > 0 ? timeout_ms : 0);

    while (!cond(n)) {
        if (timeout_ms >= 0 && wk_node_now_ms(n) >= until)
            return WKIM_ETIMEOUT;
        stop_pause(n);
    }
    return WKIM_OK;
}

static int stop_left_ms(const struct stop *s, enum stop_phase phase)
{
    const int64_t passed_ms = (int64_t)(wk_node_now_ms(s->node) - s->began_ms);
    const int64_t left_ms = (int64_t)s->timeout_ms * phase / 100 - passed_ms;

    return left_ms > 0 ? (int)left_ms : 0;
}

/* Waits for one part in `parts` of the time limit at most.  False: cond does not hold. */
static bool stop_wait(const struct stop *s, int (*cond)(const wkim_node *n), int parts,
                      enum stop_phase phase)
{
    const int share_ms = s->timeout_ms / parts, left_ms = stop_left_ms(s, phase);

    return wk_node_wait_until(s->node, cond, share_ms < left_ms ? share_ms : left_ms) == WKIM_OK;
}

static int stop_is_idle(const wkim_node *n)
{
    return wk_cluster_calls(n->cluster) == 0;
}

/* While the program may still make calls, there may never be a moment without one. */
static int stop_clients_are_idle(const wkim_node *n)
{
    return wk_cluster_calls(n->cluster) <= (n->stopping ? 0 : n->api_calls);
}

static int stop_has_no_connections(const wkim_node *n)
{
    return atomic_load(&n->connections) == 0;
}

static int stop_streams_are_saved(const wkim_node *n)
{
    return im_events_saved(n->im);
}

static int stop_leads_nothing(const wkim_node *n)
{
    return wk_cluster_leave(n->cluster, 0) == 0;
}

static int stop_slots_are_settled(const wkim_node *n)
{
    return wk_cluster_is_settled(n->cluster);
}

/* ---- leaving --------------------------------------------------------------------------------- */

static void stop_close_clients(struct wk_shard *s, struct wk_post *p)
{
    (void)s;
    wk_conn_close_all(WK_CONTAINER(p, struct wk_node_shard, close_all));
}

static void stop_end_offers(struct wk_shard *s, struct wk_post *p)
{
    (void)s;
    wk_admit_stop(WK_CONTAINER(p, struct wk_node_shard, end_offers));
}

static void stop_admission(wkim_node *n)
{
    for (uint32_t i = 0; i < n->n_shards; i++) {
        n->per[i].end_offers.run = stop_end_offers;
        wk_shard_post(&n->shards[i], &n->per[i].end_offers);
    }
}

static void stop_refuse_calls(wkim_node *n)
{
    atomic_store(&n->stopping, true);
    wk_node_backup_stop(n);
}

static void stop_leave(const struct stop *s, bool takes_calls)
{
    wkim_node *n = s->node;

    wk_cluster_announce_stop(n->cluster);
    n->stop_began_ms = s->began_ms;
    n->stop_timeout_ms = s->timeout_ms;
    wk_jobs_stop(n);
    wk_scrub_stop(n);
    wk_verify_stop(n->cluster);
    atomic_store(&n->closing, true);
    wk_listen_stopping(n);
    im_keep_stop(n->im);
    wk_cluster_end_rides(n->cluster);
    if (takes_calls)
        (void)stop_wait(s, stop_is_idle, 20, BY_CLIENTS);
    else
        stop_refuse_calls(n);
    n->left_in_time = stop_wait(s, stop_clients_are_idle, 2, BY_CLIENTS);
    wk_node_hook_drain(n);
    (void)stop_wait(s, stop_streams_are_saved, 5, BY_CLIENTS); /* by their timers */
    for (uint32_t i = 0; i < n->n_shards; i++) {
        n->per[i].close_all.run = stop_close_clients;
        wk_shard_post(&n->shards[i], &n->per[i].close_all);
    }
    if (!takes_calls)
        stop_admission(n);
    n->left_in_time &= stop_wait(s, stop_has_no_connections, 4, BY_HANDOVER);
    (void)stop_wait(s, stop_clients_are_idle, 5, BY_CLIENTS); /* rows of the closed connections */
    (void)stop_wait(s, wk_node_hook_idle, 5, BY_CLIENTS);     /* later ones stay in the store */
    (void)wk_cluster_leave(n->cluster, s->timeout_ms > 0 ? (uint64_t)s->timeout_ms / 8 : 0);
    (void)stop_wait(s, stop_leads_nothing, 5, BY_HANDOVER);
}

/* ---- the program's last events --------------------------------------------------------------- */

static struct wk_backlog stop_backlog(wkim_node *n)
{
    pthread_mutex_lock(&n->api_lock);
    wkim_queue *q = wk_queue_ref(n->events.queue);
    pthread_mutex_unlock(&n->api_lock);
    const struct wk_backlog backlog = q ? wk_queue_backlog(q) : (struct wk_backlog){ 0 };

    wk_queue_unref(q);
    return backlog;
}

static bool stop_waits_for(const struct stop *s, int reader_state, uint64_t age_ms)
{
    if (!stop_left_ms(s, BY_PROGRAM))
        return false;
    switch (reader_state) {
    case WKIM_READER_STATE_BUSY: return true;
    case WKIM_READER_STATE_AWAY: return age_ms < PATIENCE_MS;
    case WKIM_READER_STATE_GONE: return age_ms < ANSWER_MS;
    case WKIM_READER_STATE_IDLE: return age_ms < PASS_ON_MS;
    default: return false;
    }
}

static bool stop_has_reader(wkim_node *n)
{
    return stop_backlog(n).other_reader;
}

/* Only the events up to `last` count.  The thread that took one may have ended and left it to
 * another, or the program may keep it for good. */
static int stop_reader_state(const struct wk_backlog *b, uint64_t last)
{
    const bool holds = b->freed < b->taken;

    if (b->freed >= last || !(holds || b->queued))
        return WKIM_READER_STATE_IDLE;
    return holds && b->reader_lives ? WKIM_READER_STATE_BUSY : WKIM_READER_STATE_AWAY;
}

/* The program's own sends to a single node cause events without end, so only those count that
 * there are now. */
static void stop_await_reader(const struct stop *s)
{
    struct wk_backlog b = stop_backlog(s->node);
    const uint64_t last = b.taken + b.queued;
    uint64_t active_ms = b.queued ? wk_now_ms() : b.taken_ms;
    int state = stop_reader_state(&b, last);

    if (!stop_has_reader(s->node) || s->node->world)
        return;
    while (stop_waits_for(s, state, wk_now_ms() - active_ms)) {
        stop_pause(s->node);
        if (state == WKIM_READER_STATE_IDLE)
            continue;
        b = stop_backlog(s->node);
        if (state == WKIM_READER_STATE_BUSY)
            active_ms = wk_now_ms();
        else if (b.taken_ms > active_ms)
            active_ms = b.taken_ms;
        state = stop_reader_state(&b, last);
    }
    if (state != WKIM_READER_STATE_IDLE)
        wk_log(&s->node->log, WK_LOG_WARN, "node", "events_left_at_stop", "count=%llu",
               (unsigned long long)(last - b.freed));
}

/* ---- the end --------------------------------------------------------------------------------- */

/* The shards' time stands still, so that no timer begins anything, such as a call to a cluster that
 * is gone. */
void wk_node_drain_shards(wkim_node *n)
{
    for (int round = 0; round < 64; round++) {
        for (uint32_t i = 0; i < n->n_shards; i++) {
            struct wk_shard *s = &n->shards[i];
            wk_shard_own(s);
            wk_shard_poll(s, s->now_ms, s->wall_ms);
        }
    }
}

static void stop_threads(wkim_node *n)
{
    wkim_error err = { 0 };

    wk_node_links_stop(n);
    if (n->world)
        n->world->stopped(n->world->user);
    for (uint32_t i = 0; i < n->n_shards; i++)
        wk_loop_stop(n->per[i].loop);
    wk_readers_stop(n->readers); /* not freed yet: what is drained below may still ask them */
    wk_readers_stop(n->background);
    wk_readers_stop(n->loaders);
    wk_listen_stop(n);
    wk_node_drain_shards(n);
    im_deliveries_stop(n->im);
    wk_node_drain_shards(n);
    wk_node_events_stop(n);
    wk_plain_stop(n);
    wk_node_clock_close(n);
    n->started = false;
    if (wk_store_flush(n->store, &err) != WKIM_OK)
        wk_log(&n->log, WK_LOG_WARN, "node", "flush_at_stop_failed", "reason=\"%s\"", err.text);
}

bool wk_node_is_inherited(const wkim_node *n)
{
    return n->lock_fd >= 0 && n->owner != getpid();
}

wkim_ssize wkim_node_prepare_stop(wkim_node *n, int timeout_ms)
{
    if (!n || n->remote || !n->started || wk_node_is_inherited(n))
        return 0;
    if (!n->closing)
        stop_leave(&(struct stop){ n, wk_node_now_ms(n), timeout_ms }, true);
    return (wkim_ssize)stop_backlog(n).queued;
}

int wkim_node_stop_waits(wkim_node *n, int reader_state, uint64_t age_ms)
{
    if (!n || n->remote || !n->closing || n->stopping || wk_node_is_inherited(n))
        return 0;
    n->stop_continues = true;
    return stop_waits_for(&(struct stop){ n, n->stop_began_ms, n->stop_timeout_ms }, reader_state,
                          age_ms);
}

/* The part of the time limit that is left for wkim_node_stop. */
static int stop_rest_ms(wkim_node *n, int timeout_ms)
{
    if (!n->stop_continues)
        return timeout_ms;
    const int left_ms = stop_left_ms(&(struct stop){ n, n->stop_began_ms, timeout_ms }, BY_END);
    const int least_ms = (int)((int64_t)timeout_ms * (BY_END - BY_PROGRAM) / 100);

    return left_ms > least_ms ? left_ms : least_ms;
}

int wkim_node_stop(wkim_node *n, int timeout_ms)
{
    if (n && n->remote)
        return n->remote->stop(n->remote, timeout_ms);
    if (!n || !n->started || wk_node_is_inherited(n))
        return WKIM_OK;
    const struct stop s = { n, wk_node_now_ms(n), stop_rest_ms(n, timeout_ms) };

    if (!n->closing) {
        stop_leave(&s, n->hook_queue || stop_has_reader(n));
        stop_await_reader(&s);
    }
    if (!n->stopping) {
        stop_refuse_calls(n);
        n->left_in_time &= stop_wait(&s, stop_is_idle, 2, BY_CALLS);
        stop_admission(n);
        (void)stop_wait(&s, stop_streams_are_saved, 5, BY_CALLS);
    }
    wk_cluster_refuse(n->cluster);
    const bool in_time = stop_wait(&s, stop_is_idle, 4, BY_END) && n->left_in_time;
    (void)stop_wait(&s, stop_slots_are_settled, 8, BY_END); /* or the next start closes clients */
    stop_threads(n);
    return in_time ? WKIM_OK
                   : wk_refuse(WKIM_ETIMEOUT, "not all was done within %d ms", timeout_ms);
}
