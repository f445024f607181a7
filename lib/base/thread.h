/* Threads that do not depend on the settings of the embedding program. */
#ifndef WK_BASE_THREAD_H
#define WK_BASE_THREAD_H
#include <pthread.h>

/* As pthread_create.  The thread runs in the C locale, so that numbers and dates keep their wire
 * format, and blocks SIGPIPE, which OpenSSL and libevent raise when a peer has closed. */
int wk_thread_start(pthread_t *out, void *(*run)(void *), void *user);
#endif
