/* The token bucket and the fair queue. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include "quota/bucket.h"
#include "quota/fair.h"
#include "quota/rates.h"
#include "base/buf.h"
#include <wkim/error.h>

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

#define DAY_US UINT64_C(86400000000)

static int take(struct wk_rates *r, int key, uint64_t limit, uint64_t count, uint64_t now_us,
                uint64_t *wait_us)
{
    const struct wk_rate_limit rate = { limit, DAY_US };

    return wk_rates_take(r, wk_slice(&key, sizeof(key)), rate, count, now_us, wait_us);
}

static void a_key_takes_all_tokens_or_none_and_learns_when(void **state)
{
    const uint64_t gib = UINT64_C(1) << 30;
    struct wk_rates r;
    uint64_t wait_us;
    (void)state;

    wk_rates_init(&r, 1024, 1);
    assert_int_equal(take(&r, 1, 0, gib, 5, &wait_us), WKIM_OK);
    assert_null(r.buckets);
    assert_int_equal(take(&r, 1, 8 * gib, 8 * gib + 1, 5, &wait_us), WKIM_ETOOBIG);
    assert_int_equal(take(&r, 1, 8 * gib, 6 * gib, 5, &wait_us), WKIM_OK);
    assert_int_equal(take(&r, 1, 8 * gib, 4 * gib, 5, &wait_us), WKIM_EBUSY);
    assert_int_equal(wait_us, DAY_US / 4);
    assert_int_equal(take(&r, 2, 8 * gib, 8 * gib, 5, &wait_us), WKIM_OK);
    assert_int_equal(take(&r, 1, 8 * gib, 4 * gib, 4 + DAY_US / 4, &wait_us), WKIM_EBUSY);
    assert_int_equal(take(&r, 1, 8 * gib, 4 * gib, 5 + DAY_US / 4, &wait_us), WKIM_OK);
    wk_rates_fini(&r);
}

static void a_refund_gives_back_one_charge_of_its_own_key(void **state)
{
    const struct wk_rate_limit rate = { 2, DAY_US };
    struct wk_rates r;
    uint64_t wait_us;
    (void)state;

    wk_rates_init(&r, WK_RATES_WAYS, 1);
    wk_rates_refund(&r, WK_LIT("ann"), rate, 1);
    assert_int_equal(wk_rates_take(&r, WK_LIT("ann"), rate, 2, 5, &wait_us), WKIM_OK);
    wk_rates_refund(&r, WK_LIT("bob"), rate, 1);
    assert_int_equal(wk_rates_take(&r, WK_LIT("ann"), rate, 1, 5, &wait_us), WKIM_EBUSY);
    wk_rates_refund(&r, WK_LIT("ann"), rate, 1);
    assert_int_equal(wk_rates_take(&r, WK_LIT("ann"), rate, 1, 5, &wait_us), WKIM_OK);
    assert_int_equal(wk_rates_take(&r, WK_LIT("ann"), rate, 1, 5, &wait_us), WKIM_EBUSY);
    wk_rates_fini(&r);
}

static void no_key_gains_tokens_from_a_crowded_table(void **state)
{
    struct wk_rates r;
    uint64_t wait_us;
    int taken[100] = { 0 };
    (void)state;

    wk_rates_init(&r, WK_RATES_WAYS, 1);
    for (int round = 0; round < 40; round++) {
        for (int key = 0; key < 100; key++) {
            for (int i = 0; i < (key == 7 ? 9 : 1); i++)
                taken[key] += take(&r, key, 30, 1, 5, &wait_us) == WKIM_OK;
        }
    }
    for (int key = 0; key < 100; key++)
        assert_in_range(taken[key], 1, 30);
    wk_rates_fini(&r);
}

static void a_key_has_all_its_tokens_beside_many_spent_ones(void **state)
{
    struct wk_rates r;
    uint64_t wait_us;
    (void)state;

    wk_rates_init(&r, 4096, 1);
    for (int key = 0; key < 1024; key++)
        assert_int_equal(take(&r, key, 30, 30, 5, &wait_us), WKIM_OK);
    for (int key = 0; key < 1024; key++)
        assert_int_equal(take(&r, key, 30, 1, 5, &wait_us), WKIM_EBUSY);
    wk_rates_fini(&r);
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
        cmocka_unit_test(a_key_takes_all_tokens_or_none_and_learns_when),
        cmocka_unit_test(a_refund_gives_back_one_charge_of_its_own_key),
        cmocka_unit_test(no_key_gains_tokens_from_a_crowded_table),
        cmocka_unit_test(a_key_has_all_its_tokens_beside_many_spent_ones),
        cmocka_unit_test(a_round_has_one_slice_and_newcomers_do_not_overtake),
        cmocka_unit_test(an_overrun_shortens_later_slices_up_to_a_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
