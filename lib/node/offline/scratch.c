/* The temporary folder in which the reader keeps its store. */
#include "node/offline/offline.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/folder.h"

#define COPY_BYTES (1u << 20)

static int scratch_fail(wkim_error *err, const char *action, const char *path)
{
    return wk_fail(err, errno == ENOSPC ? WKIM_ENOSPC : WKIM_EIO, "cannot %s %.150s: %s", action,
                   path, strerror(errno));
}

int wk_scratch_path(char out[PATH_MAX], const char *dir, const char *name, wkim_error *err)
{
    const int n = snprintf(out, PATH_MAX, "%s/%s", dir, name);

    return n > 0 && n < PATH_MAX
               ? WKIM_OK
               : wk_fail(err, WKIM_ETOOBIG, "the path %.150s... is too long", dir);
}

int wk_scratch_create(char out[PATH_MAX], const char *parent, wkim_error *err)
{
    char absolute[PATH_MAX], path[PATH_MAX];

    if (!parent || !*parent)
        parent = secure_getenv("TMPDIR");
    if (!parent || !*parent)
        parent = "/tmp";
    if (!realpath(parent, absolute))
        return scratch_fail(err, "use the scratch folder", parent);
    const int rc = wk_scratch_path(path, absolute, "wkim-store-XXXXXX", err);
    if (rc != WKIM_OK)
        return rc;
    if (!mkdtemp(path))
        return scratch_fail(err, "write to the scratch folder", parent);
    memcpy(out, path, strlen(path) + 1);
    return WKIM_OK;
}

static int scratch_copy(const char *from, const char *to, wkim_error *err)
{
    const int in = open(from, O_RDONLY | O_CLOEXEC);

    if (in < 0)
        return scratch_fail(err, "read", from);
    const int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t n = -1;
    if (out >= 0) {
        do
            n = sendfile(out, in, NULL, COPY_BYTES);
        while (n > 0 || (n < 0 && errno == EINTR));
    }
    const int rc = n == 0 ? WKIM_OK : scratch_fail(err, "copy to", to);
    if (out >= 0)
        close(out);
    close(in);
    return rc;
}

/* Table files are linked; RocksDB's text logs are not needed. */
static int scratch_add_file(const char *to_dir, const char *from_dir, const char *name,
                            wkim_error *err)
{
    const char *extension = strrchr(name, '.');
    char from[PATH_MAX], to[PATH_MAX];
    struct stat st;

    if (wk_scratch_path(from, from_dir, name, err) != WKIM_OK ||
        wk_scratch_path(to, to_dir, name, err) != WKIM_OK)
        return WKIM_ETOOBIG;
    if (stat(from, &st) != 0)
        return scratch_fail(err, "read", from);
    if (!S_ISREG(st.st_mode) || strncmp(name, "LOG", 3) == 0)
        return WKIM_OK;
    if (!extension || strcmp(extension, ".sst") != 0)
        return scratch_copy(from, to, err);
    return symlink(from, to) == 0 ? WKIM_OK : scratch_fail(err, "create", to);
}

static int scratch_add_folder(const char *to, const char *from, wkim_error *err)
{
    DIR *dir = opendir(from);
    int rc = WKIM_OK, error = 0;

    if (!dir && errno == ENOENT)
        return wk_fail(err, WKIM_ECORRUPT, "%.150s is missing; wkim-server check-data tells more",
                       from);
    if (!dir)
        return scratch_fail(err, "read", from);
    for (const struct dirent *e; rc == WKIM_OK && (e = wk_folder_next(dir, &error));)
        rc = scratch_add_file(to, from, e->d_name, err);
    closedir(dir);
    errno = error;
    return error ? scratch_fail(err, "read", from) : rc;
}

int wk_scratch_link_store(const char *scratch, const char *state, wkim_error *err)
{
    char from[PATH_MAX], to[PATH_MAX];

    if (wk_scratch_path(from, state, "rows", err) != WKIM_OK ||
        wk_scratch_path(to, scratch, "rows", err) != WKIM_OK)
        return WKIM_ETOOBIG;
    if (mkdir(to, 0700) != 0)
        return scratch_fail(err, "create", to);
    const int rc = scratch_add_folder(scratch, state, err);
    return rc == WKIM_OK ? scratch_add_folder(to, from, err) : rc;
}
