/* SQLite does not notice a changed byte inside a row, and a search would then just miss messages.
 * This VFS keeps a CRC in the reserved bytes of each page of the main file.  The WAL has its own.
 */
#include "fulltext/internal.h"

#include <stdio.h>

#include "base/hash.h"

#define CHECKED_BYTES (FT_PAGE_BYTES - FT_CHECKSUM_BYTES)
#define PAGE_BYTES_MIN 512

/* Stands behind the system's file object, whose pMethods points to it. */
struct checked_file {
    sqlite3_io_methods methods;
    const sqlite3_io_methods *system;
};

static const sqlite3_io_methods *checksum_system(const sqlite3_file *file)
{
    return ((const struct checked_file *)file->pMethods)->system;
}

static uint32_t checksum_of(const void *page, sqlite3_int64 offset)
{
    return wk_crc32c((uint32_t)(offset / FT_PAGE_BYTES), page, CHECKED_BYTES);
}

static int checksum_read(sqlite3_file *file, void *out, int n, sqlite3_int64 offset)
{
    const int rc = checksum_system(file)->xRead(file, out, n, offset);

    if (rc != SQLITE_OK)
        return rc;
    if (n != FT_PAGE_BYTES) /* a part of a page, unless the header has a wrong page size */
        return offset == 0 && n >= PAGE_BYTES_MIN ? SQLITE_CORRUPT : SQLITE_OK;
    const uint32_t sum = checksum_of(out, offset);
    return memcmp((uint8_t *)out + CHECKED_BYTES, &sum, sizeof(sum)) == 0 ? SQLITE_OK
                                                                          : SQLITE_CORRUPT;
}

static int checksum_write(sqlite3_file *file, const void *bytes, int n, sqlite3_int64 offset)
{
    uint8_t page[FT_PAGE_BYTES];

    if (n != FT_PAGE_BYTES)
        return checksum_system(file)->xWrite(file, bytes, n, offset);
    const uint32_t sum = checksum_of(bytes, offset);
    memcpy(page, bytes, CHECKED_BYTES);
    memcpy(page + CHECKED_BYTES, &sum, sizeof(sum));
    return checksum_system(file)->xWrite(file, page, n, offset);
}

static int checksum_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                         int *out_flags)
{
    sqlite3_vfs *system = ((struct ft_vfs *)vfs)->system;
    struct checked_file *checked = (void *)((uint8_t *)file + system->szOsFile);
    const int rc = system->xOpen(system, name, file, flags, out_flags);

    if (rc == SQLITE_OK && flags & SQLITE_OPEN_MAIN_DB) {
        *checked = (struct checked_file){ *file->pMethods, file->pMethods };
        checked->methods.xRead = checksum_read;
        checked->methods.xWrite = checksum_write;
        file->pMethods = &checked->methods;
    }
    if (rc == SQLITE_OK && flags & SQLITE_OPEN_WAL)
        ft_frames_collect(file);
    return rc;
}

bool ft_vfs_register(struct ft_vfs *v)
{
    v->system = sqlite3_vfs_find("unix");
    if (!v->system)
        return false;
    (void)snprintf(v->name, sizeof(v->name), "wkim-%p", (void *)v);
    v->vfs = *v->system;
    v->vfs.zName = v->name;
    v->vfs.szOsFile += (int)sizeof(struct checked_file);
    v->vfs.xOpen = checksum_open;
    return sqlite3_vfs_register(&v->vfs, 0) == SQLITE_OK;
}
