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

/* Riders that come now have the longest wait. */
static void pass_to_departure(void)
{
    nodes_pass(&n, WK_RIDE_MS - (unsigned)(n.node[leader].wall_ms % WK_RIDE_MS));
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
    pass_to_departure();
    return 0;
}

static void prepare_rider(struct cl_call *call)
{
    static const uint8_t one[8] = { [7] = 1 };

    call->done = false;
    wk_call_init(&call->call, OP_ADD, wk_blob_copy(one, sizeof(one)), on_done);
    call->call.rides = true;
}

static void ride(struct cl_call *call, uint32_t slot)
{
    prepare_rider(call);
    wk_slot_send(slot_at(leader, slot), &call->call);
    nodes_rest(&n);
}

static void ride_through(struct cl_call *call, unsigned node, uint32_t slot)
{
    prepare_rider(call);
    call->call.slot = slot;
    wk_call_send(n.node[node].cluster, &call->call);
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

static void riders_of_all_shards_and_nodes_leave_together(void **state)
{
    struct cl_call riders[4];
    (void)state;

    for (uint32_t slot = 0; slot < 4; slot++) {
        nodes_pass(&n, WK_RIDE_MS / 5);
        ride_through(&riders[slot], 0, slot);
    }
    for (uint32_t slot = 0; slot < 4; slot++)
        assert_false(riders[slot].done);
    pass_to_departure();
    for (uint32_t slot = 0; slot < 4; slot++)
        expect_end(&riders[slot], WKIM_OK);
}

static void riders_from_every_node_share_one_entry(void **state)
{
    const uint64_t before = slot_at(leader, 0)->applied;
    struct cl_call riders[3];
    (void)state;

    for (unsigned node = 0; node < 3; node++)
        ride_through(&riders[node], node, 0);
    assert_int_equal(slot_at(leader, 0)->applied, before);
    pass_to_departure();
    for (unsigned node = 0; node < 3; node++)
        expect_end(&riders[node], WKIM_OK);
    assert_int_equal(slot_at(leader, 0)->applied, before + 1);
}

static void the_next_call_of_a_node_does_not_wait_as_its_rider_did(void **state)
{
    const unsigned other = (leader + 1) % 3;
    struct cl_call rider, next;
    struct wk_buf in = number(10);
    (void)state;

    ride_through(&rider, other, 0);
    cl_begin(&n.node[other], &next, OP_ADD, 0, &in);
    expect_end(&next, WKIM_OK);
    assert_int_equal(next.call.number[0], 11);
    expect_end(&rider, WKIM_OK);
}

static void a_clock_that_goes_back_holds_no_rider(void **state)
{
    struct cl_call rider;
    (void)state;

    ride(&rider, 0);
    n.node[leader].wall_ms -= 60000;
    nodes_pass(&n, WK_RIDE_MS);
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
        RIDE(riders_of_all_shards_and_nodes_leave_together),
        RIDE(riders_from_every_node_share_one_entry),
        RIDE(the_next_call_of_a_node_does_not_wait_as_its_rider_did),
        RIDE(a_clock_that_goes_back_holds_no_rider),
        RIDE(a_hand_over_does_not_wait_and_loses_no_rider),
        RIDE(nothing_waits_once_the_node_stops),
        RIDE(a_rider_ends_with_its_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
