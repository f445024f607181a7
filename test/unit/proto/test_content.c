/* Payloads that an SDK could read as a command or a notice, and those that none can. */
#include "proto/content.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* In the cases, ' stands for " and ` for '. */
static wkim_slice payload_of(char out[256], const char *text)
{
    size_t n = 0;

    for (; text[n]; n++)
        out[n] = (char)(text[n] == '\'' ? '"' : text[n] == '`' ? '\'' : text[n]);
    return wk_slice(out, n);
}

static void expect_all(const char *form, const char *const *cases, size_t n, bool system)
{
    char text[256], payload[256];

    for (size_t i = 0; i < n; i++) {
        const size_t head = strcspn(form, "%");

        (void)snprintf(text, sizeof(text), "%.*s%s%s", (int)head, form, cases[i], form + head + 1);
        if (wk_content_may_be_system(payload_of(payload, text)) != system)
            fail_msg("%s", text);
    }
}

static void every_spelling_of_a_reserved_number_is_found(void **state)
{
    static const char *const reserved[] = {
        "99",
        "1000",
        "1500",
        "2000",
        "99.0",
        "99.9",
        "9.9e1",
        "1e3",
        "1E+3",
        "990e-1",
        "0143",
        "0x63",
        "+99",
        "99d",
        "4294967395",
        "-4294967197",
        "'99'",
        "' 99'",
        "'\\t99'",
        "'99 bottles'",
        "'1e3'",
        "'0x3e8'",
        "'+1000'",
        "'\\u0039\\u0039'",
        "'.99e2'",
        "'099'",
        "[1000]",
        "[['1000']]",
        "`99`",
        "/**/99",
        ">99",
        "98.99999999999999999999",
        "1000.",
        "'\u00a099'",
        "'\uff19\uff19'",
        "18446744073709551715",
    };
    static const char *const ordinary[] = {
        "0",   "1",     "98",      "100",   "999",   "2001",      "21000",       "2147483647",
        "-99", "1.0",   "'1'",     "''",    "null",  "true",      "'text'",      "'\u6587\u672c'",
        "{}",  " \n1 ", "'t1000'", "-1000", "false", "'\\u6587'", "{'type':99}",
    };
    (void)state;

    expect_all("{'content':'x','type':%}", reserved, COUNT(reserved), true);
    expect_all("{'type':%,'content':'x'}", ordinary, COUNT(ordinary), false);
}

static void every_way_to_write_the_key_is_found(void **state)
{
    static const char *const cases[] = {
        " \r\n\t{ 'type' : 99 }",
        "\xef\xbb\xbf{'type':99}",
        "{'\\u0074yp\\u0065':99}",
        "{'\\u+074ype':99}",
        "{'t\\ype':99}",
        "{'Type':99}",
        "{'type':1,'type':99}",
        "{'type':99,'type':1}",
        "{'a':[{'b':'}]'}],'c':'\\\\','type':99}",
        "{'type':99} and more",
        "{'type':99,}",
        "{type:99}",
        "{`type`:99}",
        "{'type'=99}",
        "{'a':1;'type':99}",
        "/* { */{'type':99}",
        "// comment\n{'type':99}",
        "# comment\n{'type':99}",
        "{'type':1/*'*/,'type':99/*'*/}",
        "{a':1,type:99,b':2}",
        "{'a':x',type:99,b:y'}",
        "{'a':`[`,'type':99,'b':`]`}",
        "{'a':'\xc0\xa2,\xc0\xa2type\xc0\xa2:99,\xc0\xa2x\xc0\xa2:\xc0\xa2'}",
        "\xc1\xbb'\xc1\xb4ype':99}",
    };
    (void)state;

    expect_all("%", cases, COUNT(cases), true);
}

static void wide_encodings_are_found(void **state)
{
    const char text[] = "{\"type\":99}";
    (void)state;

    for (size_t width = 2; width <= 4; width += 2) {
        for (size_t at = 0; at < width; at += width - 1) {
            uint8_t wide[4 * sizeof(text)] = { 0 };

            for (size_t i = 0; text[i]; i++)
                wide[width * (i + 1) + at] = (uint8_t)text[i];
            assert_true(wk_content_may_be_system(wk_slice(wide + width, width * strlen(text))));
            wide[at] = 0xff;
            wide[at ? at - 1 : 1] = 0xfe;
            assert_true(wk_content_may_be_system(wk_slice(wide, width * sizeof(text))));
        }
    }
}

static void ordinary_payloads_pass(void **state)
{
    static const char *const cases[] = {
        "",
        "hello",
        "type: 99",
        "I sent {'type':99}",
        "/me types {fast}",
        "#type 99",
        "{not json",
        "[{'type':99}]",
        "{}",
        "{'content':'no type'}",
        "\xef\xbb\xbf{'type':1}\n",
        "{'type':1,'content':'{\\'type\\':99}'}",
        "{'type':1,'content':'type','types':99,'subtype':1000,'\\u6d88\\u606f\\u5185\\u5bb9':99}",
        "{'type':1,'reply':{'payload':{'type':1006}},'entities':[{'type':99}]}",
        "{'type':1,'content':'half \\ud83d \\u0000','id':123456789012345678901234567890}",
    };
    uint8_t noise[4096];
    uint64_t seed = 1;
    (void)state;

    expect_all("%", cases, COUNT(cases), false);
    assert_false(wk_content_may_be_system(wk_slice(NULL, 0)));
    assert_false(wk_content_may_be_system(WK_LIT("{\"type\":1}\0")));
    for (int round = 0; round < 200; round++) { /* ciphertext that begins like an object */
        for (size_t i = 0; i < sizeof(noise); i++) {
            seed = seed * 6364136223846793005u + 1442695040888963407u;
            noise[i] = i ? (uint8_t)(seed >> 56) : '{';
        }
        assert_false(wk_content_may_be_system(wk_slice(noise, sizeof(noise))));
    }
}

static void every_spelling_of_buttons_is_found(void **state)
{
    static const char *const cards[] = {
        "{'type':1,'content':'Pay','buttons':[{'label':'Pay','action':'pay'}]}",
        "\xef\xbb\xbf \n{'buttons' : [] }",
        "{'buttons':'[]'}",
        "{'buttons':[],'buttons':null}",
        "{'buttons':null,'buttons':[]}",
        "{'\\u0062utton\\u0073':[]}",
        "{'BUTTONS':[]}",
        "{'button\xc5\xbf':[]}",
        "{'\xc1\xa2uttons':[]}",
        "{buttons:[]}",
        "{`buttons`:[]}",
        "/* a card */{'buttons':[]}",
        "{'content':'a'/*{*/,'buttons':[]}",
        "{'__proto__':{'buttons':[]}}",
    };
    static const char *const others[] = {
        "buttons",
        "{'type':1,'content':'buttons'}",
        "{'type':1,'content':'{\\'buttons\\':[]}'}",
        "{'type':1,'buttons':null}",
        "{'type':1,'reply':{'payload':{'buttons':[]}}}",
        "{'type':101,'button':[],'mouse_buttons':3}",
        "{'type':101,'__proto__':{}}",
    };
    char payload[256];
    (void)state;

    for (size_t i = 0; i < COUNT(cards); i++) {
        if (!wk_content_may_have_buttons(payload_of(payload, cards[i])))
            fail_msg("%s", cards[i]);
    }
    for (size_t i = 0; i < COUNT(others); i++) {
        if (wk_content_may_have_buttons(payload_of(payload, others[i])))
            fail_msg("%s", others[i]);
    }
    assert_true(wk_content_may_have_buttons(WK_LIT("{\0b\0u\0t\0t\0o\0n\0s\0:\0[\0]\0}\0")));
}

static void typing_has_one_form(void **state)
{
    static const struct {
        const char *text;
        bool typing;
    } cases[] = {
        { "{'type':99,'cmd':'typing'}", true },
        { "{'cmd': 'typing', 'param': {}, 'type': 99}", true },
        { "{'type':99,'cmd':'typing','param':{'channel_id':'ben','channel_type':1}}", true },
        { "{'type':99,'cmd':'typing','param':{'channel_id':'eve','from_uid':'eve'}}", true },
        { "{'type':99,'cmd':'typing','param':{'from_uid':'anna'}}", false },
        { "{'type':99,'cmd':'typing','param':{'channel_id':'anna'}}", false },
        { "{'type':99,'cmd':'typing','param':{'channel_type':2}}", false },
        { "{'type':99,'cmd':'typing','param':{'from_name':'Support'}}", false },
        { "{'type':99,'cmd':'typing','param':'x'}", false },
        { "{'type':99,'cmd':'typing','channel_id':'anna'}", false },
        { "{'type':99,'cmd':'conversationDelete','cmd':'typing'}", false },
        { "{'type':99,'cmd':'unreadClear'}", false },
        { "{'type':1000,'cmd':'typing'}", false },
        { "", false },
    };
    struct wk_record r = { .channel_type = 1,
                           .channel_id = WK_LIT("ben"),
                           .from_uid = WK_LIT("eve") };
    char payload[256];
    (void)state;

    for (size_t i = 0; i < COUNT(cases); i++) {
        r.payload = payload_of(payload, cases[i].text);
        if (wk_content_is_typing(&r) != cases[i].typing)
            fail_msg("%s", cases[i].text);
    }
}

static void mentions_are_read(void **state)
{
    static const char *const cases[][2] = {
        { "{'mention':{'uids':['b','a','b',7,'',['c'],{'d':'e'}]}}", "a b " },
        { " { 'x' : [ '}' , { } ] , 'mention' : { 'uids' : [ 'a' ] } } ", "a " },
        { "{'mention':{'uids':['\\u5f20\\ud83d\\ude00','a\\/b','\\ud83d','\\q']}}", "a/b 张😀 " },
        { "{'mention':{'all':1}}", "*" },
        { "{'mention':{'all':true},'visibles':[]}", "*" },
        { "{'mention':{'all':0,'uids':'a'}}", "" },
        { "{'mention':{'all':1},'mention':null}", "" },
        { "{'mention':{'all':1},'visibles':['b','a']}", "a b " },
        { "{'visibles':['b','c'],'mention':{'uids':['a','b']}}", "b " },
        { "{'visibles':[7],'mention':{'uids':['a']}}", "" },
        { "{'reply':{'payload':{'mention':{'all':1}}}}", "" },
        { "{'content':'mention','x':{'all':1}}", "" },
        { "['mention',{'all':1}]", "" },
    };
    struct wk_mentions m;
    char text[256];
    (void)state;

    for (size_t i = 0; i < COUNT(cases); i++) {
        const wkim_slice payload = payload_of(text, cases[i][0]);
        struct wk_buf names = WK_BUF_INIT;

        for (size_t n = 0; n < payload.n; n++) {
            assert_int_equal(wk_content_mentions(&m, wk_slice(text, n), true), WKIM_OK);
            wk_mentions_fini(&m);
        }
        assert_int_equal(wk_content_mentions(&m, payload, false), WKIM_OK);
        if (m.all)
            wk_buf_u8(&names, '*');
        for (size_t k = 0; k < m.n; k++)
            wk_buf_printf(&names, "%.*s ", (int)m.uids[k].n, (const char *)m.uids[k].p);
        if (!wk_slice_eq(wk_buf_slice(&names), wk_str(cases[i][1])))
            fail_msg("%s", cases[i][0]);
        wk_buf_fini(&names);
        wk_mentions_fini(&m);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_spelling_of_a_reserved_number_is_found),
        cmocka_unit_test(every_way_to_write_the_key_is_found),
        cmocka_unit_test(wide_encodings_are_found),
        cmocka_unit_test(ordinary_payloads_pass),
        cmocka_unit_test(every_spelling_of_buttons_is_found),
        cmocka_unit_test(typing_has_one_form),
        cmocka_unit_test(mentions_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
