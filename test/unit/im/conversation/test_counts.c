/* Badges that a shard begins together share their calls to the channels' slots. */
#include "im/state_requests.h"
#include "../im_test.h"

#define USERS 6
#define GROUPS 12

static char uids[USERS][16];

static uint64_t questions(void)
{
    struct im_counters n = { 0 };

    im_count(c.im, &n);
    return n.ops[IM_UNREAD];
}

/* User k is in the groups from k on, and each has one message. */
static void fill(void)
{
    char group[16];

    for (unsigned k = 0; k < USERS; k++)
        (void)cl_name_on(&c, uids[k], sizeof(uids[k]), "u", 0, k);
    for (unsigned i = 0; i < GROUPS; i++) {
        (void)snprintf(group, sizeof(group), "g%u", i);
        add_members(group, "writer");
        for (unsigned k = 0; k < USERS && k <= i; k++)
            add_members(group, uids[k]);
        struct cl_answer a = cl_send(
            &c, &(struct cl_send){ .from = "writer", .to = group, .type = GROUP, .payload = "hi" });
        assert_int_equal(a.reason, OK);
        cl_answer_fini(&a);
    }
    cl_settle(&c);
}

/* Returns the number of calls that it took.  new_seq 0: totals that users wait for. */
static uint64_t count_all(uint64_t new_seq)
{
    const uint64_t before = questions();
    struct cl_call calls[USERS];

    c.halted = 1;
    for (unsigned k = 0; k < USERS; k++) {
        struct wk_buf in = WK_BUF_INIT;
        im_conv_unread_encode(&in, &(struct im_conv_unread){ .uid = wk_str(uids[k]),
                                                             .enforce = true,
                                                             .new_key = { GROUP, WK_LIT("g11") },
                                                             .new_seq = new_seq });
        cl_begin(&c, &calls[k], IM_CONV_UNREAD, cl_slot(&c, uids[k]), &in);
    }
    c.halted = 0;
    for (unsigned k = 0; k < USERS; k++) {
        struct cl_answer a = cl_take(&c, &calls[k]);
        struct im_conv_total sum;
        assert_int_equal(a.code, WKIM_OK);
        assert_int_equal(im_conv_total_decode(&sum, wk_buf_slice(&a.out)), WKIM_OK);
        assert_int_equal(sum.total, GROUPS - k);
        cl_answer_fini(&a);
    }
    return questions() - before;
}

static void with_cache(struct cl *node, struct im_options *o)
{
    (void)node;
    o->summary_bytes = 1 << 20;
}

static void badges_ask_each_slot_once(void **state)
{
    (void)state;
    cl_new(&c, &(struct cl_options){ .tune = with_cache });
    fill();
    assert_true(count_all(0) > c.opt.slots); /* it also brings the accounts into the cache */
    assert_in_range(count_all(1), 1, c.opt.slots);
}

int main(void)
{
    const struct CMUnitTest all[] = {
        cmocka_unit_test_teardown(badges_ask_each_slot_once, gone),
    };
    return cmocka_run_group_tests(all, NULL, NULL);
}
