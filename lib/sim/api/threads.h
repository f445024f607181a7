/* The threads of a simulated node's jobs (node/task.h). */
#ifndef WK_SIM_API_THREADS_H
#define WK_SIM_API_THREADS_H
#include "base/list.h"
#include "node/task.h"
#include "sim/host.h"

/* The threads of one host.  Initialise the list. */
struct wk_sim_threads {
    struct wk_sim_host *host;
    struct wk_list all;
};

void *wk_sim_thread_start(struct wk_sim_threads *threads, void *(*run)(void *), void *arg);
void wk_sim_thread_wait(void *thread, wkim_queue *q, int ms);
void wk_sim_thread_wake(void *thread);
void wk_sim_thread_join(void *thread);
/* Wakes those whose queues have a reply.  Call it after each turn of a shard. */
void wk_sim_threads_poll(struct wk_sim_threads *threads);
#endif
