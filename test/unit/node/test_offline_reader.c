/* The offline reader of wkim/store.h. */
#include "store_test.h"
#include <ftw.h>
#include <malloc.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/hash.h"
#include "processes.h"
#include "reexec.h"

#define GROUP WKIM_CHANNEL_GROUP
#define RECORDS 300 /* of 4 KB each: several batches of a cursor */

static struct test_node t;
static char data[PATH_BYTES], saved[PATH_BYTES], scratch[PATH_BYTES];

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    tmpdir_path(&t.dir, data, sizeof(data), "data");
    tmpdir_path(&t.dir, saved, sizeof(saved), "saved");
    return mkdir(tmpdir_path(&t.dir, scratch, sizeof(scratch), "scratch"), 0700);
}

/* Fails if a reader has left something in the scratch folder. */
static int teardown(void **state)
{
    const int rc = rmdir(scratch);
    (void)state;

    node_remove(&t);
    return rc;
}

/* ---- the data -------------------------------------------------------------------------------- */

static void send_to(const char *channel, uint8_t type, const char *payload)
{
    const wkim_send send = { .size = sizeof(send),
                             .channel_id = text(channel),
                             .channel_type = type,
                             .payload = text(payload) };

    expect_answer(&t, wkim_message_send(t.n, &send, t.q, 0), WKIM_OK);
}

static void write_first_half(void)
{
    const wkim_slice uids[] = { text("ann"), text("bob") };

    expect_answer(&t, wkim_channel_set(t.n, text("g"), GROUP, WKIM_CHANNEL_FLAG_LARGE, t.q, 0),
                  WKIM_OK);
    expect_answer(&t,
                  wkim_channel_list_change(t.n, WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_ADD, text("g"),
                                           GROUP, uids, 2, t.q, 0),
                  WKIM_OK);
    for (uint8_t i = 0; i < 3; i++)
        expect_answer(&t, wkim_user_token_set(t.n, uids[i % 2], text("token"), i, 0, t.q, 0),
                      WKIM_OK);
    send_to("g", GROUP, "trimmed");
    send_to("g", GROUP, "two");
    put(&t, "ann", "gone", "v");
    put(&t, "ann", "profile", "old");
}

static void write_second_half(void)
{
    const uint64_t third = 3;
    const wkim_message_find find = { .size = sizeof(find),
                                     .channel_id = text("g"),
                                     .channel_type = GROUP,
                                     .seqs = &third,
                                     .n_seqs = 1 };
    char key[16];

    send_to("g", GROUP, "deleted");
    send_to("g", GROUP, "four");
    send_to("never created", WKIM_CHANNEL_INFO, "news");
    expect_answer(&t, call_send(&t, "ann", "bob", "n", NULL), WKIM_OK);
    expect_answer(&t, wkim_message_delete(t.n, &find, t.q, 0), WKIM_OK);
    expect_answer(&t, wkim_history_delete(t.n, text(""), text("g"), GROUP, 1, t.q, 0), WKIM_OK);
    expect_answer(&t, wkim_conversation_clear_unread(t.n, text("bob"), text("g"), GROUP, t.q, 0),
                  WKIM_OK);
    expect_answer(&t, wkim_store_delete(t.n, text("ann"), text("gone"), t.q, 0), WKIM_OK);
    for (int i = 0; i < RECORDS; i++) {
        snprintf(key, sizeof(key), "%d", i);
        assert_int_equal(wkim_store_put(t.n, text("many"), text(key), text(filler(4096)), t.q, 0),
                         WKIM_OK);
    }
    for (int i = 0; i < RECORDS; i++)
        assert_int_equal(take_code(t.q), WKIM_OK);
    put(&t, "ann", "profile", "new");
}

/* ---- reading it ------------------------------------------------------------------------------ */

static wkim_store *open_reader(const char *dir)
{
    wkim_store *s;

    if (wkim_store_open(&s, dir, scratch) != WKIM_OK)
        fail_msg("%s", wkim_last_error()->text);
    return s;
}

static int count(wkim_store *s, int kind, const char *id, uint8_t type)
{
    wkim_store_cursor *c;
    int n = 0;

    assert_int_equal(wkim_store_cursor_open(&c, s, kind, text(id), type), WKIM_OK);
    while (wkim_store_cursor_next(c) == 1)
        n++;
    assert_int_equal(wkim_store_cursor_next(c), 0);
    wkim_store_cursor_close(c);
    return n;
}

/* Replaces *c with a cursor that stands on its n-th item. */
static wkim_store_cursor *seek(wkim_store_cursor **c, wkim_store *s, int kind, const char *id,
                               int n)
{
    wkim_store_cursor_close(*c);
    assert_int_equal(wkim_store_cursor_open(c, s, kind, text(id), GROUP), WKIM_OK);
    while (n--)
        assert_int_equal(wkim_store_cursor_next(*c), 1);
    return *c;
}

static void expect_items(wkim_store *s)
{
    wkim_store_cursor *c = NULL;
    const wkim_store_channel *channel =
        wkim_store_cursor_channel(seek(&c, s, WKIM_STORE_CHANNELS, "g", 1));

    assert_int_equal(channel->subscribers, 2);
    assert_int_equal(channel->last_message_seq, 4);
    assert_int_equal(channel->flags, WKIM_CHANNEL_FLAG_LARGE);
    assert_null(wkim_store_cursor_message(c));
    expect_text(wkim_store_cursor_member(seek(&c, s, WKIM_STORE_MEMBERS, "g", 2))->uid, "bob");
    expect_text(wkim_store_cursor_message(seek(&c, s, WKIM_STORE_MESSAGES, "g", 1))->payload,
                "two");
    expect_text(wkim_store_cursor_message(seek(&c, s, WKIM_STORE_MESSAGES, "g", 2))->payload,
                "four");
    expect_text(wkim_store_cursor_user(seek(&c, s, WKIM_STORE_USERS, "ann", 1))->uid, "ann");
    seek(&c, s, WKIM_STORE_CONVERSATIONS, "bob", 2);
    assert_int_equal(wkim_store_cursor_conversation(c)->read_to_seq, 4);
    expect_text(wkim_store_cursor_record(seek(&c, s, WKIM_STORE_RECORDS, "ann", 1))->value, "new");
    wkim_store_cursor_close(c);
}

static uint64_t folder_hash;

static int hash_file(const char *path, const struct stat *st, int type)
{
    (void)type;
    folder_hash += wk_hash64(&st->st_ctim, sizeof(st->st_ctim),
                             wk_fnv1a64(text(path)) + (uint64_t)st->st_size);
    return 0;
}

/* Of the names, sizes and change times. */
static uint64_t hash_folder(const char *dir)
{
    folder_hash = 0;
    assert_int_equal(ftw(dir, hash_file, 4), 0);
    return folder_hash;
}

static void expect_both_halves(const char *dir)
{
    const uint64_t before = hash_folder(dir);
    wkim_store *s = open_reader(dir);

    assert_int_equal(wkim_store_get_info(s)->slots, 8);
    assert_int_equal(wkim_store_get_info(s)->backup_ms != 0, dir == saved);
    assert_int_equal(count(s, WKIM_STORE_CHANNELS, "", 0), 3);
    assert_int_equal(count(s, WKIM_STORE_CHANNELS, "never created", WKIM_CHANNEL_INFO), 1);
    assert_int_equal(count(s, WKIM_STORE_CHANNELS, "unknown", GROUP), 0);
    assert_int_equal(count(s, WKIM_STORE_MEMBERS, "", 0), 2);
    assert_int_equal(count(s, WKIM_STORE_MESSAGES, "", 0), 4);
    assert_int_equal(count(s, WKIM_STORE_MESSAGES, "ann@bob", WKIM_CHANNEL_PERSON), 1);
    assert_int_equal(count(s, WKIM_STORE_MESSAGES, "bob@ann", WKIM_CHANNEL_PERSON), 1);
    assert_int_equal(count(s, WKIM_STORE_USERS, "", 0), 2);
    assert_int_equal(count(s, WKIM_STORE_CONVERSATIONS, "", 0), 4);
    assert_int_equal(count(s, WKIM_STORE_RECORDS, "", 0), RECORDS + 1);
    expect_items(s);
    wkim_store_close(s);
    assert_int_equal(hash_folder(dir), before);
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void a_backup_and_a_stopped_node_show_everything(void **state)
{
    (void)state;
    node_start(&t, NULL);
    write_first_half();
    write_second_half();
    expect_answer(&t, wkim_node_backup(t.n, saved, t.q, 0), WKIM_OK);
    expect_both_halves(saved);
    node_stop(&t);
    expect_both_halves(data);
}

/* `halves` is "both" or "second"; main() writes them and is killed. */
static void write_in_killed_process(const char *halves)
{
    const pid_t pid = fork();
    int status;

    if (pid == 0) {
        test_reexec((const char *[]){ "--write", halves, t.dir.path, NULL });
        _exit(1);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(WTERMSIG(status), SIGKILL);
}

static void a_node_killed_before_its_first_flush_shows_everything(void **state)
{
    (void)state;
    write_in_killed_process("both");
    expect_both_halves(data);
}

static void the_log_is_applied_on_top_of_flushed_rows(void **state)
{
    (void)state;
    node_start(&t, NULL);
    write_first_half();
    node_stop(&t);
    write_in_killed_process("second");
    expect_both_halves(data);
}

static int64_t slots_with_three_voters(struct processes *p)
{
    int64_t slots = 0;

    for (unsigned i = 0; i < 3; i++)
        slots += processes_ask(p, i, PROCESS_FULL, 0, 3);
    return slots;
}

/* While two of three voters run, every acknowledged write is in both logs. */
static void killed_members_show_every_acknowledged_message(void **state)
{
    struct processes p;
    char name[16];
    (void)state;

    processes_new(&p, 3, 3, 4);
    for (unsigned i = 0; i < 3; i++)
        processes_start(&p, i);
    assert_true(processes_ready(&p));
    for (int tries = 0; slots_with_three_voters(&p) != 4; tries++) {
        assert_true(tries < 600);
        usleep(100000);
    }
    assert_int_equal(processes_stop(&p, 2), 0);
    for (uint32_t i = 0; i < 20; i++)
        assert_true(processes_ask(&p, 0, PROCESS_SEND, i % 5, i) > 0);
    processes_kill(&p, 0);
    processes_kill(&p, 1);
    for (unsigned i = 0; i < 2; i++) {
        snprintf(name, sizeof(name), "%u", i + 1);
        wkim_store *s = open_reader(tmpdir_path(&p.dir, data, sizeof(data), name));
        assert_true(wkim_store_get_info(s)->cluster_member);
        assert_int_equal(count(s, WKIM_STORE_MESSAGES, "", 0), 20);
        wkim_store_close(s);
    }
    processes_free(&p);
}

static void expect_refusal(const char *dir, int code, const char *words)
{
    wkim_store *s;

    assert_int_equal(wkim_store_open(&s, dir, scratch), code);
    if (!strstr(wkim_last_error()->text, words))
        fail_msg("%s", wkim_last_error()->text);
}

static void unusable_folders_are_refused_with_the_cause(void **state)
{
    char log[PATH_BYTES];
    (void)state;

    expect_refusal(data, WKIM_ENOTFOUND, "No such file");
    expect_refusal(scratch, WKIM_ENOTFOUND, "neither");
    node_start(&t, NULL);
    write_first_half();
    expect_refusal(data, WKIM_EBUSY, "stop it first");
    expect_refusal(t.dir.path, WKIM_ENOTFOUND, "subfolder");
    node_stop(&t);
    assert_int_equal(rename(tmpdir_path(&t.dir, log, sizeof(log), "data/log"), saved), 0);
    expect_refusal(data, WKIM_ECORRUPT, "log is missing");
    assert_int_equal(mkdir(log, 0700), 0);
    expect_refusal(data, WKIM_ECORRUPT, "lacks entry");
}

static void readers_share_a_folder_until_their_last_cursor_closes(void **state)
{
    wkim_store_cursor *c = NULL;
    (void)state;

    node_start(&t, NULL);
    write_first_half();
    node_stop(&t);
    wkim_store *s = open_reader(data);
    wkim_store_close(open_reader(data));
    seek(&c, s, WKIM_STORE_USERS, "", 0);
    wkim_store_close(s);
    assert_int_equal(wkim_data_repair(data, NULL, NULL), WKIM_EBUSY);
    assert_int_equal(wkim_store_cursor_next(c), 1);
    wkim_store_cursor_close(c);
    node_start(&t, NULL);
}

static size_t heap_bytes(void)
{
    const struct mallinfo2 heap = mallinfo2();

    return heap.uordblks + heap.hblkhd;
}

static void a_cursor_over_64_mib_needs_a_fraction_of_that(void **state)
{
    wkim_store_cursor *c = NULL;
    char key[16];
    (void)state;

    node_start(&t, (const char *[]){ "storage.memtableSize", "128MB", NULL });
    for (int i = 0; i < 64; i++) {
        snprintf(key, sizeof(key), "%d", i);
        put(&t, "big", key, filler(WKIM_STORE_VALUE_MAX));
    }
    node_stop(&t);
    const size_t bound = heap_bytes() + (24u << 20);
    wkim_store *s = open_reader(data);
    seek(&c, s, WKIM_STORE_RECORDS, "", 0);
    for (int i = 0; i < 64; i++) {
        assert_int_equal(wkim_store_cursor_next(c), 1);
        assert_in_range(heap_bytes(), 0, bound);
    }
    wkim_store_cursor_close(c);
    wkim_store_close(s);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_backup_and_a_stopped_node_show_everything),
        TEST(a_node_killed_before_its_first_flush_shows_everything),
        TEST(the_log_is_applied_on_top_of_flushed_rows),
        TEST(killed_members_show_every_acknowledged_message),
        TEST(unusable_folders_are_refused_with_the_cause),
        TEST(readers_share_a_folder_until_their_last_cursor_closes),
        TEST(a_cursor_over_64_mib_needs_a_fraction_of_that),
    };

    if (argc == 4 && strcmp(argv[1], "--write") == 0) {
        snprintf(t.dir.path, sizeof(t.dir.path), "%s", argv[3]);
        node_start(&t, NULL);
        if (strcmp(argv[2], "both") == 0)
            write_first_half();
        write_second_half();
        raise(SIGKILL);
    }
    processes_main(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
