/* What the log may hold although no handler lets it pass changes nothing, and who waits is told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>
#include <wkim/channel.h>
#include "base/limits.h"
#include "im/internal.h"
#include "replica.h"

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

static int answer(uint16_t op, const struct wk_buf *b)
{
    struct rp_answer a;

    assert_int_equal(rp_apply(&r, op, wk_buf_slice(b), &a), WKIM_OK);
    assert_int_equal(rp_commit(&r), WKIM_OK);
    return a.code;
}

static void bytes_without_a_meaning_leave_no_row(void **state)
{
    static const uint16_t ops[] = {
#define IM_CALL(...)
#define IM_NODE_CALL(...)
#define IM_COMMAND(name, ...) IM_##name,
#include "im/ops.def"
#undef IM_CALL
#undef IM_NODE_CALL
#undef IM_COMMAND
    };
    const uint64_t nothing = rp_hash(&r);
    struct wk_buf b = WK_BUF_INIT;
    (void)state;

    wk_buf_u8(&b, 200); /* a type, or a length that is not there */
    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++) {
        (void)answer(ops[i], &b);
        if (rp_hash(&r) != nothing)
            fail_msg("%s wrote a row", im_op_name(ops[i]));
    }
    wk_buf_fini(&b);
}

static void who_asked_for_a_change_hears_that_it_was_refused(void **state)
{
    static const uint16_t ops[] = { IM_CHANNEL_SET, IM_CHANNEL_DELETE, IM_LIST_CHANGE,
                                    IM_SOURCE_SET,  IM_TOKEN_SET,      IM_DEVICE_QUIT,
                                    IM_PLUGIN_BIND, IM_LIMITS_SET,     IM_TRIM,
                                    IM_CONV_POSITION, IM_DROP };
    struct wk_buf b = WK_BUF_INIT;
    (void)state;

    wk_buf_u8(&b, 200);
    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++)
        assert_int_equal(answer(ops[i], &b), WKIM_EINVAL);
    wk_buf_fini(&b);
}

static void count_malformed(void *count, int level, const char *room, const char *event,
                            const char *fields)
{
    (void)room;
    *(unsigned *)count += level == WK_LOG_ERROR && strcmp(event, "command_malformed") == 0 &&
                          strstr(fields, "op=TRIM") != NULL;
}

/* In a replay nobody waits for the answer, so a missing decoder would go unnoticed. */
static void a_command_that_does_not_parse_is_logged_once(void **state)
{
    unsigned count = 0;
    const struct wk_log log = { .level = WK_LOG_ERROR, .sink = count_malformed, .user = &count };
    (void)state;

    r.im->opt.log = &log;
    for (int i = 0; i < 2; i++)
        assert_int_equal(rp_apply(&r, IM_TRIM, WK_LIT("\xc8"), NULL), WKIM_OK);
    r.im->opt.log = NULL;
    assert_int_equal(count, 1);
}

static void an_id_without_room_in_the_rows_is_refused(void **state)
{
    static uint8_t id[2 * WK_ID_BYTES_MAX];
    const uint64_t nothing = rp_hash(&r);
    struct wk_buf b = WK_BUF_INIT;
    (void)state;

    memset(id, 'a', sizeof(id));
    im_channel_key_encode(&b, WKIM_CHANNEL_GROUP, wk_slice(id, sizeof(id)));
    wk_buf_u32(&b, WKIM_CHANNEL_FLAG_BAN);
    wk_buf_u64(&b, 1);
    assert_int_equal(answer(IM_CHANNEL_SET, &b), WKIM_EINVAL);
    assert_int_equal(rp_hash(&r), nothing);
    wk_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest all[] = {
        cmocka_unit_test_setup_teardown(bytes_without_a_meaning_leave_no_row, fresh, gone),
        cmocka_unit_test_setup_teardown(who_asked_for_a_change_hears_that_it_was_refused, fresh,
                                        gone),
        cmocka_unit_test_setup_teardown(a_command_that_does_not_parse_is_logged_once, fresh, gone),
        cmocka_unit_test_setup_teardown(an_id_without_room_in_the_rows_is_refused, fresh, gone),
    };
    return cmocka_run_group_tests(all, NULL, NULL);
}
