#include "base/thread.h"
#include <errno.h>
#include <locale.h>
#include "base/error.h"
#include "base/mem.h"

struct thread_entry {
    void *(*run)(void *);
    void *user;
};

static _Thread_local bool thread_was_refused;

sigset_t wk_signals_block(void)
{
    /* Crash handlers and profilers need these on the thread that caused them. */
    static const int own[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF };
    sigset_t blocked, before;

    (void)sigfillset(&blocked);
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
        (void)sigdelset(&blocked, own[i]);
    (void)pthread_sigmask(SIG_BLOCK, &blocked, &before);
    return before;
}

void wk_signals_restore(const sigset_t *before)
{
    (void)pthread_sigmask(SIG_SETMASK, before, NULL);
}

int wk_thread_create(pthread_t *out, const pthread_attr_t *attr, void *(*run)(void *), void *user)
{
    const sigset_t before = wk_signals_block();
    const int rc = pthread_create(out, attr, run, user);

    wk_signals_restore(&before);
    thread_was_refused |= rc == EAGAIN;
    return rc;
}

static void *thread_main(void *arg)
{
    const struct thread_entry entry = *(struct thread_entry *)arg;
    locale_t plain = newlocale(LC_ALL_MASK, "C", NULL);
    locale_t before = uselocale(plain);

    wk_free(arg);
    void *result = entry.run(entry.user);
    (void)uselocale(before);
    if (plain)
        freelocale(plain);
    return result;
}

int wk_thread_start(pthread_t *out, void *(*run)(void *), void *user)
{
    return wk_thread_start_with(out, NULL, run, user);
}

int wk_thread_start_with(pthread_t *out, const pthread_attr_t *attr, void *(*run)(void *),
                         void *user)
{
    const struct thread_entry entry = { run, user };
    void *arg = wk_memdup(&entry, sizeof(entry));
    const int rc = arg ? wk_thread_create(out, attr, thread_main, arg) : ENOMEM;

    if (rc != 0)
        wk_free(arg);
    return rc;
}

static void *thread_wait(void *gate)
{
    pthread_mutex_lock(gate);
    pthread_mutex_unlock(gate);
    return NULL;
}

bool wk_threads_are_available(unsigned n)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    pthread_t threads[WK_THREADS_PROBED_MAX];
    unsigned started = 0;

    WK_ASSERT(n <= WK_THREADS_PROBED_MAX);
    pthread_mutex_lock(&gate);
    while (started < n && wk_thread_create(&threads[started], NULL, thread_wait, &gate) == 0)
        started++;
    pthread_mutex_unlock(&gate);
    for (unsigned i = 0; i < started; i++)
        pthread_join(threads[i], NULL);
    return started == n;
}

int wk_threads_explain(int rc)
{
    const bool is_cause = rc < 0 && thread_was_refused;

    thread_was_refused = false;
    if (!is_cause)
        return rc;
    return wk_refuse(WKIM_EBUSY, "cannot start enough threads: raise the limit on processes "
                                 "(--pids-limit, TasksMax or ulimit -u) to 256 or more");
}
