/* A repeated client_msg_no is found by what the log says, not by what happens to be in memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>
#include <wkim/channel.h>
#include "base/hash.h"
#include "im/channel/channel.h"
#include "im/channel/msgno.h"
#include "replica.h"

#define WINDOW 10240

static struct replica r;

static int fresh(void **state)
{
    (void)state;
    rp_new(&r, NULL);
    return 0;
}

static int gone(void **state)
{
    (void)state;
    rp_free(&r);
    return 0;
}

/* Returns the number of the message; the round goes on. */
static uint64_t send(const char *no, wkim_slice payload)
{
    struct wk_buf b = WK_BUF_INIT;
    struct rp_answer a;

    im_send_encode(&b, &(struct im_send_head){ .bits = IM_SEND_ONCE | IM_SEND_QUIET },
                   &(struct wk_record){ .channel_type = WKIM_CHANNEL_GROUP,
                                        .channel_id = WK_LIT("g"),
                                        .from_uid = WK_LIT("a"),
                                        .client_msg_no = wk_str(no),
                                        .payload = payload });
    assert_int_equal(rp_apply(&r, IM_SEND, wk_buf_slice(&b), &a), WKIM_OK);
    assert_int_equal(a.code, WKIM_OK);
    wk_buf_fini(&b);
    return a.number[1];
}

static uint64_t send_number(uint64_t n)
{
    char no[24];

    snprintf(no, sizeof(no), "m%llu", (unsigned long long)n);
    const uint64_t seq = send(no, WK_LIT("x"));
    assert_int_equal(rp_commit(&r), WKIM_OK);
    return seq;
}

static void a_repeat_is_known_within_the_window_and_not_beyond_it(void **state)
{
    uint64_t last = WINDOW + 700; /* memory still holds all of them */
    (void)state;

    for (uint64_t i = 1; i <= last; i++)
        assert_int_equal(send_number(i), i);
    assert_int_equal(send_number(last - WINDOW + 1), last - WINDOW + 1);
    assert_int_equal(send_number(last - WINDOW), last + 1);
}

static void the_window_is_the_same_after_a_restart(void **state)
{
    const uint64_t last = WINDOW + 700;
    (void)state;

    for (uint64_t i = 1; i <= last; i++)
        assert_int_equal(send_number(i), i);
    rp_restart(&r);
    assert_int_equal(send_number(last - WINDOW + 1), last - WINDOW + 1);
    assert_int_equal(send_number(last - WINDOW), last + 1);
}

static void trim_all(void)
{
    struct wk_buf b = WK_BUF_INIT;
    struct rp_answer a;

    im_trim_encode(&b, &(struct im_trim){ .key = { WKIM_CHANNEL_GROUP, WK_LIT("g") },
                                          .through = UINT64_MAX });
    assert_int_equal(rp_apply(&r, IM_TRIM, wk_buf_slice(&b), &a), WKIM_OK);
    wk_buf_fini(&b);
}

static void a_repeat_right_behind_a_trim_is_known_from_level_3_on(void **state)
{
    const uint64_t now_ms = htobe64(1);
    struct rp_answer a;
    (void)state;

    assert_int_equal(send("n", WK_LIT("x")), 1);
    trim_all();
    assert_int_equal(send("n", WK_LIT("x")), 2); /* as older releases apply it */
    assert_int_equal(rp_apply(&r, IM_LOG_TIME, wk_slice(&now_ms, sizeof(now_ms)), &a), WKIM_OK);
    trim_all();
    assert_int_equal(send("n", WK_LIT("x")), 2);
    for (uint64_t i = 3; i < 200; i++) /* the row of its block is written */
        assert_int_equal(send_number(i), i);
    rp_restart(&r);
    trim_all();
    assert_int_equal(send("n", WK_LIT("x")), 2);
    assert_int_equal(send("n", WK_LIT("other")), 200);
}

/* The inside of wk_hash64 when its seed is known: behind this number the next eight bytes of a text
 * are free, the hash stays. */
static void begin_blind(uint8_t text[24], uint64_t seed)
{
    const unsigned __int128 p =
        (unsigned __int128)(seed ^ 0x3c6ef372fe94f82bULL) * 0xa54ff53a5f1d36f1ULL;
    const uint64_t m = (uint64_t)p ^ (uint64_t)(p >> 64);

    for (int i = 0; i < 8; i++)
        text[i] = (uint8_t)(m >> 8 * i);
}

static void two_texts_of_one_hash_are_two_messages_also_within_a_round(void **state)
{
    uint8_t one[] = "12345678one.....12345678", two[] = "12345678two.....12345678";
    (void)state;

    begin_blind(one, wk_hash64("a", 1, 1));
    begin_blind(two, wk_hash64("a", 1, 1));
    assert_int_equal(send("n", wk_slice(one, sizeof(one) - 1)), 1);
    assert_int_equal(send("n", wk_slice(two, sizeof(two) - 1)), 2);
    assert_int_equal(send("n", wk_slice(one, sizeof(one) - 1)), 1);
    assert_int_equal(rp_commit(&r), WKIM_OK);
    assert_int_equal(send("n", wk_slice(two, sizeof(two) - 1)), 2);
}

/* Or 21 bytes, sent again and again, make every replica read megabytes each time. */
static void a_short_repeat_is_not_looked_for_behind_long_messages(void **state)
{
    static uint8_t heavy[200000];
    (void)state;

    assert_int_equal(send("n", WK_LIT("short")), 1);
    for (uint8_t i = 0; i < 3; i++) {
        heavy[0] = i;
        assert_int_equal(send("n", wk_slice(heavy, sizeof(heavy))), i + 2);
    }
    assert_int_equal(send("n", WK_LIT("short")), 5);
    assert_int_equal(rp_commit(&r), WKIM_OK);
    assert_int_equal(send("n", WK_LIT("short")), 5);
    heavy[0] = 0;
    assert_int_equal(send("n", wk_slice(heavy, sizeof(heavy))), 2);
}

static void a_cold_channel_is_loaded_without_its_long_messages(void **state)
{
    static const uint8_t heavy[60000];
    char no[8];
    (void)state;

    for (uint64_t i = 1; i < 128; i++) {
        snprintf(no, sizeof(no), "n%d", (int)i);
        assert_int_equal(send(no, wk_slice(heavy, i < 120 ? sizeof(heavy) : 1)), i);
    }
    assert_int_equal(rp_commit(&r), WKIM_OK);
    rp_restart(&r);
    assert_int_equal(send("n7", wk_slice(heavy, sizeof(heavy))), 7);
    assert_int_equal(send("n125", wk_slice(heavy, 1)), 125);
    assert_in_range(im_slot_of(&r.slot)->read_bytes, 1, sizeof(heavy));
}

static void long_histories_do_not_all_stay_in_memory(void **state)
{
    struct im_slot *is = im_slot_of(&r.slot);
    struct im_channel *ch;
    (void)state;

    is->im->opt.idle_channels_max = 4096;
    for (uint32_t i = 0; i < 400; i++) {
        assert_int_equal(im_channel_get(is, WKIM_CHANNEL_INFO, wk_slice(&i, sizeof(i)), &ch), 0);
        ch->last_seq = WINDOW;
        assert_int_equal(im_msgno_forget(is, r.txn, ch, 1), WKIM_OK);
        assert_true(im_msgnos_bytes(&ch->msgnos) > 4 * WINDOW);
        im_channel_trim(is);
    }
    assert_in_range(is->channels.count, 100, 200);
    assert_int_equal(is->msgno_bytes, is->channels.count * im_msgnos_bytes(&ch->msgnos));
}

int main(void)
{
    const struct CMUnitTest all[] = {
        cmocka_unit_test_setup_teardown(a_repeat_is_known_within_the_window_and_not_beyond_it,
                                        fresh, gone),
        cmocka_unit_test_setup_teardown(the_window_is_the_same_after_a_restart, fresh, gone),
        cmocka_unit_test_setup_teardown(a_repeat_right_behind_a_trim_is_known_from_level_3_on,
                                        fresh, gone),
        cmocka_unit_test_setup_teardown(two_texts_of_one_hash_are_two_messages_also_within_a_round,
                                        fresh, gone),
        cmocka_unit_test_setup_teardown(a_short_repeat_is_not_looked_for_behind_long_messages,
                                        fresh, gone),
        cmocka_unit_test_setup_teardown(a_cold_channel_is_loaded_without_its_long_messages, fresh,
                                        gone),
        cmocka_unit_test_setup_teardown(long_histories_do_not_all_stay_in_memory, fresh, gone),
    };
    return cmocka_run_group_tests(all, NULL, NULL);
}
