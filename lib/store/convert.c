/* Runs the conversion for all column families, and keeps its mark in the FORMAT file. */
#include "store/convert.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/disk.h"
#include "base/folder.h"
#include "store/backend.h"
#include "store/rocks_convert.h"
#include "store/rocks_options.h"

#define STOPPED "stopped while converting the tables; the next start continues"
#define MIB (UINT64_C(1) << 20)
#define START_BYTES (4 * MIB) /* for RocksDB's MANIFEST and OPTIONS, and the node's start */

static bool convert_lock(void *user)
{
    const struct wk_store *s = *(const struct wk_store **)user;

    return wk_format_converting(s->dir) ||
           wk_format_write(s->dir, s->format + WK_FORMAT_CONVERTING, NULL) == WKIM_OK;
}

/* Whether any family has a file or folder with this suffix.  A failing disk counts as yes. */
static bool convert_any_family_has(const char *dir, const char *suffix)
{
    char path[PATH_MAX];

    for (int i = 0; i < WK_COLUMN_COUNT; i++) {
        (void)snprintf(path, sizeof(path), "%s/%s%s", dir, wk_rocks_family_name(i), suffix);
        if (wk_folder_has(path) != 0)
            return true;
    }
    return false;
}

static int convert_unlock_if_whole(const struct wk_store *s, struct wkim_error *err)
{
    if (!wk_format_converting(s->dir) || convert_any_family_has(s->dir, WK_CONVERT_PART) ||
        convert_any_family_has(s->dir, WK_CONVERT_DONE))
        return WKIM_OK;
    return wk_format_write(s->dir, s->format, err);
}

/* A file system that tells no size counts as large and empty. */
static void convert_measure(struct wk_conversion *c, uint64_t configured_reserve)
{
    uint64_t total = UINT64_C(1) << 40;

    c->free_bytes = total;
    (void)wk_disk_space(c->dir, &c->free_bytes, &total);
    c->reserve_bytes = wk_disk_reserve(configured_reserve, total);
}

uint64_t wk_convert_settle(const char *dir, uint64_t wanted)
{
    struct wk_conversion c = { .dir = dir };

    convert_measure(&c, 0);
    if (c.free_bytes < wanted) {
        wk_disk_settle(dir);
        convert_measure(&c, 0);
    }
    return c.free_bytes;
}

void wk_convert_discard_scratch(const char *dir)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/" WK_CONVERT_SCRATCH, dir);
    bool freed = unlink(path) == 0;
    for (int i = 0; i < WK_COLUMN_COUNT; i++) { /* where release 0.5.0 wrote it */
        (void)snprintf(path, sizeof(path), "%s/%s" WK_CONVERT_PART "/new", dir,
                       wk_rocks_family_name(i));
        freed |= unlink(path) == 0;
    }
    if (freed)
        wk_disk_settle(dir);
}

static int convert_fail(const struct wk_conversion *c, char *text, struct wkim_error *err)
{
    const int rc = c->host->cancelled(c->host->user)
                       ? wk_fail(err, WKIM_ESTOPPED, STOPPED)
                       : wk_fail(err, wk_rocks_code_of(text), "converting the tables: %s", text);

    rocksdb_free(text);
    wk_convert_discard_scratch(c->dir);
    return rc;
}

int wk_convert_families(const struct wk_store *s, const struct wk_store_options *opt, rocksdb_t *db,
                        rocksdb_column_family_handle_t **family, struct wkim_error *err)
{
    if (!opt || !opt->conversion)
        return wk_store_format(s->dir, false, err);
    struct wk_conversion c = {
        .dir = s->dir, .host = opt->conversion, .lock = convert_lock, .user = &s
    };
    int rc = WKIM_OK;

    for (int i = 0; rc == WKIM_OK && i < WK_COLUMN_COUNT; i++) {
        convert_measure(&c, opt->reserve_bytes);
        char *text = wk_rocks_convert(&c, db, family[i]);
        rc = text ? convert_fail(&c, text, err) : convert_unlock_if_whole(s, err);
    }
    return rc;
}

/* Opens the store read-only, because a full disk permits nothing else. */
static uint64_t convert_needs(const struct wk_conversion *c, const struct wk_rocks_options *o)
{
    rocksdb_column_family_handle_t *family[WK_ROCKS_FAMILIES];
    char path[PATH_MAX], *text = NULL;
    uint64_t needs = 0;

    (void)snprintf(path, sizeof(path), "%s/rows", c->dir);
    rocksdb_t *db = rocksdb_open_for_read_only_column_families(
        o->db, path, WK_ROCKS_FAMILIES, (const char **)o->name,
        (const rocksdb_options_t *const *)o->family, family, 0, &text);
    rocksdb_free(text);
    if (!db)
        return 0;
    for (int i = 0; i < WK_ROCKS_FAMILIES; i++) {
        needs += wk_rocks_convert_needs(c, db, family[i]);
        rocksdb_column_family_handle_destroy(family[i]);
    }
    rocksdb_close(db);
    return needs;
}

int wk_convert_explain_space(const char *dir, const struct wk_conversion_host *host,
                             const struct wk_rocks_options *options, struct wkim_error *err)
{
    struct wk_conversion c = { .dir = dir, .host = host };

    convert_measure(&c, 0);
    const uint64_t needs = convert_needs(&c, options);
    const uint64_t more = (needs > c.free_bytes ? needs - c.free_bytes : 0) + START_BYTES;
    if (host->cancelled(host->user))
        return wk_fail(err, WKIM_ESTOPPED, STOPPED);
    return wk_fail(err, WKIM_ENOSPC,
                   "the tables are half converted, and the disk needs %llu MiB more to finish. "
                   "Nothing is lost: add that much space and start again (%.110s)",
                   (unsigned long long)((more + MIB - 1) / MIB), dir);
}
