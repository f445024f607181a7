/* The first placement, made while the controller hears only some of the listed nodes.  That can
 * happen because a node renews its links when it becomes a member. */
#include "fixture.h"

#define SLOTS 16

static struct view view;

/* Nodes 1 to `present` bootstrap the cluster, and the others are awaited. */
static void bootstrap(struct wk_members *m, uint32_t listed, uint32_t present, uint32_t replicas)
{
    found(m, listed, SLOTS, replicas);
    view_settled(&view, m);
    for (uint32_t i = present; i < listed; i++) {
        m->nodes[i].state = WK_MEMBERS_AWAITED;
        view.nodes[i] = (struct wk_plan_node){ .unlinked = true };
    }
}

static void expect_first_voters(struct wk_members *m, uint32_t voters, uint32_t highest_node)
{
    assert_true(plan_once(m, &view));
    for (uint32_t i = 0; i < SLOTS; i++) {
        assert_int_equal(m->slots[i].n_first, voters);
        for (uint32_t k = 0; k < voters; k++)
            assert_in_range(m->slots[i].first[k], 1, highest_node);
    }
    wk_members_fini(m);
}

static void unlinked_and_silent_nodes_vote_from_the_first_entry(void **state)
{
    struct wk_members m;
    (void)state;

    for (uint32_t size = 3; size <= 5; size += 2) {
        bootstrap(&m, size, size, size);
        view.nodes[1].unlinked = true;
        view.nodes[2].answers = false;
        expect_first_voters(&m, size, size);
    }
}

static void awaited_nodes_do_not_replace_unlinked_ones(void **state)
{
    struct wk_members m;
    (void)state;

    bootstrap(&m, 5, 3, 3);
    view.nodes[1].unlinked = view.nodes[2].unlinked = true;
    expect_first_voters(&m, 3, 3);
}

static void an_awaited_node_that_is_just_joining_keeps_its_votes(void **state)
{
    const struct wk_members_node late = node_of(3, 2);
    const struct wk_members_command joins = {
        .op = WK_MEMBERS_JOIN, .founding = true, .nodes = &late, .n_nodes = 1
    };
    struct wk_members m;
    (void)state;

    bootstrap(&m, 3, 2, 3);
    assert_int_equal(apply(&m, &joins), WKIM_OK);
    expect_first_voters(&m, 3, 3);
}

static void slots_do_not_wait_for_unlisted_nodes(void **state)
{
    struct wk_members m;
    (void)state;

    bootstrap(&m, 1, 1, 3);
    assert_int_equal(join(&m, 2, 1, 0), WKIM_OK);
    assert_int_equal(join(&m, 3, 1, 0), WKIM_OK);
    view_settled(&view, &m);
    expect_first_voters(&m, 1, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unlinked_and_silent_nodes_vote_from_the_first_entry),
        cmocka_unit_test(awaited_nodes_do_not_replace_unlinked_ones),
        cmocka_unit_test(an_awaited_node_that_is_just_joining_keeps_its_votes),
        cmocka_unit_test(slots_do_not_wait_for_unlisted_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
