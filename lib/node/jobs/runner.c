/* A step may wait for a slot, a bucket or a disk that hangs, and must hold up no other job.  So
 * each job runs on a thread of its own, which exists only while a step is due soon.  Whoever makes
 * a job due starts that thread, and the poll starts it for times that come near.
 *
 * What always holds:
 *   - A job runs one step at a time, and a poll that is told `is_idle` runs beside none.
 *   - The lock is never held while a job's code runs, so a job may call here under its own lock.
 *   - All times are by the node's monotonic clock, and all waits go through the job's task. */
#include "node/jobs/runner.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hold.h"
#include "base/worker.h"

#define WARN_MS 60000
#define HELD_MS 100 /* A held job asks again after this time. */

static const struct row {
    const char *name, *thread;
    struct wk_job_policy policy;
    enum wk_problem_kind problem;
    const char *event, *text;
} rows[WK_JOBS] = {
#define WK_JOB(id, name, backoff, longest, report_after, max_age, problem, event, text)            \
    { name,  "wk-" name, { backoff, longest, report_after, max_age }, WK_PROBLEM_##problem,        \
      event, text },
#include "node/jobs/jobs.def"
};

struct job {
    struct wk_task task;
    const struct row *row;
    pthread_mutex_t busy; /* A step holds it, or a poll. */
    /* The runner's lock guards the rest. */
    const struct wk_job_calls *calls;
    void *user;
    struct wk_schedule schedule;
    bool has_thread;  /* The thread will look at the schedule again. */
    bool is_awaiting; /* Its step waits for a step of another job. */
    uint64_t begun, ended, failed;
    uint64_t warn_at_ms;
    enum wk_problem_kind problem; /* These two are of the latest failure. */
    char cause[200];
};

struct wk_jobs {
    pthread_mutex_t lock;
    pthread_cond_t stepped;
    struct job of[WK_JOBS];
};

/* ---- a job's thread -------------------------------------------------------------------------- */

/* The caller holds the lock. */
static void runner_wake_awaiting(struct wk_jobs *jobs)
{
    pthread_cond_broadcast(&jobs->stepped);
    for (struct job *j = jobs->of; j < jobs->of + WK_JOBS; j++) {
        if (j->is_awaiting)
            wk_task_wake(&j->task);
    }
}

/* Returns whether the log should have the failure.  The caller holds the lock. */
static bool runner_note_failure(struct job *j, const struct wk_job_step *step, uint64_t now_ms)
{
    j->failed++;
    j->problem = step->problem;
    (void)snprintf(j->cause, sizeof(j->cause), "%.199s", step->failure.text);
    if (!wk_schedule_is_failing(&j->schedule, now_ms) || now_ms < j->warn_at_ms)
        return false;
    j->warn_at_ms = now_ms + WARN_MS;
    return true;
}

static void runner_step(struct job *j)
{
    wkim_node *n = j->task.node;
    struct wk_job_step step = { .task = &j->task,
                                .outcome.again_ms = WK_JOB_NEVER,
                                .problem = j->row->problem };
    char quoted[400];

    pthread_mutex_lock(&j->busy);
    pthread_mutex_lock(&n->jobs->lock);
    const uint64_t began_ms = wk_node_now_ms(n);

    step.turn = wk_schedule_begin(&j->schedule, began_ms);
    j->begun++;
    pthread_mutex_unlock(&n->jobs->lock);
    const int rc = j->calls->step(j->user, &step);
    const uint64_t now_ms = wk_node_now_ms(n);

    step.outcome.has_failed = rc != WKIM_OK && !j->task.stop;
    if (step.outcome.has_failed && !*step.failure.text)
        (void)wk_fail(&step.failure, rc, "%s", wkim_strerror(rc));
    pthread_mutex_lock(&n->jobs->lock);
    wk_schedule_end(&j->schedule, &step.turn, &step.outcome, began_ms, now_ms);
    const bool warns = step.outcome.has_failed && runner_note_failure(j, &step, now_ms);

    j->ended++;
    runner_wake_awaiting(n->jobs);
    pthread_mutex_unlock(&n->jobs->lock);
    pthread_mutex_unlock(&j->busy);
    if (warns)
        wk_log(&n->log, WK_LOG_WARN, "node", j->row->event, "job=%s code=%s cause=%s", j->row->name,
               wkim_err_name(rc),
               wk_log_quote(quoted, sizeof(quoted), step.failure.text, strlen(step.failure.text)));
}

/* Returns the time until the next step, or -1 if that needs no thread yet.  The caller holds the
 * lock. */
static int runner_due_in_ms(const struct job *j)
{
    const uint64_t next_ms = wk_schedule_next_ms(&j->schedule);
    const uint64_t now_ms = wk_node_now_ms(j->task.node);

    if (!j->calls || j->task.stop || next_ms > now_ms + WK_WORKER_IDLE_MS)
        return -1;
    return next_ms > now_ms ? (int)(next_ms - now_ms) : 0;
}

static void *runner_run(void *arg)
{
    struct job *j = arg;
    struct wk_jobs *jobs = j->task.node->jobs;

    (void)pthread_setname_np(pthread_self(), j->row->thread);
    for (;;) {
        pthread_mutex_lock(&jobs->lock);
        const int ms = runner_due_in_ms(j);

        j->has_thread = ms >= 0;
        pthread_mutex_unlock(&jobs->lock);
        if (ms < 0)
            return NULL;
        if (ms > 0)
            wk_task_pause(&j->task, ms);
        else if (wk_is_held(j->row->name))
            wk_task_pause(&j->task, HELD_MS);
        else
            runner_step(j);
    }
}

/* Call it under the lock, after a change of the schedule.  If the system has no thread to give, the
 * next poll tries again. */
static void runner_dispatch(struct job *j)
{
    if (j->has_thread) {
        wk_task_wake(&j->task);
    } else if (runner_due_in_ms(j) >= 0) {
        wk_task_join(&j->task);
        j->has_thread = wk_task_start(&j->task, runner_run, j) == WKIM_OK;
    }
}

/* ---- making jobs due ------------------------------------------------------------------------- */

static void runner_poll(struct wk_jobs *jobs, struct job *j)
{
    pthread_mutex_lock(&jobs->lock);
    const struct wk_job_calls *calls = j->task.stop ? NULL : j->calls;

    pthread_mutex_unlock(&jobs->lock);
    if (!calls)
        return;
    const bool is_idle = pthread_mutex_trylock(&j->busy) == 0;
    const enum wk_job_work work = calls->poll ? calls->poll(j->user, is_idle) : WK_JOB_HAS_OLD;

    if (!is_idle)
        return;
    pthread_mutex_lock(&jobs->lock);
    if (work == WK_JOB_HAS_NONE)
        wk_schedule_clear(&j->schedule);
    else if (work == WK_JOB_HAS_NEW)
        wk_schedule_ask(&j->schedule);
    if (work == WK_JOB_HAS_NEW || !j->has_thread)
        runner_dispatch(j);
    pthread_mutex_unlock(&jobs->lock);
    pthread_mutex_unlock(&j->busy);
}

void wk_jobs_poll(void *node)
{
    const wkim_node *n = node;

    for (struct job *j = n->jobs->of; n->started && j < n->jobs->of + WK_JOBS; j++)
        runner_poll(n->jobs, j);
}

static void runner_wake(struct job *j)
{
    wk_schedule_ask(&j->schedule);
    wk_schedule_retry(&j->schedule);
    runner_dispatch(j);
}

void wk_job_wake(wkim_node *n, enum wk_job_kind kind)
{
    pthread_mutex_lock(&n->jobs->lock);
    runner_wake(&n->jobs->of[kind]);
    pthread_mutex_unlock(&n->jobs->lock);
}

void wk_job_retry(wkim_node *n, enum wk_job_kind kind)
{
    struct job *j = &n->jobs->of[kind];

    pthread_mutex_lock(&n->jobs->lock);
    wk_schedule_retry(&j->schedule);
    runner_dispatch(j);
    pthread_mutex_unlock(&n->jobs->lock);
}

bool wk_job_await(wkim_node *n, enum wk_job_kind kind, struct wk_task *caller, uint64_t limit_ms)
{
    struct wk_jobs *jobs = n->jobs;
    struct job *j = &jobs->of[kind];
    struct job *own = caller ? WK_CONTAINER(caller, struct job, task) : NULL;
    const uint64_t until_ms = wk_node_now_ms(n) + limit_ms;

    WK_ASSERT(own != j && (own || !n->world));
    pthread_mutex_lock(&jobs->lock);
    const uint64_t step = j->begun + 1;

    runner_wake(j);
    while (j->calls && j->ended < step && !j->task.stop && !(own && own->task.stop)) {
        const uint64_t now_ms = wk_node_now_ms(n);

        if (now_ms >= until_ms)
            break;
        if (!own) {
            (void)wk_cond_wait_until(&jobs->stepped, &jobs->lock, wk_now_ms() + until_ms - now_ms);
            continue;
        }
        own->is_awaiting = true;
        pthread_mutex_unlock(&jobs->lock);
        wk_task_pause(caller, (int)(until_ms - now_ms));
        pthread_mutex_lock(&jobs->lock);
        own->is_awaiting = false;
    }
    const bool has_ended = j->ended >= step;

    pthread_mutex_unlock(&jobs->lock);
    return has_ended;
}

struct wk_job_status wk_job_status(const wkim_node *n, enum wk_job_kind kind)
{
    const struct job *j = &n->jobs->of[kind];
    struct wk_job_status s = { .name = j->row->name,
                               .text = j->row->text,
                               .problem = WK_JOB_REPORTED_ELSEWHERE };

    pthread_mutex_lock(&n->jobs->lock);
    const uint64_t now_ms = wk_node_now_ms(n);

    s.steps = j->ended;
    s.failed_steps = j->failed;
    s.behind_ms = wk_schedule_behind_ms(&j->schedule, now_ms);
    if (wk_schedule_is_failing(&j->schedule, now_ms) && j->problem != WK_JOB_REPORTED_ELSEWHERE) {
        s.problem = j->problem;
        memcpy(s.cause, j->cause, sizeof(s.cause));
    } else if (wk_schedule_is_overdue(&j->schedule, now_ms)) {
        s.problem = j->row->problem;
        (void)snprintf(s.cause, sizeof(s.cause), "it has not caught up for %" PRIu64 " minutes",
                       s.behind_ms / 60000);
    }
    pthread_mutex_unlock(&n->jobs->lock);
    return s;
}

/* ---- beginning and end ----------------------------------------------------------------------- */

int wk_jobs_new(wkim_node *n)
{
    struct wk_jobs *jobs = n->jobs = wk_calloc(1, sizeof(*jobs));

    if (!jobs)
        return WKIM_ENOMEM;
    pthread_mutex_init(&jobs->lock, NULL);
    wk_cond_init(&jobs->stepped);
    for (size_t i = 0; i < WK_JOBS; i++) {
        struct job *j = &jobs->of[i];

        j->task.node = n;
        j->row = &rows[i];
        j->schedule = wk_schedule_of(&rows[i].policy);
        pthread_mutex_init(&j->busy, NULL);
    }
    return WKIM_OK;
}

void wk_job_add(wkim_node *n, enum wk_job_kind kind, const struct wk_job_calls *calls, void *user)
{
    struct job *j = &n->jobs->of[kind];

    pthread_mutex_lock(&n->jobs->lock);
    WK_ASSERT(!j->calls);
    j->calls = calls;
    j->user = user;
    j->schedule = wk_schedule_of(&j->row->policy);
    pthread_mutex_unlock(&n->jobs->lock);
}

static void runner_stop(struct wk_jobs *jobs, struct job *j)
{
    pthread_mutex_lock(&jobs->lock);
    j->task.stop = true;
    if (j->has_thread)
        wk_task_wake(&j->task);
    runner_wake_awaiting(jobs);
    pthread_mutex_unlock(&jobs->lock);
}

void wk_jobs_stop(wkim_node *n)
{
    for (size_t i = 0; n->jobs && i < WK_JOBS; i++)
        runner_stop(n->jobs, &n->jobs->of[i]);
}

/* Nobody else touches the thread of a stopped job, except to wake it while it runs. */
void wk_job_end(wkim_node *n, enum wk_job_kind kind)
{
    runner_stop(n->jobs, &n->jobs->of[kind]);
    wk_task_join(&n->jobs->of[kind].task);
}

void wk_jobs_end(wkim_node *n)
{
    wk_jobs_stop(n);
    for (enum wk_job_kind kind = 0; n->jobs && kind < WK_JOBS; kind++)
        wk_job_end(n, kind);
}

void wk_jobs_free(wkim_node *n)
{
    if (!n->jobs)
        return;
    wk_jobs_end(n);
    for (struct job *j = n->jobs->of; j < n->jobs->of + WK_JOBS; j++) {
        if (j->calls && j->calls->free)
            j->calls->free(j->user);
        pthread_mutex_destroy(&j->busy);
    }
    pthread_cond_destroy(&n->jobs->stepped);
    pthread_mutex_destroy(&n->jobs->lock);
    wk_free(n->jobs);
    n->jobs = NULL;
}
