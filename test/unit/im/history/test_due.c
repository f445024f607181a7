/* Retention reads what is due, not what exists. */
#include "base/clock.h"
#include "im/history_requests.h"
#include "im/internal.h"
#include "../im_test.h"

#define CHATS 200
#define DAY_S UINT64_C(86400)
#define FEW_READS 60

static _Atomic unsigned reads;

static int counted_get(void *self, enum wk_column column, wkim_slice key, wk_backend_value fn,
                       void *arg)
{
    reads++;
    return c.store_ops->get(self, column, key, fn, arg);
}

/* Returns how many rows were looked up. */
static unsigned passes(void)
{
    reads = 0;
    c.own_ops.get = counted_get;
    for (int pass = 0; pass < 3; pass++) {
        cl_advance(&c, 60000);
        for (int step = 0; step < 40; step++)
            cl_advance(&c, 10);
    }
    return reads;
}

static const struct im_retention retention = {
    .on = true, .batch = 32, .trim = 1000, .scan_ms = 60000, .keep = { .age_s = 30 * DAY_S }
};

static void start(void)
{
    cl_new(&c, &(struct cl_options){ .shards = 1, .slots = 1, .retention = retention });
    c.wall_ms = wk_wall_ms(); /* which revisions follow */
    passes();
}

static void days(int64_t count)
{
    c.wall_ms += (uint64_t)count * DAY_S * 1000;
    cl_advance(&c, 1);
}

static void put(struct cl_send send)
{
    send.from = "ann";
    send.type = GROUP;
    send.api = true;
    assert_int_equal(cl_send(&c, &send).code, WKIM_OK);
}

static void put_in_all(void)
{
    char name[16];

    for (int i = 0; i < CHATS; i++) {
        snprintf(name, sizeof(name), "g%d", i);
        put((struct cl_send){ .to = name });
    }
}

static void assert_history(const char *group, const char *seqs)
{
    char got[64];

    cl_history(&c, GROUP, group, 0, 0, 100, false, got, sizeof(got), NULL);
    assert_string_equal(got, seqs);
}

static void assert_all(const char *seqs)
{
    char name[16];

    for (int i = 0; i < CHATS; i++) {
        snprintf(name, sizeof(name), "g%d", i);
        assert_history(name, seqs);
    }
}

static int count_row(void *count, wkim_slice key, wkim_slice value)
{
    (void)key;
    (void)value;
    ++*(unsigned *)count;
    return 0;
}

static unsigned rows(uint8_t table)
{
    unsigned count = 0;

    assert_int_equal(wk_row_scan(c.store, 0, table, WK_LIT(""), WK_LIT(""), count_row, &count), 0);
    return count;
}

static void only_due_chats_are_read_also_after_a_restart(void **state)
{
    (void)state;
    start();
    put((struct cl_send){ .to = "old" });
    days(20);
    put_in_all();
    assert_true(passes() > CHATS);
    put_in_all();
    assert_in_range(passes(), 0, FEW_READS);
    cl_restart(&c, true);
    days(11);
    assert_in_range(passes(), 0, FEW_READS);
    assert_history("old", "");
    assert_all("1,2");
    for (int round = 0; round < 2; round++) { /* the second one finds the chats empty */
        put_in_all();
        passes();
        days(400);
        passes();
        assert_all("");
    }
    assert_int_equal(rows(IM_TABLE_DUE), 1);
}

/* So it is in data of release 0.4.0, and wherever retention was off. */
static void chats_from_before_the_index_get_into_it(void **state)
{
    (void)state;
    cl_new(&c, &(struct cl_options){ .shards = 1, .slots = 1 });
    c.wall_ms = wk_wall_ms();
    put_in_all();
    days(20);
    put_in_all();
    assert_int_equal(rows(IM_TABLE_DUE), 0);
    c.opt.retention = retention;
    cl_restart(&c, false);
    days(11);
    passes();
    assert_all("2");
    assert_int_equal(rows(IM_TABLE_DUE), 1 + 2 * CHATS);
    days(20);
    passes();
    assert_all("");
}

static void other_limits_of_the_node_reach_idle_chats(void **state)
{
    const struct wk_keep limits[] = { { .age_s = DAY_S }, { .messages = 1 }, { .bytes = 1 } };
    const char *const left[] = { "2,3", "3", "" };

    (void)state;
    start();
    put_in_all();
    days(2);
    put_in_all();
    put_in_all();
    passes();
    for (int i = 0; i < 3; i++) {
        c.opt.retention.keep = limits[i];
        cl_restart(&c, false);
        passes();
        assert_all(left[i]);
        assert_in_range(passes(), 0, FEW_READS);
    }
}

static void limits_of_a_channel_reach_its_commands_and_later_messages(void **state)
{
    const struct im_limits limits = { .key = { GROUP, WK_LIT("g") },
                                      .set = WK_KEEP_MESSAGES,
                                      .messages = 2 };
    const char *const left[] = { "1", "1,2", "1,2,3", "3,4", "4,5" };
    struct wk_buf request = WK_BUF_INIT;

    (void)state;
    start();
    for (int i = 0; i < 5; i++) {
        put((struct cl_send){ .to = "g" });
        put((struct cl_send){ .to = "g", .cmd = true });
        passes();
        if (i == 3) {
            im_limits_encode(&request, &limits);
            assert_int_equal(cl_do_code(&c, IM_LIMITS_SET, 0, &request), WKIM_OK);
            passes();
        }
        assert_history("g", left[i]);
        assert_history("g____cmd", left[i]);
    }
}

static void the_holes_of_an_empty_chat_end(void **state)
{
    (void)state;
    start();
    for (int i = 0; i < 9; i++)
        put((struct cl_send){ .to = "g", .expire_s = 1 });
    passes();
    assert_int_equal(rows(IM_TABLE_HOLE), 9);
    days(31);
    passes();
    assert_int_equal(rows(IM_TABLE_HOLE), 0);
    assert_in_range(rows(IM_TABLE_UPDATE) + rows(IM_TABLE_REVISION_INDEX), 0, 2);
    put((struct cl_send){ .to = "g" });
    assert_history("g", "10");
}

static void an_early_timestamp_takes_no_younger_message_with_it(void **state)
{
    const int64_t steps[] = { 0, 20, -365, 0, 365 };

    (void)state;
    start();
    for (int i = 0; i < 5; i++) {
        days(steps[i]);
        put((struct cl_send){ .to = "g" });
    }
    days(11);
    passes();
    assert_history("g", "2,3,4,5");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(only_due_chats_are_read_also_after_a_restart, gone),
        cmocka_unit_test_teardown(chats_from_before_the_index_get_into_it, gone),
        cmocka_unit_test_teardown(other_limits_of_the_node_reach_idle_chats, gone),
        cmocka_unit_test_teardown(limits_of_a_channel_reach_its_commands_and_later_messages, gone),
        cmocka_unit_test_teardown(the_holes_of_an_empty_chat_end, gone),
        cmocka_unit_test_teardown(an_early_timestamp_takes_no_younger_message_with_it, gone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
