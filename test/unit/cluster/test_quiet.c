/* Idle groups are quiet, and wake for everything that needs ticks. */
#include "three.h"
#include "base/level.h"
#include "cluster/quiet.h"

#define SLOTS 4
#define CALM_MS 2500 /* until groups are quiet, also beside a member that has to time out */
#define FAILOVER_MS 3000
#define BEAT_BYTES 9      /* an item without content */
#define REPORT_BYTES 67   /* once a second (report.c) */
#define STANDING_BYTES 27 /* with each report, if all replicas are alike (standing.c) */

static struct wk_slot *replica(unsigned node, uint32_t slot)
{
    return wk_cluster_slot(n.node[node].cluster, slot);
}

static struct wk_cluster_counters counters(unsigned node)
{
    struct wk_cluster_counters sum = { 0 };
    struct wk_wal_counters log = { 0 };

    wk_cluster_count(n.node[node].cluster, &sum, &log);
    return sum;
}

static uint64_t messages(void)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < n.n; i++)
        sum += n.up[i] ? counters(i).raft_messages : 0;
    return sum;
}

static uint64_t elections(void)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < n.n; i++)
        sum += counters(i).elections_won;
    return sum;
}

static void become_quiet(void)
{
    nodes_pass(&n, CALM_MS);
    for (unsigned i = 0; i < n.n; i++)
        if (n.up[i])
            assert_int_equal(counters(i).quiet_slots, n.node[i].opt.slots);
    const uint64_t before = messages();
    nodes_pass(&n, 3000);
    assert_int_equal(messages(), before);
}

static unsigned quiet_leader(void)
{
    become_quiet();
    return (unsigned)nodes_leader(&n, 0);
}

static void assert_replaced(unsigned old)
{
    nodes_pass(&n, FAILOVER_MS);
    assert_int_not_equal(nodes_leader(&n, 0), -1);
    assert_int_not_equal(nodes_leader(&n, 0), old);
    assert_int_equal(add(0, 1), 1);
}

static void idle_nodes_send_nothing_but_beats_and_reports(void **state)
{
    (void)state;
    become_quiet();
    const uint64_t bytes = n.sent[WK_LINK_RAFT] + n.sent[WK_LINK_CALL], won = elections();
    nodes_pass(&n, 10000);
    assert_int_equal(n.sent[WK_LINK_RAFT] + n.sent[WK_LINK_CALL] - bytes,
                     6 * (100 * BEAT_BYTES + 10 * (REPORT_BYTES + STANDING_BYTES)));
    assert_int_equal(elections(), won);
}

static uint64_t cost_of_writes(unsigned apart_ms)
{
    const uint64_t before = messages();

    for (unsigned i = 0; i < 10; i++) {
        (void)add(0, 1);
        nodes_pass(&n, apart_ms);
    }
    return messages() - before;
}

/* A heartbeat and its answer for each follower tell the leader that the commit is known. */
static void a_write_costs_one_round_of_heartbeats(void **state)
{
    (void)state;
    become_quiet();
    const uint64_t appends = cost_of_writes(0);
    become_quiet();
    assert_in_range(cost_of_writes(300), 1, appends + 10 * 4);
    assert_in_range(cost_of_writes(2000), 1, appends + 10 * 4);
    assert_equal_rows();
}

static void a_killed_leader_is_replaced_and_the_rest_is_quiet_again(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    nodes_kill(&n, old, false);
    assert_replaced(old);
    become_quiet();
    assert_int_equal(add(0, 1), 2);
    become_quiet();
    nodes_start(&n, old);
    become_quiet();
    assert_equal_rows();
}

static void an_isolated_leader_steps_down_and_is_replaced(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    nodes_hold(&n, old, true);
    nodes_pass(&n, 1200);
    assert_false(replica(old, 0)->leading);
    nodes_pass(&n, FAILOVER_MS - 1200);
    assert_int_not_equal(nodes_leader(&n, 0), -1);
    assert_int_equal(add(0, 1), 1);
    nodes_pass(&n, 3000);
    assert_int_equal(wk_cluster_in_phase(n.node[old].cluster, WK_SLOT_SERVING), 0);
    assert_true(wk_cluster_ready(n.node[old].cluster) < SLOTS);
    nodes_hold(&n, old, false);
    become_quiet();
    assert_equal_rows();
}

static void a_leader_that_is_not_heard_is_replaced(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    n.link[old][(old + 1) % 3].held = n.link[old][(old + 2) % 3].held = true;
    assert_replaced(old);
    assert_false(replica(old, 0)->leading);
}

static void a_leader_that_hears_nobody_is_replaced(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    n.link[(old + 1) % 3][old].held = n.link[(old + 2) % 3][old].held = true;
    assert_replaced(old);
}

static void a_follower_without_its_leader_causes_no_election(void **state)
{
    (void)state;
    const unsigned leader = quiet_leader(), lonely = (leader + 1) % 3;
    const uint64_t term = replica(leader, 0)->lead_term;

    nodes_cut(&n, leader, lonely);
    nodes_pass(&n, 10000);
    assert_int_equal(add(0, 1), 1);
    nodes_join(&n, leader, lonely);
    become_quiet();
    assert_int_equal(replica(leader, 0)->lead_term, term);
    assert_equal_rows();
}

/* Each shard in turn, for one of them sends the beats. */
static void a_stuck_shard_loses_its_groups_first_and_then_its_node(void **state)
{
    (void)state;
    for (uint32_t stuck = 0; stuck < 2; stuck++) {
        become_quiet();
        const unsigned node = (unsigned)nodes_leader(&n, stuck);
        const uint32_t other = !stuck;
        if (nodes_leader(&n, other) != (int)node) {
            const unsigned from = (unsigned)nodes_leader(&n, other);
            (void)cl_poll(&n.node[from], other);
            assert_int_equal(wk_slot_hand_over(replica(from, other), (uint16_t)(node + 1)),
                             WKIM_OK);
            become_quiet();
        }
        const uint64_t term = replica(node, other)->lead_term;
        assert_int_not_equal(term, 0);
        n.node[node].halted = 1u << stuck;
        nodes_pass(&n, FAILOVER_MS);
        assert_int_not_equal(nodes_leader(&n, stuck), node);
        assert_int_equal(add(stuck, 1), 1);
        assert_int_equal(replica(node, other)->lead_term, term);
        nodes_pass(&n, 5000);
        n.node[node].halted = 0;
        assert_int_not_equal(nodes_leader(&n, other), node);
        nodes_pass(&n, 20000); /* it recovers */
    }
    become_quiet();
}

static void fail_for_good(unsigned node)
{
    struct wk_slot *s = replica(node, 0);

    (void)cl_poll(&n.node[node], s->shard->index);
    wk_slot_fails(s, WK_CURE_OPEN, WKIM_EIO, "the test says so");
    s->resting = false; /* no new core begins */
}

static void a_failed_leader_on_a_living_node_is_replaced(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    fail_for_good(old);
    assert_replaced(old);
}

static void a_leader_whose_followers_failed_steps_down(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    fail_for_good((old + 1) % 3);
    fail_for_good((old + 2) % 3);
    nodes_pass(&n, 1500);
    assert_false(replica(old, 0)->leading);
}

static void a_follower_whose_core_began_anew_finds_its_leader(void **state)
{
    (void)state;
    const unsigned follower = (quiet_leader() + 1) % 3;
    const uint64_t won = elections();

    fail_for_good(follower);
    replica(follower, 0)->resting = true;
    become_quiet();
    assert_int_equal(replica(follower, 0)->trouble.code, WKIM_OK);
    assert_int_equal(elections(), won);
}

static void quiet_leaders_leave_a_node_whose_disk_fails(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    cl_log_fails(&n.node[old], WKIM_EIO);
    assert_replaced(old);
    cl_log_fails(&n.node[old], WKIM_OK);
}

static void quiet_leaders_leave_a_node_that_stops(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    assert_int_not_equal(wk_cluster_leave(n.node[old].cluster, 0), 0);
    nodes_rest(&n);
    nodes_pass(&n, 200);
    assert_int_equal(wk_cluster_leave(n.node[old].cluster, 0), 0);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        assert_true(nodes_leader(&n, slot) >= 0 && nodes_leader(&n, slot) != (int)old);
}

/* The old leader's clock stands still, so it is quiet yet when the read comes. */
static void a_deposed_quiet_leader_answers_no_read(void **state)
{
    (void)state;
    const unsigned old = quiet_leader();

    n.slow[old] = UINT32_MAX;
    nodes_hold(&n, old, true);
    assert_replaced(old);
    assert_true(replica(old, 0)->serving);
    n.slow[old] = 0;
    assert_int_not_equal(ask(old, OP_GET, 0, 0).code, WKIM_OK);
}

static void lost_messages_leave_no_follower_behind(void **state)
{
    (void)state;
    become_quiet();
    n.loss = 4;
    n.delay_ms = 30;
    for (uint64_t i = 0; i < 20; i++) {
        (void)ask((unsigned)nodes_wait_leader(&n, 0), OP_ADD, 0, 1);
        nodes_pass(&n, 500);
    }
    n.loss = 0;
    become_quiet();
    assert_equal_rows();
}

/* All nodes tick at the same moments. */
static void start_together(uint32_t slots, uint32_t level)
{
    const struct cl_options options = { .shards = 2, .slots = slots, .machine = &machine };

    nodes_prepare(&n, 3, &options, 1);
    for (unsigned i = 0; i < 3; i++) {
        atomic_store(&n.node[i].level, level);
        nodes_start(&n, i);
    }
}

/* In about one group of ten, both followers time out at the same tick and split the vote. */
static void many_groups_elect_in_time_although_votes_are_split(void **state)
{
    const uint32_t slots = 600;
    (void)state;

    start_together(slots, WK_LEVEL_NEWEST);
    nodes_even(&n);
    become_quiet();
    nodes_hold(&n, 0, true);
    nodes_pass(&n, 2200);
    assert_int_equal(wk_cluster_in_phase(n.node[1].cluster, WK_SLOT_SERVING) +
                         wk_cluster_in_phase(n.node[2].cluster, WK_SLOT_SERVING),
                     slots);
}

/* Periodic scans skip a dormant slot, and must take it up again for a call that waits. */
static void a_call_to_a_dormant_slot_times_out(void **state)
{
    const unsigned leader = quiet_leader(), follower = (leader + 1) % 3;
    struct wk_buf in = number(1);
    (void)state;

    assert_true(wk_cluster_is_dormant(n.node[follower].cluster, 0));
    n.late_ms[leader] = 30000;
    const uint64_t began_ms = n.now_ms;
    struct cl_answer a = nodes_do(&n, follower, OP_ADD, 0, &in);
    assert_int_equal(a.code, WKIM_EUNKNOWN);
    assert_in_range(n.now_ms - began_ms, 10000, 10200);
    cl_answer_fini(&a);
}

static uint32_t slots_in(unsigned node, enum wk_slot_phase phase)
{
    return wk_cluster_in_phase(n.node[node].cluster, phase);
}

/* Nodes hear of a new level one after the other, and the previous release serves at any level. */
static void a_node_below_the_floor_neither_serves_nor_calls(void **state)
{
    struct wk_buf in = number(1);
    (void)state;

    start_together(SLOTS, WK_LEVEL_FLOOR - 1);
    nodes_pass(&n, CALM_MS);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(slots_in(i, WK_SLOT_STARTING), SLOTS);
        assert_int_equal(counters(i).quiet_slots, 0);
    }
    atomic_store(&n.node[0].level, WK_LEVEL_FLOOR);
    nodes_pass(&n, 15000);
    assert_int_equal(slots_in(0, WK_SLOT_SERVING), SLOTS); /* the others have handed theirs over */
    assert_int_equal(slots_in(1, WK_SLOT_STARTING), SLOTS);
    struct cl_answer a = nodes_do(&n, 1, OP_ADD, 0, &in);
    assert_int_equal(a.code, WKIM_ENOLEADER);
    cl_answer_fini(&a);
    for (unsigned i = 1; i < 3; i++)
        atomic_store(&n.node[i].level, WK_LEVEL_FLOOR);
    in = number(1);
    a = nodes_do(&n, 1, OP_ADD, 0, &in);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    become_quiet();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(idle_nodes_send_nothing_but_beats_and_reports),
        THREE(a_write_costs_one_round_of_heartbeats),
        THREE(a_killed_leader_is_replaced_and_the_rest_is_quiet_again),
        THREE(an_isolated_leader_steps_down_and_is_replaced),
        THREE(a_leader_that_is_not_heard_is_replaced),
        THREE(a_leader_that_hears_nobody_is_replaced),
        THREE(a_follower_without_its_leader_causes_no_election),
        THREE(a_stuck_shard_loses_its_groups_first_and_then_its_node),
        THREE(a_failed_leader_on_a_living_node_is_replaced),
        THREE(a_leader_whose_followers_failed_steps_down),
        THREE(a_follower_whose_core_began_anew_finds_its_leader),
        THREE(quiet_leaders_leave_a_node_whose_disk_fails),
        THREE(quiet_leaders_leave_a_node_that_stops),
        THREE(a_deposed_quiet_leader_answers_no_read),
        THREE(lost_messages_leave_no_follower_behind),
        THREE(a_call_to_a_dormant_slot_times_out),
        cmocka_unit_test_teardown(many_groups_elect_in_time_although_votes_are_split, gone),
        cmocka_unit_test_teardown(a_node_below_the_floor_neither_serves_nor_calls, gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
