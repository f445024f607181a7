/* Storage that fails for a while, entries that cannot be applied, leadership that comes and goes:
 * one slot's trouble is its own, and ends without a restart. */
#include <sched.h>
#include "cluster/internal.h"
#include "counter.h"

static struct wk_slot_trouble trouble(uint32_t slot, enum wk_slot_phase phase)
{
    struct wk_slot_trouble t;

    assert_int_equal(wk_cluster_trouble(c.cluster, slot, &t), phase);
    return t;
}

/* The clock goes on while calls wait. */
static void pass(unsigned ms)
{
    for (unsigned i = 0; i < ms; i += 100) {
        c.now_ms += 100;
        c.wall_ms += 100;
        for (uint32_t sh = 0; sh < 2; sh++)
            (void)cl_poll(&c, sh);
    }
}

static void begin(struct cl_call *call, uint16_t op, uint32_t slot, uint64_t v)
{
    struct wk_buf b = number(v);
    cl_begin(&c, call, op, slot, &b);
}

static struct cl_answer end(struct cl_call *call)
{
    struct cl_answer a = cl_take(&c, call);
    cl_answer_fini(&a);
    return a;
}

static void until_it_waits(uint32_t slot)
{
    const struct wk_slot *s = wk_cluster_slot(c.cluster, slot);

    while (s->trouble.code == WKIM_OK) {
        (void)cl_poll(&c, slot % 2);
        sched_yield();
    }
}

static void rows_that_cannot_be_stored_are_applied_again(void **state)
{
    (void)state;
    const int codes[] = { WKIM_EIO, WKIM_ENOSPC, WKIM_ENOMEM };

    for (size_t i = 0; i < 3; i++) {
        struct cl_call waits;
        const uint64_t before = get(0);
        cl_store_fails(&c, codes[i]);
        begin(&waits, OP_ADD, 0, 5);
        until_it_waits(0);
        assert_int_equal(get(0), before); /* reads go on, from what is stored */
        assert_int_equal(run(OP_ADD, 0, 1).code, codes[i]);
        assert_int_equal(trouble(0, WK_SLOT_READ_ONLY).code, codes[i]);
        assert_non_null(strstr(trouble(0, WK_SLOT_READ_ONLY).reason, "the test says"));
        assert_int_equal(wk_cluster_ready(c.cluster), 3);
        pass(4000);
        assert_false(waits.done);
        cl_store_fails(&c, WKIM_OK);
        pass(5000);
        assert_int_equal(end(&waits).number[0], before + 5);
        assert_int_equal(run(OP_ADD, 0, 1).number[0], before + 6);
        assert_int_equal(trouble(0, WK_SLOT_SERVING).code, WKIM_OK);
    }
    assert_int_equal(wk_cluster_ready(c.cluster), 4);
    cl_restart(&c, true);
    assert_int_equal(get(0), 18);
}

/* Slots 0 and 2 share a shard and its transactions. */
static void a_slot_that_fails_to_apply_leaves_the_others_alone(void **state)
{
    (void)state;
    struct cl_call fails;

    apply_code = WKIM_ECORRUPT;
    apply_fails = 3;
    begin(&fails, OP_ADD, 0, 5);
    until_it_waits(0);
    assert_int_equal(undos, 1);
    assert_int_equal(run(OP_ADD, 2, 7).number[0], 7);
    assert_int_equal(get(0), 0);
    pass(10000);
    assert_int_equal(end(&fails).number[0], 5);
    assert_int_equal(undos, 3);
    assert_int_equal(get(2), 7);
}

static void a_call_that_waits_too_long_hears_so_and_its_command_still_counts(void **state)
{
    (void)state;
    struct cl_call waits;

    cl_store_fails(&c, WKIM_EIO);
    begin(&waits, OP_ADD, 0, 5);
    until_it_waits(0);
    pass(11000);
    assert_true(waits.done);
    assert_int_equal(end(&waits).code, WKIM_ETIMEOUT);
    cl_store_fails(&c, WKIM_OK);
    pass(6000);
    assert_int_equal(get(0), 5);
    assert_int_equal(wk_cluster_calls(c.cluster), 0);
}

static void reads_go_on_and_calls_wait_while_the_log_cannot_be_written(void **state)
{
    (void)state;
    const int codes[] = { WKIM_EIO, WKIM_ENOSPC };

    assert_int_equal(run(OP_ADD, 0, 1).code, WKIM_OK);
    for (uint64_t i = 0; i < 2; i++) {
        struct cl_call waits;
        atomic_store(&c.dead_code, codes[i]);
        atomic_store(&c.dead, true);
        begin(&waits, OP_ADD, 0, 1);
        while (wk_cluster_refusal(c.cluster, false) == WKIM_OK)
            (void)cl_poll(&c, 0);
        assert_int_equal(run(OP_ADD, 0, 1).code, codes[i]);
        assert_int_equal(run(OP_ADD, 1, 1).code, codes[i]);
        assert_int_equal(get(0), 1 + i);
        assert_int_equal(wk_cluster_ready(c.cluster), 0);
        pass(5000);
        assert_false(waits.done);
        atomic_store(&c.dead, false);
        assert_int_equal(end(&waits).number[0], 2 + i);
    }
    cl_log_fails(&c, WKIM_OK);
    assert_int_equal(wk_cluster_ready(c.cluster), 4);
    assert_int_equal(run(OP_ADD, 0, 1).number[0], 4);
    cl_restart(&c, true);
    assert_int_equal(get(0), 4);
}

static _Atomic uint64_t left;

static int space(const char *dir, uint64_t *free_bytes, uint64_t *total_bytes)
{
    (void)dir;
    *free_bytes = atomic_load(&left);
    *total_bytes = 1000000;
    return WKIM_OK;
}

static bool none_writes(void *arg)
{
    (void)arg;
    return wk_cluster_ready(c.cluster) == 0;
}

static void below_the_reserve_only_what_gives_room_is_written(void **state)
{
    (void)state;
    teardown(NULL);
    atomic_store(&left, 1000);
    cl_new(&c, &(struct cl_options){ .shards = 2, .slots = 4, .machine = &machine,
                                     .space = space });
    assert_int_equal(run(OP_ADD, 0, 1).code, WKIM_OK);
    atomic_store(&left, 999);
    cl_until(&c, none_writes, NULL);
    assert_int_equal(run(OP_ADD, 0, 1).code, WKIM_ENOSPC);
    assert_int_equal(trouble(3, WK_SLOT_READ_ONLY).code, WKIM_ENOSPC);
    assert_int_equal(get(0), 1);
    assert_int_equal(run(OP_FREE, 0, 1).code, WKIM_OK);
    atomic_store(&left, 1300);
    cl_until(&c, four_serve, NULL);
    assert_int_equal(run(OP_ADD, 0, 1).number[0], 3);
}

static int leave_out(uint32_t slot, uint64_t index, uint16_t op)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u64(&b, index);
    wk_buf_u16(&b, op);
    return cl_do_code(&c, WK_SLOT_SKIP, slot, &b);
}

static bool three_serve(void *arg)
{
    (void)arg;
    return wk_cluster_ready(c.cluster) == 3 &&
           wk_cluster_in_phase(c.cluster, WK_SLOT_READ_ONLY) == 1;
}

static void restart_parked(bool wipe)
{
    cl_down(&c, wipe);
    assert_int_equal(cl_try_up(&c), WKIM_OK);
    cl_until(&c, three_serve, NULL);
}

static void an_impossible_command_parks_its_slot_until_it_is_skipped(void **state)
{
    (void)state;
    struct cl_call calls[3];

    assert_int_equal(run(OP_ADD, 0, 3).code, WKIM_OK);
    begin(&calls[0], OP_ADD, 0, 4); /* all three in one entry */
    begin(&calls[1], OP_BAD, 0, 0);
    begin(&calls[2], OP_ADD, 0, 5);
    for (int i = 0; i < 3; i++)
        assert_int_equal(end(&calls[i]).code, WKIM_EVERSION);
    for (int restart = 0; restart < 3; restart++) {
        const struct wk_slot_trouble t = trouble(0, WK_SLOT_READ_ONLY);
        assert_true(t.parked);
        assert_int_equal(t.op, OP_BAD);
        assert_int_equal(t.code, WKIM_EVERSION);
        assert_int_equal(get(0), 3);
        assert_int_equal(run(OP_ADD, 0, 1).code, WKIM_EVERSION);
        assert_int_equal(run(OP_ADD, 1, 3).code, WKIM_OK);
        assert_int_equal(wk_cluster_ready(c.cluster), 3);
        assert_int_equal(leave_out(0, t.index + 1, t.op), WKIM_ENOTFOUND);
        assert_int_equal(leave_out(0, t.index, OP_ADD), WKIM_ENOTFOUND);
        if (restart == 2)
            assert_int_equal(leave_out(0, t.index, t.op), WKIM_OK);
        else
            restart_parked(restart == 0);
    }
    assert_int_equal(get(0), 12); /* the rest of the entry counts */
    assert_int_equal(run(OP_ADD, 0, 1).number[0], 13);
    assert_int_equal(trouble(0, WK_SLOT_SERVING).code, WKIM_OK);
    cl_restart(&c, true); /* from the log alone: left out again */
    assert_int_equal(get(0), 13);
    assert_int_equal(leave_out(0, 1, OP_BAD), WKIM_ENOTFOUND);
}

/* What no leader writes: a good command, then bytes that end in the middle of one. */
static void a_damaged_entry_parks_its_slot_until_the_rest_is_skipped(void **state)
{
    (void)state;
    struct wk_slot *s = wk_cluster_slot(c.cluster, 0);
    struct wk_buf one = number(7), b = WK_BUF_INIT;

    wk_buf_u16(&b, OP_ADD);
    wk_buf_str(&b, wk_buf_slice(&one));
    wk_buf_u16(&b, OP_ADD);
    wk_buf_varint(&b, 1000);
    const wkim_slice bytes = wk_buf_slice(&b);
    const struct wk_raft_event ev = { .type = WK_RAFT_PROPOSE,
                                      .u.propose = { .data = &bytes, .n = 1 } };
    (void)cl_poll(&c, 0);
    assert_int_equal(wk_raft_step(s->raft, &ev), WKIM_OK);
    wk_replica_drive(s);
    until_it_waits(0);
    wk_buf_fini(&one);
    wk_buf_fini(&b);
    const struct wk_slot_trouble t = trouble(0, WK_SLOT_READ_ONLY);
    assert_true(t.parked);
    assert_int_equal(t.op, 0);
    assert_int_equal(t.code, WKIM_ECORRUPT);
    assert_int_equal(get(0), 0);
    assert_int_equal(leave_out(0, t.index, 0), WKIM_OK);
    assert_int_equal(run(OP_ADD, 0, 1).number[0], 8); /* the whole command before it counts */
}

/* ---- leadership ------------------------------------------------------------------------------ */

static struct wk_raft_status status_of(const struct wk_slot *s)
{
    struct wk_raft_status st;

    wk_raft_status(s->raft, &st);
    return st;
}

static void receive(struct wk_slot *s, const struct wk_raft_msg *m)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_RECEIVE, .u.msg = m };

    (void)cl_poll(&c, s->id % 2);
    assert_int_equal(wk_raft_step(s->raft, &ev), WKIM_OK);
    wk_replica_drive(s);
}

static void leadership_that_comes_back_finds_the_state_it_left(void **state)
{
    (void)state;
    struct wk_slot *s = wk_cluster_slot(c.cluster, 0);

    assert_int_equal(run(OP_ADD, 0, 3).code, WKIM_OK);
    const void *before = wk_slot_state(s);
    const struct wk_raft_msg beat = { .type = WK_RAFT_MSG_HEARTBEAT, .from = 2, .to = 1,
                                      .term = status_of(s).term + 1 };
    receive(s, &beat);
    assert_int_equal(unleads, 1);
    assert_int_equal(run(OP_GET, 0, 0).code, WKIM_ENOTLEADER);
    pass(500);
    cl_until(&c, four_serve, NULL);
    assert_int_equal(leads, 5);
    assert_int_equal(closes, 0);
    assert_ptr_equal(wk_slot_state(s), before);
    assert_int_equal(get(0), 3);
}

/* An update without anything to write waits for the batches before it. */
static void nothing_counts_as_durable_before_the_disk_has_it(void **state)
{
    (void)state;
    struct wk_slot *s = wk_cluster_slot(c.cluster, 0);
    const struct wk_raft_status st = status_of(s);
    struct wk_raft_entry e[2] = { { .term = st.term + 1, .index = st.last_index + 1 },
                                  { .term = st.term + 1, .index = st.last_index + 2 } };
    const struct wk_raft_msg beat = { .type = WK_RAFT_MSG_HEARTBEAT, .from = 2, .to = 1,
                                      .term = st.term + 1 };
    const struct wk_raft_msg append = { .type = WK_RAFT_MSG_APPEND, .from = 2, .to = 1,
                                        .term = st.term + 1, .index = st.last_index,
                                        .log_term = st.term, .entries = e, .n_entries = 2 };

    atomic_store(&c.dead, true);
    receive(s, &beat);
    receive(s, &append);
    assert_int_equal(status_of(s).last_index, st.last_index + 2);
    receive(s, &append); /* the net repeats the message: nothing new in it */
    assert_int_equal(status_of(s).durable_index, st.last_index);
    atomic_store(&c.dead, false);
}

/* ---- start ----------------------------------------------------------------------------------- */

static _Atomic bool no_read;
static wkim_ssize (*real_pread)(void *user, int fd, void *p, size_t n, uint64_t off);

static wkim_ssize failing_pread(void *user, int fd, void *p, size_t n, uint64_t off)
{
    return atomic_load(&no_read) ? WKIM_EIO : real_pread(user, fd, p, n, off);
}

static void a_log_that_cannot_be_read_at_the_start_is_asked_again(void **state)
{
    (void)state;
    assert_int_equal(run(OP_ADD, 0, 3).code, WKIM_OK);
    cl_down(&c, true);
    real_pread = c.posix.pread;
    c.posix.pread = failing_pread;
    assert_int_equal(cl_try_up(&c), WKIM_OK);
    atomic_store(&no_read, true);
    pass(3000);
    assert_int_equal(wk_cluster_ready(c.cluster), 0);
    assert_int_equal(trouble(0, WK_SLOT_FAILED).code, WKIM_EIO);
    assert_int_equal(run(OP_GET, 0, 0).code, WKIM_EIO);
    atomic_store(&no_read, false);
    pass(6000);
    cl_until(&c, four_serve, NULL);
    assert_int_equal(get(0), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(rows_that_cannot_be_stored_are_applied_again),
        T(a_slot_that_fails_to_apply_leaves_the_others_alone),
        T(a_call_that_waits_too_long_hears_so_and_its_command_still_counts),
        T(reads_go_on_and_calls_wait_while_the_log_cannot_be_written),
        T(below_the_reserve_only_what_gives_room_is_written),
        T(an_impossible_command_parks_its_slot_until_it_is_skipped),
        T(a_damaged_entry_parks_its_slot_until_the_rest_is_skipped),
        T(leadership_that_comes_back_finds_the_state_it_left),
        T(nothing_counts_as_durable_before_the_disk_has_it),
        T(a_log_that_cannot_be_read_at_the_start_is_asked_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
