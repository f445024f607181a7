/* The growth of a disk, from its use hour by hour. */
#include "cluster/disk_history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define HOUR_MS UINT64_C(3600000)

struct growth {
    uint64_t least, most;
};

/* What is reported between this day and day 100. */
static struct growth observe(uint64_t (*used)(uint64_t hour), uint64_t from_day)
{
    struct growth seen = { UINT64_MAX, 0 };
    struct wk_disk_history h = { 0 };

    for (uint64_t hour = 0; hour < 2400; hour++) {
        (void)wk_disk_history_add(&h, hour * HOUR_MS, used(hour));
        const uint64_t growth = wk_disk_history_growth(&h);

        if (hour < from_day * 24)
            continue;
        seen.least = growth < seen.least ? growth : seen.least;
        seen.most = growth > seen.most ? growth : seen.most;
    }
    return seen;
}

static uint64_t compactions(uint64_t hour)
{
    return hour % 7 * 5000;
}

static uint64_t weekly_clean_up(uint64_t hour)
{
    return hour % 168 * 1000;
}

static uint64_t burst_over_midnight(uint64_t hour)
{
    return hour < 950 ? 0 : hour < 970 ? (hour - 950) * 1000 : 20000;
}

static uint64_t steady(uint64_t hour)
{
    return hour * 1000 + compactions(hour);
}

static uint64_t working_days(uint64_t hour)
{
    return (hour / 168 * 120 + (hour % 168 < 120 ? hour % 168 : 120)) * 1000;
}

static void cycles_and_bursts_are_no_growth(void **state)
{
    (void)state;
    assert_int_equal(observe(compactions, 0).most, 0);
    assert_int_equal(observe(burst_over_midnight, 0).most, 0);
    assert_int_equal(observe(weekly_clean_up, 7).most, 0);
}

static void growth_shows_through_compactions_and_weekends(void **state)
{
    (void)state;
    assert_in_range(observe(steady, 3).least, 20000, 24000);
    assert_in_range(observe(steady, 3).most, 24000, 28000);
    assert_in_range(observe(working_days, 14).least, 8000, 24000);
}

static void a_clock_that_is_set_back_forgets_the_later_days(void **state)
{
    struct wk_disk_history h = { 0 };

    (void)state;
    for (uint64_t day = 0; day < 4; day++) {
        (void)wk_disk_history_add(&h, 9000 * HOUR_MS, 5);
        (void)wk_disk_history_add(&h, day * 24 * HOUR_MS, day * 100);
    }
    assert_int_equal(wk_disk_history_growth(&h), 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cycles_and_bursts_are_no_growth),
        cmocka_unit_test(growth_shows_through_compactions_and_weekends),
        cmocka_unit_test(a_clock_that_is_set_back_forgets_the_later_days),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
