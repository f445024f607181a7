#include "reexec.h"
#include <limits.h>
#include <stddef.h>
#include <unistd.h>

#define WORDS_MAX 16

void test_reexec(const char *const arguments[])
{
    char program[PATH_MAX] = "";
    const char *argv[WORDS_MAX + 1] = { "sh", "-c", "exec $EMULATOR \"$0\" \"$@\"", program };
    size_t n = 4;

    if (readlink("/proc/self/exe", program, sizeof(program) - 1) < 0)
        return;
    while (*arguments && n < WORDS_MAX)
        argv[n++] = *arguments++;
    if (!*arguments)
        execv("/bin/sh", (char *const *)argv);
}
