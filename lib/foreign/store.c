/* One store: its manifest, tables and logs at one moment. */
#include "foreign/internal.h"
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include "base/folder.h"

#define PATH_BYTES 4200
#define MANIFEST_BYTES_MAX (256u << 20)
#define TRIES 200 /* a server that flushes all the time still leaves gaps */

/* What a look at the folder gave. */
struct folder {
    char manifest[300];
    uint64_t manifest_number;
    uint64_t manifest_bytes;
    struct wk_buf logs; /* uint64_t: their numbers */
};

/* ---- the folder ------------------------------------------------------------------------------ */

static int store_note_file(struct folder *f, const char *name, wkim_error *err)
{
    unsigned long long n;
    int end = 0;

    if (sscanf(name, "marker.manifest.%llu.%n", &n, &end) == 1 && end) {
        if (!f->manifest[0] || n >= f->manifest_number) {
            f->manifest_number = n;
            snprintf(f->manifest, sizeof(f->manifest), "%s", name + end);
        }
    } else if (strncmp(name, "marker.format-version.", 22) == 0) {
        const char *version = strrchr(name, '.') + 1;
        if (strcmp(version, "014") != 0)
            return wk_fail(err, WKIM_EVERSION,
                           "format %.20s is not known, only 014 of WuKongIM 2.x is: start and stop "
                           "the old server once with version 2.2.5", version);
    } else if (sscanf(name, "%llu.log%n", &n, &end) == 1 && end && !name[end]) {
        const uint64_t number = n;
        wk_buf_bytes(&f->logs, &number, sizeof(number));
    }
    return f->logs.oom ? wk_fail(err, WKIM_ENOMEM, "out of memory") : WKIM_OK;
}

static int store_look(struct folder *f, const char *path, wkim_error *err)
{
    char file[PATH_BYTES + 300];
    DIR *dir = opendir(path);
    struct stat st;
    int rc = WKIM_OK;

    *f = (struct folder){ .manifest_number = 0 };
    if (!dir)
        return wk_fail(err, errno == ENOENT ? WKIM_ENOTFOUND : WKIM_EIO, "%s", strerror(errno));
    int error = 0;
    for (const struct dirent *e; rc == WKIM_OK && (e = wk_folder_next(dir, &error));)
        rc = store_note_file(f, e->d_name, err);
    closedir(dir);
    if (error)
        return wk_fail(err, WKIM_EIO, "%s", strerror(error));
    if (rc == WKIM_OK && !f->manifest[0])
        return wk_fail(err, WKIM_ENOTFOUND, "there is no marker.manifest: this is no store");
    snprintf(file, sizeof(file), "%s/%s", path, f->manifest);
    if (rc == WKIM_OK && stat(file, &st) != 0)
        return wk_fail(err, WKIM_ENOTFOUND, "%.200s is missing", f->manifest);
    f->manifest_bytes = rc == WKIM_OK ? (uint64_t)st.st_size : 0;
    return rc;
}

/* ---- tables ---------------------------------------------------------------------------------- */

static int store_add_level(struct foreign_store *s, struct foreign_listed *files, size_t n,
                           wkim_error *err)
{
    struct foreign_level *l = &s->levels[s->n_levels++];
    char file[PATH_BYTES];

    l->tables = wk_calloc(n, sizeof(*l->tables));
    l->bounds = wk_calloc(n, sizeof(*l->bounds));
    if (!l->tables || !l->bounds)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    for (; l->n < n; l->n++) {
        struct foreign_table *t = &l->tables[l->n];
        t->number = files[l->n].number;
        snprintf(file, sizeof(file), "%s/%06llu.sst", s->path, (unsigned long long)t->number);
        const int rc = foreign_file_open(&t->file, file, err);
        if (rc != WKIM_OK)
            return rc;
        if (t->file.size != files[l->n].size) {
            foreign_file_close(&t->file);
            return wk_fail(err, WKIM_ECORRUPT, "table %06llu.sst does not have its %llu bytes",
                           (unsigned long long)t->number, (unsigned long long)files[l->n].size);
        }
        l->bounds[l->n].last = files[l->n].last; /* taken */
        files[l->n].last = (struct wk_buf)WK_BUF_INIT;
        s->bytes += t->file.size;
    }
    return WKIM_OK;
}

/* Tables of level 0 overlap: each stands for itself. */
static int store_add_tables(struct foreign_store *s, const struct foreign_manifest *m,
                            wkim_error *err)
{
    struct foreign_listed *f = (struct foreign_listed *)(void *)m->files.p;
    const size_t n = m->files.n / sizeof(*f);
    int rc = WKIM_OK;

    s->levels = wk_calloc(n + 1, sizeof(*s->levels));
    if (!s->levels)
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    for (size_t from = 0, to; rc == WKIM_OK && from < n; from = to) {
        for (to = from + 1; to < n && f[from].level && f[to].level == f[from].level; to++)
            ;
        rc = store_add_level(s, f + from, to - from, err);
    }
    return rc;
}

static int store_add_range(void *arg, const struct foreign_entry *e)
{
    struct foreign_store *s = arg;
    struct foreign_range r = { .seq = e->tag >> 8 };

    wk_buf_bytes(&r.from, e->key.p, e->key.n);
    wk_buf_bytes(&r.to, e->value.p, e->value.n);
    if (!r.from.oom && !r.to.oom)
        wk_buf_bytes(&s->ranges, &r, sizeof(r));
    if (!r.from.oom && !r.to.oom && !s->ranges.oom)
        return WKIM_OK;
    wk_buf_fini(&r.from);
    wk_buf_fini(&r.to);
    s->ranges.oom = false;
    return WKIM_ENOMEM;
}

/* The tables stay what they are: a server that runs cannot change them any more. */
static int store_read_ranges(struct foreign_store *s, wkim_error *err)
{
    for (size_t i = 0; i < s->n_levels; i++) {
        for (size_t k = 0; k < s->levels[i].n; k++) {
            struct foreign_table *t = &s->levels[i].tables[k];
            const int rc = foreign_table_ranges(t, store_add_range, s);
            if (rc != WKIM_OK)
                return wk_fail(err, rc, "table %06llu.sst cannot be read (%s)",
                               (unsigned long long)t->number, wkim_strerror(rc));
        }
    }
    return WKIM_OK;
}

/* ---- logs ------------------------------------------------------------------------------------ */

static void store_note_loss(struct foreign_store *s, uint64_t log, const char *what)
{
    if (!s->loss.code)
        wk_fail(&s->loss, WKIM_ECORRUPT, "%06llu.log %s", (unsigned long long)log, what);
}

static int store_read_log(struct foreign_store *s, const struct foreign_manifest *m,
                          uint64_t number, bool served, wkim_error *err)
{
    struct wk_buf bytes = WK_BUF_INIT;
    char file[PATH_BYTES];
    wkim_slice record;

    snprintf(file, sizeof(file), "%s/%06llu.log", s->path, (unsigned long long)number);
    int rc = foreign_file_all(file, FOREIGN_LOG_BYTES_MAX, &bytes, err);
    if (rc == WKIM_OK) {
        wk_buf_bytes(&s->logs, &bytes, sizeof(bytes));
        rc = s->logs.oom ? wk_fail(err, WKIM_ENOMEM, "out of memory") : WKIM_OK;
    }
    if (rc != WKIM_OK) {
        wk_buf_fini(&bytes);
        s->logs.oom = false;
        return rc;
    }
    s->bytes += bytes.n;
    struct foreign_records r = { .p = bytes.p, .n = bytes.n, .numbered = true,
                                 .number = (uint32_t)number };
    while (rc == WKIM_OK && foreign_records_next(&r, &record)) {
        const uint64_t expected = s->next_seq ? s->next_seq : m->last_seq + 1;
        uint64_t first;
        foreign_batch_span(record, &first, &s->next_seq);
        if (first > expected)
            store_note_loss(s, number, "does not follow what is before it: a log is missing");
        rc = foreign_batch_read(record, &s->entries, store_add_range, s);
    }
    if (r.damaged)
        store_note_loss(s, number, "is damaged and has more behind that place");
    else if (!r.closed && !served)
        store_note_loss(s, number, "is cut or damaged, or its server was killed");
    return rc == WKIM_OK ? rc
                         : wk_fail(err, rc, "%06llu.log cannot be read (%s)",
                                   (unsigned long long)number, wkim_strerror(rc));
}

static int store_number_order(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static int store_read_logs(struct foreign_store *s, const struct folder *f,
                           const struct foreign_manifest *m, bool served, wkim_error *err)
{
    uint64_t *number = (uint64_t *)(void *)f->logs.p;
    const size_t n = f->logs.n / sizeof(*number);
    int rc = WKIM_OK;

    if (n)
        qsort(number, n, sizeof(*number), store_number_order);
    if (!n || !bsearch(&m->log, number, n, sizeof(*number), store_number_order))
        store_note_loss(s, m->log, "is missing, or the manifest is cut");
    for (size_t i = 0; rc == WKIM_OK && i < n; i++) {
        if (number[i] >= m->log)
            rc = store_read_log(s, m, number[i], served, err);
    }
    return rc;
}

static int store_entry_order(const void *a, const void *b)
{
    return foreign_entry_compare(a, b);
}

static int store_range_order(const void *a, const void *b)
{
    const struct foreign_range *x = a, *y = b;
    return foreign_key_compare(wk_buf_slice(&x->from), wk_buf_slice(&y->from));
}

/* ---- open ------------------------------------------------------------------------------------ */

static int store_read_once(struct foreign_store *s, const struct folder *f, bool served,
                           wkim_error *err)
{
    struct foreign_manifest m = { .log = 0 };
    struct wk_buf bytes = WK_BUF_INIT;
    char file[PATH_BYTES + 300];

    snprintf(file, sizeof(file), "%s/%s", s->path, f->manifest);
    int rc = foreign_file_all(file, MANIFEST_BYTES_MAX, &bytes, err);
    if (rc == WKIM_OK)
        rc = foreign_manifest_read(&m, bytes.p, bytes.n, err);
    if (rc == WKIM_OK)
        rc = store_add_tables(s, &m, err);
    if (rc == WKIM_OK)
        rc = store_read_logs(s, f, &m, served, err);
    foreign_manifest_fini(&m);
    wk_buf_fini(&bytes);
    return rc;
}

static void store_empty(struct foreign_store *s)
{
    struct wk_buf *logs = (struct wk_buf *)(void *)s->logs.p;
    struct foreign_range *r = (struct foreign_range *)(void *)s->ranges.p;

    for (size_t i = 0; i < s->n_levels; i++) {
        struct foreign_level *l = &s->levels[i];
        for (size_t k = 0; k < l->n; k++) {
            foreign_table_close(&l->tables[k]);
            wk_buf_fini(&l->bounds[k].last);
        }
        wk_free(l->tables);
        wk_free(l->bounds);
    }
    wk_free(s->levels);
    for (size_t i = 0; i < s->logs.n / sizeof(*logs); i++)
        wk_buf_fini(&logs[i]);
    for (size_t i = 0; i < s->ranges.n / sizeof(*r); i++) {
        wk_buf_fini(&r[i].from);
        wk_buf_fini(&r[i].to);
    }
    wk_buf_fini(&s->logs);
    wk_buf_fini(&s->entries);
    wk_buf_fini(&s->ranges);
    *s = (struct foreign_store){ .path = s->path };
}

void foreign_store_close(struct foreign_store *s)
{
    if (!s)
        return;
    store_empty(s);
    wk_free(s->path);
    wk_free(s);
}

static bool store_is_same(const struct folder *a, const struct folder *b)
{
    return strcmp(a->manifest, b->manifest) == 0 && a->manifest_bytes == b->manifest_bytes;
}

/* A server that runs replaces files at any time, and tells its manifest first: what was read counts
 * when the manifest has not changed meanwhile. */
static int store_read(struct foreign_store *s, bool served, wkim_error *err)
{
    const struct timespec pause = { 0, 5000000 };
    struct folder now, then;
    int rc = store_look(&now, s->path, err);

    for (int i = 0; i < TRIES; i++) {
        if (rc == WKIM_OK)
            rc = store_read_once(s, &now, served, err);
        const int again = store_look(&then, s->path, err ? &(wkim_error){ 0 } : NULL);
        const bool same = (again == WKIM_OK || rc != WKIM_OK) && store_is_same(&now, &then);
        wk_buf_fini(&now.logs);
        now = then;
        if (same || (again != WKIM_OK && again != WKIM_ENOTFOUND) || rc == WKIM_ENOMEM)
            break;
        store_empty(s);
        rc = again == WKIM_OK ? WKIM_OK : rc;
        if (i == TRIES - 1 || (again == WKIM_ENOTFOUND && !now.manifest[0])) {
            rc = rc == WKIM_OK ? wk_fail(err, WKIM_EBUSY, "its server changes files all the time")
                               : rc;
            break;
        }
        nanosleep(&pause, NULL);
    }
    wk_buf_fini(&now.logs);
    return rc;
}

int foreign_store_open(struct foreign_store **out, const char *path, bool served,
                       wkim_error *err)
{
    struct foreign_store *s = wk_calloc(1, sizeof(*s));
    wkim_error why = { 0 };

    if (s)
        s->path = wk_strdup_n(path, strlen(path));
    if (!s || !s->path) {
        wk_free(s);
        return wk_fail(err, WKIM_ENOMEM, "out of memory");
    }
    int rc = store_read(s, served, &why);
    if (rc == WKIM_OK)
        rc = store_read_ranges(s, &why);
    if (rc != WKIM_OK) {
        foreign_store_close(s);
        return wk_fail(err, rc, "%.200s: %.250s", path, why.text);
    }
    if (s->entries.n)
        qsort(s->entries.p, s->entries.n / sizeof(struct foreign_entry),
              sizeof(struct foreign_entry), store_entry_order);
    if (s->ranges.n)
        qsort(s->ranges.p, s->ranges.n / sizeof(struct foreign_range),
              sizeof(struct foreign_range), store_range_order);
    *out = s;
    return WKIM_OK;
}
