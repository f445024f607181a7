/* How often passwords may be tried, and that guesses of others shut nobody out. */
#include "../../../lib/http/auth/attempts.c"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define NOW 1700000000

static const wkim_slice admin = {(const uint8_t *)"admin", 5};
static const wkim_slice guest = {(const uint8_t *)"guest", 5};
static struct wk_attempts a;

static int setup(void **state)
{
    (void)state;
    wk_attempts_init(&a);
    a.key = 12345; /* no two of these tests share a door */
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    wk_attempts_fini(&a);
    return 0;
}

static void ten_wrong_ones_close_the_door_to_an_address_for_the_minute(void **state)
{
    (void)state;
    for (int i = 0; i < WK_ATTEMPTS_ADDRESS; i++)
        assert_true(wk_attempts_take(&a, "1.1.1.1", i % 2 ? admin : guest, NOW));
    assert_false(wk_attempts_take(&a, "1.1.1.1", admin, NOW + 59));
    assert_true(wk_attempts_take(&a, "1.1.1.2", admin, NOW + 59));
    assert_true(wk_attempts_take(&a, "1.1.1.1", admin, NOW + 60));
}

static void right_ones_do_not_count(void **state)
{
    (void)state;
    for (int i = 0; i < 100; i++) {
        assert_true(wk_attempts_take(&a, "1.1.1.1", admin, NOW));
        wk_attempts_right(&a, "1.1.1.1", admin);
    }
}

static void an_account_guessed_at_from_everywhere_is_slowed(void **state)
{
    char address[32];
    int open = 0;

    (void)state;
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(address, sizeof(address), "10.0.%d.%d", i / 200, i % 200);
        open += wk_attempts_take(&a, address, admin, NOW + 1 + i / 100);
    }
    assert_in_range(open, WK_ATTEMPTS_ACCOUNT, WK_ATTEMPTS_ACCOUNT + 10);
    assert_true(wk_attempts_take(&a, "2.2.2.2", guest, NOW + 10));
    /* A new place of the real user has its turn once a second. */
    assert_true(wk_attempts_take(&a, "2.2.2.2", admin, NOW + 12));
}

static void who_was_here_before_is_not_shut_out_by_others(void **state)
{
    char address[32];

    (void)state;
    assert_true(wk_attempts_take(&a, "1.1.1.1", admin, NOW));
    wk_attempts_right(&a, "1.1.1.1", admin);
    for (int i = 0; i < 20; i++)
        (void)wk_attempts_take(&a, "1.1.1.1", guest, NOW);
    for (int i = 0; i < 200; i++) {
        (void)snprintf(address, sizeof(address), "10.0.0.%d", i);
        (void)wk_attempts_take(&a, address, admin, NOW);
    }
    assert_false(wk_attempts_take(&a, "1.1.1.1", guest, NOW));
    assert_false(wk_attempts_take(&a, "3.3.3.3", admin, NOW));
    assert_true(wk_attempts_take(&a, "1.1.1.1", admin, NOW));
    /* But for him, too, ten a minute are enough. */
    for (int i = 1; i < WK_ATTEMPTS_ADDRESS; i++)
        assert_true(wk_attempts_take(&a, "1.1.1.1", admin, NOW));
    assert_false(wk_attempts_take(&a, "1.1.1.1", admin, NOW));
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(ten_wrong_ones_close_the_door_to_an_address_for_the_minute),
        T(right_ones_do_not_count),
        T(an_account_guessed_at_from_everywhere_is_slowed),
        T(who_was_here_before_is_not_shut_out_by_others),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
