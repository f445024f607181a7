/* rows/FLUSHED: the number of the last flush that reached the disk.
 *
 * RocksDB takes a MANIFEST that has lost its end for one that a crash has torn: it opens an older
 * state and deletes the tables that this does not list.  The number tells the two apart.  One that
 * is missing, old or unreadable only proves less, so nothing here fails or waits for the disk. */
#include "store/rocks_options.h"
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FLUSHED_BYTES 42 /* the number twice, so that no flipped bit makes it larger */

static int flushed_open(const char *dir, int flags)
{
    char path[PATH_MAX];

    if (snprintf(path, sizeof(path), "%s/rows/FLUSHED", dir) >= (int)sizeof(path))
        return -1;
    return open(path, flags | O_CLOEXEC, 0640);
}

static void flushed_text(char out[FLUSHED_BYTES + 1], unsigned long long no)
{
    snprintf(out, FLUSHED_BYTES + 1, "%020llu %020llu\n", no, no);
}

bool wk_flushed_write(const char *dir, uint64_t no)
{
    char text[FLUSHED_BYTES + 1];
    const int fd = flushed_open(dir, O_WRONLY | O_CREAT);

    if (fd < 0)
        return false;
    flushed_text(text, no);
    const bool written = write(fd, text, FLUSHED_BYTES) == FLUSHED_BYTES;
    close(fd);
    return written;
}

uint64_t wk_flushed_read(const char *dir)
{
    char text[FLUSHED_BYTES + 1] = "", expected[FLUSHED_BYTES + 1];
    const int fd = flushed_open(dir, O_RDONLY);

    if (fd < 0)
        return 0;
    const bool whole = read(fd, text, FLUSHED_BYTES) == FLUSHED_BYTES;
    close(fd);
    const uint64_t no = strtoull(text, NULL, 10);
    flushed_text(expected, no);
    return whole && strcmp(text, expected) == 0 ? no : 0;
}
