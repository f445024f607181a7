/* Clients of a node and what the leader of their slot is told of them. */
#include "cluster/internal.h"
#include "../im_test.h"
#include "oom.h"

static struct cl_conn conn;

static size_t online(const char *uid)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, wk_str(uid));
    wk_buf_u64(&b, 0);
    struct cl_answer a = cl_do(&c, IM_ONLINE, cl_slot(&c, uid), &b);
    const size_t n = a.out.n;
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    return n;
}

static void who_goes_is_not_online_even_if_the_slot_took_no_calls_then(void **state)
{
    (void)state;
    assert_int_equal(cl_login(&c, &conn, "u", "d", 0, ""), OK);
    assert_true(online("u") > 0);
    struct wk_slot *slot = wk_cluster_slot(c.cluster, cl_slot(&c, "u"));
    slot->serving = false;
    cl_logout(&conn);
    slot->serving = true;
    cl_advance(&c, 1000);
    assert_int_equal(online("u"), 0);
}

static void who_goes_is_not_online_even_if_there_was_no_memory_then(void **state)
{
    (void)state;
    for (uint64_t n = 1; n <= 3; n++) {
        assert_int_equal(cl_login(&c, &conn, "u", "d", 0, ""), OK);
        oom_fail_at(n);
        cl_logout(&conn);
        assert_true(oom_hit());
        oom_fail_at(0);
        cl_advance(&c, 1000);
        assert_int_equal(online("u"), 0);
    }
}

static void what_is_for_a_connection_that_went_reaches_nobody(void **state)
{
    const struct wk_event e = { .id = wk_str("e") };
    (void)state;

    assert_int_equal(cl_login(&c, &conn, "u", "d", 0, ""), OK);
    const uint32_t slot = cl_slot(&c, "u");
    const uint64_t id = conn.im.conn;
    im_owner_event(c.im, slot, id, &e);
    assert_int_equal(conn.events, 1);
    cl_logout(&conn);
    im_owner_event(c.im, slot, id, &e);
    im_owner_kick(c.im, slot, id, WKIM_REASON_KICK, wk_str("out"), 0, false);
    im_owner_ban(c.im, slot, id, true, 0);
    assert_int_equal(conn.events, 1);
    assert_int_equal(conn.kicks, 0);
    assert_false(conn.im.send_ban);
}

static void connections_outlive_the_node(void **state)
{
    (void)state;
    assert_int_equal(cl_login(&c, &conn, "u", "d", 0, ""), OK);
    cl_restart(&c, false);
    assert_false(conn.im.online);
    cl_logout(&conn);
    assert_int_equal(online("u"), 0);
}

#define T(f) cmocka_unit_test_setup_teardown(f, fresh, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(who_goes_is_not_online_even_if_the_slot_took_no_calls_then),
        T(who_goes_is_not_online_even_if_there_was_no_memory_then),
        T(what_is_for_a_connection_that_went_reaches_nobody),
        T(connections_outlive_the_node),
    };
    oom_install();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
