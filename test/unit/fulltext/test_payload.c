/* What the index reads in place from a payload, against Jansson's tree of the same bytes. */
#include "fulltext/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/limits.h"
#include "proto/content.h"

static const struct wk_fulltext owner = { .fields = { "content", "name", "type", "a\"b",
                                                      WK_UNICODE_REPLACEMENT, "content" },
                                          .n_fields = 6 };

static size_t read_in_place, read_as_tree;

/* It reads an exact copy, so that a sanitizer sees a read beyond the end. */
static void compare(wkim_slice text)
{
    uint8_t *copy = wk_malloc(text.n ? text.n : 1);
    json_t *tree = ft_parse(text);
    struct ft_payload got;

    assert_non_null(copy);
    memcpy(copy, text.p, text.n);
    const bool object = ft_payload_read(&got, &owner, wk_slice(copy, text.n));
    bool same = object == json_is_object(tree) && got.type == ft_number(tree, "type") && !got.oom;

    for (size_t i = 0; i < owner.n_fields; i++)
        same &= wk_slice_eq(got.texts[i], wk_json_member(tree, owner.fields[i]));
    if (!same)
        fail_msg("%.*s", (int)text.n, (const char *)text.p);
    read_in_place += object && !got.tree;
    read_as_tree += object && got.tree;
    ft_payload_fini(&got);
    json_decref(tree);
    wk_free(copy);
}

static const char *const keys[] = { "content", "name",  "type",   "Content",
                                    "",        "other", "a\\\"b", "n\\u0061me",
                                    "\\u0000", "\xff",  "\\ud800" };

static const char *const values[] = { "\"\"",
                                      "\"plain\"",
                                      "\"\\\"\\\\\\/\\b\\f\\n\\r\\t\"",
                                      "\"\\\\u0041\\\\\"",
                                      "\"a\\u0000b\"",
                                      "\"\\u007f\\u0080\\u07ff\\u0800\\uFFFF\"",
                                      "\"\\ud800\\udc00\\uDBFF\\uDFFF\"",
                                      "\"x\\ud83d\"",
                                      "\"\\ude00\\ud83d\"",
                                      "\"\\ud83d\\u0041\"",
                                      "\"\xe5\xa5\xbd\\n\xf0\x9f\x98\x80\"",
                                      "\"\xe5\xa5\"",
                                      "\"\xed\xa0\x80\"",
                                      "\"\\x\"",
                                      "\"\\u12\"",
                                      "\"\t\"",
                                      "\"},\\\"name\\\":[\"",
                                      "\"1\"",
                                      "0",
                                      "-0",
                                      "1",
                                      "-17",
                                      "01",
                                      "1.0",
                                      "1e2",
                                      "1E+2",
                                      "1e999",
                                      "1e-999",
                                      "-",
                                      "9223372036854775807",
                                      "9223372036854775808",
                                      "-9223372036854775808",
                                      "-9223372036854775809",
                                      "92233720368547758070",
                                      "true",
                                      "null",
                                      "nul",
                                      "[]",
                                      "[\"content\",\"x\"]",
                                      "{}",
                                      "{\"content\":\"in\",\"type\":7}",
                                      "{\"\\u0000\":1}",
                                      "[1,]",
                                      "" };

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Equal keys occur too, with values of every kind. */
static void all_pairs_of_members_are_read_alike(void **state)
{
    const size_t members = COUNT(keys) * COUNT(values);
    struct wk_buf text = WK_BUF_INIT;

    (void)state;
    read_in_place = read_as_tree = 0;
    for (size_t a = 0; a < members; a++) {
        for (size_t b = 0; b < members; b++) {
            wk_buf_clear(&text);
            wk_buf_printf(&text,
                          b % 2 ? " {\n\"%s\" : %s ,\t\"%s\":%s }\r" : "{\"%s\":%s,\"%s\":%s}",
                          keys[a % COUNT(keys)], values[a / COUNT(keys)], keys[b % COUNT(keys)],
                          values[b / COUNT(keys)]);
            compare(wk_buf_slice(&text));
        }
    }
    assert_true(read_in_place > 10000 && read_as_tree > 10000);
    wk_buf_fini(&text);
}

static void every_change_of_a_byte_is_read_alike(void **state)
{
    uint8_t text[] = " {\"type\":-12,\"name\":[true,{\"name\":\"x\"}],\"name\":\"n\",\"content\":"
                     "\"\\n\\u00e9\\ud83d\\ude00\xe5\xa5\xbd\"}\n";
    const size_t n = sizeof(text) - 1;

    (void)state;
    for (size_t at = 0; at < n; at++) {
        const uint8_t before = text[at];

        for (unsigned byte = 0; byte <= UINT8_MAX; byte++) {
            text[at] = (uint8_t)byte;
            compare(wk_slice(text, n));
        }
        text[at] = before;
        compare(wk_slice(text, at));
        compare(wk_slice(text + at, n - at));
    }
}

static void every_escaped_unit_is_read_alike(void **state)
{
    struct wk_buf text = WK_BUF_INIT;

    (void)state;
    for (unsigned unit = 0; unit <= UINT16_MAX; unit++) {
        wk_buf_clear(&text);
        wk_buf_printf(&text, "{\"name\":\"\\u%04x\\u%04X\"}", unit, unit ^ 0x400);
        compare(wk_buf_slice(&text));
    }
    wk_buf_fini(&text);
}

static void the_limits_of_depth_are_those_of_jansson(void **state)
{
    static const size_t limits[] = { WK_JSON_DEPTH_MAX, JSON_PARSER_MAX_DEPTH };
    struct wk_buf text = WK_BUF_INIT;

    (void)state;
    for (size_t i = 0; i < COUNT(limits); i++) {
        for (size_t depth = limits[i] - 5; depth < limits[i] + 2; depth++) {
            wk_buf_clear(&text);
            wk_buf_lit(&text, "{\"deep\":");
            for (size_t k = 0; k < 2 * depth; k++)
                wk_buf_u8(&text, k < depth ? '[' : ']');
            wk_buf_lit(&text, ",\"content\":\"found\"}");
            compare(wk_buf_slice(&text));
        }
    }
    wk_buf_fini(&text);
}

static void the_items_of_a_page_come_one_by_one(void **state)
{
    static const char *const items[] = { "{\"a\":\"]\\\"\"}", "[[],1]", "null", "", "" };
    wkim_slice rest = WK_LIT("[{\"a\":\"]\\\"\"},[[],1] , null],2"), none = WK_LIT("[]");

    (void)state;
    for (size_t i = 0; i < COUNT(items); i++)
        assert_true(wk_slice_eq(wk_content_item(&rest), wk_str(items[i])));
    assert_int_equal(wk_content_item(&none).n, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_pairs_of_members_are_read_alike),
        cmocka_unit_test(every_change_of_a_byte_is_read_alike),
        cmocka_unit_test(every_escaped_unit_is_read_alike),
        cmocka_unit_test(the_limits_of_depth_are_those_of_jansson),
        cmocka_unit_test(the_items_of_a_page_come_one_by_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
