/* Clients on any node, whoever leads their slots. */
#include "im/user/user.h"
#include "../im_nodes.h"
#include "im/line.h"

static struct cl_conn conns[6];

static void a_message_reaches_clients_on_every_node(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(log_in(i, &conns[i], "u"), OK);
    assert_true(say(0, "x", PERSON, "u", "one"));
    assert_true(say(1, "x", PERSON, "u", "two"));
    nodes_pass(&n, 500);
    for (unsigned i = 0; i < 3; i++) {
        assert_string_equal(got(&conns[i]), "one two");
        cl_logout(&conns[i]);
    }
}

static struct wk_buf flags_of_u(uint32_t flags)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, PERSON, wk_str("u"));
    wk_buf_u32(&b, flags);
    wk_buf_u64(&b, n.node[0].wall_ms);
    return b;
}

static void set_flags_of_u(unsigned node, uint32_t flags)
{
    struct wk_buf b = flags_of_u(flags);
    struct cl_answer a = nodes_do(&n, node, IM_CHANNEL_SET, slot_of("u"), &b);

    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
}

/* It is stored, and its answer waits for the node that is cut off (test_lease.c). */
static void begin_ban_of_u(unsigned node, uint32_t flags)
{
    struct wk_buf b = flags_of_u(flags);
    struct wk_call *c = wk_call_new(IM_CHANNEL_SET, wk_blob_take(&b), NULL, wk_call_free);

    c->slot = slot_of("u");
    wk_call_send(n.node[node].cluster, c);
    nodes_pass(&n, 100);
}

static void a_ban_reaches_a_client_whose_leader_was_lost(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;

    (void)state;
    assert_int_equal(log_in(node, &conns[0], "u"), OK);
    assert_false(conns[0].im.send_ban);
    nodes_cut(&n, leader, node);
    begin_ban_of_u(leader, WKIM_CHANNEL_FLAG_SEND_BAN);
    assert_false(conns[0].im.send_ban);
    nodes_kill(&n, leader, true);
    nodes_pass(&n, 6000);
    assert_true(conns[0].im.send_ban);
    assert_false(conns[0].closed);
    cl_logout(&conns[0]);
}

static void a_banned_user_is_kicked_by_the_next_leader(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;

    (void)state;
    assert_int_equal(log_in(node, &conns[0], "u"), OK);
    nodes_cut(&n, leader, node);
    begin_ban_of_u(leader, WKIM_CHANNEL_FLAG_BAN);
    assert_int_equal(conns[0].kicks, 0);
    nodes_kill(&n, leader, true);
    nodes_pass(&n, 6000);
    assert_int_equal(conns[0].kicks, 1);
    assert_string_equal(conns[0].kick_text, "the user is banned");
    cl_logout(&conns[0]);
}

/* The leader keeps the messages for a node that it cannot reach, and sends them again later. */
static void a_banned_user_gets_nothing_that_was_kept_for_its_node(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;

    (void)state;
    assert_int_equal(log_in(node, &conns[0], "u"), OK);
    nodes_cut(&n, leader, node);
    begin_ban_of_u(leader, WKIM_CHANNEL_FLAG_BAN);
    assert_true(say(leader, "x", PERSON, "u", "secret"));
    nodes_pass(&n, 200);
    nodes_join(&n, leader, node);
    nodes_pass(&n, 1500);
    assert_int_equal(conns[0].kicks, 1);
    assert_string_equal(got(&conns[0]), "");
    cl_logout(&conns[0]);
}

static void nobody_comes_in_after_its_ban_was_answered(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;

    (void)state;
    n.delay_ms = 20;
    for (unsigned i = 0; i < 60; i++) {
        cl_login_begin(&n.node[node], &conns[0], "u", "d", 0, "");
        set_flags_of_u(leader, WKIM_CHANNEL_FLAG_BAN);
        const bool was_in = conns[0].im.online;
        nodes_until(&n, is_answered, &conns[0]);
        assert_int_equal(conns[0].login, was_in ? OK : WKIM_REASON_BAN);
        cl_logout(&conns[0]);
        set_flags_of_u(leader, 0);
    }
}

static void a_ban_that_overtakes_the_answer_to_a_login_holds(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;

    (void)state;
    n.delay_ms = 20;
    for (unsigned i = 0; i < 40; i++) {
        const bool ban = i % 2 == 0;
        cl_login_begin(&n.node[node], &conns[0], "u", "d", 0, "");
        set_flags_of_u(leader, ban ? WKIM_CHANNEL_FLAG_SEND_BAN : 0);
        nodes_until(&n, is_answered, &conns[0]);
        assert_int_equal(conns[0].login, OK);
        assert_int_equal(conns[0].im.send_ban, ban);
        cl_logout(&conns[0]);
    }
}

static struct wk_buf kick_of_u(uint64_t id)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, wk_str("u"));
    wk_buf_u64(&b, id);
    wk_buf_u8(&b, 0);
    wk_buf_u64(&b, 0);
    return b;
}

static int kick_u(unsigned node, uint64_t id)
{
    struct wk_buf b = kick_of_u(id);
    struct cl_answer a = nodes_do(&n, node, IM_CONN_KICK, slot_of("u"), &b);

    cl_answer_fini(&a);
    return a.code;
}

static void a_kick_succeeds_only_when_the_node_of_the_client_has_heard_it(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u"));
    const unsigned near = (leader + 1) % 3, far = (leader + 2) % 3;

    (void)state;
    assert_int_equal(log_in(far, &conns[0], "u"), OK);
    const uint64_t id = conns[0].im.id;
    nodes_cut(&n, far, leader);
    nodes_cut(&n, far, near);
    assert_int_equal(kick_u(leader, id), WKIM_EUNKNOWN);
    assert_int_equal(kick_u(leader, id), WKIM_EUNKNOWN);
    nodes_kill(&n, leader, false);
    nodes_start(&n, leader);
    assert_int_equal(kick_u((unsigned)nodes_wait_leader(&n, slot_of("u")), id), WKIM_EUNKNOWN);
    nodes_join(&n, far, leader);
    nodes_join(&n, far, near);
    nodes_pass(&n, 3000);
    assert_int_equal(conns[0].kicks, 0);
    assert_int_equal(kick_u(near, id), WKIM_OK);
    assert_int_equal(conns[0].kicks, 1);
    assert_int_equal(kick_u(near, id + 1), WKIM_OK); /* nobody has it */
    cl_logout(&conns[0]);
}

static void a_kick_does_not_rely_on_an_earlier_one_that_is_under_way(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;
    struct cl_call kick;

    (void)state;
    assert_int_equal(log_in(node, &conns[0], "u"), OK);
    nodes_hold(&n, node, true);
    assert_int_equal(log_in(leader, &conns[1], "u"), OK); /* of the same device */
    struct wk_buf b = kick_of_u(conns[0].im.id);
    cl_begin(&n.node[leader], &kick, IM_CONN_KICK, slot_of("u"), &b);
    nodes_pass(&n, 300);
    assert_false(kick.done);
    nodes_hold(&n, node, false);
    nodes_pass(&n, 300);
    struct cl_answer a = cl_take(&n.node[leader], &kick);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    assert_int_equal(conns[0].kicks, 1);
    cl_logout(&conns[0]);
    cl_logout(&conns[1]);
}

/* What a node gets later leaves out whom it would have left out at once. */
static void a_sender_whose_node_was_cut_off_is_not_given_its_own_message(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;
    struct cl_call call;

    (void)state;
    assert_int_equal(log_in(node, &conns[0], "u"), OK);
    nodes_cut(&n, leader, node);
    nodes_pass(&n, 6000);
    cl_send_begin(&n.node[leader], &call,
                  &(struct cl_send){ .from = "u", .type = PERSON, .to = "x", .payload = "own",
                                     .api = true, .conn = conns[0].im.conn });
    nodes_until(&n, is_sent, &call);
    struct cl_answer a = cl_take(&n.node[leader], &call);
    cl_answer_fini(&a);
    assert_int_equal(a.code, WKIM_OK);
    assert_true(say(leader, "x", PERSON, "u", "answer"));
    nodes_join(&n, leader, node);
    nodes_pass(&n, 6000);
    assert_string_equal(got(&conns[0]), "answer");
    cl_logout(&conns[0]);
}

static bool leader_knows(struct nodes *all, void *arg)
{
    const uint32_t slot = slot_of("u");
    const struct cl *leader = &all->node[nodes_leader(all, slot)];

    (void)arg;
    return im_user_find(im_slot_of(wk_cluster_slot(leader->cluster, slot)), wk_str("u"));
}

/* Its leader did not know it for a while, and could not tell it so at first. */
static void who_missed_a_message_is_closed_before_it_gets_another(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;
    struct wk_buf gone = WK_BUF_INIT;

    (void)state;
    assert_int_equal(log_in(node, &conns[0], "u"), OK);
    wk_buf_str(&gone, wk_str("u"));
    wk_buf_u64(&gone, conns[0].im.conn);
    struct cl_answer a = nodes_do(&n, leader, IM_GONE, slot_of("u"), &gone);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    assert_true(say(leader, "x", PERSON, "u", "one"));
    n.delay_ms = 200;
    nodes_until(&n, leader_knows, NULL);
    nodes_cut(&n, leader, node);
    nodes_pass(&n, 100);
    nodes_join(&n, leader, node);
    n.delay_ms = 0;
    nodes_pass(&n, 2000);
    assert_true(say(leader, "x", PERSON, "u", "two"));
    nodes_pass(&n, 5000);
    assert_true(conns[0].closed);
    assert_string_equal(got(&conns[0]), "");
    cl_logout(&conns[0]);
}

static uint64_t skewed_now_us(void *offset_us)
{
    return n.now_ms * 1000 + *(uint64_t *)offset_us;
}

static uint64_t test_wall_ms(void *user)
{
    (void)user;
    return n.node[0].wall_ms;
}

static void only_clients_that_logged_in_before_a_lost_message_are_closed(void **state)
{
    static uint64_t offsets_us[] = { 0, 9000000000, 50000000 };
    static struct wk_clock clocks[3];
    struct wk_buf age = WK_BUF_INIT;

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        clocks[i] = (struct wk_clock){ skewed_now_us, test_wall_ms, .user = &offsets_us[i] };
        n.node[i].im->opt.clock = &clocks[i];
        assert_int_equal(log_in(i, &conns[i], "u"), OK);
    }
    nodes_pass(&n, 4000);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(log_in(i, &conns[3 + i], "u"), OK);
    wk_buf_u64(&age, 2000000);
    struct cl_answer a = nodes_do(&n, 0, IM_MISSED, slot_of("u"), &age);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    for (unsigned i = 0; i < 6; i++) {
        assert_int_equal(conns[i].closed, i < 3);
        cl_logout(&conns[i]);
    }
}

static void a_node_that_took_a_message_and_died_holds_nothing_back(void **state)
{
    char from[2];
    const uint32_t slot = chat_elsewhere(from);
    const unsigned leader = (unsigned)nodes_leader(&n, slot);
    struct wk_slot *s = wk_cluster_slot(n.node[leader].cluster, slot);

    (void)state;
    assert_true(say(leader, from, PERSON, "u", "one"));
    nodes_pass(&n, 30);
    nodes_kill(&n, (unsigned)nodes_leader(&n, slot_of("u")), false);
    nodes_pass(&n, 20000);
    assert_true(im_slot_of(s)->delivered >= wk_slot_mark(s));
}

/* Whether a message settles within seconds, though a node that had a client is silent. */
static bool settles_without(enum wk_standing standing)
{
    char from[2];
    const uint32_t slot = chat_elsewhere(from);
    const unsigned leader = (unsigned)nodes_leader(&n, slot);
    const unsigned other = (unsigned)nodes_leader(&n, slot_of("u")), removed = 3 - leader - other;
    struct wk_slot *s = wk_cluster_slot(n.node[leader].cluster, slot);

    assert_int_equal(log_in(removed, &conns[0], "u"), OK);
    cl_logout(&conns[0]);
    nodes_kill(&n, removed, false);
    wk_cluster_set_standing(n.node[other].cluster, (uint16_t)(removed + 1), standing);
    wk_cluster_set_standing(n.node[leader].cluster, (uint16_t)(removed + 1), standing);
    nodes_pass(&n, 6000); /* it was asked for its clients meanwhile */
    assert_true(say(leader, from, PERSON, "u", "one"));
    nodes_pass(&n, 4000);
    return im_slot_of(s)->delivered >= wk_slot_mark(s);
}

static void a_node_that_was_removed_is_not_waited_for(void **state)
{
    (void)state;
    assert_true(settles_without(WK_STANDING_REMOVED));
}

static void a_node_that_may_be_a_new_member_is_waited_for(void **state)
{
    (void)state;
    assert_false(settles_without(WK_STANDING_STRANGER));
}

/* The heir has just started: of older messages it has only the rows. */
static void a_planned_change_of_the_leader_closes_nobody(void **state)
{
    char from[2];
    const uint32_t slot = chat_elsewhere(from);
    const unsigned leader = (unsigned)nodes_leader(&n, slot);
    struct wk_slot *s = wk_cluster_slot(n.node[leader].cluster, slot);

    (void)state;
    assert_int_equal(log_in(leader, &conns[0], "u"), OK);
    assert_true(say(leader, from, PERSON, "u", "one"));
    for (unsigned i = 0; i < 3; i++)
        if (i != leader)
            im_slot_of(wk_cluster_slot(n.node[i].cluster, slot))->kept_from = wk_slot_mark(s);
    for (unsigned ms = 0; nodes_leader(&n, slot) == (int)leader; ms += 100) {
        assert_true(ms < 3000);
        (void)cl_poll(&n.node[leader], wk_slot_shard(s)->index); /* its shard is this thread */
        if (wk_slot_settle(s, 0, 20000))
            (void)wk_slot_hand_over(s, 0);
        nodes_pass(&n, 100);
    }
    nodes_pass(&n, 3000);
    assert_false(conns[0].closed);
    cl_logout(&conns[0]);
}

static bool pushes_out(const struct im_login *late, const struct im_login *early)
{
    return late->number > early->number && late->flag == early->flag &&
           (late->level == WKIM_DEVICE_MASTER ||
            wk_slice_eq(im_login_device(late), im_login_device(early)));
}

/* A node names logins of which an earlier leader knew none of the others. */
static void a_new_leader_decides_the_kicks_of_many_connections(void **state)
{
    enum { COUNT = 300, FLAGS = 5 };
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), other = (leader + 1) % 3;
    struct im_slot *is = im_slot_of(wk_cluster_slot(n.node[leader].cluster, slot_of("u")));
    struct wk_buf rows = WK_BUF_INIT;
    uint64_t of_flag[FLAGS] = { 0 }, kicked = 0;

    (void)state;
    assert_int_equal(log_in(other, &conns[0], "u"), OK);
    for (uint64_t i = 0; i < COUNT; i++) {
        const uint8_t device = (uint8_t)wk_rng_below(&n.rng, 60);
        wk_buf_str(&rows, WK_LIT("u"));
        wk_buf_u64(&rows, im_conn_of(other + 1, 1000 + i));
        wk_buf_u64(&rows, 1 + i * 7 % COUNT);
        wk_buf_u64(&rows, 0);
        wk_buf_u8(&rows, (uint8_t)wk_rng_below(&n.rng, FLAGS));
        wk_buf_u8(&rows, wk_rng_below(&n.rng, 60) ? WKIM_DEVICE_SLAVE : WKIM_DEVICE_MASTER);
        wk_buf_u8(&rows, 0);
        wk_buf_str(&rows, wk_slice(&device, 1));
    }
    (void)cl_poll(&n.node[leader], wk_slot_shard(is->slot)->index); /* its shard is this thread */
    struct im_holder *h = im_holder_find(is, (uint16_t)(other + 1));
    h->whole = false;
    assert_int_equal(im_logins_heard(is, h, 0, wk_buf_slice(&rows)), WKIM_OK);
    h->whole = true;
    const struct im_user *u = im_user_find(is, WK_LIT("u"));
    assert_int_equal(u->n_logins, COUNT + 1);
    for (const struct wk_list *a = u->logins.next; a != &u->logins; a = a->next) {
        const struct im_login *l = WK_CONTAINER(a, struct im_login, link);
        bool loses = false;
        for (const struct wk_list *b = u->logins.next; b != &u->logins; b = b->next)
            loses |= pushes_out(WK_CONTAINER(b, struct im_login, link), l);
        assert_int_equal(l->kicked, loses);
        assert_ptr_equal(im_login_find(is, u, l->conn), l);
        of_flag[l->flag]++;
        kicked += loses;
    }
    assert_in_range(kicked, COUNT / 4, COUNT - FLAGS);
    for (unsigned flag = 0; flag < FLAGS; flag++)
        assert_int_equal(im_user_count_flag(u, (uint8_t)flag, false), of_flag[flag]);
    wk_buf_fini(&rows);
    cl_logout(&conns[0]);
}

static void a_node_that_starts_with_its_clock_set_back_is_heard(void **state)
{
    const struct wk_call call = { .node = 2, .op = IM_PUSH };
    struct im_line line;

    (void)state;
    for (uint64_t wall_ms = 2000; wall_ms; wall_ms -= 1000) {
        struct wk_buf request = WK_BUF_INIT;
        im_line_begin(&line, wall_ms);
        im_line_put(&request, &line);
        struct wk_cursor cur = wk_cursor(wk_buf_slice(&request));
        assert_non_null(im_line_take(n.node[0].im, &call, &cur));
        wk_buf_fini(&request);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(a_message_reaches_clients_on_every_node),
        THREE(a_new_leader_decides_the_kicks_of_many_connections),
        THREE(a_ban_reaches_a_client_whose_leader_was_lost),
        THREE(a_banned_user_is_kicked_by_the_next_leader),
        THREE(a_banned_user_gets_nothing_that_was_kept_for_its_node),
        THREE(a_kick_does_not_rely_on_an_earlier_one_that_is_under_way),
        THREE(a_kick_succeeds_only_when_the_node_of_the_client_has_heard_it),
        THREE(nobody_comes_in_after_its_ban_was_answered),
        THREE(a_ban_that_overtakes_the_answer_to_a_login_holds),
        THREE(a_sender_whose_node_was_cut_off_is_not_given_its_own_message),
        THREE(only_clients_that_logged_in_before_a_lost_message_are_closed),
        THREE(who_missed_a_message_is_closed_before_it_gets_another),
        THREE(a_node_that_took_a_message_and_died_holds_nothing_back),
        THREE(a_node_that_was_removed_is_not_waited_for),
        THREE(a_node_that_may_be_a_new_member_is_waited_for),
        THREE(a_planned_change_of_the_leader_closes_nobody),
        THREE(a_node_that_starts_with_its_clock_set_back_is_heard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
