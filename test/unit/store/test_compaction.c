/* Compactions on a disk of a chosen size: the room they take, what they write and free. */
#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/statvfs.h>
#include <time.h>
#include "base/clock.h"
#include "fixture.h"

#define MB (UINT64_C(1) << 20)
#define DAY_S 86400
#define CHATS 200
#define ROW_BYTES 1000
#define INTERPOSED __attribute__((visibility("default")))

static char rows[400];
static _Atomic uint64_t disk_bytes, peak_bytes, written_bytes;
static _Atomic time_t ahead_s;
static struct chat {
    uint64_t removed, last;
} chats[CHATS];

static uint64_t used_bytes(void)
{
    DIR *d = opendir(rows);
    uint64_t sum = 0;
    struct stat st;

    for (const struct dirent *e; d && (e = readdir(d));)
        if (strstr(e->d_name, ".sst") && fstatat(dirfd(d), e->d_name, &st, 0) == 0)
            sum += (uint64_t)st.st_size;
    if (d)
        closedir(d);
    return sum;
}

INTERPOSED int statvfs(const char *restrict path, struct statvfs *restrict out)
{
    const uint64_t used = used_bytes(), size = disk_bytes;

    (void)path;
    *out = (struct statvfs){ .f_frsize = 1, .f_blocks = size };
    out->f_bavail = size > used ? size - used : 0;
    return 0;
}

/* RocksDB calls this once for each table, when it is complete. */
INTERPOSED int fdatasync(int fd)
{
    char link[64], path[500] = "";

    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof(path) - 1) <= 0 || !strstr(path, ".sst"))
        return 0;
    written_bytes += (uint64_t)lseek(fd, 0, SEEK_CUR);
    const uint64_t used = used_bytes();
    if (used > peak_bytes)
        peak_bytes = used;
    return 0;
}

INTERPOSED int fsync(int fd)
{
    return fdatasync(fd);
}

INTERPOSED time_t time(time_t *out)
{
    const time_t now = (time_t)(wk_wall_ms() / 1000) + ahead_s;

    return out ? *out = now : now;
}

static void reopen(struct fixture *f, uint64_t purge_s)
{
    const struct wk_store_options opt = { .memtable_bytes = MB,
                                          .reserve_bytes = 256 * MB,
                                          .purge_s = purge_s };

    fixture_close(f);
    assert_int_equal(wk_store_open(&f->store, f->path, &opt, NULL), WKIM_OK);
    assert_int_equal(wk_txn_new(&f->txn, f->store), WKIM_OK);
}

static struct fixture *begin(void **state, uint64_t disk)
{
    struct fixture *f = *state;

    fixture_close(f);
    snprintf(rows, sizeof(rows), "%s/rows", f->path);
    memset(chats, 0, sizeof(chats));
    disk_bytes = disk;
    peak_bytes = written_bytes = 0;
    ahead_s = 0;
    reopen(f, 0);
    return f;
}

static void pause_until(uint64_t deadline_ms)
{
    assert_true(wk_now_ms() < deadline_ms);
    nanosleep(&(struct timespec){ 0, 10000000 }, NULL);
}

static void settle(struct fixture *f)
{
    const uint64_t deadline_ms = wk_now_ms() + 300000;
    struct wk_store_stats stats;

    commit(f);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    for (wk_store_stats(f->store, &stats); stats.compactions; wk_store_stats(f->store, &stats))
        pause_until(deadline_ms);
}

static void until_used_is_below(uint64_t bytes)
{
    for (const uint64_t deadline_ms = wk_now_ms() + 300000; used_bytes() >= bytes;)
        pause_until(deadline_ms);
}

static struct wk_channel_key key_of(int chat)
{
    static char id[16];

    snprintf(id, sizeof(id), "chat%d", chat);
    return (struct wk_channel_key){ 2, wk_str(id) };
}

/* Nothing to compress.  The bytes follow from the chat and the sequence number. */
static wkim_slice text_of(int chat, uint64_t seq, size_t bytes)
{
    static uint64_t words[MB / 8];
    uint64_t x = (seq * CHATS + (uint64_t)chat) * UINT64_C(0x9e3779b97f4a7c15);

    for (size_t i = 0; i <= bytes / 8; i++)
        words[i] = x = (x ^ x >> 29) * UINT64_C(0xbf58476d1ce4e5b9) + 1;
    return wk_slice(words, bytes);
}

static void append(struct fixture *f, int chat, int count, size_t bytes)
{
    const struct wk_channel_key key = key_of(chat);

    while (count-- > 0) {
        const uint64_t seq = ++chats[chat].last;
        wk_message_put(f->txn, 1, &key, seq, text_of(chat, seq, bytes));
    }
}

static void trim(struct fixture *f, int chat, uint64_t count)
{
    const struct wk_channel_key key = key_of(chat);

    while (count-- > 0)
        wk_message_delete(f->txn, 1, &key, ++chats[chat].removed);
}

/* Each day adds 0.4 MB, and removes `removed` messages of each chat. */
static void live(struct fixture *f, int days, uint64_t removed)
{
    while (days-- > 0) {
        for (int chat = 0; chat < CHATS; chat++) {
            append(f, chat, 2, ROW_BYTES);
            trim(f, chat, removed);
        }
        settle(f);
    }
}

struct reading {
    int chat;
    uint64_t seq;
};

static int expect_next(void *arg, uint64_t seq, wkim_slice record)
{
    struct reading *r = arg;

    assert_int_equal(seq, ++r->seq);
    assert_true(wk_slice_eq(record, text_of(r->chat, seq, record.n)));
    return 0;
}

static void assert_whole(struct fixture *f)
{
    for (int chat = 0; chat < CHATS; chat++) {
        const struct wk_channel_key key = key_of(chat);
        struct reading r = { chat, chats[chat].removed };

        assert_int_equal(wk_message_scan(f->store, 1, &key, 0, UINT64_MAX, false, expect_next, &r),
                         WKIM_OK);
        assert_int_equal(r.seq, chats[chat].last);
    }
}

static bool tables_hold(int chat, uint64_t seq)
{
    static char content[16 * MB];
    const wkim_slice text = text_of(chat, seq, ROW_BYTES);
    DIR *d = opendir(rows);
    bool found = false;

    for (const struct dirent *e; d && !found && (e = readdir(d));) {
        const int fd = openat(dirfd(d), e->d_name, O_RDONLY);
        const ssize_t n = read(fd, content, sizeof(content));

        found = n > 0 && memmem(content, (size_t)n, text.p + 100, 32);
        close(fd);
    }
    if (d)
        closedir(d);
    return found;
}

static void steady_retention_stays_out_of_the_reserve(void **state)
{
    struct fixture *f = begin(state, 20 * MB);

    live(f, 40, 0);
    assert_true(used_bytes() > disk_bytes * 78 / 100);
    live(f, 25, 2);
    assert_in_range(peak_bytes, 0, disk_bytes * 95 / 100);
    assert_whole(f);
}

static void steady_retention_writes_a_byte_a_few_times(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);

    live(f, 20, 0);
    const uint64_t stored = used_bytes();
    written_bytes = 0;
    live(f, 40, 2);
    assert_in_range(written_bytes, 2 * stored, 2 * stored * 8);
    assert_in_range(used_bytes(), 0, stored * 16 / 10);
    assert_whole(f);
}

static void deleting_frees_a_disk_that_is_in_its_reserve(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);

    live(f, 50, 0);
    disk_bytes = used_bytes() * 100 / 96;
    peak_bytes = 0;
    for (int chat = 0; chat < CHATS; chat++)
        trim(f, chat, 40);
    settle(f);
    until_used_is_below(disk_bytes * 75 / 100);
    assert_in_range(peak_bytes, 0, disk_bytes);
    assert_whole(f);
}

static void deleting_frees_a_flushed_table_that_is_larger_than_the_free_space(void **state)
{
    struct fixture *f = begin(state, 6 * MB);

    for (int chat = 0; chat < CHATS; chat++)
        append(f, chat, 20, ROW_BYTES);
    settle(f);
    for (int chat = 0; chat < CHATS; chat++)
        trim(f, chat, 18);
    settle(f);
    until_used_is_below(MB);
    assert_in_range(peak_bytes, 0, disk_bytes);
    assert_whole(f);
}

static void dead_space_counts_in_bytes_and_not_in_rows(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);

    for (int chat = 0; chat < CHATS; chat++) {
        append(f, chat, 20, 8);
        append(f, chat, 1, 50000);
        append(f, chat, 40, 8);
    }
    commit(f);
    assert_int_equal(wk_store_compact(f->store, NULL, NULL), WKIM_OK);
    const uint64_t stored = used_bytes();
    written_bytes = 0;
    for (int chat = 0; chat < CHATS; chat++)
        trim(f, chat, 20);
    settle(f);
    assert_in_range(written_bytes, 1, stored / 10);
    for (int chat = 0; chat < CHATS; chat++)
        trim(f, chat, 1);
    settle(f);
    until_used_is_below(stored / 4);
    assert_whole(f);
}

static void time_alone_rewrites_only_what_was_deleted(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);

    live(f, 24, 0);
    assert_int_equal(wk_store_compact(f->store, NULL, NULL), WKIM_OK);
    written_bytes = 0;
    ahead_s = 400 * DAY_S;
    reopen(f, 30 * DAY_S);
    trim(f, 7, 1);
    ahead_s += DAY_S;
    settle(f);
    ahead_s += 29 * DAY_S;
    for (int i = 0; i < 9; i++) /* the date passes through a compaction */
        settle(f);
    assert_true(tables_hold(7, 1));
    ahead_s += DAY_S;
    reopen(f, 30 * DAY_S);
    settle(f);
    assert_false(tables_hold(7, 1));
    assert_in_range(written_bytes, 1, used_bytes() / 3);
    assert_whole(f);
}

static void a_replaced_row_leaves_in_time_too(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);

    live(f, 24, 0);
    assert_int_equal(wk_store_compact(f->store, NULL, NULL), WKIM_OK);
    reopen(f, 30 * DAY_S);
    const struct wk_channel_key key = key_of(7);

    wk_message_put(f->txn, 1, &key, 1, WK_LIT("recalled"));
    settle(f);
    assert_true(tables_hold(7, 1));
    ahead_s = 31 * DAY_S;
    reopen(f, 30 * DAY_S);
    settle(f);
    assert_false(tables_hold(7, 1));

    /* Tables that hide nothing are left alone. */
    written_bytes = 0;
    ahead_s = 100 * DAY_S;
    reopen(f, 30 * DAY_S);
    settle(f);
    assert_in_range(written_bytes, 0, used_bytes() / 20);
}

static void a_scrub_takes_little_room_and_says_when_there_is_none(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);
    struct wkim_error err = { 0 };

    live(f, 30, 0);
    disk_bytes = used_bytes();
    trim(f, 7, 1);
    commit(f);
    assert_int_equal(wk_store_compact(f->store, NULL, &err), WKIM_ENOSPC);
    assert_non_null(strstr(err.text, "needs 1 MiB"));
    assert_true(tables_hold(7, 1));
    disk_bytes = used_bytes() * 100 / 88;
    peak_bytes = 0;
    assert_int_equal(wk_store_compact(f->store, NULL, NULL), WKIM_OK);
    assert_false(tables_hold(7, 1));
    assert_in_range(peak_bytes, 0, disk_bytes * 95 / 100);
    assert_whole(f);
}

static void a_range_deletion_frees_its_rows(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);

    for (uint64_t i = 1; i <= 10000; i++) {
        wk_row_put(f->txn, i % 5 ? 1 : 2, 64, wk_slice(&i, sizeof(i)), text_of(0, i, ROW_BYTES));
        if (i % 400 == 0)
            settle(f);
    }
    assert_int_equal(wk_store_compact(f->store, NULL, NULL), WKIM_OK);
    disk_bytes = 12 * MB;
    peak_bytes = 0;
    wk_slot_rows_delete(f->txn, 1);
    settle(f);
    until_used_is_below(4 * MB);
    assert_in_range(peak_bytes, 0, disk_bytes);
}

/* Uneven chats, large rows, restarts and a disk that others use too: compactions always end. */
static void random_use_loses_nothing(void **state)
{
    struct fixture *f = begin(state, 1000 * MB);
    const char *chosen = getenv("WK_SEED");
    unsigned seed = chosen ? (unsigned)strtoul(chosen, NULL, 10) : 1;

    for (int day = 0; day < 60; day++) {
        const int active = 1 + rand_r(&seed) % (day % 3 ? 5 : CHATS);

        for (int i = 0; i < 20; i++) {
            const int chat = rand_r(&seed) % active, draw = rand_r(&seed) % 100;
            const uint64_t kept = chats[chat].last - chats[chat].removed;

            append(f, chat, draw ? draw / 3 : 1, draw ? ROW_BYTES : 300000);
            trim(f, chat, draw > 96 ? (uint64_t)rand_r(&seed) % (kept + 1) : 0);
        }
        disk_bytes = used_bytes() + (MB << rand_r(&seed) % 9) / 4;
        ahead_s += DAY_S;
        settle(f);
        if (day % 25 == 0)
            reopen(f, 20 * DAY_S);
    }
    assert_whole(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK(deleting_frees_a_flushed_table_that_is_larger_than_the_free_space),
        DISK(dead_space_counts_in_bytes_and_not_in_rows),
        DISK(time_alone_rewrites_only_what_was_deleted),
        DISK(a_replaced_row_leaves_in_time_too),
        DISK(a_range_deletion_frees_its_rows),
    };
    const struct CMUnitTest long_tests[] = {
        DISK(steady_retention_stays_out_of_the_reserve),
        DISK(steady_retention_writes_a_byte_a_few_times),
        DISK(deleting_frees_a_disk_that_is_in_its_reserve),
        DISK(a_scrub_takes_little_room_and_says_when_there_is_none),
        DISK(random_use_loses_nothing),
    };

#ifdef __SANITIZE_ADDRESS__ /* the long ones take minutes there */
    (void)long_tests;
    return cmocka_run_group_tests(tests, NULL, NULL);
#else
    return cmocka_run_group_tests(tests, NULL, NULL) +
           cmocka_run_group_tests(long_tests, NULL, NULL);
#endif
}
