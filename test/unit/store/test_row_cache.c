/* A store with the row cache reads like one without, and asks its back end less often. */
#include "store/row_cache.h"
#include <pthread.h>
#include "base/clock.h"
#include "fixture.h"
#include "store/key.h"
#include "store/probe.h"
#include "store/small_read.h"
#include "store/txn.h"

#define TABLE 64
#define CACHE_BYTES 8192
#define KEYS 200
#define COMMITS 5000

/* The memory back end, with gets that are counted and can fail, and with steps in mid-call. */
static struct {
    struct wk_backend_ops ops, real;
    _Atomic unsigned gets;
    int failure;
    void (*after_read)(void), (*before_write)(void), (*after_write)(void);
    struct fixture *f;
} back;

static void run_once(void (**step)(void))
{
    void (*run)(void) = *step;

    if (run) {
        *step = NULL;
        run();
    }
}

static int copy_value(void *out, wkim_slice value)
{
    wk_buf_bytes(out, value.p, value.n);
    return WKIM_OK;
}

static int back_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    struct wk_buf value = WK_BUF_INIT;
    int rc = back.failure ? back.failure : back.real.get(self, c, key, copy_value, &value);

    back.gets++;
    run_once(&back.after_read);
    if (rc == WKIM_OK)
        rc = fn(arg, wk_buf_slice(&value));
    wk_buf_fini(&value);
    return rc;
}

static int back_write(void *self, void *batch, wkim_slice ops, struct wkim_error *err)
{
    run_once(&back.before_write);
    const int rc = back.real.write(self, batch, ops, err);
    run_once(&back.after_write);
    return rc;
}

static int setup_cached(void **state)
{
    (void)setup_memory(state);
    struct fixture *f = back.f = *state;

    back.ops = back.real = *f->store->ops;
    back.ops.get = back_get;
    back.ops.write = back_write;
    back.gets = 0;
    f->store->ops = &back.ops;
    f->store->row_cache = wk_row_cache_new(CACHE_BYTES);
    assert_non_null(f->store->row_cache);
    return 0;
}

/* 0: there is no such row. */
static uint64_t number_in(struct wk_store *s, const char *key)
{
    struct wk_buf value = WK_BUF_INIT;
    const int rc = wk_row_get(s, 0, TABLE, wk_str(key), &value);
    uint64_t number = 0;

    WK_ASSERT(rc == WKIM_ENOTFOUND || (rc == WKIM_OK && value.n == sizeof(number)));
    if (rc == WKIM_OK)
        memcpy(&number, value.p, sizeof(number));
    wk_buf_fini(&value);
    return number;
}

static void put_number(struct wk_txn *t, const char *key, uint64_t number)
{
    wk_row_put(t, 0, TABLE, wk_str(key), wk_slice(&number, sizeof(number)));
}

static void put_row(void)
{
    put_number(back.f->txn, "row", 1);
    commit(back.f);
}

static void delete_row(void)
{
    wk_row_delete(back.f->txn, 0, TABLE, WK_LIT("row"));
    commit(back.f);
}

static void delete_range(void)
{
    wk_row_delete_prefix(back.f->txn, 0, TABLE, WK_LIT("r"));
    commit(back.f);
}

static void expect_row(void)
{
    assert_int_equal(number_in(back.f->store, "row"), 1);
}

static void expect_no_row(void)
{
    assert_int_equal(number_in(back.f->store, "row"), 0);
}

static void repeated_gets_ask_once_and_all_count(void **state)
{
    struct fixture *f = *state;
    struct wk_store_stats stats;

    put_row();
    for (int i = 0; i < 5; i++) {
        expect_row();
        assert_int_equal(number_in(f->store, "absent"), 0);
    }
    assert_int_equal(back.gets, 2);
    wk_store_stats(f->store, &stats);
    assert_int_equal(stats.rows_read, 8); /* the memory back end counts none of its own */
}

static int refuse_value(void *arg, wkim_slice value)
{
    (void)arg;
    (void)value;
    return WKIM_ENOTFOUND;
}

static void failures_and_the_callers_verdict_are_not_kept(void **state)
{
    struct fixture *f = *state;
    struct wk_buf value = WK_BUF_INIT;
    struct wk_key k;

    wk_key_init(&k, 0, TABLE);
    wk_key_tail(&k, WK_LIT("row"));
    put_row();
    back.failure = WKIM_EIO;
    assert_int_equal(wk_row_get(f->store, 0, TABLE, WK_LIT("row"), &value), WKIM_EIO);
    back.failure = WKIM_OK;
    assert_int_equal(
        wk_row_cache_get(f->store, WK_COLUMN_QUEUES, wk_key_slice(&k), refuse_value, NULL),
        WKIM_ENOTFOUND);
    expect_row();
    assert_int_equal(back.gets, 2);
}

static void a_get_that_overlaps_a_write_leaves_nothing_old(void **state)
{
    void (*const deletions[])(void) = { delete_row, delete_range };
    (void)state;

    for (size_t i = 0; i < 2; i++) {
        back.after_read = put_row; /* writes within a get */
        expect_no_row();
        back.after_read = deletions[i];
        expect_row();
        put_row();
        expect_row();
        back.before_write = expect_row; /* gets within a write */
        back.after_write = expect_no_row;
        deletions[i]();
    }
    expect_no_row();
}

static void a_suspended_cache_keeps_nothing(void **state)
{
    struct fixture *f = *state;

    expect_no_row();
    wk_row_cache_suspend(f->store->row_cache);
    expect_no_row();
    expect_no_row();
    wk_row_cache_resume(f->store->row_cache);
    expect_no_row();
    expect_no_row();
    assert_int_equal(back.gets, 4);
}

/* The gets that reach the back end, of one absent row in each of two slots and two tables. */
static unsigned read_four_tables(struct wk_store *s)
{
    const unsigned before = back.gets;

    for (uint8_t i = 0; i < 4; i++)
        assert_int_equal(
            wk_row_get(s, i / 2, (uint8_t)(TABLE + i % 2), WK_LIT("row"), &(struct wk_buf){ 0 }),
            WKIM_ENOTFOUND);
    return back.gets - before;
}

static void deleting_a_range_spares_other_tables_and_slots(void **state)
{
    struct fixture *f = *state;
    struct wk_key lo, hi;

    wk_row_cache_free(f->store->row_cache);
    f->store->row_cache = wk_row_cache_new(1u << 20);
    assert_int_equal(read_four_tables(f->store), 4);
    delete_range();
    assert_int_equal(read_four_tables(f->store), 1);
    wk_row_delete_prefix(f->txn, 1, TABLE, WK_LIT(""));
    commit(f);
    assert_int_equal(read_four_tables(f->store), 1);
    assert_int_equal(read_four_tables(f->store), 0);

    wk_key_init(&lo, 0, TABLE);
    wk_key_init(&hi, 0, TABLE + 1);
    wk_key_tail(&hi, WK_LIT("z"));
    wk_txn_delete_range(f->txn, WK_COLUMN_QUEUES, &lo, &hi); /* it reaches into the next table */
    commit(f);
    assert_int_equal(read_four_tables(f->store), 4);
}

static void change(struct wk_txn *t, wkim_slice key, uint64_t random)
{
    uint8_t value[2 * WK_ROW_CACHE_ROW_BYTES];
    const uint64_t kind = random % 100, size = random / 100 % (kind < 60 ? 40 : sizeof(value));

    memset(value, (uint8_t)(random >> 40), sizeof(value));
    if (kind < 75)
        wk_row_put(t, 0, TABLE, key, wk_slice(value, size));
    else if (kind < 99)
        wk_row_delete(t, 0, TABLE, key);
    else
        wk_row_delete_prefix(t, 0, TABLE, key);
    assert_int_equal(wk_txn_commit(t, NULL), WKIM_OK);
}

static void it_reads_like_a_plain_store_within_its_bytes(void **state)
{
    struct fixture *f = *state, plain;
    struct wk_store_stats stats = { 0 };
    struct wk_rng rng;
    unsigned reads = 0;
    char key[16];

    fixture_init(&plain, false);
    wk_rng_seed(&rng, 1);
    for (int i = 0; i < 5 * COMMITS; i++) {
        struct wk_buf got = WK_BUF_INIT, wanted = WK_BUF_INIT;
        const uint64_t random = wk_rng_next(&rng);

        (void)snprintf(key, sizeof(key), "%u", (unsigned)wk_rng_below(&rng, KEYS));
        if (i % 5 == 0) {
            change(f->txn, wk_str(key), random);
            change(plain.txn, wk_str(key), random);
            continue;
        }
        reads++;
        assert_int_equal(wk_row_get(f->store, 0, TABLE, wk_str(key), &got),
                         wk_row_get(plain.store, 0, TABLE, wk_str(key), &wanted));
        assert_true(wk_slice_eq(wk_buf_slice(&got), wk_buf_slice(&wanted)));
        wk_buf_fini(&got);
        wk_buf_fini(&wanted);
    }
    assert_in_range(back.gets, reads / 10, reads - reads / 10);
    wk_row_cache_add_stats(f->store->row_cache, &stats);
    assert_in_range(stats.cache_bytes, CACHE_BYTES / 2, CACHE_BYTES);
    fixture_fini(&plain);
}

static _Atomic uint64_t committed;

/* Each commit gives two rows the next number. */
static void *read_pairs(void *store)
{
    for (uint64_t least; (least = committed) < COMMITS;) {
        const uint64_t first = number_in(store, least % 2 ? "a" : "b");

        if (first < least || number_in(store, least % 2 ? "b" : "a") < first)
            return store;
    }
    return NULL;
}

static void other_threads_see_commits_whole_and_at_once(void **state)
{
    struct fixture *f = *state;
    pthread_t readers[2];
    void *failed;

    for (size_t i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&readers[i], NULL, read_pairs, f->store), 0);
    for (uint64_t n = 1; n <= COMMITS; n++) {
        if (n % 16 == 0)
            wk_row_delete_prefix(f->txn, 0, TABLE, WK_LIT("other"));
        put_number(f->txn, "a", n);
        put_number(f->txn, "b", n);
        commit(f);
        committed = n;
    }
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(pthread_join(readers[i], &failed), 0);
        assert_null(failed);
    }
}

/* A probe does not see the write queue, so what it reads must not be kept. */
static void a_nodes_probes_and_small_reads_use_it(void **state)
{
    const struct wk_store_options node = { .cache_bytes = 1u << 20, .write_queue = true };
    struct fixture *f = back.f = *state;
    struct wk_buf value = WK_BUF_INIT;
    struct wk_store_probe probe;

    fixture_close(f);
    assert_int_equal(wk_store_open(&f->store, f->path, &node, NULL), WKIM_OK);
    assert_int_equal(wk_txn_new(&f->txn, f->store), WKIM_OK);
    assert_int_equal(wk_probe_init(&probe, f->store), WKIM_OK);
    put_row();
    assert_int_equal(number_in(&probe.store, "row"), 0);
    expect_row();
    assert_int_equal(number_in(&probe.store, "row"), 1);
    assert_true(wk_small_read_begin(f->store, 512)); /* too little for a get from RocksDB */
    expect_row();
    assert_int_equal(wk_row_get(f->store, 0, TABLE, WK_LIT("row"), &value), WKIM_EAGAIN);
    assert_false(wk_small_read_end(&(size_t){ 0 }));
    wk_probe_fini(&probe);
}

#define CACHED(test) cmocka_unit_test_setup_teardown(test, setup_cached, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CACHED(repeated_gets_ask_once_and_all_count),
        CACHED(failures_and_the_callers_verdict_are_not_kept),
        CACHED(a_get_that_overlaps_a_write_leaves_nothing_old),
        CACHED(a_suspended_cache_keeps_nothing),
        CACHED(deleting_a_range_spares_other_tables_and_slots),
        CACHED(it_reads_like_a_plain_store_within_its_bytes),
        CACHED(other_threads_see_commits_whole_and_at_once),
        DISK(a_nodes_probes_and_small_reads_use_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
