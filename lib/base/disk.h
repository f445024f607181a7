/* The space of a disk, and how much of it storage.reserve keeps free. */
#ifndef WK_BASE_DISK_H
#define WK_BASE_DISK_H
#include <fcntl.h>
#include <stdint.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <wkim/error.h>

#define WK_LATE_FLUSH 3 /* memtables: writers get this far ahead of the flusher */

/* Leaves the outputs as they are if the file system does not report a size. */
__attribute__((unused)) static inline int wk_disk_space(const char *dir, uint64_t *free_bytes,
                                                        uint64_t *total_bytes)
{
    struct statvfs st;

    if (statvfs(dir, &st) != 0 || !st.f_blocks)
        return WKIM_EIO;
    *free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    *total_bytes = (uint64_t)st.f_blocks * st.f_frsize;
    return WKIM_OK;
}

/* Makes the space of deleted data available now.  btrfs would wait for its next commit, which
 * takes up to 30 seconds.  Blocks until the whole file system is synced. */
__attribute__((unused)) static inline void wk_disk_settle(const char *dir)
{
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0)
        return;
    (void)syncfs(fd);
    close(fd);
}

/* On a disk below 5 GiB it is at most a twentieth. */
__attribute__((unused)) static inline uint64_t wk_disk_reserve(uint64_t configured, uint64_t size)
{
    return size < (UINT64_C(5) << 30) && configured > size / 20 ? size / 20 : configured;
}

/* The part of that reserve which is left to compactions. */
__attribute__((unused)) static inline uint64_t wk_disk_floor(uint64_t reserve)
{
    return reserve < (UINT64_C(256) << 20) ? reserve / 2 : UINT64_C(128) << 20;
}
#endif
