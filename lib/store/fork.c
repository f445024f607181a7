#include "store/fork.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static bool forked; /* written while the child has a single thread */

static void fork_mark_child(void)
{
    forked = true;
}

/* Only glibc tells a handler the exit status.  Elsewhere a child has to call _exit. */
#ifdef __GLIBC__
static int exit_status;

static void fork_note_status(int status, void *user)
{
    (void)user;
    exit_status = status;
}

static void fork_skip_destructors(void)
{
    if (!forked)
        return;
    (void)fflush(NULL);
    _exit(exit_status);
}

/* Follows the constructor of rocks_heal.cc, so the handler runs after those of the program and
 * before RocksDB's destructors. */
__attribute__((constructor(102))) static void fork_init(void)
{
    (void)atexit(fork_skip_destructors);
}
#endif

static void fork_register(void)
{
#ifdef __GLIBC__
    (void)on_exit(fork_note_status, NULL);
#endif
    (void)pthread_atfork(NULL, NULL, fork_mark_child);
}

void wk_fork_watch(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, fork_register);
}

int wk_fork_check(struct wkim_error *err)
{
    if (!forked)
        return WKIM_OK;
    return wk_fail(err, WKIM_EUNSUPPORTED,
                   "this process was forked after its parent had opened a node or a store, and "
                   "lacks their threads: fork first, or spawn the child (in Python, "
                   "multiprocessing.get_context(\"spawn\"))");
}
