#include "backup/file.h"
#include <errno.h>
#include <fcntl.h>
#include <snappy-c.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "base/cursor.h"
#include "base/disk.h"
#include "base/folder.h"
#include "base/hash.h"
#include "store/backend.h"
#include "store/key.h"

#define MAGIC WK_LIT("wkim backup 1")
#define MAGIC_DEDUP WK_LIT("wkim backup 2")
/* A part ends with the row that fills it, and a row came through the log. */
#define FRAME_BYTES_MAX (2 * (size_t)WK_PART_BYTES + WK_WAL_RECORD_BYTES_MAX)
/* A backup gives up before the node would refuse writes. */
#define MARGIN_BYTES_MAX (16u << 20)

uint32_t wk_backup_head_slots(const struct wk_backup_head *h)
{
    uint32_t slots = 0;

    for (uint32_t i = 0; i < h->slot_count; i++)
        slots += h->applied[i].index != 0;
    return slots;
}

uint64_t wk_backup_count_messages(uint8_t column, wkim_slice rows)
{
    struct wk_cursor c = wk_cursor(rows);
    uint64_t count = 0;

    while (column == WK_COLUMN_MESSAGES && wk_cursor_left(&c) && !c.bad) {
        const wkim_slice key = wk_cursor_str(&c);

        (void)wk_cursor_str(&c);
        count += key.n && key.p[0] == WK_TABLE_MESSAGE;
    }
    return count;
}

int wk_backup_errno(wkim_error *err, const char *path)
{
    const int e = errno;
    const int code = e == ENOSPC || e == EDQUOT ? WKIM_ENOSPC
                     : e == EEXIST              ? WKIM_EEXIST
                     : e == ENOENT              ? WKIM_ENOTFOUND
                                                : WKIM_EIO;

    return wk_fail(err, code, "%s: %s", strerror(e), path);
}

int wk_backup_path(char out[PATH_MAX], const char *dir, const char *name, wkim_error *err)
{
    return snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX
               ? WKIM_OK
               : wk_fail(err, WKIM_ETOOBIG, "a path has at most %d bytes: %s", PATH_MAX - 1, dir);
}

int wk_backup_folder_sync(const char *dir, wkim_error *err)
{
    return wk_folder_sync(dir) ? WKIM_OK : wk_backup_errno(err, dir);
}

int wk_backup_folder_make(const char *dir, wkim_error *err)
{
    return wk_folder_make(dir) ? WKIM_OK : wk_backup_errno(err, dir);
}

static int file_adopt(struct wk_backup_file *f, int fd, const char *mode, wkim_error *err)
{
    f->crc = 0;
    f->bytes = f->row_bytes = f->slots_read = 0;
    f->stream = fd < 0 ? NULL : fdopen(fd, mode);
    const int rc = f->stream ? WKIM_OK : wk_backup_errno(err, f->path);

    if (!f->stream && fd >= 0)
        close(fd);
    return rc;
}

static int file_begin(struct wk_backup_file *f, const char *dir, const char *name, int flags,
                      wkim_error *err)
{
    const int rc = wk_backup_path(f->path, dir, name, err);

    if (rc != WKIM_OK)
        return rc;
    return file_adopt(f, open(f->path, flags | O_CLOEXEC, 0600), flags & O_CREAT ? "w" : "r", err);
}

void wk_backup_file_close(struct wk_backup_file *f)
{
    if (f->stream)
        (void)fclose(f->stream);
    f->stream = NULL;
    wk_buf_fini(&f->frame);
    wk_buf_fini(&f->packed);
}

/* Continues the file's checksum with the n packed bytes, and returns that of their frame.  With
 * dedup, rows have one of their own, and only the end (one packed byte) vouches for their order. */
static uint32_t file_checksum(struct wk_backup_file *f, size_t n)
{
    f->crc = wk_crc32c(f->crc, f->packed.p, n);
    return f->head.dedup && n > 1 ? wk_crc32c(0, f->packed.p, n) : f->crc;
}

static void file_note_progress(struct wk_backup_file *f)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&f->frame));
    const uint32_t slot = wk_cursor_u32(&c);

    (void)wk_cursor_u8(&c);
    if (f->bytes == 0) /* the head */
        return;
    f->row_bytes += wk_cursor_left(&c);
    if (f->frame.n == 0)
        f->slots_read = wk_backup_head_slots(&f->head);
    else if (!f->head.dedup)
        f->slots_read = slot;
    else if (f->row_bytes < f->head.row_bytes)
        f->slots_read = (uint32_t)(f->row_bytes * f->head.slot_count / f->head.row_bytes);
}

/* ---- writing --------------------------------------------------------------------------------- */

static bool file_is_at(int fd, const char *path)
{
    struct stat own, named;

    return fstat(fd, &own) == 0 && lstat(path, &named) == 0 && own.st_dev == named.st_dev &&
           own.st_ino == named.st_ino;
}

/* Who writes a file holds its lock: one without is of a process that was killed. */
void wk_backup_file_clear(const char *dir, const char *name)
{
    char path[PATH_MAX];
    const int fd = wk_backup_path(path, dir, name, NULL) == WKIM_OK
                       ? open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
                       : -1;

    if (fd < 0)
        return;
    if (flock(fd, LOCK_EX | LOCK_NB) == 0 && file_is_at(fd, path))
        (void)unlink(path);
    close(fd);
}

int wk_backup_file_create(struct wk_backup_file *f, const char *dir, const char *name,
                          wkim_error *err)
{
    const int rc = file_begin(f, dir, name, O_WRONLY | O_CREAT | O_EXCL, err);

    if (rc != WKIM_OK)
        return rc;
    const int fd = fileno(f->stream);
    /* Where there are no locks, nobody clears it. */
    if ((flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) || !file_is_at(fd, f->path))
        return wk_fail(err, WKIM_EEXIST, "another backup writes %s", f->path);
    return WKIM_OK;
}

int wk_backup_check_space(int fd, uint64_t bytes, uint64_t reserve, wkim_error *err)
{
    struct statvfs fs;
    struct stat st;

    /* Some network file systems report no size. */
    if (!reserve || fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || fstatvfs(fd, &fs) != 0 ||
        fs.f_blocks == 0)
        return WKIM_OK;
    reserve = wk_disk_reserve(reserve, (uint64_t)fs.f_blocks * fs.f_frsize);
    const uint64_t margin = reserve / 4 < MARGIN_BYTES_MAX ? reserve / 4 : MARGIN_BYTES_MAX;
    if ((uint64_t)fs.f_bavail * fs.f_frsize >= reserve + margin + bytes)
        return WKIM_OK;
    return wk_fail(err, WKIM_ENOSPC,
                   "no space: the backup would not leave storage.reserve (%llu MiB) free; make "
                   "room or stream it elsewhere",
                   (unsigned long long)(reserve >> 20));
}

int wkim_backup_check_space(int fd, uint64_t bytes, uint64_t reserve)
{
    return (int)wk_error_end(wk_backup_check_space(fd, bytes, reserve, wk_error_begin()));
}

static int file_put(struct wk_backup_file *f, const void *p, size_t n, wkim_error *err)
{
    if (f->emit)
        return f->emit(f->user, wk_slice(p, n));
    const int rc = wk_backup_check_space(fileno(f->stream), n, f->reserve, err);

    return rc != WKIM_OK || fwrite(p, n, 1, f->stream) == 1 ? rc : wk_backup_errno(err, f->path);
}

int wk_backup_file_write(struct wk_backup_file *f, wkim_error *err)
{
    size_t n = snappy_max_compressed_length(f->frame.n);

    if (f->frame.n > FRAME_BYTES_MAX)
        return wk_fail(err, WKIM_ETOOBIG, "a row has more than %zu bytes", FRAME_BYTES_MAX);
    if (f->frame.oom || wk_buf_reserve(&f->packed, n) != WKIM_OK ||
        snappy_compress((const char *)f->frame.p, f->frame.n, (char *)f->packed.p, &n) != SNAPPY_OK)
        return WKIM_ENOMEM;
    file_note_progress(f);
    wk_buf_clear(&f->frame);
    const uint32_t front[2] = { htobe32((uint32_t)n), htobe32(file_checksum(f, n)) };
    f->bytes += sizeof(front) + n;
    const int rc = file_put(f, front, sizeof(front), err);
    return rc == WKIM_OK ? file_put(f, f->packed.p, n, err) : rc;
}

int wk_backup_file_write_head(struct wk_backup_file *f, wkim_error *err)
{
    const struct wk_backup_head *h = &f->head;

    wk_buf_str(&f->frame, h->dedup ? MAGIC_DEDUP : MAGIC);
    wk_buf_u32(&f->frame, WK_STORE_FORMAT_OF(h->level));
    wk_buf_bytes(&f->frame, h->cluster, sizeof(h->cluster));
    wk_buf_u64(&f->frame, h->unix_ms);
    wk_buf_u32(&f->frame, h->slot_count);
    for (uint32_t i = 0; i < h->slot_count; i++) {
        wk_buf_u64(&f->frame, h->applied[i].index);
        wk_buf_u64(&f->frame, h->applied[i].term);
        wk_buf_u64(&f->frame, h->applied[i].mark);
    }
    if (h->dedup)
        wk_buf_u64(&f->frame, h->row_bytes);
    if (h->replicas)
        wk_buf_u8(&f->frame, (uint8_t)h->replicas);
    return wk_backup_file_write(f, err);
}

/* ---- reading --------------------------------------------------------------------------------- */

int wk_backup_file_damaged(const struct wk_backup_file *f, wkim_error *err)
{
    if (ferror(f->stream))
        return wk_backup_errno(err, f->path);
    return wk_fail(err, WKIM_ECORRUPT, "the backup is %s near byte %llu of %s",
                   feof(f->stream) ? "cut off" : "damaged", (unsigned long long)f->bytes, f->path);
}

int wk_backup_file_read(struct wk_backup_file *f, wkim_error *err)
{
    uint32_t front[2];
    size_t plain;

    if (fread(front, sizeof(front), 1, f->stream) != 1)
        return wk_backup_file_damaged(f, err);
    const size_t n = be32toh(front[0]);
    if (n == 0 || n > snappy_max_compressed_length(FRAME_BYTES_MAX))
        return wk_backup_file_damaged(f, err);
    if (wk_buf_reserve(&f->packed, n) != WKIM_OK)
        return WKIM_ENOMEM;
    char *packed = (char *)f->packed.p;
    if (fread(packed, n, 1, f->stream) != 1 || file_checksum(f, n) != be32toh(front[1]) ||
        snappy_uncompressed_length(packed, n, &plain) != SNAPPY_OK || plain > FRAME_BYTES_MAX)
        return wk_backup_file_damaged(f, err);
    wk_buf_clear(&f->frame);
    if (wk_buf_reserve(&f->frame, plain + 1) != WKIM_OK)
        return WKIM_ENOMEM;
    if (snappy_uncompress(packed, n, (char *)f->frame.p, &plain) != SNAPPY_OK)
        return wk_backup_file_damaged(f, err);
    f->frame.n = plain;
    file_note_progress(f);
    f->bytes += sizeof(front) + n;
    return WKIM_OK;
}

bool wk_backup_file_has_end(struct wk_backup_file *f)
{
    uint8_t end[9]; /* length 1, a checksum, and no bytes as Snappy writes them */

    if (fseeko(f->stream, -(off_t)sizeof(end), SEEK_END) != 0 ||
        fread(end, sizeof(end), 1, f->stream) != 1)
        return false;
    f->bytes = (uint64_t)ftello(f->stream);
    return fgetc(f->stream) == EOF && memcmp(end, "\0\0\0\1", 4) == 0 && end[8] == 0;
}

static int file_read_head(struct wk_backup_file *f, wkim_error *err)
{
    struct wk_backup_head *h = &f->head;
    const int rc = wk_backup_file_read(f, err);

    if (rc == WKIM_ECORRUPT && !feof(f->stream))
        return wk_fail(err, rc, "%s is damaged, still encrypted or compressed, or no backup",
                       f->path);
    if (rc != WKIM_OK)
        return rc;
    struct wk_cursor c = wk_cursor(wk_buf_slice(&f->frame));
    const wkim_slice magic = wk_cursor_str(&c);
    h->level = wk_store_level_of(wk_cursor_u32(&c));
    h->dedup = wk_slice_eq(magic, MAGIC_DEDUP);
    if ((!h->dedup && !wk_slice_eq(magic, MAGIC)) || h->level > WK_LEVEL_NEWEST)
        return wk_fail(err, WKIM_EVERSION, "a newer version wrote the backup %s", f->path);
    for (size_t i = 0; i < sizeof(h->cluster); i++)
        h->cluster[i] = wk_cursor_u8(&c);
    h->unix_ms = wk_cursor_u64(&c);
    h->slot_count = wk_cursor_u32(&c);
    if (h->slot_count == 0 || h->slot_count > WK_SLOT_COUNT_MAX)
        return wk_backup_file_damaged(f, err);
    for (uint32_t i = 0; i < h->slot_count; i++) {
        h->applied[i].index = wk_cursor_u64(&c);
        h->applied[i].term = wk_cursor_u64(&c);
        h->applied[i].mark = wk_cursor_u64(&c);
    }
    h->row_bytes = h->dedup ? wk_cursor_u64(&c) : 0;
    h->replicas = wk_cursor_left(&c) ? wk_cursor_u8(&c) : 0;
    return c.bad || wk_cursor_left(&c) ? wk_backup_file_damaged(f, err) : WKIM_OK;
}

int wk_backup_file_open(struct wk_backup_file *f, const char *dir, const char *name,
                        wkim_error *err)
{
    const int rc = file_begin(f, dir, name, O_RDONLY, err);

    return rc == WKIM_OK ? file_read_head(f, err) : rc;
}

int wk_backup_file_attach(struct wk_backup_file *f, int fd, const char *name, wkim_error *err)
{
    snprintf(f->path, sizeof(f->path), "%s", name);
    const int rc = file_adopt(f, fcntl(fd, F_DUPFD_CLOEXEC, 0), "r", err);

    return rc == WKIM_OK ? file_read_head(f, err) : rc;
}

int wk_backup_file_take(struct wk_backup_file *f, FILE *stream, const char *name, wkim_error *err)
{
    snprintf(f->path, sizeof(f->path), "%s", name);
    f->stream = stream;
    return file_read_head(f, err);
}
