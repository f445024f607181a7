/* What an invitation stores of removals.  test/api/test_invitations.py has the routes. */
#include "../im_test.h"
#include "base/level.h"
#include "im/channel/roles.h"

#define CODE WK_LIT("0123456789abcdef0123456789abcdef")
#define KEY ((struct wk_channel_key){ GROUP, WK_LIT("g") })

/* Returns the refusal. */
static uint64_t change(struct im_group_change r)
{
    struct wk_buf in = WK_BUF_INIT;

    r.key = KEY;
    im_group_change_encode(&in, &r);
    struct cl_answer a = cl_do(&c, IM_GROUP_CHANGE, cl_slot(&c, "g"), &in);
    const uint64_t refusal = a.number[1];

    assert_int_equal(a.code, refusal ? WKIM_EDENIED : WKIM_OK);
    cl_answer_fini(&a);
    return refusal;
}

static uint64_t join(const char *uid)
{
    struct wk_buf uids = WK_BUF_INIT;

    wk_buf_str(&uids, wk_str(uid));
    const uint64_t refusal = change((struct im_group_change){ .action = WKIM_GROUP_JOIN,
                                                              .actor = wk_str(uid),
                                                              .uids = wk_buf_slice(&uids),
                                                              .code = CODE });
    wk_buf_fini(&uids);
    return refusal;
}

/* The invitation of the new group already remembers this many removals. */
static void create_group(size_t removals)
{
    static const uint64_t digests[IM_INVITE_REMOVED_MAX];
    const struct im_invite invite = { .code = CODE,
                                      .removed = wk_slice(digests, removals * sizeof(*digests)) };
    const struct im_group_change owner = { .action = WKIM_GROUP_ROLE,
                                           .uids = WK_LIT("\3ann"),
                                           .role = WKIM_ROLE_OWNER };
    struct wk_buf bytes = WK_BUF_INIT;

    add_members("g", "ann eve joe");
    assert_int_equal(change(owner), IM_GROUP_ACCEPTED);
    im_invite_encode(&bytes, &invite);
    const struct im_group_change r = { .action = WKIM_GROUP_INVITE,
                                       .invite = wk_buf_slice(&bytes) };
    assert_int_equal(change(r), IM_GROUP_ACCEPTED);
    wk_buf_fini(&bytes);
}

static void remove_from_list(const char *uid)
{
    assert_int_equal(cl_list(&c, GROUP, "g", WK_LIST_SUBSCRIBER, WKIM_LIST_OP_REMOVE, uid),
                     WKIM_OK);
}

static void a_full_invitation_ends_with_the_next_removal(void **state)
{
    (void)state;
    create_group(IM_INVITE_REMOVED_MAX - 1);
    remove_from_list("eve");
    add_members("g", "eve");
    remove_from_list("eve"); /* She counts once. */
    cl_restart(&c, true);
    assert_int_equal(join("eve"), IM_GROUP_NOT_INVITED);
    assert_int_equal(join("kim"), IM_GROUP_ACCEPTED);
    remove_from_list("joe");
    assert_int_equal(join("joe"), IM_GROUP_NOT_INVITED);
    assert_int_equal(join("lee"), IM_GROUP_NOT_INVITED);
}

static void below_level_10_a_removal_stores_nothing_that_the_last_release_misreads(void **state)
{
    const struct im_group_change removal = { .action = WKIM_GROUP_REMOVE, .uids = WK_LIT("\3joe") };
    (void)state;

    atomic_store(&c.level, WK_LEVEL_FLOOR);
    create_group(0);
    remove_from_list("eve");
    assert_int_equal(change(removal), IM_GROUP_ACCEPTED);
    atomic_store(&c.level, WK_LEVEL_10);
    cl_restart(&c, true);
    assert_int_equal(join("eve"), IM_GROUP_ACCEPTED);
    assert_int_equal(join("joe"), IM_GROUP_ACCEPTED);
    assert_int_equal(change(removal), IM_GROUP_ACCEPTED);
    assert_int_equal(join("joe"), IM_GROUP_NOT_INVITED);
}

#define T(f) cmocka_unit_test_setup_teardown(f, fresh, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_full_invitation_ends_with_the_next_removal),
        T(below_level_10_a_removal_stores_nothing_that_the_last_release_misreads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
