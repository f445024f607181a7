/* The format: the number of the last flush, the number of each table, and a checksum of those.
 * Each is a big-endian u64. */
#include "store/inventory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/cursor.h"
#include "base/folder.h"
#include "base/hash.h"
#include "store/rocks_options.h"
#include "store/sst.h"

#define NAME "rows/TABLES"
#define NUMBER_BYTES 8

static void inventory_list(struct wk_buf *b, const char *dir, rocksdb_t *db)
{
    wk_buf_u64(b, wk_flushed_read(dir)); /* first, so that the tables are at least as new */
    const rocksdb_livefiles_t *live = rocksdb_livefiles(db);

    for (int i = 0; i < rocksdb_livefiles_count(live); i++)
        if (wk_rocks_family_of(rocksdb_livefiles_column_family_name(live, i)) != WK_ROCKS_DEFAULT)
            wk_buf_u64(b, strtoull(rocksdb_livefiles_name(live, i) + 1, NULL, 10));
    rocksdb_livefiles_destroy(live);
    wk_buf_u64(b, wk_crc32c(0, b->p, b->n));
}

void wk_inventory_write(const char *dir, rocksdb_t *db)
{
    struct wk_buf b = WK_BUF_INIT;
    char path[PATH_MAX + sizeof(NAME)];

    (void)snprintf(path, sizeof(path), "%s/" NAME, dir);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    if (fd < 0)
        return;
    (void)flock(fd, LOCK_EX); /* a flush and a compaction may end together */
    inventory_list(&b, dir, db);
    const bool written = !b.oom && write(fd, b.p, b.n) == (ssize_t)b.n;
    if (ftruncate(fd, written ? (off_t)b.n : 0) != 0)
        (void)unlink(path);
    (void)flock(fd, LOCK_UN); /* or a forked child would keep it */
    close(fd);
    wk_buf_fini(&b);
}

static int inventory_table_is_whole(const char *dir, uint64_t number, struct wkim_error *err)
{
    char path[PATH_MAX];
    struct wkim_error why = { 0 };
    struct wk_sst_row row;
    struct wk_sst *table = NULL;

    (void)snprintf(path, sizeof(path), "%s/rows/" WK_ROCKS_TABLE_NAME, dir,
                   (unsigned long long)number);
    int rc = wk_sst_open(&table, path, &why);
    if (rc != WKIM_OK)
        return rc == WKIM_ECORRUPT ? 0 : wk_fail(err, rc, "%s", why.text);
    do
        rc = wk_sst_next(table, &row, err);
    while (rc == 1 && !wk_sst_met_damage(table));
    const bool whole = !wk_sst_met_damage(table) && wk_rocks_family_of(wk_sst_family(table)) >= 0;
    wk_sst_close(table);
    return rc < 0 ? rc : whole;
}

static bool inventory_is_current(const char *dir, const struct wk_buf *b)
{
    if (b->oom || b->n < 2 * NUMBER_BYTES || b->n % NUMBER_BYTES)
        return false;
    const size_t n = b->n - NUMBER_BYTES;
    struct wk_cursor head = wk_cursor(wk_slice(b->p, n));
    struct wk_cursor tail = wk_cursor(wk_slice(b->p + n, NUMBER_BYTES));
    const uint64_t flush_no = wk_cursor_u64(&head);

    return wk_cursor_u64(&tail) == wk_crc32c(0, b->p, n) && flush_no &&
           flush_no == wk_flushed_read(dir);
}

int wk_inventory_is_whole(const char *dir, struct wkim_error *err)
{
    struct wk_buf b = WK_BUF_INIT;
    int whole = 0;

    if (wk_folder_get(dir, NAME, &b))
        whole = inventory_is_current(dir, &b);
    else if (errno != ENOENT && errno != ENOTDIR)
        whole = wk_fail(err, WKIM_EIO, "%.200s/" NAME ": %s", dir, strerror(errno));
    for (size_t at = NUMBER_BYTES; whole == 1 && at + NUMBER_BYTES < b.n; at += NUMBER_BYTES) {
        struct wk_cursor c = wk_cursor(wk_slice(b.p + at, NUMBER_BYTES));
        whole = inventory_table_is_whole(dir, wk_cursor_u64(&c), err);
    }
    wk_buf_fini(&b);
    return whole;
}
