/* Commands that wait for others, on virtual time. */
#include "three.h"

static unsigned leader; /* of slots 0 and 2, which share a shard */

static void prepare(struct cl *node, struct wk_cluster_options *o)
{
    (void)node;
    o->ride_ms = WK_RIDE_MS;
}

static struct wk_slot *slot_at(unsigned node, uint32_t slot)
{
    (void)cl_poll(&n.node[node], 0);
    return wk_cluster_slot(n.node[node].cluster, slot);
}

static int start(void **state)
{
    const struct cl_options o = {
        .shards = 2, .slots = 4, .machine = &machine, .prepare = prepare
    };
    (void)state;

    nodes_new(&n, 3, &o, 1);
    nodes_pass(&n, 500);
    leader = (unsigned)nodes_leader(&n, 0);
    (void)wk_slot_hand_over(slot_at((unsigned)nodes_leader(&n, 2), 2), (uint16_t)(leader + 1));
    nodes_pass(&n, 500);
    assert_int_equal(nodes_leader(&n, 2), leader);
    return 0;
}

static void ride(struct cl_call *call, uint32_t slot)
{
    static const uint8_t one[8] = { [7] = 1 };

    call->done = false;
    wk_call_init(&call->call, OP_ADD, wk_blob_copy(one, sizeof(one)), on_done);
    call->call.rides = true;
    wk_slot_send(slot_at(leader, slot), &call->call);
    nodes_rest(&n);
}

static void expect_end(struct cl_call *call, int code)
{
    nodes_rest(&n);
    assert_true(call->done);
    assert_int_equal(call->call.code, code);
    wk_call_fini(&call->call);
}

static void a_rider_goes_first_in_the_next_entry_of_its_slot(void **state)
{
    const uint64_t before = slot_at(leader, 0)->applied;
    struct cl_call rider;
    (void)state;

    ride(&rider, 0);
    (void)add(2, 1);
    assert_false(rider.done);
    assert_int_equal(add(0, 10), 11);
    expect_end(&rider, WKIM_OK);
    assert_int_equal(slot_at(leader, 0)->applied, before + 1);
}

static void all_riders_leave_when_the_first_is_due(void **state)
{
    struct cl_call first, second;
    (void)state;

    ride(&first, 0);
    nodes_pass(&n, WK_RIDE_MS - 50);
    ride(&second, 2);
    assert_false(first.done || second.done);
    nodes_pass(&n, 50);
    expect_end(&first, WKIM_OK);
    expect_end(&second, WKIM_OK);
}

static void a_rider_that_is_nearly_due_shares_the_sync_of_another_slot(void **state)
{
    struct cl_call rider;
    (void)state;

    ride(&rider, 0);
    nodes_pass(&n, WK_RIDE_MS - 80);
    (void)add(2, 1);
    expect_end(&rider, WKIM_OK);
}

static void a_hand_over_does_not_wait_and_loses_no_rider(void **state)
{
    struct cl_call rider;
    (void)state;

    ride(&rider, 0);
    assert_int_equal(wk_slot_hand_over(slot_at(leader, 0), 0), WKIM_OK);
    expect_end(&rider, WKIM_OK);
    assert_int_not_equal(nodes_wait_leader(&n, 0), leader);
    assert_int_equal(add(0, 10), 11);
}

static void nothing_waits_once_the_node_stops(void **state)
{
    struct cl_call rider;
    (void)state;

    ride(&rider, 0);
    wk_cluster_end_rides(n.node[leader].cluster);
    expect_end(&rider, WKIM_OK);
    ride(&rider, 0);
    expect_end(&rider, WKIM_OK);
}

static void a_rider_ends_with_its_node(void **state)
{
    struct cl_call rider;
    (void)state;

    ride(&rider, 0);
    nodes_kill(&n, leader, false);
    expect_end(&rider, WKIM_ESTOPPED);
    assert_int_equal(add(0, 10), 10);
}

#define RIDE(f) cmocka_unit_test_setup_teardown(f, start, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RIDE(a_rider_goes_first_in_the_next_entry_of_its_slot),
        RIDE(all_riders_leave_when_the_first_is_due),
        RIDE(a_rider_that_is_nearly_due_shares_the_sync_of_another_slot),
        RIDE(a_hand_over_does_not_wait_and_loses_no_rider),
        RIDE(nothing_waits_once_the_node_stops),
        RIDE(a_rider_ends_with_its_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
