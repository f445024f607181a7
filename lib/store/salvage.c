/* A new store from all rows of a damaged one that can still be read.
 *
 * The table files of a family are read side by side, and of each key the last write counts.  That
 * needs no MANIFEST: a merge that was killed only leaves rows twice, and the sources of one that
 * was complete are in MERGED (flushed.c).  RocksDB's own repair is not used: Debian's build refuses
 * or aborts on what it makes of such files. */
#include "store/backend.h"
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include "base/folder.h"
#include "base/mem.h"
#include "store/rocks_options.h"
#include "store/sst.h"
#include "store/txn.h"

#define COMMIT_BYTES 1048576

struct file {
    unsigned long long number;
    uint64_t flush_no;
    int family;
    struct wk_sst *sst;    /* while its family is copied */
    struct wk_sst_row row; /* the next of it */
};

struct salvage {
    const char *from;
    wk_row_test decodes; /* NULL: rows that do not decode are copied too */
    struct wk_buf list; /* holds `files` */
    struct file *files;
    size_t n;
    uint64_t unfinished; /* the number of a flush that does not count; 0: none */
};

/* ---- which files count ----------------------------------------------------------------------- */

static int salvage_open(const struct salvage *s, struct file *f, struct wkim_error *err)
{
    char path[PATH_MAX];

    if (snprintf(path, PATH_MAX, "%s/rows/" WK_ROCKS_TABLE_NAME, s->from, f->number) >= PATH_MAX)
        return wk_fail(err, WKIM_ETOOBIG, "the path of store %.100s... is too long", s->from);
    return wk_sst_open(&f->sst, path, err);
}

static int salvage_add_file(struct salvage *s, unsigned long long number, struct wkim_error *err)
{
    struct file f = { .number = number };
    struct wkim_error why = { 0 };

    int rc = salvage_open(s, &f, &why);
    if (rc != WKIM_OK)
        return rc == WKIM_ECORRUPT ? WKIM_OK : wk_fail(err, rc, "%s", why.text);
    f.family = wk_rocks_family_of(wk_sst_family(f.sst));
    rc = wk_sst_flush_no(f.sst, &f.flush_no, err);
    wk_sst_close(f.sst);
    f.sst = NULL;
    if (f.family >= 0)
        wk_buf_bytes(&s->list, &f, sizeof(f));
    s->files = (void *)s->list.p;
    s->n = s->list.n / sizeof(f);
    return s->list.oom ? wk_fail(err, WKIM_ENOMEM, "out of memory") : rc;
}

/* Whether that is the name of a table file; a copy that somebody made beside it has another. */
static bool salvage_number_of(const char *name, unsigned long long *number)
{
    char expected[32];

    *number = strtoull(name, NULL, 10);
    snprintf(expected, sizeof(expected), WK_ROCKS_TABLE_NAME, *number);
    return strcmp(name, expected) == 0;
}

static int salvage_add_folder(struct salvage *s, struct wkim_error *err)
{
    char path[PATH_MAX];
    unsigned long long number;
    int rc = WKIM_OK;

    snprintf(path, sizeof(path), "%s/rows", s->from);
    DIR *d = opendir(path);
    int error = d ? 0 : errno;
    for (const struct dirent *e; d && rc == WKIM_OK && (e = wk_folder_next(d, &error));) {
        const int out = salvage_number_of(e->d_name, &number) ? wk_merged_has(s->from, number) : 1;
        if (out < 0)
            rc = wk_fail(err, out, "%.200s/MERGED cannot be read", path);
        else if (!out)
            rc = salvage_add_file(s, number, err);
    }
    if (error)
        rc = wk_fail(err, WKIM_EIO, "%.200s: %s", path, strerror(error));
    if (d)
        closedir(d);
    return rc;
}

static int salvage_add_listed(struct salvage *s, struct wk_store *look, struct wkim_error *err)
{
    const rocksdb_livefiles_t *listed = wk_look_files(look);
    unsigned long long number;
    int rc = WKIM_OK;

    for (int i = 0; rc == WKIM_OK && i < rocksdb_livefiles_count(listed); i++) {
        if (salvage_number_of(rocksdb_livefiles_name(listed, i) + 1, &number)) /* behind a slash */
            rc = salvage_add_file(s, number, err);
    }
    rocksdb_livefiles_destroy(listed);
    return rc;
}

static bool salvage_has_flush(const struct salvage *s, int family, uint64_t no)
{
    for (size_t i = 0; i < s->n; i++) {
        if (s->files[i].family == family && s->files[i].flush_no == no)
            return true;
    }
    return false;
}

/* A flush that was killed between its files has applied indexes without all their rows.  The log
 * still has its entries. */
static uint64_t salvage_unfinished_flush(const struct salvage *s)
{
    const uint64_t next = wk_flushed_read(s->from) + 1;
    bool whole = true;

    for (size_t i = 0; i < s->n; i++) {
        if (s->files[i].flush_no > next)
            return 0; /* FLUSHED is old and tells nothing */
    }
    for (int family = 0; family < WK_COLUMN_COUNT; family++)
        whole = whole && salvage_has_flush(s, family, next);
    return whole || next == 1 ? 0 : next;
}

/* A file that stands without the flush before it was merged with that: it counts. */
static bool salvage_counts(const struct salvage *s, const struct file *f)
{
    return !s->unfinished || f->flush_no != s->unfinished ||
           !salvage_has_flush(s, f->family, s->unfinished - 1);
}

/* ---- copying a family ------------------------------------------------------------------------ */

struct merge {
    struct file **queue; /* files that have a row; the one that comes next is the last */
    size_t n;
    struct wk_buf ranges; /* of struct wk_sst_range, ordered by `from` */
    size_t passed;        /* so many of them end in front of the present key */
    struct wk_key last;
    wk_row_test decodes;
};

static bool salvage_comes_before(const struct file *a, const struct file *b)
{
    const int order = wk_slice_cmp(a->row.key, b->row.key);

    if (order != 0)
        return order < 0;
    return a->row.write != b->row.write ? a->row.write > b->row.write : a->number > b->number;
}

static int salvage_queue_next(struct merge *m, struct file *f, struct wkim_error *err)
{
    const int rc = wk_sst_next(f->sst, &f->row, err);

    if (rc <= 0)
        return rc;
    size_t i = m->n++;
    for (; i > 0 && salvage_comes_before(m->queue[i - 1], f); i--)
        m->queue[i] = m->queue[i - 1];
    m->queue[i] = f;
    return WKIM_OK;
}

static int salvage_compare_ranges(const void *a, const void *b)
{
    const struct wk_sst_range *x = a, *y = b;

    return wk_slice_cmp(x->from, y->from);
}

static bool salvage_in_deleted_range(struct merge *m, const struct wk_sst_row *row)
{
    struct wk_sst_range *r = (void *)m->ranges.p;
    const size_t n = m->ranges.n / sizeof(*r);

    for (size_t i = m->passed; i < n && wk_slice_cmp(r[i].from, row->key) <= 0; i++) {
        if (wk_slice_cmp(r[i].to, row->key) <= 0)
            r[i] = r[m->passed++];
        else if (r[i].write > row->write)
            return true;
    }
    return false;
}

static int salvage_copy_row(struct merge *m, const struct file *f, struct wk_txn *t,
                            struct wkim_error *err)
{
    const struct wk_sst_row *row = &f->row;

    if (row->key.n > sizeof(m->last.p) || wk_slice_eq(row->key, wk_slice(m->last.p, m->last.n)))
        return WKIM_OK; /* not one of ours, or an earlier write */
    memcpy(m->last.p, row->key.p, row->key.n);
    m->last.n = row->key.n;
    if (row->deleted || salvage_in_deleted_range(m, row))
        return WKIM_OK;
    if (m->decodes && !m->decodes(row->key, row->value))
        return WKIM_OK;
    wk_buf_bytes(wk_txn_put_begin(t, (enum wk_column)f->family, &m->last, row->value.n),
                 row->value.p, row->value.n);
    wk_txn_put_end(t);
    return wk_txn_bytes(t) < COMMIT_BYTES ? WKIM_OK : wk_txn_commit(t, err);
}

static int salvage_copy_family(struct salvage *s, int family, struct wk_txn *t,
                               struct wkim_error *err)
{
    struct merge m = { .queue = wk_calloc(s->n + 1, sizeof(*m.queue)), .decodes = s->decodes };
    int rc = m.queue ? WKIM_OK : wk_fail(err, WKIM_ENOMEM, "out of memory");

    for (size_t i = 0; rc == WKIM_OK && i < s->n; i++) {
        struct file *f = &s->files[i];
        if (f->family != family || !salvage_counts(s, f))
            continue;
        rc = salvage_open(s, f, err);
        if (rc == WKIM_OK)
            rc = wk_sst_ranges(f->sst, &m.ranges, err);
        if (rc == WKIM_OK)
            rc = salvage_queue_next(&m, f, err);
    }
    if (m.ranges.n)
        qsort(m.ranges.p, m.ranges.n / sizeof(struct wk_sst_range), sizeof(struct wk_sst_range),
              salvage_compare_ranges);
    while (rc == WKIM_OK && m.n > 0) {
        struct file *f = m.queue[--m.n];
        rc = salvage_copy_row(&m, f, t, err);
        if (rc == WKIM_OK)
            rc = salvage_queue_next(&m, f, err);
    }
    for (size_t i = 0; i < s->n; i++) {
        wk_sst_close(s->files[i].sst);
        s->files[i].sst = NULL;
    }
    wk_buf_fini(&m.ranges);
    wk_free(m.queue);
    return rc == WKIM_OK ? wk_txn_commit(t, err) : rc;
}

int wk_store_salvage(const char *from, struct wk_store *look, const char *dir,
                     struct wkim_error *err)
{
    struct salvage s = { .from = from, .decodes = look ? look->row_decodes : NULL };
    struct wk_store *to = NULL;
    struct wk_txn *t = NULL;

    int rc = look ? salvage_add_listed(&s, look, err) : salvage_add_folder(&s, err);
    s.unfinished = look ? 0 : salvage_unfinished_flush(&s);
    if (rc == WKIM_OK)
        rc = wk_store_open(&to, dir, NULL, err);
    if (rc == WKIM_OK)
        rc = wk_store_raise_level(to, wk_format_level(from), err);
    if (rc == WKIM_OK && (rc = wk_txn_new(&t, to)) != WKIM_OK)
        wk_fail(err, rc, "out of memory");
    for (int family = 0; rc == WKIM_OK && family < WK_COLUMN_COUNT; family++)
        rc = salvage_copy_family(&s, family, t, err);
    if (rc == WKIM_OK)
        rc = wk_store_flush(to, err);
    wk_txn_free(t);
    wk_store_close(to);
    wk_buf_fini(&s.list);
    return rc;
}
