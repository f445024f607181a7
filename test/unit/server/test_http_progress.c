/* The verdict promises a repair only while that makes progress. */
#include "../../../lib/http/health/progress.c"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define STEP_MS 2000
#define STORED_BYTES 1000000
#define NEVER 0
#define STEPS 300

/* Changes a sample that has 100 damaged replicas and no bytes. */
typedef void (*course)(struct wk_repair_sample *s, uint64_t step);

static uint64_t stalls_after_ms(course change)
{
    struct wk_repair_progress p = { 0 };

    for (uint64_t step = 0; step < STEPS; step++) {
        struct wk_repair_sample s = { .now_ms = 1000000 + step * STEP_MS,
                                      .damage = 100,
                                      .stored_bytes = STORED_BYTES };

        if (change)
            change(&s, step);
        if (wk_repair_stalls(&p, &s))
            return step * STEP_MS;
    }
    return NEVER;
}

static void keeps_reopening(struct wk_repair_sample *s, uint64_t step)
{
    s->damage = step % 2 ? 0 : 1;
}

static void repeats_itself(struct wk_repair_sample *s, uint64_t step)
{
    s->bytes = step * STORED_BYTES;
}

static void a_repair_without_progress_stalls(void **state)
{
    const uint64_t rounds_ms = (uint64_t)ROUNDS * STEP_MS;

    (void)state;
    assert_in_range(stalls_after_ms(NULL), WK_REPAIR_STALLED_MS, WK_REPAIR_STALLED_MS + STEP_MS);
    assert_in_range(stalls_after_ms(keeps_reopening), WK_REPAIR_STALLED_MS,
                    WK_REPAIR_STALLED_MS + STEP_MS);
    assert_in_range(stalls_after_ms(repeats_itself), rounds_ms + WK_REPAIR_STALLED_MS,
                    rounds_ms + WK_REPAIR_STALLED_MS + STEP_MS);
}

static void shrinks(struct wk_repair_sample *s, uint64_t step)
{
    s->damage -= step / 10;
}

static void reads_slowly(struct wk_repair_sample *s, uint64_t step)
{
    s->bytes = step;
}

static void waits_for_a_node(struct wk_repair_sample *s, uint64_t step)
{
    (void)step;
    s->waits = true;
}

static void ends(struct wk_repair_sample *s, uint64_t step)
{
    s->damage = step < 10;
}

static void a_slow_waiting_or_finished_repair_does_not(void **state)
{
    (void)state;
    assert_int_equal(stalls_after_ms(shrinks), NEVER);
    assert_int_equal(stalls_after_ms(reads_slowly), NEVER);
    assert_int_equal(stalls_after_ms(waits_for_a_node), NEVER);
    assert_int_equal(stalls_after_ms(ends), NEVER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_repair_without_progress_stalls),
        cmocka_unit_test(a_slow_waiting_or_finished_repair_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
