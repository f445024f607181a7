/* Keeps the rows that a repair removes from a replica.
 *
 * A majority can be wrong: release 0.5.0 did not mark the replicas that `repair-data --lossy` had
 * left incomplete, so two of them can outvote a whole one.  Rows that a repair deletes or replaces
 * are therefore written to <dataDir>/aside first, and `verify --merge` puts the messages back.
 *
 * A file holds the rows of one part of a snapshot, and is durable before they leave the store.  It
 * is deleted after KEEP_MS, and the folder never exceeds BYTES_MAX.
 *
 * A file is named <slot>-<Unix ms>-<CRC-32C of its content>.<kind>.  It has u8 format, and for each
 * row u8 column, str key and str value.  A list for review (review.c) is text. */
#include "cluster/aside.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/cursor.h"
#include "base/folder.h"
#include "base/hash.h"
#include "base/limits.h"
#include "cluster/internal.h"

#define KEEP_MS (UINT64_C(14) * 86400000)
#define BYTES_MAX (UINT64_C(1) << 30)
#define FILE_BYTES_MIN 65536 /* each file counts as this much, which bounds their number */
#define FORMAT 1

enum kind { KIND_MESSAGES, KIND_ROWS, KIND_MERGED, KIND_REVIEW, KIND_UNFINISHED };
static const char *const kinds[] = { "messages", "rows", "merged", "review" };

struct file {
    const char *name; /* until the next file is read from the folder */
    uint32_t slot, crc;
    uint64_t made_ms;
    enum kind kind;
};

struct folder {
    char path[PATH_MAX];
    DIR *dir;
    int error;
};

static void aside_path(char out[PATH_MAX], const struct wk_cluster *c)
{
    (void)snprintf(out, PATH_MAX, "%s/aside", c->opt.data_dir);
}

static void aside_open(struct folder *f, struct wk_cluster *c)
{
    f->error = 0;
    aside_path(f->path, c);
    f->dir = opendir(f->path);
}

static void aside_close(struct folder *f)
{
    if (f->dir)
        closedir(f->dir);
}

static bool aside_parse(const char *name, struct file *out)
{
    char *at;

    out->name = name;
    out->slot = (uint32_t)strtoul(name, &at, 10);
    if (at == name || *at != '-')
        return false;
    out->made_ms = strtoull(at + 1, &at, 10);
    if (*at != '-')
        return false;
    out->crc = (uint32_t)strtoul(at + 1, &at, 16);
    for (out->kind = 0; *at == '.' && out->kind < KIND_UNFINISHED; out->kind++)
        if (strcmp(at + 1, kinds[out->kind]) == 0)
            break;
    return *at == '.';
}

/* False at the end.  Files with other names are not ours. */
static bool aside_next(struct folder *f, struct file *out)
{
    for (const struct dirent *e; f->dir && (e = wk_folder_next(f->dir, &f->error));)
        if (aside_parse(e->d_name, out))
            return true;
    return false;
}

static void aside_name(char out[WK_ASIDE_NAME_BYTES], const struct file *file)
{
    (void)snprintf(out, WK_ASIDE_NAME_BYTES, "%u-%llu-%08x.%s", file->slot,
                   (unsigned long long)file->made_ms, file->crc, kinds[file->kind]);
}

/* ---- saving ---------------------------------------------------------------------------------- */

void wk_aside_add(struct wk_buf *rows, uint8_t column, wkim_slice key, wkim_slice value)
{
    if (!rows->n)
        wk_buf_u8(rows, FORMAT);
    wk_buf_u8(rows, column);
    wk_buf_str(rows, key);
    wk_buf_str(rows, value);
}

static int aside_write(struct wk_cluster *c, uint32_t slot, const struct wk_buf *rows,
                       enum kind kind, char name[WK_ASIDE_NAME_BYTES])
{
    const struct file file = { .slot = slot,
                               .crc = wk_crc32c(0, rows->p, rows->n),
                               .made_ms = wk_clock_wall_ms(c->opt.clock),
                               .kind = kind };
    uint64_t bytes = rows->n;
    struct folder f;
    struct stat st;

    if (rows->oom)
        return WKIM_ENOMEM;
    aside_open(&f, c);
    for (struct file other; aside_next(&f, &other);)
        if (fstatat(dirfd(f.dir), other.name, &st, 0) == 0)
            bytes += st.st_size > FILE_BYTES_MIN ? (uint64_t)st.st_size : FILE_BYTES_MIN;
    aside_close(&f);
    if (bytes > BYTES_MAX || rows->n > wk_space_measure(c).surplus)
        return WKIM_ENOSPC;
    aside_name(name, &file);
    if (!wk_folder_make(f.path) || !wk_folder_put(f.path, name, wk_buf_slice(rows)))
        return WKIM_EIO;
    return WKIM_OK;
}

int wk_aside_save(const struct wk_slot *s, const struct wk_removed *removed, bool *logged)
{
    struct wk_cluster *c = s->cluster;
    char name[WK_ASIDE_NAME_BYTES];

    if ((!removed->rows.n && !removed->rows.oom) || !c->verify)
        return WKIM_OK;
    const int rc = aside_write(c, s->id, &removed->rows,
                               removed->has_messages ? KIND_MESSAGES : KIND_ROWS, name);

    if (!*logged)
        wk_log(c->opt.log, WK_LOG_WARN, "cluster",
               rc == WKIM_OK ? "rows_set_aside" : "rows_not_set_aside", "slot=%u code=%s", s->id,
               wkim_err_name(rc));
    *logged = true;
    return rc;
}

int wk_aside_save_review(struct wk_cluster *c, uint32_t slot, const struct wk_buf *text,
                         char name[WK_ASIDE_NAME_BYTES])
{
    return aside_write(c, slot, text, KIND_REVIEW, name);
}

/* ---- expiry ---------------------------------------------------------------------------------- */

struct wk_aside_review wk_aside_review(struct wk_cluster *c)
{
    const uint64_t now_ms = wk_clock_age_ms(c->opt.clock);
    bool reported[WK_SLOT_COUNT_MAX] = { false };
    struct wk_aside_review out = { 0 };
    struct folder f;

    for (uint32_t i = 0; i < c->opt.slot_count; i++)
        c->slots[i].repair.has_aside = false;
    aside_open(&f, c);
    for (struct file file; aside_next(&f, &file);) {
        const uint64_t until_ms = file.made_ms + KEEP_MS;

        if (now_ms >= until_ms) {
            (void)unlinkat(dirfd(f.dir), file.name, 0);
            continue;
        }
        out.review_lists += file.kind == KIND_REVIEW;
        if (file.slot >= c->opt.slot_count || file.kind > KIND_ROWS)
            continue;
        c->slots[file.slot].repair.has_aside = true;
        if (file.kind != KIND_MESSAGES)
            continue;
        out.reported_slots += !reported[file.slot];
        reported[file.slot] = true;
        if (!out.until_ms || until_ms < out.until_ms)
            out.until_ms = until_ms;
    }
    aside_close(&f);
    return out;
}

/* ---- putting back ---------------------------------------------------------------------------- */

static int aside_compare_age(const void *a, const void *b)
{
    const struct file *x = a, *y = b;

    return (x->made_ms > y->made_ms) - (x->made_ms < y->made_ms);
}

static size_t aside_count(const struct wk_aside_files *files)
{
    return files->list.n / sizeof(struct file);
}

static struct file aside_file_at(const struct wk_aside_files *files, size_t i)
{
    return ((const struct file *)(const void *)files->list.p)[i];
}

int wk_aside_list(struct wk_aside_files *out, struct wk_cluster *c, uint32_t slot)
{
    struct folder f;

    *out = (struct wk_aside_files){ .cluster = c };
    aside_open(&f, c);
    for (struct file file; aside_next(&f, &file);)
        if (file.slot == slot && file.kind <= KIND_ROWS)
            wk_buf_bytes(&out->list, &file, sizeof(file));
    aside_close(&f);
    if (out->list.oom)
        return WKIM_ENOMEM;
    if (out->list.n)
        qsort(out->list.p, aside_count(out), sizeof(struct file), aside_compare_age);
    return f.error ? WKIM_EIO : WKIM_OK;
}

/* A file that is damaged or cannot be read is named in the log, and passed over from then on. */
static int aside_read(struct wk_aside_files *files, size_t i, wk_aside_each each, void *user)
{
    struct file *file = (struct file *)(void *)files->list.p + i;
    char path[PATH_MAX], name[WK_ASIDE_NAME_BYTES];
    struct wk_buf b = WK_BUF_INIT;
    int rc = WKIM_OK;

    aside_path(path, files->cluster);
    aside_name(name, file);
    const bool intact = wk_folder_get(path, name, &b) && wk_crc32c(0, b.p, b.n) == file->crc;
    struct wk_cursor in = wk_cursor(wk_buf_slice(&b));

    in.bad |= !intact || wk_cursor_u8(&in) != FORMAT;
    while (rc == WKIM_OK && !in.bad && wk_cursor_left(&in)) {
        struct wk_aside_row row = { .reported = file->kind == KIND_MESSAGES };

        (void)wk_cursor_u8(&in); /* the column */
        row.key = wk_cursor_str(&in);
        row.value = wk_cursor_str(&in);
        in.bad |= !row.key.n;
        if (!in.bad)
            rc = each(user, &row);
    }
    if (in.bad) {
        wk_log(files->cluster->opt.log, WK_LOG_ERROR, "cluster", "rows_not_put_back",
               "file=aside/%s code=%s", name, wkim_err_name(WKIM_ECORRUPT));
        file->kind = KIND_UNFINISHED;
    }
    wk_buf_fini(&b);
    return rc;
}

int wk_aside_read(struct wk_aside_files *files, wk_aside_each each, void *user)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < aside_count(files); i++)
        if (aside_file_at(files, i).kind <= KIND_ROWS)
            rc = aside_read(files, i, each, user);
    return rc;
}

int wk_aside_retire(const struct wk_aside_files *files)
{
    int rc = WKIM_OK;
    struct folder f;

    aside_open(&f, files->cluster);
    for (size_t i = 0; f.dir && i < aside_count(files); i++) {
        char from[WK_ASIDE_NAME_BYTES], to[WK_ASIDE_NAME_BYTES];
        struct file file = aside_file_at(files, i);

        if (file.kind > KIND_ROWS)
            continue;
        aside_name(from, &file);
        file.kind = KIND_MERGED;
        aside_name(to, &file);
        if (renameat(dirfd(f.dir), from, dirfd(f.dir), to) != 0)
            rc = WKIM_EIO;
    }
    if (f.dir && !wk_folder_sync(f.path))
        rc = WKIM_EIO;
    aside_close(&f);
    return rc;
}
