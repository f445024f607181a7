/* The request that opens a WebSocket, and what an accept filter waits for. */
#include "../../../lib/listen/accept_filter.c"
#include "../../../lib/listen/ws_request.c"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define HEAD "GET /chat?a=b HTTP/1.1\r\nHost: h\r\n"
#define KEY "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
#define REST "Sec-WebSocket-Version: 13\r\n\r\n"
#define UPGRADE "Upgrade: websocket\r\nConnection: keep-alive, Upgrade\r\n"

/* The verdict when the text comes in pieces; *end: bytes of the request. */
static enum wk_ws_verdict look(const char *text, size_t n, size_t step, size_t *end)
{
    struct wk_ws_look l = { 0 };
    enum wk_ws_verdict v = WK_WS_PART;

    for (size_t i = 0; i < n && v == WK_WS_PART; i += step)
        v = wk_ws_look(&l, (const uint8_t *)text + i, n - i < step ? n - i : step);
    *end = l.bytes;
    return v;
}

static void a_request_ends_with_its_empty_line(void **state)
{
    static const char *const texts[] = { HEAD UPGRADE KEY REST, "GET / HTTP/1.1\nHost: h\n\n",
                                         "OPTIONS / HTTP/1.1\r\n\r\n" };
    char text[1000];
    size_t end;

    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        size_t n = strlen(texts[i]);

        (void)snprintf(text, sizeof(text), "%s\x82\x85more\r\n\r\n", texts[i]);
        for (size_t step = 1; step < sizeof(text); step += 13) {
            assert_int_equal(look(text, strlen(text), step, &end), WK_WS_WHOLE);
            assert_int_equal(end, n);
            assert_int_equal(look(text, n - 1, step, &end), WK_WS_PART);
        }
    }
}

static void other_protocols_and_endless_requests_are_told(void **state)
{
    static const char *const others[] = { "\x10\x4b\x04", "{\"jsonrpc\"", "PRI * HTTP/2.0\r\n",
                                          "BREW / HTTP/1.1", "GETT ", "get / ", " " };
    char *endless = malloc(WK_WS_REQUEST_BYTES_MAX + 1);
    size_t end;

    (void)state;
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
        for (size_t step = 1; step < 20; step += 6)
            assert_int_equal(look(others[i], strlen(others[i]), step, &end), WK_WS_NOT_HTTP);
    memset(endless, 'a', WK_WS_REQUEST_BYTES_MAX + 1);
    memcpy(endless, "GET /", 5);
    assert_int_equal(look(endless, WK_WS_REQUEST_BYTES_MAX, 1000, &end), WK_WS_PART);
    assert_int_equal(look(endless, WK_WS_REQUEST_BYTES_MAX + 1, 1000, &end), WK_WS_TOO_LONG);
    free(endless);
}

static const char *ask(const char *text, struct wk_ws_request *r)
{
    static char answer[WK_WS_ANSWER_BYTES_MAX];
    int upgraded = wk_ws_upgrade(r, text, strlen(text), 0, answer);

    assert_int_equal(upgraded, strncmp(answer, "HTTP/1.1 101 ", 13) == 0);
    return answer;
}

/* The key and its answer are those of RFC 6455 1.3. */
static void an_upgrade_is_answered_with_the_digest_of_its_key(void **state)
{
    struct wk_ws_request r;
    const char *answer = ask(HEAD UPGRADE KEY "x-real-port:\t77 \r\n"
                                              "X-Forwarded-For: 1.2.3.4, ::1\r\n"
                                              "SEC-WEBSOCKET-PROTOCOL: wk.v1+json , b\r\n" REST,
                             &r);

    (void)state;
    assert_non_null(strstr(answer, "\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"));
    assert_non_null(strstr(answer, "\r\nSec-WebSocket-Protocol: wk.v1+json\r\n\r\n"));
    assert_string_equal(r.real_port, "77");
    assert_null(strstr(ask(HEAD UPGRADE KEY REST, &r), "Protocol:"));
}

static void what_is_no_upgrade_is_refused(void **state)
{
    static const struct {
        const char *text, *status;
    } cases[] = {
        { HEAD REST, "426" },
        { HEAD "Upgrade: h2c\r\nConnection: Upgrade\r\n" KEY REST, "426" },
        { HEAD UPGRADE KEY "Sec-WebSocket-Version: 8\r\n\r\n", "426" },
        { HEAD UPGRADE KEY "\r\n", "426" },
        { HEAD "Upgrade: websocket\r\nConnection: close\r\n" KEY REST, "400" },
        { "GET / HTTP/1.1\r\n" UPGRADE KEY REST, "400" },
        { HEAD UPGRADE REST, "400" },
        { HEAD UPGRADE "Sec-WebSocket-Key: short==\r\n" REST, "400" },
        { "POST / HTTP/1.1\r\nHost: h\r\n" UPGRADE KEY REST, "426" },
        { HEAD UPGRADE KEY "Sec-WebSocket-Protocol: a\rSet-Cookie: b\r\n" REST, "400" },
    };
    struct wk_ws_request r;

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        assert_memory_equal(ask(cases[i].text, &r) + 9, cases[i].status, 3);
}

static void a_filter_waits_for_the_whole_hello(void **state)
{
    static const uint8_t hello[] = { 0x16, 3, 1, 0, 4, 1, 2, 3, 4, 9 };
    struct wk_ws_look l = { 0 };

    (void)state;
    for (size_t n = 1; n < 9; n++)
        assert_false(wk_filter_whole(WK_FILTER_TLS, &l, hello, n));
    assert_true(wk_filter_whole(WK_FILTER_TLS, &l, hello, 9));
    assert_true(wk_filter_whole(WK_FILTER_TLS, &l, (const uint8_t *)"GET /", 3));
}

/* Parts that are held, and the byte with which each is whole. */
static void a_filter_waits_for_the_whole_connect(void **state)
{
#define CONNECT "\x10\x14\x05\x00\x00\x01" "d\x00\x01" "u\x00\x00" "12345678\x00\x00"
#define PROXY2 "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c" "aaaabbbbccdd"
#define TEXT(s) (const uint8_t *)(s), sizeof(s) - 1
    static const struct {
        const uint8_t *p;
        size_t n;
    } whole[] = {
        { TEXT(CONNECT) },
        { TEXT("PROXY TCP4 1.2.3.4 5.6.7.8 9 10\r\n" CONNECT) },
        { TEXT(PROXY2 CONNECT) },
        { TEXT(" \n{\"method\":\"connect\"}") },
        { TEXT("PROXY UNKNOWN\r\n{}") },
        { TEXT("\x70") }, /* a PING: to be refused */
        { TEXT("\xf0") }, /* no packet at all */
    };
    struct wk_ws_look l = { 0 };
    uint8_t endless[PEEK_BYTES] = "\x10\xe0\xd4\x03";

    (void)state;
    for (size_t i = 0; i < sizeof(whole) / sizeof(*whole); i++) {
        for (size_t n = 1; n < whole[i].n; n++)
            assert_false(wk_filter_whole(WK_FILTER_CONNECT, &l, whole[i].p, n));
        assert_true(wk_filter_whole(WK_FILTER_CONNECT, &l, whole[i].p, whole[i].n));
    }
    assert_false(wk_filter_whole(WK_FILTER_CONNECT, &l, endless, PEEK_BYTES - 1));
    assert_true(wk_filter_whole(WK_FILTER_CONNECT, &l, endless, PEEK_BYTES));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_ends_with_its_empty_line),
        cmocka_unit_test(other_protocols_and_endless_requests_are_told),
        cmocka_unit_test(an_upgrade_is_answered_with_the_digest_of_its_key),
        cmocka_unit_test(what_is_no_upgrade_is_refused),
        cmocka_unit_test(a_filter_waits_for_the_whole_hello),
        cmocka_unit_test(a_filter_waits_for_the_whole_connect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
