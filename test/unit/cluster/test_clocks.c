#include "cluster/clocks.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdlib.h>
#include "base/error.h"

#define EPOCH_MS 1700000000000LL
#define HOUR_MS 3600000LL
#define DAY_MS (24 * HOUR_MS)
#define NODES 3

static struct machine {
    struct wk_clock system;
    struct wk_clocks *clocks; /* NULL: it is down */
    struct wk_clocks_state last;
    struct wk_setbacks setbacks;
    bool closed; /* These three are its file. */
    int64_t offset_ms;
    uint64_t paused_ms; /* which its monotonic clock has missed */
} machines[NODES + 1];
static uint32_t members;
static uint64_t now_ms, there_ms, back_ms; /* the last two: how long probes and answers take */
static _Atomic uint64_t delay_ms;
static const struct wk_log no_log;

static uint64_t read_now_us(void *user)
{
    const struct machine *m = user;

    return (now_ms - m->paused_ms + 77000 * (uint64_t)(m - machines)) * 1000;
}

static uint64_t read_wall_ms(void *user)
{
    return (uint64_t)(EPOCH_MS + (int64_t)now_ms + ((struct machine *)user)->offset_ms);
}

static void write_file(void *user, const struct wk_clocks_state *state,
                       const struct wk_setbacks *setbacks, bool closed)
{
    struct machine *m = user;

    m->last = *state;
    m->setbacks = *setbacks;
    m->closed = closed;
}

static void start(int id, int64_t offset_ms)
{
    struct machine *m = &machines[id];
    const struct wk_clocks_options o = { .system = &m->system,
                                         .log = &no_log,
                                         .delay_ms = &delay_ms,
                                         .last = m->last,
                                         .setbacks = m->setbacks,
                                         .closed = m->closed,
                                         .write = write_file,
                                         .user = m };

    m->system = (struct wk_clock){ .now_us = read_now_us, .wall_ms = read_wall_ms, .user = m };
    m->offset_ms = offset_ms;
    assert_int_equal(wk_clocks_new(&m->clocks, &o), WKIM_OK);
    wk_clocks_set_members(m->clocks, members);
}

static void crash(int id)
{
    wk_clocks_free(machines[id].clocks);
    machines[id].clocks = NULL;
}

static void stop(int id)
{
    wk_clocks_store(machines[id].clocks, true);
    crash(id);
}

static void begin(uint32_t count)
{
    members = count;
    now_ms = there_ms = back_ms = 0;
    delay_ms = DAY_MS;
}

static int end(void **state)
{
    (void)state;
    for (int id = 1; id <= NODES; id++) {
        wk_clocks_free(machines[id].clocks);
        machines[id] = (struct machine){ 0 };
    }
    return 0;
}

static void probe(int from, int to)
{
    const uint64_t asked_us = read_now_us(&machines[from]);
    struct wk_buf answer = WK_BUF_INIT;

    wk_clocks_link(machines[from].clocks, (uint16_t)to, true);
    now_ms += there_ms;
    wk_clocks_answer(machines[to].clocks, &answer);
    now_ms += back_ms;
    wk_clocks_heard(machines[from].clocks, (uint16_t)to, asked_us, wk_buf_slice(&answer));
    wk_buf_fini(&answer);
}

static void run(int seconds)
{
    while (seconds-- > 0) {
        now_ms += 1000;
        for (int from = 1; from <= NODES; from++) {
            if (!machines[from].clocks)
                continue;
            wk_clocks_tick(machines[from].clocks);
            for (int to = 1; to <= NODES; to++)
                if (to != from && machines[to].clocks)
                    probe(from, to);
        }
    }
}

/* How far its stamps are from the true time. */
static int64_t stamps(int id)
{
    return (int64_t)(wk_clock_wall_ms(wk_clocks_clock(machines[id].clocks)) - now_ms) - EPOCH_MS;
}

static int64_t deletes(int id)
{
    return (int64_t)(wk_clock_age_ms(wk_clocks_clock(machines[id].clocks)) - now_ms) - EPOCH_MS;
}

static struct wk_clocks_status status(int id)
{
    struct wk_clocks_status s;

    wk_clocks_status(machines[id].clocks, &s);
    return s;
}

static void assert_all_is_well(int id)
{
    assert_int_equal(stamps(id), 0);
    assert_int_equal(deletes(id), 0);
    assert_false(status(id).wrong || status(id).rival || status(id).lag_ms);
}

static void a_step_of_a_minority_never_takes_effect(void **state)
{
    for (int count = 2; count <= NODES; count++) {
        begin((uint32_t)count);
        for (int id = 1; id <= count; id++)
            start(id, 0);
        run(1);
        for (int64_t offset_ms = -DAY_MS; offset_ms <= DAY_MS; offset_ms += 2 * DAY_MS) {
            machines[1].offset_ms = offset_ms;
            for (int second = 0; second < 5; second++, run(1))
                assert_true(stamps(1) == 0 && deletes(1) == 0);
            assert_true(status(1).wrong);
            assert_int_equal(status(1).offset_ms, offset_ms);
            assert_all_is_well(2);
        }
        stop(1);
        start(1, DAY_MS);
        assert_true(deletes(1) < -DAY_MS);
        run(1);
        assert_true(stamps(1) == 0 && deletes(1) == 0);
        machines[1].offset_ms = 0;
        run(1);
        assert_all_is_well(1);
        end(state);
    }
}

static void two_clocks_that_are_wrong_in_turn_are_no_majority(void **state)
{
    (void)state;
    begin(3);
    for (int id = 1; id <= 3; id++)
        start(id, 0);
    run(1);
    for (int turn = 0; turn < 9; turn++) {
        machines[1 + turn % 3].offset_ms = DAY_MS;
        run(1);
        machines[1 + turn % 3].offset_ms = 0;
        assert_true(stamps(1) == 0 && stamps(2) == 0 && stamps(3) == 0);
    }
}

static void a_leap_of_the_majority_delays_deletion_on_later_nodes_too(void **state)
{
    (void)state;
    begin(3);
    start(1, 0);
    start(2, 0);
    run(1);
    machines[1].offset_ms = machines[2].offset_ms = 9 * DAY_MS;
    run(3);
    start(3, 9 * DAY_MS);
    run(1);
    for (int id = 1; id <= 3; id++)
        assert_true(stamps(id) == 9 * DAY_MS && deletes(id) == 0 && status(id).stepped);
}

static void nodes_that_start_with_different_clocks_delete_nothing(void **state)
{
    (void)state;
    begin(2);
    start(1, 0);
    start(2, -DAY_MS);
    run(4);
    assert_true(stamps(2) == 0 && deletes(1) < -DAY_MS && deletes(2) < -DAY_MS);
    assert_true(status(1).rival == 2 && status(2).rival == 1 && status(1).rival_ms == DAY_MS);
    machines[2].offset_ms = 0;
    run(1);
    assert_all_is_well(1);
    assert_all_is_well(2);
    /* With the time of their last run they guess right in both directions. */
    for (int64_t offset_ms = -DAY_MS; offset_ms <= DAY_MS; offset_ms += 2 * DAY_MS) {
        stop(1);
        stop(2);
        start(1, offset_ms);
        start(2, 0);
        run(4);
        assert_true(stamps(1) == 0 && stamps(2) == 0 && status(2).rival == 1);
    }
}

static void slow_answers_raise_no_alarm_and_hide_no_fault(void **state)
{
    (void)state;
    begin(3);
    for (int id = 1; id <= 3; id++)
        start(id, 0);
    for (int i = 0; i < 60; i++) {
        there_ms = i % 2 ? 0 : 4000 + 100 * (uint64_t)i;
        back_ms = i % 2 ? 4000 + 100 * (uint64_t)i : 0;
        run(1);
        for (int id = 1; id <= 3; id++)
            assert_true(stamps(id) == 0 && !status(id).wrong && !status(id).rival);
    }
    there_ms = 0;
    back_ms = 900;
    machines[3].offset_ms = 60000;
    run(4);
    assert_true(status(3).wrong && stamps(3) == 0);
}

static void without_a_majority_the_latest_time_counts(void **state)
{
    (void)state;
    begin(2);
    start(1, 0);
    start(2, 0);
    run(1);
    stop(2); /* it stands still for a minute, as a paused virtual machine does */
    machines[2].last.time_us -= 60000000;
    members = 1;
    start(2, -60000);
    wk_clocks_set_members(machines[2].clocks, 2);
    run(5);
    assert_true(stamps(2) == 0 && status(2).wrong);
    assert_all_is_well(1);
}

static void a_machine_that_was_paused_reports_no_leap(void **state)
{
    for (int count = 2; count <= NODES; count++) {
        begin((uint32_t)count);
        for (int id = 1; id <= count; id++)
            start(id, 0);
        run(3);
        now_ms += 2 * HOUR_MS;
        machines[2].paused_ms = 2 * HOUR_MS;
        machines[2].offset_ms = -2 * HOUR_MS;
        run(8);
        assert_true(status(2).wrong);
        machines[2].offset_ms = 0;
        run(3);
        for (int id = 1; id <= count; id++)
            assert_all_is_well(id);
        end(state);
    }
}

static void a_single_node_delays_deletion_after_a_leap(void **state)
{
    (void)state;
    begin(1);
    start(1, 0);
    machines[1].offset_ms = 9 * DAY_MS;
    run(1);
    assert_true(stamps(1) == 9 * DAY_MS && deletes(1) == 0 && status(1).stepped);
    now_ms += 20 * HOUR_MS;
    stop(1); /* a restart neither ends the delay nor renews it */
    start(1, 9 * DAY_MS);
    assert_true(deletes(1) == 0 && status(1).left_ms == 4 * HOUR_MS && status(1).stepped);
    now_ms += 4 * HOUR_MS;
    run(1);
    assert_true(deletes(1) == 9 * DAY_MS && !status(1).lag_ms);
    stop(1);
    start(1, 20 * DAY_MS);
    assert_true(deletes(1) == 9 * DAY_MS && status(1).lag_ms == 11 * DAY_MS && !status(1).stepped);
    delay_ms = 0;
    run(1);
    assert_int_equal(deletes(1), 20 * DAY_MS);
}

static void a_single_node_follows_its_clock_far_back_after_an_hour(void **state)
{
    (void)state;
    begin(1);
    start(1, 0);
    machines[1].offset_ms = -DAY_MS;
    run(3);
    assert_true(stamps(1) == 0 && deletes(1) == -DAY_MS && status(1).wrong);
    machines[1].offset_ms = 0;
    run(1);
    assert_all_is_well(1);
    machines[1].offset_ms = -DAY_MS;
    run(3601);
    assert_true(stamps(1) == -DAY_MS && !status(1).wrong);
}

static void set_clocks(int count, int64_t offset_ms)
{
    for (int id = 1; id <= count; id++)
        machines[id].offset_ms = offset_ms;
    run(4);
}

struct message {
    uint64_t stamp_ms, at_ms;
};

static struct message store(void)
{
    return (struct message){ wk_clock_wall_ms(wk_clocks_clock(machines[1].clocks)), now_ms };
}

/* How much later than its true age says the node would delete it. */
static int64_t gain(int id, struct message m)
{
    const struct wk_clock *clock = wk_clocks_clock(machines[id].clocks);

    return (int64_t)(wk_clock_stamped_ms(clock, m.stamp_ms) + now_ms - m.at_ms -
                     wk_clock_wall_ms(clock));
}

static void a_majority_is_followed_far_back_after_an_hour(void **state)
{
    (void)state;
    begin(3);
    for (int id = 1; id <= 3; id++)
        start(id, 0);
    run(1);
    set_clocks(2, -DAY_MS);
    run(1800);
    stop(2); /* it follows with the others, not an hour after its start */
    start(2, -DAY_MS);
    run(4);
    for (int id = 1; id <= 3; id++)
        assert_true(stamps(id) == 0 && deletes(id) == -DAY_MS && status(id).wrong == (id < 3));
    run(1800);
    for (int id = 1; id <= 3; id++)
        assert_int_equal(stamps(id), -DAY_MS);
}

static void steps_back_shorten_no_life(void **state)
{
    static const int64_t offsets_ms[] = { 0, -20000, -HOUR_MS, -9 * DAY_MS, -365 * DAY_MS };
    struct message messages[20];
    struct wk_rng rng;

    for (uint64_t seed = 0; seed < 200; seed++) {
        const int running = 1 + (int)(seed % 2), last = running == 1 ? 1 : 3;

        wk_rng_seed(&rng, seed);
        begin((uint32_t)last);
        delay_ms = seed % 4 < 2 ? 0 : 6000;
        for (int id = 1; id <= running; id++)
            start(id, 0);
        run(1);
        for (int i = 0; i < 20; i++) {
            messages[i] = store();
            set_clocks(running, i < 18 ? offsets_ms[wk_rng_below(&rng, 5)] : 0);
        }
        if (last == 1)
            stop(1);
        start(last, 0); /* it knows of them from its file, or from its peers */
        run(2);
        for (int i = 0; i < 20; i++)
            assert_in_range(gain(last, messages[i]), 0, now_ms);
        assert_int_equal(gain(last, store()), 0);
        end(state);
    }
}

static void a_start_with_clocks_behind_shortens_no_life(void **state)
{
    for (int count = 1; count <= NODES; count += 2) {
        begin((uint32_t)count);
        for (int id = 1; id <= count; id++)
            start(id, 0);
        run(1);
        const struct message before = store();
        run(5);
        for (int id = 1; id <= count; id++)
            stop(id);
        now_ms += 10 * DAY_MS;
        for (int id = 1; id <= count; id++)
            start(id, -365 * DAY_MS);
        run(4);
        const struct message held = store();
        run(3604);
        const struct message followed = store();
        set_clocks(count, 0);
        assert_true(followed.stamp_ms < before.stamp_ms && before.stamp_ms < held.stamp_ms);
        assert_true(!gain(count, before) && !gain(count, held) && !gain(count, followed));
        end(state);
    }
}

/* No periodic save comes between the step and the crash.  With a delay, the time is held back. */
static void a_crash_after_a_step_back_shortens_no_life(void **state)
{
    for (int i = 0; i < 4; i++) {
        begin(1);
        delay_ms = i % 2 ? DAY_MS : 0;
        start(1, 0);
        stop(1);
        now_ms += 10 * DAY_MS;
        start(1, -365 * DAY_MS);
        now_ms += i / 2 ? WK_CLOCKS_SAVE_MS : 0;
        const struct message early = store();
        crash(1);
        start(1, 0);
        assert_in_range(gain(1, early), 0, 1000);
        end(state);
    }
}

static void stamps_of_a_clock_that_was_ahead_age_from_its_correction(void **state)
{
    (void)state;
    begin(1);
    start(1, 0);
    set_clocks(1, 365 * DAY_MS);
    const struct message during = store();
    set_clocks(1, 0);
    assert_all_is_well(1);
    assert_in_range(gain(1, during), 0, 1000);
    const struct message after = store();
    stop(1);
    now_ms += 3 * DAY_MS; /* downtime is no return to that time */
    start(1, 0);
    assert_int_equal(gain(1, after), 0);
}

static void damaged_answers_do_not_count(void **state)
{
    uint8_t bytes[34];

    (void)state;
    begin(2);
    start(1, 0);
    wk_clocks_link(machines[1].clocks, 2, true);
    for (size_t n = 0; n <= sizeof(bytes); n++) {
        memset(bytes, n < sizeof(bytes) ? 1 : 0xff, sizeof(bytes));
        wk_clocks_heard(machines[1].clocks, 2, read_now_us(&machines[1]), wk_slice(bytes, n));
    }
    assert_false(wk_clocks_is_settled(machines[1].clocks));
    assert_int_equal(stamps(1), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_step_of_a_minority_never_takes_effect, end),
        cmocka_unit_test_teardown(two_clocks_that_are_wrong_in_turn_are_no_majority, end),
        cmocka_unit_test_teardown(a_leap_of_the_majority_delays_deletion_on_later_nodes_too, end),
        cmocka_unit_test_teardown(nodes_that_start_with_different_clocks_delete_nothing, end),
        cmocka_unit_test_teardown(slow_answers_raise_no_alarm_and_hide_no_fault, end),
        cmocka_unit_test_teardown(a_machine_that_was_paused_reports_no_leap, end),
        cmocka_unit_test_teardown(without_a_majority_the_latest_time_counts, end),
        cmocka_unit_test_teardown(a_single_node_delays_deletion_after_a_leap, end),
        cmocka_unit_test_teardown(a_single_node_follows_its_clock_far_back_after_an_hour, end),
        cmocka_unit_test_teardown(a_majority_is_followed_far_back_after_an_hour, end),
        cmocka_unit_test_teardown(steps_back_shorten_no_life, end),
        cmocka_unit_test_teardown(a_start_with_clocks_behind_shortens_no_life, end),
        cmocka_unit_test_teardown(a_crash_after_a_step_back_shortens_no_life, end),
        cmocka_unit_test_teardown(stamps_of_a_clock_that_was_ahead_age_from_its_correction, end),
        cmocka_unit_test_teardown(damaged_answers_do_not_count, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
