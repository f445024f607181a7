/* Generated codecs refuse bad input.  Their bytes are recorded in test/layouts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "im/history_requests.h"

static wkim_slice unhex(const char *hex)
{
    static uint8_t bytes[128];
    size_t n = 0;

    for (; *hex; hex += 2)
        bytes[n++] = (uint8_t)strtoul((char[]){ hex[0], hex[1], 0 }, NULL, 16);
    return wk_slice(bytes, n);
}

static void a_count_without_its_items_is_refused(void **state)
{
    struct im_lookup l;
    (void)state;

    assert_int_equal(im_lookup_decode(&l, unhex("020167008080808080808080200000")), WKIM_EPROTO);
    assert_int_equal(l.seqs.n, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_count_without_its_items_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
