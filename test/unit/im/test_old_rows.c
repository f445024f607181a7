/* Rows that only earlier releases wrote, and that last too briefly for test/compat to record. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "im/internal.h"
#include "im/row_forms.h"

static void the_mark_of_an_unfinished_trim_may_be_empty(void **state)
{
    const wkim_slice channel = WK_LIT("\2\1g");
    (void)state;

    assert_true(im_row_has_form(IM_TABLE_ERASE, channel, WK_LIT(""))); /* up to 0.2.0 */
    assert_false(im_row_has_form(IM_TABLE_ERASE, channel, WK_LIT("cut")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_mark_of_an_unfinished_trim_may_be_empty),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
