/* Nodes become a cluster, whatever is started when. */
#include "world.h"

static int gone(void **state)
{
    (void)state;
    nodes_free(&n);
    return 0;
}

static void one_node_is_a_cluster(void **state)
{
    (void)state;
    world_new(1, 4);
    world_found(1, 1);
    assert_int_equal(world_add(2, 7), 7);
    nodes_kill(&n, 0, false);
    nodes_start(&n, 0);
    assert_int_equal(world_add(2, 7), 14);
}

static void three_nodes_with_one_list_are_one_cluster(void **state)
{
    (void)state;
    world_new(3, 8);
    world_found(3, 3);
    const struct wk_members *m = world_document(0);
    assert_int_equal(m->n_nodes, 3);
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(m->slots[i].place.n_wanted, 3);
        assert_int_equal(world_add(i, 1), 1);
    }
    for (unsigned i = 1; i < 3; i++)
        assert_memory_equal(world_document(i)->cluster, m->cluster, sizeof(m->cluster));
}

static void new_nodes_wait_for_their_whole_list(void **state)
{
    (void)state;
    world_new(3, 4);
    world_list(3);
    nodes_start(&n, 0);
    nodes_start(&n, 1);
    nodes_pass(&n, 10000);
    assert_null(world_document(0));
    assert_null(world_document(1));
    nodes_start(&n, 2);
    world_settle();
    assert_int_equal(world_document(0)->n_nodes, 3);
}

static void who_comes_late_joins(void **state)
{
    (void)state;
    world_new(3, 8);
    world_list(3);
    world_remember(0, 2);
    nodes_start(&n, 2);
    nodes_pass(&n, 5000);
    assert_null(world_document(2)); /* it waits for one more */
    nodes_start(&n, 0);
    world_settle();
    for (uint32_t i = 0; i < 8; i++)
        assert_int_equal(world_add(i, 1), 1);
    nodes_start(&n, 1);
    world_settle();
    assert_int_equal(world_document(0)->n_nodes, 3);
    for (uint32_t i = 0; i < 8; i++) {
        assert_int_equal(world_document(0)->slots[i].place.n_wanted, 3);
        assert_int_equal(world_add(i, 1), 2);
    }
}

/* The groups that the missing node was to begin do not wait for an election timeout. */
static void two_of_three_serve_within_two_seconds(void **state)
{
    (void)state;
    world_new(3, 8);
    world_list(3);
    world_remember(1, 2);
    nodes_start(&n, 2);
    nodes_pass(&n, 5000);
    nodes_start(&n, 1);
    nodes_pass(&n, 2000);
    assert_non_null(world_document(1));
    for (uint32_t i = 0; i < 8; i++)
        assert_int_not_equal(wk_cluster_leader(n.node[1].cluster, i), 0);
}

/* Two of three are enough, whichever they are and whenever the third came. */
static void who_comes_late_takes_the_place_of_who_went(void **state)
{
    (void)state;
    world_new(3, 8);
    world_remember(0, 1);
    world_found(3, 2);
    for (uint32_t i = 0; i < 8; i++)
        assert_int_equal(world_add(i, 1), 1);
    nodes_kill(&n, 0, false);
    nodes_start(&n, 2);
    world_settle();
    for (uint32_t i = 0; i < 8; i++)
        assert_int_equal(world_add(i, 1), 2);
}

static bool has_chosen_whom_to_ask(struct nodes *all, void *node)
{
    return ((struct wk_control *)all->node[*(unsigned *)node].beside)->joins != 0;
}

static void who_joins_asks_another_node_when_the_first_one_stops(void **state)
{
    unsigned newcomer = 3;
    (void)state;

    world_new(4, 4);
    world_found(3, 3);
    world_list(0);
    nodes_start(&n, newcomer);
    nodes_until(&n, has_chosen_whom_to_ask, &newcomer);
    nodes_kill(&n, 0, false);
    nodes_pass(&n, 10000);
    assert_true(((struct wk_control *)n.node[newcomer].beside)->belongs);
}

static void who_has_heard_of_a_cluster_founds_none_while_that_is_away(void **state)
{
    unsigned second = 1;
    (void)state;

    world_new(3, 4);
    world_found(1, 1);
    assert_int_equal(world_add(2, 7), 7);
    world_list(3);
    world_remember(1, 2);
    nodes_start(&n, second);
    nodes_until(&n, has_chosen_whom_to_ask, &second);
    nodes_kill(&n, 0, false);
    nodes_start(&n, 2);
    nodes_pass(&n, 10000);
    assert_false(((struct wk_control *)n.node[second].beside)->belongs);
    nodes_start(&n, 0);
    world_settle();
    assert_int_equal(world_add(2, 7), 14);
}

static void an_empty_node_that_a_slot_needs_is_replaced_only_on_command(void **state)
{
    (void)state;
    world_new(3, 3);
    world_replicas = 1;
    world_found(3, 3);
    const uint64_t version = world_version();
    nodes_kill(&n, 2, false);
    cl_renew(&n.node[2]);
    nodes_start(&n, 2);
    nodes_pass(&n, 20000);
    struct wk_control *k = n.node[2].beside;
    assert_int_equal(wk_control_wait(k).kind, WK_CONTROL_WAITS_FOR_OLD_DATA);
    wk_control_proceed(k, WK_CONTROL_WAITS_FOR_NODES); /* meant for another wait */
    nodes_pass(&n, 3000);
    assert_int_equal(world_version(), version);
    wk_control_proceed(k, WK_CONTROL_WAITS_FOR_OLD_DATA);
    nodes_pass(&n, 3000);
    assert_true(k->belongs);
}

/* The command is committed with its vote, before it has joined; so must be all that follows. */
static void who_is_to_leave_before_it_came_still_has_its_votes(void **state)
{
    struct wk_buf b = WK_BUF_INIT;
    struct cl_call leave;
    (void)state;

    world_new(3, 4);
    world_remember(0, 1);
    world_found(3, 2);
    assert_int_equal(world_add(2, 7), 7);
    const unsigned leader = (unsigned)nodes_leader(&n, WK_SLOT_CONTROL), follower = 1 - leader;
    nodes_kill(&n, follower, false);
    wk_members_command(&b, &(struct wk_members_command){ .op = WK_MEMBERS_LEAVE, .node = 3 });
    cl_begin(&n.node[leader], &leave, WK_CONTROL_CHANGE, WK_SLOT_CONTROL, &b);
    nodes_rest(&n);
    nodes_start(&n, 2);
    nodes_pass(&n, 10000);
    assert_true(leave.done);
    wk_call_fini(&leave.call);
    assert_int_equal(world_add(2, 7), 14);
    nodes_start(&n, follower);
    world_settle();
    assert_int_equal(wk_members_node(world_document(0), 3)->state, WK_MEMBERS_LEAVING);
}

static void who_is_to_stay_before_it_came_is_awaited_again(void **state)
{
    (void)state;
    world_new(3, 4);
    world_remember(0, 1);
    world_found(3, 2);
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_LEAVE, .node = 3 });
    world_settle();
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_STAY, .node = 3 });
    world_settle();
    assert_int_equal(wk_members_node(world_document(0), 3)->state, WK_MEMBERS_AWAITED);
    nodes_start(&n, 2);
    world_settle();
    assert_int_equal(world_document(0)->control.place.n_wanted, 3);
}

/* It goes on with the founding, as the member that the list made it, and joins as another one. */
static void a_founder_that_was_removed_before_it_joined_comes_as_a_new_node(void **state)
{
    (void)state;
    world_new(3, 4);
    world_list(3);
    world_remember(0, 2);
    nodes_start(&n, 0);
    nodes_start(&n, 2);
    nodes_pass(&n, 500);
    assert_true(((struct wk_control *)n.node[2].beside)->stored.n > 0);
    assert_null(world_document(0));
    nodes_kill(&n, 2, false);
    world_remember(0, 1);
    nodes_start(&n, 1);
    world_settle();
    assert_int_equal(wk_members_node(world_document(0), 3)->state, WK_MEMBERS_AWAITED);
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_LEAVE, .node = 3 });
    world_settle();
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_REMOVE, .node = 3 });
    n.mute[2] = true; /* it is wanted in the group before it can ask whether it is out */
    nodes_start(&n, 2);
    nodes_pass(&n, 5000);
    n.mute[2] = false;
    world_settle();
    assert_int_equal(wk_members_node(world_document(0), 3)->generation, 1);
    assert_int_equal(world_document(0)->control.place.n_wanted, 3);
}

/* Node 1 has data; 2 and 3 are empty and have heard each other before they hear of it. */
static void begin_beside_a_cluster(bool both)
{
    world_new(3, 4);
    world_found(1, 1);
    assert_int_equal(world_add(2, 7), 7);
    nodes_kill(&n, 0, false);
    world_list(3);
    world_remember(1, 2);
    nodes_start(&n, 1);
    nodes_start(&n, 2);
    nodes_pass(&n, 500);
    for (unsigned i = 1; i < 3; i++) {
        assert_true(((struct wk_control *)n.node[i].beside)->stored.n > 0);
        assert_null(world_document(i));
    }
    nodes_kill(&n, 1, !both);
    nodes_kill(&n, 2, false);
    nodes_start(&n, 0);
    nodes_cut(&n, 1, 2);
    nodes_start(&n, 1);
    nodes_start(&n, 2);
}

static void all_are_with_the_data(void)
{
    nodes_pass(&n, 3000);
    nodes_join(&n, 1, 2);
    world_settle();
    assert_int_equal(world_document(0)->n_nodes, 3);
    nodes_kill(&n, 0, false);
    assert_int_equal(world_add(2, 7), 14);
    nodes_until(&n, world_settled, NULL); /* the controller, too, does without node 1 */
}

static void who_began_to_found_joins_a_cluster_of_its_list(void **state)
{
    (void)state;
    begin_beside_a_cluster(false);
    all_are_with_the_data();
}

static void a_founding_is_given_up_whenever_a_node_stops(void **state)
{
    for (unsigned ms = 0; ms < 900; ms += 100) {
        begin_beside_a_cluster(true);
        nodes_pass(&n, ms);
        nodes_kill(&n, 2, false);
        nodes_start(&n, 2);
        all_are_with_the_data();
        if (ms < 800)
            gone(state);
    }
}

/* The second cluster is the younger one, so its terms are not lower. */
static void who_has_met_two_clusters_follows_the_leader_of_its_own(void **state)
{
    (void)state;
    world_new(3, 4);
    world_found(1, 1);
    nodes_kill(&n, 0, false);
    list[0] = 2;
    for (unsigned starts = 0; starts < 4; starts++) {
        if (starts)
            nodes_kill(&n, 1, false);
        nodes_start(&n, 1);
        world_settle();
    }
    world_list(0);
    nodes_start(&n, 0);
    nodes_start(&n, 2);
    nodes_pass(&n, 2000);
    assert_null(world_document(2));
    nodes_kill(&n, 1, false);
    world_settle();
    assert_int_equal(wk_cluster_leader(n.node[2].cluster, WK_SLOT_CONTROL), 1);
}

/* It can join once its tables fit the cluster's slots. */
static void takes_over_slots(unsigned node, uint32_t slots)
{
    assert_true(wk_control_wants_restart(n.node[node].beside));
    assert_null(world_document(node));
    nodes_kill(&n, node, false);
    nodes_start(&n, node);
    world_settle();
    assert_false(wk_control_wants_restart(n.node[node].beside));
    assert_int_equal(wk_cluster_slot_count(n.node[node].cluster), slots);
}

static void who_joins_takes_over_the_number_of_slots(void **state)
{
    (void)state;
    world_new(3, 8);
    world_found(1, 1);
    world_list(0); /* by cluster.seed */
    for (unsigned i = 1; i < 3; i++) {
        n.node[i].opt.slots = i == 1 ? 4 : 16;
        nodes_start(&n, i);
        nodes_pass(&n, 2000);
        takes_over_slots(i, 8);
        assert_int_equal(world_document(0)->n_nodes, i + 1);
    }
    for (uint32_t i = 0; i < 8; i++)
        assert_int_equal(world_add(i, 1), 1);
}

/* Whoever leads first decides. */
static void founders_get_one_number_of_slots(void **state)
{
    unsigned restarts = 0;
    (void)state;

    world_new(3, 8);
    world_list(3);
    for (unsigned i = 0; i < 3; i++) {
        n.node[i].opt.slots = 8 - 3 * i;
        nodes_start(&n, i);
    }
    nodes_pass(&n, 8000);
    const uint32_t slots = wk_cluster_slot_count(n.node[nodes_leader(&n, WK_SLOT_CONTROL)].cluster);
    for (unsigned i = 0; i < 3; i++) {
        if (!wk_control_wants_restart(n.node[i].beside))
            continue;
        restarts++;
        nodes_kill(&n, i, false);
        nodes_start(&n, i);
    }
    assert_int_equal(restarts, 2);
    world_settle();
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(wk_cluster_slot_count(n.node[i].cluster), slots);
    for (uint32_t i = 0; i < slots; i++)
        assert_int_equal(world_add(i, 1), 1);
}

static void data_with_another_number_of_slots_does_not_start(void **state)
{
    struct wkim_error err = { 0 };
    (void)state;

    world_new(1, 8);
    world_found(1, 1);
    struct cl *cl = &n.node[0];
    cl->cluster->opt.slot_count = 4;
    assert_int_equal(wk_control_start(cl->beside, cl->cluster, &err), WKIM_EDENIED);
    cl->cluster->opt.slot_count = 8;
    assert_non_null(strstr(err.text, "4 slots"));
    assert_non_null(strstr(err.text, "cluster has 8"));
}

/* The others remember how far its log was. */
static void an_old_copy_of_the_data_is_refused(void **state)
{
    struct wk_members_claim now, copy;
    struct wkim_error err = { 0 };
    (void)state;

    world_new(2, 4);
    world_list(2);
    nodes_start(&n, 0);
    nodes_start(&n, 1);
    world_settle();
    wk_control_self(n.node[1].beside, &copy);
    for (unsigned i = 0; i < 20; i++)
        world_add(i % 4, 1);
    nodes_pass(&n, 3000);
    nodes_kill(&n, 1, false);
    copy.boot++;
    assert_int_equal(wk_control_meet(n.node[0].beside, &copy, true, &err), WK_MEMBERS_ROLLED_BACK);
    nodes_start(&n, 1);
    wk_control_self(n.node[1].beside, &now);
    assert_true(now.log_position > copy.log_position);
    world_settle();
}

/* Else two lost nodes, which every slot outlasts, could never be replaced. */
static void five_replicas_have_five_controllers(void **state)
{
    (void)state;
    world_new(5, 2);
    world_list(5);
    world_replicas = 5;
    for (unsigned i = 0; i < 5; i++)
        nodes_start(&n, i);
    world_settle();
    nodes_pass(&n, 10000);
    assert_int_equal(wk_cluster_slot(n.node[0].cluster, WK_SLOT_CONTROL)->conf.n_voters, 5);
}

#define W(f) cmocka_unit_test_teardown(f, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        W(one_node_is_a_cluster),
        W(three_nodes_with_one_list_are_one_cluster),
        W(five_replicas_have_five_controllers),
        W(new_nodes_wait_for_their_whole_list),
        W(who_comes_late_joins),
        W(two_of_three_serve_within_two_seconds),
        W(who_comes_late_takes_the_place_of_who_went),
        W(who_joins_asks_another_node_when_the_first_one_stops),
        W(who_has_heard_of_a_cluster_founds_none_while_that_is_away),
        W(an_empty_node_that_a_slot_needs_is_replaced_only_on_command),
        W(who_is_to_leave_before_it_came_still_has_its_votes),
        W(who_is_to_stay_before_it_came_is_awaited_again),
        W(a_founder_that_was_removed_before_it_joined_comes_as_a_new_node),
        W(who_began_to_found_joins_a_cluster_of_its_list),
        W(a_founding_is_given_up_whenever_a_node_stops),
        W(who_has_met_two_clusters_follows_the_leader_of_its_own),
        W(who_joins_takes_over_the_number_of_slots),
        W(founders_get_one_number_of_slots),
        W(an_old_copy_of_the_data_is_refused),
        W(data_with_another_number_of_slots_does_not_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
