/* Small files in the data directory that say how far an import is. */
#include "node/data.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int wk_mark_read(const char *data_dir, const char *name, uint64_t *number, wkim_error *err)
{
    char path[4200], text[32];

    snprintf(path, sizeof(path), "%s/%s", data_dir, name);
    FILE *f = fopen(path, "re");
    *number = f && fgets(text, sizeof(text), f) ? strtoull(text, NULL, 10) : 0;
    const int rc = (f ? ferror(f) : errno != ENOENT && errno != ENOTDIR)
                       ? wk_fail(err, WKIM_EIO, "%.200s: %s", path, strerror(errno))
                       : f != NULL;
    if (f)
        fclose(f);
    return rc;
}

int wk_mark_write(const char *data_dir, const char *name, const uint64_t *number, wkim_error *err)
{
    const int dir = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    /* Always of the same length and never cut, so that a kill leaves the old or the new number. */
    const int fd = number ? openat(dir, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0640) : -1;
    const bool done = number ? fd >= 0 && dprintf(fd, "%20llu\n", (unsigned long long)*number) > 0
                             : unlinkat(dir, name, 0) == 0;
    const int rc = done && (fd < 0 || fsync(fd) == 0) && fsync(dir) == 0
                       ? WKIM_OK
                       : wk_fail(err, WKIM_EIO, "%.150s/%s: %s", data_dir, name, strerror(errno));

    if (fd >= 0)
        close(fd);
    if (dir >= 0)
        close(dir);
    return rc;
}

int wk_mark_check_import(const char *data_dir, wkim_error *err)
{
    uint64_t sources;
    const int begun = wk_mark_read(data_dir, WK_MARK_IMPORT, &sources, err);

    if (begun <= 0)
        return begun;
    return wk_fail(err, WKIM_EDENIED, "dataDir: an import into \"%.120s\" is not finished: repeat "
                   "it, it goes on where it was", data_dir);
}
