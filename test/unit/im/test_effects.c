/* What a command means elsewhere (conversations, kicks) while leaders and links come and go. */
#include "im_nodes.h"
#include <stdlib.h>

#define USERS 6
#define CHANGES 40

static const struct wk_channel_key group = { GROUP, { (const uint8_t *)"g", 1 } };

static void begin_change(unsigned node, struct cl_call *call, uint8_t op, const char *uid)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, group.type, group.id);
    wk_buf_u8(&b, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&b, op);
    wk_buf_u64(&b, n.node[node].wall_ms);
    wk_buf_str(&b, wk_str(uid));
    cl_begin(&n.node[node], call, IM_LIST_CHANGE, slot_of("g"), &b);
}

static int end_change(struct cl_call *call)
{
    nodes_until(&n, is_sent, call);
    const int code = call->call.code;
    wk_call_fini(&call->call);
    return code;
}

static void change(unsigned node, uint8_t op, const char *uid)
{
    struct cl_call call;

    begin_change(node, &call, op, uid);
    assert_int_equal(end_change(&call), WKIM_OK);
}

static bool has_conversation(unsigned node, const char *uid)
{
    struct wk_row_conversation row;

    return wk_conversation_get(n.node[node].store, slot_of(uid), wk_str(uid), &group, &row) ==
           WKIM_OK;
}

static int is_named(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    const char **wanted = arg;

    (void)row;
    if (*wanted && wk_slice_eq(uid, wk_str(*wanted)))
        *wanted = NULL;
    return 0;
}

static bool is_member(const char *uid)
{
    assert_int_equal(wk_member_scan(n.node[0].store, slot_of("g"), &group, WK_LIST_SUBSCRIBER,
                                    wk_str(""), is_named, &uid), WKIM_OK);
    return !uid;
}

static bool nothing_is_owed(struct nodes *all, void *arg)
{
    const int leader = nodes_leader(all, slot_of("g"));

    (void)arg;
    return leader >= 0 && cl_outbox(&all->node[leader], slot_of("g")) == 0;
}

/* A user whose slot another node leads than that of the group. */
struct apart {
    unsigned source, target;
    char uid[16];
};

static struct apart find_apart(void)
{
    struct apart a = { .source = (unsigned)nodes_leader(&n, slot_of("g")) };
    unsigned i = 0;

    do {
        snprintf(a.uid, sizeof(a.uid), "u%u", i++);
        a.target = (unsigned)nodes_leader(&n, slot_of(a.uid));
    } while (a.target == a.source);
    return a;
}

static void an_effect_that_failed_is_not_passed_by_a_later_one(void **state)
{
    const struct apart a = find_apart();

    (void)state;
    nodes_cut(&n, a.source, a.target);
    change(a.source, WKIM_LIST_OP_ADD, a.uid);
    nodes_join(&n, a.source, a.target);
    change(a.source, WKIM_LIST_OP_REMOVE, a.uid);
    nodes_until(&n, nothing_is_owed, NULL);
    assert_false(has_conversation(a.target, a.uid));
}

/* The rows of one entry are not stored in the order of their commands. */
static void the_next_leader_keeps_the_order_within_an_entry(void **state)
{
    const struct apart a = find_apart();
    struct cl_call out, in;

    (void)state;
    change(a.source, WKIM_LIST_OP_ADD, a.uid);
    nodes_cut(&n, a.source, a.target);
    begin_change(a.source, &out, WKIM_LIST_OP_REMOVE, a.uid);
    begin_change(a.source, &in, WKIM_LIST_OP_ADD, a.uid);
    assert_int_equal(end_change(&out), WKIM_OK);
    assert_int_equal(end_change(&in), WKIM_OK);
    nodes_kill(&n, a.source, true);
    nodes_until(&n, nothing_is_owed, NULL);
    assert_true(has_conversation(a.target, a.uid));
}

static void the_late_effect_of_an_old_leader_brings_nobody_back(void **state)
{
    const struct apart a = find_apart();
    struct cl_call add;

    (void)state;
    begin_change(a.source, &add, WKIM_LIST_OP_ADD, a.uid);
    while (nothing_is_owed(&n, NULL))
        nodes_step(&n);
    n.late_ms[a.source] = 8000;
    nodes_hold(&n, a.source, true);
    nodes_pass(&n, 5000);
    assert_true(has_conversation(a.target, a.uid));
    change(a.target, WKIM_LIST_OP_REMOVE, a.uid);
    n.late_ms[a.source] = 0;
    nodes_hold(&n, a.source, false);
    (void)end_change(&add);
    nodes_pass(&n, 10000);
    assert_false(has_conversation(a.target, a.uid));
}

static void heal(void)
{
    for (unsigned i = 0; i < 3; i++) {
        if (!n.up[i])
            nodes_start(&n, i);
        nodes_hold(&n, i, false);
    }
    for (unsigned i = 0; i < 3; i++) {
        if (n.link[i][(i + 1) % 3].down)
            nodes_join(&n, i, (i + 1) % 3);
    }
}

static void harm(struct wk_rng *rng)
{
    const unsigned node = (unsigned)wk_rng_below(rng, 3);

    heal();
    switch (wk_rng_below(rng, 3)) {
    case 0: nodes_kill(&n, node, true); break;
    case 1: nodes_cut(&n, node, (node + 1) % 3); break;
    default: nodes_hold(&n, node, true); break;
    }
    nodes_pass(&n, (unsigned)wk_rng_below(rng, 3000));
}

static void try_seed(unsigned seed)
{
    static const char *const uids[USERS] = { "a", "b", "c", "d", "e", "f" };
    static const uint8_t ops[] = { WKIM_LIST_OP_ADD, WKIM_LIST_OP_REMOVE, WKIM_LIST_OP_SET };
    static struct cl_call calls[CHANGES];
    struct wk_rng rng;

    wk_rng_seed(&rng, seed);
    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 4 }, seed);
    n.delay_ms = 20;
    for (unsigned i = 0; i < CHANGES; i++) {
        const unsigned node = (unsigned)wk_rng_below(&rng, 3);
        const uint8_t op = ops[wk_rng_below(&rng, 3)];
        begin_change(n.up[node] ? node : (node + 1) % 3, &calls[i], op,
                     uids[wk_rng_below(&rng, USERS)]);
        nodes_pass(&n, (unsigned)wk_rng_below(&rng, 3) * 20);
        if (wk_rng_below(&rng, 8) == 0)
            harm(&rng);
    }
    heal();
    for (unsigned i = 0; i < CHANGES; i++)
        (void)end_change(&calls[i]);
    nodes_pass(&n, 5000);
    nodes_until(&n, nothing_is_owed, NULL);
    nodes_even(&n);
    for (unsigned i = 0; i < 3 * USERS; i++) {
        if (has_conversation(i % 3, uids[i / 3]) != is_member(uids[i / 3]))
            fail_msg("seed %u: user %s on node %u", seed, uids[i / 3], i % 3);
    }
    nodes_free(&n);
}

/* WK_SEEDS: how many. */
static void members_have_the_conversation_and_others_not_after_any_faults(void **state)
{
    const char *seeds = getenv("WK_SEEDS");

    (void)state;
    for (unsigned seed = 1; seed <= (seeds ? strtoul(seeds, NULL, 10) : 20); seed++)
        try_seed(seed);
}

/* ---- kicks ----------------------------------------------------------------------------------- */

static void ask_about_user(unsigned node, uint16_t op, struct wk_buf *b)
{
    wk_buf_u64(b, n.node[node].wall_ms);
    struct cl_answer a = nodes_do(&n, node, op, slot_of("u"), b);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
}

static void set_token(unsigned node, uint8_t flag, uint8_t level)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, wk_str("u"));
    wk_buf_u8(&b, flag);
    wk_buf_u8(&b, level);
    wk_buf_str(&b, wk_str("token"));
    ask_about_user(node, IM_TOKEN_SET, &b);
}

/* A client whose node hears nothing of what `happens` before its leader dies. */
static const struct cl_conn *client_after(void (*happens)(unsigned leader))
{
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("u")), node = (leader + 1) % 3;
    static struct cl_conn conn, seen;

    set_token(leader, WKIM_DEVICE_APP, WKIM_DEVICE_MASTER);
    assert_int_equal(log_in(node, &conn, "u"), OK);
    nodes_cut(&n, leader, node);
    happens(leader);
    nodes_kill(&n, leader, true);
    assert_int_equal(conn.kicks, 0);
    nodes_pass(&n, 15000);
    seen = conn;
    cl_logout(&conn);
    assert_false(seen.closed);
    return &seen;
}

static void new_master_token(unsigned leader)
{
    set_token(leader, WKIM_DEVICE_APP, WKIM_DEVICE_MASTER);
}

static void tokens_that_kick_nobody(unsigned leader)
{
    set_token(leader, WKIM_DEVICE_APP, WKIM_DEVICE_SLAVE);
    set_token(leader, WKIM_DEVICE_WEB, WKIM_DEVICE_MASTER);
}

static void quit_and_new_token(unsigned leader)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, wk_str("u"));
    wk_buf_u32(&b, UINT32_MAX);
    wk_buf_u64(&b, n.node[leader].wall_ms);
    /* It is stored, and its answer waits for the node that is cut off (test_lease.c). */
    struct wk_call *c = wk_call_new(IM_DEVICE_QUIT, wk_blob_take(&b), NULL, wk_call_free);

    c->slot = slot_of("u");
    wk_call_send(n.node[leader].cluster, c);
    nodes_pass(&n, 100);
    tokens_that_kick_nobody(leader);
}

static void the_kick_of_a_new_token_is_not_lost_with_the_leader(void **state)
{
    const struct cl_conn *c = client_after(new_master_token);

    (void)state;
    assert_int_equal(c->kicks, 1);
    assert_string_equal(c->kick_text, "账号在其他设备上登录");
}

static void the_kick_of_a_device_that_quit_is_not_lost_with_the_leader(void **state)
{
    const struct cl_conn *c = client_after(quit_and_new_token);

    (void)state;
    assert_int_equal(c->kicks, 1);
    assert_string_equal(c->kick_text, "");
}

static void a_new_leader_kicks_nobody_who_came_after_the_token(void **state)
{
    (void)state;
    assert_int_equal(client_after(tokens_that_kick_nobody)->kicks, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(an_effect_that_failed_is_not_passed_by_a_later_one),
        THREE(the_next_leader_keeps_the_order_within_an_entry),
        THREE(the_late_effect_of_an_old_leader_brings_nobody_back),
        THREE(the_kick_of_a_new_token_is_not_lost_with_the_leader),
        THREE(the_kick_of_a_device_that_quit_is_not_lost_with_the_leader),
        THREE(a_new_leader_kicks_nobody_who_came_after_the_token),
        cmocka_unit_test(members_have_the_conversation_and_others_not_after_any_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
