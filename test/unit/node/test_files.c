/* Files on a plain node with a folder: their bytes, the week of a declared one, and rows that a
 * repair has mixed.  test/api/test_file_life.py has the ends of messages. */
#include "node_test.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/folder.h"
#include "im/files/file_links.h"
#include "node/files/check.h"
#include "node/files/owner.h"
#include "node/jobs/runner.h"

#define ROOM text("room"), WKIM_CHANNEL_GROUP

static struct test_node t;
static char folder[600];
static const struct wk_channel_key room = { WKIM_CHANNEL_GROUP, { (const uint8_t *)"room", 4 } };

struct id {
    char text[WKIM_FILE_ID_BYTES];
};

static void start(void)
{
    node_start(&t, (const char *[]){ "files.dir", folder, "files.deleteAfter", "1s", NULL });
}

static int setup(void **state)
{
    const wkim_slice members[] = { text("ann"), text("bob") };
    (void)state;

    tmpdir_new(&t.dir);
    tmpdir_path(&t.dir, folder, sizeof(folder), "files");
    start();
    assert_int_equal(wkim_channel_list_change(t.n, WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, ROOM,
                                              members, 2, t.q, 0),
                     WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_stop(&t);
    tmpdir_remove(&t.dir);
    return 0;
}

static int store_as(const char *uid, bool for_message, struct id *out)
{
    const wkim_upload u = { .size = sizeof(u),
                            .login_uid = text(uid),
                            .channel_id = text("room"),
                            .channel_type = WKIM_CHANNEL_GROUP,
                            .content_type = text("text/plain"),
                            .bytes = 5,
                            .for_message = for_message };

    return wkim_file_store(t.n, &u, "hello", out->text);
}

static struct id store(bool for_message)
{
    struct id id;

    assert_int_equal(store_as("ann", for_message, &id), WKIM_OK);
    return id;
}

static wkim_ssize read_as(const char *uid, const struct id *id)
{
    char bytes[8];

    return wkim_file_read(t.n, text(uid), ROOM, text(id->text), 0, bytes, sizeof(bytes));
}

static void send_id(const struct id *id)
{
    const wkim_send s = { .size = sizeof(s),
                          .from_uid = text("ann"),
                          .channel_id = text("room"),
                          .channel_type = WKIM_CHANNEL_GROUP,
                          .payload = text(id->text) };

    assert_int_equal(wkim_message_send(t.n, &s, t.q, 0), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
}

/* 0 without a record. */
static uint8_t state_of(const struct id *id)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_file f = { .state = 0 };

    (void)im_file_stored(t.n->store, wk_api_slot(t.n, room.id), text(id->text), &row, &f);
    wk_buf_fini(&row);
    return f.state;
}

static void await_state(const struct id *id, uint8_t state)
{
    for (int i = 0; i < 6000 && state_of(id) != state; i++)
        usleep(10000);
    assert_int_equal(state_of(id), state);
}

/* Replaces the record by one of long ago, and removes the rows of its messages if it says so. */
static void rewrite(const struct id *id, struct im_file f, bool loses_carriers)
{
    const uint32_t slot = wk_api_slot(t.n, room.id);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_txn *txn;
    struct wk_key k;

    f.format = IM_FILE_FORMAT;
    f.key = room;
    f.content_type = text("text/plain");
    im_file_encode(&row, &f);
    const struct im_file_entry entry = im_file_entry_of(text(id->text), &f);

    assert_int_equal(wk_txn_new(&txn, t.n->store), WKIM_OK);
    wk_row_put(txn, slot, IM_TABLE_FILE, text(id->text), wk_buf_slice(&row));
    wk_row_put(txn, slot, IM_TABLE_FILE_QUEUE, im_file_entry_key(&k, &entry), WK_LIT("\1"));
    if (loses_carriers)
        wk_row_delete_prefix(txn, slot, IM_TABLE_FILE_CARRIER, text(id->text));
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    wk_buf_fini(&row);
    (void)store(false); /* The worker scans the queues after a change of the slot's files. */
}

static void ids_are_found_wherever_they_stand(void **state)
{
#define A "0123456789abcdef0123456789abcdef"
#define B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
    static const struct {
        const char *text;
        bool has_id;
    } cases[] = {
        { A "/" B "/" A, true },
        { "https://example.com/im/files/" A "/" B "/" A "?x", true },
        { B "/" A "/" B "/" A, true },
        { "f" A "\\/" B "\\\\\\/" A "f", true },
        { A "/" B "/0123456789abcdef0123456789abcde\"", false },
        { A "%2f" B "%2f" A "&x", true },
        { A "\\u002F" B "&#47;" A, true },
        { A "/" B " is followed by too many other words, and then by " A, false },
        { A B A, false },
        { "\\\\\\\\/" B "/" A A, false },
    };
    (void)state;

    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const struct wk_record r = { .payload = text(cases[i].text) };

        assert_int_equal(im_file_is_named(text(A "/" B "/" A), &r), cases[i].has_id);
    }
}

static void bytes_are_stored_and_read_by_the_access_rule(void **state)
{
    const struct id id = store(true);
    struct id none = id;
    char bytes[8] = "";
    (void)state;

    assert_int_equal(store_as("eve", false, &none), WKIM_EDENIED);
    assert_int_equal(read_as("ann", &id), 5);
    assert_int_equal(read_as("", &id), 5);
    assert_int_equal(read_as("bob", &id), WKIM_EDENIED);
    assert_non_null(strstr(wkim_last_error()->text, "not been sent"));
    send_id(&id);
    assert_int_equal(wkim_file_read(t.n, text("bob"), ROOM, text(id.text), 1, bytes, 3), 3);
    assert_string_equal(bytes, "ell");
    assert_int_equal(wkim_file_read(t.n, text("bob"), ROOM, text(id.text), UINT64_MAX, bytes, 3),
                     0);
    assert_int_equal(read_as("eve", &id), WKIM_EDENIED);
    assert_int_equal(wkim_file_read(t.n, text(""), text("hall"), 2, text(id.text), 0, bytes, 3),
                     WKIM_EDENIED);
    assert_int_equal(
        wkim_file_read(t.n, wkim_as_user(text("")), text(""), 0, text(id.text), 0, bytes, 3),
        WKIM_EINVAL);
    assert_int_equal(wkim_file_read(t.n, text(""), ROOM, text("../meta/key"), 0, bytes, 3),
                     WKIM_EINVAL);
    memset(none.text + IM_FILE_ID_BYTES - 8, '0', 8);
    assert_int_equal(read_as("bob", &none), WKIM_ENOTFOUND);
}

static void a_declared_file_ends_after_a_week_and_its_record_goes(void **state)
{
    const struct id young = store(true), old = store(true);
    const uint64_t week_ago_ms = wk_wall_ms() - IM_FILE_UNSENT_MS;
    (void)state;

    rewrite(&young,
            (struct im_file){ .state = IM_FILE_DECLARED, .created_ms = week_ago_ms + 3600000 },
            false);
    rewrite(&old, (struct im_file){ .state = IM_FILE_DECLARED, .created_ms = week_ago_ms }, false);
    await_state(&old, 0);
    assert_int_equal(read_as("", &old), WKIM_ENOTFOUND);
    assert_int_equal(read_as("ann", &young), 5);
}

static void a_live_message_keeps_its_file_whatever_the_record_says(void **state)
{
    const struct id unsent = store(true), miscounted = store(true), undone = store(true);
    (void)state;

    send_id(&unsent);
    send_id(&miscounted);
    send_id(&undone);
    rewrite(&unsent, (struct im_file){ .state = IM_FILE_DECLARED }, true);
    rewrite(&miscounted, (struct im_file){ .state = IM_FILE_ENDED, .since_ms = 1 }, false);
    rewrite(
        &undone,
        (struct im_file){ .state = IM_FILE_ENDED, .since_ms = 1, .last_seq = 3, .last_version = 1 },
        true);
    await_state(&unsent, IM_FILE_CARRIED);
    await_state(&miscounted, IM_FILE_CARRIED);
    await_state(&undone, IM_FILE_CARRIED);
    assert_int_equal(
        read_as("bob", &unsent) + read_as("bob", &miscounted) + read_as("bob", &undone), 15);
}

static void restart_with_built_in_time(uint64_t first_start_ms)
{
    char line[24];

    (void)snprintf(line, sizeof(line), "%" PRIu64 "\n", first_start_ms);
    assert_true(wk_folder_put(t.n->data_dir, "FIRST_START_0.11", text(line)));
    node_stop(&t);
    node_start(&t, (const char *[]){ "files.dir", folder, NULL });
}

static void the_built_in_time_counts_from_the_first_start_of_the_release(void **state)
{
    const uint64_t week_ms = 7 * UINT64_C(86400000);
    (void)state;

    restart_with_built_in_time(wk_wall_ms() - week_ms + 3600000);
    const struct id old = store(false), witness = store(true);

    rewrite(&old, (struct im_file){ .state = IM_FILE_ENDED, .since_ms = 1 }, false);
    rewrite(&witness, (struct im_file){ .state = IM_FILE_DECLARED }, false);
    await_state(&witness, IM_FILE_ENDED);
    assert_int_equal(state_of(&old), IM_FILE_ENDED);
    restart_with_built_in_time(wk_wall_ms() - week_ms - 3600000);
    await_state(&old, 0);
    assert_int_equal(state_of(&witness), IM_FILE_ENDED);
}

/* Waits until the check has had a whole step as the folder's owner. */
static void await_check(void)
{
    uint64_t steps = UINT64_MAX;

    for (int i = 0; wk_job_status(t.n, WK_JOB_FILE_CHECK).steps < steps; i++) {
        assert_true(i < 6000);
        if (steps == UINT64_MAX && wk_file_ownership(t.n).state == WK_CLAIM_OWNER)
            steps = wk_job_status(t.n, WK_JOB_FILE_CHECK).steps + 2;
        wk_job_wake(t.n, WK_JOB_FILE_CHECK);
        usleep(10000);
    }
}

/* None of the files is there, so the node would call any that it looks for lost. */
static void a_start_does_not_look_for_each_file(void **state)
{
    const struct im_file carried = {
        .format = IM_FILE_FORMAT, .key = room, .state = IM_FILE_CARRIED, .bytes = 5
    };
    struct wk_buf row = WK_BUF_INIT;
    struct wk_txn *txn;
    struct id id;
    (void)state;

    await_check();
    im_file_encode(&row, &carried);
    assert_int_equal(wk_txn_new(&txn, t.n->store), WKIM_OK);
    for (unsigned i = 0; i < 100000; i++) {
        (void)snprintf(id.text, sizeof(id.text), A "/" B "/%032x", i);
        wk_row_put(txn, wk_api_slot(t.n, room.id), IM_TABLE_FILE, text(id.text),
                   wk_buf_slice(&row));
    }
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    wk_buf_fini(&row);
    node_stop(&t);
    start();
    await_check();
    assert_int_equal(wk_file_check_losses(t.n).files, 0);

    /* A restore of lost files needs a list that is up to date. */
    assert_int_equal(wk_file_check_vouch(t.n), WKIM_EAGAIN);
    for (int i = 0; i < 6000 && !wk_file_check_losses(t.n).files; i++)
        usleep(10000);
    assert_true(wk_file_check_losses(t.n).files > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_are_found_wherever_they_stand),
        cmocka_unit_test_setup_teardown(
            the_built_in_time_counts_from_the_first_start_of_the_release, setup, teardown),
        cmocka_unit_test_setup_teardown(bytes_are_stored_and_read_by_the_access_rule, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_declared_file_ends_after_a_week_and_its_record_goes,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_live_message_keeps_its_file_whatever_the_record_says,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_start_does_not_look_for_each_file, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
