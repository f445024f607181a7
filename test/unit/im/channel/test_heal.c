/* Chats return to their members' lists after rows were lost. */
#include "../im_test.h"
#include "im/channel/heal.h"
#include "im/erasure/erasure.h"
#include "im/outbox.h"

static struct im_slot *state_of(uint32_t slot)
{
    return im_slot_of(wk_cluster_slot(c.cluster, slot));
}

static void say(const char *from, uint8_t type, const char *to)
{
    assert_int_equal(cl_text(&c, from, type, to, "x", NULL), OK);
}

static void change(const char *group, uint8_t list, uint8_t op, const char *uids)
{
    assert_int_equal(cl_list(&c, GROUP, group, list, op, uids), WKIM_OK);
}

static void lose(const char *uid, uint8_t type, const char *peer)
{
    assert_int_equal(cl_conv_move(&c, uid, type, peer, IM_CONV_DROP, 0), WKIM_OK);
    assert_false(cl_conversation(&c, uid, type, peer).found);
}

/* -1: it is not listed. */
static int unread(const char *uid, uint8_t type, const char *peer)
{
    const struct cl_conversation seen = cl_conversation(&c, uid, type, peer);

    return seen.found ? (int)seen.unread : -1;
}

/* Gives one slot the next content epoch, as a recovery does. */
static void mark(uint32_t slot)
{
    struct wk_buf in = WK_BUF_INIT;

    assert_int_equal(im_restored_mark(wk_cluster_slot(c.cluster, slot), ++c.wall_ms, 0, &in),
                     WKIM_OK);
    assert_int_equal(cl_do_code(&c, IM_RESTORE_SET, slot, &in), WKIM_OK);
}

static bool is_healing(void)
{
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(c.cluster); slot++)
        if (state_of(slot)->heal)
            return true;
    return false;
}

static void finish(void)
{
    for (int i = 0; is_healing(); i++) {
        assert_true(i < 1000);
        cl_advance(&c, 10);
    }
}

static void recover(void)
{
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(c.cluster); slot++)
        mark(slot);
    finish();
}

static void chats_return_with_what_came_after_the_join(void **state)
{
    (void)state;
    add_members("g", "ann bob");
    say("ann", GROUP, "g");
    add_members("g", "cat");
    say("ann", GROUP, "g");
    say("ann", PERSON, "bob");
    lose("bob", GROUP, "g");
    lose("cat", GROUP, "g");
    lose("ann", PERSON, "bob");
    lose("bob", PERSON, "ann");
    recover();
    assert_int_equal(unread("bob", GROUP, "g"), 2);
    assert_int_equal(unread("cat", GROUP, "g"), 1);
    assert_int_equal(unread("ann", PERSON, "bob"), 0);
    assert_int_equal(unread("bob", PERSON, "ann"), 1);
}

static void what_was_read_deleted_left_or_denied_stays_so(void **state)
{
    (void)state;
    add_members("g", "ann reads deletes leaves denied");
    say("ann", GROUP, "g");
    assert_int_equal(cl_conv_move(&c, "reads", GROUP, "g", IM_CONV_SET, 0), WKIM_OK);
    assert_int_equal(cl_conv_move(&c, "deletes", GROUP, "g", IM_CONV_HIDE, 0), WKIM_OK);
    change("g", WK_LIST_SUBSCRIBER, WKIM_LIST_OP_REMOVE, "leaves");
    change("g", WK_LIST_DENY, WKIM_LIST_OP_ADD, "denied");
    recover();
    assert_int_equal(unread("reads", GROUP, "g"), 0);
    assert_int_equal(unread("deletes", GROUP, "g"), -1);
    say("ann", GROUP, "g");
    assert_int_equal(unread("deletes", GROUP, "g"), 1);
    assert_int_equal(unread("leaves", GROUP, "g"), -1);
    assert_int_equal(unread("denied", GROUP, "g"), -1);
}

static void erase(const char *uid, const char *peer)
{
    struct wk_buf id = WK_BUF_INIT, in = WK_BUF_INIT;

    wk_channel_id_put(&id, PERSON, wk_str(uid), wk_str(peer), false);
    const struct wk_channel_key key = { PERSON, wk_buf_slice(&id) };

    im_chat_hide_encode(&in, &(struct im_chat_hide){ .uid = wk_str(uid), .key = key });
    assert_int_equal(cl_do_code(&c, IM_CHAT_HIDE, wk_cluster_slot_of(c.cluster, key.id), &in),
                     WKIM_OK);
    im_conv_erase_encode(
        &in, &(struct im_conv_erase){ .uid = wk_str(uid), .key = key, .now_ms = c.wall_ms });
    assert_int_equal(cl_do_code(&c, IM_CONV_ERASE, cl_slot(&c, uid), &in), WKIM_OK);
    cl_settle(&c);
    wk_buf_fini(&id);
}

static void an_erased_user_gets_nothing_back(void **state)
{
    (void)state;
    say("ann", PERSON, "bob");
    say("bob", PERSON, "ann");
    erase("bob", "ann");
    lose("ann", PERSON, "bob");
    recover();
    assert_int_equal(cl_conversations(&c, "bob"), 0);
    assert_int_equal(unread("ann", PERSON, "bob"), 1);

    say("ann", PERSON, "bob"); /* to the next holder of the uid */
    lose("bob", PERSON, "ann");
    recover();
    assert_int_equal(unread("bob", PERSON, "ann"), 1);
}

static void a_pass_outlasts_restarts_and_ends_for_good(void **state)
{
    enum { MEMBERS = 1300, GROUPS = 150 };
    char name[16];
    struct wk_buf uids = WK_BUF_INIT;
    (void)state;

    for (unsigned i = 0; i < MEMBERS; i++)
        wk_buf_bytes(&uids, name, (size_t)snprintf(name, sizeof(name), "u%u ", i));
    uids.p[uids.n - 1] = 0;
    add_members("large", (const char *)uids.p);
    wk_buf_fini(&uids);
    for (unsigned i = 0; i < MEMBERS; i++) {
        (void)snprintf(name, sizeof(name), "u%u", i);
        lose(name, GROUP, "large");
    }
    for (unsigned i = 0, groups = 0; groups < GROUPS; i++) {
        (void)snprintf(name, sizeof(name), "g%u", i);
        if (cl_slot(&c, name) != cl_slot(&c, "large"))
            continue;
        add_members(name, "ann");
        lose("ann", GROUP, name);
        groups++;
    }
    mark(cl_slot(&c, "large"));
    cl_advance(&c, 10);
    assert_in_range(cl_conversations(&c, "ann"), 1, GROUPS - 1);
    cl_restart(&c, true);
    finish();
    assert_int_equal(cl_conversations(&c, "ann"), GROUPS);
    for (unsigned i = 0; i < MEMBERS; i++) {
        (void)snprintf(name, sizeof(name), "u%u", i);
        assert_int_equal(cl_conversations(&c, name), 1);
    }
    cl_restart(&c, false);
    assert_false(is_healing());
}

static void a_new_message_does_not_wait_for_the_scan(void **state)
{
    const uint32_t slot = cl_slot(&c, "the-last-group");
    char name[16];
    (void)state;

    for (unsigned i = 0; i < 2000; i++) {
        (void)snprintf(name, sizeof(name), "g%u", i);
        if (cl_slot(&c, name) == slot)
            add_members(name, "ann");
    }
    add_members("the-last-group", "ann bob");
    lose("bob", GROUP, "the-last-group");
    mark(slot);
    cl_settle(&c);
    say("ann", GROUP, "the-last-group");
    cl_settle(&c);
    assert_true(is_healing());
    assert_int_equal(unread("bob", GROUP, "the-last-group"), 1);
    finish();
}

static bool is_on_its_way(void *slot)
{
    return im_outbox_is_repeating(slot);
}

static bool owes_an_effect(void *slot)
{
    return ((const struct im_slot *)slot)->count->effects != 0;
}

static void a_removal_during_the_pass_wins(void **state)
{
    char group[16], uid[16];
    struct wk_buf in = WK_BUF_INIT;
    struct cl_call removal;
    (void)state;

    add_members(cl_name_on(&c, group, sizeof(group), "g", 0, 0),
                cl_name_on(&c, uid, sizeof(uid), "u", 1, 0));
    lose(uid, GROUP, group);
    const uint32_t slot = cl_slot(&c, group);

    c.halted = 1 << 1;
    mark(slot);
    cl_until(&c, is_on_its_way, state_of(slot));
    im_channel_key_encode(&in, GROUP, wk_str(group));
    wk_buf_u8(&in, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&in, WKIM_LIST_OP_REMOVE);
    wk_buf_u64(&in, c.wall_ms - 1000); /* by a clock that is behind */
    wk_buf_str(&in, wk_str(uid));
    cl_begin(&c, &removal, IM_LIST_CHANGE, slot, &in);
    cl_until(&c, owes_an_effect, state_of(slot));
    c.halted = 0;
    assert_int_equal(cl_take(&c, &removal).code, WKIM_OK);
    finish();
    assert_int_equal(cl_conversations(&c, uid), 0);
}

static void a_slot_that_was_repaired_tells_all_others(void **state)
{
    char group[16], uid[16];
    struct wk_txn *txn;
    (void)state;

    add_members(cl_name_on(&c, group, sizeof(group), "g", 0, 0),
                cl_name_on(&c, uid, sizeof(uid), "u", 1, 0));
    const uint32_t slot = cl_slot(&c, uid);

    for (int repairs = 0; repairs < 2; repairs++) { /* The clock says the same each time. */
        lose(uid, GROUP, group);
        assert_int_equal(wk_txn_new(&txn, c.store), WKIM_OK);
        assert_int_equal(im_heal_note_loss(c.store, txn, slot, 1000), WKIM_OK);
        assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
        wk_txn_free(txn);
        cl_restart(&c, false);
        finish();
        assert_int_equal(cl_conversations(&c, uid), 1);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, fresh, gone)
    const struct CMUnitTest tests[] = {
        TEST(chats_return_with_what_came_after_the_join),
        TEST(what_was_read_deleted_left_or_denied_stays_so),
        TEST(an_erased_user_gets_nothing_back),
        TEST(a_pass_outlasts_restarts_and_ends_for_good),
        TEST(a_new_message_does_not_wait_for_the_scan),
        TEST(a_removal_during_the_pass_wins),
        TEST(a_slot_that_was_repaired_tells_all_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
