/* Calls that carry a token (node/service/checks.h): only the check itself marks a reply as
 * passed. */
#include "node_test.h"
#include "node/service/checks.h"

static struct test_node t;

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    node_start(&t, (const char *const[]){ "tokenAuthOn", "true", NULL });
    assert_int_equal(wkim_user_token_set(t.n, text("ann"), text("right"), 1, 1, t.q, 0), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(call_send(&t, "ann", "ben", "first", NULL), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_stop(&t);
    tmpdir_remove(&t.dir);
    return 0;
}

static int read_history(void)
{
    const wkim_message_find find = { .size = sizeof(find),
                                     .login_uid = text("ann"),
                                     .channel_id = text("ben"),
                                     .channel_type = WKIM_CHANNEL_PERSON,
                                     .seqs = &(uint64_t){ 1 },
                                     .n_seqs = 1,
                                     .enforce = 1 };

    return wkim_message_get(t.n, &find, t.q, 0);
}

/* It begins with an operation that has a plan, but never hands its call to the check. */
static int end_stream(void)
{
    const wkim_event end = { .size = sizeof(end),
                             .channel_id = text("ben"),
                             .channel_type = WKIM_CHANNEL_PERSON,
                             .client_msg_no = text("first"),
                             .event_id = text("end"),
                             .event_type = text("stream.close"),
                             .login_uid = text("ann"),
                             .enforce = 1 };

    return wkim_event_put(t.n, &end, t.q, 0);
}

static bool reply_has_passed(void)
{
    wkim_reply *reply = take_reply(t.q);
    const bool passed = wk_checks_passed(reply);

    wkim_reply_free(reply);
    return passed;
}

static bool passes(int (*call)(void), const char *token)
{
    struct wk_caller caller = { .uid = text("ann"), .token = text(token), .device_flag = 1 };

    wk_checks_begin(&caller);
    const int rc = call();
    wk_checks_end();
    assert_int_equal(rc, WKIM_OK);
    return reply_has_passed();
}

static void only_the_right_token_passes(void **state)
{
    (void)state;
    assert_true(passes(read_history, "right"));
    assert_false(passes(read_history, "wrong"));
}

static void a_call_that_skips_the_check_has_not_passed(void **state)
{
    (void)state;
    assert_false(passes(end_stream, "wrong"));
    assert_int_equal(read_history(), WKIM_OK);
    assert_false(reply_has_passed());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_right_token_passes),
        cmocka_unit_test(a_call_that_skips_the_check_has_not_passed),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
