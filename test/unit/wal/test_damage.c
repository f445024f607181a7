/* Folders that were damaged or written by an earlier version, on the simulated disk. */
#include <stdio.h>
#include <stdlib.h>
#include "sim/disk.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <cmocka.h>
#include "wal/internal.h"

#define ENTRIES 60

static struct wk_sim_disk *disk;
static struct wk_fs fs;
static struct wk_wal *log_;
static unsigned told;

static void tell(void *user, const char *text)
{
    (void)user, (void)text;
    told++;
}

static const struct wk_wal_options options = {
    .segment_bytes = 8192, .cache_bytes = 2000, .salt = 7, .tell = tell};

static void open_log(void)
{
    struct wkim_error err = {0};

    told = 0;
    if (wk_wal_open(&log_, &fs, &options, &err) != WKIM_OK)
        fail_msg("%s", err.text);
}

static void close_log(void)
{
    wk_wal_close(log_);
    log_ = NULL;
}

static int setup(void **state)
{
    (void)state;
    disk = wk_sim_disk_new(3);
    fs = wk_sim_disk_fs(disk);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    close_log();
    wk_sim_disk_free(disk);
    return 0;
}

static void put(uint32_t group, uint64_t index, size_t bytes)
{
    struct wk_wal_entry e = {.term = 1, .index = index, .data = wk_blob_new(bytes)};
    const struct wk_wal_batch b = {.group = group, .has_hard = true, .hard_term = 1,
                                   .hard_commit = index - 1, .entries = &e, .n_entries = 1};

    memset(e.data->p, (int)index, bytes);
    assert_int_equal(wk_wal_append(log_, &b, 1, NULL), WKIM_OK);
    assert_int_equal(wk_wal_sync(log_, NULL), WKIM_OK);
    wk_blob_unref(e.data);
}

static struct wk_wal_group_state state_of(uint32_t group)
{
    struct wk_wal_group_state s;

    assert_int_equal(wk_wal_group_find(log_, group, &s), WKIM_OK);
    return s;
}

static void expect_entry(uint32_t group, uint64_t index, size_t bytes)
{
    struct wk_wal_entry e;

    assert_int_equal(wk_wal_entries(log_, group, index, index + 1, 1 << 20, &e, 1), 1);
    assert_int_equal(e.data->n, bytes);
    assert_int_equal(e.data->p[0], index);
    wk_blob_unref(e.data);
}

/* A busy group over many segments; group 2 has its only entry in the first one, group 3 its in the
 * segment `*third`. */
static void write_log(uint32_t *third)
{
    open_log();
    put(2, 1, 10);
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        put(1, i, 700);
        if (i == ENTRIES / 2) {
            put(3, 1, 10);
            *third = wk_wal_current(log_)->seq;
        }
    }
    assert_true(log_->n_segs > 5);
}

static void seg_name(char *out, uint32_t seq)
{
    snprintf(out, 32, "%010u.seg", seq);
}

/* Only those that lost something are told, with the range; what is behind it stays when the state
 * covers it; the file is never written over and heals everything when it comes back. */
static void a_missing_segment_costs_only_what_was_in_it(void **state)
{
    uint32_t seq;
    char name[32];

    (void)state;
    write_log(&seq);
    close_log();
    seg_name(name, seq);
    assert_int_equal(fs.rename(fs.user, name, "elsewhere"), WKIM_OK);
    open_log();
    assert_true(told > 0);
    assert_int_equal(state_of(2).code, WKIM_OK);
    expect_entry(2, 1, 10);
    assert_int_equal(state_of(3).code, WKIM_ECORRUPT);
    const struct wk_wal_group_state s = state_of(1);
    assert_int_equal(s.code, WKIM_ECORRUPT);
    assert_in_range(s.lost_from, 2, ENTRIES / 2);
    assert_in_range(s.lost_to, ENTRIES / 2, ENTRIES - 1);
    assert_true(s.lost_to - s.lost_from < 14);
    assert_int_equal(s.first_index, s.lost_to + 1);
    assert_int_equal(s.last_index, ENTRIES);
    assert_int_equal(wk_wal_mend(log_, 1, s.lost_to - 1, 1, NULL), WKIM_EINVAL);
    close_log();

    assert_int_equal(fs.rename(fs.user, "elsewhere", name), WKIM_OK);
    open_log();
    for (uint32_t g = 1; g <= 3; g++)
        assert_int_equal(state_of(g).code, WKIM_OK);
    for (uint64_t i = 1; i <= ENTRIES; i++)
        expect_entry(1, i, 700);
    close_log();

    assert_int_equal(fs.rename(fs.user, name, "elsewhere"), WKIM_OK);
    open_log();
    assert_int_equal(wk_wal_mend(log_, 1, s.lost_to + 1, 1, NULL), WKIM_OK);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(state_of(1).code, WKIM_OK);
        assert_int_equal(state_of(1).first_index, s.lost_to + 2);
        for (uint64_t k = s.lost_to + 2; k <= ENTRIES + (uint64_t)i; k++)
            expect_entry(1, k, 700);
        put(1, ENTRIES + 1 + (uint64_t)i, 700);
        close_log();
        open_log();
    }
}

/* The tally knows what the newest segment held: others are not suspected.  It may come back. */
static void a_vanished_newest_segment_is_noticed(void **state)
{
    uint32_t seq;
    char name[32];

    (void)state;
    write_log(&seq);
    const uint32_t newest = wk_wal_current(log_)->seq;
    wk_sim_disk_kill(disk);
    close_log();
    seg_name(name, newest);
    assert_int_equal(fs.rename(fs.user, name, "elsewhere"), WKIM_OK);
    open_log();
    assert_int_equal(state_of(2).code, WKIM_OK);
    assert_int_equal(state_of(3).code, WKIM_OK);
    assert_int_equal(state_of(1).code, WKIM_ECORRUPT);
    assert_int_equal(state_of(1).lost_to, ENTRIES);
    assert_int_equal(state_of(1).lost_from, state_of(1).last_index + 1);
    assert_true(wk_wal_current(log_)->seq > newest); /* its place stays free */
    const struct wk_wal_group_state s = state_of(1);
    close_log();
    open_log();
    assert_int_equal(state_of(1).lost_from, s.lost_from);
    assert_int_equal(state_of(1).lost_to, s.lost_to);
    put(2, 2, 10);
    close_log();

    assert_int_equal(fs.rename(fs.user, "elsewhere", name), WKIM_OK);
    for (uint64_t last = ENTRIES; last < ENTRIES + 2; last++) {
        open_log();
        assert_int_equal(state_of(1).code, WKIM_OK);
        for (uint64_t i = 1; i <= last; i++)
            expect_entry(1, i, 700);
        expect_entry(2, 2, 10);
        put(1, last + 1, 700);
        close_log();
    }
    open_log();
}

/* The start in between could not see where its records end. */
static void a_newest_segment_with_a_damaged_end_heals_when_it_is_put_back(void **state)
{
    uint32_t seq;
    char name[32];

    (void)state;
    write_log(&seq);
    const uint64_t last = wk_wal_current(log_)->end;
    seq = wk_wal_current(log_)->seq;
    put(1, ENTRIES + 1, 10);
    assert_int_equal(wk_wal_current(log_)->seq, seq);
    seg_name(name, seq);
    wk_sim_disk_kill(disk);
    close_log();
    assert_true(wk_sim_disk_flip(disk, name, last, 0));
    for (int i = 0; i < 2; i++) {
        open_log();
        assert_int_equal(state_of(1).lost_to, ENTRIES + 1);
        close_log();
    }
    assert_true(wk_sim_disk_flip(disk, name, last, 0));
    open_log();
    assert_int_equal(state_of(1).code, WKIM_OK);
    expect_entry(1, ENTRIES + 1, 10);
}

static void nothing_is_purged_while_a_group_is_damaged(void **state)
{
    uint32_t seq;
    char name[32];

    (void)state;
    write_log(&seq);
    close_log();
    seg_name(name, seq);
    assert_int_equal(fs.unlink(fs.user, name), WKIM_OK);
    open_log();
    for (uint64_t i = 2; i < 100; i++)
        put(2, i, 700);
    assert_int_equal(wk_wal_compact(log_, 2, 98), WKIM_OK);
    assert_int_equal(wk_wal_purge(log_, NULL), 0);
    assert_int_equal(wk_wal_reset(log_, 1, 0, 0, NULL), WKIM_OK);
    assert_int_equal(wk_wal_reset(log_, 3, 0, 0, NULL), WKIM_OK);
    assert_true(wk_wal_purge(log_, NULL) > 0);
}

/* Written by version 0.1.0 before there was a tally; runs of bytes that are not zero. */
static const struct {
    uint64_t off;
    const char *hex;
} old_segment[] = {
    {0,
     "574b494d4c4f473101000000010000005a76f94ef7fa58b3d22c484f963d5c47"},
    {60,
     "c2591273"},
    {2048,
     "574b494d4c4f473101000000010000005a76f94ef7fa58b3d22c484f963d5c47"},
    {2108,
     "c2591273"},
    {4096,
     "574b523140000000ffffffff02020000000000000000000000000000000000000100000000000000"
     "00000000000000009f84ad7d00000000000000003fddc43f574b52316b0000000100000001010000"
     "0100000000000000401000000100000001000000000000000100000001000000416f3e8500000000"
     "000000006c81b4380100000000000000010000000000000000000000000000000100000000000000"
     "01000000030000006f6e650000000000574b52316b00000002000000010100000100000000000000"
     "b010000001000000010000000000000001000000010000003b5640e900000000000000000fd202a4"
     "01000000000000000100000000000000000000000000000001000000000000000100000003000000"
     "756e6f0000000000574b52316b000000010000000101000002000000000000002011000001000000"
     "02000000000000000100000001000000abfc4ca30000000000000000cbefed650100000000000000"
     "010000000000000001000000000000000100000000000000010000000300000074776f0000000000"
     "574b52316d0000000100000001010000030000000000000090110000010000000300000000000000"
     "0100000001000000209a4814000000000000000063356f5502000000000000000100000000000000"
     "0200000000000000020000000000000001000000050000007468726565000000574b523180000000"
     "ffffffff020000000000000000000000001200000100000001000000000000000100000000000000"
     "a023826a00000000000000001f26d5b0010000000000000003000000000000000200000000000000"
     "010000000000000002000000000000000200000000000000010000000000000003"},
};

static void the_previous_format_is_read_and_continued(void **state)
{
    uint8_t file[8192] = {0};
    const wkim_slice part = wk_slice(file, sizeof(file));
    struct wk_wal_entry e;
    unsigned byte;
    int fd;

    (void)state;
    for (size_t i = 0; i < sizeof(old_segment) / sizeof(old_segment[0]); i++) {
        const char *p = old_segment[i].hex;
        for (uint64_t at = old_segment[i].off; *p; p += 2, at++) {
            assert_int_equal(sscanf(p, "%2x", &byte), 1);
            file[at] = (uint8_t)byte;
        }
    }
    assert_int_equal(fs.open(fs.user, "0000000001.seg", true, &fd), WKIM_OK);
    assert_int_equal(fs.pwritev(fs.user, fd, &part, 1, 0), WKIM_OK);
    fs.close(fs.user, fd);
    open_log();
    assert_int_equal(told, 0);
    assert_int_equal(state_of(1).first_index, 2);
    assert_int_equal(state_of(1).last_index, 3);
    assert_int_equal(state_of(1).hard_term, 2);
    assert_int_equal(state_of(2).last_index, 1);
    assert_int_equal(wk_wal_entries(log_, 1, 2, 4, 1 << 20, &e, 1), 1);
    assert_int_equal(e.data->n, 3);
    assert_memory_equal(e.data->p, "two", 3);
    wk_blob_unref(e.data);
    put(2, 2, 10);
    close_log();
    open_log();
    expect_entry(2, 2, 10);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
int main(void)
{
    const struct CMUnitTest tests[] = {
        T(a_missing_segment_costs_only_what_was_in_it),
        T(a_vanished_newest_segment_is_noticed),
        T(a_newest_segment_with_a_damaged_end_heals_when_it_is_put_back),
        T(nothing_is_purged_while_a_group_is_damaged),
        T(the_previous_format_is_read_and_continued),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
