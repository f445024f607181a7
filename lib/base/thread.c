#include "base/thread.h"
#include <errno.h>
#include <locale.h>
#include <signal.h>
#include "base/mem.h"

struct thread_entry {
    void *(*run)(void *);
    void *user;
};

static void *thread_main(void *arg)
{
    const struct thread_entry entry = *(struct thread_entry *)arg;
    locale_t plain = newlocale(LC_ALL_MASK, "C", NULL);
    locale_t before = uselocale(plain);
    sigset_t broken_pipe;

    wk_free(arg);
    (void)sigemptyset(&broken_pipe);
    (void)sigaddset(&broken_pipe, SIGPIPE);
    (void)pthread_sigmask(SIG_BLOCK, &broken_pipe, NULL);
    void *result = entry.run(entry.user);
    (void)uselocale(before);
    if (plain)
        freelocale(plain);
    return result;
}

int wk_thread_start(pthread_t *out, void *(*run)(void *), void *user)
{
    const struct thread_entry entry = { run, user };
    void *arg = wk_memdup(&entry, sizeof(entry));
    const int rc = arg ? pthread_create(out, NULL, thread_main, arg) : ENOMEM;

    if (rc != 0)
        wk_free(arg);
    return rc;
}
