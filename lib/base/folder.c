#include "base/folder.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/mem.h"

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

bool wk_folder_sync(const char *path)
{
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool synced = fd >= 0 && fsync(fd) == 0;
    const int cause = errno;

    if (fd >= 0)
        close(fd);
    errno = cause;
    return synced;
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
