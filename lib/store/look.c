/* A store that nobody has open, read without changing anything in it. */
#include "store/backend.h"
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>
#include "base/folder.h"
#include "base/mem.h"
#include "base/thread.h"
#include "store/fork.h"
#include "store/key.h"
#include "store/rocks_options.h"

#define FEW_TABLES_OPEN 20

enum look_for { LOOK_ROWS, LOOK_MARKER, LOOK_FILES };

struct look {
    rocksdb_t *db;
    rocksdb_column_family_handle_t *family[WK_ROCKS_FAMILIES];
    struct wk_rocks_options options;
    rocksdb_readoptions_t *read;
};

/* Damage has other names, too: a MANIFEST without its families is an "Invalid argument". */
int wk_look_code_of(const char *text)
{
    return strstr(text, "IO error") ? wk_rocks_code_of(text) : WKIM_ECORRUPT;
}

static void look_close(void *self)
{
    struct look *l = self;

    for (int i = 0; l->db && i < WK_ROCKS_FAMILIES; i++)
        rocksdb_column_family_handle_destroy(l->family[i]);
    if (l->db)
        rocksdb_close(l->db);
    if (l->read)
        rocksdb_readoptions_destroy(l->read);
    wk_rocks_options_fini(&l->options);
    wk_free(l);
}

static void look_free(struct wk_store *s)
{
    if (s)
        look_close(s->self);
    wk_free(s);
}

static int look_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    struct look *l = self;
    char *text = NULL;
    size_t n = 0;
    char *p = rocksdb_get_cf(l->db, l->read, l->family[c], (const char *)key.p, key.n, &n, &text);

    if (text) {
        const int code = wk_look_code_of(text);
        rocksdb_free(text);
        return code;
    }
    const int rc = p ? fn(arg, wk_slice(p, n)) : WKIM_ENOTFOUND;
    rocksdb_free(p);
    return rc;
}

static int look_scan(void *self, enum wk_column c, const struct wk_range *range, wk_backend_each fn,
                     void *arg)
{
    const struct look *l = self;

    return wk_rocks_scan(l->db, l->family[c], range, fn, arg);
}

static const struct wk_backend_ops look_ops = { .close = look_close,
                                                .get = look_get,
                                                .scan = look_scan };

static int look_open(struct wk_store **out, const char *dir, enum look_for what,
                     struct wkim_error *err)
{
    char path[PATH_MAX], *text = NULL;
    struct look *l = wk_calloc(1, sizeof(*l));
    struct wk_store *s = wk_calloc(1, sizeof(*s));
    const int n = snprintf(path, sizeof(path), "%s/rows/CURRENT", dir);
    const int has = n > 0 && (size_t)n < sizeof(path) ? wk_folder_has(path) : 0;

    if (!l || !s || has <= 0) {
        const int rc = !l || !s ? WKIM_ENOMEM : has ? WKIM_EIO : WKIM_ECORRUPT;
        const char *why = !l || !s ? "out of memory" : has ? strerror(errno) : "missing";
        wk_free(l);
        wk_free(s);
        return wk_fail(err, rc, "%.200s: %s", path, why);
    }
    path[n - (int)strlen("/CURRENT")] = '\0'; /* RocksDB would make a folder that is missing */
    wk_fork_watch();
    const sigset_t signals = wk_signals_block();
    wk_rocks_options_init(&l->options, NULL, rocksdb_no_compression);
    if (what == LOOK_FILES) /* it opens although tables are missing */
        rocksdb_options_set_paranoid_checks(l->options.db, 0);
    if (what != LOOK_ROWS) {
        rocksdb_options_set_max_open_files(l->options.db, FEW_TABLES_OPEN);
        rocksdb_options_set_skip_stats_update_on_db_open(l->options.db, 1);
    }
    l->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(l->read, 1);
    rocksdb_readoptions_set_total_order_seek(l->read, 1);
    l->db = rocksdb_open_for_read_only_column_families(
        l->options.db, path, WK_ROCKS_FAMILIES, l->options.name,
        (const rocksdb_options_t *const *)l->options.family, l->family, 0, &text);
    wk_signals_restore(&signals);
    s->ops = &look_ops;
    s->self = l;
    if (l->db) {
        *out = s;
        return WKIM_OK;
    }
    const int rc = wk_fail(err, wk_look_code_of(text), "%s", text);
    rocksdb_free(text);
    look_free(s);
    return rc;
}

/* A marker that cannot be read is in a damaged table, which tells nothing about the MANIFEST. */
static int look_open_whole(struct wk_store **out, const char *dir, enum look_for what,
                           struct wkim_error *err)
{
    const uint64_t flushed = wk_flushed_read(dir);
    struct wk_store *s = NULL;
    char *text = NULL;

    int rc = look_open(&s, dir, what, err);
    if (rc != WKIM_OK)
        return rc;
    const struct look *l = s->self;
    const uint64_t found = wk_rocks_flush_no(l->db, l->read, l->family[WK_ROCKS_DEFAULT], &text);
    if (text && wk_look_code_of(text) != WKIM_ECORRUPT)
        rc = wk_fail(err, WKIM_EIO, "%s", text);
    else if (!text && found < flushed)
        rc = wk_fail(err, WKIM_ECORRUPT,
                     "%.150s/rows: the MANIFEST has lost its end: it knows %llu flushes of %llu",
                     dir, (unsigned long long)found, (unsigned long long)flushed);
    rocksdb_free(text);
    if (rc == WKIM_OK)
        *out = s;
    else
        look_free(s);
    return rc;
}

int wk_store_look(struct wk_store **out, const char *dir, struct wkim_error *err)
{
    return look_open_whole(out, dir, LOOK_ROWS, err);
}

int wk_look_before_open(const char *dir, struct wkim_error *err)
{
    struct wk_store *s = NULL;
    const int rc = wk_flushed_read(dir) ? look_open_whole(&s, dir, LOOK_MARKER, err) : WKIM_OK;

    look_free(s);
    return rc;
}

const rocksdb_livefiles_t *wk_look_files(struct wk_store *s)
{
    const struct look *l = s->self;

    return rocksdb_livefiles(l->db);
}

const rocksdb_livefiles_t *wk_look_files_of_damaged(const char *dir)
{
    struct wk_store *s = NULL;

    if (look_open(&s, dir, LOOK_FILES, NULL) != WKIM_OK)
        return NULL;
    const struct look *l = s->self;
    char *text = NULL;
    const uint64_t found = wk_rocks_flush_no(l->db, l->read, l->family[WK_ROCKS_DEFAULT], &text);
    const uint64_t flushed = wk_flushed_read(dir);
    /* A marker in a damaged block says nothing, but then the whole store must open. */
    struct wk_store *strict = NULL;
    const bool lists_all = text ? wk_store_look(&strict, dir, NULL) == WKIM_OK : found >= flushed;
    const rocksdb_livefiles_t *files = flushed && lists_all ? wk_look_files(s) : NULL;

    rocksdb_free(text);
    look_free(strict);
    look_free(s);
    return files;
}

/* The key shows the operator which channel or user is affected. */
static int look_name_row(wkim_slice key, struct wkim_error *err)
{
    char name[100] = { 0 };

    for (size_t i = 0; i < sizeof(name) - 1 && WK_KEY_HEAD_BYTES + i < key.n; i++) {
        const uint8_t byte = key.p[WK_KEY_HEAD_BYTES + i];

        name[i] = byte >= ' ' && byte <= '~' ? (char)byte : '.';
    }
    return wk_fail(err, WKIM_ECORRUPT, "the row \"%s\" of table %u does not decode", name,
                   key.p[WK_KEY_HEAD_BYTES - 1]);
}

/* The rows of the slots from `slot` up to `last`. */
static int look_read_rows(const struct wk_store *s, int family, uint32_t slot, uint32_t last,
                          struct wkim_error *err)
{
    const struct look *l = s->self;
    const char from[2] = { (char)(slot >> 8), (char)slot };
    rocksdb_iterator_t *it = wk_rocks_iterator(l->db, l->read, l->family[family]);
    char *text = NULL;
    int rc = WKIM_OK;

    for (rocksdb_iter_seek(it, from, sizeof(from)); rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
        size_t n, value_bytes;
        const uint8_t *k = (const uint8_t *)rocksdb_iter_key(it, &n);
        if (n < sizeof(from) || (uint32_t)(k[0] << 8 | k[1]) > last)
            break;
        const char *value = rocksdb_iter_value(it, &value_bytes);
        if (rc == WKIM_OK && family < WK_COLUMN_COUNT && s->row_decodes &&
            !s->row_decodes(wk_slice(k, n), wk_slice(value, value_bytes)))
            rc = look_name_row(wk_slice(k, n), err);
    }
    rocksdb_iter_get_error(it, &text);
    rocksdb_iter_destroy(it);
    if (text)
        rc = wk_fail(err, wk_look_code_of(text), "%s", text);
    rocksdb_free(text);
    return rc;
}

int wk_store_look_slot(struct wk_store *s, uint32_t slot, struct wkim_error *err)
{
    int rc = WKIM_OK;

    for (int c = 0; rc == WKIM_OK && c < WK_COLUMN_COUNT; c++)
        rc = look_read_rows(s, c, slot, slot, err);
    return rc;
}

int wk_store_look_rest(struct wk_store *s, uint32_t slots, struct wkim_error *err)
{
    int rc = WKIM_OK;

    for (int i = 0; rc == WKIM_OK && i < WK_ROCKS_FAMILIES; i++)
        rc = look_read_rows(s, i, slots, UINT16_MAX, err);
    return rc;
}
