/* Many receivers and several nodes: a long list crosses a link once, and then only its changes do;
 * nobody makes all copies at once. */
#include "im/deliver/mirror.h"
#include "../im_nodes.h"

#define MANY 5000
#define LONG 300
#define GROUPS (IM_MIRROR_LISTS + 2u)

static void change(const char *group, uint8_t type, uint8_t op, const char *uid, unsigned others)
{
    struct wk_buf b = WK_BUF_INIT;
    char name[16];

    im_channel_key_encode(&b, type, wk_str(group));
    wk_buf_u8(&b, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&b, op);
    wk_buf_u64(&b, 1);
    wk_buf_str(&b, wk_str(uid));
    for (unsigned i = 0; i < others; i++) {
        snprintf(name, sizeof(name), "member%05u", i);
        wk_buf_str(&b, wk_str(name));
    }
    struct cl_answer a = nodes_do(&n, 0, IM_LIST_CHANGE, slot_of(group), &b);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
}

/* What crosses the links for one message to "g". */
static uint64_t bytes_of(const char *text)
{
    nodes_pass(&n, 500);
    const uint64_t before = n.sent[WK_LINK_PUSH];
    assert_true(say(0, "x", GROUP, "g", text));
    nodes_pass(&n, 300);
    return n.sent[WK_LINK_PUSH] - before;
}

static void a_list_is_sent_once_and_then_what_changes(void **state)
{
    struct cl_conn ann, bob;
    (void)state;

    change("g", GROUP, WKIM_LIST_OP_ADD, "ann", MANY);
    assert_int_equal(log_in(1, &ann, "ann"), OK);
    assert_int_equal(log_in(2, &bob, "bob"), OK);
    const uint64_t first = bytes_of("one");
    assert_true(first > MANY);
    assert_true(bytes_of("two") < first / 10);
    change("g", GROUP, WKIM_LIST_OP_ADD, "bob", 0);
    assert_true(bytes_of("three") < first / 10);
    change("g", GROUP, WKIM_LIST_OP_REMOVE, "ann", 0);
    assert_true(bytes_of("four") < first / 10);
    assert_string_equal(got(&ann), "one two three");
    assert_string_equal(got(&bob), "three four");
    cl_logout(&ann);
    cl_logout(&bob);
}

static void a_list_in_the_place_of_another_has_none_of_its_members(void **state)
{
    static char groups[GROUPS][16];
    struct cl_conn ann, bob;
    (void)state;

    for (unsigned i = 0, k = 0; i < GROUPS; i++) {
        do
            snprintf(groups[i], sizeof(groups[i]), "g%u", k++);
        while (slot_of(groups[i]) != 0);
        change(groups[i], GROUP, WKIM_LIST_OP_ADD, i % 3 ? "bob" : "ann", LONG);
    }
    assert_int_equal(log_in(1, &ann, "ann"), OK);
    assert_int_equal(log_in(2, &bob, "bob"), OK);
    for (unsigned i = 0; i < 2 * GROUPS; i++) {
        const unsigned g = i % GROUPS;
        const size_t had_ann = ann.n_pushes, had_bob = bob.n_pushes;
        assert_true(say(0, "x", GROUP, groups[g], "m"));
        nodes_pass(&n, 50);
        assert_int_equal(ann.n_pushes - had_ann, g % 3 == 0);
        assert_int_equal(bob.n_pushes - had_bob, g % 3 != 0);
    }
    cl_logout(&ann);
    cl_logout(&bob);
}

static void a_subscriber_whom_the_channel_names_gets_a_message_once(void **state)
{
    struct cl_conn ann;
    (void)state;

    assert_int_equal(log_in(1, &ann, "ann"), OK);
    change("ann|help", WKIM_CHANNEL_CUSTOMER_SERVICE, WKIM_LIST_OP_ADD, "ann", 3);
    assert_true(say(0, "x", WKIM_CHANNEL_CUSTOMER_SERVICE, "ann|help", "short"));
    change("ann|help", WKIM_CHANNEL_CUSTOMER_SERVICE, WKIM_LIST_OP_ADD, "ann", LONG);
    assert_true(say(0, "x", WKIM_CHANNEL_CUSTOMER_SERVICE, "ann|help", "long"));
    nodes_pass(&n, 500);
    assert_string_equal(got(&ann), "short long");
    cl_logout(&ann);
}

static uint32_t slot_elsewhere(unsigned node)
{
    uint32_t slot = 0;

    while (nodes_leader(&n, slot) == (int)node)
        slot++;
    return slot;
}

/* Else they would fill the window, which then closes the clients of that node's slots. */
static void messages_to_long_lists_are_refused_while_another_node_is_behind(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("g"));
    const unsigned slow = (unsigned)nodes_leader(&n, slot_elsewhere(leader));
    unsigned taken = 0;
    (void)state;

    change("g", GROUP, WKIM_LIST_OP_ADD, "ann", LONG);
    n.node[leader].im->opt.fanout_bytes_max = 10000;
    nodes_hold(&n, slow, true);
    while (taken < 100 && say(leader, "x", GROUP, "g", "m"))
        taken++;
    assert_in_range(taken, 1, 99);
    nodes_hold(&n, slow, false);
    nodes_pass(&n, 6000);
    assert_int_equal(n.node[leader].im->backlog_bytes, 0);
    assert_true(say(leader, "x", GROUP, "g", "m"));
}

static void visitors_leave_most_of_the_backlog_to_others(void **state)
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("g"));
    struct im_options *opt = &n.node[leader].im->opt;
    struct cl_call call;
    int reason = OK;
    (void)state;

    change("g", GROUP, WKIM_LIST_OP_ADD, "eve___vstr", LONG);
    opt->fanout_bytes_max = 320000;
    opt->token_auth = true;
    opt->visitor_suffix = WK_LIT("___vstr");
    nodes_hold(&n, (unsigned)nodes_leader(&n, slot_elsewhere(leader)), true);
    for (unsigned i = 0; i < 100 && reason == OK; i++) {
        cl_send_begin(&n.node[leader], &call,
                      &(struct cl_send){ .from = "eve___vstr", .type = GROUP, .to = "g" });
        nodes_until(&n, is_sent, &call);
        reason = call.call.reason;
        wk_call_fini(&call.call);
    }
    assert_int_equal(reason, WKIM_REASON_RATE_LIMIT);
    assert_true(say(leader, "x", GROUP, "g", "m"));
}

/* The node has noted that its clients of the slot have the message, and leaves out what the next
 * leader sends; that may have come already. */
static void a_walk_that_has_begun_reaches_all_clients_before_its_slot_is_lost(void **state)
{
    static struct cl_conn between[LONG]; /* only members who are online make a walk long */
    struct cl_conn first, last;
    struct cl_call call;
    char uid[16];
    (void)state;

    change("g", GROUP, WKIM_LIST_OP_ADD, "a", MANY);
    for (unsigned i = MANY - 1; snprintf(uid, sizeof(uid), "member%05u", i); i--)
        if (slot_of(uid) == slot_of("a"))
            break;
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("a"));
    struct wk_slot *slot = wk_cluster_slot(n.node[leader].cluster, slot_of("a"));
    assert_int_equal(log_in(leader, &first, "a"), OK);
    assert_int_equal(log_in(leader, &last, uid), OK);
    for (unsigned i = 0, count = 0; count < LONG; i++) {
        snprintf(uid, sizeof(uid), "member%05u", i);
        if (slot_of(uid) == slot_of("a"))
            assert_int_equal(log_in(leader, &between[count++], uid), OK);
    }
    cl_send_begin(&n.node[0], &call,
                  &(struct cl_send){ .from = "x", .type = GROUP, .to = "g", .payload = "m",
                                     .api = true });
    while (!first.n_pushes)
        nodes_step(&n);
    assert_int_equal(last.n_pushes, 0);
    wk_shard_own(wk_slot_shard(slot));
    slot->machine->unlead(slot->machine->user, slot);
    assert_int_equal(last.n_pushes, 1);
    slot->machine->lead(slot->machine->user, slot);
    nodes_pass(&n, 5000);
    assert_string_equal(got(&first), "m");
    assert_string_equal(got(&last), "m");
    wk_call_fini(&call.call);
    for (unsigned i = 0; i < LONG; i++)
        cl_logout(&between[i]);
    cl_logout(&first);
    cl_logout(&last);
}

/* Their node is out of reach while the message is sent and the members change. */
static void a_new_leader_delivers_to_the_members_at_the_time_of_the_message(void **state)
{
    const unsigned lost = (unsigned)nodes_leader(&n, slot_of("g"));
    const unsigned away = lost == 1 ? 2 : 1; /* node 0 is asked */
    struct cl_conn ann, bob;
    (void)state;

    change("g", GROUP, WKIM_LIST_OP_ADD, "ann", 0);
    assert_int_equal(log_in(away, &ann, "ann"), OK);
    assert_int_equal(log_in(away, &bob, "bob"), OK);
    for (unsigned i = 0; i < 3; i++)
        if (i != away)
            nodes_cut(&n, away, i);
    nodes_pass(&n, 3000);
    assert_true(say(0, "x", GROUP, "g", "hers"));
    change("g", GROUP, WKIM_LIST_OP_SET, "bob", 0);
    assert_true(say(0, "x", GROUP, "g", "his"));
    nodes_kill(&n, lost, false);
    nodes_join(&n, away, 3 - away - lost);
    nodes_pass(&n, 8000);
    assert_string_equal(got(&ann), "hers");
    assert_string_equal(got(&bob), "his");
    cl_logout(&ann);
    cl_logout(&bob);
}

#define ONLINE 60

static size_t pushes_of(const struct cl_conn *conns)
{
    size_t all = 0;

    for (unsigned i = 0; i < ONLINE; i++)
        all += conns[i].n_pushes;
    return all;
}

/* All clients are on one node, so that it has walks of its own and pushes of both others. */
static void heavy_parcels_go_in_pieces_and_in_order(void **state)
{
    static struct cl_conn conns[ONLINE];
    static struct cl_call calls[6];
    static char text[150000];
    char uid[16];

    change("g", GROUP, WKIM_LIST_OP_ADD, "ann", *state ? LONG : ONLINE);
    for (unsigned i = 0; i < ONLINE; i++) {
        snprintf(uid, sizeof(uid), "member%05u", i);
        assert_int_equal(log_in(0, &conns[i], uid), OK);
    }
    memset(text, 'x', sizeof(text) - 1);
    for (unsigned i = 0; i < 6; i++) {
        cl_send_begin(&n.node[0], &calls[i],
                      &(struct cl_send){ .from = conns[i].uid, .conn = conns[i].im.conn,
                                         .type = GROUP, .to = "g", .payload = text });
    }
    for (unsigned steps = 0; pushes_of(conns) < 6 * (ONLINE - 1); steps++) {
        const size_t before = pushes_of(conns);
        assert_true(steps < 10000000);
        nodes_step(&n);
        assert_in_range(pushes_of(conns) - before, 0, 12);
    }
    nodes_pass(&n, 1000);
    for (unsigned i = 0; i < ONLINE; i++) {
        assert_int_equal(conns[i].n_pushes, i < 6 ? 5 : 6); /* a sender gets no copy */
        for (unsigned k = 0; k < conns[i].n_pushes; k++)
            assert_int_equal(conns[i].pushes[k].seq, k + 1 + (i < 6 && k >= i));
        cl_logout(&conns[i]);
    }
    for (unsigned i = 0; i < 6; i++)
        wk_call_fini(&calls[i].call);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(a_list_is_sent_once_and_then_what_changes),
        THREE(visitors_leave_most_of_the_backlog_to_others),
        THREE(a_walk_that_has_begun_reaches_all_clients_before_its_slot_is_lost),
        THREE(a_new_leader_delivers_to_the_members_at_the_time_of_the_message),
        THREE(heavy_parcels_go_in_pieces_and_in_order),
        cmocka_unit_test_prestate_setup_teardown(heavy_parcels_go_in_pieces_and_in_order, three,
                                                 gone, &n), /* to a long list */
        THREE(a_list_in_the_place_of_another_has_none_of_its_members),
        THREE(a_subscriber_whom_the_channel_names_gets_a_message_once),
        THREE(messages_to_long_lists_are_refused_while_another_node_is_behind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
