/* A job has three reasons to run, and each has its own time: new or periodic work is due, failed
 * work may be repeated, or the rate allows the rest of a long piece of work.  Keeping them apart
 * means that one file which cannot be deleted delays no other, and that a slow pass over a folder
 * does not stop what the same job does each second.
 *
 * What always holds:
 *   - The pause before failed work is repeated doubles with each failed attempt, up to a maximum.
 *   - Only an attempt that ends well ends the backoff.  New work that succeeds does not. */
#include "node/jobs/schedule.h"

static uint64_t schedule_earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms < b_ms ? a_ms : b_ms;
}

static uint64_t schedule_since(uint64_t then_ms, uint64_t now_ms)
{
    return then_ms < now_ms ? now_ms - then_ms : 0;
}

struct wk_schedule wk_schedule_of(const struct wk_job_policy *policy)
{
    struct wk_schedule s = { .policy = policy, .due_ms = WK_JOB_NEVER };

    wk_schedule_clear(&s);
    return s;
}

void wk_schedule_ask(struct wk_schedule *s)
{
    s->due_ms = 0;
}

void wk_schedule_retry(struct wk_schedule *s)
{
    s->retry_ms = 0;
}

void wk_schedule_clear(struct wk_schedule *s)
{
    s->retry_ms = s->behind_since_ms = s->failing_since_ms = WK_JOB_NEVER;
    s->failures = 0;
    s->has_more = s->is_retrying = false;
}

uint64_t wk_schedule_next_ms(const struct wk_schedule *s)
{
    uint64_t next_ms = s->due_ms;

    if (s->failures && !s->is_retrying)
        next_ms = schedule_earlier(next_ms, s->retry_ms);
    if (s->has_more)
        next_ms = schedule_earlier(next_ms, s->rested_ms);
    return next_ms;
}

struct wk_job_turn wk_schedule_begin(struct wk_schedule *s, uint64_t now_ms)
{
    const struct wk_job_turn turn = {
        .retries = !s->failures || s->is_retrying || now_ms >= s->retry_ms,
        .is_rested = now_ms >= s->rested_ms,
        .failing_ms = schedule_since(s->failing_since_ms, now_ms),
    };

    s->due_ms = WK_JOB_NEVER;
    if (turn.retries)
        s->retry_ms = WK_JOB_NEVER;
    s->behind_since_ms = schedule_earlier(s->behind_since_ms, now_ms);
    return turn;
}

static uint64_t schedule_backoff_ms(const struct wk_schedule *s)
{
    uint64_t ms = s->policy->backoff_ms;

    for (uint32_t i = 1; i < s->failures && ms < s->policy->backoff_max_ms; i++)
        ms *= 2;
    return schedule_earlier(ms, s->policy->backoff_max_ms);
}

void wk_schedule_end(struct wk_schedule *s, const struct wk_job_turn *turn,
                     const struct wk_job_outcome *outcome, uint64_t began_ms, uint64_t now_ms)
{
    if (outcome->again_ms != WK_JOB_NEVER)
        s->due_ms = schedule_earlier(s->due_ms, now_ms + outcome->again_ms);
    if (outcome->rate && outcome->used) {
        const uint64_t from_ms = s->rested_ms > began_ms ? s->rested_ms : began_ms;

        s->rested_ms = from_ms + outcome->used * 1000 / outcome->rate;
    }
    s->has_more = outcome->has_more;
    if (!turn->retries)
        return;
    s->is_retrying = !outcome->has_failed && outcome->has_more;
    if (outcome->has_failed) {
        s->failures++;
        s->failing_since_ms = schedule_earlier(s->failing_since_ms, now_ms);
        s->retry_ms = schedule_earlier(s->retry_ms, now_ms + schedule_backoff_ms(s));
    } else if (!outcome->has_more) {
        wk_schedule_clear(s);
    }
}

bool wk_schedule_is_failing(const struct wk_schedule *s, uint64_t now_ms)
{
    return s->failures && !s->is_retrying &&
           schedule_since(s->failing_since_ms, now_ms) >= s->policy->report_after_ms;
}

uint64_t wk_schedule_behind_ms(const struct wk_schedule *s, uint64_t now_ms)
{
    return schedule_since(s->behind_since_ms, now_ms);
}

bool wk_schedule_is_overdue(const struct wk_schedule *s, uint64_t now_ms)
{
    return s->policy->max_age_ms && wk_schedule_behind_ms(s, now_ms) > s->policy->max_age_ms;
}
