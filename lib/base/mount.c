#include "base/mount.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The kernel's id of the mount, or 0 without /proc. */
static long mount_id(const char *path)
{
    static const char field[] = "mnt_id:";
    const int fd = open(path, O_PATH | O_CLOEXEC);
    char text[128];
    long id = 0;

    if (fd < 0)
        return 0;
    (void)snprintf(text, sizeof(text), "/proc/self/fdinfo/%d", fd);
    FILE *info = fopen(text, "re");

    while (info && fgets(text, sizeof(text), info))
        if (strncmp(text, field, strlen(field)) == 0)
            id = strtol(text + strlen(field), NULL, 10);
    if (info)
        (void)fclose(info);
    (void)close(fd);
    return id;
}

bool wk_mount_is_same(const char *a, const char *b)
{
    struct stat first, second;

    return stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
           mount_id(a) == mount_id(b);
}
