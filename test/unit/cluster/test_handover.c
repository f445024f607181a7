/* Leaderships that go to another node on purpose. */
#include "three.h"

#include "cluster/vitals.h"

#define CALLS 20

static struct cl_call calls[3 * CALLS];

static void begin_calls(unsigned from, unsigned node)
{
    for (unsigned i = from; i < from + CALLS; i++)
        begin(&calls[i], node, i % 4 == 3 ? OP_GET : OP_ADD, 0, 1);
}

/* @shard of the slot */
static struct wk_slot *slot_of(unsigned node)
{
    struct wk_slot *s = wk_cluster_slot(n.node[node].cluster, 0);

    (void)cl_poll(&n.node[node], s->shard->index);
    return s;
}

static bool leads_zero(struct nodes *all, void *arg)
{
    return nodes_leader(all, 0) == *(int *)arg;
}

/* Executed or not, it is known of each call; none is executed behind one that was not. */
static unsigned executed(unsigned count)
{
    unsigned done = 0;

    for (unsigned i = 0; i < count; i++) {
        assert_true(calls[i].done);
        if (calls[i].call.code == WKIM_OK)
            assert_int_equal(done, i);
        else
            assert_int_equal(calls[i].call.code, WKIM_ENOTLEADER);
        done += calls[i].call.code == WKIM_OK;
        wk_call_fini(&calls[i].call);
    }
    return done;
}

static void a_planned_move_leaves_no_call_unknown(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 20; round++) {
        const unsigned old = (unsigned)nodes_leader(&n, 0);
        int next = (int)(old + 1 + round % 2) % 3;
        const uint64_t before = add(0, 1);

        n.delay_ms = round % 3 * 5;
        begin_calls(0, old);
        for (unsigned i = 0; i < 5 * round; i++)
            nodes_step(&n);
        assert_int_equal(wk_slot_hand_over(slot_of(old), (uint16_t)(next + 1)), WKIM_OK);
        begin_calls(CALLS, old);
        for (unsigned i = 0; i < 5 * round; i++)
            nodes_step(&n);
        begin_calls(2 * CALLS, old);
        nodes_until(&n, leads_zero, &next);
        for (unsigned i = 0; i < 3 * CALLS; i++) /* the old leader may hear of it later */
            nodes_until(&n, is_done, &calls[i]);
        const unsigned done = executed(3 * CALLS);
        assert_true(done >= CALLS);
        assert_int_equal(add(0, 1), before + 1 + done - done / 4);
    }
    assert_equal_rows();
}

/* The heir looks well, but does not hear that it is to lead. */
static void calls_go_on_when_nothing_comes_of_it(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0), heir = (leader + 1) % 3;

    assert_int_equal(add(0, 1), 1);
    nodes_even(&n);
    nodes_hold(&n, heir, true);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), (uint16_t)(heir + 1)), WKIM_OK);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), 0), WKIM_EBUSY);
    begin_calls(0, leader);
    nodes_pass(&n, 500);
    assert_false(calls[0].done);
    nodes_pass(&n, 1000);
    assert_int_equal(executed(CALLS), CALLS);
    assert_int_equal(nodes_leader(&n, 0), leader);
    nodes_hold(&n, heir, false);
    assert_equal_rows();
}

static void only_voters_that_answer_are_asked(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0), other = (leader + 1) % 3;

    assert_int_equal(wk_slot_hand_over(slot_of(other), 0), WKIM_ENOTLEADER);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), 9), WKIM_EAGAIN);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), (uint16_t)(leader + 1)), WKIM_EAGAIN);
    nodes_kill(&n, other, false);
    nodes_pass(&n, 1500);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), (uint16_t)(other + 1)), WKIM_EAGAIN);
    assert_int_equal(add(0, 1), 1);
}

static bool has_left(struct nodes *all, void *arg)
{
    return wk_cluster_leave(all->node[*(unsigned *)arg].cluster, 0) == 0;
}

static void who_stops_leads_nothing_any_more(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        const uint64_t since = n.now_ms;
        nodes_until(&n, has_left, &i);
        assert_true(n.now_ms - since <= 300);
        for (uint32_t s = 0; s < 4; s++)
            assert_true(nodes_wait_leader(&n, s) != (int)i);
        nodes_kill(&n, i, i % 2);
        assert_true(add(0, 1) > 0); /* nobody waits for an election */
        assert_true(n.now_ms - since <= 500);
        nodes_start(&n, i);
        nodes_even(&n);
    }
}

static void who_stops_or_has_just_gone_is_no_heir(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);
    unsigned other = (leader + 1) % 3;

    nodes_until(&n, has_left, &other);
    assert_int_equal(add(0, 1), 1);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), (uint16_t)(other + 1)), WKIM_EAGAIN);
    nodes_kill(&n, other, false);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), (uint16_t)(other + 1)), WKIM_EAGAIN);
    nodes_start(&n, other);
    nodes_pass(&n, 1500);
    assert_int_equal(wk_slot_hand_over(slot_of(leader), (uint16_t)(other + 1)), WKIM_OK);
}

/* It has heard no heartbeat yet. */
static void an_heir_that_has_just_started_takes_over_at_once(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0), other = (leader + 1) % 3;

    nodes_pass(&n, 500);
    nodes_kill(&n, other, false);
    nodes_start(&n, other);
    nodes_rest(&n);
    for (unsigned ms = 0; ms < 500; ms += 10) {
        (void)wk_slot_hand_over(slot_of(leader), (uint16_t)(other + 1));
        nodes_pass(&n, 10);
    }
    assert_int_equal(nodes_leader(&n, 0), other);
}

static void who_stops_prefers_an_heir_that_has_not_just_come_back(void **state)
{
    (void)state;
    for (unsigned away = 1; away <= 2; away++) {
        nodes_pass(&n, 61000);
        unsigned leader = (unsigned)nodes_leader(&n, 0);
        const unsigned back = (leader + away) % 3;
        nodes_kill(&n, back, false);
        nodes_start(&n, back);
        nodes_pass(&n, 3000);
        nodes_until(&n, has_left, &leader);
        assert_int_equal(nodes_wait_leader(&n, 0), 3 - leader - back);
        nodes_kill(&n, leader, false);
        nodes_start(&n, leader);
    }
}

static void a_leader_whose_disk_stands_still_gives_way(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);
    const uint64_t since = n.now_ms;
    struct cl_call call;

    atomic_store(&n.node[leader].stuck, true);
    begin(&call, leader, OP_ADD, 0, 1);
    while (nodes_leader(&n, 0) == (int)leader)
        nodes_pass(&n, 10);
    assert_true(n.now_ms - since <= 3500);
    assert_int_equal(add(0, 1), 2); /* the others had what it proposed */
    assert_true(call.done);
    assert_int_equal(call.call.code, WKIM_EUNKNOWN);
    wk_call_fini(&call.call);
    atomic_store(&n.node[leader].stuck, false);
    assert_equal_rows();
}

/* Writes, so that every node measures its disk, and returns a peer's view of the node. */
static enum wk_fitness fitness_after_a_second(unsigned node)
{
    (void)add(0, 1);
    nodes_pass(&n, 1000);
    return wk_vitals_fitness(n.node[(node + 1) % 3].cluster, (uint16_t)(node + 1), n.now_ms);
}

/* Otherwise a node that hangs next may find no heir for the rest of a minute. */
static void who_gave_way_takes_slots_again_once_its_disk_has_recovered(void **state)
{
    (void)state;
    const unsigned old = (unsigned)nodes_leader(&n, 0);
    const uint64_t since = n.now_ms;
    struct cl_call call;

    atomic_store(&n.node[old].stuck, true);
    begin(&call, old, OP_ADD, 0, 1);
    nodes_pass(&n, 10000);
    assert_int_not_equal(nodes_leader(&n, 0), old);
    wk_call_fini(&call.call);
    atomic_store(&n.node[old].stuck, false);
    nodes_pass(&n, 2000);
    assert_int_equal(fitness_after_a_second(old), WK_FIT_TO_FOLLOW);
    while (fitness_after_a_second(old) != WK_FIT)
        assert_true(n.now_ms - since < 45000);
    nodes_pass(&n, 4500);
    assert_false(
        wk_cluster_declines_lead(n.node[(old + 1) % 3].cluster, (uint16_t)(old + 1), n.now_ms));
}

/* Under steady load some of its log is always under way. */
static void a_leader_with_a_quick_disk_stays(void **state)
{
    (void)state;
    const int leader = nodes_leader(&n, 0);

    for (unsigned i = 0; i < 3 * CALLS; i++) {
        atomic_store(&n.node[leader].stuck, i % 4 != 3);
        begin(&calls[i], (unsigned)leader, OP_ADD, 0, 1);
        nodes_pass(&n, 100);
    }
    assert_int_equal(executed(3 * CALLS), 3 * CALLS);
    assert_int_equal(nodes_leader(&n, 0), leader);
}

static void a_leader_that_cannot_write_gives_way(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);

    cl_log_fails(&n.node[leader], WKIM_ENOSPC);
    nodes_pass(&n, 1500);
    assert_true(nodes_leader(&n, 0) != (int)leader);
    assert_int_equal(add(0, 1), 1);
    cl_log_fails(&n.node[leader], WKIM_OK);
    assert_equal_rows();
}

static void who_cannot_apply_for_damage_gives_way_to_damage_elsewhere(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);
    int other = (int)(leader + 1) % 3;

    nodes_kill(&n, (leader + 2) % 3, false);
    atomic_store(&n.node[other].store->damaged, true);
    nodes_pass(&n, 2000); /* until the leader knows */
    cl_store_fails(&n.node[leader], WKIM_ECORRUPT);
    (void)ask(leader, OP_ADD, 0, 0);
    nodes_until(&n, leads_zero, &other);
    assert_int_equal(add(0, 1), 1);
    cl_store_fails(&n.node[leader], WKIM_OK);
}

static void who_cannot_write_gives_way_to_a_damaged_node(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);

    atomic_store(&n.node[(leader + 1) % 3].store->damaged, true);
    atomic_store(&n.node[(leader + 2) % 3].store->damaged, true);
    nodes_pass(&n, 2000);
    cl_log_fails(&n.node[leader], WKIM_ENOSPC);
    nodes_pass(&n, 1500);
    assert_true(nodes_leader(&n, 0) != (int)leader);
    assert_int_equal(add(0, 1), 1);
    cl_log_fails(&n.node[leader], WKIM_OK);
}

static void damaged_nodes_do_not_pass_a_slot_that_works_to_and_fro(void **state)
{
    (void)state;
    const int leader = nodes_leader(&n, 0);

    atomic_store(&n.node[(leader + 1) % 3].store->damaged, true);
    atomic_store(&n.node[(leader + 2) % 3].store->damaged, true);
    nodes_pass(&n, 2000);
    atomic_store(&n.node[leader].store->damaged, true);
    for (unsigned i = 0; i < 10; i++) {
        nodes_pass(&n, 1000);
        assert_int_equal(nodes_leader(&n, 0), leader);
    }
}

static void of_three_damaged_nodes_the_one_that_can_apply_leads_in_the_end(void **state)
{
    (void)state;
    int last = 2;

    if (nodes_leader(&n, 0) == last) {
        int first = 0;
        assert_int_equal(wk_slot_hand_over(slot_of(2), 1), WKIM_OK);
        nodes_until(&n, leads_zero, &first);
    }
    atomic_store(&n.node[last].store->damaged, true);
    nodes_pass(&n, 2000);
    for (int i = 0; i < last; i++) {
        atomic_store(&n.node[i].store->damaged, true);
        cl_store_fails(&n.node[i], WKIM_ECORRUPT);
    }
    (void)ask((unsigned)nodes_leader(&n, 0), OP_ADD, 0, 0);
    nodes_until(&n, leads_zero, &last);
    assert_int_equal(add(0, 1), 1);
    for (int i = 0; i < last; i++)
        cl_store_fails(&n.node[i], WKIM_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(a_planned_move_leaves_no_call_unknown),
        THREE(calls_go_on_when_nothing_comes_of_it),
        THREE(only_voters_that_answer_are_asked),
        THREE(who_stops_leads_nothing_any_more),
        THREE(who_stops_or_has_just_gone_is_no_heir),
        THREE(an_heir_that_has_just_started_takes_over_at_once),
        THREE(who_stops_prefers_an_heir_that_has_not_just_come_back),
        THREE(a_leader_whose_disk_stands_still_gives_way),
        THREE(who_gave_way_takes_slots_again_once_its_disk_has_recovered),
        THREE(a_leader_with_a_quick_disk_stays),
        THREE(a_leader_that_cannot_write_gives_way),
        THREE(who_cannot_write_gives_way_to_a_damaged_node),
        THREE(damaged_nodes_do_not_pass_a_slot_that_works_to_and_fro),
        THREE(of_three_damaged_nodes_the_one_that_can_apply_leads_in_the_end),
        THREE(who_cannot_apply_for_damage_gives_way_to_damage_elsewhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
