/* A new store from all rows of a damaged one that can still be read.
 *
 * An iterator ends at a damaged block of any table, though the others have rows in the range of its
 * keys.  So each table is read alone first, to find its gaps; then the rows are copied from all
 * tables but those that have a gap there.
 *
 * RocksDB does not tell where the block behind a damaged one begins.  Keys are taken for large
 * numbers: the distance is doubled until the error is another or none, then halved. */
#include "store/backend.h"
#include <stdio.h>
#include "base/mem.h"
#include "store/rocks_heal.h"
#include "store/rocks_options.h"
#include "store/txn.h"

#define PLACE_STEP_BYTES 16 /* that a search looks further into the keys at a time */
#define PLACE_BYTES_MAX (WK_KEY_BYTES_MAX + PLACE_STEP_BYTES)
#define ERROR_BYTES 256
#define COMMIT_BYTES 1048576

/* ---- places in the order of keys ------------------------------------------------------------- */

struct place {
    size_t n;
    uint8_t p[PLACE_BYTES_MAX];
};

static int salvage_compare(const struct place *x, const void *key, size_t n)
{
    const int order = memcmp(x->p, key, x->n < n ? x->n : n);

    return order ? order : (x->n > n) - (x->n < n);
}

static bool salvage_before(const struct place *x, const struct place *y)
{
    return salvage_compare(x, y->p, y->n) < 0;
}

static void salvage_widen(struct place *x, size_t more, uint8_t with)
{
    const size_t n = more < PLACE_BYTES_MAX - x->n ? more : PLACE_BYTES_MAX - x->n;

    memset(x->p + x->n, with, n);
    x->n += n;
}

/* The first place behind the key at which the iterator stands. */
static void salvage_place_behind(struct place *x, const rocksdb_iterator_t *it)
{
    const char *key = rocksdb_iter_key(it, &x->n);

    x->n = x->n < WK_KEY_BYTES_MAX ? x->n : WK_KEY_BYTES_MAX;
    memcpy(x->p, key, x->n);
    salvage_widen(x, 1, 0);
}

/* x + 2^bit; false beyond the last place. */
static bool salvage_place_add(struct place *x, size_t bit)
{
    size_t i = x->n - 1 - bit / 8;
    unsigned sum = x->p[i] + (1u << bit % 8);

    x->p[i] = (uint8_t)sum;
    while (sum > 255 && i > 0) {
        sum = x->p[--i] + 1u;
        x->p[i] = (uint8_t)sum;
    }
    return sum <= 255;
}

/* ---- reading some of the tables -------------------------------------------------------------- */

/* The keys from `from` up to `to`, without it, cannot be read in that table. */
struct gap {
    uint64_t table;
    struct place from, to;
    bool endless;
    char error[ERROR_BYTES]; /* of its first block */
};

struct column {
    struct wk_store *store;
    enum wk_column id;
    rocksdb_iterator_t *it;
    char error[ERROR_BYTES];      /* the end of the iterator's, which names the block */
    char disk_error[ERROR_BYTES]; /* the first that is no damage: all that was found is void */
    uint64_t only;                /* the table that is read; 0: all without a gap at `at` */
    struct place at;
    struct gap *gaps;
    size_t n_gaps;
};

static bool salvage_reads_table(void *user, uint64_t table)
{
    const struct column *c = user;

    if (c->only)
        return table == c->only;
    for (size_t i = 0; i < c->n_gaps; i++) {
        const struct gap *g = &c->gaps[i];
        if (g->table == table && !salvage_before(&c->at, &g->from) &&
            (g->endless || salvage_before(&c->at, &g->to)))
            return false;
    }
    return true;
}

static bool salvage_is_well(struct column *c)
{
    char *text = NULL;

    rocksdb_iter_get_error(c->it, &text);
    const size_t n = text ? strlen(text) : 0, most = sizeof(c->error) - 1;
    snprintf(c->error, sizeof(c->error), "%s", text ? text + (n > most ? n - most : 0) : "");
    if (text && wk_look_code_of(text) != WKIM_ECORRUPT && !c->disk_error[0])
        memcpy(c->disk_error, c->error, sizeof(c->error));
    rocksdb_free(text);
    return n == 0;
}

/* An iterator that met damage may go on reporting it: each try has a new one. */
static bool salvage_reads_at(struct column *c, const struct place *x)
{
    if (c->it)
        rocksdb_iter_destroy(c->it);
    c->it = wk_look_iterator(c->store, c->id, salvage_reads_table, c);
    rocksdb_iter_seek(c->it, (const char *)x->p, x->n);
    return salvage_is_well(c);
}

/* ---- the gaps of a table --------------------------------------------------------------------- */

static bool salvage_fails_alike(struct column *c, const struct place *x, const char *error)
{
    return !salvage_reads_at(c, x) && strcmp(c->error, error) == 0;
}

/* Moves x to the last place of its length that has this error. */
static void salvage_find_last(struct column *c, struct place *x, const char *error)
{
    size_t bit = 0;

    for (struct place y = *x; bit < x->n * 8; bit++) {
        if (!salvage_place_add(&y, bit) || !salvage_fails_alike(c, &y, error))
            break;
        *x = y;
    }
    while (bit-- > 0) {
        struct place y = *x;
        if (salvage_place_add(&y, bit) && salvage_fails_alike(c, &y, error))
            *x = y;
    }
}

/* Moves x behind the block at which reading has just failed; false: there is nothing behind it. */
static bool salvage_pass_block(struct column *c, struct place *x)
{
    char error[ERROR_BYTES];
    struct place last;

    memcpy(error, c->error, sizeof(error));
    do { /* as long as the block ends among the keys that begin with x */
        salvage_widen(x, PLACE_STEP_BYTES, 0);
        if (!salvage_fails_alike(c, x, error))
            return true;
        salvage_find_last(c, x, error);
        last = *x;
        salvage_widen(&last, PLACE_BYTES_MAX, 0xff);
    } while (x->n < PLACE_BYTES_MAX && !salvage_fails_alike(c, &last, error));
    return salvage_place_add(x, 0);
}

static int salvage_find_gaps(void *user, uint64_t table)
{
    struct column *c = user;
    struct place x = { 0 };

    c->only = table;
    for (;;) {
        (void)salvage_reads_at(c, &x);
        for (; rocksdb_iter_valid(c->it); rocksdb_iter_next(c->it))
            salvage_place_behind(&x, c->it);
        if (salvage_is_well(c))
            return WKIM_OK;
        struct gap *gaps = wk_realloc(c->gaps, (c->n_gaps + 1) * sizeof(*gaps));
        if (!gaps)
            return WKIM_ENOMEM;
        c->gaps = gaps;
        struct gap *g = &gaps[c->n_gaps++];
        *g = (struct gap){ .table = table, .from = x };
        memcpy(g->error, c->error, sizeof(g->error));
        while (!g->endless && !c->disk_error[0] && !salvage_reads_at(c, &x))
            g->endless = !salvage_pass_block(c, &x);
        if (g->endless || c->disk_error[0])
            return WKIM_OK;
        g->to = x;
    }
}

/* ---- copying --------------------------------------------------------------------------------- */

/* Where the next gap begins or ends; NULL: nowhere. */
static const struct place *salvage_next_edge(const struct column *c)
{
    const struct place *next = NULL;

    for (size_t i = 0; i < c->n_gaps; i++) {
        const struct gap *g = &c->gaps[i];
        const bool ahead = salvage_before(&c->at, &g->from);
        const struct place *edge = ahead || g->endless ? &g->from : &g->to;
        if (salvage_before(&c->at, edge) && (!next || salvage_before(edge, next)))
            next = edge;
    }
    return next;
}

static bool salvage_is_gap(const struct column *c)
{
    for (size_t i = 0; i < c->n_gaps; i++) {
        if (strcmp(c->gaps[i].error, c->error) == 0)
            return true;
    }
    return false;
}

static int salvage_put(struct wk_txn *t, const struct column *c, struct wkim_error *err)
{
    struct wk_key k;
    size_t n;
    const char *key = rocksdb_iter_key(c->it, &k.n);

    if (k.n > sizeof(k.p))
        return WKIM_OK; /* not one of ours */
    k.rc = WKIM_OK;
    memcpy(k.p, key, k.n);
    const char *value = rocksdb_iter_value(c->it, &n);
    wk_buf_bytes(wk_txn_put_begin(t, c->id, &k, n), value, n);
    wk_txn_put_end(t);
    return wk_txn_bytes(t) < COMMIT_BYTES ? wk_txn_rc(t) : wk_txn_commit(t, err);
}

/* The rows from c->at up to `edge`.  Reading may fail behind the last of them, where a gap
 * begins. */
static int salvage_copy_rows(struct wk_txn *t, struct column *c, const struct place *edge,
                             struct wkim_error *err)
{
    for ((void)salvage_reads_at(c, &c->at); rocksdb_iter_valid(c->it); rocksdb_iter_next(c->it)) {
        size_t n;
        const char *key = rocksdb_iter_key(c->it, &n);
        if (edge && salvage_compare(edge, key, n) <= 0)
            break;
        const int rc = salvage_put(t, c, err);
        if (rc != WKIM_OK)
            return rc;
    }
    const bool expected = salvage_is_well(c) || (edge && salvage_is_gap(c));
    if (c->disk_error[0] || !expected)
        return wk_fail(err, WKIM_EIO, "the disk fails: %.200s",
                       c->disk_error[0] ? c->disk_error : c->error);
    return WKIM_OK;
}

static int salvage_copy_column(struct wk_txn *t, struct column *c, struct wkim_error *err)
{
    int rc = wk_look_tables(c->store, c->id, salvage_find_gaps, c);

    if (rc != WKIM_OK)
        wk_fail(err, rc, "the tables cannot be searched for damage: %s", wkim_strerror(rc));
    c->only = 0;
    for (bool more = true; rc == WKIM_OK && more;) {
        const struct place *edge = salvage_next_edge(c);
        rc = salvage_copy_rows(t, c, edge, err);
        if ((more = edge != NULL))
            c->at = *edge;
    }
    if (c->it)
        rocksdb_iter_destroy(c->it);
    wk_free(c->gaps);
    return rc;
}

int wk_store_salvage(struct wk_store *look, const char *dir, struct wkim_error *err)
{
    struct wk_store *to = NULL;
    struct wk_txn *t = NULL;

    int rc = wk_store_open(&to, dir, NULL, err);
    if (rc == WKIM_OK && (rc = wk_txn_new(&t, to)) != WKIM_OK)
        wk_fail(err, rc, "out of memory");
    for (int c = 0; rc == WKIM_OK && c < WK_COLUMN_COUNT; c++) {
        struct column column = { .store = look, .id = (enum wk_column)c };
        rc = salvage_copy_column(t, &column, err);
    }
    if (rc == WKIM_OK)
        rc = wk_txn_commit(t, err);
    if (rc == WKIM_OK)
        rc = wk_store_flush(to, err);
    wk_txn_free(t);
    wk_store_close(to);
    return rc;
}
