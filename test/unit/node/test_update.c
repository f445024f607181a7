/* The calls of wkim/update.h. */
#include "store_test.h"
#include <unistd.h>

#define ALL (WKIM_INCLUDE_REACTIONS | WKIM_INCLUDE_RECEIPTS)

static struct test_node t;
static wkim_reply *last; /* the latest answer */
static const char *channel;
static uint8_t type;
static int64_t first;
static char cursor[100];

/* `rc` is what the call returned; refusal NULL: it must succeed. */
static const wkim_reply *answer(int rc, const char *refusal)
{
    assert_int_equal(rc, WKIM_OK);
    wkim_reply_free(last);
    last = take_reply(t.q);
    assert_string_equal(wkim_reply_error(last), refusal ? refusal : "");
    if (refusal)
        assert_string_equal(wkim_reply_refusal(last), refusal);
    return last;
}

static int64_t send_text(const char *payload)
{
    const wkim_send s = { .size = sizeof(s),
                          .from_uid = text("ann"),
                          .channel_id = text(channel),
                          .channel_type = type,
                          .client_msg_no = text(payload),
                          .payload = text(payload) };

    return wkim_reply_sent(answer(wkim_message_send(t.n, &s, t.q, 0), NULL))->message_id;
}

static void change_list(int list, int op, const char *uid)
{
    const wkim_slice one = text(uid);

    answer(wkim_channel_list_change(t.n, list, op, text(channel), type, &one, 1, t.q, 0), NULL);
}

static wkim_edit request(const char *uid, int64_t id)
{
    return (wkim_edit){ .size = sizeof(wkim_edit),
                        .login_uid = text(uid),
                        .channel_id = text(channel),
                        .channel_type = type,
                        .message_id = id };
}

static int edit(int64_t id, uint64_t version, const char *request_id, const char *payload)
{
    wkim_edit e = request("ann", id);

    e.expected_version = version;
    e.request_id = text(request_id);
    e.payload = text(payload);
    return wkim_message_edit(t.n, &e, t.q, 0);
}

static int recall(const char *uid, int64_t id)
{
    wkim_edit e = request(uid, id);

    e.enforce = WKIM_ENFORCE_OFF;
    return wkim_message_revoke(t.n, &e, t.q, 0);
}

static wkim_react reaction(const char *uid, const char *emoji, bool on)
{
    return (wkim_react){ .size = sizeof(wkim_react),
                         .login_uid = text(uid),
                         .channel_id = text(channel),
                         .channel_type = type,
                         .message_id = first,
                         .emoji = text(emoji),
                         .on = on };
}

static int react(const char *uid, const char *emoji, bool on)
{
    const wkim_react r = reaction(uid, emoji, on);

    return wkim_reaction_set(t.n, &r, t.q, 0);
}

static int mark(const char *uid, uint64_t seq)
{
    return wkim_receipt_set(t.n, text(uid), text(channel), type, seq, t.q, 0);
}

static const wkim_updates *counts(void)
{
    return wkim_reply_updates(
        answer(wkim_reaction_counts(t.n, text("ann"), text(channel), type, 0, 99, t.q, 0), NULL));
}

static const wkim_updates *receipts(void)
{
    return wkim_reply_updates(
        answer(wkim_receipts_get(t.n, text("ann"), text(channel), type, t.q, 0), NULL));
}

static const wkim_updates *follow(int limit, uint8_t include)
{
    const wkim_updates_query q = { .size = sizeof(q),
                                   .login_uid = text("bob"),
                                   .channel_id = text(channel),
                                   .channel_type = type,
                                   .cursor = text(cursor),
                                   .limit = limit,
                                   .include = include };
    const wkim_updates *u = wkim_reply_updates(answer(wkim_updates_sync(t.n, &q, t.q, 0), NULL));

    snprintf(cursor, sizeof(cursor), "%.*s", (int)u->cursor.n, u->cursor.p);
    return u;
}

static const wkim_message *newest(void)
{
    return wkim_reply_message(
        answer(wkim_message_last(t.n, text("ann"), text(channel), type, 1, t.q, 0), NULL), 0);
}

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    node_start(&t, NULL);
    channel = "g";
    type = WKIM_CHANNEL_GROUP;
    cursor[0] = 0;
    change_list(WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, "ann");
    change_list(WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, "bob");
    first = send_text("one");
    assert_true(follow(0, 0)->reset_required);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    wkim_reply_free(last);
    last = NULL;
    node_remove(&t);
    return 0;
}

static void edits_are_conditional_and_repeatable(void **state)
{
    char id[16];
    int won = 0;
    (void)state;

    answer(edit(first, 0, "a", "x"), NULL);
    answer(edit(first, 1, "b", "y"), NULL);
    assert_int_equal(wkim_reply_edited(answer(edit(first, 0, "a", "x"), NULL))->version, 1);
    answer(edit(first, 0, "a", "z"), "idempotency_conflict");
    answer(edit(first, 0, "c", "z"), "version_conflict");
    answer(edit(first + 1, 0, "c", "z"), "message_not_found");
    assert_int_equal(edit(first, 2, "c", ""), WKIM_EINVAL);
    assert_int_equal(edit(first, 2, "c", filler(WKIM_EDIT_BYTES_MAX + 1)), WKIM_ETOOBIG);
    expect_text(newest()->payload, "y");
    for (int i = 0; i < 50; i++) {
        snprintf(id, sizeof(id), "%d", i);
        assert_int_equal(edit(first, 2, id, id), WKIM_OK);
    }
    for (int i = 0; i < 50; i++)
        won += take_code(t.q) == WKIM_OK;
    assert_int_equal(won, 1);
}

static void author_window_and_epoch_are_checked(void **state)
{
    wkim_edit e = request("bob", first);
    (void)state;

    answer(wkim_message_revoke(t.n, &e, t.q, 0), "not_author");
    e.login_uid = text("ann");
    e.window_ms = 1;
    usleep(20000);
    answer(wkim_message_revoke(t.n, &e, t.q, 0), "window_over");
    e.expected_epoch = e.check_epoch = 1;
    answer(wkim_message_revoke(t.n, &e, t.q, 0), "content_epoch_conflict");
}

static void a_recall_is_final_even_for_a_repeated_send(void **state)
{
    (void)state;
    answer(react("bob", "+", true), NULL);
    answer(edit(first, 0, "", "x"), NULL);
    answer(recall("bob", first), NULL);
    assert_int_equal(send_text("one"), first);
    node_stop(&t);
    node_start(&t, NULL);
    assert_int_equal(send_text("one"), first);
    assert_int_equal(wkim_reply_edited(answer(recall("ann", first), NULL))->version, 2);
    answer(edit(first, 2, "", "x"), "message_not_updatable");
    answer(react("bob", "+", true), "message_not_updatable");
    expect_text(newest()->revoker, "bob");
    assert_int_equal(counts()->n_reactions, 0);
}

static void the_cursor_pages_and_ends_with_the_membership(void **state)
{
    (void)state;
    answer(edit(first, 0, "", "x"), NULL);
    answer(edit(send_text("two"), 0, "", "y"), NULL);
    answer(react("ann", "+", true), NULL);
    assert_true(follow(1, 0)->more);
    expect_text(wkim_reply_message(last, 0)->payload, "y");
    assert_false(follow(1, 0)->more);
    expect_text(wkim_reply_message(last, 0)->payload, "x");
    answer(mark("ann", 1), NULL);
    assert_int_equal(follow(0, ALL)->n_receipts, 1);
    assert_int_equal(wkim_reply_count(last), 0);
    change_list(WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_REMOVE, "bob");
    change_list(WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, "bob");
    assert_true(follow(0, 0)->reset_required);
}

static void reactions_are_counted_paged_and_limited(void **state)
{
    wkim_react page = reaction("ann", "+", true);
    (void)state;

    answer(react("eve", "+", true), "channel_not_accessible");
    answer(react("ann", "+", true), NULL);
    answer(react("bob", "+", true), NULL);
    answer(react("bob", "+", true), NULL);
    assert_int_equal(follow(0, ALL)->reactions[0].count, 2);
    assert_true(counts()->reactions[0].mine);
    page.limit = 1;
    assert_true(wkim_reply_updates(answer(wkim_reaction_users(t.n, &page, t.q, 0), NULL))->more);
    page.after = text("ann");
    expect_text(wkim_reply_updates(answer(wkim_reaction_users(t.n, &page, t.q, 0), NULL))->uids[0],
                "bob");
    answer(react("ann", "+", false), NULL);
    assert_false(counts()->reactions[0].mine);
    for (size_t i = 1; i <= WKIM_REACTIONS_PER_USER_MAX; i++)
        answer(react("ann", filler(i), true), NULL);
    answer(react("ann", "+", true), "resource_exhausted");
}

static void a_blocked_person_cannot_react(void **state)
{
    (void)state;
    channel = "bob";
    type = WKIM_CHANNEL_PERSON;
    assert_int_equal(receipts()->n_receipts, 0);
    first = send_text("one");
    answer(react("ann", "+", true), NULL);
    change_list(WKIM_LIST_DENY, WKIM_LIST_OP_ADD, "ann");
    answer(react("ann", "-", true), "channel_not_accessible");
}

static void receipts_advance_and_leave_with_the_member(void **state)
{
    (void)state;
    (void)send_text("two");
    answer(mark("eve", 1), "channel_not_accessible");
    answer(mark("bob", 99), NULL);
    answer(mark("bob", 1), NULL);
    assert_int_equal(receipts()->receipts[0].message_seq, 2);
    change_list(WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_REMOVE, "bob");
    assert_int_equal(receipts()->n_receipts, 0);
}

static void deletion_removes_what_is_attached(void **state)
{
    const wkim_message_find f = { .size = sizeof(f),
                                  .channel_id = text(channel),
                                  .channel_type = type,
                                  .ids = &first,
                                  .n_ids = 1 };
    (void)state;

    answer(react("bob", "+", true), NULL);
    answer(wkim_message_delete(t.n, &f, t.q, 0), NULL);
    assert_int_equal(counts()->n_reactions, 0);
    answer(edit(first, 0, "", "x"), "message_not_found");
    answer(edit(send_text("two"), 0, "", "x"), NULL);
    answer(wkim_history_delete(t.n, text(""), text(channel), type, 2, t.q, 0), NULL);
    assert_false(follow(0, ALL)->reset_required);
    assert_int_equal(wkim_reply_count(last), 0);
}

static void bob_reacts_reads_and_recalls(void)
{
    answer(react("bob", "+", true), NULL);
    answer(mark("bob", 1), NULL);
    answer(recall("bob", send_text("two")), NULL);
}

static void erasure_removes_the_user_from_other_messages(void **state)
{
    (void)state;
    bob_reacts_reads_and_recalls();
    answer(wkim_user_erase(t.n, text("bob"), t.q, 0), NULL);
    for (int tries = 0; counts()->n_reactions; tries++) {
        assert_true(tries < 3000);
        usleep(20000);
    }
    assert_int_equal(receipts()->n_receipts, 0);
    expect_text(newest()->revoker, WKIM_SYSTEM_UID);
}

static void bundles_carry_versions_reactions_and_receipts(void **state)
{
    char data[PATH_BYTES], bundle[PATH_BYTES], old[PATH_BYTES];
    const wkim_export_options out = { .size = sizeof(out), .data_dir = data, .dir = bundle };
    (void)state;

    bob_reacts_reads_and_recalls();
    node_stop(&t);
    tmpdir_path(&t.dir, data, sizeof(data), "data");
    tmpdir_path(&t.dir, bundle, sizeof(bundle), "bundle");
    tmpdir_path(&t.dir, old, sizeof(old), "old");
    assert_int_equal(wkim_export_bundle(&out, NULL), WKIM_OK);
    assert_int_equal(rename(data, old), 0);
    node_start(&t, (const char *[]){ "cluster.slotCount", "3", NULL });
    const char *dirs[] = { bundle };
    const wkim_import_options in = { .size = sizeof(in), .dirs = dirs, .n_dirs = 1 };
    assert_int_equal(wkim_import_bundle(t.n, &in, NULL), WKIM_OK);
    const wkim_updates *u = follow(0, ALL);
    assert_true(u->reset_required && u->epoch);
    memset(cursor, '0', 16); /* the new epoch's cursor, from the first revision */
    u = follow(0, ALL);
    assert_int_equal(wkim_reply_count(last), 2);
    assert_int_equal(u->n_receipts, 1);
    assert_int_equal(u->reactions[0].count, 1);
    (void)send_text("two");
    expect_text(newest()->revoker, "bob");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(edits_are_conditional_and_repeatable),
        TEST(author_window_and_epoch_are_checked),
        TEST(a_recall_is_final_even_for_a_repeated_send),
        TEST(the_cursor_pages_and_ends_with_the_membership),
        TEST(reactions_are_counted_paged_and_limited),
        TEST(a_blocked_person_cannot_react),
        TEST(receipts_advance_and_leave_with_the_member),
        TEST(deletion_removes_what_is_attached),
        TEST(erasure_removes_the_user_from_other_messages),
        TEST(bundles_carry_versions_reactions_and_receipts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
