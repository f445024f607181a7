/* Visitors pay for what their SENDs make a shard read.  The shard's clock stands still, so the
 * budget refills only when a test advances it. */
#include "base/clock.h"
#include "quota/quota.h"

#include "../im_test.h"

#define EVE "eve___vstr"
#define HALL WKIM_CHANNEL_INFO
#define LIMITED WKIM_REASON_RATE_LIMIT
#define BURST_US 50000 /* 3.2 MB */
#define TRIES 12

static struct wk_quota quotas[WK_CLASSES];
static char long_text[500000];

/* Each read seems slow, so that its bytes decide the cost. */
static uint64_t slow_now_us(void *user)
{
    static _Atomic uint64_t now_us;

    (void)user;
    return now_us += BURST_US;
}

static uint64_t wall_ms(void *user)
{
    (void)user;
    return wk_wall_ms();
}

static int random_bytes(void *user, void *p, size_t n)
{
    (void)user;
    return wk_random_bytes(p, n);
}

static void tune(struct cl *node, struct im_options *o)
{
    static const struct wk_clock clock = { slow_now_us, wall_ms, .random = random_bytes };

    (void)node;
    memcpy(quotas, wk_quotas, sizeof(quotas));
    quotas[WK_CLASS_VISITOR].bytes_per_s = 1 << 30;
    quotas[WK_CLASS_VISITOR].read_burst_us = BURST_US;
    o->quotas = quotas;
    o->clock = &clock;
}

static int start(void **state)
{
    (void)state;
    memset(long_text, 'x', sizeof(long_text) - 1);
    cl_new(&c, &(struct cl_options){ .shards = 1, .slots = 2, .token_auth = true, .tune = tune });
    return 0;
}

static int stop(void **state)
{
    (void)state;
    cl_free(&c);
    return 0;
}

static int send_to(const char *from, const char *to, const char *no, const char *text)
{
    struct cl_answer a = cl_send(
        &c, &(struct cl_send){ .from = from, .type = HALL, .to = to, .no = no, .payload = text });
    const int reason = a.reason;

    cl_answer_fini(&a);
    return reason;
}

static void expect_only_visitors_to_wait(void)
{
    assert_int_equal(send_to(EVE, "other", NULL, "x"), LIMITED);
    assert_int_equal(send_to("ann", "other", NULL, "x"), OK);
    cl_advance(&c, 1000);
    assert_int_equal(send_to(EVE, "other", NULL, "x"), OK);
}

static void cheap_sends_stay_within_the_budget(void **state)
{
    (void)state;
    for (int i = 0; i < TRIES + 2; i++)
        assert_int_equal(send_to(EVE, "hall", "no", "x"), OK);
}

static void the_message_behind_a_taken_number_is_paid_for(void **state)
{
    (void)state;
    assert_int_equal(send_to("ann", "hall", "hers", long_text), OK);
    assert_int_equal(send_to(EVE, "hall", "hers", "x"), WKIM_REASON_NOT_ALLOW_SEND);
    for (int i = 0; i < TRIES; i++)
        (void)send_to(EVE, "hall", "hers", "x");
    expect_only_visitors_to_wait();
}

static void all_messages_that_a_repeat_is_compared_with_are_paid_for(void **state)
{
    (void)state;
    assert_int_equal(send_to(EVE, "hall", "no", "first"), OK);
    for (size_t i = 0; i < 10; i++) { /* one of them alone would not exhaust the budget */
        assert_int_equal(send_to(EVE, "hall", "no", long_text + 480000 + i), OK);
        cl_advance(&c, 100);
    }
    assert_int_equal(send_to(EVE, "hall", "no", "first"), OK);
    for (int i = 0; i < TRIES; i++)
        (void)send_to(EVE, "hall", "no", "first");
    expect_only_visitors_to_wait();
}

static void a_long_list_is_paid_for_when_it_is_loaded(void **state)
{
    struct wk_buf uids = WK_BUF_INIT;

    (void)state;
    for (int i = 0; i < 2000; i++)
        wk_buf_printf(&uids, i ? " u%d" : "u%d", i);
    wk_buf_u8(&uids, 0);
    assert_int_equal(
        cl_list(&c, HALL, "hall", WK_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, (const char *)uids.p),
        WKIM_OK);
    wk_buf_fini(&uids);
    cl_restart(&c, false);
    quotas[WK_CLASS_VISITOR].read_burst_us = 1000;
    assert_int_equal(send_to(EVE, "hall", NULL, "x"), OK);
    expect_only_visitors_to_wait();
    for (int i = 0; i < 2; i++)
        assert_int_equal(send_to(EVE, "hall", NULL, "x"), OK);
}

int main(void)
{
#define BUDGET_TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)
    const struct CMUnitTest tests[] = {
        BUDGET_TEST(cheap_sends_stay_within_the_budget),
        BUDGET_TEST(the_message_behind_a_taken_number_is_paid_for),
        BUDGET_TEST(all_messages_that_a_repeat_is_compared_with_are_paid_for),
        BUDGET_TEST(a_long_list_is_paid_for_when_it_is_loaded),
    };
    return cmocka_run_group_tests_name("read budget", tests, NULL, NULL);
}
