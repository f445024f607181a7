/* When a disk counts as slow, and when no more. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/slow.h"

#define MS 1000u
#define NEVER 5000u

static const struct wk_slow_limits limits = { 50 * MS, 500 * MS, 960 };
static uint64_t now_ms;

/* Samples until the state changes. */
static unsigned until_change(struct wk_slow *s, uint32_t own_us, uint32_t peers_us)
{
    const bool was = s->is;
    unsigned n = 0;

    for (; s->is == was && n < NEVER; n++)
        wk_slow_sample(s, &limits, own_us, peers_us, now_ms += 1000);
    return n;
}

static void only_a_disk_far_slower_than_its_peers_is_slow(void **state)
{
    struct wk_slow s = { 0 };

    (void)state;
    assert_int_equal(until_change(&s, 40 * MS, 100), NEVER);
    assert_int_equal(until_change(&s, 300 * MS, 300 * MS), NEVER);
    assert_int_equal(until_change(&s, 300 * MS, 100 * MS), NEVER);
    assert_int_equal(until_change(&s, 300 * MS, 2 * MS), 5);
    assert_int_equal(s.own_us, 300 * MS);
}

static void short_stalls_change_nothing(void **state)
{
    struct wk_slow s = { 0 };

    (void)state;
    for (unsigned i = 0; i < 100; i++) {
        wk_slow_sample(&s, &limits, i % 5 ? 400 * MS : MS, MS, now_ms += 1000);
        assert_false(s.is);
    }
}

static void stalls_count_if_they_return_and_the_peers_have_none(void **state)
{
    struct wk_slow rare = { 0 }, shared = { 0 }, alone = { 0 };

    (void)state;
    for (unsigned i = 0; i < 100; i++) {
        now_ms += 1000;
        wk_slow_sample(&rare, &limits, i % 20 < 3 ? 2000 * MS : MS, MS, now_ms);
        wk_slow_sample(&shared, &limits, i % 2 ? 900 * MS : MS, i % 4 ? MS : 900 * MS, now_ms);
        wk_slow_sample(&alone, &limits, i % 2 ? 900 * MS : MS, MS, now_ms);
        assert_false(rare.is || shared.is);
        assert_int_equal(alone.is, i >= 13);
    }
}

static void a_disk_near_the_limit_does_not_flap(void **state)
{
    struct wk_slow s = { 0 };

    (void)state;
    assert_int_equal(until_change(&s, 50 * MS, MS), 5);
    assert_int_equal(until_change(&s, 30 * MS, MS), NEVER);
    for (unsigned i = 0; i < 100; i++) {
        wk_slow_sample(&s, &limits, i % 4 ? MS : 300 * MS, MS, now_ms += 1000);
        assert_true(s.is);
    }
}

static void each_relapse_doubles_the_wait_until_the_disk_has_been_well_for_long(void **state)
{
    static const unsigned waits[] = { 15, 30, 60, 120, 240, 480, 960, 960 };
    struct wk_slow s = { 0 };

    (void)state;
    for (size_t i = 0; i < sizeof(waits) / sizeof(waits[0]); i++) {
        assert_int_equal(until_change(&s, 300 * MS, MS), 5);
        assert_int_equal(until_change(&s, MS, MS), waits[i]);
    }
    assert_int_equal(until_change(&s, MS, MS), NEVER);
    assert_int_equal(until_change(&s, 300 * MS, MS), 5);
    assert_int_equal(until_change(&s, MS, MS), waits[0]);
}

static bool lose_after(struct wk_slow *s, unsigned good_samples)
{
    while (good_samples--)
        wk_slow_sample(s, &limits, MS, MS, now_ms += 1000);
    wk_slow_lose(s);
    wk_slow_sample(s, &limits, WK_SLOW_FAILED, MS, now_ms += 1000);
    return s->is;
}

static void a_connection_that_is_soon_lost_again_is_unreliable(void **state)
{
    struct wk_slow s = { 0 };

    (void)state;
    assert_false(lose_after(&s, 10));
    assert_false(lose_after(&s, 10));
    assert_true(lose_after(&s, 2));
}

static void the_worst_sample_is_remembered_for_some_seconds(void **state)
{
    struct wk_slow s = { 0 };

    (void)state;
    wk_slow_sample(&s, &limits, 3000 * MS, MS, now_ms += 1000);
    wk_slow_sample(&s, &limits, MS, MS, now_ms);
    wk_slow_sample(&s, &limits, 20 * MS, MS, now_ms += 4000);
    assert_int_equal(wk_slow_worst_us(&s, 5, now_ms), 3000 * MS);
    assert_int_equal(wk_slow_worst_us(&s, 4, now_ms), 20 * MS);
    assert_int_equal(wk_slow_worst_us(&s, 4, now_ms + 4000), 0);
    wk_slow_sample(&s, &limits, MS, MS, now_ms += 12000);
    assert_int_equal(wk_slow_worst_us(&s, WK_SLOW_RECENT_S, now_ms), 20 * MS);
}

static void a_verdict_with_another_cause_is_withdrawn_or_does_not_lengthen_the_wait(void **state)
{
    struct wk_slow s = { 0 };

    (void)state;
    assert_int_equal(until_change(&s, 300 * MS, MS), 5);
    wk_slow_withdraw(&s, now_ms + 1);
    assert_true(s.is);
    wk_slow_withdraw(&s, now_ms);
    assert_false(wk_slow_is_doubted(&s));
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(until_change(&s, 300 * MS, MS), 5);
        wk_slow_pardon_relapses(&s);
        assert_int_equal(until_change(&s, MS, MS), 15);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_disk_far_slower_than_its_peers_is_slow),
        cmocka_unit_test(short_stalls_change_nothing),
        cmocka_unit_test(stalls_count_if_they_return_and_the_peers_have_none),
        cmocka_unit_test(a_connection_that_is_soon_lost_again_is_unreliable),
        cmocka_unit_test(a_disk_near_the_limit_does_not_flap),
        cmocka_unit_test(each_relapse_doubles_the_wait_until_the_disk_has_been_well_for_long),
        cmocka_unit_test(the_worst_sample_is_remembered_for_some_seconds),
        cmocka_unit_test(a_verdict_with_another_cause_is_withdrawn_or_does_not_lengthen_the_wait),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
