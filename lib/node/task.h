/* A background thread that makes calls to slots and waits for them. */
#ifndef WK_NODE_TASK_H
#define WK_NODE_TASK_H
#include "node/node.h"

struct wk_task {
    struct wkim_node *node;
    wkim_queue *queue; /* NULL: there is no thread */
    pthread_t thread;
    _Atomic bool stop;
    uint32_t pending; /* calls without an answer */
    int code;         /* the first failure since the last wait */
};

int wk_task_start(struct wk_task *t, struct wkim_node *n, void *(*run)(void *), void *arg);
void wk_task_stop(struct wk_task *t); /* joins the thread, if there is one */

/* The rest is for the thread itself. */
/* Counts a call to t->queue; rc is what starting it returned. */
void wk_task_note(struct wk_task *t, int rc);
void wk_task_send(struct wk_task *t, uint16_t op, uint32_t slot, struct wk_buf *in_take);
/* Waits for all calls and returns the first failure.  `answer` may be NULL; it gets the last one.
 */
int wk_task_wait(struct wk_task *t, struct wk_buf *answer);
bool wk_task_sleep(struct wk_task *t, int ms); /* false: the thread must end */
#endif
