/* Slots whose leader a node cannot reach: it says so when that lasts longer than an election. */
#include "three.h"
#include "cluster/survey.h"

#define SLOTS 4u

static struct wk_slot_trouble told_of(unsigned node, uint32_t slot)
{
    struct wk_slot_trouble t;

    (void)wk_cluster_trouble(n.node[node].cluster, slot, &t);
    return t;
}

static void assert_all_is_well(unsigned node)
{
    assert_int_equal(wk_cluster_ready(n.node[node].cluster), SLOTS);
    for (uint32_t s = 0; s < SLOTS; s++)
        assert_int_equal(told_of(node, s).code, WKIM_OK);
}

static void an_election_worries_nobody(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0);

    nodes_kill(&n, leader, false);
    for (unsigned ms = 0; ms < 8000; ms += 100) {
        nodes_pass(&n, 100);
        assert_all_is_well((leader + 1) % 3);
        assert_all_is_well((leader + 2) % 3);
    }
    assert_true(nodes_leader(&n, 0) >= 0);
}

static void who_is_cut_off_names_the_nodes_that_it_misses(void **state)
{
    (void)state; /* slot i was led by node i % 3 + 1 */
    nodes_cut(&n, 0, 1);
    nodes_cut(&n, 0, 2);
    nodes_pass(&n, 2000);
    assert_all_is_well(0);
    nodes_pass(&n, 5000);
    assert_int_equal(wk_cluster_ready(n.node[0].cluster), 0);
    for (uint32_t s = 0; s < SLOTS; s++) {
        const struct wk_slot_trouble t = told_of(0, s);
        assert_int_equal(t.code, WKIM_ENOLEADER);
        assert_true(t.since_ms != 0);
        assert_non_null(strstr(t.reason, s % 3 == 0   ? "no link to the nodes 2, 3"
                                         : s % 3 == 1 ? "node 2 led it last"
                                                      : "node 3 led it last"));
    }
    assert_all_is_well(1);
    assert_all_is_well(2);
    nodes_join(&n, 0, 1);
    nodes_join(&n, 0, 2);
    nodes_pass(&n, 3000);
    assert_all_is_well(0);
}

/* The others have a leader, and keep it. */
static void a_leader_without_a_link_is_named(void **state)
{
    (void)state;
    char name[32];
    const unsigned leader = (unsigned)nodes_leader(&n, 0), other = (leader + 1) % 3;

    nodes_cut(&n, leader, other);
    nodes_pass(&n, 6000);
    assert_int_equal(nodes_leader(&n, 0), leader);
    snprintf(name, sizeof(name), "node %u led it last", leader + 1);
    const struct wk_slot_trouble t = told_of(other, 0);
    assert_int_equal(t.code, WKIM_ENOLEADER);
    assert_non_null(strstr(t.reason, name));
    assert_all_is_well((leader + 2) % 3);
    nodes_pass(&n, 4000);
    assert_true(wk_survey_is_cut_off(n.node[other].cluster));
    assert_false(wk_survey_is_cut_off(n.node[(leader + 2) % 3].cluster));
}

static void a_relay_takes_over_before_anybody_worries(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0), other = (leader + 1) % 3;

    n.relays = true;
    nodes_cut(&n, leader, other);
    for (unsigned ms = 0; ms < 8000; ms += 100) {
        nodes_pass(&n, 100);
        for (unsigned node = 0; node < 3; node++)
            assert_all_is_well(node);
    }
    assert_int_equal(nodes_leader(&n, 0), leader);
}

/* The next leader cannot announce itself there, so only the former one can correct the route. */
static void a_node_that_missed_the_end_of_a_leadership_is_told(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0), other = (leader + 1) % 3;
    const unsigned heir = (leader + 2) % 3;
    struct wk_slot *s = wk_cluster_slot(n.node[leader].cluster, 0);

    nodes_cut(&n, other, leader);
    nodes_cut(&n, other, heir);
    (void)cl_poll(&n.node[leader], wk_slot_shard(s)->index);
    assert_int_equal(wk_slot_hand_over(s, (uint16_t)(heir + 1)), WKIM_OK);
    nodes_pass(&n, 500);
    assert_int_equal(nodes_leader(&n, 0), heir);
    nodes_join(&n, other, leader);
    nodes_pass(&n, 6000);
    assert_int_equal(told_of(other, 0).code, WKIM_ENOLEADER);
}

static int five(void **state)
{
    (void)state;
    nodes_new(&n, 5, &(struct cl_options){ .shards = 2, .slots = SLOTS, .machine = &machine }, 1);
    return 0;
}

/* Without a majority, no successor replaces the route to it. */
static void a_leader_that_restarted_is_not_taken_for_one(void **state)
{
    (void)state;
    const unsigned leader = (unsigned)nodes_leader(&n, 0), survivor = (leader + 4) % 5;

    for (unsigned i = 0; i < 4; i++)
        nodes_kill(&n, (leader + i) % 5, false);
    nodes_start(&n, leader);
    nodes_pass(&n, 12000);
    assert_false(wk_survey_is_cut_off(n.node[leader].cluster));
    assert_int_equal(wk_cluster_leader(n.node[survivor].cluster, 0), 0);
    assert_int_equal(told_of(survivor, 0).code, WKIM_ENOLEADER);
}

static void a_node_that_hears_of_leaders_late_is_not_cut_off(void **state)
{
    (void)state;
    nodes_kill(&n, 0, false);
    nodes_pass(&n, 8000);
    n.late_ms[nodes_leader(&n, 0)] = 20000;
    nodes_start(&n, 0);
    nodes_pass(&n, 12000);
    assert_all_is_well(2);
    assert_int_equal(told_of(0, 0).code, WKIM_ENOLEADER);
    assert_false(wk_survey_is_cut_off(n.node[0].cluster));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(an_election_worries_nobody),
        THREE(who_is_cut_off_names_the_nodes_that_it_misses),
        THREE(a_leader_without_a_link_is_named),
        THREE(a_relay_takes_over_before_anybody_worries),
        THREE(a_node_that_missed_the_end_of_a_leadership_is_told),
        cmocka_unit_test_setup_teardown(a_leader_that_restarted_is_not_taken_for_one, five, gone),
        cmocka_unit_test_setup_teardown(a_node_that_hears_of_leaders_late_is_not_cut_off, five,
                                        gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
