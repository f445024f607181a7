/* The view of a store that never waits for the disk. */
#include "fixture.h"
#include <rocksdb/c.h>
#include "store/backend.h"
#include "store/small_read.h"
#include "store/write_queue.h"

#define TABLE 64
#define ROWS 4000 /* with these keys, the index of a table file has several parts */
#define KEY_BYTES 400

static wkim_slice key_of(char text[KEY_BYTES + 1], int row)
{
    snprintf(text, KEY_BYTES + 1, "%08d%0*d", row / 100, KEY_BYTES - 8, row);
    return wk_str(text);
}

static int get_row(struct wk_store *s, wkim_slice key)
{
    struct wk_buf value = WK_BUF_INIT;
    const int rc = wk_row_get(s, 0, TABLE, key, &value);

    wk_buf_fini(&value);
    return rc;
}

static int note_row(void *found, wkim_slice key, wkim_slice value)
{
    (void)key;
    (void)value;
    *(bool *)found = true;
    return 0;
}

static int scan_row(struct wk_store *s, wkim_slice key)
{
    bool found = false;
    const int rc = wk_row_scan(s, 0, TABLE, key, WK_LIT(""), note_row, &found);

    return rc == WKIM_OK && !found ? WKIM_ENOTFOUND : rc;
}

/* RocksDB does not load the index of a compacted file when it opens the store. */
static void reopen_with_compacted_rows(struct fixture *f)
{
    static const uint8_t value[4096];
    char text[KEY_BYTES + 1];
    _Atomic bool cancel = false;

    for (int row = 0; row < ROWS; row++)
        wk_row_put(f->txn, 0, TABLE, key_of(text, row), wk_slice(value, sizeof(value)));
    assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    assert_int_equal(wk_store_compact(f->store, &cancel, NULL), WKIM_OK);
    fixture_close(f);
    fixture_open(f);
}

static void check_reads(struct fixture *f, int (*read_row)(struct wk_store *s, wkim_slice key))
{
    rocksdb_perfcontext_t *counters = rocksdb_perfcontext_create();
    char text[KEY_BYTES + 1];

    reopen_with_compacted_rows(f);
    rocksdb_set_perf_level(rocksdb_enable_count);
    for (int row = 0; row < ROWS; row += 50) {
        const wkim_slice key = key_of(text, row);

        rocksdb_perfcontext_reset(counters);
        assert_int_equal(read_row(f->store->cached, key), WKIM_EAGAIN);
        assert_true(wk_small_read_begin(f->store, SIZE_MAX));
        assert_int_equal(read_row(f->store, key), WKIM_EAGAIN);
        assert_false(wk_small_read_end(&(size_t){ 0 }));
        assert_int_equal(rocksdb_perfcontext_metric(counters, rocksdb_block_read_count), 0);
        assert_int_equal(read_row(f->store, key), WKIM_OK);
        assert_true(rocksdb_perfcontext_metric(counters, rocksdb_block_read_count) > 0);
        assert_int_equal(read_row(f->store->cached, key), WKIM_OK);
    }
    assert_false(wk_store_damaged(f->store));
    rocksdb_perfcontext_destroy(counters);
}

static void a_get_reads_no_block_of_an_old_file(void **state)
{
    check_reads(*state, get_row);
}

static void a_scan_reads_no_block_of_an_old_file(void **state)
{
    check_reads(*state, scan_row);
}

static int read_small(struct fixture *f, int (*read_row)(struct wk_store *s, wkim_slice key),
                      wkim_slice key)
{
    size_t spent = 0;

    assert_true(wk_small_read_begin(f->store, 65536));
    const int rc = read_row(f->store, key);
    assert_int_equal(wk_small_read_end(&spent), rc != WKIM_EAGAIN);
    return rc;
}

/* The older table is in the cache, and the one with the deletion is not. */
static void a_small_read_never_returns_an_older_row(void **state)
{
    struct fixture *f = *state;

    wk_row_put(f->txn, 0, TABLE, WK_LIT("a"), WK_LIT("old"));
    commit(f);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    assert_int_equal(get_row(f->store, WK_LIT("a")), WKIM_OK);
    wk_row_delete(f->txn, 0, TABLE, WK_LIT("a"));
    commit(f);
    assert_int_equal(read_small(f, get_row, WK_LIT("a")), WKIM_ENOTFOUND);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    assert_int_not_equal(read_small(f, get_row, WK_LIT("a")), WKIM_OK);
    assert_int_not_equal(read_small(f, scan_row, WK_LIT("a")), WKIM_OK);
}

static void a_small_read_sees_the_write_queue(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(wk_write_queue_attach(f->store, &(struct wk_store_options){ 0 }, NULL),
                     WKIM_OK);
    wk_row_put(f->txn, 0, TABLE, WK_LIT("a"), WK_LIT("new"));
    commit(f);
    assert_int_equal(read_small(f, get_row, WK_LIT("a")), WKIM_OK);
    wk_row_delete(f->txn, 0, TABLE, WK_LIT("a"));
    commit(f);
    assert_int_equal(read_small(f, scan_row, WK_LIT("a")), WKIM_ENOTFOUND);
}

static void a_small_read_gives_up_on_many_rows_or_tombstones(void **state)
{
    struct fixture *f = *state;
    char text[KEY_BYTES + 1];

    for (int row = 0; row < 100; row++) {
        wk_row_put(f->txn, 0, TABLE, key_of(text, row), WK_LIT("kept"));
        wk_row_delete(f->txn, 0, TABLE, key_of(text, 100 + row));
    }
    commit(f);
    assert_int_equal(read_small(f, scan_row, key_of(text, 7)), WKIM_OK);
    assert_int_equal(read_small(f, scan_row, WK_LIT("00000000")), WKIM_EAGAIN);
    assert_int_equal(read_small(f, scan_row, WK_LIT("00000001")), WKIM_EAGAIN);
    assert_int_equal(scan_row(f->store, WK_LIT("00000000")), WKIM_OK);
    assert_false(wk_store_damaged(f->store));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK(a_get_reads_no_block_of_an_old_file),
        DISK(a_scan_reads_no_block_of_an_old_file),
        DISK(a_small_read_never_returns_an_older_row),
        DISK(a_small_read_sees_the_write_queue),
        DISK(a_small_read_gives_up_on_many_rows_or_tombstones),
    };
    return cmocka_run_group_tests_name("cached", tests, NULL, NULL);
}
