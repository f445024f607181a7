/* When a background job runs, and when it is reported.  The test gives the time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "node/jobs/schedule.h"

#define NEVER WK_JOB_NEVER

static const struct wk_job_policy policy = {
    .backoff_ms = 1000, .backoff_max_ms = 5000, .report_after_ms = 3000, .max_age_ms = 60000
};
static const struct wk_job_outcome done = { .again_ms = NEVER };
static const struct wk_job_outcome failed = { .has_failed = true, .again_ms = NEVER };
static const struct wk_job_outcome more = { .has_more = true, .again_ms = NEVER };

/* A step that takes no time. */
static struct wk_job_turn step(struct wk_schedule *s, uint64_t now_ms, struct wk_job_outcome o)
{
    const struct wk_job_turn turn = wk_schedule_begin(s, now_ms);

    wk_schedule_end(s, &turn, &o, now_ms, now_ms);
    return turn;
}

static void a_job_runs_when_it_is_asked_or_has_asked(void **state)
{
    struct wk_schedule s = wk_schedule_of(&policy);
    (void)state;

    assert_int_equal(wk_schedule_next_ms(&s), NEVER);
    wk_schedule_retry(&s);
    assert_int_equal(wk_schedule_next_ms(&s), NEVER);
    wk_schedule_ask(&s);
    assert_int_equal(wk_schedule_next_ms(&s), 0);
    step(&s, 100, (struct wk_job_outcome){ .again_ms = 2000 });
    assert_int_equal(wk_schedule_next_ms(&s), 2100);
    step(&s, 2100, done);
    assert_int_equal(wk_schedule_next_ms(&s), NEVER);
}

static void what_is_asked_during_a_step_is_not_lost(void **state)
{
    struct wk_schedule s = wk_schedule_of(&policy);
    struct wk_job_turn turn = wk_schedule_begin(&s, 100);
    (void)state;

    wk_schedule_ask(&s);
    wk_schedule_end(&s, &turn, &(struct wk_job_outcome){ .again_ms = 2000 }, 100, 200);
    assert_int_equal(wk_schedule_next_ms(&s), 0);
    turn = wk_schedule_begin(&s, 200);
    wk_schedule_retry(&s);
    wk_schedule_end(&s, &turn, &failed, 200, 300);
    assert_int_equal(wk_schedule_next_ms(&s), 0);
    assert_true(step(&s, 300, failed).retries);
    assert_int_equal(wk_schedule_next_ms(&s), 2300);
}

static void the_backoff_doubles_up_to_its_maximum_and_ends_with_a_success(void **state)
{
    static const uint64_t times[] = { 0, 1000, 3000, 7000, 12000, 17000 };
    struct wk_schedule s = wk_schedule_of(&policy);
    (void)state;

    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(step(&s, times[i], failed).failing_ms, times[i]);
        assert_int_equal(wk_schedule_next_ms(&s), times[i + 1]);
    }
    for (int i = 0; i < 100; i++)
        step(&s, wk_schedule_next_ms(&s), failed);
    assert_int_equal(wk_schedule_next_ms(&s), 517000);
    step(&s, 517000, done);
    assert_int_equal(wk_schedule_next_ms(&s), NEVER);
    step(&s, 600000, failed);
    assert_int_equal(wk_schedule_next_ms(&s), 601000);
}

static void new_work_neither_waits_for_the_backoff_nor_changes_it(void **state)
{
    struct wk_schedule s = wk_schedule_of(&policy);
    (void)state;

    step(&s, 0, failed);
    step(&s, 1000, failed);
    wk_schedule_ask(&s);
    assert_int_equal(wk_schedule_next_ms(&s), 0);
    assert_false(step(&s, 1500, done).retries);
    assert_false(step(&s, 2999, failed).retries);
    assert_int_equal(wk_schedule_next_ms(&s), 3000);
    assert_true(step(&s, 3000, failed).retries);
    assert_int_equal(wk_schedule_next_ms(&s), 7000);
}

static void an_attempt_of_several_steps_keeps_the_backoff_until_it_ends(void **state)
{
    struct wk_schedule s = wk_schedule_of(&policy);
    (void)state;

    step(&s, 0, failed);
    step(&s, 4000, more);
    assert_false(wk_schedule_is_failing(&s, 4000));
    assert_true(step(&s, 4000, failed).retries);
    assert_true(wk_schedule_is_failing(&s, 4000));
    assert_int_equal(wk_schedule_next_ms(&s), 6000);
}

static void the_rate_delays_only_the_rest_of_the_work(void **state)
{
    struct wk_schedule s = wk_schedule_of(&policy);
    const struct wk_job_turn turn = wk_schedule_begin(&s, 1000);
    struct wk_job_outcome o = { .has_more = true, .again_ms = 1000, .used = 250, .rate = 100 };
    (void)state;

    wk_schedule_end(&s, &turn, &o, 1000, 1200);
    assert_int_equal(wk_schedule_next_ms(&s), 2200);
    o.used = 0;
    assert_false(step(&s, 2200, o).is_rested);
    assert_false(step(&s, 3200, o).is_rested);
    assert_int_equal(wk_schedule_next_ms(&s), 3500);
    o.used = 10;
    assert_true(step(&s, 3500, o).is_rested);
    assert_int_equal(wk_schedule_next_ms(&s), 3600);
}

static void a_job_is_reported_when_it_keeps_failing_or_does_not_catch_up(void **state)
{
    struct wk_schedule s = wk_schedule_of(&policy);
    (void)state;

    step(&s, 1000, failed);
    assert_false(wk_schedule_is_failing(&s, 3999));
    assert_true(wk_schedule_is_failing(&s, 4000));
    wk_schedule_clear(&s);
    assert_false(wk_schedule_is_failing(&s, 4000));
    assert_int_equal(wk_schedule_next_ms(&s), NEVER);

    step(&s, 10000, more);
    (void)wk_schedule_begin(&s, 20000); /* This step hangs. */
    assert_int_equal(wk_schedule_behind_ms(&s, 70000), 60000);
    assert_false(wk_schedule_is_overdue(&s, 70000));
    assert_true(wk_schedule_is_overdue(&s, 70001));
    step(&s, 80000, done);
    assert_int_equal(wk_schedule_behind_ms(&s, 90000), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_job_runs_when_it_is_asked_or_has_asked),
        cmocka_unit_test(what_is_asked_during_a_step_is_not_lost),
        cmocka_unit_test(the_backoff_doubles_up_to_its_maximum_and_ends_with_a_success),
        cmocka_unit_test(new_work_neither_waits_for_the_backoff_nor_changes_it),
        cmocka_unit_test(an_attempt_of_several_steps_keeps_the_backoff_until_it_ends),
        cmocka_unit_test(the_rate_delays_only_the_rest_of_the_work),
        cmocka_unit_test(a_job_is_reported_when_it_keeps_failing_or_does_not_catch_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
