#include "base/worker.h"
#include "base/thread.h"

bool wk_worker_start(struct wk_worker_thread *w, void *(*run)(void *), void *user)
{
    if (w->running)
        return true;
    wk_worker_join(w);
    w->running = w->joinable = wk_thread_create(&w->thread, NULL, run, user) == 0;
    return w->running;
}

void wk_worker_join(struct wk_worker_thread *w)
{
    if (w->joinable)
        pthread_join(w->thread, NULL);
    w->joinable = false;
}
