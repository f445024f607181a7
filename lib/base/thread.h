/* Threads that do not depend on the settings of the embedding program. */
#ifndef WK_BASE_THREAD_H
#define WK_BASE_THREAD_H
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>

/* Blocks asynchronous signals and SIGPIPE, and returns the previous mask.  New threads inherit the
 * mask, so put this pair around any call in which another library may start one. */
sigset_t wk_signals_block(void);
void wk_signals_restore(const sigset_t *before);

/* pthread_create, with those signals blocked from the thread's first instruction. */
int wk_thread_create(pthread_t *out, const pthread_attr_t *attr, void *(*run)(void *), void *user);
/* The same, and in the C locale, so that numbers and dates keep their wire format. */
int wk_thread_start(pthread_t *out, void *(*run)(void *), void *user);
int wk_thread_start_with(pthread_t *out, const pthread_attr_t *attr, void *(*run)(void *),
                         void *user);

/* Whether the process can have so many more threads at once.  Ask before a library starts threads
 * and would abort without them. */
#define WK_THREADS_PROBED_MAX 64
bool wk_threads_are_available(unsigned n);
/* Ends a start, and returns its result.  If that is a failure, and the system has refused this
 * thread a new one, it becomes WKIM_EBUSY with that cause in wkim_last_error. */
int wk_threads_explain(int rc);
#endif
