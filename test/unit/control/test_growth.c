/* A cluster grows and shrinks under writes: 1 -> 3 -> 5 -> 3. */
#include "world.h"

#define SLOTS 8u

static uint64_t sums[SLOTS];

static int gone(void **state)
{
    (void)state;
    nodes_free(&n);
    return 0;
}

static void write_all(void)
{
    for (uint32_t i = 0; i < SLOTS; i++) {
        sums[i]++;
        assert_int_equal(world_add(i, 1), sums[i]);
    }
}

static void all_have(uint8_t replicas)
{
    for (uint32_t i = 0; i < SLOTS; i++)
        assert_int_equal(world_document(0)->slots[i].place.n_wanted, replicas);
}

static void a_cluster_grows_and_shrinks_under_writes(void **state)
{
    (void)state;
    memset(sums, 0, sizeof(sums));
    world_new(5, SLOTS);
    world_list(1);
    nodes_start(&n, 0);
    world_settle();
    write_all();
    world_list(0); /* by cluster.seed */
    for (unsigned i = 1; i < 5; i++) {
        nodes_start(&n, i);
        world_settle();
        write_all();
        all_have(i == 1 ? 2 : 3);
    }
    for (uint16_t id = 1; id <= 2; id++) {
        world_command(&(struct wk_members_command){ .op = WK_MEMBERS_LEAVE, .node = id });
        world_settle();
        write_all();
        for (uint32_t i = 0; i < SLOTS; i++)
            assert_false(wk_members_place_has(&world_document(0)->slots[i].place, id));
        world_command(&(struct wk_members_command){ .op = WK_MEMBERS_REMOVE, .node = id });
    }
    nodes_kill(&n, 0, false);
    nodes_kill(&n, 1, false);
    write_all();
}

static void found(unsigned count)
{
    memset(sums, 0, sizeof(sums));
    world_new(5, SLOTS);
    world_found(count, count);
    world_list(0);
}

/* The document says where replicas are meant to be; the groups follow later. */
static void a_node_is_not_removed_while_it_has_a_vote(void **state)
{
    const struct wk_members_command remove = { .op = WK_MEMBERS_REMOVE, .node = 3 };
    (void)state;

    found(3);
    n.delay_ms = 50;
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_LEAVE, .node = 3 });
    for (unsigned ms = 0; world_try_command(&remove) != WKIM_OK; ms += 10) {
        assert_true(ms < 60000);
        nodes_pass(&n, 10);
    }
    for (uint32_t i = 0; i < SLOTS; i++) {
        const struct wk_slot *s = wk_cluster_slot(n.node[nodes_wait_leader(&n, i)].cluster, i);
        for (uint8_t k = 0; k < s->conf.n_voters; k++)
            assert_int_not_equal(wk_member_node(s->conf.voters[k]), 3);
    }
}

static void a_removed_node_founds_nothing_when_it_starts_again(void **state)
{
    struct wk_buf waits = WK_BUF_INIT;
    (void)state;

    found(3);
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_LEAVE, .node = 1 });
    nodes_pass(&n, 30000);
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_REMOVE, .node = 1 });
    nodes_pass(&n, 3000);
    assert_int_equal(wk_members_node(world_document(0), 1)->state, WK_MEMBERS_REMOVED);
    assert_int_equal(wk_store_flush(n.node[0].store, NULL), WKIM_OK);
    nodes_kill(&n, 0, false);
    world_list(1);
    nodes_start(&n, 0);
    nodes_pass(&n, 10000);
    wk_control_waits(n.node[0].beside, &waits);
    assert_int_equal(waits.n, 0);
    assert_false(wk_cluster_slot(n.node[0].cluster, WK_SLOT_CONTROL)->open);
}

static void slots_keep_three_replicas_while_a_replacement_joins(void **state)
{
    const struct wk_members_node comes = {
        .id = 4, .weight = 1, .level = WK_LEVEL_NEWEST, .uuid = { 4 }
    };
    (void)state;

    found(3);
    world_command(&(struct wk_members_command){
        .op = WK_MEMBERS_JOIN, .nodes = &comes, .n_nodes = 1 });
    world_command(&(struct wk_members_command){ .op = WK_MEMBERS_LEAVE, .node = 3 });
    nodes_pass(&n, 10000);
    all_have(3);
}

/* As one that had an old document, and took the new leader for a stranger. */
static void a_node_that_missed_who_leads_asks_for_it(void **state)
{
    (void)state;
    found(3);
    const unsigned leader = (unsigned)nodes_leader(&n, 0), deaf = (leader + 1) % 3;

    atomic_store(&wk_cluster_slot(n.node[deaf].cluster, 0)->route, 0);
    wk_quiet_wake(wk_cluster_slot(n.node[deaf].cluster, 0)); /* such a replica is never quiet */
    nodes_pass(&n, 3000);
    assert_int_equal(wk_cluster_leader(n.node[deaf].cluster, 0), leader + 1);
}

#define W(f) cmocka_unit_test_teardown(f, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        W(a_cluster_grows_and_shrinks_under_writes),
        W(a_node_is_not_removed_while_it_has_a_vote),
        W(a_removed_node_founds_nothing_when_it_starts_again),
        W(slots_keep_three_replicas_while_a_replacement_joins),
        W(a_node_that_missed_who_leads_asks_for_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
