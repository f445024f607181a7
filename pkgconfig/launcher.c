/* bin/wkim-server of the server archive.  It is linked statically, and starts the real program with
 * the archive's own loader and libraries.  See archive.sh for the layout. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    static char self[PATH_MAX], loader[PATH_MAX + 32], program[PATH_MAX + 32];
    char *front[] = { loader, "--library-path", "$ORIGIN", "--argv0", self, program };

    if (argc < 1 || readlink("/proc/self/exe", self, sizeof(self) - 1) <= 0) {
        perror("wkim-server: /proc/self/exe");
        return 1;
    }
    const int folder = (int)(strrchr(self, '/') - self);
    char **all = malloc(sizeof(front) + (size_t)argc * sizeof(*all));

    (void)snprintf(loader, sizeof(loader), "%.*s/../libexec/wkim-server", folder, self);
    (void)snprintf(program, sizeof(program), "%.*s/../lib/wkim-server", folder, self);
    if (all) {
        memcpy(all, front, sizeof(front));
        memcpy(all + sizeof(front) / sizeof(*front), argv + 1, (size_t)argc * sizeof(*all));
        (void)execv(loader, all);
    }
    perror(loader);
    free(all);
    return 1;
}
