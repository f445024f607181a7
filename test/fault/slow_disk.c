/* Preloaded into a server: a network volume under an empty page cache.
 *
 * The first read of each 16 KiB of a table file from before the start takes 1 ms, and a sync 2 ms.
 * Threads wait independently.  WKIM_SLOW_DISK names the file with struct control (slow_disk.py). */
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define PAGE_BYTES 16384
#define READ_US 1000
#define SYNC_US 2000
#define SEEN_BITS 24

struct control {
    _Atomic uint64_t reads, shard_reads; /* of all tables, cached or not; without compactions */
    _Atomic uint64_t frozen;             /* they wait until it is 0 */
    _Atomic uint64_t compactions_held;   /* the same for the reads of compactions */
};

static struct control *control;
static struct timespec started;
static atomic_bool seen[1u << SEEN_BITS]; /* by a hash of inode and page */

__attribute__((constructor)) static void begin(void)
{
    const char *path = getenv("WKIM_SLOW_DISK");
    const int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;

    if (fd < 0)
        abort();
    control = mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (control == MAP_FAILED)
        abort();
    close(fd);
    clock_gettime(CLOCK_REALTIME, &started);
}

static bool is_table(int fd)
{
    char link[32], path[PATH_MAX];

    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const ssize_t n = readlink(link, path, sizeof(path));
    return n > 4 && memcmp(path + n - 4, ".sst", 4) == 0;
}

/* 0 for a table that was written after the start, and so is in the page cache. */
static uint64_t inode_of_old_table(int fd)
{
    struct stat st;

    if (fstat(fd, &st) != 0 || st.st_mtim.tv_sec > started.tv_sec ||
        (st.st_mtim.tv_sec == started.tv_sec && st.st_mtim.tv_nsec > started.tv_nsec))
        return 0;
    return st.st_ino;
}

static atomic_bool *seen_page(uint64_t inode, uint64_t page)
{
    return &seen[(((inode * 0x9e3779b97f4a7c15u) >> 32) + page) % (1u << SEEN_BITS)];
}

static void wait_for_pages(uint64_t inode, uint64_t first, uint64_t last)
{
    char thread[16] = "";
    bool cached = true;

    prctl(PR_GET_NAME, thread);
    control->reads += strncmp(thread, "rocksdb", 7) != 0;
    control->shard_reads += strncmp(thread, "wk-shard", 8) == 0;
    const bool compaction = strncmp(thread, "rocksdb:low", 11) == 0;
    while (control->frozen || (compaction && control->compactions_held))
        usleep(10 * READ_US);
    if (!inode)
        return;
    for (uint64_t page = first; page <= last; page++)
        cached &= *seen_page(inode, page);
    if (!cached)
        usleep(READ_US);
    for (uint64_t page = first; page <= last; page++)
        *seen_page(inode, page) = true;
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
    const uint64_t at = (uint64_t)offset;

    if (control && nbytes && is_table(fd))
        wait_for_pages(inode_of_old_table(fd), at / PAGE_BYTES, (at + nbytes - 1) / PAGE_BYTES);
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    return pread64(fd, buf, nbytes, offset);
}

int fdatasync(int fildes)
{
    usleep(SYNC_US);
    return (int)syscall(SYS_fdatasync, fildes);
}
