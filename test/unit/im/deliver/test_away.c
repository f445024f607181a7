/* A client is not reported as having missed what it receives, when its node has just come back or
 * its slot changes its leader. */
#include "im/deliver/written.h"
#include "im/holder/holder.h"
#include "im/user/user.h"
#include "../im_nodes.h"

#define SILENCE_MS 7000 /* its clients count as away, but the node is not written off yet */

static struct cl_conn client;
static unsigned leader, gateway;
static _Atomic unsigned lists, away;

static uint32_t on_offline_row(void *user, uint32_t slot, enum wk_class cls, uint64_t id)
{
    (void)user, (void)slot, (void)cls, (void)id;
    return 1;
}

static void on_offline(void *user, uint32_t slot, const struct im_offline_list *l)
{
    (void)user, (void)slot;
    lists++;
    away += l->uids.n > 0;
}

static void tune(struct cl *cl, struct im_options *o)
{
    o->level = &cl->level;
    o->pending = 1U << IM_PENDING_OFFLINE;
    o->any_device_counts = true;
    o->on_offline_row = on_offline_row;
    o->on_offline = on_offline;
}

static struct im_slot *slot_of_b(void)
{
    return im_slot_of(wk_cluster_slot(n.node[leader].cluster, slot_of("b")));
}

static bool is_gateway_whole(void)
{
    const struct im_holder *h = im_holder_find(slot_of_b(), (uint16_t)(gateway + 1));

    assert_true(h && !h->off);
    return h->whole;
}

/* What msg.push would decide for b about a message that was stored now. */
static enum im_receipt push_receipt(bool answered)
{
    struct im_slot *is = slot_of_b();
    struct im_user *u = im_user_find(is, WK_LIT("b"));

    return im_written_receipt(is, WK_CONTAINER(u->logins.prev, struct im_login, link),
                              wk_slot_shard(is->slot)->wall_ms, answered);
}

/* b logs in at a node that was cut off, before the leader has asked that node for its clients. */
static int setup(void **state)
{
    (void)state;
    nodes_new(&n, 3, &(struct cl_options){ .shards = 1, .slots = 1, .tune = tune }, 1);
    leader = (unsigned)nodes_wait_leader(&n, slot_of("b"));
    gateway = (leader + 1) % 3;
    assert_int_equal(log_in(gateway, &client, "b"), OK);
    nodes_cut(&n, leader, gateway);
    assert_true(say(leader, "a", PERSON, "b", "missed"));
    nodes_pass(&n, SILENCE_MS);
    assert_int_equal(away, 1);
    cl_logout(&client);
    nodes_pass(&n, IM_HOLDER_LOOK_MS + 10 - (unsigned)(n.now_ms % IM_HOLDER_LOOK_MS));
    nodes_join(&n, leader, gateway);
    assert_int_equal(log_in(gateway, &client, "b"), OK);
    lists = away = 0;
    assert_true(say(leader, "a", PERSON, "b", "next"));
    assert_false(is_gateway_whole());
    return 0;
}

static int teardown(void **state)
{
    cl_logout(&client);
    lists = away = 0;
    return gone(state);
}

static void a_client_of_a_node_that_came_back_is_not_offline(void **state)
{
    (void)state;
    nodes_pass(&n, 2000);
    assert_string_equal(got(&client), "next"); /* It syncs the message from before its login. */
    assert_int_equal(lists, 1);
    assert_int_equal(away, 0);
}

static void its_push_notification_waits_for_the_delivery(void **state)
{
    (void)state;
    assert_int_equal(push_receipt(false), IM_RECEIPT_PENDING);
    nodes_pass(&n, 2000);
    assert_int_equal(push_receipt(true), IM_RECEIPT_WRITTEN);
}

static void it_is_offline_if_its_node_falls_silent_again(void **state)
{
    (void)state;
    struct im_slot *is = slot_of_b();
    const uint64_t stored_ms = wk_slot_shard(is->slot)->wall_ms;
    struct im_user *u = im_user_find(is, WK_LIT("b"));
    struct im_login *l = WK_CONTAINER(u->logins.prev, struct im_login, link);

    nodes_cut(&n, leader, gateway);
    nodes_pass(&n, 5500);
    assert_string_equal(got(&client), "");
    assert_int_equal(away, 1);
    assert_int_equal(im_written_receipt(is, l, stored_ms, true), IM_RECEIPT_MISSED);
}

static void nobody_is_offline_while_leaders_change(void **state)
{
    static const char *const uids[] = { "b", "c", "d" };
    static struct cl_conn conns[3];

    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 4, .tune = tune }, 1);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(log_in(i, &conns[i], uids[i]), OK);
    n.delay_ms = 30;
    for (unsigned i = 0; i < 90; i++) {
        if (i % 4 == 0) {
            const uint32_t slot = (uint32_t)wk_rng_below(&n.rng, n.node[0].opt.slots);

            nodes_hand_over(&n, nodes_wait_leader(&n, slot), slot);
        }
        assert_true(say(i / 3 % 3, "a", PERSON, uids[i % 3], "m"));
    }
    nodes_pass(&n, 6000);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(conns[i].n_pushes, 30);
        cl_logout(&conns[i]);
    }
    assert_true(lists > 0);
    assert_int_equal(away, 0);
    (void)gone(state);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_client_of_a_node_that_came_back_is_not_offline),
        TEST(its_push_notification_waits_for_the_delivery),
        TEST(it_is_offline_if_its_node_falls_silent_again),
        cmocka_unit_test(nobody_is_offline_while_leaders_change),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
