/* The ids of thread channels: their one spelling, their slot, and their name in a direct chat. */
#include "proto/thread_id.h"
#include "proto/id.h"
#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define THREAD WKIM_CHANNEL_THREAD

static void an_id_names_its_parent_and_its_root(void **state)
{
    (void)state;
    const wkim_slice id = WK_LIT("t1/2/2133613196861000000/Pz8_Pw");
    struct wk_thread_name name;
    struct wk_thread_id thread;

    assert_true(wk_thread_id_read(&thread, THREAD, id));
    assert_int_equal(thread.parent_type, WKIM_CHANNEL_GROUP);
    assert_true(thread.root_id == 2133613196861000000);
    assert_true(wk_slice_eq(wk_thread_parent_id(&thread), WK_LIT("????")));
    assert_true(wk_slice_eq(wk_thread_id_write(&name, 2, WK_LIT("????"), thread.root_id), id));
    assert_true(wk_slice_eq(wk_channel_place(&thread, THREAD, id), WK_LIT("????")));
    assert_true(wk_slice_eq(wk_channel_place(&thread, WKIM_CHANNEL_AGENT_GROUP, id), id));
}

static void any_other_spelling_is_an_ordinary_channel(void **state)
{
    (void)state;
    static const char *const ids[] = {
        "",
        "team",
        "t1/2/7",
        "t1/2/7/",
        "t2/2/7/Zw",
        "t1/02/7/Zw",
        "t1/3/7/Zw",
        "t1/13/7/Zw",
        "t1/258/7/Zw",
        "t1/2/0/Zw",
        "t1/2/07/Zw",
        "t1/2/+7/Zw",
        "t1/2/18446744073709551616/Zw",
        "t1/2/7/Zw==",
        "t1/2/7/Zx",
        "t1/2/7/Pz8/Pw",
        "t1/2/7/Z w",
        "t1/2/7/Z",
    };
    struct wk_thread_id room;

    assert_true(wk_is_thread(THREAD, WK_LIT("t1/2/7/Zw")));
    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        const wkim_slice id = wk_str(ids[i]);

        if (wk_is_thread(THREAD, id))
            fail_msg("%s counts as a thread", ids[i]);
        assert_true(wk_slice_eq(wk_channel_place(&room, THREAD, id), id));
    }
}

static void an_id_has_a_limit(void **state)
{
    (void)state;
    static uint8_t parent[WK_THREAD_ID_BYTES_MAX];
    struct wk_thread_name name;

    memset(parent, 'x', sizeof(parent));
    for (size_t n = 1; n <= sizeof(parent); n++) {
        const wkim_slice id = wk_thread_id_write(&name, 2, wk_slice(parent, n), INT64_MAX);

        assert_true(id.n <= WK_THREAD_ID_BYTES_MAX);
        assert_true(id.n ? wk_is_thread(THREAD, id) : n > 700);
    }
}

static void both_users_of_a_direct_chat_name_one_thread(void **state)
{
    (void)state;
    const wkim_slice ann = WK_LIT("ann"), bob = WK_LIT("bob");
    const wkim_slice of_ann = WK_LIT("t1/1/7/Ym9i"), of_bob = WK_LIT("t1/1/7/YW5u");
    struct wk_buf one = WK_BUF_INIT, two = WK_BUF_INIT;
    struct wk_thread_name name;
    struct wk_thread_id thread;

    wk_channel_id_put(&one, THREAD, of_ann, ann, false);
    wk_channel_id_put(&two, THREAD, of_bob, bob, false);
    const wkim_slice stored = wk_buf_slice(&one);

    assert_true(wk_slice_eq(stored, wk_buf_slice(&two)));
    assert_true(wk_slice_eq(wk_thread_name_for(&name, THREAD, stored, ann), of_ann));
    assert_true(wk_slice_eq(wk_thread_name_for(&name, THREAD, stored, bob), of_bob));
    assert_true(wk_thread_id_read(&thread, THREAD, stored));
    assert_false(wk_thread_is_of_others(&thread, bob));
    assert_true(wk_thread_is_of_others(&thread, WK_LIT("eve")));
    wk_buf_fini(&one);
    wk_buf_fini(&two);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_id_names_its_parent_and_its_root),
        cmocka_unit_test(any_other_spelling_is_an_ordinary_channel),
        cmocka_unit_test(an_id_has_a_limit),
        cmocka_unit_test(both_users_of_a_direct_chat_name_one_thread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
