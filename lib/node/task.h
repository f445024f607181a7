/* Calls to slots from a thread that may wait for them, and the thread of a job (jobs/README). */
#ifndef WK_NODE_TASK_H
#define WK_NODE_TASK_H
#include "node/node.h"

/* A simulation's threads, which run one at a time and wait in virtual time. */
struct wk_task_threads {
    void *(*start)(void *world_user, void *(*run)(void *), void *arg);
    /* Returns once the queue has a reply, or after a wake, or after `ms` unless that is -1. */
    void (*wait)(void *thread, wkim_queue *q, int ms);
    void (*wake)(void *thread);
    void (*join)(void *thread);
};

/* A thread that is no job's sets `node` and `queue`, and does not start the task. */
struct wk_task {
    struct wkim_node *node;
    wkim_queue *queue; /* NULL: there is no thread */
    pthread_t thread;
    void *simulated; /* This takes the place of `thread` on a simulated node. */
    _Atomic bool stop;
    uint32_t pending; /* calls without an answer */
    int code;         /* the first failure since the last wait */
};

/* These three are for the runner. */
int wk_task_start(struct wk_task *t, void *(*run)(void *), void *arg);
void wk_task_wake(struct wk_task *t);
void wk_task_join(struct wk_task *t); /* joins the thread, if there is one */

/* The rest is for the thread itself. */
/* Counts a call to t->queue; rc is what starting it returned. */
void wk_task_note(struct wk_task *t, int rc);
void wk_task_send(struct wk_task *t, uint16_t op, uint32_t slot, struct wk_buf *in_take);
/* Waits for the next reply, which the caller frees.  NULL: none is pending, or the task stops. */
wkim_reply *wk_task_next(struct wk_task *t);
/* Waits for all calls and returns the first failure.  `answer` may be NULL; it gets the last one.
 */
int wk_task_wait(struct wk_task *t, struct wk_buf *answer);
/* No call may be pending for these two.  The first also ends when the task is woken. */
void wk_task_pause(struct wk_task *t, int ms);
bool wk_task_sleep(struct wk_task *t, int ms); /* false: the thread must end */
#endif
