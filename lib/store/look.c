/* A store that nobody has open, read without changing anything in it. */
#include "store/backend.h"
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/mem.h"
#include "store/rocks_heal.h"
#include "store/rocks_options.h"

#define FEW_TABLES_OPEN 20

enum look_for { LOOK_ROWS, LOOK_REPAIRED_ROWS, LOOK_MARKER };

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

    if (!l || !s || n < 0 || (size_t)n >= sizeof(path) || access(path, F_OK) != 0) {
        const int rc = l && s ? WKIM_ECORRUPT : WKIM_ENOMEM;
        wk_free(l);
        wk_free(s);
        return wk_fail(err, rc, "%.200s: %s", path, l && s ? "missing" : "out of memory");
    }
    path[n - (int)strlen("/CURRENT")] = '\0'; /* RocksDB would make a folder that is missing */
    wk_rocks_options_init(&l->options, NULL, rocksdb_no_compression);
    if (what == LOOK_REPAIRED_ROWS)
        wk_rocks_options_allow_doubles(&l->options);
    if (what == LOOK_MARKER) {
        rocksdb_options_set_max_open_files(l->options.db, FEW_TABLES_OPEN);
        rocksdb_options_set_skip_stats_update_on_db_open(l->options.db, 1);
    }
    l->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(l->read, 1);
    rocksdb_readoptions_set_total_order_seek(l->read, 1);
    l->db = rocksdb_open_for_read_only_column_families(
        l->options.db, path, WK_ROCKS_FAMILIES, l->options.name,
        (const rocksdb_options_t *const *)l->options.family, l->family, 0, &text);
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
    uint64_t found = 0;
    char *text = NULL;
    size_t n = 0;

    int rc = look_open(&s, dir, what, err);
    if (rc != WKIM_OK)
        return rc;
    const struct look *l = s->self;
    char *p = rocksdb_get_cf(l->db, l->read, l->family[WK_ROCKS_DEFAULT], WK_ROCKS_MARKER,
                             sizeof(WK_ROCKS_MARKER) - 1, &n, &text);
    if (p && n == sizeof(found))
        memcpy(&found, p, n);
    if (text && wk_look_code_of(text) != WKIM_ECORRUPT)
        rc = wk_fail(err, WKIM_EIO, "%s", text);
    else if (!text && found < flushed)
        rc = wk_fail(err, WKIM_ECORRUPT,
                     "%.150s/rows: the MANIFEST has lost its end: it knows %llu flushes of %llu",
                     dir, (unsigned long long)found, (unsigned long long)flushed);
    rocksdb_free(p);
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

rocksdb_iterator_t *wk_look_iterator(struct wk_store *s, enum wk_column c,
                                     bool (*reads)(void *user, uint64_t table), void *user)
{
    const struct look *l = s->self;

    return wk_rocks_iterator_in(l->db, l->family[c], l->read, reads, user);
}

int wk_look_tables(struct wk_store *s, enum wk_column c, int (*each)(void *user, uint64_t table),
                   void *user)
{
    const struct look *l = s->self;

    return wk_rocks_tables(l->db, l->family[c], each, user, WKIM_EIO);
}

/* The rows of the slots from `slot` up to `last`. */
static int look_read_rows(const struct look *l, int family, uint32_t slot, uint32_t last,
                          struct wkim_error *err)
{
    const char from[2] = { (char)(slot >> 8), (char)slot };
    rocksdb_iterator_t *it = rocksdb_create_iterator_cf(l->db, l->read, l->family[family]);
    char *text = NULL;

    for (rocksdb_iter_seek(it, from, sizeof(from)); rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
        size_t n;
        const uint8_t *k = (const uint8_t *)rocksdb_iter_key(it, &n);
        if (n < sizeof(from) || (uint32_t)(k[0] << 8 | k[1]) > last)
            break;
    }
    rocksdb_iter_get_error(it, &text);
    rocksdb_iter_destroy(it);
    const int rc = text ? wk_fail(err, wk_look_code_of(text), "%s", text) : WKIM_OK;
    rocksdb_free(text);
    return rc;
}

int wk_store_look_slot(struct wk_store *s, uint32_t slot, struct wkim_error *err)
{
    int rc = WKIM_OK;

    for (int c = 0; rc == WKIM_OK && c < WK_COLUMN_COUNT; c++)
        rc = look_read_rows(s->self, c, slot, slot, err);
    return rc;
}

int wk_store_look_rest(struct wk_store *s, uint32_t slots, struct wkim_error *err)
{
    int rc = WKIM_OK;

    for (int i = 0; rc == WKIM_OK && i < WK_ROCKS_FAMILIES; i++)
        rc = look_read_rows(s->self, i, slots, UINT16_MAX, err);
    return rc;
}

/* NULL at the end, and once *rc is an error. */
static const char *look_next_table(DIR *d, int *rc)
{
    while (*rc == WKIM_OK) {
        errno = 0;
        const struct dirent *e = readdir(d);
        const char *end = e ? strrchr(e->d_name, '.') : NULL;
        if (end && strcmp(end, ".sst") == 0)
            return e->d_name;
        if (!e && errno == 0)
            break;
        if (!e)
            *rc = WKIM_EIO;
    }
    return NULL;
}

/* RocksDB's repair puts a table into this folder for any failure, also for one of the disk. */
static int look_check_dropped(const char *rows, struct wkim_error *err)
{
    char path[PATH_MAX];
    const bool fits = snprintf(path, sizeof(path), "%s/lost", rows) < (int)sizeof(path);
    DIR *d = fits ? opendir(path) : NULL;
    int rc = WKIM_OK;

    if (!d && errno != ENOENT)
        rc = WKIM_EIO;
    for (const char *name; d && (name = look_next_table(d, &rc)) != NULL;) {
        if (snprintf(path, sizeof(path), "%s/lost/%s", rows, name) >= (int)sizeof(path))
            continue;
        char *text = wk_rocks_table_error(path);
        if (!text || wk_look_code_of(text) != WKIM_ECORRUPT)
            rc = WKIM_EIO;
        rocksdb_free(text);
    }
    if (d)
        closedir(d);
    return rc ? wk_fail(err, rc, "the disk failed to read a table of %.200s", rows) : rc;
}

static int look_link_tables(const char *from, const char *to, unsigned *n, struct wkim_error *err)
{
    char a[PATH_MAX], b[PATH_MAX];
    DIR *d = opendir(from);
    int rc = d && mkdir(to, 0750) == 0 ? WKIM_OK : WKIM_EIO;

    for (const char *name; (name = look_next_table(d, &rc)) != NULL;) {
        ++*n;
        if (snprintf(a, sizeof(a), "%s/%s", from, name) >= (int)sizeof(a) ||
            snprintf(b, sizeof(b), "%s/%s", to, name) >= (int)sizeof(b) || link(a, b) != 0)
            rc = WKIM_EIO;
    }
    if (rc)
        wk_fail(err, rc, "%s cannot be linked to %s: %s", from, to, strerror(errno));
    if (d)
        closedir(d);
    return rc;
}

/* RocksDB's repair knows only the families of which a table is left. */
static void look_add_families(struct wk_rocks_options *o, const char *rows, char **text)
{
    rocksdb_column_family_handle_t *family[WK_ROCKS_FAMILIES];

    for (int i = 0; i < WK_ROCKS_FAMILIES; i++)
        rocksdb_options_set_disable_auto_compactions(o->family[i], 1);
    rocksdb_t *db = rocksdb_open_column_families(o->db, rows, WK_ROCKS_FAMILIES, o->name,
                                                 (const rocksdb_options_t *const *)o->family,
                                                 family, text);
    for (int i = 0; db && i < WK_ROCKS_FAMILIES; i++)
        rocksdb_column_family_handle_destroy(family[i]);
    if (db)
        rocksdb_close(db);
}

/* A merge that was killed may leave a table with the same range of writes as its source, which
 * Debian's RocksDB refuses whatever the options.  Whether that is the error, and the newer gone. */
static bool look_drop_double(const char *rows, const char *text)
{
    const char *at = text ? strstr(text, "L0 file #") : NULL;
    unsigned long long a[3], b[3];
    char path[PATH_MAX];

    if (!at ||
        sscanf(at, "L0 file #%llu with seqno %llu %llu vs. file #%llu with seqno %llu %llu", &a[0],
               &a[1], &a[2], &b[0], &b[1], &b[2]) != 6 ||
        a[1] != b[1] || a[2] != b[2])
        return false;
    const int n = snprintf(path, sizeof(path), "%s/%06llu.sst", rows, a[0] > b[0] ? a[0] : b[0]);
    return n < (int)sizeof(path) && unlink(path) == 0;
}

/* Table files never change, so links to them will do. */
int wk_store_repair(struct wk_store **out, const char *dir, const char *scratch,
                    struct wkim_error *err)
{
    char from[PATH_MAX], to[PATH_MAX], *text = NULL;
    struct wk_rocks_options o;

    if (snprintf(from, sizeof(from), "%s/rows", dir) >= (int)sizeof(from) ||
        snprintf(to, sizeof(to), "%s/rows", scratch) >= (int)sizeof(to))
        return wk_fail(err, WKIM_ETOOBIG, "the path of store %.100s... is too long", dir);
    if (mkdir(scratch, 0750) != 0)
        return wk_fail(err, WKIM_EIO, "%.200s: %s", scratch, strerror(errno));
    unsigned tables = 0;
    int rc = look_link_tables(from, to, &tables, err);
    if (rc)
        return rc;
    wk_rocks_options_init(&o, NULL, rocksdb_no_compression);
    wk_rocks_options_allow_doubles(&o);
    do {
        rocksdb_free(text);
        text = NULL;
        if (tables)
            rocksdb_repair_db(o.family[WK_COLUMN_QUEUES], to, &text);
        if (!text)
            look_add_families(&o, to, &text);
    } while (look_drop_double(to, text));
    wk_rocks_options_fini(&o);
    if (text)
        rc = wk_fail(err, wk_look_code_of(text), "%s", text);
    rocksdb_free(text);
    if (rc == WKIM_OK)
        rc = look_check_dropped(to, err);
    return rc ? rc : look_open(out, scratch, LOOK_REPAIRED_ROWS, err);
}
