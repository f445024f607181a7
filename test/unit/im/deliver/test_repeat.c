/* A message that is repeated after a failure goes only to the connections that were open when it
 * was stored.  A later one may belong to a member who has been removed since. */
#include "im/internal.h"
#include "../im_nodes.h"

static struct cl_conn earlier, later;
static unsigned channel_leader, user_leader, third;
static char uid[] = "b";

/* The nodes' clocks show different times. */
static uint64_t node_now_us(void *offset_us)
{
    return n.now_ms * 1000 + *(uint64_t *)offset_us;
}

static uint64_t node_wall_ms(void *user)
{
    (void)user;
    return n.node[0].wall_ms;
}

static void add_member(void)
{
    struct wk_buf list = WK_BUF_INIT;

    im_channel_key_encode(&list, GROUP, WK_LIT("g"));
    wk_buf_u8(&list, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&list, WKIM_LIST_OP_ADD);
    wk_buf_u64(&list, 0);
    wk_buf_str(&list, wk_str(uid));
    struct cl_call call;
    cl_begin(&n.node[channel_leader], &call, IM_LIST_CHANGE, slot_of("g"), &list);
    nodes_until(&n, is_sent, &call);
    struct cl_answer a = cl_take(&n.node[channel_leader], &call);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
}

static void make_group(void)
{
    static uint64_t offsets_us[] = { 1000000, 9000000000, 50000000 };
    static struct wk_clock clocks[3];

    for (unsigned i = 0; i < 3; i++) {
        clocks[i] = (struct wk_clock){ node_now_us, node_wall_ms, .user = &offsets_us[i] };
        n.node[i].im->opt.clock = &clocks[i];
    }
    channel_leader = (unsigned)nodes_wait_leader(&n, slot_of("g"));
    while ((user_leader = (unsigned)nodes_wait_leader(&n, slot_of(uid))) == channel_leader)
        assert_true(++uid[0] <= 'z');
    third = 3 - channel_leader - user_leader;
    add_member();
}

static void send_undelivered(void)
{
    assert_true(say(channel_leader, "a", GROUP, "g", "secret"));
    nodes_pass(&n, 300);
    assert_string_equal(got(&earlier), "");
}

static void connect_again(unsigned gateway)
{
    cl_login_begin(&n.node[gateway], &later, uid, "another", 0, "");
    nodes_until(&n, is_answered, &later);
    assert_int_equal(later.login, OK);
}

static void expect_only_the_earlier_connection_to_get_it(void)
{
    nodes_pass(&n, 6000);
    assert_string_equal(got(&earlier), "secret");
    assert_string_equal(got(&later), "");
    assert_false(earlier.closed || later.closed);
    cl_logout(&earlier);
    cl_logout(&later);
}

/* The IM_DELIVER does not arrive. */
static void hold_back_a_message(unsigned gateway)
{
    assert_int_equal(log_in(gateway, &earlier, uid), OK);
    nodes_pass(&n, 1000);
    n.link[channel_leader][user_leader].held = true;
    send_undelivered();
    connect_again(gateway);
}

static void a_new_leader_of_the_channel_repeats_it(void **state)
{
    (void)state;
    make_group();
    hold_back_a_message(third);
    nodes_kill(&n, channel_leader, false);
    expect_only_the_earlier_connection_to_get_it();
}

static void the_leader_of_the_channel_repeats_it_over_a_new_link(void **state)
{
    (void)state;
    make_group();
    hold_back_a_message(user_leader);
    nodes_cut(&n, channel_leader, user_leader);
    n.link[channel_leader][user_leader].held = false;
    nodes_join(&n, channel_leader, user_leader);
    expect_only_the_earlier_connection_to_get_it();
}

static void the_leader_of_the_user_repeats_it_to_a_gateway(void **state)
{
    (void)state;
    make_group();
    assert_int_equal(log_in(third, &earlier, uid), OK);
    nodes_pass(&n, 1000);
    nodes_cut(&n, user_leader, third);
    send_undelivered();
    nodes_join(&n, user_leader, third);
    connect_again(third);
    expect_only_the_earlier_connection_to_get_it();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(a_new_leader_of_the_channel_repeats_it),
        THREE(the_leader_of_the_channel_repeats_it_over_a_new_link),
        THREE(the_leader_of_the_user_repeats_it_to_a_gateway),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
