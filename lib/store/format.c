#include "store/backend.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/folder.h"

#define FORMAT_HEAD "wkim store "
#define FORMAT_LEVEL_1 WK_STORE_FORMAT_OF(1)

static int format_io_fail(struct wkim_error *err, const char *what, const char *path)
{
    int e = errno;

    return wk_fail(err, e == ENOSPC ? WKIM_ENOSPC : WKIM_EIO, "%s %s: %s", what, path, strerror(e));
}

static int format_join(char *out, size_t cap, const char *dir, const char *name,
                       struct wkim_error *err)
{
    int n = snprintf(out, cap, "%s/%s", dir, name);

    if (n < 0 || (size_t)n >= cap)
        return wk_fail(err, WKIM_ETOOBIG, "path of store %.100s... is too long", dir);
    return WKIM_OK;
}

int wk_format_write(const char *dir, uint32_t format, struct wkim_error *err)
{
    char path[PATH_MAX], text[64];
    const int rc = format_join(path, sizeof(path), dir, "FORMAT", err);

    snprintf(text, sizeof(text), FORMAT_HEAD "%u\n", format);
    if (rc == WKIM_OK && !wk_folder_put(dir, "FORMAT", wk_str(text)))
        return format_io_fail(err, "write", path);
    return rc;
}

static int format_check(const char *path, char *text, unsigned long *version,
                        struct wkim_error *err)
{
    char *end;

    if (strncmp(text, FORMAT_HEAD, strlen(FORMAT_HEAD)) != 0)
        return wk_fail(err, WKIM_ECORRUPT, "%s: not the format file of a store", path);
    errno = 0;
    unsigned long v = strtoul(text + strlen(FORMAT_HEAD), &end, 10);
    if (end == text + strlen(FORMAT_HEAD) || *end != '\n' || errno || v == 0)
        return wk_fail(err, WKIM_ECORRUPT, "%s: no format version", path);
    if (v % WK_FORMAT_CONVERTING > WK_STORE_FORMAT || v >= 2 * WK_FORMAT_CONVERTING)
        return wk_fail(err, WKIM_EVERSION, "%s: format %lu is newer than %u of this program", path,
                       v, WK_STORE_FORMAT);
    *version = v;
    return WKIM_OK;
}

/* No FORMAT file: a new store, or rows without their marker (a checkpoint that was cut off). */
static int format_create(const char *dir, struct wkim_error *err)
{
    char rows[PATH_MAX];

    if (!wk_folder_make(dir))
        return format_io_fail(err, "create", dir);
    int rc = format_join(rows, sizeof(rows), dir, "rows", err);
    const int has = rc == WKIM_OK ? wk_folder_has(rows) : 0;
    if (has)
        rc = has < 0 ? format_io_fail(err, "read", rows)
                     : wk_fail(err, WKIM_ECORRUPT, "%s: rows without a FORMAT file", dir);
    return rc == WKIM_OK ? wk_format_write(dir, FORMAT_LEVEL_1, err) : rc;
}

/* WKIM_ENOTFOUND: there is none. */
static int format_read_version(const char *dir, unsigned long *version, struct wkim_error *err)
{
    char path[PATH_MAX], text[64];
    int rc = format_join(path, sizeof(path), dir, "FORMAT", err);

    if (rc != WKIM_OK)
        return rc;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? WKIM_ENOTFOUND : format_io_fail(err, "open", path);
    ssize_t n = read(fd, text, sizeof(text) - 1);
    rc = n < 0 ? format_io_fail(err, "read", path) : WKIM_OK;
    close(fd);
    if (rc != WKIM_OK)
        return rc;
    text[n] = '\0';
    return format_check(path, text, version, err);
}

int wk_format_open(const char *dir, uint32_t *format, struct wkim_error *err)
{
    unsigned long version = 0;
    const int rc = format_read_version(dir, &version, err);

    version %= WK_FORMAT_CONVERTING;
    *format = version > FORMAT_LEVEL_1 ? (uint32_t)version : FORMAT_LEVEL_1;
    if (rc == WKIM_ENOTFOUND)
        return format_create(dir, err);
    /* What is written from here on means nothing to programs of the older format. */
    return rc == WKIM_OK && version < *format ? wk_format_write(dir, *format, err) : rc;
}

uint32_t wk_format_level(const char *dir)
{
    unsigned long version = WK_STORE_FORMAT;

    (void)format_read_version(dir, &version, NULL);
    return wk_store_level_of((uint32_t)version % WK_FORMAT_CONVERTING);
}

bool wk_format_converting(const char *dir)
{
    unsigned long version = 0;

    (void)format_read_version(dir, &version, NULL);
    return version > WK_FORMAT_CONVERTING;
}

uint32_t wk_store_level(const struct wk_store *s)
{
    return wk_store_level_of(atomic_load(&s->format));
}

int wk_store_raise_level(struct wk_store *s, uint32_t level, struct wkim_error *err)
{
    if (level <= wk_store_level(s))
        return WKIM_OK;
    const int rc = s->dir ? wk_format_write(s->dir, WK_STORE_FORMAT_OF(level), err) : WKIM_OK;

    if (rc == WKIM_OK)
        atomic_store(&s->format, WK_STORE_FORMAT_OF(level));
    return rc;
}

int wk_store_format(const char *dir, bool mend, struct wkim_error *err)
{
    unsigned long version;
    int rc = format_read_version(dir, &version, err);

    if (rc == WKIM_ENOTFOUND)
        rc = wk_fail(err, WKIM_ECORRUPT, "%s/FORMAT is missing", dir);
    else if (rc == WKIM_OK && version > WK_FORMAT_CONVERTING)
        rc = wk_fail(err, WKIM_EVERSION, "%s: its tables are half converted; start the node first",
                     dir);
    if (rc != WKIM_ECORRUPT || !mend)
        return rc;
    if (!wk_folder_make(dir))
        return format_io_fail(err, "create", dir);
    return wk_format_write(dir, WK_STORE_FORMAT, err); /* the rows may be of any level */
}
