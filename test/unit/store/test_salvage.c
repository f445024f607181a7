/* A store with damaged files: what goes on, and what is written anew of it. */
#include "store/store.h"
#include <fcntl.h>
#include "entries.h"
#include "base/clock.h"
#include "store/backend.h"
#include "store/damage.h"
#include "store/inventory.h"
#include "store/small_read.h"

static void shell_in_rows(const struct fixture *f, const char *command)
{
    char line[900];

    snprintf(line, sizeof(line), "cd %s/rows && %s", f->path, command);
    assert_int_equal(system(line), 0);
}

/* files: a shell command that lists them; at: offsets, as words of the shell. */
static void damage(const struct fixture *f, const char *files, const char *at)
{
    char command[300];

    snprintf(command, sizeof(command),
             "for f in $(%s); do for n in %s; do "
             "printf xx | dd of=$f bs=1 seek=$n conv=notrunc 2>/dev/null; done; done && [ $f ]",
             files, at);
    shell_in_rows(f, command);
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
    char path[320];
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
    damage(f, "ls -S *.sst | head -1", "$(($(stat -c %s $f) / 2))");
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
    shell_in_rows(f, "rm -r $(dirname $PWD)");
    fixture_open(f);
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
    damage(f, "ls -S *.sst | head -1", "2000 300000 965000");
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
    damage(f, "ls -S *.sst | sed -n 2p", "2000");
    go_on_salvaged(f);
    assert_int_equal(messages_of(f, &g1), 998);
}

static void a_damaged_block_costs_no_more_without_a_manifest(void **state)
{
    struct fixture *f = *state;

    put_random(f, &g1, 1, 1000);
    fixture_close(f);
    shell_in_rows(f, "rm MANIFEST*");
    damage(f, "ls -S *.sst | head -1", "300000");
    go_on_salvaged(f);
    assert_in_range(messages_of(f, &g1), 1000 - 18, 999);
}

/* No merge gets past it, and at 200 tables RocksDB lets a flush wait for one. */
static void a_damaged_table_holds_up_no_flush_however_many_follow(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(commit_entry(f->txn, 1), WKIM_OK);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    fixture_close(f);
    damage(f, "grep -l metadata *.sst", "12");
    fixture_open(f);
    alarm(500); /* a busy machine gives compactions little time */
    for (uint64_t i = 2; i <= 420; i++) {
        assert_int_equal(commit_entry(f->txn, i), WKIM_OK);
        assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
        if (i == 410) {
            fixture_close(f);
            fixture_open(f);
        }
    }
    while (!wk_store_damaged(f->store)) /* the next merge meets it again; the alarm ends the wait */
        usleep(10000);
    alarm(0);
}

static int pass_row(void *arg, wkim_slice key, wkim_slice value)
{
    (void)arg, (void)key, (void)value;
    return WKIM_OK;
}

/* Old history may be read by nobody but who copies the slot. */
static void damage_that_only_a_cut_meets_is_noticed(void **state)
{
    struct fixture *f = *state;
    const struct wk_range all = { .lo = WK_LIT("\0"), .hi = WK_LIT("\377") };
    struct wk_store *cut;

    put_random(f, &g1, 1, 1000);
    fixture_close(f);
    damage(f, "ls -S *.sst | head -1", "300000");
    fixture_open(f);
    assert_false(wk_store_damaged(f->store));
    assert_int_equal(wk_store_cut_all(&cut, f->store), WKIM_OK);
    assert_int_equal(cut->ops->scan(cut->self, WK_COLUMN_MESSAGES, &all, pass_row, NULL),
                     WKIM_ECORRUPT);
    wk_store_close(cut);
    assert_true(wk_store_damaged(f->store));
}

static uint64_t newest_damaged_table(struct fixture *f)
{
    uint64_t table = wk_table_before(f->store, UINT64_MAX);

    while (table && wk_table_check(f->store, table, NULL, NULL) != WKIM_ECORRUPT)
        table = wk_table_before(f->store, table);
    return table;
}

/* The table lies between two others of level 0.  Its first block is damaged, and two neighbours. */
static void an_open_store_drops_only_the_damaged_blocks(void **state)
{
    struct fixture *f = *state;
    struct wk_gaps *gaps = wk_gaps_new();
    struct wk_part part = { 0 };
    _Atomic bool cancel = false;
    struct wk_store *cut;

    put_random(f, &g1, 1001, 1010);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    put_random(f, &g1, 1, 1000);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    wk_message_delete(f->txn, 1, &g1, 900);
    put_random(f, &g1, 1011, 1020);
    fixture_close(f);
    damage(f, "ls -S *.sst | head -1", "2000 300000 317000");
    fixture_open(f);
    const uint64_t table = newest_damaged_table(f);
    assert_int_equal(wk_store_cut_all(&cut, f->store), WKIM_OK);
    assert_int_equal(wk_part_read(&part, cut, 1), WKIM_ECORRUPT);
    assert_int_equal(wk_store_take_suspect(f->store), table);
    assert_int_equal(wk_table_check(f->store, table, NULL, gaps), WKIM_OK);
    assert_true(wk_gaps_touch(gaps, 1) && !wk_gaps_touch(gaps, 0) && !wk_gaps_touch(gaps, 2));
    assert_int_equal(wk_table_rewrite(f->store, table, NULL, &cancel), WKIM_ECORRUPT);
    wk_store_close(cut);

    assert_int_equal(wk_store_cut_all(&cut, f->store), WKIM_OK);
    assert_int_equal(wk_table_rewrite(f->store, table, gaps, &cancel), WKIM_OK);
    assert_int_equal(wk_part_read(&part, cut, 1), WKIM_ECORRUPT); /* it would lack rows */
    assert_int_equal(wk_part_read(&part, cut, 2), WKIM_OK);
    wk_store_close(cut);
    fixture_close(f);
    fixture_open(f);
    assert_int_equal(newest_damaged_table(f), 0);
    assert_in_range(1019 - messages_of(f, &g1), 3 * 16, 3 * 17);
    wk_part_fini(&part);
    wk_gaps_free(gaps);
}

#define LEVEL_ROWS 1400

/* One level gets two tables.  The store is closed afterwards. */
static void put_a_level(struct fixture *f)
{
    put_random(f, &g1, 1, LEVEL_ROWS);
    assert_int_equal(wk_store_compact(f->store, NULL, NULL), WKIM_OK);
    fixture_close(f);
}

static void no_scan_passes_over_a_table_with_a_damaged_first_block(void **state)
{
    struct fixture *f = *state;
    struct wk_part part = { 0 };
    struct wk_store *view;
    uint64_t n = 0;

    put_a_level(f);
    damage(f, "find . -name '*.sst' -size +100k | sort | sed -n 2p", "2000");
    assert_int_equal(wk_store_look(&view, f->path, NULL), WKIM_OK);
    assert_int_equal(wk_store_look_slot(view, 1, NULL), WKIM_ECORRUPT);
    wk_store_close(view);
    fixture_open(f);
    assert_int_equal(wk_message_scan(f->store, 1, &g1, 0, UINT64_MAX, false, count, &n),
                     WKIM_ECORRUPT);
    assert_int_equal(wk_store_take_suspect(f->store), newest_damaged_table(f));
    assert_int_equal(wk_store_cut_all(&view, f->store), WKIM_OK);
    assert_int_equal(wk_part_read(&part, view, 1), WKIM_ECORRUPT);
    assert_int_equal(wk_store_take_suspect(f->store), newest_damaged_table(f));
    wk_store_close(view);
    wk_part_fini(&part);
}

/* The cache gains one block after the other, from either end. */
static void no_small_read_passes_over_a_table_that_is_not_cached(void **state)
{
    struct fixture *f = *state;
    struct wk_buf row = WK_BUF_INIT;

    put_a_level(f);
    for (int down = 0; down < 2; down++) {
        bool whole = false;

        fixture_open(f);
        for (uint64_t seq = 1; seq <= LEVEL_ROWS; seq++) {
            const uint64_t at = down ? LEVEL_ROWS + 1 - seq : seq;
            size_t spent = 0;
            uint64_t n = 0;

            assert_int_equal(wk_message_get(f->store, 1, &g1, at, &row), WKIM_OK);
            assert_true(wk_small_read_begin(f->store, SIZE_MAX));
            (void)wk_message_scan(f->store, 1, &g1, 0, UINT64_MAX, down, count, &n);
            whole = wk_small_read_end(&spent);
            if (whole)
                assert_int_equal(n, LEVEL_ROWS);
        }
        assert_true(whole);
        fixture_close(f);
    }
    fixture_open(f);
    wk_buf_fini(&row);
}

static void a_table_with_a_damaged_footer_is_copied_without_loss(void **state)
{
    struct fixture *f = *state;
    _Atomic bool cancel = false;

    put_random(f, &g1, 1, 1000);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    damage(f, "ls -S *.sst | head -1", "$(($(stat -c %s $f) - 4))");
    assert_int_equal(wk_table_rewrite(f->store, newest_damaged_table(f), NULL, &cancel), WKIM_OK);
    fixture_close(f);
    fixture_open(f);
    assert_int_equal(messages_of(f, &g1), 1000);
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

static void a_lost_table_costs_only_the_slots_that_it_may_hold(void **state)
{
    static const char record[2000];
    struct fixture *f = *state;
    bool whole[WK_INVENTORY_REST + 1];

    wk_message_put(f->txn, 1, &g1, 1, wk_slice(record, 10));
    assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    for (uint64_t seq = 1; seq <= 1000; seq++)
        wk_message_put(f->txn, 5, &g1, seq, wk_slice(record, sizeof(record)));
    assert_int_equal(wk_txn_commit(f->txn, NULL), WKIM_OK);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    fixture_close(f);
    assert_int_equal(wk_inventory_check(f->path, whole, NULL), WKIM_OK);
    assert_true(whole[1] && whole[5] && whole[WK_INVENTORY_REST]);
    shell_in_rows(f, "mv $(ls -S *.sst | head -1) ..");
    assert_int_equal(wk_inventory_check(f->path, whole, NULL), WKIM_OK);
    assert_true(whole[1] && whole[4] && !whole[5] && !whole[WK_INVENTORY_REST]);
    shell_in_rows(f, "mv ../*.sst . && truncate -s -12 TABLES");
    assert_int_equal(wk_inventory_check(f->path, whole, NULL), WKIM_OK);
    assert_false(whole[1] || whole[5]);
    fixture_open(f);
}

/* The small tables hold nothing but the marker of the flush. */
static void a_damaged_marker_is_found_and_stops_no_flush(void **state)
{
    struct fixture *f = *state;
    struct wk_store *look;

    put_random(f, &g1, 1, 10);
    assert_int_equal(wk_store_flush(f->store, NULL), WKIM_OK);
    fixture_close(f);
    damage(f, "find . -name '*.sst' -size -4k", "12");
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK(what_still_reads_is_written_anew),
        DISK(a_long_id_costs_no_more_than_the_damaged_blocks),
        DISK(a_damaged_block_costs_nothing_of_other_tables),
        DISK(a_damaged_block_costs_no_more_without_a_manifest),
        DISK(a_damaged_table_holds_up_no_flush_however_many_follow),
        DISK(damage_that_only_a_cut_meets_is_noticed),
        DISK(an_open_store_drops_only_the_damaged_blocks),
        DISK(no_small_read_passes_over_a_table_that_is_not_cached),
        DISK(no_scan_passes_over_a_table_with_a_damaged_first_block),
        DISK(a_table_with_a_damaged_footer_is_copied_without_loss),
        DISK(a_merge_that_was_killed_at_its_end_changes_no_row),
        DISK(a_merge_that_was_killed_while_it_deleted_changes_no_row),
        DISK(a_flush_that_was_killed_between_its_tables_does_not_count),
        DISK(a_manifest_without_its_end_is_refused_and_no_table_deleted),
        DISK(a_lost_table_costs_only_the_slots_that_it_may_hold),
        DISK(a_damaged_marker_is_found_and_stops_no_flush),
        DISK(a_disk_that_fails_is_not_taken_for_damage),
    };
    return cmocka_run_group_tests_name("salvage", tests, NULL, NULL);
}
