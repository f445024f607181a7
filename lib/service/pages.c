/* Finds the web pages that were installed with the library.
 *
 * An installation can be moved, so no prefix is compiled in.  The pages are found relative to the
 * file that holds this code, which is libwkim.so or a statically linked program.  The kernel's list
 * of mappings names that file in both cases, with links resolved and whatever the working directory
 * is by now. */
#include "service/service.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/folder.h"

/* A prefix keeps the pages in the first of these, and Debian's package of the library in the
 * second, since its own folder is one level deeper. */
static const char *const installed[] = { "../share/wkim", "../../share/libwkim0" };
/* A build folder and the Python package keep them here. */
#define BESIDE "web"

/* Stores the folder of the file that holds this code, or "" if /proc does not tell it. */
static void pages_own_folder(char *out, size_t cap)
{
    const uintptr_t here = (uintptr_t)pages_own_folder;
    FILE *maps = fopen("/proc/self/maps", "re");
    char line[PATH_MAX + 128];

    *out = '\0';
    if (!maps)
        return;
    while (fgets(line, sizeof(line), maps)) {
        char *rest;
        const uintmax_t start = strtoumax(line, &rest, 16);
        const uintmax_t end = *rest == '-' ? strtoumax(rest + 1, NULL, 16) : 0;
        const char *path = strchr(line, '/');

        if (path && start <= here && here < end) {
            (void)snprintf(out, cap, "%.*s", (int)(strrchr(path, '/') - path), path);
            break;
        }
    }
    (void)fclose(maps);
}

char *wk_pages_folder(const char *name)
{
    char own[PATH_MAX], path[PATH_MAX + 64];
    const char *pages = BESIDE;

    pages_own_folder(own, sizeof(own));
    for (size_t i = 0; i < sizeof(installed) / sizeof(installed[0]); i++) {
        (void)snprintf(path, sizeof(path), "%s/%s", own, installed[i]);
        if (wk_folder_has(path) > 0) {
            pages = installed[i];
            break;
        }
    }
    (void)snprintf(path, sizeof(path), "%s/%s/%s", own, pages, name);
    return wk_folder_absolute(path);
}
