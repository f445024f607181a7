/* Which connections go when memory, places or patience run out. */
#include "quota/pool.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void the_address_that_holds_most_pays_with_its_oldest(void **state)
{
    struct wk_wait x[5] = {{.group = 1}, {.group = 1}, {.group = 2}, {.group = 2}, {.group = 2}};
    struct wk_pool w;

    (void)state;
    wk_pool_init(&w);
    assert_null(wk_pool_heaviest(&w));
    assert_null(wk_pool_oldest(&w));
    for (uint32_t i = 0; i < 5; i++)
        wk_pool_set(&w, &x[i], WK_WAIT_CLIENT, i);
    wk_pool_hold(&w, &x[1], 100);
    wk_pool_hold(&w, &x[3], 30);
    wk_pool_hold(&w, &x[4], 30);
    assert_int_equal(w.bytes, 160);
    assert_ptr_equal(wk_pool_heaviest(&w), &x[1]);
    assert_ptr_equal(wk_pool_oldest(&w), &x[2]);
    wk_pool_hold(&w, &x[1], 50);
    assert_ptr_equal(wk_pool_heaviest(&w), &x[3]);
    wk_pool_hold(&w, &x[3], 0);
    assert_ptr_equal(wk_pool_heaviest(&w), &x[1]);
    /* What is under way keeps its memory and is nobody's victim. */
    wk_pool_set(&w, &x[1], WK_WAIT_NOBODY, 9);
    assert_int_equal(w.bytes, 80);
    assert_int_equal(w.n, 4);
    assert_ptr_equal(wk_pool_heaviest(&w), &x[4]);
    for (size_t i = 0; i < 5; i++) {
        wk_pool_set(&w, &x[i], WK_WAIT_NOBODY, 9);
        wk_pool_hold(&w, &x[i], 0);
    }
    assert_int_equal(w.bytes + w.n + w.n_idle, 0);
    assert_null(wk_pool_heaviest(&w));
    assert_null(wk_pool_oldest(&w));
}

/* Whoever idles with many connections does not push out those of others. */
static void of_idle_ones_the_address_with_most_pays_too(void **state)
{
    struct wk_wait x[4] = {{.group = 1}, {.group = 2}, {.group = 2}, {.group = 2}};
    struct wk_pool w;

    (void)state;
    wk_pool_init(&w);
    for (uint32_t i = 0; i < 4; i++)
        wk_pool_set(&w, &x[i], WK_WAIT_IDLE, i);
    assert_ptr_equal(wk_pool_idlest(&w), &x[1]);
    wk_pool_set(&w, &x[1], WK_WAIT_NOBODY, 9);
    wk_pool_set(&w, &x[2], WK_WAIT_NOBODY, 9);
    assert_ptr_equal(wk_pool_idlest(&w), &x[0]);
}

struct swept {
    struct wk_pool *w;
    const struct wk_wait *first;
    unsigned late;
};

static void on_late(struct wk_wait *x, void *arg)
{
    struct swept *s = arg;

    s->late |= 1u << (x - s->first);
    wk_pool_set(s->w, x, WK_WAIT_NOBODY, 0);
}

static unsigned sweep(struct wk_pool *w, const struct wk_wait *first, uint32_t now_s)
{
    struct swept s = {w, first, 0};

    wk_pool_sweep(w, now_s, 120, 10, on_late, &s);
    return s.late;
}

static void a_wait_ends_but_who_sends_has_longer(void **state)
{
    struct wk_wait x[4] = {{.group = 1}, {.group = 1}, {.group = 7}, {.group = 7}};
    struct wk_pool w;

    (void)state;
    wk_pool_init(&w);
    wk_pool_set(&w, &x[0], WK_WAIT_CLIENT, 100);
    wk_pool_set(&w, &x[1], WK_WAIT_CLIENT, 100);
    wk_pool_set(&w, &x[2], WK_WAIT_IDLE, 100);
    wk_pool_set(&w, &x[3], WK_WAIT_CLIENT, 100);
    wk_pool_set(&w, &x[3], WK_WAIT_CLIENT, 105); /* the same wait */
    x[1].moved = 2 * WK_WAIT_RATE;
    assert_int_equal(sweep(&w, x, 110), 0);
    assert_int_equal(sweep(&w, x, 111), 1 | 8);
    assert_int_equal(sweep(&w, x, 112), 0);
    assert_int_equal(sweep(&w, x, 113), 2);
    assert_int_equal(sweep(&w, x, 220), 0);
    assert_ptr_equal(wk_pool_idlest(&w), &x[2]);
    assert_int_equal(sweep(&w, x, 221), 4);
    assert_null(wk_pool_idlest(&w));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_address_that_holds_most_pays_with_its_oldest),
        cmocka_unit_test(of_idle_ones_the_address_with_most_pays_too),
        cmocka_unit_test(a_wait_ends_but_who_sends_has_longer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
