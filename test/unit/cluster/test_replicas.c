/* Slots with three voters on three nodes. */
#include "three.h"

static void every_slot_has_one_leader_and_all_nodes_know_it(void **state)
{
    (void)state;
    assert_int_equal(leads, 4);
    for (uint32_t s = 0; s < 4; s++) {
        const int leader = nodes_leader(&n, s);
        assert_int_equal(leader, s % 3); /* founders share them */
        for (unsigned i = 0; i < 3; i++) {
            assert_int_equal(wk_cluster_leader(n.node[i].cluster, s), leader + 1);
            assert_int_equal(wk_cluster_ready(n.node[i].cluster), 4);
            if ((int)i != leader)
                assert_int_equal(ask(i, OP_ADD, s, 1).code, WKIM_ENOTLEADER);
        }
    }
}

static void all_replicas_have_the_same_rows(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 40; i++)
        assert_int_equal(add(i % 4, 1), i / 4 + 1);
    assert_equal_rows();
}

static void a_dead_leader_is_followed_by_one_that_has_all_that_was_acknowledged(void **state)
{
    (void)state;
    for (uint64_t i = 1; i <= 6; i++) {
        assert_int_equal(add(0, 1), i);
        const unsigned leader = (unsigned)nodes_leader(&n, 0);
        nodes_kill(&n, leader, i % 2);
        assert_true(nodes_wait_leader(&n, 0) != (int)leader);
        nodes_start(&n, leader);
    }
    assert_int_equal(add(0, 1), 7);
    assert_equal_rows();
}

static void who_was_away_catches_up(void **state)
{
    (void)state;
    const unsigned away = ((unsigned)nodes_leader(&n, 0) + 1) % 3;

    nodes_kill(&n, away, false);
    for (uint64_t i = 1; i <= 300; i++)
        assert_int_equal(add(0, 1), i);
    nodes_start(&n, away);
    assert_equal_rows();
}

/* Bytes between the nodes for a hundred entries, one after the other. */
static uint64_t bytes_of_entries(void)
{
    const unsigned leader = (unsigned)nodes_leader(&n, 0);
    const uint64_t before = n.sent[WK_LINK_CALL];
    struct cl_call calls[100];

    for (unsigned i = 0; i < 100; i++) {
        begin(&calls[i], leader, OP_ADD, 0, 1);
        nodes_pass(&n, 10);
    }
    for (unsigned i = 0; i < 100; i++) {
        nodes_until(&n, is_done, &calls[i]);
        assert_int_equal(calls[i].call.code, WKIM_OK);
        wk_call_fini(&calls[i].call);
    }
    return n.sent[WK_LINK_CALL] - before;
}

/* Heartbeats overtake the entries, which are not lost for that. */
static void entries_that_wait_on_their_way_are_sent_once(void **state)
{
    (void)state;
    const uint64_t quick = bytes_of_entries();

    n.late_ms[nodes_leader(&n, 0)] = 500;
    assert_in_range(bytes_of_entries(), quick, 2 * quick);
    assert_equal_rows();
}

static void all_nodes_may_start_anew(void **state)
{
    (void)state;
    for (int wipe = 1; wipe >= 0; wipe--) {
        const uint64_t before = add(1, 3);
        for (unsigned i = 0; i < 3; i++)
            nodes_kill(&n, i, wipe);
        for (unsigned i = 0; i < 3; i++)
            nodes_start(&n, i);
        assert_int_equal(add(1, 3), before + 3);
    }
    assert_equal_rows();
}

static void a_minority_takes_no_command(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);
    struct cl_call call;
    struct wk_buf b = number(5);

    assert_int_equal(add(0, 1), 1);
    nodes_cut(&n, leader, (leader + 1) % 3);
    nodes_cut(&n, leader, (leader + 2) % 3);
    cl_begin(&n.node[leader], &call, OP_ADD, 0, &b);
    nodes_pass(&n, 5000);
    assert_true(call.done);
    assert_int_equal(call.call.code, WKIM_EUNKNOWN); /* it is in a log that others may overwrite */
    wk_call_fini(&call.call);
    assert_true(nodes_leader(&n, 0) != (int)leader);
    assert_int_equal(add(0, 1), 2);
    nodes_join(&n, leader, (leader + 1) % 3);
    nodes_join(&n, leader, (leader + 2) % 3);
    assert_equal_rows();
    assert_int_equal(add(0, 1), 3);
}

/* ---- reads ----------------------------------------------------------------------------------- */

/* Its links are silent, and nobody has told it. */
static void a_leader_that_others_have_left_answers_no_read(void **state)
{
    (void)state;
    const unsigned old = (unsigned)nodes_leader(&n, 0);
    struct cl_call before, after;

    assert_int_equal(add(0, 1), 1);
    nodes_hold(&n, old, true);
    begin(&before, old, OP_GET, 0, 0);
    nodes_rest(&n);
    assert_false(before.done);
    while (nodes_leader(&n, 0) == (int)old)
        nodes_pass(&n, 10);
    assert_int_equal(add(0, 1), 2);
    begin(&after, old, OP_GET, 0, 0);
    nodes_pass(&n, 3000);
    assert_true(before.done && after.done);
    assert_int_equal(before.call.code, WKIM_EUNKNOWN);
    assert_true(after.call.code == WKIM_EUNKNOWN || after.call.code == WKIM_ENOTLEADER);
    wk_call_fini(&before.call);
    wk_call_fini(&after.call);
    nodes_hold(&n, old, false);
    assert_equal_rows();
}

static void questions_of_a_round_are_confirmed_together(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);
    const struct wk_slot *s = wk_cluster_slot(n.node[leader].cluster, 0);
    const uint64_t rounds = s->rounds;
    struct cl_call calls[50];

    assert_int_equal(add(0, 1), 1);
    assert_int_equal(s->rounds, rounds); /* the commit says enough */
    for (int i = 0; i < 50; i++)
        begin(&calls[i], leader, OP_GET, 0, 0);
    (void)cl_poll(&n.node[leader], 0);
    assert_int_equal(s->rounds, rounds + 1);
    for (int i = 0; i < 50; i++)
        assert_false(calls[i].done);
    nodes_rest(&n); /* no tick is needed */
    for (int i = 0; i < 50; i++) {
        assert_true(calls[i].done);
        assert_int_equal(calls[i].call.code, WKIM_OK);
        assert_int_equal(calls[i].call.number[0], 1);
        wk_call_fini(&calls[i].call);
    }
}

/* Others lead slot 0, then this node again. */
static void lead_again(unsigned node)
{
    do {
        const unsigned leader = (unsigned)nodes_wait_leader(&n, 0);
        nodes_hold(&n, leader, true);
        while (nodes_leader(&n, 0) == (int)leader)
            nodes_pass(&n, 10);
        assert_true(add(0, 1) > 0);
        nodes_hold(&n, leader, false);
        nodes_even(&n);
    } while (nodes_leader(&n, 0) != (int)node);
}

/* What the handler saw of the state is older than what others acknowledged meanwhile. */
static void a_call_that_waited_while_others_led_has_no_effect(void **state)
{
    (void)state;
    for (int command = 0; command < 2; command++) {
        const unsigned leader = (unsigned)nodes_leader(&n, 0);
        struct wk_slot *s = wk_cluster_slot(n.node[leader].cluster, 0);
        struct cl_call call;

        begin(&call, leader, OP_HOLD, 0, 1000);
        nodes_rest(&n);
        assert_non_null(held);
        lead_again(leader);
        (void)cl_poll(&n.node[leader], 0); /* its thread is the one that runs */
        if (command)
            wk_slot_propose(s, held);
        else
            wk_call_finish(held);
        nodes_rest(&n);
        assert_true(call.done);
        assert_int_equal(call.call.code, command ? WKIM_ENOTLEADER : WKIM_EUNKNOWN);
        wk_call_fini(&call.call);
        held = NULL;
    }
    assert_true(add(0, 1) < 1000);
}

static void a_replica_that_failed_follows_without_trouble(void **state)
{
    const unsigned follower = ((unsigned)nodes_leader(&n, 0) + 1) % 3;
    struct wk_cluster *cl = n.node[follower].cluster;
    struct wk_slot *s = wk_cluster_slot(cl, 0);
    struct wk_slot_trouble t;

    (void)state;
    (void)cl_poll(&n.node[follower], s->shard->index); /* its thread is the one that runs */
    wk_slot_fails(s, WK_CURE_OPEN, WKIM_EIO, "the disk did not answer");
    assert_int_equal(wk_cluster_trouble(cl, 0, &t), WK_SLOT_FAILED);
    nodes_pass(&n, 3000);
    assert_int_equal(wk_cluster_trouble(cl, 0, &t), WK_SLOT_FOLLOWING);
    assert_int_equal(t.code, WKIM_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(every_slot_has_one_leader_and_all_nodes_know_it),
        THREE(all_replicas_have_the_same_rows),
        THREE(a_dead_leader_is_followed_by_one_that_has_all_that_was_acknowledged),
        THREE(who_was_away_catches_up),
        THREE(entries_that_wait_on_their_way_are_sent_once),
        THREE(all_nodes_may_start_anew),
        THREE(a_minority_takes_no_command),
        THREE(a_leader_that_others_have_left_answers_no_read),
        THREE(questions_of_a_round_are_confirmed_together),
        THREE(a_call_that_waited_while_others_led_has_no_effect),
        THREE(a_replica_that_failed_follows_without_trouble),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
