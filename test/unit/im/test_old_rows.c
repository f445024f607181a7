/* Rows and commands that only old data has, and that no recording of test/compat has caught. */
#include "im_test.h"
#include "im/internal.h"
#include "im/row_forms.h"

static void the_mark_of_an_unfinished_trim_may_be_empty(void **state)
{
    const wkim_slice channel = WK_LIT("\2\1g");
    (void)state;

    assert_true(im_row_has_form(IM_TABLE_ERASE, channel, WK_LIT(""))); /* up to 0.2.0 */
    assert_false(im_row_has_form(IM_TABLE_ERASE, channel, WK_LIT("cut")));
}

/* Logs from before the first release have it. */
static void the_first_command_that_removed_conversations_still_does(void **state)
{
    struct wk_buf ensure = WK_BUF_INIT, remove = WK_BUF_INIT;
    (void)state;

    cl_new(&c, NULL);
    im_channel_key_encode(&ensure, GROUP, WK_LIT("g"));
    wk_buf_u64(&ensure, 0);
    wk_buf_u8(&ensure, 0);
    wk_buf_u64(&ensure, 1000);
    wk_buf_str(&ensure, WK_LIT("u"));
    assert_int_equal(cl_do_code(&c, IM_CONV_ENSURE, cl_slot(&c, "u"), &ensure), WKIM_OK);
    assert_int_equal(cl_conversations(&c, "u"), 1);
    im_channel_key_encode(&remove, GROUP, WK_LIT("g"));
    wk_buf_str(&remove, WK_LIT("u"));
    assert_int_equal(cl_do_code(&c, IM_CONV_REMOVE, cl_slot(&c, "u"), &remove), WKIM_OK);
    assert_int_equal(cl_conversations(&c, "u"), 0);
    cl_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_mark_of_an_unfinished_trim_may_be_empty),
        cmocka_unit_test(the_first_command_that_removed_conversations_still_does),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
