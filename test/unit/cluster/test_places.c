/* Slots that live on some of the nodes, and move. */
#include <unistd.h>
#include "cluster/internal.h"
#include "counter.h"
#include "nodes.h"

static struct nodes n;

static void open_slot(struct cl *cl, uint32_t slot, uint64_t voter)
{
    const struct wk_raft_conf first = { .voters = { voter }, .n_voters = voter != 0 };
    struct wk_slot *s = wk_cluster_slot(cl->cluster, slot);

    wk_shard_own(s->shard);
    if (!wk_slot_is_open(s))
        wk_slot_open(s, cl->opt.node_id, &first, 0);
}

static void prepare(struct cl *cl, struct wk_cluster_options *o)
{
    (void)cl;
    o->control = &machine;
}

/* Slot i begins on node i % 3 + 1; the controller's group is on node 2. */
static void up(struct cl *cl)
{
    wk_cluster_belong(cl->cluster);
    for (uint32_t i = 0; i < 4; i++)
        if (i % 3 + 1 == cl->opt.node_id)
            open_slot(cl, i, cl->opt.node_id);
    if (cl->opt.node_id == 2)
        open_slot(cl, WK_SLOT_CONTROL, 2);
}

static int begin_with(unsigned nodes)
{
    leads = unleads = closes = undos = apply_fails = 0;
    nodes_new(&n, nodes,
              &(struct cl_options){
                  .shards = 2, .slots = 4, .machine = &machine, .prepare = prepare, .up = up },
              1);
    return 0;
}

static int three(void **state)
{
    (void)state;
    return begin_with(3);
}

static int four(void **state)
{
    (void)state;
    return begin_with(4);
}

static int gone(void **state)
{
    (void)state;
    nodes_free(&n);
    return 0;
}

static uint64_t add(uint32_t slot, uint64_t v)
{
    struct wk_buf b = number(v);
    struct cl_answer a = nodes_do(&n, (unsigned)nodes_wait_leader(&n, slot), OP_ADD, slot, &b);

    cl_answer_fini(&a);
    assert_int_equal(a.code, WKIM_OK);
    return a.number[0];
}

static void all_nodes_know_who_leads_what_they_do_not_hold(void **state)
{
    (void)state;
    nodes_rest(&n);
    for (unsigned i = 0; i < 3; i++) {
        for (uint32_t s = 0; s < 4; s++)
            assert_int_equal(wk_cluster_leader(n.node[i].cluster, s), s % 3 + 1);
        assert_int_equal(wk_cluster_leader(n.node[i].cluster, WK_SLOT_CONTROL), 2);
        assert_int_equal(wk_cluster_ready(n.node[i].cluster), 4);
    }
    nodes_kill(&n, 2, false);
    nodes_pass(&n, 5000); /* longer than an election */
    assert_int_equal(wk_cluster_ready(n.node[0].cluster), 3);
    nodes_start(&n, 2);
    nodes_rest(&n);
    assert_int_equal(wk_cluster_ready(n.node[0].cluster), 4);
}

static void the_controllers_group_is_a_slot_with_rows_of_its_own(void **state)
{
    (void)state;
    assert_int_equal(add(WK_SLOT_CONTROL, 5), 5);
    assert_int_equal(add(0, 1), 1);
    nodes_kill(&n, 1, true);
    nodes_start(&n, 1);
    assert_int_equal(add(WK_SLOT_CONTROL, 5), 10);
}

struct change {
    uint32_t slot;
    struct wk_raft_conf to;
};

static bool is_changed(struct nodes *all, void *arg)
{
    const struct change *ch = arg;
    const int leader = nodes_leader(all, ch->slot);
    struct wk_raft_status st;

    if (leader < 0)
        return false;
    struct wk_slot *s = wk_cluster_slot(all->node[leader].cluster, ch->slot);
    wk_shard_own(s->shard);
    if (!wk_slot_status(s, &st))
        return false;
    if (st.conf.n_voters == ch->to.n_voters && st.conf.n_learners == ch->to.n_learners)
        return true;
    const int rc = wk_slot_change(s, &ch->to);
    assert_true(rc == WKIM_OK || rc == WKIM_EBUSY);
    return false;
}

static void a_slot_moves_to_another_node(void **state)
{
    struct change adds = {
        .to = { .voters = { 1 }, .n_voters = 1, .learners = { 2 }, .n_learners = 1 }
    };
    struct change promotes = { .to = { .voters = { 1, 2 }, .n_voters = 2 } };
    (void)state;

    for (uint64_t i = 1; i <= 50; i++)
        assert_int_equal(add(0, 1), i);
    open_slot(&n.node[1], 0, 0);
    nodes_until(&n, is_changed, &adds);
    nodes_until(&n, is_changed, &promotes);
    assert_int_equal(add(0, 1), 51);
    nodes_pass(&n, 200); /* the commit index follows */
    const struct counter *copy = wk_cluster_slot(n.node[1].cluster, 0)->state;
    assert_int_equal(copy->sum, 51);
}

/* ---- replicas that leave --------------------------------------------------------------------- */

static struct wk_slot *slot_on(unsigned node)
{
    struct wk_slot *s = wk_cluster_slot(n.node[node].cluster, 0);

    wk_shard_own(s->shard);
    return s;
}

/* Slot 0 has the voters 1 to `voters`; the node after them becomes one, too. */
static void grow(uint8_t voters)
{
    struct change ch = { .to = { .voters = { 1, 2, 3, 4 },
                                 .n_voters = voters,
                                 .learners = { voters + 1u },
                                 .n_learners = 1 } };

    open_slot(&n.node[voters], 0, 0);
    nodes_until(&n, is_changed, &ch);
    ch.to.n_voters++;
    ch.to.n_learners = 0;
    nodes_until(&n, is_changed, &ch);
    nodes_pass(&n, 200); /* the commit index follows */
}

static void a_replica_that_came_back_empty_elects_nobody_who_missed_its_leaving(void **state)
{
    struct change to_two = { .to = { .voters = { 1, 3 }, .n_voters = 2 } };
    struct change to_one = { .to = { .voters = { 1 }, .n_voters = 1 } };
    struct wk_raft_status st;
    (void)state;

    grow(1);
    grow(2);
    nodes_cut(&n, 0, 1); /* node 2 goes on believing in three voters */
    nodes_cut(&n, 1, 2);
    nodes_until(&n, is_changed, &to_two);
    nodes_until(&n, is_changed, &to_one);
    assert_int_equal(add(0, 1), 1);
    wk_slot_retire(slot_on(2));
    nodes_pass(&n, 1000);
    assert_false(wk_slot_is_open(slot_on(2)));

    open_slot(&n.node[2], 0, 0);
    nodes_join(&n, 1, 2);
    nodes_pass(&n, 10000);
    assert_true(wk_slot_status(slot_on(1), &st));
    assert_int_not_equal(st.role, WK_RAFT_LEADER);
    assert_int_equal(add(0, 1), 2);
}

/* Maintenance and the log's writer are threads on real time. */
static void wait_until_scrubbed(struct wk_cluster *cl)
{
    const uint64_t until_ms = wk_now_ms() + 60000;

    while (!wk_cluster_log_scrubbed(cl)) {
        assert_true(wk_now_ms() < until_ms);
        wk_cluster_log_release(cl);
        while (atomic_load(&cl->upkeep.release) && wk_now_ms() < until_ms)
            usleep(1000);
        nodes_pass(&n, 200);
    }
}

static void a_scrub_ends_when_the_last_old_entries_leave_with_their_replica(void **state)
{
    struct change to_two = { .to = { .voters = { 1, 2 }, .n_voters = 2 } };
    struct wk_cluster *cl = n.node[2].cluster;
    (void)state;

    grow(1);
    grow(2);
    wk_cluster_log_scrub(cl);
    wait_until_scrubbed(cl);
    nodes_until(&n, is_changed, &to_two);
    wk_cluster_log_scrub(cl);
    nodes_pass(&n, 200);
    wk_slot_retire(slot_on(2));
    nodes_pass(&n, 1000);
    assert_false(wk_slot_is_open(slot_on(2)));
    wait_until_scrubbed(cl);
}

/* Node 1 stands still and believes that it leads, while node 4 becomes a voter; that one starts
 * again, reaches only node 1, and asks it. */
static void ask_a_deposed_leader(bool damaged)
{
    grow(1);
    grow(2);
    n.slow[0] = 1000000;
    for (unsigned i = 1; i < 4; i++)
        nodes_cut(&n, 0, i);
    nodes_pass(&n, 5000);
    grow(3);
    for (uint64_t i = 1; i <= 60; i++)
        assert_int_equal(add(0, 1), i);

    nodes_cut(&n, 1, 3);
    nodes_cut(&n, 2, 3);
    nodes_kill(&n, 3, false);
    if (damaged)
        nodes_damage_log(&n, 3);
    nodes_start(&n, 3);
    open_slot(&n.node[3], 0, 0);
    assert_int_equal(wk_slot_is_unfit(slot_on(3)), damaged);
    nodes_join(&n, 0, 3);
    nodes_rest(&n);
    assert_int_equal(wk_cluster_leader(n.node[3].cluster, 0), 1);
    wk_slot_retire(slot_on(3));
    nodes_pass(&n, 1000);
    assert_true(wk_slot_is_open(slot_on(3)));
}

static void a_deposed_leader_sends_no_replica_away(void **state)
{
    (void)state;
    ask_a_deposed_leader(false);
}

static void a_deposed_leader_sends_no_damaged_replica_away(void **state)
{
    (void)state;
    ask_a_deposed_leader(true);
}

/* Node 3 asks for two seconds; true: it has left. */
static bool asks_and_leaves(void)
{
    for (unsigned i = 0; i < 10; i++) {
        wk_slot_retire(slot_on(2));
        nodes_pass(&n, 200);
    }
    return !wk_slot_is_open(slot_on(2));
}

/* It hears no heartbeat, so only the leader can know that it is still counted on. */
static void a_damaged_voter_stays_until_its_removal_is_committed(void **state)
{
    (void)state;
    grow(1);
    grow(2);
    for (uint64_t i = 1; i <= 60; i++)
        assert_int_equal(add(0, 1), i);
    nodes_kill(&n, 2, false);
    nodes_damage_log(&n, 2);
    nodes_start(&n, 2);
    open_slot(&n.node[2], 0, 0);
    assert_true(wk_slot_is_unfit(slot_on(2)));
    atomic_store(&n.node[1].stuck, true);
    assert_false(asks_and_leaves());
    atomic_store(&n.node[1].stuck, false);
    assert_true(asks_and_leaves());
}

static bool has_left_or_asked_enough(struct nodes *all, void *arg)
{
    unsigned *questions = arg;

    if (!wk_slot_is_open(slot_on(2)))
        return true;
    *questions += wk_cluster_leader(all->node[2].cluster, 0) != 0;
    wk_slot_retire(slot_on(2));
    return *questions > 600;
}

/* Asked again and again, as by a busy shard, on a line where the answer takes longer.  Such a line
 * may cost the slot its leader for seconds, and then there is nobody to ask. */
static void a_replica_leaves_also_when_answers_are_slow(void **state)
{
    struct change to_two = { .to = { .voters = { 1, 2 }, .n_voters = 2 } };
    (void)state;

    grow(1);
    grow(2);
    nodes_until(&n, is_changed, &to_two);
    n.delay_ms = 400;
    nodes_until(&n, has_left_or_asked_enough, &(unsigned){ 0 });
    assert_false(wk_slot_is_open(slot_on(2)));
}

/* The leader could hear the acknowledgement after it has taken the node in again, and would count
 * on entries that are gone. */
static void who_acknowledges_after_its_question_has_to_ask_again(void **state)
{
    struct change to_two = { .to = { .voters = { 1, 2 }, .n_voters = 2 } };
    (void)state;

    grow(1);
    grow(2);
    nodes_hold(&n, 2, true); /* it gets its removal when the others have applied it */
    nodes_until(&n, is_changed, &to_two);
    nodes_hold(&n, 2, false);
    nodes_deliver(&n);
    (void)cl_poll(&n.node[2], slot_on(2)->shard->index);
    assert_non_null(slot_on(2)->newest_persist);
    wk_slot_retire(slot_on(2));
    nodes_pass(&n, 500);
    assert_true(wk_slot_is_open(slot_on(2)));
    wk_slot_retire(slot_on(2));
    nodes_pass(&n, 500);
    assert_false(wk_slot_is_open(slot_on(2)));
}

/* ---- the last voter has no ticks and no heartbeats ------------------------------------------- */

/* Node 2 has acknowledged its removal and is heard no more; the leader has yet to apply it. */
static void be_about_to_remain_alone(void)
{
    const struct wk_raft_conf one = { .voters = { 1 }, .n_voters = 1 };
    struct wk_raft_status st;

    grow(1);
    assert_int_equal(add(0, 1), 1);
    assert_int_equal(wk_slot_change(slot_on(0), &one), WKIM_OK);
    do {
        nodes_step(&n);
        assert_true(wk_slot_status(slot_on(0), &st));
    } while (st.peers[st.peers[0].id == st.id].match < st.last_index);
    nodes_hold(&n, 1, true);
    assert_int_equal(slot_on(0)->conf.n_voters, 2);
}

static void a_read_under_way_is_answered_by_who_remains_alone(void **state)
{
    struct wk_buf b = number(0);
    (void)state;

    be_about_to_remain_alone();
    struct cl_answer a = nodes_do(&n, 0, OP_GET, 0, &b);
    cl_answer_fini(&a);
    assert_int_equal(a.code, WKIM_OK);
}

static void calls_go_on_when_the_heir_was_the_last_other_voter(void **state)
{
    (void)state;
    be_about_to_remain_alone();
    assert_int_equal(wk_slot_hand_over(slot_on(0), 2), WKIM_OK);
    assert_int_equal(add(0, 1), 2);
}

#define THREE(f) cmocka_unit_test_setup_teardown(f, three, gone)
#define FOUR(f) cmocka_unit_test_setup_teardown(f, four, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(all_nodes_know_who_leads_what_they_do_not_hold),
        THREE(the_controllers_group_is_a_slot_with_rows_of_its_own),
        THREE(a_slot_moves_to_another_node),
        THREE(a_replica_that_came_back_empty_elects_nobody_who_missed_its_leaving),
        THREE(a_scrub_ends_when_the_last_old_entries_leave_with_their_replica),
        FOUR(a_deposed_leader_sends_no_replica_away),
        FOUR(a_deposed_leader_sends_no_damaged_replica_away),
        THREE(a_damaged_voter_stays_until_its_removal_is_committed),
        THREE(a_replica_leaves_also_when_answers_are_slow),
        THREE(who_acknowledges_after_its_question_has_to_ask_again),
        THREE(a_read_under_way_is_answered_by_who_remains_alone),
        THREE(calls_go_on_when_the_heir_was_the_last_other_voter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
