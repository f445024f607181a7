/* The store on disk: what survives, what is refused, what a checkpoint holds. */
#include "store/store.h"
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include "fixture.h"
#include "store/txn.h"
#include "base/clock.h"

static const struct wk_channel_key g1 = { 2, { (const uint8_t *)"g1", 2 } };

/* Batch i holds message i, a sender's position, a member, applied index i: one row per column. */
static int commit_entry(struct wk_txn *t, uint64_t i)
{
    static const uint8_t body[900];
    char uid[32];

    snprintf(uid, sizeof(uid), "u%08llu", (unsigned long long)i);
    wk_message_put(t, 5, &g1, i, wk_slice(body, sizeof(body)));
    wk_sent_put(t, 5, &g1, wk_str(uid), i);
    wk_member_put(t, 5, &g1, WK_LIST_SUBSCRIBER, wk_str(uid), &(struct wk_row_member){ .id = i });
    wk_applied_put(t, 5, &(struct wk_row_applied){ .index = i, .term = 1 });
    return wk_txn_commit(t, NULL);
}

static int count_message(void *arg, uint64_t seq, wkim_slice record)
{
    uint64_t *next = arg;

    assert_int_equal(record.n, 900);
    assert_int_equal(seq, ++*next);
    return 0;
}

static int count_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    uint64_t *next = arg;

    (void)uid;
    assert_int_equal(row->id, ++*next);
    return 0;
}

/* Every column ends exactly at the applied index; returns it. */
static uint64_t check_entries(struct wk_store *s)
{
    struct wk_row_applied a = { .index = 0, .term = 0 };
    uint64_t messages = 0, members = 0, sent;
    char uid[32];
    int rc = wk_applied_get(s, 5, &a);

    assert_true(rc == WKIM_OK || rc == WKIM_ENOTFOUND);
    assert_int_equal(wk_message_scan(s, 5, &g1, 0, UINT64_MAX, false, count_message, &messages), 0);
    assert_int_equal(wk_member_scan(s, 5, &g1, WK_LIST_SUBSCRIBER, wk_slice(NULL, 0), count_member,
                                    &members), 0);
    assert_int_equal(messages, a.index);
    assert_int_equal(members, a.index);
    for (uint64_t i = 1; i <= a.index + 50; i++) {
        snprintf(uid, sizeof(uid), "u%08llu", (unsigned long long)i);
        rc = wk_sent_get(s, 5, &g1, wk_str(uid), &sent);
        assert_int_equal(rc, i <= a.index ? WKIM_OK : WKIM_ENOTFOUND);
        assert_true(rc != WKIM_OK || sent == i);
    }
    return a.index;
}

static void orderly_close_keeps_everything(void **state)
{
    struct fixture *f = *state;

    for (uint64_t i = 1; i <= 100; i++)
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
    fixture_close(f);
    fixture_open(f);
    assert_int_equal(check_entries(f->store), 100);
}

/* Runs `how` (see main) in a process of its own that ends without closing the store.  It is this
 * program started anew: RocksDB's threads do not live on in a forked copy. */
static void in_dying_process(struct fixture *f, const char *how, uint64_t n)
{
    char number[24];
    int status;

    fixture_close(f);
    snprintf(number, sizeof(number), "%llu", (unsigned long long)n);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        execl("/proc/self/exe", "test_rocks", how, f->path, number, (char *)NULL);
        _exit(9);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
    fixture_open(f);
}

static void write_flush_write(struct fixture *f, uint64_t flushed)
{
    for (uint64_t i = 1; i <= flushed; i++)
        if (commit_entry(f->txn, i) != WKIM_OK)
            _exit(2);
    if (wk_store_flush(f->store, NULL) != WKIM_OK)
        _exit(3);
    for (uint64_t i = flushed + 1; i <= flushed + 20; i++)
        if (commit_entry(f->txn, i) != WKIM_OK)
            _exit(4);
}

static void crash_loses_only_what_was_not_flushed(void **state)
{
    struct fixture *f = *state;

    in_dying_process(f, "flush", 30);
    assert_int_equal(check_entries(f->store), 30);
}

/* Goes on behind what the process before left, as a replay of the log does: rows beyond the applied
 * index would be left-overs and no tear. */
static void write_many(struct fixture *f, uint64_t n)
{
    struct wk_row_applied a = { .index = 0, .term = 0 };
    const int rc = wk_applied_get(f->store, 5, &a);

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        _exit(2);
    for (uint64_t i = a.index + 1; i <= n; i++)
        if (commit_entry(f->txn, i) != WKIM_OK)
            _exit(2);
}

static void crash_between_background_flushes_tears_no_batch(void **state)
{
    struct fixture *f = *state;
    uint64_t most = 0;

    for (uint64_t n = 700; n <= 6300; n += 1400) {
        in_dying_process(f, "write", n);
        uint64_t kept = check_entries(f->store);
        assert_true(kept <= n);
        most = kept > most ? kept : most;
    }
    assert_true(most > 0); /* otherwise nothing was flushed and nothing was tried */
}

static void *flush_again_and_again(void *arg)
{
    for (;;)
        if (wk_store_flush(arg, NULL) != WKIM_OK)
            _exit(5);
    return NULL;
}

static void write_many_while_flushing(struct fixture *f, uint64_t n)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, flush_again_and_again, f->store) != 0)
        _exit(6);
    write_many(f, n);
}

static void crash_during_a_flush_tears_no_batch(void **state)
{
    struct fixture *f = *state;

    for (uint64_t n = 100; n <= 900; n += 160) {
        in_dying_process(f, "both", n);
        assert_true(check_entries(f->store) <= n);
    }
}

static void checkpoint_opens_as_a_store(void **state)
{
    struct fixture *f = *state;
    char path[320];
    struct wk_store *copy;

    for (uint64_t i = 1; i <= 40; i++)
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
    snprintf(path, sizeof(path), "%s/copy", f->dir);
    assert_int_equal(wk_store_checkpoint(f->store, path, NULL), WKIM_OK);
    assert_int_equal(wk_store_checkpoint(f->store, path, NULL), WKIM_EEXIST);
    for (uint64_t i = 41; i <= 50; i++)
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
    assert_int_equal(wk_store_open(&copy, path, NULL, NULL), WKIM_OK);
    assert_int_equal(check_entries(copy), 40);
    wk_store_close(copy);
    assert_int_equal(check_entries(f->store), 50);
}

static void rewrite_format(struct fixture *f, const char *text)
{
    char path[320];

    snprintf(path, sizeof(path), "%s/FORMAT", f->path);
    if (!text) {
        assert_int_equal(unlink(path), 0);
        return;
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    assert_int_equal(fclose(file), 0);
}

static void newer_and_damaged_formats_are_refused(void **state)
{
    char newer[32], same[32], says[64];
    const struct {
        const char *text;
        int code;
    } cases[] = {
        { newer, WKIM_EVERSION },             { "wkim store 0\n", WKIM_ECORRUPT },
        { "wkim store x\n", WKIM_ECORRUPT },  { "wkim store 1", WKIM_ECORRUPT },
        { "", WKIM_ECORRUPT },                { "something else\n", WKIM_ECORRUPT },
        { "wkim store 99999999999999999999999\n", WKIM_ECORRUPT }, { NULL, WKIM_ECORRUPT },
    };
    struct fixture *f = *state;
    struct wkim_error err;
    struct wk_store *s;

    snprintf(newer, sizeof(newer), "wkim store %u\n", WK_STORE_FORMAT + 1);
    snprintf(same, sizeof(same), "wkim store %u\n", WK_STORE_FORMAT);
    snprintf(says, sizeof(says), "format %u is newer than %u", WK_STORE_FORMAT + 1,
             WK_STORE_FORMAT);
    fixture_close(f);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        rewrite_format(f, cases[i].text);
        assert_int_equal(wk_store_open(&s, f->path, NULL, &err), cases[i].code);
        assert_int_equal(err.code, cases[i].code);
        assert_non_null(strstr(err.text, f->path));
        assert_int_equal(wk_store_format(f->path, false, &err), cases[i].code);
        const int mended = cases[i].code == WKIM_ECORRUPT ? WKIM_OK : cases[i].code;
        assert_int_equal(wk_store_format(f->path, true, &err), mended);
        assert_int_equal(wk_store_format(f->path, false, &err), mended);
        rewrite_format(f, "");
    }
    rewrite_format(f, newer);
    assert_int_equal(wk_store_open(&s, f->path, NULL, &err), WKIM_EVERSION);
    assert_non_null(strstr(err.text, says));
    rewrite_format(f, same);
    fixture_open(f);
}

/* Its applied indexes stood elsewhere; without them the log would be applied once more. */
static void a_store_of_format_1_is_read_and_gets_the_present_format(void **state)
{
    struct fixture *f = *state;
    struct wk_row_applied a = { .index = 0, .term = 0 };
    struct wk_key k;
    char path[320], text[32] = "", present[32];

    wk_key_init(&k, 5, WK_TABLE_APPLIED);
    struct wk_buf *b = wk_txn_put_begin(f->txn, WK_COLUMN_QUEUES, &k, 17);
    wk_buf_u8(b, 1);
    wk_buf_u64(b, 30);
    wk_buf_u64(b, 2);
    wk_txn_put_end(f->txn);
    assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    fixture_close(f);
    rewrite_format(f, "wkim store 1\n");
    fixture_open(f);
    assert_int_equal(wk_applied_get(f->store, 5, &a), WKIM_OK);
    assert_true(a.index == 30 && a.term == 2);
    wk_applied_put(f->txn, 5, &(struct wk_row_applied){ .index = 31, .term = 2 });
    assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    assert_int_equal(wk_applied_get(f->store, 5, &a), WKIM_OK);
    assert_true(a.index == 31);
    snprintf(path, sizeof(path), "%s/FORMAT", f->path);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    assert_non_null(fgets(text, sizeof(text), file));
    assert_int_equal(fclose(file), 0);
    snprintf(present, sizeof(present), "wkim store %u\n", WK_STORE_FORMAT);
    assert_string_equal(text, present);
}

static void second_opener_and_bad_paths_are_refused(void **state)
{
    struct fixture *f = *state;
    struct wkim_error err;
    struct wk_store *s;
    char path[320];

    assert_int_equal(wk_store_open(&s, f->path, NULL, &err), WKIM_EIO);
    snprintf(path, sizeof(path), "%s/FORMAT/below", f->path);
    assert_int_equal(wk_store_open(&s, path, NULL, &err), WKIM_EIO);
    assert_non_null(strstr(err.text, path));
    snprintf(path, sizeof(path), "%s/FORMAT", f->path);
    assert_int_equal(wk_store_open(&s, path, NULL, &err), WKIM_EIO);
}

static void damaged_table_files_are_reported(void **state)
{
    struct fixture *f = *state;
    char command[700];
    uint64_t n = 0;

    for (uint64_t i = 1; i <= 500; i++)
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
    fixture_close(f);
    snprintf(command, sizeof(command),
             "for x in %s/rows/*.sst; do printf garbage | dd of=$x bs=1 seek=100 conv=notrunc "
             "2>/dev/null; done", f->path);
    assert_int_equal(system(command), 0);
    struct wkim_error err;
    int rc = wk_store_open(&f->store, f->path, NULL, &err);
    if (rc == WKIM_OK) {
        assert_int_equal(wk_txn_new(&f->txn, f->store), WKIM_OK);
        assert_int_equal(wk_message_scan(f->store, 5, &g1, 0, UINT64_MAX, false, count_message, &n),
                         WKIM_ECORRUPT);
    } else {
        assert_int_equal(rc, WKIM_ECORRUPT);
        f->store = NULL;
        snprintf(command, sizeof(command), "rm -rf %s", f->path);
        assert_int_equal(system(command), 0);
        fixture_open(f);
    }
}

static int count(void *arg, uint64_t seq, wkim_slice record)
{
    (void)seq;
    (void)record;
    ++*(uint64_t *)arg;
    return 0;
}

/* A wrong byte in the middle of the largest table costs the rows of its block, of slots that are
 * named. */
static void what_still_reads_is_written_anew(void **state)
{
    struct fixture *f = *state;
    struct wk_store *look, *fresh;
    struct wk_row_channel row = { 0 };
    char command[1400], path[320];
    uint64_t text[30], lost = 0;
    bool bad[9] = { false };
    struct wk_rng r;

    wk_rng_seed(&r, 1);
    for (uint32_t slot = 1; slot <= 8; slot++) {
        for (uint64_t seq = 1; seq <= 300; seq++) {
            for (size_t i = 0; i < 30; i++)
                text[i] = wk_rng_next(&r);
            wk_message_put(f->txn, slot, &g1, seq, wk_slice(text, sizeof(text)));
        }
        wk_channel_put(f->txn, slot, &g1, &row);
        assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    }
    fixture_close(f);
    snprintf(command, sizeof(command),
             "f=$(ls -S %s/rows/*.sst | head -1); n=$(($(stat -c %%s $f) / 2)); "
             "printf x | dd of=$f bs=1 seek=$n conv=notrunc 2>/dev/null", f->path);
    assert_int_equal(system(command), 0);
    assert_int_equal(wk_store_look(&look, f->path, NULL), WKIM_OK);
    for (uint32_t slot = 1; slot <= 8; slot++)
        bad[slot] = wk_store_look_slot(look, slot, NULL) != WKIM_OK;
    snprintf(path, sizeof(path), "%s/fresh", f->dir);
    assert_int_equal(wk_store_salvage(f->path, look, path, NULL), WKIM_OK);
    wk_store_close(look);
    assert_int_equal(wk_store_open(&fresh, path, NULL, NULL), WKIM_OK);
    for (uint32_t slot = 1; slot <= 8; slot++) {
        uint64_t n = 0;
        assert_int_equal(wk_message_scan(fresh, slot, &g1, 0, UINT64_MAX, false, count, &n), 0);
        assert_int_equal(wk_channel_get(fresh, slot, &g1, &row), WKIM_OK);
        assert_true(bad[slot] || n == 300);
        lost += 300 - n;
    }
    assert_in_range(lost, 1, 200);
    wk_store_close(fresh);
    snprintf(command, sizeof(command), "rm -rf %s", f->path);
    assert_int_equal(system(command), 0);
    fixture_open(f);
}

static void shell_in_rows(const struct fixture *f, const char *command)
{
    char line[900];

    snprintf(line, sizeof(line), "cd %s/rows && %s", f->path, command);
    assert_int_equal(system(line), 0);
}

static void put_random(struct fixture *f, const struct wk_channel_key *key, uint64_t from,
                       uint64_t to)
{
    uint64_t text[120];
    struct wk_rng r;

    wk_rng_seed(&r, from);
    for (uint64_t seq = from; seq <= to; seq++) {
        for (size_t i = 0; i < 120; i++)
            text[i] = wk_rng_next(&r);
        wk_message_put(f->txn, 1, key, seq, wk_slice(text, sizeof(text)));
    }
    assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
}

/* The fixture goes on with what is saved of its closed store, which has damage in slot 1 or does
 * not open. */
static void go_on_salvaged(struct fixture *f)
{
    struct wk_store *look = NULL;
    char path[320];

    snprintf(path, sizeof(path), "%s/fresh", f->dir);
    const int rc = wk_store_look(&look, f->path, NULL);
    assert_int_equal(look ? wk_store_look_slot(look, 1, NULL) : rc, WKIM_ECORRUPT);
    assert_int_equal(wk_store_salvage(f->path, look, path, NULL), WKIM_OK);
    wk_store_close(look);
    shell_in_rows(f, "s=$(dirname $PWD); cd ../..; rm -r $s; mv fresh $s");
    fixture_open(f);
}

static uint64_t messages_of(struct fixture *f, const struct wk_channel_key *key)
{
    uint64_t n = 0;

    assert_int_equal(wk_message_scan(f->store, 1, key, 0, UINT64_MAX, false, count, &n), 0);
    return n;
}

/* Blocks hold 17 of these messages.  The first and last are damaged, and one between them. */
static void a_long_id_costs_no_more_than_the_damaged_blocks(void **state)
{
    struct fixture *f = *state;
    char id[300];
    const struct wk_channel_key key = { 2, wk_slice(memset(id, 'x', sizeof(id)), sizeof(id)) };

    put_random(f, &key, 1, 1000);
    fixture_close(f);
    shell_in_rows(f, "f=$(ls -S *.sst | head -1); for n in 2000 300000 965000; do "
                     "printf xx | dd of=$f bs=1 seek=$n conv=notrunc 2>/dev/null; done");
    go_on_salvaged(f);
    assert_in_range(messages_of(f, &key), 1000 - 3 * 18, 1000 - 18);
}

/* The one block of the newer table spans all keys of the older one. */
static void a_damaged_block_costs_nothing_of_other_tables(void **state)
{
    struct fixture *f = *state;

    put_random(f, &g1, 2, 999);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    put_random(f, &g1, 1, 1);
    put_random(f, &g1, 1000, 1005);
    fixture_close(f);
    shell_in_rows(f, "f=$(ls -S *.sst | sed -n 2p); "
                     "printf xx | dd of=$f bs=1 seek=2000 conv=notrunc 2>/dev/null");
    go_on_salvaged(f);
    assert_int_equal(messages_of(f, &g1), 998);
}

static void a_damaged_block_costs_no_more_without_a_manifest(void **state)
{
    struct fixture *f = *state;

    put_random(f, &g1, 1, 1000);
    fixture_close(f);
    shell_in_rows(f, "rm MANIFEST*; f=$(ls -S *.sst | head -1); "
                     "printf xx | dd of=$f bs=1 seek=300000 conv=notrunc 2>/dev/null");
    go_on_salvaged(f);
    assert_in_range(messages_of(f, &g1), 1000 - 18, 999);
}

#define MODEL_TABLE 64
#define MODEL_ROWS 20000

/* Random writes, to the store and to a model of it.  The range is long enough to be one write. */
static void change_rows(struct fixture *f, uint8_t *model, uint8_t round, struct wk_rng *r)
{
    const uint32_t from = (uint32_t)(wk_rng_next(r) % (MODEL_ROWS / 2)), to = from + MODEL_ROWS / 2;
    char key[16], end[16];

    for (int i = 0; i < 2 * MODEL_ROWS; i++) {
        const uint32_t at = (uint32_t)(wk_rng_next(r) % MODEL_ROWS);
        snprintf(key, sizeof(key), "%08u", at);
        model[at] = i % 8 ? round : 0;
        if (model[at])
            wk_row_put(f->txn, 1, MODEL_TABLE, wk_str(key), wk_slice(&round, 1));
        else
            wk_row_delete(f->txn, 1, MODEL_TABLE, wk_str(key));
        if (i != 2 * MODEL_ROWS - 500)
            continue;
        commit(f);
        snprintf(key, sizeof(key), "%08u", from);
        snprintf(end, sizeof(end), "%08u", to);
        wk_row_delete_range(f->txn, 1, MODEL_TABLE, wk_str(key), wk_str(end));
        memset(model + from, 0, to - from);
    }
    commit(f);
}

static int note_row(void *arg, wkim_slice key, wkim_slice value)
{
    char number[9] = "";

    ((uint8_t *)arg)[atoi(memcpy(number, key.p, 8))] = value.p[0];
    return 0;
}

static void scan_rows(struct wk_store *s, uint8_t *found)
{
    memset(found, 0, MODEL_ROWS);
    assert_int_equal(wk_row_scan(s, 1, MODEL_TABLE, WK_LIT(""), WK_LIT(""), note_row, found), 0);
}

/* Every fourth flush begins a merge.  A reader keeps what the second one reads from being deleted,
 * and links to that are in the folder "sources".  Then the MANIFEST is lost, and `kill` makes the
 * files what a kill would have left. */
static void check_salvage_after_merges(struct fixture *f, const char *kill)
{
    uint8_t model[MODEL_ROWS] = { 0 }, found[MODEL_ROWS];
    struct wk_store *reader = NULL;
    struct wk_rng r;

    fixture_close(f); /* for memtables so large that only this test flushes */
    assert_int_equal(wk_store_open(&f->store, f->path, NULL, NULL), WKIM_OK);
    assert_int_equal(wk_txn_new(&f->txn, f->store), WKIM_OK);
    wk_rng_seed(&r, 1);
    for (uint8_t round = 1; round <= 10; round++) {
        if (round % 4 != 0)
            change_rows(f, model, round, &r);
        if (round == 8) {
            shell_in_rows(f, "mkdir ../sources; ln $(grep -ls queues *.sst) ../sources");
            assert_int_equal(wk_store_cut(&reader, f->store, 1), WKIM_OK);
            scan_rows(reader, found);
        }
        assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
        if (round == 4)
            shell_in_rows(f, "timeout 60 sh -c 'until [ $(grep -ls queues *.sst | wc -l) = 1 ]; "
                             "do sleep 0.01; done'");
        if (round == 8)
            shell_in_rows(f, "n=$(ls ../sources | head -1); "
                             "timeout 60 sh -c \"until grep -q ${n%.sst} MERGED; do :; done\"");
    }
    shell_in_rows(f, "cp MERGED ..");
    wk_store_close(reader);
    fixture_close(f);
    shell_in_rows(f, "rm MANIFEST* MERGED");
    shell_in_rows(f, kill);
    go_on_salvaged(f);
    scan_rows(f->store, found);
    assert_memory_equal(found, model, sizeof(model));
}

static void a_merge_that_was_killed_at_its_end_changes_no_row(void **state)
{
    check_salvage_after_merges(*state, "ln -f ../sources/* .");
}

static void a_merge_that_was_killed_while_it_deleted_changes_no_row(void **state)
{
    check_salvage_after_merges(*state, "mv ../MERGED $(ls ../sources/* | head -2) .");
}

/* Else the applied index would stand in front of rows that are not there. */
static void a_flush_that_was_killed_between_its_tables_does_not_count(void **state)
{
    struct fixture *f = *state;

    for (uint64_t i = 1; i <= 200; i++) {
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
        if (i % 100 == 0)
            assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
        if (i == 100)
            shell_in_rows(f, "cp FLUSHED ..");
    }
    fixture_close(f);
    shell_in_rows(f, "rm MANIFEST*; mv ../FLUSHED .; "
                     "truncate -s 500 $(grep -l metadata *.sst | tail -1)");
    go_on_salvaged(f);
    assert_int_equal(check_entries(f->store), 100);
}

static void a_manifest_without_its_end_is_refused_and_no_table_deleted(void **state)
{
    struct fixture *f = *state;
    struct wk_store *s;
    wkim_error err;

    put_random(f, &g1, 1, 10);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    fixture_close(f);
    shell_in_rows(f, "cp MANIFEST* ../whole; ls *.sst > ../tables; truncate -s -1 MANIFEST*");
    assert_int_equal(wk_store_open(&s, f->path, NULL, &err), WKIM_ECORRUPT);
    assert_non_null(strstr(err.text, "MANIFEST"));
    assert_int_equal(wk_store_look(&s, f->path, NULL), WKIM_ECORRUPT);
    shell_in_rows(f, "ls *.sst | cmp - ../tables && cp ../whole MANIFEST*");
    fixture_open(f);
    assert_int_equal(messages_of(f, &g1), 10);
}

/* The small tables hold nothing but the marker of the flush. */
static void a_damaged_marker_is_found_and_stops_no_flush(void **state)
{
    struct fixture *f = *state;
    struct wk_store *look;

    put_random(f, &g1, 1, 10);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    fixture_close(f);
    shell_in_rows(f, "for f in $(find . -name '*.sst' -size -4k); do "
                     "printf xx | dd of=$f bs=1 seek=12 conv=notrunc 2>/dev/null; done");
    assert_int_equal(wk_store_look(&look, f->path, NULL), WKIM_OK);
    assert_int_equal(wk_store_look_rest(look, 8, NULL), WKIM_ECORRUPT);
    wk_store_close(look);
    fixture_open(f);
    put_random(f, &g1, 11, 20);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    assert_int_equal(messages_of(f, &g1), 20);
}

/* The descriptors of the tables become those of a folder, so that each read fails. */
static void a_disk_that_fails_is_not_taken_for_damage(void **state)
{
    struct fixture *f = *state;
    struct wk_store *look;
    char link[64], path[400];

    put_random(f, &g1, 1, 100);
    fixture_close(f);
    assert_int_equal(wk_store_look(&look, f->path, NULL), WKIM_OK);
    const int folder = open(f->path, O_RDONLY | O_CLOEXEC);
    for (int fd = 0; fd < 200; fd++) {
        snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
        const ssize_t n = readlink(link, path, sizeof(path));
        if (n > 4 && memcmp(path + n - 4, ".sst", 4) == 0)
            assert_int_equal(dup2(folder, fd), fd);
    }
    close(folder);
    assert_int_equal(wk_store_look_slot(look, 1, NULL), WKIM_EIO);
    shell_in_rows(f, "f=$(ls -S *.sst | head -1); mv $f ..; mkdir $f; touch $f/$(seq -s '' 100)");
    snprintf(path, sizeof(path), "%s/fresh", f->dir);
    assert_int_equal(wk_store_salvage(f->path, look, path, NULL), WKIM_EIO);
    assert_int_equal(wk_store_salvage(f->path, NULL, path, NULL), WKIM_EIO);
    wk_store_close(look);
    shell_in_rows(f, "rm -r *.sst/; mv ../*.sst .");
    fixture_open(f);
}

/* Half of the rows belong to another channel, so that no file may go as a whole. */
static void deleted_messages_give_their_space_back(void **state)
{
    struct fixture *f = *state;
    const struct wk_channel_key other = { 2, WK_LIT("other") };
    struct wk_store_stats st;
    struct wk_rng r;
    uint64_t text[40], end;

    wk_rng_seed(&r, 1);
    for (uint64_t seq = 1; seq <= 20000; seq++) {
        for (size_t i = 0; i < 40; i++)
            text[i] = wk_rng_next(&r);
        wk_message_put(f->txn, 5, &g1, seq, wk_slice(text, sizeof(text)));
        wk_message_put(f->txn, 5, &other, seq, wk_slice(text, sizeof(text)));
        if (seq % 100 == 0)
            assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    }
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    wk_store_stats(f->store, &st);
    const uint64_t full = st.disk_bytes;
    for (uint64_t seq = 1; seq <= 19900; seq++) {
        wk_message_delete(f->txn, 5, &g1, seq);
        if (seq % 100 == 0)
            assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    }
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    end = wk_now_ms() + 30000;
    do
        wk_store_stats(f->store, &st);
    while (st.disk_bytes > full * 6 / 10 && wk_now_ms() < end);
    assert_in_range(st.disk_bytes, full * 4 / 10, full * 6 / 10);
}

static void *flush_often(void *arg)
{
    for (int i = 0; i < 20; i++)
        if (wk_store_flush(arg, NULL) != WKIM_OK)
            return arg;
    return NULL;
}

static void flushes_at_once_all_succeed(void **state)
{
    struct fixture *f = *state;
    pthread_t threads[2];
    void *failed;

    for (int i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, flush_often, f->store), 0);
    for (int i = 0; i < 2; i++) {
        pthread_join(threads[i], &failed);
        assert_null(failed);
    }
}

static size_t heap_bytes(void)
{
    const struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
}

/* Each block has a key in the index of its file: these would be 32 MiB, with a cache of 8. */
static void long_ids_take_no_memory_once_they_are_in_files(void **state)
{
    static const uint8_t id[4000], body[16384];
    const struct wk_channel_key channel = { 6, { id, sizeof(id) } };
    struct fixture *f = *state;
    const size_t before = heap_bytes();

    for (uint64_t i = 1; i <= 8192; i++) {
        wk_message_put(f->txn, 5, &channel, i, wk_slice(body, sizeof(body)));
        assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    }
    fixture_close(f);
    fixture_open(f);
    assert_in_range(heap_bytes(), 0, before + (24u << 20));
}

static void statistics_grow_with_what_is_stored(void **state)
{
    struct fixture *f = *state;
    struct wk_store_stats st;

    for (uint64_t i = 1; i <= 1000; i++)
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    wk_store_stats(f->store, &st);
    assert_true(st.memtable_bytes > 0);
    assert_true(st.disk_bytes > 1000);
    assert_false(wk_store_stalled(f->store));
}

static int die(const char *how, const char *path, uint64_t n)
{
    struct wk_store_options opt = { .cache_bytes = 8u << 20,
                                    .memtable_bytes = 256u << 10,
                                    .background_threads = 1 };
    struct fixture f;

    if (wk_store_open(&f.store, path, &opt, NULL) != WKIM_OK ||
        wk_txn_new(&f.txn, f.store) != WKIM_OK)
        return 1;
    if (strcmp(how, "flush") == 0)
        write_flush_write(&f, n);
    else if (strcmp(how, "write") == 0)
        write_many(&f, n);
    else
        write_many_while_flushing(&f, n);
    _exit(0);
}

int main(int argc, char **argv)
{
    if (argc == 4)
        return die(argv[1], argv[2], strtoull(argv[3], NULL, 10));

    const struct CMUnitTest tests[] = {
        DISK(orderly_close_keeps_everything),
        DISK(crash_loses_only_what_was_not_flushed),
        DISK(crash_between_background_flushes_tears_no_batch),
        DISK(crash_during_a_flush_tears_no_batch),
        DISK(checkpoint_opens_as_a_store),
        DISK(newer_and_damaged_formats_are_refused),
        DISK(a_store_of_format_1_is_read_and_gets_the_present_format),
        DISK(second_opener_and_bad_paths_are_refused),
        DISK(damaged_table_files_are_reported),
        DISK(what_still_reads_is_written_anew),
        DISK(a_long_id_costs_no_more_than_the_damaged_blocks),
        DISK(a_damaged_block_costs_nothing_of_other_tables),
        DISK(a_damaged_block_costs_no_more_without_a_manifest),
        DISK(a_merge_that_was_killed_at_its_end_changes_no_row),
        DISK(a_merge_that_was_killed_while_it_deleted_changes_no_row),
        DISK(a_flush_that_was_killed_between_its_tables_does_not_count),
        DISK(a_manifest_without_its_end_is_refused_and_no_table_deleted),
        DISK(a_damaged_marker_is_found_and_stops_no_flush),
        DISK(a_disk_that_fails_is_not_taken_for_damage),
        DISK(deleted_messages_give_their_space_back),
        DISK(flushes_at_once_all_succeed),
        DISK(long_ids_take_no_memory_once_they_are_in_files),
        DISK(statistics_grow_with_what_is_stored),
    };
    return cmocka_run_group_tests_name("rocks", tests, NULL, NULL);
}
