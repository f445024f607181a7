/* Reads are confirmed by witnesses: with few messages, and never for a leader that was replaced. */
#include "three.h"
#include "cluster/confirm.h"

#define SLOTS 12
#define QUIET_MS 2500

static enum wk_call_kind kind_of_get;

static enum wk_call_kind kind_of(void *user, uint16_t op, wkim_slice in)
{
    (void)user, (void)in;
    return op == OP_GET ? kind_of_get : WK_CALL_CHANGES;
}

static bool keeps_next;
static struct wk_call *kept;

/* With keeps_next, a read goes on like one that asks other slots, until finish_kept. */
static enum wk_call_result handle_or_keep(void *user, struct wk_slot *slot, struct wk_call *call)
{
    const enum wk_call_result result = machine.handle(user, slot, call);

    if (!keeps_next || call->op != OP_GET)
        return result;
    keeps_next = false;
    kept = call;
    wk_call_confirm_early(call);
    return WK_CALL_PENDING;
}

/* Returns the leader of slot 0, whose counter is 1. */
static unsigned start(unsigned count)
{
    static struct wk_slot_machine reading;

    kind_of_get = WK_CALL_READS;
    reading = machine;
    reading.kind = kind_of;
    reading.handle = handle_or_keep;
    nodes_new(&n, count, &(struct cl_options){ .shards = 1, .slots = SLOTS, .machine = &reading },
              1);
    assert_int_equal(add(0, 1), 1);
    nodes_pass(&n, QUIET_MS);
    return (unsigned)nodes_leader(&n, 0);
}

static struct wk_cluster_counters counters(void)
{
    struct wk_cluster_counters sum = { 0 };
    struct wk_wal_counters log = { 0 };

    for (unsigned i = 0; i < n.n; i++)
        wk_cluster_count(n.node[i].cluster, &sum, &log);
    return sum;
}

static void read_begin(struct cl_call *call, unsigned node, uint32_t slot)
{
    struct wk_buf in = number(0);

    cl_begin(&n.node[node], call, OP_GET, slot, &in);
}

static void assert_read(struct cl_call *call, uint64_t value)
{
    assert_true(call->done);
    assert_int_equal(call->call.code, WKIM_OK);
    assert_int_equal(call->call.number[0], value);
    wk_call_fini(&call->call);
}

/* The messages that it takes to read the first slots.  No time passes. */
static uint64_t cost_of_reads(unsigned node, uint32_t slots)
{
    const uint64_t before = counters().raft_messages;
    struct cl_call calls[SLOTS];

    for (uint32_t i = 0; i < slots; i++)
        read_begin(&calls[i], node, i);
    nodes_rest(&n);
    for (uint32_t i = 0; i < slots; i++)
        assert_read(&calls[i], i == 0);
    return counters().raft_messages - before;
}

static void hold(unsigned a, unsigned b, bool is)
{
    n.link[a][b].held = n.link[b][a].held = is;
}

static bool another_leads(struct nodes *all, void *old)
{
    for (unsigned i = 0; i < all->n; i++) {
        if (i != *(unsigned *)old && wk_cluster_slot(all->node[i].cluster, 0)->serving)
            return true;
    }
    return false;
}

static void a_voter_of_three_confirms_its_own_read(void **state)
{
    (void)state;
    assert_int_equal(cost_of_reads((start(3) + 1) % 3, 1), 0);
}

static void one_exchange_confirms_all_slots_and_wakes_none(void **state)
{
    (void)state;
    assert_int_equal(cost_of_reads(start(3), SLOTS), 2 * 2);
    assert_int_equal(counters().quiet_slots, 3 * SLOTS);
}

/* Makes `node` the voter that has answered the leader first. */
static void let_answer_first(unsigned leader, unsigned node)
{
    const unsigned other = 3 - leader - node;

    hold(leader, other, true);
    (void)cost_of_reads(leader, 1);
    hold(leader, other, false);
    nodes_rest(&n);
}

static void only_the_quickest_voter_confirms_reads_for_a_second(void **state)
{
    (void)state;
    const unsigned leader = start(3);

    for (unsigned i = 1; i < 3; i++) {
        const unsigned quick = (leader + i) % 3, other = 3 - leader - quick;

        let_answer_first(leader, quick);
        assert_int_equal(cost_of_reads(leader, SLOTS), 2);
        hold(leader, other, true);
        assert_int_equal(cost_of_reads(leader, 1), 2);
        hold(leader, other, false);
        nodes_pass(&n, 1000);
    }
}

static void after_a_missing_answer_all_voters_are_asked(void **state)
{
    (void)state;
    const unsigned leader = start(3), quick = (leader + 1) % 3;
    struct cl_call call;

    let_answer_first(leader, quick);
    hold(leader, quick, true);
    read_begin(&call, leader, 0);
    nodes_pass(&n, 300);
    assert_read(&call, 1);
    hold(leader, quick, false);
    nodes_pass(&n, QUIET_MS);
    for (unsigned i = 0; i < 2; i++)
        assert_int_equal(cost_of_reads(leader, 1), 2 * 2);
}

static void a_question_for_a_change_goes_to_all_voters(void **state)
{
    (void)state;
    const unsigned leader = start(3), quick = (leader + 1) % 3;

    let_answer_first(leader, quick);
    hold(leader, quick, true);
    kind_of_get = WK_CALL_ASKS;
    assert_int_equal(cost_of_reads(leader, 1), 2 + 1);
}

static void five_nodes_need_one_exchange_for_each_pair(void **state)
{
    (void)state;
    assert_in_range(cost_of_reads(start(5), SLOTS), 4 * 2, 5 * 4 * 2);
    assert_int_equal(counters().quiet_slots, 5 * SLOTS);
    assert_int_equal(cost_of_reads((unsigned)nodes_leader(&n, 0), 1), 4 * 2); /* One is too few. */
}

static void heartbeats_replace_lost_questions(void **state)
{
    (void)state;
    const unsigned leader = start(3);
    struct cl_call call;

    nodes_pass(&n, 5000); /* it is dormant */
    n.mute[leader] = true;
    begin(&call, leader, OP_GET, 0, 0);
    nodes_rest(&n);
    n.mute[leader] = false;
    assert_false(call.done);
    nodes_pass(&n, 300);
    assert_read(&call, 1);
}

static void an_asker_that_has_voted_since_asks_again(void **state)
{
    (void)state;
    unsigned old = start(3);
    const unsigned asker = (old + 1) % 3;
    struct cl_call call;

    n.slow[old] = 1000;
    nodes_hold(&n, old, true);
    read_begin(&call, asker, 0);
    nodes_until(&n, another_leads, &old);
    assert_int_equal(add(0, 1), 2);
    assert_false(call.done);
    n.mute[old] = true; /* so it answers before it hears of the next term */
    hold(old, (old + 2) % 3, true);
    nodes_hold(&n, old, false);
    nodes_rest(&n);
    assert_read(&call, 2);
}

static void two_of_five_confirm_nothing(void **state)
{
    (void)state;
    unsigned old = start(5);
    const unsigned asker = (old + 1) % 5;
    struct cl_call call;

    n.slow[old] = n.slow[asker] = 1000;
    for (unsigned i = 2; i < 5; i++) {
        hold(old, (old + i) % 5, true);
        hold(asker, (old + i) % 5, true);
    }
    nodes_until(&n, another_leads, &old);
    read_begin(&call, asker, 0);
    nodes_rest(&n);
    assert_true(wk_cluster_slot(n.node[old].cluster, 0)->serving);
    assert_false(call.done);
    n.slow[old] = n.slow[asker] = 0;
    nodes_until(&n, is_done, &call);
    assert_int_not_equal(call.call.code, WKIM_OK);
    wk_call_fini(&call.call);
}

static void an_answer_to_an_earlier_round_confirms_no_later_read(void **state)
{
    (void)state;
    const unsigned leader = start(3), voter = (leader + 1) % 3;
    struct cl_call first, second;

    hold(leader, (leader + 2) % 3, true);
    n.link[voter][leader].held = true;
    read_begin(&first, leader, 0);
    nodes_rest(&n);
    hold(leader, voter, true);
    read_begin(&second, leader, 0);
    nodes_rest(&n);
    n.link[voter][leader].held = false;
    nodes_rest(&n);
    assert_read(&first, 1);
    assert_false(second.done);
    hold(leader, voter, false);
    nodes_rest(&n);
    assert_read(&second, 1);
}

static void a_transfer_that_overtakes_an_answer_fails_no_read(void **state)
{
    (void)state;
    const unsigned old = start(3), heir = (old + 1) % 3;
    struct cl_call call;

    n.late_ms[old] = 100;
    read_begin(&call, heir, 0);
    nodes_pass(&n, n.late_ms[old] / 2);
    wk_shard_own(&n.node[old].shards[0]);
    assert_int_equal(
        wk_slot_hand_over(wk_cluster_slot(n.node[old].cluster, 0), (uint16_t)(heir + 1)), WKIM_OK);
    nodes_until(&n, is_done, &call);
    assert_read(&call, 1);
    assert_int_equal(counters().calls_again, 1);
}

static void kept_read_begin(struct cl_call *call, unsigned leader)
{
    keeps_next = true;
    read_begin(call, leader, 0);
    nodes_rest(&n);
    assert_false(keeps_next);
}

static void finish_kept(unsigned leader)
{
    wk_shard_own(&n.node[leader].shards[0]);
    wk_call_finish(kept);
    nodes_rest(&n);
}

static void a_read_that_was_confirmed_early_asks_nobody_at_its_end(void **state)
{
    (void)state;
    const unsigned leader = start(3);
    struct cl_call call;

    kept_read_begin(&call, leader);
    nodes_hold(&n, leader, true);
    finish_kept(leader);
    assert_read(&call, 1);
    nodes_hold(&n, leader, false);
}

static void a_read_waits_for_its_early_round_and_starts_no_other(void **state)
{
    (void)state;
    const unsigned leader = start(3);
    const uint64_t before = counters().raft_messages;
    struct cl_call call;

    nodes_hold(&n, leader, true);
    kept_read_begin(&call, leader);
    finish_kept(leader);
    assert_false(call.done);
    nodes_hold(&n, leader, false);
    nodes_rest(&n);
    assert_read(&call, 1);
    assert_int_equal(counters().raft_messages - before, 2 * 2);
}

static void an_early_confirmation_starts_over_after_another_read(void **state)
{
    (void)state;
    const unsigned leader = start(3);
    struct cl_call call;

    kept_read_begin(&call, leader);
    nodes_hold(&n, leader, true);
    wk_shard_own(&n.node[leader].shards[0]);
    wk_call_confirm_early(kept);
    finish_kept(leader);
    assert_false(call.done);
    nodes_hold(&n, leader, false);
    nodes_rest(&n);
    assert_read(&call, 1);
}

static void heartbeats_replace_lost_early_questions(void **state)
{
    (void)state;
    const unsigned leader = start(3);
    struct cl_call call;

    n.mute[leader] = true;
    kept_read_begin(&call, leader);
    n.mute[leader] = false;
    finish_kept(leader);
    assert_false(call.done);
    nodes_until(&n, is_done, &call);
    assert_read(&call, 1);
}

static void a_replaced_leader_confirms_nothing_early(void **state)
{
    (void)state;
    unsigned old = start(3);
    struct cl_call call;

    (void)cost_of_reads(old, 1); /* an earlier round was confirmed */
    n.slow[old] = 1000;
    nodes_hold(&n, old, true);
    nodes_until(&n, another_leads, &old);
    kept_read_begin(&call, old);
    finish_kept(old);
    assert_false(call.done);
    n.slow[old] = 0;
    nodes_until(&n, is_done, &call);
    assert_int_not_equal(call.call.code, WKIM_OK);
    wk_call_fini(&call.call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_voter_of_three_confirms_its_own_read, gone),
        cmocka_unit_test_teardown(one_exchange_confirms_all_slots_and_wakes_none, gone),
        cmocka_unit_test_teardown(only_the_quickest_voter_confirms_reads_for_a_second, gone),
        cmocka_unit_test_teardown(after_a_missing_answer_all_voters_are_asked, gone),
        cmocka_unit_test_teardown(a_question_for_a_change_goes_to_all_voters, gone),
        cmocka_unit_test_teardown(five_nodes_need_one_exchange_for_each_pair, gone),
        cmocka_unit_test_teardown(heartbeats_replace_lost_questions, gone),
        cmocka_unit_test_teardown(an_asker_that_has_voted_since_asks_again, gone),
        cmocka_unit_test_teardown(two_of_five_confirm_nothing, gone),
        cmocka_unit_test_teardown(an_answer_to_an_earlier_round_confirms_no_later_read, gone),
        cmocka_unit_test_teardown(a_transfer_that_overtakes_an_answer_fails_no_read, gone),
        cmocka_unit_test_teardown(a_read_that_was_confirmed_early_asks_nobody_at_its_end, gone),
        cmocka_unit_test_teardown(a_read_waits_for_its_early_round_and_starts_no_other, gone),
        cmocka_unit_test_teardown(an_early_confirmation_starts_over_after_another_read, gone),
        cmocka_unit_test_teardown(heartbeats_replace_lost_early_questions, gone),
        cmocka_unit_test_teardown(a_replaced_leader_confirms_nothing_early, gone),
    };
    return cmocka_run_group_tests_name("confirm", tests, NULL, NULL);
}
