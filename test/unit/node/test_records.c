/* The record calls of wkim/store.h. */
#include "store_test.h"
#include <unistd.h>
#include "base/folder.h"

static struct test_node t, other;
static char data[PATH_BYTES], saved[PATH_BYTES];

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    tmpdir_new(&other.dir);
    tmpdir_path(&t.dir, data, sizeof(data), "data");
    tmpdir_path(&t.dir, saved, sizeof(saved), "saved");
    node_start(&t, NULL);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_remove(&other);
    node_remove(&t);
    return 0;
}

static int swap(uint64_t version, const char *value)
{
    return wkim_store_compare_and_swap(t.n, text("u"), text("k"), version, text(value), t.q, 0);
}

static int delete_if(uint64_t version)
{
    return wkim_store_compare_and_delete(t.n, text("u"), text("k"), version, t.q, 0);
}

static void conditional_writes_need_the_current_version(void **state)
{
    (void)state;
    expect_answer(&t, swap(1, "a"), WKIM_ECONFLICT);
    expect_answer(&t, swap(0, "a"), WKIM_OK);
    expect_answer(&t, swap(0, "b"), WKIM_ECONFLICT);
    const uint64_t first = expect_record(&t, "u", "k", "a");
    expect_answer(&t, swap(first, ""), WKIM_OK);
    expect_answer(&t, delete_if(first), WKIM_ECONFLICT);
    const uint64_t second = expect_record(&t, "u", "k", "");
    expect_answer(&t, delete_if(second), WKIM_OK);
    expect_answer(&t, wkim_store_delete(t.n, text("u"), text("k"), t.q, 0), WKIM_OK);
    node_stop(&t);
    node_start(&t, NULL);
    expect_record(&t, "u", "k", NULL);
    assert_true(put(&t, "u", "k", "a") > second);
    expect_answer(&t, swap(first, "b"), WKIM_ECONFLICT);
}

static void one_of_many_concurrent_swaps_wins(void **state)
{
    const uint64_t version = put(&t, "u", "k", "a");
    (void)state;

    for (int i = 0; i < 100; i++)
        assert_int_equal(swap(version, "b"), WKIM_OK);
    for (int i = 0; i < 100; i++)
        assert_int_equal(take_code(t.q), i ? WKIM_ECONFLICT : WKIM_OK);
}

static void versions_rise_across_deletes_within_a_millisecond(void **state)
{
    uint64_t last = 0;
    (void)state;

    for (int i = 0; i < 100; i++) {
        assert_int_equal(swap(0, "a"), WKIM_OK);
        assert_int_equal(wkim_store_delete(t.n, text("u"), text("k"), NULL, 0), WKIM_OK);
    }
    for (int i = 0; i < 100; i++) {
        wkim_reply *r = take_reply(t.q);
        assert_int_equal(wkim_reply_code(r), WKIM_OK);
        assert_true(wkim_reply_record(r, 0)->version > last);
        last = wkim_reply_record(r, 0)->version;
        wkim_reply_free(r);
    }
}

/* `want` has a space after each key and a bar after each page. */
static void expect_pages(const char *partition, const char *prefix, uint32_t limit,
                         const char *want)
{
    char got[200];
    FILE *out = fmemopen(got, sizeof(got), "w");
    wkim_reply *r = NULL;

    do {
        const wkim_slice after = r ? wkim_reply_page(r)->cursor : text("");
        assert_int_equal(wkim_store_scan(t.n, text(partition), text(prefix), after, limit, t.q, 0),
                         WKIM_OK);
        wkim_reply_free(r);
        r = take_reply(t.q);
        for (size_t i = 0; i < wkim_reply_count(r); i++) {
            const wkim_slice key = wkim_reply_record(r, i)->key;
            fprintf(out, "%.*s ", (int)key.n, key.p);
        }
        fputc('|', out);
    } while (wkim_reply_page(r)->more);
    wkim_reply_free(r);
    fclose(out);
    assert_string_equal(got, want);
}

static void scans_are_ordered_and_paged_by_count_and_size(void **state)
{
    static const char *const keys[] = { "b", "ab", "\xff", "a", "aa" };
    (void)state;

    for (size_t i = 0; i < 5; i++) {
        put(&t, "u", keys[i], "v");
        put(&t, "ua", keys[i], filler(WKIM_STORE_VALUE_MAX));
    }
    expect_pages("u", "", 2, "a aa |ab b |\xff |");
    expect_pages("u", "a", 3, "a aa ab |");
    expect_pages("u", "\xff", 0, "\xff |");
    expect_pages("u", "c", 0, "|");
    expect_pages("ua", "", 0, "a aa ab |b \xff |");
}

static void expect_refusal(int rc, int code, const char *word)
{
    assert_int_equal(rc, code);
    assert_non_null(strstr(wkim_last_error()->text, word));
}

static void limits_are_exact_and_named(void **state)
{
    const char *partition = filler(WKIM_STORE_PARTITION_MAX), *key = filler(WKIM_STORE_KEY_MAX);
    const char *value = filler(WKIM_STORE_VALUE_MAX);
    const wkim_slice a = text("a");
    (void)state;

    put(&t, partition, key, value);
    expect_record(&t, partition, key, value);
    expect_refusal(wkim_store_get(t.n, text(partition - 1), a, t.q, 0), WKIM_ETOOBIG, "partition");
    expect_refusal(wkim_store_get(t.n, a, text(key - 1), t.q, 0), WKIM_ETOOBIG, "key");
    expect_refusal(wkim_store_put(t.n, a, a, text(value - 1), t.q, 0), WKIM_ETOOBIG, "value");
    expect_refusal(wkim_store_put(t.n, text(""), a, a, t.q, 0), WKIM_EINVAL, "partition");
    expect_refusal(wkim_store_delete(t.n, a, text(""), t.q, 0), WKIM_EINVAL, "key");
    expect_refusal(wkim_store_scan(t.n, a, a, a, WKIM_STORE_PAGE_MAX + 1, t.q, 0), WKIM_ETOOBIG,
                   "limit");
}

static void a_restore_keeps_records_and_reuses_no_version(void **state)
{
    const uint64_t version = put(&t, "u", "k", filler(WKIM_STORE_VALUE_MAX));
    (void)state;

    expect_answer(&t, wkim_node_backup(t.n, saved, t.q, 0), WKIM_OK);
    const uint64_t lost = put(&t, "u", "k", "after the backup");
    tmpdir_path(&other.dir, data, sizeof(data), "data");
    assert_int_equal(wkim_backup_restore(saved, data, NULL), WKIM_OK);
    node_start(&other, NULL);
    assert_int_equal(expect_record(&other, "u", "k", filler(WKIM_STORE_VALUE_MAX)), version);
    assert_true(put(&other, "u", "k", "after the restore") > lost);
}

static void export_node(void)
{
    const wkim_export_options options = { .size = sizeof(options), .data_dir = data, .dir = saved };

    node_stop(&t);
    assert_int_equal(wkim_export_bundle(&options, NULL), WKIM_OK);
}

static int import_into_other(int fresh, wkim_import_counts *counts)
{
    const char *dirs[] = { saved };
    const wkim_import_options options = {
        .size = sizeof(options), .dirs = dirs, .n_dirs = 1, .fresh = fresh
    };

    return wkim_import_bundle(other.n, &options, counts);
}

static void bundles_carry_records_to_another_slot_count(void **state)
{
    wkim_import_counts counts = WKIM_INIT(wkim_import_counts);
    const uint64_t binary = put(&t, "\xfe", "\xff\"", "");
    const uint64_t older = put(&t, "u", "z", filler(WKIM_STORE_VALUE_MAX));
    const uint64_t newer = put(&t, "u", "k", "v");
    (void)state;

    export_node();
    node_start(&other, (const char *[]){ "cluster.slotCount", "3", NULL });
    assert_int_equal(import_into_other(1, NULL), WKIM_OK);
    assert_int_equal(expect_record(&other, "u", "z", filler(WKIM_STORE_VALUE_MAX)), older);
    assert_int_equal(expect_record(&other, "u", "k", "v"), newer);

    const uint64_t changed = put(&other, "u", "k", "changed");
    assert_int_equal(import_into_other(1, NULL), WKIM_EEXIST);
    assert_int_equal(import_into_other(0, &counts), WKIM_OK);
    assert_int_equal(counts.replaced, 1);
    assert_true(expect_record(&other, "u", "k", "v") > changed);
    assert_int_equal(expect_record(&other, "\xfe", "\xff\"", ""), binary);
}

static int change_first_node(int what)
{
    assert_int_equal(wkim_node_cluster_change(other.n, what, 1, 0, 0, other.q, 0), WKIM_OK);
    return take_code(other.q);
}

/* A restored node has an empty log, so its records can only arrive in a snapshot. */
static void records_move_with_their_slot(void **state)
{
    char first[40], second[40], partition[2] = "";
    uint64_t versions[16];
    (void)state;

    for (int i = 0; i < 16; i++) {
        partition[0] = (char)('a' + i);
        versions[i] = put(&t, partition, "k", filler(WKIM_STORE_VALUE_MAX >> i));
    }
    expect_answer(&t, wkim_node_backup(t.n, saved, t.q, 0), WKIM_OK);
    node_stop(&t);
    tmpdir_path(&t.dir, data, sizeof(data), "restored");
    assert_int_equal(wkim_backup_restore(saved, data, NULL), WKIM_OK);
    snprintf(first, sizeof(first), "tcp://127.%d.%d.1:25110", 1 + getpid() / 256 % 254,
             getpid() % 256);
    snprintf(second, sizeof(second), "tcp://127.%d.%d.2:25110", 1 + getpid() / 256 % 254,
             getpid() % 256);
    node_start(&t, (const char *[]){ "dataDir", data, "cluster.nodeId", "1", "cluster.addr", first,
                                     "cluster.joinToken", "secret", "cluster.slotReplicaCount", "1",
                                     NULL });
    node_start(&other,
               (const char *[]){ "cluster.nodeId", "2", "cluster.addr", second, "cluster.joinToken",
                                 "secret", "cluster.seed", first + strlen("tcp://"), NULL });
    for (int tries = 0; change_first_node(WKIM_CLUSTER_REMOVE) != WKIM_OK; tries++) {
        assert_true(tries < 1200);
        (void)change_first_node(WKIM_CLUSTER_LEAVE);
        usleep(100000);
    }
    node_stop(&t);
    for (int i = 0; i < 16; i++) {
        partition[0] = (char)('a' + i);
        assert_int_equal(expect_record(&other, partition, "k", filler(WKIM_STORE_VALUE_MAX >> i)),
                         versions[i]);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(conditional_writes_need_the_current_version),
        TEST(one_of_many_concurrent_swaps_wins),
        TEST(versions_rise_across_deletes_within_a_millisecond),
        TEST(scans_are_ordered_and_paged_by_count_and_size),
        TEST(limits_are_exact_and_named),
        TEST(a_restore_keeps_records_and_reuses_no_version),
        TEST(bundles_carry_records_to_another_slot_count),
        TEST(records_move_with_their_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
