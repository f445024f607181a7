#include "claim.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* storage.requireDataDir looks for this file, and the first start removes it. */
#define MARK "NEW"

static bool claim_fail(const char *path, const char *reason, const char *remedy)
{
    fprintf(stderr,
            "init: dataDir \"%s\": %s. %s. To write only the file, add --set "
            "storage.requireDataDir=false, and set that key to true once the node has data\n",
            path, reason, remedy);
    return false;
}

static bool claim_has(const char *folder, const char *name)
{
    char path[PATH_MAX + 16];

    (void)snprintf(path, sizeof(path), "%s/%s", folder, name);
    return access(path, F_OK) == 0;
}

/* Under sudo, what is made in the folder of the server's user must belong to that user. */
static bool claim_hand_over(int parent, const char *name)
{
    struct stat st;

    if (geteuid() != 0 || fstat(parent, &st) != 0 || st.st_uid == 0)
        return true;
    return fchownat(parent, name, st.st_uid, st.st_gid, AT_SYMLINK_NOFOLLOW) == 0 || errno == EPERM;
}

/* Opens the folder, and creates what is missing of its path.  Returns -1 with errno. */
static int claim_open(const char *path)
{
    char names[PATH_MAX], *rest;
    int folder = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);

    (void)snprintf(names, sizeof(names), "%s", path);
    for (char *name = strtok_r(names, "/", &rest); name && folder >= 0;) {
        char *next = strtok_r(nullptr, "/", &rest);
        const bool is_there = mkdirat(folder, name, next ? 0755 : 0750) == 0
                                  ? claim_hand_over(folder, name)
                                  : errno == EEXIST;
        const int inner = is_there ? openat(folder, name, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
        const int error = errno;

        (void)close(folder);
        errno = error;
        folder = inner;
        name = next;
    }
    return folder;
}

/* Returns 0 or an errno.  Of two commands at once, only one can create the file. */
static int claim_mark(int folder)
{
    const int fd = openat(folder, MARK, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    const int error = fd >= 0 && claim_hand_over(folder, MARK) && fsync(fd) == 0 ? 0 : errno;

    if (fd >= 0)
        (void)close(fd);
    return error;
}

bool wk_claim_data_folder(const char *path)
{
    if (claim_has(path, "state"))
        return claim_fail(path, "it is in use, and has the data of a server",
                          "Give this one its own with --set rootDir=DIR");
    const int folder = claim_open(path);
    const int error = folder < 0 ? errno : claim_mark(folder);

    if (folder >= 0)
        (void)close(folder);
    if (error == EEXIST)
        return claim_fail(
            path, "it is in use, because init has made it for another file",
            "Give this server its own with --set rootDir=DIR, or remove the file " MARK " there");
    return !error || claim_fail(path, strerror(error), "Name another with --set rootDir=DIR");
}
