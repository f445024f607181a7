/* A row that does not decode is damage, in every table of tables.def.  The rows come from random
 * commands, so a new table is covered as soon as its command is in support/commands.def. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "cluster/lossy.h"
#include "commands.h"
#include "control/internal.h"
#include "control/own.h"
#include "im/event/lane.h"
#include "im/internal.h"
#include "im/row_forms.h"
#include "replica.h"
#include "store/browse.h"
#include "store/part.h"
#include "store/txn.h"
#include "tmpdir.h"

enum { SEEDS = 12, COMMANDS = 2000, COMMANDS_PER_LOOK = 100, TABLES = 256 };

static const char *const names[TABLES] = {
#define IM_TABLE(name, number, ...) [number] = #name,
#define STORE_TABLE(name, ...) [WK_TABLE_##name] = #name,
#include "im/tables.def"
};

/* The tables for which a test below expects less.  All others must notice a value that is one byte
 * too short, and one that is two bytes too long. */
enum {
    OPEN_END = 1,  /* The last field takes all remaining bytes, so only a stump shows. */
    ANY_BYTES = 2, /* The value is the caller's, so only the store's format byte can be wrong. */
    VERBATIM = 4   /* The command carries the whole value, and random ones carry nonsense too. */
};
static const uint8_t traits[TABLES] = {
    [WK_TABLE_MESSAGE] = OPEN_END,
    [IM_TABLE_GROUP_REQUEST] = OPEN_END,
    [IM_TABLE_REVISION_INDEX] = OPEN_END,
    [IM_TABLE_REPORT] = OPEN_END,
    [IM_TABLE_REPORT_QUEUE] = OPEN_END,
    [IM_TABLE_RECORD] = OPEN_END,
    [IM_TABLE_RECORD_VERSION] = OPEN_END,
    [IM_TABLE_THREAD] = OPEN_END,
    [IM_TABLE_OFFLINE] = OPEN_END,
    [IM_TABLE_STATUS] = OPEN_END,
    [IM_TABLE_HINT] = OPEN_END,
    [IM_TABLE_PENDING + IM_PENDING_GROUP] = OPEN_END,
    [IM_TABLE_PENDING + IM_PENDING_SESSION] = OPEN_END,
    [IM_TABLE_PENDING + IM_PENDING_LOOP] = OPEN_END,
    [IM_TABLE_CHUNK] = OPEN_END | VERBATIM,
    [IM_TABLE_LANE] = VERBATIM,
    [IM_TABLE_HANDED] = VERBATIM,
    [IM_TABLE_LEFT] = VERBATIM,
    [IM_TABLE_DUE] = VERBATIM,
    [IM_TABLE_ERASURE] = VERBATIM,
    [IM_TABLE_CONV_EXTRA] = ANY_BYTES,
    [IM_TABLE_SECRETS] = ANY_BYTES,
};

/* The longest row of each table, as the back end has it. */
static struct sample {
    enum wk_column column;
    struct wk_buf key, value;
} samples[TABLES];
static unsigned refused[TABLES];

static int take_sample(void *column, wkim_slice key, wkim_slice value)
{
    const uint8_t table = key.p[WK_KEY_HEAD_BYTES - 1];
    struct sample *s = &samples[table];

    if (!im_row_decodes(key, value)) {
        refused[table]++;
    } else if (value.n > s->value.n) {
        s->column = *(enum wk_column *)column;
        wk_buf_clear(&s->key);
        wk_buf_clear(&s->value);
        wk_buf_bytes(&s->key, key.p, key.n);
        wk_buf_bytes(&s->value, value.p, value.n);
    }
    return WKIM_OK;
}

static void take_samples(struct wk_store *s)
{
    const struct wk_range slot = { .lo = WK_LIT("\0\0"), .hi = WK_LIT("\0\1") };

    for (enum wk_column c = 0; c < WK_COLUMN_COUNT; c++)
        assert_int_equal(wk_store_scan(s, c, &slot, take_sample, &c), WKIM_OK);
}

/* Random commands hardly ever write a valid row of these tables. */
static void put_other_rows(struct replica *r)
{
    const struct im_lane lane = { .status = IM_LANE_CANCELLED };
    const wkim_slice key = WK_LIT("key");
    struct wk_buf b = WK_BUF_INIT;

    wk_applied_put(r->txn, 0, &(struct wk_row_applied){ .index = 1 });
    im_lane_row_encode(&b, &lane);
    wk_row_put(r->txn, 0, IM_TABLE_LANE, key, wk_buf_slice(&b));
    wk_buf_clear(&b);
    im_lane_chunk_encode(&b, &lane);
    wk_row_put(r->txn, 0, IM_TABLE_CHUNK, key, wk_buf_slice(&b));
    wk_row_put(r->txn, 0, IM_TABLE_HANDED, key, WK_LIT("\1\034lastlasthighhigh\2\2idsequence"));
    wk_row_put(r->txn, 0, IM_TABLE_FILE_HOLD, key, WK_LIT("\1\1"));
    wk_row_put(r->txn, 0, IM_TABLE_REHEARSAL, key, WK_LIT("\1"));
    wk_row_put(r->txn, 0, IM_TABLE_PUSH_OWNER, key, WK_LIT("\3uidthe time"));
    assert_int_equal(wk_txn_commit(r->txn, NULL), WKIM_OK);
    wk_buf_fini(&b);
}

static int run_commands(void **state)
{
    static struct replica r;
    struct wk_buf body = WK_BUF_INIT;
    struct commands c;
    (void)state;

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        rp_new(&r, NULL);
        commands_init(&c, seed);
        c.edges = c.threads = true;
        c.store = r.store;
        for (int i = 1; i <= COMMANDS; i++) {
            const uint16_t op = commands_next(&c, &body);

            assert_int_equal(rp_apply(&r, op, wk_buf_slice(&body), NULL), WKIM_OK);
            assert_int_equal(rp_commit(&r), WKIM_OK);
            if (i % COMMANDS_PER_LOOK == 0)
                take_samples(r.store);
        }
        rp_free(&r);
    }
    rp_new(&r, NULL);
    put_other_rows(&r);
    take_samples(r.store);
    rp_free(&r);
    wk_buf_fini(&body);
    return 0;
}

static int free_samples(void **state)
{
    (void)state;
    for (int table = 0; table < TABLES; table++) {
        wk_buf_fini(&samples[table].key);
        wk_buf_fini(&samples[table].value);
    }
    return 0;
}

static const char *name_of(int table)
{
    return names[table] ? names[table] : "PENDING";
}

static void every_row_that_a_command_writes_decodes(void **state)
{
    unsigned failures = 0;
    (void)state;

    for (int table = 0; table < TABLES; table++) {
        if (!refused[table] || traits[table] & VERBATIM)
            continue;
        print_error("%s: its form in row_forms.c refuses rows that apply writes\n", name_of(table));
        failures++;
    }
    assert_int_equal(failures, 0);
}

static int accept_value(void *arg, wkim_slice value)
{
    (void)arg, (void)value;
    return WKIM_OK;
}

static int accept_row(void *arg, wkim_slice key, wkim_slice value)
{
    (void)key;
    return accept_value(arg, value);
}

static int read_parts(struct wk_store *store)
{
    struct wk_part part = { .column = 0 };
    struct wk_store *cut = NULL;
    int rc = wk_store_cut(&cut, store, 0);

    for (bool more = true; rc == WKIM_OK && more; more = wk_part_next(&part))
        rc = wk_part_read_if(&part, cut, 0, NULL, NULL);
    wk_part_fini(&part);
    wk_store_close(cut);
    return rc;
}

/* Stores the sample with this value, and reads it in every way.  They must agree on the result. */
static bool is_damage(struct wk_store *store, uint8_t table, wkim_slice value)
{
    const struct sample *s = &samples[table];
    const struct wk_range slot = { .lo = WK_LIT("\0\0"), .hi = WK_LIT("\0\1") };
    struct wk_key k = { .n = s->key.n };
    struct wk_txn *txn = NULL;

    memcpy(k.p, s->key.p, k.n);
    assert_int_equal(wk_txn_new(&txn, store), WKIM_OK);
    wk_buf_bytes(wk_txn_put_begin(txn, s->column, &k, value.n), value.p, value.n);
    wk_txn_put_end(txn);
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    const int rc = wk_store_get(store, s->column, &k, accept_value, NULL);
    const uint8_t reported = rc == WKIM_ECORRUPT ? table : 0;

    assert_true(rc == WKIM_OK || rc == WKIM_ECORRUPT);
    assert_int_equal(wk_store_take_bad_row(store, 0), reported);
    assert_int_equal(wk_store_scan(store, s->column, &slot, accept_row, NULL), rc);
    assert_int_equal(wk_store_take_bad_row(store, 0), reported);
    if (table != WK_TABLE_APPLIED) { /* which is in no part */
        assert_int_equal(read_parts(store), rc);
        assert_int_equal(wk_store_take_bad_row(store, 0), reported);
    }
    wk_txn_delete(txn, s->column, &k);
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    return rc == WKIM_ECORRUPT;
}

/* Returns what is wrong with the table, or NULL. */
static const char *try_table(struct wk_store *store, uint8_t table)
{
    struct wk_buf *value = &samples[table].value;
    const size_t n = value->n;

    if (!n)
        return "no random command writes a row (test/support/commands.def)";
    wk_buf_u16(value, UINT16_MAX);
    if (is_damage(store, table, wk_slice(value->p, n)))
        return "an intact row is refused";
    if (!is_damage(store, table, WK_LIT("\xee")) || !is_damage(store, table, WK_LIT("")))
        return "an unknown format is accepted";
    if (traits[table] & ANY_BYTES)
        return NULL;
    if (traits[table] & OPEN_END)
        return is_damage(store, table, wk_slice(value->p, 3)) ? NULL : "a stump is accepted";
    if (!is_damage(store, table, wk_slice(value->p, n - 1)))
        return "a short value is accepted";
    return is_damage(store, table, wk_buf_slice(value)) ? NULL : "trailing bytes are accepted";
}

static void a_damaged_row_of_any_table_fails_its_read_and_is_reported(void **state)
{
    struct wk_store *store = NULL;
    struct tmpdir dir;
    char path[600];
    unsigned failures = 0;
    (void)state;

    tmpdir_new(&dir);
    assert_int_equal(
        wk_store_open(&store, tmpdir_path(&dir, path, sizeof(path), "rows"), NULL, NULL), WKIM_OK);
    wk_store_check_rows(store, im_row_decodes);
    for (int table = 0; table < TABLES; table++) {
        /* Named values have readers of their own, and PENDING only numbers the tables after it. */
        const bool is_listed = names[table] && table != WK_TABLE_VALUE && table != IM_TABLE_PENDING;
        const char *problem =
            is_listed || samples[table].value.n ? try_table(store, (uint8_t)table) : NULL;

        if (problem)
            print_error("%s (%d): %s\n", name_of(table), table, problem);
        failures += problem != NULL;
    }
    assert_true(wk_store_damaged(store));
    wk_store_close(store);
    tmpdir_remove(&dir);
    assert_int_equal(failures, 0);
}

static void named_values_that_do_not_decode_are_no_defaults(void **state)
{
    static struct wk_control k;
    struct wk_buf b = WK_BUF_INIT;
    struct wk_txn *txn = NULL;
    struct wk_lossy mark;
    uint16_t id;
    (void)state;

    assert_int_equal(wk_store_open(&k.opt.store, NULL, NULL, NULL), WKIM_OK);
    assert_int_equal(wk_txn_new(&txn, k.opt.store), WKIM_OK);
    wk_value_put(txn, WK_CONTROL_OWN, WK_LIT("identity"), WK_LIT(""));
    wk_value_put(txn, WK_CONTROL_OWN, WK_LIT("id"), WK_LIT("\0\1\2"));
    wk_value_put(txn, 0, WK_LIT("lossy"), WK_LIT("\1"));
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    assert_int_equal(wk_control_own_get(&k, "identity", &b, NULL), WKIM_ECORRUPT);
    assert_int_equal(wk_control_kept_id(k.opt.store, &id, NULL), WKIM_ECORRUPT);
    assert_int_equal(wk_lossy_get(k.opt.store, 0, &mark), WKIM_OK);
    assert_true(mark.is && mark.lost_log);
    wk_buf_fini(&b);
    wk_txn_free(txn);
    wk_store_close(k.opt.store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_row_that_a_command_writes_decodes),
        cmocka_unit_test(a_damaged_row_of_any_table_fails_its_read_and_is_reported),
        cmocka_unit_test(named_values_that_do_not_decode_are_no_defaults),
    };

    return cmocka_run_group_tests(tests, run_commands, free_samples);
}
