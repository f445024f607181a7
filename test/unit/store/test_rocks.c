/* The store on disk: what survives, what is refused, what a checkpoint holds. */
#include "store/store.h"
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include "entries.h"
#include "reexec.h"
#include "store/part.h"
#include "store/sent.h"
#include "store/txn.h"
#include "base/clock.h"
#include "base/hash.h"

static void orderly_close_keeps_everything(void **state)
{
    struct fixture *f = *state;

    for (uint64_t i = 1; i <= 100; i++)
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
    fixture_close(f);
    fixture_open(f);
    assert_int_equal(check_entries(f->store), 100);
}

enum { SENT_SLOTS = 4, SENT_USERS = 300 };
static const uint32_t sent_slots[SENT_SLOTS] = { 0, 1, 7, 300 };

struct sent_scan {
    const uint64_t *expected; /* by user; 0: no row */
    struct wk_buf last_key;
    size_t rows;
    bool descending;
};

static int check_sent_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct sent_scan *s = arg;
    const int order = wk_slice_cmp(key, wk_buf_slice(&s->last_key));
    uint16_t user;

    assert_true(!s->rows++ || (s->descending ? order < 0 : order > 0));
    wk_buf_clear(&s->last_key);
    wk_buf_bytes(&s->last_key, key.p, key.n);
    memcpy(&user, key.p + key.n - sizeof(user), sizeof(user));
    assert_int_equal(wk_sent_last_of(wk_slice(value.p + 1, value.n - 1)), s->expected[user]);
    return WKIM_OK;
}

static void check_sent(struct wk_store *store, uint32_t slot, const uint64_t *expected,
                       bool descending)
{
    struct sent_scan s = { .expected = expected, .descending = descending };
    struct wk_key lo, hi;
    size_t rows = 0;

    wk_key_init(&lo, slot, WK_TABLE_SENT);
    wk_key_init(&hi, slot, WK_TABLE_SENT + 1);
    const struct wk_range r = { wk_key_slice(&lo), wk_key_slice(&hi), descending, false };
    assert_int_equal(wk_store_scan(store, WK_COLUMN_INDEX, &r, check_sent_row, &s), WKIM_OK);
    for (size_t user = 0; user < SENT_USERS; user++)
        rows += expected[user] != 0;
    assert_int_equal(s.rows, rows);
    wk_buf_fini(&s.last_key);
}

/* The hash table keeps what earlier scans have sorted, so writes and scans take turns here. */
static void scans_of_senders_follow_every_write(void **state)
{
    static const uint64_t none[SENT_USERS];
    const struct wk_channel_key chat = { 2, WK_LIT("chat") };
    uint64_t now[SENT_SLOTS][SENT_USERS] = { 0 }, before[SENT_SLOTS][SENT_USERS];
    struct fixture *f = *state;
    struct wk_store *cut;

    for (uint64_t turn = 1; turn <= 12; turn++) {
        memcpy(before, now, sizeof(now));
        assert_int_equal(wk_store_cut_all(&cut, f->store), WKIM_OK);
        check_sent(cut, sent_slots[0], before[0], false);
        for (uint64_t i = 0; i < 400; i++) {
            const uint64_t random = wk_hash64(&i, sizeof(i), turn), slot = random % SENT_SLOTS;
            const uint16_t user = (uint16_t)((random >> 8) % SENT_USERS);
            const wkim_slice uid = wk_slice(&user, sizeof(user));

            now[slot][user] = (random >> 32) % 4 ? turn * 1000 + i : 0;
            if (now[slot][user])
                wk_sent_put(f->txn, sent_slots[slot], &chat, uid, now[slot][user]);
            else
                wk_sent_delete(f->txn, sent_slots[slot], &chat, uid);
        }
        commit(f);
        if (turn % 5 == 0)
            assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
        for (size_t slot = turn % 2; slot < SENT_SLOTS; slot++) {
            check_sent(f->store, sent_slots[slot], now[slot], turn % 3 == 0);
            check_sent(cut, sent_slots[slot], before[slot], false);
            check_sent(f->store, sent_slots[slot] + 2, none, turn % 3 == 0);
        }
        wk_store_close(cut);
    }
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
        test_reexec((const char *[]){ how, f->path, number, NULL });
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

static void reading_a_cut_leaves_the_cache_alone(void **state)
{
    struct fixture *f = *state;
    struct wk_store_stats after_cut, after_read;
    struct wk_store *cut;

    for (uint64_t i = 1; i <= 2000; i++)
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    assert_int_equal(wk_store_cut_all(&cut, f->store), WKIM_OK);
    assert_int_equal(check_entries(cut), 2000);
    wk_store_close(cut);
    wk_store_stats(f->store, &after_cut);
    assert_int_equal(check_entries(f->store), 2000);
    wk_store_stats(f->store, &after_read);
    assert_true(after_cut.cache_bytes < after_read.cache_bytes / 4);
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
    snprintf(present, sizeof(present), "wkim store %u\n", WK_STORE_FORMAT_OF(1));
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
    end = wk_now_ms() + 400000; /* compactions yield to every other process */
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
    /* ThreadSanitizer's _exit would report the threads that a crash does not join. */
    return (int)syscall(SYS_exit_group, 0);
}

int main(int argc, char **argv)
{
    if (argc == 4)
        return die(argv[1], argv[2], strtoull(argv[3], NULL, 10));

    const struct CMUnitTest tests[] = {
        DISK(orderly_close_keeps_everything),
        DISK(scans_of_senders_follow_every_write),
        DISK(crash_loses_only_what_was_not_flushed),
        DISK(crash_between_background_flushes_tears_no_batch),
        DISK(crash_during_a_flush_tears_no_batch),
        DISK(checkpoint_opens_as_a_store),
        DISK(reading_a_cut_leaves_the_cache_alone),
        DISK(newer_and_damaged_formats_are_refused),
        DISK(a_store_of_format_1_is_read_and_gets_the_present_format),
        DISK(second_opener_and_bad_paths_are_refused),
        DISK(damaged_table_files_are_reported),
        DISK(deleted_messages_give_their_space_back),
        DISK(flushes_at_once_all_succeed),
        DISK(long_ids_take_no_memory_once_they_are_in_files),
        DISK(statistics_grow_with_what_is_stored),
    };
    return cmocka_run_group_tests_name("rocks", tests, NULL, NULL);
}
