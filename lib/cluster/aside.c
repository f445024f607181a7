/* Keeps the rows that a repair removes from a replica.
 *
 * A majority can be wrong: release 0.5.0 did not mark the replicas that `repair-data --lossy` had
 * left incomplete, so two of them can outvote a whole one.  Rows that a repair deletes or replaces
 * are therefore written to <dataDir>/aside first, and `verify --merge` puts them back.
 *
 * A file holds the rows of one part of a snapshot, and is durable before they leave the store.  It
 * is deleted after KEEP_MS, and the folder never exceeds BYTES_MAX.
 *
 * A file is named <slot>-<Unix ms>-<CRC-32C of its content>.<kind>.  It has u8 format, and for each
 * row u8 column, str key and str value. */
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
#include "cluster/collision.h"
#include "store/part.h"

#define KEEP_MS (UINT64_C(14) * 86400000)
#define BYTES_MAX (UINT64_C(1) << 30)
#define FILE_BYTES_MIN 65536 /* each file counts as this much, which bounds their number */
#define FORMAT 1
#define NAME_BYTES 64

enum kind { KIND_MESSAGES, KIND_ROWS, KIND_MERGED, KIND_UNFINISHED };
static const char *const kinds[] = { "messages", "rows", "merged" };

struct file {
    const char *name;
    uint32_t slot, crc;
    uint64_t made_ms;
    enum kind kind;
};

struct folder {
    struct wk_cluster *cluster;
    char path[PATH_MAX];
    DIR *dir;
    int error;
};

static void aside_open(struct folder *f, struct wk_cluster *c)
{
    f->cluster = c;
    f->error = 0;
    (void)snprintf(f->path, sizeof(f->path), "%s/aside", c->opt.data_dir);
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

static void aside_name(char out[NAME_BYTES], const struct file *file)
{
    (void)snprintf(out, NAME_BYTES, "%u-%llu-%08x.%s", file->slot,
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

int wk_aside_save(struct wk_cluster *c, uint32_t slot, const struct wk_buf *rows, bool reported)
{
    const struct file file = { .slot = slot,
                               .crc = wk_crc32c(0, rows->p, rows->n),
                               .made_ms = wk_clock_wall_ms(c->opt.clock),
                               .kind = reported ? KIND_MESSAGES : KIND_ROWS };
    uint64_t bytes = rows->n;
    char name[NAME_BYTES];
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

/* All free keys are filled before any message is renumbered, which would take them. */
enum pass { PASS_FREE_KEYS, PASS_COLLISIONS, PASSES };

static int aside_read_into(const struct folder *f, const struct file *file, enum pass pass,
                           struct wk_txn *txn)
{
    struct wk_store *store = f->cluster->opt.store;
    struct wk_renumber renumber = { .store = store, .txn = txn, .slot = file->slot };
    struct wk_buf b = WK_BUF_INIT;
    int rc = wk_folder_get(f->path, file->name, &b) ? WKIM_OK : WKIM_EIO;
    struct wk_cursor in = wk_cursor(wk_buf_slice(&b));

    if (rc == WKIM_OK && (wk_crc32c(0, b.p, b.n) != file->crc || wk_cursor_u8(&in) != FORMAT))
        rc = WKIM_ECORRUPT;
    while (rc == WKIM_OK && wk_cursor_left(&in)) {
        const uint8_t column = wk_cursor_u8(&in);
        const wkim_slice key = wk_cursor_str(&in), value = wk_cursor_str(&in);

        if (in.bad)
            rc = WKIM_ECORRUPT;
        else if (pass == PASS_FREE_KEYS)
            rc = wk_part_add_missing(txn, store, file->slot, column, key, value);
        else
            rc = wk_renumber_row(&renumber, key, value);
    }
    wk_renumber_fini(&renumber);
    wk_buf_fini(&b);
    return rc;
}

static int aside_put_file_back(const struct folder *f, const struct file *file, enum pass pass)
{
    struct wk_txn *txn = NULL;
    int rc = wk_txn_new(&txn, f->cluster->opt.store);

    if (rc == WKIM_OK)
        rc = aside_read_into(f, file, pass, txn);
    if (rc == WKIM_OK)
        rc = wk_txn_commit(txn, NULL);
    wk_txn_free(txn);
    if (rc != WKIM_OK)
        wk_log(f->cluster->opt.log, WK_LOG_ERROR, "cluster", "rows_not_put_back",
               "file=aside/%.60s code=%s", file->name, wkim_err_name(rc));
    return rc;
}

/* The file stays until it expires, but is no longer reported or put back. */
static int aside_retire(const struct folder *f, struct file file)
{
    const int rc = wk_store_flush(f->cluster->opt.store, NULL);
    char name[NAME_BYTES];

    file.kind = KIND_MERGED;
    aside_name(name, &file);
    if (rc == WKIM_OK && renameat(dirfd(f->dir), file.name, dirfd(f->dir), name) != 0)
        return WKIM_EIO;
    return rc;
}

int wk_aside_put_back(struct wk_cluster *c, uint32_t slot)
{
    int rc = WKIM_OK;

    for (enum pass pass = 0; pass < PASSES; pass++) {
        struct folder f;

        aside_open(&f, c);
        for (struct file file; aside_next(&f, &file);) {
            if (file.slot != slot || file.kind > KIND_ROWS)
                continue;
            int put = aside_put_file_back(&f, &file, pass);

            if (put == WKIM_OK && pass == PASS_COLLISIONS)
                put = aside_retire(&f, file);
            rc = rc == WKIM_OK ? put : rc;
        }
        aside_close(&f);
        rc = rc == WKIM_OK && f.error ? WKIM_EIO : rc;
    }
    return rc;
}
