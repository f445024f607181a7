/* When a job runs next, and when it is reported.  Pure: each call is given the monotonic time. */
#ifndef WK_NODE_JOBS_SCHEDULE_H
#define WK_NODE_JOBS_SCHEDULE_H
#include <stdbool.h>
#include <stdint.h>

#define WK_JOB_NEVER UINT64_MAX

/* These are the numbers of a row of jobs.def. */
struct wk_job_policy {
    uint64_t backoff_ms, backoff_max_ms;
    uint64_t report_after_ms;
    uint64_t max_age_ms;
};

/* What the next step may do. */
struct wk_job_turn {
    bool retries;        /* It may repeat work that has failed.  Otherwise it does only new work. */
    bool is_rested;      /* The rate allows more work. */
    uint64_t failing_ms; /* The job has been failing for so long. */
};

/* What a step has done. */
struct wk_job_outcome {
    bool has_failed;
    bool has_more;     /* Work is left, which goes on as soon as the rate allows. */
    uint64_t again_ms; /* A further step is due after this time, unless it is WK_JOB_NEVER. */
    uint64_t used;     /* The step has done so many units of work. */
    uint64_t rate;     /* So many units are allowed in a second.  0 is no limit. */
};

/* A time that does not apply is WK_JOB_NEVER. */
struct wk_schedule {
    const struct wk_job_policy *policy;
    uint64_t due_ms, retry_ms, rested_ms;
    uint64_t behind_since_ms; /* The job has had work ever since. */
    uint64_t failing_since_ms;
    uint32_t failures; /* So many attempts in a row have failed. */
    bool has_more;
    bool is_retrying; /* An attempt has succeeded so far, and takes further steps. */
};

struct wk_schedule wk_schedule_of(const struct wk_job_policy *policy);
/* A step is due.  Asking during a step gives one more. */
void wk_schedule_ask(struct wk_schedule *s);
/* Ends the backoff, because the cause of the failures may have gone. */
void wk_schedule_retry(struct wk_schedule *s);
/* The job has no work at all, so it is neither failing nor behind. */
void wk_schedule_clear(struct wk_schedule *s);

uint64_t wk_schedule_next_ms(const struct wk_schedule *s);
struct wk_job_turn wk_schedule_begin(struct wk_schedule *s, uint64_t now_ms);
void wk_schedule_end(struct wk_schedule *s, const struct wk_job_turn *turn,
                     const struct wk_job_outcome *outcome, uint64_t began_ms, uint64_t now_ms);

/* Whether the job has been failing for report_after_ms. */
bool wk_schedule_is_failing(const struct wk_schedule *s, uint64_t now_ms);
/* How long the job has had work without a break. */
uint64_t wk_schedule_behind_ms(const struct wk_schedule *s, uint64_t now_ms);
/* Whether that is longer than max_age_ms, where 0 is no limit. */
bool wk_schedule_is_overdue(const struct wk_schedule *s, uint64_t now_ms);
#endif
