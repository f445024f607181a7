/* The lease on logins: once a ban or a sign-out is answered, no node takes a SEND of that user. */
#include "base/level.h"
#include "im/flag_requests.h"
#include "im/lease.h"
#include "../im_nodes.h"

enum loss { BAN, SEND_BAN_FLAG, SEND_BAN_ROUTE, SIGN_OUT, KICK, LOSSES };

static struct cl_conn client;
static unsigned leader, gateway, third;
static uint64_t asleep_ms; /* of the gateway's machine */

static void connect_away_from_the_leader(void)
{
    leader = (unsigned)nodes_wait_leader(&n, slot_of("u"));
    gateway = (leader + 1) % 3;
    third = (leader + 2) % 3;
    assert_int_equal(log_in(gateway, &client, "u"), OK);
}

static void isolate_gateway(void (*how)(struct nodes *all, unsigned a, unsigned b))
{
    how(&n, gateway, leader);
    how(&n, gateway, third);
}

static bool may_send(void)
{
    return !client.closed && !client.im.kicked && !client.im.send_ban &&
           im_owner_has_lease(client.c->im, &client.im);
}

static uint16_t encode_loss(struct wk_buf *in, const char *uid, enum loss loss)
{
    const struct wk_channel_key key = { PERSON, wk_str(uid) };

    if (loss == SEND_BAN_ROUTE) {
        im_send_ban_encode(in, &(struct im_send_ban){ .key = key, .on = true });
        return IM_SEND_BAN_SET;
    }
    if (loss == SIGN_OUT || loss == KICK) {
        wk_buf_str(in, key.id);
        wk_buf_u32(in, UINT32_MAX);
        wk_buf_u64(in, n.node[0].wall_ms);
        return loss == KICK ? IM_USER_KICK : IM_DEVICE_QUIT;
    }
    im_flags_set_encode(in, &(struct im_flags_set){ .key = key,
                                                    .flags = loss == BAN
                                                                 ? WKIM_CHANNEL_FLAG_BAN
                                                                 : WKIM_CHANNEL_FLAG_SEND_BAN });
    return IM_CHANNEL_SET;
}

static void begin_loss(unsigned node, struct cl_call *call, const char *uid, enum loss loss)
{
    struct wk_buf in = WK_BUF_INIT;
    const uint16_t op = encode_loss(&in, uid, loss);

    cl_begin(&n.node[node], call, op, slot_of(uid), &in);
}

static int await_answer(unsigned node, struct cl_call *call)
{
    nodes_until(&n, is_sent, call);
    struct cl_answer a = cl_take(&n.node[node], call);
    cl_answer_fini(&a);
    return a.code;
}

/* Returns how long the answer took, which must be a success. */
static uint64_t end_access(unsigned node, const char *uid, enum loss loss)
{
    const uint64_t began_ms = n.now_ms;
    struct cl_call call;

    begin_loss(node, &call, uid, loss);
    assert_int_equal(await_answer(node, &call), WKIM_OK);
    return n.now_ms - began_ms;
}

/* The calls are forwarded, and take longer than other calls may. */
static void every_loss_of_access_waits_for_the_lease_of_a_silent_gateway(void **state)
{
    struct cl_call calls[LOSSES];

    (void)state;
    connect_away_from_the_leader();
    isolate_gateway(nodes_cut);
    for (enum loss loss = 0; loss < LOSSES; loss++)
        begin_loss(third, &calls[loss], "u", loss);
    while (may_send()) {
        for (enum loss loss = 0; loss < LOSSES; loss++)
            assert_false(calls[loss].done);
        nodes_pass(&n, 100);
    }
    for (enum loss loss = 0; loss < LOSSES; loss++)
        assert_int_equal(await_answer(third, &calls[loss]), WKIM_OK);
    assert_true(client.closed);
    cl_logout(&client);
}

static void a_gateway_that_neither_answers_nor_fails_is_waited_for_only_so_long(void **state)
{
    (void)state;
    connect_away_from_the_leader();
    nodes_hold(&n, gateway, true);
    assert_in_range(end_access(leader, "u", BAN), 1, IM_LEASE_MS + 1000);
    assert_false(may_send());
    nodes_hold(&n, gateway, false);
    cl_logout(&client);
}

static void the_answer_comes_as_soon_as_the_gateway_has_confirmed(void **state)
{
    struct cl_call call;

    (void)state;
    connect_away_from_the_leader();
    isolate_gateway(nodes_cut);
    begin_loss(leader, &call, "u", SEND_BAN_FLAG);
    nodes_pass(&n, 2000);
    assert_false(call.done);
    isolate_gateway(nodes_join);
    assert_int_equal(await_answer(leader, &call), WKIM_OK);
    assert_true(client.im.send_ban);
    assert_false(client.closed);
    assert_in_range(end_access(third, "u", BAN), 0, 200);
    assert_int_equal(client.kicks, 1);
    cl_logout(&client);
}

static void a_user_without_a_connection_on_the_silent_gateway_does_not_wait(void **state)
{
    char uid[8] = "";

    (void)state;
    connect_away_from_the_leader();
    for (unsigned i = 0; !i || slot_of(uid) != slot_of("u"); i++)
        (void)snprintf(uid, sizeof(uid), "v%u", i % 1000);
    isolate_gateway(nodes_cut);
    nodes_pass(&n, 6000);
    assert_in_range(end_access(leader, uid, BAN), 0, 200);
    cl_logout(&client);
}

/* The next leader does not know the connection, and the old one must not renew its own lease. */
static void a_new_leader_waits_for_the_leases_of_the_old_one(void **state)
{
    (void)state;
    const unsigned old = (unsigned)nodes_wait_leader(&n, slot_of("u")), other = (old + 1) % 3;

    assert_int_equal(log_in(old, &client, "u"), OK);
    nodes_hold(&n, old, true);
    nodes_pass(&n, 5000);
    assert_true(may_send());
    (void)end_access(other, "u", SIGN_OUT);
    assert_false(may_send());
    nodes_hold(&n, old, false);
    cl_logout(&client);
}

static uint64_t gateway_boot_ms(void)
{
    return n.now_ms + asleep_ms;
}

static void a_suspension_ends_the_lease_for_good(void **state)
{
    (void)state;
    asleep_ms = 0;
    n.node[(nodes_wait_leader(&n, slot_of("u")) + 1) % 3].im->opt.boot_ms = gateway_boot_ms;
    connect_away_from_the_leader();
    assert_true(may_send());
    asleep_ms = IM_LEASE_MS;
    assert_false(may_send()); /* before any timer has run */

    struct cl_conn later;
    assert_int_equal(log_in(gateway, &later, "u"), OK);
    assert_true(im_owner_has_lease(later.c->im, &later.im));
    assert_true(client.closed);
    cl_logout(&later);
    cl_logout(&client);
}

static void connections_keep_their_lease_at_both_levels_and_through_an_election(void **state)
{
    static _Atomic uint32_t level;

    (void)state;
    level = WK_LEVEL_FLOOR;
    for (unsigned i = 0; i < 3; i++)
        n.node[i].im->opt.level = &level;
    connect_away_from_the_leader();
    nodes_pass(&n, IM_LEASE_MS + 2000);
    assert_true(may_send());
    level = WK_LEVEL_NEWEST;
    nodes_pass(&n, IM_LEASE_MS + 2000);
    nodes_kill(&n, leader, false);
    nodes_pass(&n, IM_LEASE_MS + 2000);
    assert_true(may_send());
    cl_logout(&client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        THREE(every_loss_of_access_waits_for_the_lease_of_a_silent_gateway),
        THREE(a_gateway_that_neither_answers_nor_fails_is_waited_for_only_so_long),
        THREE(the_answer_comes_as_soon_as_the_gateway_has_confirmed),
        THREE(a_user_without_a_connection_on_the_silent_gateway_does_not_wait),
        THREE(a_new_leader_waits_for_the_leases_of_the_old_one),
        THREE(a_suspension_ends_the_lease_for_good),
        THREE(connections_keep_their_lease_at_both_levels_and_through_an_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
