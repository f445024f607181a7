#include "cluster/ballast.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk.h"
#include "base/mem.h"

#define START_BYTES (UINT64_C(512) << 10)
#define TABLE_BYTES_PER_MANIFEST_BYTE 16384 /* a start writes the list of tables again */
#define BLOCK_BYTES 4096
/* btrfs frees only whole allocations, so a file of one could not shrink. */
#define ALLOCATION_BYTES (UINT64_C(256) << 10)
#define WRITE_BYTES_MAX (UINT64_C(8) << 20) /* in one call, which holds up the maintenance */

static uint64_t ballast_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t ballast_find(char path[PATH_MAX], const char *dir)
{
    struct stat st;

    (void)snprintf(path, PATH_MAX, "%s/BALLAST", dir);
    /* A copy of the directory may have made it sparse. */
    return stat(path, &st) == 0 ? ballast_min((uint64_t)st.st_size, (uint64_t)st.st_blocks * 512)
                                : 0;
}

void wk_ballast_start(const char *dir)
{
    char path[PATH_MAX];
    const uint64_t size = ballast_find(path, dir);
    uint64_t free_bytes, total_bytes;

    if (wk_disk_space(dir, &free_bytes, &total_bytes) == WKIM_OK && free_bytes < size &&
        unlink(path) == 0)
        wk_disk_settle(dir);
}

/* Random bytes, because a file system that compresses would store no zeros. */
static bool ballast_write(int fd, uint64_t at, size_t n)
{
    uint8_t *noise = wk_malloc(n);
    const bool written = noise && getrandom(noise, n, 0) == (ssize_t)n &&
                         pwrite(fd, noise, n, (off_t)at) == (ssize_t)n;

    wk_free(noise);
    return written;
}

/* NFS before 4.2 and ext3 have no fallocate, and that of ZFS succeeds but reserves nothing.  There
 * the bytes are written.  After a failure, the next call tries again. */
static void ballast_grow(int fd, uint64_t size, uint64_t wanted)
{
    struct stat st;

    for (uint64_t n, written = 0; size < wanted && written < WRITE_BYTES_MAX; size += n) {
        n = ballast_min(wanted - size, ALLOCATION_BYTES);
        const bool allocated = fallocate(fd, 0, (off_t)size, (off_t)n) == 0;
        if (!allocated && (errno == ENOSPC || errno == EDQUOT))
            return;
        if (allocated && fstat(fd, &st) == 0 && (uint64_t)st.st_blocks * 512 >= size + n)
            continue;
        if (!ballast_write(fd, size, n))
            return;
        written += n;
    }
}

void wk_ballast_adjust(const char *dir, const struct wk_space_usage *u, uint64_t table_bytes,
                       bool release)
{
    char path[PATH_MAX];
    const uint64_t size = ballast_find(path, dir);
    const uint64_t start = START_BYTES + table_bytes / TABLE_BYTES_PER_MANIFEST_BYTE;
    /* It is complete by the time that deleting the tables could free the reserve. */
    const uint64_t most = wk_disk_floor(u->reserve);
    const uint64_t compaction = table_bytes > most ? table_bytes / 2 : table_bytes / 8;
    const uint64_t work = START_BYTES + ballast_min(u->unflushed + compaction, most);
    const uint64_t wanted = start + (release ? 0 : work);
    const uint64_t least = ballast_min(start, (size + u->free) / 2);
    uint64_t next = ballast_min(wanted, size + (u->surplus > u->reserve ? u->surplus / 2 : 0));

    if (next < least)
        next = least;
    next -= next % BLOCK_BYTES; /* to cut a block, btrfs would need space for its copy */
    if (next <= size + size / 8 && next >= size - size / 8)
        return;
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    if (fd < 0)
        return;
    if (ftruncate(fd, (off_t)ballast_min(size, next)) == 0)
        ballast_grow(fd, size, next);
    close(fd);
    if (next < size && release)
        wk_disk_settle(dir);
}
