/* The JSON reader and writer. */
#include "base/json.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define FFFD WK_UNICODE_REPLACEMENT

static void expect(struct wk_buf *b, const char *want)
{
    wk_buf_u8(b, 0);
    assert_false(b->oom);
    assert_string_equal(b->p, want);
    wk_buf_fini(b);
}

static void round_trip(const char *text, const char *want)
{
    struct wk_buf b = WK_BUF_INIT;
    json_t *value = wk_json_load(wk_str(text), JSON_DECODE_ANY, NULL);

    wk_json_dump(&b, value, 0);
    json_decref(value);
    expect(&b, want ? want : text);
}

static void huge_numbers_keep_their_digits(void **state)
{
    (void)state;
    round_trip("18446744073709551615", NULL);
    round_trip("{\"a\":[1e400,-9223372036854775809,7],\"b\":{\"c\":\"1e400\"}}", NULL);
    round_trip("[{\"\\u0001huge\":\"1e400,2\"},{\"\\u0001huge\":\"\"},\"}\"]", NULL);
}

static void broken_unicode_is_replaced(void **state)
{
    (void)state;
    round_trip("\"a\\ud83d\"", "\"a" FFFD "\"");
    round_trip("\"\\uDE00\\ud83d\\ude00\\\\ud83d\"", "\"" FFFD "\xf0\x9f\x98\x80\\\\ud83d\"");
    round_trip("\"\xe4\xb8\"", "\"" FFFD FFFD "\"");
    round_trip("{\"\\u0000\" :\"\\u0000\"}", "{\"" FFFD "\":\"\\u0000\"}");
}

static void syntax_errors_stay_errors(void **state)
{
    static const char *const texts[] = { "",     "\"",       "\"\\ud83d",
                                         "\"\\", "[1e400-]", "[099999999999999999999]" };
    (void)state;

    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        assert_null(wk_json_load(wk_str(texts[i]), JSON_DECODE_ANY, NULL));
}

static void each_style_has_its_released_bytes(void **state)
{
    const wkim_slice text = WK_LIT("a\"\n\x01<\xe2\x80\xa9\xff");
    struct wk_buf b = WK_BUF_INIT;
    (void)state;

    wk_json_quote(&b, text, WK_JSON_PLAIN);
    expect(&b, "\"a\\\"\\n\\u0001<\xe2\x80\xa9" FFFD "\"");
    wk_json_quote(&b, text, WK_JSON_HTML);
    expect(&b, "\"a\\\"\\n\\u0001\\u003c\\u2029\\ufffd\"");
    wk_json_quote(&b, text, WK_JSON_CODES);
    expect(&b, "\"a\\u0022\\u000a\\u0001<\xe2\x80\xa9" FFFD "\"");
}

static void long_text_is_not_split_inside_a_character(void **state)
{
    struct wk_buf text = WK_BUF_INIT, b = WK_BUF_INIT;
    (void)state;

    for (int i = 0; i < 1000; i++)
        wk_buf_printf(&text, "\xe4\xb8\xad");
    wk_json_escape(&b, wk_buf_slice(&text));
    expect(&b, (const char *)text.p);
    wk_buf_fini(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(huge_numbers_keep_their_digits),
        cmocka_unit_test(broken_unicode_is_replaced),
        cmocka_unit_test(syntax_errors_stay_errors),
        cmocka_unit_test(each_style_has_its_released_bytes),
        cmocka_unit_test(long_text_is_not_split_inside_a_character),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
