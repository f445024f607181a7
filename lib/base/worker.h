/* A thread that exists only while it has work.
 *
 * Its owner has a lock, which guards the work and this struct.  Whoever adds work calls
 * wk_worker_start under that lock.  When the thread finds no more work, it clears `running` under
 * the same lock, unlocks and returns.  So no work is left without a thread, and every thread is
 * joined: by the next start, or by wk_worker_join. */
#ifndef WK_BASE_WORKER_H
#define WK_BASE_WORKER_H
#include <pthread.h>
#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif
#define WK_WORKER_IDLE_MS 10000 /* how long a thread of a pool waits for more work */

struct wk_worker_thread {
    pthread_t thread;
    bool running, joinable;
};

/* Starts the thread unless it runs.  False: the system has no thread to give. */
bool wk_worker_start(struct wk_worker_thread *w, void *(*run)(void *), void *user);
/* Call without the lock, once the thread was told to end and nobody can start it again. */
void wk_worker_join(struct wk_worker_thread *w);
#ifdef __cplusplus
}
#endif
#endif
