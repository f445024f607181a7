/* SQLite appends a page to its WAL with two writes: a header of 24 bytes, and then the page.  A
 * transaction of the indexer changes a page for each channel, so these small writes would be up to
 * a fifth of its time.  This layer collects consecutive frames and writes them together.
 *
 * Only frames that commit nothing are held back.  Any other use of the file writes them first, and
 * returns their error.  So the file gets the same bytes in the same order, and it has all of a
 * transaction before SQLite shows that to readers.  https://sqlite.org/fileformat2.html#walformat
 */
#include "fulltext/internal.h"

#define HEADER_BYTES 24
#define FRAME_BYTES (HEADER_BYTES + FT_PAGE_BYTES)
#define HELD_BYTES_MAX (31 * FRAME_BYTES) /* the system's VFS writes less than 128 KiB at once */
#define COMMIT_AT 4 /* four bytes of a header, which are 0 unless the frame commits */

/* The system's file object has its pMethods point to this. */
struct framed_file {
    sqlite3_io_methods methods;
    const sqlite3_io_methods *system;
    sqlite3_int64 offset; /* of the held bytes */
    int n_held;
    uint8_t held[HELD_BYTES_MAX];
};

static struct framed_file *frames_of(const sqlite3_file *file)
{
    return (struct framed_file *)file->pMethods;
}

static int frames_flush(sqlite3_file *file)
{
    struct framed_file *f = frames_of(file);
    const int n = f->n_held;

    f->n_held = 0;
    return n ? f->system->xWrite(file, f->held, n, f->offset) : SQLITE_OK;
}

static int frames_write(sqlite3_file *file, const void *bytes, int n, sqlite3_int64 offset)
{
    struct framed_file *f = frames_of(file);
    const bool fits = offset == f->offset + f->n_held && f->n_held + n <= HELD_BYTES_MAX;
    const bool begins_frame =
        n == HEADER_BYTES && memcmp((const uint8_t *)bytes + COMMIT_AT, "\0\0\0", 4) == 0;
    const bool ends_frame = fits && n == FT_PAGE_BYTES && f->n_held % FRAME_BYTES == HEADER_BYTES;
    const bool hold = begins_frame || ends_frame;
    const int rc = hold && fits ? SQLITE_OK : frames_flush(file);

    if (rc != SQLITE_OK)
        return rc;
    if (!hold)
        return f->system->xWrite(file, bytes, n, offset);
    WK_ASSERT(f->n_held + n <= HELD_BYTES_MAX);
    f->offset = offset - f->n_held;
    memcpy(f->held + f->n_held, bytes, (size_t)n);
    f->n_held += n;
    return SQLITE_OK;
}

static int frames_read(sqlite3_file *file, void *out, int n, sqlite3_int64 offset)
{
    const int rc = frames_flush(file);

    return rc ? rc : frames_of(file)->system->xRead(file, out, n, offset);
}

static int frames_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    const int rc = frames_flush(file);

    return rc ? rc : frames_of(file)->system->xTruncate(file, size);
}

static int frames_sync(sqlite3_file *file, int flags)
{
    const int rc = frames_flush(file);

    return rc ? rc : frames_of(file)->system->xSync(file, flags);
}

static int frames_size(sqlite3_file *file, sqlite3_int64 *size)
{
    const int rc = frames_flush(file);

    return rc ? rc : frames_of(file)->system->xFileSize(file, size);
}

/* Frames that are still held belong to a transaction that has been rolled back. */
static int frames_close(sqlite3_file *file)
{
    struct framed_file *f = frames_of(file);

    file->pMethods = f->system;
    wk_free(f);
    return file->pMethods->xClose(file);
}

void ft_frames_collect(sqlite3_file *wal)
{
    struct framed_file *f = wk_malloc(sizeof(*f));

    if (!f)
        return; /* the file works without it */
    f->system = wal->pMethods;
    f->offset = f->n_held = 0;
    f->methods = *f->system;
    f->methods.xWrite = frames_write;
    f->methods.xRead = frames_read;
    f->methods.xTruncate = frames_truncate;
    f->methods.xSync = frames_sync;
    f->methods.xFileSize = frames_size;
    f->methods.xClose = frames_close;
    wal->pMethods = &f->methods;
}
