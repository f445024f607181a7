/* The leader deletes the row of a hint, also if its timer had stopped looking for rows. */
#include "im/update/update.h"
#include "../im_test.h"

static void update(uint16_t op, const struct cl_answer *sent)
{
    const struct im_update u = { .key = { GROUP, WK_LIT("g") },
                                 .uid = WK_LIT("ann"),
                                 .message_id = sent->number[0],
                                 .seq = sent->number[1] };
    struct wk_buf request = WK_BUF_INIT;

    im_update_encode(&request, &u);
    assert_int_equal(cl_do_code(&c, op, cl_slot(&c, "g"), &request), WKIM_OK);
}

static int stop_at_row(void *arg, wkim_slice key, wkim_slice value)
{
    (void)arg;
    (void)key;
    (void)value;
    return 1;
}

static int has_hint_row(void)
{
    return wk_row_scan(c.store, cl_slot(&c, "g"), IM_TABLE_HINT, WK_LIT(""), WK_LIT(""),
                       stop_at_row, NULL);
}

static void pass_seconds(int n)
{
    while (n-- > 0)
        cl_advance(&c, 1000);
}

static void rows_are_deleted_after_ticks_without_any(void **state)
{
    (void)state;
    add_members("g", "ann");
    for (int i = 0; i < 2; i++) {
        struct cl_answer sent = cl_send(
            &c, &(struct cl_send){ .from = "ann", .type = GROUP, .to = "g", .payload = "hello" });

        update(IM_READ_MARK, &sent); /* a hint without a row */
        pass_seconds(3);
        update(IM_REVOKE, &sent);
        assert_int_equal(has_hint_row(), 1);
        pass_seconds(3);
        assert_int_equal(has_hint_row(), 0);
        cl_answer_fini(&sent);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rows_are_deleted_after_ticks_without_any, fresh, gone),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
