/* Generated codecs against the requests that a server of release 0.2.0 sent to its slots. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "im/history_requests.h"
#include "im/update/update.h"

#define GROUP .key = { WKIM_CHANNEL_GROUP, WK_LIT("g") }

static wkim_slice unhex(const char *hex)
{
    static uint8_t bytes[128];
    size_t n = 0;

    for (; *hex; hex += 2)
        bytes[n++] = (uint8_t)strtoul((char[]){ hex[0], hex[1], 0 }, NULL, 16);
    return wk_slice(bytes, n);
}

static void assert_bytes(struct wk_buf *made, const char *hex)
{
    assert_int_equal(made->n, unhex(hex).n);
    assert_memory_equal(made->p, unhex(hex).p, made->n);
    wk_buf_fini(made);
}

/* The fields encode to `hex`, which decodes without loss, but not from under `shortest` bytes. */
#define VECTOR(name, shortest, hex, ...)                                                           \
    do {                                                                                           \
        struct name r = { __VA_ARGS__ }, decoded;                                                  \
        struct wk_buf b = WK_BUF_INIT;                                                             \
        name##_encode(&b, &r);                                                                     \
        assert_bytes(&b, hex);                                                                     \
        assert_int_equal(name##_decode(&decoded, unhex(hex)), WKIM_OK);                            \
        name##_encode(&b, &decoded);                                                               \
        assert_bytes(&b, hex);                                                                     \
        for (size_t n = 0; n <= (shortest); n++)                                                   \
            assert_int_equal(name##_decode(&r, wk_slice(unhex(hex).p, n)) != 0, n < (shortest));   \
    } while (0)

static void history_reads_keep_their_bytes(void **state)
{
    const uint64_t seqs[] = { 1, 2 }, id = 3;
    const wkim_slice numbers[] = { WK_LIT("a"), WK_LIT("bc") };
    (void)state;

    VECTOR(im_range, 24, "020167000000000000000100000000000000020000000301000000000000000000",
           GROUP, .start = 1, .end = 2, .limit = 3, .pull_up = true);
    VECTOR(im_lookup, 36,
           "020167000200000000000000010000000000000002010000000000000003020161026263", GROUP,
           .seqs = { .n = 2, .array = seqs }, .ids = { .n = 1, .array = &id },
           .client_msg_nos = { .n = 2, .array = numbers });
    VECTOR(im_last, 4, "020167000000000000000003", GROUP, .count = 3);
}

static void conversation_reads_keep_their_bytes(void **state)
{
    (void)state;
    VECTOR(im_newest_item, 5, "0201670100", GROUP, .from = 1);
    VECTOR(im_heads, 6, "017501000000", .uid = WK_LIT("u"), .spare = 1 << 24);
    VECTOR(im_heads_item, 45,
           "0103754063000000000000000100000005000000000000000000000000000000000000000000000000"
           "01000000",
           .key = { WKIM_CHANNEL_PERSON, WK_LIT("u@c") }, .from = 1, .count = 5, .share = 1 << 24);
}

static void retention_keeps_its_bytes(void **state)
{
    (void)state;
    VECTOR(im_trim, 35, "0201670000000000000004000000000000000000000000000000000000000000000000",
           GROUP, .through = 4);
    VECTOR(im_limits, 28, "02016707000000000000000500000000000000060000000000000007", GROUP,
           .set = 7, .age_s = 5, .messages = 6, .bytes = 7);
}

static void updates_keep_their_bytes(void **state)
{
    (void)state;
    VECTOR(im_update, 56,
           "020167017500000000000000070000000000000000000001a2c2d110d6"
           "000000000000000200000000000000030000000005265c0006017278",
           GROUP, .uid = WK_LIT("u"), .message_id = 7, .now_ms = 0x1a2c2d110d6, .version = 2,
           .epoch = 3, .window_ms = 86400000, .flags = IM_UPDATE_ENFORCE | IM_UPDATE_CHECK_EPOCH,
           .request_id = WK_LIT("r"), .payload = WK_LIT("x"));
    VECTOR(im_update, 55,
           "020167017500000000000000000000000000000000000001a2c2d1113a"
           "000000000000000000000000000000000000000000000009000063",
           GROUP, .uid = WK_LIT("u"), .now_ms = 0x1a2c2d1113a, .page_size = 9,
           .cursor = WK_LIT("c"));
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
        cmocka_unit_test(history_reads_keep_their_bytes),
        cmocka_unit_test(conversation_reads_keep_their_bytes),
        cmocka_unit_test(retention_keeps_its_bytes),
        cmocka_unit_test(updates_keep_their_bytes),
        cmocka_unit_test(a_count_without_its_items_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
