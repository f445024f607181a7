/* When a shard refuses SENDs, when a node is short of CPU time, and how it shares its memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include "quota/cpu_use.h"
#include "quota/overload.h"

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)
#define MANY 8192
#define SLOW_MS 251
#define HOLD_MS 3000

static struct wk_overload policy;
static struct wk_unanswered backlog;
static uint64_t now_ms;

static int reset(void **state)
{
    (void)state;
    policy = (struct wk_overload){};
    backlog = (struct wk_unanswered){ .bytes_max = 16 * MIB };
    now_ms = 1000000;
    return 0;
}

/* Gives an answer every 50 ms, five in a period. After each, the SENDs change by `growth`. */
static void answer(unsigned count, uint64_t waited_ms, int64_t growth)
{
    for (unsigned i = 0; i < count; i++) {
        wk_overload_note_answer(&policy, now_ms, waited_ms, &backlog);
        backlog.sends += (uint64_t)growth;
        now_ms += 50;
    }
}

static bool refuses(void)
{
    return wk_overload_refuses(&policy, now_ms, &backlog, false);
}

static void overload(void)
{
    backlog.sends = MANY;
    answer(10, SLOW_MS, 0);
    assert_false(refuses());
    answer(1, SLOW_MS, 0);
    assert_true(refuses());
}

static void a_shard_that_stays_behind_keeps_half_and_more_for_single_sends(void **state)
{
    (void)state;
    overload();
    backlog.sends = MANY / 2 - 1;
    assert_false(refuses());
    backlog.sends = MANY / 2;
    assert_true(refuses());
    backlog.sends = MANY / 4 * 3 - 1;
    assert_false(wk_overload_refuses(&policy, now_ms, &backlog, true));
    backlog.sends++;
    assert_true(wk_overload_refuses(&policy, now_ms, &backlog, true));
}

static void receivers_that_lag_refuse_more_but_neither_start_nor_prolong_it(void **state)
{
    (void)state;
    backlog.receivers_lag = true;
    overload();
    backlog.sends = 0;
    now_ms += HOLD_MS - 1;
    assert_true(refuses());
    now_ms++;
    assert_false(refuses());
}

static void shedding_lasts_while_it_is_needed(void **state)
{
    (void)state;
    overload();
    for (int i = 0; i < 10; i++) {
        now_ms += HOLD_MS - 1;
        assert_true(refuses());
    }
    now_ms += HOLD_MS;
    assert_false(refuses());
}

static void a_slow_machine_serves_an_ordinary_burst(void **state)
{
    (void)state;
    backlog.sends = MANY - 1;
    answer(1000, 60000, 0);
    assert_false(refuses());
}

static void a_fast_machine_may_have_what_it_serves_in_a_second(void **state)
{
    (void)state;
    backlog.sends = 20000;
    for (int ms = 0; ms < 2000; ms++, now_ms++) {
        for (int i = 0; i < 20; i++)
            wk_overload_note_answer(&policy, now_ms, 1000, &backlog);
        assert_false(refuses());
    }
}

static void nothing_is_refused_during_an_election_or_while_the_shard_catches_up(void **state)
{
    (void)state;
    backlog.sends = 100;
    answer(20, 5, 0);
    now_ms += 10000;
    backlog.sends = 100000;
    assert_false(refuses());
    while (backlog.sends) {
        answer(1, 10000, -100);
        assert_false(refuses());
    }
}

static void a_slot_that_does_not_answer_in_time_refuses_nothing_for_the_others(void **state)
{
    (void)state;
    backlog.sends = MANY;
    for (int i = 0; i < 100; i++) {
        answer(1, 10000, 100);
        answer(2, SLOW_MS - 1, 100);
        assert_false(refuses());
    }
}

static void a_few_long_messages_that_keep_the_memory_full_are_an_overload(void **state)
{
    (void)state;
    backlog = (struct wk_unanswered){ 16, 16 * MIB, 16 * MIB, .senders_wait = true };
    answer(20, 5, 0);
    assert_false(refuses());
    answer(1, 5, 0);
    backlog.bytes = 8 * MIB;
    assert_true(refuses());
    backlog.bytes--;
    assert_false(refuses());
}

static void a_backlog_that_falls_because_senders_wait_is_no_recovery(void **state)
{
    (void)state;
    backlog.sends = 2 * MANY;
    backlog.senders_wait = true;
    answer(10, SLOW_MS, -1);
    assert_false(refuses());
    answer(1, SLOW_MS, -1);
    assert_true(refuses());
}

static void bursts_that_fill_the_memory_do_not_add_up(void **state)
{
    (void)state;
    backlog.bytes = backlog.bytes_max;
    for (int i = 0; i < 100; i++) {
        backlog.senders_wait = true;
        answer(19, 5, 0);
        assert_false(refuses());
        backlog.senders_wait = false;
        answer(1, 5, 0);
    }
}

static bool is_short_after_using(struct wk_cpu_use *u, uint64_t us_in_a_second)
{
    wk_cpu_use_sample(u, u->sampled_us + 1000000, u->used_us + us_in_a_second);
    return u->is_short;
}

static void cpu_time_is_short_from_a_third_of_the_cores_down_to_an_eighth(void **state)
{
    struct wk_cpu_use u = { .cores = 1.5 };
    (void)state;

    assert_false(is_short_after_using(&u, 9000000));
    assert_false(wk_cpu_use_is_stale(&u, u.sampled_us + WK_CPU_USE_PERIOD_US - 1));
    assert_true(wk_cpu_use_is_stale(&u, u.sampled_us + WK_CPU_USE_PERIOD_US));
    assert_false(is_short_after_using(&u, 499999));
    assert_true(is_short_after_using(&u, 500000));
    assert_true(is_short_after_using(&u, 187500));
    assert_false(is_short_after_using(&u, 187499));
}

#define TEST(name) cmocka_unit_test_setup(name, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_shard_that_stays_behind_keeps_half_and_more_for_single_sends),
        TEST(receivers_that_lag_refuse_more_but_neither_start_nor_prolong_it),
        TEST(shedding_lasts_while_it_is_needed),
        TEST(a_slow_machine_serves_an_ordinary_burst),
        TEST(a_fast_machine_may_have_what_it_serves_in_a_second),
        TEST(nothing_is_refused_during_an_election_or_while_the_shard_catches_up),
        TEST(a_slot_that_does_not_answer_in_time_refuses_nothing_for_the_others),
        TEST(a_few_long_messages_that_keep_the_memory_full_are_an_overload),
        TEST(a_backlog_that_falls_because_senders_wait_is_no_recovery),
        TEST(bursts_that_fill_the_memory_do_not_add_up),
        TEST(cpu_time_is_short_from_a_third_of_the_cores_down_to_an_eighth),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
