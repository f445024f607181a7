/* What must be known of the tables when the MANIFEST is damaged.  A line holds its number twice, so
 * that no flipped bit makes another of it.
 *
 * rows/FLUSHED: the number of the last flush that reached the disk, then the applied index that it
 * left of each slot.
 * RocksDB takes a MANIFEST that has lost its end for one that a crash has torn: it opens an older
 * state and deletes the tables that this does not list.  The number tells the two apart.  The
 * indexes stand in for applied rows in damaged blocks.  A line that is missing, old or unreadable
 * only proves less, so it does not wait for the disk.
 *
 * rows/MERGED: tables whose merge is complete, written before they are deleted.  Some of them
 * without the others would bring back what those had changed or deleted. */
#include "store/rocks_options.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/folder.h"

#define LINE_BYTES 42

static int flushed_open(const char *dir, int flags)
{
    char path[PATH_MAX];

    if (snprintf(path, sizeof(path), "%s/rows/FLUSHED", dir) >= (int)sizeof(path))
        return -1;
    return open(path, flags | O_CLOEXEC, 0640);
}

static void flushed_line(char out[LINE_BYTES + 1], unsigned long long number)
{
    snprintf(out, LINE_BYTES + 1, "%020llu %020llu\n", number, number);
}

static void flushed_put(struct wk_buf *b, uint64_t number)
{
    char line[LINE_BYTES + 1];

    flushed_line(line, number);
    wk_buf_bytes(b, line, LINE_BYTES);
}

bool wk_flushed_write(const char *dir, uint64_t no, struct wk_store *on_disk)
{
    struct wk_buf b = WK_BUF_INIT;
    uint32_t slots = 0;

    flushed_put(&b, no);
    if (wk_slot_count_get(on_disk, &slots) != WKIM_OK)
        slots = 0;
    for (uint32_t i = 0; i < slots; i++) {
        struct wk_row_applied a = { 0 };
        const int rc = wk_applied_get(on_disk, i, &a);
        flushed_put(&b, rc == WKIM_ECORRUPT ? wk_store_flushed_index(dir, i) : a.index);
    }
    const int fd = flushed_open(dir, O_WRONLY | O_CREAT);
    const bool written = fd >= 0 && write(fd, b.p, b.n) == (ssize_t)b.n && !b.oom;
    if (fd >= 0)
        close(fd);
    wk_buf_fini(&b);
    return written;
}

/* Of a line; 0 if it is damaged. */
static uint64_t flushed_number(const void *line)
{
    char text[LINE_BYTES + 1] = "", expected[LINE_BYTES + 1];
    const uint64_t number = strtoull(memcpy(text, line, LINE_BYTES), NULL, 10);

    flushed_line(expected, number);
    return strcmp(text, expected) == 0 ? number : 0;
}

static uint64_t flushed_get(const char *dir, uint32_t line)
{
    char text[LINE_BYTES];
    const int fd = flushed_open(dir, O_RDONLY);

    if (fd < 0)
        return 0;
    const bool whole = pread(fd, text, LINE_BYTES, (off_t)line * LINE_BYTES) == LINE_BYTES;
    close(fd);
    return whole ? flushed_number(text) : 0;
}

uint64_t wk_flushed_read(const char *dir)
{
    return flushed_get(dir, 0);
}

uint64_t wk_store_flushed_index(const char *dir, uint32_t slot)
{
    return flushed_get(dir, 1 + slot);
}

void wk_merged_add(const char *dir, const uint64_t *tables, size_t n)
{
    struct wk_buf old = WK_BUF_INIT, b = WK_BUF_INIT;
    char rows[PATH_MAX], table[PATH_MAX + 32];

    snprintf(rows, sizeof(rows), "%s/rows", dir);
    (void)wk_folder_get(rows, "MERGED", &old);
    for (size_t at = 0; at + LINE_BYTES <= old.n; at += LINE_BYTES) {
        const unsigned long long number = flushed_number(old.p + at);
        snprintf(table, sizeof(table), "%s/" WK_ROCKS_TABLE_NAME, rows, number);
        if (wk_folder_has(table) != 0) /* its merge still deletes, or a reader holds it */
            flushed_put(&b, number);
    }
    for (size_t i = 0; i < n; i++)
        flushed_put(&b, tables[i]);
    if (!b.oom)
        (void)wk_folder_put(rows, "MERGED", wk_buf_slice(&b));
    wk_buf_fini(&old);
    wk_buf_fini(&b);
}

void wk_merged_clear(const char *dir)
{
    char path[PATH_MAX];

    if (snprintf(path, sizeof(path), "%s/rows/MERGED", dir) < (int)sizeof(path))
        (void)unlink(path);
}

int wk_merged_has(const char *dir, uint64_t table)
{
    struct wk_buf b = WK_BUF_INIT;
    int rc = wk_folder_get(dir, "rows/MERGED", &b) || errno == ENOENT ? 0 : WKIM_EIO;

    for (size_t at = 0; rc == 0 && at + LINE_BYTES <= b.n; at += LINE_BYTES)
        rc = flushed_number(b.p + at) == table;
    wk_buf_fini(&b);
    return rc;
}
