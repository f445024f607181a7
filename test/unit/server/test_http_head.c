/* Heads of HTTP requests and chunked bodies: what is taken, and that nothing can be read twice. */
#include "../../../lib/http/head.c"
#include "../../../lib/http/text.c"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int parse(struct wk_head *h, const char *text)
{
    return wk_head_parse(h, wk_text_slice(text));
}

#define IS(slice, text) assert_true(wk_text_equal(slice, text))

static void a_head_ends_with_an_empty_line_however_it_comes(void **state)
{
    static const char *const texts[] = {"GET / HTTP/1.1\r\nHost: x\r\n\r\nrest",
                                        "GET / HTTP/1.1\n\nrest"};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        const uint8_t *p = (const uint8_t *)texts[i];
        size_t whole = strlen(texts[i]) - 4;

        for (size_t step = 1; step < 9; step++) {
            size_t seen = 0, found = 0;

            for (size_t n = step; !found && n <= whole + step; n += step)
                found = wk_head_end(p, n < whole ? n : whole, &seen);
            assert_int_equal(found, whole);
        }
    }
}

static void the_parts_of_a_request_are_found(void **state)
{
    struct wk_head h;

    (void)state;
    assert_int_equal(parse(&h, "POST /a/b?c=d#e HTTP/1.1\r\nhost: x:1\r\nContent-LENGTH:  12 \r\n"
                               "Expect: 100-Continue\r\ntoken:\r\n\r\n"),
                     0);
    IS(h.method, "POST");
    IS(h.path, "/a/b");
    IS(h.query, "c=d");
    IS(wk_head_field(&h, "Host"), "x:1");
    assert_non_null(wk_head_field(&h, "Token").p);
    assert_null(wk_head_field(&h, "Hos").p);
    assert_int_equal(h.length, 12);
    assert_true(h.wants_continue && h.keep_alive && !h.chunked);
    assert_int_equal(parse(&h, "GET http://host/p?q HTTP/1.0\r\n\r\n"), 0);
    IS(h.path, "/p");
    assert_false(h.keep_alive);
    assert_int_equal(parse(&h, "GET http://host HTTP/1.0\r\nConnection: x, Keep-Alive\r\n\r\n"), 0);
    IS(h.path, "/");
    assert_true(h.keep_alive);
    assert_int_equal(parse(&h, "OPTIONS * HTTP/1.1\r\nConnection: close\r\n\r\n"), 0);
    assert_false(h.keep_alive);
}

static void what_two_readers_could_read_differently_is_refused(void **state)
{
    static const struct {
        int status;
        const char *text;
    } rows[] = {
        {400, "GET\r\n\r\n"},
        {400, "GET  / HTTP/1.1\r\n\r\n"},
        {400, "GET / x HTTP/1.1\r\n\r\n"},
        {400, "G\1T / HTTP/1.1\r\n\r\n"},
        {400, "GET x HTTP/1.1\r\n\r\n"},
        {400, "GET / FTTP/1.1\r\n\r\n"},
        {505, "GET / HTTP/2.0\r\n\r\n"},
        {400, "GET / HTTP/1.1\r\nContent-Length : 5\r\n\r\n"},
        {400, "GET / HTTP/1.1\r\nA: b\r\n Content-Length: 5\r\n\r\n"},
        {400, "GET / HTTP/1.1\r\nno colon\r\n\r\n"},
        {400, "GET / HTTP/1.1\r\nA: b\rContent-Length: 5\r\n\r\n"},
        {400, "POST / HTTP/1.1\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\n"},
        {400, "POST / HTTP/1.1\r\nContent-Length: 5, 5\r\n\r\n"},
        {400, "POST / HTTP/1.1\r\nContent-Length: +5\r\n\r\n"},
        {400, "POST / HTTP/1.1\r\nContent-Length:\r\n\r\n"},
        {400, "POST / HTTP/1.1\r\nContent-Length: 9999999999999999999\r\n\r\n"},
        {400, "GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n"},
        {400, "GET / HTTP/1.1\r\nA: b\nContent-Length: 5\r\n\r\n"},
        {400, "GET / HTTP/1.1\r\nA: b\n\n"},
        {0, "GET / HTTP/1.1\nA: b\nHost: a\n\n"},
        {400, "POST / HTTP/1.1\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n"},
        {400, "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n"
              "\r\n"},
        {400, "POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n"},
        {501, "POST / HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n"},
        {417, "POST / HTTP/1.1\r\nExpect: miracles\r\n\r\n"},
        {0, "POST / HTTP/1.1\r\nContent-Length: 5\r\ncontent-length: 5\r\n\r\n"},
    };
    struct wk_head h;

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (parse(&h, rows[i].text) != rows[i].status)
            fail_msg("%s", rows[i].text);
    }
}

/* Data of a chunked body that comes in pieces of `step` bytes; -1: it is refused. */
static int decode(const char *text, size_t step, char *out, size_t *left)
{
    size_t n = strlen(text), used = 0;
    struct wk_chunked c = {0};

    for (size_t at = 0; at < n; at += step) {
        wkim_slice in = {(const uint8_t *)text + at, n - at < step ? n - at : step}, data;
        enum wk_chunked_step s;

        while ((s = wk_chunked_next(&c, &in, &data)) == WK_CHUNKED_DATA) {
            memcpy(out + used, data.p, data.n);
            used += data.n;
        }
        out[used] = 0;
        *left = in.n + (n - at > step ? n - at - step : 0);
        if (s != WK_CHUNKED_MORE)
            return s == WK_CHUNKED_END ? 1 : -1;
    }
    return 0;
}

static void chunks_are_joined_however_they_come(void **state)
{
    static const char text[] = "3;x=y\r\nabc\r\n0A\r\n0123456789\r\n0\r\nTrailer: x\r\n\r\nnext";
    char out[64];
    size_t left;

    (void)state;
    for (size_t step = 1; step < sizeof(text); step++) {
        assert_int_equal(decode(text, step, out, &left), 1);
        assert_string_equal(out, "abc0123456789");
        assert_int_equal(left, 4);
    }
    assert_int_equal(decode("0\r\n\r\n", 9, out, &left), 1);
}

static void bad_chunks_are_refused(void **state)
{
    static const char *const bad[] = {
        "\r\n",        "x\r\n",       "3\nabc",    "3\r\nabcd\r\n",          "-1\r\n",
        "3\r\nabc\n",  "0x3\r\nabc",  " 3\r\nabc", "0\r\n\rX: y\r\n\r\n", "3\r\rabc",
        "fffffffffffffffff\r\n", "0\r\n\n", "0\r\nA: b\n\r\n", "0\r\nA: b\rc\r\n\r\n"};
    char out[64], line[5000];
    size_t left;

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        if (decode(bad[i], 1, out, &left) != -1)
            fail_msg("%s", bad[i]);
    }
    memset(line, 'x', sizeof(line));
    memcpy(line, "0\r\n", 3);
    line[sizeof(line) - 1] = 0;
    assert_int_equal(decode(line, 100, out, &left), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_head_ends_with_an_empty_line_however_it_comes),
        cmocka_unit_test(the_parts_of_a_request_are_found),
        cmocka_unit_test(what_two_readers_could_read_differently_is_refused),
        cmocka_unit_test(chunks_are_joined_however_they_come),
        cmocka_unit_test(bad_chunks_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
