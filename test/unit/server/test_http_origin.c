/* Calls that a page of another site makes a browser send. */
#include "../../../lib/http/auth/origin.c"
#include "../../../lib/http/head.c"
#include "../../../lib/http/text.c"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static int allows(const char *method, const char *fields)
{
    struct wk_head h;
    char text[512];

    (void)snprintf(text, sizeof(text), "%s /x HTTP/1.1\r\nHost: im.local:5001\r\n%s\r\n", method,
                   fields);
    assert_int_equal(wk_head_parse(&h, wk_text_slice(text)), 0);
    return wk_origin_allows(&h);
}

static void back_ends_send_no_origin(void **state)
{
    (void)state;
    assert_true(allows("POST", ""));
    assert_true(allows("POST", "Content-Type: text/plain\r\n"));
}

static void a_form_of_another_site_changes_nothing(void **state)
{
    static const char *const types[] = {
        "", "Content-Type: text/plain\r\n", "content-type: TEXT/PLAIN;charset=UTF-8\r\n",
        "Content-Type: application/x-www-form-urlencoded\r\n",
        "Content-Type: multipart/form-data; boundary=x\r\n"};
    char fields[200];

    (void)state;
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
        (void)snprintf(fields, sizeof(fields), "Origin: https://evil.example\r\n%s", types[i]);
        assert_false(allows("POST", fields));
        assert_false(allows("DELETE", fields));
        assert_true(allows("GET", fields));
        (void)snprintf(fields, sizeof(fields), "Origin: null\r\n%s", types[i]);
        assert_false(allows("POST", fields));
        (void)snprintf(fields, sizeof(fields), "Origin: http://IM.local:5001\r\n%s", types[i]);
        assert_true(allows("POST", fields));
    }
    assert_false(allows("POST", "Origin: http://im.local:5172\r\n"));
    assert_false(allows("POST", "Origin: http://im.local:5001.evil.example\r\n"));
}

static void a_page_that_the_browser_asked_for_may_call(void **state)
{
    (void)state;
    assert_true(allows("POST", "Origin: http://im.local:5172\r\n"
                               "Content-Type: application/json\r\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(back_ends_send_no_origin),
        cmocka_unit_test(a_form_of_another_site_changes_nothing),
        cmocka_unit_test(a_page_that_the_browser_asked_for_may_call),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
