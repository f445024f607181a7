#include "base/folder.h"
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/mem.h"

#define FOLDERS_OPEN_MAX 4

char *wk_folder_absolute(const char *path)
{
    char here[PATH_MAX];

    if (!*path || *path == '/' || !getcwd(here, sizeof(here)))
        return wk_strdup_n(path, strlen(path));
    const size_t size = strlen(here) + strlen(path) + 2;
    char *out = wk_malloc(size);
    if (out)
        snprintf(out, size, "%s/%s", here, path);
    return out;
}

static bool folder_join(char out[PATH_MAX], const char *path, const char *name, const char *end)
{
    errno = ENAMETOOLONG;
    return snprintf(out, PATH_MAX, "%s/%s%s", path, name, end) < PATH_MAX;
}

/* Returns `done`, with the errno of what was done. */
static bool folder_close(int fd, bool done)
{
    const int cause = errno;

    if (fd >= 0)
        close(fd);
    errno = cause;
    return done;
}

bool wk_folder_sync(const char *path)
{
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return folder_close(fd, fd >= 0 && fsync(fd) == 0);
}

bool wk_folder_put(const char *path, const char *name, wkim_slice bytes)
{
    char file[PATH_MAX], fresh[PATH_MAX];

    if (!folder_join(file, path, name, "") || !folder_join(fresh, path, name, ".new"))
        return false;
    const int fd = open(fresh, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
    if (fd < 0)
        return false;
    errno = ENOSPC; /* of a short write */
    return folder_close(fd, write(fd, bytes.p, bytes.n) == (ssize_t)bytes.n && fsync(fd) == 0) &&
           rename(fresh, file) == 0 && wk_folder_sync(path);
}

bool wk_folder_get(const char *path, const char *name, struct wk_buf *out)
{
    char file[PATH_MAX], piece[4096];
    const int fd = folder_join(file, path, name, "") ? open(file, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t n = -1;

    while (fd >= 0 && (n = read(fd, piece, sizeof(piece))) > 0)
        wk_buf_bytes(out, piece, (size_t)n);
    return folder_close(fd, n == 0 && !out->oom);
}

int wk_folder_has(const char *path)
{
    return access(path, F_OK) == 0 ? 1 : errno == ENOENT || errno == ENOTDIR ? 0 : -1;
}

const struct dirent *wk_folder_next(DIR *dir, int *error)
{
    errno = 0;
    const struct dirent *e = readdir(dir);

    *error = e ? 0 : errno;
    return e;
}

bool wk_folder_make(const char *path)
{
    char part[PATH_MAX + sizeof("/..")];
    const size_t n = strlen(path);

    if (n == 0 || n >= PATH_MAX) {
        errno = n ? ENAMETOOLONG : ENOENT;
        return false;
    }
    for (size_t end = 1; end <= n; end++) {
        if (path[end] != '/' && end < n)
            continue;
        memcpy(part, path, end);
        part[end] = '\0';
        if (mkdir(part, 0750) == 0) {
            memcpy(part + end, "/..", sizeof("/.."));
            /* A parent that may be written but not read cannot be synced. */
            if (!wk_folder_sync(part) && errno != EACCES)
                return false;
        } else if (errno != EEXIST) {
            return false;
        }
    }
    return true;
}

static int folder_remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    (void)remove(path);
    return 0;
}

bool wk_folder_remove(const char *path)
{
    (void)nftw(path, folder_remove_entry, FOLDERS_OPEN_MAX, FTW_DEPTH | FTW_PHYS);
    return rmdir(path) == 0 || errno == ENOENT;
}
