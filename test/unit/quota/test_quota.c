/* The token bucket and the fair queue. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include "quota/bucket.h"
#include "quota/fair.h"

#include <cmocka.h>

static void a_bucket_holds_one_second_and_refills_evenly(void **state)
{
    struct wk_bucket b = { 0 };
    (void)state;

    for (int i = 0; i < 10; i++)
        assert_true(wk_bucket_take(&b, 5000000, 10));
    assert_false(wk_bucket_take(&b, 5099999, 10));
    assert_true(wk_bucket_take(&b, 5100000, 10));
    assert_false(wk_bucket_take(&b, 5100000, 10));
    assert_true(wk_bucket_take(&b, 5100000, 0));
}

static void a_large_charge_is_paid_off_over_time(void **state)
{
    struct wk_bucket b = { 0 };
    (void)state;

    wk_bucket_charge(&b, 5000000, wk_bucket_cost(300, 100));
    assert_true(wk_bucket_overdrawn(&b, 6999999));
    assert_false(wk_bucket_overdrawn(&b, 7000000));
    assert_int_equal(wk_bucket_debt(&b, 9000000), 0);
}

static void a_round_has_one_slice_and_newcomers_do_not_overtake(void **state)
{
    struct wk_fair q;
    struct wk_list first;
    (void)state;

    wk_fair_init(&q, 0);
    wk_fair_begin(&q, 1, 1000, 250);
    assert_true(wk_fair_admits(&q, 1249));
    wk_fair_begin(&q, 1, 1250, 250);
    assert_false(wk_fair_admits(&q, 1250));
    wk_list_push(&q.waiting, &first);
    wk_fair_begin(&q, 2, 2000, 250);
    assert_false(wk_fair_admits(&q, 2000));
    assert_true(wk_fair_ready(&q, 2000));
}

static void an_overrun_shortens_later_slices_up_to_a_limit(void **state)
{
    struct wk_fair q;
    (void)state;

    wk_fair_init(&q, 300);
    wk_fair_begin(&q, 1, 0, 250);
    assert_false(wk_fair_has_time(&q, 9000));
    wk_fair_begin(&q, 2, 10000, 250);
    assert_false(wk_fair_has_time(&q, 10000));
    wk_fair_begin(&q, 3, 11000, 250);
    assert_true(wk_fair_has_time(&q, 11199));
    assert_false(wk_fair_has_time(&q, 11200));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bucket_holds_one_second_and_refills_evenly),
        cmocka_unit_test(a_large_charge_is_paid_off_over_time),
        cmocka_unit_test(a_round_has_one_slice_and_newcomers_do_not_overtake),
        cmocka_unit_test(an_overrun_shortens_later_slices_up_to_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
