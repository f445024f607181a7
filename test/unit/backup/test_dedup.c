/* The order for deduplication, on a store in memory.  With restic: test/deploy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <sys/mman.h>
#include <unistd.h>
#include "backup/dedup.h"
#include "backup/file.h"
#include "base/hash.h"
#include "im/event/lane.h"
#include "im/internal.h"
#include "proto/record.h"

#define SLOTS 4
#define CHANNELS 500
#define EPOCH_MS 1767225600000u

static struct wk_store *store;
static struct wk_txn *txn;

static int setup(void **state)
{
    (void)state;
    return wk_store_open(&store, NULL, &(struct wk_store_options){ 0 }, NULL) ||
           wk_txn_new(&txn, store);
}

static int teardown(void **state)
{
    (void)state;
    wk_txn_free(txn);
    wk_store_close(store);
    return 0;
}

/* A message with a lane and a reaction if `extras`. */
static void add(uint32_t channel, uint64_t seq, uint64_t ms, size_t size, bool extras)
{
    const struct wk_channel_key ch = { .type = 2, .id = wk_slice(&channel, sizeof(channel)) };
    const uint64_t key[2] = { channel, htobe64(seq) }, time = htobe64(ms);
    struct wk_buf row = WK_BUF_INIT;

    wk_record_encode(&row, &(struct wk_record){ .message_seq = seq, .timestamp_ms = ms });
    while (row.n < size)
        wk_buf_u64(&row, wk_hash64(&seq, sizeof(seq), row.n));
    wk_message_put(txn, channel % SLOTS, &ch, seq, wk_buf_slice(&row));
    wk_sent_put(txn, channel % SLOTS, &ch, WK_LIT("ann"), seq);
    wk_buf_clear(&row);
    if (extras) {
        im_lane_row_encode(&row, &(struct im_lane){ .occurred_ms = ms });
        wk_row_put(txn, 0, IM_TABLE_LANE, wk_slice(key, sizeof(key)), wk_buf_slice(&row));
        wk_row_put(txn, 1, IM_TABLE_REACTION, wk_slice(key, sizeof(key)), wk_slice(&time, 8));
    }
    wk_buf_fini(&row);
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
}

static int read_part(void *user, uint32_t slot, const struct wk_backup_window *window,
                     struct wk_part *p, wkim_error *err)
{
    (void)user, (void)err;
    return wk_dedup_read(p, store, slot, window);
}

static int append(void *out, wkim_slice bytes)
{
    wk_buf_bytes(out, bytes.p, bytes.n);
    return WKIM_OK;
}

static struct wk_buf save(bool dedup)
{
    static struct wk_backup_head head = { .slot_count = SLOTS, .level = WK_LEVEL_NEWEST };
    struct wk_backup_progress progress = { 0 };
    struct wk_buf out = WK_BUF_INIT;
    const struct wk_backup_source from = { &head, read_part, &out, &progress };

    head.dedup = dedup;
    for (int i = 0; i < SLOTS; i++)
        head.applied[i].index++;
    assert_int_equal(wk_backup_stream(&from, append, NULL), WKIM_OK);
    assert_int_equal(progress.slots, SLOTS);
    return out;
}

/* Frees the backup.  *sum: a hash of its rows that does not depend on their order. */
static int load(struct wk_buf backup, uint64_t *sum)
{
    static struct wk_backup_file f;
    const int fd = memfd_create("backup", 0);

    assert_int_equal(pwrite(fd, backup.p, backup.n, 0), backup.n);
    int rc = wk_backup_file_attach(&f, fd, "backup", NULL);

    for (uint32_t done = 0; rc == WKIM_OK && !(rc = wk_backup_file_read(&f, NULL)) && f.frame.n;) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&f.frame));
        const uint64_t place = wk_hash64(wk_cursor_bytes(&c, 5).p, 5, 0);

        assert_true(f.slots_read >= done && f.slots_read < SLOTS);
        done = f.slots_read;
        while (wk_cursor_left(&c)) {
            const wkim_slice key = wk_cursor_str(&c), value = wk_cursor_str(&c);

            *sum += wk_hash64(value.p, value.n, wk_hash64(key.p, key.n, place));
        }
    }
    wk_backup_file_close(&f);
    close(fd);
    wk_buf_fini(&backup);
    return rc;
}

static wkim_slice next_frame(struct wk_cursor *c)
{
    struct wk_cursor length = *c;

    return wk_cursor_bytes(c, 8 + wk_cursor_u32(&length));
}

static void every_row_is_saved_once_whatever_its_time(void **state)
{
    uint64_t plain = 0, ordered = 0;
    (void)state;

    assert_int_equal(load(save(true), &ordered), WKIM_OK);
    for (uint64_t i = 1; i <= 70000; i++) /* more than the histogram holds; zones can be skipped */
        add((uint32_t)i % 3, i, EPOCH_MS + i * 977, 0, false);
    for (uint64_t i = 1; i <= 640; i++) {
        add(7, i, wk_hash64(&i, sizeof(i), 0) >> i % 64, 100, true);
        add(8, 2 * i, EPOCH_MS, i <= 5 ? 2 * WK_PART_BYTES : 2000, false);
        add(8, 2 * i - 1, 2 * EPOCH_MS, 0, false); /* other windows skip whole parts */
    }
    assert_int_equal(load(save(false), &plain), WKIM_OK);
    assert_int_equal(load(save(true), &ordered), WKIM_OK);
    assert_int_equal(plain, ordered);
}

static void new_rows_in_every_channel_change_only_the_end(void **state)
{
    uint32_t i = 1;
    (void)state;

    for (; i <= 20 * CHANNELS; i++)
        add(i % CHANNELS, i, EPOCH_MS + i, 800, true);
    struct wk_buf before = save(true);
    for (; i <= 21 * CHANNELS; i++)
        add(i % CHANNELS, i, EPOCH_MS + i + 86400000, 800, true);
    struct wk_buf after = save(true);
    struct wk_cursor a = wk_cursor(wk_buf_slice(&before)), b = wk_cursor(wk_buf_slice(&after));

    assert_false(wk_slice_eq(next_frame(&a), next_frame(&b))); /* the heads */
    while (wk_cursor_left(&a) > CHANNELS * 40ul)               /* the senders' positions */
        assert_true(wk_slice_eq(next_frame(&a), next_frame(&b)));
    wk_buf_fini(&before);
    wk_buf_fini(&after);
}

static void missing_repeated_reordered_and_foreign_frames_are_noticed(void **state)
{
    static const char *const orders[] = { "0123", "023", "013", "01123", "0213", "012", "4123" };
    wkim_slice frames[5];
    uint64_t sum = 0;
    (void)state;

    add(0, 1, EPOCH_MS, 100, false);
    struct wk_buf own = save(true), other = save(true);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&own));

    for (int i = 0; i < 4; i++)
        frames[i] = next_frame(&c);
    c = wk_cursor(wk_buf_slice(&other));
    frames[4] = next_frame(&c);
    for (size_t i = 0; i < sizeof(orders) / sizeof(*orders); i++) {
        struct wk_buf mixed = WK_BUF_INIT;

        for (const char *at = orders[i]; *at; at++)
            (void)append(&mixed, frames[*at - '0']);
        assert_int_equal(load(mixed, &sum), i ? WKIM_ECORRUPT : WKIM_OK);
    }
    for (size_t i = 0; i < own.n; i++) {
        struct wk_buf damaged = WK_BUF_INIT;

        own.p[i] ^= 0x10;
        (void)append(&damaged, wk_buf_slice(&own));
        own.p[i] ^= 0x10;
        assert_int_equal(load(damaged, &sum), WKIM_ECORRUPT);
    }
    wk_buf_fini(&own);
    wk_buf_fini(&other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_row_is_saved_once_whatever_its_time),
        TEST(new_rows_in_every_channel_change_only_the_end),
        TEST(missing_repeated_reordered_and_foreign_frames_are_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
