/* Damaged data directories: what check and repair say, and that a node starts again. */
#include "node_test.h"
#include <errno.h>
#include <sys/stat.h>
#include <wkim/data.h>
#include "store/store.h"

static struct test_node t;
static char said[8192];

static void listen_to(void *user, const char *sentence)
{
    (void)user;
    strncat(said, sentence, sizeof(said) - strlen(said) - 2);
    strcat(said, "\n");
}

static const char *data(void)
{
    static char path[600];
    return tmpdir_path(&t.dir, path, sizeof(path), "data");
}

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    node_start(&t, NULL);
    for (int i = 0; i < 40; i++) {
        char name[8];
        snprintf(name, sizeof(name), "u%d", i);
        assert_int_equal(call_send(&t, name, "u1", name, NULL), WKIM_OK);
        assert_int_equal(take_code(t.q), WKIM_OK);
    }
    node_stop(&t);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    tmpdir_remove(&t.dir);
    return 0;
}

static void change(const char *command)
{
    char line[1300];

    snprintf(line, sizeof(line), "cd %s && %s", data(), command);
    assert_int_equal(system(line), 0);
}

static int check(void)
{

    said[0] = 0;
    const int rc = wkim_data_check(data(), listen_to, NULL);
    if (rc < 0)
        listen_to(NULL, wkim_last_error()->text);
    return rc;
}

static int repair(void)
{
    said[0] = 0;
    return wkim_data_repair(data(), listen_to, NULL);
}

/* It waits for every slot. */
static void starts_and_takes_messages(void)
{
    node_start(&t, NULL);
    assert_int_equal(call_send(&t, "u1", "u2", "again", NULL), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    node_stop(&t);
    assert_int_equal(check(), 0);
    assert_string_equal(said, "");
}

static void a_log_that_vanished_is_told_for_every_slot_that_had_entries(void **state)
{
    (void)state;
    change("rm -r log");
    assert_int_equal(check(), 8);
    assert_non_null(strstr(said, "slot 7: entries from"));
    assert_non_null(strstr(said, "may be lost"));
    assert_int_equal(repair(), 8);
    starts_and_takes_messages();
}

static void a_lost_mark_of_the_state_is_written_again(void **state)
{
    (void)state;
    static const char *const changes[] = { "rm state/FORMAT", "echo nonsense > state/FORMAT" };

    for (size_t i = 0; i < 2; i++) {
        change(changes[i]);
        assert_int_equal(check(), 0);
        assert_non_null(strstr(said, "FORMAT"));
        assert_int_equal(repair(), 0);
        starts_and_takes_messages();
    }
    change("echo wkim store 77 > state/FORMAT");
    assert_int_equal(check(), WKIM_EVERSION);
    assert_int_equal(repair(), WKIM_EVERSION);
}

static int64_t last_seq(const char *from, const char *to)
{
    assert_int_equal(wkim_message_last(t.n, text(from), text(to), 1, 0, t.q, 0), WKIM_OK);
    wkim_reply *r = take_reply(t.q);
    const int64_t seq = (int64_t)wkim_reply_newest(r)->message_seq;
    wkim_reply_free(r);
    return seq;
}

static void has_all_messages(void)
{
    node_start(&t, NULL);
    for (int i = 0; i < 40; i++) {
        char name[8];
        snprintf(name, sizeof(name), "u%d", i);
        assert_int_equal(last_seq(name, "u1"), 1);
    }
    node_stop(&t);
}

static int64_t send_from_u2(const char *payload)
{
    node_start(&t, NULL);
    assert_int_equal(call_send(&t, "u2", "u1", payload, NULL), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    const int64_t seq = last_seq("u2", "u1");

    node_stop(&t);
    return seq;
}

/* The second loss takes the first repair's skip with it. */
static void numbers_are_skipped_after_each_loss(void **state)
{
    (void)state;
    change("cp -a state ../older");
    change("rm -r log");
    assert_int_equal(repair(), 8);
    assert_int_equal(send_from_u2("first"), 1000002);
    change("rm -r log state && mv ../older state");
    assert_int_equal(repair(), 8);
    assert_int_equal(send_from_u2("second"), 2000002);
    assert_int_equal(repair(), 0);
    assert_int_equal(send_from_u2("third"), 2000003);
}

static void rows_of_a_damaged_block_come_back_from_a_log_that_is_whole(void **state)
{
    (void)state;
    change("for f in $(ls -S state/rows/*.sst | head -2); do "
           "printf xx | dd of=$f bs=1 seek=100 conv=notrunc 2>/dev/null; done");
    assert_true(check() > 0);
    assert_int_equal(repair(), 0);
    has_all_messages();
}

static void rows_of_a_missing_table_come_back_from_a_log_that_is_whole(void **state)
{
    (void)state;
    change("rm $(ls -S state/rows/*.sst | head -1)");
    assert_int_equal(check(), 0);
    assert_non_null(strstr(said, "cannot be opened"));
    assert_int_equal(repair(), 0);
    has_all_messages();
}

/* Each repair alone loses nothing.  The second must not make rows anew from the mended log. */
static void a_log_that_was_repaired_does_not_pass_for_whole(void **state)
{
    (void)state;
    change("f=$(ls log/*.seg | head -1); n=$(grep -abo u20 $f | head -1 | cut -d: -f1); "
           "printf xx | dd of=$f bs=1 seek=$n conv=notrunc 2>/dev/null");
    assert_int_equal(repair(), 0);
    assert_non_null(strstr(said, "log: written anew"));
    change("rm state/rows/CURRENT");
    assert_true(repair() >= 0);
    has_all_messages();
}

static void a_log_that_lost_its_end_does_not_pass_for_whole(void **state)
{
    (void)state;
    change("f=$(ls log/*.seg | head -1); "
           "truncate -s $(grep -abo u20 $f | head -1 | cut -d: -f1) $f");
    assert_int_equal(repair(), 0);
    change("rm state/rows/CURRENT");
    assert_true(repair() >= 0);
    has_all_messages();
}

static void a_state_that_vanished_comes_back_from_a_log_that_is_whole(void **state)
{
    (void)state;
    change("rm -r state");
    assert_int_equal(repair(), 0);
    has_all_messages();
}

static void a_log_that_vanished_is_told_also_when_the_state_does_not_open(void **state)
{
    (void)state;
    change("rm -r log state/rows/CURRENT");
    assert_true(check() > 0);
    assert_true(repair() > 0);
    has_all_messages();
}

/* An import can bring a position that is ahead.  The damaged table holds no row of a slot. */
static void numbers_of_a_slot_that_lost_nothing_stay(void **state)
{
    (void)state;
    const struct wk_channel_key key = { WKIM_CHANNEL_GROUP, WK_LIT("g") };
    struct wk_row_channel row;
    struct wk_store *s;
    struct wk_txn *txn;
    char path[700];

    snprintf(path, sizeof(path), "%s/state", data());
    assert_int_equal(wk_store_open(&s, path, NULL, NULL), WKIM_OK);
    assert_int_equal(wk_txn_new(&txn, s), WKIM_OK);
    wk_conversation_put(txn, 0, WK_LIT("u1"), &key, &(struct wk_row_conversation){ .read_seq = 9 });
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    assert_int_equal(wk_store_flush(s, NULL), WKIM_OK);
    wk_txn_free(txn);
    wk_store_close(s);
    change("f=$(grep -l namedefault state/rows/*.sst | tail -1); "
           "printf xx | dd of=$f bs=1 seek=12 conv=notrunc 2>/dev/null");
    assert_int_equal(repair(), 0);
    assert_non_null(strstr(said, "state: written anew"));
    assert_int_equal(wk_store_look(&s, path, NULL), WKIM_OK);
    for (uint32_t slot = 0; slot < 8; slot++)
        assert_int_equal(wk_channel_get(s, slot, &key, &row), WKIM_ENOTFOUND);
    wk_store_close(s);
}

static void a_table_that_a_killed_merge_left_twice_stops_no_repair(void **state)
{
    (void)state;
    change("cd state/rows; cp $(ls -S *.sst | head -1) 009999.sst; rm CURRENT");
    assert_int_equal(repair(), 0);
    has_all_messages();
}

static void a_lost_lock_file_is_no_loss(void **state)
{
    (void)state;
    change("rm LOCK");
    assert_int_equal(check(), 0);
    assert_int_equal(repair(), 0);
    starts_and_takes_messages();
}

/* Root may read all files, so what cannot be opened is a link to itself. */
static void what_cannot_be_read_is_not_taken_for_lost(void **state)
{
    (void)state;
    change("cp -a log kept && rm log/*.seg && ln -s loop.seg log/loop.seg");
    assert_int_equal(check(), WKIM_EIO);
    assert_non_null(strstr(said, strerror(ELOOP)));
    assert_non_null(strstr(said, "loop.seg"));
    assert_int_equal(repair(), WKIM_EIO);
    change("rm -r log && mv kept log");
    starts_and_takes_messages();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_log_that_vanished_is_told_for_every_slot_that_had_entries,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(rows_of_a_damaged_block_come_back_from_a_log_that_is_whole,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_was_repaired_does_not_pass_for_whole, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_log_that_lost_its_end_does_not_pass_for_whole, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_state_that_vanished_comes_back_from_a_log_that_is_whole,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_log_that_vanished_is_told_also_when_the_state_does_not_open, setup, teardown),
        cmocka_unit_test_setup_teardown(numbers_are_skipped_after_each_loss, setup, teardown),
        cmocka_unit_test_setup_teardown(numbers_of_a_slot_that_lost_nothing_stay, setup, teardown),
        cmocka_unit_test_setup_teardown(a_table_that_a_killed_merge_left_twice_stops_no_repair,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_lost_mark_of_the_state_is_written_again, setup, teardown),
        cmocka_unit_test_setup_teardown(rows_of_a_missing_table_come_back_from_a_log_that_is_whole,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_lost_lock_file_is_no_loss, setup, teardown),
        cmocka_unit_test_setup_teardown(what_cannot_be_read_is_not_taken_for_lost, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
