/* Runs a node's background jobs (README).  Any thread may call these functions. */
#ifndef WK_NODE_JOBS_RUNNER_H
#define WK_NODE_JOBS_RUNNER_H
#include "node/health/problem.h"
#include "node/jobs/schedule.h"
#include "node/task.h"

enum wk_job_kind {
#define WK_JOB(id, ...) WK_JOB_##id,
#include "node/jobs/jobs.def"
#undef WK_JOB
    WK_JOBS
};

/* The verdict has the cause of this failure already, such as a slot without a leader. */
#define WK_JOB_REPORTED_ELSEWHERE WK_PROBLEM_KINDS

/* One step.  The runner sets the first two members, and the step changes what it needs of the rest.
 */
struct wk_job_step {
    struct wk_task *task; /* The step makes its calls and its waits through this. */
    struct wk_job_turn turn;
    struct wk_job_outcome outcome; /* The runner sets has_failed from the step's result. */
    wkim_error failure;            /* Guests can read its text, so it must have no user data. */
    enum wk_problem_kind problem;  /* It begins as that of jobs.def. */
};

enum wk_job_work {
    WK_JOB_HAS_NONE,
    WK_JOB_HAS_OLD, /* It has no work that its schedule does not know. */
    WK_JOB_HAS_NEW
};

struct wk_job_calls {
    /* Runs on the job's thread, and may block.  Anything but WKIM_OK is a failure. */
    int (*step)(void *user, struct wk_job_step *step);
    /* Runs once a second on the maintenance thread, and may read the store.  Unless `is_idle`, a
     * step is running, so it must leave that one's state alone, and its result does not count.
     * It may be NULL. */
    enum wk_job_work (*poll)(void *user, bool is_idle);
    void (*free)(void *user); /* wk_jobs_free calls it, unless it is NULL. */
};

int wk_jobs_new(wkim_node *n);
void wk_jobs_poll(void *node);
/* No step begins any more, and the waits of running ones end.  It does not wait for them. */
void wk_jobs_stop(wkim_node *n);
/* Also waits for the steps, so for a disk that hangs.  One thread at a time. */
void wk_jobs_end(wkim_node *n);
void wk_jobs_free(wkim_node *n); /* Call it once nobody polls any more. */

/* The calls that follow do nothing for a job that was not added. */
void wk_job_add(wkim_node *n, enum wk_job_kind kind, const struct wk_job_calls *calls, void *user);
/* A step runs at once, and may repeat failed work. */
void wk_job_wake(wkim_node *n, enum wk_job_kind kind);
/* The same, but only if the job is failing. */
void wk_job_retry(wkim_node *n, enum wk_job_kind kind);
/* Wakes the job, and waits for the end of a step that begins after this call.  Returns false if
 * the time is over or a job stops.  `caller` is the task of the calling step, or NULL on any other
 * thread, which a simulated node does not have. */
bool wk_job_await(wkim_node *n, enum wk_job_kind kind, struct wk_task *caller, uint64_t limit_ms);
void wk_job_end(wkim_node *n, enum wk_job_kind kind); /* This is wk_jobs_end for one job. */

struct wk_job_status {
    const char *name, *text; /* These are from jobs.def. */
    uint64_t steps, failed_steps, behind_ms;
    enum wk_problem_kind problem; /* This is WK_JOB_REPORTED_ELSEWHERE if it has none to report. */
    char cause[200];
};
struct wk_job_status wk_job_status(const wkim_node *n, enum wk_job_kind kind);
#endif
