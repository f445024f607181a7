/* rows/FLUSHED: the number of the last flush that reached the disk, then the applied index that it
 * left of each slot.  A line holds its number twice, so that no flipped bit makes another of it.
 *
 * RocksDB takes a MANIFEST that has lost its end for one that a crash has torn: it opens an older
 * state and deletes the tables that this does not list.  The number tells the two apart.  The
 * indexes stand in for applied rows in damaged blocks.  A line that is missing, old or unreadable
 * only proves less, so nothing here waits for the disk. */
#include "store/rocks_options.h"
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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

static uint64_t flushed_get(const char *dir, uint32_t line)
{
    char text[LINE_BYTES + 1] = "", expected[LINE_BYTES + 1];
    const int fd = flushed_open(dir, O_RDONLY);

    if (fd < 0)
        return 0;
    const bool whole = pread(fd, text, LINE_BYTES, (off_t)line * LINE_BYTES) == LINE_BYTES;
    close(fd);
    const uint64_t number = strtoull(text, NULL, 10);
    flushed_line(expected, number);
    return whole && strcmp(text, expected) == 0 ? number : 0;
}

uint64_t wk_flushed_read(const char *dir)
{
    return flushed_get(dir, 0);
}

uint64_t wk_store_flushed_index(const char *dir, uint32_t slot)
{
    return flushed_get(dir, 1 + slot);
}
