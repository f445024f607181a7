/* Frames of WebSocket clients, however their bytes are cut. */
#include "../../../lib/listen/ws_frame.c"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

struct bytes {
    uint8_t p[200000];
    size_t n;
};

static const uint8_t mask[] = { 0x11, 0x00, 0xfe, 0x7f };

static void put(struct bytes *b, const void *p, size_t n)
{
    assert_true(b->n + n <= sizeof(b->p));
    memcpy(b->p + b->n, p, n);
    b->n += n;
}

/* first: FIN and opcode */
static void put_frame(struct bytes *b, uint8_t first, const void *payload, size_t n)
{
    uint8_t head[WK_WS_HEAD_BYTES_MAX];
    size_t h = wk_ws_head(head, first & 0x0f, n);

    head[0] = first;
    head[1] |= 0x80;
    put(b, head, h);
    put(b, mask, sizeof(mask));
    for (size_t i = 0; i < n; i++) {
        uint8_t c = (uint8_t)(((const uint8_t *)payload)[i] ^ mask[i & 3]);
        put(b, &c, 1);
    }
}

/* Reads a copy in pieces of `step`: data to *data, controls as opcode and payload to *controls.
 * The close code of the error, 0: none. */
static unsigned read_all(const struct bytes *in, size_t step, struct bytes *data,
                         struct bytes *controls)
{
    struct wk_ws_frames f = { 0 };
    uint8_t piece[sizeof(in->p)];

    data->n = controls->n = 0;
    for (size_t i = 0; i < in->n; i += step) {
        size_t n = in->n - i < step ? in->n - i : step, used;
        uint8_t *p = piece;

        memcpy(piece, in->p + i, n);
        for (; n; p += used, n -= used) {
            unsigned code = 0;
            enum wk_ws_got got = wk_ws_read(&f, p, n, &used, &code);

            assert_in_range(used, 1, n);
            if (got == WK_WS_GOT_ERROR)
                return code;
            if (got == WK_WS_GOT_DATA)
                put(data, p, used);
            if (got == WK_WS_GOT_CONTROL) {
                put(controls, &(uint8_t){ (uint8_t)code }, 1);
                put(controls, f.control, f.n_control);
            }
        }
    }
    return 0;
}

static struct bytes in, data, controls;
static const size_t steps[] = { 1, 2, 3, 5, 7, 1000, sizeof(in.p) };
#define EACH_STEP(i) for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++)

static void expect_error(unsigned code)
{
    EACH_STEP(i)
        assert_int_equal(read_all(&in, steps[i], &data, &controls), code);
}

static void messages_of_every_length_arrive(void **state)
{
    static const size_t sizes[] = { 0, 1, 125, 126, 127, 65535, 65536 };
    static uint8_t payload[65536];
    struct bytes *want = calloc(1, sizeof(*want));

    (void)state;
    in.n = 0;
    for (size_t i = 0; i < sizeof(payload); i++)
        payload[i] = (uint8_t)(i * 7);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        put_frame(&in, 0x82, payload, sizes[i]);
        put(want, payload, sizes[i]);
    }
    EACH_STEP(i) {
        assert_int_equal(read_all(&in, steps[i], &data, &controls), 0);
        assert_int_equal(data.n, want->n);
        assert_memory_equal(data.p, want->p, want->n);
    }
    free(want);
}

static void controls_may_come_between_fragments(void **state)
{
    (void)state;
    in.n = 0;
    put_frame(&in, 0x01, "h\xc3", 2);
    put_frame(&in, 0x89, "ping", 4);
    put_frame(&in, 0x00, "", 0);
    put_frame(&in, 0x80, "\xa9!", 2);
    put_frame(&in, 0x88, "\x03\xe8", 2);
    EACH_STEP(i) {
        assert_int_equal(read_all(&in, steps[i], &data, &controls), 0);
        assert_int_equal(data.n, 4);
        assert_memory_equal(data.p, "h\xc3\xa9!", 4);
        assert_int_equal(controls.n, 8);
        assert_memory_equal(controls.p, "\x09ping\x08\x03\xe8", 8);
    }
}

static void what_breaks_the_protocol_is_1002(void **state)
{
    static const struct {
        uint8_t first, second;
    } heads[] = {
        { 0x82, 0x01 }, /* no mask */
        { 0xc2, 0x81 }, /* a reserved bit */
        { 0x83, 0x81 }, /* reserved opcodes */
        { 0x8b, 0x81 },
        { 0x80, 0x81 }, /* goes on, but nothing has begun */
        { 0x09, 0x81 }, /* a ping in pieces */
        { 0x89, 0xfe }, /* a long ping */
    };

    (void)state;
    for (size_t i = 0; i < sizeof(heads) / sizeof(*heads); i++) {
        in.n = 0;
        put_frame(&in, 0x82, "fine", 4);
        put(&in, &heads[i], 2);
        put(&in, "123456789", 9);
        expect_error(1002);
    }
    in.n = 0;
    put_frame(&in, 0x02, "a", 1);
    put_frame(&in, 0x82, "b", 1); /* begins anew within a message */
    expect_error(1002);
}

static void a_message_over_the_limit_is_1009(void **state)
{
    static const uint8_t huge[] = { 0x82, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 1, 1, 2, 3, 4 };
    static const uint8_t rest[] = { 0x80, 0xff, 0, 0, 0, 0, 0, 0x10, 0, 0, 1, 2, 3, 4 };

    (void)state;
    in.n = 0;
    put(&in, huge, sizeof(huge));
    expect_error(1009);
    in.n = 0;
    put_frame(&in, 0x02, "a", 1);
    put(&in, rest, sizeof(rest)); /* 1 MiB more */
    expect_error(1009);
}

static void a_bad_byte_is_found_anywhere_in_ascii(void **state)
{
    uint8_t text[27];

    (void)state;
    for (size_t at = 0; at <= sizeof(text); at++) {
        uint32_t between = 0;

        memset(text, 'a', sizeof(text));
        if (at < sizeof(text))
            text[at] = 0x80;
        assert_int_equal(wk_ws_check_utf8(&between, text, sizeof(text)), at == sizeof(text));
    }
    uint32_t within = 0;
    assert_true(wk_ws_check_utf8(&within, (const uint8_t *)"\xc3", 1));
    assert_false(wk_ws_check_utf8(&within, (const uint8_t *)"12345678\xa9", 9));
}

static void text_is_utf8(void **state)
{
    static const char *const good[] = { "plain", "\xc2\x80", "\xdf\xbf", "\xe0\xa0\x80",
                                        "\xed\x9f\xbf", "\xef\xbf\xbf", "\xf0\x90\x80\x80",
                                        "\xf4\x8f\xbf\xbf", "a\xe4\xbd\xa0\xe5\xa5\xbdz" };
    static const char *const bad[] = { "\x80", "\xc1\xbf", "\xe0\x9f\xbf", "\xed\xa0\x80",
                                       "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xf5\x80\x80\x80",
                                       "\xff", "\xe4\xbd", "\xc3(", "a\xe4\xbd" };

    (void)state;
    for (size_t i = 0; i < sizeof(good) / sizeof(*good); i++) {
        in.n = 0;
        put_frame(&in, 0x81, good[i], strlen(good[i]));
        expect_error(0);
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        in.n = 0;
        put_frame(&in, 0x81, bad[i], strlen(bad[i]));
        expect_error(1007);
        in.n = 0;
        put_frame(&in, 0x82, bad[i], strlen(bad[i]));
        expect_error(0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_of_every_length_arrive),
        cmocka_unit_test(controls_may_come_between_fragments),
        cmocka_unit_test(what_breaks_the_protocol_is_1002),
        cmocka_unit_test(a_message_over_the_limit_is_1009),
        cmocka_unit_test(text_is_utf8),
        cmocka_unit_test(a_bad_byte_is_found_anywhere_in_ascii),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
