/* A distribution's static libevent is compiled for programs, and reaches stderr in a way that a
 * shared library cannot.  lib/private.sh redirects it to this variable. */
#include "loop/loop.h"

#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

FILE *wk_private_stderr;

__attribute__((constructor(101))) static void private_init(void)
{
    wk_private_stderr = stderr;
}

/* In place of arc4random_buf and arc4random, which would be all that needs glibc 2.36. */
void wk_private_random_bytes(void *out, size_t n)
{
    for (size_t done = 0; done < n;) {
        const ssize_t got = getrandom((char *)out + done, n - done, 0);

        if (got < 0 && errno != EINTR)
            __builtin_trap(); /* as they do: they cannot report a failure */
        done += got > 0 ? (size_t)got : 0;
    }
}

uint32_t wk_private_random(void)
{
    uint32_t number;

    wk_private_random_bytes(&number, sizeof(number));
    return number;
}
