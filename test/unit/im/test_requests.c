/* Generated codecs refuse bad input, and can gain tags.  test/layouts records their bytes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "im/history_requests.h"

/* A layout, and the same one after it has gained tags in front of each kind that allows it. */
/* clang-format off */
#define RELEASED_FIELDS(X) \
    X(u64, until) X(flag, ban) X(varint, count) X(key, key) X(str, text) X(u64s, seqs)
IM_REQUEST(released, RELEASED_FIELDS)
#define GROWN_FIELDS(X) \
    X(u64, until) X(tag2, a) X(tag1, b) X(tag3_str, name) X(flag, ban) X(tag4, c) X(varint, count) \
    X(tag5, d) X(key, key) X(tag6, e) X(str, text) X(tag7, f) X(u64s, seqs)
IM_REQUEST(grown, GROWN_FIELDS)
/* clang-format on */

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

static void assert_grown_reads(const struct released *old)
{
    struct wk_buf bytes = WK_BUF_INIT, again = WK_BUF_INIT;
    struct grown now;

    released_encode(&bytes, old);
    assert_int_equal(grown_decode(&now, wk_buf_slice(&bytes)), WKIM_OK);
    assert_false(now.a || now.b || now.name.n || now.c || now.d || now.e || now.f);
    assert_true(now.until == old->until && now.ban == old->ban && now.count == old->count);
    assert_true(now.key.type == old->key.type && wk_slice_eq(now.key.id, old->key.id));
    assert_true(wk_slice_eq(now.text, old->text));
    grown_encode(&again, &now);
    assert_true(wk_slice_eq(wk_buf_slice(&again), wk_buf_slice(&bytes)));
    wk_buf_fini(&again);
    wk_buf_fini(&bytes);
}

/* Multiples of 128 begin with the first bytes of a tag's mark, and so does a key of type 128. */
static void released_bytes_never_look_like_a_tag(void **state)
{
    static const uint8_t text[1 << 14] = { 6 };
    static const size_t lengths[] = { 0, 1, 128, sizeof(text) };
    (void)state;

    for (unsigned shift = 0; shift < 64; shift++) {
        for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++)
            assert_grown_reads(
                &(struct released){ .until = UINT64_MAX << shift,
                                    .ban = shift % 2,
                                    .count = (uint64_t)1 << shift,
                                    .key = { 0x80, wk_slice(text, lengths[i] % sizeof(text)) },
                                    .text = wk_slice(text, lengths[i]) });
    }
}

static void any_tag_can_be_set_without_the_others(void **state)
{
    (void)state;

    for (unsigned set = 0; set < 128; set++) {
        const struct grown in = { .until = UINT64_MAX,
                                  .a = set & 1 ? UINT64_MAX : 0,
                                  .b = set & 2,
                                  .name = set & 4 ? WK_LIT("name") : WK_LIT(""),
                                  .ban = true,
                                  .c = set & 8,
                                  .count = 128,
                                  .d = set & 16,
                                  .key = { 2, WK_LIT("team") },
                                  .e = set & 32,
                                  .text = WK_LIT("text"),
                                  .f = set & 64 };
        struct wk_buf bytes = WK_BUF_INIT;
        struct grown out;

        grown_encode(&bytes, &in);
        for (size_t n = 0; n < bytes.n; n++)
            assert_int_equal(grown_decode(&out, wk_slice(bytes.p, n)), WKIM_EPROTO);
        assert_int_equal(grown_decode(&out, wk_buf_slice(&bytes)), WKIM_OK);
        assert_true(out.a == in.a && out.b == in.b && wk_slice_eq(out.name, in.name));
        assert_true(out.c == in.c && out.d == in.d && out.e == in.e && out.f == in.f);
        assert_true(out.until == in.until && out.ban && out.count == in.count);
        assert_true(wk_slice_eq(out.key.id, in.key.id) && wk_slice_eq(out.text, in.text));
        wk_buf_fini(&bytes);
    }
}

/* Rows will have these bytes, so they must never change. */
static void a_tag_is_its_mark_its_number_and_its_value(void **state)
{
    struct wk_buf bytes = WK_BUF_INIT;
    (void)state;

    im_field_put_tag1(&bytes, 300);
    im_field_put_tag2_str(&bytes, WK_LIT("g"));
    assert_true(wk_slice_eq(wk_buf_slice(&bytes), unhex("80800001ac02808000020167")));
    wk_buf_fini(&bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_count_without_its_items_is_refused),
        cmocka_unit_test(released_bytes_never_look_like_a_tag),
        cmocka_unit_test(any_tag_can_be_set_without_the_others),
        cmocka_unit_test(a_tag_is_its_mark_its_number_and_its_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
